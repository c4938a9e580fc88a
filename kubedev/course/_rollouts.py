"""Tell the student about a rollout that they started and that can't finish, as often happens on a full node."""

from collections.abc import Collection, Iterator, Sequence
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


def describe_stuck_rollouts(
    state: ClusterState, *, except_for: str = "", protected: Collection[str] = ()
) -> Iterator[str]:
    """Describe each Deployment whose new pod is Pending or failing while an old pod is still in place.

    The old pods of the `protected` Deployments have to keep running.
    """
    for workload in state.store.workloads.values():
        replica_sets = sorted(
            replica_sets_of(workload, state), key=lambda each: annotated_number(each, REVISION)
        )
        if not replica_sets or workload.name == except_for:
            continue
        new_pods = active_pods(pods_of_workload(replica_sets.pop(), state))
        is_pending = not all(pod.node_name for pod in new_pods)
        ahead = [
            each
            for each in replica_sets
            for pod in active_pods(pods_of_workload(each, state))
            if is_ready(pod) or (is_pending and pod.node_name)
        ]
        if not ahead or all(map(is_ready, new_pods)):
            continue
        old = ahead[-1]
        kubectl = "%kubectl" if old.namespace == "default" else f"%kubectl -n {old.namespace}"
        undo = f"`{kubectl} rollout undo deployment {workload.name} --to-revision={annotated_number(old, REVISION)}`"
        problem = (
            f"The rollout of `{workload.name}` is stuck, because its old pod stays until the new one is ready, and the "
            f"new one is {'Pending' if is_pending else 'failing'}."
        )
        if workload.name in protected:
            yield f"{problem} To keep the old pod running, undo your change with {undo}."
        else:
            # Deleting the old pod isn't enough, because its ReplicaSet makes another, which can get the GPUs first.
            yield (
                f"{problem} If your change is right and only the old pod is in the way, run "
                f"`{kubectl} scale replicaset {old.name} --replicas=0`. If the change was a mistake, run {undo}."
            )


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
