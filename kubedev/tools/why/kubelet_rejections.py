"""Explain why a kubelet rejected or terminated a pod.

The input is a *dump*, which is the saved output of `kubectl get` for a real cluster.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from kubedev.api.immutable import replace
from kubedev.api.names import CPU, PODS
from kubedev.api.objects import Pod
from kubedev.api.quantity import MILLI
from kubedev.api.requests import compute_pod_resource_request
from kubedev.tools.dump.controller_labels import JOB_INDEX_LABEL
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.amounts import amounts_by_name
from kubedev.tools.why.new_pods import workload_of
from kubedev.tools.why.rejection_groups import Holder, count_unhealthy, find_holders

__all__ = ["REASONS", "Reason", "Rejection", "ResourceUsage", "explain_rejection"]


@dataclass(frozen=True, slots=True)
class Reason:
    """The explanation of one `status.reason`: what it means, what to check next, and which lab covers it."""

    meaning: str
    next_step: str
    lab: str = ""


ALLOCATE_LAB, NUMA_LAB, FITS_LAB = "04-allocate", "06-numa-merge", "09-fits"
PREEMPTION_LAB, PRESSURE_LAB, CPU_LAB = "11-queue-and-preemption", "12-pressure", "13-cpus-are-not-devices"
SHUTDOWN = Reason(
    "The pod was stopped or rejected because its node was shutting down.",
    "Find out when and why the node shut down.",
)
REASONS: Mapping[str, Reason] = {
    "UnexpectedAdmissionError": Reason(
        "The kubelet couldn't allocate the pod's resources.",
        "If the error is about a device, check that its plugin is registered and which devices it reports as healthy. "
        "Otherwise, read the kubelet's log.",
        ALLOCATE_LAB,
    ),
    "TopologyAffinityError": Reason(
        "The kubelet didn't find enough free devices, CPUs or memory on NUMA nodes that the Topology Manager's policy "
        "accepts. The scheduler doesn't know about NUMA nodes.",
        "Check topologyManagerPolicy, and run `kubedev devices` on the node to see what is in use on each NUMA node.",
        NUMA_LAB,
    ),
    "SMTAlignmentError": Reason(
        "With the full-pcpus-only option, the CPU Manager assigns only whole cores. Either the CPU request "
        "isn't a multiple of the number of threads per core, or too few whole cores are free.",
        "Check cpuManagerPolicyOptions and the container's CPU request.",
        CPU_LAB,
    ),
    "OutOf": Reason(
        "The kubelet checked the pod's requests and found that they didn't fit. For example, another pod arrived "
        "first, the node's allocatable amount dropped, or the pod bypassed the scheduler.",
        "Check whether allocatable changed, and look for pods that bypass the scheduler, such as static pods.",
        FITS_LAB,
    ),
    "NodeAffinity": Reason(
        "The node's labels didn't match the pod's nodeSelector or node affinity. For example, the labels changed, "
        "the pod bypassed the scheduler, or a kubelet that had just restarted didn't have the current labels yet.",
        "Check the node's labels.",
        FITS_LAB,
    ),
    "NodeName": Reason(
        "The pod is assigned to a different node.", "Check the pod's spec.nodeName.", FITS_LAB
    ),
    "NodePorts": Reason(
        "Another pod on the node was using one of this pod's host ports.",
        "Check the hostPort and hostNetwork settings of the pods on the node.",
        FITS_LAB,
    ),
    "TaintToleration": Reason(
        "The node had a NoExecute taint that the pod doesn't tolerate.",
        "Check the node's taints and conditions.",
        FITS_LAB,
    ),
    "PodOSSelectorNodeLabelDoesNotMatch": Reason(
        "The pod's kubernetes.io/os label doesn't match the node's operating system.",
        "Check the pod's labels.",
        FITS_LAB,
    ),
    "PodOSNotSupported": Reason(
        "The pod's spec.os doesn't match the node's operating system.", "Check the pod's spec.os."
    ),
    "Preempting": Reason(
        "The kubelet evicted the pod to make room for a critical pod, such as a static pod.",
        "Find out which critical pod arrived, and why the node was full.",
        PRESSURE_LAB,
    ),
    "Preempted": Reason(
        "The scheduler evicted the pod to make room for a pod with a higher priority.",
        "Check the pod's events to see which pod preempted it.",
        PREEMPTION_LAB,
    ),
    "Evicted": Reason(
        "The kubelet evicted or rejected the pod, because the node was low on a resource or the pod exceeded a "
        "storage limit. The message above says which.",
        "Check the node's conditions, and compare the pod's usage with its requests and limits.",
        PRESSURE_LAB,
    ),
    "NodeShutdown": SHUTDOWN,
    "Terminated": SHUTDOWN,
}
"""The explanation for each `status.reason`. The entry "OutOf" covers `OutOfcpu`, `OutOfmemory`, and so on."""
_CPU_ERROR = Reason(
    "The CPU Manager couldn't find enough exclusive CPUs for the pod.",
    "Check the kubelet's reserved CPUs, and the assignments in the node's cpu_manager_state file.",
    CPU_LAB,
)
_OTHER_ERRORS = {
    "not enough cpus available": _CPU_ERROR,
    "failed to allocate cpus": _CPU_ERROR,
    "[memorymanager]": Reason(
        "The Memory Manager couldn't reserve the pod's memory or huge pages on suitable NUMA nodes.",
        "Check the kubelet's reservedMemory, and the assignments in the node's memory_manager_state file.",
        NUMA_LAB,
    ),
    "recover from admission failure": Reason(
        "This critical pod didn't fit, and the kubelet couldn't make room by evicting other pods.",
        "Compare the pod's requests with the node's allocatable resources.",
        PRESSURE_LAB,
    ),
}
"""The causes of an UnexpectedAdmissionError other than the device manager. Each key is a phrase in the message."""
DEVICE_ERROR_EXPLANATIONS: Mapping[str, str] = {
    "rpc error": "The device plugin returned an error or couldn't be reached.",
    "cannot allocate unregistered device": "The kubelet had no list of these devices from a plugin.",
    "no healthy devices present": "The kubelet knew of no healthy devices. That happens after a reboot or a kubelet "
    "restart until the plugin has registered, and also if the plugin has disconnected or lists no healthy devices.",
    "previously allocated devices are no longer healthy": "The container's devices were unhealthy or no longer listed.",
    "requested number of devices unavailable": "The container requested more devices than were healthy and free.",
}
"""Plain-language explanations of the kubelet's device errors. Each key is a phrase in the error message."""


@dataclass(frozen=True, slots=True)
class ResourceUsage:
    """How much of one resource the rejected pod requests, and how much of it the node has.

    `total_requested` is the sum over the pods on the node, and `unhealthy` is a number of devices. `capacity` and
    `allocatable` are None if the node doesn't advertise the resource.
    """

    resource: str
    pod_request: int
    capacity: int | None
    allocatable: int | None
    total_requested: int
    unhealthy: int


@dataclass(frozen=True, slots=True)
class Rejection:
    """An explanation of why a kubelet rejected or terminated a pod.

    Attributes:
        reason: The pod's `status.reason`.
        message: The pod's `status.message`.
        node: The node that the pod was assigned to.
        meaning: What the reason means.
        detail: What this particular message means, if kubedev recognizes it.
        next_step: What the user should check.
        lab: The lab that covers the topic, if any.
        usages: The node's numbers for each resource that the pod requests.
        holders: The pods on the node that compete with this pod. They request the same kind of device, or they request
            the resource that ran out.
        current_rejection: Why the kubelet would reject the pod now, or "" if the pod would be admitted. It is None
            if the node isn't in the dump.
        replacement_node: The node that a new copy of the pod would get, or "" if the copy would stay Pending. It is
            None if the original node isn't in the dump.
        settings: The relevant kubelet settings, if the dump includes a KubeletConfiguration.
    """

    reason: str
    message: str
    node: str
    meaning: str
    detail: str
    next_step: str
    lab: str
    usages: tuple[ResourceUsage, ...] = ()
    holders: tuple[Holder, ...] = ()
    current_rejection: str | None = None
    replacement_node: str | None = None
    settings: tuple[str, ...] = ()


def explain_rejection(dump: Dump, view: SchedulerView, pod: Pod) -> Rejection:
    """Explain why a pod failed on its node, and check whether it would fit now."""
    reason = REASONS.get(pod.reason) or (REASONS["OutOf"] if pod.reason.startswith("OutOf") else None)
    if reason is None:
        reason = Reason("kubedev doesn't recognize this reason.", "Check the containers' statuses and logs.")
    if pod.reason == "UnexpectedAdmissionError" and "rpc error" not in pod.message:
        reason = next((other for phrase, other in _OTHER_ERRORS.items() if phrase in pod.message), reason)
    detail = next(
        (explanation for phrase, explanation in DEVICE_ERROR_EXPLANATIONS.items() if phrase in pod.message),
        "",
    )
    rejection = Rejection(
        pod.reason, pod.message, pod.node_name, reason.meaning, detail, reason.next_step, reason.lab
    )
    info = view.node(pod.node_name)
    if info is None:
        return rejection
    new_pod = replace(
        pod, uid=f"{pod.uid}/replacement", phase="", reason="", message="", node_name="", conditions=()
    )
    replacement_node = (
        view.decide(new_pod).node_name if view.framework(new_pod).pre_enqueue(new_pod).is_success else ""
    )
    rejection = replace(rejection, replacement_node=replacement_node)
    requests = amounts_by_name(compute_pod_resource_request(pod))
    if pod.reason.startswith("OutOf") and pod.reason.removeprefix("OutOf") == PODS:
        requests = {**requests, PODS: 1}
    usages = []
    for name, amount in requests.items():
        capacity, allocatable = info.node.capacity.get(name), info.node.allocatable.get(name)
        scale = MILLI if name == CPU else 0
        used = len(info.pods) if name == PODS else info.requested.get(name)
        usages.append(
            ResourceUsage(
                name,
                amount,
                None if capacity is None else capacity.scaled_value(scale),
                None if allocatable is None else allocatable.scaled_value(scale),
                used,
                count_unhealthy(name, info.node),
            )
        )
    from kubedev.kubelet.predicates import admit_by_predicates  # the kubelet package is slow to import

    others = [pod_info.pod for pod_info in info.pods if pod_info.pod.uid != pod.uid]
    settings: tuple[str, ...] = ()
    if dump.kubelet is not None:
        config = dump.kubelet.config
        settings = tuple(
            f"{name}: {value}"
            for name, value in (
                ("topologyManagerPolicy", config.topology_manager_policy),
                ("topologyManagerScope", config.topology_manager_scope),
                ("cpuManagerPolicy", config.cpu_manager_policy),
                *config.topology_manager_policy_options,
                *config.cpu_manager_policy_options,
            )
        )
    admission = admit_by_predicates(info.node, replace(pod, phase="", node_name=pod.node_name), others)
    resources_to_list = [name for name in requests if "/" in name or pod.reason == f"OutOf{name}"]
    current_rejection = "" if admission.admit else f"{admission.reason}: {admission.message}"
    return replace(
        rejection,
        usages=tuple(usages),
        holders=tuple(find_holders(info, resources_to_list)),
        current_rejection=current_rejection,
        settings=settings,
    )


def find_newer_pod(dump: Dump, pod: Pod) -> Pod | None:
    """Return a newer pod of the same owner that may have replaced this one. Prefer one that runs on the same node."""
    newer = (
        other
        for other in dump.pods.values()
        if other.namespace == pod.namespace and other.phase != "Failed" and other.deletion_timestamp is None
        if pod.creation_timestamp and (other.creation_timestamp or 0) > pod.creation_timestamp
        if _can_replace(other, pod)
    )
    return max(newer, key=lambda one: (one.phase == "Running", one.node_name == pod.node_name), default=None)


def _can_replace(other: Pod, pod: Pod) -> bool:
    owner = next((one for one in pod.owner_references if one.controller), None)
    # A custom owner's pods may have different roles. Its kind can be Job too, but its API group has a dot.
    if owner is None or "." in owner.api_version:
        return False
    _, kind, _ = workload = workload_of(pod)
    if kind == "Deployment":  # After a rollout, the replacement belongs to another ReplicaSet.
        return workload_of(other) == workload
    # A StatefulSet isn't listed, because its pod is replaced under the same name.
    return (
        kind in ("ReplicaSet", "ReplicationController", "DaemonSet", "Job")
        and owner in other.owner_references
        and (kind != "DaemonSet" or other.node_name == pod.node_name)
        and other.labels.get(JOB_INDEX_LABEL) == pod.labels.get(JOB_INDEX_LABEL)
    )
