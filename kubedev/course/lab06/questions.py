"""The questions for lab 06, which ask what the Topology Manager's policies do.

A *mask* is a set of NUMA nodes, such as {0, 1}. A *hint* is a mask that has enough of a resource for a request. A hint
is *preferred* if it has as few NUMA nodes as the request would need on an idle machine.
"""

from kubedev.cluster.machine import POLICIES, Machine
from kubedev.course.lab05.machines import (
    QUESTION_WIDTH,
    build_machine,
    draw_machine,
    exclusive_pod_manifest,
    kubelet_yaml,
)
from kubedev.course.pod_manifest import GPU
from kubedev.lab import Choice, Cluster, Question
from kubedev.views.diagrams.numa.lattice import draw_lattice
from kubedev.views.diagrams.numa.machine import read_hardware
from kubedev.views.drawing import Canvas, Diagram, Icon

__all__ = ["after_the_rejection", "cpus_and_three_gpus", "start_busy_cluster", "three_gpus"]


def _draw_answer(machine: Machine, title: str, **request: int) -> Diagram:
    canvas = Canvas(QUESTION_WIDTH)
    hints = machine.hints(**request)[::-1]  # CPUs first
    draw_lattice(canvas, QUESTION_WIDTH, 226, read_hardware(machine.kubelet), hints)
    if (
        len(hints) > 1
    ):  # Half a circle has no room for a label, and `draw_legend` is too large for a question.
        key: dict[Icon, str] = {"star": "preferred", "check": "fits, not preferred", "cross": "too few"}
        for row, (icon, meaning) in enumerate(key.items()):
            with canvas.unit():
                canvas.icon(8, 10 + 20 * row, icon, scale=0.7)
                canvas.text(20, 10 + 20 * row, meaning, size=13, color="muted")
    return Diagram(canvas, title)


def three_gpus() -> Question:
    """Ask how `restricted` and `single-numa-node` differ."""
    machine = build_machine(threads=2)
    return Question(
        "Which policies reject a pod that requests 3 GPUs?",
        context="The machine is idle, and the pod has no exclusive CPUs, so only the GPUs have hints.",
        data=draw_machine(machine, "An idle machine with two NUMA nodes and two GPUs on each"),
        choices=[
            Choice(
                (),
                "No policy rejects it",
                "Three GPUs need two NUMA nodes, and one policy never allows that.",
            ),
            Choice(("single-numa-node",), "Only `single-numa-node`"),
            Choice(
                ("restricted", "single-numa-node"),
                "`restricted` and `single-numa-node`",
                "`restricted` needs a preferred hint, and a preferred hint can have more than one NUMA node.",
            ),
        ],
        answer=tuple(policy for policy in POLICIES if not machine.decide(policy, gpu=3).admit),
        explanation=(
            "**`restricted` admits this pod, because {0, 1} is preferred.** Three GPUs need two NUMA nodes even on "
            "this idle machine, so `single-numa-node` will never admit the pod here."
        ),
        after=_draw_answer(machine, "The only hint is {0, 1}, and it is preferred", gpu=3),
    )


def cpus_and_three_gpus() -> Question:
    """Ask what happens when the preferred masks of two resources have different sizes."""
    machine = build_machine(threads=2)
    decision = machine.decide("restricted", cpu=4, gpu=3)
    return Question(
        "Does `restricted` admit a pod with 3 GPUs and 4 exclusive CPUs?",
        context="This is the same idle machine. The pod now has hints for its CPUs as well.",
        data=draw_machine(machine, "An idle machine with two NUMA nodes, each with eight CPUs and two GPUs"),
        choices=[
            Choice(
                0b11,
                "Yes, with {0, 1}",
                "Four CPUs fit on one NUMA node, so {0, 1} isn't preferred for them.",
            ),
            Choice(
                0b01, "Yes, with {0}", "The preferred hints {0} and {0, 1} do overlap, but they aren't equal."
            ),
            Choice("rejected", "No"),
        ],
        answer=decision.hint.numa_node_affinity if decision.admit else "rejected",
        explanation=(
            "**No mask is preferred by both resources.** The CPUs prefer {0} or {1}, and the GPUs prefer {0, 1}. "
            "So the kubelet rejects this pod even though the whole machine is free."
        ),
        after=_draw_answer(machine, "No mask is preferred for both CPUs and GPUs", cpu=4, gpu=3),
    )


def start_busy_cluster() -> Cluster:
    """Return the notebook's cluster, in which `trainer` has just been rejected."""
    cluster = Cluster(nodes=1, transport="memory", config=kubelet_yaml("single-numa-node"))
    cluster.start_plugin(GPU, devices=4, numa=2)
    cluster.apply(exclusive_pod_manifest("inference", {GPU: 2}))
    cluster.apply(exclusive_pod_manifest("preprocess", {"cpu": 8}))
    cluster.apply(exclusive_pod_manifest("trainer", {"cpu": 4, GPU: 2}))
    return cluster


def after_the_rejection() -> Question:
    """Ask whether a rejected pod gets another chance."""
    with start_busy_cluster() as cluster:
        pods = str(cluster.kubectl("get pod trainer"))
        cluster.delete("preprocess")
        cluster.advance(600)
        phase, pods_later = cluster.pod("trainer").phase, str(cluster.kubectl("get pods"))
    return Question(
        "What happens to `trainer`?",
        context="Suppose that you delete `preprocess`, so NUMA node 1 has eight free CPUs and two free GPUs.",
        data=pods,
        choices=[
            Choice(
                "Running",
                "It starts",
                "A `Pending` pod would start now, but the kubelet never retries a rejected pod.",
            ),
            Choice(
                "Pending",
                "It goes back to the scheduler",
                "The scheduler assigns a pod to a node only once, and this pod already has its node.",
            ),
            Choice("Failed", "It stays rejected"),
        ],
        answer=phase,
        explanation="**A rejection is final.** The pod's phase is `Failed`, and only a new pod gets another chance.",
        after=pods_later,
    )
