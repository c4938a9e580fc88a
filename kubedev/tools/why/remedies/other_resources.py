"""Suggest requesting a different resource, either to fix a typo or to use a sibling resource.

Siblings are different ways to get the same kind of GPU. For example, `nvidia.com/gpu` is a whole GPU,
`nvidia.com/gpu.shared` is a time-sliced share, and `nvidia.com/mig-1g.5gb` is a Multi-Instance GPU (MIG) partition.
AMD's partitions have names such as `amd.com/cpx_nps4`.
"""

import re
from collections.abc import Iterator, Mapping
from difflib import SequenceMatcher
from functools import partial

from kubedev.api.objects import Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.rejection_groups import Group
from kubedev.tools.why.remedies.change import ProposedChange, edit_pod
from kubedev.tools.why.remedies.reduce_requests import rename_resource, without_resource

__all__ = ["describe_sibling", "free_siblings", "propose_other_resources"]

SHARED_SUFFIX, MIG_PREFIX = ".shared", "mig-"
AMD_PARTITION = re.compile(r"amd\.com/[sdtqc]px(_nps\d)?")
GKE_SHARING_LABEL = "cloud.google.com/gke-gpu-sharing-strategy"
REPLACE_INSTRUCTIONS = "Recreate the pod with {} in both its requests and its limits."


def propose_other_resources(
    view: SchedulerView, pod: Pod, groups: tuple[Group, ...]
) -> Iterator[ProposedChange]:
    """Propose ways for the pod to do without the extended resources that are in short supply.

    `groups` holds the nodes that were filtered out, grouped by the reason. For each extended resource that those nodes
    were short of, a proposal either removes the pod's request or replaces it with a request for another resource. The
    replacement is never a resource that the pod already requests.
    """
    requests = compute_pod_resource_request(pod).scalar_resources
    insufficient = {cause.resource for group in groups for cause in group.causes} & set(requests)
    advertised = (
        {name for info in view.nodes for name in info.allocatable.scalar_resources} if insufficient else set()
    )
    for name in sorted(insufficient):
        for other in sorted(advertised - set(requests)):
            if name not in advertised and is_misspelling(name, other):
                description = f"Request {other} instead of {name}, which no node advertises"
                apply = edit_pod(partial(rename_resource, name=name, new_name=other))
                yield ProposedChange(
                    cost=15,
                    kind="resource name",
                    description=description,
                    instructions=REPLACE_INSTRUCTIONS.format(other),
                    apply=apply,
                    recreates_pod=True,
                )
        if name not in advertised:
            description = (
                f"Remove the request for {name}, which no node advertises, if the workload can run without it"
            )
            instructions = (
                "Otherwise, check the plugin or scheduler that provides it, or add a node that has it."
            )
            yield ProposedChange(
                cost=75,
                kind="request removed",
                description=description,
                instructions=instructions,
                apply=edit_pod(partial(without_resource, name=name)),
                recreates_pod=True,
            )
        # Several shares or partitions may all come from one GPU, so they can't replace several devices.
        if requests[name] != 1:
            continue
        for other in free_siblings(view, name):
            if other not in requests:
                unit = describe_sibling(other, view)
                description = f"Request {other} instead of {name}, if {unit} suits the workload"
                apply = edit_pod(partial(rename_resource, name=name, new_name=other))
                yield ProposedChange(
                    cost=29,
                    kind="sibling resource",
                    description=description,
                    instructions=REPLACE_INSTRUCTIONS.format(other),
                    apply=apply,
                    recreates_pod=True,
                )


def is_misspelling(name: str, other: str) -> bool:
    """Return whether two names differ only by a typo or by the domain's ending, such as `.io` instead of `.com`.

    Names with different numbers don't count, because they usually mean different hardware.
    """
    if re.findall(r"\d+", name) != re.findall(r"\d+", other):
        return False
    matching = sum(block.size for block in SequenceMatcher(None, name, other).get_matching_blocks())
    without_suffix = {re.sub(r"\.\w+/", "/", one.lower()) for one in (name, other)}
    return len(name) + len(other) - 2 * matching <= 2 or len(without_suffix) == 1


def whole_device_resource(name: str) -> str:
    """Return the whole-device resource that a partition or a time-sliced resource comes from."""
    if AMD_PARTITION.fullmatch(name):
        return "amd.com/gpu"
    domain, slash, kind = name.removesuffix(SHARED_SUFFIX).partition("/")
    return f"{domain}{slash}{'gpu' if kind.startswith(MIG_PREFIX) else kind}"


def free_siblings(view: SchedulerView, name: str) -> dict[str, dict[str, int]]:
    """Return the free amount of each sibling of a resource, as {sibling: {node: amount}}."""
    advertised = {other for info in view.nodes for other in info.allocatable.scalar_resources}
    free_by_sibling: dict[str, dict[str, int]] = {}
    for other in sorted(
        one for one in advertised - {name} if whole_device_resource(one) == whole_device_resource(name)
    ):
        if free := free_by_node(view, other):
            free_by_sibling[other] = free
    return free_by_sibling


def free_by_node(view: SchedulerView, name: str) -> dict[str, int]:
    """Return the free amount of a resource on each node that has some."""
    amounts = ((info.name, info.allocatable.get(name) - info.requested.get(name)) for info in view.nodes)
    return {node: free for node, free in amounts if free > 0}


def describe_sibling(name: str, view: SchedulerView | None = None) -> str:
    """Say what one unit of the resource is, such as "a whole device" or "a MIG partition of a GPU".

    A shared GPU can keep its resource name, so with `view`, the labels of the nodes that have some free count too.
    """
    if AMD_PARTITION.fullmatch(name):
        return "a partition of an AMD GPU"
    unit = "MIG partition of a GPU" if f"/{MIG_PREFIX}" in name else "device"
    nodes = []
    if view:
        free = free_by_node(view, name)
        nodes = [info.node for info in view.nodes if info.name in free]
    units = {_unit_on(node.labels, name, unit) for node in nodes} or {_unit_on({}, name, unit)}
    return " or ".join(sorted(units))


def _unit_on(labels: Mapping[str, str], name: str, unit: str) -> str:
    """Describe one unit of a resource from the labels that NVIDIA's GPU Feature Discovery or GKE gives a node."""
    prefix = name.removesuffix(SHARED_SUFFIX)
    strategy = labels.get(f"{prefix}.sharing-strategy") or labels.get(GKE_SHARING_LABEL, "none")
    if strategy.lower() == "mps":
        return f"an MPS share of a {unit}"
    product, replicas = labels.get(f"{prefix}.product", ""), labels.get(f"{prefix}.replicas", "1")
    if name != prefix or strategy != "none" or product.endswith("-SHARED") or replicas not in ("0", "1"):
        return f"a time-sliced share of a {unit}"
    if "-MIG-" in product:
        return "a MIG partition of a GPU"
    return "a whole device" if unit == "device" else f"a {unit}"
