"""The facts that lab 03 states about ListAndWatch."""

import pytest

from kubedev import Cluster
from kubedev.course import lab03 as lab
from kubedev.course.pod_manifest import GPU, pod_manifest


def statuses(graph):
    return [
        (data["capacity"], data["allocatable"]) for _, data in graph.nodes(data=True) if "capacity" in data
    ]


@pytest.mark.parametrize(
    ("question", "answer"),
    [
        ("partial-list", (1, 0)),
        ("frozen-plugin", (4, 4)),
        ("pod-without-plugin", ("Running", True)),
        ("stream-returns", (0, 0)),
    ],
)
def test_question_has_kubernetes_answer(question, answer):
    assert lab.ask(question).question.answer == answer


@pytest.mark.parametrize(
    ("seconds", "after_exit"),
    [(240, [(4, 0), (4, 4)]), (360, [(4, 0), (0, 0), (4, 4)]), (0, [(4, 0), (0, 0)])],
)
def test_only_capacity_depends_on_the_grace_period(seconds, after_exit):
    graph = lab.explore("list-and-watch", returns_after=seconds).graph
    assert statuses(graph) == [(4, 4), (4, 3), (4, 4), *after_exit]


def test_only_a_kubelet_restart_heals_by_itself():
    endings = lab.lesson.explorers["stream-endings"].controls["ending"].extremes()
    last = {ending: statuses(lab.explore("stream-endings", ending=ending).graph)[-1] for ending in endings}
    assert last.pop("The kubelet restarts") == (4, 4)
    assert list(last.values()) == [(0, 0)] * 5


def test_zero_rejects_a_pod_but_a_missing_resource_does_not():
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4)
        cluster.kill_plugin(GPU)
        cluster.advance(600)
        cluster.apply(pod_manifest("gpu-job", {GPU: 1}, node="gpu-node-1"))
        cluster.apply(pod_manifest("fpga-job", {"example.com/fpga": 1}, node="gpu-node-1"))
        assert cluster.pod("gpu-job").reason == "OutOfnvidia.com/gpu"
        assert (cluster.pod("fpga-job").phase, cluster.devices_of("fpga-job")) == ("Running", ())


def test_the_two_outages_look_alike_until_the_grace_period_ends():
    def numbers():
        nodes = broken.state.store.nodes.values()
        return [(node.capacity[GPU].value(), node.allocatable[GPU].value()) for node in nodes]

    with lab.explore("two-outages") as broken:
        assert numbers() == [(2, 0), (2, 0)]
        broken.advance(300)
        assert numbers() == [(2, 0), (0, 0)]


def test_the_timelines_headlines_do_not_tell_the_two_outages_apart():
    with lab.explore("two-outages") as broken:
        first, second = (broken.timeline(node=node) for node in ("gpu-node-1", "gpu-node-2"))
    assert (first.moments[-1].kind, second.moments[-1].kind) == ("list", "end")
    assert first.diagram().title == second.diagram().title


def test_a_kubelet_restart_drops_both_numbers_at_once():
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=4, registers_again=False)
        cluster.restart_kubelet()
        assert statuses(cluster.timeline().graph) == [(4, 4), (0, 0)]


def test_only_the_plugins_logs_tell_the_two_outages_apart(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # A solved exercise is saved there.
    with lab.explore("same-symptom") as broken:
        logs = {}
        for pod in broken.state.store.pods.values():
            if pod.namespace == "kube-system":
                node = broken.node(pod.node_name)
                assert (node.capacity[GPU].value(), node.allocatable[GPU].value()) == (2, 0)
                logs[node.name] = broken.kubectl(f"-n kube-system logs {pod.name} --tail 4")
        assert "invalid strategy" in logs["gpu-node-1"]
        assert logs["gpu-node-2"].count("Xid=48") == 2
        manifest = broken.kubectl("-n kube-system edit ds nvidia-device-plugin")
        broken.kubectl("apply -f -", stdin=manifest.replace("value: env", "value: envvar"))
        assert lab.check(broken).passed


@pytest.mark.parametrize(("devices", "restarts"), [(4, False), (0, False), (4, True)])
def test_the_end_of_the_grace_period_is_drawn_except_after_a_kubelet_restart(devices, restarts):
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin("example.com/card", devices=devices)
        cluster.kill_plugin("example.com/card")
        if restarts:
            cluster.restart_kubelet()
        cluster.advance(600)
        timeline = cluster.timeline()
    last = timeline.moments[-1]
    assert last.kind == "removed"
    assert (last.label in [text for text, _ in timeline.diagram().canvas.texts]) != restarts
