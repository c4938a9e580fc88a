"""One topology hint. Source: `pkg/kubelet/cm/topologymanager/topology_manager.go: TopologyHint`."""

from dataclasses import dataclass

__all__ = ["TopologyHint"]


@dataclass(frozen=True, slots=True)
class TopologyHint:
    """A set of NUMA nodes that can satisfy a request, and whether that set is preferred.

    `numa_node_affinity` is a bit mask, so 0b101 means nodes 0 and 2. None means that any node is acceptable.
    """

    numa_node_affinity: int | None
    preferred: bool
