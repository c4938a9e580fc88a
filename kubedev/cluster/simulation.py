"""A running cluster: an event queue, the loop that applies the events, and the resulting history.

An *event* is anything that happens in the cluster, such as the creation of a pod. Applying one event is a *step*, and
the *history* records each step's event and the state after it.

gRPC threads, processes and widgets never change the state themselves. They only post events to the queue. The loop
runs on its own thread, so the API works the same from a script, a test, a notebook cell or a widget callback. On
platforms without threads, posting an event also runs the loop (see `event_loop`).
"""

import logging
import threading
import time
from collections.abc import Callable, Sequence
from typing import Protocol

from kubedev._errors import KubedevError
from kubedev.cluster.event_loop import Loop
from kubedev.cluster.events import ControllersTurn, Event
from kubedev.cluster.history import History
from kubedev.cluster.state import ClusterState

__all__ = ["ClusterError", "Simulation", "World"]

MAX_TIMEOUTS = 4
"""Even if events keep arriving, `Simulation.wait` gives up after `MAX_TIMEOUTS * timeout` seconds."""

Predicate = Callable[[ClusterState], bool]
Listener = Callable[[int], None]


class ClusterError(KubedevError, RuntimeError):
    """The cluster can't do what was asked. The message says why and what to do about it."""


class World(Protocol):
    """The interface for a cluster's I/O, with either real or in-memory plugins and containers.

    It is implemented in `kubedev.wire.effect_runner`.
    """

    def open(self, post: Callable[[Event], None], state: ClusterState) -> None:
        """Take over the plugins and containers that are running in `state`.

        From now on, report what they do by calling `post`. Don't report anything that `state` already includes.
        """

    def resume_operations(self, state: ClusterState, recorded: Sequence[Event] = ()) -> None:
        """Resume the operations that were in progress when `open` was called, if they still apply to `state`.

        When a simulation branches off from another one, `recorded` has the events that came next in the original. If a
        call is still waiting for a plugin's response, this method may reuse the response from those events.
        """

    def carry_out(self, event: Event, state: ClusterState) -> None:
        """Perform an event's side effect without blocking. `state` is the state after the event."""

    def close(self) -> None:
        """Stop everything that was started, and wait for it to exit."""


class Simulation:
    """Applies events to a history one at a time, and has a `World` perform their side effects.

    A simulation can also branch off from an earlier step of another one. The last three arguments are for that case.

    Args:
        world: Performs the I/O.
        history: The steps up to the branch point.
        recorded: The events that came next in the original run, so that the plugins' responses can be reused.
        changes: The events that make the branch differ. They are applied before any unfinished operations resume.
    """

    def __init__(
        self,
        world: World,
        history: History | None = None,
        recorded: Sequence[Event] = (),
        changes: Sequence[Event] = (),
    ) -> None:
        self.history = history or History()
        self._world = world
        self._loop: Loop[Event | None] = Loop(self._apply_with_follow_ups, "kubedev cluster")
        self._lock = threading.RLock()
        self._changed = threading.Condition(self._lock)
        self._unfinished_events = 0
        self._custom_waits = 0  # The number of `wait` calls with a custom condition.
        self._error: BaseException | None = None
        self._listeners: list[Listener] = []
        self._closed = False
        self._timed_out: frozenset[str] = frozenset()
        world.open(self.post, self.state)
        for change in changes:
            self.post(change)
            self._loop.run_queued(
                self._apply_first
            )  # Also applies the events that the World posts in response.
        world.resume_operations(self.state, recorded)
        self._put(None)  # Make the loop apply the pending events.
        self._loop.start()

    @property
    def state(self) -> ClusterState:
        """The newest state."""
        return self.history.state

    @property
    def closed(self) -> bool:
        """Whether the simulation has been closed. Its history can still be read."""
        return self._closed

    @property
    def idle(self) -> bool:
        """Whether there are no events to apply and no operations in progress."""
        return self._idle(self.state)

    def post(self, event: Event, *more: Event) -> None:
        """Queue events. The workload controllers see them all at once. Thread-safe."""
        self._put(event, *more)

    def listen(self, listener: Listener) -> Callable[[], None]:
        """Call `listener(index)` after each step, on the loop's thread. Return a function that removes the listener."""
        self._listeners.append(listener)
        return lambda: self._listeners.remove(listener) if listener in self._listeners else None

    def wait(self, until: Predicate | None = None, timeout: float = 30.0) -> ClusterState:
        """Wait until the state satisfies `until`, or by default until the cluster is idle, and return the state.

        Raises ClusterError if nothing happens for `timeout` seconds of real time. After a timeout, later calls no
        longer wait for the operations that were stuck. If the loop has crashed, this method raises the loop's
        exception.
        """
        deadline = time.monotonic() + MAX_TIMEOUTS * timeout

        def done() -> bool:
            return self._error is not None or (until or self._idle)(self.state)

        with self._lock:
            self._custom_waits += until is not None
            try:
                last_length = -1
                while not done():
                    if last_length == len(self.history) or time.monotonic() > deadline:
                        raise ClusterError(self._give_up(timeout, until))
                    last_length = len(self.history)
                    if self._loop.threaded:
                        self._wait_interruptibly(done, timeout)
                    else:
                        self._loop.run_queued()
            finally:
                self._custom_waits -= until is not None
        if self._error is not None:
            raise self._error
        return self.state

    def _wait_interruptibly(self, done: Callable[[], bool], timeout: float) -> None:
        """Wait in short steps, because a lock misses a Ctrl-C that comes early or goes to another thread."""
        end = time.monotonic() + timeout
        while (left := end - time.monotonic()) > 0:
            if self._changed.wait_for(done, min(left, 0.5)):
                return

    def _give_up(self, timeout: float, until: Predicate | None) -> str:
        """Stop waiting for the operations in progress, and return the error message for the timeout."""
        self._timed_out = frozenset(self.state.under_way())
        stuck = ", ".join(sorted(self._timed_out))
        if stuck and self.state.controllers_due:
            self._put(None)  # The controllers were waiting for those operations too.
        prefix = f"timed out after {timeout:g} s" if self._loop.threaded else "gave up"
        if stuck and until is None:
            return f"{prefix} waiting for: {stuck}. From now on, the cluster won't wait for these operations."
        if stuck:
            return f"{prefix} waiting for your condition. These operations haven't finished: {stuck}."
        if self._unfinished_events or until is None:
            return f"{prefix} waiting for the cluster to apply its events. Try again with a longer timeout."
        return (
            f"{prefix} waiting for your condition. The cluster is idle, so nothing will change until you "
            "act on it or advance its clock."
        )

    def close(self) -> None:
        """Stop the loop and all plugins and containers. Calling this twice is safe."""
        if self._closed:
            return
        self._closed = True
        self._loop.close()
        self._world.close()

    def _idle(self, state: ClusterState) -> bool:
        return not state.controllers_due and self._settled(state)

    def _settled(self, state: ClusterState) -> bool:
        """Return whether everything but the workload controllers has finished reacting."""
        if self._unfinished_events or state.pending:
            return False
        under_way = frozenset(state.under_way())
        self._timed_out &= under_way
        return under_way == self._timed_out

    def _notify(self) -> None:
        """Wake the threads in `wait` if their condition may have become true."""
        if self._custom_waits or not (self._unfinished_events or self.state.pending):
            self._changed.notify_all()

    def _put(self, *events: Event | None) -> None:
        with self._lock:
            self._unfinished_events += len(events)
        for event in events:
            self._loop.put(event)

    def _apply_with_follow_ups(self, event: Event | None) -> None:
        """Apply an event and all the events that it causes. After an exception, no further events are applied."""
        if self._error is not None:
            return
        try:
            self._apply_first(event)
            while self.state.pending or (self.state.controllers_due and self._settled(self.state)):
                self._apply(self.state.pending[0] if self.state.pending else ControllersTurn())
        except BaseException as error:  # `wait` raises it.
            self._error = error
            with self._lock:
                self._changed.notify_all()

    def _apply_first(self, event: Event | None) -> None:
        """Apply an event ahead of the pending events."""
        if event is not None:
            self._apply(event)
        with self._lock:
            self._unfinished_events -= 1
            self._notify()

    def _apply(self, event: Event) -> None:
        with self._lock:
            self._unfinished_events += 1  # Don't count as idle until the World has also handled the event.
        had_all_steps = self.history.first == 0
        state = self.history.append(event)
        if had_all_steps and self.history.first:
            logging.getLogger("kubedev").warning(
                "This cluster's history is full, so its oldest steps are being dropped. "
                "You can still step back to history.first and export the steps from there on."
            )
        self._world.carry_out(event, state)
        with self._lock:
            self._unfinished_events -= 1
            self._notify()
        for listener in list(self._listeners):
            listener(len(self.history) - 1)
