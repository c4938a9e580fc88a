"""Describe a change that might make a pod fit, and simulate it on a copy of the cluster.

The cluster is a `SchedulerView`, an immutable snapshot of what the scheduler knows. A change never modifies the view
that it is given, and never touches the real cluster.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from kubedev.api.immutable import replace
from kubedev.api.objects import Node, Pod
from kubedev.api.selectors import Toleration
from kubedev.scheduler.queue.cluster_events import (
    ASSIGNED_POD_DELETE,
    ActionType,
    ClusterEvent,
    node_scheduling_properties_change,
    pod_scheduling_properties_change,
)
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.requeue_events import ObjectEvent

__all__ = [
    "ADD_NODE_KIND",
    "ApplyChange",
    "ChangeResult",
    "ProposedChange",
    "edit_node",
    "edit_pod",
    "fits_without",
    "remove_pods",
]

ADD_NODE_KIND = "node more"
"""The `kind` of the change that adds a node."""

ChangeResult = tuple[SchedulerView, Pod, tuple[ObjectEvent, ...]]
"""The cluster and the pod after a change, and the events that the change would send to the scheduling queue."""
ApplyChange = Callable[[SchedulerView, Pod], ChangeResult]


@dataclass(frozen=True, slots=True)
class ProposedChange:
    """A change that kubedev might suggest to the user.

    Attributes:
        cost: How disruptive the change is, relative to the others. Cheaper changes are suggested first. For example,
            adding a toleration costs 10, lowering a request costs 30, and adding a node costs 70.
        kind: An identifier for scripts. It appears in the JSON output, so it must not be reworded.
        description: What to change. If that would undo someone else's decision, such as a cordon, this only states
            the fact, and `instructions` says where to look.
        instructions: How to make the change, as a sentence or a kubectl command.
        apply: A function that simulates the change.
        recreates_pod: Whether the pod has to be recreated, because the changed field is immutable.
        description_if_enough: Replaces `description` if the pod fits after this change alone.
    """

    cost: int
    kind: str
    description: str
    instructions: str
    apply: ApplyChange = field(compare=False, repr=False)
    recreates_pod: bool = False
    description_if_enough: str = ""


def edit_pod(edit: Callable[[Pod], Pod]) -> ApplyChange:
    """Return a function that simulates editing the pod. The rest of the cluster stays the same."""

    def apply(view: SchedulerView, pod: Pod) -> ChangeResult:
        new = edit(pod)
        return view, new, tuple((event, pod, new) for event in pod_scheduling_properties_change(new, pod))

    return apply


def edit_node(name: str, edit: Callable[[Node], Mapping[str, object]]) -> ApplyChange:
    """Return a function that simulates editing one node. `edit` returns the fields to replace."""

    def apply(view: SchedulerView, pod: Pod) -> ChangeResult:
        info = view.node(name)
        assert info is not None
        new = replace(info.node, **edit(info.node))  # type: ignore[arg-type]
        events = tuple((event, info.node, new) for event in node_scheduling_properties_change(new, info.node))
        return view.with_cache(view.state.cache.update_node(info.node, new)), pod, events

    return apply


def remove_pods(pods: Sequence[Pod]) -> ApplyChange:
    """Return a function that simulates removing these pods from their nodes, which also frees their claims."""

    def apply(view: SchedulerView, pod: Pod) -> ChangeResult:
        cache = view.state.cache
        for other in pods:
            cache = cache.remove_pod(other)
        events: list[ObjectEvent] = [(ASSIGNED_POD_DELETE, other, None) for other in pods]
        gone = {(other.namespace, other.name) for other in pods if other.resource_claims}
        view = view.with_cache(cache)
        if not gone:
            return view, pod, tuple(events)
        claims = view.state.listers.claims
        for claim in claims.claims.values():
            if claim.reserved_for and all((claim.namespace, one.name) in gone for one in claim.reserved_for):
                released = replace(claim, allocation=None, reserved_for=())
                claims = claims.seen(claim, released)
                events.append((ClusterEvent("ResourceClaim", ActionType.UPDATE), claim, released))
        return view.with_claims(claims), pod, tuple(events)

    return apply


def best_node(view: SchedulerView, pod: Pod) -> str:
    """Return the node that the scheduler would choose if there were no PreferNoSchedule taints, or ""."""
    tolerations = (*pod.tolerations, Toleration("", "Exists", "", "PreferNoSchedule"))
    return view.decide(replace(pod, tolerations=tolerations), preempting=False).node_name


def fits_without(view: SchedulerView, pod: Pod, others: Sequence[Pod]) -> bool:
    """Return whether the pod could be scheduled if these other pods were gone."""
    after, _, _ = remove_pods(others)(view, pod)
    return bool(after.decide(pod, preempting=False).node_name)
