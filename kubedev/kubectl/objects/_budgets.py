"""The status of a PodDisruptionBudget. Go: `pkg/controller/disruption/disruption.go`."""

import math
from typing import Any

from kubedev.api.matching.label_selector import from_label_selector
from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.cluster.controllers._workloads.queries import owner_key, ready_since
from kubedev.cluster.state import ClusterState
from kubedev.kubectl.objects.values import Json, dig


def covers(budget: PodDisruptionBudget, pod: Pod) -> bool:
    """Return whether a budget applies to a pod."""
    return pod.namespace == budget.namespace and from_label_selector(budget.selector).matches(pod.labels)


def is_healthy(pod: Pod) -> bool:
    """Return whether a pod is ready and isn't being deleted."""
    return ready_since(pod) is not None and pod.deletion_timestamp is None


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
    workloads = state.store.workloads
    owners = {key for pod in pods if (key := owner_key(pod)) in workloads}
    scaled = (workloads.get(key) for key in {owner_key(workloads[key]) or key for key in owners})
    return sum(
        workload.replicas for workload in scaled if workload and workload.kind not in ("Job", "DaemonSet")
    )


def _count(value: Any, total: int) -> int:
    """Convert a number or a percentage such as "50%" to a number of pods, rounding up."""
    if isinstance(value, str) and value.removesuffix("%").isdecimal():
        return math.ceil(int(value.removesuffix("%")) * total / 100)
    return value if isinstance(value, int) else 0
