"""Preemption removes lower-priority pods to make room for a pod that doesn't fit on any node.

The pods to remove are called *victims*. A *trial* simulates preemption on one node, and a node where the trial
succeeds is a *candidate*. The best candidate becomes the pod's *nominated* node. The scheduler saves room there for
the pod while the victims exit.

Go source: `pkg/scheduler/framework/preemption/preemption.go` and
`framework/plugins/defaultpreemption/default_preemption.go`.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache

from kubedev.api.immutable import IdentityKey
from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.snapshot import NodeChecker, Snapshot, priority_of
from kubedev.scheduler.diagnosis import NodeToStatus, fit_error
from kubedev.scheduler.preemption.post_filter import FailedCycle, PostFilterResult
from kubedev.scheduler.preemption.victims import NO_VICTIMS, NodeTrial, start_time_of
from kubedev.scheduler.preemption.victims_fast import EmptiedNode, filter_inputs, try_node
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = [
    "CRITERIA",
    "Criterion",
    "DefaultPreemption",
    "Preemption",
    "Round",
    "select_candidate",
    "why_not_eligible",
]

NOT_HELPFUL = Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, ("Preemption is not helpful for scheduling",))


@dataclass(frozen=True, slots=True)
class Criterion:
    """A rule for comparing candidates. The smallest value wins."""

    name: str
    value: Callable[[NodeTrial], float]


def latest_start(trial: NodeTrial) -> float:
    """Return a value that is smallest for the candidate whose victims started most recently.

    Only the highest-priority victims count. The value is the earliest of their start times, negated.
    """
    highest = max(map(priority_of, trial.victims))
    return -min(start_time_of(pod) for pod in trial.victims if priority_of(pod) == highest)


CRITERIA = (
    Criterion("fewest broken disruption budgets", lambda trial: trial.num_pdb_violations),
    Criterion("lowest highest priority", lambda trial: max(map(priority_of, trial.victims))),
    # Adding 2^31 makes every priority non-negative. Otherwise, an extra victim could lower the sum.
    Criterion("smallest sum of priorities", lambda trial: sum(priority_of(p) + 2**31 for p in trial.victims)),
    Criterion("fewest victims", lambda trial: len(trial.victims)),
    Criterion("latest start of the most important victims", latest_start),
)
"""The criteria in order. Each one breaks the ties left by the previous one. Go: `pickOneNodeForPreemption`.

The second criterion prefers the node whose most important victim has the lowest priority. The last one prefers the
node whose most important victims started most recently. The names appear in `kubedev why --json`, so keep them.
"""


@dataclass(frozen=True, slots=True)
class Round:
    """The result of applying one criterion. `values` is keyed by node name, and `left` lists the remaining nodes."""

    criterion: str
    values: Mapping[str, float]
    left: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Preemption:
    """A record of one preemption attempt.

    - `not_eligible` is empty if the pod is allowed to preempt. Otherwise, it gives the reason.
    - `trials` holds the nodes that were tried, in order. Nodes where removing pods can't help are skipped.
    - `rounds` holds the comparisons between candidates.
    - `tied` holds the candidates left after the last round. Kubernetes picks any of them, and we pick the first
      by name.
    - `clear_nominations` holds the lower-priority pods that were nominated to the chosen node, and now have to
      find another one.
    """

    not_eligible: str = ""
    trials: tuple[NodeTrial, ...] = ()
    rounds: tuple[Round, ...] = ()
    tied: tuple[str, ...] = ()
    node_name: str = ""
    victims: tuple[Pod, ...] = ()
    clear_nominations: tuple[Pod, ...] = ()

    @property
    def candidates(self) -> tuple[NodeTrial, ...]:
        """The trials in which preemption made room for the pod."""
        return tuple(trial for trial in self.trials if trial.status.is_success)


@dataclass(frozen=True, slots=True)
class DefaultPreemption:
    """The PostFilter plugin that performs preemption.

    In a large cluster, it stops trying nodes once it has found enough candidates. The two `min_candidate_nodes_...`
    settings say how many are enough. `offset` is the index of the first node to try. Kubernetes picks it at random.
    """

    min_candidate_nodes_percentage: int = 10
    min_candidate_nodes_absolute: int = 100
    offset: int = 0
    name: str = "DefaultPreemption"

    def post_filter(self, cycle: FailedCycle) -> PostFilterResult:
        """Choose a node and victims for a pod that doesn't fit on any node. Go: `Evaluator.Preempt`."""
        pod, snapshot = cycle.pod, cycle.snapshot
        reason = why_not_eligible(cycle)
        if reason:
            status = Status(Code.UNSCHEDULABLE, (f"preemption: {reason}",), self.name)
            return PostFilterResult(status, None, Preemption(not_eligible=reason))
        trials = self.dry_run(cycle)
        candidates = tuple(trial for trial in trials if trial.status.is_success)
        if not candidates:
            return self.hopeless(cycle, trials)
        rounds, tied = select_candidate(candidates)
        best = next(trial for trial in candidates if trial.node_name == tied[0])
        nominated_pods = snapshot.nominator.pods_for_node(best.node_name)
        lower_priority = tuple(other for other in nominated_pods if priority_of(other) < priority_of(pod))
        preemption = Preemption("", trials, rounds, tied, best.node_name, best.victims, lower_priority)
        return PostFilterResult(SUCCESS, best.node_name, preemption)

    def dry_run(self, cycle: FailedCycle) -> tuple[NodeTrial, ...]:
        """Simulate preemption on the nodes where it might help, until there are enough candidates.

        If every candidate so far violates a disruption budget, the search continues until it finds one that doesn't.

        Go: `Evaluator.DryRunPreemption`. Go puts the candidates without violations first, whereas this method
        returns the trials in the order in which they ran.
        """
        potential_nodes = cycle.statuses.nodes_for_status_code(cycle.snapshot.node_infos, Code.UNSCHEDULABLE)
        if not potential_nodes:
            return ()
        enough = self.num_candidates(len(potential_nodes))
        start = self.offset % len(potential_nodes)
        checker = NodeChecker.of(cycle.framework, cycle.pod, cycle.snapshot.nominator, cycle.state)
        shared = _shared_work(IdentityKey(cycle.snapshot), priority_of(cycle.pod))
        inputs = (filter_inputs(checker), start, enough, potential_nodes)
        for earlier_inputs, earlier_trials in shared.dry_runs:
            if inputs[0] is not None and inputs == earlier_inputs:
                return earlier_trials
        trials: list[NodeTrial] = []
        num_found = num_without_violations = 0
        for node_info in (*potential_nodes[start:], *potential_nodes[:start]):
            if known := shared.without_victims.get(node_info.node.name):
                trials.append(known)
                continue
            trial = try_node(checker, node_info, cycle.snapshot.budgets, shared.emptied)
            trials.append(trial)
            if trial.status is NO_VICTIMS:
                shared.without_victims[trial.node_name] = trial
            elif trial.status.is_success:
                num_found += 1
                num_without_violations += trial.num_pdb_violations == 0
                if num_without_violations and num_found >= enough:
                    break
        shared.dry_runs.append((inputs, tuple(trials)))
        return tuple(trials)

    def num_candidates(self, num_nodes: int) -> int:
        """Return the number of candidates to find before stopping. Go: `calculateNumCandidates`."""
        share = num_nodes * self.min_candidate_nodes_percentage // 100
        return min(max(share, self.min_candidate_nodes_absolute), num_nodes)

    def hopeless(self, cycle: FailedCycle, trials: tuple[NodeTrial, ...]) -> PostFilterResult:
        """Return the result that explains why preemption doesn't help on any node.

        The result clears the pod's nomination, unless a trial had an error.
        """
        errors = [trial.status.message for trial in trials if trial.status.code is Code.ERROR]
        if errors:
            text = errors[0] if len(errors) == 1 else f"[{', '.join(errors)}]"
            status = Status(Code.ERROR, (f"preemption: {text}",), self.name)
            return PostFilterResult(status, None, Preemption(trials=trials))
        statuses = NodeToStatus({trial.node_name: trial.status for trial in trials}, NOT_HELPFUL)
        message = fit_error(len(cycle.snapshot.node_infos), statuses)
        status = Status(Code.UNSCHEDULABLE, (f"preemption: {message}",), self.name)
        return PostFilterResult(status, "", Preemption(trials=trials))


class _SharedWork:
    """What pods of one priority can share, because `kubedev why` tries hundreds of pods on one snapshot."""

    def __init__(self) -> None:
        self.without_victims: dict[str, NodeTrial] = {}
        self.emptied: dict[str, EmptiedNode] = {}
        self.dry_runs: deque[tuple[object, tuple[NodeTrial, ...]]] = deque(maxlen=32)  # inputs and results


@lru_cache(maxsize=4)
def _shared_work(snapshot: IdentityKey[Snapshot], priority: int) -> _SharedWork:
    return _SharedWork()


def why_not_eligible(cycle: FailedCycle) -> str:
    """Return the reason why the pod can't preempt others right now, or "" if it can.

    If a victim of an earlier preemption is still terminating on the pod's nominated node, the pod has to wait for
    that victim to exit. The exception is when preemption can no longer help on that node. The pod may then preempt
    elsewhere right away.

    Go: `PodEligibleToPreemptOthers`.
    """
    pod = cycle.pod
    if pod.preemption_policy == "Never":
        return "not eligible due to preemptionPolicy=Never."
    nominated = cycle.snapshot.by_name.get(pod.nominated_node_name)
    if nominated is None:
        return ""
    if cycle.statuses.get(pod.nominated_node_name).code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE:
        return ""
    if is_victim_leaving(nominated, priority_of(pod)):
        return "not eligible due to a terminating pod on the nominated node."
    return ""


def is_victim_leaving(node_info: NodeInfo, priority: int) -> bool:
    """Return whether a lower-priority pod on the node is terminating because it was preempted."""
    return any(
        priority_of(info.pod) < priority and is_terminating_by_preemption(info.pod) for info in node_info.pods
    )


def is_terminating_by_preemption(pod: Pod) -> bool:
    """Return whether the pod is being deleted and its DisruptionTarget condition says it was preempted."""
    if pod.deletion_timestamp is None:
        return False
    target = next((condition for condition in pod.conditions if condition.type == "DisruptionTarget"), None)
    return target is not None and target.status == "True" and target.reason == "PreemptionByScheduler"


def select_candidate(candidates: Sequence[NodeTrial]) -> tuple[tuple[Round, ...], tuple[str, ...]]:
    """Apply the criteria in order. Return the rounds and the sorted names of the candidates that remain.

    Go: `pickOneNodeForPreemption`.
    """
    remaining = {trial.node_name: trial for trial in candidates}
    rounds: list[Round] = []
    for criterion in CRITERIA:
        if len(remaining) == 1:
            break
        values = {name: criterion.value(trial) for name, trial in remaining.items()}
        best = min(values.values())
        remaining = {name: trial for name, trial in remaining.items() if values[name] == best}
        rounds.append(Round(criterion.name, values, tuple(remaining)))
    return tuple(rounds), tuple(sorted(remaining))
