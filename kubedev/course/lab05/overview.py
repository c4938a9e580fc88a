"""A tour of a machine with two NUMA nodes, for a student who has never heard of NUMA."""

from collections.abc import Iterable

from kubedev.cluster.machine import pod_requesting
from kubedev.course.lab05.machines import build_machine
from kubedev.lab import Step
from kubedev.views.diagrams.numa._annotated import draw_annotated_machine
from kubedev.views.diagrams.numa.machine import Hardware, read_hardware
from kubedev.views.drawing import Canvas, Diagram

__all__ = ["overview_steps"]


def place_trainer(in_use: Iterable[str]) -> Hardware:
    """Admit `trainer` while another pod has the GPUs in `in_use`, and return the resulting hardware layout."""
    machine = build_machine(in_use=in_use, threads=2)
    machine, _ = machine.admit(pod_requesting("trainer", {"cpu": 2, "gpu": 1}))
    return read_hardware(machine.kubelet, "trainer")


def _draw_step(hardware: Hardware, title: str, caption: str, only_node: int | None = None) -> Diagram:
    """Draw the machine. If `only_node` is set, draw just the NUMA node with that number."""
    canvas = Canvas()
    draw_annotated_machine(canvas, hardware, "trainer", only_node=only_node)
    return Diagram(canvas, title, caption, tables=[hardware.table()], graph=hardware.graph())


def overview_steps() -> list[Step]:
    """Return the steps, which introduce the machine's parts and then compare a nearby GPU with a distant one."""
    idle = read_hardware(build_machine(threads=2).kubelet)
    one_node = _draw_step(
        idle,
        "A processor, its memory and its GPUs form one NUMA node",
        "The memory is wired directly to the processor, which has eight CPUs. Linux numbers them in two runs, 0 to 3 "
        "and 8 to 11. The GPUs, d0 and d1, plug into the processor's expansion bus, which is called **PCIe**.",
        only_node=0,
    )
    two_nodes = _draw_step(
        idle,
        "A second processor adds a second NUMA node",
        "Kubernetes still sees one machine, with 16 CPUs and four GPUs. Any CPU or GPU can reach any memory, but "
        "crossing the **interconnect** takes longer, and all traffic between the two sides has to share it.",
    )
    near = _draw_step(
        place_trainer([]),
        "An aligned pod sends its data straight to its GPU",
        "Linux normally gives a program memory on the NUMA node where it is running. A training job keeps copying "
        "data from that memory to its GPU. Here the GPU is on the same NUMA node, so the pod is **aligned**.",
    )
    far = _draw_step(
        place_trainer(["d0", "d1"]),
        "A misaligned pod sends its data across the interconnect",
        "This time another pod already has d0 and d1. `trainer` gets the same CPUs and memory as before, but its GPU "
        "is on the other NUMA node, so every copy has to cross the interconnect.",
    )
    return [
        Step("One NUMA node", one_node),
        Step("Two NUMA nodes", two_nodes),
        Step("Aligned", near),
        Step("Not aligned", far),
    ]
