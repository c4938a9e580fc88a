"""Find the device pools that a node can use with Dynamic Resource Allocation (DRA).

A *pool* is a named set of devices, which a DRA driver publishes as one or more ResourceSlices. When the driver updates
a pool, it increases the pool's *generation* number. Slices from older generations are then ignored.

Go: `k8s.io/dynamic-resource-allocation/structured/pools.go: GatherPools`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache

from kubedev.api.immutable import IdentityKey
from kubedev.api.matching.label_selector import SelectorError
from kubedev.api.matching.node_selector import parse_node_selector
from kubedev.api.objects import Node
from kubedev.api.types.resource_slices import Device, DeviceID, ResourceSlice

__all__ = ["Pool", "PoolDevice", "gather_pools"]


@dataclass(frozen=True, slots=True)
class PoolDevice:
    """A device and the slice that publishes it."""

    id: DeviceID
    device: Device
    slice: ResourceSlice


@dataclass(frozen=True, slots=True)
class Pool:
    """The slices of a pool's newest generation. If `invalid_reason` is set, allocating from the pool is an error."""

    driver: str
    name: str
    slices: tuple[ResourceSlice, ...]
    invalid_reason: str = ""

    def __str__(self) -> str:
        return f"{self.driver}/{self.name}"

    @property
    def is_incomplete(self) -> bool:
        """Whether the number of slices differs from the pool's `resourceSliceCount`."""
        return len(self.slices) != self.slices[0].pool.resource_slice_count

    @property
    def devices(self) -> tuple[PoolDevice, ...]:
        """The devices of all slices, in order."""
        return tuple(
            PoolDevice(DeviceID(self.driver, self.name, device.name), device, resource_slice)
            for resource_slice in self.slices
            for device in resource_slice.devices
        )


@lru_cache(maxsize=4)
def index_slices_by_node(
    slices: IdentityKey[Sequence[ResourceSlice]],
) -> tuple[dict[str, list[int]], list[int]]:
    """Group the slices by node, and return (by_node, shared). Each slice is given as its position in `slices`.

    `by_node` maps a node's name to the slices that have that `nodeName`. `shared` lists the slices that have none.
    """
    by_node: dict[str, list[int]] = {}
    shared: list[int] = []
    for index, resource_slice in enumerate(slices.value):
        (by_node.setdefault(resource_slice.node_name, []) if resource_slice.node_name else shared).append(
            index
        )
    return by_node, shared


def gather_pools(slices: Sequence[ResourceSlice], node: Node) -> tuple[Pool, ...]:
    """Return a node's pools, sorted by driver and name. In Go, their order is random.

    Raises ValueError if a slice has an invalid node selector.
    """
    pools: dict[tuple[str, str], list[ResourceSlice]] = {}
    by_node, shared = index_slices_by_node(IdentityKey(slices))
    for index in sorted((*by_node.get(node.name, ()), *shared)):
        resource_slice = slices[index]
        if not is_reachable(resource_slice, node):
            continue
        pool_slices = pools.setdefault((resource_slice.driver, resource_slice.pool.name), [])
        if pool_slices and resource_slice.pool.generation < pool_slices[0].pool.generation:
            continue
        if pool_slices and resource_slice.pool.generation > pool_slices[0].pool.generation:
            pool_slices.clear()
        pool_slices.append(resource_slice)
    return tuple(Pool(*key, tuple(pools[key]), invalid_reason(pools[key])) for key in sorted(pools))


def invalid_reason(slices: Iterable[ResourceSlice]) -> str:
    """Return why these slices make an invalid pool, or an empty string. Go: `poolIsInvalid`."""
    seen: set[str] = set()
    for device in (device for resource_slice in slices for device in resource_slice.devices):
        if device.name in seen:
            return f"duplicate device name {device.name}"
        seen.add(device.name)
    return ""


def is_reachable(resource_slice: ResourceSlice, node: Node) -> bool:
    """Return whether a node can use a slice's devices. A slice that doesn't select any nodes is unreachable."""
    if resource_slice.node_name:
        return resource_slice.node_name == node.name
    if resource_slice.all_nodes or resource_slice.node_selector is None:
        return resource_slice.all_nodes
    try:
        terms = parse_node_selector(resource_slice.node_selector)
    except SelectorError as error:
        raise ValueError(f"node selector in resource slice {resource_slice.name}: {error}") from None
    return any(term.matches(node) for term in terms)
