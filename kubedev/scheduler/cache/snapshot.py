"""The snapshot of the cluster that one scheduling cycle uses, and the code that runs the filters on a node.

A pending pod is *nominated* to a node when preemption has made room for it there.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.framework import CycleState, FilterCalls, Framework, run_filters
from kubedev.scheduler.preemption.nominator import Nominator
from kubedev.scheduler.status import Status

__all__ = ["NodeCheck", "NodeChecker", "Snapshot", "priority_of"]


def priority_of(pod: Pod) -> int:
    """Return the pod's priority, which defaults to 0. Go: `corev1helpers.PodPriority`."""
    return pod.priority or 0


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The cluster at the start of a cycle, including nominated pods and PodDisruptionBudgets.

    `context` has the nodes in the order in which they are checked.

    Go: `pkg/scheduler/backend/cache/snapshot.go: Snapshot`.
    """

    context: Context = field(default_factory=Context)
    by_name: Mapping[str, NodeInfo] = field(default_factory=dict)
    nominator: Nominator = field(default_factory=Nominator)
    budgets: tuple[PodDisruptionBudget, ...] = ()

    @classmethod
    def of(
        cls,
        context: Context,
        nominated: Iterable[Pod] = (),
        budgets: Iterable[PodDisruptionBudget] = (),
    ) -> "Snapshot":
        """Build a snapshot. `nominated` has the pending pods whose `status.nominatedNodeName` is set."""
        nominator = Nominator()
        for pod in nominated:
            nominator = nominator.add(pod)
        return cls(context, {info.name: info for info in context.node_infos}, nominator, tuple(budgets))

    @property
    def node_infos(self) -> Sequence[NodeInfo]:
        """All nodes with their pods."""
        return self.context.node_infos


class NodeCheck(NamedTuple):
    """The result of running the filters on one node.

    The filters may run twice if other pods are nominated to the node. The first pass treats those pods as running
    there. If it succeeds, a second pass runs without them.

    `nominated` lists those pods as `namespace/name`, and `passes` is the number of passes that ran.
    """

    status: Status
    nominated: tuple[str, ...] = ()
    passes: int = 1


@dataclass(frozen=True, slots=True)
class NodeChecker:
    """Runs the scheduler's filter plugins for one pod, one node at a time.

    Other pods of equal or higher priority may be nominated to a node, and they may or may not end up running there.
    The pod has to fit in both cases. If they do run there, they use up resources. If they don't, they can't satisfy
    the pod's affinity.

    `framework` has the plugins of the pod's scheduler profile. `state` is the cycle state, which is the data that those
    plugins computed for the pod in their PreFilter step.

    Go: `pkg/scheduler/framework/runtime/framework.go: RunFilterPluginsWithNominatedPods`.
    """

    framework: Framework
    pod: Pod
    nominator: Nominator
    state: CycleState
    calls: FilterCalls

    @classmethod
    def of(cls, framework: Framework, pod: Pod, nominator: Nominator, state: CycleState) -> "NodeChecker":
        """Build a checker from the state that PreFilter computed."""
        return cls(framework, pod, nominator, state, framework.filters(state))

    def with_state(self, state: CycleState) -> "NodeChecker":
        """Return a checker that uses a different cycle state.

        Preemption uses this to check whether the pod would fit if certain other pods were evicted.
        """
        return (
            self if state is self.state else replace(self, state=state, calls=self.framework.filters(state))
        )

    def check(self, node_info: NodeInfo) -> NodeCheck:
        """Run the filters on a node. If pods of equal or higher priority are nominated to it, use two passes."""
        if self.nominator.nominations:
            nominated_pods = [
                pod
                for pod in self.nominator.pods_for_node(node_info.name)
                if priority_of(pod) >= priority_of(self.pod) and pod.uid != self.pod.uid
            ]
            if nominated_pods:
                return self._check_with(nominated_pods, node_info)
        return NodeCheck(run_filters(self.calls, self.pod, node_info))

    def _check_with(self, nominated_pods: list[Pod], node_info: NodeInfo) -> NodeCheck:
        with_nominated, state = node_info, self.state
        for nominated_pod in nominated_pods:
            with_nominated = with_nominated.add_pod(nominated_pod)
            state = self.framework.add_pod(state, nominated_pod, with_nominated)
        names = tuple(f"{nominated_pod.namespace}/{nominated_pod.name}" for nominated_pod in nominated_pods)
        status = run_filters(self.framework.filters(state), self.pod, with_nominated)
        if not status.is_success:
            return NodeCheck(status, names, 1)
        return NodeCheck(run_filters(self.calls, self.pod, node_info), names, 2)
