"""Explain why a pod's ResourceClaims can't be allocated on a node.

This finds the request that fails, and counts the devices that are ruled out for each reason.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from kubedev.api.objects import Node
from kubedev.api.types.resource_slices import DeviceID
from kubedev.scheduler.dra.allocator import Allocator, Search
from kubedev.scheduler.dra.pools import Pool, PoolDevice
from kubedev.scheduler.dra.selection import RequestData
from kubedev.scheduler.dra.steps import AllocationError

__all__ = ["Obstacle", "Shortfall", "find_shortfalls"]

CLASS_SELECTOR, REQUEST_SELECTOR, CONSTRAINT = "class_selector", "request_selector", "constraint"
IN_USE, TAKEN_BY_POD, UNKNOWN_KIND = "in_use", "taken_by_pod", "unknown_kind"
_ORDER = (UNKNOWN_KIND, CLASS_SELECTOR, REQUEST_SELECTOR, IN_USE, TAKEN_BY_POD, CONSTRAINT)


@dataclass(frozen=True, slots=True)
class Obstacle:
    """The reason why a device is ruled out. `kind` is one of the constants above.

    For a selector or a constraint, `number` is its index, and `text` is its CEL expression or attribute name.
    """

    kind: str
    number: int = 0
    text: str = ""


@dataclass(frozen=True, slots=True)
class Shortfall:
    """The reason why a request or subrequest couldn't get enough devices on one node.

    - `wants_all` says whether the request asks for all matching devices.
    - `needed` is the number of devices that the request needs, and `usable` is the number that aren't ruled out.
    - `ruled_out` pairs each obstacle with the number of devices that it rules out. A device with several obstacles is
      counted only for the first one.
    - `in_use` lists the devices that are ruled out because they are allocated to other claims.
    """

    claim: str
    request: str
    device_class: str
    wants_all: bool
    needed: int
    usable: int
    ruled_out: tuple[tuple[Obstacle, int], ...]
    in_use: tuple[DeviceID, ...]

    @property
    def devices(self) -> int:
        """The total number of devices that are accessible from the node, whether or not they are usable."""
        return self.usable + sum(count for _, count in self.ruled_out)


def find_shortfalls(allocator: Allocator, node: Node) -> tuple[Shortfall, ...]:
    """Explain the first request that the search can't satisfy, with one Shortfall for each of its subrequests.

    The result is empty if the claims fit. Raises AllocationError, as `Allocator.allocate` does.
    """
    search = _TracedSearch.for_node(allocator, node)
    return () if search.run() else tuple(search.shortfalls.values())


class _TracedSearch(Search):
    """A search that records why it failed.

    The search allocates the requests in order and backtracks when one fails. We only record the failure of the
    furthest request that the search reached.
    """

    def __init__(self, allocator: Allocator, pools: Sequence[Pool]) -> None:
        super().__init__(allocator, pools)
        self.furthest_request = -1
        self.shortfalls: dict[str, Shortfall] = {}

    def on_dead_end(self, index: int) -> None:
        if index < self.furthest_request:
            return
        if index > self.furthest_request:
            self.furthest_request, self.shortfalls = index, {}
        shortfall = self._count(self.requests[index][0], self.chosen[index])
        previous = self.shortfalls.get(shortfall.request)
        # Keep the attempt with the most usable devices, but ignore a later attempt that seems to have enough. That
        # happens when backtracking has released all the devices that a matchAttribute constraint covers. The constraint
        # then has no value to compare with, so the devices that it ruled out look usable again.
        if previous is None or previous.usable < shortfall.usable < shortfall.needed:
            self.shortfalls[shortfall.request] = shortfall

    def _count(self, claim_index: int, request_data: RequestData) -> Shortfall:
        obstacles = [
            (candidate.id, self._obstacle(claim_index, request_data, candidate))
            for _, candidate in self.devices
        ]
        counts = Counter(obstacle for _, obstacle in obstacles if obstacle is not None)
        return Shortfall(
            request_data.claim.key,
            request_data.name,
            request_data.device_class.name,
            request_data.all_matches is not None,
            max(request_data.count, 1),
            len(obstacles) - counts.total(),
            tuple(sorted(counts.items(), key=lambda item: (_ORDER.index(item[0].kind), item[0].number))),
            tuple(id for id, obstacle in obstacles if obstacle is not None and obstacle.kind == IN_USE),
        )

    def _obstacle(
        self, claim_index: int, request_data: RequestData, candidate: PoolDevice
    ) -> Obstacle | None:
        taken = self.taken[claim_index].get(candidate.id)
        if taken is not None and taken[0].request == request_data.name:
            return None
        if candidate.device.basic is None:
            return Obstacle(UNKNOWN_KIND)
        try:
            if not self.is_selected(request_data, candidate):
                mismatch = request_data.mismatches[candidate.id]
                kind = CLASS_SELECTOR if mismatch.device_class else REQUEST_SELECTOR
                return Obstacle(kind, mismatch.number, mismatch.expression)
        except AllocationError:
            pass  # The real search never ran this selector, for example because the device is in use.
        if not self.is_free(claim_index, request_data, candidate.id):
            used_by_other_claim = candidate.id in self.in_use and not request_data.request.admin_access
            return Obstacle(IN_USE if used_by_other_claim else TAKEN_BY_POD)
        violated = self.find_constraint_mismatch(claim_index, request_data, candidate)
        return Obstacle(CONSTRAINT, violated.number, violated.attribute) if violated else None
