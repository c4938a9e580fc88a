"""The allocation diagram shows the kubelet's real decision, for any node."""

from dataclasses import replace
from random import Random
from xml.etree import ElementTree

import networkx as nx
import pytest

from kubedev.api.messages import Device
from kubedev.core.plugin import make_devices
from kubedev.course.lab04.allocation_case import AllocationCase
from kubedev.views.diagrams.allocation import draw_allocation
from kubedev.views.diagrams.device_flow import push_apart

BUSY = AllocationCase(needed=3, affinity=0b01, in_use=("d0", "d1"), unhealthy=("d7",))


def route(diagram, device):
    graph = diagram.graph
    return [*nx.shortest_path(graph, "All", device)[:-1], *graph.successors(device)]


def words(diagram):
    return " ".join(text for text, _ in diagram.canvas.texts)


def random_situation(random):
    devices = make_devices(random.choice([1, 2, 4, 8, 8, 10, 11, 17, 33, 64]), numa := random.randint(1, 8))

    def some(share):
        share *= random.choice([0, 1, 1, 3])
        return [device.id for device in devices if random.random() < share]

    affinity = random.choice([None, 1, random.randrange(1, 2**numa)])
    needed = random.randint(1, len(devices))
    return AllocationCase(
        needed,
        affinity,
        devices,
        some(0.2),
        some(0.1),
        some(0.1),
        some(0.15),
        some(0.2),
        random.random() < 0.1,
    )


def test_each_device_follows_the_sets_that_hold_it():
    diagram = BUSY.draw()
    assert route(diagram, "d0") == ["All", "Healthy", "In use"]
    assert route(diagram, "d3") == ["All", "Healthy", "Available", "Aligned", "Allocated"]
    assert route(diagram, "d4") == ["All", "Healthy", "Available", "Unaligned", "Allocated"]
    assert route(diagram, "d6") == ["All", "Healthy", "Available", "Unaligned", "Not needed"]
    assert route(diagram, "d7") == ["All", "Unhealthy"]


def test_reusable_device_skips_the_health_check():
    assert route(replace(BUSY, reusable=("d7",)).draw(), "d7") == ["All", "Reusable", "Allocated"]


def test_sets_that_the_kubelet_never_built_are_left_out():
    assert "Aligned" not in replace(BUSY, affinity=None).draw().graph
    assert "Aligned" not in replace(BUSY, needed=6).draw().graph
    assert "Available" not in replace(BUSY, needed=1, reusable=("d2",)).draw().graph


def test_device_without_topology_is_taken_last():
    diagram = replace(BUSY, needed=4, no_topology=("d4",)).draw()
    assert route(diagram, "d4")[-2:] == ["No topology", "Not needed"]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"needed": 6}, "Requested: 6, Available: 5"),
        ({"preference_fails": True}, "device plugin GetPreferredAllocation rpc failed"),
        ({"unhealthy": [f"d{n}" for n in range(8)]}, "no healthy devices present"),
        ({"devices": (), "in_use": ()}, "no healthy devices present"),
    ],
)
def test_failure_shows_the_kubelets_message_and_allocates_nothing(change, message):
    diagram = replace(BUSY, **change).draw()
    assert message in words(diagram)
    assert "Allocated" not in diagram.graph
    assert diagram.layout_problems() == []


def test_failed_allocate_call_allocates_nothing():
    decision = replace(BUSY.decide(), error="rpc error: code = Unknown desc = no")
    diagram = draw_allocation(decision, BUSY.state(), BUSY.affinity)
    assert "Allocated" not in diagram.graph
    assert "`Allocate`" in diagram.caption


def test_large_node_says_that_it_is_summarized_and_keeps_every_device():
    diagram = AllocationCase(20, 1, make_devices(64, 8)).draw()
    assert "summary" in words(diagram)
    assert len(diagram.tables[0].rows) == 64
    assert "summary" not in words(BUSY.draw())


def test_awkward_ids_stay_text_and_stay_distinct():
    ids = ["All", "<script>alert(1)</script>", "GPU-8f6c0d2e-1111", "GPU-8f6c0d2e-2222"]
    diagram = AllocationCase(2, devices=[Device(id_) for id_ in ids]).draw()
    assert "<script>" not in diagram._repr_html_()
    assert diagram.graph.in_degree("Allocated") == 2
    assert [row[0].partition(": ")[2] for row in diagram.tables[0].rows] == sorted(ids)
    assert diagram.layout_problems() == []
    ElementTree.fromstring(diagram.svg())


def test_any_situation_is_drawn_cleanly_and_matches_the_decision():
    random = Random(0)
    for _ in range(60):
        situation = random_situation(random)
        diagram, chosen = situation.draw(), situation.decide().devices
        assert diagram.layout_problems() == [], situation
        assert {d.id for d in situation.devices if route(diagram, d.id)[-1] == "Allocated"} == (
            chosen or set()
        )


def test_overlapping_items_move_apart_and_the_heavier_one_moves_less():
    assert push_apart([0, 50], [10, 10], [1, 1]) == [0, 50]
    assert push_apart([0, 0], [10, 10], [1, 1]) == [-5, 5]
    assert push_apart([0, 0], [10, 10], [1, 4]) == [-8, 2]
