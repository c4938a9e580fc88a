"""Draw a timeline of one pod in the scheduling queue, with cluster events, waiting periods and scheduling attempts."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING

from kubedev.cluster import events as e
from kubedev.cluster.history import History
from kubedev.scheduler.queue.queue_transitions import Place, Trigger
from kubedev.views.drawing import WIDTH, Canvas, Color, Diagram, Table, text_width

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["Attempt", "Retries", "draw_retries", "read_retries"]


@dataclass(frozen=True, slots=True)
class Attempt:
    """One scheduling cycle for the pod. `backoff` is the delay in seconds after a failure, or None after a success."""

    time: float
    backoff: float | None


@dataclass(frozen=True, slots=True)
class Retries:
    """A pod's history in the scheduling queue. Times are in seconds since it was first queued.

    Attributes:
        moves: The time of each move, and the part of the queue that the pod moved to.
        deletions: The times at which any pod was deleted from the cluster.
        requeued: The times at which a cluster event requeued the pod.
        end: The time at which the history ends.
        timeouts: The times at which the pod was requeued because it had waited for five minutes.
    """

    moves: tuple[tuple[float, Place], ...]
    attempts: tuple[Attempt, ...]
    deletions: tuple[float, ...]
    requeued: tuple[float, ...]
    end: float
    timeouts: tuple[float, ...] = ()


def read_retries(history: History, pod: str) -> Retries:
    """Search a cluster's history for what happened to one pod in the scheduling queue.

    `pod` is the pod's `namespace/name`. Raises ValueError if the pod was never in the queue.
    """
    moves: list[tuple[float, Place]] = []
    attempts: list[Attempt] = []
    deletions: list[float] = []
    requeued: list[float] = []
    timeouts: list[float] = []
    start = None
    for step in range(history.first + 1, len(history)):
        state = history[step].state
        queue = state.scheduler.queue
        if start is not None and isinstance(history[step].event, e.PodDeletionRequested):
            deletions.append(state.now - start)
        if queue.moves is history[step - 1].state.scheduler.queue.moves:
            continue
        for move in (move for move in queue.moves if move.pod == pod):
            start = state.now if start is None else start
            now = state.now - start
            moves.append((now, move.target))
            if move.trigger is Trigger.CLUSTER_EVENT:
                requeued.append(now)
            elif move.trigger is Trigger.TIMEOUT:
                timeouts.append(now)
            elif move.trigger is Trigger.ATTEMPT_FAILED:
                attempts.append(Attempt(now, queue.backoff_of(queue.pods()[pod])))
            elif move.trigger is Trigger.DONE:
                attempts.append(Attempt(now, None))
    if start is None:
        raise ValueError(f"the pod {pod!r} was never in the scheduling queue (write it as namespace/name)")
    end = history[len(history) - 1].state.now - start
    return Retries(tuple(moves), tuple(attempts), tuple(deletions), tuple(requeued), end, tuple(timeouts))


_LEFT, _RIGHT = 176, WIDTH - 30
_EVENTS_Y, _ATTEMPTS_Y, _TIMER_Y, _AXIS_Y = 36, 204, 250, 284
_QUEUE_ROWS: dict[Place, tuple[float, Color]] = {
    Place.UNSCHEDULABLE: (88, "unhealthy"),
    Place.GATED: (88, "unhealthy"),
    Place.BACKOFF: (146, "reusable"),
}
_LABELS = (
    (_EVENTS_Y, "Cluster events", "pod deletions"),
    (88, "Unschedulable", "waits for an event"),
    (146, "Backoff", "waits for the timer"),
    (_ATTEMPTS_Y, "Active", "scheduling attempts"),
    (_TIMER_Y, "Timer", "starts at each failure"),
)


def draw_retries(
    retries: Retries, title: str, caption: str = "", *, deletion_labels: Sequence[str] = ()
) -> Diagram:
    """Draw the pod's path through the active, backoff and unschedulable queues, and the events that move it.

    `deletion_labels` has a few characters to write above each deletion.
    """
    canvas, end = Canvas(), max(retries.end, 1)

    def x(time: float) -> float:
        return _LEFT + (_RIGHT - _LEFT) * min(time, end) / end

    canvas.keep_scale("x", _LEFT, _RIGHT)
    canvas.rect(_LEFT - 16, 62, WIDTH - _LEFT + 16, 166, fill="panel", radius=12)
    for y, name, detail in _LABELS:
        canvas.text(0, y - 9, name, bold=True)
        with canvas.detail():
            canvas.text(0, y + 9, detail, size=13, color="muted")
    tick = next(n for n in (1, 2, 5, 10, 60, 300, 3600, end) if end / n <= 16)
    canvas.line((_LEFT, _AXIS_Y), (_RIGHT, _AXIS_Y))
    for time in (index * tick for index in range(int(end // tick) + 1)):
        canvas.line((x(time), _AXIS_Y), (x(time), _AXIS_Y + 5))
        label = f"{time / 60:g} min" if tick >= 60 else f"{time:g} s"
        canvas.text(x(time), _AXIS_Y + 17, label, size=13, color="muted", anchor="middle")

    canvas.line((_LEFT, _EVENTS_Y), (_RIGHT, _EVENTS_Y), color="line")
    for time, label in zip(retries.deletions, deletion_labels, strict=False):
        canvas.text(x(time), _EVENTS_Y - 25, label, size=13, bold=True, anchor="middle")
    for time in retries.deletions:
        requeues_pod = time in retries.requeued
        if requeues_pod:
            canvas.line((x(time), _EVENTS_Y + 12), (x(time), 75), color="accent", width=1.8, arrow=True)
        canvas.circle(x(time), _EVENTS_Y, 13, fill="accent-soft" if requeues_pod else "card")
        canvas.icon(x(time), _EVENTS_Y, "pod", color="accent" if requeues_pod else "muted", scale=0.7)

    path = [(x(time), _QUEUE_ROWS.get(place, (_ATTEMPTS_Y,))[0]) for time, place in retries.moves]
    for (x0, y0), (x1, y1) in pairwise(path):
        if y0 != y1:
            canvas.line((x0, y0), (x1, y0), (x1, y1), color="ink", width=1.5, radius=0)
    for (since, place), (until, _) in pairwise((*retries.moves, (end, Place.OUTSIDE))):
        if place in _QUEUE_ROWS:
            row_y, color = _QUEUE_ROWS[place]
            _draw_span(canvas, x(since), x(until), row_y, 24, color, f"{until - since:g} s")
    for attempt in retries.attempts:
        if attempt.backoff is not None:
            canvas.line(
                (x(attempt.time), _ATTEMPTS_Y), (x(attempt.time), _TIMER_Y), color="edge", dashed=True
            )
            _draw_span(
                canvas,
                x(attempt.time),
                x(attempt.time + attempt.backoff),
                _TIMER_Y,
                20,
                "accent",
                f"{attempt.backoff:g} s",
            )
        canvas.verdict(x(attempt.time), _ATTEMPTS_Y, attempt.backoff is None)
    label = "safety net: a retry after five minutes"
    for before, attempt in pairwise(retries.attempts):
        if attempt.time in retries.timeouts and text_width(label, 13) + 40 < x(attempt.time) - x(before.time):
            canvas.text(x(attempt.time) - 18, _ATTEMPTS_Y, label, size=13, anchor="end")
    canvas.verdict(_LEFT, _AXIS_Y + 46, False)
    note = canvas.text(_LEFT + 16, _AXIS_Y + 46, "no node fits", size=13, color="muted")
    if any(attempt.backoff is None for attempt in retries.attempts):
        canvas.verdict(note.right + 30, _AXIS_Y + 46, True)
        note = canvas.text(note.right + 46, _AXIS_Y + 46, "scheduled", size=13, color="muted")
    if retries.deletions:
        canvas.icon(note.right + 30, _AXIS_Y + 46, "pod", color="accent", scale=0.7)
        note = canvas.text(note.right + 46, _AXIS_Y + 46, "requeues the pod", size=13, color="muted")
        canvas.icon(note.right + 30, _AXIS_Y + 46, "pod", color="muted", scale=0.7)
        canvas.text(note.right + 46, _AXIS_Y + 46, "has no effect on the queue", size=13, color="muted")
    rows = tuple(
        (
            str(n),
            f"{attempt.time:g} s",
            "scheduled" if attempt.backoff is None else f"failed, backoff {attempt.backoff:g} s",
        )
        for n, attempt in enumerate(retries.attempts, 1)
    )
    table = Table("Scheduling attempts", ("Attempt", "Time", "Result"), rows)
    return Diagram(canvas, title, caption, tables=[table], graph=_graph(retries))


def _draw_span(
    canvas: Canvas, left: float, right: float, y: float, height: float, color: Color, label: str
) -> None:
    with canvas.group(tooltip=label):
        canvas.rect(
            left, y - height / 2, max(right - left, 2), height, fill=f"{color}-soft", stroke=color, radius=4
        )
        if text_width(label, 13) + 4 <= right - left:
            canvas.text((left + right) / 2, y, label, size=13, anchor="middle")


def _graph(retries: Retries) -> "nx.DiGraph[str]":
    """Return a graph that links each scheduling attempt to its cause, such as an event that requeued the pod."""
    import networkx as nx

    graph: nx.DiGraph[str] = nx.DiGraph()
    causes = list(retries.requeued)
    for number, attempt in enumerate(retries.attempts, 1):
        name = f"attempt {number} at {attempt.time:g} s"
        graph.add_node(name, kind="check" if attempt.backoff is None else "cross", layer=1)
        cause = "pod created" if number == 1 else f"timer at {attempt.time:g} s"
        if number > 1 and causes and causes[0] <= attempt.time:
            cause = f"event at {causes.pop(0):g} s"
        graph.add_node(cause, layer=0)
        graph.add_edge(cause, name)
    return graph
