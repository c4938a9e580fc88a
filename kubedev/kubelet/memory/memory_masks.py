"""Find the sets of NUMA nodes (masks) that can supply a container's memory, and choose the best one.

A mask is stored as the bits of an int, and a *hint* is a mask that can satisfy a request. All the memory types that
a container requests (regular memory and huge pages) share the same hints. A mask becomes a hint if its nodes have
enough of every type and it doesn't conflict with an existing *group*, which is a set of nodes that together supply
another container's memory. Each node's `cells` field lists the nodes of its group, or only the node itself if it isn't
in a group.

Source: `pkg/kubelet/cm/memorymanager/policy_static.go: calculateHints, regenerateHints, findBestHint`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from kubedev.api.names import MEMORY, is_huge_page_resource_name
from kubedev.api.objects import Container, Pod
from kubedev.kubelet.memory.memory_state import Block, MachineState, MemoryManagerError
from kubedev.kubelet.topology.bitmask import MAX_NUMA_NODES, iterate_bit_masks, mask_of, nodes_of
from kubedev.kubelet.topology.device_provider import pod_request
from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.implicit_hints import Cover, WideHints, satisfies_all, smallest_size

__all__ = [
    "Reusable",
    "calculate_hints",
    "find_best_hint",
    "pod_requested_resources",
    "regenerate_hints",
    "requested_resources",
]

# The bytes that later containers can reuse from a pod's init containers, by mask and memory type.
Reusable = Mapping[int, Mapping[str, int]]


def requested_resources(container: Container) -> Mapping[str, int]:
    """Return how many bytes of each memory type the container requests.

    Raises MemoryManagerError if a request isn't an int64.

    Source: `policy_static.go: getRequestedResources`.
    """
    requested = {}
    for resource, quantity in sorted(container.requests.items()):
        if resource == MEMORY or is_huge_page_resource_name(resource):
            size = quantity.as_int64()
            if size is None:
                raise MemoryManagerError("[memorymanager] failed to represent quantity as int64")
            requested[resource] = size
    return requested


def pod_requested_resources(pod: Pod) -> Mapping[str, int]:
    """Return the pod's peak request for each memory type that its app containers request.

    Source: `policy_static.go: getPodRequestedResources`.
    """
    containers = (*pod.init_containers, *pod.containers)
    by_container = {container.name: requested_resources(container) for container in containers}
    types = {resource for container in pod.containers for resource in by_container[container.name]}

    def of_type(resource: str) -> int:
        return pod_request(pod, lambda container: by_container[container.name].get(resource, 0))

    return {resource: of_type(resource) for resource in sorted(types)}


def calculate_hints(
    machine: MachineState, requested: Mapping[str, int], reusable: Reusable
) -> tuple[TopologyHint, ...] | WideHints:
    """Return the hints that can satisfy the request, smallest masks first.

    A hint is preferred if it is as small as the smallest mask that could satisfy the request on an empty machine.
    Raises MemoryManagerError if a node lacks one of the requested memory types.
    """
    nodes = sorted(machine)
    check_types(machine, requested)
    if len(nodes) > MAX_NUMA_NODES:
        return _wide_hints(machine, nodes, requested, reusable)
    # These lists are indexed by mask, where bit p stands for `nodes[p]`.
    free, allocatable = (
        {r: _sums_by_mask([getattr(machine[n].memory_map[r], field) for n in nodes]) for r in requested}
        for field in ("free", "allocatable")
    )
    min_affinity_size = len(nodes)
    masks = []
    for index, mask in zip(iterate_bit_masks(range(len(nodes))), iterate_bit_masks(nodes), strict=True):
        if any(allocatable[resource][index] < size for resource, size in requested.items()):
            continue
        min_affinity_size = min(min_affinity_size, mask.bit_count())
        reusable_here = reusable.get(mask, {})
        if not conflicts_with_groups(machine, mask) and all(
            free[resource][index] + reusable_here.get(resource, 0) >= size
            for resource, size in requested.items()
        ):
            masks.append(mask)
    return tuple(TopologyHint(mask, mask.bit_count() == min_affinity_size) for mask in masks)


def _wide_hints(
    machine: MachineState, nodes: Sequence[int], requested: Mapping[str, int], reusable: Reusable
) -> tuple[TopologyHint, ...] | WideHints:
    """Return the hints for a machine that has too many NUMA nodes to list all masks.

    The result is usually a `WideHints`, which describes hints with a rule instead of a list. Here, the rule is that any
    set of unused nodes is a hint if it has enough memory. The rule doesn't cover the nodes and groups that are already
    in use, so each of those is checked separately and added if it qualifies. If no mask satisfies the rule, the result
    is a plain tuple of the added hints.
    """

    def covers(field: str) -> tuple[Cover, ...]:
        return tuple(
            Cover(tuple((1 << n, getattr(machine[n].memory_map[r], field)) for n in nodes), size)
            for r, size in sorted(requested.items())
        )

    free, allocatable = covers("free"), covers("allocatable")
    size = smallest_size(nodes, allocatable)
    unused = mask_of(n for n in nodes if not machine[n].number_of_assignments and len(machine[n].cells) == 1)
    family = WideHints(tuple(nodes), unused, free, size)

    def can_supply(mask: int) -> bool:
        reusable_here = reusable.get(mask, {})
        return (
            satisfies_all(allocatable, mask)
            and not conflicts_with_groups(machine, mask)
            and all(
                cover.on(mask) + reusable_here.get(resource, 0) >= cover.need
                for resource, cover in zip(sorted(requested), free, strict=True)
            )
        )

    groups = {mask_of(state.cells) for state in machine.values()} | {1 << node for node in nodes}
    extra_masks = {
        mask for mask in groups | reusable.keys() if not family.in_family(mask) and can_supply(mask)
    }
    family = replace(family, also=tuple(sorted(extra_masks)))
    if family.in_family(unused):
        return family
    return tuple(family.hint(mask) for size in range(1, len(nodes) + 1) for mask in family.of_size(size))


def _sums_by_mask(values: Sequence[int]) -> list[int]:
    """Return the sum of every subset of `values`, indexed by the subset's mask. [a, b] gives [0, a, b, a + b]."""
    sums = [0]
    for value in values:
        sums += [so_far + value for so_far in sums]
    return sums


def check_types(machine: MachineState, requested: Mapping[str, int]) -> None:
    """Raise MemoryManagerError if a node lacks a requested memory type. Kubernetes panics in that case."""
    for node, state in sorted(machine.items()):
        for resource in requested:
            if resource not in state.memory_map:
                known = ", ".join(sorted(state.memory_map))
                raise MemoryManagerError(
                    f"NUMA node {node} has no {resource}, so a real kubelet would panic. Request only the memory "
                    f"types that this node has ({known}), or configure {resource} on every NUMA node"
                )


def conflicts_with_groups(machine: MachineState, mask: int) -> bool:
    """Return whether a mask conflicts with the existing groups.

    A mask with a single node conflicts if that node is part of a group. A mask with several nodes conflicts if one
    of them is already in use, unless the mask is exactly that node's group.
    """
    nodes = nodes_of(mask)
    if len(nodes) == 1:
        return len(machine[nodes[0]].cells) > 1
    used = (machine[node].cells for node in nodes if machine[node].number_of_assignments)
    return any(len(cells) == 1 or tuple(sorted(cells)) != nodes for cells in used)


def regenerate_hints(
    blocks: Sequence[Block], requested: Mapping[str, int]
) -> Mapping[str, tuple[TopologyHint, ...]] | None:
    """Return the hints for a container that already has memory, or None if that memory doesn't match the request.

    Each block records how much memory of one type the container was given, and which NUMA nodes supplied that memory.

    Source: `policy_static.go: regenerateHints`.
    """
    if len(blocks) != len(requested) or any(requested.get(b.type) != b.size for b in blocks):
        return None
    hints: dict[str, tuple[TopologyHint, ...]] = {}
    for block in blocks:
        hint = TopologyHint(mask_of(block.numa_affinity), True)
        hints[block.type] = (*hints.get(block.type, ()), hint)
    return {resource: hints.get(resource, ()) for resource in requested}


def find_best_hint(hints: tuple[TopologyHint, ...] | WideHints, including: int = 0) -> TopologyHint:
    """Return the best hint. `including` is the mask of the nodes that the hint must contain.

    Preferred hints win, then smaller ones, then earlier ones. If no hint qualifies, the result has no mask.

    Source: `policy_static.go: findBestHint, extendTopologyManagerHint`.
    """
    if isinstance(hints, WideHints):
        preferred_size, all_sizes = hints.min_affinity_size, range(1, len(hints.nodes) + 1)
        found = (mask for size in (preferred_size, *all_sizes) for mask in hints.of_size(size, including))
        return next(map(hints.hint, found), TopologyHint(None, False))
    masks = [hint for hint in hints if including & ~(hint.numa_node_affinity or 0) == 0]

    def rank(hint: TopologyHint) -> tuple[bool, int]:
        return not hint.preferred, (hint.numa_node_affinity or 0).bit_count()

    return min(masks, key=rank, default=TopologyHint(None, False))
