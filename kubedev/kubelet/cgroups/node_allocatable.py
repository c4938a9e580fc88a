"""Node allocatable, which is the machine's capacity minus the kubelet's reservations.

The kubelet computes it in two ways. For node.status, it subtracts systemReserved, kubeReserved, and the hard
eviction thresholds. For the limits of the kubepods cgroup, which contains all pods, it subtracts only the first
two.

Go source: `pkg/kubelet/cm/node_container_manager_linux.go`, `pkg/kubelet/nodestatus/setters.go: MachineInfo`,
`pkg/kubelet/cadvisor/util.go`.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from kubedev.api.gocompat.text import quote
from kubedev.api.names import (
    CPU,
    EPHEMERAL_STORAGE,
    MEMORY,
    PODS,
    is_extended_resource_name,
    is_huge_page_resource_name,
)
from kubedev.api.objects import ResourceList
from kubedev.api.quantity import MILLI, Format, Quantity
from kubedev.kubelet.cgroups.conversions import ResourceConfig, cgroup_config
from kubedev.kubelet.pressure.settings import ENFORCE_PODS, PID
from kubedev.kubelet.pressure.thresholds import LESS_THAN, Threshold

__all__ = [
    "Machine",
    "NodeAllocatableConfig",
    "Reservation",
    "cgroup_limits",
    "excessive_reservations",
    "internal_capacity",
    "machine_capacity",
    "native_allocatable",
    "native_resources_only",
    "node_allocatable_absolute",
    "node_allocatable_reservation",
    "over_reservation_error",
    "set_machine_info",
]

ZERO = Quantity()
RESERVED_BY_EVICTION = {"memory.available": MEMORY, "nodefs.available": EPHEMERAL_STORAGE}


@dataclass(frozen=True, slots=True)
class Machine:
    """A machine's hardware, as reported by cAdvisor.

    Memory and `ephemeral_storage` (the root filesystem) are in bytes. `hugepages` holds (page size in KiB, number of
    pages) pairs. `ephemeral_storage` and `max_pid` are None if unknown.
    """

    num_cores: int
    memory_capacity: int
    hugepages: tuple[tuple[int, int], ...] = ()
    ephemeral_storage: int | None = None
    max_pid: int | None = None


@dataclass(frozen=True, slots=True)
class NodeAllocatableConfig:
    """The kubelet's reservation settings. `enforce` (enforceNodeAllocatable) lists the cgroups that get limits."""

    kube_reserved: ResourceList = field(default_factory=dict)
    system_reserved: ResourceList = field(default_factory=dict)
    hard_eviction: tuple[Threshold, ...] = ()
    enforce: tuple[str, ...] = (ENFORCE_PODS,)
    local_storage_isolation: bool = True
    max_pods: int = 110
    pods_per_core: int = 0


@dataclass(frozen=True, slots=True)
class Reservation:
    """The amounts of one resource that are reserved for the system, Kubernetes, and the hard eviction threshold."""

    resource: str
    system: Quantity = ZERO
    kube: Quantity = ZERO
    eviction: Quantity = ZERO

    @property
    def total(self) -> Quantity:
        """The sum of the three amounts. It uses the suffix style (such as Mi or M) of the first nonzero amount."""
        return ZERO + self.system + self.kube + self.eviction


def machine_capacity(machine: Machine, local_storage_isolation: bool = True) -> dict[str, Quantity]:
    """Return the machine's CPU, memory, and huge pages, plus ephemeral storage if `local_storage_isolation` is on."""
    capacity = {
        CPU: Quantity(machine.num_cores * 1000, MILLI),
        MEMORY: Quantity(machine.memory_capacity, format=Format.BINARY_SI),
    }
    for page_kb, pages in machine.hugepages:
        size = Quantity(page_kb * 1024, format=Format.BINARY_SI)
        capacity[f"hugepages-{size}"] = Quantity(page_kb * 1024 * pages, format=Format.BINARY_SI)
    if local_storage_isolation and machine.ephemeral_storage is not None:
        capacity[EPHEMERAL_STORAGE] = Quantity(machine.ephemeral_storage, format=Format.BINARY_SI)
    return capacity


def internal_capacity(machine: Machine) -> dict[str, Quantity]:
    """Return the capacity used for the kubepods cgroup. This capacity includes process IDs but not local storage."""
    capacity = machine_capacity(machine, local_storage_isolation=False)
    if machine.max_pid is not None:
        capacity[PID] = Quantity.of(machine.max_pid)
    return capacity


def node_allocatable_reservation(
    capacity: ResourceList, config: NodeAllocatableConfig
) -> dict[str, Reservation]:
    """Return the nonzero reservations, by resource. Go: `GetNodeAllocatableReservation`.

    The only eviction thresholds that count are memory.available and nodefs.available.
    """
    eviction_amounts: dict[str, Quantity] = {}
    for threshold in config.hard_eviction:
        resource = RESERVED_BY_EVICTION.get(threshold.signal)
        if resource is not None and threshold.operator == LESS_THAN:
            eviction_amounts[resource] = threshold.value.of(capacity.get(resource, ZERO))
    reservations = {}
    for resource in capacity:
        reservation = Reservation(
            resource,
            config.system_reserved.get(resource, ZERO),
            config.kube_reserved.get(resource, ZERO),
            eviction_amounts.get(resource, ZERO),
        )
        if reservation.total:
            reservations[resource] = reservation
    return reservations


def node_allocatable_absolute(capacity: ResourceList, config: NodeAllocatableConfig) -> dict[str, Quantity]:
    """Return capacity minus systemReserved and kubeReserved, but at least 0. Go: `GetNodeAllocatableAbsolute`."""
    return {
        resource: _not_below_zero(
            quantity - config.system_reserved.get(resource, ZERO) - config.kube_reserved.get(resource, ZERO)
        )
        for resource, quantity in capacity.items()
    }


def _not_below_zero(quantity: Quantity) -> Quantity:
    return Quantity(format=quantity.format) if quantity.sign() < 0 else quantity


def excessive_reservations(capacity: ResourceList, config: NodeAllocatableConfig) -> dict[str, Reservation]:
    """Return the reservations that exceed capacity, sorted by resource. Any of them stops the kubelet from starting."""
    reservations = node_allocatable_reservation(capacity, config)
    return {
        name: reservation
        for name, reservation in sorted(reservations.items())
        if (capacity[name] - reservation.total).sign() < 0
    }


def over_reservation_error(capacity: ResourceList, config: NodeAllocatableConfig) -> str | None:
    """Return the kubelet's startup error if reservations exceed capacity, or None. Go: `validateNodeAllocatable`.

    The message looks odd because Go prints the internal fields of each quantity.
    """
    sentences = [
        f"Resource {quote(name)} has a reservation of {_format_as_go_struct(reservation.total)} but capacity of "
        f"{_format_as_go_struct(capacity[name])}. Expected capacity >= reservation."
        for name, reservation in excessive_reservations(capacity, config).items()
    ]
    return f"invalid Node Allocatable configuration. {' '.join(sentences)}" if sentences else None


def _format_as_go_struct(quantity: Quantity) -> str:
    number, pointer = (
        ("0 0", "0xADDRESS") if quantity.wide else (f"{quantity.mantissa} {quantity.exponent}", "<nil>")
    )
    return f"{{{{{number}}} {{{pointer}}} {quantity.text or ''} {quantity.format}}}"


def cgroup_limits(machine: Machine, config: NodeAllocatableConfig) -> dict[str, ResourceConfig | None]:
    """Return the limits of the kubepods, system-reserved, and kube-reserved cgroups, by cgroup name.

    A value of None means that the kubelet leaves that cgroup alone.
    """
    capacity: Mapping[str, Quantity] = internal_capacity(machine)
    if ENFORCE_PODS in config.enforce:
        capacity = node_allocatable_absolute(capacity, config)
    return {
        "kubepods": cgroup_config(capacity),
        "system-reserved": _reserved_cgroup("system-reserved", config.system_reserved, config),
        "kube-reserved": _reserved_cgroup("kube-reserved", config.kube_reserved, config),
    }


def _reserved_cgroup(
    name: str, reserved: ResourceList, config: NodeAllocatableConfig
) -> ResourceConfig | None:
    if name in config.enforce:
        return cgroup_config(reserved or None)
    compressible = f"{name}-compressible" in config.enforce
    return cgroup_config(reserved or None, compressible_only=True) if compressible else None


def set_machine_info(
    old: tuple[ResourceList, ResourceList],
    machine: Machine | None,
    config: NodeAllocatableConfig,
    plugins: tuple[ResourceList, ResourceList, Collection[str]],
    reservation: ResourceList,
) -> tuple[dict[str, Quantity], dict[str, Quantity]]:
    """Return the new (capacity, allocatable) pair for node.status. Go: the `MachineInfo` setter.

    `old` is the current pair. `machine` is None if cAdvisor failed. `plugins` holds the device manager's capacity,
    allocatable, and removed resources.

    Resources that the kubelet doesn't manage are kept, but an extended resource with no capacity entry is removed from
    allocatable. As the last step, huge pages are subtracted from allocatable memory.
    """
    capacity = dict(old[0])
    plugin_capacity, plugin_allocatable, removed = plugins
    if machine is None:
        capacity |= {CPU: Quantity(), MEMORY: Quantity(), PODS: Quantity.of(config.max_pods)}
        plugin_allocatable = {}
    else:
        pods = config.max_pods
        if config.pods_per_core > 0:
            pods = min(machine.num_cores * config.pods_per_core, pods)
        capacity |= machine_capacity(machine, config.local_storage_isolation)
        capacity |= {PODS: Quantity.of(pods), **plugin_capacity}
        capacity |= {name: Quantity.of(0) for name in removed}
    allocatable = {
        name: quantity
        for name, quantity in old[1].items()
        if name in capacity or not is_extended_resource_name(name)
    }
    allocatable |= _subtract(capacity, reservation)
    allocatable |= plugin_allocatable
    return capacity, _without_huge_pages(capacity, allocatable)


def native_allocatable(capacity: ResourceList, config: NodeAllocatableConfig) -> dict[str, Quantity]:
    """Return the allocatable amount of every resource except extended resources."""
    native_capacity = native_resources_only(capacity)
    totals = {
        name: reservation.total
        for name, reservation in node_allocatable_reservation(native_capacity, config).items()
    }
    return _without_huge_pages(native_capacity, _subtract(native_capacity, totals))


def native_resources_only(capacity: ResourceList) -> dict[str, Quantity]:
    """Return the resource list without its extended resources."""
    return {name: quantity for name, quantity in capacity.items() if not is_extended_resource_name(name)}


def _subtract(capacity: ResourceList, reservation: ResourceList) -> dict[str, Quantity]:
    return {
        name: _not_below_zero(quantity - reservation[name] if name in reservation else quantity)
        for name, quantity in capacity.items()
    }


def _without_huge_pages(capacity: ResourceList, allocatable: dict[str, Quantity]) -> dict[str, Quantity]:
    """Subtract huge pages from allocatable memory, because they are part of the machine's total memory."""
    for name, quantity in capacity.items():
        if is_huge_page_resource_name(name):
            allocatable[MEMORY] = _not_below_zero(allocatable.get(MEMORY, ZERO) - quantity)
    return allocatable
