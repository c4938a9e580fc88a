"""A faster version of the InterPodAffinity scheduler plugin, which uses NumPy arrays to handle all nodes at once.

The *incoming* pod is the one being scheduled. For its affinity terms, we count the matching pods on each node and sum
the counts by domain. For the existing pods' terms, we use the original plugin's node-by-node code, but only on nodes
that have pods with such terms. The result is cached for later pods with the same namespace and labels.

A *domain* is the set of nodes that share a label's value, such as one zone. During scoring, matching terms add *points*
to a domain or subtract them, and a node's raw score is the sum of its domains' points. A *row* is a node's index in the
`Table`, and a *mask* is an array with one boolean per row.
"""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from kubedev.api.matching.pod_affinity_terms import (
    AffinityTerm,
    AffinityTerms,
    matches_all,
    parse_affinity_terms,
)
from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.lazy import Lazy
from kubedev.scheduler.plugins.topology.inter_pod_affinity import (
    AFFINITY_REASON,
    ANTI_AFFINITY_REASON,
    EXISTING_ANTI_AFFINITY_REASON,
    InterPodAffinity,
)
from kubedev.scheduler.plugins.topology.pod_affinity_counts import (
    matching_anti_affinity_terms,
    weighted_terms,
)
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE
from kubedev.scheduler.status import SUCCESS, Code, Status
from kubedev.scheduler.vectorized.table import Bools, Domains, Ints, Table
from kubedev.scheduler.vectorized.verdict import Verdict

__all__ = ["FilterState", "ScoreState", "filter_nodes", "pre_filter", "pre_score", "score_nodes"]

Domain = tuple[str, str]
"""A label's key and value."""
Points = Mapping[str, Ints]
"""For each label key, an array with one number per domain. Each number is a score or a count of matching terms."""


class FilterState(Lazy[object]):
    """The data for the vectorized filter. `resolve` computes the original plugin's state, which only some callers need.

    `terms` has the incoming pod's terms. The existing pods can have anti-affinity terms too. For each domain,
    `existing` counts how many of their terms match the incoming pod.
    """

    __slots__ = ("existing", "terms")

    def __init__(self, make: Callable[[], object], terms: AffinityTerms, existing: Points) -> None:
        super().__init__(make)
        self.terms, self.existing = terms, existing


@dataclass(frozen=True, slots=True)
class ScoreState:
    """For each topology key, an array with the points of each domain."""

    points: Mapping[str, Ints] = field(default_factory=dict)


class ExistingPodPoints:
    """The points that existing pods' terms give to an incoming pod, summed by domain.

    Each row's contribution is also stored separately, so that it can be replaced when the row changes.
    """

    def __init__(self, table: Table, compute_row: Callable[[NodeInfo], Iterable[tuple[Domain, int]]]) -> None:
        self.table, self.compute_row = table, compute_row
        self.by_row: dict[int, Sequence[tuple[Domain, int]]] = {}
        self.sums: dict[str, DomainTotals] = {}

    def update_rows(self, rows: Iterable[int]) -> "ExistingPodPoints":
        """Recompute the contributions of these rows in place, and return self."""
        for row in rows:
            before, after = self.by_row.pop(row, ()), tuple(self.compute_row(self.table.infos[row]))
            if after:
                self.by_row[row] = after
            for contributions, sign in ((before, -1), (after, 1)):
                for (key, value), amount in contributions:
                    self._add(key, value, sign, sign * amount)
        return self

    def _add(self, key: str, value: str, term_count: int, amount: int) -> None:
        domains = self.table.domains(key)
        sums = self.sums.get(key)
        if sums is None:
            sums = self.sums[key] = DomainTotals(domains)
        if sums.domains is domains:  # Otherwise, the nodes have changed, and `points` rebuilds the sums.
            number = domains.numbers[value]
            sums.term_counts[number] += term_count
            sums.points[number] += amount

    def points(self) -> dict[str, Ints]:
        """Return the points per domain for each topology key that has at least one matching term."""
        if any(sums.domains is not self.table.domains(key) for key, sums in self.sums.items()):
            self.sums = {}
            for contributions in self.by_row.values():
                for (key, value), amount in contributions:
                    self._add(key, value, 1, amount)
        return {key: sums.points for key, sums in self.sums.items() if sums.term_counts.any()}


class DomainTotals:
    """The total points and the number of matching terms (`term_counts`) for each domain of one topology key."""

    def __init__(self, domains: Domains) -> None:
        self.domains = domains
        self.points: Ints = np.zeros(len(domains), dtype=np.int64)
        self.term_counts: Ints = np.zeros(len(domains), dtype=np.int64)


def existing_pod_points(
    table: Table,
    key: Hashable,
    rows: set[int],
    compute_row: Callable[[NodeInfo], Iterable[tuple[Domain, int]]],
) -> Points:
    """Return the points per domain that the pods on these rows contribute. The result is cached under `key`."""
    contributions: ExistingPodPoints = table.cached(
        key, lambda: ExistingPodPoints(table, compute_row).update_rows(rows), ExistingPodPoints.update_rows
    )
    return contributions.points()


def pod_cache_key(pod: Pod, context: Context) -> tuple[Hashable, Mapping[str, str]]:
    """Return a cache key for the pod, and the labels of its namespace.

    The key consists of the pod's namespace, its labels and its namespace's labels. Affinity terms look at nothing else,
    so pods with the same key match the same terms.
    """
    labels = context.namespace_labels.get(pod.namespace, {})
    return (pod.namespace, frozenset(pod.labels.items()), frozenset(labels.items())), labels


def domains_of(info: NodeInfo, terms: Iterable[tuple[AffinityTerm, int]]) -> Iterable[tuple[Domain, int]]:
    """Given (term, amount) pairs, yield (domain, amount) pairs for the node. Skip terms whose label the node lacks."""
    for term, amount in terms:
        value = info.node.labels.get(term.topology_key)
        if value is not None:
            yield (term.topology_key, value), amount


# Filtering


def pre_filter(
    table: Table, plugin: InterPodAffinity, pod: Pod, context: Context
) -> tuple[FilterState | None, Status, None]:
    """Run the vectorized equivalent of the plugin's `pre_filter`."""
    terms = parse_affinity_terms(pod)
    if terms.errors:
        _, status, _ = plugin.pre_filter(pod, context.node_infos, context)
        return None, status, None
    terms = terms.with_namespaces(context.namespace_labels)
    existing = (
        count_existing_anti_affinity(table, pod, context) if table.rows_with_required_anti_affinity else {}
    )
    state = FilterState(lambda: plugin.pre_filter(pod, context.node_infos, context)[0], terms, existing)
    no_terms_apply = not (existing or terms.required_affinity or terms.required_anti_affinity)
    return state, Status(Code.SKIP) if no_terms_apply else SUCCESS, None


def count_existing_anti_affinity(table: Table, pod: Pod, context: Context) -> Points:
    """Count the existing pods' anti-affinity terms that match this pod, per domain."""
    key, labels = pod_cache_key(pod, context)

    def compute_row(info: NodeInfo) -> Iterable[tuple[Domain, int]]:
        for other in info.pods_with_required_anti_affinity:
            yield from domains_of(
                info, ((term, 1) for term in matching_anti_affinity_terms(other.terms, pod, labels))
            )

    return existing_pod_points(
        table, ("anti-affinity", key), table.rows_with_required_anti_affinity, compute_row
    )


def filter_nodes(table: Table, plugin: InterPodAffinity, state: FilterState, pod: Pod) -> Verdict:
    """Filter all nodes by the pod's affinity, then its anti-affinity, and then existing pods' anti-affinity."""
    rejections: list[tuple[Bools, Status]] = []
    if affinity_terms := state.terms.required_affinity:
        mask = nodes_failing_affinity(table, affinity_terms, pod)
        rejections.append(
            (mask, Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (AFFINITY_REASON,), plugin.name))
        )
    anti_affinity_counts: dict[str, Ints] = {}
    for term in state.terms.required_anti_affinity:
        sums = count_by_domain(table, term, (term,))
        before = anti_affinity_counts.get(term.topology_key)
        anti_affinity_counts[term.topology_key] = sums if before is None else before + sums
    for key, sums in anti_affinity_counts.items():
        domains = table.domains(key)
        status = Status(Code.UNSCHEDULABLE, (ANTI_AFFINITY_REASON,), plugin.name)
        rejections.append((domains.has_label & (sums > 0)[domains.ids], status))
    for key, sums in state.existing.items():
        domains = table.domains(key)
        status = Status(Code.UNSCHEDULABLE, (EXISTING_ANTI_AFFINITY_REASON,), plugin.name)
        rejections.append((domains.has_label & (sums > 0)[domains.ids], status))
    return Verdict.of(merge_masks(rejections))


def merge_masks(rejections: Sequence[tuple[Bools, Status]]) -> list[tuple[Bools, Status]]:
    """Merge consecutive masks that have the same status."""
    merged: list[tuple[Bools, Status]] = []
    for mask, status in rejections:
        if merged and merged[-1][1] == status:
            merged[-1] = merged[-1][0] | mask, status
        else:
            merged.append((mask, status))
    return merged


def nodes_failing_affinity(table: Table, affinity_terms: Sequence[AffinityTerm], pod: Pod) -> Bools:
    """Return a mask of the nodes that fail one of the pod's affinity terms.

    If no existing pod matches the terms but the pod itself does, a node only needs to have the topology labels.
    """
    all_terms = tuple(affinity_terms)
    sums: dict[str, Ints] = {}
    for term in affinity_terms:
        term_counts = count_by_domain(table, term, all_terms)
        sums[term.topology_key] = (
            sums[term.topology_key] + term_counts if term.topology_key in sums else term_counts
        )
    missing = np.zeros(table.size, dtype=np.bool_)
    empty = np.zeros(table.size, dtype=np.bool_)
    for term in affinity_terms:
        domains = table.domains(term.topology_key)
        missing |= ~domains.has_label
        empty |= (sums[term.topology_key] <= 0)[domains.ids]
    no_matches = all(int(counts.sum()) == 0 for counts in sums.values())
    return missing if no_matches and matches_all(affinity_terms, pod) else missing | empty


def count_by_domain(table: Table, term: AffinityTerm, all_terms: tuple[AffinityTerm, ...]) -> Ints:
    """Count the pods that match all terms in `all_terms`, for each domain of `term`'s topology key."""
    key, domains = ("matching pods", all_terms), table.domains(term.topology_key)

    def compute_row(info: NodeInfo) -> int:
        return sum([1 for existing in info.pods if matches_all(all_terms, existing.pod)])

    if domains.all_have_label:
        return table.domain_sums(key, compute_row, term.topology_key)
    return domains.sums(table.column(key, compute_row), domains.has_label)


# Scoring


def pre_score(
    table: Table, plugin: InterPodAffinity, pod: Pod, context: Context
) -> tuple[ScoreState, Status] | None:
    """Run the vectorized equivalent of `pre_score`.

    Return None if a term is invalid. The caller then runs the plugin itself, which reports the error.
    """
    affinity = pod.affinity
    rules = (affinity.pod_affinity, affinity.pod_anti_affinity) if affinity else ()
    if plugin.ignore_preferred_terms_of_existing_pods and not any(rule and rule.preferred for rule in rules):
        return ScoreState(), Status(Code.SKIP)
    terms = parse_affinity_terms(pod)
    if terms.errors:
        return None
    terms = terms.with_namespaces(context.namespace_labels)
    points = points_from_existing_pods(table, plugin, pod, context) if table.rows_with_affinity else {}
    incoming_terms = [(term, term.weight) for term in terms.preferred_affinity]
    incoming_terms += [(term, -term.weight) for term in terms.preferred_anti_affinity]
    for term, weight in incoming_terms:
        sums = count_by_domain(table, term, (term,))
        if sums.any():
            before = points.get(term.topology_key)
            points[term.topology_key] = weight * sums if before is None else before + weight * sums
    return ScoreState(points), SUCCESS if points else Status(Code.SKIP)


def points_from_existing_pods(
    table: Table, plugin: InterPodAffinity, pod: Pod, context: Context
) -> dict[str, Ints]:
    """Return the points per domain that existing pods' terms give to this pod."""
    key, labels = pod_cache_key(pod, context)

    def compute_row(info: NodeInfo) -> Iterable[tuple[Domain, int]]:
        for other in info.pods_with_affinity:
            contributions = weighted_terms(other.terms, plugin.hard_pod_affinity_weight)
            yield from domains_of(
                info, ((t, weight) for t, weight in contributions if t.matches(pod, labels))
            )

    weight_key = "points", key, plugin.hard_pod_affinity_weight
    return dict(existing_pod_points(table, weight_key, table.rows_with_affinity, compute_row))


def score_nodes(
    table: Table, plugin: InterPodAffinity, state: ScoreState, pod: Pod, rows: Ints
) -> tuple[Ints, Ints]:
    """Return the raw and normalized scores for these rows."""
    raw = np.zeros(len(rows), dtype=np.int64)
    for key, points in state.points.items():
        domains = table.domains(key)
        ids = domains.ids[rows]
        raw += points[ids] if domains.all_have_label else np.where(domains.has_label[rows], points[ids], 0)
    lowest = int(raw.min())
    span = int(raw.max()) - lowest
    if span == 0:
        return raw, np.zeros(len(rows), dtype=np.int64)
    return raw, (MAX_NODE_SCORE * ((raw - lowest) / span)).astype(np.int64)
