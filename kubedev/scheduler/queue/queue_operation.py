"""The low-level steps from which the scheduling queue's operations are built.

A pod is *in flight* while it is being scheduled or bound. It is *gated* while a scheduling gate or another
PreEnqueue plugin blocks it. A *queueing hint* is a plugin's function that decides whether an event might make a
rejected pod schedulable (see `queueing_hints`).

Go source: `pkg/scheduler/backend/queue/scheduling_queue.go`.
"""

from collections.abc import Iterable, Mapping
from typing import Generic, TypeVar

from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.scheduler.queue.cluster_events import ClusterEvent
from kubedev.scheduler.queue.queue_state import QueueState
from kubedev.scheduler.queue.queue_transitions import TRANSITIONS, Move, Place, Trigger
from kubedev.scheduler.queue.queued_pod import InFlight, QueuedPod, is_entry_for_pod, key_of
from kubedev.scheduler.queue.queueing_hints import HintResult, RequeueDecision, Strategy, is_worth_requeuing

__all__ = ["QueueOperation"]

Q = TypeVar("Q", bound=QueueState)


class QueueOperation(Generic[Q]):
    """A mutable working copy of the queue for one operation. `result` turns it back into an immutable queue.

    `nominator` tracks the nodes where preemption has made room for waiting pods. `moves` logs each move of a pod and
    the *trigger* that caused the move. `asked` logs whether each event requeued each waiting pod, and why.
    """

    def __init__(self, before: Q, now: float) -> None:
        self.before, self.now = before, now
        self.active, self.backoff = before.active, before.backoff
        self.unschedulable = before.unschedulable
        self.in_flight = list(before.in_flight)
        self.nominator = before.nominator
        self.moves = list(before.moves)
        self.asked = list(before.asked)

    def result(self) -> Q:
        """Return the queue with all changes applied."""
        return replace(
            self.before,
            active=self.active,
            backoff=self.backoff,
            unschedulable=self.unschedulable,
            in_flight=tuple(self.in_flight),
            nominator=self.nominator,
            moves=tuple(self.moves),
            asked=tuple(self.asked),
        )

    def move(self, queued: QueuedPod, source: Place, trigger: Trigger, target: Place, why: str = "") -> None:
        """Move a pod to `target` and log the move. A move that isn't in `TRANSITIONS` is a bug and raises an error."""
        if source is not target:
            if target not in TRANSITIONS.get((source, trigger), ()):
                raise RuntimeError(f"{trigger} can't move {queued.key} from {source} to {target}")
            self.moves.append(Move(queued.key, source, trigger, target, why))
        key = queued.key
        if key in self.active:
            self.active = self.active.without(key)
        if key in self.backoff:
            self.backoff = self.backoff.without(key)
        if key in self.unschedulable:
            self.unschedulable = self.unschedulable.without(key)
        if target is Place.ACTIVE:
            self.active = self.active.with_pod(queued)
        elif target is Place.BACKOFF:
            self.backoff = self.backoff.with_item(key, queued)
        elif target in (Place.UNSCHEDULABLE, Place.GATED):
            self.unschedulable = self.unschedulable.with_item(key, queued)

    def move_to_active(self, queued: QueuedPod, source: Place, trigger: Trigger, why: str = "") -> None:
        """Move the pod to the active queue, unless a PreEnqueue plugin gates it. Go: `PriorityQueue.moveToActiveQ`."""
        status = self.before.profile_of(queued.pod).pre_enqueue(queued.pod)
        if not status.is_success:
            gated = replace(
                queued, gated=True, unschedulable_plugins=queued.unschedulable_plugins | {status.plugin}
            )
            self.move(gated, source, trigger, Place.GATED, status.message)
            return
        first_attempt = (
            self.now if queued.initial_attempt_timestamp is None else queued.initial_attempt_timestamp
        )
        ungated = replace(queued, gated=False, initial_attempt_timestamp=first_attempt)
        self.move(ungated, source, trigger, Place.ACTIVE, why)
        if source is Place.OUTSIDE:
            self.nominator = self.nominator.add(queued.pod)

    def requeue(self, queued: QueuedPod, source: Place, trigger: Trigger, decision: RequeueDecision) -> None:
        """Move the pod as its queueing hints have decided. Go: `PriorityQueue.requeuePodViaQueueingHint`."""
        if decision.strategy is Strategy.SKIP:
            target = Place.GATED if queued.gated else Place.UNSCHEDULABLE
            self.move(queued, source, trigger, target, decision.why)
        elif decision.strategy is Strategy.AFTER_BACKOFF and self.before.backoff_until(queued) > self.now:
            self.move(queued, source, trigger, Place.BACKOFF, decision.why)
        else:
            self.move_to_active(queued, source, trigger, decision.why)

    def requeue_for_event(
        self,
        waiting: Iterable[QueuedPod],
        event: ClusterEvent,
        old: Pod | Node | None,
        new: Pod | Node | None,
        trigger: Trigger,
    ) -> None:
        """Requeue the waiting pods that the event might help, and record the event for the pods that are in flight.

        Go: `PriorityQueue.movePodsToActiveOrBackoffQueue`.
        """
        hints = {profile.scheduler_name: profile.hints() for profile in self.before.profiles}
        for queued in waiting:
            if queued.gated and "SchedulingGates" in queued.unschedulable_plugins:
                continue  # Only an update to the pod itself can remove a scheduling gate.
            profile_hints = hints[self.before.profile_of(queued.pod).scheduler_name]
            decision = is_worth_requeuing(profile_hints, queued, event, old, new)
            self.asked.append(HintResult.of(queued, event, decision))
            if decision.strategy is not Strategy.SKIP:
                source = Place.GATED if queued.gated else Place.UNSCHEDULABLE
                self.requeue(queued, source, trigger, decision)
        if any(entry.queued for entry in self.in_flight):
            self.in_flight.append(InFlight(event=event, old=old, new=new))

    def record_if_in_flight(self, events: Iterable[ClusterEvent], old: Pod | None, new: Pod) -> bool:
        """Return whether the pod `new` is in flight.

        If it is, record the events, so that `replay_events` can check them if the attempt fails. If `old` is given, the
        pod was updated, so also replace the queue's copy of the pod with `new`.

        Go: `activeQueue.addEventsIfPodInFlight`.
        """
        queued = self.before.find_in_flight(new.uid)
        if queued is None:
            return False
        if old is not None:
            current = replace(queued, pod=new)
            self.in_flight = [
                replace(entry, queued=current) if is_entry_for_pod(entry, new.uid) else entry
                for entry in self.in_flight
            ]
        self.in_flight += [InFlight(event=event, old=old, new=new) for event in events]
        return True

    def update(self, events: Iterable[ClusterEvent], old: Pod, new: Pod) -> None:
        """Update a waiting pod, and requeue it if the change might help. If the pod isn't in the queue, add it."""
        place = self.before.place_of(key_of(new))
        if place is Place.OUTSIDE:
            self.move_to_active(QueuedPod(new, self.now), place, Trigger.POD_UPDATED)
            return
        waiting: dict[Place, Mapping[str, QueuedPod]]
        waiting = {Place.ACTIVE: self.active, Place.BACKOFF: self.backoff}
        queued = replace(waiting.get(place, self.unschedulable)[key_of(new)], pod=new)
        self.nominator = self.nominator.update(old, new)
        if place in (Place.ACTIVE, Place.BACKOFF):
            self.move(queued, place, Trigger.POD_UPDATED, place)
            return
        hints = self.before.profile_of(queued.pod).hints()
        decisions = [is_worth_requeuing(hints, queued, event, old, new) for event in events]
        results = [HintResult.of(queued, *pair) for pair in zip(events, decisions, strict=True)]
        # Log only the updates for which a hint ran. That leaves out status changes, for example.
        self.asked += [result for result in results if result.plugin]
        self.requeue(
            queued, place, Trigger.POD_UPDATED, max(decisions, key=lambda decision: decision.strategy)
        )

    def replay_events(self, queued: QueuedPod) -> RequeueDecision:
        """Decide how to requeue a pod after a failed attempt, based on the events that happened during that attempt.

        The event that requeues the pod soonest wins. Go: `PriorityQueue.determineSchedulingHintForInFlightPod`.
        """
        if not queued.unschedulable_plugins | queued.pending_plugins:
            return RequeueDecision(
                Strategy.AFTER_BACKOFF, "the attempt ended with an error, which may be temporary"
            )
        start = next(i for i, entry in enumerate(self.in_flight) if is_entry_for_pod(entry, queued.pod.uid))
        best = RequeueDecision(Strategy.SKIP, "no helpful event happened during the attempt")
        hints = self.before.profile_of(queued.pod).hints()
        for entry in self.in_flight[start + 1 :]:
            if entry.event is not None:
                decision = is_worth_requeuing(hints, queued, entry.event, entry.old, entry.new)
                best = max(best, decision, key=lambda candidate: candidate.strategy)
        return best
