"""The NodeResourcesBalancedAllocation plugin, which prefers nodes whose resources would be evenly used.

Go source: `pkg/scheduler/framework/plugins/noderesources/balanced_allocation.go`.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kubedev.api.objects import Pod
from kubedev.api.versions import BALANCE_SKIPS_BEST_EFFORT
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.resource_scores import (
    CPU_AND_MEMORY,
    ResourceSpec,
    check_resources,
    requested_and_allocatable,
    requests_of,
)
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE, Score
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["Fraction", "NodeResourcesBalancedAllocation"]


class Fraction(NamedTuple):
    """The utilization of one resource, from 0 to 1, if the pod were on the node."""

    name: str
    requested: int
    allocatable: int
    fraction: float


@dataclass(frozen=True, slots=True)
class NodeResourcesBalancedAllocation:
    """Prefer nodes whose resources would be evenly used, because free memory is hard to use once the CPUs run out."""

    resources: tuple[ResourceSpec, ...] = CPU_AND_MEMORY
    name: str = "NodeResourcesBalancedAllocation"
    gates: frozenset[str] = frozenset()

    def __post_init__(self) -> None:
        check_resources(self.resources)

    def pre_score(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[tuple[int, ...], Status]:
        """Compute the pod's request for each scored resource.

        Newer Kubernetes versions skip this plugin if the pod requests none of these resources.
        """
        requests = requests_of(pod, self.resources, None)
        skip = BALANCE_SKIPS_BEST_EFFORT in self.gates and not any(requests)
        return requests, Status(Code.SKIP) if skip else SUCCESS

    def score(self, state: tuple[int, ...], pod: Pod, node_info: NodeInfo) -> Score:
        """Score a node by how evenly its resources would be used if the pod ran there.

        The score is `100 * (1 - d)`, where `d` is the standard deviation of the utilizations. For example, 75% of the
        CPU and 25% of the memory give `d = 0.25` and a score of 75. `Score.why` has a Fraction for each resource.
        """
        why = []
        for (name, _), request in zip(self.resources, state, strict=True):
            requested, allocatable = requested_and_allocatable(node_info, name, request, node_info.requested)
            if allocatable != 0:
                fraction = float(requested) / float(allocatable)
                why.append(Fraction(name, requested, allocatable, min(fraction, 1.0)))
        deviation = standard_deviation([fraction.fraction for fraction in why])
        return Score(int((1 - deviation) * MAX_NODE_SCORE), tuple(why))


def standard_deviation(fractions: Sequence[float]) -> float:
    """Return the standard deviation, or 0 for fewer than two values.

    The operations are in the same order as in Go, so that the floating-point rounding is the same.
    """
    if len(fractions) == 2:
        return abs((fractions[0] - fractions[1]) / 2)
    if len(fractions) < 2:
        return 0.0
    mean = sum(fractions) / len(fractions)
    squares = 0.0
    for fraction in fractions:
        squares += (fraction - mean) * (fraction - mean)
    return math.sqrt(squares / len(fractions))
