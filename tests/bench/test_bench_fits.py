"""The resource fit check for a GPU pod on 5,000 nodes, in the reference and the vectorized implementation."""

import numpy as np
import pytest

from kubedev.api.requests import Resource, compute_pod_resource_request
from kubedev.core.fits import fits, requested_amounts
from kubedev.core.node_info import PodInfo
from kubedev.scheduler.vectorized.filters import free_amounts
from kubedev.scheduler.vectorized.table import Bools, Table, table_of
from tests.bench.timing import (
    REFERENCE_LOOP,
    best_cpu_time,
    gpu_nodes,
    gpu_pod,
    has_free_gpu,
)

GO_RATIO = 5.5  # single-threaded Go takes 5.5 ms on a machine where the reference loop takes about 1 ms


@pytest.fixture(scope="module")
def nodes():
    return gpu_nodes()


def test_reference_fit_check(benchmark, measure, nodes):
    request = compute_pod_resource_request(gpu_pod("new"))
    assert benchmark(lambda: [not fits(request, info) for info in nodes]) == has_free_gpu(nodes)
    seconds = best_cpu_time(lambda: [fits(request, info) for info in nodes])
    measure("Scheduler: resource fit on 5,000 nodes, one by one", seconds, REFERENCE_LOOP, at_most=GO_RATIO)


def vectorized_fits(table: Table, request: Resource) -> Bools:
    """Return the nodes on which the request fits, without the scheduler's caching."""
    fitting: Bools = np.less(table.columns["pods"], table.columns["max_pods"])
    for name, asked in requested_amounts(request):
        fitting &= asked <= free_amounts(table, name)
    return fitting


def test_vectorized_fit_check(benchmark, measure, nodes):
    request, table = compute_pod_resource_request(gpu_pod("new")), table_of(nodes)
    assert benchmark(lambda: vectorized_fits(table, request)).tolist() == has_free_gpu(nodes)
    seconds = best_cpu_time(lambda: vectorized_fits(table, request), 200)
    measure("Scheduler: resource fit on 5,000 nodes, vectorized", seconds, REFERENCE_LOOP, at_most=0.1)


def test_adding_a_pod_to_every_node(benchmark, measure, nodes):
    pod = PodInfo.of(gpu_pod("new"))
    updated = benchmark(lambda: [info.add_pod(pod) for info in nodes])
    assert all(len(new.pods) == len(old.pods) + 1 for new, old in zip(updated, nodes, strict=True))
    seconds = best_cpu_time(lambda: [info.add_pod(pod) for info in nodes])
    measure("Scheduler: add a pod to each of 5,000 cached nodes", seconds, REFERENCE_LOOP)
