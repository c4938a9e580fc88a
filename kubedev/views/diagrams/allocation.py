"""The allocation diagram, which shows how the kubelet narrows a node's devices down to the ones that it allocates.

The kubelet's `devices_to_allocate` function builds a series of device sets, such as "Healthy" and "Available". Each set
is drawn as a vertical stack. Each device is a band (ribbon) that runs from left to right through the sets that contain
it. That list of sets is the device's *route*.

The kubelet then picks devices in *steps*. For example, one step takes the devices that the plugin prefers.
"""

from collections.abc import Mapping
from itertools import groupby

from kubedev.core.allocation import DevicesToAllocate
from kubedev.core.device_state import DeviceManagerState
from kubedev.views.diagrams.allocation_story import AllocationStory
from kubedev.views.diagrams.device_flow import DeviceFlow, Stack, push_apart
from kubedev.views.drawing import WIDTH, Box, Canvas, Color, DeviceMark, Diagram, Table
from kubedev.views.formatting import natural_list, natural_sort_key

__all__ = ["draw_allocation"]

_SETS_BY_COLUMN_X = {
    100: ("All",),
    256: ("Reusable", "Healthy", "Not considered", "Unhealthy"),
    422: ("In use", "Available"),
    596: ("Aligned", "Unaligned", "No topology"),
}
_OUTCOME_X = 874
_ORDER = [*(name for names in _SETS_BY_COLUMN_X.values() for name in names), "Allocated", "Not needed"]
_SIDE_NOTES = {
    "Not considered": "the decision doesn't depend on these",
    "Unhealthy": "reported by the plugin",
    "In use": "held by other containers",
    "Not needed": "free for other pods",
}
_OUTLINE_COLORS: Mapping[str, Color] = {"Reusable": "reusable", "Aligned": "mask", "Allocated": "accent"}
_RIBBON_COLORS: Mapping[str, Color] = {
    "free": "free-flow",
    "other": "other-flow",
    "unhealthy": "unhealthy-flow",
    "reusable": "reusable-flow",
}


def draw_allocation(
    decision: DevicesToAllocate, state: DeviceManagerState, affinity: int | None = None, *, pod: str = ""
) -> Diagram:
    """Draw how the kubelet picked a container's devices, or why it couldn't.

    `state` and `affinity` are what `devices_to_allocate` was called with, and `pod` is the name to show. In the
    diagram's graph, the path from "All" to a device lists the sets that the device passed through.
    """
    story = AllocationStory(decision, state, affinity)
    flow = DeviceFlow(story.routes, story.listed)
    stacks = _lay_out(story, flow)
    pod_name = pod or decision.request.container

    def ribbon_color(device: str, _source: Stack, _target: Stack) -> Color:
        return "accent-flow" if device in story.allocated else _RIBBON_COLORS[story.mark(device)]

    canvas = Canvas()
    flow.draw_ribbons(canvas, ribbon_color)
    for stack in stacks.values():
        _draw_set(canvas, story, flow, stack, pod_name)
    if not flow.summarized:
        _draw_numa_brackets(canvas, story, flow, stacks["All"])
    if decision.error:
        last_stack = next(
            (
                stacks[set_name]
                for set_name in ("Aligned", "Unaligned", "No topology", "Available")
                if set_name in stacks
            ),
            None,
        )
        _draw_rejection(
            canvas,
            decision.error,
            pod_name,
            flow.box(last_stack or stacks["All"]),
            with_arrow=last_stack is not None,
        )
    elif story.allocated:
        _draw_steps(canvas, story, flow, stacks["Allocated"])
    if flow.note:
        canvas.text(0, canvas.height + 14, flow.note, size=13, color="muted")
    sets = ", ".join(story.graph.nodes[set_name]["label"] for set_name in story.sets)
    outcome = f"Error: {decision.error}" if decision.error else f"Allocated: {natural_list(story.allocated)}."
    alt = f"The {story.noun}s flow through these sets: {sets}. {outcome}"
    return Diagram(
        canvas, story.title(), story.caption(), alt=alt, tables=[_table(story, flow)], graph=story.graph
    )


def _lay_out(story: AllocationStory, flow: DeviceFlow) -> dict[str, Stack]:
    def position(device: str) -> tuple[object, ...]:
        if flow.summarized:  # grouped by route, so that each route is a single ribbon
            step = next((n for n, step in enumerate(story.steps) if device in step.taken), len(story.steps))
            return [_ORDER.index(name) for name in story.routes[device]], step
        return not story.numa_nodes(device), story.numa_nodes(device)

    devices = sorted(
        sorted(story.routes, key=lambda device: natural_sort_key(flow.labels[device])), key=position
    )
    stacks = {
        name: Stack(name, [device for device in devices if device in ids], _headroom(name))
        for name, ids in story.sets.items()
    }
    for x, names in _SETS_BY_COLUMN_X.items():
        flow.add_column(x, [stacks[name] for name in names if name in stacks])
    _make_room_for_notes(flow, stacks)

    # Reused devices skip the middle columns, so their ribbons run above everything else.
    if reused := [device for device in devices if device in story.allocated & story.decision.sets.reusable]:
        reusable = stacks["Reusable"]
        below = [_extent(flow, stack).y for stack in stacks.values() if stack.x > reusable.x]
        reusable.top = min([reusable.top, *(top - flow.box(reusable).height - 4 for top in below)])
        flow.add_column(max(_SETS_BY_COLUMN_X), [Stack("lane", reused, boxed=False)])
    outcomes = [stacks[name] for name in ("Allocated", "Not needed") if name in stacks]
    for stack in outcomes:
        stack.devices = sorted(stack.devices, key=flow.current_y)
    flow.add_column(_OUTCOME_X, outcomes)
    if len(outcomes) == 2:
        allocated, not_needed = outcomes
        not_needed.top += max(0, _extent(flow, allocated).bottom + 16 - _extent(flow, not_needed).y)
    flow.move_down(2 - min(_extent(flow, stack).y for stack in stacks.values()))
    return stacks


def _headroom(name: str) -> float:
    """Return the space that a set needs above it for its labels."""
    return 58 if name in _SETS_BY_COLUMN_X[max(_SETS_BY_COLUMN_X)] else 52 if name == "Available" else 34


def _extent(flow: DeviceFlow, stack: Stack) -> Box:
    """Return a stack's outline, extended vertically to include its labels."""
    box = flow.box(stack)
    if stack.name in _SIDE_NOTES:
        return Box.around(box.cx, box.cy, box.width, max(box.height, 44))
    above = 42 if stack.name in _SETS_BY_COLUMN_X[max(_SETS_BY_COLUMN_X)] else 24
    bottom = max(box.bottom, box.cy + 36) if stack.name == "Allocated" else box.bottom
    return Box(box.x, box.y - above, box.width, bottom - box.y + above)


def _make_room_for_notes(flow: DeviceFlow, stacks: Mapping[str, Stack]) -> None:
    """Move the "In use" stack up and the "Unhealthy" stack down, so that the notes beside them cover no other stack."""
    if in_use := stacks.get("In use"):
        later = [_extent(flow, stack).y for stack in stacks.values() if stack.x > in_use.x]
        in_use.top -= max([0, *(flow.box(in_use).cy + 24 - top for top in later)])
    if unhealthy := stacks.get("Unhealthy"):
        later = [flow.box(stack).bottom for stack in stacks.values() if stack.name in ("In use", "Available")]
        unhealthy.top += max([0, *(bottom + 30 - flow.box(unhealthy).cy for bottom in later)])


def _draw_set(canvas: Canvas, story: AllocationStory, flow: DeviceFlow, stack: Stack, pod: str) -> None:
    def mark_of(device: str) -> DeviceMark:
        return "taken" if stack.name == "Allocated" else story.mark(device)

    starred = story.decision.sets.preferred if stack.name not in ("All", "Healthy") else frozenset()
    box = flow.draw_stack(canvas, stack, mark_of, color=_OUTLINE_COLORS.get(stack.name), starred=starred)
    label = story.graph.nodes[stack.name]["label"]
    if stack.name in _SIDE_NOTES:
        x, top = box.right + 11, box.cy - 9
        canvas.text(x, top, label, bold=True, color="unhealthy" if stack.name == "Unhealthy" else "ink")
        canvas.text(x, box.cy + 10, _SIDE_NOTES[stack.name], size=13, color="muted")
    elif stack.name in _SETS_BY_COLUMN_X[max(_SETS_BY_COLUMN_X)]:
        canvas.text(box.cx, box.y - 31, label, bold=True, anchor="middle")
        nodes = sorted({node for device in stack.devices for node in story.numa_nodes(device)})
        location = (
            f"on {len(nodes)} NUMA nodes" if len(nodes) > 3 else f"on NUMA {', '.join(map(str, nodes))}"
        )
        canvas.text(
            box.cx, box.y - 13, location if nodes else "NUMA unknown", size=13, color="muted", anchor="middle"
        )
    else:
        canvas.text(
            box.cx,
            box.y - 14,
            label,
            bold=True,
            color=_OUTLINE_COLORS.get(stack.name, "ink"),
            anchor="middle",
        )
    if stack.name == "Allocated":
        x, y = box.right + 11, max(box.cy - 12, box.y + 16)
        canvas.icon(x + 13, y, "pod", color="accent")
        canvas.text(x + 33, y, pod, bold=True, color="accent", max_width=WIDTH - x - 33)
        note = f"gets this {story.noun}" if len(stack.devices) == 1 else f"gets these {story.noun}s"
        canvas.text(x, y + 26, note, size=13, color="muted")


def _draw_numa_brackets(canvas: Canvas, story: AllocationStory, flow: DeviceFlow, stack: Stack) -> None:
    if not any(map(story.numa_nodes, stack.devices)):
        return
    x = flow.box(stack).x - 13
    for nodes, group in groupby(stack.devices, story.numa_nodes):
        rows = [flow.y(stack, device) for device in group]
        top, bottom = rows[0] - 12, rows[-1] + 12
        canvas.line((x + 6, top), (x, top), (x, bottom), (x + 6, bottom), radius=0)
        label = f"NUMA {','.join(map(str, nodes))}" if nodes else "Unknown"
        canvas.text(x - 4, (top + bottom) / 2, label, size=13, color="muted", anchor="end", max_width=x - 2)


def _draw_steps(canvas: Canvas, story: AllocationStory, flow: DeviceFlow, allocated: Stack) -> None:
    """Put a numbered label on the ribbons of the devices that each step picked."""
    pills = sorted(
        (
            (flow.ribbon_midpoint(allocated, step.taken)[1], number, step)
            for number, step in enumerate(story.steps, 1)
        ),
        key=lambda pill: pill[0],
    )
    middles = push_apart([y for y, _, _ in pills], [28] * len(pills), [1] * len(pills))
    for (_, number, step), y in zip(pills, middles, strict=True):
        label = story.step_label(step)
        if len(pills) > 1:
            label = f"{number}. {label}"
        color = step.rule if step.rule in ("preferred", "reusable") else "accent"
        canvas.pill(flow.ribbon_midpoint(allocated, step.taken)[0], y, label, color=color)


def _draw_rejection(canvas: Canvas, error: str, pod: str, source: Box, *, with_arrow: bool) -> None:
    """Draw the kubelet's error message at the same height as the last set that the kubelet built."""
    left, width = 748, WIDTH - 748
    text_box = Canvas().paragraph(0, 0, width - 32, error, size=13, mono=True)
    top = max(source.cy - 44 - text_box.height / 2, 0)
    if with_arrow:
        canvas.arrow((source.right + 6, source.cy), (left - 6, source.cy), color="unhealthy", dashed=True)
    canvas.card(left, top, width, text_box.height + 88, color="unhealthy", tinted=True)
    canvas.verdict(left + 26, top + 27, good=False)
    canvas.text(left + 44, top + 27, f"Rejected: {pod}", size=15, bold=True, max_width=width - 56)
    canvas.text(left + 16, top + 56, "The pod's status message includes:", size=13, color="muted")
    canvas.paragraph(left + 16, top + 72, width - 32, error, size=13, mono=True)


def _table(story: AllocationStory, flow: DeviceFlow) -> Table:
    steps = {d: f"{n}. {story.step_label(step)}" for n, step in enumerate(story.steps, 1) for d in step.taken}
    rows = tuple(
        (
            device
            if flow.summarized or flow.labels[device] == device
            else f"{flow.labels[device]}: {device}",
            ", ".join(map(str, story.numa_nodes(device))) or "unknown",
            " → ".join(route),
            "yes" if device in story.decision.sets.preferred else "",
            steps.get(device, ""),
        )
        for device, route in story.routes.items()
    )
    return Table("Where each device ends up", ("Device", "NUMA node", "Sets", "Preferred", "Step"), rows)
