"""The CPU Manager's distribute-cpus-across-numa option, which takes an equal number of CPUs from several NUMA nodes.

In this module, "node" always means a NUMA node. The algorithm uses as few nodes as possible. Among the combinations
with that many nodes, it picks the one that leaves the machine most balanced. Balance is measured by the standard
deviation of the number of free CPUs per node.

Source: `pkg/kubelet/cm/cpumanager/cpu_assignment.go: takeByTopologyNUMADistributed`.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations

from kubedev.kubelet.cpu.cpu_assignment import (
    Accumulator,
    CPUAssignment,
    Strategy,
    not_enough_cpus_error,
    take_by_topology_numa_packed,
)
from kubedev.kubelet.cpu.cpu_topology import CPUTopology
from kubedev.kubelet.cpu.cpuset import CPUSet

__all__ = ["take_by_topology_numa_distributed"]


def take_by_topology_numa_distributed(
    topology: CPUTopology, available: CPUSet, count: int, group_size: int, strategy: Strategy = "packed"
) -> CPUAssignment:
    """Take the given number of CPUs, spread evenly over NUMA nodes.

    CPUs are taken in groups. `group_size` is either 1 or the number of threads per core.

    If no combination of NUMA nodes allows an even split, fall back to the default algorithm, which takes CPUs that are
    as close together as possible.
    """
    if count % group_size != 0:
        return take_by_topology_numa_packed(topology, available, count, strategy)
    accumulator = Accumulator(topology, available, count, strategy)
    if accumulator.is_satisfied:
        return accumulator.result()
    if count > len(accumulator.free.cpus):
        return not_enough_cpus_error(count, available)
    free = {node: len(accumulator.free.cpus_in("numa_node", node)) for node in accumulator.numa_nodes()}
    for node_count in _node_counts_to_try(accumulator, group_size):
        split = _best_split(free, node_count, count, group_size)
        if split is not None:
            return _take_split(accumulator, split, group_size)
    return take_by_topology_numa_packed(topology, available, count, strategy)


def _node_counts_to_try(accumulator: Accumulator, group_size: int) -> Iterable[int]:
    """Return the numbers of NUMA nodes to try. Go: `cpu_assignment.go: rangeNUMANodesNeededToSatisfy`."""
    details = accumulator.topology.details
    groups = math.ceil(len(details.cpus) / group_size)
    groups_per_node = math.ceil(groups / len(details.ids("numa_node")))
    needed = math.ceil(accumulator.needed / group_size)
    max_nodes = min(needed, len(accumulator.free.ids("numa_node")))
    return range(math.ceil(needed / groups_per_node), max_nodes + 1)


@dataclass(frozen=True, slots=True)
class _Split:
    """A plan for an even split.

    Each node in `nodes` supplies `per_node` CPUs. That leaves `remainder` CPUs, which come from `remainder_nodes`.
    For example, 7 CPUs on two nodes give 3 per node and a remainder of 1.
    """

    nodes: Sequence[int]
    per_node: int
    remainder_nodes: Sequence[int]
    remainder: int


def _best_split(free: Mapping[int, int], node_count: int, count: int, group_size: int) -> _Split | None:
    """Find the most balanced way to split the request over NUMA nodes, or return None if there is none.

    `free` maps each node to its number of free CPUs. The nodes are tried in
    that mapping's order.
    """
    per_node = count // node_count // group_size * group_size
    remainder = count - per_node * node_count
    best_balance = math.inf
    best_nodes: Sequence[int] | None = None
    best_remainder: Sequence[int] = ()
    for nodes in _combinations(list(free), node_count):
        if best_balance == 0:
            break
        if not _have_enough_cpus(free, nodes, count, per_node, group_size):
            continue
        free_after = {node: cpus - per_node if node in nodes else cpus for node, cpus in free.items()}
        balance, remainder_nodes = _best_remainder(free_after, nodes, remainder, group_size)
        if balance < best_balance:
            best_balance, best_nodes, best_remainder = balance, nodes, remainder_nodes
    return None if best_nodes is None else _Split(best_nodes, per_node, best_remainder, remainder)


def _have_enough_cpus(
    free: Mapping[int, int], nodes: Sequence[int], count: int, per_node: int, group_size: int
) -> bool:
    groups = sum(free[node] // group_size for node in nodes)
    return groups * group_size >= count and all(free[node] >= per_node for node in nodes)


def _best_remainder(
    free_after: Mapping[int, int], nodes: Sequence[int], remainder: int, group_size: int
) -> tuple[float, Sequence[int]]:
    """Choose the nodes that supply the CPUs left over from an even split, trying larger sets of nodes first.

    Returns the resulting standard deviation of the free CPU counts, and the chosen nodes.
    """
    if remainder == 0:
        return _standard_deviation(free_after.values()), ()
    nodes_with_room = [node for node in nodes if free_after[node] >= group_size]
    best_balance = math.inf
    best: Sequence[int] = ()
    for size in range(len(nodes_with_room), 0, -1):
        for subset in _combinations(nodes_with_room, size):
            after = _without_remainder(free_after, subset, remainder, group_size)
            if after is None:
                continue
            balance = _standard_deviation(after.values())
            if balance < best_balance:
                best_balance, best = balance, subset
    return best_balance, best


def _without_remainder(
    free_after: Mapping[int, int], subset: Sequence[int], remainder: int, group_size: int
) -> dict[int, int] | None:
    """Return the free CPU counts after taking the remainder round-robin from `subset`.

    Return None if the subset has too few CPUs, or if it has enough CPUs but too few whole groups. In the second case,
    the Go code loops forever.
    """
    if sum(free_after[node] // group_size for node in subset) * group_size < remainder:
        return None
    after = dict(free_after)
    while remainder > 0:
        for node in subset:
            if remainder > 0 and after[node] >= group_size:
                after[node] -= group_size
                remainder -= group_size
    return after


def _combinations(nodes: Sequence[int], size: int) -> Iterator[list[int]]:
    """Yield all combinations of `size` nodes, deliberately overwriting some of the lists that were yielded earlier.

    This reproduces a quirk of the Go code that affects which CPUs are chosen. Go saves the best combination as a slice
    without copying it, and builds later combinations with `append`. `append` reuses the slice's array until the array
    is full, which happens at lengths 1, 2, 4, 8, and so on. So a later combination that starts with the same nodes can
    overwrite the saved one. For example, with five nodes and a size of 4, a saved [0, 1, 2, 3] turns into [0, 1, 2, 4].
    """
    shared_prefix = 1 + max((power for power in (1, 2, 4, 8, 16, 32) if power < size), default=0)
    current: list[int] = []
    for combination in combinations(nodes, size):
        if tuple(current[:shared_prefix]) != combination[:shared_prefix]:
            current = []
        current[:] = combination
        yield current


def _standard_deviation(numbers: Iterable[int]) -> float:
    values = list(numbers)
    mean = _round(sum(values) / len(values))
    return _round(math.sqrt(sum((x - mean) ** 2 for x in values) / len(values)))


def _round(x: float) -> float:
    """Round to three decimal places, with halves rounded up."""
    return math.floor(x * 1000 + 0.5) / 1000


def _take_split(accumulator: Accumulator, split: _Split, group_size: int) -> CPUAssignment:
    for node in split.nodes:
        _take_from(accumulator, node, split.per_node)
    remainder = split.remainder
    while remainder > 0:
        before = remainder
        for node in split.remainder_nodes:
            if remainder > 0 and len(accumulator.free.cpus_in("numa_node", node)) >= group_size:
                _take_from(accumulator, node, group_size)
                remainder -= group_size
        if remainder == before:
            break
    if accumulator.needed > 0:
        return _accounting_error("not enough", accumulator.needed)
    if accumulator.needed < 0:
        return _accounting_error("too many", accumulator.needed)
    return accumulator.result()


def _take_from(accumulator: Accumulator, node: int, count: int) -> None:
    """Take `count` CPUs from one NUMA node, or none if it doesn't have that many free."""
    free = accumulator.free.cpus_in("numa_node", node)
    assignment = take_by_topology_numa_packed(accumulator.topology, free, count, accumulator.strategy)
    for step in assignment.steps:
        accumulator.take(step)


def _accounting_error(problem: str, remaining: int) -> CPUAssignment:
    """Return a failed assignment with the kubelet's own error message."""
    return CPUAssignment(error=f"accounting error, {problem} CPUs allocated, remaining: {remaining}")
