"""The history of a cluster: a list of states that you can step through, export and load.

You can also fork a history, which means copying it up to some step and continuing differently from there.

An exported file holds only the events, because the states can be computed from them. Loading a file replays its
events, which also validates them. labs/docs/compatibility.md describes the format.
"""

import json
import re
from bisect import bisect_right
from dataclasses import dataclass
from typing import Any, Protocol, Self

from kubedev._errors import KubedevError
from kubedev.api.immutable import replace
from kubedev.api.versions import find_version
from kubedev.cluster import _revisions
from kubedev.cluster.events import Event, OnKubelet
from kubedev.cluster.serialize import decode, encode
from kubedev.cluster.state import ClusterState
from kubedev.cluster.step import HANDLERS, step
from kubedev.console import escape_control_chars
from kubedev.kubelet.events import ListReceived

__all__ = ["Entry", "HasHistory", "History", "HistoryError", "Run"]

VERSION = 2
FORMAT = f"kubedev history {VERSION}"


class HistoryError(KubedevError, ValueError):
    """A run can't be exported, or a file can't be loaded as a history."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One step of a history: an event and the state after it. The first entry has no event."""

    event: Event | None
    state: ClusterState


MAX_WEIGHT = 4_000_000
"""The size limit of a history, which is enough for about 60,000 steps of a small cluster.

A step's *weight* is an estimate of its memory use. Each pod and each container in the step's state weighs 1. When
the total exceeds this limit, the history drops the oldest tenth of its steps.
"""
BASE_WEIGHT = 60
"""The weight of a state without any pods."""
DEVICE_WEIGHT = 12
"""The weight of each device in a plugin's list. Every list is stored in full."""
CONNECTION_WEIGHT = 4
"""The weight of each plugin connection.

This weight is added for every kubelet step, because each such step copies the connection tables.
"""


class History:
    """The steps of one run, starting from an empty cluster.

    A very long history drops its oldest steps. The remaining steps keep their numbers, starting at `first`.
    """

    def __init__(self) -> None:
        # The first step's number and the entries are in one tuple, so that other threads see both change at once.
        self._window: tuple[int, list[Entry]] = 0, [Entry(None, ClusterState())]
        self._message_steps: list[int] = []
        self._total_weight = BASE_WEIGHT

    @property
    def first(self) -> int:
        """The number of the oldest step that hasn't been dropped."""
        return self._window[0]

    @property
    def _entries(self) -> list[Entry]:
        return self._window[1]

    def __repr__(self) -> str:
        return f"<History from step {self.first} to step {len(self) - 1}>"

    def __len__(self) -> int:
        first, entries = self._window
        return first + len(entries)

    def __getitem__(self, index: int) -> Entry:
        first, entries = self._window
        end = first + len(entries)
        step = index + end if index < 0 else index
        if not first <= step < end:
            raise IndexError(f"expected a step from {first} to {end - 1}, got {index}")
        return entries[step - first]

    @property
    def state(self) -> ClusterState:
        """The newest state."""
        return self._window[1][-1].state

    def append(self, event: Event) -> ClusterState:
        """Apply an event to the newest state, and record and return the result."""
        before = self.state
        state = step(before, event)
        if len(state.messages) > len(before.messages):
            self._message_steps.append(len(self))
        self._entries.append(Entry(event, state))
        self._total_weight += _weight(self._entries[-1])
        while self._total_weight > MAX_WEIGHT and len(self._entries) >= 10:
            self._drop(len(self._entries) // 10)
        return state

    def _drop(self, count: int) -> None:
        self._total_weight -= sum(map(_weight, self._entries[:count]))
        self._window = self.first + count, self._entries[count:]
        self._message_steps = self._message_steps[bisect_right(self._message_steps, self.first - 1) :]

    def fork(self, index: int) -> Self:
        """Return an independent history that shares the steps up to and including `index`."""
        last = index + len(self) if index < 0 else index
        first, entries = self._window
        if not first <= last < len(self):
            raise IndexError(f"can't fork at step {index}: this history has steps {first} to {len(self) - 1}")
        branch = type(self)()
        branch._window = first, entries[: last - first + 1]
        branch._total_weight = sum(map(_weight, branch._entries))
        branch._message_steps = self._message_steps[: bisect_right(self._message_steps, last)]
        return branch

    def message_steps(self, start: int, end: int) -> list[int]:
        """Return the steps that logged a message, from just after `start` up to and including `end`."""
        steps = self._message_steps
        return steps[bisect_right(steps, start) : bisect_right(steps, end)]

    def events_after(self, index: int) -> tuple[Event, ...]:
        """Return the events after a step. A fork uses them to replay the plugins' responses."""
        first, entries = self._window
        after = max(index + 1 - first, 0)
        return tuple(e.event for e in entries[after:] if e.event is not None)

    def to_json(self) -> str:
        """Return the run as text that `from_json` reads.

        Raise HistoryError if the run contains an object of your own, such as a scheduler plugin.
        """
        file: dict[str, Any] = {"format": FORMAT, "kubernetes": find_version(self.state.version).release}
        file["revision"] = self.state._revision
        first, entries = self._window
        try:
            if first:
                file |= {"first": first, "start": encode(entries[0].state)}
            file["events"] = [encode(entry.event) for entry in entries[1:]]
        except TypeError as error:
            raise HistoryError(f"{error}. An exported run can contain only kubedev's own types.") from None
        return json.dumps(file)

    @classmethod
    def from_json(cls, text: str) -> Self:
        """Replay an exported run. Raise HistoryError if the text is damaged or from a newer version."""
        file, version = _parse(text)
        try:
            if version < VERSION:
                from kubedev.compat.history import upgrade

                file = upgrade(file, version)
            first, events = file.get("first", 0), file["events"]
            if type(first) is not int or first < 0 or not isinstance(events, list):
                raise ValueError("'first' must be a step number, and 'events' must be a list")
            start = decode(file["start"]) if first else ClusterState()
            if not isinstance(start, ClusterState):
                raise ValueError("'start' is not the state of a cluster")
            start = replace(start, _revision=file.get("revision", 0))
            return cls._replay(first, start, [_decode_event(event) for event in events])
        except Exception as error:  # damaged values can fail anywhere in the simulator
            reason = str(error) if type(error) is ValueError else f"{type(error).__name__}: {error}"
            raise HistoryError(
                f"cannot load this history: {_one_line(reason)}. Export the run again."
            ) from None

    @classmethod
    def _replay(cls, first: int, start: ClusterState, events: list[Event]) -> Self:
        history = cls._starting_at(first, start)
        try:
            for event in events:
                history.append(event)
        except Exception:  # another version of the simulator may have recorded this run
            from kubedev.compat.replay import replay_inputs

            history = cls._starting_at(first, start)
            replay_inputs(start, events, history.append)
        return history

    @classmethod
    def _starting_at(cls, first: int, start: ClusterState) -> Self:
        history = cls()
        history._window = first, [Entry(None, start)]
        history._total_weight = _weight(history._entries[0])
        return history


def _parse(text: str) -> tuple[dict[str, Any], int]:
    """Return the contents of a history file and its format version."""
    try:
        file = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise HistoryError(f"this history is not valid JSON: {_one_line(str(error))}") from None
    tag = file.get("format") if isinstance(file, dict) else None
    match = re.fullmatch(r"kubedev history ([1-9][0-9]{0,8})", str(tag))
    if match is None:
        raise HistoryError("this is not a kubedev history. Create one with export().")
    if int(match[1]) > VERSION:
        raise HistoryError(f"this history has the newer format {tag!r}. Upgrade kubedev to load it.")
    revision = file.get("revision", 0)
    if type(revision) is not int or revision < 0:
        raise HistoryError(
            "cannot load this history: 'revision' must be a whole number. Export the run again."
        )
    if revision > _revisions.CURRENT:
        raise HistoryError("this history was recorded by a newer kubedev. Upgrade kubedev to load it.")
    return file, int(match[1])


def _decode_event(data: Any) -> Event:
    event: Event = decode(data)
    if type(event) not in HANDLERS:
        raise ValueError(f"found a {type(event).__name__} in place of an event")
    return event


def _one_line(text: str) -> str:
    """Shorten text that came from a file, and escape its control characters."""
    text = " ".join(text.split())
    return escape_control_chars(text if len(text) <= 200 else f"{text[:200]}...")


class HasHistory(Protocol):
    """An object with a history that a diagram can draw, such as a cluster."""

    @property
    def history(self) -> History:
        """The object's history."""
        ...


def _weight(entry: Entry) -> int:
    """Estimate the memory that a step adds, in the units of `MAX_WEIGHT`."""
    state, event = entry.state, entry.event
    weight = BASE_WEIGHT + len(state.store.pods) + len(state.containers)
    if isinstance(event, OnKubelet) and event.node in state.kubelets:
        weight += CONNECTION_WEIGHT * len(state.kubelets[event.node].devices.connections)
        if isinstance(event.event, ListReceived):
            weight += sum([DEVICE_WEIGHT + (len(d.id) + len(d.health)) // 32 for d in event.event.devices])
    return weight


@dataclass(frozen=True, slots=True)
class Run:
    """A fixed range of steps in a history. A diagram shows and plays back one run.

    The range includes both `start` and `end`. It stays valid if the history grows or its cluster is closed. If the
    history is a fork, `forked_at` is the step at which it branched off from the original.
    """

    history: History
    start: int
    end: int
    forked_at: int | None = None

    def __repr__(self) -> str:
        return f"<Run from step {self.start} to step {self.end}>"

    def __post_init__(self) -> None:
        first, last = self.history.first, len(self.history) - 1
        if not first <= self.start <= self.end <= last:
            raise IndexError(f"expected {first} <= start <= end <= {last}, got {self.start} to {self.end}")

    def state(self, step: int) -> ClusterState:
        """Return the state at a step of the run."""
        if not self.start <= step <= self.end:
            raise IndexError(f"expected a step from {self.start} to {self.end}, got {step}")
        return self.history[step].state

    def message_steps(self) -> list[int]:
        """Return the steps that logged a message, plus the first and the last step."""
        steps = [self.start, *self.history.message_steps(self.start, self.end)]
        return steps if steps[-1] == self.end else [*steps, self.end]

    def before(self, step: int) -> int:
        """Return the step of the previous message, or the first step if there is none."""
        steps = [self.start, *self.history.message_steps(self.start, self.end)]
        return steps[max(bisect_right(steps, step) - 2, 0)]

    def after(self, step: int) -> int:
        """Return the step of the next message, or the last step if there is none."""
        return next((later for later in self.message_steps() if later > step), self.end)
