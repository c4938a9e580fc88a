"""A key at the wrong level of a workload is rejected or named, and an operator's volumes aren't called missing."""

import json

import pytest

from kubedev import Cluster
from kubedev.__main__ import main
from tests.support.why_world import GPU, dump, node

KINDS = {
    "ReplicationController": "v1",
    **dict.fromkeys(("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet"), "apps/v1"),
    **dict.fromkeys(("Job", "CronJob"), "batch/v1"),
}
each_kind = pytest.mark.parametrize("kind", KINDS)
each_command = pytest.mark.parametrize("command", ["why", "place"])


def template(**container):
    containers = [{"name": "main", "image": "example.com/app:1", "resources": {}, **container}]
    return {"metadata": {"labels": {"app": "llm"}}, "spec": {"containers": containers}}


def workload(kind):
    spec = {"template": template(), "selector": {"matchLabels": {"app": "llm"}}}
    if kind == "ReplicationController":
        spec["selector"] = {"app": "llm"}
    elif kind.endswith("Job"):
        spec["manualSelector"], spec["template"]["spec"]["restartPolicy"] = True, "Never"
    if kind == "CronJob":
        spec = {"schedule": "@daily", "jobTemplate": {"metadata": {}, "spec": spec}}
    return {"apiVersion": KINDS[kind], "kind": kind, "metadata": {"name": "llm"}, "spec": spec}


def spec_path(kind):
    return "spec.jobTemplate.spec" if kind == "CronJob" else "spec"


def put(manifest, path, value):
    *parents, key = path.split(".")
    part = manifest
    for name in parents:
        part = part[name.removesuffix("[0]")][0] if name.endswith("[0]") else part[name]
    part[key] = value
    return manifest


@pytest.fixture
def ask(tmp_path, capsys):
    """Return a function that gives the doubts about a manifest as a list, or the error as a string."""

    def run(manifest, command="why", version="1.34"):
        (tmp_path / "new.json").write_text(json.dumps(manifest), "utf-8")
        arguments = ["-f", str(tmp_path / "new.json"), "--json", "--kubernetes-version", version]
        status = main([command, dump(tmp_path, node("worker")), *arguments])
        output = capsys.readouterr()
        return output.err if status == 2 else json.loads(output.out)["uncertain"]

    return run


def notes(manifest, controllers=False):
    with Cluster(version="1.34", controllers=controllers, transport="memory") as cluster:
        applied = cluster.apply(json.dumps(manifest))
        assert cluster.state.store.pods
        return " ".join(applied.notes)


@each_kind
@pytest.mark.parametrize(
    ("resources", "message"),
    [
        ({"limits": {GPU: 1}}, f'limits[{GPU}]: Unsupported value: "{GPU}"'),
        ({"limits": {"cpu": 1}, "requests": {"cpu": 2}}, "must be less than or equal to cpu limit of 1"),
    ],
)
def test_invalid_pod_level_resources_are_rejected_by_the_tools_and_noted_by_a_cluster(
    ask, kind, resources, message
):
    path = f"{spec_path(kind)}.template.spec.resources"
    manifest = put(workload(kind), path, resources)
    for text in (ask(manifest), ask(manifest, "place"), notes(manifest), notes(manifest, controllers=True)):
        assert path in text
        assert message in text
    assert isinstance(ask(manifest, version="1.33"), list), "that API server drops the field"
    valid = put(workload(kind), path, {"limits": {"cpu": 1}})
    assert (ask(valid), path in notes(valid)) == ([], False)


def places():
    for kind in KINDS:
        paths = ["", "metadata.", f"{spec_path(kind)}.template.metadata."]
        if kind != "ReplicationController":
            paths.append(f"{spec_path(kind)}.selector.")
        if kind == "CronJob":
            paths += ["spec.jobTemplate.", "spec.jobTemplate.metadata."]
        yield from ((kind, path) for path in paths)


@pytest.mark.parametrize(("kind", "place"), list(places()))
@pytest.mark.parametrize("key", ["replicas", "lables"])
def test_an_unknown_field_around_the_template_is_named_but_not_rejected(ask, kind, place, key):
    manifest = put(workload(kind), place + key, 3)
    for command in ("why", "place"):
        (doubt,) = ask(manifest, command)
        assert f" {place}{key}," in doubt
    assert doubt in notes(manifest)
    assert doubt in notes(manifest, controllers=True)


@each_kind
def test_what_kubectl_printed_raises_no_doubt_until_a_key_is_misplaced(ask, kind):
    manifest = workload(kind) | {"status": {}}
    manifest["metadata"] |= {"uid": "1", "generation": 2, "managedFields": [], "fromANewerVersion": "a"}
    put(manifest, f"{spec_path(kind)}.template.metadata.creationTimestamp", None)
    assert ask(manifest) == []
    assert len(ask(put(manifest, "replicas", 3))) == 1


def operators_workload(kind, mounted):
    pod = template(volumeMounts=[{"name": mounted, "mountPath": "/data"}])
    pod["spec"]["volumes"] = [{"name": "scratch", "emptyDir": {}}]
    claims = [{"metadata": {"name": "weights"}, "spec": {"accessModes": ["ReadWriteOnce"]}}]
    if kind == "JobSet":
        job = {"name": "workers", "template": {"spec": {"template": pod}}}
        spec = {"replicatedJobs": [job], "volumeClaimPolicies": [{"templates": claims}]}
    else:
        spec = {"leaderWorkerTemplate": {"size": 2, "workerTemplate": pod, "volumeClaimTemplates": claims}}
    return {
        "apiVersion": f"{kind.lower()}.x-k8s.io/v1",
        "kind": kind,
        "metadata": {"name": "llm"},
        "spec": spec,
    }


@each_command
@pytest.mark.parametrize(
    ("kind", "field"), [("JobSet", "volumeClaimPolicies"), ("LeaderWorkerSet", "volumeClaimTemplates")]
)
def test_a_mount_may_name_a_claim_that_the_operator_creates(ask, command, kind, field):
    for mounted in ("weights", "scratch"):
        (doubt,) = ask(operators_workload(kind, mounted), command)
        assert field in doubt
    assert 'Not found: "weigths"' in ask(operators_workload(kind, "weigths"), command)


@pytest.mark.parametrize(
    "path", ["replicas", "spec.leaderWorkerTemplate.workerTemplate.metadata.nodeSelector"]
)
def test_a_misplaced_key_is_named_in_an_operators_workload_too(ask, path):
    doubts = ask(put(operators_workload("LeaderWorkerSet", "scratch"), path, {}))
    assert sum(f" {path}," in doubt for doubt in doubts) == 1


def custom_workload(name, **container):
    version, kind = name.split()
    role = {"replicas": 2, "template": template(**container)}
    spec = {
        "JobSet": {
            "replicatedJobs": [{"name": "a", "template": {"metadata": {}, "spec": {"template": template()}}}]
        },
        "PyTorchJob": {"pytorchReplicaSpecs": {"Master": role}, "nprocPerNode": "2"},
        "TFJob": {"tfReplicaSpecs": {"Chief": role}, "enableDynamicWorker": True},
        "MPIJob": {"mpiReplicaSpecs": {"Launcher": role, "Worker": role}, "slotsPerWorker": 2},
        "RayCluster": {
            "headGroupSpec": {"template": template(**container), "serviceType": "ClusterIP"},
            "workerGroupSpecs": [{"groupName": "gpu", "priority": 1, **role}],
        },
    }[kind]
    return {"apiVersion": version, "kind": kind, "metadata": {"name": "llm"}, "spec": spec}


JOBSET, MPI, RAY = "jobset.x-k8s.io/v1alpha2 JobSet", "kubeflow.org/v2beta1 MPIJob", "ray.io/v1 RayCluster"


@pytest.mark.parametrize(
    ("name", "path"),
    [
        (JOBSET, "spec.replicas"),
        (JOBSET, "spec.replicatedJobs[0].template.parallelism"),
        (JOBSET, "spec.replicatedJobs[0].template.metadata.parallelism"),
        ("kubeflow.org/v1 PyTorchJob", "spec.Worker"),
        ("kubeflow.org/v1 TFJob", "spec.Worker"),
        ("kubeflow.org/v1 MPIJob", "spec.Worker"),
        (MPI, "spec.Worker"),
        (MPI, "spec.cleanPodPolicy"),
        (RAY, "spec.replicas"),
        (RAY, "spec.headGroupSpec.workerGroupSpecs"),
    ],
)
def test_a_misplaced_key_in_an_operators_spec_is_named_but_not_rejected(ask, name, path):
    manifest = custom_workload(name)
    assert ask(manifest) == []
    put(manifest, path, 4)
    for command in ("why", "place"):
        (doubt,) = ask(manifest, command)
        assert f" {path}," in doubt
    assert doubt in notes(manifest)


def test_an_mpi_job_has_the_fields_of_its_version(ask):
    assert ask(put(custom_workload("kubeflow.org/v1 MPIJob"), "spec.cleanPodPolicy", "All")) == []


@pytest.mark.parametrize("value", [{"metadata": {"name": "weights"}}, "weights", ["weights"]])
@pytest.mark.parametrize(
    ("kind", "path"),
    [
        ("JobSet", "spec.volumeClaimPolicies"),
        ("LeaderWorkerSet", "spec.leaderWorkerTemplate.volumeClaimTemplates"),
    ],
)
def test_malformed_claims_are_rejected_by_the_tools_and_noted_by_a_cluster(ask, kind, path, value):
    manifest = put(operators_workload(kind, "weights"), path, value)
    assert path.rpartition(".")[2] in notes(manifest)
    assert path in ask(manifest)


MOUNTS = [{"name": "from-operator", "mountPath": "/data"}]


@each_command
@pytest.mark.parametrize("name", [MPI, RAY])
def test_a_volume_that_the_operator_may_add_gives_one_doubt(ask, command, name):
    (doubt,) = ask(custom_workload(name, volumeMounts=MOUNTS), command)
    assert "from-operator" in doubt


def test_no_volume_is_assumed_for_another_operator_or_a_plain_pod(ask):
    owner = {"apiVersion": "ray.io/v1", "kind": "RayCluster", "name": "llm", "uid": "1"}
    pod = {"apiVersion": "v1", "kind": "Pod", **template(volumeMounts=MOUNTS)}
    pod["metadata"] = {"name": "head", "ownerReferences": [owner]}
    for manifest in (pod, custom_workload("kubeflow.org/v1 TFJob", volumeMounts=MOUNTS)):
        assert 'Not found: "from-operator"' in ask(manifest)
