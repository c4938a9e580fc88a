"""Explain why a node was filtered out, by naming the labels, pods, topology domains, volumes, or ports involved.

A topology domain is a set of nodes that have the same value for a label, such as all the nodes in one zone. A dump
is a saved copy of a real cluster's objects.
"""

from collections.abc import Iterable, Iterator, Sequence
from difflib import get_close_matches

from kubedev.api.immutable import replace
from kubedev.api.matching.label_selector import Selector
from kubedev.api.matching.pod_affinity_terms import AffinityTerm, parse_affinity_terms
from kubedev.api.objects import Node, Pod
from kubedev.api.types.storage import PersistentVolume
from kubedev.core.fits import InsufficientResource
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.plugins.node_ports import host_ports, ports_conflict
from kubedev.scheduler.plugins.taint_toleration import (
    DO_NOT_SCHEDULE_EFFECTS,
    find_matching_untolerated_taint,
)
from kubedev.scheduler.plugins.topology.spread_constraints import hard_constraints
from kubedev.scheduler.plugins.topology.spread_counts import Skew, count_for_filter
from kubedev.scheduler.plugins.volumes.node_volume_limits import VolumeLimit
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.scheduler.status import Status
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why._lifecycle_taints import describe_lifecycle_taints
from kubedev.tools.why._node_facts import describe_state
from kubedev.tools.why.missing_labels import describe_mismatch
from kubedev.tools.why.wording import abbreviate, format_count, format_port, format_taint

__all__ = [
    "describe_rejection",
    "describe_volume_claims",
    "similar_names",
    "volume_claim_names",
    "with_claim",
]

MAX_NAMES = 4


def describe_rejection(view: SchedulerView, pod: Pod, info: NodeInfo, status: Status) -> Iterator[str]:
    """Yield sentences that explain why one node was filtered out.

    Some reasons, such as a shortage of memory, yield nothing because the report explains them elsewhere.
    """
    if status.plugin in ("TaintToleration", "NodeUnschedulable"):
        yield from describe_lifecycle_taints(info.node)
        yield from describe_state(info.node)
    if status.plugin == "NodeAffinity":
        needed, actual = describe_mismatch(pod, info.node)
        if needed:
            yield f"Node {info.name} doesn't match {needed}."
        if actual:
            yield f"Node {info.name} has {actual} instead."
    if status.plugin == "NodePorts":
        for port in host_ports(pod):
            users = [key_of(one.pod) for one in info.pods if ports_conflict(host_ports(one.pod), (port,))]
            if users:
                yield f"Host port {format_port(port)} on node {info.name} is used by {abbreviate(users, MAX_NAMES)}."
    if status.plugin in ("VolumeBinding", "VolumeZone"):
        yield from describe_volume_claims(view, pod, info.node)
    for why in status.why:
        if isinstance(why, Skew):
            yield (
                f"With this pod, {why.topology_key}={why.value} would have "
                f"{format_count(why.match_num + why.self_match_num, 'matching pod')}, "
                f"and the minimum across domains is {why.min_match_num}. "
                f"That is a skew of {why.skew}, but maxSkew is {why.max_skew}."
            )
            yield from describe_emptiest_domain(view, pod, why)
        elif isinstance(why, InsufficientResource) and "/" in why.resource_name and why.capacity:
            schedulers = {one.pod.scheduler_name for one in info.pods if one.resource.get(why.resource_name)}
            for name in sorted(schedulers - {pod.scheduler_name}):
                yield f"Some pods with {why.resource_name} on node {info.name} use another scheduler, {name}."
        elif isinstance(why, VolumeLimit):
            yield (
                f"The volume limit for {why.driver} is {why.limit}. The node has {why.attached} attached, "
                f"and the pod needs {why.new} more."
            )
        elif isinstance(why, AffinityTerm):
            yield from describe_affinity_term(view, pod, info.node, why)
        elif status.plugin == "InterPodAffinity" and isinstance(why, tuple):
            key, value = why
            others = [
                key_of(one) for one in pods_in_domain(view, key, value) if has_anti_affinity_for(one, pod)
            ]
            yield (
                f"The anti-affinity of {abbreviate(others, MAX_NAMES) or 'other pods'} keeps this pod out of "
                f"{key}={value}."
            )


def describe_emptiest_domain(view: SchedulerView, pod: Pod, skew: Skew) -> Iterator[str]:
    """Find the domain with the fewest matching pods. Name its nodes and any taints that keep the pod off them.

    Yield nothing if the skew wasn't measured against that domain. This happens when there are fewer domains than the
    constraint's `minDomains`, because the scheduler then uses 0 as the minimum.
    """
    state = count_for_filter(pod, hard_constraints(pod), view.nodes)
    smallest = state.smallest.get(skew.topology_key)
    if smallest is None or smallest[0][1] != skew.min_match_num:
        return
    value = smallest[0][0]
    constraints = [one for one in state.constraints if one.topology_key == skew.topology_key]
    eligible = [
        info.node
        for info in view.nodes
        if info.node.labels.get(skew.topology_key) == value
        and any(one.counts_node(pod, info.node, state.required) for one in constraints)
    ]
    untolerated = {
        node.name: taint
        for node in eligible
        if (taint := find_matching_untolerated_taint(node.taints, pod.tolerations, DO_NOT_SCHEDULE_EFFECTS))
    }
    names = abbreviate([node.name for node in eligible], MAX_NAMES)
    sentence = f"The domain with the fewest matching pods is {skew.topology_key}={value} (nodes: {names})."
    if untolerated:
        taints = ", ".join(dict.fromkeys(map(format_taint, untolerated.values())))
        sentence += f" The pod doesn't tolerate {taints} on {abbreviate(list(untolerated), MAX_NAMES)}."
    yield sentence


def describe_affinity_term(view: SchedulerView, pod: Pod, node: Node, term: AffinityTerm) -> Iterator[str]:
    """Name the pods in the node's topology domain that match one of the pod's affinity terms."""
    value = node.labels.get(term.topology_key)
    if value is None:
        yield f"Node {node.name} has no {term.topology_key} label, which the pod's affinity uses as its topologyKey."
        return
    matching = [key_of(one) for one in pods_in_domain(view, term.topology_key, value) if term.matches(one)]
    domain = f"{term.topology_key}={value}"
    yield (
        f"In {domain}, the pod's affinity or anti-affinity rule matches {abbreviate(matching, MAX_NAMES)}."
        if matching
        else f"No pod in {domain} matches the selector of the pod's affinity rule ({format_selector(term.selector)})."
    )


def format_selector(selector: Selector) -> str:
    """Format a label selector for a message."""
    parts = []
    for one in selector.requirements:
        values = ",".join(one.values)
        parts.append(
            f"{one.key}={values}"
            if one.operator in ("In", "=")
            else f"{one.key} {one.operator} {values}".strip()
        )
    return ", ".join(parts) or "any labels"


def pods_in_domain(view: SchedulerView, key: str, value: str) -> Iterable[Pod]:
    """Return the pods whose node has the label `key=value`."""
    return (one.pod for info in view.nodes if info.node.labels.get(key) == value for one in info.pods)


def has_anti_affinity_for(existing_pod: Pod, pod: Pod) -> bool:
    """Return whether the required anti-affinity of `existing_pod` matches `pod`."""
    return any(term.matches(pod) for term in parse_affinity_terms(existing_pod).required_anti_affinity)


def describe_volume_claims(view: SchedulerView, pod: Pod, node: Node | None = None) -> Iterator[str]:
    """Describe the pod's PersistentVolumeClaims that are missing, unbound, or bound to a volume with node affinity."""
    storage = view.state.listers.storage
    names = [volume.claim_name for volume in pod.volumes if volume.claim_name is not None]
    for name in names:
        claim = storage.claim(f"{pod.namespace}/{name}")
        if claim is None:
            existing = volume_claim_names(view, pod.namespace)
            others = f" Existing claims: {abbreviate(existing, MAX_NAMES)}." if existing else ""
            yield f"The dump has no PersistentVolumeClaim {name} in namespace {pod.namespace}.{others}"
            for other in similar_names(name, existing):
                message = view.decide(with_claim(pod, name, other), preempting=False).message
                if message:
                    yield f"If the pod used the claim {other} instead, the scheduler would report: {message}"
            continue
        volume = storage.volume(claim.volume_name) if claim.volume_name else None
        if volume is None:
            yield (
                f"The claim {name} isn't bound to a volume in the dump (storage class: "
                f"{claim.storage_class or 'none'})."
            )
        elif affinity := format_volume_affinity(volume):
            yield f"The claim {name} is bound to the volume {volume.name}, which needs a node that matches: {affinity}"


def volume_claim_names(view: SchedulerView, namespace: str) -> list[str]:
    """Return the names of the PersistentVolumeClaims in a namespace."""
    claims = view.state.listers.storage.claims
    return sorted(key.partition("/")[2] for key in claims if key.startswith(f"{namespace}/"))


def similar_names(name: str, names: Sequence[str]) -> list[str]:
    """Return up to two names that are similar to a misspelled one."""
    return get_close_matches(name, names, 2, 0.6)


def with_claim(pod: Pod, name: str, other: str) -> Pod:
    """Return a copy of the pod that uses the PersistentVolumeClaim `other` instead of the one called `name`."""
    volumes = (
        replace(volume, claim_name=other) if volume.claim_name == name else volume for volume in pod.volumes
    )
    return replace(pod, volumes=tuple(volumes))


def format_volume_affinity(volume: PersistentVolume) -> str:
    """Format a volume's node affinity for a message."""
    terms = (
        " and ".join(
            f"{one.key} {one.operator} {','.join(one.values)}".strip() for one in term.match_expressions
        )
        for term in volume.node_affinity or ()
    )
    return " or ".join(term for term in terms if term)
