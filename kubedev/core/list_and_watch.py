"""The kubelet's handler for ListAndWatch updates.

A plugin always sends its full list of devices, which replaces the kubelet's previous list. The `capacity` module
counts those devices for the node's status, and `registration.stream_ended` handles the end of the stream.

Go source: `pkg/kubelet/cm/devicemanager/manager.go: genericDeviceUpdateCallback`.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import count

from kubedev.api.messages import HEALTHY, Device, DevicePluginOptions
from kubedev.core.device_state import DeviceManagerState, PodDevices, write_checkpoint
from kubedev.core.endpoint import Endpoint

__all__ = ["list_and_watch", "pods_to_update", "with_plugin"]


def list_and_watch(state: DeviceManagerState, resource: str, devices: Sequence[Device]) -> DeviceManagerState:
    """Replace a resource's devices with the plugin's latest list, and write the checkpoint.

    Any health value other than `Healthy` counts as unhealthy. If an ID appears twice, `all_devices` keeps the
    last entry. An ID that is listed as both healthy and unhealthy is counted twice, as in Kubernetes.

    Go: `manager.go: genericDeviceUpdateCallback`.
    """
    devices = tuple(devices)  # A generator could only be read once.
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
    """Return the state as if a plugin had already connected and sent `devices`. This skips the registration steps.

    Set `preferred` if the plugin supports GetPreferredAllocation.
    """
    unused = next(number for number in count(len(state.endpoints) + 1) if number not in state.connections)
    client = state.endpoints.get(resource, unused)
    socket = f"{resource.rpartition('/')[2]}.sock"
    options = DevicePluginOptions(get_preferred_allocation_available=preferred)
    plugin = Endpoint(resource, socket, "connected", options)
    return replace(
        list_and_watch(state, resource, devices),
        connections={**state.connections, client: plugin},
        clients={**state.clients, resource: client},
        endpoints={**state.endpoints, resource: client},
    )


def pods_to_update(state: DeviceManagerState, resource: str, devices: Sequence[Device]) -> tuple[str, ...]:
    """Return the UIDs of the pods that hold a device whose health changes with this new list.

    Call this before applying the list. The result is always empty unless the ResourceHealthStatus feature gate
    is on.

    A device that wasn't in the previous list counts as changed, because a pod may still hold it from earlier.
    Kubernetes looks up the device's pod by ID alone, ignoring the resource, and takes an arbitrary match. We take
    the smallest UID.

    Go: part of `manager.go: genericDeviceUpdateCallback`.
    """
    if "ResourceHealthStatus" not in state.switches:
        return ()
    known = state.all_devices.get(resource, {})
    changed = {d.id for d in devices if d.id not in known or known[d.id].health != d.health}
    holders = _holders(state.pod_devices)
    return tuple(sorted({holders[device] for device in changed if device in holders}))


def _holders(pods: PodDevices) -> dict[str, str]:
    """Map each allocated device ID to the UID of its pod. Go: `pod_devices.go: getPodAndContainerForDevice`."""
    holders: dict[str, str] = {}
    for pod_uid in sorted(pods):
        for resources in pods[pod_uid].values():
            for info in resources.values():
                for device in info.devices:
                    holders.setdefault(device, pod_uid)
    return holders
