"""Draw the states of a device plugin's registration, using the kubelet's transition table `PLUGIN_PHASES`.

The table calls them phases, and `_STATE_NAMES` has the name that the diagram shows for each. The main path is the
row of states that a normal registration passes through. The other states are rare, and are drawn below it.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

import networkx as nx

from kubedev.cluster.events import OnKubelet
from kubedev.cluster.history import History
from kubedev.core.capacity import get_capacity
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.endpoint import PLUGIN_PHASES, STOP_GRACE_PERIOD, Phase
from kubedev.core.list_and_watch import with_plugin
from kubedev.core.plugin import make_devices
from kubedev.core.registration import DIAL_TIMEOUT, stream_ended
from kubedev.kubelet.events import Answered, ListReceived
from kubedev.views.drawing import Box, Canvas, Color, DeviceMark, Diagram, Point, Table, spread
from kubedev.views.drawing._tooltips import health_tooltip
from kubedev.views.drawing.surface import Anchor

__all__ = ["Transition", "draw_registration_states", "life_cycle_graph", "trace_registration"]

Transition = tuple[Phase, str]
"""A key of `PLUGIN_PHASES`: a phase, and the event that happens in it."""

_START, _END = "Not registered", "Removed"
_STATE_NAMES: dict[Phase, str] = {
    "dialing": "Dialing",
    "asking options": "Getting options",
    "connected": "Connected",
    "stopped": "Disconnected",
    "dead unnoticed": "Dead, undetected",
    "superseded": "Superseded",
}
_MAIN_PATH = (_START, "Dialing", "Getting options", "Connected", "Disconnected", _END)
_RESTART: Transition = ("absent", "kubelet restarts")
_LABELS: dict[Transition, str] = {
    ("absent", "Register"): "plugin calls\nRegister",
    _RESTART: "kubelet restarts\n(both numbers are 0)",
    ("dialing", "dialed"): "socket\nconnects",
    ("dialing", "dial fails"): f"no answer in {DIAL_TIMEOUT:g} s",
    ("asking options", "options come"): "options\narrive",
    ("asking options", "options fail"): "GetDevicePluginOptions fails",
    ("connected", "list comes"): "device list arrives",
    ("connected", "replaced"): "second plugin registers",
    ("connected", "stream ends"): "stream\nends",
    ("connected", "stream ends unnoticed"): "exits after another\nregistration fails",
    ("superseded", "list comes"): "device list arrives",
    ("superseded", "stream ends"): "stream ends",
    ("dead unnoticed", "replaced"): "replaced",
    ("dead unnoticed", "stream ends"): "another plugin's\nstream ends",
    ("stopped", "stream ends"): "stream ends",
    ("stopped", "replaced"): "a new registration\nreplaces this one",
    ("stopped", "grace period over"): f"{STOP_GRACE_PERIOD / 60:g} minutes\npass",
}
_TITLES = {
    _START: "A failed registration ends where it started",
    "Dialing": "The kubelet is connecting to the plugin's socket",
    "Getting options": "The kubelet is waiting for the plugin's options",
    "Connected": "A plugin stays connected for as long as its stream is open",
    "Disconnected": "A disconnected plugin has no allocatable devices",
    _END: "The kubelet eventually forgets a registration that has ended",
    "Dead, undetected": "The plugin is gone, but the kubelet still counts its devices",
    "Superseded": "A newer registration supersedes the older one",
}
_MAIN_PATH_Y, _RARE_STATES_TOP = 140, 250


def life_cycle_graph() -> "nx.MultiDiGraph[str]":
    """Return the transition table as a graph. Each edge's key is an event, and `label` describes that event.

    The table's "absent" phase becomes two nodes, "Not registered" and "Removed".
    """
    graph: nx.MultiDiGraph[str] = nx.MultiDiGraph()
    graph.add_nodes_from(_MAIN_PATH)
    for (phase, event), after in PLUGIN_PHASES.items():
        source = _STATE_NAMES.get(phase, _START)
        target = _STATE_NAMES.get(after, _START if phase in ("dialing", "asking options") else _END)
        graph.add_edge(source, target, event, label=_LABELS[phase, event].replace("\n", " "), phase=phase)
    for name in graph:
        graph.nodes[name]["layer"] = _MAIN_PATH.index(name if name in _MAIN_PATH else "Disconnected")
    return graph


def trace_registration(history: History, node: str) -> list[Transition]:
    """Return the transitions of the first registration on a node.

    When a kubelet restarts, it loses its registrations. It then creates a disconnected registration for each resource
    in its checkpoint file. If that has happened, return the transitions of the restored registration instead.
    """
    path: list[Transition] = []
    client: int | None = None
    phase: Phase = "absent"
    for step in range(history.first, len(history)):
        entry = history[step]
        connections = entry.state.kubelets[node].devices.connections if node in entry.state.kubelets else {}
        restored = [number for number in connections if number < 0]
        if client is None or (client > 0 and client not in connections and restored):
            client, phase, path = next(iter(restored or connections), None), "absent", []
        after = connections[client].phase if client is not None and client in connections else "absent"
        cause = entry.event.event if isinstance(entry.event, OnKubelet) else None
        events = [event for (start, event), end in PLUGIN_PHASES.items() if (start, end) == (phase, after)]
        if after == phase:
            events = ["list comes"] if isinstance(cause, ListReceived) and cause.client == client else []
        elif len(events) > 1:  # Choose "replaced" only if a new plugin just answered GetDevicePluginOptions.
            events = [event for event in events if (event == "replaced") == isinstance(cause, Answered)]
        path += [(phase, event) for event in events if (phase, event) in PLUGIN_PHASES]
        phase = after
    return path


def _node_status(device_count: int) -> dict[str, tuple[int, int]]:
    """Return the (capacity, allocatable) that a node with one plugin reports in each state of the registration."""
    resource = "example.com/gpu"
    connected = with_plugin(DeviceManagerState(), resource, make_devices(device_count))
    stopped, _ = stream_ended(connected, connected.endpoints[resource], now=0)
    moments = {
        "Connected": (connected, 0.0),
        "Disconnected": (stopped, 0.0),
        _END: (stopped, STOP_GRACE_PERIOD + 1),
    }
    counts = {name: get_capacity(*moment)[1] for name, moment in moments.items()}
    return {name: (c.capacity.get(resource, 0), c.allocatable.get(resource, 0)) for name, c in counts.items()}


def draw_registration_states(path: Sequence[Transition], device_count: int = 4, caption: str = "") -> Diagram:
    """Draw the state graph. The transitions in `path` and the resulting state are blue."""
    graph, canvas = life_cycle_graph(), Canvas(height=420)
    edges = {
        (data["phase"], event): (source, target)
        for source, target, event, data in graph.edges(keys=True, data=True)
    }
    current = edges[path[-1]][1] if path else _START
    graph.nodes[current]["color"] = "accent"
    boxes = _place_states(graph, canvas.width)

    canvas.rect(490, _RARE_STATES_TOP, canvas.width - 490, 168, fill="panel", radius=14)
    note = "These rare states occur only after a second registration for the same resource."
    canvas.text(504, 402, note, size=13, color="muted")
    for transition, (source, target) in edges.items():
        if transition in path:
            graph.edges[source, target, transition[1]]["color"] = "accent"
        if source != target or source == "Connected":
            on_main_path = (source, target) in pairwise(_MAIN_PATH) and transition[1] != "replaced"
            default_color = "unhealthy" if target == _START else "ink" if on_main_path else "muted"
            route = _route(transition, boxes[source], boxes[target])
            _draw_edge(canvas, route, _LABELS[transition], "accent" if transition in path else default_color)
    status = _node_status(device_count)
    if _RESTART in path:
        status["Disconnected"] = (0, 0)  # the checkpoint has the resource's name but no devices
    for name, box in boxes.items():
        _draw_state(canvas, name, box, name == current, status.get(name), device_count)
    note = (
        "Blue shows the path of one registration. The numbers are for a node with no other plugin. "
        "The table also lists the events that don't change the state."
    )
    canvas.paragraph(0, 324, 470, note, size=13, color="muted")

    rows = tuple(
        (a, _LABELS[key].replace("\n", " "), b, "yes" if key in path else "") for key, (a, b) in edges.items()
    )
    title = _TITLES[current]
    visited_states = ", then ".join(dict.fromkeys(edges[transition][1] for transition in path)) or current
    return Diagram(
        canvas,
        title,
        caption,
        alt=f"The state graph of a registration. States reached: {visited_states}.",
        tables=[Table("Transitions", ("From", "Event", "To", "Taken"), rows)],
        graph=graph,
    )


def _place_states(graph: "nx.MultiDiGraph[str]", width: float) -> dict[str, Box]:
    centers = (49, 237, 411, 588, 788, width - 61)
    boxes = {}
    for name, layer in graph.nodes(data="layer", default=0):
        if name in _MAIN_PATH:
            boxes[name] = Box.around(centers[layer], _MAIN_PATH_Y, *((96, 96) if layer < 3 else (120, 108)))
    for row, name in enumerate(sorted(graph.nodes - boxes.keys())):
        boxes[name] = Box.around(centers[graph.nodes[name]["layer"]] + 36, 302 + 58 * row, 160, 38)
    return boxes


@dataclass(frozen=True)
class _Route:
    """The points of an edge. `label_at` is the bottom of its label, and `from_dot` starts the edge with a dot."""

    points: Sequence[Point]
    label_at: Point
    anchor: Anchor = "middle"
    from_dot: bool = False


def _route(transition: Transition, source: Box, target: Box) -> _Route:
    """Route an edge between two states' boxes so that it crosses no other edge."""
    if transition == _RESTART:
        x = target.x + 30
        return _Route([(x, target.y - 38), (x, target.y - 2)], (x, target.y - 46), from_dot=True)
    if source == target:
        top = source.y - 38
        return _Route(
            [
                (source.cx - 26, source.y),
                (source.cx - 26, top),
                (source.cx + 26, top),
                (source.cx + 26, source.y - 2),
            ],
            (source.cx, top - 6),
        )
    if transition == ("stopped", "replaced"):
        x, top = source.right - 28, source.y - 28
        return _Route(
            [(x, source.y), (x, top), (target.cx, top), (target.cx, target.y - 2)],
            ((x + target.cx) / 2, top - 5),
        )
    if source.cy == target.cy and source.x < target.x:
        return _Route(
            [(source.right + 2, source.cy), (target.x - 3, target.cy)],
            ((source.right + target.x) / 2, source.cy - 9),
        )
    if (
        source.cy == target.cy
    ):  # Failures lead back to the start. The later one is routed around the earlier one.
        x, y = (
            (target.cx + 16, source.bottom + 56)
            if transition[0] == "dialing"
            else (target.cx - 16, source.bottom + 110)
        )
        return _Route(
            [source.south, (source.cx, y), (x, y), (x, target.bottom)],
            ((source.cx + target.cx + 16) / 2, y - 5),
        )
    is_lower_row = max(source.cy, target.cy) > _RARE_STATES_TOP + 80
    if source.cy < target.cy:
        x = source.x + (22 if is_lower_row else 52)
        return _Route(
            [(x, source.bottom), (x, target.cy), (target.x - 3, target.cy)], (x + 12, target.cy - 5), "start"
        )
    if target.x < source.right:
        x = target.cx + 10
        return _Route([(x, source.y), (x, target.bottom + 3)], (x + 10, target.bottom + 46), "start")
    x = target.x + (96 if is_lower_row else 62)
    return _Route(
        [source.east, (x, source.cy), (x, target.bottom + 3)], (source.right + 10, source.cy - 5), "start"
    )


def _draw_edge(canvas: Canvas, route: _Route, label: str, color: Color) -> None:
    is_on_path, stroke = color == "accent", "edge" if color == "muted" else color
    canvas.line(*route.points, color=stroke, width=3 if is_on_path else 1.6, arrow=True, radius=18)
    if route.from_dot:
        canvas.circle(*route.points[0], 5, fill=stroke)
    x, bottom = route.label_at
    for row, line in enumerate(reversed(label.split("\n"))):
        canvas.text(
            x, bottom - 8 - 16 * row, line, size=13, color=color, bold=is_on_path, anchor=route.anchor
        )


def _draw_state(
    canvas: Canvas, name: str, box: Box, is_current: bool, status: tuple[int, int] | None, device_count: int
) -> None:
    canvas.rect(
        box.x,
        box.y,
        box.width,
        box.height,
        fill="accent-soft" if is_current else "card",
        stroke="accent" if is_current else "edge",
        stroke_width=3 if is_current else 1.6,
        radius=20 if status else box.height / 2,
        dashed=name not in _MAIN_PATH and not is_current,
    )
    if status is None:
        lines = name.split() if name in _MAIN_PATH else [name]
        for line, y in zip(lines, spread(len(lines), box.y, box.bottom, 18), strict=True):
            canvas.text(box.cx, y, line, bold=True, anchor="middle")
        return
    capacity, allocatable = status
    canvas.text(box.cx, box.y + 19, name, bold=True, anchor="middle")
    square_count = device_count if device_count <= 4 else 1
    left = box.x if device_count <= 4 else box.x - 44
    mark: DeviceMark = "free" if allocatable else "unhealthy" if capacity else "unknown"
    for x in spread(square_count, left, box.right, 22):
        canvas.device(x, box.y + 45, mark=mark, size=17, tooltip=health_tooltip("", mark))
    if device_count > 4:
        canvas.text(box.cx - 6, box.y + 45, f"× {device_count}", size=13, color="muted")
    for y, label, count in ((71, "capacity", capacity), (89, "allocatable", allocatable)):
        canvas.text(box.x + 12, box.y + y, label, size=13, color="muted")
        canvas.text(box.right - 12, box.y + y, str(count), size=13, bold=True, anchor="end")
