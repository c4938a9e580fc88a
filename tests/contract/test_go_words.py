"""Failed calls produce the same error messages as they do in a Go client.

The expected messages were recorded from grpc-go 1.67, with the kubelet's dial options and the same failures.
"""

import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest

from kubedev.api.messages import (
    AllocateRequest,
    Call,
    Device,
    Empty,
    ListAndWatchResponse,
    PreStartContainerRequest,
    RpcError,
)
from kubedev.core.plugin import Plugin, make_devices
from kubedev.wire.memory import MemoryTransport
from kubedev.wire.memory_plugin import MemoryPlugin
from kubedev.wire.processes.plugin_process import PluginProcess
from kubedev.wire.rpc.client import PluginClient
from kubedev.wire.rpc.codec import METHODS, REGISTER
from kubedev.wire.rpc.plugin_server import PluginServer
from kubedev.wire.rpc.server import RegistrationServer, SocketServer
from kubedev.wire.rpc.transport import GrpcTransport
from tests.contract.bad_peers import Never, bad_plugin, raw_call
from tests.contract.harness import Kubelet, Notes, allocate, ask, eventually
from tests.contract.raw_peer import DATA, GOAWAY, RST_STREAM, frame, headers, raw_peer

OK = ((":status", "200"), ("content-type", "application/grpc"))
GPU = Plugin("example.com/gpu", make_devices(4))
ALLOCATE = Call("example.com/gpu", "", "Allocate", AllocateRequest((("d0",),)))


def unreachable(path: str, why: str) -> str:
    dialing = f"dial unix {path}: connect: {why}"
    return f'connection error: desc = "transport: Error while dialing: {dialing}"'


def start_watching(client: PluginClient) -> Notes:
    """Start ListAndWatch and wait for the first list. The next note will be the error that ends the stream."""
    notes = Notes()
    client.list_and_watch(lambda devices: notes.add(len(devices)), notes.add)
    notes.wait(bool)
    return notes


# No gRPC server at the path


def test_missing_or_dead_socket_is_unavailable(directory: Path) -> None:
    path = str(directory / "gone.sock")
    client = PluginClient(path)
    assert allocate(client, "d0") == RpcError("Unavailable", unreachable(path, "no such file or directory"))
    dead = SocketServer(path, {})
    dead.start()
    dead.stop(remove_socket=False)
    refused = RpcError("Unavailable", unreachable(path, "connection refused"))
    assert eventually(lambda: allocate(client, "d0") == refused)  # The client has to reconnect first.
    client.close()


def test_regular_file_gives_connection_refused(directory: Path) -> None:
    path = directory / "notes.txt"
    path.touch()
    client = PluginClient(str(path))
    assert allocate(client, "d0") == RpcError("Unavailable", unreachable(str(path), "connection refused"))
    client.close()


@pytest.mark.parametrize(
    ("greeting", "why"),
    [
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", "error reading server preface: http2: frame too large"),
        (frame(GOAWAY, bytes(8), stream=0), "error reading server preface: EOF"),
    ],
    ids=["HTTP/1.1", "no settings"],
)
def test_server_without_http2_gives_a_preface_error(directory: Path, greeting: bytes, why: str) -> None:
    path = str(directory / "odd.sock")
    with raw_peer(path, [], greeting):
        client = PluginClient(path)
        assert allocate(client, "d0") == RpcError("Unavailable", f'connection error: desc = "{why}"')
        client.close()


# The plugin exits


def test_killed_plugin_gives_eof_and_then_connection_refused(directory: Path) -> None:
    """Both the open stream and a later call fail.

    If the plugin dies before it has read the client's last acknowledgment, the kernel resets the connection instead of
    closing it. No test can control that timing, so each of the two cases also has its own test with a raw peer.
    """
    kubelet = Kubelet(GrpcTransport(str(directory)))
    plugin = PluginProcess(GPU, str(directory))
    plugin.start()
    kubelet.notes.has(("list", 1, GPU.devices))
    client = PluginClient(kubelet.socket("example.com-gpu.sock"))
    ended = start_watching(client)
    plugin.kill()
    causes = ("EOF", f"read unix @->{client.socket}: read: connection reset by peer")
    _, end = ended.wait(lambda notes: len(notes) == 2)
    assert end in [str(RpcError("Unavailable", f"error reading from server: {cause}")) for cause in causes]
    # The stream can fail before gRPC has dropped the dead connection, and a call on that connection gets EOF too.
    assert eventually(lambda: isinstance(client.dial(0.2), RpcError))
    refused = unreachable(client.socket, "connection refused")
    assert allocate(client, "d0") == RpcError("Unavailable", refused)
    client.close()
    kubelet.stop()


def test_connection_closed_during_a_call_gives_eof(directory: Path) -> None:
    path = str(directory / "dies.sock")
    answers = Notes()
    with raw_peer(path, [headers(*OK), b""]):
        client = PluginClient(path)
        client.ask(ALLOCATE, answers.add)
        answers.has(RpcError("Unavailable", "error reading from server: EOF"))
        client.close()


def test_clean_stop_ends_the_stream_and_removes_the_socket(directory: Path) -> None:
    server = PluginServer(str(directory / "gpu.sock"), lambda: GPU)
    server.start()
    client = PluginClient(server.path)
    ended = start_watching(client)
    server.stop()
    ended.has("EOF")
    gone = RpcError("Unavailable", unreachable(server.path, "no such file or directory"))
    assert eventually(lambda: allocate(client, "d0") == gone)
    client.close()


def test_in_memory_transport_gives_the_same_dial_errors() -> None:
    transport = MemoryTransport()
    kubelet = Kubelet(transport)
    plugin = MemoryPlugin(GPU, transport)
    plugin.start()
    client = transport.connect(plugin.socket)
    plugin.kill()
    assert allocate(client, "d0") == RpcError("Unavailable", unreachable(plugin.socket, "connection refused"))  # type: ignore[arg-type]
    again = MemoryPlugin(GPU, transport)
    again.start()
    again.stop()
    gone = unreachable(plugin.socket, "no such file or directory")
    assert allocate(client, "d0") == RpcError("Unavailable", gone)  # type: ignore[arg-type]
    kubelet.stop()


# Timeouts and cancellation


def test_slow_pre_start_exceeds_the_deadline() -> None:
    never = Never()
    with bad_plugin(unary=never) as client:
        answer = ask(client, "PreStartContainer", PreStartContainerRequest(("d0",)), timeout=0.2)
        assert answer == RpcError("DeadlineExceeded", "context deadline exceeded")


def test_closing_the_connection_cancels_calls_and_streams() -> None:
    never, answers = Never(), Notes()

    def stream(_: bytes, context: Any) -> Iterator[bytes]:
        yield b""
        never(b"", context)

    with bad_plugin(unary=never, stream=stream) as client:
        client.ask(ALLOCATE, answers.add)
        assert never.called.wait(10)
        ended = start_watching(client)
        client.close()
        closing = RpcError("Canceled", "grpc: the client connection is closing")
        answers.has(closing)
        ended.has(str(closing))
        assert allocate(client, "d0") == closing


# Oversized messages


def test_response_over_4_mib_is_resource_exhausted() -> None:
    with bad_plugin(unary=lambda *_: bytes(5_000_000)) as client:
        text = "grpc: received message larger than max (5000000 vs. 4194304)"
        assert allocate(client, "d0") == RpcError("ResourceExhausted", text)


def test_request_over_4_mib_is_resource_exhausted(directory: Path) -> None:
    server = PluginServer(str(directory / "gpu.sock"), lambda: GPU)
    server.start()
    client = PluginClient(server.path)
    text = "grpc: received message larger than max (5000010 vs. 4194304)"
    assert allocate(client, "x" * 5_000_000) == RpcError("ResourceExhausted", text)
    client.close()
    server.stop()


def test_registration_over_4_mib_is_resource_exhausted(directory: Path) -> None:
    server = RegistrationServer(str(directory), lambda _, reply: reply(None))
    server.start()
    answer = raw_call(server.path, REGISTER.path, bytes(4_194_305))
    text = "grpc: received message larger than max (4194305 vs. 4194304)"
    assert answer == f"rpc error: code = ResourceExhausted desc = {text}"
    server.stop()


def test_list_over_4_mib_is_resource_exhausted() -> None:
    data = METHODS["ListAndWatch"].encode_response(
        ListAndWatchResponse(tuple(Device(f"{i:064}") for i in range(100_000)))
    )
    with bad_plugin(stream=lambda *_: iter((b"", data))) as client:
        ended = start_watching(client)
        (_, end) = ended.wait(lambda notes: len(notes) == 2)
    text = f"grpc: received message larger than max ({len(data)} vs. 4194304)"
    assert end == f"rpc error: code = ResourceExhausted desc = {text}"


# Errors returned by the plugin


@pytest.mark.parametrize(
    ("code", "name", "text"),
    [
        (grpc.StatusCode.UNKNOWN, "Unknown", "no é % \n text"),
        (grpc.StatusCode.NOT_FOUND, "NotFound", "gone"),
        (grpc.StatusCode.CANCELLED, "Canceled", "context canceled"),
        (grpc.StatusCode.DEADLINE_EXCEEDED, "DeadlineExceeded", "context deadline exceeded"),
        (grpc.StatusCode.UNIMPLEMENTED, "Unimplemented", "method Allocate not implemented"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_error_from_the_plugin_is_passed_on_unchanged(code: grpc.StatusCode, name: str, text: str) -> None:
    with bad_plugin(unary=lambda _, context: context.abort(code, text)) as client:
        assert allocate(client, "d0") == RpcError(name, text)


def test_missing_service_is_unimplemented() -> None:
    with bad_plugin() as client:
        missing = RpcError("Unimplemented", "unknown service v1beta1.DevicePlugin")
        assert allocate(client, "d0") == missing


# Invalid HTTP/2


def reset(number: int) -> list[bytes]:
    return [frame(RST_STREAM, struct.pack(">I", number))]


def goaway(last: int, number: int, debug: bytes = b"") -> bytes:
    return frame(GOAWAY, struct.pack(">II", last, number) + debug, stream=0)


@pytest.mark.parametrize(
    ("reply", "code", "text"),
    [
        (reset(2), "Internal", "stream terminated by RST_STREAM with error code: INTERNAL_ERROR"),
        (
            reset(3),
            "ResourceExhausted",
            "stream terminated by RST_STREAM with error code: FLOW_CONTROL_ERROR",
        ),
        (reset(8), "Canceled", "stream terminated by RST_STREAM with error code: CANCEL"),
        (
            reset(12),
            "PermissionDenied",
            "stream terminated by RST_STREAM with error code: INADEQUATE_SECURITY",
        ),
        ([goaway(0, 0)], "Unavailable", "the connection is draining"),
        (
            [goaway(1, 2, b"why"), b""],
            "Unavailable",
            'closing transport due to: connection error: desc = "error reading from server: EOF", '
            'received prior goaway: code: INTERNAL_ERROR, debug data: "why"',
        ),
        ([b""], "Unavailable", "error reading from server: EOF"),
        ([b"x" * 100], "Unavailable", "error reading from server: http2: frame too large"),
        (
            [headers(*OK), frame(DATA, flags=1)],
            "Internal",
            "server closed the stream without sending trailers",
        ),
        ([headers(*OK, end=True)], "Unknown", ""),
        (
            [headers((":status", "404"), OK[1], end=True)],
            "Unimplemented",
            "unexpected HTTP status code received from server: 404 (Not Found)",
        ),
        (
            [headers(*OK), frame(DATA, b"\1" + bytes(4)), headers(("grpc-status", "0"), end=True)],
            "Internal",
            "grpc: compressed flag set with identity or empty encoding",
        ),
        (
            [headers(*OK), frame(DATA, b"\0\0\0\0\x0aabc"), headers(("grpc-status", "0"), end=True)],
            "Internal",
            "unexpected EOF",
        ),
    ],
    ids=lambda value: value[:60] if isinstance(value, str) else "",
)
def test_invalid_http2_gives_gos_error(directory: Path, reply: list[bytes], code: str, text: str) -> None:
    path = str(directory / "raw.sock")
    with raw_peer(path, reply):
        client = PluginClient(path)
        assert allocate(client, "d0") == RpcError(code, text)
        client.close()


# Invalid UTF-8


def test_invalid_utf8_in_ids_and_variables_is_preserved() -> None:
    listed = b"\x0a\x05\x0a\x03\x78\xff\xfe\x0a\x04\x0a\x02d1"
    asked: list[bytes] = []

    def unary(data: bytes, _: Any) -> bytes:
        asked.append(data)
        return b"\x0a\x0b\x0a\x09\x0a\x01A\x12\x04b\xff\xfec"  # envs {"A": "b\xff\xfec"}

    with bad_plugin(unary=unary, stream=lambda *_: iter((listed,))) as client:
        lists = Notes()
        client.list_and_watch(lists.add, lists.add)
        devices, end = lists.wait(lambda notes: len(notes) == 2)
        assert [device.id.encode(errors="surrogateescape") for device in devices] == [b"x\xff\xfe", b"d1"]  # type: ignore[attr-defined]
        assert end == "EOF"
        answer = allocate(client, devices[0].id)  # type: ignore[index]
    assert asked == [b"\x0a\x05\x0a\x03x\xff\xfe"]
    assert answer.container_responses[0].envs == (("A", "b\udcff\udcfec"),)  # type: ignore[union-attr]


def test_error_about_an_id_with_invalid_utf8_can_be_sent(directory: Path) -> None:
    """Go replaces each invalid byte with U+FFFD."""
    server = PluginServer(str(directory / "gpu.sock"), lambda: GPU)
    server.start()
    client = PluginClient(server.path)
    answer = allocate(client, "x\udcff")
    assert isinstance(answer, RpcError)
    assert answer.code == "Unknown"
    assert "unknown device" in answer.message
    client.close()
    server.stop()


def test_invalid_utf8_in_a_rejection_message_is_replaced(directory: Path) -> None:
    seen: list[str] = []

    def on_register(request: Any, reply: Callable[[str | None], None]) -> None:
        seen.append(request.resource_name)
        reply(f"no {request.resource_name}")

    server = RegistrationServer(str(directory), on_register)
    server.start()
    answer = raw_call(server.path, REGISTER.path, b"\x1a\x04a.\xffb")
    assert answer == "rpc error: code = Unknown desc = no a.\ufffdb"
    assert seen == ["a.\udcffb"]
    server.stop()


# Backpressure and other cases


def test_slow_reader_applies_backpressure_to_the_plugin() -> None:
    sent, resume = [0], threading.Event()
    data = METHODS["ListAndWatch"].encode_response(ListAndWatchResponse(make_devices(100)))

    def stream(_: bytes, context: Any) -> Iterator[bytes]:
        while context.is_active() and sent[0] < 20_000:
            sent[0] += 1
            yield data

    with bad_plugin(stream=stream) as client:
        client.list_and_watch(lambda _: resume.wait() and None, lambda _: None)
        before = -1
        assert eventually(lambda: sent[0] > 0)
        while before != sent[0]:  # Only time can tell that the plugin has stopped sending.
            before = sent[0]
            time.sleep(0.5)
        assert before < 2_000, "only about one HTTP/2 window of lists may be in flight"
        client.close()
        resume.set()


def test_peer_that_closes_with_unread_data_gives_connection_reset(directory: Path) -> None:
    """A socket that closes with unread data causes a connection reset, and Go's message names both ends."""
    path = str(directory / "mute.sock")
    answers = Notes()
    server = socket.socket(socket.AF_UNIX)
    server.bind(path)
    server.listen()
    client = PluginClient(path)
    client.ask(ALLOCATE, answers.add)
    peer, _ = server.accept()
    peer.sendall(frame(4, stream=0))
    peer.recv(24)
    assert eventually(lambda: b"/Allocate" in peer.recv(1 << 16, socket.MSG_PEEK))
    peer.close()
    server.close()
    reset_ = f"error reading from server: read unix @->{path}: read: connection reset by peer"
    answers.has(RpcError("Unavailable", reset_))
    client.close()


def test_empty_response_is_valid() -> None:
    with bad_plugin(unary=lambda *_: b"") as client:
        assert ask(client, "PreStartContainer", PreStartContainerRequest(("d0",))) == Empty()
