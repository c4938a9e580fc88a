"""Compute a pod's quality of service (QoS) class: Guaranteed, Burstable or BestEffort.

Only CPU and memory amounts above 0 count. Init containers count like any other container, so a single init
container without limits keeps the pod from being Guaranteed. If the pod sets pod-level resources (`spec.resources`),
the class depends only on those, and the containers' resources are ignored.

Go source: `pkg/apis/core/v1/helper/qos/qos.go`.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache

from kubedev.api.immutable import IdentityKey
from kubedev.api.names import CPU, MEMORY
from kubedev.api.objects import Container, Pod, ResourceList
from kubedev.api.quantity import Quantity
from kubedev.api.requests import add_lists, pod_level_resources

__all__ = ["QOSDecision", "QOSRule", "compute_pod_qos", "get_pod_qos"]

QOS_RESOURCES = (CPU, MEMORY)

GUARANTEED, BURSTABLE, BEST_EFFORT = "Guaranteed", "Burstable", "BestEffort"


class QOSRule(StrEnum):
    """The rules that can decide the QoS class, in the order they are checked."""

    STATUS = "the pod's status already has a class"
    POD_LEVEL = "the pod-level resources decide"
    NOTHING_SET = "no container requests or limits CPU or memory"
    LIMIT_MISSING = "not every container has both a CPU and a memory limit"
    REQUEST_DIFFERS = "the pod's requests and limits are not equal"
    ALL_EQUAL = "every container limits CPU and memory, and requests are equal to limits"


@dataclass(frozen=True, slots=True)
class QOSDecision:
    """A pod's QoS class and the rule that decided it.

    `because` names the container or resource that triggered the rule. `requests` and `limits` are the sums over
    all containers.
    """

    qos_class: str
    rule: QOSRule
    because: str
    requests: ResourceList
    limits: ResourceList


def get_pod_qos(pod: Pod) -> QOSDecision:
    """Return a pod's quality of service (QoS) class, and the rule that decided it. Go: `GetPodQOS`.

    If the pod's status already has a class, that one is returned. Otherwise the class is computed from the CPU
    and memory requests and limits. Devices don't affect the class.

    Args:
        pod: A pod whose defaults have been applied, such as one from `load`. This function doesn't fill in a missing
            request from the limit.

    Returns:
        A `QOSDecision`, whose `qos_class` is "Guaranteed", "Burstable", or "BestEffort". Its `rule` and `because`
        explain why.
    """
    if pod.qos_class:
        return QOSDecision(pod.qos_class, QOSRule.STATUS, f"status.qosClass: {pod.qos_class}", {}, {})
    return compute_pod_qos(pod)


def compute_pod_qos(pod: Pod) -> QOSDecision:
    """Compute the QoS class from requests and limits, without applying API defaults. Go: `ComputePodQOS`."""
    if (pod_level := pod_level_resources(pod)) is not None:
        return _pod_level_qos(qos_amounts(pod_level.requests), qos_amounts(pod_level.limits))
    return _qos(IdentityKey(pod.containers), IdentityKey(pod.init_containers))


@lru_cache(maxsize=256)  # called often, and pods from the same template share their containers
def _qos(
    containers_key: IdentityKey[tuple[Container, ...]],
    init_containers_key: IdentityKey[tuple[Container, ...]],
) -> QOSDecision:
    containers = (*containers_key.value, *init_containers_key.value)
    requests = sum_lists(qos_amounts(container.requests) for container in containers)
    limits = sum_lists(qos_amounts(container.limits) for container in containers)

    def decide(qos_class: str, rule: QOSRule, because: str = "") -> QOSDecision:
        return QOSDecision(qos_class, rule, because, requests, limits)

    if not requests and not limits:
        return decide(BEST_EFFORT, QOSRule.NOTHING_SET)
    if because := describe_missing_limit(containers):
        return decide(BURSTABLE, QOSRule.LIMIT_MISSING, because)
    if because := describe_mismatch(requests, limits):
        return decide(BURSTABLE, QOSRule.REQUEST_DIFFERS, because)
    return decide(GUARANTEED, QOSRule.ALL_EQUAL)


def _pod_level_qos(requests: ResourceList, limits: ResourceList) -> QOSDecision:
    missing = " and ".join(name for name in QOS_RESOURCES if name not in limits)
    because = f"spec.resources has no limit for {missing}" if missing else describe_mismatch(requests, limits)
    qos_class = BEST_EFFORT if not (requests or limits) else BURSTABLE if because else GUARANTEED
    return QOSDecision(qos_class, QOSRule.POD_LEVEL, because, requests, limits)


def qos_amounts(quantities: ResourceList) -> ResourceList:
    """Keep only the CPU and memory amounts that are above 0."""
    return {name: quantities[name] for name in QOS_RESOURCES if quantities.get(name, Quantity()).sign() > 0}


def sum_lists(lists: Iterable[ResourceList]) -> ResourceList:
    """Add up resource lists, resource by resource."""
    total: ResourceList = {}
    for quantities in lists:
        total = add_lists(total, quantities)
    return total


def describe_missing_limit(containers: Iterable[Container]) -> str:
    """Describe the first container that lacks a CPU or memory limit, or return "" if there is none."""
    for container in containers:
        missing = [name for name in QOS_RESOURCES if name not in qos_amounts(container.limits)]
        if missing:
            return f"container {container.name} has no limit for {' and '.join(missing)}"
    return ""


def describe_mismatch(requests: ResourceList, limits: ResourceList) -> str:
    """Describe the first resource whose total request and limit differ, or return "" if there is none."""
    for name in QOS_RESOURCES:
        if name not in requests:
            return f"no request for {name}"
        if requests[name] != limits[name]:
            return f"{name}: requests {requests[name]}, limits {limits[name]}"
    return ""
