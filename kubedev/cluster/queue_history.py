"""Search a cluster's history for activity in the scheduling queue.

A history is a numbered sequence of steps, and each step holds the cluster's state after one event. The parameter
`since` is always a step number.

The activity includes scheduling attempts, queueing hints, and pods that move between the queues. A queueing hint is a
scheduler plugin's answer to whether a change in the cluster could make a rejected pod schedulable. The queue keeps the
latest hint results in its `asked` field.
"""

from collections.abc import Iterator, Sequence

from kubedev.cluster.history import History
from kubedev.scheduler.queue.queue import SchedulingQueue
from kubedev.scheduler.queue.queue_transitions import Move, Trigger
from kubedev.scheduler.queue.queueing_hints import HintResult

__all__ = ["active_steps", "attempt_times", "find_hint_step", "hint_results"]


def active_steps(history: History, since: int) -> Iterator[int]:
    """Yield the steps after `since` at which a pod moved, a queueing hint ran, or time passed during a backoff."""
    for step in range(since + 1, len(history)):
        backoff_advanced = (
            _queue(history, step).backoff and history[step].state.now != history[step - 1].state.now
        )
        if backoff_advanced or _moves_at(history, step) or _ran_hint(history, step):
            yield step


def find_hint_step(history: History, since: int) -> int:
    """Return the number of the first step after `since` at which a queueing hint requeued a pod.

    If no pod was requeued, return the last step at which a hint ran. If no hint ran at all, return `since`.
    """
    steps = [step for step in range(since + 1, len(history)) if _ran_hint(history, step)]
    moved = (step for step in steps if any(result.strategy for result in _queue(history, step).asked))
    return next(moved, steps[-1] if steps else since)


def hint_results(history: History, since: int) -> dict[str, HintResult]:
    """Return the queueing hint result for each waiting pod, by name, at the step that `find_hint_step` finds."""
    step = find_hint_step(history, since)
    return {result.pod.partition("/")[2]: result for result in _queue(history, step).asked if step > since}


def attempt_times(history: History, pod: str) -> list[float]:
    """Return the simulated times, in seconds, of a pod's scheduling attempts."""
    steps = range(history.first, len(history))
    popped = {
        step: [m.pod for m in _moves_at(history, step) if m.trigger is Trigger.POPPED] for step in steps
    }
    return [history[step].state.now for step in steps if any(key.endswith(f"/{pod}") for key in popped[step])]


def _queue(history: History, step: int) -> SchedulingQueue:
    return history[step].state.scheduler.queue


def _moves_at(history: History, step: int) -> Sequence[Move]:
    """Return the moves between queues that happened at a step."""
    moves = _queue(history, step).moves
    return moves if step and moves is not _queue(history, step - 1).moves else ()


def _ran_hint(history: History, step: int) -> bool:
    """Return whether a step ran the queueing hint of a plugin that had rejected a waiting pod."""
    results = _queue(history, step).asked
    return results is not _queue(history, step - 1).asked and any(result.plugin for result in results)
