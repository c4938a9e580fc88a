"""The device manager's topology hints.

A hint is a set of NUMA nodes that could satisfy a request. This module collects a pod's requests and devices, and
`hints.device_hints` computes the hints from them.

The `count` parameter is the function that counts the devices in each set of NUMA nodes. There are two such functions,
and they give the same result (see `hints.CountFunction`).

Source: `pkg/kubelet/cm/devicemanager/topology_hints.go: GetTopologyHints, GetPodTopologyHints`.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial

from kubedev.api.objects import Container, Pod
from kubedev.core.device_manager import update_allocated_devices
from kubedev.core.device_state import DeviceManagerState, container_devices, is_device_plugin_resource
from kubedev.kubelet.topology.hints import CountFunction, ResourceHints, count_at_once, device_hints

__all__ = ["get_pod_topology_hints", "get_topology_hints", "pod_request"]

StateAndHints = tuple[DeviceManagerState, Mapping[str, ResourceHints]]


def get_topology_hints(
    state: DeviceManagerState,
    pod: Pod,
    container: Container,
    active_pods: Collection[Pod],
    numa_nodes: Sequence[int],
    count: CountFunction = count_at_once,
) -> StateAndHints:
    """Return the new state, and the hints for each device plugin resource in a container's limits.

    The state changes because the devices of inactive pods are released first.
    """
    state = update_allocated_devices(state, active_pods)
    hints = {}
    for resource, limit in sorted(container.limits.items()):
        if is_device_plugin_resource(state, resource):
            held_devices = (
                container_devices(state.pod_devices, pod.uid, container.name, resource) or frozenset()
            )
            reusable = state.devices_to_reuse.get(pod.uid, {}).get(resource, frozenset())
            hints[resource] = _hints(
                state, resource, limit.value(), numa_nodes, held_devices, reusable, count
            )
    return state, hints


def get_pod_topology_hints(
    state: DeviceManagerState,
    pod: Pod,
    active_pods: Collection[Pod],
    numa_nodes: Sequence[int],
    count: CountFunction = count_at_once,
) -> StateAndHints:
    """Return the new state and the hints for a whole pod.

    If the pod's containers already hold devices, the hints are computed from all of those devices combined. Unlike a
    container's hints, a pod's hints don't include devices that can be reused from init containers.
    """
    state = update_allocated_devices(state, active_pods)
    hints = {}
    for resource in sorted({name for c in (*pod.init_containers, *pod.containers) for name in c.limits}):
        if is_device_plugin_resource(state, resource):
            request = pod_request(pod, partial(_limit, resource))
            held_devices = frozenset[str]().union(
                *(
                    container_devices(state.pod_devices, pod.uid, container, resource) or ()
                    for container in state.pod_devices.get(pod.uid, ())
                )
            )
            hints[resource] = _hints(state, resource, request, numa_nodes, held_devices, frozenset(), count)
    return state, hints


def _limit(resource: str, container: Container) -> int:
    return container.limits[resource].value() if resource in container.limits else 0


def _hints(
    state: DeviceManagerState,
    resource: str,
    request: int,
    numa_nodes: Sequence[int],
    held_devices: frozenset[str],
    reusable: frozenset[str],
    count: CountFunction,
) -> ResourceHints:
    devices = state.all_devices.get(resource, {})
    return device_hints(
        resource, request, devices, state.free(resource), numa_nodes, held_devices, reusable, count
    )


def pod_request(pod: Pod, request: Callable[[Container], int]) -> int:
    """Return a pod's peak request. `request` is a function that returns the amount that one container needs.

    Init containers run one at a time, alongside the sidecars that started before them. App containers run alongside all
    sidecars.

    Source: `k8s.io/component-helpers/resource/helpers.go: AggregateContainerLimits`.
    """
    sidecars = init_peak = 0
    for container in pod.init_containers:
        if container.restartable:
            sidecars += request(container)
        else:
            init_peak = max(init_peak, sidecars + request(container))
    return max(init_peak, sidecars + sum(map(request, pod.containers)))
