"""A step-by-step diagram of what happens between a device plugin's `Allocate` call and a running container.

The device IDs, paths and environment variable in the diagram come from running a pod on a simulated cluster.
"""

from collections.abc import Iterator
from typing import TYPE_CHECKING

from kubedev.api.messages import AllocateRequest
from kubedev.cluster.events import FromKubelet
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.kubelet.events import Ask, StartContainer
from kubedev.lab import Cluster, Step
from kubedev.views.drawing import Box, Canvas, Color, Diagram, Icon, Table

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["ENV_VAR", "allocate_tour_steps"]

ENV_VAR = "NVIDIA_VISIBLE_DEVICES"

_HEIGHT = 330
_COMPONENTS: dict[str, tuple[Box, Icon]] = {
    "Device plugin": (Box(16, 50, 180, 76), "plugin"),
    "kubelet": (Box(362, 50, 132, 76), "kubelet"),
    "Container runtime": (Box(668, 50, 224, 76), "node"),
}
_LISTING = Box(119, 170, 320, 134)
_CONTAINER = Box(668, 190, 368, 124)
_STEPS = (
    (
        "Allocate",
        "The kubelet tells the plugin which GPUs it picked",
        "Despite its name, `Allocate` doesn't choose anything. The request already lists the device IDs.",
    ),
    (
        "Response",
        "The plugin describes what the container needs",
        "The response is only a list of settings. The container doesn't exist yet, so nothing has been mounted.",
    ),
    (
        "Create",
        "The kubelet passes the settings to the container runtime",
        "The kubelet adds them to the container's other settings, such as the image and the pod's volumes.",
    ),
    (
        "Container",
        "The runtime puts the GPUs into the container",
        "The runtime sets the variable, mounts the directory and creates the device files. Then the process starts.",
    ),
)
"""The label, title and caption of each step."""


def _kubelet_commands(cluster: Cluster) -> Iterator[object]:
    """Return everything that the kubelet has done so far, such as calling a plugin or starting a container."""
    events = (cluster.history[step].event for step in range(1, cluster.position + 1))
    return (event.effect for event in events if isinstance(event, FromKubelet))


def allocate_tour_steps() -> list[Step]:
    """Follow the settings for two GPUs from the plugin to the container."""
    with Cluster(nodes=1, transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=8, preferred_allocation=False)
        cluster.set_health("d1", healthy=False)
        cluster.apply(pod_manifest("trainer", {GPU: 2}))
        effects = list(_kubelet_commands(cluster))
        allocations = cluster.state.kubelets["gpu-node-1"].devices.pod_devices[cluster.pod("trainer").uid]
    requests = [effect.call.request for effect in effects if isinstance(effect, Ask)]
    (ids,) = [request for request in requests if isinstance(request, AllocateRequest)][-1].container_requests
    response = allocations["main"][GPU].alloc_resp
    start = [effect for effect in effects if isinstance(effect, StartContainer)][-1]

    response_rows = [("envs", f"{name}={value}") for name, value in response.envs if name == ENV_VAR]
    response_rows += [("mounts", f"{mount.host_path} at {mount.container_path}") for mount in response.mounts]
    response_rows += [("devices", ", ".join(device.host_path for device in response.devices))]
    container_lines = [
        f"{ENV_VAR}={dict(start.envs)[ENV_VAR]}",
        *(f"{path}/" for _, path, _ in start.mounts),
    ]
    container_lines.append("  ".join(path for _, path, _ in start.devices))
    tables = [Table("The main parts of the Allocate response", ("Field", "Value"), tuple(response_rows))]
    return [
        Step(
            label,
            Diagram(
                _draw(n, ids, response_rows, container_lines),
                title,
                caption,
                tables=tables if n > 1 else [],
                graph=_graph(n),
            ),
        )
        for n, (label, title, caption) in enumerate(_STEPS, 1)
    ]


def _draw(
    step: int, ids: tuple[str, ...], response_rows: list[tuple[str, str]], container_lines: list[str]
) -> Canvas:
    def color(highlighted_step: int) -> Color:
        return "accent" if step == highlighted_step else "edge"

    canvas = Canvas(height=_HEIGHT)
    canvas.panel(0, 0, canvas.width, _HEIGHT, "Node gpu-node-1", icon="node")
    active_component = ("kubelet", "Device plugin", "kubelet", "Container runtime")[step - 1]
    for name, (box, icon) in _COMPONENTS.items():
        canvas.card(
            box.x,
            box.y,
            box.width,
            box.height,
            name,
            icon=icon,
            color="accent" if name == active_component else None,
        )
    plugin, kubelet, runtime = (box for box, _ in _COMPONENTS.values())
    canvas.arrow(
        (kubelet.x, 72), (plugin.right, 72), label=f"Allocate {', '.join(ids)}", color=color(1), mono=True
    )
    if step == 1:
        canvas.line((_LISTING.cx, 86), (_LISTING.cx, _LISTING.y), dashed=True)
        request = f"container_requests:\n  - devices_ids: [{', '.join(ids)}]"
        canvas.code(_LISTING.x, _LISTING.y, _LISTING.width, request, highlight=[2])
    if step >= 2:
        canvas.arrow((plugin.right, 110), (kubelet.x, 110), label="response", color=color(2), mono=True)
        middle = (plugin.right + kubelet.x) / 2
        canvas.line((middle, 124 if step == 2 else 110), (middle, 170), dashed=True)
        listing = "\n".join(f"{field}:\n  {value}" for field, value in response_rows)
        canvas.code(_LISTING.x, _LISTING.y, _LISTING.width, listing, highlight=(2, 4, 6) if step == 2 else ())
    if step >= 3:
        canvas.arrow(kubelet.east, runtime.west, label="CreateContainer", color=color(3), mono=True)
        middle = (kubelet.right + runtime.x) / 2
        tip = 104 if step == 3 else kubelet.cy + 2  # Only the current step's label covers its arrow.
        canvas.line((_LISTING.right, 236), (middle, 236), (middle, tip), dashed=True, arrow=True)
        canvas.text(middle - 66, 222, "same settings", size=13, color="muted", anchor="middle")
    if step >= 4:
        box = _CONTAINER
        canvas.arrow(runtime.south, (runtime.cx, box.y), label="creates", color="accent")
        canvas.card(box.x, box.y, box.width, box.height, "Container", icon="container", color="accent")
        for row, line in enumerate(container_lines):
            canvas.text(box.x + 18, box.y + 58 + 21 * row, line, size=13, mono=True)
        for n, device in enumerate(reversed(ids)):
            canvas.device(box.right - 30 - 38 * n, box.y + 27, device, "taken")
    return canvas


def _graph(step: int) -> "nx.DiGraph[str]":
    import networkx as nx

    graph: nx.DiGraph[str] = nx.DiGraph()
    for layer, (name, (_, icon)) in enumerate(_COMPONENTS.items()):
        graph.add_node(name, layer=layer, kind=icon)
    graph.add_node("Container", layer=3, kind="container")
    messages = (
        ("kubelet", "Device plugin"),
        ("Device plugin", "kubelet"),
        ("kubelet", "Container runtime"),
        ("Container runtime", "Container"),
    )
    graph.add_edges_from(messages[:step])
    return graph
