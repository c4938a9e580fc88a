"""The CPU Manager's topology hints, which list the sets of NUMA nodes that can supply exclusive CPUs.

*Exclusive* CPUs are those that a container doesn't share with other containers. A hint must include the NUMA nodes of
any *reusable* CPUs. Those are CPUs that the pod already holds, for example for an earlier init container.

Source: `pkg/kubelet/cm/cpumanager/policy_static.go: GetTopologyHints, GetPodTopologyHints`.
"""

from collections.abc import Mapping
from dataclasses import replace

from kubedev.api.names import CPU
from kubedev.api.objects import Container, Pod
from kubedev.kubelet.cpu.cpu_manager import CPUManagerState, guaranteed_cpus
from kubedev.kubelet.cpu.cpu_policy import NO_CPUS, StaticPolicy
from kubedev.kubelet.cpu.cpuset import CPUSet
from kubedev.kubelet.topology.bitmask import mask_of, nodes_of
from kubedev.kubelet.topology.device_provider import pod_request
from kubedev.kubelet.topology.hints import MaskVerdict, ResourceHints, TopologyHint, generate_topology_hints
from kubedev.kubelet.topology.implicit_hints import WideHints

__all__ = ["get_pod_topology_hints", "get_topology_hints"]


def get_topology_hints(state: CPUManagerState, pod: Pod, container: Container) -> Mapping[str, ResourceHints]:
    """Return the CPU hints for a container, or an empty mapping if it doesn't get exclusive CPUs."""
    requested = guaranteed_cpus(pod, container)
    if requested == 0 or state.policy is None:
        return {}
    held_cpus = state.assigned(pod.uid, container.name)
    if held_cpus is None:
        reusable = state.cpus_to_reuse.get(pod.uid, NO_CPUS)
        return {CPU: _hints(state.policy, requested, state.available, reusable)}
    return {
        CPU: _regenerate_hints(state.policy, requested, held_cpus)
        if len(held_cpus) == requested
        else _mismatched_hints(requested)
    }


def get_pod_topology_hints(state: CPUManagerState, pod: Pod) -> Mapping[str, ResourceHints]:
    """Return the CPU hints for a whole pod. CPUs that its containers already hold count as reusable."""
    requested = pod_request(pod, lambda container: guaranteed_cpus(pod, container))
    if requested == 0 or state.policy is None:
        return {}
    assigned = NO_CPUS
    for container in (*pod.init_containers, *pod.containers):
        held_cpus = state.assigned(pod.uid, container.name)
        if held_cpus is not None:
            if len(held_cpus) != guaranteed_cpus(pod, container):
                return {CPU: _mismatched_hints(requested)}
            assigned |= held_cpus
    if len(assigned) == requested:
        return {CPU: _regenerate_hints(state.policy, requested, assigned)}
    reusable = state.cpus_to_reuse.get(pod.uid, NO_CPUS) | assigned
    return {CPU: _hints(state.policy, requested, state.available, reusable)}


def _mismatched_hints(requested: int) -> ResourceHints:
    return ResourceHints(CPU, requested, (), "allocated in another number")


def _regenerate_hints(policy: StaticPolicy, requested: int, held_cpus: CPUSet) -> ResourceHints:
    return replace(_hints(policy, requested, held_cpus, NO_CPUS), reason="already allocated")


def _hints(policy: StaticPolicy, requested: int, available: CPUSet, reusable: CPUSet) -> ResourceHints:
    details = policy.topology.details
    nodes_by_cpu = {cpu: (info.numa_node,) for cpu, info in details.infos.items()}
    numa_nodes = sorted(details.ids("numa_node"))
    hints = generate_topology_hints(CPU, requested, nodes_by_cpu, available, reusable, numa_nodes)
    return _prefer_whole_sockets(policy, hints) if policy.options.align_by_socket else hints


def _with_sockets(policy: StaticPolicy, hints: WideHints) -> WideHints:
    details, per_socket = (
        policy.topology.details,
        policy.topology.num_numa_nodes // policy.topology.num_sockets,
    )
    sockets = tuple(
        mask_of(details.ids_in("numa_node", "socket", socket)) for socket in sorted(details.ids("socket"))
    )
    return replace(hints, sockets=sockets, wanted_sockets=-(-hints.min_affinity_size // per_socket))


def _prefer_whole_sockets(policy: StaticPolicy, hints: ResourceHints) -> ResourceHints:
    """Apply the align-by-socket option, under which a hint is also preferred if it spans as few sockets as possible.

    Source: `policy_static.go: isHintSocketAligned`.
    """
    if isinstance(hints.hints, WideHints):
        return replace(hints, hints=_with_sockets(policy, hints.hints))
    per_socket = policy.topology.num_numa_nodes // policy.topology.num_sockets
    sockets = -(-(hints.min_affinity_size or 0) // per_socket)

    def apply_socket_preference(mask: MaskVerdict) -> MaskVerdict:
        spanned = policy.topology.details.ids_in("socket", "numa_node", *nodes_of(mask.counts.mask))
        aligned = mask.verdict == "not preferred" and len(spanned) == sockets
        return replace(mask, verdict="preferred") if aligned else mask

    masks = tuple(map(apply_socket_preference, hints.masks))
    chosen: tuple[TopologyHint, ...] = tuple(mask.hint for mask in masks if mask.hint is not None)
    return replace(hints, hints=chosen, masks=masks)
