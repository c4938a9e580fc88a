"""Search for the least disruptive changes that make a pod fit.

Each proposed change has a cost, which says how disruptive it is. For example, adding a toleration is cheap (10), and
adding a node is expensive (70).

The search applies each proposed change to a copy of the cluster and runs the scheduler again. A sequence of changes
is an attempt, and an attempt that gets the pod scheduled becomes a remedy. If no cheap change works alone, the search
extends the failed attempts with a second change, and then a third.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TypeVar

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.cache.snapshot import priority_of
from kubedev.scheduler.cycle import Decision, Outcome
from kubedev.scheduler.preemption.preemption import Preemption
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._preemption import preemption_of
from kubedev.tools.why.rejection_groups import Group, group_rejected_nodes
from kubedev.tools.why.remedies.candidates import propose_changes
from kubedev.tools.why.remedies.change import ADD_NODE_KIND, ProposedChange, edit_pod, remove_pods
from kubedev.tools.why.remedies.evict_or_add_node import propose_adding_node, propose_removing_pods
from kubedev.tools.why.remedies.rolling_update import propose_stopping_old_pod_first
from kubedev.tools.why.remedies.safety import must_keep_running
from kubedev.tools.why.requeue_events import ObjectEvent, would_requeue

__all__ = ["Remedy", "find_remedies", "preemption_of"]

MAX_REMEDIES = 6
MAX_CHANGES = 3
LAST_RESORT_COST = 50
"""A change that costs at least this much is a last resort, so the search never adds another change after it."""
PREEMPTION_COST = 20
"""The extra cost of a remedy that works only by preempting other pods."""
MAX_EXTENDED_ATTEMPTS = 6
"""The number of failed attempts that each round of the search extends with another change."""
MAX_CANDIDATES = 24
"""The number of changes from `propose_changes` that are tested for each attempt, cheapest first."""
_NODE_FACTS = ("uncordon", "taint gone", "node ready")
"""The kinds of changes that only state a fact about a cordon or a taint. They don't count toward these limits."""

_Item = TypeVar("_Item")


@dataclass(frozen=True)
class Attempt:
    """A sequence of changes, and the cluster and pod that result from them.

    `events` holds the cluster events that the changes would cause. They determine when the scheduler retries the pod.

    `allow_preemption` says whether the scheduler may preempt other pods. `precomputed` holds the values of `decision`
    and `groups` if the caller already has them.
    """

    changes: tuple[ProposedChange, ...]
    view: SchedulerView
    pod: Pod
    allow_preemption: bool
    events: tuple[ObjectEvent, ...] = ()
    precomputed: tuple[Decision, tuple[Group, ...]] | None = None

    @cached_property
    def decision(self) -> Decision:
        """The scheduler's decision after the changes."""
        return self.precomputed[0] if self.precomputed else self.view.decide(self.pod, self.allow_preemption)

    @property
    def groups(self) -> tuple[Group, ...]:
        """The nodes, grouped by why they were filtered out."""
        return self.precomputed[1] if self.precomputed else group_rejected_nodes(self.decision, self.view)

    @property
    def scheduled(self) -> bool:
        """Whether the pod now fits without preemption."""
        return self.decision.outcome is Outcome.SCHEDULED

    @property
    def preemption(self) -> Preemption | None:
        """The preemption that would make room for the pod, unless a victim has to keep running."""
        found = None if self.scheduled else preemption_of(self.decision)
        return found if found and found.node_name and not any(map(must_keep_running, found.victims)) else None

    @property
    def node(self) -> str:
        """The node that the pod gets, either directly or after preemption, or "" if there is none."""
        return self.preemption.node_name if self.preemption else self.decision.node_name

    def and_then(self, change: ProposedChange) -> "Attempt":
        """Return this attempt with one more change applied."""
        view, pod, new_events = change.apply(self.view, self.pod)
        return Attempt((*self.changes, change), view, pod, self.allow_preemption, self.events + new_events)


@dataclass(frozen=True, slots=True)
class Remedy:
    """Changes that got the pod scheduled on `node` in a simulation, after preempting `victims` if there are any.

    `requeues_pod` says whether the changes would make the scheduler retry the pod right away. `requeue_reason` says
    why or why not.
    """

    changes: tuple[ProposedChange, ...]
    node: str
    requeues_pod: bool
    requeue_reason: str
    victims: tuple[Pod, ...] = ()

    @property
    def cost(self) -> int:
        """The total cost of the changes and any preemption."""
        return sum(change.cost for change in self.changes) + (PREEMPTION_COST if self.victims else 0)


def find_remedies(
    view: SchedulerView,
    pod: Pod,
    decision: Decision,
    groups: tuple[Group, ...] = (),
    failing: Sequence[Pod] = (),
) -> tuple[Remedy, ...]:
    """Return the cheapest ways to make the pod fit. If no cheap change works alone, combine up to three.

    `groups` are the sets of nodes that were filtered out for the same reason in `decision`. If preemption already
    helps the pod, the result has no remedies that preempt other pods. If pods have to be removed, those in `failing`
    go first.
    """
    if pod.scheduling_gates:
        return remedies_for_gated_pod(view, pod)
    preemption = preemption_of(decision)
    allow_preemption = has_lower_priority_pod(view, pod) and not (preemption and preemption.node_name)
    start = Attempt((), view, pod, allow_preemption, precomputed=(decision, groups))
    remedies, failed = extend_attempts([start], start, decision, failing)
    while failed and len(failed[0].changes) < MAX_CHANGES:
        found = [one for one in remedies if one.cost < LAST_RESORT_COST or len(one.changes) > 1]
        if not all(map(_needs_node_change, found)):
            break
        attempts = _shortlist(failed, MAX_EXTENDED_ATTEMPTS, _needs_node_change)
        new_remedies, failed = extend_attempts(attempts, start, decision, failing)
        remedies += (one for one in new_remedies if not (found and _needs_node_change(one)))
    unique = {frozenset(change.description for change in one.changes): one for one in reversed(remedies)}
    ranked = sorted(unique.values(), key=lambda one: one.cost)
    return tuple(_shortlist(ranked, MAX_REMEDIES, _needs_node_change))


def _needs_node_change(candidate: Attempt | Remedy) -> bool:
    return any(change.kind in _NODE_FACTS for change in candidate.changes)


def _shortlist(items: Sequence[_Item], limit: int, is_fact: Callable[[_Item], bool]) -> list[_Item]:
    """Return the first `limit` items, plus later ones until `limit` of the returned items aren't facts."""
    others = [index for index, one in enumerate(items) if not is_fact(one)][:limit]
    return [one for index, one in enumerate(items) if index < limit or index in others]


def remedies_for_gated_pod(view: SchedulerView, pod: Pod) -> tuple[Remedy, ...]:
    """Return the remedies for a gated pod, each of which starts by removing its scheduling gates."""
    description = f"Wait until the pod's scheduling gates ({', '.join(pod.scheduling_gates)}) are removed"
    apply = edit_pod(lambda pod: replace(pod, scheduling_gates=()))
    remove_gates = ProposedChange(
        cost=0,
        kind="gates",
        description=description,
        instructions=(
            "Check what the controller that added a gate is waiting for. Removing the gate yourself would bypass it."
        ),
        apply=apply,
    )
    after = Attempt((), view, pod, allow_preemption=True).and_then(remove_gates)
    if after.node:
        victims = after.preemption.victims if after.preemption else ()
        return (Remedy((remove_gates,), after.node, True, "Removing the last gate queues the pod.", victims),)
    remedies = find_remedies(view, after.pod, after.decision, after.groups)
    return tuple(replace(one, changes=(remove_gates, *one.changes)) for one in remedies)


def has_lower_priority_pod(view: SchedulerView, pod: Pod) -> bool:
    """Return whether any pod on a node has a lower priority, and so could be preempted."""
    return any(priority_of(one.pod) < priority_of(pod) for info in view.nodes for one in info.pods)


def extend_attempts(
    attempts: Sequence[Attempt], start: Attempt, decision: Decision, failing: Sequence[Pod]
) -> tuple[list[Remedy], list[Attempt]]:
    """Try adding one more change to each attempt. Return the new remedies, and the new attempts that still fail.

    The changes to try are chosen by looking at why the nodes were still filtered out after that attempt.
    """
    remedies: list[Remedy] = []
    failed: list[Attempt] = []
    seen: set[frozenset[ProposedChange]] = set()
    for attempt in attempts:
        groups = attempt.groups
        proposed = sorted(propose_changes(attempt.view, attempt.pod, groups), key=lambda change: change.cost)
        cheap = _shortlist(proposed, MAX_CANDIDATES, lambda change: change.kind in _NODE_FACTS)
        expensive = [*propose_removing_pods(attempt.view, attempt.pod, groups, failing)]
        if not attempt.changes:
            cheap += propose_stopping_old_pod_first(attempt.view, attempt.pod)
            expensive += propose_adding_node(attempt.view, attempt.pod)
        skipped_kinds: Sequence[str] = ()
        for change in (*cheap, *expensive):
            combination = frozenset((*attempt.changes, change))
            if combination in seen or change in attempt.changes or change.kind in skipped_kinds:
                continue
            seen.add(combination)
            after = attempt.and_then(change)
            if after.node:
                remedies.append(build_remedy(start, decision, drop_unneeded_changes(start, after)))
                if after.scheduled and (attempt.changes or change.kind == ADD_NODE_KIND):
                    if change.kind not in _NODE_FACTS:
                        break  # one remedy from this attempt is enough
                    skipped_kinds = _NODE_FACTS
            elif change.cost < LAST_RESORT_COST:
                failed.append(after)
    return remedies, failed


def drop_unneeded_changes(start: Attempt, attempt: Attempt) -> Attempt:
    """Remove the changes that a successful attempt doesn't need, starting with the most expensive.

    A change stays if removing it would force the pod to preempt others. The last change always stays, because the
    attempt failed without it.
    """
    for change in sorted(attempt.changes[:-1], key=lambda change: -change.cost):
        without_change = start
        for other in attempt.changes:
            without_change = without_change if other is change else without_change.and_then(other)
        if without_change.scheduled or (without_change.preemption and not attempt.scheduled):
            attempt = without_change
    return attempt


def build_remedy(start: Attempt, decision: Decision, attempt: Attempt) -> Remedy:
    """Turn a successful attempt into a remedy, and check whether it would requeue the pod."""
    victims = attempt.preemption.victims if attempt.preemption else ()
    if victims:  # a pod that preempts goes back to the queue, and the evictions have to requeue it
        _, _, deletions = remove_pods(victims)(attempt.view, attempt.pod)
        requeued, reason = would_requeue(
            attempt.view.framework(attempt.pod), attempt.decision, attempt.pod, deletions
        )
        if not requeued:
            return Remedy(
                attempt.changes,
                attempt.node,
                False,
                reason or "The evictions don't requeue the pod.",
                victims,
            )
    if any(change.recreates_pod for change in attempt.changes):
        return Remedy(attempt.changes, attempt.node, True, "A new pod is queued immediately.", victims)
    requeued, reason = would_requeue(start.view.framework(start.pod), decision, start.pod, attempt.events)
    changes = attempt.changes
    if len(changes) == 1 and changes[0].description_if_enough and not victims:
        changes = (replace(changes[0], description=changes[0].description_if_enough),)
    return Remedy(changes, attempt.node, requeued, reason, victims)
