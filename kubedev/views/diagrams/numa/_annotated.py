"""Draw a machine with two NUMA nodes at full width, with a note next to each group of CPUs and devices."""

from collections.abc import Mapping, Sequence

from kubedev.api._words import format_count
from kubedev.api.names import CPU
from kubedev.views.diagrams.numa.hardware import draw_hardware
from kubedev.views.diagrams.numa.machine import Component, Hardware, count_text, resource_label
from kubedev.views.drawing import WIDTH, Canvas, Color
from kubedev.views.drawing.surface import Anchor

_MARGIN, _CALLOUT_WIDTH = 160, 146
_CPUS_Y, _DEVICES_Y = 128, 244
_GPU_PITCH = 110


def draw_annotated_machine(
    canvas: Canvas,
    hardware: Hardware,
    pod: str = "",
    *,
    needs: Mapping[str, int] | None = None,
    only_node: int | None = None,
) -> None:
    """Draw the machine, and say what `pod` got on each NUMA node, or else what is free there.

    For a rejected pod, `needs` has the amount that it requested of each resource.
    """
    draw_hardware(canvas, 0, 0, WIDTH, hardware, only_node=only_node, margin=_MARGIN)
    for node in hardware.nodes if only_node is None else [only_node]:
        on_left = node == hardware.nodes[0]
        for y, components in ((_CPUS_Y, hardware.cpus(node)), (_DEVICES_Y, hardware.devices(node))):
            resource = components[0].resource
            if taken := sum(component.mark == "taken" for component in components):
                _draw_pointer(canvas, y, on_left, components)
                _draw_callout(canvas, y, on_left, pod, f"gets {count_text(taken, resource)}")
            else:
                _draw_supply(canvas, y, on_left, components, (needs or {}).get(resource))
    if any(source != target for source, target, _ in hardware.data_paths):
        for row, line in enumerate(("The pod's data", "has to cross here.")):
            canvas.text(WIDTH / 2, _CPUS_Y + 26 + 18 * row, line, size=13, color="unhealthy", anchor="middle")


def _draw_pointer(canvas: Canvas, y: float, on_left: bool, components: Sequence[Component]) -> None:
    """Connect a callout to the processor, or to the pod's nearest GPU. The line passes under any GPU in between."""
    start = 12 + _CALLOUT_WIDTH / 2
    reach = _MARGIN + (39 if y == _CPUS_Y else 49)  # the edge of the processor or of the outer GPU
    marks = [component.mark for component in (components if on_left else reversed(components))]
    points = [(start, y), (reach, y)]
    if y == _DEVICES_Y and (in_between := marks.index("taken")):
        x = reach + in_between * _GPU_PITCH + 20
        points = [(start, y), (start, y + 34), (x, y + 34), (x, y + 18)]
    canvas.line(*((x if on_left else WIDTH - x, y) for x, y in points), color="accent", width=2)


def _draw_callout(canvas: Canvas, y: float, on_left: bool, pod: str, text: str) -> None:
    left = 12 if on_left else WIDTH - 12 - _CALLOUT_WIDTH
    canvas.rect(left, y - 26, _CALLOUT_WIDTH, 52, fill="accent", radius=10)
    canvas.icon(left + 24, y, "pod", color="on-accent", scale=0.9)
    canvas.text(left + 46, y - 10, pod, size=15, color="on-accent", bold=True, max_width=_CALLOUT_WIDTH - 50)
    canvas.text(left + 46, y + 10, text, color="on-accent")


def _draw_supply(
    canvas: Canvas, y: float, on_left: bool, components: Sequence[Component], needed: int | None
) -> None:
    """Say how many of a NUMA node's CPUs or devices are free, and who has the others."""
    resource = components[0].resource
    free = sum(component.mark == "free" for component in components)
    noun = f"free {resource_label(resource)}"
    heading = format_count(free, noun) if free else f"No {noun}s"
    color: Color = "free" if free else "unhealthy" if needed else "ink"
    statuses = {component.status for component in components}
    notes = [f"The pod needs {needed}."] if needed and free else []
    if not free and len(statuses) == 1:
        owner = statuses.pop().removeprefix("used by ")
        notes.append(f"{owner} has {'both' if len(components) == 2 else f'all {len(components)}'}.")
    if resource == CPU:
        notes += [f"CPU {cpu.name} is reserved." for cpu in components if cpu.mark == "unknown"]
    x = 14 if on_left else WIDTH - 14
    anchor: Anchor = "start" if on_left else "end"
    top = y - 10 * len(notes)
    canvas.text(x, top, heading, size=16, color=color, bold=True, anchor=anchor)
    for row, note in enumerate(notes, 1):
        canvas.text(x, top + 20 * row, note, size=13, color="muted", anchor=anchor, max_width=_MARGIN)
