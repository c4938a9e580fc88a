"""Draw how the Topology Manager merges the hints of all resources, and whether its policy admits the pod.

A *mask* is a set of NUMA nodes. Each resource, such as CPUs or GPUs, offers a *hint* for every mask that could
satisfy its request. A hint is *preferred* if its mask has as few NUMA nodes as the request allows. To merge the hints,
the Topology Manager tries combinations of one hint per resource, intersects their masks, and keeps the best result.
"""

from collections.abc import Sequence

from kubedev.api.names import CPU
from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.hints import ResourceHints, hints_as_tuple
from kubedev.kubelet.topology.merge import Merge
from kubedev.kubelet.topology.topology import BEST_EFFORT, RESTRICTED, PolicyDecision, TopologyAdmission
from kubedev.views.diagrams.numa.alignment import describe_placement
from kubedev.views.diagrams.numa.hints import (
    LATTICE_HEIGHT,
    LATTICE_WIDTH,
    PANEL,
    describe_shortage,
    draw_hint,
    draw_hint_list,
    hint_label,
    hint_width,
)
from kubedev.views.diagrams.numa.lattice import draw_lattice, draw_legend, mask_table, with_devices
from kubedev.views.diagrams.numa.machine import Hardware, count_text, resource_label
from kubedev.views.drawing import Box, Canvas, Diagram

__all__ = ["draw_merge", "winning_combination"]

_LABEL_WIDTH = 70


def winning_combination(merge: Merge) -> dict[str, TopologyHint]:
    """Return one hint per resource, chosen so that they merge to the best hint. Return {} if no combination does."""
    best, all_nodes_mask = merge.hint.numa_node_affinity or 0, merge.numa.default_affinity_mask
    combinations_by_mask: dict[int, dict[str, TopologyHint]] = {all_nodes_mask: {}}
    for resource in merge.filtered:
        usable = [
            (mask, hint)
            for hint in hints_as_tuple(resource.hints)
            if (mask := hint.numa_node_affinity or all_nodes_mask) & best == best
            and (not merge.hint.preferred or (hint.preferred and hint.numa_node_affinity in (None, best)))
        ]
        before, combinations_by_mask = combinations_by_mask, {}
        for shared, chosen in before.items():
            for mask, hint in usable:
                if shared & mask not in combinations_by_mask:
                    combinations_by_mask[shared & mask] = chosen | (
                        {resource.resource: hint} if resource.resource else {}
                    )
    return combinations_by_mask.get(best, {})


def draw_merge(
    before: Hardware,
    hints: Sequence[ResourceHints],
    admission: TopologyAdmission,
    after: Hardware,
    *,
    control: str | None = None,
) -> Diagram:
    """Draw the admission of a pod with one container, or of a whole pod with the `pod` scope.

    `before` and `after` are the machine before and after the admission. `hints` are passed separately because the
    `none` policy never asks for them. In an interactive diagram, clicking a device sets the control that is
    named by `control`.
    """
    if len(admission.alignments) > 1 or not hints:
        raise ValueError(
            "the pod must request exclusive CPUs or devices, and have one container or use the `pod` scope"
        )
    hints = sorted(hints, key=lambda provider: provider.resource != CPU)
    decision = admission.alignments[0].decision if admission.alignments else None
    combination = winning_combination(decision.merge) if decision and decision.merge else {}
    has_mask = any(hint.numa_node_affinity for hint in combination.values())
    canvas = Canvas()
    best = decision.merge.hint if decision and decision.merge and has_mask else None
    with canvas.part("masks"):
        graph = draw_lattice(
            canvas, LATTICE_WIDTH, LATTICE_HEIGHT, before, hints, best=best, control=control, placed=after
        )

    outcome, reason = _explain(decision, admission, hints, before, after)
    panel_height = _draw_panel(Canvas(), 0, hints, decision, combination, admission, reason)
    with canvas.part("merge"):
        _draw_panel(canvas, max(panel_height, PANEL.height), hints, decision, combination, admission, reason)
    with canvas.aside():
        draw_legend(canvas, PANEL.x, max(panel_height, PANEL.height) + 14, PANEL.width, before, hints)
    request = " and ".join(count_text(provider.request, provider.resource) for provider in hints)
    title = f"A pod with {request} is {outcome}"
    caption = "Each mask is a set of NUMA nodes. The diagram compares the hints for each mask."
    if after.pod_components:
        caption += " The pod's own CPUs and devices are blue."
    return Diagram(
        canvas,
        title,
        caption,
        alt=f"{title}. {reason}".replace("`", ""),
        tables=[mask_table(graph, hints), after.table()],
        graph=with_devices(graph, after),
    )


def _draw_panel(
    canvas: Canvas,
    height: float,
    hints: Sequence[ResourceHints],
    decision: PolicyDecision | None,
    combination: dict[str, TopologyHint],
    admission: TopologyAdmission,
    reason: str,
) -> float:
    """Draw the hints, the merged hint and the admission result. Return the height that they need."""
    canvas.panel(PANEL.x, 0, PANEL.width, height)
    inner = PANEL.inset(14)
    if decision is None or decision.merge is None:
        y = canvas.paragraph(inner.x, 18, inner.width, "The `none` policy doesn't use the hints.").bottom
    elif (bottom := _draw_columns(canvas, inner, hints, decision.merge)) is not None:
        y = bottom
    else:
        y = _draw_lists(canvas, inner, hints, decision.merge, combination)
    admitted = admission.refusal is None
    canvas.verdict(inner.x + 10, y + 22, admitted)
    verdict, color = ("admitted", "free") if admitted else ("rejected", "unhealthy")
    canvas.text(inner.x + 28, y + 22, f"The pod is {verdict}.", size=15, color=color, bold=True)
    return canvas.paragraph(inner.x, y + 38, inner.width, reason, size=13).bottom + 12


def _draw_columns(canvas: Canvas, inner: Box, hints: Sequence[ResourceHints], merge: Merge) -> float | None:
    """Line up the preferred hints in columns to show the mask that they share, and return the bottom edge.

    Draw nothing and return None if the columns don't fit, or if some resource doesn't prefer the merged hint.
    """
    rows = [[hint for hint in hints_as_tuple(provider.hints) if hint.preferred] for provider in hints]
    columns = sorted({hint for row in rows for hint in row}, key=lambda hint: hint.numa_node_affinity or 0)
    left = inner.x + _LABEL_WIDTH + 14
    if not all(merge.hint in row for row in rows) or left + sum(map(hint_width, columns)) > inner.right:
        return None
    canvas.text(inner.x, 24, "Preferred hints", bold=True)
    bottom = 44 + 32 * (len(rows) + 1)
    step = min(14, (inner.right - left - sum(map(hint_width, columns))) / len(columns))
    lefts = {}
    for hint in columns:
        lefts[hint], left = left, left + hint_width(hint) + step
    outline = lefts[merge.hint], 44, hint_width(merge.hint), bottom - 44
    canvas.rect(*outline, fill="accent-soft", stroke="mask", stroke_width=2, radius=9)
    canvas.line((inner.x, bottom - 32), (inner.right, bottom - 32), color="edge", width=1.2)
    labels = [*(resource_label(provider.resource) for provider in hints), "Merged"]
    for index, (label, row) in enumerate(zip(labels, [*rows, [merge.hint]], strict=True)):
        y = 60 + 32 * index
        canvas.text(inner.x, y, label, bold=index == len(rows), max_width=_LABEL_WIDTH)
        for hint in row:
            draw_hint(canvas, lefts[hint], y, hint)
    return bottom + 6


def _draw_lists(
    canvas: Canvas,
    inner: Box,
    hints: Sequence[ResourceHints],
    merge: Merge,
    combination: dict[str, TopologyHint],
) -> float:
    """List every hint. Outline those in the winning combination, and cross out those that the policy discards."""
    canvas.text(inner.x, 24, "All hints", bold=True)
    filtered_hints = {resource.resource: hints_as_tuple(resource.hints) for resource in merge.filtered}
    left, y = inner.x + _LABEL_WIDTH - 4, 38.0
    for provider in hints:
        canvas.text(inner.x, y + 13.5, resource_label(provider.resource), max_width=_LABEL_WIDTH - 6)
        listed = hints_as_tuple(provider.hints)
        area = Box(left, y, inner.right + 6 - left, 27)
        if sum(map(hint_width, listed)) > area.width:
            area = Box(left, y, area.width, 54)
        dropped = [hint for hint in listed if hint not in filtered_hints[provider.resource]]
        draw_hint_list(canvas, area, listed, picked=combination.get(provider.resource), dropped=dropped)
        if not listed:
            text = "no preference" if provider.hints is None else "an empty list"
            canvas.text(left + 7, y + 13.5, text, size=13, color="muted")
        y = area.bottom + 4
    canvas.line((inner.x, y), (inner.right, y), color="edge", width=1.2)
    canvas.text(inner.x, y + 18, "Merged", bold=True)
    if not any(hint.numa_node_affinity for hint in combination.values()):
        text = "no preference" if merge.hint.preferred else "no usable combination"
        canvas.text(left + 7, y + 18, text, size=13, color="muted")
    else:
        draw_hint(canvas, left, y + 18, merge.hint, picked=True)
        if not merge.hint.preferred:
            canvas.text(
                left + hint_width(merge.hint) + 6, y + 18, "not preferred", size=13, color="unhealthy"
            )
    return y + 30


def _explain(
    decision: PolicyDecision | None,
    admission: TopologyAdmission,
    hints: Sequence[ResourceHints],
    before: Hardware,
    after: Hardware,
) -> tuple[str, str]:
    """Return the outcome, which completes a title such as "A pod with 2 GPUs is", and a sentence that explains it."""
    if decision and not decision.admit:
        if empty := next((provider for provider in hints if provider.hints == ()), None):
            reason = f"No set of NUMA nodes can satisfy the {resource_label(empty.resource)} request."
            if shortage := describe_shortage(before, empty):
                reason = shortage
            elif any(device.resource == empty.resource for device in before.devices(None)):
                reason += " Devices with no NUMA node aren't counted."
        elif decision.policy == RESTRICTED:
            reason = "No mask is preferred by every resource, and `restricted` requires that."
        else:
            reason = "This policy needs a single NUMA node that every resource prefers, and there isn't one."
        return "rejected with `TopologyAffinityError`", reason
    if admission.refusal:
        reason = "The policy allows the pod, but the allocation fails."
        if shortages := [text for provider in hints if (text := describe_shortage(before, provider))]:
            reason = f"{shortages[0]} The scheduler would normally avoid this node."
        return f"rejected with `{admission.refusal.reason}`", reason
    placement = f"It gets {describe_placement(after)}."
    if decision is None:
        return "admitted without looking at hints", placement
    if decision.policy == BEST_EFFORT and not decision.hint.preferred:
        return "admitted, but without a preferred hint", placement
    if all(provider.hints is None for provider in hints):
        return "admitted, because no resource has a preference", placement
    assert decision.merge is not None
    return f"admitted with the preferred mask {hint_label(decision.merge.hint, ', ')}", placement
