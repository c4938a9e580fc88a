"""Stand in for `kubedev.lab.affinity_then`: filterByAffinity as it was in Kubernetes v1.21.

That version sorted NUMA nodes with a comparison that used list positions as node numbers, and it started from Go's
random map order. The same devices could therefore give a different result on each run.

Source: `pkg/kubelet/cm/devicemanager/manager.go: filterByAffinity` of v1.21.
"""

from collections.abc import Callable, Iterable, Mapping
from random import Random

from kubedev.api.messages import Device
from kubedev.core.allocation import Affinity
from kubedev.core.device_state import NODE_WITHOUT_TOPOLOGY, Ids
from kubedev.kubelet.topology.hints import has_topology_alignment

__all__ = ["filter_by_affinity_then", "go_map_order", "shown"]

Order = Callable[[Iterable[int | str]], list[int | str]]


def go_map_order(random: Random) -> Order:
    """Return a function that orders keys like a Go map: up to eight are rotated, and more are shuffled."""

    def order(keys: Iterable[int | str]) -> list[int | str]:
        listed = list(keys)
        if len(listed) > 8:
            random.shuffle(listed)
            return listed
        first = random.randrange(8)
        return listed[first:] + listed[:first]

    return order


def filter_by_affinity_then(
    devices: Mapping[str, Device], available: Ids, affinity: int | None, order: Order
) -> Affinity:
    """Split the available devices as v1.21 did. `order` gives the iteration order of a map, such as `sorted`."""
    if affinity is None or not has_topology_alignment(devices):
        return Affinity(frozenset(), frozenset(), available)
    per_node: dict[int, set[str]] = {}
    for device in order(sorted(available)):
        for node in devices[str(device)].numa_nodes or (NODE_WITHOUT_TOPOLOGY,):
            per_node.setdefault(node, set()).add(str(device))
    nodes = _sorted_by_mistake([int(node) for node in order(per_node)], per_node)
    lists: dict[str, set[str]] = {"aligned": set(), "unaligned": set(), "no_affinity": set()}
    for device in available:
        first = next(node for node in nodes if device in per_node[node])
        in_mask = first >= 0 and affinity >> first & 1
        name = "no_affinity" if first == NODE_WITHOUT_TOPOLOGY else "aligned" if in_mask else "unaligned"
        lists[name].add(device)
    return Affinity(*(frozenset(lists[name]) for name in ("aligned", "unaligned", "no_affinity")))


def _sorted_by_mistake(nodes: list[int], per_node: Mapping[int, set[str]]) -> list[int]:
    """Run Go's insertion sort, comparing list positions as if they were node numbers."""
    nodes = list(nodes)
    for end in range(1, len(nodes)):
        place = end
        while place > 0 and len(per_node.get(place, ())) < len(per_node.get(place - 1, ())):
            nodes[place - 1], nodes[place] = nodes[place], nodes[place - 1]
            place -= 1
    return nodes


def shown(lists: Affinity) -> str:
    """Format the three lists on one line: `aligned a | unaligned - | no affinity b`."""
    names = ("aligned", "unaligned", "no_affinity")
    found = {name.replace("_", " "): sorted(getattr(lists, name)) for name in names}
    return " | ".join(f"{name} {' '.join(ids) or '-'}" for name, ids in found.items())
