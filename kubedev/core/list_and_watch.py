"""The kubelet's handler for ListAndWatch updates.

A plugin always sends its full list of devices, and the kubelet replaces what it knew with that list. `capacity`
turns the result into the node's numbers, and `registration.stream_ended` handles the end of the stream.

Source: `pkg/kubelet/cm/devicemanager/manager.go: genericDeviceUpdateCallback`.
"""

from collections.abc import Sequence
from dataclasses import replace

from kubedev.api.messages import HEALTHY, Device, DevicePluginOptions
from kubedev.core.device_state import DeviceManagerState, PodDevices, write_checkpoint
from kubedev.core.endpoint import Endpoint

__all__ = ["list_and_watch", "pods_to_update", "with_plugin"]


def list_and_watch(state: DeviceManagerState, resource: str, devices: Sequence[Device]) -> DeviceManagerState:
    """A complete list came and replaces the one before it. Of two devices with one id the last counts.

    Any health but `Healthy` is unhealthy. An id listed both ways is counted twice, as in Kubernetes.
    """
    healthy = frozenset(device.id for device in devices if device.health == HEALTHY)
    unhealthy = frozenset(device.id for device in devices if device.health != HEALTHY)
    state = replace(
        state,
        all_devices={**state.all_devices, resource: {device.id: device for device in devices}},
        healthy_devices={**state.healthy_devices, resource: healthy},
        unhealthy_devices={**state.unhealthy_devices, resource: unhealthy},
    )
    return write_checkpoint(state)


def with_plugin(
    state: DeviceManagerState, resource: str, devices: Sequence[Device], *, preferred: bool = False
) -> DeviceManagerState:
    """The state when a plugin is connected and has sent its list; `preferred` if it has a preference to ask for."""
    number = state.endpoints.get(resource, len(state.endpoints) + 1)
    socket = f"{resource.rpartition('/')[2]}.sock"
    options = DevicePluginOptions(get_preferred_allocation_available=preferred)
    plugin = Endpoint(resource, socket, "connected", options)
    return replace(
        list_and_watch(state, resource, devices),
        connections={**state.connections, number: plugin},
        clients={**state.clients, resource: number},
        endpoints={**state.endpoints, resource: number},
    )


def pods_to_update(state: DeviceManagerState, resource: str, devices: Sequence[Device]) -> tuple[str, ...]:
    """The pods whose status a list changes, asked before it is applied: always none without the switch.

    A device that is new counts as changed, since it may have been away. Kubernetes looks for the holder of an
    id under any resource and takes one; with us the first one in order.
    """
    if "ResourceHealthStatus" not in state.switches:
        return ()
    known = state.all_devices.get(resource, {})
    changed = {d.id for d in devices if d.id not in known or known[d.id].health != d.health}
    holders = _holders(state.pod_devices)
    return tuple(sorted({holders[device] for device in changed if device in holders}))


def _holders(pods: PodDevices) -> dict[str, str]:
    holders: dict[str, str] = {}
    for pod_uid in sorted(pods):
        for resources in pods[pod_uid].values():
            for info in resources.values():
                for device in info.devices:
                    holders.setdefault(device, pod_uid)
    return holders
