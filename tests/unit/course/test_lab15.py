"""Lab 15: the facts that the notebook states about claims."""

import pytest

from kubedev.course import lab15 as lab
from kubedev.course.lab15.clusters import allocated, claim, pod_with_claim, start
from kubedev.lab.teaching.source import body_source


def test_the_first_matching_device_wins():
    assert lab.ask("which-gpu").question.answer == "d1"


def test_pods_that_name_one_claim_share_its_device():
    assert lab.ask("second-pod").question.answer == ("Running", True)


@pytest.mark.parametrize(
    ("values", "devices"),
    [
        ({"count": 1, "memory": 80}, {"d2"}),
        ({"count": 2, "memory": 40}, {"d0", "d1"}),
        ({"count": 2, "memory": 40, "same_switch": True}, {"d0", "d2"}),
        ({"count": 2, "memory": 80, "same_switch": True}, set()),
        ({"count": 3, "memory": 80}, set()),
    ],
)
def test_the_diagram_shows_the_allocated_devices(values, devices):
    graph = lab.explore("claim", **values).graph
    assert set(graph.successors("claim")) == {f"gpu-node-2/{name}" for name in devices}


def test_trying_a_claim_allocates_nothing():
    with start() as cluster:
        cluster.cordon("gpu-node-2")
        cluster.apply(claim("big-gpu", memory=80))
        cluster.apply(pod_with_claim("trainer", "big-gpu"))
        fits = {each.node: each.results is not None for each in cluster.try_claims("trainer")}
        assert fits == {"gpu-node-1": False, "gpu-node-2": True}
        assert allocated(cluster, "trainer") == []


@pytest.mark.parametrize(
    ("guard", "outcome"), [("", "no such key"), ('"nvlink" in {0} && ', "cannot allocate")]
)
def test_a_missing_attribute_is_an_error_unless_the_selector_tests_for_it(guard, outcome):
    expression = (guard + "{0}.nvlink == true").format('device.attributes["gpu.example.com"]')
    with start() as cluster:
        cluster.apply(f"""
apiVersion: resource.k8s.io/v1beta1
kind: ResourceClaim
metadata: {{name: linked}}
spec:
  devices:
    requests: [{{name: gpu, deviceClassName: gpu, selectors: [{{cel: {{expression: '{expression}'}}}}]}}]
""")
        cluster.apply(pod_with_claim("renderer", "linked"))
        assert outcome in cluster.kubectl("events --for pod/renderer")


def test_the_displayed_solution_keeps_its_yaml_indented():
    scenario = lab.lesson.scenarios["pending-claim"]()
    with scenario.start() as broken:
        exec(body_source(scenario.solution), {"broken": broken})
        assert all(scenario.progress(broken))
