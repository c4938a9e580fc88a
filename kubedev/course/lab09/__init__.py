"""Lab 09: how the scheduler decides that a pod doesn't fit, and how to read the FailedScheduling message.

"Fits" is the scheduler's check that a node has enough of each resource that a pod requests. The name comes from the
Go function that does the check.
"""

from collections.abc import Collection
from dataclasses import replace
from functools import cache

from kubedev.api._words import format_count, join_words
from kubedev.api.selectors import Taint
from kubedev.core.node_info import NodeInfo
from kubedev.course.lab09._volume_zone import volume_in_another_zone
from kubedev.course.lab09.clusters import (
    BUSY_PODS,
    TRAINER,
    make_requests,
    nodes_of,
    run_scheduling_cycle,
    start_cluster,
)
from kubedev.course.lab09.exercises import fits_exercise, stuck_trainer
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Choice, Cluster, Lesson, Question, Selection, Slider
from kubedev.views.diagrams.fits import draw_fits
from kubedev.views.diagrams.node_devices import NodeDevices, draw_node_devices
from kubedev.views.diagrams.node_fits import read_node_fits
from kubedev.views.drawing import Canvas, Diagram

__all__ = ["ask", "check", "cover", "explore", "lesson", "progress", "tour"]

lesson = Lesson("09")
tour, ask, explore, check = lesson.tour, lesson.ask, lesson.explore, lesson.check
progress = lesson.progress
lesson.add_exercise("fits")(fits_exercise)
lesson.add_question("volume-in-another-zone")(volume_in_another_zone)
lesson.add_scenario("stuck-trainer")(stuck_trainer)

RESOURCES = ("cpu", "memory", GPU)
NODES = ("gpu-node-1", "gpu-node-2", "gpu-node-3")
TAINT = Taint("team", "research", "NoSchedule")


def cover() -> Diagram:
    """Return the lab's cover image, which shows why the Pending pod doesn't fit on any of the three nodes."""
    return three_nodes_explorer(cpus=4, memory=16, gpus=2, tainted=frozenset())


@lesson.add_explorer("busy-cluster")
def busy_cluster() -> Cluster:
    """Return the lab's main cluster, which has three nodes and five running pods."""
    return start_cluster(BUSY_PODS)


@cache
def _busy_nodes() -> tuple[NodeInfo, ...]:
    with busy_cluster() as cluster:
        return nodes_of(cluster)


def _with_taints(tainted: Collection[str]) -> list[NodeInfo]:
    return [
        info.with_node(replace(info.node, taints=(TAINT,))) if info.name in tainted else info
        for info in _busy_nodes()
    ]


@lesson.add_explorer(
    "one-node",
    cpus=Slider("CPUs for the pod", 1, 8, value=4),
    gpus=Slider("GPUs for the pod", 1, 5, value=2),
    memory=Slider("Memory for the pod", 4, 64, value=16, step=4, unit="GiB", advanced=True),
)
def one_node_explorer(cpus: int, gpus: int, memory: int) -> Diagram:
    """Show whether the first node of the main cluster has enough CPU, memory and GPUs for a pod."""
    nodes = _busy_nodes()[:1]
    decision = run_scheduling_cycle(make_requests(cpus, memory, gpus), nodes)
    (node,) = read_node_fits(decision, nodes)
    names = {"cpu": "CPU", "memory": "memory", GPU: "GPUs"}
    insufficient = join_words(
        [names[resource_sum.resource] for resource_sum in node.comparisons if resource_sum.insufficient]
    )
    title = (
        f"The pod doesn't fit, because the node is short of {insufficient}"
        if insufficient
        else "The pod fits"
    )
    caption = "Each bar adds the pod's request to the requests of the pods that are already on the node."
    return draw_fits(decision, nodes, title, caption, show_message=False)


@lesson.add_explorer(
    "three-nodes",
    cpus=Slider("CPUs", 0, 8, value=4),
    gpus=Slider("GPUs", 0, 4, value=2),
    memory=Slider("Memory", 0, 48, value=16, step=4, unit="GiB", advanced=True),
    tainted=Selection("Tainted nodes", NODES, advanced=True),
)
def three_nodes_explorer(cpus: int, gpus: int, memory: int, tainted: frozenset[str]) -> Diagram:
    """Show whether a pod fits on each node, and the FailedScheduling message if it fits on none."""
    nodes = _with_taints(tainted)
    decision = run_scheduling_cycle(make_requests(cpus, memory, gpus), nodes)
    verdicts = read_node_fits(decision, nodes)
    request_text = (
        f"The pod requests {format_count(cpus, 'CPU')}, {memory} GiB of memory "
        f"and {format_count(gpus, 'GPU')}"
    )
    if feasible := [node.name for node in verdicts if not node.reasons]:
        title = f"{request_text}, and it fits on {format_count(len(feasible), 'node')}"
        caption = f"One node is enough, so the scheduler puts the pod on {decision.node_name}."
    else:
        title = f"{request_text}, and no node can take it"
        reasons = sum(len(node.reasons) for node in verdicts)
        caption = (
            f"The scheduler found {reasons} reasons on {len(nodes)} nodes. "
            "The message says how many nodes have each reason."
        )
    return draw_fits(decision, nodes, title, caption, resources=RESOURCES)


def _draw_memory(rows: list[tuple[str, int, str]], allocatable: int) -> Diagram:
    """Draw one bar for each (label, GiB, color) row. A full bar stands for `allocatable` GiB."""
    height = 62 + 50 * len(rows)
    canvas = Canvas(480, height)
    canvas.panel(0, 0, 480, height, f"Node gpu-node-1, {allocatable} GiB allocatable", icon="node")
    for index, (label, amount, color) in enumerate(rows):
        y = 60 + 50 * index
        canvas.paragraph(18, y - 10, 340, label)
        canvas.text(462, y, f"{amount} GiB", bold=True, anchor="end")
        canvas.rect(18, y + 12, 444, 16, stroke="line", stroke_width=1)
        canvas.rect(18, y + 12, 444 * amount / allocatable, 16, fill=color)
    amounts = ", ".join(f"{label} {amount} GiB" for label, amount, _ in rows)
    return Diagram(canvas, f"The node has {allocatable} GiB allocatable. {amounts}")


@lesson.add_question("memory-in-use")
def memory_in_use() -> Question:
    """Ask whether the scheduler looks at actual usage."""
    requested, used, new_request = 16, 48, 32
    request = make_requests(0, new_request, 0)
    with start_cluster([pod_manifest("cache", make_requests(0, requested, 0))], nodes=1) as cluster:
        cluster.set_usage("cache", memory=f"{used}Gi")
        cluster.advance(20)
        nodes = nodes_of(cluster)
        cluster.apply(pod_manifest("batch-job", request))
        scheduled = bool(cluster.pod("batch-job").node_name)
    allocatable = nodes[0].allocatable.memory >> 30
    rows = [
        ("Requested by cache", requested, "other"),
        ("Actually used by cache", used, "reusable"),
        ("Requested by batch-job", new_request, "accent"),
    ]
    return Question(
        "Does the new pod fit on this node?",
        context=f"The only pod on the node is `cache`, which uses {used} GiB of memory although it requested "
        f"{requested} GiB. The new pod `batch-job` requests {new_request} GiB.",
        data=_draw_memory(rows, allocatable),
        choices=[
            Choice(True, "Yes"),
            Choice(
                False,
                "No, it stays Pending",
                f"You added {used} and {new_request}, but {used} GiB is usage and not a request.",
            ),
        ],
        answer=scheduled,
        explanation=f"**The scheduler adds up requests and never looks at usage.** {requested} + {new_request} is less "
        f"than {allocatable}, so `batch-job` fits. "
        "If it then uses all of the memory that it requested, the node runs out.\n\nThe same rule explains the "
        "idle CPUs on the dashboard at the start of this lab. Pods had requested them, and then left them unused.",
        after=draw_fits(
            run_scheduling_cycle(request, nodes), nodes, "The pod fits", width=480, show_message=False
        ),
    )


@lesson.add_question("more-requested-than-allocatable")
def more_requested_than_allocatable() -> Question:
    """Ask whether a pod that requests no GPUs fits on a node where more GPUs are requested than are allocatable."""
    pods = {"web": make_requests(2, 0, 0), "render": make_requests(2, 0, 1)}
    with start_cluster([pod_manifest("fine-tune", make_requests(4, 0, 4))], nodes=1) as cluster:
        cluster.set_health("d3", healthy=False)
        nodes, devices = nodes_of(cluster), NodeDevices.of(cluster.state, NODES[0], GPU)
        for name, request in pods.items():
            cluster.apply(pod_manifest(name, request))
        scheduled = tuple(name for name in pods if cluster.pod(name).node_name)
    decision = run_scheduling_cycle(pods["web"], nodes, "web")
    return Question(
        "Which of the new pods fit on this node?",
        context=f"A GPU has failed, so {devices.requested} GPUs are requested and only {devices.allocatable} are "
        "allocatable. The node has plenty of CPU. You create `web`, which requests 2 CPUs, and `render`, which "
        "requests 2 CPUs and a GPU.",
        data=draw_node_devices(
            devices, "fine-tune holds all four GPUs, and one is unhealthy", show_counts=False
        ),
        choices=[
            Choice(
                (),
                "Neither",
                f"{devices.requested} + 0 is more than {devices.allocatable}, but the scheduler skips that check "
                "for `web`.",
            ),
            Choice(("web",), "Only web"),
            Choice(
                ("web", "render"),
                "Both",
                f"`render` needs a GPU, and {devices.requested} + 1 is more than {devices.allocatable}.",
            ),
        ],
        answer=scheduled,
        explanation="**The scheduler only checks the resources that a pod requests.** "
        "A shortage of GPUs doesn't matter to `web`, which needs none.",
        after=draw_fits(decision, nodes, "web fits", resources=("cpu", GPU), width=480, show_message=False),
    )


@lesson.add_question("message-with-a-taint")
def message_with_a_taint() -> Question:
    """Ask whether the message includes every filter that a node would fail, or only the first."""
    after = _with_taints(["gpu-node-2"])
    decision = run_scheduling_cycle(TRAINER, after)
    verdicts = read_node_fits(decision, after)
    return Question(
        "Once gpu-node-2 is tainted, how many nodes does the message report as short of CPU?",
        context="Before the taint, the message said `2 Insufficient cpu`, for gpu-node-1 and gpu-node-2. "
        "`trainer` doesn't tolerate the taint, and gpu-node-2 is just as full as before.",
        choices=[
            Choice(
                0, "None", "A taint only affects its own node, so gpu-node-1 still reaches the Fits check."
            ),
            Choice(1, "1 node"),
            Choice(2, "2 nodes", "gpu-node-2 is still short of CPU, but the scheduler never finds that out."),
        ],
        answer=sum("Insufficient cpu" in node.reasons for node in verdicts),
        explanation="**The scheduler stops at the first filter that a node fails.** The taint filter comes before "
        "Fits, so the taint replaces both of gpu-node-2's earlier reasons.",
        after=draw_fits(decision, after, "The taint hides both shortages on gpu-node-2"),
    )
