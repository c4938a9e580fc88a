"""Allocate a node's devices to ResourceClaims, for dynamic resource allocation (DRA).

A claim has one or more requests. A request asks either for a number of matching devices, or for all of them
(`All` mode). A request with `firstAvailable` has subrequests instead, which are tried in order. The devices come from
pools. A pool is a named set of devices that a driver publishes in one or more ResourceSlices.

The allocator is a backtracking search. Each request takes matching devices one at a time, in the order in which the
pools list them. If a later request can't be satisfied, earlier requests release their devices and try the next
ones. Solutions aren't ranked, so the first complete one wins. Either all claims are allocated or none is.

Go source: `k8s.io/dynamic-resource-allocation/structured/allocator.go`. The AllocationError messages keep its wording.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import Self

from kubedev._errors import KubedevError
from kubedev.api.objects import Node
from kubedev.api.types.resource_claims import (
    ALL,
    EXACT_COUNT,
    AllocationResult,
    DeviceClass,
    DeviceRequest,
    DeviceResult,
    ResourceClaim,
)
from kubedev.api.types.resource_slices import DeviceID, ResourceSlice
from kubedev.api.versions import (
    DRA_ALL_BACKTRACKS,
    DRA_ALL_NEEDS_A_DEVICE,
    DRA_INVALID_POOL_FAILS_EARLY,
    DRA_PRIORITIZED_LIST,
)
from kubedev.scheduler.dra.constraints import MatchAttribute, lookup_attribute
from kubedev.scheduler.dra.pools import Pool, PoolDevice, gather_pools
from kubedev.scheduler.dra.results import build_allocation_result
from kubedev.scheduler.dra.selection import RequestData, find_selector_mismatch, new_request_data
from kubedev.scheduler.dra.steps import (
    Allocation,
    AllocationError,
    ConstraintMismatch,
    SearchLimitError,
    SelectorMismatch,
    Step,
    StepOutcome,
)

__all__ = ["Allocator", "Search"]

MAX_DEVICES = 32
"""The maximum number of devices in one claim. Go: `AllocationResultsMaxSize`."""
MAX_STEPS = 300
"""The maximum number of search steps to record for one node."""
MAX_ATTEMPTS = 500_000
"""How many times one node's search may examine a device. Kubernetes doesn't limit this number."""


@dataclass(frozen=True, slots=True)
class Allocator:
    """The claims to allocate and the devices to choose from. `in_use` has the devices allocated to other claims.

    `gates` names the enabled feature gates, and the behaviors that depend on the Kubernetes version (see
    `api.versions`). Go: `NewAllocator`.
    """

    claims: tuple[ResourceClaim, ...]
    in_use: Set[DeviceID] = frozenset()
    classes: Mapping[str, DeviceClass] = field(default_factory=dict)
    slices: Sequence[ResourceSlice] = ()
    gates: frozenset[str] = frozenset()

    def allocate(self, node: Node) -> Allocation:
        """Try to allocate all claims on one node.

        Raises AllocationError for a problem that should stop scheduling, rather than just rule out this node.
        Go: `Allocate`.
        """
        search = Search.for_node(self, node)
        solved = search.run()
        results = tuple(search.results()) if solved else None
        return Allocation(node.name, results, tuple(search.steps), search.num_unrecorded_steps)


class StopSearchError(KubedevError):
    """Raised to end the search when backtracking can't lead to a solution."""


class Search:
    """The mutable state of one search.

    A request's *alternatives* are its subrequests, or just the request itself if it has none. The methods identify a
    claim by its index in `claims`, and a request by its index in `requests`.

    - `requests` has the requests of all claims, each as a claim index and a list of alternatives.
    - `chosen` has the alternative that is being tried for each request.
    - `constraints` and `taken` have one entry for each claim. `taken` has the devices that the claim holds so far.
    - `num_unrecorded_steps` counts the steps that weren't recorded because `steps` was full.
    """

    def __init__(self, allocator: Allocator, pools: Sequence[Pool]) -> None:
        self.pools = pools
        self.claims, self.in_use = allocator.claims, allocator.in_use
        self.classes, self.gates = allocator.classes, allocator.gates
        self.devices = [(pool, device) for pool in self.pools for device in pool.devices]
        self.requests: list[tuple[int, list[RequestData]]] = []  # (claim index, alternatives)
        self.chosen: dict[int, RequestData] = {}
        self.constraints: list[list[MatchAttribute]] = []
        self.taken: list[dict[DeviceID, tuple[DeviceResult, ResourceSlice]]] = []  # for each claim
        self.steps: list[Step] = []
        self.num_unrecorded_steps = self.attempts = 0

    @classmethod
    def for_node(cls, allocator: Allocator, node: Node) -> Self:
        """Return a search that is ready to run on a node's devices. Raises AllocationError."""
        try:
            search = cls(allocator, gather_pools(allocator.slices, node))
        except ValueError as error:
            raise AllocationError(f"gather pool information: {error}") from None
        for claim in allocator.claims:
            search.prepare(claim)
        return search

    # Before the search

    def prepare(self, claim: ResourceClaim) -> None:
        """Validate a claim, and add its requests and constraints to the search."""
        claim_index = len(self.constraints)
        total = 0
        for request in claim.spec.requests:
            if request.first_available and DRA_PRIORITIZED_LIST not in self.gates:
                raise AllocationError(
                    f"claim {claim.key}, request {request.name}: has subrequests, "
                    f"but the {DRA_PRIORITIZED_LIST} feature is disabled"
                )
            alternatives = [
                self.prepare_request(claim, name, alternative) for name, alternative in request.alternatives
            ]
            self.requests.append((claim_index, alternatives))
            total += min(alternative.count for alternative in alternatives)
        if total > MAX_DEVICES:
            raise AllocationError(
                f"claim {claim.key}: number of requested devices {total} exceeds the claim limit of {MAX_DEVICES}"
            )
        for i, constraint in enumerate(claim.spec.constraints):
            if constraint.match_attribute is None and not constraint.unmodeled:
                raise AllocationError(
                    f"claim {claim.key}, constraint #{i}: empty constraint (unsupported constraint type?)"
                )
        self.constraints.append(list(map(MatchAttribute, claim.spec.constraints)))
        self.taken.append({})

    def prepare_request(self, claim: ResourceClaim, name: str, request: DeviceRequest) -> RequestData:
        """Work out how many devices a request needs. In `All` mode, also list those devices."""
        request_data = new_request_data(claim, request, self.classes, self.gates)
        request_data.name = name
        if request.allocation_mode == EXACT_COUNT:
            request_data.count = request.count
        elif request.allocation_mode == ALL:
            request_data.all_matches = tuple(self.all_devices(request_data))
            request_data.count = len(request_data.all_matches)
        else:
            raise AllocationError(
                f"{request_data.error_prefix}: unsupported count mode {request.allocation_mode}"
            )
        return request_data

    def all_devices(self, request_data: RequestData) -> list[PoolDevice]:
        """Return every device that matches a request in `All` mode."""
        matching = []
        for pool in self.pools:
            if pool.is_incomplete or pool.invalid_reason:
                problem = "being updated" if pool.is_incomplete else "invalid"
                raise AllocationError(
                    f"{request_data.error_prefix}: asks for all devices, "
                    f"but resource pool {pool} is currently {problem}"
                )
            matching += [device for device in pool.devices if self.is_selected(request_data, device)]
        return matching

    # Selectors

    def is_selected(self, request_data: RequestData, candidate: PoolDevice) -> bool:
        """Return whether a device matches all selectors of the class and the request. Go: `isSelectable`."""
        if candidate.device.basic is None:
            self.record_step(
                request_data, candidate.id, StepOutcome.NOT_SELECTED, SelectorMismatch("", 0, "")
            )
            return False
        if candidate.id not in request_data.selected:
            mismatch = find_selector_mismatch(request_data, candidate)
            request_data.selected[candidate.id] = mismatch is None
            if mismatch is not None:
                request_data.mismatches[candidate.id] = mismatch
                self.record_step(request_data, candidate.id, StepOutcome.NOT_SELECTED, mismatch)
        return request_data.selected[candidate.id]

    # The search

    def run(self) -> bool:
        """Run the search, and return whether it found a solution. The solution is left in `taken`."""
        try:
            return self.allocate_request(0)
        except StopSearchError:
            return False
        except RecursionError:
            raise SearchLimitError("the pod asks for too many devices") from None

    def allocate_request(self, index: int) -> bool:
        """Allocate request number `index` and all later ones, trying its alternatives in order. Go: `allocateOne`."""
        if index == len(self.requests):
            return True
        claim_index, alternatives = self.requests[index]
        for request_data in alternatives:
            self.chosen[index] = request_data
            finds_nothing = request_data.all_matches == () and DRA_ALL_NEEDS_A_DEVICE in self.gates
            if finds_nothing or len(self.taken[claim_index]) + request_data.count > MAX_DEVICES:
                self.on_dead_end(index)
            elif (
                self.allocate_count(index, request_data.count)
                if request_data.all_matches is None
                else self.allocate_all(index)
            ):
                return True
        return False

    def allocate_all(self, index: int, start: int = 0) -> bool:
        """Take the devices of a request in `All` mode, and then allocate the later requests.

        `start` is the index of the first matching device to take.
        """
        (claim_index, alternatives), request_data = self.requests[index], self.chosen[index]
        is_first = request_data is alternatives[0]
        taken_here = []
        for candidate in (request_data.all_matches or ())[start : None if is_first else 1]:
            if not self.take(claim_index, request_data, candidate, required=True):
                self.on_dead_end(index)
                break
            taken_here.append(candidate)
        else:
            if self.allocate_request(index + 1) if is_first else self.continue_as_first(index):
                return True
        if request_data.all_matches and DRA_ALL_BACKTRACKS not in self.gates:
            raise StopSearchError
        for candidate in reversed(taken_here):
            self.give_back(claim_index, request_data, candidate)
        return False

    def continue_as_first(self, index: int) -> bool:
        """Reproduce a Kubernetes bug that affects any subrequest in `All` mode other than the first.

        In v1.34.3, `allocateOne` loses the subrequest's index after taking one device. The remaining devices are
        therefore chosen as if they were for the first subrequest.
        """
        (claim_index, (first, *_)), actual = self.requests[index], self.chosen[index]
        if first.all_matches == () or len(self.taken[claim_index]) + first.count - 1 > MAX_DEVICES:
            return False
        self.chosen[index] = first
        done = (
            self.allocate_all(index, 1) if first.all_matches else self.allocate_count(index, first.count - 1)
        )
        self.chosen[index] = actual
        return done

    def allocate_count(self, index: int, needed: int, start: int = 0) -> bool:
        """Take more devices for a request, and then allocate the later requests.

        `needed` is the number of devices to take, and `start` is the index of the first device to try.

        The Go code tries every ordering of the same devices, such as both (a, b) and (b, a). We reach the same result
        faster by trying them only in list order, and by giving up early if too few are left.
        """
        if needed <= 0:
            return self.allocate_request(index + 1)
        claim_index, request_data = self.requests[index][0], self.chosen[index]
        for position in range(start, len(self.devices)):
            pool, candidate = self.devices[position]
            if DRA_INVALID_POOL_FAILS_EARLY in self.gates:
                check_pool(pool)
            if self.is_in_use(claim_index, request_data, candidate.id):
                self.record_step(request_data, candidate.id, StepOutcome.IN_USE)
                continue
            if not self.is_selected(request_data, candidate):
                continue
            check_pool(pool)
            if self.too_few_remain(claim_index, request_data, position, needed):
                break
            if not self.take(claim_index, request_data, candidate):
                continue
            if self.allocate_count(index, needed - 1, position + 1):
                return True
            self.give_back(claim_index, request_data, candidate)
        self.on_dead_end(index)
        return False

    def on_dead_end(self, index: int) -> None:
        """Called when a request can't be satisfied. Subclasses can override this to record why."""

    def is_in_use(self, claim_index: int, request_data: RequestData, id: DeviceID) -> bool:
        """Return whether a device is unavailable to a request. Each call counts toward MAX_ATTEMPTS."""
        self.attempts += 1
        if self.attempts > MAX_ATTEMPTS:
            raise SearchLimitError(f"the search took more than {MAX_ATTEMPTS:,} attempts on one node")
        return not self.is_free(claim_index, request_data, id)

    def is_free(self, claim_index: int, request_data: RequestData, id: DeviceID) -> bool:
        """Return whether a device is available to a request.

        A request with admin access can share a device with other claims, but not with other requests of its own claim.
        """
        if request_data.request.admin_access:
            return id not in self.taken[claim_index]
        return id not in self.in_use and not any(id in taken for taken in self.taken)

    def too_few_remain(self, claim_index: int, request_data: RequestData, start: int, needed: int) -> bool:
        """Return whether we already know that `self.devices[start:]` has fewer than `needed` suitable devices.

        The answer is False if the selectors haven't been evaluated yet for one of the free devices. A device that
        already violates a constraint isn't suitable, because taking more devices can't fix the violation.
        """
        outcomes: list[tuple[DeviceID, StepOutcome, ConstraintMismatch | None]] = []
        for _, candidate in self.devices[start:]:
            if self.is_in_use(claim_index, request_data, candidate.id):
                outcomes.append((candidate.id, StepOutcome.IN_USE, None))
            elif candidate.device.basic is None:
                continue
            elif candidate.id not in request_data.selected:
                return False
            elif request_data.selected[candidate.id]:
                mismatch = self.find_constraint_mismatch(claim_index, request_data, candidate)
                outcomes.append(
                    (candidate.id, StepOutcome.CONSTRAINED if mismatch else StepOutcome.TOO_FEW, mismatch)
                )
        too_few = sum(outcome is StepOutcome.TOO_FEW for _, outcome, _ in outcomes) < needed
        if too_few:
            for step in outcomes:
                self.record_step(request_data, *step)
        return too_few

    def find_constraint_mismatch(
        self, claim_index: int, request_data: RequestData, candidate: PoolDevice
    ) -> ConstraintMismatch | None:
        """Return the first constraint that the device would violate, or None."""
        basic = candidate.device.basic
        assert basic is not None
        for i, constraint in enumerate(self.constraints[claim_index]):
            if not constraint.allows(request_data.name, basic, candidate.id):
                value = lookup_attribute(basic, candidate.id, constraint.name)
                shared_value = constraint.value if constraint.num_devices else None
                return ConstraintMismatch(i, constraint.name, shared_value, value)
        return None

    def take(
        self, claim_index: int, request_data: RequestData, candidate: PoolDevice, required: bool = False
    ) -> bool:
        """Take a device if it is free and violates no constraint, and return whether it was taken.

        If `required` is true, a violated constraint raises AllocationError. Go: `allocateDevice`.
        """
        if self.is_in_use(claim_index, request_data, candidate.id):
            self.record_step(request_data, candidate.id, StepOutcome.IN_USE)
            return False
        if mismatch := self.find_constraint_mismatch(claim_index, request_data, candidate):
            if required:
                raise AllocationError(
                    f"{request_data.error_prefix}: cannot add device {candidate.id} "
                    "because a claim constraint would not be satisfied"
                )
            self.record_step(request_data, candidate.id, StepOutcome.CONSTRAINED, mismatch)
            return False
        basic = candidate.device.basic
        assert basic is not None
        for constraint in self.constraints[claim_index]:
            constraint.add(request_data.name, basic, candidate.id)
        id, admin_access = candidate.id, request_data.request.admin_access or None
        result = DeviceResult(request_data.name, id.driver, id.pool, id.device, admin_access)
        self.taken[claim_index][id] = result, candidate.slice
        self.record_step(request_data, candidate.id, StepOutcome.TAKEN)
        return True

    def give_back(self, claim_index: int, request_data: RequestData, candidate: PoolDevice) -> None:
        """Release the device that a claim took last, in order to backtrack."""
        for constraint in self.constraints[claim_index]:
            constraint.remove(request_data.name)
        del self.taken[claim_index][candidate.id]
        self.record_step(request_data, candidate.id, StepOutcome.GIVEN_BACK)

    def record_step(
        self,
        request_data: RequestData,
        id: DeviceID,
        outcome: StepOutcome,
        why: SelectorMismatch | ConstraintMismatch | None = None,
    ) -> None:
        """Record a search step, or just count it if MAX_STEPS steps have already been recorded."""
        if len(self.steps) < MAX_STEPS:
            self.steps.append(Step(request_data.claim.key, request_data.name, id, outcome, why))
        else:
            self.num_unrecorded_steps += 1

    def results(self) -> Iterator[AllocationResult]:
        """Yield the allocation result of each claim."""
        for claim_index, claim in enumerate(self.claims):
            chosen_requests = (
                self.chosen[i] for i, (owner, _) in enumerate(self.requests) if owner == claim_index
            )
            classes = [(chosen.name, chosen.device_class) for chosen in chosen_requests]
            yield build_allocation_result(claim, classes, list(self.taken[claim_index].values()))


def check_pool(pool: Pool) -> None:
    """Raise AllocationError if a pool is invalid."""
    if pool.invalid_reason:
        raise AllocationError(f"pool {pool.name} is invalid: {pool.invalid_reason}")
