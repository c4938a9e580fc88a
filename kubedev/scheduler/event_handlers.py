"""Apply watch events to the scheduler's cache and queue.

The cache holds the nodes and the pods that are assigned to them. The queue holds the pods that still need a node. When
something changes, the queue gets a *cluster event*, such as "a node was added". The queue then retries the pods that
the event might help.

A handler takes the object before the change (`old`) and after it (`new`). `old` is None for an addition, and `new`
is None for a deletion. Some handlers also return *effects*, which are requests for the caller to carry out (see
`kubedev.scheduler.events`).

Go source: `pkg/scheduler/eventhandlers.go`.
"""

from collections.abc import Callable, Iterable
from typing import Any

from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.api.types.cluster_objects import Namespace, PodDisruptionBudget, Service, Workload
from kubedev.api.types.resource_claims import DeviceObject
from kubedev.scheduler.cache.cache import Cache, CacheError
from kubedev.scheduler.cache.storage import STORAGE_KINDS
from kubedev.scheduler.events import Change, Effect, Message
from kubedev.scheduler.queue.cluster_events import (
    ASSIGNED_POD_ADD,
    ASSIGNED_POD_DELETE,
    NODE_ADD,
    NODE_DELETE,
    ActionType,
    ClusterEvent,
    node_scheduling_properties_change,
    pod_scheduling_properties_change,
)
from kubedev.scheduler.scheduler_state import SchedulerState

__all__ = ["observe"]

StateAndEffects = tuple[SchedulerState, tuple[Effect, ...]]

LISTER_FIELDS: dict[type, str] = {
    Namespace: "namespaces",
    Service: "services",
    Workload: "workloads",
    PodDisruptionBudget: "budgets",
}
FINISHED_PHASES = ("Succeeded", "Failed")


def observe(state: SchedulerState, change: Change, now: float) -> StateAndEffects:
    """Handle a change in the cluster. Objects that don't affect scheduling are ignored."""
    state = replace(state, queue=state.queue.without_moves())
    new = None if change.type == "DELETED" else change.object
    old = None if change.type == "ADDED" else change.old or change.object
    obj = new or old
    if isinstance(obj, Node):
        return node_changed(state, old, new, now)
    if isinstance(obj, Pod):
        return pod_changed(state, unless_finished(old), unless_finished(new), now)
    if type(obj) in LISTER_FIELDS:
        return update_listers(state, old, new), ()
    if type(obj) in STORAGE_KINDS:
        return storage_changed(state, old, new, now), ()
    if isinstance(obj, DeviceObject):
        return device_object_changed(state, old, new, now), ()
    return state, ()


def unless_finished(pod: Pod | None) -> Pod | None:
    """Return the pod, or None if it has finished. To the scheduler, a finished pod looks like a deleted one."""
    return None if pod is None or pod.phase in FINISHED_PHASES else pod


def update_listers(state: SchedulerState, old: Any, new: Any) -> SchedulerState:
    """Add, update or remove an object in `state.listers`, where plugins look up objects other than nodes and pods."""
    name = LISTER_FIELDS[type(new or old)]
    rest = [obj for obj in getattr(state.listers, name) if same_object(obj, new or old) is False]
    changes: dict[str, Any] = {name: tuple(rest + ([new] if new else []))}
    return replace(state, listers=replace(state.listers, **changes))


def storage_changed(state: SchedulerState, old: Any, new: Any, now: float) -> SchedulerState:
    """Handle a change to a storage object, and requeue the pods that it might help.

    Go: the handlers that `buildEvtResHandler` creates in `addAllEventHandlers`.
    """
    storage = state.listers.storage
    storage = storage.with_object(new) if new else storage.without_object(old)
    state = replace(state, listers=replace(state.listers, storage=storage))
    return notify_queue(state, [cluster_event_for(old, new)], old, new, now)


def device_object_changed(state: SchedulerState, old: Any, new: Any, now: float) -> SchedulerState:
    """Handle a change to a ResourceClaim, DeviceClass or ResourceSlice, and requeue the pods that it might help.

    Go: `addAllEventHandlers`.
    """
    state = state.with_claims(state.listers.claims.seen(old, new))
    return notify_queue(state, [cluster_event_for(old, new)], old, new, now)


def cluster_event_for(old: Any, new: Any) -> ClusterEvent:
    """Return the cluster event for an object that was added, updated or deleted."""
    action = ActionType.UPDATE if old and new else ActionType.ADD if new else ActionType.DELETE
    return ClusterEvent(type(new or old).__name__, action)


def same_object(one: Any, other: Any) -> bool:
    """Return whether two objects have the same kind, namespace and name."""
    return all(
        getattr(one, field, "") == getattr(other, field, "") for field in ("kind", "namespace", "name")
    )


# Nodes


def node_changed(state: SchedulerState, old: Node | None, new: Node | None, now: float) -> StateAndEffects:
    """Handle a change to a node. Go: `addNodeToCache`, `updateNodeInCache`, `deleteNodeFromCache`."""
    if new is None and old is not None:
        return update_cache(
            notify_queue(state, [NODE_DELETE], old, None, now), lambda cache: cache.remove_node(old)
        )
    if new is not None and old is None:
        state, effects = update_cache(state, lambda cache: cache.add_node(new))
        return notify_queue(state, [NODE_ADD], None, new, now), effects
    if new is None or old is None:
        return state, ()
    state, effects = update_cache(state, lambda cache: cache.update_node(old, new))
    return notify_queue(state, node_scheduling_properties_change(new, old), old, new, now), effects


def notify_queue(
    state: SchedulerState, events: Iterable[ClusterEvent], old: Any, new: Any, now: float
) -> SchedulerState:
    """Send cluster events to the queue, which requeues the pods that those events might help."""
    queue = state.queue
    for event in events:
        queue = queue.move_all(event, old, new, now)
    return replace(state, queue=queue)


def update_cache(state: SchedulerState, change: Callable[[Cache], Cache]) -> StateAndEffects:
    """Apply a change to the cache. As in Go, a change that conflicts with the cache is logged and skipped."""
    try:
        return replace(state, cache=change(state.cache)), ()
    except CacheError as error:
        return state, (Message("Warning", "SchedulerCache", str(error)),)


# Pods


def pod_changed(state: SchedulerState, old: Pod | None, new: Pod | None, now: float) -> StateAndEffects:
    """Handle a change to a pod. A pod that becomes bound moves from the queue to the cache.

    Go: the two pod handlers in `addAllEventHandlers`, one for bound pods and one for pending pods.
    """
    effects: tuple[Effect, ...] = ()
    old_bound, new_bound = (pod if pod is not None and pod.node_name else None for pod in (old, new))
    if old_bound or new_bound:
        state, effects = bound_pod_changed(state, old_bound, new_bound, now)
    old_pending, new_pending = (
        pod if pod is not None and not pod.node_name and is_responsible_for(state, pod) else None
        for pod in (old, new)
    )
    if old_pending or new_pending:
        state = pending_pod_changed(state, old_pending, new_pending, now)
    return state, effects


def is_responsible_for(state: SchedulerState, pod: Pod) -> bool:
    """Return whether the pod's `schedulerName` is one that this scheduler handles. Go: `responsibleForPod`."""
    return state.queue.handles(pod.scheduler_name)


def bound_pod_changed(state: SchedulerState, old: Pod | None, new: Pod | None, now: float) -> StateAndEffects:
    """Handle a change to a pod that has a node. Go: `addPodToCache`, `updatePodInCache`, `deletePodFromCache`."""
    if old is not None and new is not None:
        state, effects = update_cache(state, lambda cache: cache.update_pod(old, new))
        return notify_queue(state, pod_scheduling_properties_change(new, old), old, new, now), effects
    if new is not None:
        state, effects = update_cache(state, lambda cache: cache.add_pod(new))
        return notify_queue(state, [ASSIGNED_POD_ADD], None, new, now), effects
    if old is not None:
        state, effects = update_cache(state, lambda cache: cache.remove_pod(old))
        return notify_queue(state, [ASSIGNED_POD_DELETE], old, None, now), effects
    return state, ()


def pending_pod_changed(
    state: SchedulerState, old: Pod | None, new: Pod | None, now: float
) -> SchedulerState:
    """Handle a change to a pod that has no node yet.

    Go: `addPodToSchedulingQueue`, `updatePodInSchedulingQueue`, `deletePodFromSchedulingQueue`.
    """
    queue = state.queue
    if old is not None and new is not None:
        unchanged = old.resource_version == new.resource_version if new.resource_version else old == new
        awaits_confirmation = state.cache.is_assumed(new) and queue.find_in_flight(new.uid) is None
        return (
            state if unchanged or awaits_confirmation else replace(state, queue=queue.update(old, new, now))
        )
    if new is not None:
        return replace(state, queue=queue.add(new, now))
    if old is not None:
        return reject_waiting_pod(replace(state, queue=queue.delete(old)), old, now)
    return state


def reject_waiting_pod(state: SchedulerState, pod: Pod, now: float) -> SchedulerState:
    """Release the resources of a deleted pod if it was waiting for a Permit plugin. Go: `RejectWaitingPod`."""
    assumed = next((waiting for waiting in state.permit_waiting if waiting.uid == pod.uid), None)
    if assumed is None:
        return state
    rest = tuple(waiting for waiting in state.permit_waiting if waiting is not assumed)
    state, _ = update_cache(replace(state, permit_waiting=rest), lambda cache: cache.forget(assumed))
    state = notify_queue(state, [ASSIGNED_POD_DELETE], assumed, None, now)
    return replace(state, queue=state.queue.done(pod.uid))
