"""The guided tour for lab 00, which goes from an undiscovered GPU to a running container in six steps.

The values in the diagrams come from one simulated run.
"""

from dataclasses import dataclass
from enum import IntEnum
from typing import TYPE_CHECKING

from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.lab import Cluster, Step
from kubedev.views.diagrams.node_devices import NodeDevices
from kubedev.views.drawing import Box, Canvas, Color, Diagram, Table, spread

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["overview_steps"]

POD = "trainer"
ENV_VAR = "NVIDIA_VISIBLE_DEVICES"

HEIGHT = 330
CONTROL_PLANE = Box(0, 0, 322, HEIGHT)
NODE = Box(438, 0, 614, HEIGHT)
KUBELET = Box(456, 48, 144, 64)
PLUGIN = Box(862, 48, 174, 64)
CONTAINER = Box(628, 138, 276, 60)
SCHEDULER = Box(16, 272, 290, 44)
HARDWARE_Y = 266


class Stage(IntEnum):
    """The steps of the tour, in order."""

    NODE = 1
    REGISTER = 2
    REPORT = 3
    CREATE = 4
    SCHEDULE = 5
    ALLOCATE = 6


@dataclass(frozen=True)
class RunValues:
    """The values from the simulated run that the tour shows.

    `reported` holds the GPUs that the node reports before the pod is created. `device` is the ID of the pod's GPU.
    `variable` is the environment variable that the plugin sets in the container, as `NAME=value`.
    """

    reported: NodeDevices
    cpus: int
    memory_gib: int
    device: str
    variable: str


def overview_steps() -> list[Step]:
    """Run one pod on a simulated node, and return the six steps that explain it."""
    run = _simulate()
    tables = {stage: _table(_graph(run, stage)) for stage in Stage}
    return [
        Step(
            label,
            Diagram(_draw(run, stage), *title_and_caption, tables=tables[stage], graph=_graph(run, stage)),
        )
        for stage, (label, title_and_caption) in zip(Stage, _captions(run).items(), strict=True)
    ]


def _simulate() -> RunValues:
    with Cluster(nodes=1, transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4)
        node = cluster.node()
        reported = NodeDevices.of(cluster.state, node.name, GPU)
        cluster.apply(pod_manifest(POD, {GPU: 1}))
        (device,) = cluster.devices_of(POD)
        (container,) = cluster.state.containers.values()
        variable = f"{ENV_VAR}={dict(container.envs)[ENV_VAR]}"
    return RunValues(
        reported, node.capacity["cpu"].value(), node.capacity["memory"].value() >> 30, device, variable
    )


def _captions(run: RunValues) -> dict[str, tuple[str, str]]:
    """Map each step's label to its (title, caption)."""
    return {
        "Node": (
            "The node has four GPUs, but Kubernetes can't see them",
            "The kubelet discovers CPUs and memory by itself. "
            "It knows nothing about GPUs, so a pod that requests one would never start.",
        ),
        "Register": (
            "A device plugin registers with the kubelet",
            f"The GPU vendor's plugin finds the four GPUs and registers the name `{GPU}`. "
            "The kubelet then calls the plugin's `ListAndWatch` method to get each GPU's ID and health.",
        ),
        "Report": (
            "The kubelet reports the GPUs to the API server",
            "The kubelet counts the devices in the plugin's list and writes two numbers into the node's status. "
            "The control plane learns how many GPUs there are, but not their IDs.",
        ),
        "Create pod": (
            "You create a pod that requests one GPU",
            "The API server stores the pod. Its status is `Pending`, which means that it hasn't started yet. "
            "First it needs a node to run on.",
        ),
        "Schedule": (
            "The scheduler assigns the pod to a node",
            "The scheduler adds up what each node's pods have requested, and finds a node with room for one more "
            "GPU. Then it **binds** the pod to that node by telling the API server. It doesn't choose a GPU.",
        ),
        "Allocate": (
            "The kubelet allocates a GPU and starts the container",
            f"The kubelet **allocates** (reserves) the GPU with the ID {run.device} and calls the plugin's `Allocate` "
            "method. The plugin replies with the files and environment variables that the container needs.",
        ),
    }


def _highlight_color(stage: Stage, *stages: Stage) -> Color | None:
    """Return the highlight color if the current stage is one of `stages`, and otherwise None."""
    return "accent" if stage in stages else None


def _draw(run: RunValues, stage: Stage) -> Canvas:
    canvas = Canvas(height=HEIGHT)
    canvas.panel(NODE.x, 0, NODE.width, HEIGHT, f"Node {run.reported.node}", icon="node")
    _draw_control_plane(canvas, run, stage)
    _draw_kubelet(canvas, run, stage)
    _draw_gpus(canvas, run, stage)
    if stage == Stage.ALLOCATE:
        _draw_allocation(canvas, run)
    elif stage >= Stage.REGISTER:
        _draw_device_list(canvas, run, stage)
    return canvas


def _draw_kubelet(canvas: Canvas, run: RunValues, stage: Stage) -> None:
    cpu_x, memory_x, branch_y = 498, 568, 224
    canvas.line((cpu_x, KUBELET.bottom), (cpu_x, HARDWARE_Y - 24))
    canvas.line((cpu_x, branch_y), (memory_x, branch_y), (memory_x, HARDWARE_Y - 13))
    if stage < Stage.ALLOCATE:
        canvas.text(cpu_x + 10, 160, "discovers", size=13, color="muted")
    canvas.icon(cpu_x, HARDWARE_Y, "cpu", color="edge")
    canvas.icon(memory_x, HARDWARE_Y, "memory", color="edge")
    for x, label in ((cpu_x, f"{run.cpus} CPUs"), (memory_x, f"{run.memory_gib} GiB")):
        canvas.text(x, HARDWARE_Y + 44, label, size=13, color="muted", anchor="middle")
    color = _highlight_color(stage, Stage.NODE, Stage.REGISTER, Stage.REPORT, Stage.ALLOCATE)
    canvas.card(
        KUBELET.x,
        KUBELET.y,
        KUBELET.width,
        KUBELET.height,
        "kubelet",
        "node agent",
        icon="kubelet",
        color=color,
    )


def _draw_gpus(canvas: Canvas, run: RunValues, stage: Stage) -> None:
    devices = run.reported.devices
    centers = spread(len(devices), 640, 1038)
    if stage == Stage.NODE:
        for x in centers:
            canvas.gpu(x, HARDWARE_Y, "?", "unknown", "GPU")
        warning = "The kubelet can't see these."
        canvas.bracket(centers[0] - 46, centers[-1] + 46, 222, warning, color="unhealthy", above=True)
        return
    line_color = _highlight_color(stage, Stage.REGISTER) or "edge"
    canvas.line(PLUGIN.south, (PLUGIN.cx, 224), color=line_color)
    canvas.text(PLUGIN.cx + 10, 160, "monitors", size=13, color="muted")
    for device, x in zip(devices, centers, strict=True):
        canvas.line((PLUGIN.cx, 224), (x + 20, 224), (x + 20, HARDWARE_Y - 23), color=line_color)
        if stage == Stage.ALLOCATE and device.id == run.device:
            canvas.gpu(x, HARDWARE_Y, device.id, "taken", POD)
            canvas.line((x - 18, CONTAINER.bottom), (x - 18, HARDWARE_Y - 16), color="accent", width=3.5)
        else:
            canvas.gpu(x, HARDWARE_Y, device.id, device.mark, "free")
    color = _highlight_color(stage, Stage.REGISTER, Stage.ALLOCATE)
    canvas.card(
        PLUGIN.x, PLUGIN.y, PLUGIN.width, PLUGIN.height, "Device plugin", GPU, icon="plugin", color=color
    )


def _draw_device_list(canvas: Canvas, run: RunValues, stage: Stage) -> None:
    left, right = KUBELET.right + 2, PLUGIN.x
    middle, y = (left + right) / 2, 99 if stage == Stage.REGISTER else KUBELET.cy
    if stage == Stage.REGISTER:
        canvas.arrow((right, 62), (left, 62), label="Register", color="accent", mono=True)
    canvas.arrow((right, y), (left, y), color=_highlight_color(stage, Stage.REGISTER) or "edge")
    devices = run.reported.devices
    list_box = Box.around(middle, y, 33 * len(devices) + 4, 30)
    canvas.rect(list_box.x, list_box.y, list_box.width, list_box.height, fill="panel")
    for device, x in zip(devices, spread(len(devices), list_box.x + 2, list_box.right - 2), strict=True):
        canvas.device(x, y, device.id, device.mark, size=28)
    canvas.text(middle, y + 30, "ListAndWatch", size=13, color="muted", mono=True, anchor="middle")


def _draw_allocation(canvas: Canvas, run: RunValues) -> None:
    left, right = KUBELET.right + 2, PLUGIN.x - 2
    canvas.arrow((left, 64), (right, 64), color="accent")
    canvas.pill(left + 144, 64, f"Allocate({run.device})", mono=True)
    canvas.arrow((right, 96), (left, 96), color="accent", dashed=True)
    canvas.pill(left + 154, 96, "device files, env", filled=False)
    canvas.arrow((554, KUBELET.bottom), (554, CONTAINER.cy), (CONTAINER.x - 2, CONTAINER.cy), color="accent")
    canvas.text(572, CONTAINER.cy - 14, "start", size=13, color="accent", bold=True)
    for number, (x, y) in enumerate(((left + 56, 64), (left + 56, 96), (554, 138)), 1):
        canvas.badge(x, y, number)
    canvas.card(
        CONTAINER.x, CONTAINER.y, CONTAINER.width, CONTAINER.height, icon="pod", color="accent", tinted=True
    )
    canvas.text(CONTAINER.x + 50, CONTAINER.cy - 10, f"Container in pod {POD}", size=15, bold=True)
    canvas.text(CONTAINER.x + 50, CONTAINER.cy + 11, run.variable, size=13, mono=True)


def _draw_control_plane(canvas: Canvas, run: RunValues, stage: Stage) -> None:
    canvas.panel(0, 0, CONTROL_PLANE.width, HEIGHT, "Control plane")
    color = _highlight_color(stage, Stage.REPORT, Stage.CREATE, Stage.SCHEDULE)
    height = 126 if stage <= Stage.REPORT else 190
    server = canvas.card(16, 42, 290, height, "API server", icon="api-server", color=color)
    _draw_node_status(canvas, run.reported, stage)
    status_color = _highlight_color(stage, Stage.REPORT) or "edge"
    canvas.arrow((KUBELET.x, 68), (server.right + 2, 68), label="Node status", color=status_color)
    if stage <= Stage.REPORT:
        return
    _draw_pod(canvas, run, stage)
    below = (server.cx, server.bottom + 2)
    if stage == Stage.CREATE:
        canvas.arrow((server.cx, 284), below, color="accent")
        canvas.pill(server.cx, 294, "kubectl apply", mono=True)
        return
    binding = _highlight_color(stage, Stage.SCHEDULE)
    canvas.card(
        SCHEDULER.x,
        SCHEDULER.y,
        SCHEDULER.width,
        SCHEDULER.height,
        "Scheduler",
        icon="scheduler",
        color=binding,
    )
    canvas.arrow(SCHEDULER.north, below, color=binding or "edge", label="" if binding else "bind")
    if binding:
        canvas.pill(server.cx + 16, 252, "bind", anchor="start")
    else:
        canvas.arrow((server.right, 194), (418, 194), (418, 94), (KUBELET.x - 2, 94), label="bound pod")


def _draw_node_status(canvas: Canvas, node: NodeDevices, stage: Stage) -> None:
    box = canvas.rect(26, 88, 270, 70, fill="accent-soft" if stage == Stage.REPORT else "panel", radius=8)
    left, right = box.x + 10, box.right - 10
    canvas.paragraph(left, 93, 150, f"**Node** {node.node}", size=13)
    if stage < Stage.REPORT:
        canvas.text(left, 132, "It reports no GPUs.", size=13, color="muted")
        return
    with canvas.detail():
        canvas.text(right, 102, GPU, size=13, color="muted", anchor="end")
    if stage > Stage.REPORT:  # the numbers would give away the lab's first question
        note = "The numbers are hidden,\nso that you can predict them."
        canvas.paragraph(left, 116, right - left, note, size=13, color="muted")
        return
    for y, label, count in ((124, "capacity", node.capacity), (143, "allocatable", node.allocatable)):
        canvas.text(left, y, label, size=13, color="muted")
        for index in range(count):
            canvas.rect(122 + 36 * index, y - 6, 34, 12, fill="accent", radius=2)
        canvas.text(right, y, str(count), bold=True, anchor="end")


def _draw_pod(canvas: Canvas, run: RunValues, stage: Stage) -> None:
    running = stage == Stage.ALLOCATE
    box = canvas.rect(26, 166, 270, 56, fill="panel" if running else "accent-soft", radius=8)
    right = box.right - 10
    canvas.icon(box.x + 21, box.cy, "pod", scale=0.85)
    canvas.paragraph(box.x + 42, box.cy - 19, 130, f"**Pod** {POD}", size=13)
    with canvas.detail():
        canvas.text(box.x + 42, box.cy + 10, "requests 1 GPU", size=13, color="muted")
    phase, color = ("Running", "free") if running else ("Pending", "reusable")
    canvas.text(right, box.cy - 10, phase, size=13, color=color, bold=True, anchor="end")
    node_label = "no node yet" if stage == Stage.CREATE else f"on {run.reported.node}"
    canvas.text(right, box.cy + 10, node_label, size=13, color="muted", anchor="end")


def _graph(run: RunValues, stage: Stage) -> "nx.DiGraph[str]":
    """Return a graph of the components that have appeared so far. Each edge's `action` describes an interaction."""
    import networkx as nx

    graph: nx.DiGraph[str] = nx.DiGraph()
    graph.add_node("kubelet", kind="kubelet", layer=2)
    components = (
        (Stage.REGISTER, "Device plugin", "plugin", 3),
        (Stage.NODE, "API server", "api-server", 1),
        (Stage.SCHEDULE, "Scheduler", "scheduler", 0),
        (Stage.ALLOCATE, "Container", "pod", 3),
    )
    graph.add_nodes_from(
        (name, {"kind": kind, "layer": n})
        for first_stage, name, kind, n in components
        if stage >= first_stage
    )
    for device in run.reported.devices:
        taken = stage == Stage.ALLOCATE and device.id == run.device
        graph.add_node(
            device.id, mark="unknown" if stage == Stage.NODE else "taken" if taken else "free", layer=4
        )
    edges = (
        *((Stage.REGISTER, "Device plugin", device.id, "monitors it") for device in run.reported.devices),
        (Stage.REGISTER, "Device plugin", "kubelet", "registers and lists the devices"),
        (Stage.NODE, "kubelet", "API server", "reports the node's status"),
        (Stage.SCHEDULE, "Scheduler", "API server", f"binds {POD} to {run.reported.node}"),
        (Stage.ALLOCATE, "API server", "kubelet", "sends the bound pod"),
        (Stage.ALLOCATE, "kubelet", "Device plugin", f"calls Allocate({run.device})"),
        (Stage.ALLOCATE, "kubelet", "Container", "starts it"),
        (Stage.ALLOCATE, "Container", run.device, "uses it"),
    )
    graph.add_edges_from(
        (a, b, {"action": action}) for first_stage, a, b, action in edges if stage >= first_stage
    )
    return graph


def _table(graph: "nx.DiGraph[str]") -> list[Table]:
    rows = tuple((source, target, data["action"]) for source, target, data in graph.edges(data=True))
    return [Table("Connections so far", ("From", "To", "Action"), rows)] if rows else []
