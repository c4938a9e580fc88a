"""A report blames only what the dump shows to be at fault."""

import json
import subprocess
import sys

import pytest

from kubedev import Cluster, cluster_from
from tests.support.why_world import GPU, dump, explain, node, pod


def findings(report):
    return {each["kind"]: " ".join(each["lines"]) for each in report["findings"]}


def rejection(folder, message):
    status = {"phase": "Failed", "reason": "UnexpectedAdmissionError", "message": message}
    path = dump(folder, node("birch", gpu="2"), pod("trainer", "birch", status=status, gpu="1"))
    return explain(path, "trainer")["refusal"]


def test_a_reboot_is_named_as_a_cause_of_the_message_that_it_produces(tmp_path):
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=2)
        cluster.apply("one-gpu")
        cluster.restart_kubelet(reboot=True)
        assert "reboot" in rejection(tmp_path, cluster.pod("trainer").message)["detail"]


@pytest.mark.parametrize(
    ("error", "lab"),
    [
        ("not enough cpus available to satisfy request: requested=8, available=6", "13"),
        ("failed to allocate cpus", "13"),
        ("[memorymanager] failed to find the default preferred hint", "06"),
        ("rpc error: code = Unknown desc = failed to allocate cpus", "04"),
        ("unknown Device Plugin nvidia.com/gpu", "04"),
    ],
)
def test_an_allocation_error_leads_to_the_manager_that_raised_it(tmp_path, error, lab):
    found = rejection(tmp_path, f"Pod was rejected: Allocate failed due to {error}, which is unexpected")
    assert found["lab"].startswith(lab)
    assert ("plugin" in found["next"]) == (lab == "04")


@pytest.mark.parametrize(
    ("priority", "gpus", "kinds"),
    [
        (0, "3", {"nominated pod"}),
        (9, "1", {"nominated pod", "scattered devices"}),
        (-1, "3", {"scattered devices"}),
        (9, "0", {"scattered devices"}),
    ],
)
def test_devices_that_are_kept_for_a_nominated_pod_are_not_free(tmp_path, priority, gpus, kinds):
    nodes = [node(name, gpu="4") for name in ("ash", "birch")]
    holders = [pod(f"web-{name}", name, gpu="1") for name in ("ash", "birch")]
    urgent = pod("urgent", spec={"priority": priority}, status={"nominatedNodeName": "birch"}, gpu=gpus)
    found = findings(explain(dump(tmp_path, *nodes, *holders, urgent, pod("trainer", gpu="4")), "trainer"))
    assert found.keys() == kinds
    assert ("default/urgent" in str(found)) == ("nominated pod" in kinds)


@pytest.mark.parametrize("status", [{}, {"nominatedNodeName": "birch"}])
def test_a_terminating_holder_comes_with_its_deadline(tmp_path, status):
    holder = pod("sweep", "birch", gpu="1")
    holder["metadata"]["deletionTimestamp"] = "2025-03-04T09:00:00Z"
    trainer = pod("trainer", spec={"priority": 5}, status=status, gpu="1")
    report = json.dumps(explain(dump(tmp_path, node("birch", gpu="1"), holder, trainer)))
    assert "2025-03-04T09:00:00Z" in report
    assert "finalizer" not in report


@pytest.mark.parametrize("status", [{}, {"nominatedNodeName": "birch"}])
def test_the_first_and_last_deadlines_are_given_without_importing_kubectl(tmp_path, status):
    deadlines = [f"2025-03-04T{hour}:00:00Z" for hour in (12, 10, 11)]
    holders = [pod(f"sweep-{number}", "birch", gpu="1") for number in range(3)]
    for holder, deadline in zip(holders, deadlines, strict=True):
        holder["metadata"]["deletionTimestamp"] = deadline
    trainer = pod("trainer", spec={"priority": 5}, status=status, gpu="3")
    path = dump(tmp_path, node("birch", gpu="3"), *holders, trainer)
    command = [sys.executable, "-X", "importtime", "-m", "kubedev", "why", path, "trainer"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert [deadline in done.stdout for deadline in deadlines] == [True, True, False]
    assert "kubedev.kubectl" not in done.stderr


@pytest.mark.parametrize("capacity", ["0", "2"])
@pytest.mark.parametrize("other", [f"{GPU}.shared", f"{GPU}-memory"])
@pytest.mark.parametrize("wants_both", [False, True])
def test_a_resource_that_the_pod_also_requests_is_not_a_replacement(tmp_path, wants_both, other, capacity):
    volume = {"name": "sockets", "hostPath": {"path": "/var/lib/kubelet/device-plugins"}}
    plugin = pod("nvidia-device-plugin-k2", "birch", spec={"volumes": [volume]})
    owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "nvidia-device-plugin", "uid": "1"}
    plugin["metadata"]["ownerReferences"] = [{**owner, "controller": True}]
    birch = node("birch", capacity={GPU: capacity}, gpu="0", **{other: "8"})
    trainer = pod("trainer", gpu="1", **({other: "1"} if wants_both else {}))
    found = findings(explain(dump(tmp_path, birch, plugin, trainer)))
    assert "device plugin" in found
    assert (other in str(found)) != wants_both


def owned(name, on, day, kind, owner="web-a", status=None, **metadata):
    document = pod(name, on, status=status, gpu="1")
    reference = {"apiVersion": "apps/v1", "kind": kind, "name": owner, "uid": owner, "controller": True}
    document["metadata"] |= {
        "creationTimestamp": f"2025-03-0{day}T09:00:00Z",
        "ownerReferences": [reference] if kind else [],
        "labels": {"pod-template-hash": owner[-1]},
        **metadata,
    }
    return document


@pytest.mark.parametrize(
    ("kind", "changes", "is_named"),
    [
        ("ReplicaSet", {}, True),
        ("ReplicaSet", {"on": "ash"}, True),
        ("ReplicaSet", {"on": ""}, True),
        ("ReplicaSet", {"owner": "web-b"}, True),
        ("ReplicaSet", {"owner": "shop-a"}, False),
        ("ReplicaSet", {"day": 2}, False),
        ("ReplicaSet", {"namespace": "other"}, False),
        ("ReplicaSet", {"status": {"phase": "Failed"}}, False),
        ("ReplicaSet", {"deletionTimestamp": "2025-03-04T09:00:00Z"}, False),
        ("Job", {"status": {"phase": "Succeeded"}}, True),
        ("Job", {"owner": "web-b"}, False),
        ("Job", {"labels": {"batch.kubernetes.io/job-completion-index": "1"}}, False),
        ("DaemonSet", {}, True),
        ("DaemonSet", {"on": "ash"}, False),
        ("StatefulSet", {}, False),
        ("Node", {}, False),
        ("", {}, False),
    ],
)
def test_a_newer_pod_is_named_if_it_may_have_replaced_a_rejected_one(tmp_path, kind, changes, is_named):
    leftover = owned(
        "leftover", "birch", 2, kind, status={"phase": "Failed", "reason": "UnexpectedAdmissionError"}
    )
    other = owned("successor", **{"on": "birch", "day": 3, "kind": kind, **changes})
    path = dump(tmp_path, node("ash", gpu="1"), node("birch", gpu="1"), leftover, other)
    expected = {"pod": "default/successor", "phase": other["status"]["phase"]} if is_named else None
    assert explain(path, "leftover")["refusal"].get("newer") == expected
    advice = str(cluster_from(path).why("leftover")).partition("What to do")[2]
    assert ("successor" in advice) == is_named


@pytest.mark.parametrize(
    ("api", "kind", "is_named"),
    [
        ("v1", "ReplicationController", True),
        ("batch/v1", "Job", True),
        ("kubeflow.org/v1", "PyTorchJob", False),
        ("batch.volcano.sh/v1alpha1", "Job", False),
    ],
)
def test_only_a_built_in_owners_pods_replace_each_other(tmp_path, api, kind, is_named):
    rejected = {"phase": "Failed", "reason": "UnexpectedAdmissionError"}
    pods = [owned("worker-0", "birch", 2, kind, status=rejected), owned("worker-1", "birch", 3, kind)]
    for one in pods:
        one["metadata"]["ownerReferences"][0]["apiVersion"] = api
    path = dump(tmp_path, node("birch", gpu="2"), *pods)
    assert ("newer" in explain(path, "worker-0")["refusal"]) == is_named
