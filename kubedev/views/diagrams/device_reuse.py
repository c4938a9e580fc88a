"""Draw how a pod's later containers reuse the devices of its init containers.

The kubelet allocates devices to one container at a time, and each container's allocation is called a *turn*. The
diagram has a column for each turn. A wide band, called a *ribbon*, follows each device through the columns from left
to right.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

from kubedev.api.objects import Container, Pod
from kubedev.core.device_state import DeviceManagerState, container_devices
from kubedev.views.diagrams.allocation_story import device_noun
from kubedev.views.diagrams.device_flow import DeviceFlow, Stack, count_of, list_devices
from kubedev.views.drawing import WIDTH, Box, Canvas, Color, DeviceMark, Diagram, Table, text_width
from kubedev.views.formatting import natural_list, natural_sort_key

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["Turn", "draw_device_reuse", "read_turns"]

_FIRST_X, _NOTES_WIDTH, _MIN_STEP = 44, 240, 150
_START, _IN_USE, _IDLE, _FREE = "Free before", "In use", "Allocated but idle", "Still free"
_OUTCOMES: Mapping[str, tuple[DeviceMark, Color | None]] = {
    _IN_USE: ("taken", "accent"),
    _IDLE: ("reusable", "reusable"),
    _FREE: ("free", None),
}
_PASS_THROUGH_MARKS: Mapping[str, Callable[[str], DeviceMark]] = {
    "Running": lambda _: "taken",
    "Reusable": lambda _: "reusable",
    "Free": lambda _: "free",
}
_LEGEND = (
    ("free-flow", "free"),
    ("reusable-flow", "held by an init container, and reusable after it exits"),
    ("accent-flow", "held by a container that keeps running"),
)


@dataclass(frozen=True)
class Turn:
    """The devices that one container got.

    Attributes:
        kind: "init", "sidecar" or "app".
        reused: The devices that it took over from earlier init containers.
        new: The devices that it took from the node's free pool.
        reusable: The init containers' devices that later containers can still reuse.
        free: The node's devices that are still free afterward.
    """

    name: str
    kind: str
    requested: int
    reused: frozenset[str]
    new: frozenset[str]
    reusable: frozenset[str]
    free: frozenset[str]

    @property
    def devices(self) -> frozenset[str]:
        """All of the container's devices."""
        return self.reused | self.new


def read_turns(pod: Pod, resource: str, states: Sequence[DeviceManagerState]) -> list[Turn]:
    """Describe each container's turn, given the device manager's state at the start and after each container."""
    containers = (*pod.init_containers, *pod.containers)
    if not 2 <= len(states) <= len(containers) + 1:
        raise ValueError(f"expected 2 to {len(containers) + 1} states for this pod, got {len(states)}")
    turns = []
    for container, (before, after) in zip(containers, pairwise(states), strict=False):
        devices = container_devices(after.pod_devices, pod.uid, container.name, resource) or frozenset()
        new, limit = devices & before.free(resource), container.limits.get(resource)
        turns.append(
            Turn(
                container.name,
                _kind(pod, container),
                limit.value() if limit else 0,
                reused=devices - new,
                new=new,
                reusable=after.devices_to_reuse.get(pod.uid, {}).get(resource, frozenset()),
                free=before.free(resource) - new,
            )
        )
    return turns


def _kind(pod: Pod, container: Container) -> str:
    return "app" if container in pod.containers else "sidecar" if container.restartable else "init"


def draw_device_reuse(
    pod: Pod,
    resource: str,
    states: Sequence[DeviceManagerState],
    error: str | None = None,
    *,
    columns: int | None = None,
) -> Diagram:
    """Draw how the node's free devices pass through a pod's containers, and where they end up.

    `states` has the device manager's state at the start and after each container. If `error` is given, the allocation
    failed for the last of those containers. `columns` limits the number of columns, so that a lab can reveal the
    diagram step by step.
    """
    turns, noun = read_turns(pod, resource, states), device_noun(resource)
    graph = _graph(turns, failed=error is not None)
    flow = DeviceFlow(turns[0].free.union(*(turn.devices for turn in turns)))
    step = max(_MIN_STEP, (WIDTH - _FIRST_X - _NOTES_WIDTH) / (len(turns) + 1))
    stacks = _lay_out(graph, turns, flow, step)
    last_x = _FIRST_X + step * ((len(turns) + 2 if columns is None else columns) - 1) + 1
    bottom = max(max(flow.box(stack).bottom, flow.box(stack).cy + 36) for stack in flow.stacks)
    canvas = Canvas(_FIRST_X + step * (len(turns) + 1) + _NOTES_WIDTH)

    def ribbon_color(device: str, source: Stack, target: Stack) -> Color | None:
        if target.x > last_x:
            return None
        turns_done = round((source.x - _FIRST_X) / step)
        if not turns_done or device in turns[turns_done - 1].free:
            return "free-flow"
        return "reusable-flow" if device in turns[turns_done - 1].reusable else "accent-flow"

    flow.draw_ribbons(canvas, ribbon_color)
    box = flow.draw_stack(canvas, stacks[_START], lambda _: "free")
    canvas.text(box.cx, box.y - 14, f"Free ({len(stacks[_START].devices)})", bold=True, anchor="middle")
    for turn in turns:
        if stacks[turn.name].x <= last_x:
            _draw_container(
                canvas, flow, stacks[turn.name], turn, step, error is not None and turn is turns[-1]
            )
            _draw_sources(canvas, flow, stacks[turn.name], turn)
    last_visible_x = min(last_x - 1, flow.stacks[-1].x)
    for stack in flow.stacks:  # Show the devices that bypass the last visible container.
        if not stack.boxed and abs(stack.x - last_visible_x) < 1:
            flow.draw_stack(canvas, stack, _PASS_THROUGH_MARKS[stack.name])
    for name in _OUTCOMES:
        if name in stacks and stacks[name].x <= last_x:
            _draw_outcome(canvas, flow, stacks[name], turns)
    if error is not None:
        _draw_error(canvas, stacks[turns[-1].name].x + 100, flow.box(stacks[turns[-1].name]).y, error)
    x, y = 0.0, max(bottom + 22, canvas.height + 18)
    # Draw each entry separately. A slide would shrink the flows to fit above one wide legend.
    for entry in _LEGEND:
        x = canvas.legend(x, y, [entry]).right + 22
    if flow.note:
        canvas.text(0, canvas.height + 12, flow.note, size=13, color="muted")

    shown = turns if columns is None else turns[: max(columns - 1, 0)]
    start = f"The node has {count_of(len(stacks[_START].devices), f'free {noun}')}."
    alt = " ".join([start, *(_describe(turn, noun) for turn in shown), error or ""]).strip()
    if columns is not None and columns <= len(turns) + 1:
        return Diagram(canvas, alt=alt)
    title, caption = _heading(turns, noun, failed=error is not None)
    return Diagram(canvas, title, caption, alt=alt, tables=[_table(turns, flow)], graph=graph)


def _graph(turns: Sequence[Turn], *, failed: bool) -> "nx.DiGraph[str]":
    """Link each container to its devices, and each device to where it ends up."""
    import networkx as nx

    graph: nx.DiGraph[str] = nx.DiGraph()
    for turn in turns:
        graph.add_node(turn.name, layer=0, kind="container", role=turn.kind)
    last, pod_devices = turns[-1], frozenset[str]().union(*(turn.devices for turn in turns))
    for name, devices in {
        _IN_USE: pod_devices - last.reusable,
        _IDLE: last.reusable,
        _FREE: last.free,
    }.items():
        mark, color = _OUTCOMES[name]
        for device in sorted(devices, key=natural_sort_key):
            node = f"device {device}" if device in graph or device in _OUTCOMES else device
            graph.add_node(node, layer=1, label=device, mark=mark)
            for turn in turns:
                if device in turn.devices:
                    reused = device in turn.reused
                    graph.add_edge(turn.name, node, reused=reused, color="reusable" if reused else "free")
            if not failed:
                graph.add_node(name, layer=2, devices=devices, color=color)
                graph.add_edge(node, name, color=color)
    return graph


def _lay_out(
    graph: "nx.DiGraph[str]", turns: Sequence[Turn], flow: DeviceFlow, step: float
) -> dict[str, Stack]:
    def first_use(device: str) -> list[bool]:
        return [device not in turn.devices for turn in turns]

    def stack(name: str, devices: frozenset[str], headroom: float, *, boxed: bool = True) -> Stack:
        return Stack(name, sorted(devices, key=flow.current_y), headroom, boxed)

    devices = sorted(turns[0].free | turns[0].new, key=natural_sort_key)
    stacks = {_START: Stack(_START, sorted(devices, key=first_use), 28)}
    flow.add_column(_FIRST_X, [stacks[_START]])
    running: frozenset[str] = frozenset()
    for number, turn in enumerate(turns, 1):
        stacks[turn.name] = stack(turn.name, turn.devices, 60)
        above = stack("Running", running, 0, boxed=False)
        passing = {"Reusable": turn.reusable - turn.devices, "Free": turn.free}
        below = [stack(name, ids, 12, boxed=False) for name, ids in passing.items()]
        column = [
            column_stack
            for column_stack in (above, stacks[turn.name], *below)
            if column_stack.boxed or column_stack.devices
        ]
        flow.add_column(_FIRST_X + step * number, column)
        running |= turn.devices - turn.reusable
    outcomes = [stack(name, graph.nodes[name]["devices"], 36) for name in _OUTCOMES if name in graph]
    flow.add_column(_FIRST_X + step * (len(turns) + 1), outcomes)
    flow.move_down(-min(column_stack.top - min(column_stack.headroom, 46) for column_stack in flow.stacks))
    return stacks | {column_stack.name: column_stack for column_stack in outcomes}


def _draw_container(
    canvas: Canvas, flow: DeviceFlow, stack: Stack, turn: Turn, step: float, failed: bool
) -> None:
    mark, outcome_color = _OUTCOMES[_IDLE if turn.kind == "init" else _IN_USE]
    color = "unhealthy" if failed else outcome_color if turn.devices else None
    box = flow.draw_stack(canvas, stack, lambda _: mark, color=color)
    if failed:
        canvas.verdict(box.cx, box.cy, good=False)
    width = min(text_width(turn.name, 14, bold=True), step - 44)
    canvas.icon(box.cx - width / 2 - 3, box.y - 32, "container", color=color or "muted", scale=0.7)
    canvas.text(box.cx - width / 2 + 12, box.y - 32, turn.name, bold=True, max_width=step - 44)
    subtitle = f"{turn.kind}, asks for {turn.requested}"
    canvas.text(box.cx, box.y - 13, subtitle, size=13, color="muted", anchor="middle")


def _draw_sources(canvas: Canvas, flow: DeviceFlow, stack: Stack, turn: Turn) -> None:
    """Label the ribbons that flow into a container. Each label is moved down until it overlaps no other text."""
    for verb, devices, color in (("Reuse", turn.reused, "reusable"), ("Take", turn.new, "free")):
        if devices:
            (x, y), label = flow.ribbon_midpoint(stack, devices), f"{verb} {len(devices)}"
            width = text_width(label, 13, bold=True) + 18
            while any(Box.around(x, y, width, 38).overlaps(box) for _, box in canvas.texts):
                y += 2
            canvas.pill(x, y, label, color=color)


def _draw_outcome(canvas: Canvas, flow: DeviceFlow, stack: Stack, turns: Sequence[Turn]) -> None:
    mark, color = _OUTCOMES[stack.name]
    box = flow.draw_stack(canvas, stack, lambda _: mark, color=color)
    users = [turn.name for turn in turns if turn.kind != "init" and turn.devices]
    user_names = " and ".join(users)
    note = {
        _IN_USE: f"by {user_names}"
        if len(users) <= 2 and len(user_names) <= 20
        else f"by {count_of(len(users), 'container')}",
        _IDLE: "until the pod ends",
        _FREE: "for other pods",
    }[stack.name]
    x = box.right + 11
    canvas.text(x, box.cy - 9, f"{stack.name} ({len(stack.devices)})", bold=True, color=color or "ink")
    canvas.text(x, box.cy + 10, note, size=13, color="muted", max_width=canvas.width - x)


def _draw_error(canvas: Canvas, left: float, top: float, error: str) -> None:
    width = min(canvas.width - left, 340)
    text = Canvas().paragraph(0, 0, width - 32, error, size=13, mono=True)
    canvas.card(left, top, width, text.height + 64, color="unhealthy", tinted=True)
    canvas.text(left + 16, top + 26, "The kubelet rejects the pod", size=15, bold=True, max_width=width - 24)
    canvas.paragraph(left + 16, top + 46, width - 32, error, size=13, mono=True)


def _heading(turns: Sequence[Turn], noun: str, *, failed: bool) -> tuple[str, str]:
    last = turns[-1]
    if failed:
        remaining_text = f"It can reuse {len(last.reusable)}, and the node has {len(last.free)} free"
        caption = f"`{last.name}` asks for {count_of(last.requested, noun)}. {remaining_text}."
        return f"The kubelet can't allocate {noun}s to `{last.name}`", caption
    pod_devices = frozenset().union(*(turn.devices for turn in turns))
    if not pod_devices:
        return f"The pod holds no {noun}s", f"None of its containers asks for a {noun}."
    total_requested, reused = sum(turn.requested for turn in turns), sum(len(turn.reused) for turn in turns)
    caption = f"Its containers ask for {count_of(total_requested, noun)} in total, and " + (
        f"reuse saves {reused} of those." if reused else "nothing is reused."
    )
    if not last.reusable:
        return f"The pod holds {count_of(len(pod_devices), noun)}, and none stays idle", caption
    idle = f"{len(last.reusable)} {'stays' if len(last.reusable) == 1 else 'stay'} idle"
    caption += f" The running pod leaves {list_devices(last.reusable, noun)} unused."
    return f"The pod holds {count_of(len(pod_devices), noun)}, and {idle}", caption


def _describe(turn: Turn, noun: str) -> str:
    actions = [
        f"{verb} {list_devices(ids, noun)}"
        for verb, ids in (("reuses", turn.reused), ("takes", turn.new))
        if ids
    ]
    return f"The {turn.kind} container {turn.name} {', and '.join(actions) or f'gets no {noun}s'}."


def _table(turns: Sequence[Turn], flow: DeviceFlow) -> Table:
    def format_devices(devices: frozenset[str]) -> str:
        numbered = {d for d in devices if not flow.summarized and flow.labels.get(d, d) != d}
        return natural_list(tuple(f"{flow.labels[d]}: {d}" if d in numbered else d for d in devices))

    headings = ("Container", "Kind", "Asks for", "Reuses", "Takes", "Reusable afterward", "Free afterward")
    rows = tuple(
        (
            turn.name,
            turn.kind,
            str(turn.requested),
            *map(format_devices, (turn.reused, turn.new, turn.reusable, turn.free)),
        )
        for turn in turns
    )
    return Table("Each container's turn", headings, rows)
