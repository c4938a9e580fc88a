"""The questions for lab 05, which ask for the topology hints of a request.

A *mask* is a set of NUMA nodes, and a *hint* is a mask that has enough free devices for the request. The *minimum* is
the number of NUMA nodes that the request would need if every device were free and healthy. A hint is *preferred* if it
has exactly that many nodes.
"""

from kubedev.cluster.machine import Machine
from kubedev.course.lab05.machines import QUESTION_WIDTH, build_machine, draw_machine
from kubedev.kubelet.topology.hints import hints_as_tuple
from kubedev.lab import Choice, Question
from kubedev.views.diagrams.numa.hints import hint_label
from kubedev.views.diagrams.numa.lattice import draw_lattice
from kubedev.views.diagrams.numa.machine import read_hardware
from kubedev.views.drawing import Canvas, Diagram

__all__ = ["one_free_on_each", "one_gpu_reports_topology", "three_gpus", "unhealthy_or_unlisted"]

_PREFERRED, _NOT_PREFERRED = (("{0,1}", True),), (("{0,1}", False),)


def _hints(machine: Machine, request: int) -> tuple[tuple[str, bool], ...] | None:
    """Return a (mask label, preferred) pair for each GPU hint, or None if the Device Manager has no preference."""
    (answer,) = machine.hints(gpu=request)
    if answer.hints is None:
        return None
    return tuple((hint_label(hint), hint.preferred) for hint in hints_as_tuple(answer.hints))


def _draw_answer(machine: Machine, request: int, title: str) -> Diagram:
    canvas = Canvas(QUESTION_WIDTH)
    draw_lattice(canvas, QUESTION_WIDTH, 226, read_hardware(machine.kubelet), machine.hints(gpu=request))
    return Diagram(canvas, title)


def one_free_on_each() -> Question:
    """Ask whether the only mask that fits is preferred."""
    machine = build_machine(in_use=["d0", "d2"], threads=2)
    return Question(
        "Which hints does a request for 2 GPUs get?",
        context="Other pods are using d0 and d2, so one GPU is free on each NUMA node.",
        data=draw_machine(machine, "Two NUMA nodes with two GPUs each, and one GPU free on each"),
        choices=[
            Choice((), "No hints", "A mask can hold both NUMA nodes, and together they have two free GPUs."),
            Choice(
                _PREFERRED,
                "{0, 1}, preferred",
                "It's the best mask that is left, but that doesn't make it preferred.",
            ),
            Choice(_NOT_PREFERRED, "{0, 1}, not preferred"),
        ],
        answer=_hints(machine, 2),
        explanation=(
            "**The minimum comes from all GPUs, including those in use.** On an idle machine, two GPUs fit on one "
            "NUMA node. So a mask with two nodes is never preferred for this request, even if nothing else is left."
        ),
        after=_draw_answer(machine, 2, "Only {0, 1} has two free GPUs, and it isn't preferred"),
    )


def three_gpus() -> Question:
    """Ask whether a request that needs two NUMA nodes can get a preferred hint."""
    machine = build_machine(in_use=["d0"], threads=2)
    return Question(
        "Which hints does a request for 3 GPUs get?",
        context="This is the same machine, but now only d0 is in use.",
        data=draw_machine(machine, "Two NUMA nodes with two GPUs each, and only d0 in use"),
        choices=[
            Choice((), "No hints", "No single NUMA node has three GPUs, but a mask can hold both nodes."),
            Choice(_PREFERRED, "{0, 1}, preferred"),
            Choice(
                _NOT_PREFERRED,
                "{0, 1}, not preferred",
                "A preferred mask can have several NUMA nodes. Could this request ever fit on just one?",
            ),
        ],
        answer=_hints(machine, 3),
        explanation=(
            "**The minimum depends on the request.** Three GPUs need two NUMA nodes even on an idle machine, so "
            "{0, 1} is as narrow as this hardware allows."
        ),
        after=_draw_answer(machine, 3, "Only {0, 1} has three free GPUs, and it is preferred"),
    )


def one_gpu_reports_topology() -> Question:
    """Ask which hints a request gets if only one of the devices reports its NUMA node."""
    machine = build_machine(without_topology=["d1", "d2", "d3"], threads=2)
    return Question(
        "What does the Device Manager answer for 2 GPUs?",
        context="After an upgrade, the plugin reports a NUMA node for d0 only. All four GPUs are free and healthy.",
        data=draw_machine(machine, "d0 is on NUMA node 0, and d1, d2 and d3 have no topology"),
        choices=[
            Choice(
                None, "No preference", "That would be the answer if none of the GPUs reported a NUMA node."
            ),
            Choice(
                (("{0}", True), ("{0,1}", False)),
                "{0} (preferred) and {0, 1} (not preferred)",
                "You counted the GPUs without topology, but the kubelet can't put them in any mask.",
            ),
            Choice((), "An empty list"),
        ],
        answer=_hints(machine, 2),
        explanation=(
            "**One GPU with topology turns on hints for the whole resource.** From then on, only GPUs that report "
            "a NUMA node count. That leaves just d0, so no mask can provide two GPUs."
        ),
        after=_draw_answer(machine, 2, "No mask has two GPUs"),
    )


def unhealthy_or_unlisted() -> Question:
    """Ask whether an unhealthy device and a missing one lead to the same hints."""
    with_plugin_a = build_machine(unhealthy=["d1", "d3"], threads=2)
    with_plugin_b = with_plugin_a.without("d1").without("d3")
    return Question(
        "Which plugin makes {0, 1} preferred for 2 GPUs?",
        context="d1 and d3 have failed. Plugin A reports them as unhealthy, and plugin B leaves them off its list.",
        data=draw_machine(with_plugin_a, "Two NUMA nodes, each with one free GPU and one failed GPU"),
        choices=[
            Choice(
                (True, True), "Both", "Unhealthy GPUs still count toward the minimum, just like GPUs in use."
            ),
            Choice((False, True), "Only plugin B"),
            Choice(
                (False, False), "Neither", "The kubelet can't count a GPU that isn't on the plugin's list."
            ),
        ],
        answer=(_hints(with_plugin_a, 2) == _PREFERRED, _hints(with_plugin_b, 2) == _PREFERRED),
        explanation=(
            "**The minimum comes from every GPU on the list.** With plugin A, each NUMA node still has two GPUs, so "
            "the minimum is one node. With plugin B, each has only one, so the minimum becomes two nodes."
        ),
    )
