"""The scheduler's checks (predicates), which the kubelet repeats during admission using its own list of pods.

The rejection messages are Kubernetes' own.

Source: `pkg/kubelet/lifecycle/predicate.go: Admit, generalFilter`, `pkg/scheduler/eventhandlers.go:
AdmissionCheck`.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from kubedev.api.field_reader import Fields
from kubedev.api.immutable import replace
from kubedev.api.matching.node_selector import required_node_affinity
from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import Container, Node, Pod, ResourceList
from kubedev.api.requests import compute_pod_resource_request
from kubedev.core.fits import InsufficientResource, fits
from kubedev.core.node_info import NodeInfo
from kubedev.kubelet.pressure.critical import is_static_pod
from kubedev.kubelet.pressure.critical_preemption import (
    PredicateFailure,
    Preemption,
    handle_admission_failure,
)
from kubedev.scheduler.plugins.node_affinity import NodeAffinity
from kubedev.scheduler.plugins.node_name import NodeName
from kubedev.scheduler.plugins.node_ports import NodePorts, host_ports
from kubedev.scheduler.plugins.taint_toleration import find_matching_untolerated_taint

__all__ = ["PredicateAdmission", "admit_by_predicates"]

OS_LABEL, NODE_OS = "kubernetes.io/os", "linux"


@dataclass(frozen=True, slots=True)
class PredicateAdmission:
    """The result of the predicates. `reason` and `message` go into a rejected pod's status, and are otherwise empty.

    `insufficient` lists the resources that the node lacks. A critical pod, such as a static pod or one with a system
    priority class, can be admitted anyway. In that case, `preemption` lists the pods to evict.
    """

    admit: bool
    reason: str = ""
    message: str = ""
    insufficient: tuple[InsufficientResource, ...] = ()
    preemption: Preemption = field(default_factory=Preemption)


def admit_by_predicates(
    node: Node,
    pod: Pod,
    others: Iterable[Pod],
    scalars: Mapping[str, int] | None = None,
    switches: Collection[str] = (),
) -> PredicateAdmission:
    """Check whether the pod fits on the node alongside the other pods, and report the first failure.

    `scalars` overrides the node's allocatable amounts of scalar resources, such as devices and huge pages. The node's
    status may list fewer devices than are already allocated, for example right after a kubelet restart. The caller
    then passes higher amounts, so that a pod isn't rejected for lack of devices that it already holds. `switches` names
    the enabled feature flags.

    A request for an extended resource that the node doesn't list is ignored, because the kubelet assumes that it is a
    cluster-level resource managed elsewhere.
    """
    if pod.labels.get(OS_LABEL, NODE_OS) != NODE_OS:
        text = "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label"
        return PredicateAdmission(False, "PodOSSelectorNodeLabelDoesNotMatch", text)
    if (os := Fields.of(pod.manifest).child("spec").child("os")).values and os.text("name") != NODE_OS:
        text = "Failed to admit pod as the OS field doesn't match node OS"
        return PredicateAdmission(False, "PodOSNotSupported", text)
    others = tuple(others)
    if node.labels:  # the kubelet sets its OS label before it checks node affinity
        node = replace(node, labels={**node.labels, OS_LABEL: NODE_OS})
    node_info = NodeInfo.of(node, others)
    if scalars is not None:
        node_info = replace(node_info, allocatable=replace(node_info.allocatable, scalar_resources=scalars))
    checked_pod = _without_missing_resources(pod, node_info)
    insufficient = fits(compute_pod_resource_request(checked_pod, switches), node_info)
    reasons: tuple[InsufficientResource | PredicateFailure, ...] = insufficient
    reasons += tuple(_failures(checked_pod, node_info))
    if not reasons:
        return PredicateAdmission(True)
    handling = handle_admission_failure(pod, reasons, others)
    if handling.preemption.error:
        text = (
            "Unexpected error while attempting to recover from admission failure: preemption: error finding a "
            f"set of pods to preempt: {handling.preemption.error}"
        )
        return PredicateAdmission(False, "UnexpectedAdmissionError", text, insufficient, handling.preemption)
    if not handling.remaining:
        return PredicateAdmission(True, "", "", insufficient, handling.preemption)
    return PredicateAdmission(False, *_describe_failure(handling.remaining[0]), insufficient)


def _describe_failure(reason: InsufficientResource | PredicateFailure) -> tuple[str, str]:
    if isinstance(reason, PredicateFailure):
        return reason.name, f"Predicate {reason.name} failed: {reason.description}"
    text = (
        f"Node didn't have enough resource: {reason.resource_name}, requested: {reason.requested}, "
        f"used: {reason.used}, capacity: {reason.capacity}"
    )
    return f"OutOf{reason.resource_name}", text


def _failures(pod: Pod, node_info: NodeInfo) -> Iterator[PredicateFailure]:
    checks = (
        ("NodeAffinity", NodeAffinity().filter(required_node_affinity(pod), pod, node_info)),
        ("NodeName", NodeName().filter(None, pod, node_info)),
        ("NodePorts", NodePorts().filter(host_ports(pod), pod, node_info)),
    )
    for name, status in checks:
        if not status.is_success:
            yield PredicateFailure(name, status.message)
    taints = () if is_static_pod(pod) else node_info.node.taints
    if find_matching_untolerated_taint(taints, pod.tolerations, ("NoExecute",)) is not None:
        yield PredicateFailure("TaintToleration", "node(s) had taints that the pod didn't tolerate")


def _without_missing_resources(pod: Pod, node_info: NodeInfo) -> Pod:
    node_resources = node_info.allocatable.scalar_resources
    requested_names = {
        name for container in (*pod.containers, *pod.init_containers) for name in container.requests
    }
    if not any(is_extended_resource_name(name) and name not in node_resources for name in requested_names):
        return pod

    def filter_containers(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(replace(c, requests=filter_requests(c.requests)) for c in containers)

    def filter_requests(requests: ResourceList) -> ResourceList:
        return {
            name: quantity
            for name, quantity in requests.items()
            if not is_extended_resource_name(name) or name in node_resources
        }

    return replace(
        pod,
        containers=filter_containers(pod.containers),
        init_containers=filter_containers(pod.init_containers),
    )
