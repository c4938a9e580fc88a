"""A plugin that floods the kubelet with device lists or with Register calls."""

import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import grpc

from kubedev.api.messages import Device, ListAndWatchResponse, RegisterRequest
from kubedev.core.plugin import make_devices
from kubedev.wire.rpc.client import CHANNEL_OPTIONS
from kubedev.wire.rpc.codec import METHODS, REGISTER
from kubedev.wire.rpc.server import SocketServer, grpc_target

__all__ = ["Flood"]

_ONE_EMPTY_RESPONSE = b"\x0a\x00"


class Flood:
    """Registers, and then flips the health of its last device without pause.

    After `calm` is set, it sends one list in which only d0 is unhealthy, and then no more.
    """

    def __init__(self, directory: Path, count: int = 8, flooding: bool = True) -> None:
        self.sent = 0
        self.calm = threading.Event()
        if not flooding:
            self.calm.set()
        self._kubelet = str(directory / "kubelet.sock")
        healthy = make_devices(count)
        lists = [
            METHODS["ListAndWatch"].encode_response(ListAndWatchResponse(devices))
            for devices in (
                healthy,
                (*healthy[:-1], Device(healthy[-1].id, "Unhealthy")),
                (Device("d0", "Unhealthy"), *healthy[1:]),
            )
        ]

        def stream(_: bytes, context: Any) -> Iterator[bytes]:
            ended = threading.Event()
            if not context.add_callback(ended.set):
                return
            while context.is_active() and not self.calm.is_set():
                self.sent += 1
                yield lists[self.sent % 2]
            yield lists[2]
            ended.wait()

        answers = {"GetDevicePluginOptions": lambda *_: b"", "Allocate": lambda *_: _ONE_EMPTY_RESPONSE}
        handlers: dict[str, Any] = {
            METHODS[name].path: grpc.unary_unary_rpc_method_handler(answer)
            for name, answer in answers.items()
        }
        handlers[METHODS["ListAndWatch"].path] = grpc.unary_stream_rpc_method_handler(stream)
        self.server = SocketServer(str(directory / "flood.sock"), handlers)
        self.server.start()
        request = RegisterRequest(endpoint="flood.sock", resource_name="example.com/gpu")
        assert self.register([request]) == [None]

    def register(self, requests: list[RegisterRequest]) -> list[str | None]:
        """Send all these Register calls at once, and return the error of each."""
        with grpc.insecure_channel(grpc_target(self._kubelet), options=CHANNEL_OPTIONS) as channel:
            method = channel.unary_unary(REGISTER.path, REGISTER.encode_request, None)
            calls = [method.future(request, timeout=240) for request in requests]
            return [call.details() if call.exception() else None for call in calls]
