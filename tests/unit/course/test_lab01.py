"""The facts that lab 01 states, and its diagram of a pod's lifetime."""

from dataclasses import replace

import pytest

from kubedev import Cluster
from kubedev.api.objects import Container
from kubedev.api.quantity import Quantity
from kubedev.course import lab01
from kubedev.course.lab01.pods import container, cpu_pod
from kubedev.views.diagrams.pod_lifetime import draw_pod_lifetime, read_lifetime

INFERENCE = """
apiVersion: v1
kind: Pod
metadata: {name: NAME}
spec:
  initContainers:
    - {name: load-model, image: a, resources: {requests: {cpu: 8, memory: 2Gi}}}
  containers:
    - {name: server, image: a, resources: {requests: {cpu: 2, memory: 4Gi}}}
    - {name: metrics, image: a, resources: {requests: {cpu: 1, memory: 1Gi}}}
"""


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("sidecar-first", 1 + 6),
        ("qos-of-a-gpu-pod", "BestEffort"),
        ("qos-with-an-init-container", "Burstable"),
    ],
)
def test_questions_have_the_answers_that_kubernetes_gives(name, answer):
    assert lab01.ask(name).question.answer == answer


def test_only_two_inference_pods_fit_and_each_resource_has_its_own_peak():
    with Cluster(nodes=1, transport="memory") as cluster:
        for n in range(3):
            cluster.apply(INFERENCE.replace("NAME", f"inference-{n}"))
        pods = [cluster.pod(f"inference-{n}") for n in range(3)]
    assert [pod.phase == "Running" for pod in pods] == [True, True, False]
    cpu, memory = read_lifetime(pods[0], "cpu"), read_lifetime(pods[0], "memory")
    assert (cpu.request, cpu.peak) == (8, cpu.phases[0])
    assert (memory.request, memory.unit, memory.peak) == (5, "GiB", memory.phases[-1])


def test_tour_reaches_the_requests_that_its_captions_state():
    requests = [step.diagram.graph.nodes["effective request"]["amount"] for step in lab01.tour().steps]
    assert requests == [3, 8, 8, 8, 9]


@pytest.mark.parametrize(("order", "cpus"), [("first", 7), ("second", 6), ("last", 6)])
def test_sidecar_only_adds_to_the_init_containers_after_it(order, cpus):
    assert lab01.explore("lifetime", order=order).graph.nodes["effective request"]["amount"] == cpus


@pytest.mark.parametrize("width", [500, 1052])
@pytest.mark.parametrize("count", [0, 3, 7, 30])
@pytest.mark.parametrize("cpus", [0, 0.001, 3, 500])
def test_diagram_works_for_any_pod_and_its_peak_is_the_request(width, count, cpus):
    inits = [
        container(f"a-long-container-name-{n}", cpus * (n + 1), sidecar=n % 2 == 1) for n in range(count)
    ]
    pod = cpu_pod(inits, [container("server", cpus)], overhead=cpus)
    life = read_lifetime(pod)
    assert life.peak.total == pytest.approx(life.request)
    assert draw_pod_lifetime(pod, width=width).layout_problems() == []


def test_a_limit_without_a_request_is_drawn_as_the_request():
    main = Container("main", limits={"nvidia.com/gpu": Quantity.of(2)})
    assert read_lifetime(replace(cpu_pod([], []), containers=(main,)), "nvidia.com/gpu").request == 2


def test_a_misspelled_resource_is_reported():
    with pytest.raises(ValueError, match=r"'cpus'.*cpu"):
        draw_pod_lifetime(cpu_pod([], [container("server", 1)]), "cpus")
