"""A diagram's graph and table agree with it, and show its result."""

import random
import re

import networkx as nx
import pytest

from kubedev.course import lab04, lab05, lab06, lab08, lab15, lab17, lab18
from kubedev.views.drawing.graph_view import draw_graph

POLICIES = ("none", "best-effort", "restricted", "single-numa-node")
each_seed = pytest.mark.parametrize("seed", range(8))


def drawn_as_allocated(diagram):
    return set(re.findall(r"<title>(d?\d+): allocated", diagram.canvas.content()))


def words(diagram):
    return " ".join(text for text, _ in diagram.canvas.texts)


@each_seed
def test_the_three_views_mark_the_same_gpus(seed):
    rng = random.Random(seed)
    gpus, in_use = rng.randint(1, 4), [f"d{n}" for n in rng.sample(range(6), 2)]
    for policy in POLICIES:
        diagram = lab06.explore("merge", policy=policy, gpus=gpus, in_use=in_use).diagram
        drawn = set(
            re.findall(r"<title>[^<]*\b(d\d): (?:allocated|used by trainer)", diagram.canvas.content())
        )
        listed = {row[1] for row in diagram.tables[1].rows if row[0] == "GPU" and "trainer" in row[-1]}
        assert drawn == listed == drawn_as_allocated(diagram.as_graph())
        assert len(drawn) == (0 if "TopologyAffinityError" in diagram.title else gpus)


@each_seed
def test_a_cut_graph_keeps_the_sets_and_the_allocated_gpus(seed):
    rng = random.Random(seed)
    needed, in_use = rng.randint(1, 20), rng.randrange(25, 60, 5)
    view = lab04.explore(
        "large-node", gpus=64, numa=rng.randint(1, 8), needed=needed, in_use=in_use
    ).diagram.as_graph()
    assert len(drawn_as_allocated(view)) == needed
    assert all(data["label"] in words(view) for data in view.graph.nodes.values() if "devices" in data)


@pytest.mark.parametrize(("in_use", "mask"), [(25, "{2, 3}"), (35, "{3, 4}"), (50, "{4, 5}"), (75, "{6, 7}")])
def test_a_cut_graph_keeps_the_winning_mask(in_use, mask):
    """Each NUMA node has four GPUs, and the pod gets the first two nodes that have six free ones."""
    diagram = lab06.explore("large-machine", in_use=in_use).diagram
    note = diagram.graph.nodes[mask]["note"]
    assert {mask, note} <= {text for text, _ in diagram.as_graph().canvas.texts}
    assert [row[0] for row in diagram.tables[0].rows if note in row] == [mask]
    assert len(drawn_as_allocated(diagram.as_graph())) == 6


def test_a_cut_graph_keeps_preferred_masks_with_whole_labels():
    view = lab05.explore("large-machine", nodes=8).diagram.as_graph()
    assert sum(mask in words(view) for mask, kind in view.graph.nodes(data="kind") if kind == "star") >= 16
    assert "…" not in words(view)


@pytest.mark.parametrize("name", ["claim", "selectors"])
def test_the_graph_crosses_out_the_devices_that_fail_a_rule(name):
    diagram = lab15.explore(name).diagram
    failed = {f"{node}/{device}" for node, device, _, rule, _ in diagram.tables[0].rows if rule}
    assert {node for node, kind in diagram.graph.nodes(data="kind") if kind == "cross"} == failed
    assert words(diagram.as_graph()).count("gpu-node-") == 9


def test_only_what_sets_the_variable_leads_to_the_gpus():
    graph = lab17.explore("container", image=None, manifest="d2,d3").graph
    assert nx.ancestors(graph, "d2") & {"Image", "Manifest"} == {"Manifest"}


def test_a_tours_views_do_not_run_ahead_of_its_diagram():
    for step in lab08.tour().steps:
        assert ("admitted" in words(step.diagram)) == ("Admitted" in step.diagram.other_views_html())


def test_an_empty_graph_says_why():
    assert words(lab18.explore("gangs", queued=True, size=4).diagram.as_graph())


def test_colored_edges_are_drawn_last():
    graph = nx.Graph([(0, 1, {"color": "unhealthy"}), (0, 2, {})])
    assert re.findall(r'<path[^>]*stroke="var\(--kd-(\w+)', draw_graph(graph).content()) == [
        "edge",
        "unhealthy",
    ]
