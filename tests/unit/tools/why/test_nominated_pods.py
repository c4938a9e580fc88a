"""A nominated pod counts once, and the result is uncertain if a real scheduler might not keep its room."""

import re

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


def victim(gpus):
    return gpu_pod("victim", "gpu-1", gpus, spec={"priority": -1})


def test_nominated_pods_fit_together(run):
    assert run("why sts/serve", [FULL, *replicas()])["certain"]


@each_command
@pytest.mark.parametrize("kind", ["StatefulSet", "ReplicaSet", "Job"])
def test_a_workload_may_fit_in_the_room_of_its_nominated_pods(run, command, kind):
    report = run(command, [FULL, *replicas(kind=kind)], workload(kind, 2, gpus=4))
    assert mentions(report["uncertain"], kind, "default/serve")


@each_command
def test_the_doubt_also_comes_while_the_victim_is_terminating(run, command):
    terminating = changed(victim("8"), deletionTimestamp="2026-01-01T00:00:00Z")
    report = run(command, [FULL, terminating, *replicas()], workload("StatefulSet", 2, gpus=4))
    assert mentions(report["uncertain"], "default/serve")


def new_pod(name, gpus):
    spec = gpu_pod(name, gpus=gpus)["spec"]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def test_each_of_several_identical_pods_is_recognized(run):
    existing = [FULL, nominated("second", "8", kind="")]
    manifests = [new_pod("first", "8"), new_pod("second", "8")]
    report = run("why", existing, *manifests)
    assert report["pods"][0]["same"] == ["default/second"]
    assert mentions(report["uncertain"], "Pod default/second")
    assert mentions(run("place", existing, *manifests)["uncertain"], "Pod default/second")


@each_command
@pytest.mark.parametrize("gpus", ["4", "2"], ids=["identical", "smaller"])
@pytest.mark.parametrize("status", [{}, {"status": {}}], ids=["deleted", "empty"])
def test_a_copy_without_its_status_gets_the_same_doubt_with_its_uid(run, command, gpus, status):
    existing = [FULL, nominated("second", "8", kind="")]
    without_uid = run(command, existing, new_pod("first", "4"), new_pod("second", gpus))
    with_uid = run(command, existing, new_pod("first", "4"), stored(new_pod("second", gpus)) | status)
    assert mentions(with_uid["uncertain"], "Pod default/second")
    assert with_uid["uncertain"] == without_uid["uncertain"]


@each_command
@pytest.mark.parametrize("status", [{}, {"nominatedNodeName": "gpu-1"}], ids=["before", "after"])
def test_an_unedited_export_doesnt_replace_the_nominated_pod(run, command, status):
    existing = [FULL, nominated("second", "8", kind="")]
    export = gpu_pod("second", status=status)
    report = run(command, existing, new_pod("first", "4"), export)
    assert "default/first" in report["left"] if command == "place" else not report["pods"][0]["scheduled"]
    assert report["certain"]


def test_a_running_pods_old_nomination_makes_no_difference_to_its_copy(run):
    running = gpu_pod("trainer", "gpu-1")
    once_nominated = gpu_pod("trainer", "gpu-1", status={"nominatedNodeName": "gpu-1"})
    copy = {key: value for key, value in running.items() if key != "status"}
    assert run("place", [FULL, once_nominated], copy) == run("place", [FULL, running], copy)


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


def gang(gpus, name="gang", node="gpu-1", priority=0):
    spec = {"schedulerName": "volcano", "priority": priority}
    return gpu_pod(name, "", gpus, spec=spec, status={"nominatedNodeName": node})


@pytest.mark.parametrize("command", ["why -f", "place -f", "why trainer", "why"])
@pytest.mark.parametrize(
    ("existing", "certain"),
    [
        pytest.param([gang("6")], False, id="kept out"),
        pytest.param([gang("4"), victim("4")], False, id="made to preempt"),
        pytest.param([gang("6"), victim("8")], False, id="kept from preempting"),
        pytest.param([gang("4")], True, id="fits anyway"),
        pytest.param([gang("4"), victim("8")], True, id="preempts anyway"),
        pytest.param([gang("2"), gpu_pod("busy", "gpu-1", "6")], True, id="stays out anyway"),
        pytest.param([gang("6", priority=-1)], True, id="lower priority"),
    ],
)
def test_another_schedulers_nomination_causes_a_doubt_if_it_matters(run, command, existing, certain):
    if command.endswith(" -f"):
        report = run(command.removesuffix(" -f"), [FULL, *existing], new_pod("trainer", "4"))
    else:
        report = run(command, [FULL, *existing, gpu_pod("trainer", gpus="4")])
    assert mentions(report["uncertain"], "default/gang") != certain
    if command != "why":  # Without a name, `why` also reports on volcano's pod, which is always uncertain.
        assert report["certain"] == certain


@each_command
@pytest.mark.parametrize(("kept", "matters"), [("2", False), ("4", True)])
def test_another_schedulers_nomination_matters_if_more_replicas_would_fit(run, command, kept, matters):
    report = run(command, [FULL, gang(kept)], workload("Job", 3, gpus=3))
    assert mentions(report["uncertain"], "default/gang") == matters


@each_command
def test_the_doubt_only_names_the_nominated_pods_in_the_way(run, command):
    existing = [FULL, gang("6"), gang("8", "elsewhere", "gpu-2"), gang("1", "lower", priority=-1)]
    (doubt,) = run(command, existing, new_pod("trainer", "4"))["uncertain"]
    assert re.findall(r"default/(\w+)", doubt) == ["gang"]


@each_command
def test_a_nomination_from_another_profile_of_the_same_scheduler_causes_no_doubt(run, command):
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"schedulerName": "default-scheduler"}, {"schedulerName": "volcano"}],
    }
    report = run(command, [FULL, gang("6"), configuration], new_pod("trainer", "4"))
    assert report["left"] if command == "place" else not report["pods"][0]["scheduled"]
    assert report["certain"]


@each_command
def test_another_schedulers_nomination_causes_no_doubt_if_the_cluster_agrees(run, command):
    message = "0/2 nodes are available: 2 Insufficient nvidia.com/gpu."
    failed = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    waiting = gpu_pod("trainer", gpus="4", status={"conditions": [failed]})
    assert run(command, [FULL, gang("6"), waiting], waiting)["certain"]
