"""Plain-language descriptions and formatting helpers for the reports of `kubedev why` and `kubedev place`."""

from collections.abc import Mapping, Sequence
from typing import Any

from kubedev.api._time import timestamp
from kubedev.api._words import format_count
from kubedev.api.objects import Pod
from kubedev.api.selectors import Taint
from kubedev.core.node_info import HostPort

__all__ = [
    "CAUSE_DESCRIPTIONS",
    "EVENT_DESCRIPTIONS",
    "PLUGIN_DESCRIPTIONS",
    "abbreviate",
    "describe_events",
    "describe_eviction",
    "format_count",
    "format_port",
    "format_taint",
]

CAUSE_DESCRIPTIONS: Mapping[str, str] = {
    "absent": "The node doesn't advertise {resource} at all.",
    "none": "The node advertises 0 allocatable {resource}.",
    "unhealthy": "The node has enough {resource} in its capacity, but devices are unhealthy or have been withdrawn.",
    "too small": "The pod requests more {resource} than the node could provide even if it were empty.",
    "in use": "Other pods have already requested too much of the node's allocatable {resource}.",
    "overflow": "An amount of {resource} on the node is so large that the scheduler miscounts it.",
}
"""Why a node has too little of a resource. The keys are the possible values of `rejection_groups.Cause.kind`."""
PLUGIN_DESCRIPTIONS: Mapping[str, str] = {
    "NodeUnschedulable": "The node is cordoned, so it doesn't accept new pods.",
    "NodeName": "The pod's spec.nodeName names a different node.",
    "TaintToleration": "The node has a taint that the pod doesn't tolerate.",
    "NodeAffinity": "The node's labels don't match the pod's nodeSelector or required node affinity.",
    "NodePorts": "Another pod on the node already uses a host port that this pod needs.",
    "PodTopologySpread": "The pods would be spread too unevenly, or the node lacks the topology label.",
    "InterPodAffinity": "Running the pod on the node would break a pod affinity or anti-affinity rule.",
    "NodeVolumeLimits": "The node can't attach any more volumes.",
    "VolumeBinding": "The pod's PersistentVolumeClaims can't be bound or used on the node.",
    "VolumeZone": "The pod's volume is in a different zone than the node.",
    "VolumeRestrictions": "Another pod is using a volume that can't be shared.",
    "DynamicResources": "The pod's ResourceClaims can't be allocated on the node.",
}
"""What it means when each scheduler plugin filters out a node."""
EVENT_DESCRIPTIONS: Mapping[str, str] = {
    "PodDelete": "a pod is deleted",
    "PodAdd": "a pod is assigned to a node",
    "NodeAdd": "a node is added",
    "NodeDelete": "a node is deleted",
    "NodeUpdateNodeAllocatable": "a node's allocatable resources change",
    "NodeUpdateNodeLabel": "a node's labels change",
    "NodeUpdateNodeTaint": "a node's taints change or it is uncordoned",
    "PodUpdatePodTolerations": "the pod gets a new toleration",
    "PodUpdatePodLabel": "a pod's labels change",
    "PodUpdatePodSchedulingGatesEliminated": "the pod's scheduling gates are removed",
    "PersistentVolumeClaimAdd": "a PersistentVolumeClaim is created",
    "PersistentVolumeAdd": "a PersistentVolume is created",
    "StorageClassAdd": "a StorageClass is created",
}
"""Descriptions of cluster events, by the names that the scheduler's metrics use."""


def abbreviate(names: Sequence[str], limit: int) -> str:
    """List the first `limit` names and count the rest, as in `node-1, node-2 and 5 more`."""
    hidden_count = len(names) - limit
    return ", ".join(names[:limit]) + (f" and {hidden_count} more" if hidden_count > 0 else "")


def format_taint(taint: Taint) -> str:
    """Format a taint as kubectl does."""
    return f"{taint.key}={taint.value}:{taint.effect}" if taint.value else f"{taint.key}:{taint.effect}"


def describe_eviction(eviction: Mapping[str, Any], priority: int) -> str:
    """Describe an eviction, such as `default/web (priority 5 < 10) from node-1`.

    `eviction` has the report's `node` and `evicts` fields. `priority` is that of the pod that needs the room.
    """
    victims = [
        f"{victim['pod']} (priority {victim['priority']} < {priority})" for victim in eviction["evicts"]
    ]
    return f"{abbreviate(victims, 8)} from {eviction['node']}"


def describe_deadline(pods: Sequence[Pod]) -> str:
    """Say when some terminating pods should be gone. A deletion timestamp includes the grace period."""
    first = min(pods, key=lambda pod: pod.deletion_timestamp or 0)
    last = max(pods, key=lambda pod: pod.deletion_timestamp or 0)
    earliest, latest = timestamp(first.deletion_timestamp), timestamp(last.deletion_timestamp)
    advice = f"waiting may not help, so check the kubelet and the container runtime on {first.node_name}"
    if earliest == latest:
        return f"The deadline for {first.name} to exit is {earliest}. If that is long past, {advice}."
    return (
        f"Their deadlines to exit range from {earliest} for {first.name} to {latest} for {last.name}. "
        f"If a deadline is long past, {advice}."
    )


def format_port(port: HostPort) -> str:
    """Format a host port, such as `8080/TCP`."""
    _, protocol, number = port
    return f"{number}/{protocol}"


def describe_events(events: Sequence[str]) -> str:
    """List cluster events, such as `a node is added (NodeAdd)`. An event without a description appears by name."""
    descriptions = [
        f"{EVENT_DESCRIPTIONS[event]} ({event})" if event in EVENT_DESCRIPTIONS else event for event in events
    ]
    return ", ".join(descriptions) or "none"
