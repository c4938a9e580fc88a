"""When a plugin breaks the protocol, `kubedev kubelet` reports it and keeps its device counts correct."""

import os
import shutil
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import grpc
import pytest

from kubedev.api.messages import Device, ListAndWatchResponse, RegisterRequest
from kubedev.core.capacity import get_capacity
from kubedev.core.plugin import Plugin, make_devices
from kubedev.tools.kubelet.runner import KubeletTool
from kubedev.wire.processes.plugin_process import PluginProcess
from kubedev.wire.proto import v1beta1_pb2 as pb
from kubedev.wire.rpc.codec import METHODS, REGISTER
from kubedev.wire.rpc.server import SocketServer
from kubedev.wire.socket_dir import create_private_directory
from tests.contract.bad_peers import Never, raw_call
from tests.contract.harness import Notes, nothing_left_behind

GPU = "example.com/gpu"
Answers = dict[str, Callable[[bytes, Any], bytes]]


def encode_list(*devices: Device) -> bytes:
    return METHODS["ListAndWatch"].encode_response(ListAndWatchResponse(devices))


def allocate_handler(count: int) -> Callable[[bytes, Any], bytes]:
    response = pb.ContainerAllocateResponse(envs={"A": "b"})
    data = pb.AllocateResponse(container_responses=[response] * count).SerializeToString()
    return lambda *_: data


class BadPlugin:
    """A plugin that sends raw bytes. It streams every entry of `lists`."""

    def __init__(self, directory: Path, answers: Answers | None = None) -> None:
        self.lists: list[bytes | None] = [encode_list(*make_devices(4))]
        self._more = threading.Condition()
        handlers = {
            METHODS[name].path: grpc.unary_unary_rpc_method_handler(answer)
            for name, answer in {"GetDevicePluginOptions": lambda *_: b"", **(answers or {})}.items()
        }
        handlers[METHODS["ListAndWatch"].path] = grpc.unary_stream_rpc_method_handler(self._stream)
        self._server = SocketServer(str(directory / "bad.sock"), handlers)
        self._server.start()
        self._kubelet = str(directory / "kubelet.sock")

    def register(self) -> str | bytes:
        request = RegisterRequest(endpoint="bad.sock", resource_name=GPU)
        return raw_call(self._kubelet, REGISTER.path, REGISTER.encode_request(request))

    def send(self, data: bytes | None) -> None:
        """Send a list, or end the stream with None."""
        with self._more:
            self.lists.append(data)
            self._more.notify_all()

    def stop(self) -> None:
        self.send(None)
        self._server.stop()

    def _stream(self, _: bytes, context: Any) -> Iterator[bytes]:
        context.add_callback(lambda: self.send(None))
        sent = 0
        while True:
            with self._more:
                self._more.wait_for(lambda sent=sent: len(self.lists) > sent)  # type: ignore[misc]
                data = self.lists[sent]
            if data is None:
                return
            yield data
            sent += 1


class KubeletThread:
    """Runs `kubedev kubelet` in a thread and records its output."""

    def __init__(self, directory: Path) -> None:
        self.lines = Notes()
        self.tool = KubeletTool(str(directory), 0, self.lines.add)
        self._thread = threading.Thread(target=self.tool.run)
        self._thread.start()

    def wait_for_event(self, event: str, **fields: Any) -> dict[str, Any]:
        def matching(lines: list[Any]) -> list[dict[str, Any]]:
            return [
                line
                for line in lines
                if line["event"] == event and all(fields[f] == line.get(f) for f in fields)
            ]

        return matching(self.lines.wait(lambda lines: bool(matching(lines))))[0]

    def counts(self) -> tuple[int, int]:
        """Return the GPU capacity and allocatable count."""
        _, capacity = get_capacity(self.tool.state.devices, self.tool.now)
        return capacity.capacity.get(GPU, 0), capacity.allocatable.get(GPU, 0)

    def close(self) -> None:
        self.tool.post("quit")
        self._thread.join()


@contextmanager
def running_kubelet() -> Iterator[tuple[KubeletThread, Path]]:
    directory = Path(create_private_directory())
    with nothing_left_behind():
        kubelet = KubeletThread(directory)
        try:
            yield kubelet, directory
        finally:
            kubelet.close()
    shutil.rmtree(directory)


@pytest.mark.parametrize(
    ("answer", "phase", "message"),
    [
        (allocate_handler(0), "Failed", "no containers return in allocation response"),
        (allocate_handler(3), "Running", ""),
        (lambda *_: b"\x0a\xff", "Failed", "failed to unmarshal the received message"),
    ],
    ids=["no container response", "too many", "malformed"],
)
def test_allocate_response_must_be_valid_and_have_a_container(
    answer: Callable[[bytes, Any], bytes], phase: str, message: str
) -> None:
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory, {"Allocate": answer})
        assert plugin.register() == b""
        kubelet.wait_for_event("list", devices=4)
        kubelet.tool.post(f"allocate p1 {GPU}=2")
        assert message in kubelet.wait_for_event("pod", pod="p1", phase=phase).get("message", "")
        assert kubelet.counts() == (4, 4)
        plugin.stop()


def test_hanging_allocate_does_not_block_device_lists_or_a_restart() -> None:
    never = Never()
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory, {"Allocate": never})
        plugin.register()
        kubelet.wait_for_event("list", devices=4)
        kubelet.tool.post(f"allocate p1 {GPU}=2")
        assert never.called.wait(10)
        plugin.send(encode_list(*make_devices(3)))
        kubelet.wait_for_event("list", devices=3)
        assert kubelet.counts() == (3, 3)
        kubelet.tool.post("restart")
        kubelet.wait_for_event("restarted")
        plugin.stop()


def test_pod_fails_if_the_plugin_does_not_implement_allocate() -> None:
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory)
        plugin.register()
        kubelet.wait_for_event("list", devices=4)
        kubelet.tool.post(f"allocate p1 {GPU}=2")
        text = "code = Unimplemented desc = unknown method Allocate for service v1beta1.DevicePlugin"
        assert text in kubelet.wait_for_event("pod", phase="Failed")["message"]
        plugin.stop()


def test_list_over_4_mib_drops_allocatable_to_zero() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/109304"""
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory)
        plugin.register()
        kubelet.wait_for_event("list", devices=4)
        plugin.send(encode_list(*(Device(f"{i:064}") for i in range(100_000))))
        error = kubelet.wait_for_event("stream ended")["error"]
        assert "code = ResourceExhausted" in error
        kubelet.wait_for_event("node status", capacity={GPU: 4}, allocatable={GPU: 0})
        assert kubelet.counts() == (4, 0)
        plugin.stop()


def test_first_list_over_4_mib_leaves_no_capacity() -> None:
    """See https://github.com/kubernetes/kubernetes/issues/109304"""
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory)
        plugin.lists = [encode_list(*(Device(f"{i:064}") for i in range(100_000)))]
        assert plugin.register() == b""
        kubelet.wait_for_event("stream ended")
        assert kubelet.counts() == (0, 0)
        plugin.stop()


@pytest.mark.parametrize(
    ("devices", "counts"),
    [
        ((Device("d0"), Device("d0")), (1, 1)),
        ((Device(""), Device("d0")), (2, 2)),
        ((Device("x" * 10_000),), (1, 1)),
        (make_devices(10_000, 2), (10_000, 10_000)),
        ((Device("d0", "healthy"), Device("d1", "")), (2, 0)),
    ],
    ids=["duplicates", "empty id", "id of 10,000 bytes", "10,000 devices", "unknown health strings"],
)
def test_unusual_devices_are_counted_correctly(devices: tuple[Device, ...], counts: tuple[int, int]) -> None:
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory)
        plugin.lists = [encode_list(*devices)]
        plugin.register()
        kubelet.wait_for_event("node status", capacity={GPU: counts[0]}, allocatable={GPU: counts[1]})
        kubelet.tool.post(f"allocate p1 {GPU}=1")
        kubelet.wait_for_event("pod", pod="p1", phase="Failed")
        plugin.stop()


def test_malformed_list_drops_allocatable_to_zero() -> None:
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory)
        plugin.register()
        kubelet.wait_for_event("list", devices=4)
        plugin.send(b"\x0a\xff\xff")
        assert (
            "code = Internal desc = grpc: failed to unmarshal"
            in kubelet.wait_for_event("stream ended")["error"]
        )
        assert kubelet.counts() == (4, 0)
        plugin.stop()


def test_plugin_still_works_after_registering_100_times() -> None:
    """Each of the first 100 streams ends immediately. No connection may leak."""
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory)
        plugin.lists = [encode_list(*make_devices(2)), None]
        for _ in range(100):
            assert plugin.register() == b""
        plugin.lists = [encode_list(*make_devices(3))]
        assert plugin.register() == b""
        kubelet.wait_for_event("list", devices=3)
        plugin.stop()


def test_every_list_of_a_flapping_device_is_applied() -> None:
    with running_kubelet() as (kubelet, directory):
        plugin = BadPlugin(directory)
        plugin.register()
        for i in range(101):
            plugin.send(encode_list(Device("d0", "Healthy" if i % 2 else "Unhealthy")))
            time.sleep(0.002)
        kubelet.lines.wait(lambda lines: sum(line["event"] == "list" for line in lines) == 102)  # type: ignore[index]
        assert kubelet.counts() == (1, 0)
        plugin.stop()


def test_frozen_plugin_keeps_its_devices_until_it_is_killed(request: pytest.FixtureRequest) -> None:
    with running_kubelet() as (kubelet, directory):
        plugin = PluginProcess(Plugin(GPU, make_devices(2)), str(directory))
        plugin.start()
        request.addfinalizer(plugin.kill)
        kubelet.wait_for_event("list", devices=2)
        assert plugin.pid
        os.kill(plugin.pid, signal.SIGSTOP)
        kubelet.tool.post(f"allocate p1 {GPU}=1")
        kubelet.wait_for_event("call", method="GetPreferredAllocation")
        assert kubelet.counts() == (2, 2)
        plugin.kill()
        message = kubelet.wait_for_event("pod", pod="p1", phase="Failed")["message"]
        assert "code = Unavailable" in message
        kubelet.wait_for_event("stream ended")
        assert kubelet.counts() == (2, 0)
