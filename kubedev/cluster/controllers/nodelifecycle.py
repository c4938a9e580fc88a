"""The node lifecycle controller, which taints nodes based on their conditions and detects unreachable kubelets.

Zones aren't simulated, and neither is the slower eviction rate for a zone with many unhealthy nodes.

Go: `pkg/controller/nodelifecycle/node_lifecycle_controller.go: doNoScheduleTaintingPass, tryUpdateNodeHealth,
processTaintBaseEviction`.
"""

from collections.abc import Mapping

from kubedev.api.objects import Condition, Node
from kubedev.api.selectors import Taint
from kubedev.cluster.controllers.effects import MarkNode, SwapTaints

__all__ = [
    "MONITOR_GRACE_PERIOD",
    "NODE_CONDITIONS",
    "mark_unknown_request",
    "taints_to_swap",
    "unreachable_at",
]

MONITOR_GRACE_PERIOD = 50.0
"""How long a kubelet can go without reporting, in seconds (`--node-monitor-grace-period`, 40 before v1.32)."""

MONITOR_PERIOD = 1.0
"""The seconds between two checks. The real controller checks every 5 seconds."""

NODE_CONDITIONS = ("Ready", "MemoryPressure", "DiskPressure", "PIDPressure")
"""The conditions that a kubelet reports. They become Unknown while it is unreachable."""

NOT_READY, UNREACHABLE = "node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"
UNSCHEDULABLE = "node.kubernetes.io/unschedulable"

NO_SCHEDULE_TAINTS: Mapping[tuple[str, str], str] = {
    ("Ready", "False"): NOT_READY,
    ("Ready", "Unknown"): UNREACHABLE,
    ("MemoryPressure", "True"): "node.kubernetes.io/memory-pressure",
    ("DiskPressure", "True"): "node.kubernetes.io/disk-pressure",
    ("NetworkUnavailable", "True"): "node.kubernetes.io/network-unavailable",
    ("PIDPressure", "True"): "node.kubernetes.io/pid-pressure",
}
"""The NoSchedule taint for each condition type and status. Go: `nodeConditionToTaintKeyStatusMap`."""

NO_EXECUTE_TAINTS: Mapping[str, str] = {"False": NOT_READY, "Unknown": UNREACHABLE}
"""The NoExecute taint for each status of the Ready condition."""


def taints_to_swap(node: Node) -> SwapTaints | None:
    """Return the taint changes that bring a node in line with its conditions, or None if none are needed."""
    status = {condition.type: condition.status for condition in node.conditions}
    wanted = [
        Taint(NO_SCHEDULE_TAINTS[c.type, c.status], "", "NoSchedule")
        for c in node.conditions
        if _needs_taint(c)
    ]
    if node.unschedulable:
        wanted.append(Taint(UNSCHEDULABLE, "", "NoSchedule"))
    managed = {(key, "NoSchedule") for key in (*NO_SCHEDULE_TAINTS.values(), UNSCHEDULABLE)}
    if "Ready" in status:
        managed |= {(key, "NoExecute") for key in NO_EXECUTE_TAINTS.values()}
        if status["Ready"] in NO_EXECUTE_TAINTS:
            wanted.append(Taint(NO_EXECUTE_TAINTS[status["Ready"]], "", "NoExecute"))
    existing = {(taint.key, taint.effect) for taint in node.taints}
    needed = {(taint.key, taint.effect) for taint in wanted}
    add = tuple(taint for taint in wanted if (taint.key, taint.effect) not in existing)
    remove = tuple(t for t in node.taints if (t.key, t.effect) in managed - needed)
    return SwapTaints(node.name, add, remove) if add or remove else None


def _needs_taint(condition: Condition) -> bool:
    return (condition.type, condition.status) in NO_SCHEDULE_TAINTS


def unreachable_at(since: float) -> float:
    """Return the time at which a node is marked as unreachable, if its kubelet stopped reporting at time `since`."""
    return since + MONITOR_GRACE_PERIOD + MONITOR_PERIOD


def mark_unknown_request(node: Node, now: float) -> MarkNode | None:
    """Return the node update that sets an unreachable node's conditions to Unknown, or None if they already are."""
    by_type = {condition.type: condition for condition in node.conditions}
    for name in NODE_CONDITIONS:
        never_posted = name not in by_type
        if never_posted or by_type[name].status != "Unknown":
            reason = "NodeStatusNeverUpdated" if never_posted else "NodeStatusUnknown"
            message = f"Kubelet {'never posted' if never_posted else 'stopped posting'} node status."
            by_type[name] = Condition(name, "Unknown", reason, message, now)
    conditions = tuple(by_type.values())
    return MarkNode(node.name, conditions) if conditions != node.conditions else None
