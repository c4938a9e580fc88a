"""The ordered list of nodes for a scheduling cycle. The list isn't built until something reads it."""

from kubedev.api.immutable import SharedMap
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.lazy import LazySequence

__all__ = ["NodesInOrder"]


class NodesInOrder(LazySequence[NodeInfo]):
    """A lazy sequence of the nodes in the order of `names`.

    `by_name` maps each name to its node. The NumPy code in `scheduler.vectorized` reads only that mapping, so it
    never needs the sequence to be built.
    """

    __slots__ = ("by_name", "names")

    def __init__(self, by_name: SharedMap[str, NodeInfo], names: tuple[str, ...]) -> None:
        self.by_name, self.names = by_name, names
        super().__init__(lambda: tuple(map(dict(by_name.items()).__getitem__, names)), len(names))
