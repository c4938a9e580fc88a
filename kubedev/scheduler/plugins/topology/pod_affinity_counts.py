"""Count the cluster's pods for the InterPodAffinity plugin. This happens once per cycle, and not once per node.

Pods are counted per *topology domain*, which is the set of nodes that share a label's value, such as one zone. The
*incoming* pod is the one being scheduled. A *term* is one rule in a pod's affinity or anti-affinity. It selects other
pods, and its `topologyKey` names the label that defines the domains.

Go source: `pkg/scheduler/framework/plugins/interpodaffinity/{filtering,scoring}.go`.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from kubedev.api.immutable import replace
from kubedev.api.matching.pod_affinity_terms import (
    AffinityTerm,
    AffinityTerms,
    matches_all,
    parse_affinity_terms,
)
from kubedev.api.objects import Node, Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.topology.topology_counts import TopologyCounts

__all__ = [
    "FilterState",
    "Points",
    "count_for_filter",
    "count_points",
    "matching_anti_affinity_terms",
    "update_with_pod",
    "weighted_terms",
]

Points = Mapping[str, Mapping[str, int]]
"""Each domain's contribution to its nodes' scores, by label key and then by label value."""
Counts = dict[str, dict[str, int]]


@dataclass(frozen=True, slots=True)
class FilterState:
    """The incoming pod's terms, and three counts for each topology domain.

    - `existing_anti_affinity` counts the existing pods' anti-affinity terms that match the incoming pod.
    - `affinity` counts the existing pods that match all of the incoming pod's affinity terms.
    - `anti_affinity` counts the matches between existing pods and the incoming pod's anti-affinity terms.
    """

    pod: Pod
    namespace_labels: Mapping[str, str]
    terms: AffinityTerms
    existing_anti_affinity: TopologyCounts
    affinity: TopologyCounts
    anti_affinity: TopologyCounts


def count_for_filter(pod: Pod, terms: AffinityTerms, context: Context) -> FilterState:
    """Count the cluster's pods for the filter.

    The caller must already have replaced each term's `namespaceSelector` with the names of the matching namespaces.
    """
    namespace_labels = context.namespace_labels.get(pod.namespace, {})
    existing, affinity, anti_affinity = _new_counts(), _new_counts(), _new_counts()
    affinity_terms = terms.required_affinity
    for node_info in context.node_infos:
        node = node_info.node
        for info in node_info.pods_with_required_anti_affinity:
            _count(existing, node, matching_anti_affinity_terms(info.terms, pod, namespace_labels))
        if affinity_terms:
            matching_pods = sum(1 for info in node_info.pods if matches_all(affinity_terms, info.pod))
            _count(affinity, node, affinity_terms if matching_pods else (), matching_pods)
        for term in terms.required_anti_affinity:
            _count_matching(anti_affinity, node_info, term)
    counts = (TopologyCounts.of(counted) for counted in (existing, affinity, anti_affinity))
    return FilterState(pod, namespace_labels, terms, *counts)


def update_with_pod(state: FilterState, other: Pod, node: Node, amount: int) -> FilterState:
    """Return the state with a pod added to a node (`amount` is 1) or removed from it (`amount` is -1)."""
    affinity_terms = state.terms.required_affinity
    anti_affinity_terms = [term for term in state.terms.required_anti_affinity if term.matches(other)]
    return replace(
        state,
        existing_anti_affinity=_plus(
            state.existing_anti_affinity,
            node,
            matching_anti_affinity_terms(parse_affinity_terms(other), state.pod, state.namespace_labels),
            amount,
        ),
        affinity=_plus(
            state.affinity, node, affinity_terms if matches_all(affinity_terms, other) else (), amount
        ),
        anti_affinity=_plus(state.anti_affinity, node, anti_affinity_terms, amount),
    )


def matching_anti_affinity_terms(
    existing_terms: AffinityTerms, pod: Pod, namespace_labels: Mapping[str, str]
) -> list[AffinityTerm]:
    """Return another pod's required anti-affinity terms that match `pod`."""
    return [term for term in existing_terms.required_anti_affinity if term.matches(pod, namespace_labels)]


def count_points(pod: Pod, terms: AffinityTerms, context: Context, hard_weight: int) -> Points:
    """Compute each domain's points, which are added to the score of every node in that domain.

    The points come from the preferred terms of the incoming pod and of the existing pods. An existing pod's required
    affinity terms count too, with the weight `hard_weight`.
    """
    namespace_labels = context.namespace_labels.get(pod.namespace, {})
    points = _new_counts()
    incoming_terms = [
        *((term, term.weight) for term in terms.preferred_affinity),
        *((term, -term.weight) for term in terms.preferred_anti_affinity),
    ]
    for node_info in context.node_infos:
        for term, weight in incoming_terms:
            _count_matching(points, node_info, term, weight)
        for info in node_info.pods_with_affinity:
            for term, weight in weighted_terms(info.terms, hard_weight):
                if term.matches(pod, namespace_labels):
                    _count(points, node_info.node, (term,), weight)
    return points


def weighted_terms(existing_terms: AffinityTerms, hard_weight: int) -> Iterator[tuple[AffinityTerm, int]]:
    """Yield an existing pod's terms that affect scoring, with their weights. Anti-affinity weights are negative."""
    if hard_weight > 0:
        yield from ((term, hard_weight) for term in existing_terms.required_affinity)
    yield from ((term, term.weight) for term in existing_terms.preferred_affinity)
    yield from ((term, -term.weight) for term in existing_terms.preferred_anti_affinity)


def _new_counts() -> Counts:
    return defaultdict(lambda: defaultdict(int))


def _count(counts: Counts, node: Node, terms: Iterable[AffinityTerm], amount: int = 1) -> None:
    for term in terms:
        value = node.labels.get(term.topology_key)
        if value is not None:
            counts[term.topology_key][value] += amount


def _count_matching(counts: Counts, node_info: NodeInfo, term: AffinityTerm, weight: int = 1) -> None:
    """Find the node's pods that match the term, and add `weight` to the node's domain once for each match."""
    value = node_info.node.labels.get(term.topology_key)
    if value is not None:
        matching = sum(1 for info in node_info.pods if term.matches(info.pod))
        if matching:
            counts[term.topology_key][value] += weight * matching


def _plus(counts: TopologyCounts, node: Node, terms: Iterable[AffinityTerm], amount: int) -> TopologyCounts:
    for term in terms:
        value = node.labels.get(term.topology_key)
        if value is not None:
            counts = counts.plus(term.topology_key, value, amount)
    return counts
