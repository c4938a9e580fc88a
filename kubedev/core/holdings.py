"""List which container holds which device.

The kubelet's device manager keeps an *allocation record* for each container and resource. A record lists the devices
that the container got. The records are nested by pod, container and resource. This module flattens them into one row
per device, which is easier to search or to show in a table or graph.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

from kubedev.core.device_state import NODE_WITHOUT_TOPOLOGY, DeviceManagerState

__all__ = ["DeviceCondition", "Holding", "condition_of", "reserved_without_record", "who_holds"]

DeviceCondition = Literal["healthy", "unhealthy", "not listed"]
"""A device is `not listed` if a container holds it but it is missing from the plugin's latest list."""


@dataclass(frozen=True, slots=True)
class Holding:
    """One device held by one container.

    `numa_nodes` comes from the allocation record, so it is known even after the plugin stops listing the
    device.
    """

    pod_uid: str
    container: str
    resource: str
    device: str
    numa_nodes: tuple[int, ...]
    condition: DeviceCondition


def condition_of(state: DeviceManagerState, resource: str, device: str) -> DeviceCondition:
    """Return whether a device is currently healthy, unhealthy, or missing from the plugin's list."""
    if device in state.healthy_devices.get(resource, ()):
        return "healthy"
    return "unhealthy" if device in state.unhealthy_devices.get(resource, ()) else "not listed"


def who_holds(state: DeviceManagerState) -> Iterator[Holding]:
    """Yield a row for each device in the allocation records, sorted by ID within each record.

    A device can appear more than once, because an init container keeps its record after a later container
    reuses the device.

    Go: `pkg/kubelet/cm/devicemanager/pod_devices.go: podDevices`.
    """
    for pod_uid, containers in state.pod_devices.items():
        for container, resources in containers.items():
            for resource, info in resources.items():
                for device in sorted(info.devices):
                    nodes = (n for n, ids in sorted(info.device_ids.items()) if device in ids)
                    numa_nodes = tuple(node for node in nodes if node != NODE_WITHOUT_TOPOLOGY)
                    condition = condition_of(state, resource, device)
                    yield Holding(pod_uid, container, resource, device, numa_nodes, condition)


def reserved_without_record(state: DeviceManagerState) -> Iterator[tuple[str, str]]:
    """Yield (resource, device) for each device that is reserved but has no allocation record.

    Either an Allocate call is in progress, or a failed allocation leaked the device. In Go, these are the
    devices in `manager.go: allocatedDevices` that aren't in `podDevices`.
    """
    recorded = {(holding.resource, holding.device) for holding in who_holds(state)}
    for resource, ids in sorted(state.allocated_devices.items()):
        yield from ((resource, device) for device in sorted(ids) if (resource, device) not in recorded)
