"""Merge the topology hints of all resources to choose the NUMA nodes for a container or pod.

A *hint* says that a set of NUMA nodes, called its *mask*, has enough of one resource. A hint is *preferred* if its mask
is as small as the hardware allows (see `hints.py`). The CPU, memory and device managers are the hint *providers*.

A *permutation* is a choice of one hint for each resource. To merge a permutation, we intersect its masks, so {0, 1}
and {1, 2} merge to {1}. The merged hint is preferred only if every hint in the permutation is preferred and all masks
are equal. The best merged hint wins.

Kubernetes tries every permutation, which can be very slow. On 8 NUMA nodes, a resource has up to 255 hints, so
four resources give 4.2 billion permutations. But on n NUMA nodes, there are only 2^n possible results, and we can
compute how many permutations give each result without listing them. `merge_by_permutation` follows Kubernetes,
`merge_at_once` uses this shortcut, and both give the same result.

Go source: `pkg/kubelet/cm/topologymanager/policy.go` and `numa_info.go`.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import product
from math import prod
from operator import mul
from typing import Literal, NamedTuple

from kubedev.kubelet.topology.bitmask import (
    MAX_NUMA_NODES,
    TooManyNUMANodesError,
    mask_of,
    nodes_of,
    numbered_masks,
    superset_differences,
    superset_sums,
)
from kubedev.kubelet.topology.hints import Hints, TopologyHint, hint_count, hints_as_tuple
from kubedev.kubelet.topology.implicit_hints import WideHints
from kubedev.kubelet.topology.merge_by_search import SplitHints, WideMerge

__all__ = [
    "Candidate",
    "FilteredHints",
    "Merge",
    "Merger",
    "NUMAInfo",
    "Permutation",
    "ProviderHints",
    "Rank",
    "filter_providers_hints",
    "merge_at_once",
    "merge_by_permutation",
    "merge_wide",
    "permutation_count",
    "permutations",
]

# The number of masks on 16 NUMA nodes. `permutations` raises an error if a resource has more hints than this.
MAX_LISTED_HINTS = 1 << MAX_NUMA_NODES

# One hint provider's hints, by resource. None or an empty mapping means that the provider has no preference.
ProviderHints = Mapping[str, Hints] | None


@dataclass(frozen=True, slots=True)
class NUMAInfo:
    """The machine's NUMA nodes and the distances between them, as `distances[a][b]` by node ID.

    The distances come from the firmware: 10 within a node, and around 20 to another node. They are only needed
    with the prefer-closest-numa-nodes option.
    """

    nodes: tuple[int, ...]
    distances: Mapping[int, Sequence[int]] = field(default_factory=dict)

    @property
    def default_affinity_mask(self) -> int:
        """The mask that contains every NUMA node."""
        return mask_of(self.nodes)

    def average_distance(self, mask: int) -> float:
        """Return the mean distance between the mask's nodes, or 0 for an empty mask.

        The mean includes each node's distance to itself.
        """
        nodes = nodes_of(mask)
        if not nodes:
            return 0.0
        return sum(self.distances[a][b] for a in nodes for b in nodes) / len(nodes) ** 2


@dataclass(frozen=True, slots=True)
class FilteredHints:
    """One resource's hints, ready to merge.

    `provider` is the index of the manager that supplied the hints. `resource` is None if that manager reported no
    resources.

    If `reason` is `no preference` or `cannot be satisfied`, there is a single hint that allows any NUMA node. That
    hint is preferred in the first case, and not preferred in the second.
    """

    provider: int
    resource: str | None
    hints: tuple[TopologyHint, ...] | WideHints
    reason: Literal["hints", "no preference", "cannot be satisfied"]


def filter_providers_hints(providers: Sequence[ProviderHints]) -> tuple[FilteredHints, ...]:
    """Flatten the providers' hints into one list per resource, sorted by name. (Go's order is random.)"""
    filtered = []
    for i, answer in enumerate(providers):
        resources = sorted(answer.items()) if answer else [(None, None)]
        filtered += [_filtered(i, resource, hints) for resource, hints in resources]
    return tuple(filtered)


def _filtered(provider: int, resource: str | None, hints: Hints) -> FilteredHints:
    if hints is None:
        return FilteredHints(provider, resource, (TopologyHint(None, True),), "no preference")
    if not hints:
        return FilteredHints(provider, resource, (TopologyHint(None, False),), "cannot be satisfied")
    return FilteredHints(provider, resource, hints, "hints")


class Rank(NamedTuple):
    """The sort key of a merged hint. Fields are compared in order, and the smallest rank wins.

    Kubernetes expresses the same order as a chain of comparisons between the best hint so far and the next one.

    For a preferred hint, `nodes_off` is its number of NUMA nodes. For other hints, it is the difference between
    that number and a target. The target is the minimum number of nodes that the most demanding resource needs.
    A non-preferred hint that exceeds the target is `too_wide`, and loses to every hint that isn't.
    """

    not_preferred: bool
    too_wide: bool
    nodes_off: int
    distance: float
    mask: int


@dataclass(frozen=True, slots=True)
class Candidate:
    """A merged hint, the number of permutations that produce it, and its rank."""

    hint: TopologyHint
    permutations: int
    rank: Rank

    def loses_by(self, other: "Candidate") -> str | None:
        """Return the name of the Rank field on which this candidate loses to `other`, or None if it wins or ties."""
        pairs = zip(Rank._fields, self.rank, other.rank, strict=True)
        first = next(
            (
                (name, own_value > other_value)
                for name, own_value, other_value in pairs
                if own_value != other_value
            ),
            None,
        )
        return first[0] if first and first[1] else None


@dataclass(frozen=True, slots=True)
class Merge:
    """The result of a merge. `hint` is the winner.

    `preferred` and `not_preferred` map each merged mask to the number of permutations that produce it.
    `best_non_preferred_affinity_count` is the target number of nodes for a non-preferred hint (see `Rank`).

    An empty mask can't win. If all merged masks are empty, the result is a non-preferred hint for all NUMA
    nodes.

    `searched` is true if there were too many masks to count, so kubedev only searched for the winner. Kubernetes
    would never finish such a merge. `proven` is false if the search couldn't confirm that the winner has the
    closest nodes, which can happen with very many nodes at different distances.
    """

    filtered: tuple[FilteredHints, ...]
    numa: NUMAInfo
    prefer_closest: bool
    best_non_preferred_affinity_count: int
    preferred: Mapping[int, int]
    not_preferred: Mapping[int, int]
    hint: TopologyHint
    searched: bool = False
    proven: bool = True

    @property
    def permutations(self) -> int:
        """The total number of permutations."""
        if self.searched:
            return permutation_count(self.filtered)
        return sum(self.preferred.values()) + sum(self.not_preferred.values())

    @property
    def candidates(self) -> tuple[Candidate, ...]:
        """The merged hints that could be chosen, best first."""
        found = [
            Candidate(TopologyHint(mask, is_preferred), times, self.rank(mask, is_preferred))
            for counts, is_preferred in ((self.preferred, True), (self.not_preferred, False))
            for mask, times in counts.items()
            if mask
        ]
        return tuple(sorted(found, key=lambda candidate: candidate.rank))

    def rank(self, mask: int, preferred: bool) -> Rank:
        """Return the rank of a merged hint with a non-empty mask. Go: `policy.go: HintMerger.compare`."""
        count, target_size = mask.bit_count(), self.best_non_preferred_affinity_count
        distance = self.numa.average_distance(mask) if self.prefer_closest else 0.0
        if preferred:
            return Rank(False, False, count, distance, mask)
        return Rank(True, count > target_size, abs(count - target_size), distance, mask)


Merger = Callable[[Sequence[FilteredHints], NUMAInfo, bool], Merge]
"""A merge function, such as `merge_at_once`. The bool says whether to prefer the closest NUMA nodes."""


@dataclass(frozen=True, slots=True)
class Permutation:
    """One hint for each resource, and the result of merging them."""

    hints: tuple[TopologyHint, ...]
    merged: TopologyHint


def permutation_count(filtered: Sequence[FilteredHints]) -> int:
    """Count the permutations. Check the count before iterating over them, because there can be billions.

    If it would take too long to count a resource's hints, that resource is treated as having one hint.
    """
    counts = (hint_count(resource.hints) for resource in filtered)
    return prod(1 if count is None else count for count in counts)


def permutations(filtered: Sequence[FilteredHints], numa: NUMAInfo) -> Iterator[Permutation]:
    """Yield every permutation in Kubernetes' order, where the last resource's hint changes fastest.

    Raises TooManyNUMANodesError if a single resource has too many hints to list.

    Go: `policy.go: iterateAllProviderTopologyHints, mergePermutation`.
    """
    counts = [hint_count(resource.hints) for resource in filtered]
    if any(count is None or count > MAX_LISTED_HINTS for count in counts):
        raise TooManyNUMANodesError(len(numa.nodes))
    for hints in product(*(resource.hints for resource in filtered)):
        masks = [h.numa_node_affinity for h in hints if h.numa_node_affinity is not None]
        shared = numa.default_affinity_mask
        for mask in masks:
            shared &= mask
        preferred = all(h.preferred for h in hints) and len(set(masks)) <= 1
        yield Permutation(hints, TopologyHint(shared, preferred))


def merge_by_permutation(
    filtered: Sequence[FilteredHints], numa: NUMAInfo, prefer_closest: bool = False
) -> Merge:
    """Merge hints as Kubernetes does, by trying all `permutation_count(filtered)` permutations."""
    counts = Counter(p.merged for p in permutations(filtered, numa))
    preferred, not_preferred = (
        {
            hint.numa_node_affinity or 0: times
            for hint, times in counts.items()
            if hint.preferred is is_preferred
        }
        for is_preferred in (True, False)
    )
    return _choose_best(filtered, numa, prefer_closest, preferred, not_preferred)


def merge_at_once(filtered: Sequence[FilteredHints], numa: NUMAInfo, prefer_closest: bool = False) -> Merge:
    """Merge hints without listing the permutations, in about n * 2^n steps per resource on n NUMA nodes.

    A merged mask contains a mask M if and only if every hint in the permutation contains M. So for each M, we count
    each resource's hints that contain M, and multiply the counts. That gives the number of permutations whose result
    contains M. From these numbers, `superset_differences` computes how many permutations have exactly the result M.

    With more than 16 NUMA nodes, this falls back to `merge_wide`.
    """
    if len(numa.nodes) > MAX_NUMA_NODES:
        return merge_wide(filtered, numa, prefer_closest)
    masks = numbered_masks(numa.nodes)
    superset_counts = [1] * len(masks)
    for resource in filtered:
        mask_counts = Counter(_masks_within(numa.default_affinity_mask, resource))
        superset_counts = list(
            map(mul, superset_counts, superset_sums([mask_counts.get(mask, 0) for mask in masks]))
        )
    exact_counts = dict(zip(masks, superset_differences(superset_counts), strict=True))
    preferred = _preferred_counts(filtered, numa.default_affinity_mask)
    for mask, times in preferred.items():
        exact_counts[mask] -= times
    not_preferred = {mask: times for mask, times in exact_counts.items() if times}
    return _choose_best(filtered, numa, prefer_closest, preferred, not_preferred)


def merge_wide(filtered: Sequence[FilteredHints], numa: NUMAInfo, prefer_closest: bool = False) -> Merge:
    """Search for the winning hint only, on machines with too many NUMA nodes to list all masks.

    Raises SearchTooLongError if the search doesn't find a mask quickly.
    """
    all_nodes, target_size = numa.default_affinity_mask, _target_size(filtered)
    resources = tuple(SplitHints.of(resource.hints) for resource in filtered)
    wide = WideMerge(resources, all_nodes, numa.distances if prefer_closest else None, target_size)
    fallback = TopologyHint(all_nodes, False)
    merge = Merge(tuple(filtered), numa, prefer_closest, target_size, {}, {}, fallback, searched=True)
    for search, is_preferred in ((wide.preferred, True), (wide.not_preferred, False)):
        outcomes = [outcome for outcome in search() if outcome.mask]
        if outcomes:
            best = min(merge.rank(outcome.mask, is_preferred) for outcome in outcomes)
            proven = all(outcome.proven for outcome in outcomes)
            return replace(merge, hint=TopologyHint(best.mask, is_preferred), proven=proven)
    return merge


def _masks_within(all_nodes: int, resource: FilteredHints) -> list[int]:
    """Return the resource's masks, restricted to the NUMA nodes that the machine has."""
    return [
        all_nodes if (mask := hint.numa_node_affinity) is None else mask & all_nodes
        for hint in resource.hints
    ]


def _preferred_counts(filtered: Sequence[FilteredHints], all_nodes: int) -> Mapping[int, int]:
    """Count the preferred permutations that merge to each mask.

    In such a permutation, every hint is preferred, and all hints that have a mask have the same one.
    """
    preferred_masks = [
        Counter(h.numa_node_affinity for h in resource.hints if h.preferred) for resource in filtered
    ]
    maskless_count = prod(resource[None] for resource in preferred_masks)
    counts = Counter({all_nodes: maskless_count})
    for mask in {mask for resource in preferred_masks for mask in resource if mask is not None}:
        times = prod(resource[mask] + resource[None] for resource in preferred_masks)
        counts[mask & all_nodes] += times - maskless_count
    return {mask: times for mask, times in counts.items() if times}


def _target_size(filtered: Sequence[FilteredHints]) -> int:
    """Return the minimum number of NUMA nodes that the most demanding resource needs.

    Go: `policy.go: maxOfMinAffinityCounts`.
    """
    sizes = (
        [
            h.numa_node_affinity.bit_count()
            for h in hints_as_tuple(r.hints)
            if h.numa_node_affinity is not None
        ]
        for r in filtered
    )
    return max((min(resource_sizes) for resource_sizes in sizes if resource_sizes), default=0)


def _choose_best(
    filtered: Sequence[FilteredHints],
    numa: NUMAInfo,
    prefer_closest: bool,
    preferred: Mapping[int, int],
    not_preferred: Mapping[int, int],
) -> Merge:
    target_size = _target_size(filtered)
    fallback = TopologyHint(numa.default_affinity_mask, False)
    merge = Merge(tuple(filtered), numa, prefer_closest, target_size, preferred, not_preferred, fallback)
    for counts, is_preferred in ((preferred, True), (not_preferred, False)):
        ranks = [merge.rank(mask, is_preferred) for mask in counts if mask]
        if ranks:
            return replace(merge, hint=TopologyHint(min(ranks).mask, is_preferred))
    return merge
