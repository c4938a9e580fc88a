"""Replay a run that another version of the simulator recorded.

A file holds inputs (what the user, plugins, and containers did) and the events that followed from them. Another
version's follow-up events differ in their details, so they can't be applied as they are. This module applies the
inputs, lets today's simulator produce its own follow-up events, and checks that it makes the same decisions.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence

from kubedev.cluster import events as e
from kubedev.cluster.state import ClusterState
from kubedev.cluster.step import INTERNAL_HANDLERS
from kubedev.kubelet import events as kubelet
from kubedev.scheduler import events as scheduler

__all__ = ["replay_inputs"]

Outline = tuple[object, ...]
"""What an event is about, without the details that vary between versions."""


def replay_inputs(
    state: ClusterState, recorded: Sequence[e.Event], apply: Callable[[e.Event], ClusterState]
) -> None:
    """Apply the inputs of a recorded run, starting at `state`. Raise ValueError if the run takes another course."""
    expected = {text: None for event in recorded if (text := _decision(event))}
    made: set[str] = set()
    segments = list(_segments(recorded))
    for index, (follow_ups, given) in enumerate(segments):
        due = Counter(map(_outline, follow_ups))
        later = {_outline(event) for events, _ in segments[index + 1 : index + 2] for event in events}
        while state.pending:
            event = state.pending[0]
            outline, decision = _outline(event), _decision(event)
            if not any(due[_outline(each)] > 0 for each in state.pending):
                if isinstance(given, e.OnKubelet) and outline == _outline(given):
                    given = event  # it wasn't an input after all: the kubelet's timers send such events too
                    break
                if outline in later or (given is None and decision):
                    break  # the input came, or the recording ended, while this event was still pending
            due[outline] -= 1
            if decision and decision not in expected:
                raise ValueError(f"this version decides differently ({decision}, but not in the file)")
            made.add(decision)
            state = apply(event)
        if given is not None:
            state = apply(given)
    if missing := [text for text in expected if text not in made]:
        raise ValueError(f"this version decides differently (in the file, {missing[0]})")


def _segments(recorded: Sequence[e.Event]) -> Iterator[tuple[list[e.Event], e.Event | None]]:
    """Yield each input with the follow-up events before it. The last segment has no input."""
    follow_ups: list[e.Event] = []
    for event in recorded:
        if type(event) in INTERNAL_HANDLERS:
            follow_ups.append(event)
        else:
            yield follow_ups, event
            follow_ups = []
    yield follow_ups, None


def _outline(event: e.Event) -> Outline:
    match event:
        case e.Watched(watcher, change):
            return watcher, change.type, type(change.object), getattr(change.object, "name", "")
        case e.OnKubelet(node, inner):
            return node, type(inner)
        case e.FromKubelet(node, effect):
            return node, type(effect), _decision(event)
        case e.SchedulerRequest() | e.ControllerRequest():
            return type(event.effect), _decision(event)
    return (type(event),)


def _decision(event: e.Event) -> str:
    """Describe the event if it is a decision that every version must agree on; otherwise return an empty string."""
    match event:
        case e.SchedulerRequest(scheduler.Bind(pod, node)):
            return f"pod {pod.uid} is bound to {node}"
        case e.SchedulerRequest(scheduler.DeleteVictim(pod)):
            return f"pod {pod.uid} is preempted"
        case e.SchedulerRequest(scheduler.PatchPodStatus(pod, reason)):
            return f"pod {pod.uid} is marked {reason}"
        case e.FromKubelet(node, kubelet.Ask(number, call)):
            return f"call {number} of the kubelet on {node} is {call.method} for {call.resource}"
        case e.FromKubelet(node, kubelet.StartContainer(uid, container)):
            return f"container {container} of pod {uid} starts on {node}"
        case e.FromKubelet(_, kubelet.PodStatus(uid, phase)) if phase != "Pending":
            return f"pod {uid} is {phase}"
    return ""
