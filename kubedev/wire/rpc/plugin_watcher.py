"""The kubelet's plugin watcher, which is the second way for a device plugin to register.

Instead of calling Register, a plugin can create a socket in the `plugins_registry` directory. The kubelet notices the
socket and performs a handshake: it calls GetInfo, connects to the plugin as it would after Register, and reports the
outcome with NotifyRegistrationStatus. Removing the socket deregisters the plugin.

Go source: `pkg/kubelet/pluginmanager` (`pluginwatcher`, `reconciler` and `operationexecutor`).
"""

import os
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass

from kubedev.api.messages import GET_INFO_TIMEOUT, VERSION, RegisterRequest, RpcError
from kubedev.core.registration import DIAL_TIMEOUT, validate_plugin
from kubedev.wire.proto import pluginregistration_v1_pb2 as pb
from kubedev.wire.rpc._grpc import grpc
from kubedev.wire.rpc.client import PluginClient, rpc_error
from kubedev.wire.rpc.codec import DecodeError
from kubedev.wire.rpc.go_errors import DEADLINE_EXCEEDED
from kubedev.wire.socket_dir import SocketDirectoryError, is_listening, is_socket
from kubedev.wire.transport import Reply

__all__ = ["PLUGINS_REGISTRY", "PluginInfo", "PluginWatcher"]

PLUGINS_REGISTRY = "plugins_registry"
DEVICE_PLUGIN = "DevicePlugin"

# All times are in seconds. Apart from the polling interval, they match a real kubelet's.
POLL_INTERVAL = 0.1
NOTIFY_TIMEOUT = 5.0
FIRST_BACKOFF = 0.5
MAX_BACKOFF = 122.0

MAX_HANDSHAKES = 8
"""How many handshakes can be in progress at the same time. Each one needs a thread."""

_ERROR_PREFIX = "RegisterPlugin error -- "


@dataclass(frozen=True, slots=True)
class PluginInfo:
    """A plugin's response to GetInfo on `socket`. Bytes that aren't valid UTF-8 are kept as lone surrogates.

    `name` is the resource name. `endpoint` is the path where the plugin serves the device plugin API. If the plugin
    reported an empty path, `endpoint` is the same as `socket`.
    """

    socket: str
    type: str
    name: str
    endpoint: str
    supported_versions: tuple[str, ...]

    def as_request(self, socket_dir: str) -> RegisterRequest:
        """Return the Register request that makes a kubelet in `socket_dir` connect to this plugin."""
        return RegisterRequest(VERSION, os.path.relpath(self.endpoint, socket_dir), self.name)


@dataclass(slots=True)
class _Socket:
    """The state of one socket file.

    `identity` distinguishes it from a later socket at the same path. `next_attempt_at` is the earliest time for the
    next handshake, and `busy` is true during a handshake. `accepted_plugin` is set once the plugin passes validation.
    """

    identity: tuple[int, int]
    next_attempt_at: float
    backoff: float = FIRST_BACKOFF
    accepted_plugin: PluginInfo | None = None
    busy: bool = False


class PluginWatcher:
    """Watches a directory and its subdirectories for plugin sockets, from `start` until `stop`.

    The callbacks run on the watcher's threads:

    - `on_plugin(info, reply)` is called for each valid device plugin. It must connect to the plugin and then call
      `reply`, from any thread, with None or an error message.
    - `on_removed(info)` is called when the socket of a valid plugin is removed or replaced.
    - `on_error(socket, message)` is called when a handshake fails, with the message that a kubelet would log. If the
      handshake failed before it reached `on_plugin`, the watcher retries with exponential backoff.

    Restarting the watcher registers all existing sockets again, as restarting a kubelet does.
    """

    def __init__(
        self,
        directory: str,
        on_plugin: Callable[[PluginInfo, Reply], None],
        on_removed: Callable[[PluginInfo], None] = lambda info: None,
        on_error: Callable[[str, str], None] = lambda socket, message: None,
        get_info_timeout: float = GET_INFO_TIMEOUT,
    ) -> None:
        self.directory = os.path.abspath(directory)
        self._on_plugin, self._on_removed, self._on_error = on_plugin, on_removed, on_error
        self._get_info_timeout = get_info_timeout
        self._sockets: dict[str, _Socket] = {}
        self._clients: set[PluginClient] = set()
        self._condition = threading.Condition()
        self._stopped = False
        self._created_directory = False
        self._thread: threading.Thread | None = None
        self._handshakes: list[threading.Thread] = []

    def start(self) -> None:
        """Create the directory if necessary, and start watching it. Raises SocketDirectoryError."""
        try:
            if not os.path.isdir(self.directory):
                os.makedirs(self.directory, mode=0o750)
                self._created_directory = True
            os.listdir(self.directory)
        except OSError as error:
            raise SocketDirectoryError(
                f"can't watch {self.directory} for plugins ({error.strerror}). Choose another directory."
            ) from error
        self._stopped, self._sockets = False, {}
        self._thread = threading.Thread(target=self._watch, name="plugin watcher", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop watching and cancel the handshakes in progress. The plugins' sockets stay where they are."""
        with self._condition:
            self._stopped = True
            clients = list(self._clients)
            self._condition.notify_all()
        for client in clients:
            client.close()
        if self._thread is not None:
            self._thread.join()
        # A callback may still be busy with a plugin that hangs, so this wait has a limit.
        deadline = time.monotonic() + 0.5
        for handshake in self._handshakes:
            handshake.join(max(deadline - time.monotonic(), 0))

    def remove_directory(self) -> None:
        """Remove the directory if `start` created it and it is empty."""
        if self._created_directory:
            with suppress(OSError):
                os.rmdir(self.directory)

    def _watch(self) -> None:
        while not self._stopped:
            self._reconcile(_find_sockets(self.directory), time.monotonic())
            with self._condition:
                self._condition.wait_for(lambda: self._stopped, POLL_INTERVAL)

    def _reconcile(self, identities: dict[str, tuple[int, int]], now: float) -> None:
        """Deregister the plugins whose sockets are gone, and start a handshake with each new socket."""
        for path, socket in list(self._sockets.items()):
            if not socket.busy and identities.get(path) != socket.identity:
                del self._sockets[path]
                if socket.accepted_plugin is not None:
                    self._on_removed(socket.accepted_plugin)
        self._handshakes = [thread for thread in self._handshakes if thread.is_alive()]
        free_slots = MAX_HANDSHAKES - len(self._handshakes)
        for path, identity in identities.items():
            socket = self._sockets.setdefault(path, _Socket(identity, now))
            if (
                socket.busy
                or socket.accepted_plugin is not None
                or now < socket.next_attempt_at
                or not free_slots
            ):
                continue
            # Only start a thread once the socket accepts connections, so that leftover sockets never occupy one.
            if is_listening(path):
                socket.busy, free_slots = True, free_slots - 1
                thread = threading.Thread(target=self._register, args=(path, socket), daemon=True)
                thread.start()
                self._handshakes.append(thread)
            elif now > socket.next_attempt_at + DIAL_TIMEOUT:
                self._fail(path, socket, _dial_error(path))

    def _register(self, path: str, socket: _Socket) -> None:
        with closing(PluginClient(path)) as client:
            with self._condition:
                self._clients.add(client)
            try:
                if not self._stopped and (error := self._handshake(client, path, socket)):
                    self._fail(path, socket, error)
            finally:
                socket.busy = False
                with self._condition:
                    self._clients.discard(client)

    def _handshake(self, client: PluginClient, path: str, socket: _Socket) -> str | None:
        """Register one plugin, and return an error message or None. Go: `GenerateRegisterPluginFunc`."""
        # A socket can accept connections before its gRPC server runs, so wait for the server before timing GetInfo.
        if isinstance(client.dial(DIAL_TIMEOUT), RpcError):
            return _dial_error(path)
        channel = client._channel
        info = _get_info(channel, path, self._get_info_timeout)
        if isinstance(info, RpcError):
            return f"{_ERROR_PREFIX}failed to get plugin info using RPC GetInfo at socket {path}, err: {info}"
        error = None
        if info.type != DEVICE_PLUGIN:
            error = f"{_ERROR_PREFIX}no handler registered for plugin type: {info.type} at socket {path}"
        elif validation_error := validate_plugin(info.name, info.supported_versions):
            error = f"{_ERROR_PREFIX}plugin validation failed with err: {validation_error}"
        else:
            socket.accepted_plugin = info
            if connect_error := self._connect(info):
                error = f"{_ERROR_PREFIX}plugin registration failed with err: {connect_error}"
        if self._stopped:
            return None
        status = pb.RegistrationStatus(
            plugin_registered=error is None, error=(error or "").encode(errors="surrogateescape")
        )
        notify_result = _call(
            channel, path, "NotifyRegistrationStatus", status.SerializeToString(), NOTIFY_TIMEOUT
        )
        if error is None and isinstance(notify_result, RpcError):
            return f"{_ERROR_PREFIX}failed to send registration status at socket {path}, err: {notify_result}"
        return error

    def _connect(self, info: PluginInfo) -> str | None:
        """Pass a plugin to `on_plugin`, and wait for its reply or for `stop`."""
        replies: list[str | None] = []

        def reply(error: str | None) -> None:
            with self._condition:
                replies.append(error)
                self._condition.notify_all()

        if not self._stopped:
            self._on_plugin(info, reply)
        with self._condition:
            self._condition.wait_for(lambda: replies or self._stopped)
        return replies[0] if replies else None

    def _fail(self, path: str, socket: _Socket, message: str) -> None:
        socket.next_attempt_at = time.monotonic() + socket.backoff
        socket.backoff = min(2 * socket.backoff, MAX_BACKOFF)
        if not self._stopped:
            self._on_error(path, message)


def _find_sockets(directory: str) -> dict[str, tuple[int, int]]:
    """Return the sockets below `directory` whose names don't start with a dot, each with its identity."""
    identities = {}
    for parent, _, names in os.walk(directory):
        for path in (os.path.join(parent, name) for name in sorted(names) if not name.startswith(".")):
            with suppress(OSError):
                if is_socket(path):
                    status = os.lstat(path)
                    # File systems reuse inode numbers immediately, so the inode alone isn't enough.
                    identities[path] = (status.st_ino, status.st_mtime_ns)
    return identities


def _dial_error(path: str) -> str:
    cause = f"failed to dial socket {path}, err: {DEADLINE_EXCEEDED}"
    return f"{_ERROR_PREFIX}dial failed at socket {path}, err: {cause}"


def _get_info(channel: grpc.Channel, path: str, timeout: float) -> PluginInfo | RpcError:
    data = _call(channel, path, "GetInfo", b"", timeout)
    if isinstance(data, RpcError):
        return data
    try:
        message = pb.PluginInfo.FromString(data)
    except DecodeError as error:
        return RpcError("Internal", f"grpc: failed to unmarshal the received message: {error}")
    fields = (message.type, message.name, message.endpoint, *message.supported_versions)
    kind, name, endpoint, *versions = (field.decode(errors="surrogateescape") for field in fields)
    return PluginInfo(path, kind, name, endpoint or path, tuple(versions))


def _call(channel: grpc.Channel, path: str, method: str, request: bytes, timeout: float) -> bytes | RpcError:
    try:
        call: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(
            f"/pluginregistration.Registration/{method}", None, None
        )
        return call(request, timeout=timeout) or b""
    except grpc.RpcError as error:
        return rpc_error(error, path)
    except ValueError:  # `stop` closed the channel
        return RpcError("Canceled", "the kubelet is stopping")
