"""Draw whether a pod fits on each node, and how the nodes' rejection reasons form the `FailedScheduling` message.

Each node is drawn as a *card*, which is a box with one bar per resource. The node's rejection reasons appear on the
card's bottom edge as rounded labels, called *pills*. The event message is below the cards, and each reason in the
message gets its own box, called a *chip*.
"""

from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING

from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY, PODS
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cycle import Decision
from kubedev.views.diagrams.node_fits import NodeFit, ResourceComparison, read_node_fits
from kubedev.views.drawing import WIDTH, Box, Canvas, Diagram, Point, Table, spread, text_width
from kubedev.views.drawing.surface import replaced_on_slides

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["draw_fits"]

MAX_CARDS = 3

_LABELS = {CPU: "CPU", MEMORY: "Memory", EPHEMERAL_STORAGE: "Storage", PODS: "Pods", "nvidia.com/gpu": "GPU"}
_ROW_HEIGHT = 56
_PILL_STEP = 28
_OVERFLOW_SHARE = (
    1 / 3
)  # The fraction of a bar's width that is set aside for requests that exceed allocatable.
_MAX_CHIPS = 5
_MAX_TICKS = 24


def draw_fits(
    decision: Decision,
    nodes: Sequence[NodeInfo],
    title: str,
    caption: str = "",
    *,
    resources: Sequence[str] = (),
    width: float = WIDTH,
    show_message: bool = True,
) -> Diagram:
    """Draw a card for each of up to three nodes. A resource has the same scale on every card.

    Every resource in `resources` gets a bar, even if the pod doesn't request it. If `show_message` is true, the
    scheduler's event message appears below the cards, and arrows lead from each node's reasons to the message.
    """
    node_fits = read_node_fits(decision, nodes, resources)
    shown = _pick_nodes(node_fits, min(MAX_CARDS, max(int(width // 340), 1)))
    canvas = Canvas(width)
    legend = [
        ("other", "other pods"),
        ("accent", "this pod"),
        ("unhealthy", "shortfall"),
    ]
    with canvas.part("nodes"), canvas.unit():
        top = _draw_legend(canvas, legend)
    if len(shown) < len(node_fits):
        note = f"These are {len(shown)} of the {len(node_fits)} nodes. The table has all of them."
        top = canvas.paragraph(0, top - 4, width, note, size=13, color="muted").bottom + 8
    card_width = (width - 16 * (len(shown) - 1)) / max(len(shown), 1)
    pill_rows = [_pill_rows(node.reasons, card_width - 8) for node in shown]
    bars_height = 54 + _ROW_HEIGHT * max((len(node.comparisons) for node in shown), default=0)
    height = bars_height + 22 + _PILL_STEP * (max([1, *map(len, pill_rows)]) - 1)
    scales = _scales(shown, card_width - 32)
    with canvas.part("nodes"):
        canvas.keep_scale("x", 0, width)
    arrow_starts: list[tuple[str, Point]] = []
    for index, (node, rows) in enumerate(zip(shown, pill_rows, strict=True)):
        card = Box(index * (card_width + 16), top, card_width, height)
        with canvas.part("nodes"):
            _draw_card(canvas, card, node, scales)
        with canvas.part("nodes"), canvas.detail() if show_message else nullcontext():
            arrow_starts += _draw_reasons(
                canvas, card, rows, with_lines=show_message and not decision.node_name
            )
    if show_message:
        with canvas.part("message"), _message_on_slides(canvas, top + height + 58, decision, node_fits):
            _draw_message(canvas, top + height + 58, decision, arrow_starts)
    alt = " ".join([f"{title}.", *(f"{node.name}: {', '.join(node.reasons) or 'fits'}." for node in shown)])
    return Diagram(
        canvas, title, caption, alt=alt, tables=[_table(node_fits)], graph=_graph(decision, node_fits)
    )


def _pick_nodes(nodes: Sequence[NodeFit], max_cards: int) -> list[NodeFit]:
    """Choose the nodes to draw. To show a variety of results, prefer the first node with each set of reasons."""
    first_with = {node.reasons: index for index, node in reversed(list(enumerate(nodes)))}
    ranked = sorted(range(len(nodes)), key=lambda index: first_with[nodes[index].reasons] != index)
    return [nodes[index] for index in sorted(ranked[:max_cards])]


def _draw_legend(canvas: Canvas, entries: Sequence[tuple[str, str]]) -> float:
    """Draw the legend, and return the y coordinate at which the cards start."""
    x, y = 0.0, 10.0
    for color, meaning in (*entries, ("ink", "allocatable")):
        needed = 26 + text_width(meaning, 13)
        if x + needed > canvas.width:
            x, y = 0, y + 24
        if color == "ink":
            canvas.rect(x + 15, y - 10, 3, 20, fill=color)
        else:
            canvas.rect(x, y - 7, 20, 14, fill=color, radius=2)
        canvas.text(x + 26, y, meaning, size=13, color="muted")
        x += needed + 22
    return y + 20


def _scales(nodes: Sequence[NodeFit], available_width: float) -> dict[str, float]:
    """Return pixels per unit for each resource, so that the longest bar fits and nothing is cut off."""
    scales: dict[str, float] = {}
    for comparison in (comparison for node in nodes for comparison in node.comparisons):
        scale = min(
            available_width * (1 - _OVERFLOW_SHARE) / max(comparison.allocatable, 1),
            available_width / max(comparison.requested + comparison.request, 1),
        )
        scales[comparison.resource] = min(scale, scales.get(comparison.resource, scale))
    return scales


def _draw_card(canvas: Canvas, card: Box, node: NodeFit, scales: dict[str, float]) -> None:
    passed = node.checked and not node.reasons
    outline, weight = ("free", 2.2) if passed else ("edge", 1.3)
    canvas.rect(card.x, card.y, card.width, card.height, stroke=outline, stroke_width=weight, radius=12)
    canvas.icon(card.x + 27, card.y + 25, "node", scale=0.8)
    color = "free" if passed else "unhealthy" if node.reasons else "muted"
    with canvas.detail() if node.checked and node.reasons else nullcontext():
        verdict = canvas.text(
            card.right - 16, card.y + 25, node.verdict, size=13, color=color, bold=True, anchor="end"
        )
    canvas.text(card.x + 46, card.y + 25, node.name, size=16, bold=True, max_width=verdict.x - card.x - 52)
    for row, comparison in enumerate(node.comparisons):
        area = Box(card.x + 16, card.y + 73 + _ROW_HEIGHT * row, card.width - 32, 24)
        with canvas.group(opacity=None if node.checked else 0.35):
            _draw_bar(canvas, area, comparison, scales[comparison.resource])
        _draw_labels(canvas, area, comparison, node.checked)


def _draw_bar(canvas: Canvas, area: Box, comparison: ResourceComparison, scale: float) -> None:
    def segment(start: int, end: int, color: str) -> None:
        if end > start:
            canvas.rect(area.x + start * scale, area.y, (end - start) * scale, area.height, fill=color)

    total = comparison.requested + comparison.request
    limit = area.x + max(comparison.allocatable, 0) * scale
    canvas.rect(area.x, area.y, limit - area.x, area.height, fill="panel", stroke="line", stroke_width=1)
    segment(0, comparison.requested, "other")
    segment(comparison.requested, min(total, comparison.allocatable), "accent")
    segment(max(comparison.requested, comparison.allocatable), total, "unhealthy")
    if (
        comparison.resource not in (CPU, MEMORY, EPHEMERAL_STORAGE, PODS)
        and total <= _MAX_TICKS
        and scale >= 8
    ):
        for unit in range(1, total):
            canvas.rect(area.x + unit * scale - 0.75, area.y, 1.5, area.height, fill="card")
    canvas.rect(limit - 1.5, area.y - 4, 3, area.height + 8, fill="ink")


def _draw_labels(canvas: Canvas, area: Box, comparison: ResourceComparison, checked: bool) -> None:
    overflow = area.width * _OVERFLOW_SHARE
    y, limit_x = area.y - 13, area.right - overflow
    insufficient = checked and comparison.insufficient
    label = _LABELS.get(comparison.resource, comparison.resource)
    name = canvas.text(area.x, y, label, size=13, bold=True, max_width=(limit_x - area.x) / 2)
    color = "unhealthy" if insufficient else "muted"
    available_width = limit_x - name.right - 10
    # If the arithmetic is too long to fit, leave out the shortfall label (such as "2 short") and use its space too.
    if text_width(comparison.arithmetic, 13, bold=insufficient) > available_width + 2:
        available_width += overflow
        canvas.text(
            area.right,
            y,
            comparison.arithmetic,
            size=13,
            color=color,
            bold=insufficient,
            anchor="end",
            max_width=available_width,
        )
        return
    with nullcontext() if insufficient else canvas.detail():
        canvas.text(
            limit_x - 6, y, comparison.arithmetic, size=13, color=color, bold=insufficient, anchor="end"
        )
    if insufficient:
        missing = f"{comparison.shortfall} short"
        canvas.text(limit_x + 8, y, missing, size=13, color=color, bold=True, max_width=overflow + 4)
    elif checked and comparison.request > 0:
        canvas.icon(limit_x + 17, area.cy, "check", color="free", scale=0.7)


def _pill_width(reason: str, available_width: float) -> float:
    return min(text_width(reason, 13) + 16, available_width)


def _pill_rows(reasons: Sequence[str], available_width: float) -> list[list[str]]:
    rows: list[list[str]] = []
    for reason in reasons:
        if (
            not rows
            or sum(_pill_width(other_reason, available_width) + 6 for other_reason in rows[-1])
            + _pill_width(reason, available_width)
            > available_width
        ):
            rows.append([])
        rows[-1].append(reason)
    return rows


def _draw_reasons(
    canvas: Canvas, card: Box, rows: list[list[str]], with_lines: bool
) -> list[tuple[str, Point]]:
    """Draw a node's reasons on its card's bottom edge. Return the point at which each one's arrow starts."""
    available_width = card.width - 8
    pills: list[tuple[str, Box]] = []
    for index, row in enumerate(rows):
        widths = [_pill_width(reason, available_width) for reason in row]
        x = card.cx - (sum(widths) + 6 * (len(row) - 1)) / 2
        for reason, width in zip(row, widths, strict=True):
            pills.append((reason, Box(x, card.bottom - 12 - _PILL_STEP * (len(rows) - 1 - index), width, 24)))
            x += width + 6
    arrow_starts = []
    for reason, pill in pills:
        below = [other for _, other in pills if other.y > pill.y]
        choices = (pill.cx, pill.x + 14, pill.right - 14)
        x = next((x for x in choices if not any(box.x - 4 < x < box.right + 4 for box in below)), pill.cx)
        arrow_starts.append((reason, (x, card.bottom + 12)))
        if below and with_lines:
            canvas.line((x, pill.bottom), (x, card.bottom + 12), color="unhealthy", width=1.8)
    for reason, pill in pills:
        with canvas.unit():
            canvas.rect(pill.x, pill.y, pill.width, 24, fill="unhealthy-soft", stroke="unhealthy", radius=12)
            canvas.text(
                pill.cx,
                pill.cy,
                reason,
                size=13,
                color="unhealthy",
                anchor="middle",
                max_width=available_width - 12,
            )
    return arrow_starts


def _counted_reasons(decision: Decision) -> dict[str, str]:
    """Map each reason to its part of the message, such as `2 Insufficient cpu`, in the message's order."""
    counts = decision.found.statuses.reasons(decision.num_all_nodes) if decision.found else {}
    return dict(sorted(((reason, f"{n} {reason}") for reason, n in counts.items()), key=lambda item: item[1]))


def _draw_message(
    canvas: Canvas, top: float, decision: Decision, arrow_starts: Sequence[tuple[str, Point]]
) -> None:
    """Draw the scheduler's event message. If there is room, each reason gets a box (chip) that the arrows point to."""
    if decision.node_name:
        canvas.panel(0, top, canvas.width, 84)
        _draw_event_name(canvas, top, "Scheduled", "free")
        pod = f"{decision.pod.namespace}/{decision.pod.name}"
        text = f"Successfully assigned {pod} to {decision.node_name}"
        canvas.text(156, top + 28, text, mono=True, max_width=canvas.width - 170)
        return
    parts = _counted_reasons(decision)
    prefix = f"0/{decision.num_all_nodes} nodes are available:"
    head = f"{prefix} {', '.join(parts.values())}."
    left = 156 + text_width(prefix, 14, mono=True) + 8
    available_width = canvas.width - left - 16 * len(parts)
    as_chips = decision.message.startswith(head) and 0 < len(parts) <= min(_MAX_CHIPS, available_width // 130)
    widths = _shrink_to_fit(
        [text_width(part, 14, bold=True, mono=True) + 18 for part in parts.values()], available_width
    )
    rest = decision.message.removeprefix(head).strip() if as_chips else decision.message

    scratch_canvas = Canvas(canvas.width)  # the panel goes behind the text, so measure the text first
    heights = [
        scratch_canvas.paragraph(0, 0, width - 16, part, bold=True, mono=True).height + 10
        for part, width in zip(parts.values(), widths, strict=True)
        if as_chips
    ]
    rest_top = top + 13 + (max(heights) + 8 if heights else 0)
    rest_height = scratch_canvas.paragraph(0, 0, canvas.width - 170, rest, size=13, mono=True).height
    canvas.panel(0, top, canvas.width, max(rest_top - top + rest_height + 13, 84))
    _draw_event_name(canvas, top, "FailedScheduling", "unhealthy")
    with canvas.aside() if as_chips else nullcontext():
        canvas.paragraph(156, rest_top, canvas.width - 170, rest, size=13, mono=True, color="muted")
    if not as_chips:
        return
    canvas.text(156, top + 28, prefix, mono=True)
    for index, ((reason, part), width, height) in enumerate(zip(parts.items(), widths, heights, strict=True)):
        chip = canvas.rect(left, top + 13, width, height, fill="unhealthy-soft", stroke="unhealthy", radius=6)
        canvas.paragraph(left + 9, chip.y + 5, width - 16, part, color="unhealthy", bold=True, mono=True)
        canvas.text(chip.right + 1, top + 28, "," if index < len(parts) - 1 else ".", mono=True)
        starts = sorted(point for name, point in arrow_starts if name == reason)
        with canvas.detail():
            for start, x in zip(starts, spread(len(starts), chip.x, chip.right, max_step=60), strict=True):
                canvas.curve(start, (x, chip.y - 1), color="unhealthy", width=1.8, arrow=True, vertical=True)
        left = chip.right + 16


def _message_on_slides(
    canvas: Canvas, top: float, decision: Decision, nodes: Sequence[NodeFit]
) -> AbstractContextManager[None]:
    """Give slides a message that names the nodes behind each reason, because it has no cards above it there."""
    parts = _counted_reasons(decision)
    if not 0 < len(parts) <= _MAX_CHIPS or not all(part in decision.message for part in parts.values()):
        return nullcontext()
    slide = Canvas(canvas.width)
    slide.text(0, top + 10, f"0/{decision.num_all_nodes} nodes are available:", size=13, mono=True)
    width = min(max(text_width(part, 13, bold=True, mono=True) for part in parts.values()) + 20, 440)
    for row, (reason, part) in enumerate(parts.items()):
        chip = slide.rect(
            0, top + 34 + 44 * row, width, 32, fill="unhealthy-soft", stroke="unhealthy", radius=6
        )
        slide.text(10, chip.cy, part, size=13, color="unhealthy", bold=True, mono=True, max_width=width - 16)
        if names := ", ".join(node.name for node in nodes if reason in node.reasons):
            slide.arrow((width + 60, chip.cy), (width + 4, chip.cy), color="unhealthy")
            slide.text(width + 68, chip.cy, names, size=13, bold=True, max_width=240)
    return replaced_on_slides(canvas, slide, "The message counts the nodes for each reason")


def _draw_event_name(canvas: Canvas, top: float, name: str, color: str) -> None:
    with canvas.detail():
        canvas.text(16, top + 28, name, size=13, color=color, bold=True, mono=True)
        canvas.text(16, top + 47, "event message", size=13, color="muted")


def _shrink_to_fit(wanted_widths: Sequence[float], available_width: float) -> list[float]:
    """Return the widths, with the largest ones reduced until their total fits in the available room."""
    for index, width in enumerate(sorted(wanted_widths)):
        equal_share = available_width / (len(wanted_widths) - index)
        if width > equal_share:
            return [min(wanted_width, equal_share) for wanted_width in wanted_widths]
        available_width -= width
    return list(wanted_widths)


def _table(nodes: Sequence[NodeFit]) -> Table:
    resources = tuple(comparison.resource for node in nodes[:1] for comparison in node.comparisons)
    rows = tuple(
        (
            node.name,
            *(comparison.arithmetic for comparison in node.comparisons),
            node.verdict,
            ", ".join(node.reasons) or "none",
        )
        for node in nodes
    )
    caption = "Other pods' requests + this pod's request, compared with allocatable"
    return Table(caption, ("Node", *resources, "Result", "Reasons"), rows)


def _graph(decision: Decision, nodes: Sequence[NodeFit]) -> "nx.DiGraph[str]":
    """Link the pod to each node, and each node to its reasons. A reason's in-degree is its count in the message."""
    import networkx as nx

    graph: nx.DiGraph[str] = nx.DiGraph()
    pod = f"pod {decision.pod.name}"
    graph.add_node(pod, label=decision.pod.name, kind="pod", layer=0)
    for node in nodes:
        graph.add_node(node.name, kind="node", layer=1)
        graph.add_edge(pod, node.name)
        for reason in node.reasons:
            graph.add_node(reason, kind="reason", color="unhealthy", layer=2)
            graph.add_edge(node.name, reason, color="unhealthy")
    return graph
