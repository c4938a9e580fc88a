"""A peer that breaks the protocol, hangs or dies causes a clear error and leaks no threads or file descriptors."""

import os
import signal
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from kubedev.api.messages import (
    AllocateRequest,
    AllocateResponse,
    Call,
    ContainerAllocateResponse,
    Device,
    Empty,
    ListAndWatchResponse,
    PreStartContainerRequest,
    RegisterRequest,
    RpcError,
)
from kubedev.core.plugin import Plugin, make_devices
from kubedev.wire.processes.plugin_process import PluginProcess
from kubedev.wire.proto import v1beta1_pb2 as pb
from kubedev.wire.rpc.client import PluginClient
from kubedev.wire.rpc.codec import METHODS, REGISTER
from kubedev.wire.rpc.server import RegistrationServer, SocketServer
from kubedev.wire.rpc.transport import GrpcTransport
from kubedev.wire.socket_dir import create_private_directory
from kubedev.wire.transport import Reply
from tests.contract.bad_peers import Never, bad_plugin, raw_call
from tests.contract.harness import Kubelet, Notes, allocate, ask, code_of, ids, nothing_left_behind

BROKEN = b"\x0a\xff\xff"  # a field whose declared length exceeds the data
ENCODE_LIST = METHODS["ListAndWatch"].encode_response


def read_stream(stream: Any) -> list[object]:
    """Return the device IDs of each list in a ListAndWatch stream, followed by its final error."""
    notes = Notes()
    with bad_plugin(stream=stream) as client:
        client.list_and_watch(lambda devices: notes.add(ids(devices)), notes.add)
        notes.wait(lambda all_notes: bool(all_notes) and isinstance(all_notes[-1], str))
    return notes.all


@pytest.mark.parametrize("stale", [False, True], ids=["no file", "file of a dead process"])
def test_dial_waits_for_a_plugin_that_starts_serving_late(stale: bool) -> None:
    """See https://github.com/kubevirt/kubevirt/issues/8451"""
    directory = create_private_directory()
    path = str(Path(directory, "late.sock"))
    with nothing_left_behind():
        if stale:
            dead = SocketServer(path, {})
            dead.start()
            dead.stop(remove_socket=False)
        client = PluginClient(path)
        answers = Notes()
        client.ask(Call("", path, "Dial", timeout=10), answers.add)
        time.sleep(0.3)
        assert answers.all == []
        server = SocketServer(path, {})
        server.start()
        answers.has(Empty())
        client.close()
        server.stop()
    Path(directory).rmdir()


def test_malformed_response_is_an_internal_error() -> None:
    with bad_plugin(unary=lambda *_: BROKEN) as client:
        for method in ("GetDevicePluginOptions", "Allocate"):
            request = AllocateRequest() if method == "Allocate" else Empty()
            answer = ask(client, method, request)
            assert isinstance(answer, RpcError)
            assert str(answer).startswith(
                "rpc error: code = Internal desc = grpc: failed to unmarshal the received message"
            )


def test_malformed_list_ends_the_stream() -> None:
    def stream(_: bytes, context: Any) -> Iterator[bytes]:
        yield ENCODE_LIST(ListAndWatchResponse((Device("d0"),)))
        yield BROKEN
        yield ENCODE_LIST(ListAndWatchResponse((Device("d1"),)))

    first, end = read_stream(stream)
    assert first == ["d0"]
    assert "code = Internal desc = grpc: failed to unmarshal" in str(end)


@pytest.mark.parametrize("count", [0, 1, 3])
def test_client_passes_on_any_number_of_container_responses(count: int) -> None:
    answer = pb.AllocateResponse(container_responses=[pb.ContainerAllocateResponse()] * count)
    with bad_plugin(unary=lambda *_: answer.SerializeToString()) as client:
        assert allocate(client, "d0") == AllocateResponse((ContainerAllocateResponse(),) * count)


def test_closing_the_client_cancels_a_hanging_call() -> None:
    never = Never()
    answers = Notes()
    with bad_plugin(unary=never) as client:
        client.ask(Call("example.com/gpu", "", "Allocate", AllocateRequest((("d0",),))), answers.add)
        assert never.called.wait(10)
        assert answers.all == []
        client.close()
        (answer,) = answers.wait(lambda notes: len(notes) == 1)
    assert code_of(answer) == "Canceled"  # type: ignore[arg-type]


def test_hanging_call_does_not_block_other_calls() -> None:
    never = Never()

    def unary(data: bytes, context: Any) -> bytes:
        return never(data, context) if data else b""

    with bad_plugin(unary=unary) as client:
        client.ask(Call("", "", "Allocate", AllocateRequest((("d0",),))), lambda _: None)
        assert never.called.wait(10)
        assert code_of(ask(client, "GetDevicePluginOptions")) == "OK"
        never.released.set()


def test_a_timeout_is_deadline_exceeded() -> None:
    with bad_plugin(unary=Never()) as client:
        answer = ask(client, "PreStartContainer", PreStartContainerRequest(("d0",)), timeout=0.1)
        assert code_of(answer) == "DeadlineExceeded"


def test_list_over_4_mib_ends_the_stream() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/109304"""

    def stream(_: bytes, context: Any) -> Iterator[bytes]:
        yield ENCODE_LIST(ListAndWatchResponse(tuple(Device(f"{i:036}") for i in range(20_000))))
        yield ENCODE_LIST(ListAndWatchResponse(tuple(Device(f"{i:064}") for i in range(100_000))))

    notes = read_stream(stream)
    assert len(notes) == 2
    assert len(notes[0]) == 20_000  # type: ignore[arg-type]
    assert "code = ResourceExhausted" in str(notes[1])
    assert "4194304" in str(notes[1])


@pytest.mark.parametrize(
    "devices",
    [
        (Device("d0"), Device("d0", "Unhealthy")),
        (Device(""),),
        (Device("x" * 10_000),),
        tuple(Device(f"d{i}", numa_nodes=(i % 2,)) for i in range(10_000)),
    ],
    ids=["duplicates", "empty", "10,000 bytes", "10,000 devices"],
)
def test_unusual_device_lists_arrive_unchanged(devices: tuple[Device, ...]) -> None:
    def stream(_: bytes, context: Any) -> Iterator[bytes]:
        yield ENCODE_LIST(ListAndWatchResponse(devices))

    assert read_stream(stream) == [ids(devices), "EOF"]


def test_rapid_health_changes_all_arrive_in_order() -> None:

    def stream(_: bytes, context: Any) -> Iterator[bytes]:
        for i in range(100):
            yield ENCODE_LIST(ListAndWatchResponse((Device("d0", "Healthy" if i % 2 else "Unhealthy"),)))
            time.sleep(0.001)

    notes = Notes()
    with bad_plugin(stream=stream) as client:
        client.list_and_watch(lambda devices: notes.add(devices[0].health), notes.add)
        assert notes.wait(lambda n: "EOF" in n) == ["Unhealthy", "Healthy"] * 50 + ["EOF"]


def test_each_of_100_empty_streams_ends_with_eof() -> None:
    with bad_plugin(stream=lambda *_: iter(())) as client:
        ends = Notes()
        for _ in range(100):
            client.list_and_watch(lambda _: None, ends.add)
        assert ends.wait(lambda n: len(n) == 100) == ["EOF"] * 100


def test_missing_service_gives_gos_unimplemented_error() -> None:
    with bad_plugin() as client:
        assert ask(client, "GetDevicePluginOptions") == RpcError(
            "Unimplemented", "unknown service v1beta1.DevicePlugin"
        )


def test_unknown_registration_service_or_method_is_unimplemented() -> None:
    """Plugins that predate v1beta1 call a service with another name, which v1.32 doesn't know.

    See https://github.com/NVIDIA/k8s-device-plugin/issues/30
    """
    with registration(lambda _, reply: reply(None)) as server:
        unknown = raw_call(server.path, "/deviceplugin.Registration/Register", b"")
        assert unknown == "rpc error: code = Unimplemented desc = unknown service deviceplugin.Registration"
        method = raw_call(server.path, "/v1beta1.Registration/Unregister", b"")
        assert method == (
            "rpc error: code = Unimplemented desc = unknown method Unregister for service v1beta1.Registration"
        )


@pytest.mark.parametrize(
    "authority", ["localhost", "/var/lib/x.sock", "%2Fvar%2Flib%2Fx.sock", "kubelet.sock"]
)
def test_any_authority_is_accepted(authority: str) -> None:
    """Different versions of grpc-go send the path, the URL-encoded path or "localhost"."""
    with registration(lambda _, reply: reply(None)) as server:
        assert raw_call(server.path, REGISTER.path, b"", authority) == b""


def test_malformed_registration_is_an_internal_error() -> None:
    with registration(lambda _, reply: reply(None)) as server:
        text = raw_call(server.path, REGISTER.path, BROKEN)
        assert str(text).startswith("rpc error: code = Internal desc = grpc: error unmarshalling request")


def test_long_rejection_message_is_not_truncated() -> None:
    """Go allows 16 MiB of metadata, while Python's gRPC would close the connection at 16 KiB by default."""
    text = 'the ResourceName "' + "é/" * 40_000 + '" is invalid'
    with registration(lambda _, reply: reply(text)) as server:
        assert raw_call(server.path, REGISTER.path, b"") == f"rpc error: code = Unknown desc = {text}"


def test_stopping_the_kubelet_fails_pending_register_calls() -> None:
    waiting = threading.Event()
    answers = Notes()
    with registration(lambda *_: waiting.set()) as server:
        call = threading.Thread(target=lambda: answers.add(raw_call(server.path, REGISTER.path, b"")))
        call.start()
        assert waiting.wait(10)
    call.join()
    assert "code = Unavailable" in str(answers.all[0])


def test_frozen_plugin_stays_connected_until_the_kubelet_stops(request: pytest.FixtureRequest) -> None:
    """After SIGSTOP, the stream stays open and calls hang. They complete when the process continues."""
    directory = create_private_directory()
    with nothing_left_behind():
        kubelet = Kubelet(GrpcTransport(directory))
        plugin = PluginProcess(Plugin("example.com/gpu", make_devices(2)), directory)
        plugin.start()
        request.addfinalizer(plugin.kill)
        kubelet.notes.wait(lambda notes: len(notes) == 3)
        client = kubelet.clients[0]
        assert plugin.pid is not None
        os.kill(plugin.pid, signal.SIGSTOP)
        assert code_of(ask(client, "GetDevicePluginOptions", timeout=0.2)) == "DeadlineExceeded"
        answers = Notes()
        client.ask(Call("", "", "Allocate", AllocateRequest((("d0",),))), answers.add)
        os.kill(plugin.pid, signal.SIGCONT)
        (answer,) = answers.wait(lambda notes: len(notes) == 1)
        assert code_of(answer) == "OK"  # type: ignore[arg-type]
        assert len(kubelet.notes.all) == 3
        os.kill(plugin.pid, signal.SIGSTOP)
        client.ask(Call("", "", "Allocate", AllocateRequest((("d0",),))), answers.add)
        kubelet.stop()
        answers.wait(lambda notes: len(notes) == 2)
        kubelet.notes.has(("end", 1, "Canceled"))
        plugin.kill()
    Path(directory, "example.com-gpu.sock").unlink()
    Path(directory).rmdir()


class registration:  # noqa: N801
    """Runs a registration server in its own directory, and checks for leaks afterward."""

    def __init__(self, on_register: Any) -> None:
        self._directory = create_private_directory()
        self._check = nothing_left_behind()
        self._on_register = on_register

    def __enter__(self) -> RegistrationServer:
        self._check.__enter__()
        self._server = RegistrationServer(self._directory, self._on_register)
        self._server.start()
        return self._server

    def __exit__(self, *error: Any) -> None:
        self._server.stop()
        self._check.__exit__(*error)
        Path(self._directory).rmdir()


def test_register_request_reaches_the_handler_unchanged() -> None:
    seen: list[RegisterRequest] = []

    def on_register(request: RegisterRequest, reply: Reply) -> None:
        seen.append(request)
        reply(None)

    with registration(on_register) as server:
        raw_call(
            server.path,
            REGISTER.path,
            pb.RegisterRequest(version="V1beta1", endpoint="../x").SerializeToString(),
        )
    assert seen == [RegisterRequest("V1beta1", "../x", "")]
