"""A pod that has preempted others counts once, and `-f` can't be sure that its replacement doesn't fit."""

import pytest

from tests.support.replicas import workload
from tests.unit.tools.why.reports import mentions
from tests.unit.tools.why.test_running_workloads import each_command, named
from tests.unit.tools.why.test_shared_uids import changed, gpu_pod, run, stored

__all__ = ["run"]  # a fixture

FULL = stored(gpu_pod("full", "gpu-2"))  # This leaves the eight GPUs of gpu-1.


def nominated(name, gpus="4", kind="StatefulSet", priority=0):
    found = gpu_pod(name, gpus=gpus, spec={"priority": priority}, status={"nominatedNodeName": "gpu-1"})
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": "serve", "uid": "serve", "controller": True}
    return stored(found, ownerReferences=[owner] if kind else [])


def replicas(**options):
    return [nominated(f"serve-{number}", **options) for number in range(2)]


def test_nominated_pods_fit_together(run):
    assert run("why sts/serve", [FULL, *replicas()])["certain"]


@each_command
@pytest.mark.parametrize("kind", ["StatefulSet", "ReplicaSet", "Job"])
def test_a_workload_may_fit_in_the_room_of_its_nominated_pods(run, command, kind):
    report = run(command, [FULL, *replicas(kind=kind)], workload(kind, 2, gpus=4))
    assert mentions(report["uncertain"], kind, "default/serve")


@each_command
def test_the_doubt_also_comes_while_the_victim_is_terminating(run, command):
    victim = stored(gpu_pod("victim", "gpu-1", spec={"priority": -1}))
    terminating = changed(victim, deletionTimestamp="2026-01-01T00:00:00Z")
    report = run(command, [FULL, terminating, *replicas()], workload("StatefulSet", 2, gpus=4))
    assert mentions(report["uncertain"], "default/serve")


@each_command
def test_each_of_several_identical_pods_is_recognized(run, command):
    existing = [FULL, nominated("second", "8", kind="")]
    manifests = [gpu_pod(name) | {"metadata": {"name": name}} for name in ("first", "second")]
    assert mentions(run(command, existing, *manifests)["uncertain"], "Pod default/second")


def test_other_pods_dont_get_the_room_of_nominated_pods(run):
    rival = named("rival", workload("Job", 1, gpus=4))
    report = run("place", [FULL, *replicas()], rival, workload("StatefulSet", 2, gpus=4))
    assert not report["placed"]


@each_command
@pytest.mark.parametrize(
    ("existing", "manifest"),
    [
        (replicas(), workload("StatefulSet", 2, gpus=16)),
        (replicas(), named("rival", workload("StatefulSet", 2, gpus=4))),
        ([nominated("serve-0", "1"), nominated("other", "7", kind="")], workload("StatefulSet", 1, gpus=4)),
    ],
    ids=["too large", "another workload", "another pod's nomination"],
)
def test_an_answer_that_its_own_nominations_cant_change_stays_certain(run, command, existing, manifest):
    report = run(command, [FULL, *existing], manifest)
    assert report["left"] if command == "place" else not report["pods"][0]["scheduled"]
    assert report["certain"]


def test_a_nomination_with_a_lower_priority_is_in_no_pods_way(run):
    report = run("place", [FULL, *replicas(priority=-1)], workload("StatefulSet", 3, gpus=4))
    assert len(report["placed"]) == 2
    assert report["certain"]
