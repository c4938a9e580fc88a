"""Propose changes that might make a pod fit. `search` then tests each one with the scheduler.

The `propose_` functions all take the same arguments. Each of the `groups` is a set of nodes that the scheduler filtered
out for the same reason. A group's *closest node* is the one on which the pod comes closest to fitting.

Each change has a `cost`, which says how disruptive it is compared with the others. Cheaper changes are suggested first.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from typing import Any

from kubedev.api.immutable import replace
from kubedev.api.names import label_value_problems
from kubedev.api.objects import Container, Node, Pod
from kubedev.api.selectors import Taint, Toleration
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._lifecycle_taints import LEAVING, hard_taints, is_reservation, meaning_of
from kubedev.tools.why._node_facts import how_to_look_at
from kubedev.tools.why._plugins.hardware import offered_instead, offers
from kubedev.tools.why.amounts import format_amount
from kubedev.tools.why.rejection_details import similar_names, volume_claim_names, with_claim
from kubedev.tools.why.rejection_groups import Group, count_unhealthy
from kubedev.tools.why.remedies._claimed_devices import propose_smaller_claims
from kubedev.tools.why.remedies.add_labels import propose_label_changes
from kubedev.tools.why.remedies.change import ProposedChange, best_node, edit_node, edit_pod
from kubedev.tools.why.remedies.other_resources import is_misspelling, propose_other_resources
from kubedev.tools.why.remedies.reduce_requests import cap_requests, container_request, pod_level_request
from kubedev.tools.why.wording import format_taint

__all__ = ["propose_changes"]

SPREAD_RELAXATIONS: tuple[tuple[int, str, str, str, dict[str, Any]], ...] = (
    (
        32,
        "spread over nodes that it tolerates",
        "Make the pod's topology spread ignore nodes whose taints the pod doesn't tolerate",
        "nodeTaintsPolicy: Honor",
        {"node_taints_policy": "Honor"},
    ),
    (
        35,
        "spread preferred",
        "Make the pod's topology spread a preference, if you can afford to lose more of these pods in one failure",
        "whenUnsatisfiable: ScheduleAnyway",
        {"when_unsatisfiable": "ScheduleAnyway", "min_domains": None},
    ),
)
"""The ways to relax a topology spread constraint, as (cost, kind, description, YAML setting, changed fields)."""
SYSTEM_TAINTS = (
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "CriticalAddonsOnly",
)
"""The taints that keep workloads from starving the cluster's own components."""


def propose_changes(view: SchedulerView, pod: Pod, groups: tuple[Group, ...]) -> Iterator[ProposedChange]:
    """Propose changes to the pod and to existing nodes, based on why the nodes were filtered out."""
    yield from propose_tolerations(view, pod, groups)
    yield from propose_removing_taints(view, pod, groups)
    yield from propose_allowing_preemption(view, pod, groups)
    yield from propose_similar_claims(view, pod, groups)
    yield from propose_label_changes(view, pod, groups)
    yield from propose_uncordoning(view, pod, groups)
    yield from propose_other_resources(view, pod, groups)
    yield from propose_smaller_requests(view, pod, groups)
    yield from propose_smaller_claims(groups)
    yield from propose_repairing_devices(view, pod, groups)
    yield from propose_recovering_nodes(view, pod, groups)
    yield from propose_relaxing_rules(view, pod, groups)
    yield from propose_removing_host_ports(view, pod, groups)


def propose_tolerations(view: SchedulerView, pod: Pod, groups: tuple[Group, ...]) -> Iterator[ProposedChange]:
    """Propose a toleration for each taint that blocks the pod, unless it says that the node can't run pods."""
    for taint in dict.fromkeys(filter(None, (tolerable_taint(view, group) for group in groups))):
        exact = "" if label_value_problems(taint.value) else taint.value
        # Exists would also tolerate the key's other values, and one of those may report a fault.
        has_values = any(
            one.key == taint.key and one.value for info in view.nodes for one in info.node.taints
        )
        operator = "Equal" if exact == taint.value and has_values else "Exists"
        added = Toleration(taint.key, operator, exact, taint.effect)
        fields = {"key": taint.key, "operator": operator, "value": exact, "effect": taint.effect}
        entry = json.dumps({name: value for name, value in fields.items() if value})
        # Kubernetes adds these taints when something is wrong with a node, so it's better to fix the node instead.
        from_condition = taint.key.startswith("node.kubernetes.io/")
        name = format_taint(taint)
        yield ProposedChange(
            cost=60 if from_condition else 10,
            kind="toleration",
            description=f"Tolerate the taint {name}, if those nodes are meant for pods like this one"
            if is_reservation(taint)
            else f"Find out what the taint {name} is for first, "
            "and tolerate it only if it reserves those nodes for pods like this one",
            instructions=f"Add this to the pod's spec.tolerations: {entry}",
            apply=edit_pod(partial(with_toleration, added=added)),
        )


def tolerable_taint(view: SchedulerView, group: Group) -> Taint | None:
    """Return the taint that blocks the pod in a group, unless that taint says that the pod should stay away."""
    if group.taint is None or meaning_of(group.taint):
        return None
    return None if group.taint.key in SYSTEM_TAINTS and len(view.nodes) > 1 else group.taint


def least_tainted(view: SchedulerView, group: Group) -> list[Node]:
    """Return a group's nodes, starting with those that have the fewest other taints in the way."""
    nodes = (info.node for info in map(view.node, group.nodes) if info)
    return sorted(nodes, key=lambda node: len(hard_taints(node)))


def with_toleration(pod: Pod, added: Toleration) -> Pod:
    """Return a copy of the pod with one more toleration."""
    return replace(pod, tolerations=(*pod.tolerations, added))


def propose_removing_taints(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """For each blocking taint, name the node that the pod would get without it, or else the least tainted one."""
    for group in groups:
        taint = tolerable_taint(view, group)
        if taint is None or taint.key.startswith("node.kubernetes.io/"):
            continue
        best = best_node(view, with_toleration(pod, Toleration(taint.key, "Exists", "", taint.effect)))
        node = max(least_tainted(view, group), key=lambda node: node.name == best)
        yield ProposedChange(
            cost=27,
            kind="taint gone",
            description=f"Node {node.name} has the taint {format_taint(taint)}",
            description_if_enough=f"Node {node.name} has room, but it has the taint {format_taint(taint)}",
            instructions=how_to_look_at(node, "Whether the taint stays is up to whoever added it."),
            apply=edit_node(node.name, partial(without_taint, taint=taint)),
        )


def without_taint(node: Node, taint: Taint) -> dict[str, object]:
    """Return the node fields that change when a taint is removed."""
    return {"taints": tuple(one for one in node.taints if one != taint)}


def propose_recovering_nodes(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Name the first few unhealthy or starting nodes, whose controllers remove their taints once they are ready."""
    for group in groups:
        if group.taint is None or not is_temporary(group.taint):
            continue
        for node in least_tainted(view, group)[:3]:
            yield ProposedChange(
                cost=55,
                kind="node ready",
                description=f"Node {node.name} has a taint that suggests it can't run pods",
                description_if_enough=f"Node {node.name} has room, but a taint suggests that it can't run pods",
                instructions=how_to_look_at(
                    node, "The component that added the taint should also remove it."
                ),
                apply=edit_node(node.name, without_temporary_taints),
            )


def is_temporary(taint: Taint) -> bool:
    """Return whether a taint reports a state that its node can recover from."""
    meaning = meaning_of(taint)
    return meaning is not None and meaning.advice != LEAVING


def without_temporary_taints(node: Node) -> dict[str, object]:
    """Return the node fields that change when a node becomes ready."""
    return {"taints": tuple(one for one in node.taints if not is_temporary(one))}


def propose_allowing_preemption(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose allowing preemption if the pod's policy forbids it."""
    if pod.preemption_policy == "Never":
        yield ProposedChange(
            cost=12,
            kind="preemption policy",
            description="Allow the pod to preempt lower-priority pods, if they can afford to lose their work",
            instructions="Recreate the pod with a PriorityClass that has the same value and `preemptionPolicy: "
            "PreemptLowerPriority`.",
            apply=edit_pod(lambda pod: replace(pod, preemption_policy="PreemptLowerPriority")),
            recreates_pod=True,
        )


def propose_similar_claims(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose replacing a missing PersistentVolumeClaim with an unused one, if its name looks like a typo."""
    existing = volume_claim_names(view, pod.namespace)
    for name in [volume.claim_name for volume in pod.volumes if volume.claim_name]:
        if name in existing:
            continue
        for other in similar_names(name, existing):
            if not is_misspelling(name, other) or is_claim_in_use(view, pod.namespace, other):
                continue
            yield ProposedChange(
                cost=15,
                kind="claim name",
                description=f"Use the claim {other} instead of {name}, which isn't in the dump, "
                "if that is a typo and the pod may write to this claim's data",
                instructions=f"Recreate the pod with `claimName: {json.dumps(other)}`.",
                apply=edit_pod(partial(with_claim, name=name, other=other)),
                recreates_pod=True,
            )


def is_claim_in_use(view: SchedulerView, namespace: str, name: str) -> bool:
    """Return whether a pod on any node mounts a PersistentVolumeClaim."""
    pods = (one.pod for info in view.nodes for one in info.pods if one.pod.namespace == namespace)
    return any(volume.claim_name == name for pod in pods for volume in pod.volumes)


def propose_uncordoning(view: SchedulerView, pod: Pod, groups: tuple[Group, ...]) -> Iterator[ProposedChange]:
    """Name the first few cordoned nodes."""
    for group in groups:
        if group.plugin == "NodeUnschedulable":
            for node in least_tainted(view, group)[:5]:
                yield ProposedChange(
                    cost=11,
                    kind="uncordon",
                    description=f"Node {node.name} is cordoned",
                    description_if_enough=f"Node {node.name} has room, but it's cordoned",
                    instructions=how_to_look_at(node, "Whether the cordon stays is up to whoever set it."),
                    apply=edit_node(node.name, without_cordon),
                )


def without_cordon(node: Node) -> dict[str, object]:
    """Return the node fields that change when a node is uncordoned."""
    taints = tuple(one for one in node.taints if one.key != "node.kubernetes.io/unschedulable")
    return {"unschedulable": False, "taints": taints}


def propose_smaller_requests(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose lowering the pod's requests to what is free on each group's closest node.

    If that node has run out of a resource, and the pod requests more than the node's entire allocatable amount, propose
    lowering the request to the allocatable amount instead.
    """
    seen = set()
    for group in groups:
        too_small = {cause.resource for cause in group.causes if cause.kind == "too small"}
        max_amounts = {
            shortage.resource_name: shortage.free or shortage.capacity for shortage in group.shortages
        }
        if any(
            shortage.free <= 0 and shortage.resource_name not in too_small for shortage in group.shortages
        ):
            continue
        if (lowered := cap_requests(pod, max_amounts)) is None:
            continue
        new_totals = " and ".join(
            f"{shortage.resource_name} to {format_amount(shortage.resource_name, max_amounts[shortage.resource_name])}"
            for shortage in group.shortages
        )
        if new_totals not in seen:
            seen.add(new_totals)
            yield ProposedChange(
                cost=30,
                kind="smaller request",
                description=f"Lower the pod's total request for {new_totals}, if the workload needs no more",
                instructions=f"Recreate the pod with {'; '.join(describe_request_settings(lowered, max_amounts))}.",
                apply=edit_pod(partial(with_capped_requests, max_amounts=max_amounts)),
                recreates_pod=True,
            )


def describe_request_settings(pod: Pod, names: Iterable[str]) -> Iterator[str]:
    """Describe where the pod's spec requests each of these resources, and how much it requests there.

    An example is "`cpu: 2` in the requests of container app".

    For devices and huge pages, the limit must equal the request, so the text mentions both.
    """
    for name in names:
        fields = "requests and limits" if "/" in name or name.startswith("hugepages-") else "requests"
        if number := pod_level_request(pod, name):
            yield f"`{name}: {format_amount(name, number)}` in the {fields} of its spec.resources"
            continue
        for container in (*pod.init_containers, *pod.containers):
            if number := container_request(container, name):
                yield f"`{name}: {format_amount(name, number)}` in the {fields} of container {container.name}"


def with_capped_requests(pod: Pod, max_amounts: Mapping[str, int]) -> Pod:
    """Return the pod with its requests lowered to `max_amounts`, or unchanged if that isn't possible."""
    return cap_requests(pod, max_amounts) or pod


def propose_repairing_devices(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose repairing a node's unhealthy devices, unless they seem to have moved to another resource name."""
    for group in groups:
        for cause in group.causes:
            info = view.node(group.closest)
            if cause.kind != "unhealthy" or info is None:
                continue
            name, node = cause.resource, info.node
            if not offers(node, name) and offered_instead(node, name):
                continue
            count, capacity = count_unhealthy(name, node), node.capacity[name]
            yield ProposedChange(
                cost=40,
                kind="devices healthy again",
                description=f"Look for unhealthy {name} devices on node {node.name}, "
                f"where {count} of {capacity} can't be allocated, and repair them",
                instructions=f"Check the device plugin's logs on {node.name}, and then the hardware.",
                apply=edit_node(node.name, partial(with_healthy_devices, resource=name)),
            )


def with_healthy_devices(node: Node, resource: str) -> dict[str, object]:
    """Return the node fields that change when all the devices of a resource are healthy."""
    return {"allocatable": {**node.allocatable, resource: node.capacity[resource]}}


def propose_relaxing_rules(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose turning a required topology spread or pod affinity rule into a preference."""
    plugins = {group.plugin for group in groups}
    if "PodTopologySpread" in plugins:
        for cost, kind, description, setting, new_fields in SPREAD_RELAXATIONS:
            yield ProposedChange(
                cost=cost,
                kind=kind,
                description=description,
                instructions=(
                    f"Recreate the pod with `{setting}` in its topologySpreadConstraints."
                    f"{describe_related_edits(pod, new_fields)}"
                ),
                apply=edit_pod(partial(with_spread_changes, new_fields=new_fields)),
                recreates_pod=True,
            )
    affinity = pod.affinity
    for rule_name, affinity_field in (("affinity", "pod_affinity"), ("anti-affinity", "pod_anti_affinity")):
        rule = getattr(affinity, affinity_field) if affinity else None
        if "InterPodAffinity" in plugins and affinity is not None and rule is not None and rule.required:
            yield ProposedChange(
                cost=35,
                kind=f"pod {rule_name} preferred",
                description=f"Make the pod {rule_name} a preference, if the workload is safe without that rule",
                instructions="Recreate the pod with each term under "
                "preferredDuringSchedulingIgnoredDuringExecution, as `{weight: 100, podAffinityTerm: TERM}`.",
                apply=edit_pod(partial(without_required_terms, affinity_field=affinity_field)),
                recreates_pod=True,
            )


def describe_related_edits(pod: Pod, new_fields: Mapping[str, Any]) -> str:
    """Describe the other edits that the API server requires if the change switches to ScheduleAnyway."""
    if "when_unsatisfiable" not in new_fields:
        return ""
    constraints, text = pod.topology_spread_constraints, ""
    if any(one.min_domains is not None for one in constraints):
        text += " Also remove minDomains, which is only valid with DoNotSchedule."
    if len({one.topology_key for one in constraints}) < len(constraints):
        text += " Keep only one constraint for each topologyKey."
    return text


def with_spread_changes(pod: Pod, new_fields: Mapping[str, Any]) -> Pod:
    """Return a copy of the pod with these fields changed in every topology spread constraint."""
    spread = pod.topology_spread_constraints
    return replace(pod, topology_spread_constraints=tuple(replace(one, **new_fields) for one in spread))


def without_required_terms(pod: Pod, affinity_field: str) -> Pod:
    """Return a copy of the pod without the required terms in `affinity_field`.

    That field is "pod_affinity" or "pod_anti_affinity".
    """
    rule = getattr(pod.affinity, affinity_field)
    relaxed = replace(pod.affinity, **{affinity_field: replace(rule, required=())})  # type: ignore[type-var]
    return replace(pod, affinity=relaxed)


def propose_removing_host_ports(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose removing the pod's host ports."""
    if any(group.plugin == "NodePorts" for group in groups):
        yield ProposedChange(
            cost=35,
            kind="no host port",
            description="Remove the pod's host ports, if clients can reach it through a Service",
            instructions="Recreate the pod without hostPort or hostNetwork.",
            apply=edit_pod(without_host_ports),
            recreates_pod=True,
        )


def without_host_ports(pod: Pod) -> Pod:
    """Return a copy of the pod without host ports.

    This also removes the host ports of sidecars, because the scheduler checks those ports in Kubernetes 1.34 and later.
    """

    def without_ports(containers: tuple[Container, ...]) -> tuple[Container, ...]:
        return tuple(
            replace(one, ports=tuple(replace(port, host_port=0) for port in one.ports)) for one in containers
        )

    return replace(
        pod, containers=without_ports(pod.containers), init_containers=without_ports(pod.init_containers)
    )
