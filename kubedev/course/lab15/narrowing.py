"""Allocate a ResourceClaim in lab 15's cluster, and record which rule, if any, eliminated each device."""

from dataclasses import dataclass

from kubedev.course.lab15.clusters import (
    allocated_devices,
    claim_manifest,
    gpu_of,
    pod_with_claim,
    start_cluster,
    start_trainer,
)
from kubedev.scheduler.dra.allocator import Allocator, Search
from kubedev.scheduler.dra.pools import PoolDevice
from kubedev.scheduler.dra.selection import find_selector_mismatch
from kubedev.scheduler.dra.steps import StepOutcome

__all__ = ["NOT_IN_USE", "SAME_SWITCH", "Narrowing", "Route", "Rule", "trace_allocation"]


@dataclass(frozen=True)
class Rule:
    """A test that a device has to pass, such as `Rule("Selector", "memory ≥ 40Gi")`."""

    kind: str
    text: str


_CLASS, NOT_IN_USE, SAME_SWITCH = (
    Rule("DeviceClass", "gpu"),
    Rule("Other claims", "not in use"),
    Rule("Constraint", "same switch"),
)


@dataclass(frozen=True)
class Route:
    """How far one device got through the rules.

    `stopped_by` is the rule that it failed, or None if it passed them all. `note` is the result in a few words, for the
    diagram. `given_back` is true if the allocator picked the device and then backtracked.
    """

    node: str
    name: str
    in_use: bool
    stopped_by: Rule | None
    note: str
    allocated: bool = False
    given_back: bool = False


@dataclass(frozen=True)
class Narrowing:
    """How a claim for `count` GPUs narrowed down the devices. `routes` has each device's path through the `rules`."""

    count: int
    rules: tuple[Rule, ...]
    routes: tuple[Route, ...]

    def rules_passed(self, route: Route) -> tuple[Rule, ...]:
        """Return the rules that a device passed."""
        return self.rules[: self.rules.index(route.stopped_by)] if route.stopped_by else self.rules


def trace_allocation(
    count: int, memory: int, *, model: str = "", same_switch: bool = False, with_trainer: bool = False
) -> Narrowing:
    """Schedule a pod whose claim asks for `count` GPUs with at least `memory` GiB, and trace each device.

    `same_switch` requires the GPUs to share a PCIe switch. If `with_trainer` is true, the pod `trainer` already
    holds one GPU.
    """
    selectors = {}  # Selector -> format string for the GPU property that it tests, in the claim's order.
    if memory:
        selectors[Rule("Selector", f"memory ≥ {memory}Gi")] = "{0.memory}Gi"
    if model:
        selectors[Rule("Selector", f"model is {model}")] = "{0.model}"
    with start_cluster() as cluster:
        if with_trainer:
            start_trainer(cluster)
        attribute = "switch" if same_switch else ""
        cluster.apply(claim_manifest("gpus", count=count, memory=memory, model=model, match=attribute))
        store = cluster.state.store
        cluster.apply(pod_with_claim("llm", "gpus"))
        taken, gates = allocated_devices(cluster, "llm"), cluster.state.gates

    # The scheduler doesn't record why it skipped a device, so run its search again. `store` has the cluster's objects
    # from before the pod was created.
    claims = store.resource_claims.values()
    allocator = Allocator(
        tuple(resource_claim for resource_claim in claims if resource_claim.allocation is None),
        {
            result.id
            for resource_claim in claims
            if resource_claim.allocation
            for result in resource_claim.allocation.devices
        },
        store.device_classes,
        tuple(store.resource_slices.values()),
        gates,
    )
    routes = []
    for node in store.nodes.values():
        search = Search.for_node(allocator, node)
        fits = search.run()
        routes += [_route(search, fits, device, selectors, taken) for _, device in search.devices]
    rules = [_CLASS, *selectors]
    if with_trainer:
        rules.append(NOT_IN_USE)
    if same_switch:
        rules.append(SAME_SWITCH)
    return Narrowing(count, tuple(rules), tuple(routes))


def _route(
    search: Search, fits: bool, device: PoolDevice, selectors: dict[Rule, str], taken: list[tuple[str, str]]
) -> Route:
    """Find the first rule that a device fails. The allocator must already have searched the device's node.

    `fits` is whether that node can satisfy the claim, and `taken` lists the devices that the claim finally got.
    """
    node, name, device_request = device.id.pool, device.id.device, search.chosen[0]
    gpu, in_use = gpu_of(node, name), device.id in search.in_use
    mismatch = find_selector_mismatch(device_request, device)
    if gpu is None or (mismatch and mismatch.device_class):
        return Route(node, name, in_use, _CLASS, "other driver")
    if mismatch:
        rule, value = list(selectors.items())[mismatch.number]
        return Route(node, name, in_use, rule, value.format(gpu))
    if in_use:
        return Route(node, name, in_use, NOT_IN_USE, "in use")
    if (node, name) in taken:
        return Route(node, name, in_use, None, "allocated", allocated=True)
    candidates = [
        gpu_of(node, other.id.device)
        for _, other in search.devices
        if other.id not in search.in_use and not find_selector_mismatch(device_request, other)
    ]
    if len(candidates) < device_request.count:
        return Route(node, name, in_use, None, "too few here")
    if not fits:
        return Route(node, name, in_use, SAME_SWITCH, f"too few on switch {gpu.switch}")
    if any(step.device == device.id and step.look is StepOutcome.GIVEN_BACK for step in search.steps):
        return Route(node, name, in_use, SAME_SWITCH, "tried, then given back", given_back=True)
    on_switch = sum(other.switch == gpu.switch for other in candidates if other)
    if on_switch < device_request.count and search.find_constraint_mismatch(0, device_request, device):
        return Route(node, name, in_use, SAME_SWITCH, f"too few on switch {gpu.switch}")
    return Route(node, name, in_use, None, "not needed" if node == taken[0][0] else "another node won")
