"""Describe the messages that a kubelet exchanges with its plugins, its containers and the API server.

These descriptions go into the cluster's message log. Each one is a `Line`, which is a tuple of (kind, sender, receiver,
key, values). The key, such as "register", selects a text template, and the values fill it in.

A *party* is the sender or receiver of a message. An *effect* is a request that the kubelet sends. `before` is the
cluster's state just before the message is handled.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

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
from kubedev.api.objects import Pod
from kubedev.cluster.message_log.parties import API_SERVER, Line, plugin_party
from kubedev.core.registration import resource_of
from kubedev.kubelet import events as k

if TYPE_CHECKING:
    from kubedev.cluster.state import ClusterState, PluginState

__all__ = ["API_SERVER_EFFECTS", "describe_kubelet_effect", "describe_kubelet_event"]

API_SERVER_EFFECTS = (k.NodeStatus, k.PodStatus, k.PodTerminated)
"""The effects that a kubelet can't send while it is cut off from the API server."""


def _plugin_party_at(state: "ClusterState", node: str, resource: str, socket: str) -> str:
    """Return the party name of the plugin that serves a resource on a socket."""
    plugins = [p for p in state.plugins.values() if (p.node, p.resource) == (node, resource) and p.socket]
    name = next((p.name for p in plugins if f"/{socket}".endswith(f"/{p.socket}")), resource)
    return plugin_party(node, name)


def _plugin_party_of_client(state: "ClusterState", node: str, client: int) -> str:
    endpoint = state.kubelets[node].devices.connections[client]
    return _plugin_party_at(state, node, endpoint.resource, endpoint.socket)


def _sent_register(plugin: "PluginState", node: str, register_id: int) -> bool:
    return (plugin.node, plugin.register_id) == (node, register_id)


def describe_kubelet_event(before: "ClusterState", node: str, event: k.KubeletEvent) -> Iterator[Line]:
    """Yield the message for something that a kubelet receives from a plugin."""
    kubelet_state, kubelet = before.kubelets[node], f"kubelet/{node}"
    match event:
        case k.PluginRegistering(_, request):
            party = _plugin_party_at(before, node, request.resource_name, request.endpoint)
            values = {"resource": request.resource_name, "version": request.version}
            yield "rpc", party, kubelet, "register", values
        case k.Answered(call_id, answer) if call_id in kubelet_state.talks:
            call = kubelet_state.talks[call_id].call
            key, values = _describe_response(call, answer)
            yield "rpc", _plugin_party_at(before, node, call.resource, call.socket), kubelet, key, values
        case k.ListReceived(client, devices):
            resource = resource_of(kubelet_state.devices, client)
            if resource:
                key, values = _describe_list(kubelet_state.devices.all_devices.get(resource, {}), devices)
                yield "stream", _plugin_party_of_client(before, node, client), kubelet, key, values
        case k.StreamEnded(client, error):
            resource = resource_of(kubelet_state.devices, client)
            if resource:
                yield (
                    "stream",
                    _plugin_party_of_client(before, node, client),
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


def describe_kubelet_effect(before: "ClusterState", node: str, effect: k.Effect) -> Iterator[Line]:
    """Yield the messages for a request that a kubelet sends."""
    kubelet = f"kubelet/{node}"
    match effect:
        case k.Ask(_, call):
            key, values = _describe_request(call)
            yield "rpc", kubelet, _plugin_party_at(before, node, call.resource, call.socket), key, values
        case k.Reply(number, resource, error):
            name = next(
                (p.name for p in before.plugins.values() if _sent_register(p, node, number)), resource
            )
            key = "registered" if error is None else "refused"
            outcome = {"resource": resource, "error": error or ""}
            yield "rpc", kubelet, plugin_party(node, name), key, outcome
        case k.OpenStream(_, resource, socket):
            yield "stream", kubelet, _plugin_party_at(before, node, resource, socket), "list-and-watch", {}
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
        case k.PodTerminated(uid) if uid in before.store.pods:  # A force-deleted pod is already gone.
            yield "api", kubelet, API_SERVER, "pod-gone", {"pod": before.store.pods[uid].name}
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
