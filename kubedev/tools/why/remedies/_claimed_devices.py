"""Propose ways to get devices that come from ResourceClaims: removing the pods that hold them, or claiming fewer."""

from collections.abc import Iterator
from functools import partial

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.cache.snapshot import priority_of
from kubedev.scheduler.dra.shortfall import Shortfall
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.rejection_groups import Group
from kubedev.tools.why.remedies.change import ChangeResult, ProposedChange, fits_without
from kubedev.tools.why.remedies.safety import must_keep_running

MAX_NODES = 4
MAX_HOLDERS = 64


def find_device_holders(view: SchedulerView, pod: Pod, groups: tuple[Group, ...]) -> list[Pod]:
    """Return pods with ResourceClaims whose removal would make the pod fit, sparing as many as possible.

    Preemption can't find these pods, because the scheduler never preempts a pod to free its claimed devices.
    """
    groups = tuple(group for group in groups if group.device_requests or group.holders)
    if not pod.resource_claims or not groups:
        return []
    running = [one.pod for info in view.nodes for one in info.pods if one.pod.resource_claims]
    named = {key for group in groups for failed in group.device_requests for key in failed.holding_pods}
    nodes = [group.closest for group in groups] + [
        name for group in groups for name in group.nodes[:MAX_NODES]
    ]
    for node in list(dict.fromkeys(nodes))[:MAX_NODES]:
        candidates = (one for one in running if one.node_name == node or key_of(one) in named)
        victims = [one for one in candidates if not must_keep_running(one)][:MAX_HOLDERS]
        if victims and fits_without(view, pod, victims):
            for spared in sorted(victims, key=lambda one: -priority_of(one)):
                others = [one for one in victims if one is not spared]
                if others and fits_without(view, pod, others):
                    victims = others
            return victims
    return []


def propose_smaller_claims(groups: tuple[Group, ...]) -> Iterator[ProposedChange]:
    """Propose lowering a request's count to the number of devices that it can get on a group's closest node."""
    for counts in (failed.counts for group in groups for failed in group.device_requests):
        if 0 < counts.usable < counts.needed and not counts.wants_all and "/" not in counts.request:
            yield ProposedChange(
                cost=30,
                kind="smaller request",
                description=f"Lower request {counts.request} of the ResourceClaim {counts.claim} to {counts.usable}, "
                "if that is enough for every pod that uses the claim or its template",
                instructions=f"Recreate the claim or its template with `count: {counts.usable}`, and then the pod.",
                apply=partial(_lower_count, counts=counts),
                recreates_pod=True,
            )


def _lower_count(view: SchedulerView, pod: Pod, counts: Shortfall) -> ChangeResult:
    claims = view.state.listers.claims
    claim = claims.claim(counts.claim)
    requests = tuple(
        replace(one, count=counts.usable) if one.name == counts.request else one
        for one in claim.spec.requests
    )
    smaller = replace(claim, spec=replace(claim.spec, requests=requests))
    return view.with_claims(claims.seen(claim, smaller)), pod, ()
