"""Runs a plugin in its own process. `PluginProcess` is used by the parent process, and `_main` runs in the child.

To make plugins start quickly, this module imports very little, and the parent can start the child process before
knowing which plugin the child will run.
"""

import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from kubedev.api.messages import VERSION, Device, DevicePluginOptions
from kubedev.core.plugin import Plugin, apply_command
from kubedev.wire.stdin import handle_exit_signals, read_lines
from kubedev.wire.transport import OnPluginEvent, PluginEvent

__all__ = ["PluginProcess", "start_child_process"]


def start_child_process() -> "subprocess.Popen[str]":
    """Start a child process that loads its modules and then waits to be told which plugin to run."""
    return subprocess.Popen(
        [sys.executable, "-m", __name__],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,  # Only the parent should get Ctrl-C. It then stops its plugins cleanly.
    )


def _main() -> int:
    """Run the plugin that the parent describes in the first line of stdin. Stop when the parent exits."""
    commands: list[str] = []
    post = commands.append  # Collect commands until the runner exists.
    handle_exit_signals(lambda: post("stop"))
    from kubedev.wire.processes.plugin_runner import PluginRunner

    lines = read_lines(sys.stdin.fileno())
    first_line = next(lines, None)
    if first_line is None:
        return 0
    kubelet_socket, *fields = json.loads(first_line)
    plugin, version = _decode_plugin(fields)
    runner = PluginRunner(plugin, kubelet_socket, _print_json, version)
    post = runner.post
    for command in commands:
        post(command)
    threading.Thread(target=_read_commands, args=(lines, runner), daemon=True).start()
    return runner.run()


def _encode_plugin(kubelet_socket: str, plugin: Plugin, version: str) -> str:
    """Encode a plugin as a line of JSON for the child process."""
    options = plugin.options.pre_start_required, plugin.options.get_preferred_allocation_available
    devices = [(d.id, d.health, d.numa_nodes) for d in plugin.devices]
    other_fields = plugin.numa, plugin.endpoint, plugin.registers_again
    return json.dumps([kubelet_socket, plugin.resource, devices, options, *other_fields, version])


def _decode_plugin(fields: list[Any]) -> tuple[Plugin, str]:
    resource, devices, options, *other_fields, version = fields
    decoded = tuple(Device(id_, health, nodes and tuple(nodes)) for id_, health, nodes in devices)
    return Plugin(resource, decoded, DevicePluginOptions(*options), *other_fields), version


def _read_commands(lines: Iterator[str], runner: Any) -> None:
    for line in lines:
        if line.strip():
            runner.post(line)
    runner.post("stop")


def _print_json(event: PluginEvent) -> None:
    with suppress(BrokenPipeError):  # The parent has exited.
        print(json.dumps(event.fields()), flush=True)


class PluginProcess:
    """A plugin that runs in a child process. The child exits when its parent does.

    `on_event` is called on a background thread. Pass `process` to use a child that was started in advance.
    """

    def __init__(
        self,
        plugin: Plugin,
        directory: str,
        on_event: OnPluginEvent = lambda _: None,
        version: str = VERSION,
        process: "subprocess.Popen[str] | None" = None,
    ) -> None:
        self._plugin = plugin
        self._kubelet_socket = os.path.join(directory, "kubelet.sock")
        self._on_event = on_event
        self._version = version
        self._spare_process = process
        self._process: subprocess.Popen[str] | None = None
        self._reader = threading.Thread(
            target=self._read_events, name=f"plugin {plugin.resource}", daemon=True
        )

    @property
    def pid(self) -> int | None:
        """The process ID, or None before `start`."""
        return self._process.pid if self._process else None

    @property
    def killed(self) -> bool:
        """Whether the process was killed by a signal, in which case it couldn't remove its socket."""
        return self._process is not None and (self._process.returncode or 0) < 0

    def start(self) -> None:
        """Start the plugin. It serves and registers immediately, and registers again after each kubelet restart."""
        self._process = self._spare_process or start_child_process()
        self._reader.start()
        self._write(_encode_plugin(self._kubelet_socket, self._plugin, self._version))

    def set_health(self, device_id: str, healthy: bool) -> None:
        """Mark a device as healthy or unhealthy. Raises PluginError."""
        self._send_command(f"{'healthy' if healthy else 'unhealthy'} {device_id}")

    def set_count(self, count: int) -> None:
        """Change the number of devices. Raises PluginError."""
        self._send_command(f"set {count}")

    def set_listed(self, device_id: str, listed: bool) -> None:
        """Remove a device from the list, or put it back. Raises PluginError."""
        self._send_command(f"{'list' if listed else 'leave-out'} {device_id}")

    def freeze(self) -> None:
        """Pause the process with SIGSTOP."""
        self._signal(signal.SIGSTOP)

    def thaw(self) -> None:
        """Resume the process with SIGCONT."""
        self._signal(signal.SIGCONT)

    def _signal(self, number: signal.Signals) -> None:
        if self._process:
            self._process.send_signal(number)

    def kill(self) -> None:
        """Send SIGKILL and wait for the process to exit."""
        self._terminate(signal.SIGKILL)

    def stop(self) -> None:
        """Send SIGTERM and wait for the process to exit. Send SIGKILL if it is still running after 5 seconds."""
        self._terminate(signal.SIGTERM)

    def _send_command(self, command: str) -> None:
        self._plugin = apply_command(self._plugin, command)
        self._write(command)

    def _write(self, line: str) -> None:
        assert self._process
        assert self._process.stdin
        with suppress(BrokenPipeError, ValueError):  # The process has exited, which `_read_events` reports.
            self._process.stdin.write(line + "\n")
            self._process.stdin.flush()

    def _terminate(self, signal_number: int) -> None:
        if self._process is None:
            return
        self._process.send_signal(signal_number)
        self.thaw()  # A paused process can't handle the signal.
        try:
            self._process.wait(5)
        except subprocess.TimeoutExpired:
            self._process.kill()
        if self._reader is not threading.current_thread():
            self._reader.join()

    def _read_events(self) -> None:
        """Turn each line of the child's output into an event.

        A line that isn't JSON, such as part of a traceback, becomes an "error" event.
        """
        assert self._process
        assert self._process.stdout
        assert self._process.stdin
        for line in self._process.stdout:
            try:
                event = PluginEvent(**json.loads(line))
            except (ValueError, TypeError):
                event = PluginEvent("error", error=line.rstrip("\n"))
            if event.event != "stopped":
                self._on_event(event)
        self._process.wait()
        self._process.stdout.close()
        with suppress(BrokenPipeError):
            self._process.stdin.close()
        self._on_event(PluginEvent("stopped"))


if __name__ == "__main__":
    sys.exit(_main())
