"""Choose the *victims* (the pods to preempt) on one node. No pod is actually removed here.

The *incoming pod* is the pending pod that needs room. The scheduler simulates removing all pods that have a lower
priority. If the incoming pod then fits, the scheduler adds back (*reprieves*) as many of them as it can. It first
tries the pods whose removal would violate a disruption budget, and then the others. Within each group, the more
*important* pods come first: those with a higher priority, or with the same priority and an earlier start.

Go source: `pkg/scheduler/framework/plugins/defaultpreemption/default_preemption.go`.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from kubedev.api.matching.label_selector import SelectorError, from_label_selector
from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.core.node_info import NodeInfo, PodInfo
from kubedev.scheduler.cache.snapshot import NodeChecker, priority_of
from kubedev.scheduler.status import Code, Status

__all__ = [
    "NO_VICTIMS",
    "NodeTrial",
    "Reprieve",
    "importance_key",
    "no_victim_error",
    "pods_with_budget_violation",
    "select_victims_on_node",
    "start_time_of",
]

NO_VICTIMS = Status(
    Code.UNSCHEDULABLE_AND_UNRESOLVABLE,
    ("No preemption victims found for incoming pod",),
    "DefaultPreemption",
)


@dataclass(frozen=True, slots=True)
class Reprieve:
    """An attempt to add a removed pod back to the node.

    `status` says whether the incoming pod still passes the filters. If it doesn't, the removed pod becomes a victim.
    """

    pod: Pod
    violates_budget: bool
    status: Status

    @property
    def spared(self) -> bool:
        """Whether the pod can stay on the node."""
        return self.status.is_success


@dataclass(frozen=True, slots=True)
class NodeTrial:
    """The result of simulating preemption on one node.

    - `status` is a success if preemption helps. Otherwise, it explains why not.
    - `potential` has every pod on the node with a lower priority than the incoming pod, most important first.
    - `reprieves` has the attempts to add those pods back.
    - `victims` has the pods to remove, most important first.
    - `num_pdb_violations` is the number of victims whose removal violates a PodDisruptionBudget.
    """

    node_name: str
    status: Status
    potential: tuple[Pod, ...] = ()
    reprieves: Sequence[Reprieve] = ()
    victims: tuple[Pod, ...] = ()
    num_pdb_violations: int = 0


def start_time_of(pod: Pod) -> float:
    """Return the pod's start time. A pod that hasn't started counts as the newest. Go: `GetPodStartTime`."""
    return math.inf if pod.start_time is None else pod.start_time


def importance_key(pod: Pod) -> tuple[int, float]:
    """Return a sort key that puts higher priority first, and then earlier start time. Go: `MoreImportantPod`."""
    return -priority_of(pod), start_time_of(pod)


def select_victims_on_node(
    checker: NodeChecker, node_info: NodeInfo, budgets: Sequence[PodDisruptionBudget]
) -> NodeTrial:
    """Choose the pods to remove so that the incoming pod fits, sparing the most important ones first.

    `checker` holds the incoming pod, and runs the filter plugins to see whether it fits. Go: `SelectVictimsOnNode`.
    """
    name, preemptor_priority = node_info.name, priority_of(checker.pod)
    lower_priority = [info for info in node_info.pods if priority_of(info.pod) < preemptor_priority]
    if not lower_priority:
        return NodeTrial(name, NO_VICTIMS)
    simulated = SimulatedNode(checker, node_info)
    for info in lower_priority:
        simulated.remove(info)
    lower_priority.sort(key=lambda info: importance_key(info.pod))
    potential = tuple(info.pod for info in lower_priority)
    status = simulated.status()
    if not status.is_success:
        return NodeTrial(name, status, potential)
    violating = pods_with_budget_violation(potential, budgets)
    reprieves = []
    for info in sorted(lower_priority, key=lambda info: info.pod.uid not in violating):
        simulated.add(info)
        reprieves.append(Reprieve(info.pod, info.pod.uid in violating, simulated.status()))
        if not reprieves[-1].spared:
            simulated.remove(info)
    victims = sorted((reprieve.pod for reprieve in reprieves if not reprieve.spared), key=importance_key)
    num_violations = sum(1 for reprieve in reprieves if reprieve.violates_budget and not reprieve.spared)
    if not victims:
        status = no_victim_error(name)
    return NodeTrial(name, status, potential, tuple(reprieves), tuple(victims), num_violations)


def no_victim_error(node_name: str) -> Status:
    """Return the error to report if the incoming pod fits even after every removed pod was added back."""
    return Status(Code.ERROR, (f'expected at least one victim pod on node "{node_name}"',))


class SimulatedNode:
    """A scratch copy of a node and the filter plugins' state, for simulating the removal of pods."""

    def __init__(self, checker: NodeChecker, node_info: NodeInfo) -> None:
        self.checker, self.node_info = checker, node_info

    def remove(self, info: PodInfo) -> None:
        """Simulate removing a pod."""
        self.node_info = self.node_info.remove_pod(info.pod)
        state = self.checker.framework.remove_pod(self.checker.state, info.pod, self.node_info)
        self.checker = self.checker.with_state(state)

    def add(self, info: PodInfo) -> None:
        """Simulate adding a pod back."""
        self.node_info = self.node_info.add_pod(info)
        state = self.checker.framework.add_pod(self.checker.state, info.pod, self.node_info)
        self.checker = self.checker.with_state(state)

    def status(self) -> Status:
        """Run the filters to check whether the incoming pod fits now."""
        return self.checker.check(self.node_info).status


def pods_with_budget_violation(pods: Iterable[Pod], budgets: Sequence[PodDisruptionBudget]) -> frozenset[str]:
    """Return the UIDs of the pods that would violate a disruption budget if they were removed in this order.

    The number of allowed disruptions comes from the budget's status, which may be stale. A pod that the status already
    lists as disrupted isn't counted again. A budget with a missing, empty or invalid selector matches no pods.

    Go: `filterPodsWithPDBViolation`.
    """
    allowed = [budget.disruptions_allowed for budget in budgets]
    violating = set()
    for pod in pods:
        for i, budget in enumerate(budgets):
            if covers(budget, pod):
                allowed[i] -= 1
                if allowed[i] < 0:
                    violating.add(pod.uid)
    return frozenset(violating)


def covers(budget: PodDisruptionBudget, pod: Pod) -> bool:
    """Return whether removing the pod counts against this budget."""
    if not pod.labels or budget.namespace != pod.namespace or pod.name in budget.disrupted_pods:
        return False
    try:
        selector = from_label_selector(budget.selector)
    except SelectorError:
        return False
    return not selector.is_empty and selector.matches(pod.labels)
