"""Draw any networkx graph in columns, with the same device symbols as the other diagrams."""

from collections.abc import Hashable, Mapping
from typing import TYPE_CHECKING, Any

from kubedev.views.drawing.canvas import DEVICE_STYLES, Canvas
from kubedev.views.drawing.colors import COLORS
from kubedev.views.drawing.geometry import Box, layers_of, spread
from kubedev.views.drawing.icons import ICONS
from kubedev.views.drawing.surface import WIDTH
from kubedev.views.style import text_width

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["draw_graph"]

MAX_ROWS = 16
_ROW_HEIGHT = 40
_MIN_COLUMN_WIDTH = 105


def draw_graph(graph: "nx.Graph[Any]", width: float = WIDTH) -> Canvas:
    """Draw a graph from left to right. If it is too large, draw part of it and add a note that says so.

    These attributes affect the drawing:

    - `label` is a node's text.
    - `mark` draws a node as a device in that style, such as "free".
    - `kind` gives a node an icon, if there is an icon with that name.
    - `color` highlights a node or an edge.
    """
    columns = [layer[:MAX_ROWS] for layer in layers_of(graph)[: int(width // _MIN_COLUMN_WIDTH)]]
    height = _ROW_HEIGHT * max(map(len, columns), default=1) + 12
    available_width = width / max(len(columns), 1) - 28
    boxes: dict[Hashable, Box] = {}
    for column, x in zip(columns, spread(len(columns), 0, width), strict=True):
        for node, y in zip(column, spread(len(column), 0, height, 2 * _ROW_HEIGHT), strict=True):
            data = graph.nodes[node]
            needed = text_width(_label(node, data), 13) + (46 if data.get("kind") in ICONS else 24)
            boxes[node] = Box.around(
                x, y, 30 if data.get("mark") in DEVICE_STYLES else min(needed, available_width), 30
            )
    canvas = Canvas(width)
    for source, target, data in graph.edges(data=True):
        if source in boxes and target in boxes:
            _draw_edge(canvas, boxes[source], boxes[target], data, graph.is_directed())
    for node, box in boxes.items():
        _draw_node(canvas, box, _label(node, graph.nodes[node]), graph.nodes[node])
    if len(boxes) < len(graph):
        note = (
            f"This view shows {len(boxes)} of the {len(graph)} nodes. The .graph attribute has all of them."
        )
        canvas.paragraph(0, height + 4, width, note, size=13, color="muted")
    return canvas


def _label(node: Hashable, data: Mapping[str, Any]) -> str:
    return str(data.get("label", node))


def _draw_edge(canvas: Canvas, source: Box, target: Box, data: Mapping[str, Any], directed: bool) -> None:
    color = data["color"] if data.get("color") in COLORS else "edge"
    if abs(source.cx - target.cx) < 1:
        side = max(source.right, target.right) + 13
        start, end = (source.right, source.cy - 6), (target.right, target.cy + 6)
        canvas.line(start, (side, start[1]), (side, end[1]), end, color=color, arrow=directed)
    elif source.cx < target.cx:
        canvas.curve(source.east, target.west, color=color, arrow=directed)
    else:
        start, end = (source.x, source.cy + 8), (target.right, target.cy + 8)
        canvas.curve(start, end, color=color, arrow=directed)


def _draw_node(canvas: Canvas, box: Box, label: str, data: Mapping[str, Any]) -> None:
    if data.get("mark") in DEVICE_STYLES:
        canvas.device(box.cx, box.cy, label, data["mark"])
        return
    color = data["color"] if data.get("color") in COLORS else None
    weight = 2.2 if color else 1.3
    canvas.rect(box.x, box.y, box.width, box.height, stroke=color or "edge", stroke_width=weight, radius=15)
    indent = 0
    if data.get("kind") in ICONS:
        indent = 22
        scale = 0.33 if data["kind"] in ("cpu", "memory") else 0.62
        canvas.icon(box.x + 19, box.cy, data["kind"], color=color or "ink", scale=scale)
    canvas.text(
        box.cx + indent / 2, box.cy, label, size=13, anchor="middle", max_width=box.width - indent - 12
    )
