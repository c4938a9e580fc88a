"""The ResourceClaim controller, which creates claims from templates and releases the claims when their pods are done.

A claim is *allocated* once devices have been chosen for it. It is *reserved* for a pod if its `status.reservedFor`
lists that pod. The reservation allows the pod to use the devices.

The controller reacts instantly to any change to a claim, a template, or a pod that uses claims. This module also
applies the changes that the scheduler makes to claims.

Go: `pkg/controller/resourceclaim/controller.go`.
"""

from collections.abc import Iterator
from itertools import count

from kubedev.api.gocompat.text import quote
from kubedev.api.immutable import replace
from kubedev.api.objects import OwnerReference, Pod, PodResourceClaim
from kubedev.api.types.resource_claims import ConsumerReference, ResourceClaim, ResourceClaimTemplate
from kubedev.cluster import events as e
from kubedev.cluster.handlers.apiserver import RESOURCE_CLAIM_CONTROLLER, remove, write
from kubedev.cluster.state import ClusterState
from kubedev.scheduler import events as s
from kubedev.scheduler.binding.resource_claims import FINALIZER
from kubedev.scheduler.dra.tracker import claim_name_of, is_made_for, is_reserved_for

__all__ = [
    "RESOURCE_CLAIM_CONTROLLER",
    "claims_in_spec",
    "deallocate_claim",
    "find_claim",
    "handle_watch_event",
    "reserve_claims",
    "unreserve_claims",
]

POD_CLAIM_ANNOTATION = "resource.kubernetes.io/pod-claim-name"
MAX_NAME_PREFIX = 57
"""The longest prefix of a generated claim name: 63 characters, minus the hyphen and five random letters at the end."""
FINISHED_PHASES = ("Succeeded", "Failed")


def handle_watch_event(state: ClusterState, event: e.Watched) -> ClusterState:
    """React to a change to a claim, a template, or a pod that uses claims."""
    obj = event.event.object
    if isinstance(obj, ResourceClaimTemplate):
        for pod in list(state.store.pods.values()):
            state = sync_pod(state, pod)
    elif isinstance(obj, Pod):
        if obj.uid in state.store.pods:
            state = sync_pod(state, state.store.pods[obj.uid])
        for claim in list(owned_or_reserved_claims(state, obj)):
            state = sync_claim(state, claim)
    elif isinstance(obj, ResourceClaim):
        stored = state.store.resource_claims.get(obj.key)
        state = sync_claim(state, stored) if stored is not None else state
        for pod in list(state.store.pods.values()):
            if pod.resource_claims and obj.key in (
                pod_claim.key for _, pod_claim in claims_in_spec(state, pod)
            ):
                state = sync_pod(state, pod)
    return state


def find_claim(state: ClusterState, pod: Pod, claim: PodResourceClaim) -> ResourceClaim | None:
    """Return the stored claim for an entry of a pod's `resourceClaims`, or None if it doesn't exist yet."""
    try:
        name = claim_name_of(pod, claim)
    except ValueError:
        return None
    return state.store.resource_claims.get(f"{pod.namespace}/{name}")


def owned_or_reserved_claims(state: ClusterState, pod: Pod) -> Iterator[ResourceClaim]:
    """Yield the claims that a pod owns or has reserved."""
    for claim in state.store.resource_claims.values():
        if is_made_for(pod, claim) or is_reserved_for(pod, claim):
            yield claim


def claims_in_spec(state: ClusterState, pod: Pod) -> tuple[tuple[str, ResourceClaim], ...]:
    """Return the existing ResourceClaims of a pod, each paired with its name in the pod's `resourceClaims`."""
    pairs = ((entry.name, find_claim(state, pod, entry)) for entry in pod.resource_claims)
    return tuple((name, claim) for name, claim in pairs if claim is not None)


# Pods


def sync_pod(state: ClusterState, pod: Pod) -> ClusterState:
    """Use templates to create the claims that a pod still needs. Go: `syncPod`.

    If the pod already has a node, also reserve each of the pod's allocated claims for it. The scheduler normally does
    that, but a pod that sets `nodeName` bypasses the scheduler.
    """
    if pod.deletion_timestamp is not None or pod.phase in FINISHED_PHASES:
        return state
    statuses = dict(pod.resource_claim_statuses)
    for entry in pod.resource_claims:
        template_name = entry.resource_claim_template_name
        template = state.store.resource_claim_templates.get(f"{pod.namespace}/{template_name}")
        existing = find_claim(state, pod, entry)
        if template is None or (existing is not None and is_made_for(pod, existing)):
            continue
        generated = find_unrecorded_claim(state, pod, entry) or claim_from_template(
            state, template, pod, entry
        )
        if generated.key not in state.store.resource_claims:
            state = write(state, generated)
        statuses[entry.name] = generated.name
    if statuses != pod.resource_claim_statuses:
        pod = replace(pod, resource_claim_statuses=statuses)
        state = write(state, pod)
    if pod.node_name:
        for _, claim in claims_in_spec(state, pod):
            if claim.allocation is not None and not is_reserved_for(pod, claim):
                state = write(state, with_reservation(claim, pod))
    return state


def find_unrecorded_claim(state: ClusterState, pod: Pod, entry: PodResourceClaim) -> ResourceClaim | None:
    """Find a claim that was created for a pod but isn't in the pod's status yet. Go: `findPodResourceClaim`."""
    owned = (claim for claim in state.store.resource_claims.values() if is_made_for(pod, claim))
    return next((claim for claim in owned if claim.annotations.get(POD_CLAIM_ANNOTATION) == entry.name), None)


def claim_from_template(
    state: ClusterState, template: ResourceClaimTemplate, pod: Pod, entry: PodResourceClaim
) -> ResourceClaim:
    """Create the claim for one entry of a pod's `resourceClaims`.

    The claim's name ends in a number, whereas Kubernetes appends random letters.
    """
    base = f"{pod.name}-{entry.name}-"
    if len(base) > MAX_NAME_PREFIX:
        parts = (text[: len(text) * MAX_NAME_PREFIX // len(base)] for text in (pod.name, entry.name))
        base = "-".join(parts) + "-"
    numbered = (f"{base}{number}" for number in count(1))
    name = next(
        candidate
        for candidate in numbered
        if f"{pod.namespace}/{candidate}" not in state.store.resource_claims
    )
    owner = OwnerReference("Pod", pod.name, pod.uid, "v1", controller=True)
    return ResourceClaim(
        name,
        pod.namespace,
        uid=f"{pod.uid}/{name}",
        labels=template.labels,
        annotations={**template.annotations, POD_CLAIM_ANNOTATION: entry.name},
        owner_references=(owner,),
        spec=template.spec,
    )


# Claims


def sync_claim(state: ClusterState, claim: ResourceClaim) -> ClusterState:
    """Drop the reservations of finished pods, and deallocate the claim if no reservations are left. Go: `syncClaim`.

    A claim that was created from a template is deleted with its pod. In Kubernetes, the garbage collector does that.
    """
    reservations = tuple(item for item in claim.reserved_for if is_reservation_needed(state, item))
    if len(reservations) < len(claim.reserved_for):
        claim = replace(claim, reserved_for=reservations)
        if not reservations:
            finalizers = tuple(item for item in claim.finalizers if item != FINALIZER)
            claim = replace(claim, allocation=None, finalizers=finalizers)
        state = write(state, claim)
    owner = next((item for item in claim.owner_references if item.controller and item.kind == "Pod"), None)
    if reservations or owner is None or not is_pod_done(state, owner.uid):
        return state
    return remove(state, claim)


def is_reservation_needed(state: ClusterState, consumer: ConsumerReference) -> bool:
    """Return whether a reservation's pod may still use the claim."""
    return consumer.resource == "pods" and not is_pod_done(state, consumer.uid)


def is_pod_done(state: ClusterState, uid: str) -> bool:
    """Return whether a pod is deleted or will never run again. Go: `isPodDone`."""
    pod = state.store.pods.get(uid)
    if pod is None or pod.phase in FINISHED_PHASES:
        return True
    return pod.deletion_timestamp is not None and not pod.node_name


# The scheduler's writes


def with_reservation(claim: ResourceClaim, pod: Pod) -> ResourceClaim:
    """Return the claim with a reservation for the pod added."""
    return replace(claim, reserved_for=(*claim.reserved_for, ConsumerReference("pods", pod.name, pod.uid)))


def reserve_claims(
    state: ClusterState, effect: s.BindClaims
) -> tuple[ClusterState, tuple[ResourceClaim, ...], str]:
    """Write the allocations and reservations that the scheduler requested, stopping at the first error.

    Return the new state, the claims that were written, and the error message or "". The messages are Kubernetes' own.

    Go: `bindClaim`, `ValidateResourceClaimStatusUpdate`.
    """
    written: list[ResourceClaim] = []
    for reservation in effect.reservations:
        key = reservation.claim.key
        claim = state.store.resource_claims.get(key)
        action = "add allocation and reservation" if reservation.allocation else "add reservation"
        problem = ""
        if claim is None or claim.uid != reservation.claim.uid:
            problem = (
                f"{action} to claim {key}: "
                f"resourceclaims.resource.k8s.io {quote(reservation.claim.name)} not found"
            )
        elif claim.deletion_timestamp is not None:
            problem = f"claim {key} got deleted in the meantime"
        elif reservation.allocation is not None and claim.allocation is not None:
            problem = f"claim {key} got allocated elsewhere in the meantime"
        elif reservation.allocation is None and claim.allocation is None:
            problem = (
                f"{action} to claim {key}: ResourceClaim.resource.k8s.io {quote(claim.name)} is invalid: "
                "status.reservedFor: Forbidden: may not be specified when `allocated` is not set"
            )
        if problem or claim is None:
            return state, tuple(written), problem
        if reservation.allocation is not None:
            finalizers = dict.fromkeys((*claim.finalizers, FINALIZER))
            claim = replace(claim, allocation=reservation.allocation, finalizers=tuple(finalizers))
        claim = with_reservation(claim, effect.pod)
        state = write(state, claim)
        written.append(claim)
    return state, tuple(written), ""


def unreserve_claims(state: ClusterState, effect: s.UnreserveClaims) -> ClusterState:
    """Remove a pod's reservations. The claims stay allocated. Go: `Unreserve`."""
    for key in effect.keys:
        claim = state.store.resource_claims.get(key)
        if claim is not None and is_reserved_for(effect.pod, claim):
            remaining = tuple(consumer for consumer in claim.reserved_for if consumer.uid != effect.pod.uid)
            state = write(state, replace(claim, reserved_for=remaining))
    return state


def deallocate_claim(state: ClusterState, effect: s.DeallocateClaim) -> ClusterState:
    """Remove a claim's allocation, unless the claim has changed in the meantime. Go: `PostFilter`."""
    claim = state.store.resource_claims.get(effect.claim.key)
    if claim is None or claim != effect.claim:
        return state
    return write(state, replace(claim, allocation=None, reserved_for=()))
