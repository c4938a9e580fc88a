"""Draw what a pod's containers request in each phase of the pod's life.

Here, a *phase* is a period in which the same containers are running. It has nothing to do with `status.phase`. The
pod's *effective request* is the largest total of any phase. The scheduler reserves that much for the pod's whole life.
"""

import math
from dataclasses import dataclass
from typing import Any

import networkx as nx

from kubedev.api.defaults import default_pod
from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY
from kubedev.api.objects import Pod, ResourceList
from kubedev.api.requests import Role, pod_arithmetic
from kubedev.views.drawing import WIDTH, Box, Canvas, Color, Diagram, Table, text_width

__all__ = ["Contribution", "Lifetime", "Phase", "draw_pod_lifetime", "read_lifetime"]

INIT, SIDECAR, APP, OVERHEAD = "init container", "sidecar", "app container", "overhead"
MAX_CONTAINERS = 8
"""A pod with more containers is drawn as a summary."""

_KINDS = {Role.INIT: INIT, Role.SIDECAR: SIDECAR, Role.CONTAINER: APP}
_COLORS: dict[str, Color] = {INIT: "reusable", SIDECAR: "preferred", APP: "accent", OVERHEAD: "muted"}
_ROW_HEIGHT, _CHART_HEIGHT = 23, 190


@dataclass(frozen=True)
class Contribution:
    """The request of one container, or the pod's overhead. `amount` is in the unit given by `Lifetime.unit`."""

    name: str
    kind: str
    amount: float


@dataclass(frozen=True)
class Phase:
    """A period in which the same containers are running."""

    label: str
    contributions: tuple[Contribution, ...]

    @property
    def total(self) -> float:
        """The sum of the requests during this phase."""
        return round(sum(contribution.amount for contribution in self.contributions), 9)


@dataclass(frozen=True)
class Lifetime:
    """A pod's requests for one resource over its lifetime.

    There is one phase for each init container or sidecar, followed by one in which the app containers run. `request`
    is the pod's effective request.
    """

    pod: str
    resource: str
    unit: str
    phases: tuple[Phase, ...]
    request: float

    @property
    def contributions(self) -> list[Contribution]:
        """The pod's overhead, if it has any, followed by its containers in starting order."""
        return list(
            dict.fromkeys(contribution for phase in self.phases for contribution in phase.contributions)
        )

    @property
    def peak(self) -> Phase:
        """The phase that sets the effective request. In a tie, it is the latest one."""
        return max(reversed(self.phases), key=lambda phase: phase.total)

    def format_amount(self, amount: float) -> str:
        """Return an amount with its unit, such as `2 CPUs`."""
        unit = self.unit.removesuffix("s") if amount == 1 else self.unit
        return f"{_number(amount)} {unit}"

    def graph(self) -> "nx.DiGraph[Any]":
        """Link each container to the phases that it runs in, and the peak phase to the effective request."""
        graph: nx.DiGraph[Any] = nx.DiGraph()
        for phase in self.phases:
            label = f"{phase.label}: {_number(phase.total)}"
            graph.add_node(phase.label, kind="phase", label=label, amount=phase.total, layer=1)
            for contribution in phase.contributions:
                kind = "overhead" if contribution.kind == OVERHEAD else "container"
                label = f"{contribution.name}: {_number(contribution.amount)}"
                graph.add_node(contribution.name, kind=kind, label=label, amount=contribution.amount, layer=0)
                graph.add_edge(contribution.name, phase.label)
        label = f"Effective request: {_number(self.request)}"
        graph.add_node("effective request", kind="pod", label=label, amount=self.request, layer=2)
        graph.add_edge(self.peak.label, "effective request")
        return graph


def _number(amount: float) -> str:
    return f"{amount:.3f}".rstrip("0").rstrip(".")


def _unit(resource: str, request: float) -> tuple[str, int]:
    """Choose the unit in which to show a request. Return the unit's name and size, such as ("MiB", 2**20)."""
    if resource in (MEMORY, EPHEMERAL_STORAGE) or resource.startswith("hugepages-"):
        units = [("bytes", 1), ("KiB", 2**10), ("MiB", 2**20), ("GiB", 2**30)]
        return [unit for unit in units if unit[1] <= max(request, 1)][-1]
    return "CPUs" if resource == CPU else "GPUs" if resource.endswith("/gpu") else "devices", 1


def read_lifetime(pod: Pod, resource: str = CPU) -> Lifetime:
    """Split a pod's request into phases. Raises ValueError if `resource` isn't CPU and the pod doesn't request it."""
    arithmetic = pod_arithmetic(default_pod(pod))
    if resource != CPU and resource not in arithmetic.total:
        known = ", ".join(arithmetic.total) or "nothing"
        raise ValueError(f"pod {pod.name} doesn't request {resource!r} (it requests {known})")

    def amount(requests: ResourceList, size: int = 1) -> float:
        return requests[resource].rounded_up(-3) / 1000 / size if resource in requests else 0

    unit, size = _unit(resource, amount(arithmetic.total))
    overhead = amount(arithmetic.overhead, size)
    long_running = [Contribution("pod overhead", OVERHEAD, overhead)] if overhead else []
    phases, apps = [], []
    for step in arithmetic.steps:
        contribution = Contribution(step.container, _KINDS[step.role], amount(step.requests, size))
        if step.role is Role.CONTAINER:
            apps.append(contribution)
            continue
        verb = "starts" if step.role is Role.SIDECAR else "runs"
        phases.append(Phase(f"{contribution.name} {verb}", (*long_running, contribution)))
        if step.role is Role.SIDECAR:
            long_running.append(contribution)
    phases.append(Phase("The app runs", (*long_running, *apps)))
    return Lifetime(pod.name, resource, unit, tuple(phases), amount(arithmetic.total, size))


def _summarize(lifetime: Lifetime) -> Lifetime:
    """Keep only the largest startup phase and the app's phase, with one block per kind of container."""

    def merged(phase: Phase) -> Phase:
        contributions = []
        for kind in (OVERHEAD, SIDECAR, INIT, APP):
            if same_kind := [
                contribution for contribution in phase.contributions if contribution.kind == kind
            ]:
                name = same_kind[0].name if len(same_kind) == 1 else f"{len(same_kind)} {kind}s"
                contributions.append(
                    Contribution(name, kind, sum(contribution.amount for contribution in same_kind))
                )
        return Phase(phase.label, tuple(contributions))

    main_phases = [*sorted(lifetime.phases[:-1], key=lambda phase: phase.total)[-1:], lifetime.phases[-1]]
    return Lifetime(
        lifetime.pod, lifetime.resource, lifetime.unit, tuple(map(merged, main_phases)), lifetime.request
    )


def _title_and_caption(lifetime: Lifetime) -> tuple[str, str]:
    request, running = lifetime.format_amount(lifetime.request), lifetime.phases[-1]
    if not lifetime.request:
        return f"{lifetime.pod} doesn't reserve any {lifetime.unit}", "None of its containers has a request."
    terms = [
        f"{_number(contribution.amount)} for {contribution.name}"
        for contribution in lifetime.peak.contributions
        if contribution.amount
    ]
    terms_text = " + ".join(terms)
    if lifetime.peak is running:
        return (
            f"The pod reserves {request}, which is what it needs while the app runs",
            f"That is {terms_text}.",
        )
    needed = f"only {_number(running.total)}" if running.total else "none"
    return (
        f"The pod reserves {request}, although it needs {needed} while the app runs",
        f"The peak comes during startup: {terms_text}.",
    )


def draw_pod_lifetime(
    pod: Pod,
    resource: str = CPU,
    *,
    title: str = "",
    caption: str = "",
    width: float = WIDTH,
    min_axis_top: float = 0,
    min_rows: int = 0,
) -> Diagram:
    """Draw a timeline of when each container runs, with the containers' requests stacked below it.

    To give several diagrams the same layout, pass `min_axis_top` and `min_rows`. The vertical axis goes up to at least
    `min_axis_top`, and there is room for at least `min_rows` containers.
    """
    full_lifetime = read_lifetime(pod, resource)
    containers = len(pod.containers) + len(pod.init_containers)
    narrow = width < WIDTH
    too_many = containers > MAX_CONTAINERS or (narrow and len(full_lifetime.phases) > 3)
    lifetime = _summarize(full_lifetime) if too_many else full_lifetime

    canvas = Canvas(width)
    highest = max(lifetime.request, min_axis_top) or 1
    left = 12 + max(text_width(_number(tick), 13) for tick in _ticks(highest)) if narrow else 150
    step = (width - left) / (len(lifetime.phases) + (0.3 if narrow else 1))
    edges = [left + step * n for n in range(len(lifetime.phases))] + [width]
    top = 44 + _ROW_HEIGHT * max(min_rows, len(lifetime.contributions)) + 34
    chart = Box(left, top, width - left, _CHART_HEIGHT)
    canvas.keep_scale("y", chart.y, chart.bottom)
    for x in edges[:-1]:
        canvas.line((x, 30), (x, chart.bottom), color="line", width=1, dashed=True)
    _draw_phases(canvas, lifetime, edges)
    _draw_containers(canvas, lifetime, edges)
    _draw_stacks(canvas, lifetime, edges, chart, highest)
    if not narrow:
        for y, name, note in ((56, "Containers", "in starting order"), (chart.cy, "Requests", lifetime.unit)):
            canvas.text(0, y, name, bold=True)
            with canvas.detail():
                canvas.text(0, y + 19, note, size=13, color="muted")

    default_title, default_caption = _title_and_caption(lifetime)
    if too_many:
        default_caption += (
            f" This summary groups the {containers} containers and shows only the largest startup phase."
        )
    table_rows = tuple(
        (
            phase.label,
            ", ".join(contribution.name for contribution in phase.contributions),
            full_lifetime.format_amount(phase.total),
        )
        for phase in full_lifetime.phases
    )
    table = Table(f"Requests for {resource}", ("Phase", "Counted", "Total"), table_rows)
    return Diagram(
        canvas,
        title or default_title,
        caption or default_caption,
        tables=[table],
        graph=full_lifetime.graph(),
    )


def _draw_phases(canvas: Canvas, lifetime: Lifetime, edges: list[float]) -> None:
    canvas.line((edges[0], 30), (edges[-1], 30), color="edge", width=1.6, arrow=True)
    for phase, x, end in zip(lifetime.phases, edges, edges[1:], strict=False):
        canvas.circle(x, 30, 4.5, fill="ink")
        canvas.text(x, 11, phase.label, size=13, bold=True, max_width=end - x - 8)


def _draw_containers(canvas: Canvas, lifetime: Lifetime, edges: list[float]) -> None:
    for row, contribution in enumerate(lifetime.contributions):
        phase_indexes = [n for n, phase in enumerate(lifetime.phases) if contribution in phase.contributions]
        x, end, y = edges[phase_indexes[0]] + 1, edges[phase_indexes[-1] + 1] - 1, 44 + _ROW_HEIGHT * row
        color = _COLORS[contribution.kind]
        canvas.rect(x, y, end - x, _ROW_HEIGHT - 4, fill=f"{color}-soft", stroke=color, radius=5)
        name = canvas.text(x + 8, y + 9.5, contribution.name, size=13, bold=True, max_width=end - x - 14)
        notes = {
            INIT: ["init, exits", "init"],
            SIDECAR: ["sidecar, keeps running", SIDECAR],
            APP: [APP, "app"],
            OVERHEAD: ["counts the whole time"],
        }[contribution.kind]
        available_width = end - name.right - 16
        if note := next((note for note in notes if text_width(note, 13) <= available_width), ""):
            canvas.text(end - 8, y + 9.5, note, size=13, color="muted", anchor="end")


def _ticks(top: float) -> list[float]:
    base = 10.0 ** math.floor(math.log10(top / 5))
    step = next(base * factor for factor in (1, 2, 5, 10) if top / (base * factor) <= 5.5)
    step = max(step, 1 if top >= 1 else 0.001)
    return [step * n for n in range(int(top / step + 1e-9) + 1)]


def _draw_stacks(canvas: Canvas, lifetime: Lifetime, edges: list[float], chart: Box, top: float) -> None:
    def y_of(amount: float) -> float:
        return chart.bottom - chart.height * amount / top

    request_y = y_of(lifetime.request)
    canvas.rect(chart.x, request_y, chart.width, chart.bottom - request_y, fill="panel")
    for tick in _ticks(top):
        canvas.line((chart.x - 4, y_of(tick)), (chart.x, y_of(tick)), color="edge", width=1)
        canvas.text(chart.x - 9, y_of(tick), _number(tick), size=13, color="muted", anchor="end")
    for phase, x, end in zip(lifetime.phases, edges, edges[1:], strict=False):
        middle, stacked_amount = (x + end) / 2, 0.0
        for contribution in (item for item in phase.contributions if item.amount):
            y, height = y_of(stacked_amount + contribution.amount), chart.height * contribution.amount / top
            stacked_amount += contribution.amount
            label = f"{contribution.name}: {_number(contribution.amount)}"
            with canvas.group(tooltip=label):
                color, gap = _COLORS[contribution.kind], min(1, height / 4)
                canvas.rect(
                    x + 1.5,
                    y + gap,
                    end - x - 3,
                    height - 2 * gap,
                    fill=f"{color}-flow",
                    stroke=color,
                    radius=3,
                )
                if height >= 15:
                    label = (
                        label if text_width(label, 13, bold=True) < end - x else _number(contribution.amount)
                    )
                    canvas.text(middle, y + height / 2, label, size=13, bold=True, anchor="middle")
        is_peak = phase is lifetime.peak and lifetime.request > 0
        total = f"{_number(phase.total)} (peak)" if is_peak else _number(phase.total)
        color = "ink" if is_peak else "muted"
        canvas.text(middle, chart.bottom + 15, total, color=color, bold=is_peak, anchor="middle")
    if chart.x > 100:  # There is a margin for row labels.
        canvas.text(chart.x - 24, chart.bottom + 15, "Total", size=13, color="muted", anchor="end")

    unused = lifetime.request - lifetime.phases[-1].total
    note = f"{lifetime.format_amount(unused)} reserved but no longer needed"
    if chart.height * unused / top >= 18:
        note = note if text_width(note, 14, bold=True) < edges[-1] - edges[-2] - 8 else "still reserved"
        middle, y = (edges[-2] + edges[-1]) / 2, y_of(lifetime.request - unused / 2)
        canvas.text(middle, y, note, color="unhealthy", bold=True, anchor="middle")
        if y - request_y >= 26:
            canvas.line((middle, y - 11), (middle, request_y + 3), color="unhealthy", arrow=True)
            canvas.line((middle, y + 11), (middle, 2 * y - request_y - 2), color="unhealthy", arrow=True)
    canvas.line((chart.x, chart.bottom), (chart.right, chart.bottom), color="edge", width=1.2)
    canvas.line((chart.x, request_y), (chart.right, request_y), color="ink", width=3)
    label = f"Effective request: {lifetime.format_amount(lifetime.request)}"
    canvas.text(chart.right, request_y - 14, label, size=15, bold=True, anchor="end")
