"""The status of a PodDisruptionBudget. Go: `pkg/controller/disruption/disruption.go`."""

import math
from typing import Any

from kubedev.api.matching.label_selector import from_label_selector
from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.cluster.state import ClusterState
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.objects.workloads import owned_pods


def covers(budget: PodDisruptionBudget, pod: Pod) -> bool:
    """Return whether a budget applies to a pod."""
    return pod.namespace == budget.namespace and from_label_selector(budget.selector).matches(pod.labels)


def is_healthy(pod: Pod) -> bool:
    """Return whether a pod is ready and isn't being deleted."""
    is_ready = any((condition.type, condition.status) == ("Ready", "True") for condition in pod.conditions)
    return is_ready and pod.deletion_timestamp is None


def budget_status(budget: PodDisruptionBudget, state: ClusterState) -> Json:
    """Return a budget's status. Without controllers, nothing updates it, so it comes from the manifest."""
    if state.controllers is None:
        return {**dig(budget.manifest, "status", {}), "disruptionsAllowed": budget.disruptions_allowed}
    pods = [pod for pod in state.store.pods.values() if covers(budget, pod)]
    minimum, maximum = (dig(budget.manifest, f"spec.{key}") for key in ("minAvailable", "maxUnavailable"))
    expected = len(pods) if isinstance(minimum, int) else _replicas_of_owners(pods, state)
    desired = _count(minimum, expected) if maximum is None else max(expected - _count(maximum, expected), 0)
    healthy = sum(map(is_healthy, pods))
    return {
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "disruptionsAllowed": max(healthy - desired, 0) if expected else 0,
        "expectedPods": expected,
    }


def _replicas_of_owners(pods: list[Pod], state: ClusterState) -> int:
    """Add up the replicas of the workloads that own these pods. A Deployment counts instead of its ReplicaSets."""
    remaining, total = {pod.uid for pod in pods}, 0
    for kind in ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController"):
        for workload in state.store.workloads.values():
            owned = {pod.uid for pod in owned_pods(workload, state)} if workload.kind == kind else set()
            total += workload.replicas if owned & remaining else 0
            remaining -= owned
    return total


def _count(value: Any, total: int) -> int:
    """Convert a number or a percentage such as "50%" to a number of pods, rounding up."""
    if isinstance(value, str) and value.removesuffix("%").isdecimal():
        return math.ceil(int(value.removesuffix("%")) * total / 100)
    return value if isinstance(value, int) else 0
