"""The facts that lab 12 teaches, and its diagrams for other inputs."""

import json
import re
from pathlib import Path

import pytest

from kubedev import Cluster
from kubedev.course import lab12 as lab
from kubedev.course.lab12.night import (
    PODS,
    eviction_checks,
    priority_class_manifest,
    rank_pods,
    run_night,
    start_node,
)
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.views.diagrams.eviction.ranking import draw_ranking
from kubedev.views.drawing import draw_graph

MANUAL = Path(__file__).parents[3] / "labs/docs/kubelet.md"


@pytest.fixture(autouse=True)
def _answers_go_to_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def evictions(cluster):
    return [
        (check.eviction.pod, check.eviction.seconds) for check in eviction_checks(cluster) if check.eviction
    ]


def test_a_full_disk_evicts_the_pod_that_wrote_files_and_not_the_one_with_the_large_image():
    assert lab.lesson.questions["disk-fills-up"]().answer == ("trainer",)


def test_the_trainer_is_evicted_before_the_best_effort_pod():
    with lab.explore("last-night") as cluster:
        checks = eviction_checks(cluster)
        crossed = [check.at for check in checks if check.crossed]
        assert evictions(cluster) == [("trainer", 30)]
        assert next(check.at for check in checks if check.eviction) == crossed[0] + 90
        assert next(check.at for check in checks if check.pressure) == crossed[0]
        assert max(check.at for check in checks if check.pressure) == crossed[-1] + 290
        assert list(cluster.eviction_ranking().graph) == ["trainer", "notebook", "api", "database", "etl"]


@pytest.mark.parametrize(
    ("peak", "seconds", "expected"),
    [(27, 180, []), (28, 80, []), (28, 100, [("trainer", 30)]), (30, 20, []), (31, 20, [("trainer", 2)])],
)
def test_a_peak_must_be_long_or_cross_the_hard_threshold(peak, seconds, expected):
    with start_node() as cluster:
        run_night(cluster, peak, seconds)
        assert evictions(cluster) == expected


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("new-pod-after-a-spike", (False, "Pending")),
        ("priority-or-request", "api"),
        ("nobody-over", "database"),
    ],
)
def test_the_answers_are_those_that_the_explanations_describe(name, answer):
    assert lab.lesson.questions[name]().answer == answer


def test_the_check_accepts_either_order_of_tied_pods():
    def eviction_order(pods):
        def key(name):
            excess = pods[name]["usage"] - pods[name]["request"]
            return excess <= 0, pods[name]["priority"], -excess

        return sorted(pods, key=key, reverse=True)[::-1]

    assert lab.check(eviction_order).passed


@pytest.mark.parametrize(
    ("request_gib", "priority", "passes"),
    [
        (25, "", False),
        (27, "", True),
        (31, "", True),
        (32, "", False),
        (16, "production", True),
        (16, "own", True),
    ],
)
def test_a_request_that_fits_or_a_priority_protects_the_trainer(request_gib, priority, passes):
    manifest = json.loads(pod_manifest("trainer", {"memory": f"{request_gib}Gi", GPU: 1}))
    if priority:
        manifest["spec"]["priorityClassName"] = priority
    with lab.explore("next-night") as tonight:
        tonight.apply(priority_class_manifest("own", 5))
        tonight.kubectl("apply --force -f -", json.dumps(manifest))
        assert lab.check(tonight).passed == passes


def test_the_title_names_the_hard_threshold_when_it_is_crossed():
    assert "hard threshold" in lab.spike_explorer(peak=31, seconds=20).title


def test_the_soft_threshold_is_far_from_both_ends_of_the_axis():
    labels = {text: box.cy for text, box in lab.cover().canvas.texts}
    assert labels["Hard threshold"] - labels["Soft threshold"] > 50
    assert labels["Soft threshold"] - labels["10 GiB"] > 50


@pytest.mark.parametrize("system_usage", ["1Gi", "61Gi", "64Gi"])
@pytest.mark.parametrize("seconds", [10, 1500])
def test_the_timeline_works_for_default_thresholds_and_any_length(system_usage, seconds):
    with Cluster(nodes=1, transport="memory") as cluster:
        for name in ("first", "second", "x" * 63):
            cluster.apply(pod_manifest(name, {}))
        cluster.set_machine_usage(memory=system_usage)
        cluster.advance(seconds)
        diagram = cluster.memory_timeline()
    assert diagram.layout_problems() == []
    assert ("hard threshold" in diagram.title) == (system_usage == "64Gi")
    assert ("of the kubelet's 150 checks" in diagram.caption) == (seconds == 1500)


def test_a_long_ranking_keeps_every_pod_in_its_table():
    pods = {f"{'worker-' * 8}{n}": PODS["etl"] for n in range(20)}
    diagram = draw_ranking(rank_pods(pods))
    assert diagram.layout_problems() == []
    assert len(diagram.tables[0].rows) == 20
    assert diagram.graph.number_of_edges() == 0


def test_the_diagrams_say_what_is_missing():
    with start_node() as cluster:
        with pytest.raises(ValueError, match="advance"):
            cluster.memory_timeline()
        cluster.advance(10)
        with pytest.raises(ValueError, match="hasn't evicted"):
            cluster.eviction_ranking()


def test_the_manuals_examples_work():
    blocks = re.findall(r"```(\w+)\n(.*?)```", MANUAL.read_text("utf-8"), re.DOTALL)
    assert {language for language, _ in blocks} == {"python", "yaml"}
    for language, source in blocks:
        if language == "yaml":
            with Cluster(transport="memory", config=source) as cluster:
                assert cluster.notes == ()
        else:
            names = {}
            exec(source, names)
            with names["cluster"] as cluster:
                assert evictions(cluster) == [("batch-job", 2)]


@pytest.mark.parametrize(("peak", "key"), [(28, "80 s: waits"), (31, "80 s: evicts trainer")])
def test_the_graph_and_table_name_the_pressure_when_it_starts(peak, key):
    diagram = lab.spike_explorer(peak=peak, seconds=60)
    assert next(node for node, label in diagram.graph.nodes(data="label") if "MemoryPressure" in label) == key
    assert next(row[0] for row in diagram.tables[0].rows if "MemoryPressure" in row[2]) == "80 s"


def test_the_graph_has_room_to_name_the_evicted_pod():
    drawing = draw_graph(lab.spike_explorer(peak=28, seconds=180).graph).content()
    assert "trainer" in drawing
    assert "…" not in drawing
