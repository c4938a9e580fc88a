"""The in-memory transport, which runs a kubelet and its plugins on one thread without sockets or gRPC.

A transport carries the messages between a kubelet and its device plugins. This one is used in the browser, on
platforms without Unix sockets, and after the user rewinds a cluster and continues from an earlier step.

It behaves like `rpc/server.py`, `rpc/client.py` and a plugin process, except that everything is synchronous. For
example, the kubelet's registration callback has already run when a plugin's `start` returns. The tests in
tests/contract run against both this transport and the gRPC one.
"""

import errno
import posixpath
from collections.abc import Callable, Collection
from typing import Protocol

from kubedev.api.gocompat.protobuf import device_list_size
from kubedev.api.messages import Answer, Call, Device, Empty, RpcError
from kubedev.api.podresources import PodResourcesAnswer, PodResourcesRequest
from kubedev.core.custom_plugin import unimplemented
from kubedev.core.plugin import Plugin, answer, list_error
from kubedev.wire.rpc.go_errors import (
    CONNECTION_CLOSING,
    DEADLINE_EXCEEDED,
    MAX_MESSAGE_BYTES,
    connect_error,
    too_large_message,
)
from kubedev.wire.socket_dir import KUBELET_SOCKET
from kubedev.wire.transport import OnAnswer, OnEnd, OnList, OnPodResources, OnRegister

__all__ = ["MemoryClient", "MemoryListener", "MemoryPodResources", "MemoryServer", "MemoryTransport"]

_CLOSED = RpcError("Canceled", CONNECTION_CLOSING)
_CONNECTION_LOST = RpcError("Unavailable", "error reading from server: EOF")


class KubeletWatcher(Protocol):
    """A plugin that watches for kubelet restarts."""

    def kubelet_appeared(self) -> None:
        """React to a new kubelet.sock."""


class MemoryTransport:
    """A socket directory that exists only in memory. Its path doesn't refer to anything on disk."""

    threaded = False

    def __init__(self, directory: str = "/memory") -> None:
        self.directory = directory
        self.on_register: OnRegister | None = None
        self.on_pod_resources: OnPodResources | None = None
        self.plugins: list[KubeletWatcher] = []
        self.servers: dict[str, MemoryServer] = {}
        self.stale_sockets: set[str] = set()
        """Sockets that killed plugins left behind. The files exist, but nothing is listening on them."""

    def listen(self, on_register: OnRegister) -> "MemoryListener":
        """Start the registration server. All running plugins notice the new kubelet.sock and register."""
        self.on_register = on_register
        self.servers.clear()  # A kubelet removes all sockets when it starts.
        self.stale_sockets.clear()
        for plugin in list(self.plugins):
            plugin.kubelet_appeared()
        return MemoryListener(self)

    def serve_pod_resources(self, on_request: OnPodResources) -> "MemoryPodResources":
        """Start handling the requests from `ask_pod_resources`."""
        self.on_pod_resources = on_request
        return MemoryPodResources(self)

    def ask_pod_resources(
        self, request: PodResourcesRequest, on_answer: Callable[[PodResourcesAnswer], None]
    ) -> None:
        """Send a request as a monitoring agent would. `on_answer` is called after the kubelet handles the request."""
        if self.on_pod_resources is None:
            on_answer(RpcError("Unavailable", f"connection error: no kubelet is running in {self.directory}"))
        else:
            self.on_pod_resources(request, on_answer)

    def connect(self, socket: str) -> "MemoryClient":
        """Return a client for the plugin at `socket`."""
        return MemoryClient(self, socket)

    def files(self) -> list[str]:
        """Return the names of the sockets that a real directory would contain."""
        sockets = {posixpath.basename(socket) for socket in (*self.servers, *self.stale_sockets)}
        return sorted(sockets | ({KUBELET_SOCKET} if self.on_register else set()))


class MemoryListener:
    """The running registration server."""

    def __init__(self, transport: MemoryTransport) -> None:
        self._transport = transport

    def stop(self) -> None:
        """Stop serving. The plugins wait for the next kubelet."""
        self._transport.on_register = None

    def abandon(self) -> None:
        """Do nothing. A gRPC server removes its socket file here before the process exits, but this one has no file."""


class MemoryPodResources:
    """The running PodResources server."""

    def __init__(self, transport: MemoryTransport) -> None:
        self._transport = transport

    def abandon(self) -> None:
        """Do nothing. A gRPC server removes its socket file here before the process exits, but this one has no file."""

    def stop(self) -> None:
        """Stop serving."""
        self._transport.on_pod_resources = None


class MemoryClient:
    """The kubelet's connection to one plugin."""

    def __init__(self, transport: MemoryTransport, socket: str) -> None:
        self._transport = transport
        self.socket = socket
        self._closed = False
        self._server: MemoryServer | None = None
        self._on_end: OnEnd | None = None
        self._on_list: OnList | None = None

    def ask(self, call: Call, on_answer: OnAnswer) -> None:
        """Call `on_answer` with the plugin's response. If the plugin is frozen (paused), wait until it resumes."""
        server = None if self._closed else self._find_server()
        if server is not None and server.frozen:
            server.deferred_calls.append(lambda: on_answer(self.call(call)))
        else:
            on_answer(self.call(call))

    def call(self, call: Call) -> Answer:
        """Return the plugin's response.

        A "Dial" call only connects to the plugin. If the plugin isn't listening, that call returns a timeout error
        immediately instead of waiting.
        """
        if self._closed:
            return _CLOSED
        server = self._find_server()
        if call.method == "Dial":
            return Empty() if server else RpcError("DeadlineExceeded", DEADLINE_EXCEEDED)
        return server.answer(call) if server else self._unreachable_error()

    def list_and_watch(self, on_list: OnList, on_end: OnEnd) -> None:
        """Open the ListAndWatch stream. The first device list is delivered before this method returns."""
        server = None if self._closed else self._find_server()
        if server is None:
            on_end(str(_CLOSED if self._closed else self._unreachable_error()))
        elif not server.implements("ListAndWatch"):
            on_end(str(unimplemented("ListAndWatch")))
        elif error := list_error(server.state()):
            on_end(str(error))
        else:
            self._on_list, self._on_end = on_list, on_end
            server.streaming_clients.append(self)
            self.send(server.state().devices)

    def close(self) -> None:
        """Close the connection and its stream."""
        self._closed = True
        self.end(str(_CLOSED))

    def send(self, devices: tuple[Device, ...]) -> None:
        """Deliver a device list to the kubelet. A list that exceeds gRPC's message size limit ends the stream."""
        size = device_list_size(devices)
        if size > MAX_MESSAGE_BYTES:
            self.end(str(RpcError("ResourceExhausted", too_large_message(size, MAX_MESSAGE_BYTES))))
        elif self._on_list is not None:
            self._on_list(devices)

    def end(self, error: str) -> None:
        """End the stream with `error`, unless it has already ended."""
        on_end, self._on_end, self._on_list = self._on_end, None, None
        if self._server and self in self._server.streaming_clients:
            self._server.streaming_clients.remove(self)
        if on_end is not None:
            on_end(error)

    def _find_server(self) -> "MemoryServer | None":
        """Return the plugin's server, or None if it is unreachable.

        An open connection keeps working after the socket file is removed, as long as the plugin is running.
        """
        if self._server is None or not self._server.running:
            self._server = self._transport.servers.get(self.socket)
        return self._server

    def _unreachable_error(self) -> RpcError:
        error_number = errno.ECONNREFUSED if self.socket in self._transport.stale_sockets else errno.ENOENT
        return connect_error(self.socket, error_number)


class MemoryServer:
    """The in-memory version of a plugin's gRPC server.

    The function `state` returns the current plugin, and is called for each request. `methods` lists the RPCs that the
    plugin implements, which is all of them by default.

    Attributes:
        streaming_clients: The clients that have an open ListAndWatch stream.
        running: Whether the server is running.
        frozen: Whether the plugin is paused, like a process that received SIGSTOP.
        deferred_calls: The calls that arrived while the plugin was frozen.
    """

    def __init__(
        self,
        transport: MemoryTransport,
        name: str,
        state: Callable[[], Plugin],
        methods: Collection[str] | None = None,
    ) -> None:
        self.state, self._methods = state, methods
        self.socket = posixpath.join(transport.directory, name)
        self.streaming_clients: list[MemoryClient] = []
        self.deferred_calls: list[Callable[[], None]] = []
        self.running = self.frozen = False
        self._transport = transport

    def start(self) -> None:
        """Start serving on the socket."""
        self.running = True
        self._transport.servers[self.socket] = self
        self._transport.stale_sockets.discard(self.socket)

    def implements(self, method: str) -> bool:
        """Return whether the plugin implements an RPC."""
        return self._methods is None or method in self._methods

    def answer(self, call: Call) -> Answer:
        """Return the plugin's response to a call."""
        return (
            answer(self.state(), call.request) if self.implements(call.method) else unimplemented(call.method)
        )

    def changed(self) -> None:
        """Send the current device list on every open ListAndWatch stream."""
        for client in list(self.streaming_clients):
            client.send(self.state().devices)

    def end_streams(self, error: str = "EOF") -> None:
        """End all ListAndWatch streams, but keep serving."""
        for client in list(self.streaming_clients):
            client.end(error)

    def stop(self, error: str = "EOF") -> None:
        """End the streams, stop serving and remove the socket."""
        self.running = False
        if self._transport.servers.get(self.socket) is self:
            del self._transport.servers[self.socket]
        self.end_streams(error)

    def kill(self) -> None:
        """Drop all connections and leave the socket file behind, as a crashed process would."""
        if self._transport.servers.get(self.socket) is self:
            self._transport.stale_sockets.add(self.socket)
        self.stop(str(_CONNECTION_LOST))

    def thaw(self) -> None:
        """Start responding again, beginning with the calls that arrived while the server was frozen."""
        self.frozen, deferred_calls, self.deferred_calls = False, self.deferred_calls, []
        for answer_call in deferred_calls:
            answer_call()
