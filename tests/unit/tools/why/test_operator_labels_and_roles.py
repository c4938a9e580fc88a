"""The labels and roles of operators' pods.

The expected values come from KubeRay's `labelPod` and `mergeLabels`, the MPI operator's `defaultLabels`, and the
training operator's `setTypeNameToCamelCase`.
"""

import json

import pytest

from kubedev import Cluster
from kubedev.__main__ import main
from tests.support.why_world import dump, node

NAME, CREATED_BY = "app.kubernetes.io/name", "app.kubernetes.io/created-by"
REPLICA_TYPE = "training.kubeflow.org/replica-type"
HOST = "kubernetes.io/hostname"
MPI, MPI_V1 = (("kubeflow.org/" + version, "MPIJob", "mpiReplicaSpecs") for version in ("v2beta1", "v1"))
PYTORCH = "kubeflow.org/v1", "PyTorchJob", "pytorchReplicaSpecs"
TENSORFLOW = "kubeflow.org/v1", "TFJob", "tfReplicaSpecs"


def template(labels=None, avoids=None):
    spec = {"containers": [{"name": "main", "image": "example.com/app:1"}]}
    if avoids:
        term = {"topologyKey": HOST, "labelSelector": {"matchLabels": avoids}}
        spec["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return {"metadata": {"labels": labels}, "spec": spec}


def workload(version, kind, spec):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": "train"}, "spec": spec}


def ray(pod, labels=None):
    group = {"template": pod, "labels": labels}
    workers = [{"groupName": "gpu", "replicas": 2, **group}]
    return workload("ray.io/v1", "RayCluster", {"headGroupSpec": group, "workerGroupSpecs": workers})


def kubeflow(operator, role, pod):
    version, kind, key = operator
    return workload(version, kind, {key: {role: {"replicas": 3, "template": pod}}})


@pytest.fixture
def place(tmp_path, capsys):
    """Return a function that places a manifest on one node, and gives the number of placed pods and the doubts."""

    def run(manifest):
        (tmp_path / "new.json").write_text(json.dumps(manifest), "utf-8")
        worker = node("worker")
        worker["metadata"]["labels"] = {HOST: "worker"}
        main(["place", dump(tmp_path, worker), "-f", str(tmp_path / "new.json"), "--json"])
        report = json.loads(capsys.readouterr().out)
        return len(report["placed"]), report["uncertain"]

    return run


def apply(manifest):
    """Return the labels of each pod that a cluster creates, and its notes."""
    with Cluster(transport="memory") as cluster:
        notes = cluster.apply(json.dumps(manifest)).notes
        return [pod.labels for pod in cluster.state.store.pods.values()], " ".join(notes)


@pytest.mark.parametrize(
    ("avoids", "placed"),
    [({"tier": "gpu"}, 1), ({NAME: "kuberay"}, 1), ({CREATED_BY: "kuberay-operator"}, 1), ({NAME: "db"}, 3)],
)
def test_a_rule_sees_the_labels_that_kuberay_adds(place, avoids, placed):
    assert place(ray(template(avoids=avoids), {"tier": "gpu"})) == (placed, [])


def test_a_ray_group_overrides_its_template_which_overrides_the_defaults():
    fixed = dict.fromkeys(("ray.io/cluster", "ray.io/group", "ray.io/node-type"), "mine")
    pod = template({NAME: "template", "tier": "template", **fixed})
    (head, *workers), _ = apply(ray(pod, {"tier": "group", CREATED_BY: "group", **fixed}))
    common = {NAME: "template", "tier": "group", CREATED_BY: "group", "ray.io/cluster": "train"}
    assert head == common | {"ray.io/group": "headgroup", "ray.io/node-type": "head"}
    assert workers == [common | {"ray.io/group": "gpu", "ray.io/node-type": "worker"}] * 2


@pytest.mark.parametrize("labels", ["tier=gpu", ["gpu"], 0, {"tier": 1}, {"tier": "a b"}, {"a b": "c"}])
def test_a_ray_groups_invalid_labels_are_named_but_not_rejected(place, labels):
    pods, notes = apply(ray(template(), labels))
    assert pods == apply(ray(template()))[0]
    placed, doubts = place(ray(template(), labels))
    assert placed == 3
    for path, doubt in zip(("headGroupSpec.labels", "workerGroupSpecs[0].labels"), doubts, strict=True):
        assert path in doubt
        assert path in notes


@pytest.mark.parametrize(("operator", "placed"), [(MPI, 3), (MPI_V1, 1), (PYTORCH, 1), (TENSORFLOW, 1)])
def test_only_the_training_operator_adds_the_replica_type(place, operator, placed):
    rule = {REPLICA_TYPE: "worker"}
    assert place(kubeflow(operator, "Worker", template(avoids=rule))) == (placed, [])
    assert place(kubeflow(operator, "Worker", template(rule, avoids=rule))) == (1, [])


@pytest.mark.parametrize(
    ("operator", "known", "unknown"),
    [
        (MPI, "Launcher Worker", "Workers worker LAUNCHER Master"),
        (MPI_V1, "Launcher Worker", "Workers worker"),
        (PYTORCH, "Master Worker master WORKER", "Workers Launcher Chief"),
        (TENSORFLOW, "Chief Master PS Worker Evaluator ps Ps worker", "Workers Eval Launcher"),
    ],
)
def test_a_role_that_the_operator_lacks_is_named(place, operator, known, unknown):
    for role in known.split():
        assert place(kubeflow(operator, role, template())) == (3, [])
    for role in unknown.split():
        manifest = kubeflow(operator, role, template())
        _, (doubt,) = place(manifest)
        assert f"spec.{operator[2]}.{role}," in doubt
        assert doubt in apply(manifest)[1]
