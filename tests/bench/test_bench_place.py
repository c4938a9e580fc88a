"""`kubedev place` against a real scheduler and an earlier release, with 2,000 pods on 1,000 nodes."""

import json
import subprocess
import sys
import time
from datetime import datetime

import pytest

from tests.bench.release import LABEL, release_folder
from tests.bench.test_bench_why import run_python
from tests.support.builders import node_document
from tests.support.control_plane import running_control_plane
from tests.support.measurements import Baseline
from tests.support.replicas import workload

GOAL = 15
GPU = "nvidia.com/gpu"


def node(number, release):
    return node_document(
        f"node-{number:04}",
        {"topology.kubernetes.io/zone": f"zone-{number % 3}"},
        allocatable={"cpu": str(32 << number % 2), "memory": "256Gi", GPU: str(4 << number % 2)},
        status={"nodeInfo": {"kubeletVersion": release}},
    )


def pod_spec(**container):
    resources = {"requests": {"cpu": "4", "memory": "16Gi"}, "limits": {GPU: "1"}}
    return {
        "restartPolicy": "Never",
        "containers": [{"name": "main", "image": "trainer", "resources": resources, **container}],
    }


def write_job(path, pods, **container):
    job = {"parallelism": pods, "completions": pods, "template": {"spec": pod_spec(**container)}}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "trainer"}, "spec": job}
    path.write_text(json.dumps(job), "utf-8")


def run_place(directory):
    """Return how many pods a fresh `kubedev place` process placed, and the seconds from its start to its exit."""
    command = [sys.executable, "-m", "kubedev", "place", "dump.json", "-f", "job.json", "--json"]
    start = time.perf_counter()
    result = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    seconds = time.perf_counter() - start
    assert result.returncode == 0, result.stdout + result.stderr
    return len(json.loads(result.stdout)["placed"]), seconds


def run_scheduler(real, count):
    """Return the seconds from the scheduler's first attempt to its last binding, which leaves out its startup."""
    real.start_scheduler("--vmodule=schedule_one=3")
    log = real.log_path("kube-scheduler")
    real.wait_for(
        lambda: log.read_text("utf-8").count("Successfully bound pod") >= count, "every pod to be bound"
    )
    lines = [line for line in log.read_text("utf-8").splitlines() if "schedule_one.go" in line]
    first, last = (datetime.strptime(line.split()[1], "%H:%M:%S.%f") for line in (lines[0], lines[-1]))
    return (last - first).total_seconds() % 86_400  # the log's clock wraps at midnight


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.benchmark(group="place")
def test_place_is_faster_than_a_real_scheduler(benchmark, measure, tmp_path):
    nodes, pods = (1_000, 2_000) if benchmark.enabled else (5, 10)
    write_job(tmp_path / "job.json", pods)
    with running_control_plane("1.34", tmp_path) as real:
        real.add_service_account("default")
        for number in range(nodes):
            real.request("POST", "/api/v1/nodes", node(number, real.version))
        succeeded, dump = real.kubectl(["get", "nodes,pods", "-A", "-o", "json"])
        assert succeeded, dump
        (tmp_path / "dump.json").write_text(dump, "utf-8")
        for number in range(pods):
            metadata = {"name": f"trainer-{number}", "namespace": "default"}
            real.create({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec()})
        theirs = run_scheduler(real, pods)
    placed, ours = benchmark.pedantic(run_place, args=(tmp_path,), rounds=1)
    assert placed == pods
    if benchmark.enabled:
        baseline = Baseline(
            "kube-scheduler 1.34, which does more work, such as calling the API server", pods / theirs
        )
        measure(
            "place: a Job of 2,000 pods on 1,000 nodes", pods / ours, baseline, unit="pods/s", at_least=GOAL
        )


@pytest.mark.benchmark(group="place")
def test_place_is_faster_than_the_earlier_release(benchmark, measure, tmp_path):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    dump, job = tmp_path / "dump.json", tmp_path / "job.json"
    nodes = [node(number, "v1.34.3") for number in range(1_000)]
    dump.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": nodes}), "utf-8")
    write_job(job, 2_000)
    command = ("-m", "kubedev", "place", str(dump), "-f", str(job), "--json")
    cost = benchmark.pedantic(run_python, args=command, rounds=1)
    before = run_python(*command, cwd=release_folder())
    assert cost.code == before.code == 0
    measure("place: CPU time for 2,000 pods on 1,000 nodes", cost.seconds, Baseline(LABEL, before.seconds))


@pytest.mark.benchmark(group="place")
def test_a_deployment_takes_a_few_times_as_long_as_a_job(benchmark, measure, tmp_path):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    dump, manifest = tmp_path / "dump.json", tmp_path / "workload.json"
    nodes = [node(number, "v1.34.3") for number in range(1_000)]
    dump.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": nodes}), "utf-8")

    def seconds(kind):
        manifest.write_text(json.dumps(workload(kind, 2_000)), "utf-8")
        costs = [run_python("-m", "kubedev", "place", str(dump), "-f", str(manifest)) for _ in range(3)]
        assert all(cost.code == 0 for cost in costs)
        return min(cost.seconds for cost in costs)

    spread = benchmark.pedantic(seconds, args=("Deployment",), rounds=1)
    label = "place: CPU time for a Deployment of 2,000 pods on 1,000 nodes"
    measure(label, spread, Baseline("a Job of the same size", seconds("Job")), at_most=7)


@pytest.mark.benchmark(group="place")
def test_pods_that_differ_and_do_not_fit_take_linear_time(benchmark, measure, tmp_path):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    dump, job = tmp_path / "dump.json", tmp_path / "job.json"
    dump.write_text(json.dumps(node(0, "v1.34.3")), "utf-8")

    def seconds(pods):
        spec = {"leaderWorkerTemplate": {"size": pods, "workerTemplate": {"spec": pod_spec()}}}
        kind = {"apiVersion": "leaderworkerset.x-k8s.io/v1", "kind": "LeaderWorkerSet"}
        job.write_text(json.dumps({**kind, "metadata": {"name": "llm"}, "spec": spec}), "utf-8")
        cost = run_python("-m", "kubedev", "place", str(dump), "-f", str(job), "--json")
        assert cost.code == 1
        return cost.seconds

    many = benchmark.pedantic(seconds, args=(10_000,), rounds=1)
    measure("place: 10,000 pods that don't fit", many, Baseline("1,000 pods", seconds(1_000)), at_most=12)


@pytest.mark.benchmark(group="place")
def test_equal_pods_that_do_not_fit_are_as_fast_with_a_large_template(benchmark, measure, tmp_path):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    dump, job = tmp_path / "dump.json", tmp_path / "job.json"
    dump.write_text(json.dumps(node(0, "v1.34.3")), "utf-8")

    def seconds(variables):
        write_job(job, 10_000, env=[{"name": f"SETTING_{n}", "value": "on"} for n in range(variables)])
        cost = run_python("-m", "kubedev", "place", str(dump), "-f", str(job), "--json")
        assert cost.code == 1
        return cost.seconds

    large = benchmark.pedantic(seconds, args=(40,), rounds=1)
    label = "place: 10,000 equal pods with 40 environment variables that don't fit"
    measure(label, large, Baseline("no environment variables", seconds(0)), at_most=1.5)
