"""Show whether a pod is *aligned*, which means that its CPUs, memory and devices are on the same NUMA node.

A pod's *placement* is the CPUs, memory and devices that it got. A `Hardware` object describes a machine along with one
pod's placement on it.
"""

from collections import Counter

from kubedev.views.diagrams.numa.hardware import MAX_DETAILED_NODES, draw_hardware
from kubedev.views.diagrams.numa.machine import Hardware, nodes_text, resource_label
from kubedev.views.drawing import WIDTH, Canvas, Diagram, spread

__all__ = [
    "PANEL_HEIGHT",
    "PANEL_WIDTH",
    "describe_placement",
    "draw_alignment",
    "draw_panel",
    "draw_placement",
    "is_aligned",
]

PANEL_WIDTH, PANEL_HEIGHT = 516, 420
_MAX_GRAPH_DEVICES = 2
_LEGEND = (
    ("taken", "this pod"),
    ("other", "another pod"),
    ("free", "free"),
    ("unknown", "reserved for the system"),
)


def is_aligned(hardware: Hardware) -> bool | None:
    """Return whether the pod's memory and devices are all on one NUMA node, or None if that can't be known."""
    if len(hardware.pod_memory_nodes) > 1 or any(
        source != target for source, target, _ in hardware.data_paths
    ):
        return False
    without_topology = set(hardware.devices(None)) & set(hardware.pod_components)
    return True if hardware.pod_memory_nodes and not without_topology else None


def _spread_is_unavoidable(hardware: Hardware) -> bool:
    """Return whether the pod has more of some resource than any one NUMA node has in total."""
    per_node = Counter((one.resource, node) for one in hardware.components for node in one.nodes)
    held = Counter(one.resource for one in hardware.pod_components if one.nodes)
    return is_aligned(hardware) is False and any(
        all(count > per_node[resource, node] for node in hardware.nodes) for resource, count in held.items()
    )


def describe_placement(hardware: Hardware) -> str:
    """Return a phrase such as "CPUs on NUMA node 0 and a GPU on NUMA node 1"."""
    phrases = []
    for resource in dict.fromkeys(component.resource for component in hardware.pod_components):
        components = [component for component in hardware.pod_components if component.resource == resource]
        label, nodes = (
            resource_label(resource),
            {node for component in components for node in component.nodes},
        )
        where = f"on {nodes_text(nodes)}" if nodes else "on an unknown NUMA node"
        unknown = sum(not component.nodes for component in components) if nodes else 0
        if unknown:
            where += f" (plus {unknown} whose NUMA node is unknown)"
        phrases.append(f"{f'one {label}' if len(components) - unknown == 1 else f'{label}s'} {where}")
    return " and ".join(phrases) or "no exclusive CPUs and no devices"


def draw_alignment(first: Hardware, second: Hardware) -> Diagram:
    """Draw two placements of a pod side by side. The diagram's `graph` attribute describes only the second one."""
    canvas = Canvas()
    with canvas.part("first"):
        draw_panel(canvas, 0, first)
    with canvas.part("second"):
        draw_panel(canvas, WIDTH - PANEL_WIDTH, second)
    return Diagram(
        canvas,
        "A GPU is closer to some CPUs and memory than to others",
        "The pod's CPUs, memory and GPU are blue. NUMA distance is a relative cost that the firmware reports.",
        alt=f"On the left, a pod has {describe_placement(first)}. On the right, it has {describe_placement(second)}.",
        tables=[first.table("Left"), second.table("Right")],
        graph=second.graph(),
    )


def draw_placement(hardware: Hardware, pod: str, *, control: str | None = None) -> Diagram:
    """Draw one pod's placement on a machine of any size. `pod` is the pod's name.

    In an interactive diagram, `control` is the name of one of the diagram's inputs. Clicking a device changes the
    value of that input.
    """
    canvas = Canvas()
    height = draw_hardware(Canvas(), 14, 44, WIDTH - 28, hardware).bottom + 42
    canvas.panel(0, 0, WIDTH, height)
    _draw_verdict(canvas, 0, hardware)
    draw_hardware(canvas, 14, 44, WIDTH - 28, hardware, control=control)
    canvas.legend(18, height - 21, _LEGEND)
    if len(hardware.nodes) > MAX_DETAILED_NODES:
        note = "Simplified for a large machine. Each dot is a CPU."
        canvas.text(WIDTH - 16, height - 21, note, size=13, color="muted", anchor="end")
    titles = {
        True: f"`{pod}` has everything on one NUMA node",
        False: f"`{pod}` sends its data across the interconnect",
        None: f"Nothing guarantees that `{pod}` is aligned",
    }
    title = titles[is_aligned(hardware)] if hardware.pod_components else f"Nothing is allocated to `{pod}`"
    if _spread_is_unavoidable(hardware):
        title = f"`{pod}` is too large for one NUMA node, so its data crosses the interconnect"
    caption = f"The pod has {describe_placement(hardware)}."
    return Diagram(canvas, title, caption, tables=[hardware.table()], graph=hardware.graph())


def draw_panel(canvas: Canvas, x: float, hardware: Hardware, *, only_node: int | None = None) -> None:
    """Draw the machine in a half-width panel, and say whether the pod is aligned.

    For a small machine, the panel also shows the topology as a simple tree. `only_node` limits the drawing to one
    NUMA node.
    """
    bottom = draw_hardware(Canvas(), 12, 42, PANEL_WIDTH - 24, hardware).bottom
    canvas.panel(x, 0, PANEL_WIDTH, max(PANEL_HEIGHT, bottom + 96))
    _draw_verdict(canvas, x, hardware)
    draw_hardware(canvas, x + 12, 42, PANEL_WIDTH - 24, hardware, only_node=only_node)
    with canvas.detail():
        max_devices = max(len(hardware.devices(node)) for node in hardware.nodes)
        if len(hardware.nodes) <= MAX_DETAILED_NODES and max_devices <= _MAX_GRAPH_DEVICES:
            _draw_graph(canvas, x + 10, bottom + 26, hardware, only_node)
        if hardware.distances and hardware.data_paths:
            _draw_distance(canvas, x + 402, bottom + 14, hardware)


def _draw_verdict(canvas: Canvas, x: float, hardware: Hardware) -> None:
    aligned = is_aligned(hardware)
    if aligned is None:
        return
    canvas.verdict(x + 24, 22, aligned)
    word, color = ("Aligned", "free") if aligned else ("Not aligned", "unhealthy")
    word = "Can't be aligned" if _spread_is_unavoidable(hardware) else word
    box = canvas.text(x + 42, 22, word, size=16, color=color, bold=True)
    sentence = "stays within one NUMA node" if aligned else "has to cross the interconnect"
    canvas.text(box.right + 10, 22, f"The pod's data {sentence}.")


def _draw_graph(canvas: Canvas, x: float, y: float, hardware: Hardware, only_node: int | None) -> None:
    graph = hardware.graph()
    numa_centers = {
        f"NUMA {node}": center
        for node, center in zip(hardware.nodes, spread(len(hardware.nodes), x, x + 376), strict=True)
        if only_node in (None, node)
    }
    if len(numa_centers) == 2:
        color = graph.edges[tuple(numa_centers)]["color"]
        canvas.line(
            *((center, y) for center in numa_centers.values()),
            color=color or "line",
            width=5 if color else 1.6,
        )
    for numa_node, center in numa_centers.items():
        leaves = [leaf for leaf in graph[numa_node] if graph.nodes[leaf]["kind"] != "numa"]
        widths = [27 if graph.nodes[leaf]["kind"] == "device" else 52 for leaf in leaves]
        left = center - (sum(widths) + 4 * (len(leaves) - 1)) / 2
        for leaf, width in zip(leaves, widths, strict=True):
            data, color, middle = graph.nodes[leaf], graph.edges[numa_node, leaf]["color"], left + width / 2
            canvas.line((center, y), (middle, y + 40), color=color or "line", width=3 if color else 1.6)
            if data["kind"] == "device":
                canvas.device(middle, y + 48, data["label"], data["mark"], size=26)
            else:
                canvas.rect(left, y + 36, width, 24, fill=color or "card", stroke=color or "line", radius=12)
                ink = "on-accent" if color else "muted"
                canvas.text(middle, y + 48, data["label"], size=13, color=ink, anchor="middle")
            left += width + 4
        canvas.rect(center - 39, y - 12, 78, 24, stroke="edge", radius=12)
        canvas.text(center, y, numa_node, size=13, bold=True, anchor="middle")


def _draw_distance(canvas: Canvas, x: float, y: float, hardware: Hardware) -> None:
    distance = max(hardware.distances[source][target] for source, target, _ in hardware.data_paths)
    longest = max(max(row) for row in hardware.distances.values())
    word, color = ("remote", "unhealthy") if is_aligned(hardware) is False else ("local", "accent")
    canvas.line((x - 10, y), (x - 10, y + 72), color="line", width=1.2)
    canvas.text(x, y + 9, "NUMA distance", size=13, color="muted")
    box = canvas.text(x, y + 36, str(distance), size=26, color=color, bold=True)
    canvas.text(box.right + 6, y + 40, word, color=color)
    canvas.rect(x, y + 58, 102 * distance / longest, 14, fill=color, radius=3)
