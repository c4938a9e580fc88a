"""The NodeResourcesFit plugin, which filters and scores nodes by their free resources.

Go source: `pkg/scheduler/framework/plugins/noderesources/fit.go`.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.requests import SCORING_DEFAULTS, Resource, compute_pod_resource_request
from kubedev.api.versions import OVERSIZED_IS_UNRESOLVABLE
from kubedev.core.fits import fits
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.resource_scores import (
    CPU_AND_MEMORY,
    ResourceScore,
    ResourceSpec,
    Strategy,
    UtilizationPoint,
    broken_linear,
    check_resources,
    check_shape,
    requested_and_allocatable,
    requests_of,
)
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE, Score, quotient, round_half_away
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["NodeResourcesFit"]


@dataclass(frozen=True, slots=True)
class NodeResourcesFit:
    """Filter out nodes that don't have enough of a requested resource, and score the rest by how full they would be.

    `resources` lists the resources to score. `shape` maps utilization to score, and is used only by the
    RequestedToCapacityRatio strategy. The filter skips the resources in `ignored_resources`, and those whose domain
    (such as `example.com`) is in `ignored_groups`.
    """

    strategy: Strategy = Strategy.LEAST_ALLOCATED
    resources: tuple[ResourceSpec, ...] = CPU_AND_MEMORY
    shape: tuple[UtilizationPoint, ...] = ()
    ignored_resources: frozenset[str] = frozenset()
    ignored_groups: frozenset[str] = frozenset()
    name: str = "NodeResourcesFit"
    gates: frozenset[str] = frozenset()

    def __post_init__(self) -> None:
        check_resources(self.resources)
        if self.strategy is Strategy.REQUESTED_TO_CAPACITY_RATIO:
            check_shape(self.shape)

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[Resource, Status, None]:
        """Compute the pod's request once, as the state for `filter`."""
        return compute_pod_resource_request(pod), SUCCESS, None

    def filter(self, state: Resource, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if any resource is insufficient, with one reason for each such resource.

        The result's `why` field has the details of each shortage, including the amounts.
        """
        insufficient = fits(state, node_info, self.ignored_resources, self.ignored_groups)
        if not insufficient:
            return SUCCESS
        never_fits = OVERSIZED_IS_UNRESOLVABLE in self.gates and any(
            shortage.exceeds_node for shortage in insufficient
        )
        code = Code.UNSCHEDULABLE_AND_UNRESOLVABLE if never_fits else Code.UNSCHEDULABLE
        return Status(code, tuple(shortage.reason for shortage in insufficient), self.name, insufficient)

    def pre_score(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[tuple[int, ...], Status]:
        """Compute the pod's request for each scored resource.

        For each container, a missing CPU request counts as 100m, and a missing memory request counts as 200Mi.
        """
        if pod.resources is not None:
            # In v1.34.3, this plugin uses the new pod's pod-level requests for filtering, but not for scoring.
            pod = replace(pod, resources=None)
        return requests_of(pod, self.resources, SCORING_DEFAULTS), SUCCESS

    def score(self, state: tuple[int, ...], pod: Pod, node_info: NodeInfo) -> Score:
        """Return the weighted mean of the resources' scores, and list the individual scores in `Score.why`."""
        why = []
        total = weights = 0
        uses_shape = self.strategy is Strategy.REQUESTED_TO_CAPACITY_RATIO
        for (name, weight), request in zip(self.resources, state, strict=True):
            requested, allocatable = requested_and_allocatable(
                node_info, name, request, node_info.non_zero_requested
            )
            if allocatable == 0:
                continue
            score = self._score(requested, allocatable)
            if uses_shape and score == 0:
                weight = 0
            why.append(ResourceScore(name, requested, allocatable, score, weight))
            total += score * weight
            weights += weight
        if weights == 0:
            return Score(0, tuple(why))
        return Score(round_half_away(total / weights) if uses_shape else quotient(total, weights), tuple(why))

    def _score(self, requested: int, capacity: int) -> int:
        """Score one resource from 0 to 100."""
        if self.strategy is Strategy.LEAST_ALLOCATED:
            free = 0 if requested > capacity else capacity - requested
            return quotient(wrap_int64(free * MAX_NODE_SCORE), capacity)
        if self.strategy is Strategy.MOST_ALLOCATED:
            return quotient(wrap_int64(min(requested, capacity) * MAX_NODE_SCORE), capacity)
        utilization = 100 if requested > capacity else quotient(wrap_int64(requested * 100), capacity)
        return broken_linear(self.shape, utilization)
