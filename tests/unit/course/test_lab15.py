"""Lab 15: the facts that the notebook states about claims."""

import json

import pytest

from kubedev.course import lab15 as lab
from kubedev.course.lab15.clusters import (
    RESOURCE,
    allocated_devices,
    claim_manifest,
    pod_with_claim,
    start_cluster,
)
from kubedev.course.lab15.matching import ask_scheduler
from kubedev.course.lab15.narrowing import trace_allocation
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab.teaching.source import body_source
from tests.notebooks.labs import LABS, read


def apply_cells(cluster, *ids):
    (path,) = (path for path in LABS if path.name.startswith("15-"))
    sources = {cell.id: cell.source for cell in read(path).cells}
    for each in ids:
        cluster.apply(sources[each].partition("\n")[2])


def with_priority(manifest, priority_class):
    pod = json.loads(manifest)
    pod["spec"]["priorityClassName"] = priority_class
    return json.dumps(pod)


def test_the_first_matching_device_wins():
    assert lab.ask("which-gpu").question.answer == "d1"


def test_a_pass_shows_the_gpus_that_the_readers_function_chose():
    exercise = lab.lesson.exercises["allocate"]()
    diagram = exercise.after_pass(exercise.solution)
    assert diagram.title.endswith("d3 and d4")
    assert diagram.layout_problems() == []
    assert exercise.after_pass(lambda *_: ["d2", "d5"]).title.endswith("d2 and d5")


def test_pods_that_name_one_claim_share_its_device():
    assert lab.ask("second-pod").question.answer == ("Running", True)


def test_the_order_of_alternatives_does_not_pick_the_node():
    assert lab.ask("fallback-node").question.answer == "gpu-node-2"


def test_the_notebooks_manifests_get_the_devices_that_the_text_names():
    with lab.explore("mixed-gpus") as cluster:
        apply_cells(cluster, "device-class", "claim", "claim-pod", "template", "deployment")
        apply_cells(cluster, "fallback-claim", "fallback-pod")
        pods = ["trainer", "inference-0", "inference-1", "inference-2", "finetune"]
        devices = [[name for _, name in allocated_devices(cluster, pod)] for pod in pods]
        assert devices == [["d1"], ["d2"], ["d5"], [], ["d3", "d4"]]


@pytest.mark.parametrize(
    ("values", "devices"),
    [
        ({}, {"d3", "d4"}),
        ({"same_switch": False}, {"d2", "d3"}),
        ({"memory": 80}, set()),
        ({"memory": 80, "same_switch": False}, {"d2", "d5"}),
        ({"count": 3}, {"d3", "d4", "d5"}),
        ({"count": 4}, set()),
    ],
)
def test_the_diagram_shows_the_allocated_devices(values, devices):
    graph = lab.explore("claim", **values).graph
    assert set(graph.successors("claim")) == {f"gpu-node-2/{name}" for name in devices}


def test_each_device_stops_at_the_first_rule_that_it_fails():
    routes = [
        one
        for one in trace_allocation(2, 40, same_switch=True, with_trainer=True).routes
        if one.node == "gpu-node-2"
    ]
    assert {one.name: one.stopped_by.kind for one in routes if one.stopped_by} == {
        "nic": "DeviceClass",
        "d0": "Selector",
        "d1": "Other claims",
        "d2": "Constraint",
    }
    assert [one.name for one in routes if one.given_back] == ["d2"]


def test_a_device_has_to_pass_both_selectors():
    assert all(route.stopped_by for route in trace_allocation(1, 40, model="T4").routes)


def test_a_shortage_of_devices_is_not_blamed_on_the_constraint():
    narrowing = trace_allocation(3, 80, same_switch=True)
    assert [route.name for route in narrowing.routes if route.stopped_by is None] == ["d2", "d5"]
    assert not any(route.allocated for route in narrowing.routes)


def test_an_earlier_request_gives_up_the_only_gpu_that_fits_a_later_one():
    gpus = {"d0": {"memory": 80, "switch": 0}, "d1": {"memory": 40, "switch": 0}}
    assert ask_scheduler([40, 80], gpus, set(), False) == ["d1", "d0"]


@pytest.mark.parametrize(("uses_claims", "phase"), [(False, "Running"), (True, "Pending")])
def test_an_urgent_pod_can_only_take_a_device_plugins_gpus(uses_claims, phase):
    with start_cluster() as cluster:
        cluster.apply(
            "apiVersion: scheduling.k8s.io/v1\nkind: PriorityClass\nmetadata: {name: urgent}\nvalue: 1000"
        )
        pods = {name: pod_manifest(name, {RESOURCE: 6}) for name in ("batch", "urgent")}
        for name in pods if uses_claims else ():
            cluster.apply(claim_manifest(name, count=6))
            pods[name] = pod_with_claim(name, name)
        cluster.apply(pods["batch"])
        cluster.apply(with_priority(pods["urgent"], "urgent"))
        assert cluster.pod("urgent").phase == phase


def test_trying_a_claim_allocates_nothing():
    with start_cluster() as cluster:
        cluster.cordon("gpu-node-2")
        cluster.apply(claim_manifest("big-gpu", memory=80))
        cluster.apply(pod_with_claim("trainer", "big-gpu"))
        fits = {each.node: each.results is not None for each in cluster.try_claims("trainer")}
        assert fits == {"gpu-node-1": False, "gpu-node-2": True}
        assert allocated_devices(cluster, "trainer") == []


@pytest.mark.parametrize(
    ("field", "outcome"), [("nvlink == true", "no such key"), ("?nvlink.orValue(false)", "cannot allocate")]
)
def test_a_missing_attribute_is_an_error_unless_it_has_a_default(field, outcome):
    linked = json.loads(claim_manifest("linked"))
    selector = {"cel": {"expression": f'device.attributes["gpu.example.com"].{field}'}}
    linked["spec"]["devices"]["requests"][0]["exactly"]["selectors"] = [selector]
    with start_cluster() as cluster:
        cluster.apply(json.dumps(linked))
        cluster.apply(pod_with_claim("renderer", "linked"))
        assert outcome in cluster.kubectl("events --for pod/renderer")


def test_the_wrong_constraint_only_shows_up_after_the_selector_is_fixed():
    with lab.explore("pending-claim") as broken:
        assert "pcieSwitch" not in str(broken.explain_claims("llm"))
        broken.kubectl(
            "apply --force -f -", claim_manifest("llm-gpus", count=2, memory=40, match="pcieSwitch")
        )
        assert "pcieSwitch" in str(broken.explain_claims("llm"))


def test_the_displayed_solution_keeps_its_yaml_indented():
    scenario = lab.lesson.scenarios["pending-claim"]()
    with scenario.start() as broken:
        exec(body_source(scenario.solution), {"broken": broken})
        assert all(scenario.progress(broken))
