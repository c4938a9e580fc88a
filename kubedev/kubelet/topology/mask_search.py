"""A branch-and-bound search for the best way to choose a given number of NUMA nodes. `merge_by_search` uses it.

A *mask* is a set of NUMA nodes, stored as the bits of an int, so masks can be compared as numbers. For example, {0, 1}
is 0b011, which is lower than {0, 2} (0b101). The caller supplies the *conditions* that a mask must meet, such as having
enough free devices.

The search visits nodes from the highest ID to the lowest, and tries dropping each node before keeping it. It therefore
finds masks in ascending order, so the first match is also the lowest one.

It prunes a branch if the conditions can no longer be met, or if the branch can't lead to a smaller total distance
between nodes than the best mask so far. If several nodes are interchangeable, it always uses those with the lowest
IDs, because other choices would be no better.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Generic, TypeVar

from kubedev.kubelet.topology.bitmask import mask_of, nodes_of
from kubedev.kubelet.topology.mask_constraints import MAX_BRANCHES, Conditions, SearchTooLongError

__all__ = ["Distances", "SearchResult", "best_mask"]

S = TypeVar("S")

Distances = Mapping[int, Sequence[int]] | None
"""The distances between NUMA nodes as `distances[a][b]`, or None if distance doesn't matter."""


@dataclass(frozen=True, slots=True)
class SearchResult:
    """A mask that the search found. `proven` is False if the search gave up before ruling out all better masks."""

    mask: int
    proven: bool = True


def best_mask(
    nodes: int, size: int, conditions: Conditions[S], distances: Distances = None
) -> SearchResult | None:
    """Find the best mask that meets the conditions, or return None if there is none.

    `nodes` is the mask of the nodes to choose from, and `size` is the number of nodes to choose.

    If `distances` is given, the mask with the closest nodes wins. Ties go to the lowest mask. Raises SearchTooLongError
    if the search gives up before finding any mask.
    """
    return _Search(nodes, size, conditions, distances).run()


class _Search(Generic[S]):
    def __init__(self, nodes: int, size: int, conditions: Conditions[S], distances: Distances) -> None:
        self.order = nodes_of(nodes)[::-1]
        self.size = size
        self.conditions = conditions
        self.distances = distances
        self.suffix_masks = [mask_of(self.order[index:]) for index in range(len(self.order) + 1)]
        self.lower_equivalents = self._find_lower_equivalents()
        self.branches = 0
        self.best: tuple[int, int] | None = None  # (total distance, mask)
        self.min_distance_totals = (
            {node: self._min_distance_totals(node) for node in self.order} if distances else {}
        )

    def run(self) -> SearchResult | None:
        state, proven = self.conditions.start(), True
        if state is not None:
            try:
                self._walk(0, 0, 0, state)
            except SearchTooLongError:
                if self.best is None:
                    raise
                proven = False
        return None if self.best is None else SearchResult(self.best[1], proven)

    def _distance(self, node: int, other: int) -> int:
        """Return the distance between two nodes, summed over both directions, or a node's distance to itself."""
        assert self.distances is not None
        distance = self.distances[node][other]
        return distance if node == other else distance + self.distances[other][node]

    def _min_distance_totals(self, node: int) -> list[int]:
        """Return a list whose entry k is the smallest total distance between this node and any k others."""
        return [0, *accumulate(sorted(self._distance(node, other) for other in self.order if other != node))]

    def _find_lower_equivalents(self) -> dict[int, int]:
        """Map each node to the mask of the nodes that are interchangeable with it and have lower IDs.

        The search keeps a node only if it also keeps all of those lower nodes.
        """
        signatures = {node: self.conditions.signature(node) for node in self.order}
        groups: list[list[int]] = []
        for node in reversed(self.order):
            for group in groups:
                if all(self._are_interchangeable(node, other, signatures) for other in group):
                    group.append(node)
                    break
            else:
                groups.append([node])
        return {node: mask_of(group[:index]) for group in groups for index, node in enumerate(group)}

    def _are_interchangeable(self, node: int, other: int, signatures: Mapping[int, object]) -> bool:
        if signatures[node] != signatures[other]:
            return False
        distances = self.distances
        return distances is None or (
            self._distance(node, node) == self._distance(other, other)
            and all(
                self._distance(node, n) == self._distance(other, n)
                for n in self.order
                if n not in (node, other)
            )
        )

    def _lower_bound(self, index: int, chosen: int, cost: int, to_keep: int) -> int:
        """Return a lower bound on the total distance of any mask that this branch can lead to."""
        chosen_nodes = nodes_of(chosen)
        doubled_costs = sorted(
            2 * (self._distance(node, node) + sum(self._distance(node, other) for other in chosen_nodes))
            + self.min_distance_totals[node][to_keep - 1]
            for node in self.order[index:]
        )
        return cost + -(-sum(doubled_costs[:to_keep]) // 2)

    def _walk(self, index: int, chosen: int, cost: int, state: S) -> None:
        """Decide whether to keep `self.order[index]`, and continue with the next node.

        `chosen` is the mask of the nodes kept so far, and `cost` is the total distance between them.
        """
        to_keep = self.size - chosen.bit_count()
        if to_keep == 0:
            self._finish_mask(index, chosen, cost, state)
            return
        to_drop = len(self.order) - index - to_keep
        if to_drop < 0:
            return
        if self.distances is None:
            if self.best is not None:
                return
        elif self.best is not None and self._lower_bound(index, chosen, cost, to_keep) >= self.best[0]:
            return
        self.branches += 1
        if self.branches > MAX_BRANCHES:
            raise SearchTooLongError(len(self.order))
        if to_drop and not self.conditions.can_drop(state, self.suffix_masks[index], to_drop):
            return
        node = self.order[index]
        # If a higher interchangeable node was kept, this one must be kept too.
        if to_drop and not any(
            chosen >> other & 1 and self.lower_equivalents[other] >> node & 1 for other in self.order[:index]
        ):
            state_without_node = self.conditions.drop_node(state, node)
            if state_without_node is not None:
                self._walk(index + 1, chosen, cost, state_without_node)
        added_cost = 0
        if self.distances is not None:
            added_cost = self._distance(node, node) + sum(
                self._distance(node, other) for other in nodes_of(chosen)
            )
        self._walk(index + 1, chosen | 1 << node, cost + added_cost, state)

    def _finish_mask(self, index: int, chosen: int, cost: int, state: S | None) -> None:
        """Drop all remaining nodes, and record the finished mask if it is the best so far."""
        if self.best is not None and cost >= self.best[0]:
            return
        for node in self.order[index:]:
            if any(
                chosen >> other & 1 and self.lower_equivalents[other] >> node & 1
                for other in self.order[:index]
            ):
                return  # a mask with this lower, interchangeable node would be just as good
            state = None if state is None else self.conditions.drop_node(state, node)
        if state is not None and self.conditions.accepts(chosen):
            self.best = cost, chosen
