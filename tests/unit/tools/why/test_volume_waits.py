"""A pod that fits stays Pending while a provisioner creates its volume."""

import shlex

import pytest

from tests.support.why_world import pod
from tests.unit.tools.why.test_shared_uids import changed, owned, run, stored, with_volume

__all__ = ["run"]  # a fixture

SELECTED = {"volume.kubernetes.io/selected-node": "gpu-1"}
SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
CLASSES = [
    {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name},
        "provisioner": provisioner,
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    for name, provisioner in {"fast": "disks.example.com", "gp2": "kubernetes.io/aws-ebs"}.items()
]


def claim(name, storage_class="fast", annotations=SELECTED):
    metadata = {"name": name, "namespace": "default", "annotations": annotations}
    spec = SPEC | {"storageClassName": storage_class}
    return stored({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})


def server(*claims, **requests):
    volumes = [{"name": f"v{n}", "persistentVolumeClaim": {"claimName": one}} for n, one in enumerate(claims)]
    return stored(pod("server", spec={"volumes": volumes}, **requests))


def waits(report):
    return [note for note in report["notes"] if "describe pvc" in note]


@pytest.mark.parametrize("command", ["why", "place"])
def test_each_provisioner_gets_one_note(run, command):
    claims = [claim("models"), claim("cache"), claim("tables", "gp2"), claim("unused")]
    csi, in_tree = waits(run(command, CLASSES + claims, server("models", "tables", "cache")))
    assert all(name in csi for name in ("disks.example.com", "default/models", "default/cache"))
    assert all(name in in_tree for name in ("ebs.csi.aws.com", "default/tables"))
    assert "unused" not in csi + in_tree


@pytest.mark.parametrize("command", ["why", "why job/tune"])
def test_identical_pods_each_wait_for_their_own_ephemeral_volume(run, command):
    volume = {"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": SPEC}}}
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "tune", "uid": "job", "controller": True}
    objects = list(CLASSES)
    for name in (f"tune-{number}" for number in range(7)):
        objects.append(stored(pod(name, spec={"volumes": [volume]}), labels={}, ownerReferences=[owner]))
        objects.append(owned(claim(f"{name}-scratch"), name))
    (note,) = waits(run(command, objects))
    assert note.count("default/tune-") == 4
    assert "3 more" in note


@pytest.mark.parametrize("command", ["why", "place"])
def test_there_is_no_note_unless_the_pod_fits_and_its_claim_has_a_node(run, command):
    assert not waits(run(command, [*CLASSES, claim("models", annotations={})], server("models")))
    assert not waits(run(command, [*CLASSES, claim("models")], server("models", cpu="999")))


def test_a_bound_claim_gets_no_note_although_it_keeps_its_annotation(run):
    waiting, bound, volume = with_volume("server")
    bound = changed(bound, annotations=bound["metadata"]["annotations"] | SELECTED)
    bound["spec"]["storageClassName"] = "fast"
    report = run("why", [*CLASSES, waiting, bound, volume])
    assert report["pods"][0]["node"]
    assert not waits(report)


def test_the_command_quotes_the_claims_name(run):
    (note,) = waits(run("why", [*CLASSES, claim("a; b"), server("a; b")]))
    assert shlex.split(note.partition("describe pvc")[2]) == ["a; b", "-n", "default"]


def test_a_claims_name_cannot_become_a_flag(run):
    (note,) = waits(run("why", [*CLASSES, claim("-A"), server("-A")]))
    assert shlex.split(note.partition("describe pvc")[2]) == ["-n", "default", "--", "-A"]
