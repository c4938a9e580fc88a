"""The diagram of lab 17: what the plugin and the image tell the runtime, and which GPUs it lets into the container."""

import math
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any

import networkx as nx

from kubedev.cluster._nvidia.hardware import NVIDIA
from kubedev.cluster._nvidia.runtime import CDI_KIND, VARIABLE, Visibility, visible_gpus
from kubedev.lab import Step
from kubedev.views.diagrams.device_flow import count_of
from kubedev.views.drawing import Box, Canvas, Color, DeviceMark, Diagram, Icon, Table

GPUS = ("d0", "d1", "d2", "d3")
_FILES = "Driver files"
_ROWS = {name: 192 + 47 * row for row, name in enumerate((*GPUS, _FILES))}
_NODE, _RUNTIME, _CONTAINER = Box(0, 96, 184, 312), Box(404, 96, 176, 312), Box(628, 96, 262, 312)
_CONTAINERD = Box(212, 96, 166, 312)
_IMAGE_STAGE, _PLUGIN_STAGE, _LAST_STAGE = 1, 2, 3
_GEAR = "M{}Z".format(
    "L".join(
        f"{radius * math.cos(angle):.1f} {radius * math.sin(angle):.1f}"
        for tooth in range(8)
        for radius, turn in ((8, -0.3), (11, -0.17), (11, 0.17), (8, 0.3))
        for angle in [tooth * math.pi / 4 + turn]
    )
)


@dataclass(frozen=True)
class ContainerCase:
    """A container on a node with four GPUs. `image` and `manifest` are their values for the variable, if any.

    `neighbor` names another pod, which holds the last GPU.
    """

    runtime: str = NVIDIA
    cdi: bool = False
    requested: int = 0
    image: str | None = "all"
    manifest: str | None = None
    neighbor: str = ""

    @property
    def allocated(self) -> list[str]:
        """The GPUs that the kubelet picked."""
        return list(GPUS[: self.requested])

    def arguments(self) -> dict[str, Any]:
        """Return the arguments for `visible_gpus`."""
        plugin = ",".join(self.allocated) if self.requested and not self.cdi else None
        values = {"image_env": self.image, "plugin_env": plugin, "pod_env": self.manifest}
        envs = {name: {} if value is None else {VARIABLE: value} for name, value in values.items()}
        cdi_devices = self.allocated if self.cdi else []
        return {"node_gpus": list(GPUS), "runtime": self.runtime, **envs, "cdi_devices": cdi_devices}

    def decide(self) -> Visibility:
        """Return what the runtime gives the container."""
        return visible_gpus(**self.arguments())


def draw_container(case: ContainerCase, seen: Collection[str] | None = None) -> Diagram:
    """Draw the whole path. `seen` replaces the simulator's list of the GPUs that the container sees."""
    result = case.decide()
    seen = result.gpus if seen is None else seen
    request = f"requests {count_of(case.requested, 'GPU')}" if case.requested else "requests no GPU"
    amount = {0: "none", len(GPUS): "all four"}.get(len(seen), str(len(seen)))
    title = f"`trainer` {request}, {'and' if len(seen) == case.requested else 'but'} it sees {amount}"
    graph: nx.DiGraph[str] = nx.DiGraph()
    graph.add_nodes_from(GPUS, mark="free")
    if case.neighbor:
        graph.add_node(GPUS[-1], mark="other")
    graph.add_nodes_from(case.allocated, mark="taken")
    nx.add_path(graph, ["kubelet", "containerd", case.runtime, "Container"])
    if case.image is None:
        graph.add_node("Image", note="sets nothing")
    for name, target, is_set, wins in (
        ("Image", case.runtime, case.image is not None, result.source == "image"),
        ("Device plugin", "kubelet", case.requested > 0, result.source in ("plugin", "CDI")),
        ("Manifest", case.runtime, case.manifest is not None, result.source == "manifest"),
    ):
        if is_set:
            graph.add_edge(name, target, color="accent" if wins else None)
            graph.nodes[name].update({"color": "accent"} if wins else {"note": "overridden"})
    graph.add_edges_from(("Container", gpu) for gpu in sorted(seen))
    rows = tuple(
        (gpu, *("yes" if gpu in group else "no" for group in (case.allocated, seen))) for gpu in GPUS
    )
    table = Table("GPUs", ("GPU", "Allocated to trainer", "Visible in the container"), rows)
    caption = result.reason
    if result.source == "CDI":
        caption = (
            "containerd adds the CDI devices that the plugin named, and their spec sets the variable to void."
        )
        caption += " That overrides the manifest's value." if case.manifest else ""
    return Diagram(_draw(case, seen, _LAST_STAGE), title, caption, tables=[table], graph=graph)


def tour_steps() -> list[Step]:
    """Follow one GPU into a container that requests it, and then remove the request."""
    case = ContainerCase(requested=1)
    texts = (
        (
            "Driver",
            "The GPUs and their driver are on the node",
            "The driver provides a device file for each GPU, such as `/dev/nvidia0`. It also comes with libraries and "
            "`nvidia-smi`. A container starts with none of these.",
        ),
        (
            "Image",
            "The image brings CUDA, but not the driver",
            "The driver's libraries must match the node's driver, so they come from the node. NVIDIA's CUDA images "
            f"also set `{VARIABLE}` to `all`.",
        ),
        (
            "Plugin",
            "If `trainer` requests a GPU, the plugin sets the variable",
            "The kubelet picks d0 and calls the plugin's `Allocate` method. The response is just this variable, which "
            "replaces the image's value.",
        ),
        (
            "Runtime",
            "NVIDIA's runtime reads the variable and adds the GPU",
            "containerd passes the variable on. The runtime adds the device file of each GPU that it names, and "
            "mounts the driver's files.",
        ),
    )
    steps = [
        Step(label, Diagram(_draw(case, case.decide().gpus, stage), title, caption))
        for stage, (label, title, caption) in enumerate(texts)
    ]
    caption = (
        "The kubelet doesn't call the plugin, so nothing replaces `all`. The runtime can't tell who set it."
    )
    leak = Diagram(
        draw_container(ContainerCase()).canvas, "Without a request, the image's value counts", caption
    )
    return [*steps, Step("No request", leak)]


def _draw(case: ContainerCase, seen: Collection[str], stage: int) -> Canvas:
    canvas, result = Canvas(height=490 if case.manifest else 410), case.decide()
    allocated = case.allocated if stage >= _PLUGIN_STAGE else []
    canvas.panel(_NODE.x, _NODE.y, _NODE.width, _NODE.height, "On the node", icon="node")
    marks: dict[str, DeviceMark] = {GPUS[-1]: "other"} if case.neighbor else {}
    marks |= dict.fromkeys(allocated, "taken")
    for gpu in GPUS:
        _draw_gpu(canvas, 18, gpu, marks.get(gpu, "free"))
        holder, ink = ("trainer", "accent") if gpu in allocated else ("free", "muted")
        holder = case.neighbor if case.neighbor and gpu == GPUS[-1] else holder
        canvas.text(102, _ROWS[gpu], holder, color=ink, bold=gpu in allocated)
    canvas.icon(36, _ROWS[_FILES], "file", color="muted")
    canvas.text(60, _ROWS[_FILES], _FILES, bold=True)
    canvas.rect(_CONTAINER.x, _CONTAINER.y, _CONTAINER.width, _CONTAINER.height, stroke="ink", radius=12)
    canvas.icon(_CONTAINER.x + 26, 118, "container", scale=0.8)
    canvas.text(_CONTAINER.x + 46, 118, "Container", size=15, bold=True)
    if stage >= _IMAGE_STAGE:
        name = "Plain image" if case.image is None else "CUDA image"
        _draw_setter(
            canvas, 2, name, case.image, overridden=stage >= _PLUGIN_STAGE and result.source != "image"
        )
    if stage >= _PLUGIN_STAGE:
        _draw_plugin(canvas, case, result)
    if stage < _LAST_STAGE or not (result.driver or allocated):
        canvas.text(_CONTAINER.cx, _ROWS["d2"], "no GPU and no driver", color="muted", anchor="middle")
    if stage < _LAST_STAGE:
        return canvas
    _draw_containerd(canvas, case, result)
    _draw_runtime(canvas, case, result)
    if case.manifest:
        counts = result.source == "manifest"
        _draw_setter(canvas, 422, "Manifest", case.manifest, overridden=not counts)
        route = (_CONTAINER.x, 455), (_RUNTIME.cx, 455), _RUNTIME.south
        canvas.arrow(*route, color="accent" if counts else "edge", dashed=not counts)
    setting = "The variable isn't set" if result.value is None else f"{VARIABLE}={result.value}"
    canvas.text(_CONTAINER.cx, 141, setting, size=13, mono=result.value is not None, anchor="middle")
    if result.source:
        with canvas.detail():
            setter = "the CDI spec" if result.source == "CDI" else f"the {result.source}"
            canvas.text(_CONTAINER.cx, 157, f"set by {setter}", size=13, color="muted", anchor="middle")
    for name in _ROWS:
        if result.driver if name == _FILES else name in seen:
            _draw_arrival(canvas, name, marks.get(name, "free"))
        elif name in allocated or (name == _FILES and allocated):
            _draw_blocked(canvas, name)
    with canvas.aside():
        _draw_counts(canvas, case.requested, len(seen))
    return canvas


def _draw_gpu(canvas: Canvas, x: float, gpu: str, mark: DeviceMark) -> None:
    allocated = mark == "taken"
    y, color = _ROWS[gpu], "accent" if allocated else "edge"
    with canvas.unit():
        canvas.rect(x + 12, y + 16, 36, 6, fill="line", radius=2)
        canvas.rect(x, y - 18, 72, 36, fill="accent-soft" if allocated else "card", stroke=color, radius=5)
        canvas.path("M-4 -20h4v42", stroke=color, stroke_width=1.8, at=(x, y))
        canvas.device(x + 20, y, gpu, mark, size=26)
        canvas.circle(x + 53, y, 12, stroke=color, stroke_width=1.2)
        for scale in (1, -1):
            blades = "M0 0Q7 0 7 7M0 0Q4 6 -3 9M0 0Q-4 6 -9 2"
            canvas.path(blades, stroke=color, stroke_width=1.2, at=(x + 53, y), scale=scale)


def _draw_setter(canvas: Canvas, top: float, name: str, value: str | None, overridden: bool) -> None:
    """Draw the image or the manifest, with its value for the variable."""
    counts, left, middle = value is not None and not overridden, _CONTAINER.x, _CONTAINER.cx
    canvas.card(left, top, _CONTAINER.width, 66, color="accent" if counts else None)
    canvas.text(left + 16, top + 18, name, size=15, color="ink" if counts else "muted", bold=True)
    if value is None:
        canvas.text(left + 16, top + 45, "doesn't set the variable", size=13, color="muted")
    elif counts:
        canvas.pill(middle, top + 46, f"{VARIABLE}={value}", mono=True)
    else:
        canvas.text(_CONTAINER.right - 14, top + 18, "overridden", size=13, color="muted", anchor="end")
        with canvas.unit():
            old = canvas.text(
                middle, top + 46, f"{VARIABLE}={value}", size=13, color="muted", mono=True, anchor="middle"
            )
            canvas.line(old.west, old.east, color="muted", width=1)


def _draw_plugin(canvas: Canvas, case: ContainerCase, result: Visibility) -> None:
    color = "accent" if case.requested else None
    plugin = canvas.card(0, 8, 124, 56, "Plugin", icon="plugin", color=color)
    kubelet = canvas.card(450, 8, 130, 56, "kubelet", icon="kubelet", color=color)
    middle = (plugin.right + kubelet.x) / 2 - 4
    if not case.requested:
        canvas.line(plugin.east, kubelet.west, dashed=True)
        canvas.pill(middle, plugin.cy, "Allocate isn't called", color="muted", filled=False)
        return
    canvas.arrow(plugin.east, kubelet.west, color="accent")
    response = f"{CDI_KIND if case.cdi else VARIABLE}={','.join(case.allocated)}"
    wins = result.source in ("plugin", "CDI")
    canvas.pill(middle, plugin.cy, response, filled=wins, mono=not case.cdi)
    if case.cdi:
        label = "CDI device from Allocate"
    elif wins:
        label = "Allocate response"
    else:
        label = "Allocate response, overridden"
    canvas.text(middle, 10, label, size=13, color="muted", anchor="middle")


def _draw_containerd(canvas: Canvas, case: ContainerCase, result: Visibility) -> None:
    """Draw containerd. It only stands in the way of the devices if it is the one that adds them."""
    box, uses_cdi = _CONTAINERD, result.source == "CDI"
    color = "accent" if uses_cdi else "muted"
    canvas.card(box.x, box.y, box.width, box.height if uses_cdi else 64, color=color, tinted=True)
    canvas.text(box.cx, 118, "containerd", size=15, bold=True, anchor="middle")
    action = "makes the CDI edits" if uses_cdi else "calls the runtime"
    canvas.text(box.cx, 143, action, color=color, anchor="middle")
    arrows = "accent" if case.requested or case.manifest else "edge"
    canvas.arrow((490, 64), (490, 76), (box.cx, 76), box.north, color=arrows)
    canvas.arrow((box.right, 118), (_RUNTIME.x, 118), color=arrows)


def _draw_runtime(canvas: Canvas, case: ContainerCase, result: Visibility) -> None:
    box, uses_cdi = _RUNTIME, result.source == "CDI"
    works = case.runtime == NVIDIA and not uses_cdi
    color = "accent" if works else "unhealthy" if case.requested and not uses_cdi else "muted"
    canvas.card(box.x, box.y, box.width, box.height, color=color, tinted=True)
    with canvas.unit():
        canvas.path(_GEAR, stroke=color, stroke_width=1.6, at=(box.x + 22, 118))
        canvas.circle(box.x + 22, 118, 3.5, fill="none", stroke=color)
    canvas.text(box.x + 41, 118, "nvidia runtime" if case.runtime == NVIDIA else "runc", size=15, bold=True)
    action = "adds nothing more" if uses_cdi else "reads the variable" if works else "ignores the variable"
    canvas.text(box.cx, 143, action, color=color, anchor="middle")
    from_image = result.source == "image"
    route = (_CONTAINER.x, 35), (604, 35), (604, 78), (548, 78), (548, box.y)
    canvas.arrow(*route, color="accent" if from_image else "edge", dashed=not from_image)


def _draw_band(canvas: Canvas, y: float, end: float) -> None:
    canvas.rect(_NODE.right, y - 14, end - _NODE.right, 28, fill="accent-flow")
    for x in (294, _RUNTIME.cx):
        if x < end:
            with canvas.unit():
                canvas.path("M-4 -6l7 6l-7 6", stroke="accent", stroke_width=2, at=(x, y))


def _draw_arrival(canvas: Canvas, name: str, mark: DeviceMark) -> None:
    y, left = _ROWS[name], _CONTAINER.x
    _draw_band(canvas, y, left + 2)
    canvas.path(f"M{left + 1} {y - 14}L{left + 15} {y}L{left + 1} {y + 14}Z", fill="accent-flow")
    if name == _FILES:
        canvas.icon(left + 40, y, "file", color="muted")
        canvas.text(left + 64, y, "libraries, nvidia-smi")
    else:
        _draw_gpu(canvas, left + 26, name, mark)
        canvas.text(left + 112, y, f"/dev/nvidia{GPUS.index(name)}", size=13, mono=True)


def _draw_blocked(canvas: Canvas, name: str) -> None:
    y, left = _ROWS[name], _CONTAINER.x
    _draw_band(canvas, y, _RUNTIME.x)
    canvas.line((_RUNTIME.x, y), (left + 14, y), dashed=True)
    canvas.verdict(_RUNTIME.x, y, False)
    canvas.rect(left + 26, y - 16, 48, 32, stroke="unhealthy", radius=5, dashed=True)
    missing = "no driver files" if name == _FILES else f"{name} is missing"
    canvas.text(left + 88, y, missing, color="unhealthy", bold=True)


def _draw_counts(canvas: Canvas, counted: int, seen: int) -> None:
    panel = canvas.panel(906, 2, 146, 406)
    halves: tuple[tuple[float, Icon, str, str, int], ...] = (
        (34, "scheduler", "The scheduler", "counts", counted),
        (258, "container", "The container", "sees", seen),
    )
    for y, icon, subject, verb, count in halves:
        canvas.icon(panel.cx, y, icon)
        canvas.text(panel.cx, y + 32, subject, bold=True, anchor="middle")
        canvas.text(panel.cx, y + 51, verb, bold=True, anchor="middle")
        canvas.text(panel.cx, y + 88, str(count), size=42, bold=True, anchor="middle")
        canvas.text(panel.cx, y + 122, "GPU" if count == 1 else "GPUs", color="muted", anchor="middle")
    color: Color = "free" if counted == seen else "unhealthy"
    canvas.line((panel.x + 14, panel.cy), (panel.right - 14, panel.cy), color="line")
    canvas.circle(panel.cx, panel.cy, 19, fill=color)
    sign = "M-9 -4h18M-9 4h18"
    if counted != seen:
        sign += "M5 -11l-10 22"
    canvas.path(sign, stroke="on-accent", stroke_width=2.4, at=(panel.cx, panel.cy))
