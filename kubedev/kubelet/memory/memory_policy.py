"""Creation and validation of the Memory Manager's policy, which is either `None` or `Static`.

The error messages are the kubelet's own, including the typo "covert".

Source: `pkg/kubelet/cm/memorymanager/{memory_manager,policy_static}.go`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from kubedev.api.gocompat.text import quote
from kubedev.api.names import MEMORY, is_huge_page_resource_name
from kubedev.api.quantity import Format, Quantity
from kubedev.kubelet.memory.memory_state import (
    MachineState,
    MemoryManagerError,
    MemoryTable,
    NUMANodeState,
)

__all__ = ["MemoryPolicy", "MemoryReservation", "NUMAMemory", "new_policy", "new_static_policy"]


@dataclass(frozen=True, slots=True)
class NUMAMemory:
    """The memory of one NUMA node.

    `memory` is in bytes and includes huge pages. `huge_pages` maps each page size in KiB to the number of pages.
    """

    id: int
    memory: int
    huge_pages: Mapping[int, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class MemoryReservation:
    """The amount of each memory type to reserve on a NUMA node. This is one entry of `reservedMemory`."""

    numa_node: int
    limits: Mapping[str, Quantity]


@dataclass(frozen=True, slots=True)
class MemoryPolicy:
    """The Static policy for one machine. `system_reserved` is in bytes, by NUMA node and memory type."""

    nodes: tuple[NUMAMemory, ...]
    system_reserved: Mapping[int, Mapping[str, int]]

    def default_machine_state(self) -> MachineState:
        """Return the machine state with no memory assigned. Go: `policy_static.go: getDefaultMachineState`."""
        return {node.id: NUMANodeState(0, self._tables(node), (node.id,)) for node in self.nodes}

    def _tables(self, node: NUMAMemory) -> Mapping[str, MemoryTable]:
        reserved = self.system_reserved.get(node.id, {})
        sizes = {_resource_name(kib): kib * 1024 * count for kib, count in node.huge_pages.items()}
        tables = {r: _table(size, reserved.get(r, 0)) for r, size in sizes.items()}
        reserved_memory = reserved.get(MEMORY, 0)
        return {**tables, MEMORY: _table(node.memory, reserved_memory, huge_page_bytes=sum(sizes.values()))}


def _table(total: int, reserved: int, huge_page_bytes: int = 0) -> MemoryTable:
    # As with Go's uint64, a negative result wraps around.
    allocatable = (total - reserved - huge_page_bytes) % 2**64
    return MemoryTable(total, reserved, allocatable, 0, allocatable)


def _resource_name(kib: int) -> str:
    """Return the resource name for a page size in KiB, such as `hugepages-2Mi`. Go: `HugePageResourceName`."""
    return f"hugepages-{Quantity(kib * 1024, format=Format.BINARY_SI)}"


def new_policy(
    name: str,
    nodes: Sequence[NUMAMemory],
    reservation: Mapping[str, Quantity],
    reserved: Sequence[MemoryReservation] = (),
) -> MemoryPolicy | None:
    """Create the named policy, or return None if `name` is "None".

    Raises MemoryManagerError if the kubelet wouldn't start.

    `reservation` is the amount of memory to reserve on the whole machine. It is the sum of systemReserved,
    kubeReserved, and the hard eviction threshold. `reserved` is the `reservedMemory` setting, which says how much to
    reserve on each NUMA node. The Static policy requires those amounts to add up to `reservation`.

    Source: `memory_manager.go: NewManager`.
    """
    if name == "None":
        return None
    if name == "BestEffort":
        raise MemoryManagerError('policy "BestEffort" is not available for platform "linux"')
    if name != "Static":
        raise MemoryManagerError(f"unknown policy: {quote(name)}")
    _validate_reserved_memory(nodes, reservation, reserved)
    converted: dict[int, dict[str, int]] = {node.id: {} for node in nodes}
    for entry in reserved:
        for resource, quantity in entry.limits.items():
            size = quantity.as_int64()
            if size is None:
                raise MemoryManagerError("could not covert a variable of type Quantity to int64")
            converted[entry.numa_node][resource] = size
    return new_static_policy(nodes, converted)


def new_static_policy(
    nodes: Sequence[NUMAMemory], system_reserved: Mapping[int, Mapping[str, int]]
) -> MemoryPolicy:
    """Create the Static policy. Raises MemoryManagerError if no memory is reserved. Go: `NewPolicyStatic`."""
    if not sum(types.get(MEMORY, 0) for types in system_reserved.values()):
        raise MemoryManagerError("[memorymanager] you should specify the system reserved memory")
    return MemoryPolicy(tuple(nodes), system_reserved)


def _validate_reserved_memory(
    nodes: Sequence[NUMAMemory],
    required_totals: Mapping[str, Quantity],
    per_node: Sequence[MemoryReservation],
) -> None:
    """Raise MemoryManagerError unless the reservations are on existing NUMA nodes and add up to the required total.

    Source: `memory_manager.go: validateReservedMemory, getTotalMemoryTypeReserved`."""
    node_ids = {node.id for node in nodes}
    totals: dict[str, Quantity] = {}
    for entry in per_node:
        if entry.numa_node not in node_ids:
            raise MemoryManagerError(
                f"the reserved memory configuration references a NUMA node {entry.numa_node} that does not exist "
                "on this machine"
            )
        for resource, quantity in entry.limits.items():
            totals[resource] = totals.get(resource, Quantity()) + quantity
    types = {r for r in required_totals if r == MEMORY or is_huge_page_resource_name(r)}
    for resource in sorted(types | totals.keys()):
        required, total = required_totals.get(resource, Quantity()), totals.get(resource, Quantity())
        if required != total:
            raise MemoryManagerError(
                f"the total amount {quote(str(Quantity() + total))} of type {quote(resource)} is not equal to the "
                f"value {quote(str(Quantity() + required))} determined by Node Allocatable feature"
            )
