"""The places where a pod can be in the scheduling queue, and a table of the allowed moves between them.

The queue checks every move against this table, and the diagrams are drawn from it.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum

__all__ = ["TRANSITIONS", "WAITING_PLACES", "Move", "Place", "Trigger"]


class Place(Enum):
    """Where a pod is, from the queue's point of view."""

    OUTSIDE = "outside"
    """The pod hasn't been added yet, or it has been bound or deleted."""
    ACTIVE = "activeQ"
    """The pod is ready to be scheduled. Pods are popped by priority, and then by how long they have waited."""
    BACKOFF = "backoffQ"
    """The pod is retried when its backoff expires. The default backoffs are 1, 2, 4, 8 and then 10 seconds."""
    UNSCHEDULABLE = "unschedulable"
    """Plugins rejected the pod. It waits for an event that might help it, or until five minutes have passed."""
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
    DONE = "bound or deleted"
    ATTEMPT_FAILED = "attempt failed"
    CLUSTER_EVENT = "cluster event"
    BACKOFF_COMPLETE = "backoff expired"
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


WAITING_PLACES = (Place.ACTIVE, Place.BACKOFF, Place.UNSCHEDULABLE, Place.GATED)
"""The places that hold a pod between scheduling attempts."""
ACTIVATION_TARGETS = frozenset({Place.ACTIVE, Place.GATED})
"""Where a pod can end up when it is sent to the active queue. It ends up in GATED if a PreEnqueue plugin blocks it."""
REQUEUE_TARGETS = frozenset({Place.ACTIVE, Place.BACKOFF, Place.GATED})
"""Where a pod can end up when it is requeued."""

TRANSITIONS: Mapping[tuple[Place, Trigger], frozenset[Place]] = {
    (Place.OUTSIDE, Trigger.POD_ADDED): ACTIVATION_TARGETS,
    (Place.OUTSIDE, Trigger.POD_UPDATED): ACTIVATION_TARGETS,
    (Place.ACTIVE, Trigger.POPPED): frozenset({Place.IN_FLIGHT}),
    (Place.IN_FLIGHT, Trigger.DONE): frozenset({Place.OUTSIDE}),
    (Place.IN_FLIGHT, Trigger.ATTEMPT_FAILED): REQUEUE_TARGETS | {Place.UNSCHEDULABLE},
    (Place.BACKOFF, Trigger.BACKOFF_COMPLETE): ACTIVATION_TARGETS,
    (Place.BACKOFF, Trigger.ACTIVATED): ACTIVATION_TARGETS,
    (Place.UNSCHEDULABLE, Trigger.CLUSTER_EVENT): REQUEUE_TARGETS,
    (Place.UNSCHEDULABLE, Trigger.POD_UPDATED): REQUEUE_TARGETS,
    (Place.UNSCHEDULABLE, Trigger.TIMEOUT): REQUEUE_TARGETS,
    (Place.UNSCHEDULABLE, Trigger.ACTIVATED): ACTIVATION_TARGETS,
    (Place.GATED, Trigger.CLUSTER_EVENT): REQUEUE_TARGETS,
    (Place.GATED, Trigger.POD_UPDATED): REQUEUE_TARGETS,
    (Place.GATED, Trigger.TIMEOUT): REQUEUE_TARGETS,
    (Place.GATED, Trigger.ACTIVATED): ACTIVATION_TARGETS,
    **{(place, Trigger.POD_DELETED): frozenset({Place.OUTSIDE}) for place in WAITING_PLACES},
}
"""The allowed targets for each source and trigger. Staying in the same place doesn't count as a move."""
