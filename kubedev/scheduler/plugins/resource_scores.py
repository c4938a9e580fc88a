"""Utilization arithmetic shared by the NodeResourcesFit and NodeResourcesBalancedAllocation plugins.

A *shape* is a list of points that defines a node's score as a function of its utilization. The
RequestedToCapacityRatio strategy uses a shape.

Go source: `pkg/scheduler/framework/plugins/noderesources`.
"""

from collections.abc import Sequence
from enum import Enum
from itertools import pairwise
from typing import NamedTuple

from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY, is_scalar_resource_name
from kubedev.api.objects import Pod, ResourceList
from kubedev.api.requests import Resource, pod_arithmetic
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE, quotient

__all__ = [
    "CPU_AND_MEMORY",
    "ResourceScore",
    "ResourceSpec",
    "Strategy",
    "UtilizationPoint",
    "broken_linear",
    "check_resources",
    "check_shape",
    "requested_and_allocatable",
    "requests_of",
]


MAX_SHAPE_SCORE = 10


class ResourceSpec(NamedTuple):
    """A resource to score, with its weight."""

    name: str
    weight: int = 1


CPU_AND_MEMORY = (ResourceSpec(CPU), ResourceSpec(MEMORY))
"""The resources that are scored by default. Devices don't affect the default scores."""


class UtilizationPoint(NamedTuple):
    """A point of the RequestedToCapacityRatio shape. It maps a utilization (0 to 100%) to a score (0 to 10)."""

    utilization: int
    score: int


class Strategy(Enum):
    """The method for converting a node's utilization into a score. Go: `ScoringStrategyType`."""

    LEAST_ALLOCATED = "LeastAllocated"
    MOST_ALLOCATED = "MostAllocated"
    REQUESTED_TO_CAPACITY_RATIO = "RequestedToCapacityRatio"


class ResourceScore(NamedTuple):
    """The score for one resource on a node. `requested` includes the incoming pod.

    Amounts are in millicores for CPU, in bytes for memory and storage, and plain counts for other resources. A
    resource with a weight of 0 doesn't affect the node's score.
    """

    name: str
    requested: int
    allocatable: int
    score: int
    weight: int


def requests_of(
    pod: Pod, resources: Sequence[ResourceSpec], non_missing: ResourceList | None
) -> tuple[int, ...]:
    """Return the pod's request for each resource.

    `non_missing` has the amounts to assume for containers that set no request. Go: `calculatePodResourceRequest`.
    """
    total = pod_arithmetic(pod, non_missing).total
    return tuple(
        (total[name].milli_value() if name == CPU else total[name].value()) if name in total else 0
        for name, _ in resources
    )


def requested_and_allocatable(
    node_info: NodeInfo, name: str, request: int, cpu_and_memory: Resource
) -> tuple[int, int]:
    """Return (requested, allocatable) for one resource on a node. `requested` includes the new pod's `request`.

    The result is (0, 0) for a scalar resource, such as a GPU, that the pod doesn't request or the node doesn't have.

    A node has two totals of its pods' CPU and memory requests. One counts a missing request as 0, and the other counts
    it as a default amount. The caller passes the total that it wants as `cpu_and_memory`.

    Go: `calculateResourceAllocatableRequest`.
    """
    allocatable = node_info.allocatable
    if name == CPU:
        return wrap_int64(cpu_and_memory.milli_cpu + request), allocatable.milli_cpu
    if name == MEMORY:
        return wrap_int64(cpu_and_memory.memory + request), allocatable.memory
    if name == EPHEMERAL_STORAGE:
        return wrap_int64(node_info.requested.ephemeral_storage + request), allocatable.ephemeral_storage
    if name not in allocatable.scalar_resources or (request == 0 and is_scalar_resource_name(name)):
        return 0, 0
    requested = wrap_int64(node_info.requested.scalar_resources.get(name, 0) + request)
    return requested, allocatable.scalar_resources[name]


def broken_linear(shape: Sequence[UtilizationPoint], utilization: int) -> int:
    """Return the score (0 to 100) for a utilization, by interpolating linearly between the shape's points.

    A utilization below the first point gets that point's score, and one above the last point gets the last score.

    Go: `pkg/scheduler/framework/plugins/helper/shape_score.go: BuildBrokenLinearFunction`.
    """
    scale = MAX_NODE_SCORE // MAX_SHAPE_SCORE
    for left, right in zip((None, *shape), shape, strict=False):
        if utilization <= right.utilization:
            if left is None:
                return right.score * scale
            rise, run = (right.score - left.score) * scale, right.utilization - left.utilization
            return left.score * scale + quotient(rise * (utilization - left.utilization), run)
    return shape[-1].score * scale


def check_resources(resources: Sequence[ResourceSpec]) -> None:
    """Raise ValueError if there are no resources or a weight is out of range."""
    if not resources:
        raise ValueError("resources: expected at least one resource to score, such as cpu or memory")
    for name, weight in resources:
        if not 0 < weight <= 100:
            raise ValueError(f"resources: expected a weight of 1 to 100 for {name}, got {weight}")


def check_shape(shape: Sequence[UtilizationPoint]) -> None:
    """Raise ValueError if the shape is empty, or if its points are out of range or out of order."""
    if not shape:
        raise ValueError("shape: expected at least one point (utilization and score), got none")
    for point in shape:
        if not (0 <= point.utilization <= 100 and 0 <= point.score <= MAX_SHAPE_SCORE):
            raise ValueError(f"shape: expected a utilization of 0 to 100 and a score of 0 to 10, got {point}")
    if any(left.utilization >= right.utilization for left, right in pairwise(shape)):
        raise ValueError(f"shape: expected the points in increasing order of utilization, got {shape}")
