"""Collect observations of one plugin while `kubedev check-plugin` tests it.

The kubelet's events, the plugin's responses and the exit of its process all go into one queue. The main thread reads
that queue whenever it waits for something. Two items are special: None interrupts the run, and an empty tuple only
wakes the main thread.

`stages.py` defines the stages of the test, such as `start` and `restart`. A stream is one ListAndWatch call, and a list
is one of the device lists that it delivers.
"""

import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from queue import Empty, SimpleQueue
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.messages import HEALTHY, Device, DevicePluginOptions, ListAndWatchResponse
from kubedev.deviceplugin.checks.encoding import find_invalid_text
from kubedev.deviceplugin.checks.observations import (
    DEFAULT_LIMITS,
    INVALID_ALLOCATE_LABELS,
    Limits,
    Observations,
    PluginExit,
    ReceivedList,
    RegistrationAttempt,
    StreamEnd,
    WaitResult,
)
from kubedev.tools.check_plugin.directories import Directories
from kubedev.tools.check_plugin.fake_kubelet import (
    FakeKubelet,
    InvalidText,
    ListReceived,
    RegisterReceived,
    SocketRemoved,
    StreamEnded,
    WatcherFailed,
)
from kubedev.tools.check_plugin.supervisor import Supervisor
from kubedev.wire.rpc.client import PluginClient

__all__ = ["CannotRunError", "PluginObserver", "StoppedError"]

MAX_LISTS = 1000  # After this many lists or errors are stored, each new one overwrites the newest.
MAX_RESTARTS = 5  # How many times a plugin that keeps exiting is restarted during one wait.


class CannotRunError(KubedevError):
    """The plugin can't be tested. The message says why."""


class StoppedError(KubedevError):
    """The run was interrupted by a signal."""


class PluginObserver:
    """A plugin under test, together with the fake kubelet that it talks to.

    `command` starts the plugin. If it is empty, the plugin must already be running. `on_stage` is called after each
    stage of the test, and `on_progress` is called with a description of each step.
    """

    def __init__(
        self,
        resource: str,
        directories: Directories,
        command: Sequence[str] = (),
        limits: Limits = DEFAULT_LIMITS,
        on_stage: Callable[[str, Observations], None] = lambda *_: None,
        on_progress: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.observed = Observations(resource, directories.sockets, limits, started=bool(command))
        self._limits, self._on_stage, self._on_progress = limits, on_stage, on_progress
        self._directories = directories
        self._events: SimpleQueue[Any] = SimpleQueue()
        self._kubelet = FakeKubelet(directories, self._events.put, limits.call)
        self._command = command
        self._supervisor = (
            Supervisor(command, directories.folder, lambda *event: self._events.put(event))
            if command
            else None
        )
        self._stage, self._stage_started_at = "start", 0.0
        self._client: PluginClient | None = None
        self._options = DevicePluginOptions()
        self._socket = ""
        # Streams and processes are numbered from 1. `_open_stream` is 0 after we have closed the stream.
        self._stream_count, self._open_stream, self._stream_opened_at = 0, 0, 0.0
        self._stream_process_number = 0
        self._process_count = 0
        self._running = self._terminating = False

    def stop(self) -> None:
        """Interrupt the run. Safe to call from any thread and from a signal handler."""
        self._events.put(None)

    def abandon(self) -> None:
        """Clean up because this process is about to exit. Safe to call from any thread."""
        self._kubelet.abandon()
        if self._supervisor:
            self._supervisor.close()

    def output(self) -> tuple[str, ...]:
        """Return the last lines that the plugin printed."""
        return self._supervisor.output() if self._supervisor else ()

    def _start_plugin(self) -> None:
        if self._supervisor:
            self._running = True
            self._process_count += 1
            self._supervisor.start()

    def _has_exited(self) -> bool:
        """Return whether we started the plugin and it has exited."""
        return self._supervisor is not None and not self._running

    def _has_list(self) -> bool:
        """Return whether the latest stream has delivered a list."""
        return bool(self.observed.listed) and self.observed.listed[-1].stream == self._stream_count

    def _devices(self) -> tuple[Device, ...]:
        return self.observed.listed[-1].devices if self._has_list() else ()

    def _healthy_devices(self) -> tuple[Device, ...]:
        return tuple(device for device in self._devices() if device.health == HEALTHY)

    def _enter_stage(self, stage: str) -> None:
        self._stage, self._stage_started_at = stage, time.monotonic()

    def _record(self, **values: Any) -> None:
        """Append each keyword argument's value to the field of the same name in `self.observed`."""
        extended: dict[str, Any] = {
            name: (*getattr(self.observed, name), value) for name, value in values.items()
        }
        self.observed = replace(self.observed, **extended)

    def _check_utf8(self, call: str, message: object) -> None:
        """Record any invalid UTF-8 in a message that is about to be discarded.

        The UTF-8 check only sees the messages that are stored in `self.observed`, so it would miss this one.
        """
        if not self.observed.invalid_text and (problem := find_invalid_text(call, message)):
            self.observed = replace(self.observed, invalid_text=problem)

    def _wait(
        self, until: Callable[[], bool], seconds: float, restart: bool = False, poll: float = 1.0
    ) -> WaitResult:
        """Handle events until `until()` is true or `seconds` have passed.

        The result says whether `until()` became true, and how long the wait took. `until` is called after each event,
        and at least every `poll` seconds. If `restart` is true, a plugin that exits is started again, as it would be in
        a DaemonSet.
        """
        began = time.monotonic()
        restarts = 0
        while not until():
            remaining = began + seconds - time.monotonic()
            if remaining <= 0:
                # If this process was stalled, the plugin's reaction may already be in the queue.
                self._handle_events(0)
                return WaitResult("", time.monotonic() - began, until())
            if (
                restart
                and self._has_exited()
                and restarts < MAX_RESTARTS
                and time.monotonic() >= began + restarts
            ):
                restarts += 1
                self._start_plugin()
            self._handle_event(min(remaining, poll))
        return WaitResult("", time.monotonic() - began, True)

    def _handle_events(self, seconds: float) -> None:
        """Handle events for this many seconds, and then those that are still queued."""
        deadline = time.monotonic() + seconds
        while (remaining := deadline - time.monotonic()) > 0:
            self._handle_event(remaining)
        for _ in range(self._events.qsize()):
            self._handle_event(0)

    def _handle_event(self, timeout: float) -> None:
        try:
            event = self._events.get(timeout=timeout) if timeout > 0 else self._events.get_nowait()
        except Empty:
            return
        match event:
            case None:
                raise StoppedError
            case RegisterReceived():
                self._on_register(event)
            case ListReceived():
                self._on_list(event)
            case StreamEnded(stream, error):
                self._on_stream_end(stream, error)
            case SocketRemoved(resource) if resource == self.observed.resource:
                self._on_stream_end(self._open_stream, "the plugin removed its socket from plugins_registry")
            case WatcherFailed(message):
                self.observed = replace(
                    self.observed, watcher_errors=(*self.observed.watcher_errors[:MAX_LISTS], message)
                )
            case InvalidText(description):
                self.observed = replace(self.observed, invalid_text=self.observed.invalid_text or description)
            case ("failed", reason):
                raise CannotRunError(f"{self._command[0]}: {reason}")
            case ("ended", code):
                self._on_exit(code)

    def _on_list(self, event: ListReceived) -> None:
        if event.stream and event.stream == self._stream_count and not self._terminating:
            for dropped in self.observed.listed[MAX_LISTS - 1 :]:
                self._check_utf8("ListAndWatch", ListAndWatchResponse(dropped.devices))
            self.observed = replace(self.observed, listed=self.observed.listed[: MAX_LISTS - 1])
            seconds = event.time - self._stream_opened_at
            self._record(
                listed=ReceivedList(event.devices, event.stream, seconds, self._stage, self._process_count)
            )
        else:
            self._check_utf8("ListAndWatch", ListAndWatchResponse(event.devices))
        event.inflow.mark_handled()

    def _on_stream_end(self, stream: int, error: str) -> None:
        alive = not self._has_exited() and self._process_count == self._stream_process_number
        if stream and stream == self._open_stream and alive and not self._terminating:
            self._record(stream_ends=StreamEnd(error, self._stage, stream))

    def _on_register(self, event: RegisterReceived) -> None:
        self._record(
            registered=RegistrationAttempt(
                event.request,
                event.error,
                event.serving,
                event.options,
                event.answered,
                self._stage,
                self._process_count,
                event.time - self._stage_started_at,
                event.watcher,
            )
        )
        if event.client is None:
            return
        if event.request.resource_name != self.observed.resource:
            self._kubelet.watch_devices(event.client, 0)
            return
        ends = (
            replace(end, again=end.again or self._is_reaction_to(end)) for end in self.observed.stream_ends
        )
        self.observed = replace(self.observed, stream_ends=tuple(ends))
        self._client, self._options = event.client, event.options or DevicePluginOptions()
        self._socket = self._kubelet.socket_of(event.request)
        self._stream_count += 1
        self._open_stream, self._stream_opened_at = self._stream_count, time.monotonic()
        self._stream_process_number = self._process_count
        self._kubelet.watch_devices(event.client, self._stream_count)

    def _is_reaction_to(self, end: StreamEnd) -> bool:
        """Return whether a registration that arrives now counts as the plugin's reaction to the end of this stream.

        It doesn't count if the test has since moved on to a stage that could make the plugin register anyway, such as a
        kubelet restart.
        """
        stages_without_restarts = ("start", "calls", *INVALID_ALLOCATE_LABELS)
        return end.stage == self._stage or (
            end.stage in stages_without_restarts and self._stage in stages_without_restarts
        )

    def _on_exit(self, code: int) -> None:
        self._running = False
        if self._terminating:
            return
        time.sleep(0.05)  # The plugin's last output arrives through another pipe.
        self._record(ended=PluginExit(self._stage, code, " / ".join(_explain_exit(self.output()))))
        # The exit also closed the stream, which shouldn't count as a second problem.
        other_ends = tuple(end for end in self.observed.stream_ends if end.again or end.stage != self._stage)
        self.observed = replace(self.observed, stream_ends=other_ends)


def _explain_exit(output: Sequence[str]) -> list[str]:
    """Return the lines that best explain an exit: the message of a Go panic, or else the last two lines."""
    lines = [line.strip()[:200] for line in output if line.strip()]
    panics = [line for line in lines if line.startswith(("panic:", "fatal error:"))]
    return panics[-1:] or lines[-2:]
