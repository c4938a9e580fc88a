"""A tour of a machine with two NUMA nodes, for a student who has never heard of NUMA."""

from collections.abc import Iterable

from kubedev.cluster.machine import pod_requesting
from kubedev.course.lab05.machines import build_machine
from kubedev.lab import Step
from kubedev.views.diagrams.numa.alignment import PANEL_WIDTH, draw_alignment, draw_panel
from kubedev.views.diagrams.numa.machine import Hardware, read_hardware
from kubedev.views.drawing import WIDTH, Canvas, Diagram

__all__ = ["overview_steps"]

_NOTES_X = WIDTH - PANEL_WIDTH + 24


def _place_trainer(in_use: Iterable[str]) -> Hardware:
    """Admit `trainer` while another pod has the GPUs in `in_use`, and return the resulting hardware layout."""
    machine, _ = build_machine(in_use=in_use).admit(pod_requesting("trainer", {"cpu": 3, "gpu": 1}))
    return read_hardware(machine.kubelet, "trainer")


def _draw_step(
    hardware: Hardware, title: str, caption: str, notes: list[str], only_node: int | None = None
) -> Diagram:
    """Draw the machine with notes next to it. If `only_node` is set, draw just the NUMA node with that number."""
    canvas = Canvas()
    draw_panel(canvas, 0, hardware, only_node=only_node)
    y = 60.0
    with canvas.aside():
        for note in notes:
            y = canvas.paragraph(_NOTES_X, y, PANEL_WIDTH - 64, note, size=16).bottom + 22
    alt = " ".join([f"{title}.", caption, *notes]).replace("**", "")
    return Diagram(canvas, title, caption, alt=alt, tables=[hardware.table()], graph=hardware.graph())


def overview_steps() -> list[Step]:
    """Return the steps, which introduce the machine's parts and then compare a nearby GPU with a distant one."""
    idle = read_hardware(build_machine().kubelet)
    aligned, misaligned = _place_trainer([]), _place_trainer(["d0", "d1"])
    one_node = _draw_step(
        idle,
        "A processor has its own memory and its own GPUs",
        "Together, these parts form one NUMA node.",
        [
            "The **memory** at the top is wired directly to the processor.",
            "The processor in the middle has eight **CPUs**. CPU 0 is dashed because it is reserved for the system.",
            "The two **GPUs**, d0 and d1, plug into the processor's expansion bus, which is called **PCIe**.",
            "The small graph at the bottom shows the same parts in a simpler form.",
        ],
        only_node=0,
    )
    two_nodes = _draw_step(
        idle,
        "A second processor adds a second NUMA node",
        "Kubernetes still sees one machine, with 16 CPUs and four GPUs.",
        [
            "The processors are joined by a link called the **interconnect**.",
            "Any CPU or GPU can reach any memory, so programs work wherever they run.",
            "But crossing the interconnect takes longer, and all traffic between the two sides has to share it.",
        ],
    )
    near = _draw_step(
        aligned,
        "A nearby GPU gets its data directly",
        "The pod's CPUs, memory and GPU are blue.",
        [
            "Linux normally gives a program memory on the NUMA node where it is running.",
            "A training job keeps copying data from that memory to its GPU. Here the GPU is on the same NUMA node, "
            "so the pod is **aligned**.",
            "Next, see what happens if another pod already has d0 and d1.",
        ],
    )
    return [
        Step("One NUMA node", one_node),
        Step("Two NUMA nodes", two_nodes),
        Step("Aligned", near),
        Step("Not aligned", draw_alignment(aligned, misaligned)),
    ]
