"""The drawing kit: escaping, measured text, themes and graph layout."""

from typing import get_args
from xml.etree import ElementTree

import networkx as nx
import pytest

from kubedev.views.drawing import (
    Box,
    Canvas,
    DeviceMark,
    Diagram,
    Icon,
    Table,
    draw_graph,
    layered_positions,
    spread,
)
from kubedev.views.drawing.colors import COLORS
from kubedev.views.drawing.markup import block_html

ODD_TEXT = '<img src="x"> & \x1b $1'


def test_user_text_stays_text_everywhere():
    canvas = Canvas()
    canvas.text(0, 10, ODD_TEXT)
    canvas.paragraph(0, 30, 500, f"`{ODD_TEXT}` **{ODD_TEXT}**")
    canvas.card(0, 90, 400, 60, ODD_TEXT, ODD_TEXT)
    canvas.device(500, 100, ODD_TEXT, control=ODD_TEXT, key=ODD_TEXT)
    table = Table(ODD_TEXT, (ODD_TEXT,), ((ODD_TEXT,),))
    diagram = Diagram(canvas, ODD_TEXT, ODD_TEXT, tables=[table], graph=nx.DiGraph([(ODD_TEXT, "b")]))
    assert "<img" not in diagram._repr_html_()
    assert '<img src="x"> &' in "".join(ElementTree.fromstring(diagram.svg()).itertext())


def test_markup_becomes_html():
    html = block_html("Use **`a<b`**.\n\n```yaml\nkind: Pod\n\n  x: 1\n```")
    assert html == '<p>Use <b><code>a&lt;b</code></b>.</p><pre tabindex="0">kind: Pod\n\n  x: 1</pre>'


@pytest.mark.parametrize("text", ["The **kubelet** calls `Allocate`, " * 6, "example.com/" + "x" * 90])
def test_paragraph_stays_within_its_width_and_loses_nothing(text):
    canvas = Canvas()
    box = canvas.paragraph(10, 0, 180, text)
    assert box.width <= 180
    assert canvas.layout_problems() == []
    drawn = "".join(line for line, _ in canvas.texts)
    assert drawn.replace(" ", "") == text.translate(str.maketrans("", "", " *`"))


def test_shortened_text_keeps_the_whole_text_in_its_tooltip():
    canvas = Canvas()
    assert canvas.text(0, 10, "a-very-long-pod-name", max_width=60).width <= 60
    assert "<title>a-very-long-pod-name</title>" in canvas.content()


def test_layout_problems_name_the_text():
    canvas = Canvas(200, 60)
    canvas.text(0, 10, "first")
    canvas.text(0, 30, "second")
    assert canvas.layout_problems() == []
    canvas.text(10, 34, "third")
    canvas.text(190, 10, "fourth")
    assert canvas.layout_problems() == ["'fourth' is outside the canvas", "'second' overlaps 'third'"]


def test_two_digit_device_ids_are_not_shortened():
    canvas = Canvas()
    canvas.device(20, 20, "d63")
    assert [text for text, _ in canvas.texts] == ["d63"]


def test_height_follows_the_content():
    canvas = Canvas()
    canvas.rect(0, 100, 10, 50)
    assert 150 <= canvas.height <= 160


@pytest.mark.parametrize(
    "draw",
    [
        lambda canvas: canvas.text(0, 0, "tiny", size=12),
        lambda canvas: canvas.rect(0, 0, 1, 1, fill="#f00"),
        lambda canvas: canvas.icon(0, 0, "gpu"),
        lambda canvas: canvas.device(0, 0, "d0", "broken"),
        lambda canvas: canvas.line((0, 0)),
        lambda canvas: Diagram(canvas),
        lambda canvas: Diagram(canvas, "Title").svg("sepia"),
    ],
)
def test_bad_arguments_are_rejected(draw):
    with pytest.raises(ValueError, match=r"choose from|at least|needs"):
        draw(Canvas())


def test_svg_file_has_the_colors_of_its_theme():
    canvas = Canvas()
    for index, icon in enumerate(get_args(Icon)):
        canvas.icon(30 + 50 * index, 30, icon)
    for index, mark in enumerate(get_args(DeviceMark)):
        canvas.gpu(50 + 100 * index, 100, "d0", mark)
    for theme, other in ((0, 1), (1, 0)):
        svg = Diagram(canvas, "Title").svg(("light", "dark")[theme])
        assert "var(" not in svg
        assert COLORS["free"][theme] in svg
        assert COLORS["free"][other] not in svg


def luminance(color):
    red, green, blue = (((value / 255 + 0.055) / 1.055) ** 2.4 for value in bytes.fromhex(color[1:]))
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


@pytest.mark.parametrize("color", ["accent", "free", "unhealthy", "reusable", "preferred", "muted"])
@pytest.mark.parametrize("theme", [0, 1], ids=["light", "dark"])
def test_text_is_readable_on_soft_backgrounds(color, theme):
    for text in (color, "ink", "muted"):
        darker, lighter = sorted(luminance(COLORS[name][theme]) for name in (text, f"{color}-soft"))
        assert (lighter + 0.05) / (darker + 0.05) >= 4.5, text


def test_spread_centers_and_limits_the_step():
    assert spread(2, 0, 100) == [25, 75]
    assert spread(3, 0, 300, max_step=10) == [140, 150, 160]
    assert spread(0, 0, 100) == []


def test_layers_follow_the_edges_without_needless_crossings():
    graph = nx.DiGraph()
    graph.add_nodes_from("abyx")
    graph.add_edges_from(["ax", "by"])
    positions = layered_positions(graph, Box(0, 0, 200, 100))
    assert positions == {"a": (50, 25), "b": (50, 75), "x": (150, 25), "y": (150, 75)}


def test_layer_attribute_sets_the_order_and_layers_can_run_upward():
    graph = nx.Graph()
    graph.add_nodes_from([("top", {"layer": 2}), ("bottom", {"layer": 1})])
    assert layered_positions(graph, Box(0, 0, 100, 100), "up") == {"bottom": (50, 75), "top": (50, 25)}


@pytest.mark.parametrize(
    "graph", [nx.DiGraph(), nx.cycle_graph(5, nx.DiGraph), nx.DiGraph(["aa"]), nx.star_graph(6)]
)
def test_graph_view_labels_every_node(graph):
    canvas = draw_graph(graph)
    assert sorted(text for text, _ in canvas.texts) == sorted(map(str, graph))
    assert canvas.layout_problems() == []


def test_large_graph_says_what_is_left_out_and_uses_device_marks():
    graph = nx.DiGraph(("node", f"d{n}") for n in range(64))
    graph.nodes["d1"]["mark"] = "unhealthy"
    canvas = draw_graph(graph)
    assert "17 of the 65" in canvas.texts[-1][0]
    assert "d1: unhealthy" in canvas.content()
    assert canvas.layout_problems() == []
