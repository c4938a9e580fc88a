"""Turn cluster events into entries for the message log, which shows the user what the components say to each other.

The entries about the kubelet are in `kubelet_messages`.

A *party* is the sender or receiver of a message. An *effect* is a request that a component sends. A `Line` is the
tuple (kind, sender, receiver, key of the text template, values for the template). `state.silent` has the nodes whose
kubelets are cut off from the API server.
"""

from collections.abc import Iterable, Iterator
from typing import Any

from kubedev.api.defaults import default_pod
from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import Pod
from kubedev.api.quantity import Format, Quantity
from kubedev.api.requests import pod_requests
from kubedev.api.selectors import Taint
from kubedev.api.types.cluster_objects import Workload
from kubedev.cluster import events as e
from kubedev.cluster.controllers import effects as c
from kubedev.cluster.controllers._workloads.records import RecordEvent
from kubedev.cluster.message_log.kubelet_messages import (
    API_SERVER_EFFECTS,
    describe_kubelet_effect,
    describe_kubelet_event,
)
from kubedev.cluster.message_log.parties import API_SERVER, SCHEDULER, YOU, Line, plugin_party
from kubedev.cluster.state import ClusterState, Message
from kubedev.deviceplugin.dra_driver import driver_name
from kubedev.scheduler import events as s

__all__ = ["describe"]


def describe(before: ClusterState, event: e.Event, after: ClusterState) -> Iterator[Message]:
    """Yield the messages for an event. Most events produce one message, but internal bookkeeping produces none."""
    lines = _describe_event(before, event, after)
    for number, (kind, source, target, key, values) in enumerate(lines, len(before.messages) + 1):
        pairs = tuple([(name, str(value)) for name, value in values.items()])
        node = getattr(event, "node", "")
        yield Message(
            number, after.now, kind, source, target, key, pairs, node if isinstance(node, str) else ""
        )


def _describe_event(before: ClusterState, event: e.Event, after: ClusterState) -> Iterator[Line]:
    values: dict[str, Any]
    match event:  # The most frequent events come first.
        case e.OnKubelet(node, kubelet_event):
            yield from describe_kubelet_event(before, node, kubelet_event)
        case e.FromKubelet(node, effect) if node not in before.silent or not isinstance(
            effect, API_SERVER_EFFECTS
        ):
            yield from describe_kubelet_effect(before, node, effect)
        case e.Watched("scheduler", change):
            new = change.object
            if isinstance(new, Pod) and change.type == "ADDED" and not new.node_name:
                yield "api", API_SERVER, SCHEDULER, "pod-pending", {"pod": new.name}
        case e.Watched("volume-controllers", _):
            old = before.store.storage.claims
            for key, claim in after.store.storage.claims.items():
                if claim.phase == "Bound" and (key not in old or old[key].phase != "Bound"):
                    values = {"claim": claim.name, "volume": claim.volume_name}
                    yield "local", API_SERVER, API_SERVER, "claim-bound", values
        case e.Watched("resource-claim-controller", _):
            yield from _describe_claim_changes(before, after)
        case e.Watched(node, change) if node in before.kubelets and node not in before.silent:
            new = change.object
            if isinstance(new, Pod):
                deleting = new.deletion_timestamp is not None or change.type == "DELETED"
                key = "pod-to-go" if deleting else "pod-bound-here"
                yield "api", API_SERVER, f"kubelet/{node}", key, {"pod": new.name}
        case e.SchedulerTurn():
            yield from _describe_scheduling_result(after)
        case e.SchedulerRequest(effect):
            yield from _describe_scheduler_effect(before, effect)
        case e.NodeCreated(node):
            yield "api", YOU, API_SERVER, "node-created", {"node": node.name}
        case e.ObjectApplied(obj):
            kind = obj.kind if isinstance(obj, Workload) else type(obj).__name__
            yield "api", YOU, API_SERVER, "object-applied", {"kind": kind, "name": obj.name}
        case e.SchedulerConfigured(profiles):
            names = ", ".join(profile.scheduler_name for profile in profiles)
            yield "local", YOU, SCHEDULER, "scheduler-configured", {"profiles": names}
        case e.PodCreated(pod):
            yield "api", YOU, API_SERVER, "pod-created", {"pod": pod.name, "asks": _format_requests(pod)}
        case e.PodDeletionRequested(uid, grace):
            key = "pod-deleted-at-once" if grace == 0 else "pod-deleted"
            yield "api", YOU, API_SERVER, key, {"pod": before.store.pods[uid].name}
        case e.PodUngated(uid, gate):
            yield "api", YOU, API_SERVER, "pod-ungated", {"pod": before.store.pods[uid].name, "gate": gate}
        case e.NodePatched(node):
            yield from _describe_patch(event)
        case e.NodeDeleted(node):
            yield "api", YOU, API_SERVER, "node-deleted", {"node": node}
        case e.KubeletSilenced(node, silent):
            key = "kubelet-silent" if silent else "kubelet-heard"
            yield "local", YOU, f"kubelet/{node}", key, {"node": node}
        case e.ControllerRequest(_, effect):
            yield from _describe_controller_effect(before, effect)
        case e.GPUHealthSet(node, index, healthy):
            yield "local", YOU, YOU, "gpu-repaired" if healthy else "gpu-failed", {"gpu": index, "node": node}
        case e.PluginLaunched(node, resource, devices, settings=settings) if settings is not None:
            party = plugin_party(node, resource)
            yield "local", party, party, "plugin-pod-started", {"resource": resource, "count": len(devices)}
        case e.PluginLaunched(node, resource, devices):
            values = {"resource": resource, "count": len(devices)}
            yield "local", YOU, plugin_party(node, resource), "plugin-launched", values
        case e.DriverLaunched(node, resource, devices):
            values = {"driver": driver_name(resource), "count": len(devices), "node": node}
            yield "api", plugin_party(node, resource), API_SERVER, "driver-launched", values
        case e.PluginServing(node, resource, socket):
            party = plugin_party(node, resource)
            yield "local", party, party, "plugin-serving", {"socket": socket}
        case e.PluginKilled(node, resource):
            yield "local", YOU, plugin_party(node, resource), "plugin-killed", {"resource": resource}
        case e.HealthSet(node, resource, device, health):
            values = {"device": device, "health": health}
            yield "local", YOU, plugin_party(node, resource), "health-set", values
        case e.DeviceListed(node, resource, device, listed):
            key = "device-listed" if listed else "device-left-out"
            yield "local", YOU, plugin_party(node, resource), key, {"device": device}
        case e.KubeletStopped(node, reboot):
            key = "node-rebooted" if reboot else "kubelet-restarted"
            yield "local", YOU, f"kubelet/{node}", key, {"node": node}
        case e.ContainerStarted(uid, name, pid):
            key = "container-started" if pid else "container-runs"
            yield from _describe_container_event(uid, name, key, {"pid": pid} if pid else {})
        case e.ContainerEnded(uid, name) | e.ContainerFinished(uid, name):
            code = after.containers[uid, name].exit_code
            yield from _describe_container_event(uid, name, "container-ended", {"code": code})
        case e.ContainerKilled(uid, name):
            yield "local", YOU, f"container/{uid}/{name}", "container-killed", {"container": name}
        case e.UsageSet(uid, name, usage):
            values = {"container": name, "memory": _bytes(usage.memory), "disk": _bytes(usage.disk)}
            yield "local", YOU, f"container/{uid}/{name}", "usage-set", values
        case e.MachineUsageSet(node, machine):
            disk = machine.disk + machine.images + machine.dead_containers
            values = {"memory": _bytes(machine.memory), "disk": _bytes(disk)}
            yield "local", YOU, f"kubelet/{node}", "machine-usage-set", values
        case e.ClockAdvanced(seconds, requested):
            if requested != 0:
                yield "local", YOU, YOU, "clock-advanced", {"seconds": f"{requested or seconds:g}"}
        case e.WentLive():
            yield "local", YOU, YOU, "went-live", {}


def _describe_claim_changes(before: ClusterState, after: ClusterState) -> Iterator[Line]:
    """Describe the ResourceClaims that the ResourceClaim controller created, deallocated or deleted."""
    old, new = before.store.resource_claims, after.store.resource_claims
    for key in dict.fromkeys((*old, *new)):
        old_claim, new_claim = old.get(key), new.get(key)
        claim = new_claim or old_claim
        assert claim is not None
        if old_claim is None:
            yield "local", API_SERVER, API_SERVER, "device-claim-made", {"claim": claim.name}
        elif new_claim is None:
            yield "local", API_SERVER, API_SERVER, "device-claim-gone", {"claim": claim.name}
        elif old_claim.allocation is not None and new_claim.allocation is None:
            yield "local", API_SERVER, API_SERVER, "device-claim-free", {"claim": claim.name}


def _describe_container_event(uid: str, name: str, key: str, values: dict[str, Any]) -> Iterator[Line]:
    party = f"container/{uid}/{name}"
    yield "local", party, party, key, {"container": name, **values}


def _bytes(number: int) -> Quantity:
    return Quantity(number, format=Format.BINARY_SI)


def _format_requests(pod: Pod) -> str:
    """Format a pod's total requests for extended resources, as in `nvidia.com/gpu: 2`."""
    amounts = {name: quantity.value() for name, quantity in pod_requests(default_pod(pod)).items()}
    extended = (name for name in sorted(amounts) if is_extended_resource_name(name))
    return ", ".join(f"{name}: {amounts[name]}" for name in extended)


def _describe_patch(event: e.NodePatched) -> Iterator[Line]:
    node = event.node
    if event.unschedulable is not None:
        yield (
            "api",
            YOU,
            API_SERVER,
            "node-cordoned" if event.unschedulable else "node-uncordoned",
            {"node": node},
        )
    for key, taints in (("node-tainted", event.add), ("node-untainted", event.remove)):
        if taints:
            yield "api", YOU, API_SERVER, key, {"node": node, "taints": _format_taints(taints)}
    if event.labels:
        labels = ", ".join(f"{key}={value}" for key, value in event.labels.items())
        yield "api", YOU, API_SERVER, "node-labelled", {"node": node, "labels": labels}


def _format_taints(taints: Iterable[Taint]) -> str:
    """Format taints in kubectl's `key=value:effect` syntax."""
    return ", ".join(f"{t.key}{f'={t.value}' if t.value else ''}:{t.effect}" for t in taints)


def _describe_controller_effect(before: ClusterState, effect: object) -> Iterator[Line]:
    def name(uid: str) -> str:
        pod = before.store.pods.get(uid)
        return pod.name if pod else uid

    def owned(pod: Pod) -> dict[str, str]:
        return {"pod": pod.name, "kind": pod.owner_references[0].kind}

    match effect:
        case c.SwapTaints(node, add, remove):
            for key, taints in (("controller-tainted", add), ("controller-untainted", remove)):
                if taints:
                    yield "api", API_SERVER, API_SERVER, key, {"node": node, "taints": _format_taints(taints)}
        case c.MarkNode(node):
            yield "api", API_SERVER, API_SERVER, "node-unknown", {"node": node}
        case c.EvictPod(uid, reason, message):
            values = {"pod": name(uid), "reason": reason, "message": message}
            yield "api", API_SERVER, API_SERVER, "pod-evicted", values
        case RecordEvent(kind, _, workload, _, _, message):
            yield (
                "api",
                API_SERVER,
                API_SERVER,
                "workload-event",
                {"kind": kind, "name": workload, "message": message},
            )
        case c.CreatePod(pod) if before.controllers:
            yield "api", API_SERVER, API_SERVER, "workload-pod-created", owned(pod)
        case c.DeletePod(uid) if before.controllers and uid in before.store.pods:
            yield "api", API_SERVER, API_SERVER, "workload-pod-deleted", owned(before.store.pods[uid])
        case c.CreatePod(pod):
            yield "api", API_SERVER, API_SERVER, "daemon-pod-created", {"pod": pod.name}
        case c.DeletePod(uid) if not before.controllers:
            yield "api", API_SERVER, API_SERVER, "daemon-pod-deleted", {"pod": name(uid)}


def _describe_scheduling_result(after: ClusterState) -> Iterator[Line]:
    decision = after.decision
    if decision is None:
        return
    pod = decision.pod.name
    if decision.node_name:
        fits = len(decision.found.feasible) if decision.found else 0
        values = {"pod": pod, "fits": fits, "nodes": decision.num_all_nodes, "node": decision.node_name}
        yield "local", SCHEDULER, SCHEDULER, "scheduled", values
    else:
        yield "local", SCHEDULER, SCHEDULER, "unschedulable", {"pod": pod, "message": decision.message}


def _describe_scheduler_effect(before: ClusterState, effect: Any) -> Iterator[Line]:
    match effect:
        case s.Bind(pod, node):
            yield "api", SCHEDULER, API_SERVER, "bind", {"pod": pod.name, "node": node}
        case s.BindVolumes(pod, volumes, claims):
            names = ", ".join([obj.name for obj in volumes] + [obj.name for obj in claims])
            yield "api", SCHEDULER, API_SERVER, "bind-volumes", {"pod": pod.name, "names": names}
        case s.BindClaims(pod, reservations):
            values = {"pod": pod.name, "names": ", ".join(obj.claim.name for obj in reservations)}
            yield "api", SCHEDULER, API_SERVER, "bind-claims", values
        case s.UnreserveClaims(pod):
            yield "api", SCHEDULER, API_SERVER, "unreserve-claims", {"pod": pod.name}
        case s.DeallocateClaim(claim):
            yield "api", SCHEDULER, API_SERVER, "deallocate-claim", {"claim": claim.name}
        case s.PatchPodStatus(pod, "SchedulerError", message):
            text = message.removeprefix(s.BIND_ERROR)
            key = "scheduler-error" if text == message else "bind-failed"
            yield "api", SCHEDULER, API_SERVER, key, {"pod": pod.name, "message": text}
        case s.PatchPodStatus(pod, reason):
            yield "api", SCHEDULER, API_SERVER, "pod-condition", {"pod": pod.name, "reason": reason}
        case s.DeleteVictim(pod):
            yield "api", SCHEDULER, API_SERVER, "victim", {"pod": pod.name}
