"""The memory, threads and exit time of `kubedev kubelet` and of a cluster while a plugin misbehaves.

With --benchmark-enable, a flood lasts 16 seconds and a storm has 1,000 calls. An ordinary run uses 4 and 200.
KUBEDEV_FLOOD_SECONDS and KUBEDEV_STORM_CALLS override both.
"""

import os
import signal
import subprocess
import sys
import threading
import time
from contextlib import contextmanager
from pathlib import Path

import psutil
import pytest

from kubedev.api.messages import RegisterRequest
from kubedev.wire.socket_dir import create_private_directory
from kubedev.wire.temp_dirs import remove_folder
from tests.contract.flood import Flood
from tests.support.measurements import Baseline

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("what", ["kubelet", "cluster"])]

NAMES = {"kubelet": "kubedev kubelet", "cluster": "a Cluster"}
CLUSTER = """
import select, sys
from kubedev import Cluster
cluster = Cluster(nodes=1, transport="grpc", plugins="thread")
try:
    print(*cluster.directories.values(), flush=True)
    # Wake up regularly, because a blocked main thread misses a signal that another thread receives.
    while not select.select([sys.stdin], [], [], 0.1)[0]:
        pass
except KeyboardInterrupt:
    cluster.close()
"""


@contextmanager
def running_target(measure, what, load, devices, flooding):
    """Yield a kubelet's process and a plugin that is connected to it, and then measure how long Ctrl-C takes."""
    directory = create_private_directory()
    command = ["-m", "kubedev", "kubelet", "--dir", directory] if what == "kubelet" else ["-c", CLUSTER]
    started = time.monotonic()
    process = subprocess.Popen(
        [sys.executable, *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
    with process:
        try:
            first = process.stdout.readline()
            startup = time.monotonic() - started
            threading.Thread(target=process.stdout.read, daemon=True).start()
            flood = Flood(Path(directory if what == "kubelet" else first.strip()), devices, flooding)
            yield psutil.Process(process.pid), flood
            interrupted = time.monotonic()
            process.send_signal(signal.SIGINT)
            assert process.wait(120) == 0
            took = time.monotonic() - interrupted
            flood.server.stop()
        finally:
            process.kill()
            remove_folder(directory)
    measure(f"Overload: Ctrl-C in {NAMES[what]} after {load}", took, Baseline("its startup", startup))


@pytest.mark.parametrize("devices", [100, 20_000])
def test_memory_under_a_flood(benchmark, measure, what, devices):
    seconds = float(os.environ.get("KUBEDEV_FLOOD_SECONDS", 16 if benchmark.enabled else 4))
    load = f"a {seconds:g} s flood of lists with {devices:,} devices"
    memory = []
    with running_target(measure, what, load, devices, flooding=True) as (process, _):

        def run():
            for _ in range(2):
                time.sleep(seconds / 2)
                memory.append(process.memory_info().rss)

        benchmark.pedantic(run, rounds=1)
    halfway = Baseline("its memory halfway through", memory[0])
    # The goal is no growth. The 5% allow for the allocator's noise.
    measure(f"Overload: memory of {NAMES[what]} after {load}", memory[1], halfway, unit="bytes", at_most=1.05)


@pytest.mark.parametrize("distinct", [False, True], ids=["one resource", "many resources"])
def test_threads_under_a_registration_storm(benchmark, measure, what, distinct):
    calls = int(os.environ.get("KUBEDEV_STORM_CALLS", 1000 if benchmark.enabled else 200))
    load = f"{calls:,} Register calls for {'different resources' if distinct else 'one resource'}"
    requests = [
        RegisterRequest(endpoint="flood.sock", resource_name=f"a.com/r{n if distinct else 0}")
        for n in range(calls)
    ]
    with running_target(measure, what, load, 8, flooding=False) as (process, flood):
        threads, errors = [process.num_threads()], []

        def run():
            storm = threading.Thread(target=lambda: errors.extend(flood.register(requests)))
            storm.start()
            while storm.is_alive():
                threads.append(process.num_threads())
                storm.join(0.05)

        benchmark.pedantic(run, rounds=1)
        assert len(errors) == calls
    before = Baseline("before the calls", threads[0])
    measure(f"Overload: peak threads of {NAMES[what]} during {load}", max(threads), before, unit="threads")
