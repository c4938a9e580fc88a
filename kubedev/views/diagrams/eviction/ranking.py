"""Draw the order in which the kubelet evicts pods under memory pressure, and the rules that determine that order.

There are three rules, and each one only breaks the ties of the rule before it:

1. Pods that use more memory than they requested go first.
2. Pods with a lower priority go first.
3. Pods with a larger value of usage minus request go first.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from kubedev.api.qos import get_pod_qos
from kubedev.kubelet.pressure.critical import is_critical_pod
from kubedev.kubelet.pressure.ranking import AMOUNT, OVER_REQUEST, PRIORITY, Ranked, Ranking
from kubedev.views.diagrams.eviction.record import memory_text
from kubedev.views.drawing import WIDTH, Canvas, Diagram, Table

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["draw_pod_memory", "draw_ranking"]

_MAX_ROWS = 8
_TOP, _ROW_HEIGHT = 46, 58
_COLUMNS = {
    OVER_REQUEST: (670, "1. Over its request?", "yes goes first"),
    PRIORITY: (812, "2. Priority", "lowest first"),
    AMOUNT: (962, "3. Usage − request", "largest first"),
}
_REASONS = {
    OVER_REQUEST: "only `{first}` uses more than it requested",
    PRIORITY: "it has the lower priority",
    AMOUNT: "its usage minus its request is larger",
}


def draw_ranking(ranking: Ranking, title: str = "") -> Diagram:
    """Draw a ranking, which must have at least one pod.

    Each pod has a row, and each rule has a column. An arrow between two rows marks the rule that decided their order.
    """
    shown, canvas = ranking.ranked[:_MAX_ROWS], Canvas()
    victim = next((ranked_pod for ranked_pod in ranking.ranked if not is_critical_pod(ranked_pod.pod)), None)
    canvas.text(14, 12, "Eviction order", bold=True)
    canvas.text(212, 12, "Memory", bold=True)
    with canvas.detail():
        canvas.text(212, 30, "The outline is the request, and the bar is the usage.", size=13, color="muted")
    for x, name, direction in _COLUMNS.values():
        canvas.text(x, 12, name, bold=True, anchor="middle")
        canvas.text(x, 30, direction, size=13, color="muted", anchor="middle")
    for index, ranked_pod in enumerate(shown):
        y = _TOP + _ROW_HEIGHT * index + 25
        with canvas.group(key=ranked_pod.pod.uid):
            fill, stroke = ("unhealthy-soft", "unhealthy") if ranked_pod is victim else ("panel", "none")
            canvas.rect(1, y - 25, WIDTH - 2, 50, fill=fill, stroke=stroke, radius=10)
            canvas.badge(
                26,
                y,
                index + 1,
                color="unhealthy" if ranked_pod is victim else "muted",
                filled=ranked_pod is victim,
            )
            kind = (
                "critical, so skipped"
                if is_critical_pod(ranked_pod.pod)
                else get_pod_qos(ranked_pod.pod).qos_class
            )
            canvas.text(48, y - 9, ranked_pod.pod.name, size=15, bold=True, max_width=156)
            canvas.text(48, y + 10, kind, size=13, color="muted")
            _draw_usage(canvas, 212, y, 366, ranked_pod, _largest_amount(shown))
            for (x, _, _), value in zip(_COLUMNS.values(), _rule_values(ranked_pod), strict=True):
                canvas.text(x, y, value, anchor="middle")
    for index, comparison in enumerate(ranking.comparisons()[: len(shown) - 1]):
        y = _TOP + _ROW_HEIGHT * index + 54
        if comparison.key in _COLUMNS:
            x = _COLUMNS[comparison.key][0]
            canvas.line((x, y - 17), (x, y + 18), color="accent", width=3, arrow=True)
        elif not comparison.key:
            canvas.pill(_COLUMNS[AMOUNT][0], y, "tie", color="muted", filled=False)
    bottom = _TOP + _ROW_HEIGHT * len(shown) + 10
    with canvas.unit():
        _draw_legend(canvas, 14, bottom)
    with canvas.unit():
        canvas.line((612, bottom - 9), (612, bottom + 10), color="accent", width=3, arrow=True)
        canvas.text(626, bottom, "the rule that puts a pod before the next one", size=13, color="muted")
    if hidden := len(ranking.ranked) - len(shown):
        canvas.text(14, bottom + 24, f"The table lists {hidden} more.", size=13, color="muted")
    default_title = (
        f"`{victim.pod.name}` is first in line for eviction" if victim else "Every pod is critical"
    )
    return Diagram(
        canvas, title or default_title, _explain(ranking), tables=[_table(ranking)], graph=_graph(ranking)
    )


def draw_pod_memory(pods: Sequence[Ranked], title: str, *, numbered: bool = False) -> Diagram:
    """Draw a few pods' requests, usage and priorities, in the given order.

    The diagram is narrow enough to fit beside a quiz question in a lab.
    """
    canvas, left = Canvas(496), 42 if numbered else 14
    for index, ranked_pod in enumerate(pods):
        y = 56 * index + 26
        canvas.rect(0, y - 25, 496, 50, fill="panel", radius=10)
        if numbered:
            canvas.badge(22, y, index + 1, color="muted" if index else "unhealthy", filled=not index)
        canvas.text(left, y - 9, ranked_pod.pod.name, size=15, bold=True, max_width=190 - left)
        canvas.text(left, y + 10, f"priority {ranked_pod.priority}", size=13, color="muted")
        _draw_usage(canvas, 196, y, 286, ranked_pod, _largest_amount(pods))
    _draw_legend(canvas, 4, 56 * len(pods) + 12)
    descriptions = (
        f"{ranked_pod.pod.name} has priority {ranked_pod.priority} and {_amounts_text(ranked_pod)}."
        for ranked_pod in pods
    )
    return Diagram(canvas, title, alt=f"{title}. {' '.join(descriptions)}")


def _draw_legend(canvas: Canvas, x: float, y: float) -> None:
    left = canvas.legend(x, y, [("accent-flow", "used, within the request")]).right + 22
    canvas.rect(left, y - 7, 19, 14, fill="unhealthy", radius=2)
    canvas.text(left + 26, y, "used, over the request", size=13, color="muted")


def _largest_amount(pods: Sequence[Ranked]) -> int:
    return max(1, *(max(ranked_pod.usage or 0, ranked_pod.request.value()) for ranked_pod in pods))


def _amounts_text(ranked_pod: Ranked) -> str:
    request = memory_text(ranked_pod.request.value()) if ranked_pod.request.value() else "nothing"
    usage = "usage unknown" if ranked_pod.usage is None else f"uses {memory_text(ranked_pod.usage)}"
    return f"requests {request}, {usage}"


def _draw_usage(canvas: Canvas, x: float, y: float, width: float, ranked_pod: Ranked, largest: int) -> None:
    request, usage = (
        width * amount / largest for amount in (ranked_pod.request.value(), ranked_pod.usage or 0)
    )
    canvas.text(x, y - 12, _amounts_text(ranked_pod), size=13, max_width=width)
    canvas.keep_scale("x", x, x + width)
    canvas.rect(x, y + 1, request, 16)
    canvas.rect(x, y + 1, min(request, usage), 16, fill="accent-flow")
    if usage > request:
        canvas.rect(x + request, y + 1, usage - request, 16, fill="unhealthy")
    if request:
        canvas.rect(x, y + 1, request, 16, fill="none", stroke="accent", stroke_width=1.6)


def _rule_values(ranked_pod: Ranked) -> tuple[str, str, str]:
    if ranked_pod.usage is None:
        return "unknown", str(ranked_pod.priority), "unknown"
    difference = ranked_pod.usage - ranked_pod.request.value()
    sign = "+" if difference > 0 else "−" if difference else ""
    return (
        "yes" if ranked_pod.over_request else "no",
        str(ranked_pod.priority),
        sign + memory_text(abs(difference)),
    )


def _explain(ranking: Ranking) -> str:
    if len(ranking.ranked) < 2:
        return "It is the only pod on the node."
    top = ranking.comparisons()[0]
    first, second = top.first.pod.name, top.second.pod.name
    if not top.key:
        return f"`{first}` and `{second}` tie on all three rules, so a real kubelet could pick either."
    reason = _REASONS.get(top.key, "the kubelet has no statistics for it").format(first=first)
    return f"`{first}` comes before `{second}` because {reason}."


def _table(ranking: Ranking) -> Table:
    rows = tuple(
        (ranked_pod.pod.name, _amounts_text(ranked_pod), *_rule_values(ranked_pod))
        for ranked_pod in ranking.ranked
    )
    return Table("Eviction order", ("Pod", "Memory", "Over its request", "Priority", "Usage − request"), rows)


def _graph(ranking: Ranking) -> "nx.DiGraph[str]":
    """Return a graph with an edge from each pod to those ranked directly after it, labeled with the deciding rule."""
    import networkx as nx

    def name(ranked_pod: Ranked) -> str:
        return (
            ranked_pod.pod.name
            if ranked_pod.pod.namespace == "default"
            else f"{ranked_pod.pod.namespace}/{ranked_pod.pod.name}"
        )

    graph: nx.DiGraph[str] = nx.DiGraph()
    groups = ranking.groups()
    for layer, group in enumerate(groups):
        for ranked_pod in group:
            graph.add_node(name(ranked_pod), kind="pod", layer=layer)
            if layer == 0:
                continue
            for before in groups[layer - 1]:
                graph.add_edge(name(before), name(ranked_pod), rule=ranking.compare(before, ranked_pod).key)
    return graph
