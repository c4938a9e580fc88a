"""Propose the most disruptive ways to make a pending pod fit: removing other pods, and adding a node.

In these functions, `view` is the cluster as the scheduler sees it. `groups` holds the nodes that the scheduler filtered
out for the pod, grouped by the reason.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from kubedev.api.immutable import replace
from kubedev.api.matching.label_selector import SelectorError, from_label_selector
from kubedev.api.matching.node_selector import required_node_affinity
from kubedev.api.objects import Node, Pod
from kubedev.api.requests import Resource
from kubedev.api.selectors import Taint
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.cache import Cache
from kubedev.scheduler.cycle import Outcome
from kubedev.scheduler.diagnosis import NodeToStatus
from kubedev.scheduler.plugins.topology.spread_constraints import HOSTNAME
from kubedev.scheduler.preemption.post_filter import FailedCycle
from kubedev.scheduler.preemption.preemption import DefaultPreemption, Preemption
from kubedev.scheduler.queue.cluster_events import NODE_ADD
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._lifecycle_taints import hard_taints, meaning_of
from kubedev.tools.why._node_facts import describe_conditions
from kubedev.tools.why.rejection_groups import Group
from kubedev.tools.why.remedies._claimed_devices import find_device_holders
from kubedev.tools.why.remedies.change import (
    ADD_NODE_KIND,
    ChangeResult,
    ProposedChange,
    best_node,
    fits_without,
    remove_pods,
)
from kubedev.tools.why.remedies.safety import kubectl_command, must_keep_running
from kubedev.tools.why.wording import abbreviate, describe_deadline, format_count

__all__ = ["propose_adding_node", "propose_removing_pods"]

MAX_NODE_TYPES = 12
MIN_PREEMPTION_CANDIDATES = 100
"""Preemption stops searching once it has found this many nodes that would work."""
HIGHEST_PRIORITY = 2_147_483_647
"""The largest int32. A pod with this priority can preempt any lower-priority pod, and can't be preempted itself."""
NEW_NODE_NAME = "one-more-node"


def propose_removing_pods(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...], failing: Sequence[Pod] = ()
) -> Iterator[ProposedChange]:
    """Name the pods that take up the room.

    Terminating pods are picked first, and then `failing` ones. The rest are picked as they are in preemption.
    DaemonSet pods, static pods and the cluster's own components are never picked.
    """
    leaving = [one.pod for info in view.nodes for one in info.pods if one.pod.deletion_timestamp is not None]
    leaving = [one for one in leaving if not must_keep_running(one)]
    preferred = [*(one for one in failing if not must_keep_running(one)), *leaving]
    victims = choose_failing_first(view, pod, groups, preferred) if preferred else ()
    if leaving and any(one not in leaving for one in victims) and fits_without(view, pod, leaving):
        # Removing pods from one node may not be enough for a rule such as anti-affinity within a zone.
        on_one_node = choose_failing_first(view, pod, groups, leaving)
        victims = on_one_node if fits_without(view, pod, on_one_node) else victims
    if victims := victims or choose_victims(view, pod, groups):
        staying = [one for one in victims if one.deletion_timestamp is None]
        first = (staying or victims)[0]
        command = kubectl_command("describe pod", [first.name], f"--namespace={first.namespace}")
        look = f"To see what controls {first.name}, run: {command}"
        info = view.node(first.node_name)
        conditions = describe_conditions(info.node) if info else ()
        advice = _advise_about(victims, failing)
        yield ProposedChange(
            cost=50,
            kind="pods gone",
            description=f"The room on node {first.node_name} is taken by {', '.join(map(key_of, victims))}",
            instructions=" ".join((*describe_budgets(view, staying), *conditions, *advice, look)),
            apply=remove_pods(victims),
        )


def _advise_about(victims: Sequence[Pod], failing: Sequence[Pod]) -> Iterator[str]:
    staying = [one for one in victims if one.deletion_timestamp is None]
    if leaving := [one for one in victims if one.deletion_timestamp is not None]:
        names = abbreviate([one.name for one in leaving], 4)
        yield f"{names} {'is' if len(leaving) == 1 else 'are'} already terminating. {describe_deadline(leaving)}"
        if not staying:
            return
        yield f"Your pod also needs the room taken by {abbreviate([one.name for one in staying], 4)}."
    if all(one in failing for one in staying):
        yield "Ask the owner to fix or stop what is failing. The same workload may also have healthy pods."
    else:
        yield "Wait for the workload to finish, or ask its owner to move or stop it, which may lose work."


def describe_budgets(view: SchedulerView, pods: Sequence[Pod]) -> Iterator[str]:
    """Quote each disruption budget that doesn't allow evicting all of these pods.

    This follows the eviction API, for which an empty selector covers the whole namespace. Preemption ignores those.
    """
    for budget in view.state.listers.budgets:
        try:
            selector = from_label_selector(budget.selector)
        except SelectorError:
            continue
        covered = [
            one.name for one in pods if one.namespace == budget.namespace and selector.matches(one.labels)
        ]
        allowed = budget.disruptions_allowed
        if covered and len(covered) > allowed:
            limit = f"only {format_count(allowed, 'disruption')}" if allowed > 0 else "no disruptions"
            yield (
                f"The PodDisruptionBudget {budget.namespace}/{budget.name} covers {abbreviate(covered, 4)} "
                f"and allows {limit}."
            )


def choose_failing_first(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...], failing: Sequence[Pod]
) -> Sequence[Pod]:
    """Return the pods to remove from one node, with healthy ones only if removing the failing ones isn't enough."""
    after, _, _ = remove_pods(failing)(view, pod)
    node = best_node(after, pod)
    healthy = () if node else choose_victims(after, pod, groups)
    node = healthy[0].node_name if healthy else node
    victims = [*(one for one in failing if one.node_name == node), *healthy]
    for spared in [one for one in victims if one not in healthy]:
        if fits_without(view, pod, others := [one for one in victims if one is not spared]):
            victims = others
    return victims


def choose_victims(view: SchedulerView, pod: Pod, groups: tuple[Group, ...]) -> Sequence[Pod]:
    """Return the pods to remove, none of which has to keep running."""
    victims = find_victims(view, pod, groups)
    if any(map(must_keep_running, victims)):
        pods = (one.pod for info in view.nodes for one in info.pods)
        protected = [
            replace(one, priority=HIGHEST_PRIORITY) if must_keep_running(one) else one for one in pods
        ]
        cache = Cache.of([info.node for info in view.nodes], protected)
        victims = find_victims(view.with_cache(cache), pod, groups)
    return victims or find_device_holders(view, pod, groups)


def find_victims(view: SchedulerView, pod: Pod, groups: tuple[Group, ...]) -> Sequence[Pod]:
    """Return the pods that this pod would preempt if it had the highest possible priority."""
    top_priority_pod = replace(pod, priority=HIGHEST_PRIORITY, preemption_policy=None, nominated_node_name="")
    decision = view.decide(top_priority_pod, preempting=False)
    if decision.found is None or decision.outcome is not Outcome.UNSCHEDULABLE:
        return ()
    candidate_nodes = {
        name for group in groups if not group.causes or would_fit_if_empty(group) for name in group.nodes
    }
    explicit = decision.found.statuses.explicit
    statuses = NodeToStatus({name: status for name, status in explicit.items() if name in candidate_nodes})
    state = decision.found.pre_filtered.state
    cycle = FailedCycle(view.framework(pod), top_priority_pod, view.snapshot, state, statuses)
    preemption = DefaultPreemption(0, MIN_PREEMPTION_CANDIDATES).post_filter(cycle).why
    return preemption.victims if isinstance(preemption, Preemption) else ()


def would_fit_if_empty(group: Group) -> bool:
    """Return whether the group's nodes would have enough resources if they were empty."""
    return all(cause.kind == "in use" for cause in group.causes)


def propose_adding_node(view: SchedulerView, pod: Pod | None = None) -> Iterator[ProposedChange]:
    """Propose adding a node of each type that the cluster has, starting with the most common type.

    The new node is a copy of an existing one, and runs only that node's DaemonSet pods. If only some nodes of a
    type match the selector of `pod`, they count as a type of their own.
    """
    affinity = required_node_affinity(pod) if pod else None
    nodes_by_type: dict[object, list[NodeInfo]] = {}
    for info in view.nodes:
        is_selected = affinity is not None and affinity.matches(info.node)
        nodes_by_type.setdefault((node_type_key(info), is_selected), []).append(info)
    for similar in sorted(nodes_by_type.values(), key=lambda infos: -len(infos))[:MAX_NODE_TYPES]:
        info, node = similar[0], similar[0].node
        labels = {**node.labels, **({HOSTNAME: NEW_NODE_NAME} if HOSTNAME in node.labels else {})}
        new_node = replace(
            node, name=NEW_NODE_NAME, labels=labels, unschedulable=False, taints=permanent_taints(node)
        )
        daemon_pods = [
            replace(one.pod, uid=f"{one.pod.uid}/{NEW_NODE_NAME}", node_name=NEW_NODE_NAME)
            for one in info.pods
            if any(owner.kind == "DaemonSet" for owner in one.pod.owner_references)
        ]

        yield ProposedChange(
            cost=70,
            kind=ADD_NODE_KIND,
            description=f"Add another node like {node.name}",
            instructions="Give it the same resources, and the same labels and taints apart from temporary ones.",
            apply=partial(add_node, new_node=new_node, daemon_pods=daemon_pods, template_name=node.name),
        )


def add_node(
    view: SchedulerView, pod: Pod, new_node: Node, daemon_pods: Sequence[Pod], template_name: str
) -> ChangeResult:
    """Simulate adding a node and its DaemonSet pods. Attach limits and DRA devices are copied from `template_name`."""
    cache, listers = view.state.cache.add_node(new_node), view.state.listers
    for daemon in daemon_pods:
        cache = cache.add_pod(daemon)
    if (limits := listers.storage.csi_nodes.get(template_name)) is not None:
        listers = replace(listers, storage=listers.storage.with_object(replace(limits, name=new_node.name)))
    state = replace(view.state, cache=cache, listers=listers)
    slices = dict(listers.claims.slices)
    for one in listers.claims.slices.values():
        if pod.resource_claims and one.node_name == template_name:
            name, pool = (
                f"{one.name}/{new_node.name}",
                replace(one.pool, name=f"{one.pool.name}/{new_node.name}"),
            )
            slices[name] = replace(one, name=name, node_name=new_node.name, pool=pool)
    state = state.with_claims(replace(listers.claims, slices=slices))
    return SchedulerView(state, view.rules, view.kubectl_results), pod, ((NODE_ADD, None, new_node),)


def node_type_key(info: NodeInfo) -> object:
    """Return a key that is equal for nodes of the same type.

    Such nodes have the same instance type, zone, and permanent taints, and about the same allocatable resources.
    """
    allocatable: Resource = info.allocatable
    type_label = info.node.labels.get("node.kubernetes.io/instance-type", "")
    size = (
        allocatable.milli_cpu // 1000,
        allocatable.memory >> 30,
        tuple(allocatable.scalar_resources.items()),
    )
    return (
        type_label,
        info.node.labels.get("topology.kubernetes.io/zone", ""),
        size,
        permanent_taints(info.node),
    )


def permanent_taints(node: Node) -> tuple[Taint, ...]:
    """Return the hard taints that don't come from a temporary condition, such as `node.kubernetes.io/not-ready`."""
    return tuple(
        one
        for one in hard_taints(node)
        if not one.key.startswith("node.kubernetes.io/") and not meaning_of(one)
    )
