"""The handshake diagram and the state graph show what the kubelet did."""

import pytest

from kubedev import Cluster
from kubedev.core.endpoint import PLUGIN_PHASES
from kubedev.views.diagrams.registration_states import (
    draw_registration_states,
    life_cycle_graph,
    trace_registration,
)

GPU = "nvidia.com/gpu"


def handshake(resource=GPU, serving=True, **settings):
    with Cluster(transport="memory") as cluster:
        plugin = cluster.manual_plugin(resource, **settings)
        if serving:
            plugin.serve()
        plugin.register()
        return cluster.handshake()


@pytest.mark.parametrize(
    ("settings", "steps", "failed"),
    [
        ({"version": "v1"}, "serve register check reply", {"check", "reply"}),
        ({"resource": "gpu", "serving": False}, "register check reply", {"check", "reply"}),
        ({"serving": False}, "register dial reply", {"dial", "reply"}),
        ({"without": ["GetDevicePluginOptions"]}, "serve register dial options reply", {"options", "reply"}),
        ({"without": ["ListAndWatch"]}, "serve register dial options reply stream list", {"list"}),
        ({"devices": 0}, "serve register dial options reply stream list", set()),
    ],
)
def test_handshake_stops_where_the_registration_failed(settings, steps, failed):
    diagram = handshake(**settings)
    assert list(diagram.graph) == steps.split()
    assert {step for step, bad in diagram.graph.nodes(data="failed") if bad} == failed
    assert diagram.layout_problems() == []


@pytest.mark.parametrize("devices", [1, 8, 9, 64])
def test_graph_has_every_device(devices):
    diagram = handshake(devices=devices)
    assert diagram.graph.out_degree("list") == devices
    assert diagram.layout_problems() == []


def test_long_name_with_markup_stays_text():
    diagram = handshake(f"<b>{'x' * 300}")
    assert "<b>xx" not in diagram._repr_html_()
    assert diagram.layout_problems() == []


def test_state_graph_has_one_edge_per_transition():
    edges = [(data["phase"], event) for _, _, event, data in life_cycle_graph().edges(keys=True, data=True)]
    assert sorted(edges) == sorted(PLUGIN_PHASES)


@pytest.mark.parametrize("devices", [1, 64])
def test_every_transition_can_be_highlighted(devices):
    for transition in PLUGIN_PHASES:
        assert draw_registration_states([transition], devices).layout_problems() == []


@pytest.mark.parametrize(("seconds", "last"), [(60, "replaced"), (400, "grace period over")])
def test_trace_distinguishes_a_replacement_from_the_end_of_the_grace_period(seconds, last):
    with Cluster(transport="memory") as cluster:
        cluster.start_plugin(GPU)
        cluster.kill_plugin(GPU)
        cluster.advance(seconds)
        cluster.start_plugin(GPU)
        events = [event for _, event in trace_registration(cluster.history, "gpu-node-1")]
    assert events == ["Register", "dialed", "options come", "list comes", "stream ends", last]
