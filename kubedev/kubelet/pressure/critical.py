"""Critical pods, which get special treatment from the kubelet.

When the node is low on resources, the kubelet still admits critical pods and never evicts them. If a critical pod
doesn't fit, the kubelet preempts other pods to make room for it.

Go source: `pkg/kubelet/types/pod_update.go`.
"""

from kubedev.api.objects import Pod

__all__ = ["is_critical_pod", "is_mirror_pod", "is_node_critical_pod", "is_static_pod", "preemptable"]

SYSTEM_CRITICAL_PRIORITY = 2_000_000_000
SYSTEM_NODE_CRITICAL = "system-node-critical"
SOURCE_ANNOTATION, MIRROR_ANNOTATION = "kubernetes.io/config.source", "kubernetes.io/config.mirror"


def is_static_pod(pod: Pod) -> bool:
    """Return whether the kubelet got the pod from a file or URL instead of from the API server."""
    return pod.annotations.get(SOURCE_ANNOTATION, "api") != "api"


def is_mirror_pod(pod: Pod) -> bool:
    """Return whether the pod is the API server's copy of a static pod."""
    return MIRROR_ANNOTATION in pod.annotations


def is_critical_pod(pod: Pod) -> bool:
    """Return whether the pod is a static pod, is a mirror pod, or has a priority of at least 2,000,000,000."""
    by_priority = pod.priority is not None and pod.priority >= SYSTEM_CRITICAL_PRIORITY
    return by_priority or is_static_pod(pod) or is_mirror_pod(pod)


def is_node_critical_pod(pod: Pod) -> bool:
    """Return whether the pod is critical and has the priority class system-node-critical."""
    return is_critical_pod(pod) and pod.priority_class_name == SYSTEM_NODE_CRITICAL


def preemptable(preemptor: Pod, victim: Pod) -> bool:
    """Return whether `preemptor` may preempt `victim`.

    A critical pod may preempt any noncritical pod. Otherwise, the preemptor needs a strictly higher priority.
    """
    if is_critical_pod(preemptor) and not is_critical_pod(victim):
        return True
    if preemptor.priority is None or victim.priority is None:
        return False
    return preemptor.priority > victim.priority
