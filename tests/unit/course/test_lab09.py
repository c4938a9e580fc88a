"""The facts that lab 09 teaches, and the geometry of its Fits cards."""

import re
from itertools import product
from xml.etree import ElementTree

import pytest

from kubedev import cluster_from
from kubedev.course import lab09 as lab
from kubedev.course.lab09.clusters import (
    TRAINER,
    make_node,
    make_requests,
    nodes_of,
    run_scheduling_cycle,
    start_cluster,
)
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.views.diagrams.fits import draw_fits


@pytest.fixture(autouse=True)
def _answers_go_to_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def cluster():
    with lab.explore("busy-cluster") as cluster:
        cluster.apply(pod_manifest("trainer", TRAINER))
        yield cluster


def reasons(cluster):
    """Return the counted reasons in the trainer's latest FailedScheduling event."""
    latest = cluster.kubectl("events --for pod/trainer --types=Warning").splitlines()[-1]
    return re.search(r"nodes are available: (.*?)\. preemption", latest)[1].split(", ")


def bar_widths(diagram, color):
    shapes = ElementTree.fromstring(diagram.canvas.content()).iter("rect")
    bars = [one for one in shapes if one.get("fill") == f"var(--kd-{color})" and one.get("height") == "24"]
    return [float(bar.get("width")) for bar in bars]


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("memory-in-use", True),  # 16 + 32 <= 64, whatever is in use
        ("more-requested-than-allocatable", ("web",)),  # Fits skips resources that aren't requested
        ("message-with-a-taint", 1),  # TaintToleration runs before NodeResourcesFit
        ("volume-in-another-zone", ""),  # One node fails NodeResourcesFit, and the other VolumeBinding
    ],
)
def test_question_has_kubernetes_answer(name, answer):
    assert lab.lesson.questions[name]().answer == answer


def test_cluster_has_enough_in_total_but_not_on_one_node(cluster):
    nodes = nodes_of(cluster)
    assert sum(node.allocatable.get(GPU) - node.requested.get(GPU) for node in nodes) == 4
    assert sum(node.allocatable.milli_cpu - node.requested.milli_cpu for node in nodes) == 13_000
    assert reasons(cluster) == ["2 Insufficient cpu", "2 Insufficient nvidia.com/gpu"]


def test_the_volumes_zone_is_what_rules_out_the_free_node():
    assert "1 node(s) had volume node affinity conflict" in lab.ask("volume-in-another-zone").question.after


def test_a_pass_shows_the_reasons_behind_the_message():
    exercise = lab.lesson.exercises["fits"]()
    text = exercise.after_pass(exercise.solution)
    assert (text.count("'cpu'"), text.count(f"'{GPU}'"), text.count("'memory'")) == (2, 2, 0)


def test_smaller_requests_fit_where_the_notes_say(cluster):
    assert run_scheduling_cycle(make_requests(4, 16, 1), nodes_of(cluster)).node_name == "gpu-node-3"
    assert run_scheduling_cycle(make_requests(2, 16, 2), nodes_of(cluster)).node_name == "gpu-node-1"


def test_taint_causes_a_retry_and_hides_the_shortages(cluster):
    cluster.kubectl("taint node gpu-node-2 team=research:NoSchedule")
    assert reasons(cluster) == [
        "1 Insufficient cpu",
        "1 Insufficient nvidia.com/gpu",
        "1 node(s) had untolerated taint {team: research}",
    ]


def test_why_reads_kubectl_output_and_suggests_no_useless_toleration(cluster, tmp_path):
    cluster.kubectl("taint node gpu-node-2 team=research:NoSchedule")
    dump = tmp_path / "dump.json"
    dump.write_text(cluster.kubectl("get nodes,pods -A -o json"), "utf-8")
    report = repr(cluster_from(dump).why("trainer"))
    assert ", ".join(reasons(cluster)) in report
    assert "-> gpu-node-1" in report
    assert "-> gpu-node-2" not in report


def test_uncordoning_reveals_the_cpu_shortage():
    with lab.explore("stuck-trainer") as broken:
        assert "1 Insufficient cpu" not in reasons(broken)
        broken.kubectl("uncordon gpu-node-3")
        assert "1 Insufficient cpu" in reasons(broken)


def test_exercise_rejects_a_smaller_trainer():
    with lab.explore("stuck-trainer") as broken:
        broken.kubectl("apply --force -f -", pod_manifest("trainer", make_requests(4, 16, 1)))
        assert broken.pod("trainer").phase == "Running"
        assert not lab.check(broken).passed


def test_shortfalls_are_drawn_to_scale():
    two_cpus, three_cpus, two_gpus, one_gpu = bar_widths(lab.cover(), "unhealthy")
    assert three_cpus / two_cpus == pytest.approx(3 / 2, abs=0.01)
    assert two_gpus / one_gpu == pytest.approx(2, abs=0.01)


def test_graph_counts_match_the_message():
    graph = lab.explore("three-nodes").graph
    assert set(graph.predecessors("Insufficient cpu")) == {"gpu-node-1", "gpu-node-2"}
    assert set(graph.predecessors("Insufficient nvidia.com/gpu")) == {"gpu-node-2", "gpu-node-3"}


def test_cards_work_for_every_mix_of_reasons():
    for cpus, gpus, memory, tainted in product((0, 8), (0, 4), (0, 48), ([], ["gpu-node-1"])):
        diagram = lab.explore("three-nodes", cpus=cpus, gpus=gpus, memory=memory, tainted=tainted).diagram
        assert diagram.layout_problems() == []


def test_cards_work_for_unusual_amounts_and_names():
    request = {"cpu": "1000250m", "memory": "100M", "example.com/a-device-with-a-very-long-name": 64}
    nodes = [make_node({"cpu": "100m"}, {"cpu": 4, "memory": "1Gi", "pods": 1})]
    for width in (480, 1052):
        diagram = draw_fits(
            run_scheduling_cycle(request, nodes), nodes, "No room", width=width, show_message=width > 480
        )
        assert diagram.layout_problems() == []
    assert "0.1 + 1000.25 > 4" in diagram.tables[0].rows[0]
    assert "Too many pods" in diagram.graph


def test_the_message_on_a_slide_names_the_nodes_behind_each_reason(cluster):
    nodes = nodes_of(cluster)
    canvas = draw_fits(run_scheduling_cycle(TRAINER, nodes), nodes, "No room").canvas
    hints = (group.get("data-fit", "") for group in ElementTree.fromstring(canvas.content()).iter("g"))
    (slide,) = (hint.removeprefix("substitute ") for hint in hints if hint.startswith("substitute "))
    assert list(ElementTree.fromstring(slide).itertext())[1:] == [
        *["2 Insufficient cpu", "gpu-node-1, gpu-node-2"],
        *["2 Insufficient nvidia.com/gpu", "gpu-node-2, gpu-node-3"],
    ]


def test_large_cluster_shows_three_cards_and_says_so():
    with start_cluster([], nodes=6) as large:
        large.cordon("gpu-node-6")
        nodes = nodes_of(large)
    diagram = draw_fits(run_scheduling_cycle({GPU: 5}, nodes), nodes, "No room")
    texts = [text for text, _ in diagram.canvas.texts]
    assert [text for text in texts if text.startswith("gpu-node")] == [
        "gpu-node-1",
        "gpu-node-2",
        "gpu-node-6",
    ]
    assert any("3 of the 6 nodes" in text for text in texts)
    assert "5 Insufficient nvidia.com/gpu" in texts
    assert len(diagram.tables[0].rows) == 6
