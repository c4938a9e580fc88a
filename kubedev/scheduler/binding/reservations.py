"""Release the volumes and ResourceClaims that were set aside for a pod that won't be bound after all.

The scheduler *assumes* a change by recording it in its cache before the API server has confirmed it. An allocation
is *in flight* if its devices have been chosen but not yet written to the API server.

Go source: the `Unreserve` methods of the VolumeBinding and DynamicResources plugins.
"""

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.binding.resource_claims import ClaimBinding
from kubedev.scheduler.events import Effect, UnreserveClaims
from kubedev.scheduler.scheduler_state import SchedulerState

__all__ = ["find_claim_binding", "release_claims", "release_volumes"]


def release_volumes(state: SchedulerState, assumed: Pod) -> SchedulerState:
    """Revert the assumed changes to the pod's volumes, and stop waiting for those volumes."""
    pod_bindings = [pending for pending in state.bindings if pending.pod.uid == assumed.uid]
    for binding in pod_bindings:
        listers = replace(state.listers, storage=binding.restored_in(state.listers.storage))
        state = replace(state, listers=listers)
    return (
        replace(state, bindings=tuple(other for other in state.bindings if other not in pod_bindings))
        if pod_bindings
        else state
    )


def find_claim_binding(state: SchedulerState, uid: str) -> ClaimBinding | None:
    """Return the ClaimBinding of a pod that is being bound, or None if it has none."""
    return next((binding for binding in state.claim_bindings if binding.pod.uid == uid), None)


def release_claims(state: SchedulerState, uid: str) -> tuple[SchedulerState, tuple[Effect, ...]]:
    """Drop the pod's in-flight allocations.

    If the claims were already reserved for the pod in the API server, also return a request to undo that.

    Go: `Unreserve`.
    """
    claim_binding = find_claim_binding(state, uid)
    if claim_binding is None:
        return state, ()
    state = state.with_claims(claim_binding.ended_in(state.listers.claims))
    state = replace(
        state, claim_bindings=tuple(other for other in state.claim_bindings if other is not claim_binding)
    )
    keys = tuple(reservation.claim.key for reservation in claim_binding.reservations)
    return state, (UnreserveClaims(claim_binding.pod, keys),) if claim_binding.reserved else ()
