"""Lab 06: how the Topology Manager merges hints, and when its policy rejects a pod.

A hint is a set of NUMA nodes that can satisfy a request for one resource. An explorer is a diagram with controls, such
as sliders, that the student can change. `trainer` is the lab's example pod.
"""

from kubedev.cluster.machine import POLICIES, Machine, pod_requesting
from kubedev.course.lab05.machines import build_machine, gpu_names
from kubedev.course.lab06 import questions
from kubedev.course.lab06._rejection import draw_rejection
from kubedev.course.lab06.combinations import combination_steps
from kubedev.course.lab06.exercises import admits_exercise, idle_node, merge_hints_exercise
from kubedev.course.lab06.groups import draw_groups
from kubedev.lab import Lesson, Options, Selection, Slider, Stepper
from kubedev.views.diagrams.numa.machine import read_hardware
from kubedev.views.diagrams.numa.merge import draw_merge
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("06")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress

lesson.add_tour()(combination_steps)
lesson.add_question("three-gpus")(questions.three_gpus)
lesson.add_question("cpus-and-three-gpus")(questions.cpus_and_three_gpus)
lesson.add_question("after-the-rejection")(questions.after_the_rejection)
lesson.add_exercise("merge_hints")(merge_hints_exercise)
lesson.add_exercise("admits")(admits_exercise)
lesson.add_scenario("idle-node")(idle_node)
lesson.add_explorer(
    "device-groups", mask=Options("Mask", {"{0}": 0b01, "{1}": 0b10, "{0, 1}": 0b11, "No mask": None})
)(draw_groups)


def cover() -> Diagram:
    """Return the lab's cover image, which shows a pod that `best-effort` admits without aligning it."""
    return draw_rejection("best-effort")


def _draw_admission(
    machine: Machine, policy: str, request: dict[str, int], control: str | None = None
) -> Diagram:
    """Try to admit `trainer`, and draw how its hints are merged.

    `control` names the explorer's control that changes when the student clicks a GPU.
    """
    after, admission = machine.admit(pod_requesting("trainer", request), policy)
    before, placed = read_hardware(machine.kubelet), read_hardware(after.kubelet, "trainer")
    return draw_merge(before, machine.hints(**request), admission, placed, control=control)


@lesson.add_explorer("rejection", policy=Options("Policy", POLICIES, value="single-numa-node"))
def rejection_explorer(policy: str) -> Diagram:
    """Show what each policy does with the notebook's trainer pod."""
    return draw_rejection(policy)


@lesson.add_explorer(
    "merge",
    policy=Options("Policy", POLICIES, value="single-numa-node"),
    cpus=Stepper("CPUs", 0, 14, value=4),
    gpus=Stepper("GPUs", 1, 6, value=2),
    in_use=Selection("GPUs in use", gpu_names(6), value=["d0"], advanced=True),
    without_topology=Selection("GPUs without topology", gpu_names(6), advanced=True),
)
def merge_explorer(
    policy: str, cpus: int, gpus: int, in_use: frozenset[str], without_topology: frozenset[str]
) -> Diagram:
    """Show how the hints are merged on a busy machine with three NUMA nodes."""
    machine = build_machine(3, 6, in_use=in_use, without_topology=without_topology)
    machine = machine.cpus_taken([1, *range(8, 11), *range(16, 22)], by="preprocess")
    return _draw_admission(machine, policy, {"cpu": cpus, "gpu": gpus}, "in_use")


@lesson.add_explorer(
    "large-machine",
    nodes=Stepper("NUMA nodes", 1, 8, value=8),
    cpus=Slider("CPUs requested", 0, 63, value=12),
    request=Slider("GPUs requested", 1, 64, value=6),
    policy=Options("Policy", POLICIES, value="restricted", advanced=True),
    gpus=Slider("GPUs", 1, 64, value=32, advanced=True),
    in_use=Slider("GPUs in use", 0, 100, value=20, step=5, unit="%", advanced=True),
)
def large_machine_explorer(
    nodes: int, cpus: int, request: int, policy: str, gpus: int, in_use: int
) -> Diagram:
    """Show how the hints are merged on a machine of any size. `in_use` is a percentage of the GPUs."""
    machine = build_machine(nodes, gpus, in_use=gpu_names(gpus * in_use // 100))
    return _draw_admission(machine, policy, {"cpu": cpus, "gpu": request})
