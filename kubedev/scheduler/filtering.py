"""Find the nodes that a pod fits on.

This module and `scoring` check one node at a time. We call them the *reference implementation*, because they define
the correct result. The `vectorized` package gives the same result faster.

A node is *feasible* if it passes all filter plugins.

Go source: `pkg/scheduler/schedule_one.go: findNodesThatFitPod`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.snapshot import NodeCheck, NodeChecker, Snapshot
from kubedev.scheduler.diagnosis import NodeToStatus
from kubedev.scheduler.framework import Framework, PreFiltered, num_feasible_nodes_to_find
from kubedev.scheduler.scoring import Scores, prioritize_nodes
from kubedev.scheduler.status import Code, Status

__all__ = ["Evaluator", "FilterResult", "SequentialEvaluator", "enough_nodes", "find_nodes_that_fit_pod"]


@dataclass(frozen=True, slots=True)
class FilterResult:
    """The result of filtering the nodes for one pod.

    - `asked` names the filter plugins that apply to this pod, in the order in which they run.
    - `feasible` lists the nodes that passed, in the order in which they were found.
    - `checks` has the result for each node that was checked.
    - `statuses` has the status of each node that was filtered out.
    - `enough` is the number of feasible nodes at which the search stops.
    - `error` is the message of a plugin's internal error, if there was one.
    """

    pre_filtered: PreFiltered
    asked: tuple[str, ...] = ()
    feasible: Sequence[NodeInfo] = ()
    checks: Mapping[str, NodeCheck] = field(default_factory=dict)
    statuses: NodeToStatus = field(default_factory=NodeToStatus)
    enough: int = 0
    error: str = ""


class Evaluator(Protocol):
    """Filters and scores the nodes for one pod. All implementations must give the same results."""

    def find(self, start: int) -> tuple[FilterResult, int]:
        """Return the filter result, and the index of the node that the next cycle should check first."""

    def prioritize(self, found: FilterResult) -> tuple[Scores, Sequence[str]]:
        """Score the feasible nodes, and also return the names of the best ones. Raises ScoreError if a plugin fails."""


@dataclass(frozen=True, slots=True)
class SequentialEvaluator:
    """The reference implementation, which evaluates one node at a time."""

    framework: Framework
    pod: Pod
    snapshot: Snapshot

    def find(self, start: int) -> tuple[FilterResult, int]:
        """Run the filter plugins on each node."""
        return find_nodes_that_fit_pod(self.framework, self.pod, self.snapshot, start)

    def prioritize(self, found: FilterResult) -> tuple[Scores, Sequence[str]]:
        """Run the score plugins on each feasible node."""
        scores = prioritize_nodes(self.framework, self.pod, found.feasible, self.snapshot.context)
        return scores, scores.best()


def find_nodes_that_fit_pod(
    framework: Framework, pod: Pod, snapshot: Snapshot, start: int
) -> tuple[FilterResult, int]:
    """Filter the nodes, beginning at the index `start`.

    Return the result, and the index of the node that the next cycle should check first.

    Go: `pkg/scheduler/schedule_one.go: findNodesThatFitPod`.
    """
    pre_filtered = framework.pre_filter(pod, snapshot.context)
    if not pre_filtered.status.is_success:
        if not pre_filtered.status.is_rejected:
            return FilterResult(pre_filtered, error=pre_filtered.status.message), start
        return FilterResult(pre_filtered, statuses=NodeToStatus(absent=pre_filtered.status)), start
    checker = NodeChecker.of(framework, pod, snapshot.nominator, pre_filtered.state)
    filter_names = tuple(name for name, _, _ in checker.calls)
    checks: dict[str, NodeCheck] = {}
    nominated = snapshot.by_name.get(pod.nominated_node_name)
    if nominated is not None:
        # Preemption made room on this node, so if the pod fits here, no other node is checked.
        checks[nominated.name] = checker.check(nominated)
        if checks[nominated.name].status.is_success:
            return FilterResult(pre_filtered, filter_names, (nominated,), checks, NodeToStatus(), 1), start
    nodes, absent = nodes_to_check(pre_filtered, snapshot)
    feasible, enough, error = find_nodes_that_pass_filters(framework, checker, nodes, start, checks)
    filtered_out = {name: check.status for name, check in checks.items() if not check.status.is_success}
    statuses = NodeToStatus(filtered_out) if absent is None else NodeToStatus(filtered_out, absent)
    found = FilterResult(pre_filtered, filter_names, feasible, checks, statuses, enough, error)
    return found, (start + len(feasible) + len(filtered_out)) % len(snapshot.node_infos)


def nodes_to_check(pre_filtered: PreFiltered, snapshot: Snapshot) -> tuple[Sequence[NodeInfo], Status | None]:
    """Return the nodes that PreFilter allows, and the status to give to all other nodes.

    If PreFilter allows every node, the status is None and the nodes keep their order. Otherwise, they are sorted by
    name.
    """
    if pre_filtered.node_names is None:
        return snapshot.node_infos, None
    names = sorted(name for name in pre_filtered.node_names if name in snapshot.by_name)
    reason = f"node(s) didn't satisfy plugin(s) [{' '.join(pre_filtered.narrowed_by)}]"
    absent = Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (reason,))
    return [snapshot.by_name[name] for name in names], absent


def find_nodes_that_pass_filters(
    framework: Framework,
    checker: NodeChecker,
    nodes: Sequence[NodeInfo],
    start: int,
    checks: dict[str, NodeCheck],
) -> tuple[tuple[NodeInfo, ...], int, str]:
    """Check nodes until enough of them fit, and add each node's result to `checks`.

    Return the feasible nodes, the number of nodes that the search aimed for, and an error message if a plugin failed.

    Go: `pkg/scheduler/schedule_one.go: findNodesThatPassFilters`.
    """
    enough = enough_nodes(framework, len(nodes))
    feasible: list[NodeInfo] = []
    first = start % len(nodes) if nodes else 0
    for node_info in (*nodes[first:], *nodes[:first]):
        check = checks[node_info.name] = checker.check(node_info)
        if check.status.is_success:
            feasible.append(node_info)
            if len(feasible) >= enough:
                break
        elif not check.status.is_rejected:
            return tuple(feasible), enough, check.status.message
    return tuple(feasible), enough, ""


def enough_nodes(framework: Framework, num_nodes: int) -> int:
    """Return the number of feasible nodes to look for. One is enough if the profile has no score plugins."""
    if not framework.at("score"):
        return 1
    return num_feasible_nodes_to_find(num_nodes, framework.percentage_of_nodes_to_score)
