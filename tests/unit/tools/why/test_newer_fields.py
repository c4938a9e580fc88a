"""A manifest may use the fields of its cluster's version, but typos are rejected in every version."""

import json

import pytest

from kubedev import Cluster
from kubedev.__main__ import main
from kubedev.api.manifests import ManifestError, load
from kubedev.api.versions import find_version
from tests.support.why_world import dump, node

MAIN = {"name": "main", "image": "app", "resources": {"requests": {"cpu": "3"}}}
RESTARTS = {
    "restartPolicy": "Never",
    "restartPolicyRules": [{"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}],
}
ADDED_IN_1_34 = [
    {"hostnameOverride": "web"},
    {"containers": [MAIN | RESTARTS]},
    {"initContainers": [MAIN | RESTARTS | {"name": "setup"}]},
]
KINDS = ["Pod", "Deployment", "DaemonSet", "PyTorchJob"]


def manifest(kind, spec):
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [MAIN], **spec}}
    workload = "apps/v1", {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    version, body = {
        "Pod": ("v1", template["spec"]),
        "PyTorchJob": ("kubeflow.org/v1", {"pytorchReplicaSpecs": {"Master": {"template": template}}}),
    }.get(kind, workload)
    return {"apiVersion": version, "kind": kind, "metadata": {"name": "web"}, "spec": body}


@pytest.fixture
def run(tmp_path, capsys):
    def run(version, obj, command="why"):
        """Return the exit status, and the JSON report or the error message."""
        worker = node("worker")
        worker["status"]["nodeInfo"]["kubeletVersion"] = version
        status = main([command, "--json", dump(tmp_path, worker), "-f", dump(tmp_path, obj, name="new.json")])
        output = capsys.readouterr()
        return status, output.err if status == 2 else json.loads(output.out)

    return run


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("spec", ADDED_IN_1_34)
def test_a_field_is_accepted_from_the_version_that_added_it(run, kind, spec):
    status, report = run("v1.34.3", manifest(kind, spec))
    assert (status, report["uncertain"]) == (0, [])
    status, error = run("v1.33.4", manifest(kind, spec))
    assert status == 2
    assert "unknown field" in error
    assert "1.34" in error


def test_a_simulated_cluster_runs_such_a_pod_and_keeps_its_sidecar():
    sidecar = {"name": "proxy", "image": "proxy", "restartPolicy": "Always"}
    spec = {"containers": [{"name": "main", "image": "app", **RESTARTS}], "initContainers": [sidecar]}
    text = json.dumps(manifest("Pod", spec))
    loaded = load(text, gates=find_version("1.34").gates)
    assert loaded.pods[0].containers[0].restart_policy is None
    assert loaded.pods[0].init_containers[0].restartable
    assert "restart policy" in loaded.notes[0]
    with Cluster(version="1.34") as cluster:
        assert "created" in str(cluster.kubectl("apply -f -", text))


def test_a_csi_driver_may_have_an_update_period_from_1_33():
    spec = {"nodeAllocatableUpdatePeriodSeconds": 60}
    driver = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSIDriver",
        "metadata": {"name": "ebs"},
        "spec": spec,
    }
    assert load(json.dumps(driver), gates=find_version("1.33").gates).objects
    with pytest.raises(ManifestError, match="unknown field"):
        load(json.dumps(driver))


@pytest.mark.parametrize("command", ["why", "place"])
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("field", ["workloadRef", "schedulingGroup"])
def test_a_newer_field_makes_the_answer_uncertain_on_a_newer_cluster(run, command, kind, field):
    obj = manifest(kind, {field: {"name": "gang"}})
    status, report = run("v1.35.0", obj, command)
    assert (status, report["certain"]) == (0, False)
    assert f"spec.{field}" in report["uncertain"][0]
    assert run("v1.34.3", obj, command)[0] == 2


def test_a_newer_field_is_named_even_if_the_pod_bypasses_the_scheduler(run):
    _, report = run("v1.35.0", manifest("Pod", {"workloadRef": {"name": "gang"}, "nodeName": "worker"}))
    assert "spec.workloadRef" in " ".join(report["uncertain"])


@pytest.mark.parametrize("kind", ["Pod", "Deployment"])
@pytest.mark.parametrize(
    "spec",
    [
        {"containers": [MAIN | {"resources": {"limit": {"cpu": "9"}}}]},
        {"containers": [MAIN | {"resources": {"cpu": "9"}}]},
        {"containers": [MAIN | {"resources": {"nvidia.com/gpu": "1"}}]},
        {"containers": [MAIN | {"limits": {"cpu": "9"}}]},
        {"containers": [MAIN | {"nodeSelector": {"pool": "gpu"}}]},
        {"nodeselector": {"pool": "gpu"}},
        {"toleration": []},
        {"hostnameOveride": "web"},
    ],
)
def test_typos_and_misplaced_fields_are_rejected_on_a_newer_cluster(run, kind, spec):
    status, error = run("v1.35.0", manifest(kind, spec))
    assert status == 2
    assert "unknown field" in error


def test_other_kinds_stay_strict_on_a_newer_cluster(run):
    runtime = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "kata"}}
    status, error = run("v1.35.0", runtime | {"handler": "kata", "scheduling": {"zones": ["a"]}})
    assert status == 2
    assert "scheduling.zones: unknown field" in error
