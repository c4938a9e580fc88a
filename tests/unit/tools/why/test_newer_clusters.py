"""What `why` and `place` say about the rules that changed in Kubernetes 1.35 and 1.36."""

import json

import pytest

from kubedev import Cluster
from kubedev.__main__ import main
from kubedev.api.objects import Pod
from kubedev.tools.dump.dump import read_dump
from kubedev.tools.dump.scheduler_view import SchedulerView, build_view
from kubedev.tools.dump.select_pods import SelectedPod
from kubedev.tools.why.placement import place_with_caveats
from kubedev.tools.why.report import build_report
from tests.support.why_world import GPU, dump, node, pod

TAINT = {"taints": [{"key": "team", "value": "other", "effect": "NoSchedule"}]}
SLICE = {
    "apiVersion": "resource.k8s.io/v1",
    "kind": "ResourceSlice",
    "metadata": {"name": "moved-gpus"},
    "spec": {
        "driver": "gpu.nvidia.com",
        "nodeName": "moved",
        "pool": {"name": "moved", "generation": 1, "resourceSliceCount": 1},
        "devices": [{"name": "gpu-0"}],
    },
}
CLASS = {"apiVersion": "resource.k8s.io/v1", "kind": "DeviceClass", "metadata": {"name": "nic"}, "spec": {}}
FULL = [node("old", gpu="1"), pod("trainer", on="old", gpu="1")]
CLAIM_STATUS = {"extendedResourceClaimStatus": {"resourceClaimName": "tuner-gpus", "requestMappings": []}}
AVOIDS_DB = {
    "affinity": {
        "podAntiAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": [
                {"topologyKey": "rack", "labelSelector": {"matchLabels": {"app": "db"}}}
            ]
        }
    }
}


def labeled(document, labels):
    return document | {"metadata": document["metadata"] | {"labels": labels}}


def gpu_pod(name, spec=None):
    manifest = pod(name, spec=spec, gpu="1")
    manifest["spec"]["containers"][0]["resources"]["limits"] = {GPU: "1"}
    return manifest


def write_dump(folder, objects, version):
    return dump(folder, *json.loads(json.dumps(objects).replace("v1.32.10", version)))


@pytest.fixture(params=["why", "place"])
def ask(request, tmp_path, capsys):
    def ask(objects, *new, version="v1.36.2"):
        manifests = dump(tmp_path, *new, name="new.json")
        main([request.param, "--json", write_dump(tmp_path, objects, version), "-f", manifests])
        return json.loads(capsys.readouterr().out)

    return ask


def asks_for_classes(report):
    """Return how strongly a report asks for DeviceClasses."""
    if "DeviceClass" in str(report["uncertain"]):
        return "doubt"
    return "note" if "DeviceClass" in str(report["missing"]) else ""


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        ([node("moved")], ""),
        ([node("moved", gpu="0")], "note"),
        ([labeled(node("moved"), {"nvidia.com/gpu.present": "true"})], "note"),
        ([labeled(node("moved"), {"cloud.google.com/gke-accelerator": "nvidia-l4"})], "note"),
        ([labeled(node("moved"), {"nvidia.com/gpu.present": "false"})], ""),
        ([node("moved"), SLICE], "doubt"),
        ([node("moved"), pod("tuner", on="moved", gpu="1", status=CLAIM_STATUS)], "doubt"),
        ([node("moved", gpu="0"), SLICE, CLASS], ""),
        ([node("moved", TAINT, gpu="0"), SLICE], ""),
        ([node("moved", cpu="500m", gpu="0"), SLICE], ""),
        ([labeled(node("moved", gpu="0"), {"rack": "1"}), pod("db", on="moved"), SLICE], ""),
        ([node("moved", gpu="0"), node("free", gpu="1"), SLICE], ""),
    ],
)
def test_a_node_that_may_have_moved_to_dra(ask, objects, expected):
    report = ask([*FULL, *objects], gpu_pod("web", AVOIDS_DB))
    assert asks_for_classes(report) == expected
    assert report["certain"] == (expected != "doubt")
    assert not asks_for_classes(ask([*FULL, *objects], gpu_pod("web"), version="v1.35.4"))


def test_the_node_is_found_in_a_large_cluster(ask):
    others = [node(f"cpu-{number}") for number in range(150)]
    report = ask([*FULL, *others, node("moved", gpu="0")], gpu_pod("web", AVOIDS_DB))
    assert asks_for_classes(report) == "note"
    assert "moved" in str(report["missing"])


@pytest.mark.parametrize(("reason", "expected"), [(f"Insufficient {GPU}", ""), ("Insufficient cpu", "doubt")])
def test_the_real_schedulers_reasons_settle_it(tmp_path, capsys, reason, expected):
    message = f"0/2 nodes are available: 2 {reason}."
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    objects = [*FULL, node("moved", gpu="0"), SLICE, pod("web", gpu="1", status={"conditions": [condition]})]
    main(["why", "--json", write_dump(tmp_path, objects, "v1.36.2"), "web"])
    assert asks_for_classes(json.loads(capsys.readouterr().out)) == expected


@pytest.mark.parametrize("replicas", [1, 60])
@pytest.mark.parametrize(
    ("version", "second", "is_noted"),
    [("v1.34.3", {}, False), ("v1.35.0", {}, True), ("v1.36.2", {}, True), ("v1.36.2", TAINT, False)],
)
def test_a_choice_of_nodes_gets_one_note_about_scoring(ask, replicas, version, second, is_noted):
    pods = [labeled(pod(f"web-{number}", cpu="10m"), {}) for number in range(replicas)]
    report = ask([node("a"), node("b", second)], *pods, version=version)
    assert report["certain"]
    assert sum("scor" in note for note in report["notes"]) == is_noted


def resized(reason="Infeasible", held="1"):
    """Return a pod whose pod-level request was raised to 3 of its node's 4 CPUs."""
    status = {
        "resources": {"requests": {"cpu": held}},
        "allocatedResources": {"cpu": held},
        "conditions": [{"type": "PodResizePending", "status": "True", "reason": reason}],
    }
    return pod("db", on="a", spec={"resources": {"requests": {"cpu": "3"}}}, status=status, cpu="100m")


@pytest.mark.parametrize(
    ("objects", "requests", "is_certain"),
    [
        ([node("a"), resized()], {"cpu": "3"}, False),
        ([node("a"), resized(held="1001m")], {"cpu": "3"}, True),
        ([node("a"), resized("Deferred")], {"cpu": "3"}, True),
        ([node("a"), resized()], {"cpu": "3", "memory": "1Ti"}, True),
        ([node("a", TAINT), resized()], {"cpu": "3"}, True),
        ([node("a"), node("b"), resized()], {"cpu": "3"}, True),
    ],
)
def test_a_rejected_resize_matters_if_it_keeps_the_pod_off_a_node(ask, objects, requests, is_certain):
    report = ask(objects, pod("web", **requests))
    assert report["certain"] == is_certain
    assert is_certain or "default/db" in report["uncertain"][0]
    assert ask(objects, pod("web", **requests), version="v1.34.3")["certain"]


@pytest.mark.parametrize(("others", "is_certain"), [([], True), ([node("a"), resized()], False)])
def test_a_second_round_can_use_a_view_with_pods_that_the_dump_lacks(tmp_path, others, is_certain):
    first, second = (Pod.parse(pod(name, spec={"resources": {"requests": {"cpu": "3"}}})) for name in "xy")
    read = read_dump([write_dump(tmp_path, [node("b"), *others], "v1.36.2")])
    view = place_with_caveats(read, build_view(read), [first]).after
    placement = place_with_caveats(read, view, [second])
    report = build_report(read, view, [SelectedPod(second)], include_node_results=False, brief=False)
    assert (list(placement.left), report["pods"][0]["scheduled"]) == (["default/y"], False)
    assert placement.certain == report["certain"] == is_certain


def test_place_schedules_each_pod_once(tmp_path, monkeypatch):
    decide, decided = SchedulerView.decide, []

    def record(view, one, *arguments, **options):
        decided.append(one.name)
        return decide(view, one, *arguments, **options)

    monkeypatch.setattr(SchedulerView, "decide", record)
    path = write_dump(tmp_path, [*FULL, node("moved", gpu="0"), SLICE], "v1.36.2")
    main(["place", path, "-f", dump(tmp_path, pod("web"), gpu_pod("render"), name="new.json")])
    assert decided == ["web", "render"]


@pytest.mark.parametrize("controllers", [False, True])
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "ReplicaSet"])
def test_a_simulated_workload_without_pods_is_not_a_manifest(tmp_path, capsys, kind, controllers):
    template = {"metadata": {"labels": {"app": "idle"}}, "spec": pod("idle")["spec"]}
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "idle"}}, "template": template}
    manifest = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "idle"}, "spec": spec}
    with Cluster(controllers=controllers, transport="memory") as cluster:
        cluster.apply(json.dumps(manifest))
        stored = json.loads(cluster.kubectl(f"get {kind} idle -o json"))
    generated = manifest | {"metadata": {"name": "idle", "creationTimestamp": None}, "status": {}}
    for workload, is_certain in ((stored, True), (manifest, False), (generated, False)):
        main(["why", "--json", dump(tmp_path, node("a"), pod("web"), workload), "web"])
        assert json.loads(capsys.readouterr().out)["certain"] == is_certain
