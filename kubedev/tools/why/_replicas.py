"""A shortcut for scheduling many replicas, which are pods that differ only in their names.

It gives the same results as running a whole scheduling cycle for each pod.
"""

from bisect import bisect_left
from typing import Any

from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.snapshot import NodeChecker
from kubedev.scheduler.filtering import enough_nodes
from kubedev.scheduler.plugins.image_locality import ImageLocality
from kubedev.scheduler.plugins.node_affinity import NodeAffinity
from kubedev.scheduler.plugins.node_ports import NodePorts
from kubedev.scheduler.plugins.node_resources_balanced_allocation import NodeResourcesBalancedAllocation
from kubedev.scheduler.plugins.node_resources_fit import NodeResourcesFit
from kubedev.scheduler.plugins.taint_toleration import TaintToleration
from kubedev.scheduler.preemption.victims_fast import NODE_ONLY_FILTERS
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE
from kubedev.scheduler.scoring import ScoreError, pre_score
from kubedev.tools.dump.scheduler_view import SchedulerView

LOCAL_FILTERS = (*NODE_ONLY_FILTERS, NodePorts, NodeResourcesFit)
"""The filters whose result for a node doesn't depend on any other node."""
LOCAL_SCORES = (NodeResourcesFit, NodeResourcesBalancedAllocation, ImageLocality)
"""The score plugins whose result for a node doesn't depend on the pods of any other node."""
RELATIVE_SCORES = (TaintToleration, NodeAffinity)
"""The score plugins that ignore a node's pods, but scale its score by the best score among the feasible nodes."""


def is_interchangeable(pod: Pod) -> bool:
    """Return whether the scheduler ignores the pod's identity. A nomination or a claim can belong to one pod."""
    return not (
        pod.nominated_node_name or pod.resource_claims or any(volume.claim_template for volume in pod.volumes)
    )


class Ranking:
    """The feasible nodes and their scores for one pod's replicas. Placing a replica only changes its own node.

    A *row* is a node's index in the scheduler's order. `rows` lists the feasible ones, and `ranks` has a number for
    each of them, which is higher for a better score or, in a tie, for an earlier name. If the pod has rules that
    connect several nodes, such as pod affinity, both lists are empty and the caller has to run whole cycles.
    """

    def __init__(self, view: SchedulerView, pod: Pod) -> None:
        self.pod, self.nodes = pod, view.nodes
        self.rows: list[int] = []
        self.ranks: list[int] = []
        framework, snapshot = view.framework(pod), view.snapshot
        has_pod_affinity = pod.affinity and (pod.affinity.pod_affinity or pod.affinity.pod_anti_affinity)
        if has_pod_affinity or not is_interchangeable(pod) or any(one.claim_name for one in pod.volumes):
            return
        if any(not type(plugin).__module__.startswith("kubedev.scheduler.") for plugin in framework.plugins):
            return  # a custom plugin can depend on anything
        pre_filtered = framework.pre_filter(pod, snapshot.context)
        filters = [one for one in framework.at("filter") if one.name not in pre_filtered.state.skip]
        if not pre_filtered.status.is_success or pre_filtered.node_names is not None:
            return
        if any(type(plugin) not in LOCAL_FILTERS for plugin in filters):
            return
        self.checker = NodeChecker.of(framework, pod, snapshot.nominator, pre_filtered.state)
        statuses = [self.checker.check(info).status for info in self.nodes]
        rows = [row for row, status in enumerate(statuses) if status.is_success]
        if not rows or not all(status.is_success or status.is_rejected for status in statuses):
            return
        self.enough = enough_nodes(framework, len(self.nodes))
        self.scorers: list[tuple[Any, Any, int]] = []
        self.by_tie = sorted(rows, key=lambda row: self.nodes[row].name, reverse=True)
        ties = {row: tie for tie, row in enumerate(self.by_tie)}
        try:
            if self._find_scorers(view, [self.nodes[row] for row in rows]):
                self.rows, self.ranks = rows, [self._rank(self.nodes[row], ties[row]) for row in rows]
        except ScoreError:
            return

    def _find_scorers(self, view: SchedulerView, feasible: list[NodeInfo]) -> bool:
        """Collect the plugins that tell the nodes apart, and return whether each can score a node on its own."""
        pod, framework = self.pod, view.framework(self.pod)
        states, skipped = pre_score(framework, pod, feasible, view.snapshot.context)
        for plugin in framework.at("score"):
            state = states.get(plugin.name)
            if plugin.name in skipped:
                continue
            if type(plugin) in LOCAL_SCORES:
                self.scorers.append((plugin, state, framework.weights.get(plugin.name, 1)))
                continue
            if type(plugin) not in RELATIVE_SCORES:
                return False
            if len({plugin.score(state, pod, info).value for info in feasible}) > 1:
                return False
        return True

    def _rank(self, info: NodeInfo, tie: int) -> int:
        total = 0
        for plugin, state, weight in self.scorers:
            score = plugin.score(state, self.pod, info).value
            if not 0 <= score <= MAX_NODE_SCORE:
                raise ScoreError
            total += weight * score
        return total * len(self.by_tie) + tie

    def choose(self, start: int) -> tuple[str, int]:
        """Return the next replica's node, and the row at which the next search starts. `rows` must not be empty."""
        if len(self.rows) < self.enough:
            best = max(self.ranks)
        else:
            first = bisect_left(self.rows, start)
            end = first + self.enough
            best = max(self.ranks[first:end] + self.ranks[: max(0, end - len(self.rows))])
            start = (self.rows[(end - 1) % len(self.rows)] + 1) % len(self.nodes)
        self.chosen = bisect_left(self.rows, self.by_tie[best % len(self.by_tie)])
        return self.nodes[self.rows[self.chosen]].name, start

    def update(self, info: NodeInfo) -> None:
        """Check the chosen node again. `info` is that node with the replica on it."""
        if not self.checker.check(info).status.is_success:
            del self.rows[self.chosen], self.ranks[self.chosen]
            return
        try:
            self.ranks[self.chosen] = self._rank(info, self.ranks[self.chosen] % len(self.by_tie))
        except ScoreError:
            self.rows, self.ranks = [], []
