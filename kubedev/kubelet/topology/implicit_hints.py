"""A compact description of topology hints, for machines with so many NUMA nodes that the hints can't all be listed.

A *mask* is a set of NUMA nodes, stored as the bits of an int. A *hint* is a mask whose nodes have enough of a resource
to satisfy a request. The Topology Manager uses hints to choose the NUMA nodes for a container.

With 34 nodes, there are 2^34 - 1 masks. Kubernetes would test them all, so it would never finish admitting its first
pod. But the test is simple, and adding nodes to a hint always gives another hint. So we store the test (see `Cover`)
instead of its results. That lets us count the hints and find the first few without trying every mask.

Kubernetes has no counterpart to this module, because it tries all masks (`bitmask.go: IterateBitMasks`).
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from heapq import merge
from itertools import accumulate, islice
from math import comb

from kubedev._errors import KubedevError
from kubedev.kubelet.topology.bitmask import mask_of, nodes_of
from kubedev.kubelet.topology.hint import TopologyHint

__all__ = ["MAX_EXPLICIT_HINTS", "Cover", "WideHints", "masks_of_size", "satisfies_all", "smallest_size"]

# The number of hints per resource to list explicitly. The rest are only counted.
MAX_EXPLICIT_HINTS = 64

# `_count` gives up after caching this many partial results. That can happen if the nodes all have different amounts.
MAX_STATES = 50_000

_SLOT = 72  # the bits reserved for counting the masks of one size (each count is below 2^64)
_SLOT_MASK = (1 << _SLOT) - 1


@dataclass(frozen=True, slots=True)
class Cover:
    """A requirement that a mask's nodes have enough of a resource. `need` is the minimum amount.

    `amounts` holds (mask of nodes, amount) pairs. For example, (0b10, 4) means that node 1 has 4 devices. An amount
    that is attached to several nodes counts once if any of those nodes is included.
    """

    amounts: tuple[tuple[int, int], ...]
    need: int

    def on(self, mask: int) -> int:
        """Return the amount on the mask's nodes."""
        return sum(amount for nodes, amount in self.amounts if nodes & mask)


def satisfies_all(covers: Sequence[Cover], mask: int) -> bool:
    """Return whether a mask satisfies every cover."""
    return all(cover.on(mask) >= cover.need for cover in covers)


@dataclass(frozen=True, slots=True)
class WideHints:
    """One resource's hints, described by a rule instead of a list.

    `nodes` lists all of the machine's NUMA nodes, and `within` is the mask of those that the rule may use. The
    subsets of `within` that satisfy all `covers` are called the *family*. The hints are the masks in the family,
    plus the individual masks that are listed in `also`.

    A hint is preferred if it has exactly `min_affinity_size` nodes. With the CPU manager's align-by-socket
    option, `sockets` holds a mask of the NUMA nodes in each CPU socket. A hint is then also preferred if the number of
    sockets that it spans equals `wanted_sockets`.
    """

    nodes: tuple[int, ...]
    within: int
    covers: tuple[Cover, ...]
    min_affinity_size: int
    also: tuple[int, ...] = ()
    sockets: tuple[int, ...] = ()
    wanted_sockets: int = 0

    def suffices(self, mask: int) -> bool:
        """Return whether a mask is one of the hints."""
        return mask in self.also or self.in_family(mask)

    def in_family(self, mask: int) -> bool:
        """Return whether a mask is a non-empty subset of `within` that satisfies all covers."""
        return bool(mask) and mask & ~self.within == 0 and satisfies_all(self.covers, mask)

    def prefers(self, mask: int) -> bool:
        """Return whether a mask would be a preferred hint, assuming that it is a hint."""
        if mask.bit_count() == self.min_affinity_size:
            return True
        return bool(self.sockets) and sum(1 for s in self.sockets if s & mask) == self.wanted_sockets

    def hint(self, mask: int) -> TopologyHint:
        """Convert a mask to a hint."""
        return TopologyHint(mask, self.prefers(mask))

    @property
    def first(self) -> tuple[TopologyHint, ...]:
        """Up to 64 hints, starting with the smallest masks."""
        return tuple(map(self.hint, _first_masks(self)))

    @property
    def smallest(self) -> int:
        """The number of nodes in the smallest hint."""
        return _first_masks(self)[0].bit_count()

    @property
    def count(self) -> int | None:
        """The number of hints, or None if counting them would take too long."""
        return _count(self)

    def of_size(self, size: int, including: int = 0) -> Iterator[int]:
        """Iterate over the masks of the hints that have exactly `size` nodes.

        They come in the order in which Kubernetes tries them, such as {0,1}, {0,2}, {1,2}. `including` is the mask of
        the nodes that every result must contain.
        """
        found = masks_of_size(self._within, self.covers, size, including)
        also = [
            mask
            for mask in self.also
            if mask.bit_count() == size and including & ~mask == 0 and not self.in_family(mask)
        ]
        if not also:
            return found
        indexes = {node: index for index, node in enumerate(self.nodes)}

        def order(mask: int) -> list[int]:
            return sorted(indexes[node] for node in nodes_of(mask))

        return merge(found, sorted(also, key=order), key=order)

    @property
    def _within(self) -> tuple[int, ...]:
        return tuple(node for node in self.nodes if self.within >> node & 1)

    def __iter__(self) -> Iterator[TopologyHint]:
        """Iterate over all hints. Check `count` first, because there can be billions."""
        return (self.hint(mask) for size in range(1, len(self.nodes) + 1) for mask in self.of_size(size))

    def __bool__(self) -> bool:
        return True  # a resource with no hints uses an empty tuple instead


@lru_cache(maxsize=256)
def _first_masks(hints: WideHints) -> tuple[int, ...]:
    sizes = range(1, len(hints.nodes) + 1)  # the search quickly rules out sizes that are too small
    return tuple(islice((mask for size in sizes for mask in hints.of_size(size)), MAX_EXPLICIT_HINTS))


def smallest_size(nodes: Sequence[int], covers: Sequence[Cover]) -> int:
    """Return the smallest number of nodes that satisfies all covers, or `len(nodes)` if no mask satisfies them."""
    if not satisfies_all(covers, mask_of(nodes)):
        return len(nodes)
    return next(size for size in range(1, len(nodes) + 1) if any(masks_of_size(nodes, covers, size)))


def masks_of_size(
    nodes: Sequence[int], covers: Sequence[Cover], size: int, including: int = 0
) -> Iterator[int]:
    """Yield the masks that have a given number of nodes and satisfy all covers.

    `including` is the mask of the nodes that every result must contain. The order is that of `itertools.combinations`.

    The search prunes a branch as soon as even the best remaining nodes couldn't satisfy a cover.
    """
    gain_tables = [_best_gains(cover, tuple(nodes)) for cover in covers]
    suffix_masks = [mask_of(nodes[i:]) for i in range(len(nodes) + 1)]

    def walk(index: int, chosen: int, remaining: int) -> Iterator[int]:
        if len(nodes) - index < remaining or including & ~(chosen | suffix_masks[index]):
            return
        for cover, gains in zip(covers, gain_tables, strict=True):
            amount = cover.on(chosen)
            if amount < cover.need and (
                amount + gains[index][remaining] < cover.need
                or cover.on(chosen | suffix_masks[index]) < cover.need
            ):
                return
        if remaining == 0:
            if including & ~chosen == 0:
                yield chosen
            return
        yield from walk(index + 1, chosen | 1 << nodes[index], remaining - 1)
        yield from walk(index + 1, chosen, remaining)

    return walk(0, 0, size)


@lru_cache(maxsize=256)
def _best_gains(cover: Cover, nodes: tuple[int, ...]) -> tuple[tuple[int, ...], ...]:
    """Return a table whose entry `[i][k]` is the most that any k nodes from `nodes[i:]` can add to the cover."""
    gains = [cover.on(1 << node) for node in nodes]
    best = (sorted(gains[index:], reverse=True) for index in range(len(nodes) + 1))
    return tuple((0, *accumulate(sorted_gains)) for sorted_gains in best)


# Counting


class _TooManyStatesError(KubedevError):
    """The nodes' amounts are too varied to count the masks efficiently."""


@lru_cache(maxsize=256)
def _count(hints: WideHints) -> int | None:
    """Count the hints by dynamic programming, or return None if that would take too long.

    The count goes through the nodes one at a time. Partial masks that still need the same amounts can be completed
    in the same number of ways, so that number is computed only once.
    """
    nodes = [node for node in hints.nodes if hints.within >> node & 1]
    suffix_masks = [mask_of(nodes[i:]) for i in range(len(nodes) + 1)]
    memo: dict[tuple[int, tuple[tuple[int, int], ...]], int] = {}

    def count_choices(index: int, state: tuple[tuple[int, int], ...]) -> int:
        """Count the ways to complete a hint with nodes from `nodes[index:]`.

        There is a separate count for each number of nodes added, and all the counts are packed into one int. The lowest
        `_SLOT` bits hold the count for 0 nodes, the next `_SLOT` bits hold the count for 1 node, and so on.

        `state` has a (need, counted) pair for each cover. `need` is the amount still missing. Bit i of `counted`
        is set if `cover.amounts[i]` is already included, so that an amount shared by several nodes counts only once.
        """
        if all(need <= 0 for need, _ in state):
            remaining = len(nodes) - index
            return sum(comb(remaining, size) << _SLOT * size for size in range(remaining + 1))
        if index == len(nodes):
            return 0
        found = memo.get((index, state))
        if found is None:
            if_skipped = tuple(
                _simplify_state(c, s, suffix_masks[index + 1])
                for c, s in zip(hints.covers, state, strict=True)
            )
            if_added = tuple(
                _simplify_state(c, _count_node(c, s, nodes[index]), suffix_masks[index + 1])
                for c, s in zip(hints.covers, state, strict=True)
            )
            found = count_choices(index + 1, if_skipped) + (count_choices(index + 1, if_added) << _SLOT)
            memo[index, state] = found
            if len(memo) > MAX_STATES:
                raise _TooManyStatesError
        return found

    try:
        packed = (
            count_choices(0, tuple((cover.need, 0) for cover in hints.covers)) >> _SLOT
        )  # without the empty mask
    except _TooManyStatesError:
        return None
    total = len([mask for mask in hints.also if not hints.in_family(mask)])
    while packed:
        total += packed & _SLOT_MASK
        packed >>= _SLOT
    return total


def _count_node(cover: Cover, state: tuple[int, int], node: int) -> tuple[int, int]:
    """Return a cover's state (see `count_choices`) after adding a node to the mask."""
    need, counted = state
    for index, (nodes, amount) in enumerate(cover.amounts):
        if nodes >> node & 1 and not counted >> index & 1:
            need, counted = need - amount, counted | 1 << index
    return need, counted


def _simplify_state(cover: Cover, state: tuple[int, int], remaining: int) -> tuple[int, int]:
    """Simplify a cover's state, so that equivalent states are equal and share one cached result.

    `remaining` is the mask of the nodes that are still to be considered. If an amount isn't on any of those nodes, it
    can't be counted again, so its bit in `counted` is cleared.
    """
    need, counted = state
    if need <= 0:
        return 0, 0
    still_relevant = [
        index for index, (nodes, _) in enumerate(cover.amounts) if counted >> index & 1 and nodes & remaining
    ]
    return need, sum(1 << index for index in still_relevant)
