"""Upgrade the JSON of an exported run to the current format.

Both released commits wrote `kubedev history 1`, which names each class by its Python module path. Commit 9a68219 had
different paths, one different field, and more events in a kubelet restart than commit e818866.
"""

import json
from typing import Any

__all__ = ["RENAMED_FIELDS", "stored_name", "upgrade"]

RENAMED_FIELDS: dict[str, dict[str, str | None]] = {}
"""Stored type -> field in format 1 -> its name today, or None if the field is gone and its value doesn't matter."""

_RENAMED_TYPES = {
    "kubedev.api.resource_slices:Device": "SliceDevice",
    "kubedev.cluster.controllers.daemon:BackOff": "DaemonBackOff",
    "kubedev.kubelet.devices.allocation:DeviceRequest": "AllocationDeviceRequest",
    "kubedev.kubelet.devices.allocation:Step": "AllocationStep",
    "kubedev.kubelet.events:FiguresTaken": "StatsCollected",
    "kubedev.kubelet.kubelet_state:Talk": "PendingConversation",
    "kubedev.kubelet.pressure.critical_preemption:Preemption": "CriticalPodPreemption",
    "kubedev.kubelet.pressure.critical_preemption:Requirement": "AdmissionRequirement",
    "kubedev.kubelet.pressure.eviction:Outcome": "EvictionOutcome",
    "kubedev.scheduler.affinity:NodeAffinity": "NodeAffinityPlugin",
    "kubedev.scheduler.claims.steps:ConstraintSaysNo": "ConstraintMismatch",
    "kubedev.scheduler.claims.steps:SelectorSaysNo": "SelectorMismatch",
    "kubedev.scheduler.events:Message": "SchedulerMessage",
    "kubedev.scheduler.events:WatchEvent": "SchedulerWatchEvent",
    "kubedev.scheduler.finding:Found": "FilterResult",
    "kubedev.scheduler.plugins.node_affinity:NodeAffinity": "NodeAffinityPlugin",
    "kubedev.scheduler.plugins.topology.pod_affinity_counts:FilterState": "AffinityFilterState",
    "kubedev.scheduler.plugins.topology.spread_counts:FilterState": "SpreadFilterState",
    "kubedev.scheduler.queue.queueing_hints:Asked": "HintResult",
    "kubedev.scheduler.queue.queueing_hints:Strategy": "QueueingStrategy",
}
"""Classes whose stored name today isn't their class name in format 1."""

_NAMED_TUPLES = {
    ("FilterResult", "checks"): ("NodeCheck", ("status", "nominated", "passes")),
    ("NodeResourcesBalancedAllocation", "resources"): ("ResourceSpec", ("name", "weight")),
    ("NodeResourcesFit", "resources"): ("ResourceSpec", ("name", "weight")),
    ("NodeResourcesFit", "shape"): ("UtilizationPoint", ("utilization", "score")),
    ("PluginScores", "raw"): ("Score", ("value", "why")),
}
"""Fields that hold named tuples, which format 1 wrote as plain lists."""

_RESTART_EVENTS = ("KubeletRestarted", "PodBound", "SourcesReady")


def upgrade(file: dict[str, Any], version: int) -> dict[str, Any]:
    """Return the contents of a file of an older version in the current format."""
    for migrate in _MIGRATIONS[version - 1 :]:
        file = migrate(file)
    return file


def stored_name(path: str) -> str:
    """Return today's stored name for a `module:Class` of format 1. Nothing is imported."""
    if not path.startswith("kubedev."):
        raise ValueError(f"unknown type {path!r}")
    return _RENAMED_TYPES.get(path, path.rpartition(":")[2])


def _from_format_1(file: dict[str, Any]) -> dict[str, Any]:
    events = _convert(file["events"])
    if "PodsByUid" in json.dumps(file.get("start")):  # only 9a68219 had this class
        events = [event for event in events if not _is_part_of_restart(event)]
    if not file.get("first"):  # only a run that has dropped its oldest steps needs its start state
        return {"events": events}
    return {"first": file["first"], "start": _convert(file["start"]), "events": events}


def _is_part_of_restart(event: Any) -> bool:
    """Return whether an event is a step that KubeletStopped now includes."""
    return event["type"] == "OnKubelet" and event["fields"]["event"]["type"] in _RESTART_EVENTS


def _convert(data: Any) -> Any:
    match data:
        case {"class": str(path), "fields": dict(fields)}:
            name = stored_name(path)
            return {"type": name, "fields": _convert_fields(name, _convert(fields))}
        case {"enum": str(path), "value": value}:
            return {"enum": stored_name(path), "value": value}
        case dict():
            return {key: _convert(value) for key, value in data.items()}
        case list():
            return [_convert(item) for item in data]
    return data


def _convert_fields(name: str, fields: dict[str, Any]) -> dict[str, Any]:
    if name == "KubeletConfig" and "reserved_cpu" in fields:
        reserved = fields.pop("reserved_cpu")  # only the static CPU policy used it
        if fields["cpu_manager_policy"] == "static":
            fields["kube_reserved"] = [["cpu", reserved]]
    converted = {}
    for field, value in fields.items():
        if named := _NAMED_TUPLES.get((name, field)):
            value = _name_tuples(value, *named)
        if today := RENAMED_FIELDS.get(name, {}).get(field, field):
            converted[today] = value
    return converted


def _name_tuples(data: Any, name: str, fields: tuple[str, ...]) -> Any:
    """Convert the items of a list, or the values of a map, to named tuples."""

    def named(item: list[Any]) -> dict[str, Any]:
        return {"type": name, "fields": dict(zip(fields, item, strict=True))}

    if isinstance(data, dict):
        return {"map": [[key, named(item)] for key, item in data["map"]]}
    return [named(item) for item in data]


_MIGRATIONS = (_from_format_1,)
"""The first function turns format 1 into format 2, the next one format 2 into format 3, and so on."""
