"""Turn events into the messages that `Cluster.messages` lists and the cluster diagram shows.

A message has a sender and a receiver, which the code calls parties. Its text is a key into the message catalog in
`kubedev/texts`, plus the values to fill in. `state.Message` describes the fields. `API_SERVER` is the API server.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from kubedev.api.defaults import default_pod
from kubedev.api.messages import (
    HEALTHY,
    AllocateRequest,
    AllocateResponse,
    Answer,
    Call,
    Device,
    DevicePluginOptions,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
    PreStartContainerRequest,
    RpcError,
)
from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import Pod
from kubedev.api.quantity import Format, Quantity
from kubedev.api.requests import pod_requests
from kubedev.api.selectors import Taint
from kubedev.cluster import events as e
from kubedev.cluster.controllers import effects as c
from kubedev.core.registration import resource_of
from kubedev.deviceplugin.dra_driver import driver_name
from kubedev.kubelet import events as k
from kubedev.scheduler import events as s

if TYPE_CHECKING:
    from kubedev.cluster.state import ClusterState, Message, PluginState

__all__ = ["describe", "plugin_party"]

API_SERVER_EFFECTS = (k.NodeStatus, k.PodStatus, k.PodTerminated)

YOU, API_SERVER, SCHEDULER = "you", "store", "scheduler"
Line = tuple[str, str, str, str, dict[str, Any]]  # kind, source, target, catalog key, values


def plugin_party(node: str, resource: str) -> str:
    """Return the name under which a plugin sends and receives messages."""
    return f"plugin/{node}/{resource}"


def describe(before: "ClusterState", event: e.Event, after: "ClusterState") -> Iterator["Message"]:
    """Yield the messages of one event. Most events have one, and internal bookkeeping has none."""
    from kubedev.cluster.state import Message

    number = len(before.messages)
    for kind, source, target, key, values in _lines(before, event, after):
        number += 1
        pairs = tuple((name, str(value)) for name, value in values.items())
        node = getattr(event, "node", "")
        yield Message(
            number, after.now, kind, source, target, key, pairs, node if isinstance(node, str) else ""
        )


def _lines(before: "ClusterState", event: e.Event, after: "ClusterState") -> Iterator[Line]:
    match event:
        case e.NodeCreated(node):
            yield "api", YOU, API_SERVER, "node-created", {"node": node.name}
        case e.ObjectApplied(obj):
            yield "api", YOU, API_SERVER, "object-applied", {"kind": type(obj).__name__, "name": obj.name}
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
            yield from _from_controller(before, effect)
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
            yield from _container_line(uid, name, key, {"pid": pid} if pid else {})
        case e.ContainerEnded(uid, name, code):
            yield from _container_line(uid, name, "container-ended", {"code": code})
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
        case e.OnKubelet(node, kubelet_event):
            yield from _on_kubelet(before, node, kubelet_event)
        case e.FromKubelet(node, effect) if node not in before.silent or not isinstance(
            effect, API_SERVER_EFFECTS
        ):
            yield from _from_kubelet(before, node, effect)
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
            yield from _claim_changes(before, after)
        case e.Watched(node, change) if node in before.kubelets and node not in before.silent:
            new = change.object
            if isinstance(new, Pod):
                deleting = new.deletion_timestamp is not None or change.type == "DELETED"
                key = "pod-to-go" if deleting else "pod-bound-here"
                yield "api", API_SERVER, f"kubelet/{node}", key, {"pod": new.name}
        case e.SchedulerTurn():
            yield from _scheduling_result(after)
        case e.SchedulerRequest(effect):
            yield from _from_scheduler(before, effect)


def _claim_changes(before: "ClusterState", after: "ClusterState") -> Iterator[Line]:
    """Describe the claims that the controller created, deallocated or deleted."""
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


def _container_line(uid: str, name: str, key: str, values: dict[str, Any]) -> Iterator[Line]:
    party = f"container/{uid}/{name}"
    yield "local", party, party, key, {"container": name, **values}


def _bytes(number: int) -> Quantity:
    return Quantity(number, format=Format.BINARY_SI)


def _format_requests(pod: Pod) -> str:
    """Format a pod's total requests for extended resources, as in `nvidia.com/gpu: 2`."""
    amounts = {name: quantity.value() for name, quantity in pod_requests(default_pod(pod)).items()}
    extended = (name for name in sorted(amounts) if is_extended_resource_name(name))
    return ", ".join(f"{name}: {amounts[name]}" for name in extended)


def _plugin_name(state: "ClusterState", node: str, resource: str, socket: str) -> str:
    """Return the log name of the plugin that serves a resource on a socket."""
    plugins = [p for p in state.plugins.values() if (p.node, p.resource) == (node, resource) and p.socket]
    name = next((p.name for p in plugins if f"/{socket}".endswith(f"/{p.socket}")), resource)
    return plugin_party(node, name)


def _plugin_name_of_client(state: "ClusterState", node: str, client: int) -> str:
    endpoint = state.kubelets[node].devices.connections[client]
    return _plugin_name(state, node, endpoint.resource, endpoint.socket)


def _sent_register(plugin: "PluginState", node: str, register_id: int) -> bool:
    return (plugin.node, plugin.register_id) == (node, register_id)


def _on_kubelet(before: "ClusterState", node: str, event: k.KubeletEvent) -> Iterator[Line]:
    kubelet_state, kubelet = before.kubelets[node], f"kubelet/{node}"
    match event:
        case k.PluginRegistering(_, request):
            party = _plugin_name(before, node, request.resource_name, request.endpoint)
            values = {"resource": request.resource_name, "version": request.version}
            yield "rpc", party, kubelet, "register", values
        case k.Answered(call_id, answer) if call_id in kubelet_state.talks:
            call = kubelet_state.talks[call_id].call
            key, values = _describe_response(call, answer)
            yield "rpc", _plugin_name(before, node, call.resource, call.socket), kubelet, key, values
        case k.ListReceived(client, devices):
            resource = resource_of(kubelet_state.devices, client)
            if resource:
                key, values = _describe_list(kubelet_state.devices.all_devices.get(resource, {}), devices)
                yield "stream", _plugin_name_of_client(before, node, client), kubelet, key, values
        case k.StreamEnded(client, error):
            resource = resource_of(kubelet_state.devices, client)
            if resource:
                yield (
                    "stream",
                    _plugin_name_of_client(before, node, client),
                    kubelet,
                    "stream-ended",
                    {"error": error},
                )


def _describe_response(call: Call, answer: Answer) -> tuple[str, dict[str, Any]]:
    match answer:
        case RpcError():
            return "answer-error", {"method": call.method, "error": str(answer)}
        case DevicePluginOptions(pre_start, preferred):
            supported = [w for w, on in (("preferred allocation", preferred), ("pre-start", pre_start)) if on]
            return "answer-options", {"options": ", ".join(supported) or "none"}
        case PreferredAllocationResponse(containers):
            return "answer-preferred", {"devices": ", ".join(",".join(ids) for ids in containers)}
        case AllocateResponse(containers):
            envs = [name for c in containers for name, _ in c.envs]
            counts = [sum(len(c.mounts) for c in containers), sum(len(c.devices) for c in containers)]
            return "answer-allocate", {"envs": ", ".join(envs), "mounts": counts[0], "nodes": counts[1]}
    return "answer-ok", {"method": call.method}


def _describe_list(previous: Mapping[str, Device], devices: tuple[Device, ...]) -> tuple[str, dict[str, Any]]:
    duplicates = sorted(id for id, times in Counter(d.id for d in devices).items() if times > 1)
    if duplicates:
        return "list-twice", {"count": len(devices), "ids": ", ".join(duplicates)}
    changed = [d for d in devices if d.id in previous and previous[d.id].health != d.health]
    if changed and len(previous) == len(devices) and len(changed) <= 3:
        changes = ", ".join(f"{d.id} {d.health}" for d in changed)
        unhealthy = sum(d.health != HEALTHY for d in devices)
        return "list-changed", {"count": len(devices), "unhealthy": unhealthy, "devices": changes}
    return "list", {"count": len(devices)}


def _from_kubelet(before: "ClusterState", node: str, effect: k.Effect) -> Iterator[Line]:
    kubelet = f"kubelet/{node}"
    match effect:
        case k.Ask(_, call):
            key, values = _describe_request(call)
            yield "rpc", kubelet, _plugin_name(before, node, call.resource, call.socket), key, values
        case k.Reply(number, resource, error):
            name = next(
                (p.name for p in before.plugins.values() if _sent_register(p, node, number)), resource
            )
            key = "registered" if error is None else "refused"
            outcome = {"resource": resource, "error": error or ""}
            yield "rpc", kubelet, plugin_party(node, name), key, outcome
        case k.OpenStream(_, resource, socket):
            yield "stream", kubelet, _plugin_name(before, node, resource, socket), "list-and-watch", {}
        case k.NodeStatus() if node in before.store.nodes:
            old = before.store.nodes[node]
            for name in sorted({*effect.capacity, *effect.allocatable}):
                counts = effect.capacity.get(name), effect.allocatable.get(name)
                if counts != (old.capacity.get(name), old.allocatable.get(name)):
                    values = {"resource": name, "capacity": counts[0], "allocatable": counts[1]}
                    yield "api", kubelet, API_SERVER, "node-status", values
        case k.NodeConditions(conditions):
            old_statuses = {old.type: old.status for old in before.store.nodes[node].conditions}
            for new in conditions:
                if new.status != old_statuses.get(new.type, "False"):
                    condition_values = {"condition": new.type, "status": new.status}
                    yield "api", kubelet, API_SERVER, "node-condition", condition_values
        case k.Reclaimed(collectors):
            yield "local", kubelet, kubelet, "reclaimed", {"what": ", ".join(collectors)}
        case k.PodStatus(uid, phase, reason, message):
            pod = before.store.pods.get(uid)
            values = {"pod": pod.name if pod else uid, "phase": phase, "reason": reason, "message": message}
            if pod is None or not _changes_only_conditions(pod, effect):
                yield "api", kubelet, API_SERVER, "pod-status-why" if reason else "pod-status", values
        case k.PodTerminated(uid):
            pod = before.store.pods.get(uid)
            yield "api", kubelet, API_SERVER, "pod-gone", {"pod": pod.name if pod else uid}
        case k.StartContainer(uid, name):
            envs = ", ".join(f"{n}={v}" for n, v in effect.envs)
            yield (
                "local",
                kubelet,
                f"container/{uid}/{name}",
                "container-start",
                {"container": name, "envs": envs},
            )
        case k.StopContainer(uid, name):
            yield "local", kubelet, f"container/{uid}/{name}", "container-stop", {"container": name}


def _changes_only_conditions(pod: Pod, status: k.PodStatus) -> bool:
    """Return whether a status update changes only the pod's conditions."""
    existing = {c.type: replace(c, last_transition_time=None) for c in pod.conditions}
    same = (pod.phase or "Pending", pod.reason, pod.message) == (status.phase, status.reason, status.message)
    return same and any(existing.get(condition.type) != condition for condition in status.conditions)


def _describe_request(call: Call) -> tuple[str, dict[str, Any]]:
    match call.request:
        case AllocateRequest(containers):
            return "ask-allocate", {"devices": ", ".join(",".join(ids) for ids in containers)}
        case PreferredAllocationRequest(containers):
            first = containers[0]
            return "ask-preferred", {"size": first.allocation_size, "of": len(first.available_device_ids)}
        case PreStartContainerRequest(ids):
            return "ask-pre-start", {"devices": ",".join(ids)}
    return ("dial", {}) if call.method == "Dial" else ("ask", {"method": call.method})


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
            yield "api", YOU, API_SERVER, key, {"node": node, "taints": _taints(taints)}
    if event.labels:
        labels = ", ".join(f"{key}={value}" for key, value in event.labels.items())
        yield "api", YOU, API_SERVER, "node-labelled", {"node": node, "labels": labels}


def _taints(taints: Iterable[Taint]) -> str:
    """Format taints in kubectl's `key=value:effect` syntax."""
    return ", ".join(f"{t.key}{f'={t.value}' if t.value else ''}:{t.effect}" for t in taints)


def _from_controller(before: "ClusterState", effect: object) -> Iterator[Line]:
    def name(uid: str) -> str:
        pod = before.store.pods.get(uid)
        return pod.name if pod else uid

    match effect:
        case c.SwapTaints(node, add, remove):
            for key, taints in (("controller-tainted", add), ("controller-untainted", remove)):
                if taints:
                    yield "api", API_SERVER, API_SERVER, key, {"node": node, "taints": _taints(taints)}
        case c.MarkNode(node):
            yield "api", API_SERVER, API_SERVER, "node-unknown", {"node": node}
        case c.EvictPod(uid, reason, message):
            values = {"pod": name(uid), "reason": reason, "message": message}
            yield "api", API_SERVER, API_SERVER, "pod-evicted", values
        case c.CreatePod(pod):
            yield "api", API_SERVER, API_SERVER, "daemon-pod-created", {"pod": pod.name}
        case c.DeletePod(uid):
            yield "api", API_SERVER, API_SERVER, "daemon-pod-deleted", {"pod": name(uid)}


def _scheduling_result(after: "ClusterState") -> Iterator[Line]:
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


def _from_scheduler(before: "ClusterState", effect: Any) -> Iterator[Line]:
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
