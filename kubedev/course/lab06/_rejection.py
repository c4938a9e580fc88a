"""Draw where `trainer` ends up on lab 06's machine, and the three steps from its hints to the policy's decision."""

from collections.abc import Sequence

from kubedev.cluster.machine import pod_requesting
from kubedev.course.lab06.combinations import TRAINER, busy_machine
from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.hints import ResourceHints, hints_as_tuple
from kubedev.kubelet.topology.merge import Merge
from kubedev.views.diagrams.numa._annotated import draw_annotated_machine
from kubedev.views.diagrams.numa.hardware import BOARD_HEIGHT
from kubedev.views.diagrams.numa.hints import hint_label
from kubedev.views.diagrams.numa.lattice import mark_best_hint, mask_graph, mask_table, with_devices
from kubedev.views.diagrams.numa.machine import read_hardware, resource_label
from kubedev.views.diagrams.numa.merge import winning_combination
from kubedev.views.drawing import WIDTH, Box, Canvas, Diagram, text_width
from kubedev.views.drawing.surface import replaced_on_slides

_TOP, _HEIGHT = BOARD_HEIGHT + 10, 116
_HINTS_X, _MERGE_X, _POLICY_X = 16, 390, 730
_MIDDLE = _TOP + 74
_SLIDE_WIDTH = 680
_REASONS = {
    "best-effort": "`best-effort` accepts any hint. The GPUs have to come from outside {0}.",
    "restricted": "`restricted` needs a preferred hint. You see `TopologyAffinityError`.",
    "single-numa-node": "No NUMA node has both resources. You see `TopologyAffinityError`.",
}


def draw_rejection(policy: str) -> Diagram:
    """Draw what a Topology Manager policy does with `trainer`."""
    machine = busy_machine()
    after, admission = machine.admit(pod_requesting("trainer", TRAINER), policy)
    before, placed = read_hardware(machine.kubelet), read_hardware(after.kubelet, "trainer")
    hints = machine.hints(**TRAINER)[::-1]  # CPUs first
    admitted = admission.refusal is None
    canvas, graph = Canvas(), mask_graph(before, hints)
    with canvas.part("machine"):
        needs = None if admitted else {provider.resource: provider.request for provider in hints}
        draw_annotated_machine(canvas, placed, "trainer", needs=needs)
    with canvas.part("steps"):
        if policy == "none":
            canvas.panel(0, _TOP, WIDTH, _HEIGHT)
            text = "This policy doesn't use hints."
            canvas.text(WIDTH / 2, _TOP + _HEIGHT / 2, text, size=15, bold=True, anchor="middle")
        else:
            merge = machine.decide(policy, **TRAINER).merge
            assert merge is not None
            _draw_steps(canvas, hints, merge, policy, admitted)
            if winning_combination(merge):
                mark_best_hint(graph, merge.hint.numa_node_affinity)
    if admitted:
        title, verb = "`trainer` is admitted, but its CPUs and GPUs are on different NUMA nodes", "were"
    else:
        title, verb = (
            "`trainer` is rejected, because its CPUs and GPUs would be on different NUMA nodes",
            "are",
        )
    caption = (
        f"The pod needs 4 CPUs and 2 GPUs. The free CPUs {verb} on NUMA node 0, and the free GPUs {verb} on "
        "NUMA node 1."
    )
    tables = [mask_table(graph, hints), placed.table()]
    return Diagram(canvas, title, caption, tables=tables, graph=with_devices(graph, placed))


def _draw_steps(
    canvas: Canvas, hints: Sequence[ResourceHints], merge: Merge, policy: str, admitted: bool
) -> None:
    """Draw the three steps in a row. A slide has the third one below the others."""
    slide, below = Canvas(_SLIDE_WIDTH), _TOP + _HEIGHT + 12
    slide.panel(0, _TOP, _SLIDE_WIDTH, _HEIGHT)
    _draw_merge(slide, hints, merge)
    slide.panel(0, below, _SLIDE_WIDTH, _HEIGHT - 16)
    _draw_decision(slide, _HINTS_X, below, 560, admitted, _REASONS[policy])
    with replaced_on_slides(canvas, slide, f"Why {policy} {'admits' if admitted else 'rejects'} trainer"):
        canvas.panel(0, _TOP, WIDTH, _HEIGHT)
        _draw_merge(canvas, hints, merge)
        canvas.arrow((_POLICY_X - 48, _MIDDLE - 18), (_POLICY_X - 8, _MIDDLE - 18), color="ink")
        _draw_decision(canvas, _POLICY_X, _TOP, 256, admitted, _REASONS[policy])


def _draw_heading(canvas: Canvas, x: float, number: int, text: str, top: float = _TOP) -> None:
    with canvas.unit():
        canvas.badge(x + 12, top + 22, number, color="ink")
        canvas.text(x + 32, top + 22, text, bold=True)


def _draw_chip(canvas: Canvas, x: float, y: float, hint: TopologyHint, *, picked: bool, dropped: bool) -> Box:
    label = hint_label(hint, ", ")
    if hint.preferred:
        label += " preferred"
    indent = 28 if hint.preferred else 12
    with canvas.unit():
        box = canvas.rect(
            x,
            y - 14,
            text_width(label, 13, bold=True) + indent + 12,
            28,
            fill="preferred-soft" if hint.preferred else "card",
            stroke="ink" if picked else "preferred" if hint.preferred else "edge",
            stroke_width=2 if picked else 1.2,
            radius=9,
        )
        if hint.preferred:
            canvas.icon(x + 15, y, "star", color="preferred", scale=0.75)
        canvas.text(x + indent, y, label, size=13, color="muted" if dropped else "ink", bold=True)
        if dropped:
            canvas.line((x + 4, y + 9), (box.right - 4, y - 9), color="unhealthy", width=2)
    return box


def _draw_merge(canvas: Canvas, hints: Sequence[ResourceHints], merge: Merge) -> None:
    """List each resource's hints with the winning one last, and join the winners to the merged hint."""
    winners = winning_combination(merge)
    kept = {provider.resource: hints_as_tuple(provider.hints) for provider in merge.filtered}
    _draw_heading(canvas, _HINTS_X, 1, "Hints say where each resource fits")
    for provider, y in zip(hints, (_MIDDLE - 18, _MIDDLE + 18), strict=True):
        canvas.text(_HINTS_X + 2, y, f"{resource_label(provider.resource)}s", size=13, bold=True)
        winner, x = winners.get(provider.resource), _HINTS_X + 52.0
        for hint in sorted(hints_as_tuple(provider.hints), key=lambda hint: hint == winner):
            dropped = hint not in kept[provider.resource]
            x = _draw_chip(canvas, x, y, hint, picked=hint == winner, dropped=dropped).right + 8
        if winner:
            canvas.curve((x - 8, y), (_MERGE_X - 2, _MIDDLE), color="ink", width=1.6, arrow=True)
    if winners:
        _draw_heading(canvas, _MERGE_X, 2, f"The best merged hint is {hint_label(merge.hint)}")
        with canvas.detail():
            canvas.text(_MERGE_X - 10, _MIDDLE - 24, "intersect", size=13, color="muted", anchor="end")
        x = _draw_chip(canvas, _MERGE_X, _MIDDLE, merge.hint, picked=True, dropped=False).right + 12
        verdict, reason = "Not preferred", "The two preferred hints have no NUMA node in common."
    else:
        _draw_heading(canvas, _MERGE_X, 2, "Nothing merges")
        x = _MERGE_X + 32
        verdict, reason = "{0, 1} is too wide", "The two remaining hints have no NUMA node in common."
    canvas.text(x, _MIDDLE - 18, verdict, color="unhealthy", bold=True)
    canvas.paragraph(x, _MIDDLE - 7, 210, reason, size=13, color="muted")


def _draw_decision(canvas: Canvas, x: float, top: float, width: float, admitted: bool, reason: str) -> None:
    _draw_heading(canvas, x, 3, "The policy decides", top)
    verdict, color = ("Admitted", "free") if admitted else ("Rejected", "unhealthy")
    with canvas.unit():
        canvas.verdict(x + 12, top + 56, admitted)
        canvas.text(x + 32, top + 56, verdict, color=color, bold=True)
    canvas.paragraph(x + 32, top + 67, width, reason, size=13, color="muted")
