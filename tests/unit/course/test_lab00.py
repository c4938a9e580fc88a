"""The facts that lab 00 teaches, and the ways in which its exercise can be solved."""

import pytest

from kubedev import Cluster
from kubedev.course import lab00 as lab
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.views.diagrams.node_devices import NodeDevices, draw_node_devices


@pytest.fixture(autouse=True)
def _answers_go_to_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def cluster():
    with Cluster(nodes=1, transport="memory") as cluster:
        yield cluster


def drawn_text(diagram):
    return [text for text, _ in diagram.canvas.texts]


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("allocatable-after-one-pod", 4),  # allocation doesn't change the node's status
        ("pod-on-unhealthy-device", ("Running", True)),  # the pod keeps running with the same device
        ("room-after-a-failure", 2),  # 3 allocatable - 1 requested
    ],
)
def test_question_has_kubernetes_answer(name, answer):
    assert lab.lesson.questions[name]().answer == answer


def test_waiting_pod_starts_when_the_plugin_registers(cluster):
    cluster.apply(pod_manifest("trainer", {GPU: 1}))
    assert "1 Insufficient nvidia.com/gpu" in cluster.kubectl("events --for pod/trainer")

    cluster.start_plugin(GPU, devices=4)

    assert cluster.pod("trainer").phase == "Running"
    assert "NVIDIA_VISIBLE_DEVICES=d0" in cluster.kubectl("exec trainer -- env").splitlines()


def test_tour_shows_the_node_numbers_only_before_the_pod_exists():
    shown = ["allocatable" in drawn_text(step.diagram) for step in lab.tour().steps]
    assert shown == [False, False, True, False, False, False]
    assert "allocatable" not in drawn_text(lab.cover())


def test_allocatable_is_the_same_whichever_gpu_fails():
    in_use, idle = (lab.explore("node-status", failed=[device]).diagram for device in ("d0", "d3"))
    assert in_use.title == idle.title
    assert {"free: 3", "allocatable: 3", "capacity: 4"} <= set(drawn_text(in_use))
    assert {"free: 2", "allocatable: 3", "capacity: 4"} <= set(drawn_text(idle))


def test_exercise_can_be_solved_by_replacing_the_trainer_first():
    with lab.explore("two-pods") as broken:
        broken.kubectl("delete pod trainer")
        broken.apply("one-gpu")
        assert not lab.check(broken).passed
        broken.start_plugin(GPU, devices=2, node="gpu-node-2")
        assert lab.check(broken).passed


def test_exercise_rejects_a_smaller_inference_pod():
    with lab.explore("two-pods") as broken:
        broken.kubectl("delete pod trainer inference")
        broken.start_plugin(GPU, devices=2, node="gpu-node-2")
        for name in ("trainer", "inference"):
            broken.apply(pod_manifest(name, {GPU: 1}))
        assert broken.pod("inference").phase == "Running"
        assert not lab.check(broken).passed


@pytest.mark.parametrize("count", [0, 1, 5, 13, 64])
def test_node_diagram_works_for_any_number_of_devices(cluster, count):
    cluster.start_plugin(GPU, devices=count)
    cluster.apply(pod_manifest("a-pod-with-a-rather-long-name", {GPU: 1}))
    diagram = draw_node_devices(NodeDevices.of(cluster.state, "gpu-node-1", GPU), "Devices")
    assert diagram.layout_problems() == []
    assert f"capacity: {count}" in drawn_text(diagram)
    assert len(diagram.tables[0].rows) == count
    assert any("of 64 devices" in text for text in drawn_text(diagram)) == (count == 64)


def test_each_cause_in_the_kubectl_exercise_can_be_found_and_fixed_in_either_order():
    with lab.explore("stuck-workloads") as broken:
        assert "CUDA error" in broken.kubectl("logs deploy/trainer")
        assert "gpu-node-2" not in broken.kubectl("-n kube-system get pods -o wide")
        broken.kubectl("delete pod -l app=trainer")
        assert not lab.check(broken).passed
        broken.kubectl(
            "-n kube-system patch ds nvidia-device-plugin -p 'spec: {template: {spec: {nodeSelector: null}}}'"
        )
        assert lab.check(broken).passed


def test_the_plugins_manifest_is_found_from_any_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Cluster(gpus=4, transport="memory") as cluster:
        cluster.kubectl("apply -f manifests/nvidia-device-plugin.yaml")
        assert cluster.node().allocatable[GPU].value() == 4
        assert "does not exist" in cluster.kubectl("apply -f manifests/missing.yaml", check=False)
