"""The taint eviction controller, which evicts pods from nodes with NoExecute taints.

A pod that tolerates all of the taints is evicted after the smallest `tolerationSeconds` of the matching tolerations.
Any other pod is evicted immediately. Once an eviction is scheduled, its time stays the same even if the node gets
another taint that the pod tolerates. The eviction is canceled if the NoExecute taints are removed, or if the pod
tolerates all the remaining ones forever.

Go: `pkg/controller/tainteviction/taint_eviction.go: handleNodeUpdate, processPodOnNode`.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import TypeAlias

from kubedev.api.objects import Node, Pod
from kubedev.api.selectors import Taint
from kubedev.cluster.controllers.effects import EvictPod
from kubedev.scheduler.plugins.taint_toleration import tolerates

__all__ = ["Evictions", "no_execute_taints", "plan_evictions", "pop_due_evictions", "seconds_tolerated"]

Evictions: TypeAlias = Mapping[str, float]
"""The simulated time at which each pod will be evicted, by UID."""

REASON = "DeletionByTaintManager"
MESSAGE = "Taint manager: deleting due to NoExecute taint"


def no_execute_taints(node: Node | None) -> tuple[Taint, ...]:
    """Return a node's NoExecute taints. Go: `getNoExecuteTaints`."""
    return tuple(taint for taint in node.taints if taint.effect == "NoExecute") if node else ()


def seconds_tolerated(pod: Pod, taints: Collection[Taint]) -> float | None:
    """Return how many seconds a pod tolerates the taints: None for forever, and 0 for not at all.

    Only the first matching toleration counts for each taint. Go: `GetMatchingTolerations`, `getMinTolerationTime`.
    """
    if not tolerates_all(pod, taints):
        return 0.0
    matching = [next(t for t in pod.tolerations if tolerates(t, taint)) for taint in taints]
    limits = [t.toleration_seconds for t in matching if t.toleration_seconds is not None]
    return float(max(min(limits), 0)) if limits else None


def tolerates_all(pod: Pod, taints: Collection[Taint]) -> bool:
    """Return whether a pod has a toleration for every taint. A toleration counts even if it lasts 0 seconds."""
    return all(any(tolerates(t, taint) for t in pod.tolerations) for taint in taints)


def plan_evictions(
    evictions: Evictions, pods: Iterable[Pod], taints: tuple[Taint, ...], now: float
) -> tuple[Evictions, tuple[EvictPod, ...]]:
    """Check pods against their node's NoExecute taints. Return the new schedule and the pods to evict immediately."""
    scheduled = dict(evictions)
    effects: list[EvictPod] = []
    for pod in pods:
        seconds = seconds_tolerated(pod, taints)
        if not taints or seconds is None:
            scheduled.pop(pod.uid, None)
        elif seconds == 0 and not (pod.uid in scheduled and tolerates_all(pod, taints)):
            scheduled.pop(pod.uid, None)
            effects.append(EvictPod(pod.uid, REASON, MESSAGE))
        else:
            scheduled.setdefault(pod.uid, now + seconds)
    return scheduled, tuple(effects)


def pop_due_evictions(evictions: Evictions, now: float) -> tuple[Evictions, tuple[EvictPod, ...]]:
    """Return the evictions that are still in the future, and the requests for those that are due now."""
    expired = sorted((time, uid) for uid, time in evictions.items() if time <= now)
    future = {uid: time for uid, time in evictions.items() if time > now}
    return future, tuple(EvictPod(uid, REASON, MESSAGE) for _, uid in expired)
