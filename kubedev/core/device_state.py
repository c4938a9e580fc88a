"""The state of the device manager, which is the part of the kubelet that assigns devices to containers.

The state has the node's devices, the device plugins that offer them, and the *allocation records*. Each record covers
one container and one resource, and lists the devices that the container got. The device manager saves the records in a
*checkpoint* file, so that they survive a kubelet restart.

The state is immutable. Functions return a new state instead of changing the mappings in place.

Go source: `pkg/kubelet/cm/devicemanager/manager.go: ManagerImpl` and `pod_devices.go`.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from kubedev.api.messages import ContainerAllocateResponse, Device
from kubedev.core.endpoint import Endpoint

__all__ = [
    "NODE_WITHOUT_TOPOLOGY",
    "ContainerDevices",
    "DeviceAllocateInfo",
    "DeviceManagerState",
    "DevicesPerNUMA",
    "Ids",
    "PodDevices",
    "WrittenCheckpoint",
    "allocated_by",
    "by_numa_node",
    "container_devices",
    "get_allocatable_devices",
    "get_devices",
    "insert",
    "is_device_plugin_resource",
    "mark_resource_unhealthy",
    "write_checkpoint",
]

Ids = frozenset[str]
DevicesPerNUMA = Mapping[int, tuple[str, ...]]

# The placeholder NUMA node for devices whose plugin reported no topology.
NODE_WITHOUT_TOPOLOGY = -1


@dataclass(frozen=True, slots=True)
class DeviceAllocateInfo:
    """An allocation record: one container's devices of one resource, and the plugin's Allocate response.

    The device IDs are grouped by NUMA node.

    Go: `pod_devices.go: deviceAllocateInfo`.
    """

    device_ids: DevicesPerNUMA
    alloc_resp: ContainerAllocateResponse

    @property
    def devices(self) -> Ids:
        """The device IDs from all NUMA nodes. Go: `checkpoint.go: DevicesPerNUMA.Devices`."""
        return frozenset().union(*self.device_ids.values())


ContainerDevices = Mapping[str, DeviceAllocateInfo]  # by resource
PodDevices = Mapping[str, Mapping[str, ContainerDevices]]  # by pod uid, then by container


@dataclass(frozen=True, slots=True)
class WrittenCheckpoint:
    """A snapshot of the state that was last written to the checkpoint file."""

    pod_devices: PodDevices
    healthy_devices: Mapping[str, Ids]


@dataclass(frozen=True, slots=True)
class DeviceManagerState:
    """Everything the device manager remembers. Mappings are keyed by resource name unless noted below.

    - `allocated_devices` holds the devices that count as in use. These are the devices in the allocation records, plus
      those reserved for an Allocate call in progress.
    - `pod_devices` holds the allocation records, by pod UID, then container, then resource.
    - `devices_to_reuse` holds, by pod UID, the init containers' devices that later containers can reuse.
    - `connections` holds the plugin connections, by connection ID. A negative ID stands for a plugin that is known only
      from the checkpoint.
    - `clients` holds the ID of each resource's most recently registered connection.
    - `endpoints` holds the ID of each resource's active connection, which is the one used to allocate devices.
    - `running` holds, by pod UID, the containers that were already running when the kubelet started.
    - `sources_ready` is false after a restart, until the kubelet has received all of its pods.
    - `checkpoint` is the checkpoint file. It is None if there is no file, the file's text if it was found at startup,
      and a `WrittenCheckpoint` once the device manager has written it.
    - `read_error` says why the checkpoint file couldn't be read at startup, or is None.
    - `switches` holds the enabled feature gates and bug fixes (see `kubedev.api.switches`).
    """

    all_devices: Mapping[str, Mapping[str, Device]] = field(default_factory=dict)
    healthy_devices: Mapping[str, Ids] = field(default_factory=dict)
    unhealthy_devices: Mapping[str, Ids] = field(default_factory=dict)
    allocated_devices: Mapping[str, Ids] = field(default_factory=dict)
    pod_devices: PodDevices = field(default_factory=dict)
    devices_to_reuse: Mapping[str, Mapping[str, Ids]] = field(default_factory=dict)
    connections: Mapping[int, Endpoint] = field(default_factory=dict)
    clients: Mapping[str, int] = field(default_factory=dict)
    endpoints: Mapping[str, int] = field(default_factory=dict)
    running: Mapping[str, Ids] = field(default_factory=dict)
    sources_ready: bool = True
    checkpoint: str | WrittenCheckpoint | None = None
    read_error: str | None = None
    switches: Ids = frozenset()

    def endpoint(self, resource: str) -> Endpoint | None:
        """Return the active plugin connection for a resource, or None if there isn't one."""
        client = self.endpoints.get(resource)
        return None if client is None else self.connections[client]

    def free(self, resource: str) -> Ids:
        """Return the healthy devices of a resource that are neither allocated nor reserved.

        Go: `topology_hints.go: getAvailableDevices`.
        """
        taken = self.allocated_devices.get(resource, frozenset())
        return self.healthy_devices.get(resource, frozenset()) - taken


# Pods and their devices


def insert(
    pods: PodDevices, pod_uid: str, container: str, resource: str, info: DeviceAllocateInfo
) -> PodDevices:
    """Add an allocation record, replacing any earlier one for the same container and resource.

    Go: `pod_devices.go: insert`.
    """
    containers = pods.get(pod_uid, {})
    resources = {**containers.get(container, {}), resource: info}
    return {**pods, pod_uid: {**containers, container: resources}}


def container_devices(pods: PodDevices, pod_uid: str, container: str, resource: str) -> Ids | None:
    """Return the IDs of a container's devices of one resource.

    None means that there is no allocation record. An empty set means that there is a record with no devices.

    Go: `pod_devices.go: containerDevices`.
    """
    info = pods.get(pod_uid, {}).get(container, {}).get(resource)
    return None if info is None else info.devices


def allocated_by(pods: PodDevices) -> Mapping[str, Ids]:
    """Collect the device IDs in all allocation records, by resource. Go: `pod_devices.go: devices`."""
    allocated: dict[str, Ids] = {}
    for containers in pods.values():
        for resources in containers.values():
            for resource, info in resources.items():
                allocated[resource] = allocated.get(resource, frozenset()) | info.devices
    return allocated


def by_numa_node(devices: Mapping[str, Device], ids: Collection[str]) -> DevicesPerNUMA:
    """Group device IDs by NUMA node. A device that is attached to two NUMA nodes appears under both."""
    nodes: dict[int, list[str]] = {}
    for device in sorted(ids):
        device_nodes = devices[device].numa_nodes if device in devices else None
        for node in device_nodes or (NODE_WITHOUT_TOPOLOGY,):
            nodes.setdefault(node, []).append(device)
    return {node: tuple(node_devices) for node, node_devices in nodes.items()}


def get_devices(
    state: DeviceManagerState, pod_uid: str, container: str
) -> Mapping[str, Mapping[str, Device]]:
    """Return a container's devices, keyed by resource and then by ID.

    The devices are rebuilt from the allocation record, which stores their NUMA nodes but not their health. Ignore their
    `health` field.

    Go: `manager.go: GetDevices`.
    """
    resources = state.pod_devices.get(pod_uid, {}).get(container, {})
    return {
        resource: _devices_with_numa_nodes(info.device_ids)
        for resource, info in resources.items()
        if info.device_ids
    }


def _devices_with_numa_nodes(device_ids: DevicesPerNUMA) -> dict[str, Device]:
    nodes: dict[str, tuple[int, ...]] = {}
    for node in sorted(device_ids):
        for device in device_ids[node]:
            known = nodes.setdefault(device, ())
            if node != NODE_WITHOUT_TOPOLOGY and node not in known:
                nodes[device] = (*known, node)
    return {device: Device(device, numa_nodes=device_nodes or None) for device, device_nodes in nodes.items()}


# Resources and their devices


def is_device_plugin_resource(state: DeviceManagerState, resource: str) -> bool:
    """Return whether this resource is offered by a plugin or has devices that are allocated to a pod.

    The device manager skips all other resources.

    Go: `manager.go: isDevicePluginResource`.
    """
    return resource in state.healthy_devices or resource in state.allocated_devices


def get_allocatable_devices(state: DeviceManagerState) -> Mapping[str, Mapping[str, Device]]:
    """Return all healthy devices, including those in use. Go: `manager.go: GetAllocatableDevices`."""
    return {
        resource: {id_: device for id_, device in state.all_devices[resource].items() if id_ in healthy}
        for resource, healthy in state.healthy_devices.items()
        if resource in state.all_devices
    }


def mark_resource_unhealthy(state: DeviceManagerState, resource: str) -> DeviceManagerState:
    """Mark all devices of a resource as unhealthy. Containers keep the devices that they already hold.

    Go: `manager.go: markResourceUnhealthy`.
    """
    healthy, unhealthy = dict(state.healthy_devices), dict(state.unhealthy_devices)
    unhealthy[resource] = unhealthy.get(resource, frozenset()) | healthy.get(resource, frozenset())
    if resource in healthy:
        healthy[resource] = frozenset()
    return replace(state, healthy_devices=healthy, unhealthy_devices=unhealthy)


def write_checkpoint(state: DeviceManagerState) -> DeviceManagerState:
    """Save the current allocation records and healthy devices in `state.checkpoint`.

    Go: `manager.go: writeCheckpoint`.
    """
    return replace(state, checkpoint=WrittenCheckpoint(state.pod_devices, state.healthy_devices))
