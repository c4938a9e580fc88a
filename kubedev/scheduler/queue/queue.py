"""The scheduling queue, which holds pending pods and decides when to retry them.

A pod waits in one of three places:

- The *active queue* has the pods that are ready to be scheduled.
- The *backoff queue* has the pods that must wait out a delay after a failed attempt.
- The *unschedulable pods* wait for a *cluster event*, which is a change that might help them, such as a new node.
  A plugin's *queueing hint* is a function that says whether an event might help a pod that the plugin rejected.

While the scheduler is trying to place a pod, the pod is *in flight*. `queue_transitions` defines these places and the
moves between them.

The queue is immutable, so each operation returns a new queue. Its `moves` field records which pods moved, and where.

Go source: `pkg/scheduler/backend/queue/scheduling_queue.go` and `active_queue.go`.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.scheduler.queue.cluster_events import (
    FORCE_ACTIVATE,
    UNSCHEDULABLE_TIMEOUT,
    ClusterEvent,
    pod_scheduling_properties_change,
)
from kubedev.scheduler.queue.queue_operation import QueueOperation
from kubedev.scheduler.queue.queue_state import QueueState
from kubedev.scheduler.queue.queue_transitions import WAITING_PLACES, Place, Trigger
from kubedev.scheduler.queue.queued_pod import (
    InFlight,
    QueuedPod,
    is_entry_for_pod,
    key_of,
    remove_in_flight,
)
from kubedev.scheduler.queue.queueing_hints import is_of_interest

__all__ = ["SchedulingQueue"]


def _was_rejected(queued: QueuedPod) -> bool:
    return bool(queued.unschedulable_plugins or queued.pending_plugins)


@dataclass(frozen=True, slots=True)
class SchedulingQueue(QueueState):
    """The operations on the scheduling queue.

    Go: `pkg/scheduler/backend/queue/scheduling_queue.go: PriorityQueue`.
    """

    def without_moves(self) -> "SchedulingQueue":
        """Return the queue with its logs of moves (`moves`) and of queueing hint results (`asked`) cleared."""
        return replace(self, moves=(), asked=()) if self.moves or self.asked else self

    # Operations on one pod

    def add(self, pod: Pod, now: float) -> "SchedulingQueue":
        """Add a new pod to the active queue, unless a scheduling gate blocks it. Go: `PriorityQueue.Add`."""
        operation = QueueOperation(self, now)
        operation.move_to_active(QueuedPod(pod, now), Place.OUTSIDE, Trigger.POD_ADDED)
        return operation.result()

    def update(self, old: Pod, new: Pod, now: float) -> "SchedulingQueue":
        """Update a pending pod. If it is unschedulable and the change might help, requeue it.

        Go: `PriorityQueue.Update`.
        """
        operation = QueueOperation(self, now)
        events = pod_scheduling_properties_change(new, old)
        if not operation.record_if_in_flight(events, old, new):
            operation.update(events, old, new)
        return operation.result()

    def delete(self, pod: Pod) -> "SchedulingQueue":
        """Remove a deleted pod. If it is in flight, mark it so that it isn't requeued. Go: `PriorityQueue.Delete`."""
        operation = QueueOperation(self, 0)
        operation.nominator = operation.nominator.delete(pod.uid)
        place = self.place_of(key_of(pod))
        if place in WAITING_PLACES:
            operation.move(QueuedPod(pod, 0), place, Trigger.POD_DELETED, Place.OUTSIDE)
        elif self.find_in_flight(pod.uid):
            operation.in_flight = [
                replace(e, gone=True) if is_entry_for_pod(e, pod.uid) else e for e in operation.in_flight
            ]
        return operation.result()

    def pop(self) -> tuple["SchedulingQueue", QueuedPod | None]:
        """Take the next active pod, count the attempt, and mark the pod as in flight. Go: `activeQueue.pop`."""
        operation = QueueOperation(self, 0)
        while (queued := operation.active.first()) is not None:
            operation.move(queued, Place.ACTIVE, Trigger.POPPED, Place.IN_FLIGHT)
            if not any(is_entry_for_pod(entry, queued.pod.uid) for entry in operation.in_flight):
                no_plugins: frozenset[str] = frozenset()
                popped = replace(
                    queued,
                    attempts=queued.attempts + 1,
                    unschedulable_plugins=no_plugins,
                    pending_plugins=no_plugins,
                )
                operation.in_flight.append(InFlight(popped))
                return operation.result(), popped
        return operation.result(), None

    def done(self, uid: str) -> "SchedulingQueue":
        """Stop tracking an in-flight pod that was bound or deleted. Go: `activeQueue.done`."""
        operation = QueueOperation(self, 0)
        if queued := self.find_in_flight(uid):
            operation.move(queued, Place.IN_FLIGHT, Trigger.DONE, Place.OUTSIDE)
            operation.in_flight = list(remove_in_flight(operation.in_flight, uid))
        return operation.result()

    def add_unschedulable(
        self, uid: str, unschedulable: Iterable[str], pending: Iterable[str], now: float
    ) -> "SchedulingQueue":
        """Put a pod back in the queue after a failed scheduling attempt.

        `unschedulable` and `pending` name the plugins that rejected the pod, with an Unschedulable or a Pending status
        respectively. Both are empty after an error. A rejected pod waits for a cluster event that might help, unless
        such an event already happened while it was in flight.

        Go: `PriorityQueue.AddUnschedulableIfNotPresent`.
        """
        queued = self.find_in_flight(uid)
        if queued is None or self.is_gone(uid):
            return self.done(uid)
        operation = QueueOperation(self, now)
        if self.place_of(queued.key) is Place.IN_FLIGHT:
            returned = replace(
                queued,
                timestamp=now,
                unschedulable_plugins=frozenset(unschedulable),
                pending_plugins=frozenset(pending),
            )
            operation.requeue(
                returned, Place.IN_FLIGHT, Trigger.ATTEMPT_FAILED, operation.replay_events(returned)
            )
        operation.in_flight = list(remove_in_flight(operation.in_flight, uid))
        return operation.result()

    # Cluster events and timers

    def move_all(
        self,
        event: ClusterEvent,
        old: Pod | Node | None,
        new: Pod | Node | None,
        now: float,
        pre_check: Callable[[Pod], bool] = lambda pod: True,
    ) -> "SchedulingQueue":
        """Requeue the unschedulable pods that a cluster event might help.

        `old` and `new` are the changed object before and after the event, or None if it didn't exist at that point.
        Pods for which `pre_check` returns False are left alone.

        Go: `PriorityQueue.MoveAllToActiveOrBackoffQueue`.
        """
        if not any(is_of_interest(profile.hints(), event) for profile in self.profiles):
            return self
        operation = QueueOperation(self, now)
        waiting = [queued for queued in self.unschedulable.values() if pre_check(queued.pod)]
        operation.requeue_for_event(waiting, event, old, new, Trigger.CLUSTER_EVENT)
        return operation.result()

    def activate(self, pods: Iterable[Pod], now: float) -> "SchedulingQueue":
        """Move pods straight to the active queue at a plugin's request. Go: `PriorityQueue.Activate`."""
        operation = QueueOperation(self, now)
        for pod in pods:
            place = self.place_of(key_of(pod))
            queued = self.unschedulable.get(key_of(pod)) or self.backoff.get(key_of(pod))
            if queued is None:
                operation.record_if_in_flight((FORCE_ACTIVATE,), None, pod)
            else:
                operation.move_to_active(queued, place, Trigger.ACTIVATED)
        return operation.result()

    def flush_backoff(self, now: float) -> "SchedulingQueue":
        """Activate the pods whose backoff has expired. The real scheduler does this every second.

        Go: `PriorityQueue.flushBackoffQCompleted`.
        """
        operation = QueueOperation(self, now)
        expired = [queued for queued in self.backoff.values() if self.backoff_until(queued) <= now]
        for queued in sorted(expired, key=lambda waiting: (self.backoff_until(waiting), waiting.key)):
            operation.move_to_active(queued, Place.BACKOFF, Trigger.BACKOFF_COMPLETE)
        return operation.result()

    def can_skip_backoff(self) -> bool:
        """Return whether `skip_backoff` would move a pod.

        That is the case if the active queue is empty and the backoff queue has a pod that a plugin rejected.
        """
        return not self.active and any(map(_was_rejected, self.backoff.values()))

    def skip_backoff(self, now: float) -> "SchedulingQueue":
        """If the scheduler has nothing else to do, activate the next pod in the backoff queue ahead of time.

        Pods that are in backoff after an error still have to wait. Go: `backoffQueue.popBackoff`.
        """
        if not self.can_skip_backoff():
            return self
        first = min(
            filter(_was_rejected, self.backoff.values()),
            key=lambda waiting: (
                self.backoff_until(waiting) // 1,
                -(waiting.pod.priority or 0),
                waiting.timestamp,
                waiting.key,
            ),
        )
        operation = QueueOperation(self, now)
        operation.move_to_active(first, Place.BACKOFF, Trigger.BACKOFF_COMPLETE, "the active queue is empty")
        return operation.result()

    def flush_unschedulable(self, now: float) -> "SchedulingQueue":
        """Requeue pods that have been unschedulable for too long, which is more than five minutes by default.

        The real scheduler does this every 30 seconds. Go: `PriorityQueue.flushUnschedulablePodsLeftover`.
        """
        operation = QueueOperation(self, now)
        timeout = self.durations.max_in_unschedulable
        timed_out = [queued for queued in self.unschedulable.values() if now - queued.timestamp > timeout]
        if timed_out:
            operation.requeue_for_event(timed_out, UNSCHEDULABLE_TIMEOUT, None, None, Trigger.TIMEOUT)
        return operation.result()

    def nominate(self, pod: Pod, node_name: str | None) -> "SchedulingQueue":
        """Record the node where preemption made room for a pod. If `node_name` is None, read it from the pod's status.

        Go: `nominator.AddNominatedPod`.
        """
        return replace(self, nominator=self.nominator.add(pod, node_name))
