"""Format resource amounts in readable units.

An amount is an integer in the units that the scheduler's `Resource` uses: millicores for CPU, bytes for memory and
storage, and a count for everything else.
"""

from collections.abc import Mapping

from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY
from kubedev.api.quantity import MILLI, Quantity
from kubedev.api.requests import Resource
from kubedev.core.fits import InsufficientResource

__all__ = [
    "amounts_by_name",
    "describe_insufficient_resource",
    "format_amount",
    "format_requests",
    "format_shortage",
    "to_quantity",
]

BINARY_UNITS = ((1 << 40, "Ti"), (1 << 30, "Gi"), (1 << 20, "Mi"), (1 << 10, "Ki"))
EXACT_UNITS = (*BINARY_UNITS[:3], (10**9, "G"), (10**6, "M"), *BINARY_UNITS[3:], (10**3, "k"))
"""The units for printing an exact amount. The first one that divides the amount evenly is used."""


def to_quantity(name: str, number: int) -> Quantity:
    """Convert an amount of the resource `name` to a Kubernetes quantity. For CPU, 500 becomes `500m`."""
    return Quantity(number, MILLI) if name == CPU else Quantity(number)


def format_amount(name: str, number: int, unit: tuple[int, str] | None = None) -> str:
    """Format an amount of the resource `name`, such as `500m` or `2Gi`.

    The result is exact unless you pass a `unit`, such as `(1 << 30, "Gi")`. In that case, bytes are rounded to two
    decimal places of that unit.
    """
    if name in (MEMORY, EPHEMERAL_STORAGE) or name.startswith("hugepages-"):
        if unit is not None:
            return f"{number / unit[0]:.2f}".rstrip("0").rstrip(".") + unit[1]
        exact = (f"{number // size}{suffix}" for size, suffix in EXACT_UNITS if number and number % size == 0)
        return next(exact, str(number))
    return str(to_quantity(name, number))


def amounts_by_name(resource: Resource) -> Mapping[str, int]:
    """Return a `Resource` as a dict of amounts. CPU, memory, and ephemeral storage are left out if they are 0."""
    built_in = {
        CPU: resource.milli_cpu,
        MEMORY: resource.memory,
        EPHEMERAL_STORAGE: resource.ephemeral_storage,
    }
    return {**{name: number for name, number in built_in.items() if number}, **resource.scalar_resources}


def format_requests(resource: Resource) -> str:
    """Format a pod's requests on one line."""
    return (
        ", ".join(
            f"{name} {format_amount(name, number)}" for name, number in amounts_by_name(resource).items()
        )
        or "nothing"
    )


def describe_insufficient_resource(shortage: InsufficientResource) -> str:
    """Describe how much of a resource the pod needs and how much the node has free.

    Memory and storage are rounded to the largest unit that doesn't make the line misleading. For example, if Gi would
    give "2Gi needed, 2Gi free", a smaller unit is used.
    """
    # No request is negative, so a negative sum has overflowed, and subtracting it would be meaningless.
    if shortage.used < 0:
        needed = format_amount(shortage.resource_name, shortage.requested)
        return f"{shortage.resource_name}: {needed} needed, but the amount already requested on the node overflows"
    numbers = (shortage.requested, shortage.free, shortage.capacity, shortage.used)
    unit = None
    if shortage.resource_name in (MEMORY, EPHEMERAL_STORAGE):
        unit = next((one for one in BINARY_UNITS if adds_up_when_rounded(numbers, one[0])), (1, ""))
    needed, free, capacity, used = (format_amount(shortage.resource_name, number, unit) for number in numbers)
    if shortage.free < 0:
        return f"{shortage.resource_name}: {needed} needed, 0 free ({capacity} allocatable, {used} already requested)"
    return format_shortage(shortage.resource_name, needed, free, capacity, used)


def format_shortage(name: str, needed: str, free: str, allocatable: str, used: str) -> str:
    """Format a line such as `cpu: 4 needed, 2 free (16 allocatable - 14 already requested)`."""
    return f"{name}: {needed} needed, {free} free ({allocatable} allocatable - {used} already requested)"


def adds_up_when_rounded(numbers: tuple[int, ...], size: int) -> bool:
    """Return whether a shortage still makes sense after rounding to two decimal places of a unit of `size` bytes.

    `numbers` has the needed, free, allocatable, and used bytes. All of these must be true after rounding:

    - Needed is more than free.
    - Free equals allocatable minus used.
    - Needed is at least 0.01, and either needed or allocatable is at least 1.
    """
    needed, free, capacity, used = (round(number / size, 2) for number in numbers)
    adds_up = needed > free and abs(capacity - used - free) < 0.001
    return adds_up and needed >= 0.01 and max(needed, capacity) >= 1
