"""Lab 05: what NUMA is, and the topology hints that the Device Manager gives for a request.

This module defines the lab's interactive parts. A *tour* is a series of diagrams to step through, an *explorer* is a
diagram with controls, and a *scenario* is a broken cluster for the student to fix.
"""

from dataclasses import replace

from kubedev.cluster.machine import pod_requesting
from kubedev.course.lab05 import questions
from kubedev.course.lab05.exercises import still_slow, topology_hints_exercise
from kubedev.course.lab05.machines import build_machine, gpu_names
from kubedev.course.lab05.overview import overview_steps, place_trainer
from kubedev.lab import Lesson, Options, Selection, Slider, Stepper
from kubedev.views.diagrams.numa.alignment import draw_alignment, draw_placement
from kubedev.views.diagrams.numa.hints import draw_hints
from kubedev.views.diagrams.numa.machine import read_hardware
from kubedev.views.drawing import Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("05")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress

lesson.add_tour()(overview_steps)
lesson.add_question("one-free-on-each")(questions.one_free_on_each)
lesson.add_question("three-gpus")(questions.three_gpus)
lesson.add_question("one-gpu-reports-topology")(questions.one_gpu_reports_topology)
lesson.add_question("unhealthy-or-unlisted")(questions.unhealthy_or_unlisted)
lesson.add_exercise("topology_hints")(topology_hints_exercise)
lesson.add_scenario("still-slow")(still_slow)

REPLICAS = ("trainer-0", "trainer-1", "trainer-2")


def cover() -> Diagram:
    """Return the lab's cover image, which shows an aligned and a misaligned pod side by side."""
    return draw_alignment(place_trainer([]), place_trainer(["d0", "d1"]))


@lesson.add_explorer(
    "replicas",
    pod=Options("Pod", REPLICAS, value="trainer-2"),
    policy=Options("Topology Manager policy", ["none", "best-effort"]),
)
def replicas_explorer(pod: str, policy: str) -> Diagram:
    """Admit the notebook's three trainer pods to the tour's machine, and show where the selected one runs."""
    machine = build_machine(threads=2)
    for name in REPLICAS:
        machine, _ = machine.admit(pod_requesting(name, {"cpu": 2, "gpu": 1}), policy)
    return draw_placement(read_hardware(machine.kubelet, pod), pod)


@lesson.add_explorer(
    "hints",
    request=Stepper("GPUs requested", 1, 6, value=2),
    in_use=Selection("GPUs in use", gpu_names(6), value=["d0"]),
    unhealthy=Selection("Unhealthy GPUs", gpu_names(6), advanced=True),
    without_topology=Selection("GPUs without topology", gpu_names(6), advanced=True),
)
def hints_explorer(
    request: int, in_use: frozenset[str], unhealthy: frozenset[str], without_topology: frozenset[str]
) -> Diagram:
    """Show the hints on a machine with three NUMA nodes."""
    machine = build_machine(3, 6, in_use=in_use, unhealthy=unhealthy, without_topology=without_topology)
    return draw_hints(read_hardware(machine.kubelet), *machine.hints(gpu=request), control="in_use")


@lesson.add_explorer(
    "large-machine",
    nodes=Stepper("NUMA nodes", 1, 8, value=4),
    gpus=Slider("GPUs", 1, 64, value=8),
    request=Slider("GPUs requested", 1, 64, value=3),
    view=Options("Show", {"The hints": "hints", "Where the pod ends up": "placement"}, advanced=True),
    in_use=Slider("GPUs in use", 0, 100, value=20, step=5, unit="%", advanced=True),
    without_topology=Slider("GPUs without topology", 0, 100, step=5, unit="%", advanced=True),
)
def large_machine_explorer(
    nodes: int, gpus: int, request: int, view: str, in_use: int, without_topology: int
) -> Diagram:
    """Show the hints on a machine of any size, or show where the `best-effort` policy places the pod.

    `in_use` and `without_topology` are percentages of the GPUs.
    """
    names = gpu_names(gpus)
    machine = build_machine(
        nodes,
        gpus,
        in_use=names[: gpus * in_use // 100],
        without_topology=names[gpus - gpus * without_topology // 100 :],
    )
    if view == "hints":
        return draw_hints(read_hardware(machine.kubelet), *machine.hints(gpu=request))
    after, admission = machine.admit(pod_requesting("trainer", {"cpu": 2, "gpu": request}), "best-effort")
    diagram = draw_placement(read_hardware(after.kubelet, "trainer"), "trainer")
    if admission.refusal:
        return replace(diagram, caption="The machine doesn't have that many free GPUs.")
    return replace(diagram, caption=f"{diagram.caption} The policy is `best-effort`.")
