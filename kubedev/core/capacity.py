"""Compute a node's capacity and allocatable amounts from its devices.

Capacity counts all devices of a resource. Allocatable counts the healthy ones, whether or not a pod holds them.
When a plugin stops, its devices become unhealthy, so allocatable drops to 0 immediately. Capacity stays the
same for a five-minute grace period, and drops to 0 at the first `get_capacity` call after that.

Go source: `pkg/kubelet/cm/devicemanager/manager.go`.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from typing import Literal

from kubedev.api.messages import HEALTHY, UNHEALTHY
from kubedev.api.switches import FIX_CHECKPOINT_DETECTION
from kubedev.core.device_state import DeviceManagerState, Ids, write_checkpoint
from kubedev.core.registration import remove_expired_endpoint

__all__ = [
    "CHECKPOINT_FILE",
    "Capacity",
    "CapacityLine",
    "allocated_resources_status",
    "get_capacity",
    "sanitize_node_allocatable",
    "should_reset_extended_resource_capacity",
    "update_plugin_resources",
]

# The device manager's checkpoint, a file in the plugin directory.
CHECKPOINT_FILE = "kubelet_internal_checkpoint"


@dataclass(frozen=True, slots=True)
class CapacityLine:
    """One resource's device counts and the status of its plugin, which together determine its capacity.

    `plugin` is one of:

    - `active`: the plugin hasn't stopped.
    - `stopped`: the plugin is in its grace period, so its devices still count toward capacity.
    - `expired`: the grace period is over, so the resource is deleted.
    - `missing`: there are devices but no plugin. This shouldn't happen, and the resource is deleted.
    """

    resource: str
    healthy: int
    unhealthy: int
    plugin: Literal["active", "stopped", "expired", "missing"]


@dataclass(frozen=True, slots=True)
class Capacity:
    """The result of GetCapacity. `capacity` and `allocatable` map each resource to a number of devices.

    The kubelet sets the resources in `deleted` to 0 in the node's status. If a plugin stopped before sending its first
    list, its resource has a capacity of 0 and no entry in `allocatable`.
    """

    capacity: Mapping[str, int]
    allocatable: Mapping[str, int]
    deleted: tuple[str, ...]
    lines: tuple[CapacityLine, ...]


def get_capacity(state: DeviceManagerState, now: float) -> tuple[DeviceManagerState, Capacity]:
    """Count the devices of every resource, and remove resources whose grace period has expired.

    Go: `manager.go: GetCapacity`.
    """
    resources = sorted(state.healthy_devices.keys() | state.unhealthy_devices.keys())
    lines = tuple(_count_devices(state, resource, now) for resource in resources)
    remaining = [line for line in lines if line.plugin in ("active", "stopped")]
    deleted = tuple(line.resource for line in lines if line.plugin in ("expired", "missing"))
    result = Capacity(
        {line.resource: line.healthy + line.unhealthy for line in remaining},
        {line.resource: line.healthy for line in remaining if line.resource in state.healthy_devices},
        deleted,
        lines,
    )
    return (_remove_resources(state, deleted) if deleted else state), result


def _count_devices(state: DeviceManagerState, resource: str, now: float) -> CapacityLine:
    healthy = len(state.healthy_devices.get(resource, ()))
    unhealthy = len(state.unhealthy_devices.get(resource, ()))
    endpoint = state.endpoint(resource)
    if endpoint is None:
        return CapacityLine(resource, healthy, unhealthy, "missing")
    if endpoint.stop_grace_period_expired(now):
        return CapacityLine(resource, healthy, unhealthy, "expired")
    return CapacityLine(resource, healthy, unhealthy, "stopped" if endpoint.stopped else "active")


def _remove_resources(state: DeviceManagerState, resources: Collection[str]) -> DeviceManagerState:
    """Remove resources from the state, but keep the records of the pods that hold their devices."""
    for resource in resources:
        state = remove_expired_endpoint(state, resource)
    state = replace(
        state,
        healthy_devices={r: ids for r, ids in state.healthy_devices.items() if r not in resources},
        unhealthy_devices={r: ids for r, ids in state.unhealthy_devices.items() if r not in resources},
    )
    return write_checkpoint(state)


def update_plugin_resources(
    state: DeviceManagerState, pod_uid: str, allocatable: Mapping[str, int]
) -> Mapping[str, int]:
    """Return the allocatable amounts that the kubelet should use when it checks whether this pod fits on the node.

    If the pod already holds devices, `sanitize_node_allocatable` adjusts the amounts. For any other pod, they are
    returned unchanged.

    Go: `manager.go: UpdatePluginResources`.
    """
    return sanitize_node_allocatable(state, allocatable) if pod_uid in state.pod_devices else allocatable


def sanitize_node_allocatable(state: DeviceManagerState, allocatable: Mapping[str, int]) -> Mapping[str, int]:
    """Increase each resource's allocatable to at least the number of allocated devices.

    This way, running pods still fit when their plugin fails. Go: `manager.go: sanitizeNodeAllocatable`.
    """
    raised = {
        resource: len(devices)
        for resource, devices in state.allocated_devices.items()
        if allocatable.get(resource, -1) < len(devices)
    }
    return {**allocatable, **raised}


def should_reset_extended_resource_capacity(file_names: Collection[str], switches: Ids = frozenset()) -> bool:
    """Return whether the kubelet should set extended resources to 0 at startup.

    The kubelet does this if it finds no checkpoint file, because the node then looks like a new machine. `file_names`
    lists the files in the plugin directory. `switches` names the bug fixes to turn on (see `kubedev.api.switches`).

    Go: `manager.go: ShouldResetExtendedResourceCapacity`.
    """
    # v1.32 treats every non-hidden file as a checkpoint, even kubelet.sock. With FIX_CHECKPOINT_DETECTION,
    # only the real checkpoint file counts.
    if FIX_CHECKPOINT_DETECTION in switches:
        return CHECKPOINT_FILE not in file_names
    return all(name.startswith(".") for name in file_names)


# Device health in the pod's status (the ResourceHealthStatus feature gate)


def allocated_resources_status(
    state: DeviceManagerState,
    pod_uid: str,
    container: str,
    before: Mapping[str, Mapping[str, str]] | None = None,
) -> Mapping[str, Mapping[str, str]]:
    """Return the health of a container's devices for the pod's status, keyed by resource and then by ID.

    `before` is the previous status. Its entry for a resource is kept if the container no longer has any devices of that
    resource. If the ResourceHealthStatus feature gate is off, the previous status is returned unchanged.

    If a plugin no longer lists a device, that device counts as healthy. The kubelet doesn't report device health for
    init containers.

    Go: `manager.go: UpdateAllocatedResourcesStatus`.
    """
    if "ResourceHealthStatus" not in state.switches:
        return before or {}
    resources = state.pod_devices.get(pod_uid, {}).get(container, {})
    current = {
        resource: {id_: _health(state, resource, id_) for id_ in sorted(info.devices)}
        for resource, info in sorted(resources.items())
        if info.device_ids
    }
    return {**(before or {}), **current}


def _health(state: DeviceManagerState, resource: str, device: str) -> str:
    known = state.all_devices.get(resource, {}).get(device)
    return HEALTHY if known is None or known.health == HEALTHY else UNHEALTHY
