"""The facts that lab 11 teaches, and its diagrams."""

import re

import pytest

from kubedev.course import lab11 as lab
from kubedev.course.gpu_jobs import PodSketch, make_node, make_nodes
from kubedev.course.lab11.exercises import choose_victims, preempt
from kubedev.course.lab12.night import priority_class_manifest
from kubedev.course.pod_manifest import GPU
from kubedev.views.diagrams.scheduling.preemption import draw_node_choice, draw_victim_search, search_steps
from kubedev.views.diagrams.scheduling.retries import read_retries


@pytest.fixture(autouse=True)
def _answers_go_to_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def cluster():
    with lab.explore("full-cluster") as cluster:
        yield cluster


def names(cluster):
    return {pod.name for pod in cluster.state.store.pods.values()}


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("lowest-priority-pod", ("pretrain",)),  # 4 + 6 > 8, but 4 + 2 <= 8
        ("one-victim-or-three", ("gpu-node-2",)),  # 400 < 500 comes before the number of victims
        ("quiet-cluster", 0),
    ],
)
def test_question_has_kubernetes_answer(name, answer):
    assert lab.lesson.questions[name]().answer == answer


def test_hotfix_replaces_the_two_sweep_pods_on_the_first_node(cluster):
    before = names(cluster)
    cluster.apply(
        '{"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "urgent"}, "value": 800}'
    )
    cluster.apply(lab.HOTFIX.manifest(priority_class="urgent"))
    assert before - names(cluster) == {"sweep-1", "sweep-2"}
    assert cluster.pod("hotfix").node_name == "gpu-node-1"


def test_the_victims_are_replaced_and_run_again_when_hotfix_is_gone():
    def sweep(cluster):
        return [cluster.pod(f"sweep-{n}") for n in (1, 2, 3, 4)]

    with lab.explore("cluster-with-a-sweep") as cluster:
        drawn = {pod.name: f"gpu-node-{n}" for n, pods in enumerate(lab.FULL_LAYOUT, 1) for pod in pods}
        assert {pod.name: pod.node_name for pod in cluster.state.store.pods.values()} == drawn
        before = {pod.uid for pod in sweep(cluster)}
        cluster.apply(
            "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: urgent}, value: 800}"
        )
        cluster.apply(lab.HOTFIX.manifest(priority_class="urgent"))
        assert [(pod.phase, pod.uid in before) for pod in sweep(cluster)] == (
            [("Pending", False)] * 2 + [("Running", True)] * 2
        )
        cluster.kubectl("delete pod hotfix")
        assert {pod.phase for pod in sweep(cluster)} == {"Running"}


def test_a_pass_shows_what_the_readers_function_chose():
    show = lab.lesson.exercises["choose_victims"]().after_pass
    texts = [text for text, _ in show(choose_victims).canvas.texts]
    assert {"sweep-1, sweep-2", "notebook, sweep-4"} <= set(texts)
    assert "sweep-1, sweep-2" not in [text for text, _ in show(lambda *_: []).canvas.texts]


def test_the_retry_chart_opens_with_no_attempt_at_the_time_of_a_deletion():
    found = lab.wait_for_gpus(**lab.explore("retries").values, first=0.5)
    assert [one.time for one in found.attempts] == [0, 1, 3, 7, 15]
    assert found.deletions == (0.5, 2.5, 4.5, 6.5, 8.5)


def test_a_budget_that_allows_no_disruption_does_not_stop_preemption(cluster):
    cluster.kubectl("label pods sweep-1 sweep-2 sweep-3 sweep-4 app=sweep")
    cluster.apply(
        "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: sweep}, "
        "spec: {minAvailable: 4, selector: {matchLabels: {app: sweep}}}, status: {disruptionsAllowed: 0}}"
    )
    cluster.apply(PodSketch("evaluation", 2).manifest(priority_class="research"))
    assert sum(name.startswith("sweep") for name in names(cluster)) == 3


def test_a_pod_waits_on_its_nominated_node_while_the_victims_terminate(cluster):
    cluster.silence_kubelet("gpu-node-1")
    cluster.apply(PodSketch("evaluation", 4).manifest(priority_class="research"))
    pod = cluster.pod("evaluation")
    assert (pod.node_name, pod.nominated_node_name) == ("", "gpu-node-1")


def test_the_tour_adds_pods_back_by_priority_and_then_by_age():
    node = make_node(lab.FULL_LAYOUT[0])
    steps = search_steps(lab.HOTFIX.pod(), node, preempt(lab.HOTFIX, [node]).trials[0])
    assert [(step.added_back.name, step.fits) for step in steps[2:]] == [
        ("fine-tune", True),
        ("sweep-1", False),
        ("sweep-2", False),
    ]


@pytest.mark.parametrize(("gpus", "priority", "node"), [(6, 800, "gpu-node-3"), (4, 100, "")])
def test_fewer_victims_break_a_tie_and_equal_priority_is_not_enough(gpus, priority, node):
    assert (
        preempt(PodSketch("hotfix", gpus, priority=priority), make_nodes(lab.FULL_LAYOUT)).node_name == node
    )


def test_quick_events_are_combined_by_a_backoff_that_doubles():
    found = lab.wait_for_gpus(gpus=8, interval=1)
    attempts = [(one.time, one.backoff) for one in found.attempts]
    assert attempts == [(0, 1), (1, 2), (3, 4), (7, 8), (15, None)]
    assert found.deletions == tuple(range(1, 9))


def test_slow_events_each_cause_an_attempt_and_backoff_stops_at_ten_seconds():
    found = lab.wait_for_gpus(gpus=6, interval=12)
    assert [one.time for one in found.attempts] == [0, 12, 24, 36, 48, 60, 72]
    assert [one.backoff for one in found.attempts] == [1, 2, 4, 8, 10, 10, None]


def test_a_timeline_needs_a_pod_that_was_in_the_queue(cluster):
    with pytest.raises(ValueError, match="never in the scheduling queue"):
        read_retries(cluster.history, "default/chat-api")


@pytest.mark.parametrize(("count", "gpus"), [(1, 1), (3, 64), (20, 8)])
def test_diagrams_work_for_other_clusters(count, gpus):
    nodes = [
        make_node(
            [
                PodSketch(f"a-long-name-on-{n}-{i}", max(gpus // 16, 1), priority=-n)
                for i in range(min(gpus, 16))
            ],
            gpus,
            n,
        )
        for n in range(1, count + 1)
    ]
    pod = PodSketch("an-urgent-pod-with-a-long-name", gpus // 2 + 1, priority=1)
    found = preempt(pod, nodes)
    choice = draw_node_choice(pod.pod(), nodes, found, GPU, "Choice")
    search = draw_victim_search(pod.pod(), nodes[0], found.trials[0], GPU, "Search")
    assert choice.layout_problems() == search.layout_problems() == []
    assert f"gpu-node-{count}" in [text for text, _ in choice.canvas.texts]  # Its victims matter least.
    assert len(search.tables[0].rows) == min(gpus, 16) + 2


def test_the_comparison_shows_the_count_and_the_sum_of_the_victims():
    """For 6 GPUs, the victims on gpu-node-1 have the priorities 500, 100 and 100."""
    texts = [text for text, _ in lab.which_node_explorer(6, 800).canvas.texts]
    assert ["3", "700"] in [re.findall(r"\d+", text) for text in texts]


@pytest.mark.parametrize("priority", [800, 2000])
@pytest.mark.parametrize("gpus", range(1, 9))
def test_a_count_and_a_sum_do_not_read_as_one_number(gpus, priority):
    texts = [text for text, _ in lab.which_node_explorer(gpus, priority).canvas.texts]
    assert not [text for text in texts if re.fullmatch(r"\d+, ?\d+|\d.*…", text)]


@pytest.mark.parametrize("priority", [100, 300, 800, 2000])
def test_the_explorer_picks_the_node_that_the_labs_cluster_picks(priority):
    for gpus in range(1, 9):
        with lab.explore("cluster-with-a-sweep") as cluster:
            cluster.apply(priority_class_manifest("urgent", priority))
            cluster.apply(PodSketch("hotfix", gpus, priority=priority).manifest(priority_class="urgent"))
            chosen = re.findall(r"gpu-node-\d", cluster.pod("hotfix").node_name)
        title = lab.explore("which-node", gpus=gpus, priority=priority).diagram.title
        assert re.findall(r"gpu-node-\d", title) == chosen, f"{gpus} GPUs"
