"""Fits over 5,000 nodes for a GPU pod, one node after another and over columns; and building the nodes' sums.

Figures are ratios to a bare loop that compares one number of each node, timed in the same run: they mean the same
on every machine. Go needs 5.5 ms for the same, single-threaded, on a machine where the bare loop takes about 1 ms.
"""

from collections.abc import Callable
from time import process_time

import numpy as np
import pytest
from pytest_benchmark.fixture import BenchmarkFixture

from kubedev.api.objects import Container, Node, Pod
from kubedev.api.quantity import Quantity
from kubedev.api.requests import Resource, compute_pod_resource_request
from kubedev.core.fits import fits
from kubedev.core.node_info import NodeInfo, PodInfo
from kubedev.scheduler.vectorized.filters import free, wanted
from kubedev.scheduler.vectorized.table import Bools, Table, table_of

GPU = "nvidia.com/gpu"
NODES, PODS = 5000, 10
GO_RATIO = 5.5  # Go's time over the bare loop's
COLUMNS_RATIO = 0.1  # the goal over columns: 0.1 ms, where Go needs 5.5 ms


def list_of(**texts: str) -> dict[str, Quantity]:
    return {GPU if name == "gpu" else name: Quantity.parse(text) for name, text in texts.items()}


def gpu_pod(name: str) -> Pod:
    requests = list_of(cpu="4", memory="16Gi", gpu="1")
    return Pod(name, uid=name, containers=(Container("app", "image", requests, requests),))


@pytest.fixture(scope="module")
def nodes() -> list[NodeInfo]:
    """Nodes of 8 GPUs, with 0 to 10 pods of one GPU: some are full."""
    pods = [PodInfo.of(gpu_pod(f"pod-{i}")) for i in range(PODS)]
    allocatable = list_of(cpu="96", memory="512Gi", gpu="8", pods="110")
    infos = []
    for i in range(NODES):
        info = NodeInfo.of(Node(f"node-{i}", allocatable=allocatable))
        for pod in pods[: i % (PODS + 1)]:
            info = info.add_pod(pod)
        infos.append(info)
    return infos


def best(run: Callable[[], object], rounds: int = 10) -> float:
    """The shortest CPU time of several rounds, in seconds."""
    times = []
    for _ in range(rounds):
        start = process_time()
        run()
        times.append(process_time() - start)
    return min(times)


def bare_loop(nodes: list[NodeInfo]) -> list[bool]:
    """What no answer about 5,000 nodes in plain Python can do without: one look at each."""
    return [
        info.allocatable.scalar_resources[GPU] - info.requested.scalar_resources.get(GPU, 0) >= 1
        for info in nodes
    ]


def test_fits_over_all_nodes(benchmark: BenchmarkFixture, nodes: list[NodeInfo]) -> None:
    request = compute_pod_resource_request(gpu_pod("new"))
    found = benchmark(lambda: [not fits(request, info) for info in nodes])
    assert found == bare_loop(nodes)
    ratio = best(lambda: [fits(request, info) for info in nodes]) / best(lambda: bare_loop(nodes))
    benchmark.extra_info.update(ratio=round(ratio, 1), goal=GO_RATIO)
    print(f"\nFits over {NODES} nodes: {ratio:.1f} times the bare loop (goal, which is Go's: {GO_RATIO})")


def fits_over(table: Table, request: Resource) -> Bools:
    """Where a pod with this request fits: `plugins.fits.fits` over all nodes, and nothing remembered."""
    fitting: Bools = np.less(table.columns["pods"], table.columns["allowed"])
    for name, asked in wanted(request):
        fitting &= asked <= free(table, name)
    return fitting


def test_fits_over_columns(benchmark: BenchmarkFixture, nodes: list[NodeInfo]) -> None:
    request, table = compute_pod_resource_request(gpu_pod("new")), table_of(nodes)
    found = benchmark(lambda: fits_over(table, request))
    assert found.tolist() == bare_loop(nodes)
    ratio = best(lambda: fits_over(table, request), 200) / best(lambda: bare_loop(nodes))
    benchmark.extra_info.update(ratio=round(ratio, 3), goal=COLUMNS_RATIO, go=GO_RATIO)
    print(
        f"\nFits over {NODES} nodes as columns: {ratio:.3f} times the bare loop "
        f"(goal: {COLUMNS_RATIO}; Go: {GO_RATIO})"
    )


def test_adding_a_pod_to_every_node(benchmark: BenchmarkFixture, nodes: list[NodeInfo]) -> None:
    pod = PodInfo.of(gpu_pod("new"))
    more = benchmark(lambda: [info.add_pod(pod) for info in nodes])
    assert all(len(new.pods) == len(old.pods) + 1 for new, old in zip(more, nodes, strict=True))
    ratio = best(lambda: [info.add_pod(pod) for info in nodes]) / best(lambda: bare_loop(nodes))
    benchmark.extra_info.update(ratio=round(ratio, 1))
    print(f"\nA pod added to each of {NODES} nodes: {ratio:.1f} times the bare loop")
