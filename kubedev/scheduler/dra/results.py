"""Build a ResourceClaim's `status.allocation` from the devices that the allocator chose.

Go: `k8s.io/dynamic-resource-allocation/structured/allocator.go: Allocate, createNodeSelector`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from kubedev.api.selectors import NodeSelectorRequirement, NodeSelectorTerm
from kubedev.api.types.resource_claims import (
    AllocationResult,
    DeviceClass,
    DeviceConfiguration,
    DeviceResult,
    ResourceClaim,
)
from kubedev.api.types.resource_slices import ResourceSlice
from kubedev.scheduler.dra.steps import AllocationError

__all__ = ["build_allocation_result"]


def build_allocation_result(
    claim: ResourceClaim,
    classes: Iterable[tuple[str, DeviceClass]],
    taken: Sequence[tuple[DeviceResult, ResourceSlice]],
) -> AllocationResult:
    """Build a claim's allocation.

    `classes` pairs each request's name with its DeviceClass. `taken` pairs each chosen device with the ResourceSlice
    that lists it.

    The result also has the configuration for the devices. The entries from the DeviceClasses come first, and they
    appear only once even if several requests use the same class. The claim's own entries follow.

    A request can list alternatives, which are called subrequests and have names like `gpu/large`. If an entry applies
    only to alternatives that weren't chosen, the entry is left out.
    """
    config: dict[str, tuple[DeviceConfiguration, ...]] = {}
    chosen: set[str] = set()
    for request, device_class in classes:
        chosen |= {request, request.partition("/")[0]}
        existing = config.get(
            device_class.name, tuple(replace(entry, requests=()) for entry in device_class.config)
        )
        config[device_class.name] = tuple(
            replace(entry, requests=(*entry.requests, request), source="FromClass") for entry in existing
        )
    class_config = [entry for entries in config.values() for entry in entries]
    claim_config = [
        replace(entry, source="FromClaim")
        for entry in claim.spec.config
        if not entry.requests or chosen.intersection(entry.requests)
    ]
    devices = tuple(device for device, _ in taken)
    return AllocationResult(
        devices,
        (*class_config, *claim_config),
        node_selector_of(claim, [resource_slice for _, resource_slice in taken]),
    )


def node_selector_of(
    claim: ResourceClaim, slices: Sequence[ResourceSlice]
) -> tuple[NodeSelectorTerm, ...] | None:
    """Return a selector for the nodes that can use the devices of every slice in `slices`, or None if all nodes can.

    Go: `createNodeSelector`.
    """
    expressions: list[NodeSelectorRequirement] = []
    fields: list[NodeSelectorRequirement] = []
    for resource_slice in slices:
        if resource_slice.node_name:
            by_name = NodeSelectorRequirement("metadata.name", "In", (resource_slice.node_name,))
            return (NodeSelectorTerm(match_fields=(by_name,)),)
        terms = resource_slice.node_selector or ()
        if len(terms) > 1:
            problem = f"unsupported ResourceSlice.NodeSelector with {len(terms)} terms"
            raise AllocationError(f"create NodeSelector for claim {claim.name}: {problem}")
        for term in terms:
            add_missing_requirements(fields, term.match_fields)
            add_missing_requirements(expressions, term.match_expressions)
    if not expressions and not fields:
        return None
    return (NodeSelectorTerm(tuple(expressions), tuple(fields)),)


def add_missing_requirements(
    requirements: list[NodeSelectorRequirement], additions: Sequence[NodeSelectorRequirement]
) -> None:
    """Append the requirements that aren't in the list yet, ignoring the order of their values."""
    for requirement in additions:
        identity = (requirement.key, requirement.operator, set(requirement.values))
        if not any((other.key, other.operator, set(other.values)) == identity for other in requirements):
            requirements.append(requirement)
