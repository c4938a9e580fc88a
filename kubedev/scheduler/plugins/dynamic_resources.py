"""The DynamicResources plugin, which allows a pod only on nodes where its ResourceClaims can be used or allocated.

The plugin is part of dynamic resource allocation (DRA). It needs the DynamicResourceAllocation feature gate, which has
been on by default since v1.34.

The plugin's `claims` field holds the scheduler's cached ResourceClaims, DeviceClasses and ResourceSlices. The plugin is
immutable, so whenever that cache changes, the scheduler makes a copy of the plugin with the new value.

The messages in the statuses are Kubernetes' own, so don't reword them.

Go: `pkg/scheduler/framework/plugins/dynamicresources/dynamicresources.go`.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kubedev.api.matching.label_selector import SelectorError
from kubedev.api.matching.node_selector import Term, parse_node_selector
from kubedev.api.objects import Pod
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.api.types.resource_slices import ResourceSlice
from kubedev.api.versions import (
    DRA_ADMIN_ACCESS,
    DRA_POST_FILTER_FOR_ALL_PODS,
    DRA_POST_FILTER_NEEDS_CLAIMS,
    DRA_PRIORITIZED_LIST,
)
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.dra.allocator import Allocator
from kubedev.scheduler.dra.steps import AllocationError
from kubedev.scheduler.dra.tracker import Claims, pod_resource_claims
from kubedev.scheduler.preemption.post_filter import FailedCycle, PostFilterResult
from kubedev.scheduler.queue.cluster_events import ActionType, ClusterEvent
from kubedev.scheduler.queue.queueing_hints import Hint, RegisteredEvent
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["NAME", "Deallocation", "DynamicResources", "PodClaims", "UnavailableClaims"]

NAME = "DynamicResources"


@dataclass(frozen=True, slots=True)
class PodClaims:
    """The plugin's state for one scheduling cycle.

    - `claims` has all of the pod's claims.
    - `available` has a node selector for each claim. The selector matches the nodes that can reach the claim's
      allocated devices. It is None if the claim doesn't restrict the nodes.
    - `allocator` handles the claims that aren't allocated yet. It is None if all claims are allocated.
    """

    claims: tuple[ResourceClaim, ...] = ()
    available: tuple[tuple[Term, ...] | None, ...] = ()
    allocator: Allocator | None = None


@dataclass(frozen=True, slots=True)
class UnavailableClaims:
    """The claims, as `namespace/name`, whose allocated devices the node can't reach."""

    keys: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Deallocation:
    """A request to deallocate an unused claim, so that the pod's next attempt can get devices on another node."""

    claim: ResourceClaim


@dataclass(frozen=True, slots=True)
class DynamicResources:
    """Holds a pod back until its claims exist, and filters out the nodes that can't satisfy them."""

    claims: Claims = Claims()
    name: str = NAME
    gates: frozenset[str] = frozenset()

    def events_to_register(self) -> tuple[RegisteredEvent, ...]:
        """Return the events that may make a rejected pod schedulable. Go: `EventsToRegister`."""
        added_or_updated = ActionType.ADD | ActionType.UPDATE
        pod_event = ClusterEvent("Pod", ActionType.UPDATE_POD_GENERATED_RESOURCE_CLAIM)
        return (
            RegisteredEvent(ClusterEvent("Node", ActionType.ADD | ActionType.UPDATE_NODE_LABEL)),
            RegisteredEvent(ClusterEvent("ResourceClaim", added_or_updated), self.after_claim_change),
            RegisteredEvent(pod_event, self.after_pod_change),
            RegisteredEvent(ClusterEvent("DeviceClass", added_or_updated)),
            RegisteredEvent(ClusterEvent("ResourceSlice", added_or_updated), self.after_slice_change),
        )

    def pre_enqueue(self, pod: Pod) -> Status:
        """Keep a pod out of the queue until all its claims exist. Go: `PreEnqueue`."""
        problem = self.why_not(pod)
        return unresolvable(problem) if problem else SUCCESS

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[PodClaims, Status, None]:
        """Look up the pod's claims, and prepare to allocate those that have no devices yet. Go: `PreFilter`."""
        try:
            claims = tuple(pod_resource_claims(pod, self.claims))
        except ValueError as error:
            return PodClaims(), unresolvable(str(error)), None
        if not claims:
            return PodClaims(), Status(Code.SKIP), None
        available: list[tuple[Term, ...] | None] = []
        for claim in claims:
            selector = claim.allocation.node_selector if claim.allocation else None
            try:
                available.append(None if selector is None else parse_node_selector(selector))
            except SelectorError as error:
                return PodClaims(), Status(Code.ERROR, (str(error),), NAME), None
            if claim.allocation is None and not (status := self.may_allocate(claim)).is_success:
                return PodClaims(), status, None
        unallocated = tuple(claim for claim in claims if claim.allocation is None)
        cache = self.claims
        # The API server drops `adminAccess` and `firstAvailable` while their gates are off. If a stored claim has
        # one of these fields, that field's gate must be on. So the allocator can always accept both fields.
        gates = self.gates | {DRA_ADMIN_ACCESS, DRA_PRIORITIZED_LIST}
        allocator = (
            Allocator(unallocated, cache.in_use(), cache.classes, cache.offered(), gates)
            if unallocated
            else None
        )
        return PodClaims(claims, tuple(available), allocator), SUCCESS, None

    def may_allocate(self, claim: ResourceClaim) -> Status:
        """Check that a claim isn't being allocated already and that its classes exist."""
        if claim.uid in self.claims.in_flight:
            return unresolvable(f"resource claim {claim.key} is in the process of being allocated")
        for name, request in (
            pair for claim_request in claim.spec.requests for pair in claim_request.alternatives
        ):
            if not request.device_class_name:
                return Status(Code.ERROR, (f"request {name}: unsupported request type",), NAME)
            if request.device_class_name not in self.claims.classes:
                missing = f"device class {request.device_class_name} does not exist"
                return unresolvable(f"request {name}: {missing}")
        return SUCCESS

    def filter(self, state: PodClaims | None, pod: Pod, node_info: NodeInfo) -> Status:
        """Check that the claims can be used or allocated on a node.

        For a rejection, `Status.why` has the failed Allocation or the UnavailableClaims. Go: `Filter`.
        """
        if state is None or not state.claims:
            return SUCCESS
        keys = tuple(
            claim.key
            for claim, terms in zip(state.claims, state.available, strict=True)
            if terms is not None and not any(term.matches(node_info.node) for term in terms)
        )
        if state.allocator is not None:
            try:
                allocation = state.allocator.allocate(node_info.node)
            except AllocationError as error:
                return Status(Code.ERROR, (str(error),), NAME)
            if allocation.results is None:
                return unresolvable("cannot allocate all claims", allocation)
        if keys:
            return unresolvable("resourceclaim not available on the node", UnavailableClaims(keys))
        return SUCCESS

    def post_filter(self, cycle: FailedCycle) -> PostFilterResult:
        """Deallocate one of the pod's claims, so that the next attempt can get devices on another node.

        A claim qualifies if no other pod uses it and a node was filtered out for being unable to reach the claim's
        devices. If several claims qualify, Kubernetes picks any of them, while we pick the first. Go: `PostFilter`.
        """
        needs_claims = (
            DRA_POST_FILTER_NEEDS_CLAIMS in self.gates and DRA_POST_FILTER_FOR_ALL_PODS not in self.gates
        )
        if needs_claims and not cycle.pod.resource_claims:
            return PostFilterResult(Status(Code.UNSCHEDULABLE, (), NAME))
        state = cycle.state.states.get(NAME)
        if not isinstance(state, PodClaims):
            # An earlier plugin rejected the pod in PreFilter, so the Go code can't read this plugin's cycle state.
            return PostFilterResult(Status(Code.ERROR, ("not found",), NAME))
        if not state.claims:
            return unschedulable_result("no new claims to deallocate")
        unreachable = {
            key
            for status in cycle.statuses.explicit.values()
            for why in status.why
            if isinstance(why, UnavailableClaims)
            for key in why.keys
        }
        for claim in state.claims:
            if claim.key in unreachable and all(
                consumer.uid == cycle.pod.uid for consumer in claim.reserved_for
            ):
                return unschedulable_result("deallocation of ResourceClaim completed", Deallocation(claim))
        return unschedulable_result("still not schedulable")

    # Queueing hints, which decide whether an event should requeue a rejected pod

    def why_not(self, pod: Pod) -> str:
        """Return why the pod's claims aren't ready, or an empty string if they are."""
        try:
            tuple(pod_resource_claims(pod, self.claims))
        except ValueError as error:
            return str(error)
        return ""

    def after_claim_change(self, pod: Pod, old: ResourceClaim | None, new: ResourceClaim) -> Hint:
        """Decide whether a new or changed claim might help the pod. Go: `isSchedulableAfterClaimChange`."""
        if problem := self.why_not(pod):
            return Hint(False, problem)
        if old is not None and old.allocation is not None and new.allocation is None:
            return Hint(True, f"{new.key} released its devices")
        if all(claim.uid != new.uid for claim in pod_resource_claims(pod, self.claims)):
            return Hint(False, f"{new.key} isn't one of the pod's claims")
        if old is None:
            return Hint(True, f"the pod's claim {new.key} was created")
        if (old.allocation, old.reserved_for) == (new.allocation, new.reserved_for):
            return Hint(False, f"the status of the pod's claim {new.key} didn't change")
        return Hint(True, f"the status of the pod's claim {new.key} changed")

    def after_pod_change(self, pod: Pod, old: Pod | None, new: Pod) -> Hint:
        """Requeue the pod once all claims have been created from its templates. Go: `isSchedulableAfterPodChange`."""
        if pod.uid != new.uid:
            return Hint(False, "the claims were created for another pod")
        problem = self.why_not(new)
        return Hint(not problem, problem or "the pod's claims were created")

    def after_slice_change(self, pod: Pod, old: ResourceSlice | None, new: ResourceSlice) -> Hint:
        """Decide whether a new or changed slice might help the pod. Go: `isSchedulableAfterResourceSliceChange`."""
        problem = self.why_not(pod)
        return Hint(not problem, problem or f"the devices of {new.name} may satisfy the pod's claims")


def unresolvable(reason: str, *why: object) -> Status:
    """Return a rejection that preemption can't fix. Go: `statusUnschedulable`."""
    return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (reason,), NAME, why)


def unschedulable_result(reason: str, why: object = None) -> PostFilterResult:
    """Return an Unschedulable PostFilter result. Unlike preemption, this plugin never picks a node for the pod."""
    return PostFilterResult(Status(Code.UNSCHEDULABLE, (reason,), NAME), why=why)
