"""A record of the scheduler's search for devices: which ones it examined, and what happened to each.

With Dynamic Resource Allocation (DRA), a pod asks for devices through ResourceClaims. A claim has one or more requests,
and each request names a DeviceClass. `allocator.py` searches a node for devices that satisfy all of the requests.
"""

from dataclasses import dataclass
from enum import Enum

from kubedev._errors import KubedevError
from kubedev.api.types.resource_claims import AllocationResult
from kubedev.api.types.resource_slices import DeviceAttribute, DeviceID

__all__ = [
    "SEARCH_LIMIT_PREFIX",
    "Allocation",
    "AllocationError",
    "ConstraintMismatch",
    "SearchLimitError",
    "SelectorMismatch",
    "Step",
    "StepOutcome",
]


SEARCH_LIMIT_PREFIX = "kubedev gave up allocating devices because"
"""The first words of every SearchLimitError message."""


class StepOutcome(Enum):
    """The outcome of examining a device for a request."""

    TAKEN = "taken"
    GIVEN_BACK = "given back"
    IN_USE = "in use"
    NOT_SELECTED = "not selected"
    CONSTRAINED = "constrained"
    TOO_FEW = "one of too few"
    """The device matches, but too few matching devices are left."""


NOT_RULED_OUT = (StepOutcome.TAKEN, StepOutcome.GIVEN_BACK)
"""The outcomes that don't rule a device out."""


@dataclass(frozen=True, slots=True)
class SelectorMismatch:
    """A selector that a device doesn't match.

    `device_class` names the class that the selector comes from, and is empty if the selector comes from the request.
    `number` is the selector's index. An empty `expression` means that no selector ran, because the device is of an
    unknown kind.
    """

    device_class: str
    number: int
    expression: str


@dataclass(frozen=True, slots=True)
class ConstraintMismatch:
    """A matchAttribute constraint that a device violates. `number` is the constraint's index in the claim.

    `so_far` is the attribute value that the chosen devices share, or None if no device has been chosen yet. `found`
    is this device's value, or None if the device lacks the attribute.
    """

    number: int
    attribute: str
    so_far: DeviceAttribute | None
    found: DeviceAttribute | None


@dataclass(frozen=True, slots=True)
class Step:
    """One device examined for one request. `claim` is `namespace/name`, and `look` is the outcome."""

    claim: str
    request: str
    device: DeviceID
    look: StepOutcome
    why: SelectorMismatch | ConstraintMismatch | None = None


@dataclass(frozen=True, slots=True)
class Allocation:
    """The outcome of the search on one node.

    `results` has an entry for each claim, or is None if the claims don't fit. `left_out` counts the steps that weren't
    recorded because there were too many.
    """

    node: str
    results: tuple[AllocationResult, ...] | None
    steps: tuple[Step, ...] = ()
    left_out: int = 0

    def looks(self) -> tuple[Step, ...]:
        """Summarize the search as one step per (request, device) pair, in the order the pairs were first examined.

        The search backtracks, so it can examine a pair several times. If the search succeeded, we keep the pair's last
        step. If it failed, we keep the first step that ruled the device out, or the last step if none did.
        """
        by_device: dict[tuple[str, str, DeviceID], Step] = {}
        for step in self.steps:
            key = step.claim, step.request, step.device
            already_ruled_out = (
                self.results is None and key in by_device and by_device[key].look not in NOT_RULED_OUT
            )
            if not already_ruled_out:
                by_device[key] = step
        return tuple(by_device.values())


class AllocationError(KubedevError, ValueError):
    """A problem with a claim, class or pool. It ends the scheduling cycle, so no other node is tried."""


class SearchLimitError(AllocationError):
    """The search reached one of kubedev's limits, so we don't know what Kubernetes would decide."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"{SEARCH_LIMIT_PREFIX} {reason}")
