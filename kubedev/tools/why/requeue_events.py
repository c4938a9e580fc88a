"""Find the cluster events that an unschedulable pod waits for, and whether a change would requeue it.

The scheduler sets an unschedulable pod aside until an event occurs that might help it, such as a node being added.
It then *requeues* the pod, which means that it puts the pod back in line for another attempt.

In these functions, `framework` holds the scheduler's plugins, and `decision` is the result of the failed attempt.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from kubedev.api.objects import Pod
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.queue.cluster_events import ActionType, ClusterEvent
from kubedev.scheduler.queue.queued_pod import QueuedPod
from kubedev.scheduler.queue.queueing_hints import Strategy, is_worth_requeuing

__all__ = ["ObjectEvent", "events_waited_for", "would_requeue"]

ObjectEvent = tuple[ClusterEvent, Any, Any]
"""A cluster event, with the old and new versions of the object that changed."""


def events_waited_for(framework: Framework, decision: Decision) -> Mapping[str, tuple[str, ...]]:
    """Return the events that can requeue the pod, for each plugin that rejected it.

    The events have the same names as in the scheduler's metrics, such as `NodeAdd`.
    """
    rejectors = sorted({*decision.unschedulable_plugins, *decision.pending_plugins})
    labels_by_plugin: dict[str, dict[str, None]] = {name: {} for name in rejectors}
    for plugin, event, _ in framework.hints():
        if plugin in labels_by_plugin:
            labels_by_plugin[plugin].update(dict.fromkeys(metric_labels(event)))
    return {name: tuple(labels) for name, labels in labels_by_plugin.items()}


def metric_labels(event: ClusterEvent) -> list[str]:
    """Return the metric label for each action that an event covers.

    An event that covers every kind of update gets one label for all of them, such as `NodeUpdate`.
    """
    if event.action == ActionType.ALL:
        return [f"{event.resource}Any"]
    updates = [f"{event.resource}Update"] if ActionType.UPDATE in event.action else []
    others: ActionType = event.action & ~ActionType.UPDATE if updates else event.action
    return [ClusterEvent(event.resource, flag).label for flag in ActionType if flag in others] + updates


def would_requeue(
    framework: Framework, decision: Decision, pod: Pod, events: Iterable[ObjectEvent]
) -> tuple[bool, str]:
    """Return whether any of these events would requeue the pod, and why.

    The reason comes from the queueing hints, which are plugin callbacks that decide whether an event is worth a retry.
    """
    queued = QueuedPod(
        pod,
        0,
        1,
        unschedulable_plugins=frozenset(decision.unschedulable_plugins),
        pending_plugins=frozenset(decision.pending_plugins),
    )
    reason = ""
    for event, old, new in events:
        hint = is_worth_requeuing(framework.hints(), queued, event, old, new)
        if hint.strategy is not Strategy.SKIP:
            return True, hint.why
        reason = hint.why
    return False, reason
