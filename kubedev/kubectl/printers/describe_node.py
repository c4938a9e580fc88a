"""`kubectl describe node`. Go: `k8s.io/kubectl/pkg/describe/describe.go: describeNode, describeNodeResource`."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import reduce

from kubedev.api.defaults import apply_gates
from kubedev.api.objects import Container, Pod, ResourceList
from kubedev.api.quantity import Quantity
from kubedev.api.requests import add_lists, pod_requests
from kubedev.api.versions import POD_LEVEL_RESOURCES
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.printers.describe import labels_and_annotations, multiline_field
from kubedev.kubectl.printers.tables import node_roles
from kubedev.kubectl.printers.text import format_age, format_date, get_quantity

__all__ = ["describe_node"]

STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage")
SYSTEM_INFO = {
    "Machine ID": "machineID",
    "System UUID": "systemUUID",
    "Boot ID": "bootID",
    "Kernel Version": "kernelVersion",
    "OS Image": "osImage",
    "Operating System": "operatingSystem",
    "Architecture": "architecture",
    "Container Runtime Version": "containerRuntimeVersion",
    "Kubelet Version": "kubeletVersion",
    "Kube-Proxy Version": "kubeProxyVersion",
}


def describe_node(node: Json, pods: Sequence[Json], heartbeat: str | None, now: float) -> Iterator[str]:
    """Yield the lines that describe a node, except for the Events section.

    `pods` are the node's pods that haven't terminated, and `heartbeat` is when its kubelet last renewed its lease.
    """
    name, spec, status = node["metadata"]["name"], node["spec"], node["status"]
    yield f"Name:\t{name}"
    yield f"Roles:\t{node_roles(node)}"
    yield from labels_and_annotations(node)
    yield f"CreationTimestamp:\t{format_date(node['metadata']['creationTimestamp'])}"
    taints = sorted(spec.get("taints", ()), key=lambda taint: f"{taint['effect']},{taint['key']}")
    yield from multiline_field("Taints", map(_taint, taints))
    yield f"Unschedulable:\t{str(spec.get('unschedulable', False)).lower()}"
    yield f"Lease:\n  HolderIdentity:\t{name}\n  AcquireTime:\t<unset>\n  RenewTime:\t{format_date(heartbeat)}"
    if "conditions" in status:
        yield "Conditions:\n  Type\tStatus\tLastHeartbeatTime\tLastTransitionTime\tReason\tMessage"
        yield "  ----\t------\t-----------------\t------------------\t------\t-------"
    for condition in status.get("conditions", ()):
        times = (
            format_date(condition.get("lastHeartbeatTime")),
            format_date(condition.get("lastTransitionTime")),
        )
        cells = (
            condition.get("type", ""),
            condition.get("status", ""),
            *times,
            condition.get("reason", ""),
            condition.get("message", ""),
        )
        yield "  " + " \t".join(cells)
    yield "Addresses:"
    yield from (
        f"  {dig(address, 'type')}:\t{dig(address, 'address')}" for address in status.get("addresses", ())
    )
    for key in ("capacity", "allocatable"):
        if status.get(key):
            yield f"{key.title()}:"
            yield from (f"  {resource}:\t{amount}" for resource, amount in sorted(status[key].items()))
    yield "System Info:"
    yield from (f"  {title}:\t{status['nodeInfo'][key]}" for title, key in SYSTEM_INFO.items())
    if "podCIDR" in spec:
        yield f"PodCIDR:\t{spec['podCIDR']}\nPodCIDRs:\t{','.join(spec.get('podCIDRs', [spec['podCIDR']]))}"
    if "providerID" in spec:
        yield f"ProviderID:\t{spec['providerID']}"
    yield from _resources(status.get("allocatable") or status.get("capacity", {}), pods, now)


def _taint(taint: Json) -> str:
    value = f"={taint['value']}" if "value" in taint else ""
    return f"{taint['key']}{value}:{taint['effect']}"


def _resources(allocatable: Json, pods: Sequence[Json], now: float) -> Iterator[str]:
    def with_percentage(amounts: ResourceList, name: str) -> str:
        amount, total = amounts.get(name, Quantity()), get_quantity(allocatable, name).milli_value()
        return f"{amount.canonical()} ({int(amount.milli_value() / total * 100) if total else 0}%)"

    yield f"Non-terminated Pods:\t({len(pods)} in total)"
    yield "  Namespace\tName\t\tCPU Requests\tCPU Limits\tMemory Requests\tMemory Limits\tAge"
    yield "  ---------\t----\t\t------------\t----------\t---------------\t-------------\t---"
    amounts = [_requests_and_limits(apply_gates(Pod.parse(pod), (POD_LEVEL_RESOURCES,))) for pod in pods]
    for pod, requests_and_limits in zip(pods, amounts, strict=True):
        metadata = pod["metadata"]
        shares = "\t".join(
            with_percentage(resource_list, name)
            for name in ("cpu", "memory")
            for resource_list in requests_and_limits
        )
        age = format_age(metadata["creationTimestamp"], now)
        yield f"  {metadata['namespace']}\t{metadata['name']}\t\t{shares}\t{age}"

    yield "Allocated resources:\n  (Total limits may be over 100 percent, i.e., overcommitted.)"
    yield "  Resource\tRequests\tLimits\n  --------\t--------\t------"
    empty: ResourceList = {}
    requests, limits = (
        reduce(add_lists, (requests_and_limits[side] for requests_and_limits in amounts), empty)
        for side in (0, 1)
    )
    huge_pages = sorted(name for name in allocatable if name.startswith("hugepages-"))
    for name in (*STANDARD_RESOURCES, *huge_pages):
        yield f"  {name}\t{with_percentage(requests, name)}\t{with_percentage(limits, name)}"
    for name in sorted(allocatable.keys() - {*STANDARD_RESOURCES, *huge_pages, "pods"}):
        yield f"  {name}\t{requests.get(name, Quantity()).canonical()}\t{limits.get(name, Quantity()).canonical()}"


def _requests_and_limits(pod: Pod) -> tuple[ResourceList, ResourceList]:
    """Return a pod's total requests and total limits.

    Limits are added up in the same way as requests. However, the pod's overhead counts only for resources that
    have a limit.
    """

    def limits_as_requests(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(replace(container, requests=container.limits) for container in containers)

    names_with_limits = {
        name for container in (*pod.init_containers, *pod.containers) for name in container.limits
    }
    names_with_limits.update(pod.resources.limits if pod.resources else ())
    limits_pod = replace(
        pod,
        containers=limits_as_requests(pod.containers),
        init_containers=limits_as_requests(pod.init_containers),
        resources=pod.resources and replace(pod.resources, requests=pod.resources.limits),
        overhead={name: amount for name, amount in pod.overhead.items() if name in names_with_limits},
    )
    return pod_requests(pod), pod_requests(limits_pod)
