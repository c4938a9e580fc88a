"""The diagram of the scheduler's two loops, which share a queue and a cache."""

from collections.abc import Sequence
from itertools import pairwise

import networkx as nx

from kubedev.lab import Step
from kubedev.views.drawing import Box, Canvas, DeviceMark, Diagram

_RIGHT, _ROW = 548, 272
_STAGES = {"Filter": 12, "Score": 116, "Assume": 220, "Reserve": 334, "Permit": 448, "Bind": 650}
_BUSY: tuple[DeviceMark, ...] = ("other", "other", "other")


def loop_steps() -> list[Step]:
    """Build up the two loops. They leave out what happens after scoring, which the lab asks about next."""
    informers = Diagram(
        _draw([]),
        "One loop keeps the scheduler's queue and cache up to date",
        "**Informers** watch the API server. They put pods that need a node in the queue, and everything else in "
        "the cache.",
        graph=_graph([]),
    )
    stages = ["Filter", "Score", "Bind"]
    scheduling = Diagram(
        _draw(stages),
        "A second loop picks a node for one pod at a time",
        "It reads a **snapshot** (a copy) of the cache. Binding takes a request to the API server, so it runs in the "
        "background while the loop starts on the next pod.",
        graph=_graph(stages),
    )
    return [Step("Informer loop", informers), Step("Scheduling loop", scheduling)]


def draw_assumed() -> Diagram:
    """Draw both loops just after the scheduler has assumed `notebook`."""
    return Diagram(
        _draw(list(_STAGES)), "The scheduler counts notebook's GPU in its cache before it binds the pod"
    )


def _graph(stages: Sequence[str]) -> "nx.DiGraph[str]":
    graph: nx.DiGraph[str] = nx.DiGraph(
        [("API server", "Informers"), ("Informers", "Queue"), ("Informers", "Cache")]
    )
    if stages:
        graph.add_edges_from([("Queue", stages[0]), ("Cache", stages[0]), *pairwise([*stages, "API server"])])
    return graph


def _draw(stages: Sequence[str]) -> Canvas:
    canvas, assumed = Canvas(790, 334), "Assume" in stages
    canvas.panel(0, 0, _RIGHT, 68)
    canvas.badge(24, 34, 1, filled=True)
    canvas.text(44, 34, "Informer loop", size=15, bold=True)
    informers = canvas.card(176, 10, 360, 48, "Informers", "watch pods and nodes", icon="restart")
    server = canvas.card(620, 10, 160, 48, "API server", icon="api-server")
    canvas.arrow(server.west, informers.east, label="changes")
    queue, cache = canvas.card(0, 112, 222, 70), canvas.card(252, 112, _RIGHT - 252, 70)
    for box, name in ((queue, "Queue"), (cache, "Cache")):
        canvas.text(box.x + 14, 130, name, size=15, bold=True)
    canvas.arrow((196, informers.bottom), (196, queue.y))
    canvas.text(186, 90, "pods without a node", size=13, color="muted", anchor="end")
    canvas.arrow((340, informers.bottom), (340, cache.y))
    canvas.text(350, 90, "nodes and bound pods", size=13, color="muted")
    for x, pod in zip((14, 112), ["notebook", "encoder"][assumed:], strict=False):
        canvas.pill(x, 160, pod, color="muted", filled=False, anchor="start")
    canvas.text(cache.x + 14, 160, "gpu-node-1", size=13, color="muted")
    last: DeviceMark = "taken" if assumed else "free"
    for number, mark in enumerate((*_BUSY, last)):
        canvas.device(
            400 + 32 * number, 160, mark=mark, size=26, tooltip="assumed" if mark == "taken" else ""
        )
    canvas.panel(0, 240, _RIGHT, 92)
    canvas.badge(24, 310, 2, filled=bool(stages), color="accent" if stages else "muted")
    canvas.text(44, 310, "Scheduling loop", size=15, bold=True, color="ink" if stages else "muted")
    if stages:
        _draw_stages(canvas, stages, queue, cache, server)
    return canvas


def _draw_stages(canvas: Canvas, stages: Sequence[str], queue: Box, cache: Box, server: Box) -> None:
    canvas.rect(610, 240, 178, 92, fill="none", stroke="edge", radius=14, dashed=True)
    canvas.text(server.cx, 310, "In the background", bold=True, anchor="middle")
    boxes = {}
    for name in stages:
        fill, ink = ("accent", "on-accent") if name == "Assume" else ("card", "ink")
        width = 100 if name == "Bind" else 86
        box = boxes[name] = canvas.rect(
            _STAGES[name], _ROW - 16, width, 32, fill=fill, stroke="accent", radius=16
        )
        canvas.text(box.cx, _ROW, name, color=ink, bold=True, anchor="middle")
    for before, after in pairwise(stages):
        canvas.arrow(boxes[before].east, boxes[after].west, dashed=after == "Bind")
    canvas.arrow((36, queue.bottom), (36, _ROW - 16))
    canvas.text(44, 196, "next pod", size=13, color="muted")
    canvas.arrow((276, cache.bottom), (276, 212), (76, 212), (76, _ROW - 16))
    canvas.text(266, 198, "snapshot", size=13, color="muted", anchor="end")
    canvas.arrow(boxes["Bind"].north, server.south)
    canvas.text(server.cx + 10, 150, "sets the", size=13, color="muted")
    canvas.text(server.cx + 10, 168, "nodeName", size=13, mono=True)
    if "Assume" in boxes:
        canvas.arrow((284, _ROW - 16), (284, 224), (496, 224), (496, 174), color="accent")
        canvas.pill(390, 224, "counts notebook now")
