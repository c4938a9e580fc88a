"""The order in which the scheduler checks nodes. It alternates between zones, so that pods spread across them.

Go source: `pkg/scheduler/backend/cache/node_tree.go`.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache

from kubedev.api.immutable import IdentityKey
from kubedev.api.objects import Node

__all__ = ["NodeTree", "zone_key"]

# The deprecated labels still work, and take precedence.
REGION_LABELS = ("failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region")
ZONE_LABELS = ("failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone")

Zones = tuple[tuple[str, tuple[str, ...]], ...]


def zone_key(node: Node) -> str:
    """Return a key that combines the node's region and zone, or "" if the node has neither.

    Go: `k8s.io/component-helpers/node/topology/helpers.go: GetZoneKey`.
    """
    region, zone = first_label(node, REGION_LABELS), first_label(node, ZONE_LABELS)
    return f"{region}:\0:{zone}" if region or zone else ""


def first_label(node: Node, names: tuple[str, ...]) -> str:
    """Return the value of the first of these labels that the node has, even if that value is empty."""
    return next((node.labels[name] for name in names if name in node.labels), "")


@dataclass(frozen=True, slots=True)
class NodeTree:
    """Node names grouped by zone. Both zones and nodes are in the order in which they were added."""

    zones: Zones = ()

    @classmethod
    def of(cls, nodes: Iterable[Node]) -> "NodeTree":
        """Build a tree by adding the nodes in order."""
        zones: dict[str, dict[str, None]] = {}
        for node in nodes:
            zones.setdefault(zone_key(node), {})[node.name] = None
        return cls(tuple((zone, tuple(names)) for zone, names in zones.items()))

    def add(self, node: Node) -> "NodeTree":
        """Return a copy with the node added at the end of its zone."""
        zone = zone_key(node)
        names = dict(self.zones).get(zone, ())
        if node.name in names:
            return self
        return NodeTree(tuple({**dict(self.zones), zone: (*names, node.name)}.items()))

    def remove(self, node: Node) -> "NodeTree":
        """Return a copy without the node. If that leaves its zone empty, the zone is removed too."""
        zone = zone_key(node)
        remaining = (
            (name, tuple(n for n in names if name != zone or n != node.name)) for name, names in self.zones
        )
        return NodeTree(tuple((name, names) for name, names in remaining if names))

    def update(self, old: Node, new: Node) -> "NodeTree":
        """Return a copy with the node moved to its new zone. If its zone hasn't changed, return the same tree."""
        return self if zone_key(old) == zone_key(new) else self.remove(old).add(new)

    def names(self) -> tuple[str, ...]:
        """Return all node names, starting with the first node of each zone, then the second of each, and so on."""
        return interleave_zones(IdentityKey(self.zones))


@lru_cache(maxsize=8)
def interleave_zones(zones_key: IdentityKey[Zones]) -> tuple[str, ...]:
    """Interleave the zones' nodes. The result rarely changes and every scheduling attempt needs it, so it is cached."""
    zones = zones_key.value
    longest = max((len(names) for _, names in zones), default=0)
    return tuple(names[i] for i in range(longest) for _, names in zones if i < len(names))
