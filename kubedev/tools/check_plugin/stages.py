"""The stages of a `kubedev check-plugin` run: startup, calls, kubelet restarts, shutdown and health.

Each stage does something to the plugin and records how it reacts. The checks in `kubedev.deviceplugin.checks` then
examine those observations, and `observations.py` in that package lists the stage names. The helpers for waiting and
recording are inherited from `observer.PluginObserver`.

Each `_test_*` method runs one stage and returns whether the plugin can be tested further.
"""

import os
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from kubedev.api.messages import HEALTHY, AllocateRequest, Answer, Call, RpcError
from kubedev.core.registration import DIAL_TIMEOUT
from kubedev.deviceplugin.checks.calls import (
    CallGenerator,
    PlannedCall,
    any_timed_out,
    invalid_calls,
    valid_calls,
)
from kubedev.deviceplugin.checks.observations import (
    CONNECTION_LOST_CODES,
    INVALID_ALLOCATE_LABELS,
    CallResult,
    MemorySize,
    Observations,
    RestartDuringFault,
    WaitResult,
)
from kubedev.deviceplugin.checks.registration import DIAL_ERROR
from kubedev.deviceplugin.checks.restarts import SLOW_EXIT_SECONDS
from kubedev.tools.check_plugin.health import HealthStage
from kubedev.tools.check_plugin.namespace import KUBELET_ROOT
from kubedev.tools.check_plugin.observer import CannotRunError
from kubedev.tools.check_plugin.process_memory import listener_pid, resident_bytes
from kubedev.wire.rpc.client import PluginClient
from kubedev.wire.socket_dir import KUBELET_SOCKET, is_listening, is_socket

__all__ = ["ISOLATE_HINT", "PluginCheck"]

ISOLATE_HINT = "Add --isolate to give the plugin a private directory at that path."
CALLS_PER_BATCH = 50  # `_measure_memory` pauses to handle events after this many calls.
NOT_CONNECTED = RpcError("Unavailable", "the plugin is not connected")


class PluginCheck(HealthStage):
    """Tests one plugin. Create it, and then call `run` once."""

    def run(
        self, health_command: str = "", recover_command: str = "", isolated: bool = False
    ) -> Observations:
        """Run every stage. Raises StoppedError, CannotRunError or SocketDirectoryError.

        `health_command` is a shell command that makes a device fail, and `recover_command` undoes it. `isolated` is
        true if the plugin runs in a mount namespace with a private /var/lib/kubelet.
        """
        self.observed = replace(self.observed, health_command=bool(health_command))
        try:
            self._enter_stage("start")
            usable = self._test_startup()
            if self._supervisor and not self.observed.accepted_registration():
                self._supervisor.close()  # This waits for the rest of the plugin's output.
                if not isolated:
                    self._detect_hard_coded_directory()
            self._on_stage("start", self.observed)
            usable = self._run_stage("calls", self._test_calls, usable)
            survived_restart = self._run_stage("restart", self._test_kubelet_restart, usable)
            self._run_stage(
                "silent",
                self._test_unresponsive_kubelet,
                survived_restart and not self.observed.uses_only_plugin_watcher(),
            )
            if usable and not self.observed.calls_labeled("one") and self._healthy_devices():
                # The devices appeared too late for the first attempt.
                self._run_stage("calls", self._test_calls, self._ensure_registered())
            self._run_stage("end", self._test_shutdown, usable)
            # The health stage comes last because the devices may never recover.
            if usable and health_command:
                if survived_restart:
                    self._restart_kubelet_before_health()
                self._test_health(health_command, recover_command)
                if survived_restart:
                    self._test_restart_during_fault(health_command, recover_command)
        finally:
            if self._supervisor:
                self._supervisor.close()
            self._kubelet.close()
        self._on_stage("whole", self.observed)
        return self.observed

    def _run_stage(self, name: str, stage: Callable[[], bool], can_run: bool) -> bool:
        """Run a stage if `can_run` is true, and return whether the plugin can be tested further."""
        self._enter_stage(name)
        result = can_run and stage()
        self._on_stage(name, self.observed)
        return result

    def _detect_hard_coded_directory(self) -> None:
        """Mark the run as untestable, rather than failed, if the plugin has /var/lib/kubelet hard-coded."""
        sources = (*self.output(), *self.observed.watcher_errors)
        unreachable = all(
            (attempt.error or "").startswith(DIAL_ERROR) for attempt in self.observed.registered
        )
        if unreachable and any(KUBELET_ROOT in line for line in sources):
            reason = f"the plugin seems to use {KUBELET_ROOT} instead of the test directory. {ISOLATE_HINT}"
            self.observed = replace(self.observed, registered=(), untestable=reason)

    def _test_startup(self) -> bool:
        self._on_progress("waiting for the plugin to register")
        self._kubelet.start()
        self._start_plugin()
        self._wait(lambda: self._tried_to_register() or self._has_exited(), self._limits.register)
        self._finish_registrations()
        if self._tried_to_register() and not self.observed.accepted_registration():
            self._wait(
                lambda: self.observed.accepted_registration() is not None or self._has_exited(),
                self._limits.renamed,
            )
        if not self.observed.accepted_registration():
            return False
        self._on_progress("waiting for the device list")
        self._wait(
            lambda: bool(self.observed.listed or self.observed.stream_ends) or self._has_exited(),
            self._limits.list,
        )
        if self.observed.listed:
            self._wait_for_healthy_device()
        return bool(self.observed.listed) and not self._has_exited()

    def _wait_for_healthy_device(self) -> None:
        self._wait(lambda: bool(self._healthy_devices()) or self._has_exited(), self._limits.list / 4)

    def _tried_to_register(self) -> bool:
        rejected = any("validation failed" in error for error in self.observed.watcher_errors)
        return bool(self.observed.registration_attempts()) or rejected

    def _test_calls(self) -> bool:
        self._on_progress("allocating devices")
        self._make_calls(
            valid_calls(
                self.observed.resource, self._socket, self._healthy_devices(), self._options, self._limits
            )
        )
        timed_out = any_timed_out(self.observed.asked)
        is_fast = any(asked.seconds <= self._limits.slow_allocate for asked in self.observed.asked)
        if (
            self.observed.allocated()
            and is_fast
            and self._healthy_devices()
            and not timed_out
            and not self._has_exited()
        ):
            self._on_progress(f"measuring memory use over {self._limits.allocations:,} allocations")
            self._measure_memory()
        self._handle_events(0)
        if self._has_exited():
            return False
        if not timed_out:
            self._on_progress("sending invalid requests")
            self._make_calls(invalid_calls(self.observed.resource, self._socket, self._limits))
            self._handle_events(0.2)
            if self._has_exited():
                self._wait_for_registration(self._limits.register)
        if self.observed.stream_ends:  # Give the plugin time to register again by itself.
            self._wait(lambda: all(end.again for end in self.observed.stream_ends), self._limits.renamed)
        return True

    def _test_kubelet_restart(self) -> bool:
        if not self._ensure_registered():
            return False
        had_healthy = bool(self._healthy_devices())
        self._enter_stage("own socket")
        if not self.observed.uses_only_plugin_watcher():
            self._remove_plugin_socket()
        if not self._ensure_registered():
            return False
        waited = self._restart_kubelet()
        self._record(waited=replace(waited, name="restart"))
        if waited.reacted:
            self._allocate_after_restart(had_healthy)
        return waited.reacted

    def _restart_kubelet(self) -> WaitResult:
        """Restart the kubelet, and wait until the plugin has registered again."""
        self._enter_stage("restart")
        self._on_progress("restarting the kubelet")
        self._crash_kubelet()
        self._handle_events(1)
        self._kubelet.start()
        return self._wait_for_registration(self._limits.restart)

    def _restart_kubelet_before_health(self) -> None:
        """Make the plugin's latest process go through a kubelet restart, which ends some plugins' health monitoring."""
        if not self._open_stream or self._has_exited():
            return
        waited = self._restart_kubelet()
        if waited.reacted:
            self._record(waited=replace(waited, name="restart before health"))
            # A plugin may react twice, to the new kubelet.sock and to the deletion of its own socket.
            self._handle_events(1)
            if any(end.stream == self._stream_count for end in self.observed.stream_ends):
                self._wait_for_registration(self._limits.renamed)
        self._ensure_registered()

    def _test_restart_during_fault(self, health_command: str, recover_command: str) -> None:
        """Restart the kubelet while a device is unhealthy, and record the lists that the new kubelet gets.

        The restart could hide a plugin's failure to report a recovery, so a device that has recovered is made to fail
        a second time. Nothing else is recorded, because the other checks assume working hardware.
        """
        before = self.observed
        if not before.health_changes or not all(change.changed for change in before.health_changes):
            return
        failed_ids = before.health_changes[0].changed
        if recover_command:
            failed_ids = tuple(device.id for device in self._healthy_devices())
            try:
                self._run_command("--health-command", health_command, self._health_target)
            except CannotRunError:  # The command only works once.
                return

        def faulty() -> tuple[str, ...]:
            return tuple(one.id for one in self._devices() if one.id in failed_ids and one.health != HEALTHY)

        result = None
        if recover_command:
            self._wait(lambda: bool(faulty()) or self._has_exited(), self._limits.health)
        if (ids := faulty()) and not self._has_exited():
            streams_before = self._stream_count
            self._restart_kubelet_before_health()
            self._wait(lambda: set(ids) <= set(faulty()), self._limits.list / 4)
            result = RestartDuringFault(
                ids, tuple(one for one in self.observed.listed if one.stream > streams_before)
            )
        if recover_command:
            self._run_command("--recover-command", recover_command, self._health_target)
        self.observed = replace(before, restart_during_fault=result)

    def _allocate_after_restart(self, had_healthy: bool) -> None:
        """Wait for healthy devices if there were any before the restart, and allocate one."""
        if had_healthy and not self._healthy_devices():
            healthy = self._wait(lambda: bool(self._healthy_devices()), self._limits.restart)
            self._record(waited=replace(healthy, name="healthy again"))
        if (devices := self._healthy_devices()) and not any_timed_out(self.observed.asked):
            self._call_with_retry((self._allocate_call("after restart", devices[0].id),))
            if self._has_exited() and self._wait_for_registration(self._limits.restart).reacted:
                self._call_with_retry((self._allocate_call("after restart", devices[0].id),))

    def _test_unresponsive_kubelet(self) -> bool:
        """Start a kubelet that never replies to Register, and see whether the plugin registers with the next kubelet.

        The unresponsive kubelet creates its socket under another name and then renames it to kubelet.sock. That also
        tests whether the plugin notices a rename.
        """
        self._on_progress("starting a kubelet that doesn't reply")
        self._crash_kubelet()
        self._kubelet.start(renamed=True, silent=True)
        attempts_before = len(self.observed.registration_attempts())
        waited = self._wait(
            lambda: len(self.observed.registration_attempts()) > attempts_before,
            self._limits.renamed,
            restart=True,
        )
        self._record(waited=replace(waited, name="renamed"))
        if not waited.reacted:  # The plugin didn't notice the rename, so create the socket normally.
            self._crash_kubelet()
            self._kubelet.start(silent=True)
            waited = self._wait(
                lambda: len(self.observed.registration_attempts()) > attempts_before,
                self._limits.restart,
                restart=True,
            )
        if waited.reacted:
            self._handle_events(self._limits.held)
        self._crash_kubelet()
        self._handle_events(0.5)
        self._kubelet.start()
        registration_wait = self._wait_for_registration(self._limits.restart)
        if waited.reacted:
            self._record(waited=replace(registration_wait, name="silent"))
        return True

    def _test_shutdown(self) -> bool:
        """Send SIGTERM, record which sockets the plugin leaves behind, and start it again."""
        if self._supervisor is None or not self._ensure_registered():
            return False
        self._on_progress("sending SIGTERM")
        had_socket = bool(self._plugin_sockets())
        self._record(waited=self._stop_plugin(self._limits.end))
        if had_socket:
            left = sorted(map(os.path.basename, self._plugin_sockets()))
            self.observed = replace(self.observed, left=tuple(left))
        self._record(waited=self._start_again())
        return True

    def _ensure_registered(self) -> bool:
        """Start the plugin afresh if an earlier stage has left it dead or unregistered. Return whether it can go on.

        Otherwise, it would pass checks without doing anything. A plugin whose socket we have deleted can't leave it
        behind, and a new process registers with a new kubelet whether or not it watches for one.
        """
        self._handle_events(0)
        is_registered = self._open_stream and self._stream_process_number == self._process_count
        if self._supervisor is None or (self._running and is_registered):
            return True
        self._stop_plugin(min(self._limits.end, SLOW_EXIT_SECONDS))
        for path in self._plugin_sockets():
            with suppress(OSError):
                os.unlink(path)
        waited = self._start_again()
        if not waited.reacted:
            self._record(waited=waited)
        return waited.reacted

    def _stop_plugin(self, grace_seconds: float) -> WaitResult:
        """Send SIGTERM, and kill the plugin if it's still running after `grace_seconds`."""
        assert self._supervisor is not None
        self._terminating, self._open_stream = True, 0
        self._supervisor.signal(signal.SIGTERM)
        waited = self._wait(lambda: not self._running, grace_seconds)
        self._supervisor.signal(signal.SIGKILL)
        self._wait(lambda: not self._running, max(self._limits.end, 30))
        return replace(waited, name="end")

    def _start_again(self) -> WaitResult:
        """Start the plugin after `_stop_plugin`, and wait until the kubelet has accepted it and has its list."""
        self._enter_stage("again")
        self._on_progress("restarting the plugin")
        self._terminating = False
        self._start_plugin()
        attempts_before, streams_before = len(self.observed.registration_attempts()), self._stream_count
        registration_wait = self._wait(
            lambda: len(self.observed.registration_attempts()) > attempts_before or self._has_exited(),
            self._limits.register,
        )
        self._finish_registrations()
        if len(self.observed.registration_attempts()) > attempts_before:
            # If the kubelet rejected the plugin, give it time to retry.
            self._wait(
                lambda: self._stream_count > streams_before or self._has_exited(), self._limits.renamed
            )
        accepted = self._stream_count > streams_before
        if accepted:
            self._wait(lambda: self._has_list() or self._has_exited(), self._limits.list)
            if self.observed.allocated():
                self._wait_for_healthy_device()
        return replace(registration_wait, name="again", reacted=accepted)

    def _measure_memory(self) -> None:
        """Call Allocate many times, and measure the plugin's memory at five points along the way."""
        pid = listener_pid(self._socket)
        ids = [device.id for device in self._healthy_devices()]
        for call_count in range(1, self._limits.allocations + 1):
            client = self._client
            planned = self._allocate_call("many", ids[call_count % len(ids)])
            answer = client.call(planned.call) if client else NOT_CONNECTED
            if isinstance(answer, RpcError):
                self._handle_events(0.2)
                if self._client is client and not self._has_exited():
                    self._record(asked=CallResult("many", planned.call, answer))
                return
            self._check_utf8("Allocate", answer)
            if call_count % CALLS_PER_BATCH == 0:
                self._handle_events(0)
            if (
                call_count % max(self._limits.allocations // 5, 1) == 0
                and pid
                and (size := resident_bytes(pid))
            ):
                self._record(memory=MemorySize(call_count, size))

    def _remove_plugin_socket(self) -> None:
        """Delete the plugin's socket, and record whether the plugin recreates it, registers again or exits."""
        if not is_socket(self._socket):
            return
        self._on_progress("deleting the plugin's socket")
        inode, streams_before = os.lstat(self._socket).st_ino, self._stream_count
        with suppress(OSError):
            os.unlink(self._socket)

        def noticed() -> bool:
            with suppress(OSError):
                if os.lstat(self._socket).st_ino != inode and is_listening(self._socket):
                    return True
            return self._stream_count > streams_before or self._has_exited()

        waited = self._wait(noticed, self._limits.own_socket, poll=0.1)
        self._record(waited=replace(waited, name="own socket"))
        if waited.reacted:
            self._wait(
                lambda: self._stream_count > streams_before and self._has_list(),
                self._limits.renamed,
                restart=True,
            )
        else:
            self._finish_registrations()

    def _finish_registrations(self) -> None:
        """Wait for the registrations in progress, because the kubelet may still be connecting to the plugin."""
        self._wait(
            lambda: not self._kubelet.pending_registrations, DIAL_TIMEOUT + self._limits.call, poll=0.05
        )
        self._handle_events(0)

    def _wait_for_registration(self, seconds: float) -> WaitResult:
        """Wait until the plugin has registered and sent a device list. Restart the plugin if it has exited."""
        streams_before = self._stream_count
        waited = self._wait(lambda: self._stream_count > streams_before, seconds, restart=True)
        if not waited.reacted:  # A Register call may be about to return its error.
            self._finish_registrations()
            waited = replace(waited, reacted=self._stream_count > streams_before)
        if waited.reacted:
            self._wait(lambda: self._has_list(), self._limits.list)
        return waited

    def _crash_kubelet(self) -> None:
        self._open_stream = 0
        self._kubelet.crash()

    def _allocate_call(self, label: str, id_: str) -> PlannedCall:
        request = AllocateRequest(((id_,),))
        return PlannedCall(
            label, Call(self.observed.resource, self._socket, "Allocate", request, self._limits.call)
        )

    def _make_calls(self, batches: CallGenerator) -> None:
        """Make each batch of calls that the generator yields, and send the responses back to it.

        Stop if the connection is lost during a valid request. Continue if it is lost during a deliberately invalid
        request. If such a request crashes the plugin, the plugin is restarted for the next batch.
        """
        with suppress(StopIteration):
            batch = next(batches)
            while True:
                if self._stage in INVALID_ALLOCATE_LABELS or batch[0].why in INVALID_ALLOCATE_LABELS:
                    self._enter_stage(batch[0].why)
                    if self._has_exited():
                        self._wait_for_registration(self._limits.register)
                answers = self._call_with_retry(batch)
                if (
                    any(_lost_connection(answer) for answer in answers)
                    and batch[0].why not in INVALID_ALLOCATE_LABELS
                ):
                    return
                batch = batches.send(answers)

    def _call_with_retry(self, batch: tuple[PlannedCall, ...]) -> tuple[CallResult, ...]:
        """Make a batch of calls concurrently. Retry once if the plugin drops the connection and registers again."""
        for _ in range(2):
            client, streams_before = self._client, self._stream_count
            answers = self._send(client, batch)
            lost = any(_lost_connection(answer) for answer in answers)
            reconnect_timeout = 2.0 if self._stage != "restart" else self._limits.renamed
            if not lost or self._has_exited():
                break
            self._wait(
                lambda before=streams_before: self._stream_count > before or self._has_exited(),  # type: ignore[misc]
                reconnect_timeout,
            )
            if self._stream_count == streams_before:
                break
        if not (self._has_exited() and batch[0].why in INVALID_ALLOCATE_LABELS):
            self.observed = replace(self.observed, asked=self.observed.asked + answers)
        return answers

    def _send(self, client: PluginClient | None, batch: tuple[PlannedCall, ...]) -> tuple[CallResult, ...]:
        results: dict[int, CallResult] = {}
        if client is None:
            return tuple(CallResult(ask.why, ask.call, NOT_CONNECTED) for ask in batch)
        for number, ask in enumerate(batch):
            began = time.monotonic()

            def on_answer(
                answer: Answer, number: int = number, ask: PlannedCall = ask, began: float = began
            ) -> None:
                results[number] = CallResult(ask.why, ask.call, answer, time.monotonic() - began)
                self._events.put(())

            client.ask(ask.call, on_answer)
        longest_timeout = max(ask.call.timeout or self._limits.call for ask in batch)
        self._wait(lambda: len(results) == len(batch), longest_timeout + 2)
        return tuple(results[number] for number in sorted(results))

    def _plugin_sockets(self) -> list[str]:
        """Return the paths of the plugin's sockets in the socket directory and in plugins_registry.

        plugins_registry is a directory that the kubelet watches. A plugin can register by creating a socket there,
        instead of calling Register.
        """
        return [
            os.path.join(directory, name)
            for directory in filter(os.path.isdir, (self._directories.sockets, self._directories.registry))
            for name in os.listdir(directory)
            if name != KUBELET_SOCKET and is_socket(os.path.join(directory, name))
        ]


def _lost_connection(result: CallResult) -> bool:
    """Return whether a call failed because the connection was lost."""
    return isinstance(result.answer, RpcError) and result.answer.code in CONNECTION_LOST_CODES
