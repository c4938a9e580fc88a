"""A faster way to choose the pods to preempt (the *victims*) on one node.

The general algorithm in the `victims` module removes all lower-priority pods. It then adds them back one at a time,
and runs the filters after each one. If NodeResourcesFit is the only filter that looks at the node's pods, this module
gets the same result by adding and subtracting resource requests.

It doesn't record the attempts to add each pod back (`NodeTrial.reprieves`). If a caller reads that field, the general
algorithm computes it on demand.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, NamedTuple

from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.immutable import IdentityKey
from kubedev.api.objects import Node, Pod
from kubedev.api.requests import Resource, sum_resources
from kubedev.api.types.cluster_objects import PodDisruptionBudget
from kubedev.core.fits import is_ignored, requested_amounts
from kubedev.core.node_info import NodeInfo, PodInfo
from kubedev.scheduler.cache.snapshot import NodeChecker, priority_of
from kubedev.scheduler.framework import run_filters
from kubedev.scheduler.lazy import LazySequence
from kubedev.scheduler.plugins.node_affinity import NodeAffinity
from kubedev.scheduler.plugins.node_name import NodeName
from kubedev.scheduler.plugins.node_resources_fit import NodeResourcesFit
from kubedev.scheduler.plugins.node_unschedulable import NodeUnschedulable
from kubedev.scheduler.plugins.taint_toleration import TaintToleration
from kubedev.scheduler.preemption.victims import (
    NO_VICTIMS,
    NodeTrial,
    Reprieve,
    importance_key,
    no_victim_error,
    pods_with_budget_violation,
    select_victims_on_node,
)

__all__ = ["try_node"]

NODE_ONLY_FILTERS = (NodeUnschedulable, NodeName, TaintToleration, NodeAffinity)
"""The filters that depend only on the Node object, and not on the node's pods."""


def try_node(
    checker: NodeChecker,
    node_info: NodeInfo,
    budgets: Sequence[PodDisruptionBudget],
    emptied: "dict[str, EmptiedNode] | None" = None,
) -> NodeTrial:
    """Simulate preemption on one node, using the fast path if possible. See `victims.select_victims_on_node`.

    `emptied` is a cache by node name, which calls can share if they have the same snapshot and pod priority.
    """
    requests = required_resources(IdentityKey(checker))
    nominations = checker.nominator.nominations.values()
    if requests is None or any(node == node_info.name for _, node in nominations):
        return select_victims_on_node(checker, node_info, budgets)
    return select_victims_by_totals(checker, node_info, budgets, requests, emptied)


def filter_inputs(checker: NodeChecker) -> object:
    """Return everything that the filters read from the pod, or None if the fast path doesn't apply."""
    pod, nominations = checker.pod, checker.nominator.nominations.values()
    if required_resources(IdentityKey(checker)) is None or any(one.uid == pod.uid for one, _ in nominations):
        return None
    states = [(name, state) for name, _, state in checker.calls]
    return (
        states,
        pod.tolerations,
        pod.node_name,
        pod.node_selector,
        pod.affinity,
        IdentityKey(checker.framework),
    )


@lru_cache(maxsize=2)  # The result is the same for every node in a cycle.
def required_resources(checker_key: IdentityKey[NodeChecker]) -> tuple[tuple[str, int], ...] | None:
    """Return the name and amount of each resource that the pod needs, or None if the fast path doesn't apply."""
    checker = checker_key.value
    requests: list[tuple[str, int]] = []
    plugins = {plugin.name: plugin for plugin in checker.framework.at("filter")}
    for name, _, state in checker.calls:
        plugin = plugins[name]
        if type(plugin) is NodeResourcesFit and isinstance(state, Resource):
            ignored = plugin.ignored_resources, plugin.ignored_groups
            requests += [
                request for request in requested_amounts(state) if not is_ignored(request[0], *ignored)
            ]
        elif type(plugin) not in NODE_ONLY_FILTERS:
            return None
    return tuple(requests)


@dataclass(frozen=True, slots=True)
class NodeTotals:
    """A lightweight substitute for a NodeInfo.

    The filters only call `len(pods)`, so `pods` is a range of the right length instead of the actual pods.
    """

    node: Node
    allocatable: Resource
    requested: Resource
    pods: range


class EmptiedNode(NamedTuple):
    """A node's lower-priority pods, from most to least important, and the node's totals without them."""

    infos: list[PodInfo]
    pods: tuple[Pod, ...]
    totals: Any


def select_victims_by_totals(
    checker: NodeChecker,
    node_info: NodeInfo,
    budgets: Sequence[PodDisruptionBudget],
    requests: Sequence[tuple[str, int]],
    emptied: dict[str, EmptiedNode] | None = None,
) -> NodeTrial:
    """Choose the victims by tracking the free amount of each requested resource."""
    name, preemptor_priority = node_info.name, priority_of(checker.pod)
    emptied = {} if emptied is None else emptied
    if name not in emptied:
        infos = [info for info in node_info.pods if priority_of(info.pod) < preemptor_priority]
        if not infos:
            return NodeTrial(name, NO_VICTIMS)
        left = node_info.requested.plus(sum_resources([info.resource for info in infos]), sign=-1)
        infos.sort(key=lambda info: importance_key(info.pod))
        totals = NodeTotals(
            node_info.node, node_info.allocatable, left, range(len(node_info.pods) - len(infos))
        )
        emptied[name] = EmptiedNode(infos, tuple([info.pod for info in infos]), totals)
    lower_priority, potential, totals = emptied[name]
    allocatable, requested, num_pods = totals.allocatable, totals.requested, len(totals.pods)
    status = run_filters(checker.calls, checker.pod, totals)
    if not status.is_success:
        return NodeTrial(name, status, potential)
    violating = pods_with_budget_violation(potential, budgets)
    order = (
        sorted(lower_priority, key=lambda info: info.pod.uid not in violating)
        if violating
        else lower_priority
    )
    free = [allocatable.get(resource) - requested.get(resource) for resource, _ in requests]
    victims = find_victims(order, requests, free, allocatable.allowed_pod_number - num_pods)
    if violating:
        victims.sort(key=importance_key)
    if not victims:
        status = no_victim_error(name)
    reprieves: Sequence[Reprieve] = LazySequence(
        lambda: tuple(select_victims_on_node(checker, node_info, budgets).reprieves), len(lower_priority)
    )
    violations = sum(1 for pod in victims if pod.uid in violating) if violating else 0
    return NodeTrial(name, status, potential, reprieves, tuple(victims), violations)


def find_victims(
    order: Sequence[PodInfo], requests: Sequence[tuple[str, int]], free: Sequence[int], free_slots: int
) -> list[Pod]:
    """Add the removed pods back in order, and return those that would leave too little room for the incoming pod.

    `free` is the free amount of each resource in `requests`, and `free_slots` is how many more pods the node accepts.
    Both are measured before any pod is added back.
    """
    victims: list[Pod] = []
    for info in order:
        free_after = [
            amount - info.resource.get(name) for amount, (name, _) in zip(free, requests, strict=True)
        ]
        insufficient = [
            name
            for amount, (name, need) in zip(free_after, requests, strict=True)
            if need > wrap_int64(amount)
        ]
        if insufficient or free_slots == 1:
            victims.append(info.pod)
        else:
            free, free_slots = free_after, free_slots - 1
    return victims
