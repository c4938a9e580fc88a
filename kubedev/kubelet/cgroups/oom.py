"""The oom_score_adj value, which tells the kernel what to kill first when the node runs out of memory.

The value matters when memory runs out before the kubelet has had time to evict a pod.

Go source: `pkg/kubelet/qos/policy.go: GetContainerOOMScoreAdjust`.
"""

from dataclasses import replace

from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.names import CPU, MEMORY
from kubedev.api.objects import Container, Pod, ResourceList
from kubedev.api.qos import BEST_EFFORT, GUARANTEED, get_pod_qos
from kubedev.api.quantity import Quantity
from kubedev.api.requests import pod_requests
from kubedev.kubelet.pressure.critical import is_node_critical_pod

__all__ = ["container_oom_score_adjust", "divide_truncating"]

GUARANTEED_ADJUST, BEST_EFFORT_ADJUST = -997, 1000


def divide_truncating(number: int, divisor: int) -> int:
    """Divide two integers and truncate toward zero, as Go does."""
    quotient = abs(number) // abs(divisor)
    return quotient if (number < 0) == (divisor < 0) else -quotient


def container_oom_score_adjust(
    pod: Pod, container: Container, memory_capacity: int, pod_level_resources: bool = False
) -> int:
    """Return a container's oom_score_adj on a machine with `memory_capacity` bytes of memory.

    Guaranteed and node-critical pods get -997, and BestEffort pods get 1000. Burstable pods get 3 to 999, with lower
    values for containers that request more of the machine's memory. A sidecar's value is never higher than that of
    the app container with the smallest request.

    `pod_level_resources` is the PodLevelResources feature gate, which is on by default from v1.34. If the gate is on
    and the pod requests more memory than its containers do, the extra memory is divided equally among the containers.
    """
    if is_node_critical_pod(pod):
        return GUARANTEED_ADJUST
    pod_level = _pod_level(pod) if pod_level_resources else None
    qos = get_pod_qos(
        pod if pod_level is None else replace(pod, containers=(pod_level,), init_containers=())
    ).qos_class
    if qos in (GUARANTEED, BEST_EFFORT):
        return GUARANTEED_ADJUST if qos == GUARANTEED else BEST_EFFORT_ADJUST
    extra = _unclaimed_memory_share(pod, pod_level.requests) if pod_level is not None else 0
    adjust = _adjust_for_request(_memory(container) + extra, memory_capacity)
    if container.restartable and any(c.name == container.name for c in pod.init_containers):
        smallest = min(map(_memory, pod.containers))
        adjust = min(adjust, _adjust_for_request(smallest + extra, memory_capacity))
    if adjust < 1000 + GUARANTEED_ADJUST:
        return 1000 + GUARANTEED_ADJUST
    return adjust - 1 if adjust == BEST_EFFORT_ADJUST else adjust


def _memory(container: Container) -> int:
    return container.requests.get(MEMORY, Quantity()).value()


def _adjust_for_request(memory: int, capacity: int) -> int:
    return 1000 - divide_truncating(wrap_int64(1000 * memory), capacity)


def _pod_level(pod: Pod) -> Container | None:
    """Return the pod-level CPU and memory as a container, for computing the QoS class. Returns None if unset."""
    if pod.resources is None:
        return None
    return Container(
        "", requests=_cpu_and_memory(pod.resources.requests), limits=_cpu_and_memory(pod.resources.limits)
    )


def _cpu_and_memory(quantities: ResourceList) -> ResourceList:
    return {name: quantities[name] for name in (CPU, MEMORY) if name in quantities}


def _unclaimed_memory_share(pod: Pod, requests: ResourceList) -> int:
    """Return each container's share, in bytes, of the pod-level memory request that no container has claimed.

    For example, if the pod requests 4 GiB and its two containers request 1 GiB each, the share is 1 GiB.
    """
    if not requests.get(MEMORY):
        return 0
    container_total = (
        pod_requests(replace(pod, overhead={}, gates=frozenset())).get(MEMORY, Quantity()).value()
    )
    containers = len(pod.containers) + len(pod.init_containers)
    return divide_truncating(requests[MEMORY].value() - container_total, containers)
