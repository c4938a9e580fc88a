"""Per-NUMA-node memory accounting: allocating and releasing memory, and tracking groups of nodes.

In this module, a node is always a NUMA node. When a container's memory spans several nodes, those nodes form a *group*.
Each node's `cells` field lists the members of its group.

A *block* is the memory of one type, such as `memory` or `hugepages-2Mi`, that is assigned to one container. Memory that
is assigned to containers is called *reserved*.

Source: `pkg/kubelet/cm/memorymanager/policy_static.go`.
"""

from dataclasses import replace

from kubedev.kubelet.memory.memory_state import Block, MachineState, MemoryManagerError, NUMANodeState
from kubedev.kubelet.topology.bitmask import nodes_of

__all__ = [
    "check_block_is_valid",
    "free_bytes",
    "machine_states_match",
    "release_memory",
    "reserve_memory",
    "violates_groups",
]


def check_block_is_valid(machine: MachineState, block: Block, container_label: str) -> None:
    """Raise MemoryManagerError if a block uses a NUMA node or memory type that the machine doesn't have."""
    # These messages are Kubernetes' own, so keep their wording.
    for node in block.numa_affinity:
        if node not in machine:
            raise MemoryManagerError(
                f"[memorymanager] {container_label} the memory assignment uses the NUMA that does not exist"
            )
        if block.type not in machine[node].memory_map:
            raise MemoryManagerError(
                f"[memorymanager] {container_label} the memory assignment uses memory resource that does not exist"
            )


def machine_states_match(one: MachineState, other: MachineState) -> bool:
    """Return whether two machine states match. Free and reserved memory are compared per group, not per node.

    Source: `policy_static.go: areMachineStatesEqual`.
    """

    def summary(machine: MachineState, node: int, resource: str) -> tuple[int, ...]:
        table, cells = machine[node].memory_map[resource], one[node].cells
        tables = [machine[cell].memory_map[resource] for cell in cells if cell in machine]
        return (
            table.total,
            table.system_reserved,
            table.allocatable,
            sum(t.free for t in tables),
            sum(t.reserved for t in tables),
        )

    return one.keys() == other.keys() and all(
        state.number_of_assignments == other[node].number_of_assignments
        and sorted(state.cells) == sorted(other[node].cells)
        and state.memory_map.keys() == other[node].memory_map.keys()
        and all(summary(one, node, r) == summary(other, node, r) for r in state.memory_map)
        for node, state in one.items()
    )


def free_bytes(machine: MachineState, mask: int, resource: str) -> int:
    """Return the free bytes of one memory type on the nodes in `mask`, which has one bit for each node."""
    return sum(machine[node].memory_map[resource].free for node in nodes_of(mask))


def violates_groups(machine: MachineState, nodes: tuple[int, ...]) -> bool:
    """Return True if these nodes can't form a group. That happens if one is already in use alone or in another group.

    Source: `policy_static.go: isAffinityViolatingNUMAAllocations`.
    """
    used = [machine[node].cells for node in nodes if machine[node].number_of_assignments]
    return len(nodes) > 1 and any(tuple(sorted(cells)) != nodes for cells in used)


def reserve_memory(machine: MachineState, nodes: tuple[int, ...], resource: str, size: int) -> MachineState:
    """Allocate `size` bytes from the nodes, using up each node before moving on to the next.

    Source: `policy_static.go: updateMachineState`.
    """
    changed = dict(machine)
    for node in nodes:
        state = changed[node]
        table = state.memory_map[resource]
        amount = min(size, table.free)
        size -= amount
        table = replace(table, reserved=table.reserved + amount, free=table.free - amount)
        changed[node] = NUMANodeState(
            state.number_of_assignments + 1, {**state.memory_map, resource: table}, nodes
        )
    return changed


def release_memory(machine: MachineState, block: Block) -> MachineState:
    """Release a block's memory.

    A block doesn't record how much it took from each node. So this function goes through the block's nodes in
    order, and frees each node's reserved memory until the total reaches the block's size. When a node has no more
    blocks, it leaves its group.

    Source: `policy_static.go: RemoveContainer`.
    """
    changed, remaining = dict(machine), block.size
    for node in block.numa_affinity:
        before = changed[node]
        table = before.memory_map[block.type]
        amount = min(remaining, table.reserved)
        remaining -= amount
        table = replace(table, reserved=table.reserved - amount, free=table.free + amount)
        count = before.number_of_assignments - 1
        cells = before.cells if count else (node,)
        changed[node] = NUMANodeState(count, {**before.memory_map, block.type: table}, cells)
    return changed
