"""Account for the pods of a workload that have a node: those that crash, were rejected, or aren't ready."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice

from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.scheduler.event_handlers import FINISHED_PHASES
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump, was_rejected
from kubedev.tools.why._containers import describe_blocker, find_blocker, pod_status
from kubedev.tools.why._node_facts import describe_conditions
from kubedev.tools.why.wording import abbreviate, format_count

MAX_NODE_LINES = 4


def find_trouble(dump: Dump, pod: Pod) -> str:
    """Return a short label for what is wrong with a pod, or "" if it is fine, has succeeded or has no node yet."""
    if was_rejected(pod.phase, pod.reason):
        return f"Rejected or terminated on the node ({pod.reason})"
    if pod.phase == "Failed":
        return f"Failed ({pod.reason})" if pod.reason else "Failed"
    if pod.phase == "Succeeded":
        return ""
    if pod.deletion_timestamp is not None:
        return "Being deleted"
    if not pod.node_name:
        return ""
    if pod.phase == "Unknown":
        return "In an unknown state"
    blocker = find_blocker(dump, pod)
    if blocker and blocker.is_failing:
        return f"Failing in {blocker}"
    if pod.phase == "Pending":
        return "Still starting"
    conditions = pod_status(dump, pod).children("conditions")
    if blocker or any(one.text("type") == "Ready" and one.text("status") != "True" for one in conditions):
        return "Running but not ready"
    return ""


def describe_pods(dump: Dump, pods: Sequence[Pod]) -> Iterator[str]:
    """Group a workload's pods by what is wrong with them, and give the details of the newest one in each group."""
    groups: dict[str, list[Pod]] = {}
    for pod in sorted(pods, key=lambda pod: -(pod.creation_timestamp or 0)):
        if trouble := "Succeeded" if pod.phase == "Succeeded" else find_trouble(dump, pod):
            groups.setdefault(trouble, []).append(pod)
    for trouble, members in groups.items():
        nodes = sorted({pod.node_name for pod in members if pod.node_name})
        where = f" on {abbreviate(nodes, 4)}" if nodes else ""
        names = abbreviate(list(map(key_of, members)), 2)
        yield f"{trouble}: {format_count(len(members), 'pod')}{where} ({names})."
        if details := list(_describe_pod(dump, members[0])):
            if len(members) > 1:
                yield f"  The newest is {key_of(members[0])}."
            yield from (f"  {line}" for line in details)
    used = {pod.node_name for pod in pods if pod.phase not in FINISHED_PHASES}
    yield from islice(_describe_overcommitted_nodes(dump, pods), MAX_NODE_LINES)
    conditions = (line for node in dump.nodes if node.name in used for line in describe_conditions(node))
    yield from islice(conditions, MAX_NODE_LINES)


def _describe_pod(dump: Dump, pod: Pod) -> Iterator[str]:
    """Quote what the kubelet has reported about a pod. A Pending pod gets a report of its own instead."""
    if pod.phase not in ("Running", "Failed") or pod.deletion_timestamp is not None:
        return
    if pod.phase == "Failed" and (message := pod_status(dump, pod).text("message")):
        yield message
    elif blocker := find_blocker(dump, pod):
        yield from describe_blocker(pod, blocker)


def _describe_overcommitted_nodes(dump: Dump, pods: Sequence[Pod]) -> Iterator[str]:
    """Name the workload's nodes whose pods hold more of its devices than the node has allocatable."""
    names = {pod.node_name for pod in pods if pod.phase != "Succeeded"}
    resources = {
        name
        for pod in pods
        for name in compute_pod_resource_request(pod).scalar_resources
        if is_extended_resource_name(name)
    }
    # If no node lists a resource, a scheduler extender or a DRA driver may provide it.
    resources &= {name for node in dump.nodes for name in node.allocatable}
    if not resources:
        return
    held: dict[str, Counter[str]] = {name: Counter() for name in names}
    for pod in dump.pods.values():
        if pod.node_name in names and pod.phase not in FINISHED_PHASES:
            held[pod.node_name].update(compute_pod_resource_request(pod).scalar_resources)
    for node in dump.nodes:
        for resource in sorted(resources):
            allocatable = node.allocatable[resource].value() if resource in node.allocatable else 0
            if node.name in held and held[node.name][resource] > allocatable:
                yield (
                    f"Node {node.name} has {allocatable} allocatable {resource}, but its pods hold "
                    f"{held[node.name][resource]}. Some of those devices may be unhealthy, or their plugin may be down."
                )
