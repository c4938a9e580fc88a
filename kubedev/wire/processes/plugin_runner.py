"""The main loop of a device plugin that runs over gRPC.

The plugin starts its gRPC server and registers with the kubelet. It does both again after each kubelet restart.

The loop reads everything from one queue: commands, changes to kubelet.sock, and the kubelet's responses. The loop's
state machine is defined in `deviceplugin.life_cycle`. It starts in the state "away", in which no kubelet is reachable.
"""

import os
import threading
from dataclasses import dataclass, replace
from queue import Empty, SimpleQueue

from kubedev.api.messages import HEALTHY, VERSION, RegisterRequest, RpcError
from kubedev.core.plugin import Plugin, PluginError, apply_command
from kubedev.deviceplugin.life_cycle import TRANSITIONS
from kubedev.wire.processes.kubelet_watch import KubeletWatch, SocketIdentity, socket_identity
from kubedev.wire.rpc.plugin_server import PluginServer, Registration
from kubedev.wire.socket_dir import SocketDirectoryError, check_socket_path, require_unix_sockets
from kubedev.wire.transport import OnPluginEvent, PluginEvent, endpoint_name

__all__ = ["PluginRunner"]

RETRY_SECONDS = 1.0  # Seconds between attempts to reach the kubelet.
# These codes mean that a Register call never reached a kubelet.
UNREACHABLE_CODES = ("Unavailable", "DeadlineExceeded", "Canceled")


@dataclass(frozen=True, slots=True)
class _Command:
    """A queued command.

    `uses_slot` is true if the command counts toward the queue's limit. Only commands posted with `wait=True` do.
    """

    text: str
    uses_slot: bool


@dataclass(frozen=True, slots=True)
class _CheckKubelet:
    """A request to check whether kubelet.sock was created, removed or replaced."""


@dataclass(frozen=True, slots=True)
class _RegisterResult:
    """The result of a Register call. `attempt` is the call's number, so that outdated results can be ignored."""

    attempt: int
    error: RpcError | None


class PluginRunner:
    """Runs one plugin until it is stopped or the kubelet rejects it.

    Args:
        plugin: The plugin to serve.
        kubelet_socket: The path of kubelet.sock. The plugin's socket is created next to it.
        on_event: Called with each status update.
        version: The API version to send in the Register request.
        max_queued_commands: The size of the queue. When it is full, `post(wait=True)` blocks.
        polls_devices: Whether to poll for the device list every second. This only applies to a custom plugin, which is
            a class that the user wrote.
        restores_socket: Whether to recreate the plugin's socket and register again if that socket is deleted.
    """

    def __init__(
        self,
        plugin: Plugin,
        kubelet_socket: str,
        on_event: OnPluginEvent,
        version: str = VERSION,
        max_queued_commands: int = 100,
        polls_devices: bool = False,
        restores_socket: bool = False,
    ) -> None:
        self._plugin = plugin
        self._kubelet_socket = os.path.abspath(kubelet_socket)
        directory = os.path.dirname(self._kubelet_socket)
        self._path = os.path.join(directory, plugin.endpoint or endpoint_name(plugin.resource))
        self._on_event = on_event
        self._version = version
        self._polls_devices = polls_devices
        self._restores_socket = restores_socket
        self._inbox: SimpleQueue[_Command | _CheckKubelet | _RegisterResult] = SimpleQueue()
        self._watch = KubeletWatch(directory, lambda: self._inbox.put(_CheckKubelet()))
        self._free_slots = threading.Semaphore(max_queued_commands)
        self._phase = "away"
        self._kubelet_identity: SocketIdentity = None
        self._server: PluginServer | None = None
        self._registration: Registration | None = None
        self._attempt = 0
        self._reported_unreachable = False
        self._exit_code = 0
        self._exit_command = ""

    def post(self, command: str, wait: bool = False) -> None:
        """Queue a command, such as `unhealthy ID`, `healthy ID`, `set COUNT`, `stop` or `kill`. Thread-safe.

        With `wait=True`, this blocks while the queue is full. Otherwise, it never blocks, and `stop` and `kill` skip
        ahead of the commands that are already queued.
        """
        command = command.strip()
        if command in ("stop", "kill") and not wait:
            self._exit_command = self._exit_command or command
        elif wait:
            self._free_slots.acquire()
        self._inbox.put(_Command(command, wait))

    def abandon(self) -> None:
        """Remove the socket, because the process is about to exit. Thread-safe."""
        if self._server and self._server.owns_path():
            os.unlink(self._path)

    def run(self) -> int:
        """Run the plugin and return its exit code.

        The code is 1 if the kubelet rejects the plugin, or if the plugin can't create a socket.
        """
        try:
            require_unix_sockets()
            check_socket_path(self._kubelet_socket)
            self._check_kubelet()
            while self._phase != "stopped":
                if self._phase != "registering":
                    self._watch.start()
                self._step()
        except SocketDirectoryError as error:
            self._report("error", error=str(error))
            self._exit_code = 1
        finally:
            self._watch.stop()
            self._end_registration()
            if self._server:
                self._server.stop()
        self._report("stopped")
        return self._exit_code

    def _step(self) -> None:
        try:
            message = self._inbox.get(
                timeout=RETRY_SECONDS if self._phase == "away" or self._polls_devices else None
            )
        except Empty:
            self._poll_devices()
            self._check_kubelet()
            if self._kubelet_identity:
                self._transition("retry")
            return
        if self._exit_command:
            self._run_command(self._exit_command)
            return
        match message:
            case _Command(text, uses_slot):
                if uses_slot:
                    self._free_slots.release()
                self._run_command(text)
            case _CheckKubelet():
                self._check_kubelet()
            case _RegisterResult(attempt, error) if attempt == self._attempt:
                self._handle_reply(error)

    def _check_kubelet(self) -> None:
        previous_identity = self._kubelet_identity
        # Check the plugin's socket before kubelet.sock, so that a kubelet restart between the two checks causes
        # only one registration. Don't restore a socket that another plugin has replaced, because the two plugins
        # would then keep replacing each other's socket.
        own_socket_deleted = (
            self._restores_socket and self._phase == "registered" and not os.path.lexists(self._path)
        )
        try:
            self._kubelet_identity = socket_identity(self._kubelet_socket)
        except OSError as error:
            self._kubelet_identity = None
            self._report_unreachable(_describe_unreachable(self._kubelet_socket, error))
        registers_only_once = self._phase == "registered" and not self._plugin.registers_again
        if (own_socket_deleted or self._kubelet_identity != previous_identity) and not registers_only_once:
            self._transition("kubelet_appeared" if self._kubelet_identity else "kubelet_gone")

    def _transition(self, event: str) -> None:
        if (self._phase, event) not in TRANSITIONS:
            return
        self._phase = TRANSITIONS[self._phase, event]
        if self._phase == "registering":
            self._register(restart_server=event == "kubelet_appeared")

    def _register(self, restart_server: bool) -> None:
        """Start serving and then call Register. The order matters because the kubelet dials the plugin.

        Restarting the server also ends the streams to the previous kubelet.
        """
        self._end_registration()
        if restart_server or self._server is None or not self._server.owns_path():
            if self._server:
                self._server.stop()
            self._server = None
            server = PluginServer(self._path, lambda: self._plugin)
            try:
                server.start()
            except SocketDirectoryError as error:
                if not isinstance(error.__cause__, PermissionError):
                    raise
                self._report_unreachable(str(error))
                self._transition("unreachable")
                return
            self._server = server
            self._report("serving", socket=self._path)
        self._attempt += 1
        attempt, plugin = self._attempt, self._plugin
        self._registration = Registration(
            self._kubelet_socket,
            RegisterRequest(self._version, os.path.basename(self._path), plugin.resource, plugin.options),
            lambda error: self._inbox.put(_RegisterResult(attempt, error)),
        )

    def _handle_reply(self, error: RpcError | None) -> None:
        self._end_registration()
        if error is None:
            self._reported_unreachable = False
            self._report("registered")
            self._transition("accepted")
        elif error.code in UNREACHABLE_CODES:
            self._report_unreachable(str(error))
            self._transition("unreachable")
        else:
            self._report("refused", error=str(error))
            self._exit_code = 1
            self._transition("refused")

    def _end_registration(self) -> None:
        if self._registration:
            self._registration.close()
            self._registration = None

    def _run_command(self, command: str) -> None:
        if command == "stop":
            self._transition("stop")
        elif command == "kill":
            if self._server:
                self._server.kill()
            self._server = None
            self._transition("stop")
        else:
            self._change_devices(command)

    def _change_devices(self, command: str) -> None:
        try:
            self._plugin = apply_command(self._plugin, command)
        except PluginError as error:
            self._report("error", error=str(error))
            return
        self._send_devices()

    def _poll_devices(self) -> None:
        """Ask the user's custom plugin for its device list, and send the list if it has changed.

        If the custom plugin fails, its `list_error` attribute holds the error. Only a new error is reported.
        """
        custom_plugin = self._plugin.custom
        if custom_plugin is None or not self._polls_devices:
            return
        previous_error, devices = custom_plugin.list_error, custom_plugin.devices()
        if custom_plugin.list_error:
            if custom_plugin.list_error != previous_error:
                self._report("error", error=str(custom_plugin.list_error))
        elif devices != self._plugin.devices:
            self._plugin = replace(self._plugin, devices=devices)
            self._send_devices()

    def _send_devices(self) -> None:
        """Send the device list on all open streams, and report a `changed` event."""
        if self._server:
            self._server.changed()
        devices = self._plugin.devices
        healthy = sum(device.health == HEALTHY for device in devices)
        self._on_event(PluginEvent("changed", devices=len(devices), healthy=healthy))

    def _report(self, event: str, socket: str = "", error: str = "") -> None:
        self._on_event(PluginEvent(event, socket, error))

    def _report_unreachable(self, error: str) -> None:
        """Report that the kubelet is unreachable, but only once instead of after every attempt."""
        if not self._reported_unreachable:
            self._reported_unreachable = True
            self._report("away", error=error)


def _describe_unreachable(path: str, error: OSError) -> str:
    if isinstance(error, PermissionError):
        return (
            f"no permission to open {path} ({error.strerror}). The plugin will keep trying. Run it as "
            f"another user, or change the permissions of {os.path.dirname(path)}"
        )
    missing = isinstance(error, FileNotFoundError)
    return f"{path} does not exist" if missing else f"{path}: {error.strerror}"
