"""The exercise in which the student writes the generator behind the ListAndWatch stream.

The generator takes the plugin and a function `wait`, which pauses and then returns whether the kubelet is still
connected. The checks pass in a fake `wait`. Instead of pausing, it changes the status of one of the plugin's devices,
which this lab calls cards.
"""

from collections.abc import Callable, Iterator
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any

from kubedev.course.lab14.plugin_class import AcmePlugin, format_as_code, make_cards
from kubedev.lab import Checklist, Requirement

__all__ = ["device_updates", "stream_checklist"]

_Stream = Callable[[Any, Callable[[], bool]], Any]
_STATUSES = ("ok", "ok", "overheated", "overheated", "ok", "ok")
"""The status of card K7 at the start and after each call to `wait`. Once these run out, `wait` returns False."""
_CHANGES = {2: "failed", 4: "recovered"}
"""How the card's status changes during the second and the fourth call to `wait`."""
_MAX_CALLS = 30


def device_updates(plugin: Any, wait: Callable[[], bool]) -> Iterator[Any]:
    sent = plugin.list_and_watch()
    yield sent
    while wait():
        devices = plugin.list_and_watch()
        if devices != sent:
            yield devices
            sent = devices


class _NeverStopsError(BaseException):
    """Raised by `wait` to stop a generator that keeps looping after `wait` has returned False."""


@dataclass
class _Recording:
    """A record of one run of the student's generator.

    Each time the generator yields a list, the number of calls to `wait` so far is added to `waits_before_yields`. The
    correct solution gives [0, 2, 4], because it yields at the start and after the second and fourth calls.
    """

    waits_before_yields: list[int] = field(default_factory=list)
    wait_count: int = 0
    problem: str | None = None


def _record(stream: _Stream) -> _Recording:
    cards, recording = make_cards(), _Recording()
    plugin = AcmePlugin(cards)

    def wait() -> bool:
        recording.wait_count += 1
        if recording.wait_count > _MAX_CALLS:
            raise _NeverStopsError
        cards["K7"]["status"] = _STATUSES[min(recording.wait_count, len(_STATUSES) - 1)]
        return recording.wait_count < len(_STATUSES)

    updates = stream(plugin, wait)
    if not isinstance(updates, Iterator):
        recording.problem = (
            f"Your function returned {format_as_code(updates)}. It has to send each list with `yield`."
        )
        return recording
    try:
        for devices in updates:
            if devices != (full_list := plugin.list_and_watch()):
                recording.problem = (
                    f"You yielded {format_as_code(deepcopy(devices))}, "
                    f"but the full list was {format_as_code(full_list)}."
                )
            recording.waits_before_yields.append(recording.wait_count)
            if recording.problem or len(recording.waits_before_yields) > _MAX_CALLS:
                break
    except _NeverStopsError:
        pass
    return recording


def _requirement(sentence: str, test: Callable[[_Recording], str | None], hint: str) -> Requirement:
    def run(stream: _Stream) -> str | None:
        recording = _record(stream)
        return recording.problem or test(recording)

    return Requirement(sentence, run, hint)


def _check_sends_changes(recording: _Recording) -> str | None:
    missed = (change for waits, change in _CHANGES.items() if waits not in recording.waits_before_yields)
    return next(
        (f"A card {change} during `wait()`, but you didn't yield a new list." for change in missed), None
    )


def _check_sends_nothing_else(recording: _Recording) -> str | None:
    expected = [0, *_CHANGES]
    if recording.waits_before_yields == expected:
        return None
    return (
        f"The list changed twice, so we expected {len(expected)} lists. "
        f"You yielded {len(recording.waits_before_yields)}."
    )


def _check_ends_on_disconnect(recording: _Recording) -> str | None:
    if recording.wait_count < len(_STATUSES):
        return "Your function stopped calling `wait()` while the kubelet was still connected."
    return (
        "Your function kept going after `wait()` returned `False`."
        if recording.wait_count > len(_STATUSES)
        else None
    )


def _sends_once(plugin: Any, wait: Callable[[], bool]) -> Iterator[Any]:
    yield plugin.list_and_watch()


def _sends_on_a_timer(plugin: Any, wait: Callable[[], bool]) -> Iterator[Any]:
    yield plugin.list_and_watch()
    while wait():
        yield plugin.list_and_watch()


def _compares_with_the_first_list(plugin: Any, wait: Callable[[], bool]) -> Iterator[Any]:
    yield (first := plugin.list_and_watch())
    while wait():
        if plugin.list_and_watch() != first:
            yield plugin.list_and_watch()


def stream_checklist() -> Checklist:
    """Return the requirements for the student's generator."""
    return Checklist(
        solution=device_updates,
        requirements=[
            _requirement(
                "It sends the full list right away.",
                lambda recording: (
                    None if 0 in recording.waits_before_yields else "You didn't yield a list before `wait()`."
                ),
                "Start with `yield plugin.list_and_watch()`.",
            ),
            _requirement(
                "It sends the full list again when a card fails or recovers.",
                _check_sends_changes,
                "In a `while wait():` loop, get the list again. Are you comparing it with the latest one you sent?",
            ),
            _requirement(
                "It sends nothing else.",
                _check_sends_nothing_else,
                "Keep the latest list that you sent in a variable.",
            ),
            _requirement(
                "It ends when the kubelet disconnects, and not before.",
                _check_ends_on_disconnect,
                "Use the result of `wait()` as the loop's condition.",
            ),
        ],
        mistakes=[_sends_once, _sends_on_a_timer, _compares_with_the_first_list],
    )
