"""Look for leaks in a long run with a flapping plugin, short-lived pods and restarting kubelets.

    python -m tests.bench.soak            # half a minute
    python -m tests.bench.soak --minutes 20

The command regularly prints the number of rounds, history steps, threads and open file descriptors, and the resident
memory. Memory grows until the history is full (`kubedev.cluster.history.MAX_WEIGHT`). It then grows by about 20 MB
more, over about the same time, because the stored states hold messages. After that it should stay flat, apart from a
sawtooth of about 10 MB, since messages are dropped 20,000 at a time (`kubedev.cluster.journal.MIN_ITEMS`).
"""

import argparse
import gc
import os
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random

from kubedev.cluster import history
from kubedev.lab.session import Lab

GPU = "example.com/gpu"
NODE = "gpu-node-1"
POD = f"""
apiVersion: v1
kind: Pod
metadata: {{name: NAME}}
spec: {{containers: [{{name: main, image: i, resources: {{limits: {{{GPU}: 1}}}}}}]}}
"""


@dataclass(frozen=True, slots=True)
class Sample:
    """The resource usage at one moment. Memory is in megabytes."""

    seconds: float
    rounds: int
    steps: int
    memory: float
    threads: int
    descriptors: int

    def __str__(self) -> str:
        return (
            f"{self.seconds:6.0f} s {self.rounds:6d} rounds {self.steps:7d} steps {self.memory:7.1f} MB "
            f"{self.threads:3d} threads {self.descriptors:3d} descriptors"
        )


def resident() -> float:
    """Return the resident memory of this process in megabytes."""
    pages = int(Path("/proc/self/statm").read_text("utf-8").split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 1e6


def run_round(lab: Lab, number: int, random: Random) -> None:
    """Flap a device and create and delete a pod. Some rounds also kill the plugin or restart the kubelet."""
    device = f"d{random.randrange(4)}"
    for healthy in (False, True):
        lab.set_health(device, healthy, GPU, NODE)
    lab.apply(POD.replace("NAME", "web"))
    lab.delete("web", force=random.random() < 0.3)
    if number % 5 == 0:
        lab.kill_plugin(GPU, NODE)
        lab.plugin(GPU, 4, node=NODE)
    if number % 7 == 0:
        lab.restart_kubelet(NODE, reboot=number % 3 == 0)
        if number % 3 == 0:
            lab.plugin(GPU, 4, node=NODE)
    if number % 11 == 0:
        lab.advance(61)


def soak(
    seconds: float, every: float, transport: str = "grpc", max_weight: int | None = None
) -> Iterator[Sample]:
    """Run rounds for `seconds`, and yield a sample at intervals of `every` seconds and at the end."""
    if max_weight is not None:
        history.MAX_WEIGHT = max_weight
    random = Random(1)
    with Lab("soak", nodes=2, transport="grpc" if transport == "grpc" else "memory", plugins="thread") as lab:
        lab.plugin(GPU, 4, node=NODE)
        started = measured = time.monotonic()
        rounds = 0
        while time.monotonic() - started < seconds:
            rounds += 1
            run_round(lab, rounds, random)
            if time.monotonic() - measured >= every:
                measured = time.monotonic()
                yield _take_sample(started, rounds, lab)
        yield _take_sample(started, rounds, lab)


def _take_sample(started: float, rounds: int, lab: Lab) -> Sample:
    gc.collect()
    descriptors = len(os.listdir("/proc/self/fd"))
    elapsed = time.monotonic() - started
    return Sample(elapsed, rounds, len(lab.history), resident(), threading.active_count(), descriptors)


def main() -> None:
    """Run the soak test and print its samples."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--minutes", type=float, default=0.5)
    parser.add_argument("--transport", choices=("grpc", "memory"), default="grpc")
    parser.add_argument(
        "--max-weight", "--room", type=int, help="the size of the history (a smaller one fills up sooner)"
    )
    options = parser.parse_args()
    for sample in soak(
        options.minutes * 60, min(30.0, options.minutes * 20), options.transport, options.max_weight
    ):
        print(sample, flush=True)


if __name__ == "__main__":
    main()
