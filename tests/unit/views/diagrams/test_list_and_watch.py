"""A timeline matches the cluster's history, and its diagram holds for any run."""

import re
from random import Random
from xml.etree import ElementTree

import pytest

from kubedev import Cluster
from kubedev.views.drawing import Box

GPU = "nvidia.com/gpu"


@pytest.fixture
def cluster():
    with Cluster(nodes=2, transport="memory") as cluster:
        yield cluster


def test_timeline_and_chart_follow_a_failure_and_a_crash(cluster):
    cluster.start_plugin(GPU, devices=4)
    cluster.advance(60)
    cluster.set_health("d1", healthy=False)
    cluster.advance(60)
    cluster.kill_plugin(GPU)
    cluster.advance(301)
    timeline = cluster.timeline()
    assert [(m.at, m.kind, m.capacity, m.allocatable) for m in timeline.moments] == [
        (0, "list", 4, 4),
        (60, "list", 4, 3),
        (120, "end", 4, 0),
        (421, "removed", 0, 0),
    ]
    marks = [timeline.graph.nodes[f"device d1 {layer}"]["health"] for layer in range(4)]
    assert marks == ["healthy", "unhealthy", "unhealthy", "unknown"]
    capacity, allocatable = timeline.chart().data
    assert (capacity.y, allocatable.y) == ((4, 4, 4, 0, 0), (4, 3, 0, 0, 0))


@pytest.mark.parametrize("failures", [0, 4])
def test_each_events_line_reaches_its_label_or_list_when_a_slide_leaves_out_the_details(cluster, failures):
    cluster.start_plugin(GPU, devices=4)
    for number in range(failures):
        cluster.advance(100)
        cluster.set_health(f"d{number}", healthy=False)
    cluster.advance(100)
    cluster.kill_plugin(GPU)
    timeline = cluster.timeline()
    canvas = timeline.diagram().canvas
    svg = ElementTree.fromstring(canvas.content())
    for detail in svg.findall(".//*[@data-fit='detail']"):
        detail.clear()
    labels = [box for text, box in canvas.texts if text in {moment.label for moment in timeline.moments}]
    lists = [Box(*(float(r.get(key)) for key in ("x", "y", "width", "height"))) for r in svg.iter("rect")]
    dots = {(float(dot.get("cx")), float(dot.get("cy"))) for dot in svg.iter("circle")}
    paths = [[float(n) for n in re.findall(r"[\d.]+", path.get("d"))] for path in svg.iter("path")]
    tops = [(x, y) for x, y, *rest in paths if tuple(rest[-2:]) in dots and y < rest[-1]]
    assert len(tops) == len(timeline.moments)
    for x, y in tops:
        assert any(box.overlaps(Box.around(x, y, 16, 16)) for box in labels + lists)


def test_timeline_never_guesses_the_resource(cluster):
    with pytest.raises(ValueError, match="no plugin"):
        cluster.timeline()
    cluster.start_plugin(GPU, devices=4)
    cluster.start_plugin("example.com/nic", devices=1)
    cluster.start_plugin(GPU, devices=2, node="gpu-node-2")
    for resource in ("", "amd.com/gpu"):
        with pytest.raises(ValueError, match=r"nvidia\.com/gpu, example\.com/nic"):
            cluster.timeline(resource)
    assert [len(message) for message in cluster.timeline(GPU).messages] == [4]
    assert [len(message) for message in cluster.timeline(node="gpu-node-2").messages] == [2]


@pytest.mark.parametrize("seed", range(14))
def test_diagram_is_correct_for_random_runs(cluster, seed):
    random, devices = Random(seed), (1, 2, 4, 6, 8, 9, 64)[seed % 7]
    resource = random.choice([GPU, f"example.com/{'x' * 63}"])
    cluster.start_plugin(resource, devices)
    for _ in range(random.choice([0, 3, 6, 20])):
        cluster.advance(random.choice([0, 0, 5, 70, 400]))
        chance = random.random()
        if not any(plugin.alive for plugin in cluster.state.plugins.values()):
            cluster.start_plugin(resource, devices)
        elif chance < 0.7:
            cluster.set_health(f"d{random.randrange(devices)}", healthy=chance < 0.2)
        elif chance < 0.9:
            cluster.kill_plugin(resource)
        else:
            cluster.restart_kubelet()
    timeline = cluster.timeline()
    assert timeline.diagram().layout_problems() == []
    last, node = timeline.moments[-1], cluster.node()
    assert (last.capacity, last.allocatable) == (
        node.capacity[resource].value(),
        node.allocatable[resource].value(),
    )


def test_suspending_the_cluster_leaves_no_trace():
    with Cluster(plugins="thread") as cluster:
        cluster.start_plugin(GPU, devices=4)
        cluster.suspend()
        cluster.advance(60)
        cluster.kill_plugin(GPU)
        assert [(m.kind, m.allocatable) for m in cluster.timeline().moments] == [("list", 4), ("end", 0)]
