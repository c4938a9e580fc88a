"""The events and queueing hints of the default plugins.

Each `after_...` function is a *queueing hint*, which decides whether an event might make a rejected pod
schedulable. `pod` is the rejected pod, and `old` and `new` are the changed object before and after the event. Each
hint's docstring names its plugin in parentheses.

Go source: the methods `EventsToRegister` and `isSchedulableAfter...` in `pkg/scheduler/framework/plugins`.
"""

from collections.abc import Mapping

from kubedev.api.matching.node_selector import required_node_affinity
from kubedev.api.matching.pod_affinity_terms import matches_all, parse_affinity_terms
from kubedev.api.objects import Node, Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.core.fits import fits
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.plugins.node_ports import host_ports, ports_conflict
from kubedev.scheduler.plugins.node_unschedulable import UNSCHEDULABLE_TAINT
from kubedev.scheduler.plugins.taint_toleration import (
    DO_NOT_SCHEDULE_EFFECTS,
    find_matching_untolerated_taint,
    tolerates,
)
from kubedev.scheduler.plugins.topology.spread_constraints import hard_constraints, has_all_keys
from kubedev.scheduler.queue.cluster_events import ActionType, ClusterEvent
from kubedev.scheduler.queue.queueing_hints import Hint, RegisteredEvent

__all__ = ["DEFAULT_EVENTS"]


def after_gates_eliminated(pod: Pod, old: Pod, new: Pod) -> Hint:
    """Requeue the pod if its own scheduling gates were removed (SchedulingGates)."""
    if new.uid == pod.uid:
        return Hint(True, "the pod's scheduling gates were removed")
    return Hint(False, "another pod's scheduling gates were removed")


def after_uncordon(pod: Pod, old: Node | None, new: Node) -> Hint:
    """Requeue the pod if a node was uncordoned, or if a new node isn't cordoned (NodeUnschedulable)."""
    if new.unschedulable:
        return Hint(False, f"{new.name} is cordoned")
    if old is None or old.unschedulable:
        return Hint(True, f"{new.name} now accepts pods")
    return Hint(False, f"{new.name} wasn't cordoned before")


def after_unschedulable_toleration(pod: Pod, old: Pod, new: Pod) -> Hint:
    """Requeue the pod if it was updated and now tolerates cordoned nodes (NodeUnschedulable)."""
    if pod.uid == new.uid and any(
        tolerates(toleration, UNSCHEDULABLE_TAINT) for toleration in new.tolerations
    ):
        return Hint(True, "the pod now tolerates cordoned nodes")
    return Hint(False, "the pod still doesn't tolerate cordoned nodes")


def after_taint_change(pod: Pod, old: Node | None, new: Node) -> Hint:
    """Requeue the pod if it tolerates the node's taints now but didn't before (TaintToleration)."""
    if has_untolerated_taint(pod, new):
        return Hint(False, f"{new.name} has a taint that the pod doesn't tolerate")
    if old is None or has_untolerated_taint(pod, old):
        return Hint(True, f"{new.name} now has no taints that block the pod")
    return Hint(False, f"the taints of {new.name} didn't block the pod before this change")


def has_untolerated_taint(pod: Pod, node: Node) -> bool:
    """Return whether the node has a NoSchedule or NoExecute taint that the pod doesn't tolerate."""
    return find_matching_untolerated_taint(node.taints, pod.tolerations, DO_NOT_SCHEDULE_EFFECTS) is not None


def after_toleration_change(pod: Pod, old: Pod, new: Pod) -> Hint:
    """Requeue the pod if its own tolerations changed (TaintToleration)."""
    if pod.uid == new.uid:
        return Hint(True, "the pod has a new toleration")
    return Hint(False, "another pod has a new toleration")


def after_node_label_change(pod: Pod, old: Node | None, new: Node) -> Hint:
    """Requeue the pod if the node now matches the pod's node selector and affinity but didn't before (NodeAffinity)."""
    required = required_node_affinity(pod)
    if not required.matches(new):
        return Hint(False, f"{new.name} doesn't match the pod's node affinity or selector")
    if old is None or not required.matches(old):
        return Hint(True, f"{new.name} now matches the pod's node affinity and selector")
    return Hint(False, f"{new.name} already matched before this change")


def after_port_freed(pod: Pod, old: Pod, new: None) -> Hint:
    """Requeue the pod if the deleted pod was bound and used a conflicting host port (NodePorts)."""
    if old.node_name and ports_conflict(host_ports(old), host_ports(pod)):
        return Hint(True, f"{old.name} freed a host port that the pod needs")
    return Hint(False, f"{old.name} didn't use a host port that the pod needs")


def after_pod_deleted(pod: Pod, old: Pod, new: Pod | None) -> Hint:
    """Requeue the pod whenever a bound pod is deleted, because that frees resources (NodeResourcesFit)."""
    if new is not None:
        return Hint(False, "without in-place resize, lowering a request doesn't free any resources")
    if old.node_name:
        return Hint(True, f"{old.name} freed its resources")
    return Hint(False, f"{old.name} wasn't bound to a node")


def after_node_capacity_change(pod: Pod, old: Node | None, new: Node) -> Hint:
    """Requeue the pod if the node is new or has more of a resource that the pod requests (NodeResourcesFit).

    The exception is a node that is too small for the pod even with no other pods on it. Note that `fits` returns the
    resources that the node is short of, so a non-empty result means that the pod doesn't fit.
    """
    if fits(compute_pod_resource_request(pod), NodeInfo.of(new)):
        return Hint(False, f"the pod wouldn't fit on {new.name} even if it were empty")
    if old is None:
        return Hint(True, f"{new.name} is new and large enough")
    if has_more_of_requested_resources(pod, old, new):
        return Hint(True, f"{new.name} has more of a resource that the pod needs")
    return Hint(False, f"{new.name} didn't gain any resource that the pod needs")


def has_more_of_requested_resources(pod: Pod, old: Node, new: Node) -> bool:
    """Return whether the node now accepts more pods, or has more of a resource that the pod requests.

    Go: `pkg/scheduler/framework/plugins/noderesources/fit.go: haveAnyRequestedResourcesIncreased`.
    """
    before, after = NodeInfo.of(old).allocatable, NodeInfo.of(new).allocatable
    request = compute_pod_resource_request(pod)
    return (
        after.allowed_pod_number > before.allowed_pod_number
        or (request.milli_cpu > 0 and after.milli_cpu > before.milli_cpu)
        or (request.memory > 0 and after.memory > before.memory)
        or (request.ephemeral_storage > 0 and after.ephemeral_storage > before.ephemeral_storage)
        or any(
            count != 0 and after.scalar_resources.get(name, 0) > before.scalar_resources.get(name, 0)
            for name, count in request.scalar_resources.items()
        )
    )


def after_neighbor_change(pod: Pod, old: Pod | None, new: Pod | None) -> Hint:
    """Requeue the pod if a change to a bound pod might satisfy its affinity rules (InterPodAffinity).

    That is the case if the bound pod now matches the affinity terms, or no longer matches the anti-affinity terms.
    """
    changed = new or old
    if changed is None or any(version is not None and not version.node_name for version in (old, new)):
        return Hint(False, "an unbound pod doesn't affect pod affinity")
    terms = parse_affinity_terms(pod)
    if terms.errors:
        return Hint(True, terms.error)
    affinity, anti_affinity = terms.required_affinity, terms.required_anti_affinity
    if (
        new is not None
        and matches_all(affinity, new)
        and not (old is not None and matches_all(affinity, old))
    ):
        return Hint(True, f"{changed.name} now matches the pod's affinity")
    if (
        old is not None
        and matches_all(anti_affinity, old)
        and not (new is not None and matches_all(anti_affinity, new))
    ):
        return Hint(True, f"{changed.name} no longer matches the pod's anti-affinity")
    return Hint(False, f"the change to {changed.name} doesn't help with pod affinity")


def after_topology_label(pod: Pod, old: Node | None, new: Node) -> Hint:
    """Requeue the pod if the node has the topology key of one of the pod's required terms (InterPodAffinity)."""
    terms = parse_affinity_terms(pod)
    if terms.errors:
        return Hint(True, terms.error)
    keys = [term.topology_key for term in (*terms.required_affinity, *terms.required_anti_affinity)]
    if any(key in new.labels for key in keys):
        return Hint(True, f"{new.name} has one of the pod's topology keys")
    return Hint(False, f"{new.name} has none of the pod's topology keys")


def after_spread_pod_change(pod: Pod, old: Pod | None, new: Pod | None) -> Hint:
    """Requeue the pod if the number of pods that match its spread constraints may have changed (PodTopologySpread)."""
    changed = new or old
    if changed is None or any(
        version is not None and not affects_spread(version, pod) for version in (old, new)
    ):
        return Hint(False, "the other pod is unbound or in another namespace")
    constraints = hard_constraints(pod)
    if old is None or new is None:
        if any(constraint.selector.matches(changed.labels) for constraint in constraints):
            return Hint(True, f"{changed.name} matches the pod's spread constraints")
        return Hint(False, f"{changed.name} doesn't match the pod's spread constraints")
    honors_taints = any(constraint.node_taints_policy == "Honor" for constraint in constraints)
    if pod.uid == new.uid and new.tolerations != old.tolerations and honors_taints:
        return Hint(True, "the pod has a new toleration, and its spread constraints honor taints")
    if any(
        constraint.selector.matches(old.labels) != constraint.selector.matches(new.labels)
        for constraint in constraints
    ):
        return Hint(True, f"the new labels of {new.name} change the number of matching pods")
    return Hint(False, f"the update to {new.name} doesn't change the number of matching pods")


def affects_spread(changed: Pod, waiting: Pod) -> bool:
    """Return whether the changed pod is the waiting pod itself or a bound pod in the same namespace.

    Go: `involvedInTopologySpreading`.
    """
    return changed.uid == waiting.uid or (bool(changed.node_name) and changed.namespace == waiting.namespace)


def after_spread_node_change(pod: Pod, old: Node | None, new: Node | None) -> Hint:
    """Requeue the pod if a node joined or left a topology domain, or a node's taints changed (PodTopologySpread)."""
    constraints = hard_constraints(pod)
    had_keys = old is not None and has_all_keys(old.labels, constraints)
    has_keys = new is not None and has_all_keys(new.labels, constraints)
    if old is None or new is None:
        if had_keys or has_keys:
            return Hint(True, "the node has all of the pod's topology keys")
        return Hint(False, "the node lacks one of the pod's topology keys")
    moved = any(
        old.labels.get(constraint.topology_key) != new.labels.get(constraint.topology_key)
        for constraint in constraints
    )
    if had_keys != has_keys or (has_keys and (moved or old.taints != new.taints)):
        return Hint(True, f"the topology domain or taints of {new.name} changed")
    return Hint(False, f"the change to {new.name} doesn't affect the pod's spread")


def on_node(action: ActionType) -> ClusterEvent:
    """Return the event for an action on a node."""
    return ClusterEvent("Node", action)


def on_pod(action: ActionType) -> ClusterEvent:
    """Return the event for an action on a bound or pending pod."""
    return ClusterEvent("Pod", action)


A = ActionType
DEFAULT_EVENTS: Mapping[str, tuple[RegisteredEvent, ...]] = {
    "SchedulingGates": (
        RegisteredEvent(on_pod(A.UPDATE_POD_SCHEDULING_GATES_ELIMINATED), after_gates_eliminated),
    ),
    "NodeUnschedulable": (
        RegisteredEvent(on_node(A.ADD | A.UPDATE_NODE_TAINT), after_uncordon),
        RegisteredEvent(on_pod(A.UPDATE_POD_TOLERATIONS), after_unschedulable_toleration),
    ),
    "NodeName": (RegisteredEvent(on_node(A.ADD)),),
    "TaintToleration": (
        RegisteredEvent(on_node(A.ADD | A.UPDATE_NODE_TAINT), after_taint_change),
        RegisteredEvent(on_pod(A.UPDATE_POD_TOLERATIONS), after_toleration_change),
    ),
    "NodeAffinity": (RegisteredEvent(on_node(A.ADD | A.UPDATE_NODE_LABEL), after_node_label_change),),
    "NodePorts": (RegisteredEvent(on_pod(A.DELETE), after_port_freed), RegisteredEvent(on_node(A.ADD))),
    "NodeResourcesFit": (
        RegisteredEvent(on_pod(A.DELETE), after_pod_deleted),
        RegisteredEvent(on_node(A.ADD | A.UPDATE_NODE_ALLOCATABLE), after_node_capacity_change),
    ),
    "PodTopologySpread": (
        RegisteredEvent(
            on_pod(A.ADD | A.UPDATE_POD_LABEL | A.UPDATE_POD_TOLERATIONS | A.DELETE), after_spread_pod_change
        ),
        RegisteredEvent(
            on_node(A.ADD | A.DELETE | A.UPDATE_NODE_LABEL | A.UPDATE_NODE_TAINT), after_spread_node_change
        ),
    ),
    "InterPodAffinity": (
        RegisteredEvent(on_pod(A.ADD | A.UPDATE_POD_LABEL | A.DELETE), after_neighbor_change),
        RegisteredEvent(on_node(A.ADD | A.UPDATE_NODE_LABEL), after_topology_label),
    ),
    "DefaultPreemption": (),
}
"""The events that each default plugin registers for. An empty tuple means that no event is relevant."""
