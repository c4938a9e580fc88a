"""A device plugin's devices and responses, without the gRPC server around them.

A plugin serves one resource on one node. It lists its devices, reports their health, and responds to the
kubelet's four other calls: GetDevicePluginOptions, GetPreferredAllocation, Allocate and PreStartContainer. The
kubelet decides which container gets a device. The plugin only says what that container needs in order to use
the device.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from kubedev._errors import KubedevError
from kubedev.api.messages import (
    HEALTHY,
    UNHEALTHY,
    AllocateRequest,
    AllocateResponse,
    Answer,
    ContainerAllocateResponse,
    Device,
    DevicePluginOptions,
    DeviceSpec,
    Empty,
    Mount,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
    PreStartContainerRequest,
    Request,
    RpcError,
)
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.preferred_allocation import preferred_allocation

__all__ = [
    "DEFAULT_OPTIONS",
    "Plugin",
    "PluginError",
    "answer",
    "apply_command",
    "build_container_response",
    "from_custom_plugin",
    "list_error",
    "make_devices",
    "set_count",
    "set_health",
    "set_listed",
    "variable_name",
]


DEFAULT_OPTIONS = DevicePluginOptions(get_preferred_allocation_available=True)


MAX_DEVICES = 1_000_000


class PluginError(KubedevError, ValueError):
    """Raised when the plugin can't carry out a command. The message says what was expected."""


@dataclass(frozen=True, slots=True)
class Plugin:
    """The state of a plugin: its resource, its devices, and the optional calls that it supports.

    - `numa` is the number of NUMA nodes that the devices are spread over. By default, it is counted from
      `devices`.
    - `endpoint` is the name of the plugin's socket. By default, it is derived from the resource name.
    - `registers_again` says whether the plugin registers again after a kubelet restart. If it doesn't, the new
      kubelet never connects to it.
    - `left_out` holds devices that are temporarily missing from the plugin's list.
    - `custom` wraps a user-written plugin class. If it is set, that class responds to the kubelet's calls.
    - `host_device` is an optional device node on the host. If it is set, every device maps to this device node, and
      containers get no mount for the driver's files.
    """

    resource: str
    devices: tuple[Device, ...] = ()
    options: DevicePluginOptions = DEFAULT_OPTIONS
    numa: int = -1
    endpoint: str = ""
    registers_again: bool = True
    left_out: tuple[Device, ...] = ()
    custom: CustomPlugin | None = None
    host_device: str = ""

    def __post_init__(self) -> None:
        if self.numa < 0:
            nodes = {node for device in self.devices for node in device.numa_nodes or ()}
            object.__setattr__(self, "numa", len(nodes))

    @property
    def kind(self) -> str:
        """The part of the resource name after the slash, such as `gpu`."""
        return self.resource.rpartition("/")[2]


def make_devices(count: int, numa: int = 0) -> tuple[Device, ...]:
    """Create `count` healthy devices, named d0, d1 and so on.

    The devices are spread evenly over `numa` NUMA nodes. For example, with 4 devices and 2 NUMA nodes, d0 and d1 are on
    NUMA node 0, and d2 and d3 are on NUMA node 1. If `numa` is 0, the devices have no topology information.
    """
    if count < 0 or numa < 0:
        raise PluginError(f"the device count and NUMA node count must be 0 or more, got {count} and {numa}")
    if count > MAX_DEVICES:
        raise PluginError(f"a plugin can have at most {MAX_DEVICES} devices, got {count}")
    return tuple(Device(f"d{i}", HEALTHY, (i * numa // count,) if numa else None) for i in range(count))


def from_custom_plugin(custom: CustomPlugin) -> Plugin:
    """Create a Plugin from a user-written class, using that class's current devices and options."""
    options, devices = custom.options(), custom.devices()
    supported = options if isinstance(options, DevicePluginOptions) else DevicePluginOptions()
    return Plugin(custom.resource, devices, supported, custom=custom)


def list_error(plugin: Plugin) -> RpcError | None:
    """Return the error that keeps the plugin from listing its devices, or None if there isn't one."""
    return plugin.custom.list_error if plugin.custom is not None else None


def set_health(plugin: Plugin, device_id: str, healthy: bool) -> Plugin:
    """Mark one device as healthy or unhealthy, and return the updated plugin."""
    if device_id not in {device.id for device in plugin.devices}:
        raise PluginError(f"unknown device {device_id!r}: the plugin has {_describe_devices(plugin.devices)}")
    health = HEALTHY if healthy else UNHEALTHY
    return replace(
        plugin, devices=tuple(replace(d, health=health) if d.id == device_id else d for d in plugin.devices)
    )


def set_listed(plugin: Plugin, device_id: str, listed: bool) -> Plugin:
    """Hide a device from the plugin's device list or put it back, and return the updated plugin.

    If `listed` is false, the device moves from `devices` to `left_out`. If it is true, the device moves back to the end
    of `devices`. If several devices have this ID, they all move. Nothing changes if the device is already in the
    requested state. Raises PluginError if the plugin has no such device.
    """
    known = tuple(sorted((*plugin.devices, *plugin.left_out), key=lambda device: device.id))
    moved = tuple(
        device for device in (plugin.left_out if listed else plugin.devices) if device.id == device_id
    )
    if device_id not in {device.id for device in known}:
        raise PluginError(f"unknown device {device_id!r}: the plugin has {_describe_devices(known)}")
    devices = tuple(device for device in plugin.devices if device not in moved)
    left_out = tuple(device for device in plugin.left_out if device not in moved)
    if listed:
        return replace(plugin, devices=(*devices, *moved), left_out=left_out)
    return replace(plugin, devices=devices, left_out=(*left_out, *moved))


def set_count(plugin: Plugin, count: int) -> Plugin:
    """Change the number of devices to `count`, and return the updated plugin.

    The devices are redistributed over the plugin's NUMA nodes. Devices that already existed keep their health.
    """
    health = {device.id: device.health for device in plugin.devices}
    devices = make_devices(count, plugin.numa)
    return replace(plugin, devices=tuple(replace(d, health=health.get(d.id, HEALTHY)) for d in devices))


def apply_command(plugin: Plugin, command: str) -> Plugin:
    """Run a text command, and return the updated plugin.

    The commands are `unhealthy ID`, `healthy ID`, `set COUNT`, `leave-out ID` and `list ID`. Raises PluginError
    if the command is invalid.
    """
    match command.strip().split(maxsplit=1):
        case ["healthy" | "unhealthy" as health, device_id]:
            return set_health(plugin, device_id, health == "healthy")
        case ["leave-out" | "list" as action, device_id]:
            return set_listed(plugin, device_id, action == "list")
        case ["set", count] if count.isdecimal():
            return set_count(plugin, int(count))
    raise PluginError(
        f"unknown command {command.strip()!r} (choose from healthy ID, unhealthy ID, set COUNT, stop)"
    )


def answer(plugin: Plugin, request: Request) -> Answer:
    """Return the plugin's response to a request from the kubelet.

    ListAndWatch isn't handled here, because it is a stream that sends `plugin.devices` after every change. An
    unknown device ID gives the gRPC code Unknown, which is what a Go plugin sends when it returns an error.
    """
    if plugin.custom is not None:
        return plugin.custom.answer(request)
    match request:
        case PreferredAllocationRequest(containers):
            preferences = (preferred_allocation(plugin.devices, container) for container in containers)
            return PreferredAllocationResponse(tuple(p.device_ids for p in preferences))
        case AllocateRequest(containers):
            ids = [device_id for container in containers for device_id in container]
            return _unknown_device_error(plugin, ids) or AllocateResponse(
                tuple(build_container_response(plugin, container) for container in containers)
            )
        case PreStartContainerRequest(ids):
            return _unknown_device_error(plugin, ids) or Empty()
        case _:
            return plugin.options


def build_container_response(plugin: Plugin, device_ids: tuple[str, ...]) -> ContainerAllocateResponse:
    """Build the environment variables, mounts, device nodes and annotations for one container.

    For example, devices d0 and d3 of `example.com/gpu` give `KUBEDEV_EXAMPLE_COM_GPU=d0,d3`, the device nodes
    /dev/gpu0 and /dev/gpu3, and a mount for the driver's files. Resources under `nvidia.com` also set
    NVIDIA_VISIBLE_DEVICES, because NVIDIA's container runtime reads that variable.
    """
    ids = ",".join(device_ids)
    envs = [(variable_name(plugin.resource), ids)]
    if plugin.resource.startswith("nvidia.com/"):
        envs.append(("NVIDIA_VISIBLE_DEVICES", ids))
    nodes = [f"/dev/{plugin.kind}{device_id.removeprefix('d')}" for device_id in device_ids]
    driver = Mount(f"/usr/local/{plugin.kind}", f"/opt/{plugin.kind}", read_only=True)
    return ContainerAllocateResponse(
        envs=tuple(envs),
        mounts=() if plugin.host_device else (driver,),
        devices=tuple(DeviceSpec(node, plugin.host_device or node, "rw") for node in nodes),
        annotations=((f"{plugin.resource}.devices", ids),),
    )


def variable_name(resource: str) -> str:
    """Return the name of the environment variable that lists a container's devices of this resource.

    For example, `a.com/b-c` gives `KUBEDEV_A_COM_B_dash_C`. Lowercase letters become uppercase, and digits stay as they
    are. The slash and the domain's dots become `_`. All other characters get an escape sequence, such as `_dash_` for
    a hyphen, so that two resources never share a variable.
    """
    domain, _, kind = resource.partition("/")
    domain_part = "_".join("".join(map(_escape_char, label)) for label in domain.split("."))
    return f"KUBEDEV_{domain_part}_{''.join(map(_escape_char, kind))}"


_ESCAPES = {"-": "_dash_", "_": "_low_", ".": "_dot_", "/": "_slash_"}


def _escape_char(char: str) -> str:
    if char.isascii() and (char.isdigit() or char.islower()):
        return char.upper()
    return _ESCAPES.get(char) or (
        f"_cap_{char}" if char.isascii() and char.isupper() else f"_u{ord(char):x}_"
    )


def _unknown_device_error(plugin: Plugin, device_ids: Iterable[str]) -> RpcError | None:
    known = {device.id for device in plugin.devices}
    for device_id in device_ids:
        if device_id not in known:
            return RpcError(
                "Unknown",
                f"unknown device {device_id!r}: {plugin.resource} has {_describe_devices(plugin.devices)}",
            )
    return None


def _describe_devices(devices: tuple[Device, ...]) -> str:
    if not devices:
        return "no devices"
    return devices[0].id if len(devices) == 1 else f"{devices[0].id} to {devices[-1].id}"
