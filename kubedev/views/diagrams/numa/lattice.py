"""Draw all combinations of a machine's NUMA nodes, and show which ones could satisfy each resource request.

A combination of NUMA nodes is called a mask. A machine with two NUMA nodes has the masks {0}, {1} and {0, 1}. The
kubelet creates a topology hint for each mask that can satisfy a request. The hint is "preferred" if its mask has as few
NUMA nodes as the hardware allows.

The masks are drawn as a lattice. Those with one NUMA node are in the bottom row, and each mask is linked to the masks
in the next row up that contain it.
"""

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Literal

from kubedev.api._words import format_count
from kubedev.api.names import CPU
from kubedev.kubelet.topology.bitmask import iterate_bit_masks, nodes_of
from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.hints import ResourceHints, hints_as_tuple
from kubedev.views.diagrams.numa.hardware import draw_node_cards
from kubedev.views.diagrams.numa.machine import Hardware, count_text, mask_label, resource_label
from kubedev.views.drawing import Box, Canvas, Color, Point, Table, layered_positions, spread, text_width
from kubedev.views.drawing.geometry import layers_of

if TYPE_CHECKING:
    import networkx as nx

__all__ = [
    "MAX_LATTICE_NODES",
    "MAX_NODES",
    "draw_lattice",
    "draw_legend",
    "mask_graph",
    "mask_table",
    "with_devices",
]

MAX_LATTICE_NODES = 4
"""With more NUMA nodes than this, each mask shrinks to a small box and the lines are left out."""

MAX_NODES = 8

Verdict = Literal["preferred", "possible", "impossible", "any"]
"""What a resource's hints say about a mask.

"possible" means that the mask has a hint that isn't preferred, and "impossible" means that it has no hint. "any"
means that the resource has no topology, so any mask will do.
"""
_MaskAttributes = Mapping[str, Any]

_STYLES: dict[Verdict, tuple[Color, Color]] = {
    "preferred": ("preferred", "preferred"),
    "possible": ("preferred-soft", "preferred"),
    "impossible": ("card", "muted"),
    "any": ("panel", "muted"),
}
_VERDICT_LABELS = {
    "preferred": "preferred",
    "possible": "not preferred",
    "impossible": "no hint",
    "any": "no preference",
}
_SHORT_LABELS = {"preferred": "preferred", "possible": "enough", "impossible": "too few", "any": "any"}
_LEGEND: dict[Verdict, str] = {
    "preferred": "**Preferred:** The request fits, on as few NUMA nodes as the hardware allows.",
    "possible": "**Not preferred:** The request fits, but the mask is wider than that minimum.",
    "impossible": "**No hint:** The request doesn't fit.",
    "any": "**No preference:** Any mask will do.",
}


def mask_graph(hardware: Hardware, hints: Sequence[ResourceHints]) -> "nx.DiGraph[str]":
    """Return a graph with a node for each mask. An edge leads from a mask to each mask that adds one NUMA node to it.

    A graph node is named like "{0, 1}". Its `hints` attribute maps each resource to a `Verdict`, and its `free`
    attribute maps each resource to the amount that is free on the mask's NUMA nodes.
    """
    import networkx as nx

    if len(hardware.nodes) > MAX_NODES:
        raise ValueError(
            f"can only draw the masks of up to {MAX_NODES} NUMA nodes, got {len(hardware.nodes)}"
        )
    offered_hints = [
        {hint.numa_node_affinity: hint.preferred for hint in hints_as_tuple(provider.hints)}
        for provider in hints
    ]
    free_by_mask = [
        {m.counts.mask: m.counts.available + m.counts.reusable for m in provider.masks} for provider in hints
    ]
    graph: nx.DiGraph[str] = nx.DiGraph()
    for mask in iterate_bit_masks(hardware.nodes):
        nodes = nodes_of(mask)
        verdicts, free = {}, {}
        for provider, preferred_by_mask, counts in zip(hints, offered_hints, free_by_mask, strict=True):
            verdict = {True: "preferred", False: "possible", None: "impossible"}[preferred_by_mask.get(mask)]
            verdicts[provider.resource] = "any" if provider.hints is None else verdict
            # The kubelet skips counting if the whole machine has too little of a resource, so count here instead.
            free[provider.resource] = counts[mask] if counts else hardware.free(provider.resource, nodes)
        best = "preferred" in verdicts.values() and set(verdicts.values()) <= {"preferred", "any"}
        name = mask_label(nodes)
        graph.add_node(name, mask=mask, layer=len(nodes), hints=verdicts, free=free)
        if best:
            graph.nodes[name].update(kind="star", color="preferred")
        graph.add_edges_from((mask_label(set(nodes) - {node}), name) for node in nodes if len(nodes) > 1)
    return graph


def mark_best_hint(graph: "nx.DiGraph[str]", mask: int | None) -> None:
    """Mark the mask that won the merge, if there is one, for the graph view and for `mask_table`."""
    for data in graph.nodes.values():
        if data["mask"] == mask:
            data.update(note="best hint", color=data.get("color", "accent"))


def with_devices(graph: "nx.DiGraph[str]", hardware: Hardware) -> "nx.DiGraph[str]":
    """Return a copy of a graph of masks with the devices added. Each device has an edge to each of its NUMA nodes."""
    graph = graph.copy()
    for component in hardware.components:
        if component.resource != CPU:
            name = component.name if component.name not in graph else f"{component.resource} {component.name}"
            graph.add_node(name, kind="device", label=component.name, mark=component.mark, layer=0)
            graph.add_edges_from(
                (name, mask_label([node])) for node in component.nodes if node in hardware.nodes
            )
    return graph


def mask_table(graph: "nx.DiGraph[str]", hints: Sequence[ResourceHints]) -> Table:
    """Return one row for each mask."""
    header = [
        f"{resource_label(provider.resource)} {column}" for provider in hints for column in ("free", "hint")
    ]
    if has_best := any(note for _, note in graph.nodes(data="note")):
        header.append("Merged")
    rows = []
    for name, data in graph.nodes(data=True):
        row = [name]
        for resource, verdict in data["hints"].items():
            row += [str(data["free"][resource]), _VERDICT_LABELS[verdict]]
        if has_best:
            row.append(data.get("note", ""))
        rows.append(tuple(row))
    return Table("Masks", ("Mask", *header), tuple(rows))


def draw_lattice(
    canvas: Canvas,
    width: float,
    height: float,
    hardware: Hardware,
    hints: Sequence[ResourceHints],
    *,
    best: TopologyHint | None = None,
    control: str | None = None,
    placed: Hardware | None = None,
) -> "nx.DiGraph[str]":
    """Draw the masks in an area of the given size at the canvas's top left corner, and the NUMA nodes below them.

    `best` is the hint that the Topology Manager chose after combining the hints of all resources. Its mask is
    highlighted. `placed` is the machine after admission, which marks the pod's own CPUs and devices. Return the graph
    of masks that was drawn.
    """
    graph = mask_graph(hardware, hints)
    best_mask = best.numa_node_affinity if best else None
    mark_best_hint(graph, best_mask)
    if len(hardware.nodes) > MAX_LATTICE_NODES:
        _draw_summary(canvas, width, height, graph, hints, best_mask)
    else:
        _draw_masks(canvas, width, height, graph, hints, best_mask)
    resources = [provider.resource for provider in hints]
    draw_node_cards(canvas, 0, height, width, placed or hardware, resources=resources, control=control)
    return graph


def _draw_masks(
    canvas: Canvas,
    width: float,
    height: float,
    graph: "nx.DiGraph[str]",
    hints: Sequence[ResourceHints],
    best_mask: int | None,
) -> None:
    layers = layers_of(graph)
    is_compact = len(layers) == MAX_LATTICE_NODES
    radius = 19 if is_compact else 38
    bottom = height - radius - 30
    step = min((bottom - radius - 6) / max(len(layers) - 1, 1), 150)
    area = Box(0, bottom + step / 2 - step * len(layers), width, step * len(layers))
    positions = layered_positions(graph, area, "up")
    if is_compact:  # The widest row needs room for its first label.
        positions |= {name: (positions[name][0] + 14, positions[name][1]) for name in layers[1]}
    for source, target in graph.edges:
        canvas.line(positions[source], positions[target], color="line" if is_compact else "other")
    for single in layers[0]:
        is_chosen = best_mask is not None and graph.nodes[single]["mask"] & best_mask
        x = positions[single][0]
        canvas.line(
            (x, bottom),
            (x, height),
            color="mask" if is_chosen else "edge",
            width=3 if is_chosen else 1.3,
            dashed=not is_chosen,
        )
    for name, data in graph.nodes(data=True):
        x, y = positions[name]
        picked = data["mask"] == best_mask
        with canvas.group(tooltip=_tooltip(name, data)):
            canvas.circle(
                x, y, radius + 5, fill="ground", stroke="mask" if picked else "none", stroke_width=3
            )
            _draw_circle(canvas, (x, y), radius, data["hints"], show_names=not is_compact and len(hints) <= 2)
        label, margin = (
            name.replace(" ", "") if is_compact else name,
            radius + (9 if picked or not is_compact else 4),
        )
        _draw_opaque_label(
            canvas,
            x - margin,
            y,
            label,
            "accent" if picked else "ink",
            size=13 if is_compact else 15,
            ends_at_x=True,
        )
        counted = [provider for provider in hints if provider.hints is not None]
        for provider, row in zip(counted, spread(len(counted), y - 90, y + 90, max_step=17), strict=True):
            free = data["free"][provider.resource]
            text = str(free) if is_compact else count_text(free, provider.resource)[:9]
            _draw_opaque_label(
                canvas, x + margin, row, text, "unhealthy" if free < provider.request else "muted"
            )
        if picked:
            canvas.pill(x, y + radius + 13, "best hint")
    if width >= 600:
        order = " and ".join(
            f"{resource_label(provider.resource)[:8]}s" for provider in hints if provider.hints is not None
        )
        note = "Each circle is a mask. " if len(layers) > 1 else ""
        if order:
            note += f"The numbers count free {order}."
        canvas.paragraph(0, 0, width / 2 - 140, note, size=13, color="muted")


def _draw_opaque_label(
    canvas: Canvas, x: float, y: float, text: str, color: Color, *, size: float = 13, ends_at_x: bool = False
) -> None:
    """Draw a label on a background that hides the lines behind it. It starts at `x`, unless `ends_at_x` is true."""
    bold = color != "muted"
    width = text_width(text, size, bold=bold)
    start = x - width if ends_at_x else x
    canvas.rect(start - 1, y - 8.5, width + 2, 17, fill="ground", radius=4)
    canvas.text(start, y, text, size=size, color=color, bold=bold)


def _draw_circle(
    canvas: Canvas, center: Point, radius: float, verdicts: Mapping[str, Verdict], *, show_names: bool = False
) -> None:
    """Draw a circle with one sector for each resource, going counterclockwise from the top."""
    count = len(verdicts)

    def toward(turns: float, distance: float, origin: Point = center) -> Point:
        angle = 2 * math.pi * turns / count
        return origin[0] - distance * math.sin(angle), origin[1] - distance * math.cos(angle)

    for index, (resource, verdict) in enumerate(verdicts.items()):
        fill, stroke = _STYLES[verdict]
        dashed = verdict == "impossible"
        if count == 1:
            canvas.circle(*center, radius, fill=fill, stroke=stroke, dashed=dashed)
        else:
            tip = toward(index + 0.5, 1.8)
            corners = tip, toward(index, radius - 1, tip), toward(index + 1, radius - 1, tip)
            first, second, third = (f"{x:.2f} {y:.2f}" for x, y in corners)
            outline = f"M{first}L{second}A{radius - 1} {radius - 1} 0 0 0 {third}Z"
            canvas.path(outline, fill=fill, stroke=stroke, dashed=dashed)
        x, y = toward(index + 0.5, radius * 0.51 if count > 1 else 0)
        ink = {"preferred": "on-accent", "possible": "ink"}.get(verdict, "muted")
        if show_names and count == 1:
            canvas.text(x, y + 9, _SHORT_LABELS[verdict], size=13, color=ink, anchor="middle")
            y -= 13
        elif show_names:
            max_width = radius * 0.92
            canvas.text(
                x,
                y - 9,
                resource_label(resource),
                size=13,
                color=ink,
                bold=True,
                anchor="middle",
                max_width=max_width,
            )
            y += 13
        if verdict == "any":
            canvas.line((x - 4, y), (x + 4, y), color=ink, width=2)
        elif verdict == "preferred":
            canvas.icon(x, y, "star", color=ink, scale=0.9 if show_names else max(0.75, radius / 26 / count))
        else:
            canvas.icon(x, y, "cross" if dashed else "check", color=ink, scale=max(0.65, radius / 36 / count))


def _draw_summary(
    canvas: Canvas,
    width: float,
    height: float,
    graph: "nx.DiGraph[str]",
    hints: Sequence[ResourceHints],
    best_mask: int | None,
) -> None:
    order = " above ".join(resource_label(provider.resource) for provider in hints) if len(hints) > 1 else ""
    note = f"There are too many masks to draw as circles, so each of the {len(graph)} is a small box"
    if order:
        note += f" ({order})"
    top = canvas.paragraph(0, 0, width, f"{note}.", size=13, color="muted").bottom
    layers = layers_of(graph)
    step = min((width - 112) / max(map(len, layers)), 26)
    for layer, y in zip(layers, spread(len(layers), height - 8, top + 4), strict=True):
        size = graph.nodes[layer[0]]["layer"]
        canvas.text(0, y, format_count(size, "NUMA node"), size=13, color="muted")
        for name, x in zip(layer, spread(len(layer), 112, width, max_step=step), strict=True):
            data = graph.nodes[name]
            with canvas.group(tooltip=_tooltip(str(name), data)):
                rows = spread(len(hints), y - 12, y + 12)
                for verdict, row in zip(data["hints"].values(), rows, strict=True):
                    _draw_cell(canvas, Box.around(x, row, step - 3, 24 / len(hints) - 2.5), verdict)
            if data["mask"] == best_mask:
                canvas.rect(
                    x - step / 2 - 1,
                    y - 14,
                    step + 2,
                    28,
                    fill="none",
                    stroke="mask",
                    stroke_width=3,
                    radius=4,
                )


def _draw_cell(canvas: Canvas, box: Box, verdict: Verdict) -> None:
    fill, stroke = _STYLES[verdict]
    if verdict == "impossible":
        canvas.rect(box.x, box.y, box.width, box.height, fill="ground")  # keeps the tooltip easy to hit
        canvas.circle(box.cx, box.cy, 1.5, fill="muted")
    else:
        canvas.rect(box.x, box.y, box.width, box.height, fill=fill, stroke=stroke, stroke_width=1, radius=1.5)


def _tooltip(name: str, data: _MaskAttributes) -> str:
    facts = (
        f"{count_text(data['free'][resource], resource)} free, {_VERDICT_LABELS[verdict]}"
        for resource, verdict in data["hints"].items()
    )
    return f"{name}: {'; '.join(facts)}"


def draw_legend(
    canvas: Canvas, x: float, y: float, width: float, hardware: Hardware, hints: Sequence[ResourceHints]
) -> None:
    """Draw the legend for the symbols that `draw_lattice` uses."""
    has_no_preference = [provider.hints is None for provider in hints]
    for verdict, meaning in _LEGEND.items():
        if not any(has_no_preference) if verdict == "any" else all(has_no_preference):
            continue
        box = canvas.paragraph(x + 38, y, width - 38, meaning, size=13)
        middle = y + max(box.height, 20) / 2
        if len(hardware.nodes) > MAX_LATTICE_NODES:
            _draw_cell(canvas, Box.around(x + 14, middle, 10, 20), verdict)
        else:
            _draw_circle(canvas, (x + 14, middle), 13, {"": verdict})
        y += max(box.height, 24) + 8
