"""The scheduler as a state machine that you advance one step at a time.

The real scheduler runs two loops that share the queue and the cache. The watch loop handles changes in the cluster
(`observe`), and the scheduling loop picks a node for the next pod (`schedule_next`). Binding runs alongside both and
reports its result through `bind_finished`. Call `tick` when time has passed.

    state, effects = observe(SchedulerState(), WatchEvent("ADDED", pod), now)
    state, decision, effects = schedule_next(state, now)

The state is immutable. Each step returns the new state and its *effects*, which are API requests such as "bind this
pod" (see `events`). The caller must carry them out.

The queue keeps a log of the pods that have moved, for example from backoff to active. Each step starts by clearing that
log (`without_moves`), so the log shows only what that step did.

As soon as a node is chosen, the scheduler *assumes* the pod, which means that its cache treats the pod as bound.

Messages such as "skip schedule deleting pod" are Kubernetes' own.

Go source: `pkg/scheduler/scheduler.go`, `schedule_one.go` and `eventhandlers.go`.
"""

from kubedev.api.gocompat.text import quote
from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.binding.reservations import find_claim_binding, release_claims, release_volumes
from kubedev.scheduler.binding.resource_claims import plan_claim_binding
from kubedev.scheduler.binding.volumes import check_bindings, plan_volume_binding
from kubedev.scheduler.cache.cache import CacheError
from kubedev.scheduler.cycle import Decision, Outcome, TieBreaker, first_by_name, schedule_one
from kubedev.scheduler.diagnosis import NodeToStatus, fit_error
from kubedev.scheduler.event_handlers import notify_queue, update_cache
from kubedev.scheduler.event_handlers import observe as apply_change
from kubedev.scheduler.events import (
    Bind,
    BindClaims,
    BindVolumes,
    Change,
    ClearNomination,
    DeallocateClaim,
    DeleteVictim,
    Effect,
    Message,
    PatchPodStatus,
)
from kubedev.scheduler.plugins.dynamic_resources import NAME, Deallocation
from kubedev.scheduler.plugins.volumes.pod_claims import not_found_message
from kubedev.scheduler.preemption.preemption import Preemption
from kubedev.scheduler.queue.cluster_events import ASSIGNED_POD_DELETE
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.scheduler.scheduler_state import SchedulerState, snapshot_of
from kubedev.scheduler.status import Code, Status

__all__ = [
    "SchedulerState",
    "bind_finished",
    "claims_finished",
    "next_due",
    "observe",
    "permit_finished",
    "schedule_next",
    "snapshot_of",
    "tick",
]

BACKOFF_FLUSH_SECONDS = 1.0
UNSCHEDULABLE_FLUSH_SECONDS = 30.0
MESSAGE_LIMIT = 1024
"""The maximum length of a FailedScheduling event's message. Longer messages are truncated."""

StateAndEffects = tuple[SchedulerState, tuple[Effect, ...]]


def schedule_next(
    state: SchedulerState, now: float, choose: TieBreaker = first_by_name
) -> tuple[SchedulerState, Decision | None, tuple[Effect, ...]]:
    """Pop a pod from the active queue and run a scheduling cycle for it.

    The decision is None if there is no pod to pop, or if the pod is already assumed or is being deleted.

    Go: `pkg/scheduler/schedule_one.go: ScheduleOne`.
    """
    queue, queued = state.queue.without_moves().pop()
    state = replace(state, queue=queue)
    if queued is None:
        return state, None, ()
    pod = queued.pod
    if state.cache.is_assumed(pod) or pod.deletion_timestamp is not None:
        text = f"skip schedule deleting pod: {key_of(pod)}"
        skip_effects = (
            () if state.cache.is_assumed(pod) else (Message("Warning", "FailedScheduling", text, pod),)
        )
        return replace(state, queue=queue.done(pod.uid)), None, skip_effects
    start = state.next_start_node_index
    decision = schedule_one(state.profile_of(pod), pod, snapshot_of(state), start, choose)
    state = replace(state, next_start_node_index=decision.next_start)
    if decision.outcome is Outcome.SCHEDULED:
        state, effects = assume(state, decision, now)
    else:
        state, effects = handle_failure(state, decision, now)
        effects = post_filter_effects(decision) + effects
    return state, decision, effects


# After a successful scheduling cycle


def assume(state: SchedulerState, decision: Decision, now: float) -> StateAndEffects:
    """Add the pod to its node in the cache, run Reserve and Permit, and start binding. Go: `schedulingCycle`."""
    node_name, framework = decision.node_name, state.profile_of(decision.pod)
    assumed = replace(decision.pod, node_name=node_name)
    try:
        cache = state.cache.assume(assumed)
    except CacheError as error:
        return handle_failure(state, replace(decision, outcome=Outcome.ERROR, message=str(error)), now)
    queue = replace(state.queue, nominator=state.queue.nominator.delete(assumed.uid))
    state = replace(state, cache=cache, queue=queue)
    if binding := plan_volume_binding(framework, decision):
        listers = replace(state.listers, storage=binding.assumed_in(state.listers.storage))
        state = replace(state, listers=listers, bindings=(*state.bindings, binding))
    if claim_binding := plan_claim_binding(framework, decision):
        state = state.with_claims(claim_binding.begun_in(state.listers.claims))
        state = replace(state, claim_bindings=(*state.claim_bindings, claim_binding))
    for method in ("reserve", "permit"):
        status = framework.first_failure(method, assumed, node_name)
        if status.code is Code.WAIT:
            return replace(state, permit_waiting=(*state.permit_waiting, assumed)), ()
        if not status.is_success:
            return unreserve(state, assumed, status, now, send_delete_event=False)
    return start_binding(state, assumed, now)


def permit_finished(state: SchedulerState, uid: str, status: Status, now: float) -> StateAndEffects:
    """Allow or reject a pod that a Permit plugin has kept waiting. Go: `waitingPod.Allow, Reject`."""
    state = replace(state, queue=state.queue.without_moves())
    assumed = next((pod for pod in state.permit_waiting if pod.uid == uid), None)
    if assumed is None:
        raise ValueError(f"no pod with UID {uid!r} is waiting for a Permit plugin")
    state = replace(state, permit_waiting=tuple(pod for pod in state.permit_waiting if pod is not assumed))
    return start_binding(state, assumed, now) if status.is_success else unreserve(state, assumed, status, now)


def start_binding(state: SchedulerState, assumed: Pod, now: float) -> StateAndEffects:
    """Run the PreBind plugins, and then start binding the pod's volumes or the pod itself. Go: `bindingCycle`."""
    status = state.profile_of(assumed).first_failure("pre_bind", assumed, assumed.node_name)
    if not status.is_success:
        return unreserve(state, assumed, status, now)
    binding = next((other for other in state.bindings if other.pod.uid == assumed.uid), None)
    if binding is None:
        return bind_pod(state, assumed, now)
    started = replace(binding, deadline=now + binding.timeout)
    state = replace(state, bindings=tuple(started if other is binding else other for other in state.bindings))
    return state, (BindVolumes(assumed, binding.volumes, binding.claims),)


def bind_pod(state: SchedulerState, assumed: Pod, now: float) -> StateAndEffects:
    """Run the Bind plugins, and ask the API server to bind the pod.

    If the pod's ResourceClaims aren't reserved yet, only ask the API server to reserve them. `claims_finished` then
    calls this function again.
    """
    claim_binding = find_claim_binding(state, assumed.uid)
    if claim_binding is not None and not claim_binding.reserved:
        return state, (BindClaims(assumed, claim_binding.reservations),)
    status = state.profile_of(assumed).first_failure("bind", assumed, assumed.node_name)
    if not status.is_success:
        return unreserve(state, assumed, status, now)
    return state, (Bind(assumed, assumed.node_name),)


def claims_finished(
    state: SchedulerState, pod: Pod, written: tuple[ResourceClaim, ...], error: str, now: float
) -> StateAndEffects:
    """Handle the result of a BindClaims effect.

    `written` has the claims as the API server stored them, and `error` is empty if all writes succeeded.

    Go: `PreBind`, `bindClaim`.
    """
    state = replace(state, queue=state.queue.without_moves())
    claim_binding = find_claim_binding(state, pod.uid)
    if claim_binding is None:  # The scheduler has restarted since it made the request.
        return state, ()
    state = state.with_claims(claim_binding.written_in(state.listers.claims, written))
    reserved = replace(claim_binding, reserved=True)
    rest = tuple(reserved if other is claim_binding else other for other in state.claim_bindings)
    state = replace(state, claim_bindings=rest)
    if error:
        status = Status(Code.ERROR, (f'running PreBind plugin "{NAME}": {error}',), NAME)
        return unreserve(state, pod, status, now)
    return bind_pod(state, pod, now)


def observe(state: SchedulerState, change: Change, now: float) -> StateAndEffects:
    """Handle a change in the cluster, and resume pods whose volumes are now bound. Go: `addAllEventHandlers`."""
    state, effects = apply_change(state, change, now)
    for claim_binding in state.claim_bindings:
        is_deleted = not (claim_binding.reserved or state.cache.is_assumed(claim_binding.pod))
        if is_deleted:  # The pod was deleted while it waited for a Permit plugin.
            state, _ = release_claims(state, claim_binding.pod.uid)
    state, new_effects = check_volumes(state, now)
    return state, effects + new_effects


def check_volumes(state: SchedulerState, now: float) -> StateAndEffects:
    """Bind the pods whose volumes are now bound, and requeue those whose volume binding failed or timed out.

    Go polls once a second (`BindPodVolumes`). We check after every change and on every tick instead.
    """
    effects: tuple[Effect, ...] = ()
    if not state.bindings:
        return state, effects
    storage = state.listers.storage
    state = replace(state, bindings=tuple(other.seen_in(storage) for other in state.bindings))
    for binding in state.bindings:
        if binding.deadline is None:
            # If the pod is no longer assumed, it was deleted while it waited for a Permit plugin.
            if not state.cache.is_assumed(binding.pod):
                state = release_volumes(state, binding.pod)
            continue
        error = ""
        try:
            if state.queue.is_gone(binding.pod.uid):
                error = f"pod does not exist any more: {not_found_message('pod', binding.pod.name)}"
            elif check_bindings(binding, state.listers.storage, cached_node(state, binding.pod.node_name)):
                rest = tuple(other for other in state.bindings if other is not binding)
                state, new_effects = bind_pod(replace(state, bindings=rest), binding.pod, now)
                effects += new_effects
                continue
            elif now >= binding.deadline:
                error = "context deadline exceeded"
        except ValueError as problem:
            error = str(problem)
        if error:
            text = f'running PreBind plugin "VolumeBinding": binding volumes: {error}'
            state, new_effects = unreserve(
                state, binding.pod, Status(Code.ERROR, (text,), "VolumeBinding"), now
            )
            effects += new_effects
    return state, effects


def cached_node(state: SchedulerState, name: str) -> Node:
    """Return a node from the cache. Raises ValueError if the node has been deleted."""
    info: NodeInfo | None = state.cache.nodes.get(name)
    if info is None or not info.name:
        raise ValueError(f"failed to get node {quote(name)}: {not_found_message('node', name)}")
    return info.node


def bind_finished(state: SchedulerState, pod: Pod, node_name: str, error: str, now: float) -> StateAndEffects:
    """Handle the result of a Bind effect. `error` is empty if the binding succeeded.

    After a success, the pod stays assumed until a watch event shows that it is bound. After an error, the pod's
    resources are released and the pod is requeued.

    Go: `finishBinding`.
    """
    assumed = replace(pod, node_name=node_name)
    cache, queue = state.cache.finish_binding(assumed, now), state.queue.without_moves()
    state = replace(state, cache=cache, queue=queue)
    if error:
        return unreserve(state, assumed, Status(Code.ERROR, (error,), "DefaultBinder"), now)
    for plugin in state.profile_of(assumed).at("post_bind"):
        plugin.post_bind(assumed, node_name)
    rest = tuple(other for other in state.claim_bindings if other.pod.uid != pod.uid)
    state = replace(state, claim_bindings=rest)
    text = f"Successfully assigned {key_of(assumed)} to {node_name}"
    return replace(state, queue=state.queue.done(pod.uid)), (Message("Normal", "Scheduled", text, pod),)


def unreserve(
    state: SchedulerState, assumed: Pod, status: Status, now: float, send_delete_event: bool = True
) -> StateAndEffects:
    """Undo `assume` by releasing the pod's resources and returning the pod to the queue.

    If `send_delete_event` is true, the queue also gets an AssignedPodDelete event, because other pods may fit now.
    Kubernetes doesn't send that event if a Reserve or Permit plugin rejects the pod right away.

    Go: `handleBindingCycleError`.
    """
    for plugin in reversed(state.profile_of(assumed).at("unreserve")):
        plugin.unreserve(assumed, assumed.node_name)
    state, released = release_claims(release_volumes(state, assumed), assumed.uid)
    send_delete_event = send_delete_event and state.cache.is_assumed(assumed)
    state, effects = update_cache(state, lambda cache: cache.forget(assumed))
    pod = replace(assumed, node_name="")
    if send_delete_event and not status.is_rejected:
        state = notify_queue(state, [ASSIGNED_POD_DELETE], assumed, None, now)
    state, new_effects = handle_failure(
        state, decision_after_late_failure(pod, assumed.node_name, status), now
    )
    if send_delete_event and status.is_rejected:
        # Let the event requeue other pods, but not this one, because releasing its own resources can't help it fit.
        queue = state.queue.move_all(
            ASSIGNED_POD_DELETE, assumed, None, now, lambda other: other.uid != assumed.uid
        )
        state = replace(state, queue=queue)
    return state, released + effects + new_effects


def decision_after_late_failure(pod: Pod, node_name: str, status: Status) -> Decision:
    """Build the decision for a pod that failed after its node had been chosen."""
    if not status.is_rejected:
        return Decision(pod, Outcome.ERROR, message=status.message, nominated_node_name="")
    return Decision(
        pod,
        Outcome.UNSCHEDULABLE,
        message=fit_error(1, NodeToStatus({node_name: status})),
        nominated_node_name="",
        unschedulable_plugins=(status.plugin,),
        pending_plugins=(status.plugin,) if status.code is Code.PENDING else (),
    )


# After a failed scheduling cycle


def handle_failure(state: SchedulerState, decision: Decision, now: float) -> StateAndEffects:
    """Return a pod to the queue after a failed attempt, and report the failure. Go: `handleSchedulingFailure`."""
    pod, nominated = decision.pod, decision.nominated_node_name
    queued = None if state.queue.is_gone(pod.uid) else state.queue.find_in_flight(pod.uid)
    queue = state.queue.add_unschedulable(
        pod.uid, decision.unschedulable_plugins, decision.pending_plugins, now
    )
    if queued is not None:
        queue = queue.nominate(queued.pod, nominated)
    limit = MESSAGE_LIMIT - len(" ...")
    note = decision.message if len(decision.message) <= MESSAGE_LIMIT else decision.message[:limit] + " ..."
    return replace(state, queue=queue), (
        Message("Warning", "FailedScheduling", note, pod),
        PatchPodStatus(pod, decision.outcome.value, decision.message, nominated),
    )


def post_filter_effects(decision: Decision) -> tuple[Effect, ...]:
    """Return the effects that carry out the PostFilter result.

    DynamicResources asks to deallocate a ResourceClaim. Preemption asks to delete its victims, and to clear the
    nominations of lower-priority pods that were waiting for the same node.

    Go: `DynamicResources.PostFilter`, `Evaluator.prepareCandidate`.
    """
    details = decision.post_filter.accounts if decision.post_filter else ()
    effects: list[Effect] = [
        DeallocateClaim(detail.claim) for detail in details if isinstance(detail, Deallocation)
    ]
    preemption = next((detail for detail in details if isinstance(detail, Preemption)), None)
    if preemption is None:
        return tuple(effects)
    pod = decision.pod
    why = f"{pod.scheduler_name}: preempting to accommodate a higher priority pod"
    for victim in preemption.victims:
        note = f"Preempted by pod {pod.uid} on node {preemption.node_name}"
        effects += [DeleteVictim(victim, pod, why), Message("Normal", "Preempted", note, victim)]
    effects += [ClearNomination(other) for other in preemption.clear_nominations if other.nominated_node_name]
    return tuple(effects)


# Time


def tick(state: SchedulerState, now: float) -> StateAndEffects:
    """Run the periodic tasks that are due.

    Every second, pods whose backoff has expired become active, and expired assumed pods leave the cache. Every 30
    seconds, pods that have been unschedulable for too long are requeued.

    Go: `PriorityQueue.Run`, `cacheImpl.run`.
    """
    queue = state.queue.without_moves()
    if now >= state.backoff_flush_due:
        queue = queue.flush_backoff(now)
        state = replace(state, cache=state.cache.cleanup(now), backoff_flush_due=now + BACKOFF_FLUSH_SECONDS)
    if now >= state.unschedulable_flush_due:
        queue = queue.flush_unschedulable(now)
        state = replace(state, unschedulable_flush_due=now + UNSCHEDULABLE_FLUSH_SECONDS)
    return check_volumes(replace(state, queue=queue), now)


def next_due(state: SchedulerState) -> float | None:
    """Return the next time at which `tick` will move a pod in the queue, or None if no pod is waiting on a timer.

    A pod moves when its backoff expires, or when it has been unschedulable for too long.
    """
    queue, next_flush = state.queue, state.unschedulable_flush_due
    times = [max(queue.backoff_until(queued), state.backoff_flush_due) for queued in queue.backoff.values()]
    waiting_since = [queued.timestamp for queued in queue.unschedulable.values() if not queued.gated]
    if waiting_since:
        timeout_at = min(waiting_since) + queue.durations.max_in_unschedulable
        times.append(
            next_flush
            + UNSCHEDULABLE_FLUSH_SECONDS
            * max(0, (timeout_at - next_flush) // UNSCHEDULABLE_FLUSH_SECONDS + 1)
        )
    return min(times, default=None)
