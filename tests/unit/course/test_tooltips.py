"""A tooltip doesn't call a GPU free while a pod holds it, or allocated while its pod is Pending."""

import re

import pytest

from kubedev import Cluster
from kubedev.course import lab08, lab10, lab11, lab13, lab16
from kubedev.course.gpu_jobs import PodSketch, make_node, run_scheduling_cycle
from kubedev.course.lab10._loops import draw_assumed
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.views.diagrams.scheduling.cycle import CycleStage, draw_cycle
from kubedev.views.diagrams.scheduling.placement import draw_placement


def tooltips(diagram):
    """Return the tooltips of a diagram and its graph."""
    views = [diagram] if diagram.graph is None else [diagram, diagram.as_graph()]
    return [tip for view in views for tip in re.findall("<title>([^<]*)", view.canvas.content())]


@pytest.mark.parametrize("count", [2, 12])
def test_a_list_of_devices_doesnt_call_them_free_when_a_pod_holds_them_all(count):
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=count)
        cluster.apply(pod_manifest("trainer", {GPU: count}))
        cluster.kill_plugin(GPU)
        cluster.start_plugin(GPU, devices=count)
        for diagram in (cluster.timeline().diagram(), cluster.handshake()):
            assert any("healthy" in tip for tip in tooltips(diagram))
            assert not any("free" in tip for tip in tooltips(diagram))


@pytest.mark.parametrize(
    "draw",
    [
        pytest.param(lambda: lab08.explore("restart").diagram, id="lab08"),
        pytest.param(lambda: lab16.explore("sharing").diagram, id="lab16-sharing"),
        pytest.param(lambda: lab16.lesson.questions["two-replicas"]().data, id="lab16-replicas"),
        pytest.param(lambda: lab16.lesson.questions["out-of-memory"]().data, id="lab16-memory"),
    ],
)
def test_the_gpu_that_a_pod_holds_isnt_called_free(draw):
    about_d0 = [tip for tip in tooltips(draw()) if tip.startswith("d0: ")]
    assert about_d0
    assert "d0: free" not in about_d0


def test_a_pending_pods_gpus_arent_called_allocated():
    node, pod = make_node([PodSketch("web", 6)]), PodSketch("trainer", 2)
    decision = run_scheduling_cycle(pod, [node])
    for diagram in (
        draw_placement([node], GPU, "Waiting", pending_pod=pod.pod()),
        draw_cycle(decision, [node], GPU, "Scoring", stage=CycleStage.SCORE),
        draw_assumed(),
        lab10.lesson.exercises["gpu_score"]().diagram({"request": 2, "requested": 1, "allocatable": 4}, 0, 0),
        lab11.explore("which-node").diagram,
    ):
        assert "used by another pod" in tooltips(diagram)
        assert "allocated" not in tooltips(diagram)


def test_a_reserved_cpu_isnt_called_unknown():
    assert not any("unknown" in tip for tip in tooltips(lab13.explore("options").diagram))
