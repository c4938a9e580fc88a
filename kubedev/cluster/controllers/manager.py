"""Deliver watch events to the controllers, run their timers, and apply their API requests.

A controller doesn't change objects itself. It returns *effects*, which are requests to the API server. Each effect is
queued as a `ControllerRequest` event. When the cluster's event loop reaches that event, `apply_request` applies it.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from kubedev.api.immutable import replace
from kubedev.api.objects import Condition, Node, Pod
from kubedev.cluster import events as e
from kubedev.cluster.controllers import daemon, nodelifecycle, podgc, tainteviction
from kubedev.cluster.controllers import effects as c
from kubedev.cluster.controllers._workloads.records import DeleteObject, PutObject, RecordEvent
from kubedev.cluster.handlers.apiserver import (
    DAEMONSET_CONTROLLER,
    NODE_LIFECYCLE_CONTROLLER,
    TAINT_EVICTION_CONTROLLER,
    create_pod,
    delete_pod,
    handle_object_deleted,
    write,
)
from kubedev.cluster.handlers.pod_conditions import with_condition
from kubedev.cluster.state import ClusterState, enqueue

__all__ = ["EFFECTS", "WATCHERS", "apply_request", "next_due", "tick"]


def _request(state: ClusterState, controller: str, effects: Iterable[c.Effect]) -> ClusterState:
    return enqueue(state, (e.ControllerRequest(controller, effect) for effect in effects))


# Watch events


def _sync_node_lifecycle(state: ClusterState, event: e.Watched) -> ClusterState:
    node = state.store.nodes.get(event.event.object.name)
    swap = nodelifecycle.taints_to_swap(node) if node else None
    return _request(state, NODE_LIFECYCLE_CONTROLLER, [swap]) if swap else state


def _sync_taint_eviction(state: ClusterState, event: e.Watched) -> ClusterState:
    changed = event.event.object
    pods: Iterable[Pod]
    if isinstance(changed, Node):
        node, pods = state.store.nodes.get(changed.name), state.store.pods_on(changed.name)
    else:
        assert isinstance(changed, Pod)
        node, pods = state.store.nodes.get(changed.node_name), [changed]
    live_pods = [pod for pod in pods if pod.deletion_timestamp is None and pod.uid in state.store.pods]
    taints = tainteviction.no_execute_taints(node)
    evictions, effects = tainteviction.plan_evictions(state.evictions, live_pods, taints, state.now)
    return _request(replace(state, evictions=evictions), TAINT_EVICTION_CONTROLLER, effects)


def _sync_daemon_sets(state: ClusterState, event: e.Watched) -> ClusterState:
    return _manage_daemons(state)


def _manage_daemons(state: ClusterState) -> ClusterState:
    store = state.store
    back_offs, effects = daemon.manage(
        store.workloads.values(),
        store.nodes.values(),
        store.pods.values(),
        store.admission_policies,
        state.now,
        state.daemon_back_offs,
    )
    return _request(replace(state, daemon_back_offs=back_offs), DAEMONSET_CONTROLLER, effects)


WATCHERS: Mapping[str, Callable[[ClusterState, e.Watched], ClusterState]] = {
    NODE_LIFECYCLE_CONTROLLER: _sync_node_lifecycle,
    TAINT_EVICTION_CONTROLLER: _sync_taint_eviction,
    DAEMONSET_CONTROLLER: _sync_daemon_sets,
}
"""The handler for each controller's watch events."""


# Timers


def next_due(state: ClusterState) -> float | None:
    """Return the time at which a controller's next timer expires, or None if no timer is running."""
    # `state.silent` holds the kubelets that are cut off from the API server.
    times = [time for uid, time in state.evictions.items() if uid in state.store.pods]
    for name, since in state.silent.items():
        node = state.store.nodes.get(name)
        if node and nodelifecycle.mark_unknown_request(node, state.now):
            times.append(nodelifecycle.unreachable_at(since))
    if podgc.has_work(state.store.pods.values(), state.store.nodes):
        times.append(podgc.next_run(state.now))
    if (retry := daemon.next_retry(state.daemon_back_offs)) is not None:
        times.append(retry)
    if state.controllers and state.controllers.wake_at is not None:
        times.append(state.controllers.wake_at)
    return min(times, default=None)


def tick(state: ClusterState, before: float) -> ClusterState:
    """Run the controllers' timers that have expired. `before` is the clock's previous time."""
    for name, since in sorted(state.silent.items()):
        node = state.store.nodes.get(name)
        request = nodelifecycle.mark_unknown_request(node, state.now) if node else None
        if request and state.now > since + nodelifecycle.MONITOR_GRACE_PERIOD:
            state = _request(state, NODE_LIFECYCLE_CONTROLLER, [request])
    scheduled, evicted = tainteviction.pop_due_evictions(state.evictions, state.now)
    state = _request(replace(state, evictions=scheduled), TAINT_EVICTION_CONTROLLER, evicted)
    if podgc.next_run(before) <= state.now:
        pods, nodes = state.store.pods.values(), state.store.nodes
        missing, deletions = podgc.collect(state.missing, pods, nodes, state.now)
        state = _request(replace(state, missing=missing), "pod-garbage-collector", deletions)
    retry = daemon.next_retry(state.daemon_back_offs)
    return _manage_daemons(state) if retry is not None and retry <= state.now else state


# API requests


def apply_request(state: ClusterState, event: e.ControllerRequest) -> ClusterState:
    """Apply a controller's API request."""
    return EFFECTS[type(event.effect)](state, event.effect)


def swap_taints(state: ClusterState, effect: c.SwapTaints) -> ClusterState:
    """Add and remove a node's taints. A new taint replaces any existing one with the same key and effect."""
    node = state.store.nodes.get(effect.node)
    if node is None:
        return state
    to_add = {(taint.key, taint.effect): taint for taint in effect.add}
    to_remove = {(taint.key, taint.effect) for taint in effect.remove} - to_add.keys()
    taints = [to_add.pop((t.key, t.effect), t) for t in node.taints if (t.key, t.effect) not in to_remove]
    return write(state, replace(node, taints=(*taints, *to_add.values())))


def _mark_node(state: ClusterState, effect: c.MarkNode) -> ClusterState:
    node = state.store.nodes.get(effect.node)
    disconnected = effect.node in state.silent
    return write(state, replace(node, conditions=effect.conditions)) if node and disconnected else state


def _evict_pod(state: ClusterState, effect: c.EvictPod) -> ClusterState:
    pod = state.store.pods.get(effect.uid)
    if pod is None or (pod.deletion_timestamp is not None and not effect.collect):
        return state
    pod = with_condition(pod, Condition("DisruptionTarget", "True", effect.reason, effect.message), state.now)
    if effect.collect and pod.phase not in ("Succeeded", "Failed"):
        pod = replace(pod, phase="Failed")
    return delete_pod(write(state, pod), pod.uid, 0 if effect.collect else None)


def _create_pod(state: ClusterState, effect: c.CreatePod) -> ClusterState:
    name = effect.pod.namespace, effect.pod.name
    could_exist = effect.pod.uid in state.store.uids
    if could_exist and any((pod.namespace, pod.name) == name for pod in state.store.pods.values()):
        return state
    return create_pod(state, effect.pod)


def _delete_pod(state: ClusterState, effect: c.DeletePod) -> ClusterState:
    return delete_pod(state, effect.uid) if effect.uid in state.store.pods else state


EFFECTS: Mapping[type, Callable[[ClusterState, Any], ClusterState]] = {
    c.SwapTaints: swap_taints,
    c.MarkNode: _mark_node,
    c.EvictPod: _evict_pod,
    c.CreatePod: _create_pod,
    c.DeletePod: _delete_pod,
    PutObject: lambda state, effect: write(state, effect.object),
    DeleteObject: lambda state, effect: handle_object_deleted(state, e.ObjectDeleted(effect.object)),
    RecordEvent: lambda state, effect: state,  # `cluster.recorder` finds it in the history.
}
"""The handler for each type of controller request."""
