"""The fake kubelet of `kubedev check-plugin`. It registers plugins as a real kubelet does, and restarts on demand.

A device plugin can register in two ways. It can call Register on kubelet.sock. Or it can create a socket in the
plugins_registry directory, where the kubelet finds the socket and calls GetInfo on it.

The fake kubelet only reports what happens, as events. The checks in `kubedev.deviceplugin.checks` decide whether the
plugin passes.
"""

import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace

from kubedev.api.gocompat.url import URLError, dial_address
from kubedev.api.messages import (
    Answer,
    Call,
    Device,
    DevicePluginOptions,
    Dial,
    RegisterRequest,
    run_to_completion,
)
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.registration import register, socket_path
from kubedev.deviceplugin.checks.encoding import find_invalid_text
from kubedev.tools.check_plugin.directories import Directories
from kubedev.wire.backpressure import DeviceListQueue
from kubedev.wire.rpc.client import PluginClient
from kubedev.wire.rpc.plugin_watcher import PluginInfo, PluginWatcher
from kubedev.wire.rpc.server import RegistrationServer
from kubedev.wire.socket_dir import is_listening, remove_sockets
from kubedev.wire.transport import Reply

__all__ = [
    "Event",
    "FakeKubelet",
    "InvalidText",
    "ListReceived",
    "RegisterReceived",
    "SocketRemoved",
    "StreamEnded",
    "WatcherFailed",
]


@dataclass(frozen=True, slots=True)
class RegisterReceived:
    """A plugin tried to register. On success, `error` is None and `client` is the new connection.

    `serving` says whether the plugin's socket accepted connections at that time. `answered` is false if the kubelet
    deliberately didn't reply. `watcher` is true if the plugin was found in plugins_registry.
    """

    request: RegisterRequest
    time: float
    serving: bool
    error: str | None = None
    options: DevicePluginOptions | None = None
    client: PluginClient | None = None
    answered: bool = True
    watcher: bool = False


@dataclass(frozen=True, slots=True)
class ListReceived:
    """A device list arrived on the ListAndWatch stream with the number `stream`.

    `inflow` is that stream's queue. It holds back the next list until you call `inflow.mark_handled()`.
    """

    stream: int
    devices: tuple[Device, ...]
    time: float
    inflow: DeviceListQueue


@dataclass(frozen=True, slots=True)
class StreamEnded:
    """The ListAndWatch stream with this number was closed."""

    stream: int
    error: str


@dataclass(frozen=True, slots=True)
class SocketRemoved:
    """A plugin removed its socket from plugins_registry, which deregisters the plugin."""

    resource: str


@dataclass(frozen=True, slots=True)
class WatcherFailed:
    """The handshake with a socket in plugins_registry failed."""

    message: str


@dataclass(frozen=True, slots=True)
class InvalidText:
    """A GetInfo response contained a string that isn't valid UTF-8."""

    description: str


Event = RegisterReceived | ListReceived | StreamEnded | SocketRemoved | WatcherFailed | InvalidText


class FakeKubelet:
    """Serves kubelet.sock and watches plugins_registry. Each event is passed to `post`, on a background thread."""

    def __init__(self, directories: Directories, post: Callable[[Event], None], call_timeout: float) -> None:
        self.directory = directories.sockets
        self._directories = directories
        self._post = post
        self._timeout = call_timeout
        self._server: RegistrationServer | None = None
        self._watcher: PluginWatcher | None = None
        self._clients: list[PluginClient] = []
        self._inflows: list[DeviceListQueue] = []
        self._lock = threading.Lock()
        self._silent = False
        self.pending_registrations = 0
        """The number of registrations in progress."""

    def start(self, renamed: bool = False, silent: bool = False) -> None:
        """Remove all sockets and serve on a new kubelet.sock, as a starting kubelet does.

        If `renamed` is true, the socket is moved into place instead of being created there. If `silent` is true,
        Register calls get no reply. Raises SocketDirectoryError.
        """
        self._silent = silent
        self._server = RegistrationServer(self.directory, self._on_register)
        self._server.start(_publish_by_rename if renamed else _publish_by_link)
        if self._directories.registry and not silent:
            self._watcher = PluginWatcher(
                self._directories.registry,
                self._on_plugin_found,
                lambda info: self._post(SocketRemoved(info.name)),
                lambda _, message: self._post(WatcherFailed(message)),
            )
            self._watcher.start()

    def crash(self) -> None:
        """Break all connections, and leave kubelet.sock behind."""
        self._stop_watcher()
        self.disconnect()
        if self._server is not None:
            self._server.kill()
            self._server = None
        self.disconnect()

    def disconnect(self) -> None:
        """Close the connections to the plugins."""
        with self._lock:
            clients, self._clients = self._clients, []
            inflows, self._inflows = self._inflows, []
        for client in clients:
            client.close()
        for inflow in inflows:
            inflow.close()

    def close(self) -> None:
        """Stop serving, and remove kubelet.sock."""
        self._stop_watcher()
        self.disconnect()
        if self._server is not None:
            self._server.stop()
            self._server = None
        self.disconnect()

    def abandon(self) -> None:
        """Remove kubelet.sock because the process is about to exit. Safe to call from any thread."""
        if self._server is not None:
            self._server.abandon()

    def watch_devices(self, client: PluginClient, stream: int) -> None:
        """Call ListAndWatch, and post an event for each device list and for the end of the stream.

        The events carry the number `stream`, which tells them apart from those of other streams.
        """
        inflow = DeviceListQueue(
            lambda devices: self._post(ListReceived(stream, devices, time.monotonic(), inflow)),
            lambda error: self._post(StreamEnded(stream, error)),
        )
        with self._lock:
            self._inflows.append(inflow)
        client.list_and_watch(inflow.put, inflow.end)

    def socket_of(self, request: RegisterRequest) -> str:
        """Return the path of the socket that a request refers to."""
        path = socket_path(self.directory, request.endpoint)
        with suppress(URLError):
            return dial_address(path)
        return path

    def _stop_watcher(self) -> None:
        if self._watcher is not None:
            self._watcher.stop()
            self._watcher = None

    def _on_plugin_found(self, info: PluginInfo, reply: Reply) -> None:
        if problem := find_invalid_text("GetInfo", info):
            self._post(InvalidText(problem))
        if info.endpoint != info.socket:
            info = replace(info, endpoint=self._directories.translate(info.endpoint))
        self._on_register(info.as_request(self.directory), reply, watcher=True)

    def _on_register(self, request: RegisterRequest, reply: Reply, watcher: bool = False) -> None:
        with self._lock:
            self.pending_registrations += 1
        try:
            self._handle_registration(request, reply, watcher)
        finally:
            with self._lock:
                self.pending_registrations -= 1

    def _handle_registration(self, request: RegisterRequest, reply: Reply, watcher: bool) -> None:
        arrived_at = time.monotonic()
        serving = is_listening(self.socket_of(request))
        if self._silent:
            self._post(RegisterReceived(request, arrived_at, serving, answered=False))
            return
        clients: list[PluginClient] = []
        options: list[DevicePluginOptions] = []

        def call_plugin(call: Call) -> Answer:
            if isinstance(call.request, Dial):
                clients.append(PluginClient(call.socket))
                with self._lock:
                    self._clients.append(clients[-1])
            response = clients[-1].call(replace(call, timeout=call.timeout or self._timeout))
            if isinstance(response, DevicePluginOptions):
                options.append(response)
            return response

        _, error = run_to_completion(register(DeviceManagerState(), request, self.directory, 1), call_plugin)
        if error is not None and clients:
            clients[-1].close()
        reply(error)
        client = clients[-1] if clients and error is None else None
        plugin_options = options[-1] if options else None
        self._post(
            RegisterReceived(request, arrived_at, serving, error, plugin_options, client, watcher=watcher)
        )


def _publish_by_link(temp_path: str, path: str) -> None:
    """Hard-link the socket to `path`, so that a plugin that watches the directory sees a "create" event."""
    remove_sockets(os.path.dirname(path), temp_path)
    try:
        os.link(temp_path, path)
    except OSError:  # The file system has no hard links.
        os.rename(temp_path, path)
    else:
        os.unlink(temp_path)


def _publish_by_rename(temp_path: str, path: str) -> None:
    """Rename the socket to `path`, so that a plugin that watches the directory sees a "move" event."""
    remove_sockets(os.path.dirname(path), temp_path)
    os.rename(temp_path, path)
