"""The places where a pod can be in the scheduling queue, and a table of the allowed moves between them.

The queue checks every move against this table, and the diagrams are drawn from it.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

__all__ = ["TRANSITIONS", "WAITING", "Move", "Place", "Trigger"]


class Place(Enum):
    """Where a pod is, from the queue's point of view."""

    OUTSIDE = "outside"
    """The pod hasn't been added yet, or it has been bound or deleted."""
    ACTIVE = "activeQ"
    """The pod is ready to be scheduled. Pods are popped by priority, and then by how long they have waited."""
    BACKOFF = "backoffQ"
    """The pod is retried when its backoff expires. The default backoffs are 1, 2, 4, 8 and then 10 seconds."""
    UNSCHEDULABLE = "unschedulable"
    """Plugins rejected the pod. It waits until an event might help it, or until five minutes have passed."""
    GATED = "gated"
    """A scheduling gate or another PreEnqueue plugin is blocking the pod."""
    IN_FLIGHT = "in flight"
    """The pod is being scheduled or bound. The queue records events in the meantime, in case the attempt fails."""


class Trigger(Enum):
    """The cause of a move."""

    POD_ADDED = "pod added"
    POD_UPDATED = "pod updated"
    POD_DELETED = "pod deleted"
    POPPED = "popped"
    DONE = "bound or given up"
    ATTEMPT_FAILED = "attempt failed"
    CLUSTER_EVENT = "cluster event"
    BACKOFF_COMPLETE = "back-off over"
    TIMEOUT = "5 minutes passed"
    ACTIVATED = "activated by a plugin"


@dataclass(frozen=True, slots=True)
class Move:
    """A record of one move in the queue. `pod` is the pod's `namespace/name`."""

    pod: str
    source: Place
    trigger: Trigger
    target: Place
    why: str = ""


WAITING = (Place.ACTIVE, Place.BACKOFF, Place.UNSCHEDULABLE, Place.GATED)
"""The places that hold a pod between scheduling attempts."""
ENTERING = frozenset({Place.ACTIVE, Place.GATED})
"""Where a pod can end up when it is sent to the active queue, since a PreEnqueue plugin may block it."""
RETRIED = frozenset({Place.ACTIVE, Place.BACKOFF, Place.GATED})
"""Where a pod can end up when it is requeued."""

TRANSITIONS: Mapping[tuple[Place, Trigger], frozenset[Place]] = {
    (Place.OUTSIDE, Trigger.POD_ADDED): ENTERING,
    (Place.OUTSIDE, Trigger.POD_UPDATED): ENTERING,
    (Place.ACTIVE, Trigger.POPPED): frozenset({Place.IN_FLIGHT}),
    (Place.IN_FLIGHT, Trigger.DONE): frozenset({Place.OUTSIDE}),
    (Place.IN_FLIGHT, Trigger.ATTEMPT_FAILED): RETRIED | {Place.UNSCHEDULABLE},
    (Place.BACKOFF, Trigger.BACKOFF_COMPLETE): ENTERING,
    (Place.BACKOFF, Trigger.ACTIVATED): ENTERING,
    (Place.UNSCHEDULABLE, Trigger.CLUSTER_EVENT): RETRIED,
    (Place.UNSCHEDULABLE, Trigger.POD_UPDATED): RETRIED,
    (Place.UNSCHEDULABLE, Trigger.TIMEOUT): RETRIED,
    (Place.UNSCHEDULABLE, Trigger.ACTIVATED): ENTERING,
    (Place.GATED, Trigger.CLUSTER_EVENT): RETRIED,
    (Place.GATED, Trigger.POD_UPDATED): RETRIED,
    (Place.GATED, Trigger.TIMEOUT): RETRIED,
    (Place.GATED, Trigger.ACTIVATED): ENTERING,
    **{(place, Trigger.POD_DELETED): frozenset({Place.OUTSIDE}) for place in WAITING},
}
"""The allowed targets for each source and trigger. Staying in the same place doesn't count as a move."""
