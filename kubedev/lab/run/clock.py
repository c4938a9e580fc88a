"""Advance a cluster's simulated clock, which only moves when it is told to."""

from typing import Protocol

from kubedev.cluster import events as e
from kubedev.cluster.handlers.clock import next_change, next_due
from kubedev.cluster.recorder import EVENT_TTL
from kubedev.cluster.state import ClusterState

__all__ = ["advance_clock", "seconds_until_retry"]

QUIET_PERIOD = 1200.0
"""If no pod has changed for this many seconds, every retry has failed at least once, and would keep failing."""


class _Cluster(Protocol):
    """The part of `Cluster` that this module needs."""

    @property
    def state(self) -> ClusterState: ...

    def do(self, *events: e.Event) -> None: ...


def advance_clock(cluster: _Cluster, seconds: float) -> None:
    """Advance a cluster's simulated clock, firing each timer that comes due on the way."""
    if seconds < 0:
        raise ValueError(f"expected 0 seconds or more, got {seconds:g}. To go back in time, use seek()")
    # The clock stops at each timer, so one advance can take several events. The message log should still show a single
    # line. So the first event is logged with the total number of seconds, and the others pass 0 to stay out of the log.
    until, requested_seconds = cluster.state.now + seconds, seconds
    pods, quiet_since = _pod_summary(cluster.state), cluster.state.now
    while (due := next_due(cluster.state)) is not None and due < until:
        state = cluster.state
        if state.controllers and pods != (summary := _pod_summary(state)):
            pods, quiet_since = summary, state.now
        if state.controllers and state.now - quiet_since > QUIET_PERIOD:
            # Skip the retries, except for those whose Events will still exist at the end.
            due = max(due, min(next_change(state) or until, until - EVENT_TTL))
        cluster.do(e.ClockAdvanced(due - cluster.state.now, requested_seconds))
        requested_seconds = 0
    remaining = max(until - cluster.state.now, 0.0)
    cluster.do(e.ClockAdvanced(remaining, None if requested_seconds else 0))


def _pod_summary(state: ClusterState) -> list[tuple[str, str, str]]:
    return [(pod.uid, pod.node_name, pod.phase) for pod in state.store.pods.values()]


def seconds_until_retry(state: ClusterState) -> float:
    """Return the seconds until a pod's backoff expires or a volume is provisioned, or 0 if neither is pending.

    A backoff is the delay before the scheduler tries a pod again. This function considers only pods that were rejected
    by a plugin and then requeued by an event. It ignores pods that failed with a scheduler error. Those are retried
    forever, so a caller that waited for them would never finish.
    """
    queue = state.scheduler.queue
    due = [queue.backoff_until(queued) for queued in queue.backoff.values() if queued.unschedulable_plugins]
    due += state.provisioning.values()
    return max(min(due) - state.now, 1.0) if due else 0.0
