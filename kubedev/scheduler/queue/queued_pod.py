"""The entries of the scheduling queue, their sort order and their backoff."""

from collections.abc import Sequence
from dataclasses import dataclass

from kubedev.api.objects import Node, Pod
from kubedev.scheduler.queue.cluster_events import ClusterEvent

__all__ = [
    "InFlight",
    "QueuedPod",
    "backoff_duration",
    "is_entry_for_pod",
    "key_of",
    "less",
    "remove_in_flight",
    "sort_key",
]


def key_of(pod: Pod) -> str:
    """Return the pod's `namespace/name`, which identifies it while it waits in the queue.

    A pod that is being scheduled or bound ("in flight") is identified by its UID instead.
    """
    return f"{pod.namespace}/{pod.name}"


@dataclass(frozen=True, slots=True)
class QueuedPod:
    """A pod with the queue's bookkeeping for it. Times are in seconds.

    Go: `pkg/scheduler/framework/types.go: QueuedPodInfo`.
    """

    pod: Pod
    timestamp: float
    """When the pod was added to the queue, or when it last came back from a failed attempt."""
    attempts: int = 0
    initial_attempt_timestamp: float | None = None
    unschedulable_plugins: frozenset[str] = frozenset()
    """The plugins that rejected the pod in its last attempt. Their queueing hints decide which events requeue it."""
    pending_plugins: frozenset[str] = frozenset()
    """The plugins that returned Pending. If one of their hints requeues the pod, the pod skips the backoff."""
    gated: bool = False
    """Whether a scheduling gate or another PreEnqueue plugin is blocking the pod."""

    @property
    def key(self) -> str:
        """The pod's `namespace/name`."""
        return key_of(self.pod)


@dataclass(frozen=True, slots=True)
class InFlight:
    """An entry in the in-flight list.

    That list has the pods that are being scheduled or bound, interleaved with the cluster events that happen in the
    meantime. If a pod's attempt fails, the events after its entry are the ones that it missed.

    An entry is either a pod (`queued`) or an `event` with the `old` and `new` object. `gone` marks a pod that was
    deleted or bound while in flight, and so must not be requeued.
    """

    queued: QueuedPod | None = None
    gone: bool = False
    event: ClusterEvent | None = None
    old: Pod | Node | None = None
    new: Pod | Node | None = None


def is_entry_for_pod(entry: InFlight, uid: str) -> bool:
    """Return whether an in-flight entry is the pod with this UID."""
    return entry.queued is not None and entry.queued.pod.uid == uid


def remove_in_flight(entries: Sequence[InFlight], uid: str) -> tuple[InFlight, ...]:
    """Remove a pod from the in-flight list. Also drop the events that came before the first remaining pod.

    Go: `pkg/scheduler/backend/queue/active_queue.go: done`.
    """
    rest = [entry for entry in entries if not is_entry_for_pod(entry, uid)]
    first = next((i for i, entry in enumerate(rest) if entry.queued is not None), len(rest))
    return tuple(rest[first:])


def sort_key(queued: QueuedPod) -> tuple[int, float]:
    """Return the key by which pods are popped, smallest first.

    Two pods rarely get the same timestamp from a real clock, but they often do from the simulated one. The active
    queue breaks such ties by order of arrival.
    """
    return -(queued.pod.priority or 0), queued.timestamp


def less(a: QueuedPod, b: QueuedPod) -> bool:
    """Return whether `a` is scheduled before `b`. The higher priority wins, and then the longer wait.

    Go: `pkg/scheduler/framework/plugins/queuesort/priority_sort.go: Less`.
    """
    return sort_key(a) < sort_key(b)


def backoff_duration(attempts: int, initial: float, maximum: float) -> float:
    """Return the backoff after this many attempts. It doubles with each attempt, up to `maximum`.

    There is no backoff before the first attempt. After the first attempt, the backoff equals `initial`, even if
    that exceeds `maximum`.

    Go: `pkg/scheduler/backend/queue/scheduling_queue.go: calculateBackoffDuration`.
    """
    if attempts == 0:
        return 0
    duration = initial
    for _ in range(attempts - 1):
        if duration > maximum - duration:
            return maximum
        duration += duration
    return duration
