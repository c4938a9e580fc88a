"""The gRPC client that the kubelet uses to call a plugin.

As in Go, to "dial" a plugin means to open a connection to it.

Go source: `pkg/kubelet/cm/devicemanager/plugin/v1beta1/client.go`.
"""

import threading
from collections.abc import Callable
from queue import SimpleQueue
from typing import Any

from kubedev.api.messages import Answer, Call, Device, Empty, RpcError
from kubedev.cluster.event_loop import run_in_background
from kubedev.wire.rpc._grpc import grpc
from kubedev.wire.rpc.codec import METHODS, DecodeError, Method
from kubedev.wire.rpc.go_errors import CONNECTION_CLOSING, DEADLINE_EXCEEDED, to_go_error
from kubedev.wire.rpc.server import GO_LIMITS, grpc_target
from kubedev.wire.transport import OnAnswer, OnEnd, OnList

__all__ = ["CHANNEL_OPTIONS", "PluginClient", "go_code", "rpc_error"]

CHANNEL_OPTIONS = [
    *GO_LIMITS,
    ("grpc.default_authority", "localhost"),
    # Channels share connections by default, so a new channel could end up talking to a deleted socket.
    ("grpc.use_local_subchannel_pool", 1),
    # Keep the HTTP/2 flow control window at 64 KiB. If it could grow, the client would buffer thousands of device
    # lists that the kubelet hasn't read yet.
    ("grpc.http2.bdp_probe", 0),
    # Retry every 50 to 200 ms if the plugin isn't listening yet.
    ("grpc.initial_reconnect_backoff_ms", 50),
    ("grpc.max_reconnect_backoff_ms", 200),
]

_CLOSED = RpcError("Canceled", CONNECTION_CLOSING)
_NO_MESSAGE = RpcError("Internal", "unexpected EOF")
"""The error for a plugin that returned the status OK without a response message."""


def go_code(code: grpc.StatusCode) -> str:
    """Return Go's name for a status code, such as `DeadlineExceeded` for DEADLINE_EXCEEDED."""
    if code is grpc.StatusCode.CANCELLED:
        return "Canceled"
    return "".join(word.capitalize() for word in code.name.split("_"))


def rpc_error(error: grpc.RpcError, socket: str) -> RpcError:
    """Convert the exception from a call to `socket` into the RpcError that a Go client would report."""
    return to_go_error(go_code(error.code()), error.details() or "", socket)


class PluginClient:
    """A connection to a plugin's socket. It connects on first use, and reconnects after a failure.

    As in a real kubelet, a call without a timeout waits forever. If the plugin hangs, only `close` ends the call.
    """

    def __init__(self, socket: str) -> None:
        self.socket = socket
        self._channel = grpc.insecure_channel(grpc_target(socket), options=CHANNEL_OPTIONS)
        self._closed = False
        self._lock = threading.Lock()
        self._dials: set[Any] = set()
        self._methods: dict[str, grpc.UnaryUnaryMultiCallable[Any, bytes]] = {
            name: self._channel.unary_unary(method.path, method.encode_request, None)
            for name, method in METHODS.items()
            if name != "ListAndWatch"
        }
        stream = METHODS["ListAndWatch"]
        self._stream: grpc.UnaryStreamMultiCallable[Any, bytes] = self._channel.unary_stream(
            stream.path, stream.encode_request, None
        )

    def ask(self, call: Call, on_answer: OnAnswer) -> None:
        """Send a call without waiting. `on_answer` gets the response or an RpcError, usually on a gRPC thread."""
        if self._closed:
            on_answer(_CLOSED)
            return
        if call.method == "Dial":
            self._start_thread(lambda: on_answer(self.dial(call.timeout)))
            return
        try:
            future = self._methods[call.method].future(call.request, timeout=call.timeout)
        except ValueError:  # The channel is closed.
            on_answer(_CLOSED)
            return
        future.add_done_callback(
            lambda finished: on_answer(self._read_response(METHODS[call.method], finished))
        )

    def call(self, call: Call) -> Answer:
        """Send a call and wait for the response."""
        answers: SimpleQueue[Answer] = SimpleQueue()
        self.ask(call, answers.put)
        return answers.get()

    def dial(self, timeout: float | None) -> Empty | RpcError:
        """Wait up to `timeout` seconds for the plugin to accept a connection and complete the HTTP/2 handshake."""
        with self._lock:
            if self._closed:
                return _CLOSED
            ready = grpc.channel_ready_future(self._channel)
            self._dials.add(ready)
        try:
            ready.result(timeout)
        except grpc.FutureTimeoutError:
            return RpcError("DeadlineExceeded", DEADLINE_EXCEEDED)
        except grpc.FutureCancelledError:
            return _CLOSED
        finally:
            self._dials.discard(ready)
            self._cancel(ready)  # Stops the gRPC thread that watches the channel.
        return Empty()

    def _cancel(self, ready: Any) -> None:
        """Cancel a dial unless it is already canceled, because gRPC fails if a future is canceled twice."""
        with self._lock:
            if not ready.cancelled():
                ready.cancel()

    def list_and_watch(self, on_list: OnList, on_end: OnEnd) -> None:
        """Read the ListAndWatch stream on a new thread, until the stream ends or the client is closed.

        `on_list` is called with each device list. The next list isn't read until `on_list` returns, so a slow callback
        slows the plugin down. `on_end` is called with the reason that the stream ended.
        """
        self._start_thread(lambda: on_end(self._read_stream(on_list)))

    def _read_stream(self, on_list: OnList) -> str:
        decode = METHODS["ListAndWatch"].decode_response
        try:
            stream = self._stream(Empty())
        except ValueError:  # The channel is closed.
            return str(_CLOSED)
        devices: tuple[Device, ...] = ()
        try:
            for data in stream:
                devices = _share_unchanged(devices, decode(data).devices)
                on_list(devices)
        except grpc.RpcError as error:
            return str(rpc_error(error, self.socket))
        except DecodeError as error:
            stream.cancel()
            return str(_malformed_message_error(error))
        return "EOF"

    def close(self) -> None:
        """Close the stream and cancel all calls in progress. Calling this twice is safe.

        The channel is closed in the background, because closing it can take up to 0.2 s after a dial.
        """
        with self._lock:
            if self._closed:
                return
            self._closed = True
        for dial in list(self._dials):
            self._cancel(dial)
        # A plain Thread would fail here if Python 3.12 is already exiting.
        run_in_background(self._channel.close, f"client of {self.socket}")

    def _read_response(self, method: Method, finished: Any) -> Answer:
        try:
            data = finished.result()
            return _NO_MESSAGE if data is None else method.decode_response(data)
        except grpc.RpcError as error:
            return rpc_error(error, self.socket)
        except grpc.FutureCancelledError:
            return _CLOSED
        except DecodeError as error:
            return _malformed_message_error(error)

    def _start_thread(self, run: Callable[[], None]) -> None:
        threading.Thread(target=run, name=f"client of {self.socket}", daemon=True).start()


def _share_unchanged(old: tuple[Device, ...], new: tuple[Device, ...]) -> tuple[Device, ...]:
    """Return the new device list, reusing the old list's objects for the devices that haven't changed.

    This saves memory, because a cluster's history stores every list.
    """
    shared = [
        old_device if old_device == new_device else new_device
        for old_device, new_device in zip(old, new, strict=False)
    ]
    return (*shared, *new[len(shared) :])


def _malformed_message_error(error: Exception) -> RpcError:
    return RpcError("Internal", f"grpc: failed to unmarshal the received message: {error}")
