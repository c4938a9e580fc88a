"""Describe a change that might make a pod fit, and simulate it on a copy of the cluster."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.scheduler.queue.cluster_events import (
    ASSIGNED_POD_DELETE,
    node_scheduling_properties_change,
    pod_scheduling_properties_change,
)
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.requeue_events import ObjectEvent

__all__ = ["Change", "Changed", "Move", "fits_without", "node_changed", "pod_changed", "pods_removed"]

Changed = tuple[SchedulerView, Pod, tuple[ObjectEvent, ...]]
"""The cluster and the pod after a change, and the events that the change would send to the scheduling queue."""
Change = Callable[[SchedulerView, Pod], Changed]


@dataclass(frozen=True, slots=True)
class Move:
    """A change that kubedev might suggest to the user.

    Attributes:
        cost: How disruptive the change is, relative to the others. Cheaper changes are suggested first. For example,
            adding a toleration costs 10, lowering a request costs 30, and adding a node costs 70.
        kind: An identifier for scripts. It appears in the JSON output, so it must not be reworded.
        description: What to change.
        instructions: How to make the change, as a sentence or a kubectl command.
        apply: A function that simulates the change.
        recreates_pod: Whether the pod has to be recreated, because the changed field is immutable.
    """

    cost: int
    kind: str
    what: str
    how: str
    change: Change = field(compare=False, repr=False)
    recreates_pod: bool = False


def pod_changed(edit: Callable[[Pod], Pod]) -> Change:
    """Return a function that simulates editing the pod. The rest of the cluster stays the same."""

    def change(view: SchedulerView, pod: Pod) -> Changed:
        new = edit(pod)
        return view, new, tuple((event, pod, new) for event in pod_scheduling_properties_change(new, pod))

    return change


def node_changed(name: str, edit: Callable[[Node], Mapping[str, object]]) -> Change:
    """Return a function that simulates editing one node. `edit` returns the fields to replace."""

    def change(view: SchedulerView, pod: Pod) -> Changed:
        info = view.node(name)
        assert info is not None
        new = replace(info.node, **edit(info.node))  # type: ignore[arg-type]
        events = tuple((event, info.node, new) for event in node_scheduling_properties_change(new, info.node))
        return view.with_cache(view.state.cache.update_node(info.node, new)), pod, events

    return change


def pods_removed(pods: Sequence[Pod]) -> Change:
    """Return a function that simulates removing these pods from their nodes."""

    def change(view: SchedulerView, pod: Pod) -> Changed:
        cache = view.state.cache
        for other in pods:
            cache = cache.remove_pod(other)
        return view.with_cache(cache), pod, tuple((ASSIGNED_POD_DELETE, other, None) for other in pods)

    return change


def fits_without(view: SchedulerView, pod: Pod, others: Sequence[Pod]) -> bool:
    """Return whether the pod could be scheduled if these other pods were gone."""
    after, _, _ = pods_removed(others)(view, pod)
    return bool(after.decide(pod, preempting=False).node_name)
