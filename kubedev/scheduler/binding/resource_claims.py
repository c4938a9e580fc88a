"""Track a pod's ResourceClaims while the scheduler writes their allocations and reservations to the API server.

A claim's *allocation* lists the devices that it got, and a *reservation* lets a particular pod use the claim. An
allocation is *in flight* if its devices have been chosen but not yet written to the API server. An *assumed* pod is one
that the scheduler treats as bound, although the API server hasn't confirmed that yet.

Go source: `pkg/scheduler/framework/plugins/dynamicresources/dynamicresources.go: Reserve, Unreserve, PreBind,
bindClaim`.
"""

from dataclasses import dataclass

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.dra.tracker import Claims, is_reserved_for
from kubedev.scheduler.events import Reservation
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.plugins.dynamic_resources import NAME, DynamicResources, PodClaims

__all__ = ["FINALIZER", "ClaimBinding", "plan_claim_binding", "profile_with_claims"]

FINALIZER = "resource.kubernetes.io/delete-protection"


@dataclass(frozen=True, slots=True)
class ClaimBinding:
    """The claims that must be reserved for an assumed pod.

    If a claim has no devices yet, its entry in `reservations` also holds the allocation to write. `reserved` becomes
    true once the API server has responded to the writes.
    """

    pod: Pod
    reservations: tuple[Reservation, ...]
    reserved: bool = False

    def begun_in(self, claims: Claims) -> Claims:
        """Return `claims` with this pod's allocations marked as in flight. Go: `Reserve`."""
        for reservation in self.reservations:
            if reservation.allocation is not None:
                claims = claims.with_in_flight(replace(reservation.claim, allocation=reservation.allocation))
        return claims

    def ended_in(self, claims: Claims) -> Claims:
        """Return `claims` without this pod's in-flight allocations."""
        for reservation in self.reservations:
            claims = claims.without_in_flight(reservation.claim.uid)
        return claims

    def written_in(self, claims: Claims, written: tuple[ResourceClaim, ...]) -> Claims:
        """Return `claims` updated with the versions that were just written to the API server.

        This way, the scheduler uses the new versions without waiting for their watch events.
        """
        for claim in written:
            claims = claims.assume(claim)
        return self.ended_in(claims)


def plan_claim_binding(framework: Framework, decision: Decision) -> ClaimBinding | None:
    """Return the claims to allocate and reserve for a pod on its chosen node, or None if there are none."""
    if decision.found is None or not framework.stands_at(NAME, "reserve"):
        return None
    state = decision.found.pre_filtered.state.states.get(NAME)
    if not isinstance(state, PodClaims):
        return None
    results = {}
    if state.allocator is not None:
        node = next(info.node for info in decision.found.feasible if info.name == decision.node_name)
        allocations = state.allocator.allocate(node).results or ()
        pairs = zip(state.allocator.claims, allocations, strict=True)
        results = {claim.uid: allocation for claim, allocation in pairs}
    reservations = tuple(
        Reservation(claim, results.get(claim.uid))
        for claim in state.claims
        if not is_reserved_for(decision.pod, claim)
    )
    pod = replace(decision.pod, node_name=decision.node_name)
    return ClaimBinding(pod, reservations) if reservations else None


def profile_with_claims(profile: Framework, claims: Claims) -> Framework:
    """Return the profile with its DynamicResources plugin updated to use `claims`."""
    if not any(isinstance(plugin, DynamicResources) for plugin in profile.plugins):
        return profile
    plugins = tuple(
        replace(plugin, claims=claims) if isinstance(plugin, DynamicResources) else plugin
        for plugin in profile.plugins
    )
    return replace(profile, plugins=plugins)
