"""The speed of the gRPC transport, mostly as a ratio to one round trip.

A round trip is a GetDevicePluginOptions call over a Unix socket within this process, which takes two messages and two
thread switches. The results are medians, because a busy machine produces outliers.
"""

import shutil
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from kubedev.api.messages import Call, Device, Empty
from kubedev.core.plugin import Plugin, make_devices
from kubedev.tools.kubelet.runner import KubeletTool
from kubedev.wire.processes.plugin_thread import PluginThread
from kubedev.wire.rpc.client import PluginClient
from kubedev.wire.rpc.codec import METHODS
from kubedev.wire.rpc.plugin_server import PluginServer
from kubedev.wire.socket_dir import create_private_directory
from tests.bench.timing import (
    median_wall_time,
)
from tests.support.measurements import Baseline

GPU = "example.com/gpu"


@pytest.fixture
def directory() -> Iterator[Path]:
    path = Path(create_private_directory())
    yield path
    shutil.rmtree(path)


class Pair:
    """A plugin server and a client that is connected to it."""

    def __init__(self, directory: Path, count: int = 8) -> None:
        self.plugin = Plugin(GPU, make_devices(count, 2))
        self.server = PluginServer(str(directory / "gpu.sock"), lambda: self.plugin)
        self.server.start()
        self.client = PluginClient(self.server.path)
        self.client.dial(10)

    def round_trip(self) -> None:
        self.client.call(Call(GPU, "", "GetDevicePluginOptions"))

    def baseline(self) -> Baseline:
        return Baseline("a gRPC round trip", median_wall_time(self.round_trip, 100))

    def close(self) -> None:
        self.client.close()
        self.server.stop()


@pytest.fixture
def pair(directory: Path) -> Iterator[Pair]:
    pair = Pair(directory)
    yield pair
    pair.close()


def test_round_trip(benchmark, measure, pair):
    benchmark(pair.round_trip)
    thread = Baseline(
        "starting a thread", median_wall_time(lambda: threading.Thread(target=lambda: None).start())
    )
    measure("gRPC: a round trip", median_wall_time(pair.round_trip, 200), thread)


def test_health_change_until_the_list_arrives(benchmark, measure, pair):
    arrived = threading.Event()
    pair.client.list_and_watch(lambda _: arrived.set(), lambda _: None)
    arrived.wait()

    def flip() -> None:
        arrived.clear()
        pair.server.changed()
        assert arrived.wait(10)

    benchmark(flip)
    measure("gRPC: from a health change until the list arrives", median_wall_time(flip), pair.baseline())


def test_register_to_allocatable(benchmark, measure, directory):
    """This covers dialing the plugin, getting its options and receiving its first list."""
    took: list[float] = []

    def register() -> None:
        seen = threading.Event()
        lines: dict[str, float] = {}

        def record_line(line: dict[str, object]) -> None:
            lines.setdefault(str(line["event"]), time.perf_counter())
            if line["event"] == "node status":
                seen.set()

        kubelet_directory = directory / str(len(took))
        tool = KubeletTool(str(kubelet_directory), 0, record_line)
        loop = threading.Thread(target=tool.run)
        loop.start()
        plugin = PluginThread(Plugin(GPU, make_devices(8, 2)), str(kubelet_directory))
        plugin.start()
        assert seen.wait(10)
        took.append(lines["node status"] - lines["register"])
        plugin.stop()
        tool.post("quit")
        loop.join()

    benchmark.pedantic(register, rounds=10)
    pair = Pair(directory)
    round_trip = pair.baseline()
    pair.close()
    measure(
        "gRPC: from Register until the devices are allocatable",
        statistics.median(took),
        round_trip,
        at_most=20,
    )


def test_decoding_10000_devices(benchmark, measure):
    method = METHODS["ListAndWatch"]
    devices = make_devices(10_000, 2)
    data = method.encode_response(type(method.decode_response(b""))(devices))
    assert benchmark(lambda: method.decode_response(data).devices) == devices
    alone = median_wall_time(lambda: tuple(Device(d.id, d.health, d.numa_nodes) for d in devices), 10)
    decode = median_wall_time(lambda: method.decode_response(data), 10)
    measure("gRPC: decode a list of 10,000 devices", decode, Baseline("creating the Device objects", alone))


def test_plugin_process_startup(benchmark, measure, directory):
    def start() -> None:
        command = [
            sys.executable,
            "-m",
            "kubedev",
            "plugin",
            "--kubelet-socket",
            f"{directory}/kubelet.sock",
        ]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL)
        assert process.stdout
        assert b"away" in process.stdout.readline()
        process.kill()
        process.wait()
        process.stdout.close()

    def import_grpc() -> None:
        subprocess.run([sys.executable, "-c", "import grpc, google.protobuf.message"], check=True)

    benchmark.pedantic(start, rounds=3)
    if benchmark.enabled:
        baseline = Baseline("importing gRPC and protobuf", median_wall_time(import_grpc, 5))
        measure("Startup: kubedev plugin, until it serves", median_wall_time(start, 5), baseline)


def test_call_on_the_in_memory_transport(benchmark, measure, pair):
    from kubedev.wire.memory import MemoryTransport
    from kubedev.wire.memory_plugin import MemoryPlugin

    transport = MemoryTransport()
    transport.listen(lambda _, reply: reply(None))
    plugin = MemoryPlugin(pair.plugin, transport)
    plugin.start()
    client = transport.connect(plugin.socket)
    call = Call(GPU, plugin.socket, "GetDevicePluginOptions", Empty())
    assert benchmark(lambda: client.call(call)) == pair.plugin.options
    measure(
        "Cluster: a plugin call on the in-memory transport",
        median_wall_time(lambda: client.call(call), 100),
        pair.baseline(),
    )
