"""Merge topology hints on a machine that has too many NUMA nodes to list all of their combinations.

A *mask* is a set of NUMA nodes, and a *hint* is a mask that can satisfy a container's request for one resource. To
*merge* hints, the Topology Manager takes one hint from each resource and intersects their masks. Kubernetes tries every
combination and keeps the best result (`policy.go: HintMerger.Merge`). This module has no counterpart in Kubernetes. It
finds the same result by searching.

Here, a resource's hints come in two forms. Some are listed explicitly. The others are a *family* of masks that is
described by a rule, such as "has at least 4 GPUs" (see `WideHints`). Each family is limited to a certain set of nodes.
If you add more nodes from that set to a mask in the family, the result is still in the family.

The search handles two cases:

- A preferred result is a single mask that is a preferred hint for every resource.
- Any other result is the intersection of one mask from each resource. So if a node isn't in the result, at least one
  of those masks must leave it out. Adding nodes to such a result gives another valid result. The best result therefore
  normally has the *target size*, which is the number of nodes that the most demanding resource needs. Its size differs
  only if the listed hints don't allow the target size, or if no result is that small.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.implicit_hints import WideHints
from kubedev.kubelet.topology.mask_constraints import IsIntersection, SatisfiesCovers, SearchTooLongError
from kubedev.kubelet.topology.mask_search import Distances, SearchResult, best_mask

__all__ = ["SplitHints", "WideMerge"]

# The search gives up if the listed hints can be combined in more than this many distinct ways.
MAX_COMBINATIONS = 300_000


@dataclass(frozen=True, slots=True)
class SplitHints:
    """One resource's hints, split into the listed ones and the family."""

    listed: tuple[TopologyHint, ...]
    family: WideHints | None = None

    @classmethod
    def of(cls, hints: "tuple[TopologyHint, ...] | WideHints") -> "SplitHints":
        """Split one resource's hints, as returned by a hint provider such as the CPU Manager."""
        if isinstance(hints, WideHints):
            return cls(tuple(map(hints.hint, hints.also)), hints)
        return cls(hints)

    @property
    def accepts_any_node(self) -> bool:
        """Whether the resource has a preferred hint that allows any NUMA node."""
        return TopologyHint(None, True) in self.listed

    def prefers(self, mask: int) -> bool:
        """Return whether the mask is a preferred hint. A resource that has no preference accepts every mask."""
        return (
            self.accepts_any_node
            or TopologyHint(mask, True) in self.listed
            or (self.family is not None and self.family.in_family(mask) and self.family.prefers(mask))
        )


@dataclass(frozen=True, slots=True)
class WideMerge:
    """The inputs of a merge.

    `all_nodes` is the mask of all nodes. `distances` is None unless the closest nodes are preferred. `target_size`
    is the minimum number of nodes that the most demanding resource needs.
    """

    resources: tuple[SplitHints, ...]
    all_nodes: int
    distances: Distances
    target_size: int

    def preferred(self) -> Iterator[SearchResult]:
        """Yield the candidates for the best preferred result."""
        if all(resource.accepts_any_node for resource in self.resources):
            yield SearchResult(self.all_nodes)
        listed = {h.numa_node_affinity for r in self.resources for h in r.listed if h.preferred} - {None}
        for mask in listed:
            if mask is not None and all(resource.prefers(mask) for resource in self.resources):
                yield SearchResult(mask & self.all_nodes)
        constrained = [resource for resource in self.resources if not resource.accepts_any_node]
        families = [resource.family for resource in constrained if resource.family is not None]
        if families and len(families) == len(constrained):
            yield from self._preferred_by_all(families)

    def _preferred_by_all(self, families: Sequence[WideHints]) -> Iterator[SearchResult]:
        """Yield the best mask that every family prefers.

        A family prefers the masks that have exactly `min_affinity_size` nodes. With the align-by-socket option, the
        family also prefers masks that span the wanted number of CPU sockets.
        """
        nodes = self.all_nodes
        for family in families:
            nodes &= family.within
        covers = tuple(cover for family in families for cover in family.covers)
        for size in range(1, nodes.bit_count() + 1):
            others = [family for family in families if family.min_affinity_size != size]
            if all(family.sockets for family in others):
                sockets = tuple((family.sockets, family.wanted_sockets) for family in others)
                found = best_mask(nodes, size, SatisfiesCovers(nodes, covers, sockets), self.distances)
                if found is not None:
                    yield found
                    return

    def not_preferred(self) -> Iterator[SearchResult]:
        """Yield the candidates for the best result when there is no preferred one."""
        for intersection, families in self._combinations():
            if not families:
                yield SearchResult(intersection)
                continue
            sizes = range(min(self.target_size, intersection.bit_count()), intersection.bit_count() + 1)
            condition = IsIntersection(tuple(family for family in families))
            yield next(
                found
                for size in sizes
                if (found := best_mask(intersection, size, condition, self.distances)) is not None
            )

    def _combinations(self) -> set[tuple[int, tuple[WideHints, ...]]]:
        """Combine the resources in every way, picking either one listed hint or the whole family from each.

        Each result is the intersection of the picks, paired with the families that were picked.
        """
        combinations: set[tuple[int, tuple[WideHints, ...]]] = {(self.all_nodes, ())}
        for resource in self.resources:
            masks = {h.numa_node_affinity for h in resource.listed}
            extended = {
                (intersection if mask is None else intersection & mask, families)
                for intersection, families in combinations
                for mask in masks
            }
            if resource.family is not None:
                family = resource.family
                extended |= {
                    (intersection & family.within, (*families, family))
                    for intersection, families in combinations
                }
            combinations = {combination for combination in extended if combination[0]}
            if len(combinations) > MAX_COMBINATIONS:
                raise SearchTooLongError(self.all_nodes.bit_count())
        return combinations
