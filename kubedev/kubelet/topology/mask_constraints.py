"""The conditions that a mask must meet in `mask_search`.

The search starts with all nodes and drops them one at a time. After each drop, it checks whether the conditions
can still be met. When topology hints are merged, `SatisfiesCovers` finds the preferred results, and
`IsIntersection` finds the non-preferred ones.

A *mask* is a set of NUMA nodes, stored as the bits of an int. A *cover* is a requirement that a mask's nodes have
enough of one resource, such as at least 4 GPUs. A *family* is the set of all masks that satisfy one resource's
covers (see `implicit_hints`).
"""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import reduce
from itertools import accumulate
from operator import or_
from typing import Protocol, TypeVar

from kubedev._errors import KubedevError
from kubedev.kubelet.topology.bitmask import mask_of, nodes_of
from kubedev.kubelet.topology.implicit_hints import Cover, WideHints, satisfies_all

__all__ = ["MAX_BRANCHES", "Conditions", "IsIntersection", "SatisfiesCovers", "SearchTooLongError"]

# The search gives up after this many branches (about a second).
MAX_BRANCHES = 4_000

S = TypeVar("S")


class SearchTooLongError(KubedevError, ValueError):
    """The search gave up without finding a mask, because the NUMA nodes are too different from each other."""

    def __init__(self, nodes: int) -> None:
        super().__init__(
            f"kubedev gave up merging topology hints, because these {nodes} NUMA nodes are too different from each "
            "other to search quickly. Kubernetes would try every combination. Use fewer NUMA nodes, or set the "
            "Topology Manager policy to none."
        )


class Conditions(Protocol[S]):
    """The conditions on a mask. `S` is the type of the state that they keep during the search.

    If a mask meets the conditions, every superset of that mask must meet them too. A condition that doesn't
    have this property belongs in `accepts`.
    """

    def start(self) -> S | None:
        """Return the state before any node is dropped, or None if the conditions can never be met."""
        ...

    def drop_node(self, state: S, node: int) -> S | None:
        """Return the state after dropping one more node, or None if the conditions can no longer be met."""
        ...

    def can_drop(self, state: S, undecided: int, count: int) -> bool:
        """Return whether it might be possible to drop `count` of the nodes in the mask `undecided`.

        The check is optimistic, so only False is certain.
        """
        ...

    def signature(self, node: int) -> object:
        """Return a value that is equal for interchangeable nodes."""
        ...

    def accepts(self, mask: int) -> bool:
        """Run the final checks on a finished mask.

        These checks are for conditions that adding a node can break, such as spanning exactly two sockets.
        """
        ...


@dataclass(frozen=True, slots=True)
class SatisfiesCovers:
    """The condition that the mask satisfies all `covers`. The search state is the mask of nodes not yet dropped.

    `nodes` is the mask of the nodes to choose from. Each entry of `sockets` is one more condition, given as a pair:
    the NUMA node masks of the machine's sockets, and the number of those sockets that the result must span.
    """

    nodes: int
    covers: tuple[Cover, ...]
    sockets: tuple[tuple[tuple[int, ...], int], ...] = ()

    def start(self) -> int | None:
        """Start with all nodes."""
        return self.nodes if satisfies_all(self.covers, self.nodes) else None

    def drop_node(self, state: int, node: int) -> int | None:
        """Drop a node, if the remaining ones still satisfy the covers."""
        kept_nodes = state & ~(1 << node)
        return kept_nodes if satisfies_all(self.covers, kept_nodes) else None

    def can_drop(self, state: int, undecided: int, count: int) -> bool:
        """Check whether the nodes already chosen, plus the best remaining ones, could satisfy each cover."""
        chosen, to_keep = state & ~undecided, (state & undecided).bit_count() - count
        for cover in self.covers:
            amount = cover.on(chosen)
            if amount < cover.need:
                gains = sorted((cover.on(1 << node) for node in nodes_of(state & undecided)), reverse=True)
                if amount + sum(gains[:to_keep]) < cover.need:
                    return False
        return True

    def signature(self, node: int) -> object:
        """Identify a node by its contribution to each cover and by its socket."""
        socket_flags = [tuple(n >> node & 1 for n in sockets) for sockets, _ in self.sockets]
        return tuple(_contribution(cover, node) for cover in self.covers), tuple(socket_flags)

    def accepts(self, mask: int) -> bool:
        """Check that the mask spans the required number of sockets."""
        return all(
            sum(1 for socket in sockets if socket & mask) == num_sockets
            for sockets, num_sockets in self.sockets
        )


def _contribution(cover: Cover, node: int) -> tuple[int, tuple[int, ...]]:
    """Return how much of the resource belongs to this node alone, and what the node shares with other nodes.

    The shared amounts are given as indexes into `cover.amounts`.
    """
    exclusive = sum(amount for nodes, amount in cover.amounts if nodes == 1 << node)
    shared = tuple(
        index for index, (mask, _) in enumerate(cover.amounts) if mask >> node & 1 and mask != 1 << node
    )
    return exclusive, shared


# The mask of nodes that each family drops.
DroppedNodes = tuple[int, ...]


@dataclass(frozen=True, slots=True)
class IsIntersection:
    """The condition that the mask is the intersection of one mask from each family (see `WideHints`).

    Each node outside the intersection must be dropped by at least one family. The search state assigns each dropped
    node to a family. The next node goes to the family with the largest surplus. If no family can drop that node, all
    dropped nodes are reassigned by backtracking.
    """

    families: tuple[WideHints, ...]

    def start(self) -> DroppedNodes | None:
        """Start with no nodes dropped."""
        return (0,) * len(self.families)

    def drop_node(self, state: DroppedNodes, node: int) -> DroppedNodes | None:
        """Find a family that can drop the node, reassigning the earlier drops if necessary."""
        return self._drop_greedily(state, node) or self._reassign(nodes_of(union_of(state) | 1 << node))

    def _drop_greedily(self, dropped: DroppedNodes, node: int) -> DroppedNodes | None:
        best: tuple[float, DroppedNodes] | None = None
        for index, family in enumerate(self.families):
            surplus = self._surplus(family, dropped[index] | 1 << node)
            if surplus >= 0 and (best is None or surplus > best[0]):
                best = surplus, (*dropped[:index], dropped[index] | 1 << node, *dropped[index + 1 :])
                if surplus == self._surplus(
                    family, dropped[index]
                ):  # dropping this node costs the family nothing
                    break
        return best and best[1]

    @staticmethod
    def _surplus(family: WideHints, dropped: int) -> float:
        """Return how much a family has to spare after dropping these nodes, as a fraction of what it needs.

        The result is negative if the family no longer has enough.
        """
        kept_nodes = family.within & ~dropped
        return min((cover.on(kept_nodes) - cover.need) / (cover.need + 1) for cover in family.covers)

    def _reassign(self, nodes: tuple[int, ...]) -> DroppedNodes | None:
        """Assign each node to a family that can drop it. Uses backtracking, and starts with the costliest nodes.

        A node's cost is the smallest amount that any family would lose by dropping it.
        """
        tries = 0

        def cost(node: int) -> int:
            return min(
                sum(a for ns, a in cover.amounts if ns >> node & 1)
                for f in self.families
                for cover in f.covers
            )

        ordered = sorted(nodes, key=cost, reverse=True)
        dead_ends: set[tuple[int, object]] = set()

        def walk(index: int, dropped: DroppedNodes) -> DroppedNodes | None:
            nonlocal tries
            if index == len(ordered):
                return dropped
            key = index, self._summarize(dropped)
            if key in dead_ends:
                return None
            tries += 1
            if tries > MAX_BRANCHES:
                raise SearchTooLongError(len(nodes))
            if self.can_drop(dropped, mask_of(ordered[index:]), len(ordered) - index):
                for family_index, family in enumerate(self.families):
                    with_node = dropped[family_index] | 1 << ordered[index]
                    if self._surplus(family, with_node) >= 0:
                        found = walk(
                            index + 1, (*dropped[:family_index], with_node, *dropped[family_index + 1 :])
                        )
                        if found is not None:
                            return found
            dead_ends.add(key)
            return None

        return walk(0, (0,) * len(self.families))

    def _summarize(self, dropped: DroppedNodes) -> object:
        """Summarize what each family has left, so that the search can recognize equivalent dead ends."""
        return tuple(
            tuple(
                (
                    cover.on(family.within & ~family_dropped),
                    tuple(n & ~family_dropped for n, _ in cover.amounts if n & (n - 1)),
                )
                for cover in family.covers
            )
            for family, family_dropped in zip(self.families, dropped, strict=True)
        )

    def can_drop(self, state: DroppedNodes, undecided: int, count: int) -> bool:
        """Return whether enough nodes could be dropped if each family dropped its cheapest nodes independently."""
        nodes = nodes_of(union_of(state) | undecided)
        to_drop = union_of(state).bit_count() + count
        for family in self.families:
            droppable = len(nodes)
            for cover in family.covers:
                slack = cover.on(family.within) - cover.need
                single = {ns: a for ns, a in cover.amounts if ns & (ns - 1) == 0}
                losses = accumulate(sorted(single.get(1 << node, 0) for node in nodes))
                droppable = min(droppable, sum(1 for total in losses if total <= slack))
            to_drop -= droppable
            if to_drop <= 0:
                return True
        return False

    def signature(self, node: int) -> object:
        """Identify a node by its contribution to each cover of each family."""
        return tuple(_contribution(cover, node) for family in self.families for cover in family.covers)

    def accepts(self, mask: int) -> bool:
        """Accept every mask, because there are no further conditions."""
        return True


def union_of(masks: Iterable[int]) -> int:
    """Return the union of the masks."""
    return reduce(or_, masks, 0)
