"""A guided tour that merges the topology hints of `trainer`, the pod that is rejected in lab 06.

A *hint* names a set of NUMA nodes (its *mask*) that could satisfy the pod's request for one resource. A hint is
*preferred* if no smaller set could satisfy the request, even on an empty machine. To *merge* hints, the kubelet
intersects their masks.

Each step of the tour merges one combination, which is one CPU hint paired with one GPU hint.
"""

from collections.abc import Sequence

from kubedev.cluster.machine import Machine, pod_requesting
from kubedev.course.lab05.machines import build_machine
from kubedev.kubelet.topology.bitmask import nodes_of
from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.kubelet.topology.merge import Permutation, permutations
from kubedev.lab import Step
from kubedev.views.diagrams.numa.hints import hint_label
from kubedev.views.drawing import WIDTH, Canvas, Diagram, Table, spread

__all__ = ["TRAINER", "busy_machine", "combination_steps"]

TRAINER = {"cpu": 4, "gpu": 2}
_CARD_WIDTH, _CARD_HEIGHT = 224, 270
_ROWS = {"CPU hint": 96, "GPU hint": 152, "Merged": 224}


def busy_machine() -> Machine:
    """Return the machine that lab 06 uses. Its free CPUs and its free GPUs are on different NUMA nodes."""
    machine = build_machine(threads=2)
    for name, request in (("inference", {"gpu": 2}), ("preprocess", {"cpu": 8})):
        machine, _ = machine.admit(pod_requesting(name, request), "single-numa-node")
    return machine


def _hints(combination: Permutation) -> tuple[TopologyHint, TopologyHint, TopologyHint]:
    """Return the combination's CPU hint, GPU hint and merged hint."""
    gpu, cpu, _memory = combination.hints
    return cpu, gpu, combination.merged


def _describe_hint(hint: TopologyHint) -> str:
    if not hint.numa_node_affinity:
        return "empty"
    return hint_label(hint, ", ") + (", preferred" if hint.preferred else ", not preferred")


def _draw_row(canvas: Canvas, left: float, y: float, hint: TopologyHint) -> None:
    """Draw a mask as one box per NUMA node, filled if the node is in the mask."""
    nodes = nodes_of(hint.numa_node_affinity or 0)
    for node in (0, 1):
        x = left + 16 + 46 * node
        if node in nodes:
            canvas.rect(x, y - 19, 38, 38, fill="accent", radius=8)
            canvas.text(x + 19, y, str(node), size=16, color="on-accent", bold=True, anchor="middle")
        else:
            canvas.rect(x, y - 19, 38, 38, stroke="edge", radius=8, dashed=True)
    label = canvas.text(left + 114, y - 9, hint_label(hint, ", ") if nodes else "empty", size=15, bold=True)
    if hint.preferred:
        canvas.icon(label.right + 12, y - 9, "star", color="preferred", scale=0.8)
    note = "preferred" if hint.preferred else "not preferred" if nodes else "discarded"
    canvas.text(left + 114, y + 11, note, size=13, color="preferred" if hint.preferred else "muted")


def _draw(
    combinations: Sequence[Permutation], merged_count: int, current: int, title: str, caption: str
) -> Diagram:
    """Draw one card for each combination, and highlight the one at index `current` (-1 for none).

    The first `merged_count` cards show their merged hint. If `merged_count` exceeds the number of combinations, the
    highlighted card is also labeled "best hint".
    """
    canvas = Canvas(height=_CARD_HEIGHT + 18)
    for label, y in _ROWS.items():
        canvas.text(0, y, label, size=15, bold=label == "Merged")
    for index, center in enumerate(spread(len(combinations), 92, WIDTH)):
        left = center - _CARD_WIDTH / 2
        color = "accent" if index == current else None
        canvas.card(left, 2, _CARD_WIDTH, _CARD_HEIGHT, f"Combination {index + 1}", color=color)
        canvas.text(left + 16, 60, "NUMA nodes", size=13, color="muted")
        canvas.line((left + 14, 188), (left + _CARD_WIDTH - 14, 188))
        for y, hint in zip(
            _ROWS.values(), _hints(combinations[index])[: 2 + (index < merged_count)], strict=False
        ):
            _draw_row(canvas, left, y, hint)
        if index == current and merged_count > len(combinations):
            canvas.pill(center, _CARD_HEIGHT + 2, "best hint")
    rows = tuple(
        tuple(map(_describe_hint, _hints(combination))) for combination in combinations[:merged_count]
    )
    return Diagram(canvas, title, caption, tables=[Table("Combinations", tuple(_ROWS), rows)] if rows else [])


def combination_steps() -> list[Step]:
    """Go through the four combinations, and then pick the best merged hint."""
    merge = busy_machine().decide("restricted", **TRAINER).merge
    assert merge is not None
    combinations = list(permutations(merge.filtered, merge.numa))
    title = f"Only single-numa-node drops hints. Keeping them all gives {len(combinations)} combinations"
    steps = [
        Step("Hints", _draw(combinations, 0, -1, title, "Each combination has one hint from each resource."))
    ]
    for index, combination in enumerate(combinations):
        cpu, gpu, merged = _hints(combination)
        masks = f"{hint_label(cpu, ', ')} and {hint_label(gpu, ', ')}"
        if not merged.numa_node_affinity:
            title = f"{masks} have no NUMA node in common"
            caption = "The merged mask is empty, so this combination is discarded."
        else:
            title = f"{masks} merge to {hint_label(merged, ', ')}"
            masks_differ = cpu.numa_node_affinity != gpu.numa_node_affinity
            not_preferred = [name for name, hint in (("CPU", cpu), ("GPU", gpu)) if not hint.preferred]
            caption = (
                f"The result isn't preferred, because the masks differ and the {not_preferred[0]} hint isn't preferred."
                if masks_differ
                else "The masks are equal, but neither hint is preferred, so the result isn't either."
            )
        steps.append(Step(f"Combination {index + 1}", _draw(combinations, index + 1, index, title, caption)))
    winner = [combination.merged for combination in combinations].index(merge.hint)
    title = f"The best hint is {hint_label(merge.hint, ', ')}, but it isn't preferred"
    caption = (
        "No merged hint is preferred. {0} and {1} are the narrowest, and the lower NUMA node wins the tie."
    )
    return [*steps, Step("Best hint", _draw(combinations, len(combinations) + 1, winner, title, caption))]
