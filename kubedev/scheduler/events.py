"""The scheduler's inputs (watch events) and outputs (effects).

The functions in the `scheduler` module never call the API server. They return *effects*, which are requests such as
"bind this pod", and the caller carries them out.
"""

from dataclasses import dataclass
from typing import Any, Protocol

from kubedev.api.objects import Pod
from kubedev.api.types.resource_claims import AllocationResult, ResourceClaim
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim

__all__ = [
    "Bind",
    "BindClaims",
    "BindVolumes",
    "Change",
    "ClearNomination",
    "DeallocateClaim",
    "DeleteVictim",
    "Effect",
    "Message",
    "PatchPodStatus",
    "Reservation",
    "UnreserveClaims",
    "WatchEvent",
]

BIND_ERROR = 'running Bind plugin "DefaultBinder": '
"""The prefix of the error message for a failed binding."""


class Change(Protocol):
    """A change to an object. `type` is ADDED, MODIFIED or DELETED, and `old` is the previous version.

    Both the simulated API server's events and WatchEvent implement this protocol.
    """

    @property
    def type(self) -> str: ...

    @property
    def object(self) -> Any: ...

    @property
    def old(self) -> Any: ...


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """A `Change` that you can create without an API server. For a deletion, `object` is the last known version."""

    type: str
    object: Any
    old: Any = None


@dataclass(frozen=True, slots=True)
class Bind:
    """A request to bind the pod to the node. The caller passes the result to the scheduler's `bind_finished`."""

    pod: Pod
    node_name: str


@dataclass(frozen=True, slots=True)
class BindVolumes:
    """A request to set `claimRef` on these PersistentVolumes, and to annotate these claims with the selected node.

    There is no reply. The scheduler watches these objects, and the pod waits until all of them are bound.
    """

    pod: Pod
    volumes: tuple[PersistentVolume, ...] = ()
    claims: tuple[PersistentVolumeClaim, ...] = ()


@dataclass(frozen=True, slots=True)
class Reservation:
    """A ResourceClaim to reserve for a pod. `allocation` is set if the claim's allocation must be written too."""

    claim: ResourceClaim
    allocation: AllocationResult | None = None


@dataclass(frozen=True, slots=True)
class BindClaims:
    """A request to allocate ResourceClaims and reserve them for the pod.

    The caller passes the result to the scheduler's `claims_finished`.
    """

    pod: Pod
    reservations: tuple[Reservation, ...]


@dataclass(frozen=True, slots=True)
class UnreserveClaims:
    """A request to remove the pod from the `reservedFor` list of some claims, because it won't be bound after all.

    `keys` has the `namespace/name` of each claim.
    """

    pod: Pod
    keys: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class DeallocateClaim:
    """A request to clear a claim's allocation and reservations, so that it can be allocated on another node."""

    claim: ResourceClaim


@dataclass(frozen=True, slots=True)
class PatchPodStatus:
    """A request to set the pod's PodScheduled condition to False, with this reason and message.

    `nominated_node_name` is the new value of `status.nominatedNodeName`. None keeps the current one, and "" clears it.
    """

    pod: Pod
    reason: str
    message: str
    nominated_node_name: str | None = None


@dataclass(frozen=True, slots=True)
class DeleteVictim:
    """A request to delete a preemption victim.

    Before the deletion, the pod gets a DisruptionTarget condition with the reason PreemptionByScheduler and this
    message.
    """

    pod: Pod
    preemptor: Pod
    message: str


@dataclass(frozen=True, slots=True)
class ClearNomination:
    """A request to clear the pod's nominated node, because a higher-priority pod now needs that node."""

    pod: Pod


@dataclass(frozen=True, slots=True)
class Message:
    """A Kubernetes Event to record for the pod, or a line for the scheduler's log if `pod` is None."""

    type: str
    reason: str
    text: str
    pod: Pod | None = None


Effect = (
    Bind
    | BindVolumes
    | BindClaims
    | UnreserveClaims
    | DeallocateClaim
    | PatchPodStatus
    | DeleteVictim
    | ClearNomination
    | Message
)
