"""While pods wait for their volumes, one note says that the answers are approximate."""

import pytest

from kubedev.tools.why._reservations import APPROXIMATE
from tests.unit.tools.why.test_shared_uids import changed, gpu_pod, run
from tests.unit.tools.why.test_unbound_pods import (
    FULL,
    RACKS,
    VOLUMES,
    cluster,
    commands,
    new,
    spread_pods,
    waiting,
)
from tests.unit.tools.why.test_volume_waits import CLASSES, claim

__all__ = ["run"]  # a fixture

NOMINATED = {"nominatedNodeName": "gpu-1"}


def notes(report):
    return [note for note in report["notes"] if APPROXIMATE in note]


@commands
@pytest.mark.parametrize("gpus", ["1", "9"])
def test_one_note_names_four_pods_whatever_the_verdict(run, command, gpus):
    report = run(command, [*RACKS, *CLASSES, *spread_pods(6)], new("rival", gpus))
    (note,) = notes(report)
    assert note.count("default/db-") == 4
    assert report["certain"]


@commands
@pytest.mark.parametrize("sizes", ["4", "22"])
def test_a_doubt_about_held_room_takes_the_place_of_the_note(run, command, sizes):
    assert not notes(
        run(command, cluster(waiting()), *(new(f"new-{n}", gpus) for n, gpus in enumerate(sizes)))
    )


def test_the_note_only_names_the_pods_that_the_report_doesnt_cover(run):
    objects = [*RACKS, *CLASSES, *spread_pods(6)]
    assert not notes(run("why", objects))
    (note,) = notes(run("why db-0", objects))
    assert "db-0" not in note
    assert "db-1" in note
    assert not notes(run("why", cluster(waiting(status=NOMINATED)), new("rival", "4")))


@commands
@pytest.mark.parametrize("applied", [[], [claim("scratch", annotations={})]])
def test_a_dump_without_claims_asks_for_them(run, command, applied):
    report = run(command, [waiting()], new("rival", "1"), *applied)
    (note,) = notes(report)
    assert "default/waiter" in note
    assert "`pvc`" in note
    assert report["certain"]


@commands
@pytest.mark.parametrize(
    "objects",
    [
        [waiting(schedulingGates=[{"name": "example.com/later"}])],
        [waiting(nodeName="gpu-1")],
        [waiting(), claim("data", annotations={})],
        [waiting(), claim("other")],
        [gpu_pod("diskless")],
    ],
)
def test_other_pods_get_no_note(run, command, objects):
    assert not notes(run(command, objects, new("rival", "1")))


def test_a_pod_isnt_in_its_own_way(run):
    assert not notes(run("why waiter", [waiting()]))


def nominated_replicas(kind):
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": "db", "uid": "db", "controller": True}
    pods = (gpu_pod(f"db-{n}", gpus="4", spec=VOLUMES, status=NOMINATED) for n in range(2))
    return [changed(pod, ownerReferences=[owner]) for pod in pods]


def test_nominated_pods_fit_together(run):
    doubts = run("why sts/db", cluster(*nominated_replicas("StatefulSet")))["uncertain"]
    assert not any("default/db-" in doubt for doubt in doubts)


@pytest.mark.parametrize("kind", ["StatefulSet", "ReplicaSet"])
@pytest.mark.parametrize("others", [cluster(), [FULL]])
@pytest.mark.parametrize(("gpus", "fitting"), [("4", 2), ("6", 1)])
def test_a_workload_takes_the_place_of_its_nominated_pods(run, kind, others, gpus, fitting):
    template = {"metadata": {"labels": {"app": "db"}}, "spec": new("db", gpus)["spec"]}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "db"}}, "template": template}
    manifest = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "db"}, "spec": spec}
    objects = [*others, *nominated_replicas(kind)]
    report = run("place", objects, manifest)
    assert len(report["placed"]) == fitting
    assert notes(report)
    assert run("why", objects, manifest)["pods"][0]["node"] == "gpu-1"
    assert not run("place", objects, changed(manifest, name="other"))["placed"]
