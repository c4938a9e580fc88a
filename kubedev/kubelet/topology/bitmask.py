"""Sets of NUMA nodes stored as bit masks. Bit n is set if node n is in the set.

A mask is a plain int, so `a & b` is the intersection and `mask.bit_count()` is the number of nodes. None (Go's nil)
means that any node is acceptable, whereas the empty mask 0 means that no node is.

Source: `pkg/kubelet/cm/topologymanager/bitmask/bitmask.go`.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import combinations
from operator import add, sub

from kubedev._errors import KubedevError

__all__ = [
    "MAX_NUMA_NODES",
    "TooManyNUMANodesError",
    "iterate_bit_masks",
    "mask_of",
    "mask_text",
    "nodes_of",
    "numbered_masks",
    "superset_differences",
    "superset_sums",
]

# With 16 nodes, each resource has 2^16 - 1 masks, and listing them takes about a second. With more nodes, kubedev
# searches for the best mask without listing them (see merge_by_search.py). Kubernetes always lists them. So on a
# machine with 34 nodes, a real kubelet starts if max-allowable-numa-nodes is 34, but it never finishes admitting its
# first pod.
MAX_NUMA_NODES = 16


class TooManyNUMANodesError(KubedevError, ValueError):
    """The machine has too many NUMA nodes to list all of their combinations."""

    def __init__(self, count: int) -> None:
        super().__init__(
            f"can't list the masks of {count} NUMA nodes, because there are 2^{count} - 1 for each resource. "
            f"Use at most {MAX_NUMA_NODES} nodes, or call merge_at_once, which doesn't need the list."
        )


def mask_of(nodes: Iterable[int]) -> int:
    """Return the mask that contains these nodes. Raises ValueError for an ID outside Kubernetes' range of 0 to 63."""
    mask = 0
    for node in nodes:
        if not 0 <= node < 64:
            raise ValueError(f"bit number must be in range 0-63, got {node}")
        mask |= 1 << node
    return mask


def nodes_of(mask: int) -> tuple[int, ...]:
    """Return the nodes in a mask, in ascending order."""
    return tuple(node for node in range(mask.bit_length()) if mask >> node & 1)


def mask_text(mask: int | None) -> str:
    """Format a mask in binary, with node 0 on the right. None becomes `any`.

    The result is padded to an even number of digits. For example, the mask of nodes 0 and 2 is `0101`.
    """
    if mask is None:
        return "any"
    digits = max(2, mask.bit_length() + mask.bit_length() % 2)
    return f"{mask:0{digits}b}"


def iterate_bit_masks(nodes: Sequence[int]) -> Iterator[int]:
    """Iterate over all 2^n - 1 non-empty masks of the nodes, ordered by size and then by the order of `nodes`.

    Raises TooManyNUMANodesError if there are more than MAX_NUMA_NODES nodes.
    """
    bits = _bits(nodes)
    return (sum(chosen) for size in range(1, len(bits) + 1) for chosen in combinations(bits, size))


def numbered_masks(nodes: Sequence[int]) -> list[int]:
    """Return every mask of the nodes, from the empty one to the full one.

    The mask at index i contains `nodes[p]` if bit p of i is set. For example, the nodes [0, 2] give the list
    [0b000, 0b001, 0b100, 0b101]. So n nodes always give 2^n entries, even if their IDs aren't consecutive.
    """
    masks = [0]
    for bit in _bits(nodes):
        masks += [mask | bit for mask in masks]
    return masks


def _bits(nodes: Sequence[int]) -> list[int]:
    if len(nodes) > MAX_NUMA_NODES:
        raise TooManyNUMANodesError(len(nodes))
    return [mask_of([node]) for node in nodes]


def superset_sums(values: list[int]) -> list[int]:
    """For each mask, sum the values of all masks that contain it. Both lists have 2^n entries, indexed by mask.

    With two nodes, for example, [a, b, c, d] becomes [a + b + c + d, b + d, c + d, d].

    There is one round per node. It adds the value of each mask that contains the node to the value of the same mask
    without that node. Each round also rotates the index bits by one, so they are back in their original order after
    n rounds. The total is n * 2^n steps.
    """
    for _ in range(len(values).bit_length() - 1):
        without, containing = values[0::2], values[1::2]
        values = [*map(add, without, containing), *containing]
    return values


def superset_differences(sums: list[int]) -> list[int]:
    """Invert `superset_sums`, recovering the original values from the sums."""
    for _ in range(len(sums).bit_length() - 1):
        without, containing = sums[0::2], sums[1::2]
        sums = [*map(sub, without, containing), *containing]
    return sums
