"""Explain why a pod's ResourceClaims can't be allocated. This is part of the report that `kubedev why` prints.

For the request that fails, the explanation says how many devices each obstacle rules out. An obstacle is a
selector, a constraint, or the fact that a device is already taken.

In this module, `view` is a snapshot of the cluster as the scheduler sees it.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from kubedev.api.objects import Node, Pod
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.scheduler.dra import shortfall
from kubedev.scheduler.dra.shortfall import Obstacle, Shortfall, find_shortfalls
from kubedev.scheduler.dra.steps import Allocation, AllocationError
from kubedev.scheduler.dra.tracker import Claims, claim_name_of, pod_resource_claims
from kubedev.scheduler.plugins.dynamic_resources import DynamicResources, UnavailableClaims
from kubedev.scheduler.status import Status
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.wording import abbreviate, format_count

__all__ = ["FailedRequest", "claims_in_view", "describe_claim_failure", "failed_requests"]

MAX_NAMES = 4


@dataclass(frozen=True, slots=True)
class FailedRequest:
    """A device request that can't be satisfied on a node.

    `counts` says how many devices the request needs and how many each obstacle rules out. `holders` names the other
    claims that hold devices that the request could have used, and `holding_pods` names the pods that use those claims.
    """

    node: str
    counts: Shortfall
    holders: tuple[str, ...]
    holding_pods: tuple[str, ...] = ()

    def as_json(self) -> dict[str, Any]:
        """Return one entry of the report's `device_requests` list."""
        counts = self.counts
        return {
            "node": self.node,
            "claim": counts.claim,
            "request": counts.request,
            "device_class": counts.device_class,
            "all": counts.wants_all,
            "needed": counts.needed,
            "devices": counts.devices,
            "usable": counts.usable,
            "ruled_out": [
                {
                    "by": one.kind,
                    "index": one.number if one.text else None,
                    "rule": one.text,
                    "devices": count,
                }
                for one, count in counts.ruled_out
            ],
            "held_by": list(self.holders),
            "held_by_pods": list(self.holding_pods),
        }


def claims_in_view(view: SchedulerView, pod: Pod) -> Claims:
    """Return the ResourceClaims, DeviceClasses, and ResourceSlices that the pod's scheduler profile sees."""
    plugin = _dra_plugin(view, pod)
    return plugin.claims if plugin else Claims()


def unallocated_claims(view: SchedulerView, pod: Pod) -> Iterator[str]:
    """Yield the `namespace/name` of each of the pod's claims that is in the dump but isn't allocated."""
    for entry in pod.resource_claims:
        with suppress(ValueError):  # The claim hasn't been created, or it isn't in the dump.
            claim = view.state.listers.claims.claim(f"{pod.namespace}/{claim_name_of(pod, entry)}")
            if claim.allocation is None:
                yield claim.key


def failed_requests(
    view: SchedulerView, pod: Pod, node_statuses: Sequence[tuple[Node, Status]]
) -> tuple[FailedRequest, ...]:
    """Find the node that comes closest to satisfying the pod's claims, and return the request that fails there.

    Only nodes on which device allocation failed are considered. If the request lists alternatives
    (`firstAvailable`), the result has one entry for each.
    """
    nodes = [node for node, status in node_statuses if any(isinstance(why, Allocation) for why in status.why)]
    plugin = _dra_plugin(view, pod)
    allocator = plugin.pre_filter(pod, (), view.snapshot.context)[0].allocator if plugin and nodes else None
    if plugin is None or allocator is None:
        return ()
    request_order = [
        (claim.key, request.name) for claim in allocator.claims for request in claim.spec.requests
    ]
    shortfalls_by_node: dict[str, tuple[Shortfall, ...]] = {}
    for node in nodes:
        with suppress(AllocationError):
            shortfalls_by_node[node.name] = find_shortfalls(allocator, node)

    def closeness(name: str) -> tuple[int, ...]:
        """Rank a node by how many requests succeeded before one failed, and then by its matching devices."""
        return max(
            (
                request_order.index((one.claim, one.request.partition("/")[0])),
                one.usable + len(one.in_use),
                one.usable,
                one.devices,
            )
            for one in shortfalls_by_node[name]
        )

    closest = max(
        (name for name in shortfalls_by_node if shortfalls_by_node[name]), key=closeness, default=None
    )
    if closest is None:
        return ()
    failed = []
    for one in shortfalls_by_node[closest]:
        holders = _claims_holding_devices(plugin.claims, one)
        pods = (key for claim in map(plugin.claims.claim, holders) for key in pods_using(claim))
        failed.append(FailedRequest(closest, one, holders, tuple(dict.fromkeys(pods))))
    return tuple(failed)


def pods_using(claim: ResourceClaim) -> list[str]:
    """Return the `namespace/name` of each pod that a claim is reserved for."""
    return [f"{claim.namespace}/{one.name}" for one in claim.reserved_for if one.resource == "pods"]


def describe_claim_failure(
    view: SchedulerView, pod: Pod, status: Status, failed: Sequence[FailedRequest] = ()
) -> Iterator[str]:
    """Yield the lines that explain a rejection by the DynamicResources plugin."""
    claims = claims_in_view(view, pod)
    for key in (key for why in status.why if isinstance(why, UnavailableClaims) for key in why.keys):
        allocation = claims.claim(key).allocation
        devices = abbreviate([str(one.id) for one in allocation.devices] if allocation else [], MAX_NAMES)
        yield f"The ResourceClaim {key} is already allocated, and these nodes can't use its devices: {devices}."
    if "does not exist" in status.message:
        yield from _describe_missing_classes(claims, pod, _was_listed(view, "DeviceClass", claims.classes))
    if not failed:
        return
    first = failed[0]
    if not _was_listed(view, "ResourceSlice", claims.slices):
        yield "The input has no ResourceSlices, so kubedev can't tell which devices the nodes have."
    elif not first.counts.devices:
        yield f"No ResourceSlice offers any device on node {first.node}. Check that a DRA driver runs there."
    request = first.counts.request.partition("/")[0]
    subject = f"Request {request} of the ResourceClaim {first.counts.claim}"
    if request == first.counts.request:
        yield from _request_lines(subject, first, "  ")
        return
    yield f"{subject} has {format_count(len(failed), 'alternative')}, and none works on node {first.node}."
    for one in failed:
        yield from _request_lines(f"  {one.counts.request}", one, "    ")


def _dra_plugin(view: SchedulerView, pod: Pod) -> DynamicResources | None:
    return next((one for one in view.framework(pod).plugins if isinstance(one, DynamicResources)), None)


def _claims_holding_devices(claims: Claims, counts: Shortfall) -> tuple[str, ...]:
    """Return the claims that have already been given devices that the failed request could have used."""
    devices_in_use = set(counts.in_use)
    claim_keys = (
        claim.key
        for claim in {**claims.claims, **claims.assumed, **claims.in_flight}.values()
        if claim.allocation
        and any(one.id in devices_in_use and not one.admin_access for one in claim.allocation.devices)
    )
    return tuple(sorted(set(claim_keys)))


def _was_listed(view: SchedulerView, kind: str, objects: Mapping[str, object]) -> bool:
    """Return whether the input includes a kind, so that an object that isn't there doesn't exist."""
    result = view.kubectl_results.get(kind)
    return bool(objects) or (result is not None and not result.problem)


def _describe_missing_classes(claims: Claims, pod: Pod, was_listed: bool) -> Iterator[str]:
    requests = (request for claim in pod_resource_claims(pod, claims) for request in claim.spec.requests)
    names = {one.device_class_name for request in requests for _, one in request.alternatives}
    existing = abbreviate(sorted(claims.classes), MAX_NAMES) or "none"
    for name in sorted(names - claims.classes.keys()):
        if was_listed:
            yield f"There is no DeviceClass {name}. Existing classes: {existing}."
        else:
            yield f"The input has no DeviceClasses, so kubedev can't tell whether {name} exists."


def _request_lines(subject: str, failed: FailedRequest, indent: str) -> Iterator[str]:
    counts = failed.counts
    need = (
        "all matching devices (at least one)" if counts.wants_all else format_count(counts.needed, "device")
    )
    yield (
        f"{subject} needs {need} of class {counts.device_class}. "
        f"On node {failed.node}, it can use {counts.usable} of {format_count(counts.devices, 'device')}."
    )
    for obstacle, count in counts.ruled_out:
        yield f"{indent}{format_count(count, 'device')} {_describe_obstacle(obstacle, failed)}"
    if failed.holding_pods:
        yield f"{indent}The devices in use belong to these pods: {abbreviate(failed.holding_pods, MAX_NAMES)}"
    if counts.usable >= counts.needed:
        yield f"{indent}That would give the claim more than its limit of 32 devices."


def _describe_obstacle(obstacle: Obstacle, failed: FailedRequest) -> str:
    """Return the phrase that follows a number of devices, such as "in use by default/trainer-gpu"."""
    rule = " ".join(obstacle.text.split())  # an expression often spans several lines
    return {
        shortfall.UNKNOWN_KIND: "of a kind that this Kubernetes version doesn't know",
        shortfall.CLASS_SELECTOR: f"ruled out by the class's selector #{obstacle.number}: {rule}",
        shortfall.REQUEST_SELECTOR: f"ruled out by the request's selector #{obstacle.number}: {rule}",
        shortfall.IN_USE: f"in use by {abbreviate(failed.holders, MAX_NAMES) or 'other claims'}",
        shortfall.TAKEN_BY_POD: "needed by the pod's earlier requests",
        shortfall.CONSTRAINT: f"ruled out by constraint #{obstacle.number}: all devices need the same {rule}",
    }[obstacle.kind]
