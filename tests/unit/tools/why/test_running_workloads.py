"""`place` and `why -f` with a manifest whose workloads or pods are already running, as in a Helm upgrade."""

import json

import pytest

from kubedev.__main__ import main
from kubedev.tools.dump.scheduler_view import SchedulerView
from tests.support.replicas import template, workload
from tests.support.why_world import dump, node, pod
from tests.unit.tools.why.reports import mentions

NODES = [node(f"gpu-{number}", cpu="64", gpu="8") for number in (1, 2)]
each_command = pytest.mark.parametrize("command", ["place", "why"])


@pytest.fixture
def run(tmp_path, capsys):
    def run(command, existing, *manifests):
        files = dump(tmp_path, *NODES, *existing), dump(tmp_path, *manifests, name="new.json")
        main([command, files[0], "-f", files[1], "--json"])
        return json.loads(capsys.readouterr().out)

    return run


def running(kind, name="serve", on="gpu-1", labels=None):
    """Return a running pod with one GPU that belongs to a workload."""
    found = pod(f"{name}-{on}", on, gpu="1")
    found["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": "1"}
    if kind == "Deployment":
        kind, name, labels = "ReplicaSet", f"{name}-abc", {"pod-template-hash": "abc"}
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
    found["metadata"] |= {"labels": {"app": "serve", **(labels or {})}, "ownerReferences": [owner]}
    return found


def named(name, manifest):
    return manifest | {"metadata": {"name": name}}


def job(gpus=8, pods=1, **spec):
    return named("train", workload("Job", pods, gpus=gpus, **spec))


@each_command
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_second_copy_of_the_replicas_doesnt_make_a_job_certain_to_fail(run, command, kind):
    assert run(command, [running(kind)], job())["certain"]
    report = run(command, [running(kind)], workload(kind, 1), job())
    assert mentions(report["uncertain"], kind, "default/serve")


@each_command
@pytest.mark.parametrize("replicas", [0, 1])
def test_a_job_may_fit_once_a_workload_is_scaled_down(run, command, replicas):
    existing = [running("Deployment"), running("Deployment", on="gpu-2")]
    report = run(command, existing, workload("Deployment", replicas), job())
    assert mentions(report["uncertain"], "default/serve")


@each_command
def test_one_warning_names_only_the_workloads_that_are_running(run, command):
    existing = [running("Deployment", "api"), running("StatefulSet", "cache"), running("Deployment", "other")]
    names = {"api": "Deployment", "cache": "StatefulSet", "new": "Deployment"}
    manifests = [named(name, workload(kind, 1)) for name, kind in names.items()]
    (warning,) = (
        line for line in run(command, existing, *manifests, job())["uncertain"] if "default/api" in line
    )
    assert [name for name in (*names, "other") if mentions(warning, f"default/{name}")] == ["api", "cache"]


@each_command
def test_a_workload_is_recognized_if_its_pods_have_another_owner(run, command):
    group = {
        "apiVersion": "leaderworkerset.x-k8s.io/v1",
        "kind": "LeaderWorkerSet",
        "metadata": {"name": "serve"},
        "spec": {"replicas": 1, "leaderWorkerTemplate": {"size": 1, "workerTemplate": template()}},
    }
    existing = [running("StatefulSet", labels={"leaderworkerset.sigs.k8s.io/name": "serve"})]
    assert mentions(run(command, existing, group, job())["uncertain"], "LeaderWorkerSet", "default/serve")


@each_command
@pytest.mark.parametrize(
    "manifest",
    [job(gpus=16), job(nodeSelector={"pool": "typo"}), job(schedulingGates=[{"name": "wait"}]), job(gpus=1)],
    ids=["too large", "no such node", "gated", "fits"],
)
def test_an_answer_that_the_running_workload_cant_change_stays_certain(run, command, manifest):
    assert run(command, [running("Deployment")], workload("Deployment", 1), manifest)["certain"]


@each_command
def test_a_job_stays_certain_to_fail_if_other_workloads_are_in_its_way(run, command):
    others = [running("Deployment", "other", on) for on in ("gpu-1", "gpu-2")]
    assert run(command, [running("Deployment"), *others], workload("Deployment", 1), job())["certain"]


@each_command
def test_a_workloads_own_pods_get_only_one_warning(run, command):
    existing = [running("Deployment"), running("Deployment", on="gpu-2")]
    assert len(run(command, existing, workload("Deployment", 2, gpus=8))["uncertain"]) == 1


def test_more_pods_without_a_node_need_no_more_scheduling_cycles(run, monkeypatch):
    cycles, decide = [], SchedulerView.decide

    def counting(view, pod, *arguments, **options):
        cycles.append(pod.name)
        return decide(view, pod, *arguments, **options)

    def count_cycles(pods):
        cycles.clear()
        run("place", [running("Deployment")], workload("Deployment", 1), job(gpus=16, pods=pods))
        return len(cycles)

    monkeypatch.setattr(SchedulerView, "decide", counting)
    assert count_cycles(40) == count_cycles(1)


@each_command
@pytest.mark.parametrize(
    "manifests",
    [
        [pod("serve-0"), pod("web")],
        [pod("serve-0", "gpu-2")],
        [workload("StatefulSet", 60, gpus=0)],
    ],
    ids=["pods", "a pod that sets nodeName", "many replicas"],
)
def test_a_running_pod_with_a_new_pods_name_doesnt_need_a_uid(run, command, manifests):
    handwritten, stored = pod("serve-0", "gpu-1"), pod("serve-0", "gpu-1")
    stored["metadata"]["uid"] = "1"
    assert run(command, [handwritten], *manifests) == run(command, [stored], *manifests)
