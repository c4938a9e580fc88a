"""Recognize common situations that the scheduler's message doesn't reveal, such as a stuck rolling update.

`kubedev why` works on a *dump*, which is a saved copy of a cluster's objects. In this module, `view` is the scheduler's
view of that cluster, and `groups` has the nodes that can't run the pod, grouped by why they were rejected.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import product
from typing import Any

from kubedev.api.field_reader import Fields
from kubedev.api.matching.node_selector import required_node_affinity
from kubedev.api.names import PODS, is_extended_resource_name
from kubedev.api.objects import Node, Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.scheduler.cache.snapshot import priority_of
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._containers import Blocker, describe_last_exit, find_blocker, how_to_see_events
from kubedev.tools.why._nominations import find_terminating_victims
from kubedev.tools.why._other_gpus import (
    GPU_DRIVER,
    describe_free_device_classes,
    describe_free_gpu_resources,
    is_gpu,
)
from kubedev.tools.why._plugins.diagnosis import PluginReport, diagnose_plugin
from kubedev.tools.why._plugins.hardware import find_dra_nodes, find_evidence, find_related_evidence, offers
from kubedev.tools.why.claims import unallocated_claims
from kubedev.tools.why.rejection_groups import Cause, Group
from kubedev.tools.why.remedies.change import fits_without
from kubedev.tools.why.remedies.other_resources import (
    describe_sibling,
    free_by_node,
    free_siblings,
    is_misspelling,
)
from kubedev.tools.why.remedies.rolling_update import blocking_old_pod, deployment_of
from kubedev.tools.why.remedies.safety import kubectl_command
from kubedev.tools.why.remedies.search import preemption_of
from kubedev.tools.why.unmodeled_input import KUEUE_LABEL
from kubedev.tools.why.wording import abbreviate, describe_deadline

__all__ = ["Finding", "explain_stuck_pod", "find_underlying_causes"]

IMAGE_HINT = "Check the image's name and tag, and the pod's imagePullSecrets."
WAITING_HINTS: Mapping[str, str] = {
    "ContainerCreating": "The kubelet may still be mounting volumes, setting up the network or pulling the image.",
    "PodInitializing": "This container can't start until the init containers before it have finished.",
    "ErrImagePull": IMAGE_HINT,
    "ImagePullBackOff": IMAGE_HINT,
    "InvalidImageName": IMAGE_HINT,
    "CreateContainerConfigError": "Check its securityContext, and that its ConfigMaps and Secrets exist.",
    "CrashLoopBackOff": "It keeps failing. If it gets far enough to write a log, check that too.",
}
"""Maps the kubelet's reason why a container is waiting to a hint about what to check."""
PLUGIN_DOWN, OTHER_SCHEDULER = "device plugin down", "other scheduler"
INSTANCE_TYPE_LABEL = "node.kubernetes.io/instance-type"
MAX_CHECKED_HOLDERS = 1000
"""How many pods with devices to check for crashes. Reading a pod's status is slow."""
NODE_DOWN_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


@dataclass(frozen=True, slots=True)
class Finding:
    """A situation that kubedev recognized. `kind` identifies it for scripts, and `lines` explain it to people.

    `guess` is true if the input suggests this explanation, but doesn't establish it.
    """

    kind: str
    lines: tuple[str, ...]
    guess: bool = False


def find_underlying_causes(
    view: SchedulerView, decision: Decision, groups: Sequence[Group]
) -> Iterator[Finding]:
    """Yield each recognized situation that explains why the pod is unschedulable."""
    yield from detect_preemption_in_progress(view, decision)
    yield from detect_rolling_update(view, decision.pod)
    yield from detect_partly_started_jobs(view, decision.pod, groups)
    yield from detect_kept_room(view, decision.pod, groups)
    yield from detect_scattered_devices(view, decision.pod, groups)
    yield from detect_sibling_resources(view, decision.pod, groups)
    yield from detect_other_gpus(view, groups)


def check_device_plugins(
    dump: Dump, view: SchedulerView, pod: Pod, groups: Sequence[Group]
) -> Iterator[Finding]:
    """Look at the device plugin on each node that lacks a resource, or on a rejected pod's own node."""
    for resource, amount in compute_pod_resource_request(pod).scalar_resources.items():
        if "/" not in resource or not amount:
            continue
        if not pod.node_name and (found := list(detect_other_scheduler(view, pod, resource))):
            yield from found
            continue
        lacking = {Cause(resource, kind) for kind in ("absent", "none", "unhealthy")}
        names = {name for group in groups if lacking.intersection(group.causes) for name in group.nodes}
        empty = {info.name for info in view.nodes if not info.allocatable.get(resource)}
        if pod.node_name:
            names = empty & {pod.node_name}
        elif len(empty) == len(view.nodes):  # The pod needs the plugin, whatever else filters out the nodes.
            names = empty
        nodes = [info.node for info in view.nodes if info.name in names]
        if not pod.node_name and any(free >= amount for free in free_on_selected_nodes(view, pod, resource)):
            # The devices aren't what the pod lacks, so a plugin's trouble on a node that shows none is a distraction.
            nodes = [
                one for one in nodes if find_evidence(one, resource) or find_related_evidence(one, resource)
            ]
        report = PluginReport([])
        if nodes and is_extended_resource_name(resource):
            report = diagnose_plugin(dump, pod, resource, nodes)
        kind = PLUGIN_DOWN if report.is_down else "device plugin"
        found = [Finding(kind, tuple(report.lines), report.is_guess)] if report.lines else []
        needs_node = not pod.node_name and not find_dra_nodes(dump, resource)
        no_node = list(detect_missing_nodes(view, pod, resource, report.is_down)) if needs_node else []
        yield from found + no_node if report.is_failing else no_node + found


def free_on_selected_nodes(view: SchedulerView, pod: Pod, resource: str) -> Iterator[int]:
    """Yield the free amount of a resource on each node that matches the pod's selector."""
    affinity, free = required_node_affinity(pod), free_by_node(view, resource)
    return (free[info.name] for info in view.nodes if info.name in free and affinity.matches(info.node))


def detect_other_scheduler(view: SchedulerView, pod: Pod, resource: str) -> Iterator[Finding]:
    """Recognize a resource that pods run with, although no node advertises it."""
    if any(resource in info.node.allocatable for info in view.nodes):
        return
    users = (one.pod for info in view.nodes for one in info.pods if one.resource.get(resource))
    running = [one for one in users if one.phase == "Running"]
    if user := min(running, key=lambda one: one.scheduler_name == pod.scheduler_name, default=None):
        lines = (
            f"No node advertises {resource}, but {key_of(user)} runs with it under {user.scheduler_name}.",
            "That scheduler or an extender may count the resource itself. " + how_to_see_events(pod)
            if user.scheduler_name == pod.scheduler_name
            else f"That scheduler may count the resource itself, but this pod uses {pod.scheduler_name}. "
            "Check its schedulerName, and whether a webhook should have set that field.",
        )
        yield Finding(OTHER_SCHEDULER, lines, guess=True)


def detect_missing_nodes(
    view: SchedulerView, pod: Pod, resource: str, is_plugin_down: bool
) -> Iterator[Finding]:
    """Recognize that no node that the pod selects seems to have a device, as when its node pool has scaled to zero."""
    affinity = required_node_affinity(pod)
    selected = [info.node for info in view.nodes if affinity.matches(info.node)]
    if any(offers(node, resource) or find_evidence(node, resource) for node in selected):
        return
    if is_plugin_down and any(find_related_evidence(node, resource) for node in selected):
        return
    advertised = {name for info in view.nodes for name in info.allocatable.scalar_resources}
    if resource in advertised or not any(is_misspelling(resource, other) for other in advertised):
        subject = "No node" if len(selected) == len(view.nodes) else "No node that the pod selects"
        lines = [
            f"{subject} has {resource} in its capacity, or a label that names the device and its vendor.",
            *describe_instance_types(selected),
            "If such nodes come from a pool that has scaled to zero, it's up to the autoscaler to add one.",
        ]
        if pod.phase:  # so it exists in the cluster
            lines.append(f"An autoscaler says what it decided in the pod's events. {how_to_see_events(pod)}")
        yield Finding("no device node", tuple(lines), guess=True)


def describe_instance_types(nodes: Sequence[Node]) -> Iterator[str]:
    """List the nodes' instance types, rarest first. Only the reader can tell which of them have devices."""
    names: dict[str, list[str]] = {}
    for node in nodes:
        if name := node.labels.get(INSTANCE_TYPE_LABEL):
            names.setdefault(name, []).append(node.name)
    if types := sorted(names, key=lambda name: len(names[name])):
        listed = abbreviate([f"{name} ({abbreviate(names[name], 1)})" for name in types], 12)
        yield f"kubedev doesn't know which instance types have such devices, so check these: {listed}."


def find_failing_holders(
    dump: Dump, view: SchedulerView, groups: Sequence[Group]
) -> list[tuple[Pod, Blocker]]:
    """Return the pods that hold devices that the pod is short of, although they crash or can't start."""
    claimants = {key for group in groups for one in group.device_requests for key in one.holding_pods}
    holders = [dump.pods[key] for key in sorted(claimants) if key in dump.pods]
    for group in groups:
        held = [one.resource for one in group.causes if one.kind in ("in use", "unhealthy")]
        needed = {one.resource_name: one.requested for one in group.shortages}
        for info in filter(None, map(view.node, group.nodes)):
            # If the request exceeds allocatable, as when the plugin is down, removing a pod can't help.
            short = [name for name in held if "/" in name and needed[name] <= info.allocatable.get(name)]
            if short:
                holders += (one.pod for one in info.pods if any(map(one.resource.get, short)))
    holders = [pod for pod in holders if pod.deletion_timestamp is None]  # The others are meant to exit.
    blockers = ((pod, find_blocker(dump, pod)) for pod in holders[:MAX_CHECKED_HOLDERS])
    return [(pod, blocker) for pod, blocker in blockers if blocker and blocker.is_failing]


def describe_failing_holders(holders: Sequence[tuple[Pod, Blocker]]) -> Iterator[Finding]:
    """Describe the first few results of `find_failing_holders`."""
    lines = []
    for pod, blocker in holders[:3]:
        lines.append(f"{key_of(pod)} holds devices on {pod.node_name}, but is failing in its {blocker}.")
        lines += (f"  {line}" for line in describe_last_exit(blocker.status))
    if others := [key_of(pod) for pod, _ in holders[3:]]:
        lines.append(f"The same goes for {abbreviate(others, 4)}.")
    if lines:
        yield Finding("failing holder", tuple(lines))


def detect_kueue_gate(pod: Pod) -> Iterator[Finding]:
    """Recognize a pod that Kueue is holding back."""
    if any(gate.startswith("kueue.x-k8s.io/") for gate in pod.scheduling_gates):
        queue = f"the queue {pod.labels[KUEUE_LABEL]}" if pod.labels.get(KUEUE_LABEL) else "its queue"
        command = kubectl_command("get workloads", [], f"--namespace={pod.namespace}")
        lines = (
            f"Kueue removes its gate once {queue} has admitted the pod. Removing it yourself would bypass the queue.",
            f"To see whether the pod's Workload has been admitted, run: {command}",
        )
        yield Finding("queued", lines)


def detect_partly_started_jobs(view: SchedulerView, pod: Pod, groups: Sequence[Group]) -> Iterator[Finding]:
    """Recognize a Job whose other pods hold devices while this one waits for some."""
    jobs = [owner for owner in pod.owner_references if owner.kind.endswith("Job")]
    if not jobs:
        return
    short = {cause.resource for group in groups for cause in group.causes if cause.kind == "in use"}
    started = [
        key_of(one.pod)
        for info in view.nodes
        for one in info.pods
        if jobs[0] in one.pod.owner_references and one.pod.namespace == pod.namespace
        if any("/" in name and one.resource.get(name) for name in short)
    ]
    if started:
        lines = (
            f"Other pods of {jobs[0].kind} {jobs[0].name} already hold devices: {abbreviate(started, 4)}.",
            "If they wait for this pod, they never release them, and two such jobs can deadlock. Check their logs.",
        )
        yield Finding("partly started job", lines)


def _kept_for_others(view: SchedulerView, pod: Pod, node: str, resource: str) -> dict[str, int]:
    """Return how much of a node's resource is kept from this pod for each nominated pod. Go: `addNominatedPods`."""
    return {
        key_of(other): 1 if resource == PODS else compute_pod_resource_request(other).get(resource)
        for other in view.state.queue.nominator.pods_for_node(node)
        if other.uid != pod.uid and priority_of(other) >= priority_of(pod)
    }


def detect_kept_room(view: SchedulerView, pod: Pod, groups: Sequence[Group]) -> Iterator[Finding]:
    """Recognize that the scheduler is keeping a resource that the pod needs for a pod that has preempted others."""
    kept: set[str] = set()
    for group in groups:
        short = [cause.resource for cause in group.causes if cause.kind in ("in use", "unhealthy")]
        for node, resource in product(group.nodes, short):
            amounts = _kept_for_others(view, pod, node, resource)
            kept.update(f"{other} on {node}" for other in amounts if amounts[other])
    if kept:
        lines = (
            f"The scheduler is keeping room for {abbreviate(sorted(kept), 4)}.",
            "A waiting pod that is nominated for a node counts as being there, unless your pod has a higher priority.",
        )
        yield Finding("nominated pod", lines)


def detect_scattered_devices(view: SchedulerView, pod: Pod, groups: Sequence[Group]) -> Iterator[Finding]:
    """Recognize that the nodes have enough free devices in total, but none has enough by itself."""
    short = {one.resource_name: one.requested for group in groups for one in group.shortages}
    for name, requested in short.items():
        usable = {node for group in groups if Cause(name, "in use") in group.causes for node in group.nodes}
        free = {
            node: left
            for node, count in free_by_node(view, name).items()
            if node in usable and (left := count - sum(_kept_for_others(view, pod, node, name).values())) > 0
        }
        if "/" in name and sum(free.values()) >= requested:
            where = abbreviate([f"{count} on {node}" for node, count in free.items()], 4)
            line = (
                f"The free {name} devices are scattered ({where}), and the pod needs {requested} on one node."
            )
            yield Finding("scattered devices", (line,))


def detect_preemption_in_progress(view: SchedulerView, decision: Decision) -> Iterator[Finding]:
    """Recognize a pod that is waiting for the pods it preempted to exit."""
    pod, preemption = decision.pod, preemption_of(decision)
    info = view.node(pod.nominated_node_name)
    if info is None or preemption is None:
        return
    victims = find_terminating_victims(view, pod)
    if not victims:
        return
    if fits_without(view, pod, victims):
        outlook = "The pod will fit once they are gone."
    elif preemption.not_eligible:
        outlook = "Even when they are gone, the pod won't fit yet, so the scheduler will have to try again."
    else:
        return  # the nomination is out of date, and the scheduler is already looking elsewhere
    lines = (
        f"Preemption is in progress, and the scheduler has nominated node {info.name} for this pod.",
        f"These lower-priority pods are still terminating there: {abbreviate(list(map(key_of, victims)), 8)}.",
        outlook,
        describe_deadline(victims),
    )
    yield Finding("preemption in progress", lines)


def detect_rolling_update(view: SchedulerView, pod: Pod) -> Iterator[Finding]:
    """Recognize a rolling update in which the new pod needs the room that an old pod still occupies."""
    if (old := blocking_old_pod(view, pod)) is not None:
        lines = (
            f"The Deployment {deployment_of(view, pod)} is in the middle of a rolling update.",
            f"This pod needs the room that {key_of(old)}, from another revision, occupies on {old.node_name}.",
            "If maxUnavailable keeps the old pod running until the new one is ready, the update is stuck.",
        )
        yield Finding("rolling update", lines)


def detect_sibling_resources(view: SchedulerView, pod: Pod, groups: Sequence[Group]) -> Iterator[Finding]:
    """Recognize free devices that are advertised under a related name, such as `nvidia.com/gpu.shared`."""
    for name in sorted(
        {cause.resource for group in groups for cause in group.causes if "/" in cause.resource}
    ):
        lines = [
            f"{other} ({describe_sibling(other, view)}): {sum(free.values())} free on {abbreviate(list(free), 4)}"
            for other, free in free_siblings(view, name).items()
            if not compute_pod_resource_request(pod).get(other)
        ]
        if lines:
            heading = f"The pod requests {name}, so it can't use these related resources, which have different names:"
            yield Finding("sibling resource", (heading, *lines))


def detect_other_gpus(view: SchedulerView, groups: Sequence[Group]) -> Iterator[Finding]:
    """Recognize free GPUs that come from another vendor, or that are offered in a way that the pod doesn't use."""
    short = set(filter(is_gpu, {cause.resource for group in groups for cause in group.causes}))
    claims_gpus = any(
        GPU_DRIVER.search(one.counts.device_class) for group in groups for one in group.device_requests
    )
    if short and (lines := list(describe_free_device_classes(view))):
        heading = (
            "These devices come from Dynamic Resource Allocation, so a pod needs a ResourceClaim for them:"
        )
        yield Finding("device class", (heading, *lines))
    if (short or claims_gpus) and (lines := list(describe_free_gpu_resources(view, short))):
        heading = (
            "These devices are free under other resource names. They may need a different image or driver:"
        )
        yield Finding("other gpus", (heading, *lines))


def explain_stuck_pod(dump: Dump, view: SchedulerView, pod: Pod) -> Iterator[Finding]:
    """Explain a pod that has a node but whose containers aren't running."""
    # `pod` doesn't include the containers' statuses, so read them from its manifest.
    read_manifest = dump.pod_documents.get(key_of(pod))
    waiting = list(describe_waiting_containers(read_manifest())) if read_manifest and pod.phase else []
    if pod.phase != "Pending" and not waiting:
        return
    lines = ["The scheduler's work is done. Starting the containers is up to the node's kubelet.", *waiting]
    if not waiting:
        lines.append("The pod is still Pending, and the kubelet hasn't reported any waiting containers.")
    if pod.phase == "Pending" and (claims := list(unallocated_claims(view, pod))):
        lines = [
            *(f"The pod can't start, because its ResourceClaim {key} isn't allocated." for key in claims),
            "Only the scheduler allocates claims, and setting nodeName bypasses it. "
            "If the pod's manifest sets nodeName, create the pod again with a nodeSelector instead.",
            *(line for line in waiting if line.strip() != WAITING_HINTS["ContainerCreating"]),
        ]
    info = view.node(pod.node_name)
    if info is None:
        lines.append(f"Node {pod.node_name} isn't in the dump. Check that it still exists.")
    elif any(taint.key in NODE_DOWN_TAINTS for taint in info.node.taints):
        lines.append(f"Node {pod.node_name} isn't ready, so its kubelet may not be running.")
    describe = kubectl_command("describe pod", [pod.name], f"--namespace={pod.namespace}")
    yield Finding("stuck on node", (*lines, f"To see the pod's events, run: {describe}"))


def describe_waiting_containers(manifest: Mapping[str, Any]) -> Iterator[str]:
    """Yield the kubelet's reason and message for each waiting container, followed by a hint if there is one."""
    status = Fields.of(manifest).child("status")
    for field, noun in (("initContainerStatuses", "Init container"), ("containerStatuses", "Container")):
        for container in status.children(field):
            waiting = container.child("state").child("waiting")
            if reason := waiting.text("reason"):
                message = f": {waiting.text('message')}" if waiting.text("message") else ""
                yield f"{noun} {container.text('name')} is waiting ({reason}){message}"
                yield from (f"  {line}" for line in describe_last_exit(container))
                if reason in WAITING_HINTS:
                    yield f"  {WAITING_HINTS[reason]}"
            elif container.child("state").child("terminated").integer("exitCode"):  # between two restarts
                yield f"{noun} {container.text('name')} isn't running."
                yield from (f"  {line}" for line in describe_last_exit(container))
