"""Count the cluster's pods for the PodTopologySpread plugin, once per scheduling cycle instead of once per node.

Pods are counted per *topology domain*, which is the set of nodes that share a label's value, such as one zone. That
label's name is the *topology key*. The *smallest* domain is the one with the fewest matching pods.

Go source: `pkg/scheduler/framework/plugins/podtopologyspread/{filtering,scoring}.go`.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from kubedev.api.immutable import replace
from kubedev.api.matching.node_selector import RequiredNodeAffinity, required_node_affinity
from kubedev.api.objects import Node, Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.plugins.topology.spread_constraints import (
    HOSTNAME,
    Constraint,
    count_matching_pods,
    has_all_keys,
)
from kubedev.scheduler.plugins.topology.topology_counts import TopologyCounts

__all__ = [
    "FilterState",
    "ScoreState",
    "Skew",
    "count_for_filter",
    "count_for_score",
    "skew_in",
    "update_with_pod",
]

TwoSmallest = tuple[tuple[str, int], tuple[str, int]]
"""The two domains with the fewest pods for one topology key, as (value, count) pairs. Go: `criticalPaths`."""

NO_DOMAIN: TwoSmallest = (("", 2**31 - 1), ("", 2**31 - 1))
"""The initial value of a TwoSmallest. Its counts are so high that any real domain replaces them."""


@dataclass(frozen=True, slots=True)
class FilterState:
    """The number of matching pods in each domain, and the two smallest domains for each topology key."""

    pod: Pod
    constraints: tuple[Constraint, ...]
    required: RequiredNodeAffinity
    counts: TopologyCounts
    smallest: Mapping[str, TwoSmallest]


class Skew(NamedTuple):
    """The numbers that determine how uneven the spread would be if the pod were placed in one domain.

    - `match_num` is the number of matching pods in the domain.
    - `self_match_num` is 1 if the pod matches its own constraint, and 0 otherwise.
    - `min_match_num` is the count in the smallest domain, or 0 if there are fewer domains than `min_domains`.
    """

    topology_key: str
    value: str
    match_num: int
    self_match_num: int
    min_match_num: int
    max_skew: int

    @property
    def skew(self) -> int:
        """The number of pods by which this domain would exceed the smallest one. The limit is `max_skew`."""
        return self.match_num + self.self_match_num - self.min_match_num


@dataclass(frozen=True, slots=True)
class ScoreState:
    """The weight of each constraint, and the number of matching pods by topology key and value.

    `ignored` names the nodes that aren't scored because they lack a constraint's topology label.
    """

    constraints: tuple[Constraint, ...] = ()
    weights: tuple[float, ...] = ()
    counts: Mapping[str, Mapping[str, int]] = field(default_factory=dict)
    ignored: frozenset[str] = frozenset()


def skew_in(state: FilterState, constraint: Constraint, value: str) -> Skew | None:
    """Return the skew for the domain with this label value. If no domains were counted for its key, return None."""
    key = constraint.topology_key
    domains = len(state.counts.counted.get(key, ()))
    if domains == 0:
        return None
    enough_domains = domains >= constraint.min_domains
    return Skew(
        topology_key=key,
        value=value,
        match_num=state.counts.get(key, value),
        self_match_num=1 if constraint.selector.matches(state.pod.labels) else 0,
        min_match_num=state.smallest[key][0][1] if enough_domains else 0,
        max_skew=constraint.max_skew,
    )


def count_for_filter(
    pod: Pod, constraints: tuple[Constraint, ...], node_infos: Sequence[NodeInfo]
) -> FilterState:
    """Count the matching pods on all eligible nodes. Go: `calPreFilterState`."""
    required = required_node_affinity(pod)
    counts: dict[str, dict[str, int]] = {}
    for node_info in node_infos:
        node = node_info.node
        if not has_all_keys(node.labels, constraints):
            continue
        on_node = {
            c.topology_key: count_matching_pods(node_info, c.selector, pod.namespace)
            for c in constraints
            if c.counts_node(pod, node, required)
        }
        for key, count in on_node.items():
            values = counts.setdefault(key, {})
            values[node.labels[key]] = values.get(node.labels[key], 0) + count
    smallest = {key: _two_smallest(values) for key, values in counts.items()}
    return FilterState(pod, constraints, required, TopologyCounts.of(counts), smallest)


def count_for_score(
    pod: Pod,
    constraints: tuple[Constraint, ...],
    nodes: Sequence[NodeInfo],
    node_infos: Sequence[NodeInfo],
    require_all: bool,
) -> ScoreState:
    """Count the matching pods in the domains of the feasible nodes, which are the nodes that passed the filters.

    `nodes` has the feasible nodes, and `node_infos` has all nodes. If `require_all` is true, a node is ignored
    unless it has every constraint's topology label. Hostname constraints aren't counted here, because the plugin's
    `score` method counts them for each node.
    """
    ignored = frozenset(
        node_info.node.name
        for node_info in nodes
        if require_all and not has_all_keys(node_info.node.labels, constraints)
    )
    counts, weights = _domains(constraints, [n for n in nodes if n.node.name not in ignored])
    required = required_node_affinity(pod)
    for node_info in node_infos:
        labels = node_info.node.labels
        if require_all and not has_all_keys(labels, constraints):
            continue
        for c in constraints:
            value = labels.get(c.topology_key, "")
            if value in counts[c.topology_key] and c.counts_node(pod, node_info.node, required):
                counts[c.topology_key][value] += count_matching_pods(node_info, c.selector, pod.namespace)
    return ScoreState(constraints, weights, counts, ignored)


def _domains(
    constraints: Sequence[Constraint], nodes: Sequence[NodeInfo]
) -> tuple[dict[str, dict[str, int]], tuple[float, ...]]:
    """Return the initial pod counts, which are 0 for every domain of these nodes, and the weight of each constraint.

    A constraint's weight is ln(number of domains + 2).
    """
    counts: dict[str, dict[str, int]] = {c.topology_key: {} for c in constraints}
    weights = []
    for c in constraints:
        if c.topology_key == HOSTNAME:
            size = len(nodes)
        else:
            values = {node_info.node.labels.get(c.topology_key, "") for node_info in nodes}
            size = len(values - counts[c.topology_key].keys())
            counts[c.topology_key] |= dict.fromkeys(values, 0)
        weights.append(math.log(size + 2))
    return counts, tuple(weights)


def update_with_pod(state: FilterState, other: Pod, node: Node, amount: int) -> FilterState:
    """Return the state with a pod added to a node (`amount` is 1) or removed (-1). Go: `updateWithPod`."""
    if other.namespace != state.pod.namespace or not has_all_keys(node.labels, state.constraints):
        return state
    counts, smallest = state.counts, dict(state.smallest)
    for c in state.constraints:
        if c.selector.matches(other.labels) and c.counts_node(state.pod, node, state.required):
            key, value = c.topology_key, node.labels[c.topology_key]
            counts = counts.plus(key, value, amount)
            smallest[key] = _update_two_smallest(smallest.get(key, NO_DOMAIN), value, counts.get(key, value))
    return replace(state, counts=counts, smallest=smallest)


def _two_smallest(values: Mapping[str, int]) -> TwoSmallest:
    smallest = sorted(values.items(), key=lambda item: item[1])[:2]
    return smallest[0], smallest[1] if len(smallest) > 1 else NO_DOMAIN[1]


def _update_two_smallest(smallest: TwoSmallest, value: str, count: int) -> TwoSmallest:
    """Update the two smallest domains after one domain's count has changed. As in Go, no third domain is tracked."""
    others = [domain for domain in smallest if domain[0] != value]
    first, second, *_ = sorted([*others, (value, count), NO_DOMAIN[1]], key=lambda domain: domain[1])
    return first, second
