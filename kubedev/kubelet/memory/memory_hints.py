"""The Memory Manager's topology hints, which list the sets of NUMA nodes that can supply a container's memory.

If no set of nodes has enough memory, the result is an empty mapping. The Topology Manager takes that to
mean "no preference", so the pod is rejected later, when the allocation fails.

Source: `pkg/kubelet/cm/memorymanager/policy_static.go: GetTopologyHints, GetPodTopologyHints`.
"""

from collections.abc import Mapping

from kubedev.api.objects import Container, Pod
from kubedev.api.qos import GUARANTEED, get_pod_qos
from kubedev.api.requests import pod_level_resources
from kubedev.kubelet.memory.memory_manager import MemoryManagerState
from kubedev.kubelet.memory.memory_masks import (
    calculate_hints,
    pod_requested_resources,
    regenerate_hints,
    requested_resources,
)
from kubedev.kubelet.memory.memory_state import MemoryManagerError
from kubedev.kubelet.topology.hints import ResourceHints

__all__ = ["get_pod_topology_hints", "get_topology_hints"]

OptionalHints = Mapping[str, ResourceHints] | None


def get_topology_hints(state: MemoryManagerState, pod: Pod, container: Container) -> OptionalHints:
    """Return a container's hints for each type of memory.

    The result is empty if no set of nodes has enough memory. It is None if the policy doesn't apply to the pod, or if
    the request is invalid or differs from what the container already holds.
    """
    if state.policy is None or not _policy_applies_to(pod):
        return None
    try:
        requested = requested_resources(container)
        return _hints(state, pod, requested, (container,))
    except MemoryManagerError:
        return None


def get_pod_topology_hints(state: MemoryManagerState, pod: Pod) -> OptionalHints:
    """Return the hints for a whole pod. If a container already holds memory, the hints come from its assignment."""
    if state.policy is None or not _policy_applies_to(pod):
        return None
    try:
        requested = pod_requested_resources(pod)
        return _hints(state, pod, requested, (*pod.init_containers, *pod.containers))
    except MemoryManagerError:
        return None


def _policy_applies_to(pod: Pod) -> bool:
    return get_pod_qos(pod).qos_class == GUARANTEED and pod_level_resources(pod) is None


def _hints(
    state: MemoryManagerState, pod: Pod, requested: Mapping[str, int], containers: tuple[Container, ...]
) -> OptionalHints:
    for container in containers:
        held_blocks = state.blocks(pod.uid, container.name)
        if held_blocks is not None:
            regenerated = regenerate_hints(held_blocks, requested)
            if regenerated is None:
                return None
            return {
                resource: ResourceHints(resource, size, regenerated[resource], "already allocated")
                for resource, size in requested.items()
            }
    hints = calculate_hints(state.machine, requested, state.reusable.get(pod.uid, {}))
    if not hints:
        return {}
    return {resource: ResourceHints(resource, size, hints, "counted") for resource, size in requested.items()}
