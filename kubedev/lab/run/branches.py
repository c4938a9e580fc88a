"""The base class of `Cluster`, which lets you rewind a cluster's history and branch off from an earlier point.

A cluster's history is a sequence of numbered steps, each with an event and the state that resulted from it. At some
steps, one component sends a message to another, such as a call from the kubelet to a plugin. A message is "in flight"
until it has been delivered. The cluster has "settled" when it has no events to handle and no operations in progress.

The cluster is always in one of three modes:

- "live": You see the newest step of the live run, which is the main simulation. Only this run can have real processes.
- "replay": You have rewound the cluster, and you see an earlier step.
- "fork": You rewound the cluster and then performed an action, which started a branch of the history called a fork.

A real process can't be rewound, so a fork runs in memory and uses the plugins' recorded responses. The live run
continues alongside it. `back_to_live` discards the fork, and `go_live` makes it the new live run.
"""

import gc
import logging
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Literal
from weakref import WeakKeyDictionary

from kubedev.cluster import events as e
from kubedev.cluster.history import History, HistoryError, Run
from kubedev.cluster.simulation import ClusterError, Simulation
from kubedev.cluster.state import ClusterState
from kubedev.console import describe_error, escape_control_chars, read_file
from kubedev.lab.run._interrupts import delaying_interrupt, is_called_by_script
from kubedev.lab.run.actions import Action, RecordedAction
from kubedev.lab.run.clock import seconds_until_retry
from kubedev.views.texts import ui_text
from kubedev.wire.backends import create_world
from kubedev.wire.effect_runner import World

__all__ = ["Branches", "Mode"]

MAX_ACTIONS = 1000

Mode = Literal["live", "replay", "fork"]
if TYPE_CHECKING:
    ModeAlias = Mode  # Tab completion (jedi) breaks on a property that is annotated with a Literal.


class Branches:
    """A base class that posts events to a simulation, moves through its history, and records the user's actions.

    `make_world` returns a new `World`, which is the object that runs the plugins and containers of a live run.
    `real` is true if those are real processes. `initial_events` lists the events that every run starts with.
    """

    notes: tuple[str, ...] = ()
    """The settings that have no effect, and the warnings about Nodes and plugins that disagree with the machine."""

    def __init__(
        self, name: str, make_world: Callable[[], World], initial_events: Sequence[e.Event], real: bool
    ) -> None:
        self.name, self._real = name, real
        self._actions: WeakKeyDictionary[Simulation, tuple[RecordedAction, ...]] = WeakKeyDictionary()
        self._make_world, self._initial_events = make_world, initial_events
        self._listeners: list[Callable[[], None]] = []
        self._replay_step: int | None = None
        self._fork: Simulation | None = None
        self._forked_at: int | None = None
        self._suspend_lock, self._suspended = threading.RLock(), False
        self._live = self._start()

    @property
    def simulation(self) -> Simulation:
        """The simulation that receives events: the fork if there is one, otherwise the live run."""
        return self._fork or self._live

    @property
    def real(self) -> bool:
        """Whether the live run uses real sockets and processes, rather than running in memory."""
        return self._real

    @property
    def actions(self) -> tuple[RecordedAction, ...]:
        """The actions taken in the current run, oldest first. Only the last 1,000 are kept."""
        return self._actions.get(self.simulation, ())

    @property
    def live_history(self) -> History:
        """The history of the live run, even while there is a fork."""
        return self._live.history

    @property
    def history(self) -> History:
        """The history of the current run, which is the fork if there is one."""
        return self.simulation.history

    @property
    def position(self) -> int:
        """The number of the current step. This is the newest step unless you have rewound the cluster."""
        if self._replay_step is None:
            return len(self.history) - 1
        return max(self._replay_step, self.history.first)  # A long history may have dropped that step.

    @property
    def state(self) -> ClusterState:
        """The state of the whole cluster at the current step, as an immutable value."""
        return self.history[self.position].state

    @property
    def mode(self) -> "ModeAlias":
        """The cluster's mode.

        It is "replay" if the cluster is rewound, "fork" on a branch of the history, or else "live".
        """
        if self._replay_step is not None:
            return "replay"
        return "live" if self._fork is None else "fork"

    @property
    def forked_at(self) -> int | None:
        """The step at which the fork branched off, or None if there is no fork."""
        return self._forked_at

    @property
    def directories(self) -> dict[str, str]:
        """The path of each node's socket directory, by node name.

        If the cluster runs in memory, the paths don't exist.
        """
        self.resume()
        return self._world.directories

    @property
    def world(self) -> World:
        """The object that manages the live run's sockets and processes. Raises ClusterError in a replay or a fork."""
        if self.mode != "live":
            raise ClusterError(
                "this doesn't work while the cluster is rewound or on a branch. Call back_to_live() first"
            )
        self.resume()
        return self._world

    # Posting events

    def do(self, *events: e.Event) -> None:
        """Post events and wait until the cluster has settled.

        Args:
            *events: Events from `kubedev.cluster.events`.

        Raises:
            ClusterError: If the cluster is closed or doesn't settle.
        """
        # A history only grows and has no cycles, so scanning it for garbage again and again would be wasted work.
        was_collecting = gc.isenabled()
        try:
            gc.disable()
            self.post(*events)
            self.wait()
        finally:
            if was_collecting:
                gc.enable()

    def post(self, *events: e.Event) -> None:
        """Post events without waiting. Raises ClusterError if the cluster is closed.

        If the cluster is rewound, this starts a fork at the current step. The fork handles the new events before any
        messages that were in flight at that step.
        """
        if self.closed:
            raise ClusterError(ui_text("lab.closed"))
        with delaying_interrupt():
            replay_step, self._replay_step = self._replay_step, None
            if replay_step is not None and replay_step < len(self.history) - 1:
                self._start_fork(max(replay_step, self.history.first), events)
                return
            with self._suspend_lock:
                if self._fork is None:
                    self.resume()
                if events:
                    self.simulation.post(*events)

    def wait(self, until: Callable[[ClusterState], bool] | None = None, timeout: float = 30.0) -> None:
        """Wait until the cluster has settled, or until a condition is true. You can safely interrupt the wait.

        Without a condition, this also advances the simulated clock if a pod is in backoff or a volume is being
        provisioned. In a notebook, an interrupt stops the cell. In a script, it only makes this method return.

        Args:
            until: A function that takes the cluster's state and returns True when the wait is over.
            timeout: Give up after this many real seconds without progress.

        Raises:
            ClusterError: If the wait times out.
        """
        try:
            self.simulation.wait(until, timeout)
            while until is None and (seconds := seconds_until_retry(self.simulation.state)):
                with delaying_interrupt():
                    self.simulation.post(e.ClockAdvanced(seconds, asked=0))
                self.simulation.wait(timeout=timeout)
        except KeyboardInterrupt:
            if not is_called_by_script():
                raise
            print("Stopped waiting. The cluster is still running.")

    # Moving through the history

    def seek(self, step: int) -> None:
        """Go to a step of the history. Queries then describe that step, and an action starts a fork there.

        Args:
            step: The number of the step, such as an earlier value of `position`. If it is the newest step, the
                cluster is no longer rewound.

        Raises:
            IndexError: If the history has no such step.
        """
        first, last = self.history.first, len(self.history) - 1
        if not first <= step <= last:
            raise IndexError(f"expected a step from {first} to {last}, got {step}")
        self._replay_step = None if step == last else step
        self._notify_listeners()

    def history_since(self, since: int = 0) -> Run:
        """Return a snapshot of the history from a step onward. Later actions don't change it.

        Args:
            since: The first step to include. The snapshot ends at the newest step.
        """
        return Run(self.history, max(since, self.history.first), len(self.history) - 1, self.forked_at)

    def message_steps(self) -> list[int]:
        """Return the steps at which a message was sent, plus the first and the last step."""
        return self.history_since().message_steps()

    def back(self) -> None:
        """Step back by one message."""
        self.seek(self.history_since().before(self.position))

    def forward(self) -> None:
        """Step forward by one message."""
        self.seek(self.history_since().after(self.position))

    def go_live(self) -> None:
        """Make the current state the live run, and start its plugins and containers again.

        This replaces the previous live run. Any messages in flight are delivered in memory first.

        Raises:
            ClusterError: If the cluster is closed.
        """
        if self.closed:
            raise ClusterError(ui_text("lab.closed"))
        _, step = self._begin_action()
        earlier = self._actions_before(step) if self.mode == "replay" else self.actions
        if not self.state.idle:
            with delaying_interrupt():
                self._start_fork(self.position)
                self._replay_step = None
            self.wait()
        history = self.history.fork(self.position)
        with delaying_interrupt():
            self._shut_down()
            self._fork = self._forked_at = self._replay_step = None
            self._restart_from(history)
        self.wait()
        self._actions[self.simulation] = (*earlier, RecordedAction(step, {"do": "go_live"}))[-MAX_ACTIONS:]
        self._notify_listeners()

    def back_to_live(self) -> None:
        """Go to the newest step of the live run, and discard the fork if there is one."""
        fork, self._fork, self._forked_at, self._replay_step = self._fork, None, None, None
        if fork is not None:
            fork.close()
        self._notify_listeners()

    def suspend(self) -> None:
        """Stop the live run's processes until the cluster is used again. A busy cluster keeps running."""
        with self._suspend_lock:
            if self.suspended or self.closed or not self._live.idle:
                return
            self._suspended = True
            self._live.close()
        self._notify_listeners()

    @property
    def suspended(self) -> bool:
        """Whether the live run's processes are stopped. The next action starts them again."""
        return self._suspended

    def resume(self) -> None:
        """Restart a suspended cluster's processes from its last state. Do nothing if it isn't suspended."""
        with self._suspend_lock:
            if self.suspended:
                history = self._live.history
                self._restart_from(history.fork(len(history) - 1))

    def reset(self) -> None:
        """Stop everything and start over with an empty history."""
        with delaying_interrupt():
            self._shut_down()
            self._fork = self._forked_at = self._replay_step = None
            self._live = self._start()
        self._notify_listeners()

    def export(self, path: str | Path) -> None:
        """Write the current run to a JSON file that `load` can read.

        Args:
            path: The file to write. An existing file is overwritten.

        Raises:
            HistoryError: If the run contains an object of your own, such as a scheduler plugin.
            OSError: If the file can't be written.
        """
        Path(path).write_text(self.history.to_json(), "utf-8")

    def load(self, path: str | Path) -> None:
        """Load an exported run as a fork, at its last step. Call `go_live` to make it the live run.

        Args:
            path: A file that `export` wrote.

        Raises:
            HistoryError: If the file can't be read, is damaged, or can't be replayed by this version of kubedev.
        """
        try:
            text = read_file(path)
        except (OSError, UnicodeDecodeError) as error:
            raise HistoryError(f"can't read the exported run: {describe_error(error)}") from None
        history = History.from_json(text)
        self.back_to_live()
        self._fork = self._subscribe_to(Simulation(create_world("memory"), history))
        self._forked_at = len(history) - 1
        self._notify_listeners()

    def listen(self, listener: Callable[[], None]) -> Callable[[], None]:
        """Call a function after every change to the cluster.

        Args:
            listener: A function without arguments. It may be called from another thread.

        Returns:
            A function that unsubscribes the listener.
        """
        self._listeners.append(listener)
        return lambda: self._listeners.remove(listener) if listener in self._listeners else None

    def _shut_down(self) -> None:
        """Stop the live run, the fork and their processes. The history stays readable."""
        if self._fork is not None:
            self._fork.close()
        self._live.close()
        self._suspended = False

    @property
    def closed(self) -> bool:
        """Whether the cluster has been closed."""
        return self._live.closed and not self._suspended

    # Internals

    def _add_warnings(self, notes: Iterable[str]) -> None:
        """Log each of these warnings once, and keep it in `notes`."""
        for note in dict.fromkeys(map(escape_control_chars, notes)):
            logging.getLogger("kubedev").warning("Warning: %s", note)
            if note not in self.notes:
                self.notes = (*self.notes, note)

    def _begin_action(self) -> tuple[Simulation, int]:
        return self.simulation, self.position

    def _actions_before(self, step: int) -> tuple[RecordedAction, ...]:
        return tuple(recorded for recorded in self.actions if recorded.step < step)

    def _record_action(self, action: Action, before: tuple[Simulation, int]) -> None:
        """Record an action. A fork inherits the actions that were taken before it branched off."""
        simulation, step = before
        earlier = self._actions.get(simulation, ())
        if self.simulation is not simulation:
            earlier = tuple(recorded for recorded in earlier if recorded.step < step)
        self._actions[self.simulation] = (*earlier, RecordedAction(step, action))[-MAX_ACTIONS:]
        self._notify_listeners()  # Listeners that ran during the action haven't seen it recorded yet.

    @contextmanager
    def _as_one_action(self, action: Action) -> Iterator[None]:
        """If the block changes the cluster, record this action instead of the ones that the block performs."""
        before, earlier = self._begin_action(), self.actions
        yield
        if self._begin_action() != before:
            self._actions[before[0]] = earlier
            self._record_action(action, before)

    def _start(self) -> Simulation:
        self._world = self._make_world()
        new_simulation = self._subscribe_to(Simulation(self._world, History()))
        for event in self._initial_events:
            new_simulation.post(event)
        new_simulation.wait()
        return new_simulation

    def _restart_from(self, history: History) -> None:
        """Start a new live run from the end of a history, and restart its plugins and containers."""
        history.append(e.WentLive())
        self._world = self._make_world()
        earlier = self._actions.get(self._live, ())
        self._live, self._suspended = self._subscribe_to(Simulation(self._world, history)), False
        self._actions[self._live] = earlier
        self._live.wait()
        self._notify_listeners()

    def _subscribe_to(self, new_simulation: Simulation) -> Simulation:
        """Notify this cluster's listeners whenever the simulation changes. Return the simulation."""
        new_simulation.listen(lambda _: self._notify_listeners())
        return new_simulation

    def _notify_listeners(self) -> None:
        for listener in list(self._listeners):
            listener()

    def _start_fork(self, step: int, changes: Sequence[e.Event] = ()) -> None:
        history = self.history
        fork = Simulation(create_world("memory"), history.fork(step), history.events_after(step), changes)
        self._actions[fork] = self._actions_before(step)
        if self._fork is not None:
            self._fork.close()
        self._fork, self._forked_at = self._subscribe_to(fork), step
        self._notify_listeners()
