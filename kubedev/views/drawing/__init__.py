"""The tools for drawing the course's diagrams. Draw on a `Canvas`, and then wrap it in a `Diagram`."""

from kubedev.views.drawing.canvas import Canvas, DeviceMark
from kubedev.views.drawing.colors import Color
from kubedev.views.drawing.diagram import Diagram
from kubedev.views.drawing.geometry import Box, Point, layered_positions, spread
from kubedev.views.drawing.graph_view import draw_graph
from kubedev.views.drawing.icons import Icon
from kubedev.views.drawing.surface import WIDTH
from kubedev.views.picture import Table
from kubedev.views.style import text_width

__all__ = [
    "WIDTH",
    "Box",
    "Canvas",
    "Color",
    "DeviceMark",
    "Diagram",
    "Icon",
    "Point",
    "Table",
    "draw_graph",
    "layered_positions",
    "spread",
    "text_width",
]
