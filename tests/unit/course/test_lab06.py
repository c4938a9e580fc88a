"""The facts that lab 06 states."""

import json
import re

import pytest

from kubedev.cluster.machine import POLICIES
from kubedev.course import lab06 as lab
from kubedev.course.lab05.machines import exclusive_pod_manifest, kubelet_yaml, read_placement
from kubedev.course.lab06.combinations import TRAINER, busy_machine
from kubedev.course.lab06.exercises import merge_hints
from kubedev.course.lab06.questions import start_busy_cluster
from kubedev.course.pod_manifest import GPU
from kubedev.kubelet.topology.hint import TopologyHint
from kubedev.lab import Cluster
from kubedev.views.diagrams.numa.machine import read_hardware
from tests.support.admissions import container, pod


def test_the_cluster_and_its_drawing_have_free_cpus_and_gpus_on_different_nodes():
    with start_busy_cluster() as cluster:
        assert cluster.pod("trainer").reason == "TopologyAffinityError"
        kubelets = cluster.state.kubelets["gpu-node-1"], busy_machine().kubelet
    for kubelet, gpu in zip(kubelets, (GPU, "example.com/gpu"), strict=True):
        hardware = read_hardware(kubelet)
        assert [(hardware.free("cpu", [node]), hardware.free(gpu, [node])) for node in (0, 1)] == [
            (7, 0),
            (0, 2),
        ]


@pytest.mark.parametrize("policy", POLICIES)
def test_the_drawing_marks_the_cpus_and_gpus_that_a_cluster_gives_the_trainer(policy):
    with Cluster(transport="memory", config=kubelet_yaml(policy)) as cluster:
        cluster.start_plugin(GPU, devices=4, numa=2)
        for name, limits in (
            ("inference", {GPU: 2}),
            ("preprocess", {"cpu": 8}),
            ("trainer", {"cpu": 4, GPU: 2}),
        ):
            cluster.apply(exclusive_pod_manifest(name, limits))
        expected = read_placement(cluster, "trainer").table()
    diagram = lab.explore("rejection", policy=policy).diagram
    assert diagram.tables[-1] == expected
    assert sum(row[3] == "used by trainer" for row in expected.rows) == (6 if policy in POLICIES[:2] else 0)


def test_only_the_two_strict_policies_reject_the_trainer():
    decisions = [busy_machine().decide(policy, **TRAINER) for policy in POLICIES]
    assert [decision.admit for decision in decisions] == [True, True, False, False]
    assert decisions[1].hint == TopologyHint(0b01, preferred=False)


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("three-gpus", ("single-numa-node",)),
        ("cpus-and-three-gpus", "rejected"),
        ("after-the-rejection", "Failed"),
    ],
)
def test_the_simulator_gives_the_answer_that_is_explained(name, answer):
    assert lab.lesson.questions[name]().answer == answer


def test_taking_d2_leaves_no_mask_that_both_resources_prefer():
    assert "TopologyAffinityError" not in lab.cover().title
    titles = [lab.explore("merge", policy=policy, in_use=["d0", "d2"]).diagram.title for policy in POLICIES]
    assert ["TopologyAffinityError" in title for title in titles] == [False, False, True, True]


def test_the_example_in_the_exercise():
    merged = merge_hints([({0}, True), ({1}, True)], [({1}, True), ({0, 1}, False)])
    assert merged == [({0}, False), ({1}, True), ({1}, False)]


@pytest.mark.parametrize(("cpus", "solved"), [(9, True), ("4500m", True), (8, False), ("3500m", False)])
def test_the_idle_node_admits_more_cpus_or_shared_ones(cpus, solved):
    scenario = lab.lesson.scenarios["idle-node"]()
    with scenario.start() as broken:
        broken.kubectl("apply --force -f -", stdin=exclusive_pod_manifest("trainer", {"cpu": cpus, GPU: 3}))
        assert all(scenario.progress(broken)) is solved


def test_a_device_on_two_nodes_is_aligned_with_either():
    for mask, aligned in ((0b01, {"d0", "d1", "d3"}), (0b10, {"d2", "d3"}), (None, set())):
        (table,) = lab.explore("device-groups", mask=mask).diagram.tables
        assert {row[0] for row in table.rows if row[2] == "Aligned"} == aligned


def verdict_with_helper(main, helper, *, as_sidecar, scope=None):
    """Return the goals that a `trainer` with two containers meets, and the explanation if it meets them all."""
    main, helper = (
        {"name": name, "image": "example.com/app:1", "resources": {"limits": {"memory": "1Gi", **limits}}}
        for name, limits in (("main", main), ("helper", helper))
    )
    spec = {"containers": [helper, main]}
    if as_sidecar:
        spec = {"initContainers": [helper | {"restartPolicy": "Always"}], "containers": [main]}
    manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "trainer"}, "spec": spec}
    scenario = lab.lesson.scenarios["idle-node"]()
    with scenario.start() as broken:
        if scope:
            broken.apply(f"{kubelet_yaml('restricted')}\ntopologyManagerScope: {scope}")
        broken.kubectl("apply --force -f -", stdin=json.dumps(manifest))
        goals = list(scenario.progress(broken))
        return goals, scenario.after_pass(broken) if all(goals) else None


@pytest.mark.parametrize(
    ("main", "helper", "solved"),
    [
        ({"cpu": 2, GPU: 2}, {"cpu": 2, GPU: 1}, True),
        ({"cpu": 4, GPU: 2}, {"cpu": "100m", GPU: 1}, True),
        ({"cpu": "500m", GPU: 3}, {"cpu": 4}, True),
        ({"cpu": 2, GPU: 2}, {"cpu": 1, GPU: 1}, False),
    ],
)
def test_the_repair_counts_a_sidecar_like_an_app_container(main, helper, solved):
    goals, explanation = verdict_with_helper(main, helper, as_sidecar=True)
    assert all(goals) is solved
    assert (goals, explanation) == verdict_with_helper(main, helper, as_sidecar=False)


@pytest.mark.parametrize("as_sidecar", [True, False])
@pytest.mark.parametrize(
    ("main", "helper", "scope", "aligned_and_extra_cpus"),
    [
        ({"cpu": 9, GPU: 3}, {"cpu": "100m"}, None, [9, 5]),
        ({"cpu": "100m"}, {"cpu": 10, GPU: 3}, None, [10, 6]),
        ({"cpu": 9, GPU: 3}, {"cpu": 2}, None, [9, 7]),
        ({"cpu": 5, GPU: 3}, {"cpu": 4}, "pod", [9, 5]),
        ({"cpu": "500m", GPU: 3}, {"cpu": 9}, None, []),
        ({"cpu": 2, GPU: 2}, {"cpu": 2, GPU: 1}, None, []),
    ],
)
def test_the_repair_credits_the_cpus_that_are_aligned_with_all_three_gpus(
    main, helper, scope, aligned_and_extra_cpus, as_sidecar
):
    _, explanation = verdict_with_helper(main, helper, as_sidecar=as_sidecar, scope=scope)
    assert [int(number) for number in re.findall(r"\d+", explanation)] == aligned_and_extra_cpus


def explain_repair(manifest, before, after=""):
    """Return the explanation for a `trainer` that is created between two changes to the kubelet's settings."""
    scenario = lab.lesson.scenarios["idle-node"]()
    with scenario.start() as broken:
        broken.delete("trainer")
        broken.apply(f"{kubelet_yaml('restricted')}\n{before}")
        broken.advance(60)
        broken.apply(json.dumps(manifest))
        if after:
            broken.apply(f"{kubelet_yaml('restricted')}\n{after}")
        broken.advance(60)
        assert all(scenario.progress(broken))
        return scenario.after_pass(broken)


@pytest.mark.parametrize("cpus", [2, 4, 8])
@pytest.mark.parametrize("after", ["", "topologyManagerScope: container"])
def test_the_repair_credits_the_init_container_under_the_pod_scope(cpus, after):
    apps = container("main", cpus, gpu=3), container("logs", "2500m")
    manifest = pod("trainer", *apps, init=[container("load", 9)])
    explanation = explain_repair(manifest, "topologyManagerScope: pod", after)
    assert "init container" in explanation
    assert not re.search(r"\d", explanation)


def test_the_repair_ignores_a_scope_that_was_set_after_the_admission():
    manifest = pod("trainer", container("main", 9, gpu=3), container("helper", 2))
    explanation = explain_repair(manifest, "", "topologyManagerScope: pod")
    assert re.findall(r"\d+", explanation) == ["9", "7"]


BY_SOCKET = (
    "featureGates: {CPUManagerPolicyAlphaOptions: true}\ncpuManagerPolicyOptions: {align-by-socket: 'true'}"
)


def test_the_repair_gives_no_false_reason_if_a_cpu_option_got_the_pod_in():
    explanation = explain_repair(pod("trainer", container("main", 4, gpu=3)), BY_SOCKET)
    assert not re.search(r"\d|init container", explanation)


def test_an_init_container_has_cpu_hints_even_if_no_other_container_does():
    def explain(init_cpus, main_cpus, settings=""):
        manifest = pod("trainer", container("main", main_cpus, gpu=3), init=[container("load", init_cpus)])
        return explain_repair(manifest, f"topologyManagerScope: pod\n{settings}")

    without_hints = explain("500m", "4500m")
    assert explain(9, "4500m") == explain(9, 4) != without_hints
    assert explain(2, "4500m", BY_SOCKET) == explain(2, 4, BY_SOCKET) != without_hints
