"""Draw the three steps of an alignment: the hints, their merge, and the policy's decision with its reason.

A notebook is short of height, so it gets the steps in a row. A slide is short of width, so its last step goes below.
"""

from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.hints import ResourceHints, hint_count, hints_as_tuple
from kubedev.kubelet.topology.merge import Merge
from kubedev.kubelet.topology.topology import SINGLE_NUMA_NODE, PolicyDecision
from kubedev.views.diagrams._admission import Turn
from kubedev.views.diagrams.numa.hints import draw_hint, draw_hint_list, hint_text, hint_width
from kubedev.views.diagrams.numa.merge import winning_combination
from kubedev.views.drawing import WIDTH, Box, Canvas, text_width
from kubedev.views.drawing.surface import replaced_on_slides

_HINTS_WIDTH, _MERGE_WIDTH, _GAP, _PADDING = 452, 186, 8, 14
_SLIDE_WIDTH = _HINTS_WIDTH + _GAP + _MERGE_WIDTH
_HEADING_HEIGHT, _ROW_HEIGHT, _LABEL_WIDTH = 38, 27, 130
# With more NUMA nodes, it takes too long to find the hints behind a non-preferred merge.
_MAX_COMBINED_NODES = 8


def draw_steps(canvas: Canvas, top: float, turn: Turn, reason: str, fix: str) -> None:
    """Draw the steps from `top` down, and below them the `fix` if there is one."""
    if turn.succeeded and not turn.hints:  # One short sentence can share a slide with the server.
        _draw_panels(canvas, top, turn, reason, fix)
        return
    slide = Canvas(_SLIDE_WIDTH)
    _draw_panels(slide, top, turn, reason, fix)
    outcome = "accepts" if turn.succeeded else "rejects"
    with replaced_on_slides(canvas, slide, f"Why the kubelet {outcome} {turn.record.pod.name}"):
        _draw_panels(canvas, top, turn, reason, fix)


def _draw_panels(canvas: Canvas, top: float, turn: Turn, reason: str, fix: str) -> None:
    decision = turn.merge.decision if turn.merge and turn.hints else None
    in_a_row = decision is not None and canvas.width == WIDTH
    left = _SLIDE_WIDTH + _GAP if in_a_row else 0
    text_height = Canvas().paragraph(0, 0, canvas.width - left - 2 * _PADDING, reason).height
    height = _HEADING_HEIGHT + text_height + 8
    if decision:
        has_dropped = any(_dropped(hints, decision) for hints in turn.hints)
        rows = len(turn.hints) + 1 if has_dropped else len(turn.hints)
        hints_height: float = _HEADING_HEIGHT + _ROW_HEIGHT * max(rows, 2) + 6
        if in_a_row:
            height = hints_height = max(height, hints_height)
        _draw_hints(canvas, canvas.panel(0, top, _HINTS_WIDTH, hints_height), turn, decision)
        if has_dropped:
            note = f"{SINGLE_NUMA_NODE} drops the hints that are crossed out."
            canvas.text(_PADDING, top + hints_height - 18, note, size=13, color="muted")
        _draw_merge(
            canvas, canvas.panel(_HINTS_WIDTH + _GAP, top, _MERGE_WIDTH, hints_height), turn, decision
        )
        top += 0 if in_a_row else hints_height + _GAP
    panel = canvas.panel(left, top, canvas.width - left, height)
    _draw_verdict(canvas, panel, turn, decision, reason)
    if fix:
        top, width = panel.bottom + _GAP, canvas.width - 2 * _PADDING
        height = Canvas().paragraph(0, 0, width, fix).height + 16
        canvas.rect(0, top, canvas.width, height, fill="accent-soft", radius=12)
        canvas.paragraph(_PADDING, top + 8, width, fix)


def _draw_heading(canvas: Canvas, panel: Box, number: int, text: str) -> Box:
    with canvas.unit():
        canvas.badge(panel.x + _PADDING + 9, panel.y + 21, number, color="ink")
        return canvas.text(panel.x + _PADDING + 28, panel.y + 21, text, bold=True)


def _winners(turn: Turn, merge: Merge) -> dict[str, TopologyHint]:
    if merge.hint.preferred:
        return {hints.resource: merge.hint for hints in turn.hints if hints.hints}
    return winning_combination(merge) if len(merge.numa.nodes) <= _MAX_COMBINED_NODES else {}


def _dropped(hints: ResourceHints, decision: PolicyDecision) -> list[TopologyHint]:
    """Return the hints that the policy drops before the merge. Only the first 64 hints are checked."""
    assert decision.merge is not None
    if decision.policy != SINGLE_NUMA_NODE or not (listed := hints_as_tuple(hints.hints)):
        return []
    kept = next(
        hints_as_tuple(one.hints) for one in decision.merge.filtered if one.resource == hints.resource
    )
    return [hint for hint in listed[:64] if hint not in kept]


def _draw_hints(canvas: Canvas, panel: Box, turn: Turn, decision: PolicyDecision) -> None:
    assert decision.merge is not None
    _draw_heading(canvas, panel, 1, "Hints say where each request fits")
    with canvas.unit():
        canvas.icon(panel.right - 88, panel.y + 21, "star", color="preferred", scale=0.7)
        canvas.text(panel.right - 76, panel.y + 21, "preferred", size=13, color="muted")
    winners = _winners(turn, decision.merge) if decision.admit else {}
    labels = [turn.short_amount(hints.request, hints.resource, _LABEL_WIDTH) for hints in turn.hints]
    left = _PADDING + 8 + max(text_width(label, 13, bold=True) for label in labels)
    for row, (hints, label) in enumerate(zip(turn.hints, labels, strict=True)):
        area = Box(
            left, panel.y + _HEADING_HEIGHT + _ROW_HEIGHT * row, panel.right - _PADDING - left, _ROW_HEIGHT
        )
        listed, picked = hints_as_tuple(hints.hints), winners.get(hints.resource)
        with canvas.group(tooltip=hints.resource):
            canvas.text(_PADDING, area.cy, label, size=13, bold=True)
        if not listed:
            text, color = ("no preference", "muted") if hints.hints is None else ("fits nowhere", "unhealthy")
            canvas.text(left + 7, area.cy, text, size=13, color=color)
            continue
        draw_hint_list(
            canvas,
            area,
            listed if picked is None or picked in listed else (picked, *listed),
            picked=picked,
            dropped=_dropped(hints, decision),
            total=hint_count(hints.hints) or 1 << 64,
        )


def _draw_merge(canvas: Canvas, panel: Box, turn: Turn, decision: PolicyDecision) -> None:
    assert decision.merge is not None
    _draw_heading(canvas, panel, 2, "They are merged")
    hint, x, y = decision.merge.hint, panel.x + _PADDING, panel.y + _HEADING_HEIGHT + _ROW_HEIGHT / 2
    width = panel.width - 2 * _PADDING
    # The kubelet computes a mask for a rejected pod too, but nothing ever uses it.
    if not decision.admit or not any(hints.hints for hints in turn.hints):
        several = "No preferred hint is shared." if len(turn.hints) > 1 else "No hint is preferred."
        failure = "No NUMA node suits every request." if decision.policy == SINGLE_NUMA_NODE else several
        text, color = ("Any mask will do.", "muted") if hint.preferred else (failure, "unhealthy")
        canvas.paragraph(x, y - 9, width, text, size=13, color=color)
        return
    if hint_width(hint) <= width:
        draw_hint(canvas, x, y, hint, picked=True)
    else:
        canvas.text(x, y, hint_text(hint), size=13, max_width=width + 6)
    text, color = ("preferred", "muted") if hint.preferred else ("not preferred", "unhealthy")
    canvas.text(x + 1, y + _ROW_HEIGHT, text, size=13, color=color)


def _draw_verdict(
    canvas: Canvas, panel: Box, turn: Turn, decision: PolicyDecision | None, reason: str
) -> None:
    x = panel.x + _PADDING
    if decision:
        heading = "A later check fails" if decision.admit and not turn.succeeded else "The policy decides"
        x = _draw_heading(canvas, panel, 3, heading).right + 24
    verdict = "Admitted" if turn.record.admission.admit else "Accepted" if turn.succeeded else "Rejected"
    with canvas.unit():
        canvas.verdict(x + 10, panel.y + 21, turn.succeeded)
        canvas.text(x + 28, panel.y + 21, verdict, color="free" if turn.succeeded else "unhealthy", bold=True)
    canvas.paragraph(panel.x + _PADDING, panel.y + _HEADING_HEIGHT, panel.width - 2 * _PADDING, reason)
