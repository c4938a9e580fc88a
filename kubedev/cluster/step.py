"""The cluster's transition function, `step(state, event) -> state`. It does no I/O.

External events come from the user, a plugin, a container or the clock. They can arrive at any time and are applied
immediately.

An event can cause internal events, which are queued in `state.pending` and applied in order, one step each. If an
external event arrives in between, the pending events continue from the new state. Whenever the scheduler has new
changes to see, its next cycle moves to the end of that queue, so that it decides with up-to-date information.

Some events also need I/O, such as starting a plugin or a container, or calling a plugin. `wire.effect_runner`
performs that I/O after the step and reports the outcome as new events.
"""

from collections.abc import Callable, Mapping
from typing import Any

from kubedev.api.immutable import replace
from kubedev.cluster import events as e
from kubedev.cluster._nvidia import handlers as gpus
from kubedev.cluster.controllers import manager, persistent_volumes, resource_claims
from kubedev.cluster.controllers._workloads import turn
from kubedev.cluster.handlers import (
    apiserver,
    clock,
    containers,
    dra_drivers,
    kubelets,
    nodes,
    plugins,
    scheduler,
    stats,
)
from kubedev.cluster.handlers.stale_events import is_stale
from kubedev.cluster.message_log import describe
from kubedev.cluster.state import ClusterState, postpone_scheduling_cycle

__all__ = ["HANDLERS", "WATCHERS", "step"]

Handler = Callable[[ClusterState, Any], ClusterState]

WATCHERS: Mapping[str, Handler] = {
    apiserver.SCHEDULER: scheduler.handle_watch_event,
    apiserver.VOLUME_CONTROLLERS: persistent_volumes.handle_watch_event,
    apiserver.RESOURCE_CLAIM_CONTROLLER: resource_claims.handle_watch_event,
    **manager.WATCHERS,
}
"""The handler for each component that watches the API server. A watcher that isn't listed here is a kubelet."""


def deliver_watch_event(state: ClusterState, event: e.Watched) -> ClusterState:
    """Deliver a watch event to its watcher."""
    return WATCHERS.get(event.watcher, kubelets.handle_watch_event)(state, event)


EXTERNAL_HANDLERS: Mapping[type, Handler] = {
    e.NodeCreated: kubelets.handle_node_created,
    e.ObjectApplied: apiserver.handle_object_applied,
    e.ObjectDeleted: apiserver.handle_object_deleted,
    e.WorkloadRecorded: apiserver.handle_workload_recorded,
    e.VersionSelected: scheduler.handle_version_selected,
    e.SchedulerConfigured: scheduler.handle_configured,
    e.ControllersStarted: turn.handle_started,
    e.ControllersTurn: turn.handle_turn,
    e.PodCreated: apiserver.handle_pod_created,
    e.PodDeletionRequested: apiserver.handle_pod_deletion,
    e.PodUngated: apiserver.handle_pod_ungated,
    e.NodePatched: nodes.handle_patched,
    e.NodeDeleted: nodes.handle_deleted,
    e.KubeletSilenced: nodes.handle_silenced,
    e.PluginLaunched: plugins.handle_launched,
    e.GPUsInstalled: gpus.handle_installed,
    e.GPUHealthSet: gpus.handle_health_set,
    e.DriverLaunched: dra_drivers.handle_launched,
    e.PluginServing: plugins.handle_serving,
    e.PluginKilled: plugins.handle_killed,
    e.PluginExited: plugins.handle_exited,
    e.HealthSet: plugins.handle_health_set,
    e.DeviceListed: plugins.handle_device_listed,
    e.KubeletStopped: kubelets.handle_restart,
    e.OnKubelet: kubelets.deliver_to_kubelet,
    e.ContainerStarted: containers.handle_started,
    e.ContainerPrinted: containers.handle_printed,
    e.ContainerEnded: containers.handle_ended,
    e.ContainerKilled: containers.handle_killed,
    e.ContainerFinished: containers.handle_finished,
    e.UsageSet: stats.handle_usage_set,
    e.MachineUsageSet: stats.handle_machine_usage_set,
    e.ClockAdvanced: clock.advance,
    e.WentLive: containers.handle_went_live,
}
"""The handler for each type of external event."""

INTERNAL_HANDLERS: Mapping[type, Handler] = {
    e.FromKubelet: kubelets.apply_kubelet_effect,
    e.Watched: deliver_watch_event,
    e.SchedulerTurn: scheduler.run_cycle,
    e.SchedulerRequest: scheduler.apply_effect,
    e.ControllerRequest: manager.apply_request,
}
"""The handler for each type of internal event. Internal events must be applied in the order they were queued."""

HANDLERS: Mapping[type, Handler] = {**EXTERNAL_HANDLERS, **INTERNAL_HANDLERS}


def _is_scheduler_watch_event(event: e.Event) -> bool:
    return isinstance(event, e.Watched) and event.watcher == apiserver.SCHEDULER


def step(state: ClusterState, event: e.Event) -> ClusterState:
    """Apply an event and return the new state. The event must be either external or the first pending one.

    Raises ValueError for an internal event that is out of order. An event is ignored if it is stale, which means that
    it refers to something that no longer exists.
    """
    if type(event) not in HANDLERS:
        raise TypeError(f"expected an event from kubedev.cluster.events, got {event!r}")
    if state.pending and (event is state.pending[0] or event == state.pending[0]):
        state = replace(state, pending=state.pending[1:])
    elif type(event) in INTERNAL_HANDLERS:
        expected = f"the pending event {state.pending[0]!r}" if state.pending else "an external event"
        raise ValueError(f"expected {expected}, got {event!r}")
    if is_stale(state, event):
        return state
    after = HANDLERS[type(event)](state, event)
    if after.gpu_nodes:
        after = gpus.react(state, event, after)
    if after.controllers and not after.controllers.due and type(event) is not e.ControllersTurn:
        after = replace(after, controllers=replace(after.controllers, due=True))
    if type(event) in EXTERNAL_HANDLERS or any(
        map(_is_scheduler_watch_event, after.pending[len(state.pending) :])
    ):
        after = postpone_scheduling_cycle(after)
    messages = state.messages.with_more(describe(state, event, after))
    return after if messages is after.messages else replace(after, messages=messages)
