"""Draw a graph from left to right, with columns of boxes for its nodes and lines for its edges."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import accumulate
from statistics import fmean
from typing import TYPE_CHECKING, Any

from kubedev.views.formatting import natural_sort_key
from kubedev.views.graphs import assign_layers
from kubedev.views.layout import Block, Card, HiddenTable, Part, build_picture
from kubedev.views.picture import Box, Line, Look, Mark, Picture, Table, Text
from kubedev.views.style import WIDTH, text_width
from kubedev.views.texts import ui_text

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["graph_picture"]

_MAX_BOXES = 18  # The maximum number of boxes in a column.
_BOX_HEIGHT, _ROW_PITCH, _HEADING_HEIGHT = 24.0, 30.0, 26.0


def graph_picture(graph: "nx.DiGraph", width: float = WIDTH) -> Picture:
    """Draw a graph with one column for each value of its nodes' `kind` attribute.

    Nodes without a kind are grouped by their depth in the graph instead. If a column has too many nodes, those without
    incoming edges are dropped first, and a note says how many are omitted. The tables list all nodes.
    """
    columns = _columns(graph)
    counts = ", ".join(ui_text("graph.count", count=len(nodes), kind=kind) for kind, nodes in columns.items())
    nodes = Table(
        ui_text("graph.nodes"), (ui_text("graph.name"), ui_text("graph.about")), tuple(_rows(graph))
    )
    edges = tuple((str(source), str(target)) for source, target in graph.edges())
    tables = (
        HiddenTable(nodes),
        HiddenTable(Table(ui_text("graph.edges"), (ui_text("graph.from"), ui_text("graph.to")), edges)),
    )
    body = Card("", _Columns(graph, columns), *tables)
    return build_picture(ui_text("graph.title"), ui_text("graph.sentence", counts=counts), body, width)


def _rows(graph: "nx.DiGraph") -> Iterator[tuple[str, str]]:
    for node, attributes in graph.nodes(data=True):
        yield str(node), ", ".join(f"{name} {value}" for name, value in attributes.items() if value != "")


def _columns(graph: "nx.DiGraph") -> dict[str, list[Hashable]]:
    """Group the nodes into one column per kind. Kinds that are deeper in the graph go further to the right.

    Within a column, the nodes are sorted so that each one is near its successors in the next column.
    """
    layers, kinds = assign_layers(graph), dict(graph.nodes(data="kind"))
    deepest_layer: dict[str, int] = {}
    columns: dict[str, list[Hashable]] = {}
    for node in sorted(graph, key=lambda node: natural_sort_key(str(node))):
        kind = str(kinds[node] or ui_text("graph.layer", number=layers[node])).replace("numa", "NUMA")
        columns.setdefault(kind, []).append(node)
        deepest_layer[kind] = max(deepest_layer.get(kind, 0), layers[node])
    ordered = [columns[kind] for kind in sorted(columns, key=lambda kind: deepest_layer[kind])]
    for left, right in zip(ordered[-2::-1], ordered[:0:-1], strict=True):
        row_of = {node: n for n, node in enumerate(right)}
        left.sort(key=lambda node: _mean_position(row_of, graph.successors(node)))
    return {kind: columns[kind] for kind in sorted(columns, key=lambda kind: deepest_layer[kind])}


def _mean_position(row_of: Mapping[Hashable, int], nodes: Iterator[Hashable]) -> float:
    found = [row_of[node] for node in nodes if node in row_of]
    return fmean(found) if found else float(len(row_of))


class _Columns(Part):
    """The layout part that draws the columns of boxes and the lines between them."""

    def __init__(self, graph: "nx.DiGraph", columns: Mapping[str, Sequence[Hashable]]) -> None:
        self.graph = graph
        self.columns = {kind: self._visible_nodes(nodes) for kind, nodes in columns.items()}
        self.omitted_counts = {kind: len(nodes) - len(self.columns[kind]) for kind, nodes in columns.items()}

    def _visible_nodes(self, nodes: Sequence[Hashable]) -> list[Hashable]:
        chosen = sorted(nodes, key=lambda node: not self.graph.in_degree(node))[:_MAX_BOXES]
        return [node for node in nodes if node in chosen]

    def _label(self, node: Hashable) -> str:
        """Return a node's name without its kind, which is already in the column's heading."""
        attributes = self.graph.nodes[node]
        short_name = attributes.get("id", attributes.get("name", attributes.get("number")))
        return str(node if short_name is None else short_name)

    def _column_width(self, kind: str) -> float:
        return max(
            [
                text_width(kind, bold=True),
                *(text_width(self._label(n), bold=True) + 26 for n in self.columns[kind]),
            ]
        )

    def min_width(self) -> float:
        return sum(map(self._column_width, self.columns)) + 60 * (len(self.columns) - 1)

    def layout(self, width: float, key: str) -> Block:
        widths = [self._column_width(kind) for kind in self.columns]
        gap = min(260.0, (width - sum(widths)) / max(1, len(widths) - 1))
        lefts = list(accumulate((column_width + gap for column_width in widths), initial=0.0))
        rows = max(
            (len(nodes) + bool(self.omitted_counts[kind]) for kind, nodes in self.columns.items()), default=0
        )

        def draw(x: float, y: float, _height: float) -> Iterator[Mark]:
            tops = {kind: self._top(kind, rows) for kind in self.columns}
            box_positions = {
                node: (x + left, y + tops[kind] + _ROW_PITCH * n, column_width)
                for (kind, nodes), left, column_width in zip(
                    self.columns.items(), lefts, widths, strict=False
                )
                for n, node in enumerate(nodes)
            }
            for source, target in self.graph.edges():
                if source in box_positions and target in box_positions:
                    (ax, ay, column_width), (bx, by, _) = box_positions[source], box_positions[target]
                    ends = ((ax + column_width, ay + _BOX_HEIGHT / 2), (bx, by + _BOX_HEIGHT / 2))
                    yield Line(f"{key}/{source}/{target}", ends)
            for (kind, nodes), left in zip(self.columns.items(), lefts, strict=False):
                yield Text(f"{key}/head/{kind}", x + left, y + 14, kind, tone="muted", bold=True)
                if self.omitted_counts[kind]:
                    note, note_top = (
                        ui_text("frame.more", count=self.omitted_counts[kind]),
                        tops[kind] + _ROW_PITCH * len(nodes),
                    )
                    yield Text(f"{key}/more/{kind}", x + left, y + note_top + 17, note, tone="muted")
            for node, (left, top, column_width) in box_positions.items():
                place = (left, top, column_width, _BOX_HEIGHT)
                yield Box(f"{key}/{node}", *place, self._label(node), look=self._look(node), centred=True)

        return Block(_HEADING_HEIGHT + _ROW_PITCH * rows, draw)

    def _top(self, kind: str, rows: int) -> float:
        """Return the y coordinate of a column's first box. Shorter columns are centered vertically."""
        return (
            _HEADING_HEIGHT
            + _ROW_PITCH * (rows - len(self.columns[kind]) - bool(self.omitted_counts[kind])) / 2
        )

    def _look(self, node: Hashable) -> Look:
        attributes: dict[str, Any] = self.graph.nodes[node]
        return "impossible" if "unhealthy" in str(attributes.get("condition", "")) else "plain"

    def alt_text(self) -> str:
        return ", ".join(self.columns)
