"""The facts that lab 07 states, and the fairness of its checks."""

from itertools import permutations

import pytest

from kubedev import Cluster
from kubedev.course import lab07
from kubedev.course.lab07.pods import ContainerSpec, allocate_pod, trainer_manifest
from kubedev.course.lab07.records import WARMUP_POD, start_trainer
from kubedev.course.pod_manifest import GPU, pod_manifest
from kubedev.kubelet.config import KubeletConfig


@pytest.mark.parametrize(
    ("name", "answer"), [("gpus-of-the-app", 2), ("room-after-init", 1), ("sidecar-first", 4)]
)
def test_questions_have_the_answers_that_kubernetes_gives(name, answer):
    assert lab07.ask(name).question.answer == answer


def test_idle_gpus_become_free_only_when_the_pod_is_deleted():
    with start_trainer(WARMUP_POD) as cluster:
        cluster.apply(pod_manifest("inference", {GPU: 2}))
        cluster.advance(3600)
        assert not cluster.pod("inference").node_name
        cluster.delete("trainer")
        assert cluster.pod("inference").phase == "Running"


def test_sidecar_reuses_a_gpu_and_does_not_pass_it_on():
    warmup, embedder, main = allocate_pod(
        [WARMUP_POD[0], ContainerSpec("embedder", "sidecar", 1), WARMUP_POD[1]], 4
    ).per_container
    assert embedder.devices | main.devices < warmup.devices
    assert not embedder.devices & main.devices


@pytest.mark.parametrize(("main", "held"), [(1, (3, 4)), (2, (3, 4)), (3, (4, 4)), (4, (5, 5))])
def test_order_stops_mattering_once_the_app_needs_the_most(main, held):
    graphs = [lab07.explore("reuse", first=first, main=main).graph for first in ("warmup", "embedder")]
    assert tuple(6 - graph.in_degree("Still free") for graph in graphs) == held


def test_every_order_with_warmup_before_the_sidecar_solves_the_scenario():
    scenario = lab07.lesson.scenarios["does-not-fit"]()
    *init, main = lab07.STUCK_POD
    for order in permutations(init):
        names = [container.name for container in order]
        with scenario.start() as broken:
            broken.kubectl("apply --force -f -", trainer_manifest([*order, main]))
            assert all(scenario.progress(broken)) == (names.index("warmup") < names.index("embedder"))


def test_monitoring_does_not_see_the_init_container():
    records, reported = lab07.explore("pod-resources").tables
    assert [owner for owner, _ in records.rows] == ["trainer / warmup", "trainer / main"]
    assert [owner for owner, _ in reported.rows] == ["trainer / main"]


def test_another_pod_clears_the_reusable_devices_but_not_the_records():
    before, after = (step.diagram.tables for step in lab07.tour("cleanup").steps)
    assert before[0] == after[0]
    assert [[owner for owner, _ in tables[1].rows] for tables in (before, after)] == [["trainer"], ["web"]]


@pytest.mark.parametrize(("warmup", "reason"), [(2, ""), (3, "TopologyAffinityError")])
def test_reusable_gpus_on_two_numa_nodes_get_the_pod_rejected(warmup, reason):
    config = KubeletConfig(topology_manager_policy="restricted")
    with Cluster(nodes=1, transport="memory", config=config) as cluster:
        cluster.start_plugin(GPU, devices=4, numa=2)
        cluster.apply(trainer_manifest([ContainerSpec("warmup", "init", warmup), WARMUP_POD[1]]))
        assert cluster.pod("trainer").reason == reason
        assert len(cluster.devices_of("trainer")) == warmup  # so it wasn't warmup that failed


def test_cover_shows_no_idle_gpus():
    assert "Allocated but idle" not in lab07.cover().graph
