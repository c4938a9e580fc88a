"""How long the device manager takes, as a multiple of one plain set difference of the same size.

Figures are ratios to that difference, timed in the same run: they mean the same on every machine. Kubernetes' own
device manager takes 0.55 ms for the allocation, on a machine where the set difference of 1,024 ids takes
about 0.0065 ms. Goal: at most twice that.
"""

from collections.abc import Callable, Iterable
from time import process_time

import pytest
from pytest_benchmark.fixture import BenchmarkFixture

from kubedev.api.messages import (
    HEALTHY,
    AllocateResponse,
    Answer,
    Call,
    ContainerAllocateResponse,
    Device,
    PreferredAllocationResponse,
    run_to_completion,
)
from kubedev.core.checkpoint import checkpoint_text
from kubedev.core.device_manager import allocate
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.list_and_watch import list_and_watch
from tests.support.node_world import GPU, pod
from tests.vectors.fake_plugin import connect

GO_RATIO = 0.55 / 0.0065  # Go's time over the set difference's
PREFERRED = PreferredAllocationResponse((tuple(f"d{i}" for i in range(128, 136)),))


def devices(count: int) -> tuple[Device, ...]:
    """Healthy devices, spread over eight NUMA nodes."""
    return tuple(Device(f"d{i}", HEALTHY, (i * 8 // count,)) for i in range(count))


def best(run: Callable[[], object], rounds: int = 20) -> float:
    """The shortest CPU time of several rounds, in seconds."""
    times = []
    for _ in range(rounds):
        start = process_time()
        run()
        times.append(process_time() - start)
    return min(times)


def set_difference(ids: Iterable[Device]) -> float:
    """The baseline: what is left of all ids without eight of them."""
    all_ids = frozenset(device.id for device in ids)
    eight = frozenset(sorted(all_ids)[:8])
    return best(lambda: all_ids - eight, rounds=200)


def report(
    benchmark: BenchmarkFixture, capsys: pytest.CaptureFixture[str], what: str, ratio: float, goal: str
) -> None:
    benchmark.extra_info["set differences"] = ratio
    with capsys.disabled():
        print(f"\n  {what}: {ratio:.0f} set differences of that size; {goal}")


def plugin(call: Call) -> Answer:
    if call.method == "GetPreferredAllocation":
        return PREFERRED
    return AllocateResponse((ContainerAllocateResponse(),))


def test_allocate_8_of_1024_with_a_hint(
    benchmark: BenchmarkFixture, capsys: pytest.CaptureFixture[str]
) -> None:
    listed = devices(1024)
    state = list_and_watch(connect(DeviceManagerState(), GPU), GPU, listed)
    wants = pod("p", gpu=8)

    def run() -> object:
        return run_to_completion(allocate(state, wants, wants.containers[0], [wants], affinity=0b10), plugin)

    after, decision = benchmark(run)
    assert decision.error is None
    assert after.allocated_devices[GPU] == {f"d{i}" for i in range(128, 136)}
    ratio = best(run) / set_difference(listed)
    report(
        benchmark, capsys, "allocate 8 of 1,024", ratio, f"Go {GO_RATIO:.0f}, goal at most {2 * GO_RATIO:.0f}"
    )


def test_a_list_of_10000_devices(benchmark: BenchmarkFixture, capsys: pytest.CaptureFixture[str]) -> None:
    listed = devices(10_000)
    state = connect(DeviceManagerState(), GPU)
    after = benchmark(list_and_watch, state, GPU, listed)
    assert len(after.healthy_devices[GPU]) == 10_000
    ratio = best(lambda: list_and_watch(state, GPU, listed)) / set_difference(listed)
    report(benchmark, capsys, "a list of 10,000", ratio, "goal at most 20")


def test_the_checkpoint_of_10000_devices(
    benchmark: BenchmarkFixture, capsys: pytest.CaptureFixture[str]
) -> None:
    """Rendered only when it is to be written to a disk: nearly all of it is the checksum, byte by byte."""
    listed = devices(10_000)
    state = list_and_watch(connect(DeviceManagerState(), GPU), GPU, listed)
    text = benchmark(checkpoint_text, state)
    assert text is not None
    assert text.count('"d') == 10_000
    ratio = best(lambda: checkpoint_text(state)) / set_difference(listed)
    report(benchmark, capsys, "its checkpoint as text", ratio, "goal at most 150")
