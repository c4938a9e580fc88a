"""Allocate a node's devices to resource claims, for dynamic resource allocation (DRA).

The allocator is a backtracking search. Each request takes matching devices one at a time, in the order of the
pools. If a later request can't be satisfied, earlier requests release their devices and try the next ones.
Solutions aren't ranked, so the first complete one wins. Either all claims are allocated or none is.

Go source: `k8s.io/dynamic-resource-allocation/structured/allocator.go`.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field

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
from kubedev.scheduler.dra.constraints import MatchAttribute, lookup_attribute
from kubedev.scheduler.dra.pools import Pool, PoolDevice, gather_pools
from kubedev.scheduler.dra.results import result_of
from kubedev.scheduler.dra.selection import Wanted, refusal_of, wanted_of
from kubedev.scheduler.dra.steps import (
    Allocation,
    AllocationError,
    ConstraintMismatch,
    Look,
    SelectorMismatch,
    Step,
)

__all__ = ["Allocator"]

MOST_DEVICES = 32
"""The maximum number of devices in one claim. Go: `AllocationResultsMaxSize`."""
MOST_STEPS = 300
"""The maximum number of search steps to record for one node."""


@dataclass(frozen=True, slots=True)
class Allocator:
    """The claims to allocate and the devices to choose from. `in_use` holds devices that other claims have.

    The DRAAdminAccess feature gate is off. Go: `NewAllocator`.
    """

    claims: tuple[ResourceClaim, ...]
    in_use: Set[DeviceID] = frozenset()
    classes: Mapping[str, DeviceClass] = field(default_factory=dict)
    slices: Sequence[ResourceSlice] = ()

    def allocate(self, node: Node) -> Allocation:
        """Try to allocate all claims on one node.

        Raises AllocationError for a problem that should stop scheduling, rather than just rule out this node.

        Go: `Allocate`.
        """
        try:
            pools = gather_pools(self.slices, node)
        except ValueError as error:
            raise AllocationError(f"gather pool information: {error}") from None
        search = Search(self, pools)
        for claim in self.claims:
            search.prepare(claim)
        found = search.run()
        results = tuple(search.results()) if found else None
        return Allocation(node.name, results, tuple(search.steps), search.left_out)


class StopSearchError(Exception):
    """Raised to end the search when backtracking can't lead to a solution."""


class Search:
    """The mutable state of one search, including the devices taken so far."""

    def __init__(self, allocator: Allocator, pools: Sequence[Pool]) -> None:
        self.claims, self.in_use = allocator.claims, allocator.in_use
        self.classes, self.pools = allocator.classes, pools
        self.devices = [(pool, device) for pool in pools for device in pool.devices]
        self.allocating: set[DeviceID] = set()
        self.wanted: list[tuple[int, Wanted]] = []
        self.constraints: list[list[MatchAttribute]] = []
        self.taken: list[list[tuple[DeviceResult, ResourceSlice]]] = []
        self.steps: list[Step] = []
        self.left_out = 0

    # Before the search

    def prepare(self, claim: ResourceClaim) -> None:
        """Validate a claim, and add its requests and constraints to the search."""
        number = len(self.constraints)
        total = 0
        for request in claim.spec.requests:
            wanted = self.wanted_of(claim, request)
            self.wanted.append((number, wanted))
            total += wanted.count
        if total > MOST_DEVICES:
            raise AllocationError(
                f"claim {claim.key}: number of requested devices {total} exceeds the claim limit of {MOST_DEVICES}"
            )
        for i, constraint in enumerate(claim.spec.constraints):
            if constraint.match_attribute is None:
                raise AllocationError(
                    f"claim {claim.key}, constraint #{i}: empty constraint (unsupported constraint type?)"
                )
        self.constraints.append(list(map(MatchAttribute, claim.spec.constraints)))
        self.taken.append([])

    def wanted_of(self, claim: ResourceClaim, request: DeviceRequest) -> Wanted:
        """Work out how many devices a request needs. In `All` mode, also list those devices."""
        wanted = wanted_of(claim, request, self.classes)
        if request.allocation_mode == EXACT_COUNT:
            wanted.count = request.count
        elif request.allocation_mode == ALL:
            wanted.all = tuple(self.all_devices(wanted))
            wanted.count = len(wanted.all)
        else:
            raise AllocationError(f"{wanted.where}: unsupported count mode {request.allocation_mode}")
        return wanted

    def all_devices(self, wanted: Wanted) -> list[PoolDevice]:
        """Return every device that matches a request in `All` mode."""
        found = []
        for pool in self.pools:
            if pool.is_incomplete or pool.invalid_reason:
                problem = "being updated" if pool.is_incomplete else "invalid"
                raise AllocationError(
                    f"{wanted.where}: asks for all devices, but resource pool {pool} is currently {problem}"
                )
            found += [device for device in pool.devices if self.is_selected(wanted, device)]
        return found

    # Selectors

    def is_selected(self, wanted: Wanted, found: PoolDevice) -> bool:
        """Return whether a device matches all selectors of the class and the request. Go: `isSelectable`."""
        if found.device.basic is None:
            self.note(wanted, found.id, Look.NOT_SELECTED, SelectorMismatch("", 0, ""))
            return False
        if found.id not in wanted.selected:
            refusal = refusal_of(wanted, found)
            wanted.selected[found.id] = refusal is None
            if refusal is not None:
                self.note(wanted, found.id, Look.NOT_SELECTED, refusal)
        return wanted.selected[found.id]

    # The search

    def run(self) -> bool:
        """Run the search, and return whether it found a solution. The solution is left in `taken`."""
        try:
            return self.allocate_from(0, 0)
        except StopSearchError:
            return False

    def allocate_from(self, index: int, device: int, start: int = 0) -> bool:
        """Allocate the remaining devices recursively, starting with device number `device` of request `index`.

        Go tries a request's devices in every order. We reach the same result faster by trying them only in list
        order, from `start` on, and by giving up early if too few are left.

        Go: `allocateOne`.
        """
        while index < len(self.wanted) and device >= self.wanted[index][1].count:
            index, device, start = index + 1, 0, 0
        if index == len(self.wanted):
            return True
        number, wanted = self.wanted[index]
        if wanted.all is not None:
            if not self.take(number, wanted, wanted.all[device], must=True):
                raise StopSearchError
            return self.allocate_from(index, device + 1)
        for at in range(start, len(self.devices)):
            pool, found = self.devices[at]
            if found.id in self.in_use or found.id in self.allocating:
                self.note(wanted, found.id, Look.IN_USE)
                continue
            if not self.is_selected(wanted, found):
                continue
            if reason := pool.invalid_reason:
                raise AllocationError(f"pool {pool.name} is invalid: {reason}")
            if self.are_too_few(number, wanted, at, wanted.count - device):
                return False
            if not self.take(number, wanted, found):
                continue
            if self.allocate_from(index, device + 1, at + 1):
                return True
            self.give_back(number, wanted, found)
        return False

    def are_too_few(self, number: int, wanted: Wanted, start: int, needed: int) -> bool:
        """Return whether it is already certain that fewer than `needed` suitable devices are left.

        It is safe to exclude a device that violates a constraint, because taking more devices can't change
        that.
        """
        looks: list[tuple[DeviceID, Look, ConstraintMismatch | None]] = []
        for _, found in self.devices[start:]:
            if found.id in self.in_use or found.id in self.allocating:
                looks.append((found.id, Look.IN_USE, None))
            elif found.device.basic is None:
                continue
            elif found.id not in wanted.selected:
                return False
            elif wanted.selected[found.id]:
                refusal = self.against(number, wanted, found)
                looks.append((found.id, Look.CONSTRAINED if refusal else Look.TOO_FEW, refusal))
        too_few = sum(look is Look.TOO_FEW for _, look, _ in looks) < needed
        for look in looks if too_few else ():
            self.note(wanted, *look)
        return too_few

    def against(self, number: int, wanted: Wanted, found: PoolDevice) -> ConstraintMismatch | None:
        """Return the first constraint that the device would violate, or None."""
        basic = found.device.basic
        assert basic is not None
        for i, constraint in enumerate(self.constraints[number]):
            if not constraint.allows(wanted.request.name, basic, found.id):
                value = lookup_attribute(basic, found.id, constraint.name)
                so_far = constraint.value if constraint.devices else None
                return ConstraintMismatch(i, constraint.name, so_far, value)
        return None

    def take(self, number: int, wanted: Wanted, found: PoolDevice, must: bool = False) -> bool:
        """Take a device if it is free and violates no constraint. Go: `allocateDevice`."""
        if found.id in self.in_use or found.id in self.allocating:
            self.note(wanted, found.id, Look.IN_USE)
            return False
        name = wanted.request.name
        if refusal := self.against(number, wanted, found):
            if must:
                raise AllocationError(
                    f"{wanted.where}: cannot add device {found.id} "
                    "because a claim constraint would not be satisfied"
                )
            self.note(wanted, found.id, Look.CONSTRAINED, refusal)
            return False
        basic = found.device.basic
        assert basic is not None
        for constraint in self.constraints[number]:
            constraint.add(name, basic, found.id)
        self.allocating.add(found.id)
        self.taken[number].append(
            (DeviceResult(name, found.id.driver, found.id.pool, found.id.device), found.slice)
        )
        self.note(wanted, found.id, Look.TAKEN)
        return True

    def give_back(self, number: int, wanted: Wanted, found: PoolDevice) -> None:
        """Release the device that a claim took last, in order to backtrack."""
        for constraint in self.constraints[number]:
            constraint.remove(wanted.request.name)
        self.allocating.remove(found.id)
        self.taken[number].pop()
        self.note(wanted, found.id, Look.GIVEN_BACK)

    def note(
        self,
        wanted: Wanted,
        id: DeviceID,
        look: Look,
        why: SelectorMismatch | ConstraintMismatch | None = None,
    ) -> None:
        """Record a search step. After MOST_STEPS steps, only count it."""
        if len(self.steps) < MOST_STEPS:
            self.steps.append(Step(wanted.claim.key, wanted.request.name, id, look, why))
        else:
            self.left_out += 1

    def results(self) -> Iterator[AllocationResult]:
        """Yield the allocation result of each claim."""
        for number, claim in enumerate(self.claims):
            mine = [(one.request.name, one.device_class) for owner, one in self.wanted if owner == number]
            yield result_of(claim, mine, self.taken[number])
