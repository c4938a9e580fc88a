"""A tour that puts each of the reader's functions in its place."""

import networkx as nx

from kubedev.lab import Step
from kubedev.views.drawing import Canvas, Diagram, Table

_STEPS = (
    (
        "List",
        "The kubelet learns about the devices",
        "A plugin registers and sends its list of devices. The functions from labs 02 and 03 handle both messages.",
    ),
    (
        "Schedule",
        "The scheduler sees only counts. A real one talks to kubelets through the API server",
        "`node_status` turns the list into two numbers. You write `pick_node`, which filters and scores the nodes, and "
        "`settle`, which hands each pod to a kubelet.",
    ),
    (
        "Admit",
        "The kubelet picks the pod's devices",
        "You write `align`, which applies the topology policy, and `admit`, which picks the IDs and calls the "
        "plugin's `Allocate`. Your `release` frees the devices again.",
    ),
    (
        "Restart",
        "Five new functions connect nine from earlier labs",
        "The kubelet records each allocation in a checkpoint, and the function from lab 08 reads it after a restart.",
    ),
)
FUNCTIONS = {
    "check_register": ("02", "kubelet", 0),
    "handle_update": ("03", "kubelet", 0),
    "node_status": ("00", "kubelet", 1),
    "fits": ("09", "scheduler", 1),
    "gpu_score": ("10", "scheduler", 1),
    "topology_hints": ("05", "kubelet", 2),
    "admits": ("06", "kubelet", 2),
    "devices_to_allocate": ("04", "kubelet", 2),
    "restore_allocations": ("08", "kubelet", 3),
}
"""The reader's functions, each with its lab, its component, and the step of the tour that introduces it."""
WIRING = {
    "pick_node": ("20", "scheduler", 1),
    "settle": ("20", "scheduler", 1),
    "align": ("20", "kubelet", 2),
    "admit": ("20", "kubelet", 2),
    "release": ("20", "kubelet", 2),
}
"""The same for the functions that the reader writes in this lab."""
_MESSAGES = (
    ("plugin", "kubelet", "devices", 0, 92),
    ("kubelet", "scheduler", "counts", 1, 128),
    ("scheduler", "kubelet", "pod", 2, 184),
    ("kubelet", "plugin", "Allocate", 2, 212),
)
"""Each message's sender, receiver, label, first step and y coordinate."""


def tour_steps() -> list[Step]:
    """Return the tour's steps."""
    return [Step(label, _draw(step)) for step, (label, _, _) in enumerate(_STEPS)]


def _draw(step: int) -> Diagram:
    canvas, graph = Canvas(width=700, height=312), nx.DiGraph()
    boxes = {
        "plugin": canvas.card(2, 2, 112, 306, "plugin", icon="plugin"),
        "kubelet": canvas.card(200, 2, 244, 306, "kubelet", icon="kubelet"),
        "scheduler": canvas.card(520, 2, 178, 306, "scheduler", icon="scheduler", dashed=not step),
    }
    for number in range(4):
        canvas.device(58, 96 + 52 * number, f"d{number}", "taken" if step >= 2 and number < 2 else "free")
    rows = {"kubelet": 72, "scheduler": 128}
    in_order = sorted((FUNCTIONS | WIRING).items(), key=lambda item: item[1][2])
    shown = {name: place for name, place in in_order if place[2] <= step}
    for name, (lab, component, first_step) in shown.items():
        box, y, is_new = boxes[component], rows[component], first_step == step
        canvas.text(box.x + 14, y, name, size=13, mono=True, bold=is_new, color="accent" if is_new else "ink")
        if name in WIRING:
            canvas.text(box.right - 12, y, "this lab", size=13, bold=True, anchor="end")
        else:
            canvas.text(box.right - 12, y, f"lab {lab}", size=13, color="muted", anchor="end")
        rows[component] += 24
        graph.add_edge(component, name)
    for sender, receiver, label, first_step, y in _MESSAGES:
        if first_step <= step:
            start, end = boxes[sender], boxes[receiver]
            xs = (start.right, end.x) if start.x < end.x else (start.x, end.right)
            if first_step == step:  # On such a short arrow, the label would cover the arrowhead.
                canvas.arrow((xs[0], y), (xs[1], y), color="accent")
                canvas.pill(sum(xs) / 2, y - 20, label)
            else:
                canvas.arrow((xs[0], y), (xs[1], y), label=label)
            graph.add_edge(sender, receiver, label=label)
    table = tuple((name, lab, component) for name, (lab, component, _) in shown.items())
    _, title, caption = _STEPS[step]
    return Diagram(
        canvas,
        title,
        caption,
        tables=[Table("Functions", ("Function", "Lab", "Component"), table)],
        graph=graph,
    )
