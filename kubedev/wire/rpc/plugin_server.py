"""The plugin's side of gRPC: its DevicePlugin server and its Register call to the kubelet."""

import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from queue import Empty, Full, Queue
from typing import Any, TypeAlias

from kubedev.api.messages import Device, ListAndWatchResponse, RegisterRequest, RpcError
from kubedev.core.plugin import Plugin, answer, list_error
from kubedev.wire.rpc._grpc import grpc
from kubedev.wire.rpc.client import CHANNEL_OPTIONS, go_code, rpc_error
from kubedev.wire.rpc.codec import METHODS, REGISTER
from kubedev.wire.rpc.server import SocketServer, grpc_target, replace_invalid_utf8, unary_handler

__all__ = ["PluginServer", "Registration"]

# Returns the current plugin. The server calls it for each request, because commands can change the plugin at any time.
GetPlugin = Callable[[], Plugin]
ListQueue: TypeAlias = "Queue[tuple[Device, ...] | None]"

MAX_QUEUED_LISTS = 100
"""How many device lists are queued for a slow kubelet. Older ones are dropped, since each list replaces the last."""


class PluginServer:
    """Serves a plugin's DevicePlugin service on a socket. Call `changed` whenever the device list changes.

    RPCs that aren't in `methods` fail as Unimplemented, as they would for a plugin that doesn't define them.
    """

    def __init__(self, path: str, state: GetPlugin, methods: Collection[str] = tuple(METHODS)) -> None:
        self._state = state
        self._lock = threading.Condition()
        self._streams: set[ListQueue] = set()
        handlers = {
            METHODS[name].path: unary_handler(METHODS[name], self._answer)
            for name in methods
            if name != "ListAndWatch"
        }
        stream = METHODS["ListAndWatch"]
        if stream.name in methods:
            handlers[stream.path] = grpc.unary_stream_rpc_method_handler(
                self._list_and_watch, response_serializer=stream.encode_response
            )
        self._server = SocketServer(path, handlers)

    @property
    def path(self) -> str:
        """The path of the plugin's socket."""
        return self._server.path

    def owns_path(self) -> bool:
        """Return whether the plugin's socket still exists. A kubelet removes all sockets when it starts."""
        return self._server.owns_path()

    def start(self) -> None:
        """Start serving. Raises SocketDirectoryError if the socket can't be created."""
        self._server.start()

    def end_streams(self) -> None:
        """End all ListAndWatch streams, but keep serving."""
        self._send(None)

    def stop(self) -> None:
        """End the streams, stop serving and remove the socket."""
        self.end_streams()
        # Wait until the streams have sent their final status. Otherwise, the kubelet sees an error instead of EOF.
        with self._lock:
            self._lock.wait_for(lambda: not self._streams, timeout=1)
        self._server.stop(grace=1)

    def kill(self) -> None:
        """Drop all connections and leave the socket file behind, as a crashed process would."""
        self._server.stop(remove_socket=False)

    def changed(self) -> None:
        """Send the current device list on every ListAndWatch stream.

        If the kubelet falls more than `MAX_QUEUED_LISTS` lists behind, the oldest ones are dropped.
        """
        self._send(self._state().devices)

    def _send(self, devices: tuple[Device, ...] | None) -> None:
        with self._lock:
            for stream in self._streams:
                _put(stream, devices)

    def _answer(self, request: Any, context: grpc.ServicerContext) -> Any:
        response = answer(self._state(), request)
        if isinstance(response, RpcError):
            _abort(context, response)
        return response

    def _list_and_watch(self, _: bytes, context: grpc.ServicerContext) -> Iterator[ListAndWatchResponse]:
        if error := list_error(self._state()):
            _abort(context, error)
        stream: ListQueue = Queue(MAX_QUEUED_LISTS)
        with self._lock:
            stream.put(self._state().devices)
            self._streams.add(stream)

        def on_stream_end() -> None:
            with self._lock:
                _put(stream, None)
                self._streams.discard(stream)
                self._lock.notify_all()

        if context.add_callback(on_stream_end):
            yield from map(ListAndWatchResponse, iter(stream.get, None))
        else:
            on_stream_end()


def _abort(context: grpc.ServicerContext, error: RpcError) -> None:
    codes = (code for code in grpc.StatusCode if go_code(code) == error.code)
    context.abort(next(codes, grpc.StatusCode.UNKNOWN), replace_invalid_utf8(error.message))


def _put(stream: ListQueue, devices: tuple[Device, ...] | None) -> None:
    """Queue a device list, or None to end the stream. A full queue drops its oldest list, but never the end marker."""
    while True:
        try:
            stream.put_nowait(devices)
            return
        except Full:
            with suppress(Empty):
                devices = devices if stream.get_nowait() is not None else None


class Registration:
    """A Register call in progress. `on_done` is called on a gRPC thread, with the call's error or None.

    `timeout` is in seconds. The default is generous because the kubelet can spend 10 seconds dialing the plugin before
    it responds.
    """

    def __init__(
        self,
        kubelet_socket: str,
        request: RegisterRequest,
        on_done: Callable[[RpcError | None], None],
        timeout: float = 15,
    ) -> None:
        self._channel = grpc.insecure_channel(grpc_target(kubelet_socket), options=CHANNEL_OPTIONS)
        method: grpc.UnaryUnaryMultiCallable[Any, bytes] = self._channel.unary_unary(
            REGISTER.path, REGISTER.encode_request, None
        )
        self._future = method.future(request, timeout=timeout)
        self._future.add_done_callback(lambda done: on_done(_error_of(done, kubelet_socket)))

    def close(self) -> None:
        """Cancel the call if it is still in progress, and close the connection."""
        self._channel.close()


def _error_of(future: Any, socket: str) -> RpcError | None:
    try:
        future.result()
    except grpc.RpcError as error:
        return rpc_error(error, socket)
    except grpc.FutureCancelledError:
        return RpcError("Canceled", "context canceled")
    return None
