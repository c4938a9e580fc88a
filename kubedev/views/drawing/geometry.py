"""Points, boxes, and positions computed from a graph."""

from collections.abc import Hashable
from dataclasses import dataclass
from statistics import fmean
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["Box", "Point", "layered_positions", "layers_of", "spread"]

Point = tuple[float, float]


@dataclass(frozen=True, slots=True)
class Box:
    """A rectangle. Drawing methods return one, so that you can place the next thing relative to it."""

    x: float
    y: float
    width: float
    height: float

    @classmethod
    def around(cls, x: float, y: float, width: float, height: float) -> "Box":
        """Return the box whose center is at (x, y)."""
        return cls(x - width / 2, y - height / 2, width, height)

    @property
    def right(self) -> float:
        """The x coordinate of the right edge."""
        return self.x + self.width

    @property
    def bottom(self) -> float:
        """The y coordinate of the bottom edge."""
        return self.y + self.height

    @property
    def cx(self) -> float:
        """The x coordinate of the center."""
        return self.x + self.width / 2

    @property
    def cy(self) -> float:
        """The y coordinate of the center."""
        return self.y + self.height / 2

    @property
    def north(self) -> Point:
        """The middle of the top edge."""
        return self.cx, self.y

    @property
    def south(self) -> Point:
        """The middle of the bottom edge."""
        return self.cx, self.bottom

    @property
    def west(self) -> Point:
        """The middle of the left edge."""
        return self.x, self.cy

    @property
    def east(self) -> Point:
        """The middle of the right edge."""
        return self.right, self.cy

    def inset(self, margin: float) -> "Box":
        """Return the box shrunk by `margin` on every side. A negative margin grows it."""
        return Box(self.x + margin, self.y + margin, self.width - 2 * margin, self.height - 2 * margin)

    def overlaps(self, other: "Box") -> bool:
        """Return whether the two boxes share any area."""
        return (
            self.x < other.right and other.x < self.right and self.y < other.bottom and other.y < self.bottom
        )

    def contains(self, other: "Box") -> bool:
        """Return whether `other` lies completely inside this box."""
        return (
            self.x <= other.x
            and self.y <= other.y
            and other.right <= self.right
            and other.bottom <= self.bottom
        )


def spread(count: int, start: float, end: float, max_step: float | None = None) -> list[float]:
    """Divide the range from `start` to `end` into `count` equal slots, and return their centers.

    For example, `spread(2, 0, 100)` is `[25, 75]`. `max_step` limits the size of a slot. If the slots then don't
    fill the range, they are centered in it.
    """
    step = (end - start) / max(count, 1)
    if max_step is not None:
        step = max(-max_step, min(step, max_step))
    return [(start + end) / 2 + (index - (count - 1) / 2) * step for index in range(count)]


def layers_of(graph: "nx.Graph[Any]") -> list[list[Hashable]]:
    """Group a graph's nodes into layers. A layer is one column or row of the drawing.

    If every node has a `layer` attribute, group by that, and keep the nodes in the order in which they were added.
    Otherwise, derive the layers from the edges. Each layer is then sorted so that its nodes are drawn near their
    neighbors in the earlier layers.
    """
    import networkx as nx

    explicit_layers = dict(graph.nodes(data="layer"))
    if None not in explicit_layers.values():
        return [
            [node for node in graph if explicit_layers[node] == layer]
            for layer in sorted(set(explicit_layers.values()))
        ]
    depth: dict[Hashable, int] = {}
    if graph.is_directed() and nx.is_directed_acyclic_graph(graph):
        for index, generation in enumerate(nx.topological_generations(graph)):
            depth |= dict.fromkeys(generation, index)
    for root in graph:
        if root not in depth:
            depth = {**nx.single_source_shortest_path_length(graph, root), **depth}
    height: dict[Hashable, float] = {}
    layers = []
    for index in sorted(set(depth.values())):
        layer = [node for node in graph if depth[node] == index]
        layer.sort(
            key=lambda node: fmean([height[n] for n in nx.all_neighbors(graph, node) if n in height] or [1])
        )
        height |= zip(layer, spread(len(layer), 0, 1), strict=True)
        layers.append(layer)
    return layers


def layered_positions(
    graph: "nx.Graph[Any]", box: Box, direction: str = "right", max_step: float | None = None
) -> dict[Any, Point]:
    """Return a position inside `box` for every node, with the nodes grouped into layers by `layers_of`.

    `direction` says which way the layers advance, and is "right", "down" or "up". `max_step` limits the distance
    between the nodes of one layer.
    """
    ranges = {"right": (box.x, box.right), "down": (box.y, box.bottom), "up": (box.bottom, box.y)}
    if direction not in ranges:
        raise ValueError(f"unknown direction {direction!r} (choose from {', '.join(ranges)})")
    sideways = ranges["down" if direction == "right" else "right"]
    layers = layers_of(graph)
    return {
        node: (along, across) if direction == "right" else (across, along)
        for layer, along in zip(layers, spread(len(layers), *ranges[direction]), strict=True)
        for node, across in zip(layer, spread(len(layer), *sideways, max_step), strict=True)
    }
