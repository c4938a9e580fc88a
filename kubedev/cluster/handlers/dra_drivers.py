"""Handle the events of simulated Dynamic Resource Allocation (DRA) drivers.

Each driver gets its devices from a device plugin on the same node, and publishes the healthy ones in a ResourceSlice.
"""

from kubedev.api.immutable import replace
from kubedev.cluster import events as e
from kubedev.cluster.handlers.apiserver import write
from kubedev.cluster.state import ClusterState, DriverState, enqueue
from kubedev.deviceplugin.dra_driver import driver_name, healthy_devices, resource_slice
from kubedev.kubelet import events as k

__all__ = ["handle_launched", "publish_slices"]


def handle_launched(state: ClusterState, event: e.DriverLaunched) -> ClusterState:
    """Start a driver for a device plugin's devices. The driver registers with the kubelet and publishes the devices."""
    name = driver_name(event.resource)
    driver = DriverState(event.node, name, event.resource, event.devices)
    state = replace(state, drivers={**state.drivers, (event.node, name): driver})
    state = enqueue(state, [e.OnKubelet(event.node, k.DriverRegistered(name))])
    return publish_slices(state, event.node)


def publish_slices(state: ClusterState, node: str) -> ClusterState:
    """Update the ResourceSlices of a node's drivers if their devices have changed, incrementing the pool generation."""
    for driver in [candidate for candidate in state.drivers.values() if candidate.node == node]:
        plugin = state.plugins.get((node, driver.resource))
        devices = healthy_devices(driver.devices, plugin.devices if plugin is not None else ())
        stored = state.store.resource_slices.get(resource_slice(node, driver.name, (), 1).name)
        if stored is not None and stored.devices == devices:
            continue
        generation = stored.pool.generation + 1 if stored is not None else 1
        state = write(state, resource_slice(node, driver.name, devices, generation))
    return state
