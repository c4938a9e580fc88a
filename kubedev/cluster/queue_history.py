"""What a history says of the scheduler's queue: when it changed, what an event was worth, when a pod was tried."""

from collections.abc import Iterator, Sequence

from kubedev.cluster.history import History
from kubedev.scheduler.queue.queue import SchedulingQueue
from kubedev.scheduler.queue.queue_transitions import Move, Trigger
from kubedev.scheduler.queue.queueing_hints import HintResult

__all__ = ["answers", "asked", "changes", "tries"]


def changes(history: History, since: int) -> Iterator[int]:
    """Steps after `since` at which pods have moved or were asked, or time has passed for one in back-off."""
    for step in range(since + 1, len(history)):
        waits = _queue(history, step).backoff and history[step].state.now != history[step - 1].state.now
        if waits or _moved(history, step) or _heard(history, step):
            yield step


def asked(history: History, since: int) -> int:
    """The first step after `since` at which an event moved a waiting pod; the last one at which one was asked in vain,
    or `since` where none was.
    """
    steps = [step for step in range(since + 1, len(history)) if _heard(history, step)]
    moved = (step for step in steps if any(each.strategy for each in _queue(history, step).asked))
    return next(moved, steps[-1] if steps else since)


def answers(history: History, since: int) -> dict[str, HintResult]:
    """What each waiting pod was told at that step, by its name; nothing where none was asked."""
    step = asked(history, since)
    return {each.pod.partition("/")[2]: each for each in _queue(history, step).asked if step > since}


def tries(history: History, pod: str) -> list[float]:
    """When a pod was tried, in seconds of the clock."""
    steps = range(history.first, len(history))
    popped = {step: [m.pod for m in _moved(history, step) if m.trigger is Trigger.POPPED] for step in steps}
    return [history[step].state.now for step in steps if any(key.endswith(f"/{pod}") for key in popped[step])]


def _queue(history: History, step: int) -> SchedulingQueue:
    return history[step].state.scheduler.queue


def _moved(history: History, step: int) -> Sequence[Move]:
    """What moved at a step."""
    moves = _queue(history, step).moves
    return moves if step and moves is not _queue(history, step - 1).moves else ()


def _heard(history: History, step: int) -> bool:
    """Whether an event came for which some plugin waits that refused a pod."""
    now = _queue(history, step).asked
    return now is not _queue(history, step - 1).asked and any(each.plugin for each in now)
