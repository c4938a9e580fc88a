"""Advances the simulated clock and runs the timers that have expired."""

from collections.abc import Callable
from dataclasses import replace

from kubedev.cluster import events as e
from kubedev.cluster.controllers import manager
from kubedev.cluster.controllers.persistent_volumes import finish_provisioning
from kubedev.cluster.handlers import _deadlines, scheduler, stats
from kubedev.cluster.state import ClusterState, enqueue, with_container
from kubedev.core.endpoint import NODE_STATUS_PERIOD, STOP_GRACE_PERIOD
from kubedev.kubelet.events import NodeStatusDue
from kubedev.kubelet.pods import MAX_BACK_OFF

__all__ = ["advance", "next_due"]


def _next_grace_expiry(state: ClusterState) -> float | None:
    """Return the next time at which a kubelet removes a stopped device plugin's devices from the node's capacity.

    After a plugin stops, its devices still count for `STOP_GRACE_PERIOD` seconds. The kubelet removes them at the first
    node status update after that.
    """
    stop_times = (
        connection.stop_time
        for kubelet in state.kubelets.values()
        for connection in kubelet.devices.connections.values()
    )
    times = (time + STOP_GRACE_PERIOD + NODE_STATUS_PERIOD for time in stop_times if time is not None)
    return min((time for time in times if time > state.now), default=None)


NEXT_TIMER_FUNCTIONS: tuple[Callable[[ClusterState], float | None], ...] = (
    scheduler.next_due,
    manager.next_due,
    stats.next_due,
    _next_grace_expiry,
    _deadlines.next_due,
    lambda state: state.controllers.retry_at if state.controllers else None,
)
"""Each function returns the time at which one component's next timer expires.

When the clock is advanced past several timers, it stops at each one, so that each timer runs at the right time.
"""


def next_due(state: ClusterState) -> float | None:
    """Return the time at which the next timer expires, or None if no timer is running."""
    times = [time for due in NEXT_TIMER_FUNCTIONS if (time := due(state)) is not None and time > state.now]
    return min(times, default=None)


def next_change(state: ClusterState) -> float | None:
    """Like `next_due`, but leave out the periodic checks and the retries of things that keep failing."""
    times = (manager.next_due(state), _next_grace_expiry(state), _deadlines.next_due(state))
    return min((time for time in times if time is not None and time > state.now), default=None)


def _count_skipped_restarts(state: ClusterState) -> ClusterState:
    """Add the restarts that crashing containers missed because the clock jumped, so that their counts are right."""
    for kubelet in state.kubelets.values():
        for uid, record in kubelet.pods.items():
            if record.reason != "CrashLoopBackOff":
                continue
            for name, back_off in record.back_offs:
                container = state.containers.get((uid, name))
                if container and container.phase == "ended" and back_off.wait == MAX_BACK_OFF:
                    late = state.now - back_off.ended - back_off.wait
                    period = back_off.wait + back_off.ended - back_off.changed
                    if late >= period:
                        state = with_container(
                            state, uid, name, attempt=container.attempt + int(late // period)
                        )
    return state


def advance(state: ClusterState, event: e.ClockAdvanced) -> ClusterState:
    """Advance the clock.

    The scheduler and the controllers run their expired timers. The kubelets update their node status, and run an
    eviction check if one is due.
    """
    before, state = state.now, finish_provisioning(replace(state, now=state.now + event.seconds))
    if state.controllers:
        state = _count_skipped_restarts(state)
    state = manager.tick(scheduler.tick(state), before)
    state = enqueue(state, _deadlines.passed(state))
    state = enqueue(state, (e.OnKubelet(name, NodeStatusDue()) for name in sorted(state.kubelets)))
    return enqueue(state, stats.eviction_checks(state, before))
