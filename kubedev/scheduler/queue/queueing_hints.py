"""Queueing hints, which decide whether a cluster event might make a rejected pod schedulable.

Each plugin registers for events, and can attach a hint function to each one. The function looks at the rejected
pod and at the changed object, and says whether to requeue the pod. Our hints also return a reason, so that users
can see why a pod was or wasn't requeued. The built-in plugins' hints are in `default_hints`.

Go source: `pkg/scheduler/scheduler.go: buildQueueingHintMap`, `backend/queue/scheduling_queue.go:
isPodWorthRequeuing`, and the `isSchedulableAfter...` methods in `pkg/scheduler/framework/plugins`.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import IntEnum
from functools import lru_cache
from typing import Any, NamedTuple

from kubedev.api.immutable import IdentityKey
from kubedev.api.objects import Node, Pod
from kubedev.scheduler.queue.cluster_events import ActionType, ClusterEvent
from kubedev.scheduler.queue.queued_pod import QueuedPod

__all__ = [
    "EVERY_EVENT",
    "Hint",
    "HintFunction",
    "HintMap",
    "HintResult",
    "RegisteredEvent",
    "RequeueDecision",
    "Strategy",
    "always_requeue",
    "hint_map",
    "is_of_interest",
    "is_worth_requeuing",
]


class Hint(NamedTuple):
    """Whether to requeue a pod after an event, and why. Go: `QueueingHint`."""

    queue: bool
    why: str


HintFunction = Callable[[Pod, Any, Any], Hint]
"""A function `hint(pod, old, new)`, where `pod` is the rejected pod.

`old` and `new` are the changed object before and after the event. Either may be None, as when an object is created or
deleted.
"""


def always_requeue(pod: Pod, old: Any, new: Any) -> Hint:
    """Always requeue the pod. This is the default hint."""
    return Hint(True, "any event of this type might help")


@dataclass(frozen=True, slots=True)
class RegisteredEvent:
    """An event that a plugin registers for, with its hint function. Go: `ClusterEventWithHint`."""

    event: ClusterEvent
    hint: HintFunction = always_requeue


EVERY_EVENT = tuple(
    RegisteredEvent(ClusterEvent(resource, ActionType.ALL))
    for resource in (
        "Pod",
        "Node",
        "PersistentVolume",
        "PersistentVolumeClaim",
        "StorageClass",
        "CSINode",
        "CSIDriver",
        "CSIStorageCapacity",
        "ResourceClaim",
        "DeviceClass",
    )
)
"""All events. A plugin that doesn't say which events it cares about gets these. Go: `UnrollWildCardResource`."""


class PluginHint(NamedTuple):
    """A registered event and its hint function, with the name of the plugin that registered them."""

    plugin: str
    event: ClusterEvent
    hint: HintFunction


HintMap = tuple[PluginHint, ...]


def hint_map(registered: Iterable[tuple[str, Iterable[RegisteredEvent]]]) -> HintMap:
    """Combine the events that all plugins registered for.

    In v1.32, a plugin that registers for new nodes but not for taint changes gets all taint changes anyway. Otherwise,
    the plugin could miss a node that joined with a taint and lost it later (Kubernetes issue 109437).

    Go: `pkg/scheduler/scheduler.go: buildQueueingHintMap`.
    """
    hints: list[PluginHint] = []
    for plugin, events in registered:
        hints += [PluginHint(plugin, registration.event, registration.hint) for registration in events]
        node_actions = [
            registration.event.action for registration in events if registration.event.resource == "Node"
        ]
        if any(ActionType.ADD in action for action in node_actions) and not any(
            ActionType.UPDATE_NODE_TAINT in action for action in node_actions
        ):
            hints.append(
                PluginHint(plugin, ClusterEvent("Node", ActionType.UPDATE_NODE_TAINT), always_requeue)
            )
    return tuple(hints)


def is_of_interest(hints: HintMap, event: ClusterEvent) -> bool:
    """Return whether any plugin registered for the event. Go: `PriorityQueue.isEventOfInterest`."""
    return _is_of_interest(IdentityKey(hints), event)


@lru_cache(maxsize=1024)  # This runs for every event, but there are few distinct events.
def _is_of_interest(hints_key: IdentityKey[HintMap], event: ClusterEvent) -> bool:
    hints = hints_key.value
    return event.is_wild_card or any(hint.event.match(event) for hint in hints)


class Strategy(IntEnum):
    """How to requeue a rejected pod. If hints disagree, the highest value wins. Go: `queueingStrategy`."""

    SKIP = 0
    AFTER_BACKOFF = 1
    IMMEDIATELY = 2


class RequeueDecision(NamedTuple):
    """The queueing strategy for one pod after an event.

    `why` is the full explanation. If a hint made the decision, `plugin` names the hint's plugin, and `answer` is
    the reason that the hint gave.
    """

    strategy: Strategy
    why: str
    plugin: str = ""
    answer: str = ""


@dataclass(frozen=True, slots=True)
class HintResult:
    """A record of how one event affected one waiting pod.

    `pod` is the pod's `namespace/name`, and `event` is a name such as `NodeAdd`. `plugin` names the plugin whose hint
    made the decision, or is empty if no hint ran. For example, no hint runs if the event applies to all pods, or if
    none of the plugins that rejected the pod registered for the event.
    """

    pod: str
    event: str
    strategy: Strategy
    plugin: str
    why: str

    @classmethod
    def of(cls, queued: QueuedPod, event: ClusterEvent, decision: RequeueDecision) -> "HintResult":
        """Build the record from a result of `is_worth_requeuing`."""
        return cls(
            queued.key, event.label, decision.strategy, decision.plugin, decision.answer or decision.why
        )


def is_worth_requeuing(
    hints: HintMap, queued: QueuedPod, event: ClusterEvent, old: Pod | Node | None, new: Pod | Node | None
) -> RequeueDecision:
    """Decide whether an event might make the pod schedulable, using the hints of the plugins that rejected the pod.

    Go: `pkg/scheduler/backend/queue/scheduling_queue.go: isPodWorthRequeuing`.
    """
    rejectors = queued.unschedulable_plugins | queued.pending_plugins
    if not rejectors:
        return RequeueDecision(Strategy.AFTER_BACKOFF, "no plugin rejected the pod")
    if event.is_wild_card:
        if isinstance(new, Pod) and new.uid != queued.pod.uid:
            return RequeueDecision(Strategy.SKIP, f"{event.label} is for another pod")
        return RequeueDecision(Strategy.AFTER_BACKOFF, event.label)
    best = RequeueDecision(Strategy.SKIP, f"{event.label} isn't relevant to {' or '.join(sorted(rejectors))}")
    for plugin, registered, hint in hints:
        if plugin in rejectors and registered.match(event):
            answer = run_hint(hint, queued.pod, old, new)
            if_requeued = Strategy.IMMEDIATELY if plugin in queued.pending_plugins else Strategy.AFTER_BACKOFF
            strategy = if_requeued if answer.queue else Strategy.SKIP
            decision = RequeueDecision(strategy, f"{event.label}, {plugin}: {answer.why}", plugin, answer.why)
            if decision.strategy > best.strategy or best.strategy is Strategy.SKIP:
                best = decision
    return best


def run_hint(hint: HintFunction, pod: Pod, old: Any, new: Any) -> Hint:
    """Run a hint function. If it raises ValueError, requeue the pod so that the error can't leave it stuck."""
    try:
        return hint(pod, old, new)
    except ValueError as error:
        return Hint(True, str(error))
