"""The data of the scheduling queue, with read-only queries. The operations are in the `queue` module.

A pod is *in flight* while it is being scheduled or bound. It is *gated* while a scheduling gate or another
PreEnqueue plugin blocks it.

Go source: `pkg/scheduler/backend/queue/scheduling_queue.go`.
"""

from dataclasses import dataclass, field

from kubedev.api.immutable import SharedMap
from kubedev.api.objects import Pod
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.preemption.nominator import Nominator
from kubedev.scheduler.queue.active import ActiveQueue
from kubedev.scheduler.queue.queue_transitions import Move, Place
from kubedev.scheduler.queue.queued_pod import (
    InFlight,
    QueuedPod,
    backoff_duration,
    is_entry_for_pod,
    sort_key,
)
from kubedev.scheduler.queue.queueing_hints import HintResult

__all__ = ["Durations", "QueueState"]


@dataclass(frozen=True, slots=True)
class Durations:
    """The queue's wait times, in seconds. Go: `PriorityQueue.podInitialBackoffDuration` and related fields."""

    initial_backoff: float = 1
    max_backoff: float = 10
    max_in_unschedulable: float = 300


@dataclass(frozen=True, slots=True)
class QueueState:
    """The contents of the queue at one point in time. Waiting pods are keyed by `namespace/name`.

    All scheduler profiles share one queue. `framework` is the first profile, and `more_profiles` has the rest. Each
    profile handles the pods whose `schedulerName` matches its name.

    Go: `pkg/scheduler/backend/queue/scheduling_queue.go: PriorityQueue`.
    """

    framework: Framework
    durations: Durations = Durations()
    active: ActiveQueue = field(default_factory=ActiveQueue)
    backoff: SharedMap[str, QueuedPod] = field(default_factory=SharedMap)
    unschedulable: SharedMap[str, QueuedPod] = field(default_factory=SharedMap)
    """As in Go, this includes the gated pods, which have `QueuedPod.gated` set."""
    in_flight: tuple[InFlight, ...] = ()
    nominator: Nominator = field(default_factory=Nominator)
    moves: tuple[Move, ...] = ()
    """A log of how pods have moved between the parts of the queue, such as from `backoff` to `active`.

    `without_moves` clears it.
    """
    asked: tuple[HintResult, ...] = ()
    """A log of the queue's decisions about cluster events, such as a new node. `without_moves` clears it too.

    Each entry says whether one event requeued one waiting pod, and why.
    """
    more_profiles: tuple[Framework, ...] = ()

    @property
    def profiles(self) -> tuple[Framework, ...]:
        """All profiles. Go: `pkg/scheduler/profile/profile.go: Map`."""
        return (self.framework, *self.more_profiles)

    def handles(self, scheduler_name: str) -> bool:
        """Return whether a profile has this name. Go: `HandlesSchedulerName`."""
        return any(profile.scheduler_name == scheduler_name for profile in self.profiles)

    def profile_of(self, pod: Pod) -> Framework:
        """Return the profile that matches the pod's `schedulerName`, or the first profile if none matches."""
        named = (profile for profile in self.profiles if profile.scheduler_name == pod.scheduler_name)
        return next(named, self.framework)

    # Finding pods

    def pop_order(self) -> tuple[QueuedPod, ...]:
        """Return the active pods in the order in which they will be popped."""
        return tuple(sorted(self.active.values(), key=sort_key))

    def pods_in_flight(self) -> tuple[QueuedPod, ...]:
        """Return the pods that are being scheduled or bound, in the order in which they were popped."""
        return tuple(entry.queued for entry in self.in_flight if entry.queued is not None)

    def find_in_flight(self, uid: str) -> QueuedPod | None:
        """Return the latest version of an in-flight pod, or None if the pod isn't in flight."""
        return next((queued for queued in self.pods_in_flight() if queued.pod.uid == uid), None)

    def is_gone(self, uid: str) -> bool:
        """Return whether an in-flight pod has been deleted or bound, in which case it must not be requeued."""
        return any(is_entry_for_pod(entry, uid) and entry.gone for entry in self.in_flight)

    def place_of(self, key: str) -> Place:
        """Return where a pod is in the queue, given its `namespace/name`."""
        if key in self.active:
            return Place.ACTIVE
        if key in self.backoff:
            return Place.BACKOFF
        if key in self.unschedulable:
            return Place.GATED if self.unschedulable[key].gated else Place.UNSCHEDULABLE
        is_in_flight = any(queued.key == key for queued in self.pods_in_flight())
        return Place.IN_FLIGHT if is_in_flight else Place.OUTSIDE

    def pods(self) -> dict[str, QueuedPod]:
        """Return all waiting and in-flight pods by `namespace/name`."""
        in_flight = {queued.key: queued for queued in self.pods_in_flight()}
        return {**in_flight, **self.unschedulable, **self.backoff, **self.active}

    def backoff_of(self, queued: QueuedPod) -> float:
        """Return the length of the pod's backoff after its last attempt, in seconds. Go: `calculateBackoffDuration`."""
        durations = self.durations
        return backoff_duration(queued.attempts, durations.initial_backoff, durations.max_backoff)

    def backoff_until(self, queued: QueuedPod) -> float:
        """Return the time at which the pod's backoff expires."""
        return queued.timestamp + self.backoff_of(queued)
