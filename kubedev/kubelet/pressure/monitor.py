"""Connect the kubelet to its eviction manager, by running eviction checks and applying their results.

Source: `pkg/kubelet/eviction/eviction_manager.go: Start`, `pkg/kubelet/nodestatus/setters.go: MemoryPressureCondition,
DiskPressureCondition, PIDPressureCondition`.
"""

from collections.abc import Collection
from dataclasses import replace

from kubedev.api.objects import Condition, Node
from kubedev.kubelet.events import NodeConditions, Reclaimed, StatsCollected
from kubedev.kubelet.initial_node import HEALTHY_CONDITIONS
from kubedev.kubelet.kubelet_state import Effects, KubeletState, StepResult
from kubedev.kubelet.pod_status import evict
from kubedev.kubelet.pressure.eviction import new_eviction_manager, synchronize
from kubedev.kubelet.pressure.thresholds import CONDITIONS, elapsed_ns

__all__ = ["run_eviction_check"]

POD_CLEANUP_TIMEOUT = 30.0
"""The longest time, in seconds, that the eviction manager waits for evicted pods before its next check."""

CONDITION_MESSAGES = {(name, False): (reason, message) for name, _, reason, message in HEALTHY_CONDITIONS} | {
    ("MemoryPressure", True): ("KubeletHasInsufficientMemory", "kubelet has insufficient memory available"),
    ("DiskPressure", True): ("KubeletHasDiskPressure", "kubelet has disk pressure"),
    ("PIDPressure", True): ("KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
}
"""The reason and message of a node condition, keyed by (condition type, whether the node is under pressure)."""


def run_eviction_check(state: KubeletState, event: StatsCollected, now: float) -> StepResult:
    """Run one eviction check, and save its result in `state.look`.

    Returns the new state and the effects. An effect is an action for the caller to perform, such as stopping a
    container.

    After an eviction, checks are skipped until the evicted pods have terminated or POD_CLEANUP_TIMEOUT has passed.
    """
    last = state.look
    if (
        last is not None
        and elapsed_ns(now, last.at) < POD_CLEANUP_TIMEOUT * 1e9
        and _any_terminating(state, last.evicted)
    ):
        return state, ()
    config = state.config.eviction()
    before = new_eviction_manager(config) if last is None else last.state
    pods = [record.pod for record in state.pods.values() if record.active and record.phase != "Admitting"]
    result = synchronize(config, before, event.summary, pods, now, lambda _: event.after_reclaim)
    state = replace(state, look=result)
    effects: Effects = (Reclaimed(result.reclaimed),) if result.reclaimed else ()
    conditions = pressure_conditions(state.node, result.state.conditions, now)
    if conditions != state.node.conditions:
        state = replace(state, node=replace(state.node, conditions=conditions))
        effects += (NodeConditions(tuple(c for c in conditions if c.type in CONDITIONS)),)
    state, kills = evict(state, result.kills)
    return state, effects + kills


def _any_terminating(state: KubeletState, uids: Collection[str]) -> bool:
    """Return whether any of these evicted pods is still terminating."""
    return any(uid in state.pods and state.pods[uid].phase == "Evicting" for uid in uids)


def pressure_conditions(node: Node, pressure: Collection[str], now: float) -> tuple[Condition, ...]:
    """Return the node's conditions with the pressure conditions updated.

    A condition's timestamp changes only when its status does.
    """
    by_type = {condition.type: condition for condition in node.conditions}
    for name in CONDITIONS:
        status = "True" if name in pressure else "False"
        if name not in by_type or by_type[name].status != status:
            reason, message = CONDITION_MESSAGES[name, name in pressure]
            by_type[name] = Condition(name, status, reason, message, now)
    return tuple(by_type.values())
