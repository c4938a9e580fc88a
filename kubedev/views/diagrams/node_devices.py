"""Draw one node's devices, and show which of them are free and which count toward allocatable and capacity."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import TYPE_CHECKING, Self

from kubedev.api.messages import HEALTHY
from kubedev.cluster.state import ClusterState
from kubedev.core.holdings import who_holds
from kubedev.scheduler.scheduler_state import snapshot_of
from kubedev.views.drawing import Canvas, DeviceMark, Diagram, Table, spread

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["DeviceUse", "NodeDevices", "draw_node_devices"]

_CARD_STEP = 104  # the width, in pixels, of one GPU drawing and the label below it
_MARK_STEP = 34


@dataclass(frozen=True, slots=True)
class DeviceUse:
    """A device, its health, and the name of the pod that holds it, if any."""

    id: str
    healthy: bool
    pod: str = ""

    @property
    def mark(self) -> DeviceMark:
        """The style in which to draw the device."""
        if self.healthy:
            return "taken" if self.pod else "free"
        return "unhealthy-taken" if self.pod else "unhealthy"


@dataclass(frozen=True, slots=True)
class NodeDevices:
    """One resource on one node.

    `devices` comes from the kubelet, and `capacity` and `allocatable` come from the Node's status. `requested` is
    the sum of the requests of the node's pods, as the scheduler counts it.
    """

    node: str
    devices: tuple[DeviceUse, ...]
    capacity: int
    allocatable: int
    requested: int

    @classmethod
    def of(cls, state: ClusterState, node: str, resource: str) -> Self:
        """Read the devices and the numbers from a cluster's state."""
        manager = state.kubelets[node].devices
        holders = {
            holding.device: state.store.pods[holding.pod_uid].name
            for holding in who_holds(manager)
            if holding.resource == resource and holding.pod_uid in state.store.pods
        }
        listed = manager.all_devices.get(resource, {}).values()
        devices = tuple(DeviceUse(d.id, d.health == HEALTHY, holders.get(d.id, "")) for d in listed)
        info = next(info for info in snapshot_of(state.scheduler).node_infos if info.name == node)
        capacity = info.node.capacity[resource].value() if resource in info.node.capacity else 0
        return cls(node, devices, capacity, info.allocatable.get(resource), info.requested.get(resource))

    @property
    def requestable(self) -> int:
        """The number of devices that new pods can still request, according to the scheduler."""
        return max(self.allocatable - self.requested, 0)


def draw_node_devices(
    node: NodeDevices,
    title: str,
    caption: str = "",
    *,
    width: float = 480,
    show_counts: bool = True,
    control: str | None = None,
    show_requestable: bool = False,
) -> Diagram:
    """Draw a node's GPUs.

    Args:
        show_counts: Whether to draw brackets under the devices that count as free, allocatable and capacity.
        control: For an interactive diagram, the name of one of its controls. Clicking a device sets that control.
        show_requestable: Whether to add a line that shows how many more devices the scheduler can hand out.
    """
    height = (300 if show_counts else 170) + (40 if show_requestable else 0)
    canvas = Canvas(width, height)
    canvas.panel(0, 0, width, height, f"Node {node.node}", icon="node")
    available_width = width - 28
    shown = node.devices[: int(available_width // _MARK_STEP)]
    as_cards = len(shown) * _CARD_STEP <= available_width
    centers = spread(len(shown), 14, width - 14, max_step=124 if as_cards else 44)
    for device, x in zip(shown, centers, strict=True):
        if as_cards:
            canvas.gpu(x, 84, device.id, device.mark, control=control)
            _draw_note(canvas, x, device)
        else:
            canvas.device(x, 84, device.id, device.mark, control=control)
    shows_all = len(shown) == len(node.devices)
    if not shown:
        canvas.text(width / 2, 84, "The plugin reports no devices.", color="muted", anchor="middle")
    elif not shows_all:
        note = f"These are the first {len(shown)} of {len(node.devices)} devices."
        canvas.text(width / 2, 128, note, size=13, color="muted", anchor="middle")
    if show_counts:
        _draw_counts(canvas, node, centers if shows_all else (), 44 if as_cards else 15)
    if show_requestable:
        result = f"= room for {node.requestable}" if node.requested <= node.allocatable else "leaves no room"
        line = f"Scheduler: {node.allocatable} allocatable \N{MINUS SIGN} {node.requested} requested {result}"
        canvas.text(width / 2, height - 24, line, color="accent", bold=True, anchor="middle")
    rows = tuple((d.id, "healthy" if d.healthy else "unhealthy", d.pod or "none") for d in node.devices)
    tables = [Table(f"Devices of {node.node}", ("Device", "Health", "Pod"), rows)]
    return Diagram(canvas, title, caption, tables=tables, graph=_graph(node))


def _draw_note(canvas: Canvas, x: float, device: DeviceUse) -> None:
    lines = [(device.pod, "accent")] if device.pod else []
    lines += [] if device.healthy else [("unhealthy", "unhealthy")]
    for row, (text, color) in enumerate(lines or [("free", "muted")]):
        canvas.text(x, 128 + 18 * row, text, size=13, color=color, anchor="middle", max_width=_CARD_STEP - 6)


def _draw_counts(canvas: Canvas, node: NodeDevices, centers: Sequence[float], half_width: float) -> None:
    """Draw the free, allocatable and capacity counts. Brackets show which devices each count includes."""
    free = [device.mark == "free" for device in node.devices]
    rows = (
        (f"free: {sum(free)}", free, "muted"),
        (f"allocatable: {node.allocatable}", [device.healthy for device in node.devices], "free"),
        (f"capacity: {node.capacity}", [True] * len(free), "muted"),
    )
    for row, (label, included, color) in enumerate(rows):
        y = 174 + 46 * row
        runs = [
            [x for _, x in run]
            for inside, run in groupby(zip(included, centers, strict=False), key=lambda pair: pair[0])
            if inside
        ]
        for run in runs:
            canvas.bracket(run[0] - half_width, run[-1] + half_width, y, color=color)
        longest = max(runs, key=len, default=[canvas.width / 2])
        x = min(max((longest[0] + longest[-1]) / 2, 70), canvas.width - 70)
        canvas.text(x, y + 15, label, color=color, bold=color == "free", anchor="middle")


def _graph(node: NodeDevices) -> "nx.DiGraph[str]":
    import networkx as nx

    graph: nx.DiGraph[str] = nx.DiGraph()
    graph.add_node(f"node {node.node}", label=node.node, kind="node", layer=0)
    for device in node.devices:
        graph.add_node(f"device {device.id}", label=device.id, mark=device.mark, layer=1)
        graph.add_edge(f"node {node.node}", f"device {device.id}")
        if device.pod:
            graph.add_node(f"pod {device.pod}", label=device.pod, kind="pod", layer=2)
            graph.add_edge(f"device {device.id}", f"pod {device.pod}")
    return graph
