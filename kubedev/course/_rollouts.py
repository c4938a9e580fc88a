"""Tell the student about a rollout that they started and that can't finish, as often happens on a full node."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from kubedev.cluster.controllers._workloads.queries import (
    REVISION,
    active_pods,
    annotated_number,
    pods_of_workload,
    replica_sets_of,
)
from kubedev.cluster.state import ClusterState
from kubedev.course._repairs import is_ready
from kubedev.lab import Goal, Scenario
from kubedev.lab.teaching.result import CheckResult


def describe_stuck_rollouts(state: ClusterState, *, except_for: str = "") -> Iterator[str]:
    """Describe each Deployment whose new pod has got less far than an old one."""
    for workload in state.store.workloads.values():
        pods = {
            annotated_number(each, REVISION): active_pods(pods_of_workload(each, state))
            for each in replica_sets_of(workload, state)
        }
        if not pods or workload.name == except_for:
            continue
        new_pods = pods.pop(max(pods))
        is_pending = not all(pod.node_name for pod in new_pods)
        old = [(number, pod) for number in pods for pod in pods[number] if pod.node_name]
        if not is_pending:
            old = [(number, pod) for number, pod in old if is_ready(pod)]
        if not old or all(map(is_ready, new_pods)):
            continue
        number, pod = old[-1]
        kubectl = "%kubectl" if pod.namespace == "default" else f"%kubectl -n {pod.namespace}"
        text = (
            f"The rollout of `{workload.name}` is stuck, because its old pod stays until the new one is ready, and the "
            f"new one is {'Pending' if is_pending else 'failing'}. Cancel it with "
            f"`{kubectl} rollout undo deployment {workload.name} --to-revision={number}`."
        )
        if is_pending:
            text += (
                " If you need your change, and the new pod is only waiting for the old one's GPUs, run "
                f"`{kubectl} delete pod {pod.name}` instead."
            )
        yield text


class DeploymentScenario(Scenario):
    """A scenario whose check names each stuck rollout, whether or not the goals are met."""

    def grade(self, cluster: Any, at_start: Sequence[bool]) -> CheckResult:
        result = super().grade(cluster, at_start)
        if result.passed:
            return replace(result, message=" ".join(self._find_stuck_rollouts(cluster)))
        return result

    def _find_hints(self, cluster: Any, unmet: Sequence[Goal]) -> list[str]:
        return [*self._find_stuck_rollouts(cluster), *super()._find_hints(cluster, unmet)]

    def _find_stuck_rollouts(self, cluster: Any) -> Iterator[str]:
        return describe_stuck_rollouts(cluster.state)
