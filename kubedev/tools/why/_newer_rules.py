"""Find the verdicts that depend on a rule that Kubernetes changed, and whose new form kubedev doesn't model.

Two of the rules are about *pools*, which are the sets of devices that a DRA driver publishes as ResourceSlices.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.api.types.resource_slices import ResourceSlice
from kubedev.api.versions import (
    DRA_LATER_FEATURES_ON,
    DRA_SKIPS_UNUSABLE_POOLS,
    NEWER_SCORING,
    UNMODELED_SINCE,
)
from kubedev.scheduler.dra.pools import invalid_reason, is_reachable
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.detect_version import cluster_version, has_unmodeled
from kubedev.tools.dump.missing_kinds import Gap, Inventory
from kubedev.tools.dump.scheduler_view import SchedulerView

POOL_ERROR = re.compile(r"pool (\S+) is (?:currently being updated|currently invalid|invalid)")


def describe_changed_rules(view: SchedulerView, verdicts: Sequence[tuple[Pod, str, str]]) -> Iterator[str]:
    """Yield a doubt for each changed rule that matters. A verdict is a pod, its node, and the scheduler's message."""
    verdicts = [verdict for verdict in verdicts if verdict[0].resource_claims]
    if not verdicts or not has_unmodeled(view.rules, DRA_SKIPS_UNUSABLE_POOLS):
        return
    changed = (
        f"Your cluster runs {cluster_version(view.rules)}, and kubedev doesn't model a rule that changed in "
        f"{UNMODELED_SINCE[DRA_SKIPS_UNUSABLE_POOLS]}."
    )
    claims = view.state.listers.claims
    skipped = _skipped_slices(claims.offered())
    usable = {name: one for name, one in claims.slices.items() if name not in skipped}
    newer_view = view.with_claims(replace(claims, slices=usable))
    for pod, node, message in verdicts:
        if match := POOL_ERROR.search(message):
            yield (
                f"{changed} Newer schedulers count a pool's ResourceSlices across all nodes and skip unusable "
                f"pools, so they may not report this error about the pool {match[1]}."
            )
        # With several pods, the other pools might be enough for each pod, but not for all of them.
        elif (pool := _pool_on(view, node, list(skipped.values()))) and (
            len(verdicts) > 1 or not newer_view.decide(pod, preempting=False).node_name
        ):
            yield (
                f"{changed} Newer schedulers skip a pool whose ResourceSlices are incomplete or outdated, "
                f"such as {pool}, so {key_of(pod) if len(verdicts) == 1 else 'pods'} may stay Pending."
            )


def describe_changed_scoring(view: SchedulerView) -> str:
    """Return a note for a pod that fits on several nodes, or "" if kubedev scores them as this cluster does."""
    if not has_unmodeled(view.rules, NEWER_SCORING):
        return ""
    return (
        f"Several nodes fit. Since {UNMODELED_SINCE[NEWER_SCORING]}, the scheduler scores nodes differently than "
        "kubedev does, so it may pick a different node."
    )


def find_gaps_in_device_classes(view: SchedulerView, inventory: Inventory, pod: Pod) -> list[Gap]:
    """Return a gap if a DeviceClass that isn't in the input could provide a resource that no node advertises."""
    if not has_unmodeled(view.rules, DRA_LATER_FEATURES_ON) or not inventory.lacks("DeviceClass"):
        return []
    for name in compute_pod_resource_request(pod).scalar_resources:
        if "/" in name and not any(info.allocatable.get(name) for info in view.nodes):
            return inventory.find_gaps("DeviceClass", describe_dra_question(view, name))
    return []


def describe_dra_question(view: SchedulerView, devices: str) -> str:
    """Return the words that follow "kubedev can't" if a DRA driver may provide these devices."""
    return (
        f"tell whether a DRA driver provides {devices}. That is possible by default since "
        f"{UNMODELED_SINCE[DRA_LATER_FEATURES_ON]}, and your cluster runs {cluster_version(view.rules)}"
    )


def _skipped_slices(slices: Sequence[ResourceSlice]) -> dict[str, ResourceSlice]:
    """Return the slices that are outdated, or whose pool is incomplete or invalid, by name."""
    pools: dict[tuple[str, str], list[ResourceSlice]] = {}
    for one in slices:
        pools.setdefault((one.driver, one.pool.name), []).append(one)
    skipped = {}
    for members in pools.values():
        generation = max(one.pool.generation for one in members)
        newest = [one for one in members if one.pool.generation == generation]
        is_broken = len(newest) != newest[0].pool.resource_slice_count or invalid_reason(newest)
        skipped.update({one.name: one for one in members if is_broken or one.pool.generation < generation})
    return skipped


def _pool_on(view: SchedulerView, node: str, slices: Sequence[ResourceSlice]) -> str:
    """Return the pool of the first slice that the node can reach, or an empty string."""
    info = view.node(node)
    for one in slices:
        with suppress(ValueError):  # an invalid node selector, which the scheduler reports
            if info is not None and is_reachable(one, info.node):
                return f"{one.driver}/{one.pool.name}"
    return ""
