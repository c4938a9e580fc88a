"""Default spreading of pods that come straight from a template.

tests/conformance/scheduler/test_workloads.py gives the same nodes and workloads to a real control plane.
"""

import json
from collections import Counter

import pytest

from kubedev import Cluster
from kubedev.__main__ import main
from tests.support.builders import to_yaml
from tests.support.replicas import (
    LABELS,
    METADATA,
    NODES,
    OWN_CONSTRAINT,
    SPREAD_KINDS,
    neighbors,
    replicas_per_node,
    template,
    workload,
)
from tests.support.why_world import dump

ONE_EACH = {"large": 1, "medium": 1, "small": 1}
RUNNING = neighbors(
    "medium",
    labels={**LABELS, "pod-template-hash": "abc"},
    ownerReferences=[
        {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "serve-abc", "controller": True}
    ],
)
ONE_NODE = {"kubernetes.io/hostname": "large"}
each_command = pytest.mark.parametrize("command", ["place", "why"])


@pytest.fixture
def report(tmp_path, capsys):
    def run(command, existing, *new):
        manifest = ["-f", dump(tmp_path, *new, name="new.json")] if new else []
        main([command, dump(tmp_path, *NODES, *existing), *manifest, "--json"])
        return json.loads(capsys.readouterr().out)

    return run


@pytest.fixture(params=["place", "Cluster"])
def place(request, report):
    def run(manifest, existing=()):
        if request.param == "place":
            return Counter(report("place", existing, manifest)["placed"].values())
        with Cluster(nodes=1, transport="memory") as cluster:
            cluster.apply(to_yaml(*NODES, *existing, manifest))
            return replicas_per_node(cluster)

    return run


@pytest.mark.parametrize("kind", SPREAD_KINDS)
def test_replicas_are_spread(place, kind):
    assert place(workload(kind)) == ONE_EACH


def test_jobs_and_pods_with_their_own_constraints_are_not_spread(place):
    assert place(workload("Job")) == {"large": 3}
    assert place(workload("Deployment", topologySpreadConstraints=[OWN_CONSTRAINT])) == {"large": 3}


def test_other_pods_with_the_same_labels_count_for_a_statefulset_but_not_for_a_deployment(place):
    assert place(workload("Deployment"), neighbors("medium")) == ONE_EACH
    assert "medium" not in place(workload("StatefulSet"), neighbors("medium"))


@pytest.mark.parametrize(("kind", "fits"), [("Job", True), ("Deployment", False)])
def test_spread_replicas_leave_no_node_for_a_large_pod(report, kind, fits):
    trainer = {"apiVersion": "v1", "kind": "Pod", **template(gpus=8), "metadata": {"name": "trainer"}}
    assert ("default/trainer" in report("place", [], workload(kind), trainer)["placed"]) == fits
    assert report("why", [], workload(kind), trainer)["certain"] == fits


def test_a_restarted_scheduler_counts_the_running_replicas_and_leaves_their_metadata_alone(tmp_path):
    with Cluster(nodes=1, transport="memory") as cluster:
        cluster.apply(to_yaml(*NODES, workload("Deployment", 1)))
        cluster.apply("apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration")
        cluster.kubectl("apply -f -", stdin=to_yaml(workload("Deployment", 3)))
        cluster.export(tmp_path / "run.json")
        cluster.load(tmp_path / "run.json")
        assert replicas_per_node(cluster) == ONE_EACH
        pod = cluster.pod("serve-2")
        assert (pod.labels, [owner.kind for owner in pod.owner_references]) == (LABELS, ["Deployment"])


def notes_about(kind, result):
    assert result["certain"]
    return [note for note in result["notes"] if kind in note and "default/serve" in note]


@each_command
@pytest.mark.parametrize(
    ("existing", "spec", "notes"),
    [
        (RUNNING, {}, 1),
        (neighbors("medium"), {}, 0),
        (RUNNING, {"nodeSelector": ONE_NODE}, 0),
        (RUNNING, {"topologySpreadConstraints": [OWN_CONSTRAINT]}, 0),
        (
            RUNNING,
            {"topologySpreadConstraints": [OWN_CONSTRAINT | {"matchLabelKeys": ["pod-template-hash"]}]},
            1,
        ),
    ],
)
def test_a_running_deployment_gets_a_note_if_its_revision_matters(report, command, existing, spec, notes):
    assert len(notes_about("Deployment", report(command, existing, workload("Deployment", **spec)))) == notes


def test_a_pending_pod_of_a_running_deployment_gets_no_note(report):
    result = report("why", [*RUNNING[1:], {**RUNNING[0], "spec": template()["spec"]}])
    assert result["pods"][0]["feasible"] == 3
    assert not notes_about("Deployment", result)


@each_command
@pytest.mark.parametrize(("spec", "notes"), [({}, 1), ({"nodeSelector": ONE_NODE}, 0)])
def test_a_leader_worker_set_gets_a_note_if_there_is_a_choice(report, command, spec, notes):
    manifest = {
        "apiVersion": "leaderworkerset.x-k8s.io/v1",
        "kind": "LeaderWorkerSet",
        "metadata": METADATA,
        "spec": {"leaderWorkerTemplate": {"size": 3, "workerTemplate": template(**spec)}},
    }
    assert len(notes_about("LeaderWorkerSet", report(command, [], manifest))) == notes
