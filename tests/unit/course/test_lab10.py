"""The facts that lab 10 teaches, and its diagrams."""

import re
from pathlib import Path
from unittest.mock import Mock
from xml.etree import ElementTree

import pytest
import yaml

from kubedev import Cluster, cluster_from
from kubedev.course import lab10 as lab
from kubedev.course import load_lesson
from kubedev.course.gpu_jobs import PodSketch, make_node, run_scheduling_cycle, start_cluster
from kubedev.course.lab10.exercises import packing_the_wrong_thing
from kubedev.course.lab10.profiles import gpu_score, load_profile
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.views.diagrams.scheduling.cycle import draw_cycle
from kubedev.views.diagrams.scheduling.placement import draw_placement
from tests.support.builders import to_yaml
from tests.support.packing import MANY_NODES, lab_cells, lab_configuration
from tests.support.replicas import SERVICE, replicas_per_node, workload
from tests.support.why_world import dump

LABS = Path(__file__).parents[3] / "labs"


@pytest.fixture(autouse=True)
def _answers_go_to_a_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("free-gpus-or-free-cpus", "gpu-node-2"),  # 12 of 16 CPUs would be free, against 6
        ("plugin-with-weight-one", "gpu-node-2"),  # 25 + 87 against 50 + 37
        ("after-reconfiguring", "never"),
        ("last-gpu", "Pending"),  # AssumePod comes before the binding
    ],
)
def test_question_has_kubernetes_answer(name, answer):
    assert lab.lesson.questions[name]().answer == answer


def test_an_empty_node_scores_87_for_an_eighth_of_its_cpu_and_memory():
    graph = lab.cycle_explorer("Default", gpus=2).graph
    points = {plugin: value for plugin, _, value in graph.in_edges("gpu-node-3", data="points") if value}
    assert points == {"TaintToleration": 300, "NodeResourcesBalancedAllocation": 100, "NodeResourcesFit": 87}


@pytest.mark.parametrize(("strategy", "most"), [("Default", 2), ("MostAllocated by GPUs", 8)])
def test_number_of_small_pods_that_leave_room_for_the_trainer(strategy, most):
    assert "default/trainer" in lab.strategies_explorer(strategy, pods=most, gpus=2).graph
    assert "default/trainer" not in lab.strategies_explorer(strategy, pods=most + 1, gpus=2).graph


def test_the_deciding_points_are_drawn_to_scale_without_the_shared_ones():
    shapes = ElementTree.fromstring(lab.cycle_explorer("Default", gpus=2).canvas.content()).iter("rect")
    widths = [float(bar.get("width")) + 1 for bar in shapes if bar.get("height") == "24"]
    assert [width / widths[0] for width in widths] == pytest.approx([1, 87 / 37, 62 / 37], abs=0.01)


def test_pods_without_cpu_and_memory_requests_are_spread_too():
    with start_cluster([(), (), ()]) as cluster:
        for n in range(3):
            cluster.apply(pod_manifest(f"sweep-{n}", {GPU: 2}))
        assert len({pod.node_name for pod in cluster.state.store.pods.values()}) == 3


def test_a_pass_shows_the_node_that_the_readers_function_prefers():
    show = lab.lesson.exercises["gpu_score"]().after_pass
    assert "on gpu-node-1" in show(gpu_score)
    assert "on gpu-node-3" in show(lambda _request, requested, _allocatable: 8 - requested)


def run_plugin_cells(score):
    """Run the notebook's own cells up to the cluster that uses the reader's plugin."""
    cells = lab_cells()
    names = {"Cluster": Cluster, "gpu_score": score}
    exec(cells["start-cluster"], names)
    with names["cluster"] as cluster:
        cluster.apply(cells["create-sweep"].partition("\n")[2])
        exec(cells["pack-gpus"], names)
        exec(cells["packed-cluster"].partition("%kubectl")[0], names)
    return names["packed"]


@pytest.mark.parametrize(("score", "nodes"), [(gpu_score, "11112"), (lambda *_: 0, "12312")])
def test_the_readers_function_places_the_pods(score, nodes):
    with run_plugin_cells(score) as packed:
        assert [packed.pod(f"sweep-{n}").node_name for n in range(5)] == [f"gpu-node-{n}" for n in nodes]


@pytest.fixture(params=[False, True], ids=["without controllers", "with controllers"])
def packing_cluster(request):
    """The lab's three nodes, with the configuration from the notebook's own cell."""
    with Cluster(nodes=3, transport="memory", controllers=request.param) as cluster:
        for number in (1, 2, 3):
            cluster.start_plugin(GPU, devices=8, node=f"gpu-node-{number}")
        cluster.apply(lab_configuration())
        yield cluster


@pytest.mark.parametrize(
    ("objects", "counts"),
    [
        ([workload("Deployment", 6)], [6]),
        ([workload("Deployment", 5, gpus=2)], [1, 4]),
        ([SERVICE, workload("Job", 5, gpus=2)], [1, 4]),
        ([workload("Deployment", 6, gpus=0)], [2, 2, 2]),
    ],
)
def test_the_labs_configuration_packs_only_workloads_with_gpus(packing_cluster, objects, counts):
    """The counts come from a real 1.34.3 control plane."""
    packing_cluster.apply(to_yaml(*objects))
    assert sorted(replicas_per_node(packing_cluster).values()) == counts


def solution_configuration():
    """Return the configuration that the exercise's solution passes to kubectl."""
    cluster = Mock()
    packing_the_wrong_thing().solution(cluster)
    return cluster.kubectl.call_args.kwargs["stdin"]


@pytest.mark.parametrize("configuration", [lab_configuration, solution_configuration])
def test_the_labs_configuration_packs_a_deployment_on_a_large_cluster(tmp_path, configuration):
    objects = [*MANY_NODES, yaml.safe_load(configuration())]
    manifest = dump(tmp_path, workload("Deployment", 6), name="new.json")
    placement = cluster_from(dump(tmp_path, *objects)).place(manifest)
    assert [count for _, _, count in placement.nodes] == [6]


@pytest.mark.parametrize(("weight", "is_packed"), [(10, False), (11, True), (30, True)])
def test_the_section_on_weights_shows_the_points_that_its_text_names(weight, is_packed, capsys):
    """Two GPUs of eight score 25, and one scores 12.

    PodTopologySpread's raw scores are 2 for an empty node and round(ln(32 + 2) + 2) = 6, which become 100 and 33.
    """
    names = {"Cluster": Cluster}
    exec(lab_cells()["spreading"].replace("weight = 10", f"weight = {weight}"), names)
    rows = re.findall(r"^(\w+) +(\d+) +(\d+)$", capsys.readouterr().out, re.M)
    leads = {name: int(first) - int(empty) for name, first, empty in rows if first != empty}
    assert leads == {"NodeResourcesFit": 13 * weight, "PodTopologySpread": -134, "Total": 13 * weight - 134}
    assert names["decision"].node_name == names["first" if is_packed else "empty"]


@pytest.mark.parametrize("count", [2, 200])
def test_the_section_on_weights_works_with_another_number_of_nodes(count):
    cell = lab_cells()["spreading"].replace("weight = 10", "weight = 30")
    names = {"Cluster": Cluster}
    exec(cell.replace("nodes = 32", f"nodes = {count}"), names)
    assert (len(names["totals"]), names["decision"].node_name) == (count, names["first"])
    assert "nodes" not in names, "earlier cells need that variable when the reader runs them again"


def test_the_explorers_use_the_notebooks_weights(packing_cluster):
    assert load_profile("MostAllocated by GPUs").weights == packing_cluster.state.scheduler.framework.weights


def test_a_score_above_100_leaves_the_pods_pending_with_an_error():
    with run_plugin_cells(lambda *_: 101) as packed:
        assert packed.pod("sweep-0").phase == "Pending"
        assert "returns an invalid score 101" in packed.kubectl("events")


def test_the_manuals_plugin_filters_out_a_busy_node(capsys):
    (example,) = re.findall(r"```python\n(.*?)```", (LABS / "docs/scheduler.md").read_text("utf-8"), re.S)
    exec(example, names := {})
    names["cluster"].close()
    assert "0/1 nodes are available: 1 node(s) already had a pod" in capsys.readouterr().out


@pytest.mark.parametrize(("count", "gpus"), [(1, 1), (3, 64), (20, 8)])
def test_diagrams_work_for_other_clusters(count, gpus):
    pods = [PodSketch("a-pod-with-a-very-long-name-" * 2 + "0", gpus // 2)]
    nodes = [make_node(pods if n < count else [], gpus, n) for n in range(1, count + 1)]
    decision = run_scheduling_cycle(PodSketch("another-pod-with-a-long-name", 1), nodes)
    cycle = draw_cycle(decision, nodes, GPU, "Cycle")
    for diagram in (cycle, draw_placement(nodes, GPU, "Placement", pending_pod=decision.pod)):
        assert diagram.layout_problems() == []
        assert len(diagram.tables[0].rows) == count
        assert any(f"of the {count} nodes" in text for text, _ in diagram.canvas.texts) == (count > 8)
    assert f"gpu-node-{count}" in [text for text, _ in cycle.canvas.texts]  # The empty node wins.


def test_the_check_rejects_a_float_score_as_the_scheduler_does():
    def as_float(request, requested, allocatable):
        return float(gpu_score(request, requested, allocatable))

    assert lab.check(gpu_score).passed
    assert not lab.check(as_float, "gpu_score").passed


def test_the_two_loops_leave_assuming_to_the_question_that_follows():
    lesson = load_lesson("10")
    assert "assum" not in lesson.tour("loops")._repr_html_().lower()
    assert "Assume" in lesson.questions["last-gpu"]().after.svg()


@pytest.mark.slow
def test_the_section_on_weights_runs_when_the_scheduler_only_scores_a_sample(capsys):
    cell = lab_cells()["spreading"].replace("percentageOfNodesToScore: 100", "percentageOfNodesToScore: 0")
    names = {"Cluster": Cluster}
    exec(cell.replace("nodes = 32", "nodes = 250"), names)
    assert names["first"] not in names["totals"]
    assert "120" in capsys.readouterr().out, "the default sample is 50% - 250 / 125 = 48% of the nodes"
