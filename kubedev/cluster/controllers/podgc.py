"""The pod garbage collector, which deletes pods whose node no longer exists.

The real garbage collector has three more jobs, which aren't simulated:

- Deleting terminating pods that were never scheduled. kubedev's API server removes those immediately.
- Deleting the oldest terminated pods once there are more than 12,500.
- Cleaning up the pods of nodes that are marked as out of service.

Go: `pkg/controller/podgc/gc_controller.go: gcOrphaned, gcUnscheduledTerminating`.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import TypeAlias

from kubedev.api.objects import Pod
from kubedev.cluster.controllers.effects import EvictPod

__all__ = ["PERIOD", "QUARANTINE", "MissingSince", "collect", "has_work", "next_run"]

PERIOD = 20.0
"""The time between runs, in seconds."""

QUARANTINE = 40.0
"""How long a node has to be missing before its pods are deleted, in seconds."""

MissingSince: TypeAlias = Mapping[str, float]
"""The time at which each node was first found to be missing."""

REASON, MESSAGE = "DeletionByPodGC", "PodGC: node no longer exists"


def next_run(now: float) -> float:
    """Return the time of the first run after `now`."""
    return (now // PERIOD + 1) * PERIOD


def has_work(pods: Iterable[Pod], nodes: Collection[str]) -> bool:
    """Return whether any pod is bound to a node that doesn't exist."""
    return any(_is_orphaned(pod, nodes) for pod in pods)


def collect(
    missing: MissingSince, pods: Iterable[Pod], nodes: Collection[str], now: float
) -> tuple[MissingSince, tuple[EvictPod, ...]]:
    """Run the garbage collector once. Return the new value for `missing`, and the pods to delete.

    Once a node has been missing for QUARANTINE seconds, its pods are deleted and it is dropped from `missing`.
    """
    orphans = [pod for pod in pods if _is_orphaned(pod, nodes)]
    missing_since = {pod.node_name: missing.get(pod.node_name, now) for pod in orphans}
    expired = {name for name, since in missing_since.items() if now - since >= QUARANTINE}
    effects = tuple(
        EvictPod(pod.uid, REASON, MESSAGE, collect=True) for pod in orphans if pod.node_name in expired
    )
    return {name: since for name, since in missing_since.items() if name not in expired}, effects


def _is_orphaned(pod: Pod, nodes: Collection[str]) -> bool:
    return bool(pod.node_name) and pod.node_name not in nodes
