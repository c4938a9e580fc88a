"""A fast version of the PodTopologySpread plugin, which uses NumPy arrays to process all nodes at once ("vectorized").

It counts the matching pods on each node, and then sums the counts by domain.

A *domain* is the set of nodes that share a label's value, such as one zone. A *row* is a node's index in the
`Table`, and a *mask* is an array with one boolean per row. *Hard* constraints (DoNotSchedule) filter the nodes, and
*soft* ones (ScheduleAnyway) score them.
"""

import math
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field

import numpy as np

from kubedev.api.matching.node_selector import RequiredNodeAffinity, required_node_affinity
from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.lazy import Lazy
from kubedev.scheduler.plugins.topology.pod_topology_spread import (
    CONSTRAINTS_REASON,
    MISSING_LABEL_REASON,
    PodTopologySpread,
)
from kubedev.scheduler.plugins.topology.spread_constraints import HOSTNAME, Constraint, count_matching_pods
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE
from kubedev.scheduler.status import SUCCESS, Code, Status
from kubedev.scheduler.vectorized.arithmetic import quotients, rounded
from kubedev.scheduler.vectorized.table import Bools, Floats, Ints, Table
from kubedev.scheduler.vectorized.verdict import Verdict

__all__ = ["HardState", "SoftState", "filter_nodes", "pre_filter", "pre_score", "score_nodes"]


class HardState(Lazy[object]):
    """The pod's hard constraints, which are all that `filter_nodes` needs.

    Some callers also need the state that the regular plugin's `pre_filter` returns. `resolve` computes it on demand.
    """

    __slots__ = ("constraints",)

    def __init__(self, make: Callable[[], object], constraints: tuple[Constraint, ...]) -> None:
        super().__init__(make)
        self.constraints = constraints


@dataclass(frozen=True, slots=True)
class SoftState:
    """The soft constraints, and whether a node needs all of their topology labels in order to be scored."""

    constraints: tuple[Constraint, ...] = ()
    require_all: bool = field(default=False)


def pre_filter(
    plugin: PodTopologySpread, pod: Pod, context: Context
) -> tuple[HardState | None, Status, None]:
    """Run the vectorized equivalent of the plugin's `pre_filter`."""
    constraints, status = plugin.hard(pod, context)
    if not status.is_success:
        return None, status, None
    return (
        HardState(lambda: plugin.pre_filter(pod, context.node_infos, context)[0], constraints),
        SUCCESS,
        None,
    )


def pre_score(plugin: PodTopologySpread, pod: Pod, context: Context) -> tuple[SoftState, Status]:
    """Run the vectorized equivalent of the plugin's `pre_score`."""
    constraints, status = plugin.soft(pod, context)
    return SoftState(constraints, plugin.requires_all(pod)), status


def filter_nodes(table: Table, plugin: PodTopologySpread, state: HardState, pod: Pod) -> Verdict:
    """Filter out the nodes that lack a topology label, or where the skew would be too large."""
    constraints = state.constraints
    has_all_labels = intersect(nodes_with_all_labels(table, constraints), np.ones(table.size, dtype=np.bool_))
    # As in the plugin itself, if two constraints share a topology key, the later one's count wins.
    counted: dict[str, tuple[Ints, Bools]] = {}
    for constraint in constraints:
        counts, included = (
            count_matching(table, constraint, pod),
            intersect(has_all_labels, eligible_nodes(table, constraint, pod)),
        )
        assert included is not None
        if constraint.topology_key in counted:
            before, present = counted[constraint.topology_key]
            counts, included = np.where(included, counts, before), included | present
        counted[constraint.topology_key] = counts, included
    missing = Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (MISSING_LABEL_REASON,), plugin.name)
    uneven = Status(Code.UNSCHEDULABLE, (CONSTRAINTS_REASON,), plugin.name)
    rejections: list[tuple[Bools, Status]] = []
    for constraint in constraints:
        domains = table.domains(constraint.topology_key)
        counts, included = counted[constraint.topology_key]
        sums = domains.sums(counts, included)
        present = np.zeros(len(domains), dtype=np.bool_)
        present[domains.ids[included]] = True
        num_domains = int(present.sum())
        if not domains.all_have_label:
            rejections.append((~domains.has_label, missing))
        if num_domains == 0:
            continue
        lowest = int(sums[present].min()) if num_domains >= constraint.min_domains else 0
        self_match = 1 if constraint.selector.matches(pod.labels) else 0
        too_many = sums + (self_match - lowest) > constraint.max_skew
        rejections.append((domains.has_label & too_many[domains.ids], uneven))
    return Verdict.of(rejections)


def intersect(first: Bools | None, second: Bools | None) -> Bools | None:
    """Intersect two masks. None stands for a mask that includes every node."""
    return first if second is None else second if first is None else first & second


def nodes_with_all_labels(table: Table, constraints: Sequence[Constraint]) -> Bools | None:
    """Return a mask of the nodes that have every constraint's topology label, or None if all nodes do."""
    present: Bools | None = None
    for constraint in constraints:
        domains = table.domains(constraint.topology_key)
        present = intersect(present, None if domains.all_have_label else domains.has_label)
    return present


def count_matching(table: Table, constraint: Constraint, pod: Pod) -> Ints:
    """For each node, count the pods that match the constraint."""
    return table.column(*_matching_pods_column(constraint, pod))


def _matching_pods_column(constraint: Constraint, pod: Pod) -> tuple[Hashable, Callable[[NodeInfo], int]]:
    selector, namespace = constraint.selector, pod.namespace
    key = "matching", selector, namespace
    return key, lambda info: count_matching_pods(info, selector, namespace)


def eligible_nodes(table: Table, constraint: Constraint, pod: Pod) -> Bools | None:
    """Return a mask of the nodes whose pods count toward the constraint, or None if no policy restricts them.

    The constraint's `nodeAffinityPolicy` and `nodeTaintsPolicy` can exclude nodes.
    """
    required = required_node_affinity(pod)
    ignores_affinity = constraint.node_affinity_policy != "Honor" or required == RequiredNodeAffinity()
    if ignores_affinity and constraint.node_taints_policy != "Honor":
        return None
    policies = constraint.node_affinity_policy, constraint.node_taints_policy
    column = table.column(
        ("eligible nodes", policies, required, pod.tolerations),
        lambda info: int(constraint.counts_node(pod, info.node, required)),
        node_only=True,
    )
    return np.equal(column, 1)


def score_nodes(
    table: Table, plugin: PodTopologySpread, state: SoftState, pod: Pod, rows: Ints
) -> tuple[Ints, Ints]:
    """Return the raw and normalized scores for these rows."""
    has_all_labels = nodes_with_all_labels(table, state.constraints)
    # A constraint adds no points if no node has its label, such as the zone in a cluster without zones.
    constraints = tuple([one for one in state.constraints if table.domains(one.topology_key).any_has_label])
    state = SoftState(constraints, state.require_all)
    is_scored = has_all_labels[rows] if state.require_all and has_all_labels is not None else None
    weights, sums = weights_and_domain_counts(
        table, state, pod, rows if is_scored is None else rows[is_scored], has_all_labels
    )
    total: Floats = np.zeros(len(rows), dtype=np.float64)
    for constraint, weight in zip(constraints, weights, strict=True):
        domains = table.domains(constraint.topology_key)
        if constraint.topology_key == HOSTNAME:
            points = count_matching(table, constraint, pod)[rows] * weight + (constraint.max_skew - 1)
        else:
            points = (sums[constraint.topology_key] * weight + (constraint.max_skew - 1))[domains.ids[rows]]
        total = total + (points if domains.all_have_label else np.where(domains.has_label[rows], points, 0.0))
    raw = rounded(total) if constraints else np.zeros(len(rows), dtype=np.int64)
    scored = raw if is_scored is None else raw[is_scored]
    highest, lowest = (int(scored.max()), int(scored.min())) if len(scored) and constraints else (0, 0)
    if highest == 0:
        normalized = np.full(len(rows), MAX_NODE_SCORE, dtype=np.int64)
    else:
        normalized = quotients(MAX_NODE_SCORE * (highest + lowest - raw), highest)
    return (
        (raw, normalized)
        if is_scored is None
        else (np.where(is_scored, raw, 0), np.where(is_scored, normalized, 0))
    )


def weights_and_domain_counts(
    table: Table, state: SoftState, pod: Pod, scored_rows: Ints, has_all_labels: Bools | None
) -> tuple[list[float], dict[str, Ints]]:
    """Return each constraint's weight, and the pod counts for the domains of the scored nodes.

    Hostname constraints get no counts here, because they use the per-node counts directly.
    """
    weights: list[float] = []
    scored_domains: dict[str, Bools] = {}
    for constraint in state.constraints:
        key = constraint.topology_key
        if key == HOSTNAME:
            weights.append(math.log(len(scored_rows) + 2))
            continue
        domains = table.domains(key)
        in_use = np.zeros(len(domains), dtype=np.bool_)
        in_use[domains.ids[scored_rows]] = True
        before = scored_domains.get(key)
        weights.append(math.log(int((in_use if before is None else in_use & ~before).sum()) + 2))
        scored_domains[key] = in_use if before is None else in_use | before
    sums = {key: np.zeros(len(in_use), dtype=np.int64) for key, in_use in scored_domains.items()}
    for constraint in state.constraints:
        key = constraint.topology_key
        if key == HOSTNAME:
            continue
        domains, in_use = table.domains(key), scored_domains[key]
        included = intersect(
            eligible_nodes(table, constraint, pod), None if in_use.all() else in_use[domains.ids]
        )
        included = intersect(included, has_all_labels if state.require_all else None)
        if included is None:
            sums[key] += table.domain_sums(*_matching_pods_column(constraint, pod), key)
        else:
            sums[key] += domains.sums(count_matching(table, constraint, pod), included)
    return weights, sums
