"""Build the JSON objects that `kubedev kubelet` prints, one per line. That command runs a simulated kubelet.

There are lines for events (the kubelet's inputs), for effects (the actions that it takes) and for the results of
commands. The `event` key holds the type of the line. The other keys are named after the fields of Kubernetes' messages.
"""

from collections.abc import Collection, Iterable
from dataclasses import fields, is_dataclass
from typing import Any

from kubedev.api.messages import HEALTHY, Dial, Empty, RpcError
from kubedev.api.names import is_extended_resource_name
from kubedev.core.allocation import DevicesToAllocate
from kubedev.core.device_manager import AllocationDecision
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.holdings import Holding, condition_of, reserved_without_record, who_holds
from kubedev.kubelet.events import (
    Answered,
    Ask,
    Effect,
    KubeletEvent,
    ListReceived,
    PluginRegistering,
    PodStatus,
    PodTerminated,
    Reply,
    StartContainer,
    StreamEnded,
)
from kubedev.kubelet.kubelet import KubeletState
from kubedev.kubelet.pods import PodRecord, api_phase
from kubedev.kubelet.topology.bitmask import nodes_of
from kubedev.kubelet.topology.topology import Alignment

__all__ = ["Line", "capacity_line", "device_lines", "effect_line", "event_line", "why_line"]

Line = dict[str, Any]


def event_line(state: KubeletState, event: KubeletEvent) -> Line | None:
    """Return the line for an event, or None if it isn't worth printing. `state` is the state before the event."""
    match event:
        case PluginRegistering(_, request):
            return {
                "event": "register",
                "resource": request.resource_name,
                "version": request.version,
                "endpoint": request.endpoint,
            }
        case ListReceived(client, devices):
            line: Line = {
                "event": "list",
                "resource": _resource_of_client(state, client),
                "devices": len(devices),
                "healthy": sum(device.health == HEALTHY for device in devices),
            }
            not_utf8 = sum(not _is_utf8(device.id) for device in devices)
            return {**line, "not_utf8": not_utf8} if not_utf8 else line
        case StreamEnded(client, error):
            resource = _resource_of_client(state, client)
            return {"event": "stream ended", "resource": resource, "error": error} if resource else None
        case Answered(call_id, answer) if call_id in state.talks:
            call = state.talks[call_id].call
            line = {"event": "answer", "resource": call.resource, "method": call.method}
            if isinstance(answer, RpcError):
                return {**line, "error": str(answer)}
            return line if isinstance(answer, Empty) else {**line, "answer": _to_json(answer)}
    return None


def effect_line(state: KubeletState, effect: Effect) -> Line | None:
    """Return the line for one of the kubelet's effects, or None if the effect isn't worth printing."""
    match effect:
        case Ask(_, call):
            line = {"event": "call", "resource": call.resource, "method": call.method}
            return (
                line
                if isinstance(call.request, Dial | Empty)
                else {**line, "request": _to_json(call.request)}
            )
        case Reply(_, resource, None):
            return {"event": "registered", "resource": resource}
        case Reply(_, resource, error):
            return {"event": "refused", "resource": resource, "error": error}
        case PodStatus(uid, phase, reason, message):
            line = {"event": "pod", "pod": uid, "phase": phase}
            return {**line, "reason": reason, "message": message} if reason else line
        case PodTerminated(uid):
            return {"event": "released", "pod": uid}
        case StartContainer():
            return {
                "event": "container",
                "pod": effect.pod_uid,
                "devices": _devices_of_pod(state.devices, effect.pod_uid),
                "envs": dict(effect.envs),
                "mounts": [
                    {"host_path": host, "container_path": path, "read_only": read_only}
                    for host, path, read_only in effect.mounts
                ],
                "device_nodes": [
                    {"host_path": host, "container_path": path, "permissions": permissions}
                    for host, path, permissions in effect.devices
                ],
                "annotations": dict(effect.annotations),
                "cdi_devices": list(effect.cdi_devices),
            }
    return None


def capacity_line(state: KubeletState) -> Line:
    """Return the line with the capacity and allocatable of the extended resources in the node's status."""
    node = state.node
    return {
        "event": "capacity",
        "capacity": {n: q.value() for n, q in sorted(node.capacity.items()) if is_extended_resource_name(n)},
        "allocatable": {
            n: q.value() for n, q in sorted(node.allocatable.items()) if is_extended_resource_name(n)
        },
    }


def device_lines(state: KubeletState) -> list[Line]:
    """Return one line per resource, with its plugin's connection state and each device's health, NUMA nodes and pod.

    If the plugin has stopped listing an allocated device, that device's health is `not listed`. A device that is marked
    as allocated but belongs to no pod has a `note`.
    """
    manager = state.devices
    holdings = {(holding.resource, holding.device): holding for holding in who_holds(manager)}
    allocated = {*holdings, *reserved_without_record(manager)}
    listed_resources = manager.healthy_devices.keys() | manager.unhealthy_devices.keys()
    lines = []
    for resource in sorted(listed_resources | {resource for resource, _ in allocated}):
        devices_by_id = manager.all_devices.get(resource, {})
        ids = [id_ for id_ in devices_by_id if condition_of(manager, resource, id_) != "not listed"]
        ids += _sort_device_ids({id_ for r, id_ in allocated if r == resource}.difference(ids))
        devices = [
            _device_json(manager, resource, id_, holdings.get((resource, id_)), allocated) for id_ in ids
        ]
        endpoint = manager.endpoint(resource)
        plugin = endpoint.phase if endpoint else "absent"
        lines.append({"event": "devices", "resource": resource, "plugin": plugin, "devices": devices})
    return lines


def _device_json(
    manager: DeviceManagerState,
    resource: str,
    id_: str,
    holding: Holding | None,
    allocated: Collection[tuple[str, str]],
) -> Line:
    device = manager.all_devices.get(resource, {}).get(id_)
    condition = condition_of(manager, resource, id_)
    if condition == "not listed":
        nodes = list(holding.numa_nodes) if holding and holding.numa_nodes else None
    else:
        nodes = None if device is None or device.numa_nodes is None else list(device.numa_nodes)
    line: Line = {
        "id": id_,
        "health": condition if condition == "not listed" else condition.capitalize(),
        "numa_nodes": nodes,
        "pod": holding.pod_uid if holding else None,
    }
    if holding is None and (resource, id_) in allocated:
        line["note"] = "This device is marked as allocated but belongs to no pod, so no pod can get it."
    return line


def why_line(record: PodRecord) -> Line:
    """Return the output of the `why` command, which explains why a pod got its devices or was rejected."""
    admission = record.admission
    topology = admission.topology if admission else None
    allocations = topology.allocations if topology else ()
    alignments = topology.alignments if topology else ()
    shortages = admission.insufficient if admission else ()
    decisions = [
        decision
        for allocated in allocations
        if isinstance(allocated.decision, AllocationDecision)
        for decision in allocated.decision.decisions
    ]
    return {
        "event": "why",
        "pod": record.pod.uid,
        "phase": api_phase(record),
        "reason": record.reason,
        "message": record.message,
        "affinity": [_affinity_json(alignment) for alignment in alignments],
        "devices": [_decision_json(decision) for decision in decisions],
        "insufficient": [
            {"resource": shortage.resource_name, "requested": shortage.requested, "used": shortage.used}
            for shortage in shortages
        ],
    }


def _affinity_json(alignment: Alignment) -> Line:
    decision = alignment.decision
    mask = decision.hint.numa_node_affinity
    return {
        "policy": decision.policy,
        "numa_nodes": None if mask is None else list(nodes_of(mask)),
        "preferred": decision.hint.preferred,
        "admit": decision.admit,
    }


def _decision_json(decision: DevicesToAllocate) -> Line:
    return {
        "resource": decision.request.resource,
        "required": decision.request.required,
        "taken": _sort_device_ids(decision.devices or ()),
        "error": decision.error,
        "steps": [
            {
                "rule": s.rule,
                "why": s.why,
                "offered": _sort_device_ids(s.offered),
                "taken": _sort_device_ids(s.taken),
            }
            for s in decision.steps
        ],
    }


def _is_utf8(text: str) -> bool:
    """Return whether a string was valid UTF-8 on the wire. Invalid bytes are decoded as lone surrogates."""
    return not any("\ud800" <= char <= "\udfff" for char in text)


def _resource_of_client(state: KubeletState, client: int) -> str:
    endpoint = state.devices.connections.get(client)
    return endpoint.resource if endpoint else ""


def _devices_of_pod(manager: DeviceManagerState, pod_uid: str) -> dict[str, list[str]]:
    containers = manager.pod_devices.get(pod_uid, {}).values()
    return {
        r: _sort_device_ids(info.devices) for resources in containers for r, info in sorted(resources.items())
    }


def _sort_device_ids(ids: Iterable[str]) -> list[str]:
    """Sort device IDs so that d2 comes before d10."""
    return sorted(ids, key=lambda id_: (len(id_), id_))


def _to_json(message: object) -> Any:
    """Convert a message to JSON data, leaving out its empty fields."""
    if is_dataclass(message):
        values = {field.name: _to_json(getattr(message, field.name)) for field in fields(message)}
        return {name: value for name, value in values.items() if value not in ("", [], None, False)}
    return [_to_json(item) for item in message] if isinstance(message, tuple) else message
