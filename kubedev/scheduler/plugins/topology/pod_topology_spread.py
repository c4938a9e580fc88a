"""The PodTopologySpread plugin, which spreads matching pods evenly across topology domains.

A *domain* is the set of nodes that share a label's value, such as one zone. Its *skew* is how many more matching pods
it has than the domain with the fewest. A constraint is *hard* if its `whenUnsatisfiable` is DoNotSchedule, and *soft*
if it is ScheduleAnyway. Hard constraints filter the nodes, and soft ones score them.

Go source: `pkg/scheduler/framework/plugins/podtopologyspread/{filtering,scoring}.go`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kubedev.api.matching.label_selector import SelectorError
from kubedev.api.objects import Pod
from kubedev.api.selectors import TopologySpreadConstraint
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.topology.spread_constraints import (
    HOSTNAME,
    SYSTEM_DEFAULT_CONSTRAINTS,
    Constraint,
    constraints_of,
    count_matching_pods,
    default_constraints,
)
from kubedev.scheduler.plugins.topology.spread_counts import (
    FilterState,
    ScoreState,
    count_for_filter,
    count_for_score,
    skew_in,
    update_with_pod,
)
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE, Score, quotient, round_half_away
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["PodTopologySpread", "SpreadPoints"]

CONSTRAINTS_REASON = "node(s) didn't match pod topology spread constraints"
MISSING_LABEL_REASON = f"{CONSTRAINTS_REASON} (missing required label)"


class SpreadPoints(NamedTuple):
    """One constraint's contribution to a node's raw score, `pods * weight + max_skew - 1`. Lower is better.

    The weight grows with the number of domains, because more domains mean fewer pods in each.
    """

    topology_key: str
    pods: int
    weight: float
    max_skew: int

    @property
    def points(self) -> float:
        """The contribution, before rounding."""
        return self.pods * self.weight + (self.max_skew - 1)


@dataclass(frozen=True, slots=True)
class PodTopologySpread:
    """Filter out nodes where the pod would cause too much skew, and prefer domains with fewer matching pods.

    `defaults` has the constraints for pods that have none of their own. `system_defaulted` is true if these are
    Kubernetes' built-in defaults. With those, a node is scored even if it lacks some of the topology labels.
    """

    defaults: tuple[TopologySpreadConstraint, ...] = SYSTEM_DEFAULT_CONSTRAINTS
    system_defaulted: bool = True
    name: str = "PodTopologySpread"

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[FilterState | None, Status, None]:
        """Count the matching pods in every domain. Skip the filter if there are no hard constraints."""
        constraints, status = self.hard(pod, context)
        if not status.is_success:
            return None, status, None
        return count_for_filter(pod, constraints, context.node_infos), SUCCESS, None

    def add_pod(self, state: FilterState, pod_to_add: Pod, node_info: NodeInfo) -> FilterState:
        """Return the counts that `pre_filter` would have computed if `pod_to_add` were on the node."""
        return update_with_pod(state, pod_to_add, node_info.node, 1)

    def remove_pod(self, state: FilterState, pod_to_remove: Pod, node_info: NodeInfo) -> FilterState:
        """Return the counts that `pre_filter` would have computed if `pod_to_remove` weren't on the node."""
        return update_with_pod(state, pod_to_remove, node_info.node, -1)

    def filter(self, state: FilterState, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if it lacks a constraint's topology label, or if the skew would exceed `max_skew`.

        The result's `why` field has the details of a rejection. It holds the Constraint if the label is missing, and
        the Skew if the skew is too large.
        """
        labels = node_info.node.labels
        for constraint in state.constraints:
            value = labels.get(constraint.topology_key)
            if value is None:
                return Status(
                    Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (MISSING_LABEL_REASON,), self.name, (constraint,)
                )
            skew = skew_in(state, constraint, value)
            if skew is not None and skew.skew > skew.max_skew:
                return Status(Code.UNSCHEDULABLE, (CONSTRAINTS_REASON,), self.name, (skew,))
        return SUCCESS

    def pre_score(self, pod: Pod, nodes: Sequence[NodeInfo], context: Context) -> tuple[ScoreState, Status]:
        """Count the matching pods in the feasible nodes' domains. Skip scoring if there are no soft constraints."""
        if not context.node_infos:
            return ScoreState(), Status(Code.SKIP)
        constraints, status = self.soft(pod, context)
        if not status.is_success:
            return ScoreState(), status
        require_all = self.requires_all(pod)
        return count_for_score(pod, constraints, nodes, context.node_infos, require_all), SUCCESS

    def score(self, state: ScoreState, pod: Pod, node_info: NodeInfo) -> Score:
        """Add up the constraints' points and round the sum. The result's `why` field lists their SpreadPoints."""
        labels = node_info.node.labels
        if node_info.node.name in state.ignored:
            return Score(0)
        why = []
        for constraint, weight in zip(state.constraints, state.weights, strict=True):
            key = constraint.topology_key
            if key not in labels:
                continue
            if key == HOSTNAME:
                count = count_matching_pods(node_info, constraint.selector, pod.namespace)
            else:
                count = state.counts[key].get(labels[key], 0)
            why.append(SpreadPoints(key, count, weight, constraint.max_skew))
        return Score(round_half_away(sum(points.points for points in why)), tuple(why))

    def normalize(self, state: ScoreState, scores: Mapping[str, int]) -> dict[str, int]:
        """Reverse the scale, so that the lowest raw score becomes 100.

        The nodes in `state.ignored` get 0, because they lack a topology label that is required for scoring.
        """
        counted = [score for node, score in scores.items() if node not in state.ignored]
        lowest, highest = min(counted, default=0), max(counted, default=0)

        def normalized(node: str, score: int) -> int:
            if node in state.ignored:
                return 0
            if highest == 0:
                return MAX_NODE_SCORE
            return quotient(MAX_NODE_SCORE * (highest + lowest - score), highest)

        return {node: normalized(node, score) for node, score in scores.items()}

    def hard(self, pod: Pod, context: Context) -> tuple[tuple[Constraint, ...], Status]:
        """Return the pod's hard constraints and a status (Skip if there are none, or Error if one is invalid)."""
        return self._constraints_and_status(
            pod, "DoNotSchedule", context, f"get constraints from pod: {self._source(pod, 'hard')}"
        )

    def soft(self, pod: Pod, context: Context) -> tuple[tuple[Constraint, ...], Status]:
        """Return the pod's soft constraints and a status, in the same way as `hard`."""
        return self._constraints_and_status(
            pod, "ScheduleAnyway", context, f"calculating preScoreState: {self._source(pod, 'soft')}"
        )

    def requires_all(self, pod: Pod) -> bool:
        """Return whether a node needs the topology labels of all constraints in order to be scored."""
        return bool(pod.topology_spread_constraints) or not self.system_defaulted

    def _constraints_and_status(
        self, pod: Pod, action: str, context: Context, error_prefix: str
    ) -> tuple[tuple[Constraint, ...], Status]:
        try:
            constraints = self._constraints(pod, action, context)
        except SelectorError as error:
            return (), Status(Code.ERROR, (f"{error_prefix}: {error}",), self.name)
        return constraints, SUCCESS if constraints else Status(Code.SKIP)

    def _constraints(self, pod: Pod, action: str, context: Context) -> tuple[Constraint, ...]:
        if pod.topology_spread_constraints:
            return constraints_of(pod.topology_spread_constraints, pod.labels, action)
        return default_constraints(self.defaults, pod, action, context)

    @staticmethod
    def _source(pod: Pod, strength: str) -> str:
        if pod.topology_spread_constraints:
            return f"obtaining pod's {strength} topology spread constraints"
        return f"setting default {strength} topology spread constraints"
