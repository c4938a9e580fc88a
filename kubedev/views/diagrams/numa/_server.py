"""Draw a whole server during an admission, and say what each NUMA node has free or gives to the container.

A server with one or two NUMA nodes is drawn as circuit boards, with a box for each kind of device. A larger one is
drawn as cards, with a row for each resource.
"""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from string import ascii_letters

from kubedev.api.names import CPU, HUGE_PAGES_PREFIX, MEMORY
from kubedev.cluster._nvidia.hardware import without_replica
from kubedev.kubelet.memory.memory_manager import MemoryDecision
from kubedev.views.diagrams._admission import Turn, is_memory, resource_order
from kubedev.views.diagrams.device_flow import are_replicas
from kubedev.views.diagrams.numa import hardware as parts
from kubedev.views.diagrams.numa.machine import Component
from kubedev.views.drawing import WIDTH, Box, Canvas, Color, DeviceMark, spread, text_width
from kubedev.views.drawing.surface import Anchor

_CARDS_PER_ROW, _MAX_BOXES, _MAX_BOARD_CPUS = 8, 3, 256
_BAR_HEIGHT, _LINE_HEIGHT = 14, 20
_BAR_COLORS: Mapping[DeviceMark, Color] = {
    "taken": "accent",
    "reusable": "reusable",
    "free": "card",
    "other": "muted",
    "unhealthy": "unhealthy",
    "unknown": "line",
}
"""The color of each mark in a bar. A GPU whose replicas have different marks gets the one that is listed first."""


@dataclass(frozen=True)
class _Grid:
    """How to draw a resource on every NUMA node: as squares or dots of this `size`, or as a bar if that is 0."""

    size: float
    columns: int
    row_height: float
    height: float


class ServerDrawing:
    """The server at the end of a turn. `needs` has the amounts that a rejected container needed on one NUMA node."""

    def __init__(self, canvas: Canvas, turn: Turn, needs: Mapping[str, int]) -> None:
        self._canvas, self._turn, self._needs, self._hardware = canvas, turn, needs, turn.after
        self._groups: dict[str, dict[int | None, list[Component]]] = {}
        for one in sorted(self._hardware.components, key=lambda one: resource_order(one.resource)):
            known: list[int | None] = [node for node in one.nodes if node in self._hardware.nodes]
            for node in known or [None]:
                self._groups.setdefault(one.resource, {}).setdefault(node, []).append(one)
        self._located = [resource for resource, groups in self._groups.items() if set(groups) != {None}]
        requested = [name for d in turn.decisions if isinstance(d, MemoryDecision) for name in d.requested]
        requested += [hints.resource for hints in turn.hints if is_memory(hints.resource)]
        self._memory = {resource: turn.supply(resource) for resource in sorted(set(requested), reverse=True)}
        if turn.record.admission.admit:  # The memory of the pod's later containers isn't free either.
            machine = turn.memory_after(turn.record.decisions).machine
            for resource, free in self._memory.items():
                free |= {node: machine[node].memory_map[resource].free for node in free}

    def draw(self, used_nodes: Sequence[int]) -> float:
        """Draw the server, and return its bottom edge. `used_nodes` are the NUMA nodes to highlight."""
        fits_on_boards = (
            len(self._hardware.nodes) <= parts.MAX_DETAILED_NODES
            and len(self._located) <= _MAX_BOXES + 1
            and max(map(len, self._groups[CPU].values())) <= _MAX_BOARD_CPUS
        )
        bottom = self._draw_boards() if fits_on_boards else self._draw_cards(used_nodes)
        for resource, groups in self._groups.items():
            if None in groups:
                bottom = self._draw_without_node(bottom + 8, resource)
        return bottom

    def _draw_boards(self) -> float:
        canvas, hardware = self._canvas, self._hardware
        resources = [resource for resource in self._located if resource != CPU]
        width = 452 if len(hardware.nodes) == 2 else 680
        lefts = [0, WIDTH - width] if len(hardware.nodes) == 2 else [(WIDTH - width) / 2]
        box_width = (width - 8) / max(len(resources), 1) - 8
        grids = {resource: self._plan(resource, box_width - 8, 96) for resource in resources}
        box_height = max((grid.height + 30 for grid in grids.values()), default=0)
        height = parts.DEVICES_Y + box_height + 8 if resources else 190
        buses = {node: left + width / 2 for node, left in zip(hardware.nodes, lefts, strict=True)}
        centers = {}
        for left, (node, bus) in zip(lefts, buses.items(), strict=True):
            side = -1 if left == lefts[0] else 1
            self._draw_outline(Box(left, 0, width, height), node)
            self._draw_supply(left + width - 12, 17, 200, CPU, node, "end")
            parts.draw_processor(canvas, bus, 0, 130, hardware, node, side)
            parts.draw_label(canvas, bus, side * 139, parts.LINK_Y, "CPUs")
            anchor: Anchor = "start" if side < 0 else "end"
            for row, resource in enumerate(self._memory):
                self._draw_supply(bus - side * 72, 38 + 17 * row, width / 2 - 78, resource, node, anchor)
            for resource, x in zip(
                resources, spread(len(resources), left + 4, left + width - 4), strict=True
            ):
                centers[node, resource] = x
                box = Box(x - box_width / 2, parts.DEVICES_Y, box_width, box_height)
                self._draw_device_box(box, bus, resource, node, grids[resource])
        if len(buses) == 2:
            canvas.rect(lefts[0] + width / 2, parts.LINK_Y - 3, lefts[1], 6, fill="line")
        paths = sorted({(source, target, device.resource) for source, target, device in hardware.data_paths})
        for source, target, resource in paths:
            end = centers[target, resource], parts.DEVICES_Y + 2
            parts.draw_route(
                canvas, 0, buses[source], buses[target], end, from_cpus=not hardware.pod_memory_nodes
            )
        if len(buses) == 2:
            directions = {target > source for source, target, _ in paths if source != target}
            parts.draw_link(canvas, width / 2 + 134, WIDTH - width / 2 - 134, parts.LINK_Y, directions)
        return height

    def _draw_device_box(self, box: Box, bus: float, resource: str, node: int, grid: _Grid) -> None:
        canvas, present = self._canvas, node in self._groups[resource]
        if present:
            corners = [(bus, parts.PCIE_Y), (box.cx, parts.PCIE_Y)] if box.cx != bus else []
            canvas.line((bus, parts.PCIE_Y - 20), *corners, box.north, color="line", width=6)
        fill = "panel" if present else "none"
        canvas.rect(
            box.x, box.y, box.width, box.height, fill=fill, stroke="line", radius=8, dashed=not present
        )
        area = Box(box.x + 6, box.y + (box.height - 20 - grid.height) / 2, box.width - 12, grid.height)
        self._draw_components(area, resource, node, grid, centered=True)
        self._draw_supply(
            box.cx, box.bottom - 12 if present else box.cy, box.width - 8, resource, node, "middle"
        )

    def _draw_cards(self, used_nodes: Sequence[int]) -> float:
        canvas, nodes = self._canvas, self._hardware.nodes
        columns, wraps = min(len(nodes), _CARDS_PER_ROW), len(nodes) > _CARDS_PER_ROW
        centers = spread(columns, 14 * wraps, WIDTH)
        width = min((WIDTH - 14 * wraps) / columns - (14 if columns <= 4 else 6), 520)
        grids = {name: self._plan(name, width - 14, 44 if name == CPU else 66) for name in self._located}
        height = 31 + sum(grid.height + _LINE_HEIGHT + 5 for grid in grids.values())
        height += _LINE_HEIGHT * len(self._memory)
        top = 50 if len(nodes) > 1 else 0
        cards = {
            node: Box(
                centers[index % columns] - width / 2, top + index // columns * (height + 38), width, height
            )
            for index, node in enumerate(nodes)
        }
        if len(nodes) > 1:
            canvas.text(WIDTH / 2, 8, "interconnect", size=13, color="muted", anchor="middle")
            for node in nodes[1:]:
                self._draw_link(cards[nodes[0]], cards[node], "line", 8)
        for node in used_nodes[1:]:
            self._draw_link(cards[used_nodes[0]], cards[node], "unhealthy", 4.5)
        for node, card in cards.items():
            self._draw_outline(card, node, highlighted=node in used_nodes)
            y = card.y + 30
            for resource, grid in grids.items():
                self._draw_components(Box(card.x + 8, y, width - 16, grid.height), resource, node, grid)
                self._draw_supply(card.x + 10, y + grid.height + 10, width - 14, resource, node)
                y += grid.height + _LINE_HEIGHT + 5
            for row, resource in enumerate(self._memory):
                self._draw_supply(card.x + 10, y + 6 + _LINE_HEIGHT * row, width - 14, resource, node)
        return cards[nodes[-1]].bottom

    def _draw_link(self, start: Box, end: Box, color: Color, width: float) -> None:
        """Join two cards through the interconnect, which runs above each row and down the left edge."""
        first, second = start.y - 24, end.y - 24
        detour = [(5.0, first), (5.0, second)] if first != second else []
        points = start.north, (start.cx, first), *detour, (end.cx, second), end.north
        self._canvas.line(*points, color=color, width=width)

    def _draw_outline(self, box: Box, node: int, *, highlighted: bool = False) -> None:
        stroke, weight = ("mask", 3) if highlighted else ("line", 1.2)
        self._canvas.rect(box.x, box.y, box.width, box.height, stroke=stroke, stroke_width=weight, radius=11)
        name = f"NUMA node {node}"
        name = name if text_width(name, 13, bold=True) <= box.width - 14 else f"NUMA {node}"
        self._canvas.text(box.x + 10, box.y + 17, name, size=13, bold=True)

    def _draw_without_node(self, top: float, resource: str) -> float:
        grid = self._plan(resource, 620, 66, without_node=True)
        box = self._canvas.rect(
            1, top, WIDTH - 2, grid.height + 14, fill="none", stroke="edge", radius=10, dashed=True
        )
        self._canvas.text(12, box.cy, "No known NUMA node", size=13, bold=True)
        self._draw_components(Box(190, top + 7, 620, grid.height), resource, None, grid)
        self._draw_supply(WIDTH - 12, box.cy, 220, resource, None, "end")
        return box.bottom

    def _plan(self, resource: str, width: float, height: float, *, without_node: bool = False) -> _Grid:
        """Choose the largest symbols with which every NUMA node's share of a resource fits in an area."""
        groups = [group for node, group in self._groups[resource].items() if (node is None) == without_node]
        count = max(len(_by_device(group)) for group in groups)
        replica_bar = 8 if are_replicas([one.name for one in groups[0]]) else 0
        for size in (11, 8, 5) if resource == CPU else (28, 24, 16, 11, 8):
            rows = math.ceil(count / max(width // (size + 3), 1))
            if rows * (size + 3 + replica_bar) <= height + replica_bar:
                row_height = size + 3 + replica_bar
                return _Grid(size, math.ceil(count / rows), row_height, rows * row_height)
        return _Grid(0, 1, _BAR_HEIGHT, _BAR_HEIGHT)

    def _draw_components(
        self, area: Box, resource: str, node: int | None, grid: _Grid, *, centered: bool = False
    ) -> None:
        canvas, components, step = self._canvas, self._groups[resource].get(node, []), grid.size + 3
        if not grid.size:
            _draw_bar(canvas, area.inset(1.5), components)
            return
        devices = _by_device(components)
        left = area.cx - min(len(devices), grid.columns) * step / 2 if centered else area.x
        with canvas.unit():
            for index, replicas in enumerate(devices):
                row, column = divmod(index, grid.columns)
                x, y = left + step * (column + 0.5), area.y + grid.row_height * row + step / 2
                if resource == CPU:
                    parts.draw_cpu(canvas, (x, y), replicas[0], grid.size, dot=True)
                else:
                    _draw_device(canvas, x, y, replicas, grid.size)

    def _draw_supply(
        self, x: float, y: float, width: float, resource: str, node: int | None, anchor: Anchor = "start"
    ) -> None:
        """Say what the container gets of a resource, or else how much is free, in orange if that is too little."""
        turn, components = self._turn, self._groups.get(resource, {}).get(node, [])
        taken, free = sum(one.mark == "taken" for one in components), sum(one.usable for one in components)
        color: Color = "muted"
        if node is not None and resource in self._memory:
            free, taken = self._memory[resource].get(node, 0), node in turn.pinned_memory_nodes
        count, before, after = free, "", " free"
        if taken:
            count, before, after, color = taken, "gets ", "", "accent"
        elif not components and resource not in self._memory:
            before, after = "no", ""
        elif resource == CPU and turn.record.kubelet.cpus.policy is None:
            after = ""
        elif node is not None and free < self._needs.get(resource, 0):
            color = "unhealthy"
        bold = color != "muted"
        room = width - text_width(before + after, 13, bold=bold)
        amount = turn.short_amount(count, resource, room, bold=bold).removesuffix(f" of {MEMORY}")
        if taken and resource in self._memory:
            amount = MEMORY if resource == MEMORY else f"{resource.removeprefix(HUGE_PAGES_PREFIX)} pages"
        amount = amount.removeprefix("0") if before == "no" else amount
        with self._canvas.group(tooltip=resource):
            self._canvas.text(x, y, before + amount + after, size=13, color=color, bold=bold, anchor=anchor)


def _by_device(components: Sequence[Component]) -> list[list[Component]]:
    """Group the replicas of each time-sliced GPU. Any other component is alone in its group."""
    groups: dict[str, list[Component]] = {}
    for component in components:
        groups.setdefault(without_replica(component.name), []).append(component)
    return list(groups.values())


def _draw_device(canvas: Canvas, x: float, y: float, replicas: Sequence[Component], size: float) -> None:
    """Draw a device. A time-sliced GPU has a bar below it, which shows its replicas."""
    first, marks = replicas[0], {replica.mark for replica in replicas}
    label = (
        first.label
        if text_width(first.label, 13, bold=True) <= size - 3
        else first.label.lstrip(ascii_letters)
    )
    tooltip = f"{first.name}: {first.status}"
    if are_replicas([first.name]):
        _draw_bar(canvas, Box(x - size / 2, y + size / 2 + 3, size, 5), replicas)
        free = sum(replica.usable for replica in replicas)
        tooltip = f"{without_replica(first.name)}: {free} of {len(replicas)} replicas free"
    mark = next(mark for mark in _BAR_COLORS if mark in marks)
    canvas.device(x, y, label or first.label, mark, size=size, tooltip=tooltip)


def _draw_bar(canvas: Canvas, area: Box, components: Sequence[Component]) -> None:
    """Draw components that are too many or too small for symbols, as one bar with a segment for each mark."""
    x, counts = area.x, Counter(component.mark for component in components)
    with canvas.group(
        tooltip=", ".join(f"{n} {s}" for s, n in Counter(c.status for c in components).items())
    ):
        for mark, color in _BAR_COLORS.items():
            if counts[mark]:
                width, outline = (
                    area.width * counts[mark] / len(components),
                    "free" if mark == "free" else color,
                )
                x = canvas.rect(
                    x, area.y, width, area.height, fill=color, stroke=outline, stroke_width=1
                ).right
