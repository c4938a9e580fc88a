"""The simulated clock: what is due when time passes."""

from collections.abc import Callable
from dataclasses import replace

from kubedev.cluster import events as e
from kubedev.cluster.controllers import manager
from kubedev.cluster.controllers.persistent_volumes import provisioned
from kubedev.cluster.handlers import scheduler, stats
from kubedev.cluster.state import ClusterState, enqueue
from kubedev.core.endpoint import NODE_STATUS_PERIOD, STOP_GRACE_PERIOD
from kubedev.kubelet.events import NodeStatusDue

__all__ = ["advanced", "next_due"]


def _grace_over(state: ClusterState) -> float | None:
    """When a kubelet has seen, at the latest, that a stopped plugin's grace period is over."""
    stops = (
        each.stop_time for agent in state.kubelets.values() for each in agent.devices.connections.values()
    )
    times = (at + STOP_GRACE_PERIOD + NODE_STATUS_PERIOD for at in stops if at is not None)
    return min((at for at in times if at > state.now), default=None)


DUE: tuple[Callable[[ClusterState], float | None], ...] = (
    scheduler.next_due,
    manager.next_due,
    stats.next_due,
    _grace_over,
)
"""Who says when something is due: a clock that is moved on far stops there."""


def next_due(state: ClusterState) -> float | None:
    """The next moment at which time alone makes something happen; None where there is none."""
    times = [at for due in DUE if (at := due(state)) is not None and at > state.now]
    return min(times, default=None)


def advanced(state: ClusterState, event: e.ClockAdvanced) -> ClusterState:
    """Time has passed: the scheduler and the controllers do what is due; kubelets write their nodes' status and take
    the figures.
    """
    before, state = state.now, provisioned(replace(state, now=state.now + event.seconds))
    state = manager.tick(scheduler.tick(state), before)
    state = enqueue(state, (e.OnKubelet(name, NodeStatusDue()) for name in sorted(state.kubelets)))
    return enqueue(state, stats.looks(state, before))
