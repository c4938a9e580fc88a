"""`kubedev why job/NAME` and the like."""

import json

import pytest

from kubedev import cluster_from
from kubedev.__main__ import main
from kubedev.tools.anonymize import anonymized
from tests.support.why_world import GPU, dump, node, pod
from tests.unit.tools.why.reports import mentions
from tests.unit.tools.why.test_blind_spots import make, stored
from tests.unit.tools.why.test_device_plugins import asker
from tests.unit.tools.why.test_device_plugins import node as device_node

TEMPLATE = {"spec": {"containers": [{"name": "main", "image": "app", "resources": {"limits": {GPU: "2"}}}]}}
QUOTA_ERROR = 'pods "web-1" is forbidden: exceeded quota: zq-gpus'


def owned(obj, kind, name, **metadata):
    return stored(obj, ownerReferences=[{"kind": kind, "name": name, "controller": True}], **metadata)


def job(status=None, **spec):
    return make("Job", "tune", "batch/v1", spec={"template": TEMPLATE, **spec}, status=status or {})


def quota(used, **spec):
    status = {"hard": {f"requests.{GPU}": "4"}, "used": {f"requests.{GPU}": used}}
    return stored(make("ResourceQuota", "zq-gpus", spec=spec, status=status), namespace="default")


def condition(name, message=""):
    return {"conditions": [{"type": name, "status": "True", "message": message}]}


@pytest.fixture
def why(tmp_path, capsys):
    def run(objects, *arguments):
        status = main(["why", dump(tmp_path, node("worker"), *objects), "--json", *arguments])
        output = capsys.readouterr()
        return status, json.loads(output.out) if output.out else output.err

    return run


@pytest.mark.parametrize(
    ("argument", "kind", "owner"),
    [
        ("job/tune", "Job", "tune"),
        ("jobs.batch/tune", "Job", "tune"),
        ("deploy/tune", "ReplicaSet", "tune-abc"),
        ("sts/tune", "StatefulSet", "tune"),
        ("cj/tune", "Job", "tune-29000000"),
        ("pytorchjob/tune", "PyTorchJob", "tune"),
    ],
)
def test_the_waiting_pods_are_found_through_their_owners(why, argument, kind, owner):
    members = [pod("waiting", cpu="9"), pod("running", "worker")]
    members = [owned(one, kind, owner, labels={"pod-template-hash": "abc"}) for one in members]
    status, report = why([*members, owned(pod("stranger"), kind, "other")], argument, "-n", "default")
    assert (status, [one["pod"] for one in report["pods"]], report["certain"]) == (
        1,
        ["default/waiting"],
        True,
    )


@pytest.mark.parametrize(
    ("objects", "status", "blocked_by", "certain"),
    [
        ([job(suspend=True)], 1, "suspension", True),
        ([job(), quota("3")], 1, "quota", True),
        ([job(parallelism=2), quota("3"), owned(pod("first", "worker"), "Job", "tune")], 1, "quota", True),
        ([job(), quota("3", scopes=["Terminating"])], 1, "quota", False),
        ([job(), quota("2")], 1, "unknown", False),
        ([job(condition("Complete")), quota("4")], 0, "", True),
        ([job(condition("FailureTarget")), quota("4")], 0, "", True),
        ([job({"active": 1}), quota("4")], 1, "quota", False),
        ([job(), quota("4"), owned(pod("first", "worker"), "Job", "tune")], 0, "", True),
    ],
)
def test_a_job_without_waiting_pods(why, objects, status, blocked_by, certain):
    copy, names = anonymized(objects)
    assert "zq" not in json.dumps(copy)
    for items, name in ((objects, "tune"), (copy["items"], names.name("tune"))):
        actual, report = why(items, f"job/{name}")
        assert (actual, report["workload"]["blocked_by"], report["certain"]) == (status, blocked_by, certain)


def test_a_deployment_reports_the_error_of_its_replica_set(tmp_path):
    replica_set = make(
        "ReplicaSet", "web-abc", "apps/v1", spec={}, status=condition("ReplicaFailure", QUOTA_ERROR)
    )
    report = cluster_from(
        dump(
            tmp_path,
            node("worker"),
            owned(replica_set, "Deployment", "web"),
            make("Deployment", "web", "apps/v1", spec={}),
        )
    ).why("deploy/web")
    assert report["workload"]["blocked_by"] == "quota"
    assert QUOTA_ERROR in repr(report)


@pytest.mark.parametrize(
    ("status", "pods", "blocked_by"),
    [
        (condition("ReplicaFailure", QUOTA_ERROR), [], "quota"),
        ({"replicas": 1}, [pod("web-1", "worker")], ""),
    ],
)
def test_a_deployment_is_known_through_its_replica_sets(why, status, pods, blocked_by):
    replica_set = make("ReplicaSet", "web-abc", "apps/v1", spec={"replicas": 1}, status=status)
    members = [owned(one, "ReplicaSet", "web-abc") for one in pods]
    _, report = why([owned(replica_set, "Deployment", "web"), *members], "deploy/web")
    workload = report["workload"]
    assert (workload["wanted"], workload["blocked_by"], report["certain"]) == (1, blocked_by, True)


@pytest.mark.parametrize(
    ("jobs", "others", "blocked_by", "certain"),
    [
        ([job(suspend=True)], [], "suspension", True),
        ([job()], [quota("3")], "quota", True),
        ([job()], [owned(pod("first", "worker"), "Job", "tune")], "", True),
        ([job()], [], "unknown", False),
        ([], [], "", False),
    ],
)
def test_a_cron_job_is_blocked_if_its_job_is(why, jobs, others, blocked_by, certain):
    cron_job = make("CronJob", "nightly", "batch/v1", spec={}, status={"active": [{"name": "tune"}]})
    _, report = why([cron_job, *(owned(one, "CronJob", "nightly") for one in jobs), *others], "cj/nightly")
    assert (report["workload"]["blocked_by"], report["certain"]) == (blocked_by, certain)


def test_failed_indexes_need_no_pods(why):
    indexed = job({"failedIndexes": "0,2-3"}, completions=4, parallelism=4)
    status, report = why([indexed, quota("4"), owned(pod("second", "worker"), "Job", "tune")], "job/tune")
    assert (status, report["workload"]["wanted"]) == (0, 1)


REJECTED = {"phase": "Failed", "reason": "UnexpectedAdmissionError", "message": "Allocate failed"}


def container(state, **fields):
    return {"containerStatuses": [{"name": "main", "ready": False, "state": state}], **fields}


CRASHING = container({"waiting": {"reason": "CrashLoopBackOff"}})


@pytest.mark.parametrize(
    ("status", "fact"),
    [
        (REJECTED, "UnexpectedAdmissionError"),
        (CRASHING, "CrashLoopBackOff"),
        ({"phase": "Unknown"}, "unknown"),
        (container({"waiting": {"reason": "ErrImagePull"}}, phase="Pending"), "ErrImagePull"),
        (container({"running": {}}), "not ready"),
        (container({"terminated": {"exitCode": 3}}, phase="Failed"), "Failed"),
    ],
)
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet", "Job", "PyTorchJob"])
def test_every_pod_in_trouble_is_counted(why, status, fact, kind):
    members = [pod("fine", "worker"), *(pod(f"bad-{number}", "worker", status=status) for number in range(5))]
    _, report = why([owned(one, kind, "tune") for one in members], f"{kind}/tune")
    assert mentions(report["workload"]["lines"], "5", "worker", fact)
    assert not mentions(report["workload"]["lines"], "default/fine")


@pytest.mark.parametrize(
    ("kind", "status", "is_explained"),
    [
        ("Deployment", REJECTED, True),
        ("Deployment", CRASHING, False),
        ("StatefulSet", CRASHING, True),
        ("Job", {"phase": "Failed"}, True),
        ("Job", CRASHING, False),
    ],
)
def test_a_quota_is_suspected_only_if_the_pods_do_not_explain_the_missing_ones(
    why, kind, status, is_explained
):
    spec = {"replicas": 3, "selector": {"matchLabels": {"app": "bad"}}, "template": TEMPLATE}
    workload = job(parallelism=3) if kind == "Job" else make(kind, "tune", "apps/v1", spec=spec)
    _, report = why([workload, owned(pod("bad", "worker", status=status), kind, "tune")], f"{kind}/tune")
    assert any("ResourceQuota" in doubt for doubt in report["uncertain"]) != is_explained


@pytest.mark.parametrize(("active", "expected"), [([], (1, "admission")), ([pod("new", "worker")], (0, ""))])
def test_rejected_pods_only_block_a_workload_until_they_are_replaced(why, active, expected):
    members = [owned(one, "Job", "tune") for one in (pod("old", "worker", status=REJECTED), *active)]
    status, report = why([job(), *members], "job/tune")
    assert (status, report["workload"]["blocked_by"]) == expected


@pytest.mark.parametrize(("phase", "is_named"), [("Running", True), ("Succeeded", False)])
def test_a_node_whose_pods_hold_more_devices_than_it_offers_is_named(why, phase, is_named):
    stranger = pod("stranger", "gpus", status={"phase": phase}, gpu="3")
    member = owned(pod("first", "gpus", gpu="2"), "Job", "tune")
    _, report = why([node("gpus", gpu="4"), job(), member, stranger], "job/tune")
    assert mentions(report["workload"]["lines"], "gpus", GPU, "4", "5") == is_named


@pytest.mark.parametrize(("others", "is_named"), [([node("gpus", gpu="4")], True), ([], False)])
def test_a_node_that_has_lost_a_resource_is_named_if_other_nodes_list_it(why, others, is_named):
    _, report = why([*others, job(), owned(pod("first", "worker", gpu="2"), "Job", "tune")], "job/tune")
    assert mentions(report["workload"]["lines"], "worker", GPU) == is_named


def test_an_existing_pod_wins_over_a_workload(why):
    objects = [
        job(suspend=True),
        stored(pod("tune"), namespace="job"),
        owned(pod("executor"), "Pod", "driver"),
    ]
    assert why(objects, "job/tune")[1]["pods"][0]["pod"] == "job/tune"
    assert why(objects, "job/tune", "-n", "default")[1]["workload"]["name"] == "default/tune"
    assert why(objects, "pod/executor")[1]["pods"][0]["pod"] == "default/executor"


def test_an_unknown_or_ambiguous_workload_is_an_error(why):
    status, error = why([pod("web")], "job/tune")
    assert (status, mentions(error, "jobs")) == (2, True)
    status, error = why([job(), stored(job(), namespace="research")], "job/tune")
    assert (status, mentions(error, "default", "research")) == (2, True)


@pytest.mark.parametrize(("kind", "is_partial"), [("StatefulSet", False), ("ReplicaSet", True)])
def test_only_some_kinds_count_a_terminating_pod_in_their_status(why, kind, is_partial):
    spec = {"replicas": 2, "template": TEMPLATE}
    objects = [
        make(kind, "model", "apps/v1", spec=spec, status={"replicas": 2}),
        owned(pod("model-0", "worker"), kind, "model"),
        owned(pod("model-1", "worker"), kind, "model", deletionTimestamp="2026-03-01T02:00:00Z"),
    ]
    assert ("but the input has" in json.dumps(why(objects, f"{kind.lower()}/model")[1])) == is_partial


@pytest.mark.parametrize(
    ("resource", "can_register"),
    [("kubernetes.io/batch-cpu", False), ("spare.kubernetes.io/memory", False), ("example.com/fpga", True)],
)
def test_an_overcommitted_node_is_only_named_if_a_plugin_could_provide_the_resource(
    why, resource, can_register
):
    holders = [
        owned(asker(resource, "spare", phase="Running") | {"metadata": {"name": name}}, "Job", "tune")
        for name in ("a", "b")
    ]
    _, report = why([device_node("spare", {resource: 1}), *holders], "job/tune")
    assert (resource in json.dumps(report)) == can_register
