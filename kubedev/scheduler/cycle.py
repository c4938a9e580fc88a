"""One scheduling cycle, which either picks a node for a pending pod or explains why no node fits.

The cycle filters the nodes, and then scores the *feasible* ones, which are those that passed. If no node is feasible,
preemption may make room on a node and *nominate* the pod to it. The nomination holds that room for the pod's next
attempt.

`schedule_one` only makes the decision. The `scheduler` module applies that decision to the queue and the cache.

Go source: `pkg/scheduler/schedule_one.go: schedulingCycle, schedulePod, findNodesThatFitPod`.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import lru_cache

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.diagnosis import NO_NODES_AVAILABLE, fit_error
from kubedev.scheduler.filtering import Evaluator, FilterResult, SequentialEvaluator
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.preemption.post_filter import FailedCycle, PostFilterResult, run_post_filters
from kubedev.scheduler.scoring import ScoreError, Scores
from kubedev.scheduler.status import Code, Status

__all__ = ["Decision", "Outcome", "PluginAnswer", "first_by_name", "schedule_one"]


class Outcome(Enum):
    """How a cycle ended. If the pod wasn't scheduled, the value becomes the `reason` of its PodScheduled condition."""

    SCHEDULED = "Scheduled"
    UNSCHEDULABLE = "Unschedulable"
    ERROR = "SchedulerError"


@dataclass(frozen=True, slots=True)
class PluginAnswer:
    """One filter plugin's result for one node. `status` is None if an earlier plugin filtered the node out."""

    plugin: str
    status: Status | None


@dataclass(frozen=True, slots=True)
class Decision:
    """The result of a scheduling cycle, with the details that led to it.

    - `message` is the explanation shown to the user. It is empty if the pod was scheduled.
    - `found` is the result of filtering the nodes, or None if filtering didn't run.
    - `nominated_node_name` is the pod's new nomination. None keeps the current one, and "" clears it.
    - `unschedulable_plugins` names the plugins that rejected the pod. When the cluster changes, the scheduling queue
      asks these plugins whether the pod is worth another attempt.
    - `pending_plugins` names the plugins that returned the Pending code, which means that the pod is waiting for
      something outside the scheduler (see `status.Code`).
    - `next_start` is the index of the node that the next cycle checks first.
    - `framework` is the scheduler profile that ran the cycle.
    """

    pod: Pod
    outcome: Outcome
    node_name: str = ""
    message: str = ""
    num_all_nodes: int = 0
    found: FilterResult | None = None
    scores: Scores | None = None
    post_filter: PostFilterResult | None = None
    nominated_node_name: str | None = None
    unschedulable_plugins: tuple[str, ...] = ()
    pending_plugins: tuple[str, ...] = ()
    next_start: int = 0
    framework: Framework | None = field(default=None, compare=False, repr=False)

    def status(self, node_name: str) -> Status | None:
        """Return a node's status from Filter or PreFilter, or None if the cycle never reached the node."""
        if self.found is None:
            return None
        if node_name in self.found.checks:
            return self.found.checks[node_name].status
        absent, allowed = self.found.statuses.absent, self.found.pre_filtered.node_names or ()
        return absent if absent.reasons and node_name not in allowed else None

    def answers(self, node_name: str) -> tuple[PluginAnswer, ...]:
        """Return each filter plugin's result for a node, in order, or () if the node wasn't checked."""
        check = self.found.checks.get(node_name) if self.found else None
        if self.found is None or check is None:
            return ()
        answers, filtered_out = [], False
        for plugin in self.found.asked:
            is_rejector = check.status.plugin == plugin
            passed = Status(Code.SUCCESS, plugin=plugin)
            answers.append(
                PluginAnswer(plugin, None if filtered_out else check.status if is_rejector else passed)
            )
            filtered_out = filtered_out or is_rejector
        return tuple(answers)


TieBreaker = Callable[[Sequence[str]], str]
"""A function that breaks a tie between the best nodes, given their sorted names. Kubernetes picks one at random."""


def first_by_name(names: Sequence[str]) -> str:
    """Pick the first name, so that the result is predictable."""
    return names[0]


def schedule_one(
    framework: Framework, pod: Pod, snapshot: Snapshot, start: int = 0, choose: TieBreaker = first_by_name
) -> Decision:
    """Pick a node for a pod. If none fits, explain why and check whether preemption would help.

    `start` is the index of the first node to check. In a large cluster, a cycle checks only some of the nodes,
    so moving the starting point gives every node a turn.
    """
    total = len(snapshot.node_infos)
    if total == 0:
        return Decision(pod, Outcome.UNSCHEDULABLE, message=NO_NODES_AVAILABLE, nominated_node_name="")
    evaluator = choose_evaluator(framework, pod, snapshot)
    found, next_start = evaluator.find(start)
    decision = Decision(
        pod, Outcome.SCHEDULED, num_all_nodes=total, found=found, next_start=next_start, framework=framework
    )
    if found.error:
        return mark_failed(decision, found.error)
    if not found.feasible:
        return handle_no_fit(decision, framework, found, snapshot)
    if len(found.feasible) == 1:
        return replace(decision, node_name=found.feasible[0].name)
    try:
        scores, best = evaluator.prioritize(found)
    except ScoreError as error:
        return mark_failed(decision, str(error))
    return replace(decision, scores=scores, node_name=choose(best))


# Choosing an evaluator


MIN_NODES_TO_VECTORIZE = 16
"""The number of nodes at which the vectorized evaluator becomes faster than the sequential one."""


def choose_evaluator(framework: Framework, pod: Pod, snapshot: Snapshot) -> Evaluator:
    """Return the object that filters and scores the nodes for this pod.

    If there are many nodes and NumPy is installed, this is the vectorized evaluator, which handles all nodes at
    once. Otherwise, it is the sequential one, which handles one node at a time.
    """
    if (
        len(snapshot.node_infos) >= MIN_NODES_TO_VECTORIZE
        and (vectorized := load_vectorized_evaluator()) is not None
    ):
        return vectorized(framework, pod, snapshot)
    return SequentialEvaluator(framework, pod, snapshot)


@lru_cache(maxsize=1)
def load_vectorized_evaluator() -> Callable[[Framework, Pod, Snapshot], Evaluator] | None:
    """Import the vectorized evaluator on first use. Return None if NumPy isn't installed."""
    try:
        from kubedev.scheduler.vectorized.evaluator import VectorizedEvaluator
    except ImportError:
        return None
    return VectorizedEvaluator


def mark_failed(decision: Decision, message: str) -> Decision:
    """Mark the decision as an error, so that the pod is retried after its backoff."""
    return replace(decision, outcome=Outcome.ERROR, message=message, nominated_node_name="")


def handle_no_fit(
    decision: Decision, framework: Framework, found: FilterResult, snapshot: Snapshot
) -> Decision:
    """Run the PostFilter plugins (preemption) for a pod that fits no node, and mark it as unschedulable."""
    pre_filtered, pod = found.pre_filtered, decision.pod
    cycle = FailedCycle(framework, pod, snapshot, pre_filtered.state, found.statuses)
    result = run_post_filters(cycle)
    message = fit_error(
        decision.num_all_nodes, found.statuses, pre_filtered.status.message, result.message if result else ""
    )
    failures = [*found.statuses.refusals(), pre_filtered.status]
    rejected = {status.plugin for status in failures if status.is_rejected and status.plugin}
    pending = {status.plugin for status in failures if status.code is Code.PENDING and status.plugin}
    return replace(
        decision,
        outcome=Outcome.UNSCHEDULABLE,
        message=message,
        post_filter=result,
        nominated_node_name=result.nominated_node_name if result else None,
        unschedulable_plugins=tuple(sorted(rejected.union(pre_filtered.narrowed_by))),
        pending_plugins=tuple(sorted(pending)),
    )
