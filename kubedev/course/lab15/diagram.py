"""Draw what the scheduler's allocator decided about each GPU for one claim."""

import networkx as nx

from kubedev.course.lab15.clusters import FLEET, Fleet, allocated, claim, pod_with_claim, start
from kubedev.scheduler.dra.steps import Look
from kubedev.views.drawing import Canvas, Diagram, Table, spread
from kubedev.views.drawing.canvas import DeviceMark

__all__ = ["draw_claim", "draw_gpus"]

_Results = dict[tuple[str, str], tuple[DeviceMark, str]]
"""The mark and the note of each device, by node and name."""

_NOTES = {
    Look.TAKEN: "would also fit",
    Look.GIVEN_BACK: "too few match",
    Look.TOO_FEW: "too few match",
    Look.NOT_SELECTED: "too small",
    Look.CONSTRAINED: "other switch",
    Look.IN_USE: "in use",
}


def _allocate(manifest: str) -> _Results:
    """Record the allocator's steps while the nodes are cordoned, and then let the scheduler place the pod."""
    with start() as cluster:
        for node in FLEET:
            cluster.cordon(node)
        cluster.apply(manifest)
        cluster.apply(pod_with_claim("trainer", "gpus"))
        results: _Results = {}
        for allocation in cluster.try_claims("trainer"):
            for step in allocation.looks():
                results[allocation.node, step.device.device] = "free", _NOTES[step.look]
        cluster.kubectl(f"uncordon {' '.join(FLEET)}")
        return results | dict.fromkeys(allocated(cluster, "trainer"), ("taken", "allocated"))


def _draw_nodes(
    canvas: Canvas, x: float, width: float, fleet: Fleet, results: _Results, default: str
) -> None:
    for row, (node, gpus) in enumerate(fleet.items()):
        top = 182 * row
        canvas.panel(x, top, width, 172, f"ResourceSlice of {node}", icon="node")
        for index, center in enumerate(spread(len(gpus), x + 8, x + width - 8, 170)):
            gpu, (mark, note) = gpus[index], results.get((node, f"d{index}"), ("free", default))
            rejected = note in (_NOTES[Look.NOT_SELECTED], _NOTES[Look.CONSTRAINED])
            with canvas.group(opacity=0.35 if rejected else None):
                canvas.gpu(center, top + 72, f"d{index}", mark)
            canvas.text(
                center, top + 117, f"{gpu.model}, {gpu.memory}Gi", bold=True, size=13, anchor="middle"
            )
            canvas.text(center, top + 135, f"switch {gpu.switch}", size=13, color="muted", anchor="middle")
            color = "accent" if mark == "taken" else "unhealthy" if rejected else "muted"
            canvas.text(center, top + 155, note, size=13, color=color, bold=color != "muted", anchor="middle")


def draw_gpus(fleet: Fleet, taken: tuple[str, str] | None = None) -> Diagram:
    """Draw the GPUs of a question."""
    canvas = Canvas(490)
    _draw_nodes(canvas, 0, 490, fleet, {taken: ("taken", "allocated")} if taken else {}, "")
    sizes = ", ".join(f"d{n} has {gpu.memory}Gi" for gpus in fleet.values() for n, gpu in enumerate(gpus))
    return Diagram(canvas, f"The node's GPUs: {sizes}." + (f" The claim gets {taken[1]}." if taken else ""))


def draw_claim(count: int, memory: int, same_switch: bool) -> Diagram:
    """Allocate a claim in a new cluster, and draw the result for each GPU."""
    results = _allocate(claim("gpus", count=count, memory=memory, same_switch=same_switch))
    taken = [key for key, (mark, _) in results.items() if mark == "taken"]
    canvas = Canvas()
    card = canvas.card(
        0, 97, 270, 160, "ResourceClaim", "used by the pod trainer", icon="file", color="accent"
    )
    lines = (
        ("Count", str(count)),
        ("Selector", f"memory ≥ {memory}Gi" if memory else "none"),
        ("Constraint", "same switch" if same_switch else "none"),
    )
    for index, (label, value) in enumerate(lines):
        canvas.text(16, 176 + 27 * index, label, color="muted")
        canvas.text(112, 176 + 27 * index, value, bold=True)
    _draw_nodes(canvas, 400, 652, FLEET, results, "not examined")
    for row, node in enumerate(FLEET):
        chosen = any(node == pool for pool, _ in taken)
        end = (397, 86 + 182 * row)
        canvas.curve(card.east, end, color="accent" if chosen else "edge", dashed=not chosen, arrow=True)

    graph: nx.DiGraph[str] = nx.DiGraph()
    graph.add_node("claim", label="ResourceClaim", kind="file", layer=0)
    rows = []
    for node, gpus in FLEET.items():
        graph.add_node(node, label=node, kind="node", layer=2)
        for index, gpu in enumerate(gpus):
            name = f"d{index}"
            mark, note = results.get((node, name), ("free", "not examined"))
            graph.add_node(f"{node}/{name}", label=name, mark=mark, layer=1)
            graph.add_edge(f"{node}/{name}", node)
            rows.append((node, name, gpu.model, f"{gpu.memory}Gi", str(gpu.switch), note))
    graph.add_edges_from(("claim", f"{node}/{name}") for node, name in taken)
    if taken:
        *others, last = sorted(name for _, name in taken)
        names = f"{', '.join(others)} and {last}" if others else last
        title = f"The claim gets {names} on {taken[0][0]}"
        caption = (
            "On each node, the scheduler tries the devices in order and stops when the claim is satisfied."
        )
    else:
        title = "No node can satisfy the claim, so the pod stays Pending"
        caption = "A single node has to provide all of the GPUs that the claim asks for."
    table = Table("GPUs", ("Node", "Device", "Model", "Memory", "Switch", "Result"), tuple(rows))
    return Diagram(canvas, title, caption, tables=[table], graph=graph)
