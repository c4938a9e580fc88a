"""The requests that controllers send to the API server. The code calls such a request an effect."""

from dataclasses import dataclass

from kubedev.api.objects import Condition, Pod
from kubedev.api.selectors import Taint
from kubedev.cluster.controllers._workloads.records import DeleteObject, PutObject, RecordEvent

__all__ = ["CreatePod", "DeletePod", "Effect", "EvictPod", "MarkNode", "SwapTaints"]


@dataclass(frozen=True, slots=True)
class SwapTaints:
    """Add some taints to a node and remove others."""

    node: str
    add: tuple[Taint, ...] = ()
    remove: tuple[Taint, ...] = ()


@dataclass(frozen=True, slots=True)
class MarkNode:
    """Set a node's conditions on behalf of its unreachable kubelet."""

    node: str
    conditions: tuple[Condition, ...]


@dataclass(frozen=True, slots=True)
class EvictPod:
    """Add the DisruptionTarget condition to a pod, with this reason and message, and then delete the pod.

    `collect` is true for a request from the pod garbage collector. The pod is then marked as Failed and removed
    immediately, because there is no kubelet to stop it.
    """

    uid: str
    reason: str
    message: str
    collect: bool = False


@dataclass(frozen=True, slots=True)
class CreatePod:
    """Create a pod."""

    pod: Pod


@dataclass(frozen=True, slots=True)
class DeletePod:
    """Delete a pod."""

    uid: str


Effect = SwapTaints | MarkNode | EvictPod | CreatePod | DeletePod | PutObject | DeleteObject | RecordEvent
