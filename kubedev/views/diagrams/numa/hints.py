"""Draw the topology hints that one resource returns for a request.

A hint is a set of NUMA nodes (a mask) that can satisfy the request, together with whether that mask is preferred.
"""

from collections.abc import Sequence

from kubedev.api._words import join_words
from kubedev.kubelet.topology.bitmask import nodes_of
from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.hints import ResourceHints, hints_as_tuple
from kubedev.views.diagrams.numa.lattice import draw_lattice, draw_legend, mask_table, with_devices
from kubedev.views.diagrams.numa.machine import Hardware, count_text, mask_label, resource_label
from kubedev.views.drawing import WIDTH, Box, Canvas, Diagram, text_width

__all__ = [
    "LATTICE_HEIGHT",
    "LATTICE_WIDTH",
    "PANEL",
    "draw_hint",
    "draw_hint_list",
    "draw_hints",
    "hint_label",
    "hint_width",
]

LATTICE_WIDTH, LATTICE_HEIGHT = 684, 312
PANEL = Box(698, 0, WIDTH - 698, 266)
_ROW_HEIGHT = 27


def hint_label(hint: TopologyHint, separator: str = ",") -> str:
    """Return a hint's mask, such as `{0,1}`, or "any" if it has none."""
    mask = hint.numa_node_affinity
    return "any" if mask is None else mask_label(nodes_of(mask), separator)


def hint_text(hint: TopologyHint) -> str:
    """Return a hint's mask as the labs write it, such as `{0, 1, 2, 3}`. Only a very long one uses ranges."""
    nodes = nodes_of(hint.numa_node_affinity or 0)
    return "{" + ", ".join(map(str, nodes)) + "}" if 0 < len(nodes) <= 8 else hint_label(hint, ", ")


def hint_width(hint: TopologyHint) -> float:
    """Return the width that `draw_hint` needs."""
    return text_width(hint_text(hint), 13, bold=True) + (16 if hint.preferred else 0) + 14


def draw_hint(
    canvas: Canvas, x: float, y: float, hint: TopologyHint, *, picked: bool = False, dropped: bool = False
) -> None:
    """Draw a hint that starts at `x`, with a star if it is preferred.

    Set `picked` to outline the hint, or `dropped` to cross it out.
    """
    width = hint_width(hint)
    if picked:
        canvas.rect(x + 1, y - 12, width - 2, 24, fill="accent-soft", stroke="mask", stroke_width=2, radius=8)
    if hint.preferred:
        canvas.icon(x + 13, y, "star", color="muted" if dropped else "preferred", scale=0.66)
    color = "muted" if dropped else "ink"
    canvas.text(x + width - 7, y, hint_text(hint), size=13, color=color, bold=not dropped, anchor="end")
    if dropped:
        canvas.line((x + 5, y + 1), (x + width - 5, y + 1), color="muted", width=1.2)


def draw_hint_list(
    canvas: Canvas,
    area: Box,
    hints: Sequence[TopologyHint],
    *,
    picked: TopologyHint | None = None,
    dropped: Sequence[TopologyHint] = (),
    total: int = 0,
) -> None:
    """Fill an area with rows of hints, and say how many didn't fit.

    The hint given as `picked` is outlined and always shown. The hints in `dropped` are crossed out. `total` is the
    number of hints if `hints` has only the first ones.
    """
    rows = int(area.height // _ROW_HEIGHT)

    def place(listed: Sequence[TopologyHint], reserved_width: float) -> list[tuple[TopologyHint, float, int]]:
        positions, x, row = [], area.x, 0
        for hint in listed:
            if x + hint_width(hint) > area.right and row + 1 < rows:
                x, row = area.x, row + 1
            if x + hint_width(hint) > area.right - (reserved_width if row + 1 == rows else 0):
                break
            positions.append((hint, x, row))
            x += hint_width(hint)
        return positions

    positions = place(hints, 0)
    if len(positions) < len(hints):
        total = total or len(hints)
        positions = place(sorted(hints, key=lambda hint: hint != picked), 78 if total < 1000 else 96)
        omitted_note = f"+{total - len(positions)} more" if total < 100_000 else "many more"
        canvas.text(
            area.right,
            area.y + (rows - 0.5) * _ROW_HEIGHT,
            omitted_note,
            size=13,
            color="muted",
            anchor="end",
        )
    for hint, x, row in positions:
        draw_hint(
            canvas,
            x,
            area.y + (row + 0.5) * _ROW_HEIGHT,
            hint,
            picked=hint == picked,
            dropped=hint in dropped,
        )


def draw_hints(hardware: Hardware, hints: ResourceHints, *, control: str | None = None) -> Diagram:
    """Draw every mask, and show which of them one resource offers as hints.

    In an interactive diagram, clicking a device changes one of the diagram's inputs. `control` is that input's name.
    """
    canvas = Canvas()
    graph = draw_lattice(canvas, LATTICE_WIDTH, LATTICE_HEIGHT, hardware, [hints], control=control)
    title, reason = _explain(hardware, hints)
    with canvas.aside():
        canvas.panel(PANEL.x, 0, PANEL.width, PANEL.height)
        inner = PANEL.inset(16)
        canvas.text(inner.x, 24, f"{resource_label(hints.resource)} hints", bold=True, max_width=inner.width)
        if hints.hints:
            draw_hint_list(
                canvas, Box(inner.x - 6, 40, inner.width + 6, 4 * _ROW_HEIGHT), hints_as_tuple(hints.hints)
            )
        else:
            canvas.text(
                inner.x, 54, "no preference" if hints.hints is None else "an empty list", color="muted"
            )
        canvas.line((inner.x, 156), (inner.right, 156), color="line")
        canvas.paragraph(inner.x, 168, inner.width, reason)
        draw_legend(canvas, PANEL.x, PANEL.bottom + 16, PANEL.width, hardware, [hints])
    listed = ", ".join(
        f"{hint_text(h)} (preferred)" if h.preferred else hint_text(h)
        for h in hints_as_tuple(hints.hints)[:16]
    )
    alt = f"{title}. {reason}"
    if listed:
        alt += f" The first hints are {listed}."
    return Diagram(
        canvas,
        title,
        "A mask is a set of NUMA nodes. It gets a hint if enough devices are free on them.",
        alt=alt.strip(),
        tables=[mask_table(graph, [hints]), hardware.table()],
        graph=with_devices(graph, hardware),
    )


def describe_shortage(hardware: Hardware, hints: ResourceHints) -> str:
    """Say how much the pod needs and how much is free. Return "" if the machine has enough."""
    components = [one for one in hardware.components if one.resource == hints.resource]
    free = sum(one.usable or one.mark == "taken" for one in components)
    if not components or free >= hints.request:
        return ""
    return f"The pod needs {count_text(hints.request, hints.resource)}, but the machine has {free or 'none'} free."


def _explain(hardware: Hardware, hints: ResourceHints) -> tuple[str, str]:
    """Return the diagram's title and a short explanation of it."""
    request, label = count_text(hints.request, hints.resource), resource_label(hints.resource)
    if hints.hints is None:
        reason = f"No {label} reports a NUMA node, so the Device Manager returns no preference."
        if shortage := describe_shortage(hardware, hints):
            return f"There is no NUMA preference, but too few {label}s are free", f"{reason} {shortage}"
        return f"Any mask will do for {request}", reason
    listed = hints_as_tuple(hints.hints)
    if not listed:
        free = hardware.free(hints.resource, hardware.nodes)
        reason = f"The NUMA nodes have {count_text(free, hints.resource)} free in total."
        if any(component.resource == hints.resource for component in hardware.devices(None)):
            reason += " Devices with no NUMA node aren't counted."
        return f"No mask can provide {request}", reason
    preferred = [hint_text(hint) for hint in listed if hint.preferred]
    size = hints.min_affinity_size or 0
    noun = "NUMA nodes" if size > 1 else "NUMA node"
    reason = f"On this hardware, the request needs at least {size} {noun}. Wider masks are never preferred."
    if not preferred:
        return f"A request for {request} fits, but no mask is preferred", reason
    if len(preferred) == 1:
        return f"For {request}, the only preferred mask is {preferred[0]}", reason
    names = join_words(preferred) if len(preferred) <= 3 else f"{len(preferred)} masks"
    return f"For {request}, {names} are preferred", reason
