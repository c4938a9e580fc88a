"""Draw the GPUs of lab 15's nodes."""

from collections.abc import Mapping, Sequence
from itertools import groupby

from kubedev.course.lab15.clusters import FLEET, RESOURCE, Fleet, Gpu, start_cluster
from kubedev.course.pod_manifest import pod_manifest
from kubedev.views.drawing import Canvas, Diagram, Table, spread

__all__ = ["draw_counts", "draw_gpus"]


def draw_counts() -> Diagram:
    """Draw a pod that gets an unsuitable GPU from a device plugin, because the scheduler only sees GPU counts."""
    with start_cluster() as cluster:
        cluster.apply(pod_manifest("trainer", {RESOURCE: 1}))
        chosen, (device,) = cluster.pod("trainer").node_name, cluster.devices_of("trainer")
        counts = {node: cluster.node(node).allocatable[RESOURCE].value() for node in FLEET}
    canvas, left, rows = Canvas(), 0, []
    for node, gpus in FLEET.items():
        width = 122 * len(gpus) + 30
        card = canvas.card(
            left + width / 2 - 130,
            0,
            260,
            60,
            f"{RESOURCE}: {counts[node]}",
            "what the scheduler sees",
            icon="scheduler",
        )
        panel = canvas.panel(left, 96, width, 236, node, icon="node")
        canvas.arrow(panel.north, card.south)
        centers = list(spread(len(gpus), panel.x + 15, panel.right - 15))
        for index, (gpu, x) in enumerate(zip(gpus, centers, strict=True)):
            is_taken = (node, f"d{index}") == (chosen, device)
            canvas.text(x, 156, f"{gpu.model}, {gpu.memory}Gi", bold=True, anchor="middle")
            canvas.line((x, 226), (x, 284))
            canvas.gpu(x, 198, f"d{index}", "taken" if is_taken else "free")
            if is_taken:
                canvas.pill(x, 255, "trainer")
            holder = "trainer" if is_taken else ""
            rows.append((node, f"d{index}", gpu.model, f"{gpu.memory}Gi", str(gpu.switch), holder))
        for switch, group in groupby(zip(gpus, centers, strict=True), lambda pair: pair[0].switch):
            xs = [x for _, x in group]
            bar = canvas.rect(xs[0] - 42, 284, xs[-1] - xs[0] + 84, 32, stroke="edge", radius=8)
            canvas.text(bar.cx, bar.cy, f"PCIe switch {switch}", size=13, color="muted", anchor="middle")
        left += width + 16
    memory = FLEET[chosen][int(device.removeprefix("d"))].memory
    return Diagram(
        canvas,
        f"The scheduler sees only counts, so the job that needs 40Gi gets a GPU with {memory}Gi",
        "The device plugin offers every GPU under the same name, regardless of its memory. "
        "A PCIe switch is a chip that connects several cards to the rest of the machine.",
        tables=[Table("GPUs", ("Node", "Device", "Model", "Memory", "Switch", "Used by"), tuple(rows))],
    )


def draw_gpus(
    fleet: Fleet, taken: Sequence[tuple[str, str]] = (), notes: Mapping[str, str] | None = None
) -> Diagram:
    """Draw the nodes and GPUs that a question is about.

    `taken` lists the allocated GPUs as (node, device), and `notes` has text to show next to a node's name.
    """
    canvas, sentences = Canvas(490), []
    for row, (node, gpus) in enumerate(fleet.items()):
        top, note = 156 * row, (notes or {}).get(node, "")
        canvas.panel(0, top, 490, 146, node, icon="node")
        canvas.text(474, top + 24, note, anchor="end")
        for index, x in enumerate(spread(len(gpus), 8, 482, 170)):
            canvas.gpu(x, top + 74, f"d{index}", "taken" if (node, f"d{index}") in taken else "free")
            canvas.text(x, top + 124, _label(gpus[index]), bold=True, anchor="middle")
        sizes = ", ".join(f"d{index} has {gpu.memory}Gi" for index, gpu in enumerate(gpus))
        sentences.append(f"On {node}, {sizes}{note and ', and '}{note}.")
    sentences += [f"The claim gets {name} on {node}." for node, name in taken]
    return Diagram(canvas, " ".join(sentences))


def _label(gpu: Gpu) -> str:
    return f"{gpu.model}, {gpu.memory}Gi"
