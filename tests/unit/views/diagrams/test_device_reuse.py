"""The reuse diagram shows where a pod's devices really go."""

from random import Random

import pytest

from kubedev.course.lab07.pods import ContainerSpec, allocate_pod
from kubedev.course.pod_manifest import GPU
from kubedev.views.diagrams.device_reuse import draw_device_reuse

POD = [
    ContainerSpec("warmup", "init", 3),
    ContainerSpec("embedder", "sidecar", 1),
    ContainerSpec("main", "app", 1),
]


def count(graph, outcome):
    return graph.in_degree(outcome) if outcome in graph else 0


def random_containers(random, most):
    kinds = random.choices(["init", "sidecar"], k=random.randint(0, 4)) + ["app"] * random.randint(1, 2)
    names = random.choice(["c", "a-container-with-a-very-long-name"])
    return [ContainerSpec(f"{names}-{n}", kind, random.randint(0, most)) for n, kind in enumerate(kinds)]


def test_graph_distinguishes_reused_idle_and_free_devices():
    graph = allocate_pod(POD, 4).draw().graph
    assert [count(graph, name) for name in ("In use", "Allocated but idle", "Still free")] == [2, 1, 1]
    assert [reused for *_, reused in graph.edges("warmup", data="reused")] == [False] * 3
    assert [reused for *_, reused in graph.edges(["embedder", "main"], data="reused")] == [True] * 2


def test_failure_shows_the_kubelets_message_and_no_later_container():
    diagram = allocate_pod([POD[1], POD[0], POD[2]], 3).draw()
    assert "Requested: 3, Available: 2" in diagram.description
    assert "main" not in diagram.graph
    assert "In use" not in diagram.graph


def test_steps_of_a_tour_keep_their_size_and_hide_later_containers():
    steps = [allocate_pod(POD, 4).draw(columns) for columns in range(1, 6)]
    assert len({(step.canvas.width, step.canvas.height) for step in steps}) == 1
    assert ["embedder" in step._repr_html_() for step in steps] == [False, False, True, True, True]


def test_states_must_match_the_pod():
    allocation = allocate_pod(POD, 4)
    with pytest.raises(ValueError, match="expected 2 to 4 states"):
        draw_device_reuse(allocation.pod, GPU, allocation.states[:1])


def test_any_pod_is_drawn_cleanly_and_holds_its_peak_demand():
    random = Random(0)
    for _ in range(40):
        gpus = random.choice([1, 4, 8, 10, 16, 64])
        containers = random_containers(random, gpus // 3 + 1)
        running = peak = 0
        for container in containers:
            peak = max(peak, running + container.gpus)
            running += container.gpus * (container.kind != "init")
        allocation = allocate_pod(containers, gpus)
        diagram = allocation.draw()
        assert diagram.layout_problems() == [], containers
        assert (allocation.error is None) == (peak <= gpus)
        if peak <= gpus:
            counts = [count(diagram.graph, name) for name in ("In use", "Allocated but idle", "Still free")]
            assert counts == [running, peak - running, gpus - peak]
