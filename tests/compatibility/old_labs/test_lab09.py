"""The released lab 09: its predictions' answers, its statements, and its exercise checks."""

import re
from typing import Any

import pytest

from kubedev.api.objects import Pod
from kubedev.api.requests import compute_pod_resource_request
from kubedev.core.fits import fits
from kubedev.lab import Lab, admin, pods, scheduling
from tests.compatibility.old_labs.exercises import Notebook, facts

NAME = "09-fits"
GPU = "nvidia.com/gpu"


def test_first_diagram_uses_the_kubernetes_message(lab: Notebook, capsys: pytest.CaptureFixture[str]) -> None:
    lab.run("see-scene", "see-show", "see-message")
    assert capsys.readouterr().out == (
        "0/24 nodes are available: 20 Insufficient nvidia.com/gpu, 4 node(s) had untolerated taint "
        "{dedicated: infra}. preemption: 0/24 nodes are available: 20 No preemption victims found for incoming "
        "pod, 4 Preemption is not helpful for scheduling.\n"
    )


def test_requests_decide_rather_than_usage_or_limits(lab: Notebook) -> None:
    lab.run("predict-scene", "predict-nodes", "predict-sentence")
    assert facts(lab.run("predict-gap-nodes")) == {
        "n1": "fits", "n2": "refuses", "n3": "refuses", "n4": "fits", "n5": "refuses", "n6": "fits",
    }  # fmt: skip


def test_message_lists_every_short_resource_but_only_the_first_failing_plugin(lab: Notebook) -> None:
    lab.run("predict-scene", "predict-nodes", "predict-sentence")
    assert facts(lab.run("predict-gap-sentence")) == {
        "untolerated_taint": 1, "Insufficient_cpu": 2, f"Insufficient {GPU}": 5,
    }  # fmt: skip


def test_scheduler_tracks_requests_and_allocatable_is_unchanged(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("after-predict", "after-scene", "after-run")
    _, fields, _ = capsys.readouterr().out.splitlines()
    assert "requested" in fields
    assert not re.search("usage|limit|free", fields)
    assert facts(lab.run("after-gap")) == {
        "allocatable_in_the_node_object": 8,
        "requested_in_the_scheduler": 1,
    }
    assert lab.run_code("lab.node().capacity[gpu].value()") == 8


def test_usage_is_ignored(lab: Notebook, capsys: pytest.CaptureFixture[str]) -> None:
    lab.run("after-scene", "after-usage")
    assert capsys.readouterr().out.splitlines() == ["trainer is Running", "second Running", "third Pending"]


def test_pod_fits_an_overcommitted_node_if_it_does_not_request_that_resource(lab: Notebook) -> None:
    lab.run("knob-predict", "knob-turn")
    assert facts(lab.run("knob-gap")) == {"one_CPU_only": "fits", "one_GPU": "refuses"}


@pytest.mark.parametrize(("requested", "said"), [(8, "refuses"), (7, "refuses"), (6, "fits")])
def test_overcommitted_node_needs_two_gpus_freed_for_one_pod(requested: int, said: str) -> None:
    node = scheduling.node("n", {"cpu": 16, GPU: 7}, {GPU: requested})
    assert scheduling.verdicts(pods.pod(pods.container("c", {GPU: 1})), [node]) == {"n": said}


def reasons(pod: Pod, node: Any) -> tuple[str, ...]:
    return tuple(lack.reason for lack in fits(compute_pod_resource_request(pod), node))


def test_each_compared_case_has_its_own_reasons(lab: Notebook) -> None:
    lab.run("multiples-scene", "multiples-cases", "multiples-more")
    assert [reasons(*case) for case in lab.names["cases"].values()] == [
        (),
        ("Too many pods",),
        ("Too many pods", "Insufficient cpu"),
        ("Insufficient cpu",),
        (),
        ("Insufficient cpu",),
        ("Insufficient ephemeral-storage",),
        ("Insufficient example.com/flux",),
    ]


def test_extended_resources_can_be_ignored_and_cpus_cannot(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("multiples-scene", "multiples-cases", "multiples-ignored")
    said = [line.partition("} ")[2] for line in capsys.readouterr().out.splitlines()]
    assert said == [
        "['Insufficient cpu', 'Insufficient example.com/flux']",
        "['Insufficient cpu']",
        "['Insufficient cpu']",
    ]


def test_kubelet_admission_differs_from_the_scheduler(lab: Notebook) -> None:
    lab.run("kubelet-predict", "kubelet-scene", "kubelet-run")
    assert facts(lab.run("kubelet-gap")) == {
        "GPU is not in allocatable": "admitted",
        "GPU is 0 in allocatable": "refused",
        "taint is NoSchedule": "admitted",
        "taint is NoExecute": "refused",
        "two resources are short: it names": 1,
    }
    told = lab.run_code('scheduling.kubelet(*checked["cpu and memory are short"])')
    assert (told.reason, told.message) == (
        "OutOfcpu",
        "Node didn't have enough resource: cpu, requested: 4000, used: 14000, capacity: 16000",
    )


def test_device_allocation_runs_before_the_fit_check(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("kubelet-live")
    alive, gone, patched, unheard = capsys.readouterr().out.splitlines()
    assert "UnexpectedAdmissionError" in alive
    assert f"OutOf{GPU} | Pod was rejected: Node didn't have enough resource: {GPU}, requested: 1" in gone
    assert "OutOfexample.com/dongle" in patched
    assert unheard.endswith(": Running")


def test_kubelet_rejects_an_unregistered_device_that_is_still_held() -> None:
    with Lab("09-held", nodes=1, transport="memory") as lab:
        lab.plugin(GPU, devices=2)
        lab.apply("one-gpu")
        lab.kill_plugin(GPU)
        lab.advance(301)
        assert f"cannot allocate unregistered device {GPU}" in admin.bind(lab, "late", GPU, 1)
        admin.patch_node(lab, "example.com/dongle", 1)
        lab.apply(admin.pod_yaml("two", {"example.com/dongle": 2}))
        assert "Insufficient example.com/dongle" in lab.pod("two").conditions[0].message


def test_kubelet_exempts_static_pods_from_noexecute_taints() -> None:
    node = scheduling.node("n", {"cpu": 4}, taint="x:NoExecute")
    pod = pods.pod(pods.container("c"))
    assert not scheduling.kubelet(pod, node).admit
    static = Pod.parse(
        {"metadata": {"name": "s", "annotations": {"kubernetes.io/config.source": "file"}},
         "spec": {"containers": [{"name": "c"}]}}
    )  # fmt: skip
    assert scheduling.kubelet(static, node).admit


@pytest.mark.parametrize(
    ("body", "sentence"),
    [
        ("'no plugin' if not info.allocatable.get(gpu) else 'room'", "node b: your answer gives 'no plugin'"),
        (
            "'none healthy' if not info.allocatable.get(gpu) else 'room'",
            "node a: your answer gives 'none healthy'",
        ),
        ("info.node.allocatable[gpu]", "node a: your answer raised KeyError"),
        (
            "'room' if info.requested.get(gpu) < info.allocatable.get(gpu) else 'all in use'",
            "node a: your answer gives 'all in use'",
        ),
    ],
)
def test_exercise_one_rejects_wrong_answers(lab: Notebook, body: str, sentence: str) -> None:
    said = lab.exercise("one", f"def cause(info):\n    return {body}")
    assert sentence in "\n".join(said.broken)


@pytest.mark.parametrize(
    ("smallest", "sentence"),
    [
        ('{"cpu": "2250m", "memory": "200Mi", gpu: 1}', "your node as it is: your answer gives 'refuses'"),
        ('{"cpu": "3", "memory": "320Mi", gpu: 1}', "with 1m of cpu less: your answer gives 'fits'"),
        ('{"cpu": "2250m", "memory": "1Gi", gpu: 1}', "with a byte less: your answer gives 'fits'"),
        ('{"cpu": "2250m", "memory": "320Mi", gpu: 2}', "with a GPU less: your answer gives 'fits'"),
        ('{"cpu": "4250m", "memory": "320Mi", gpu: 1}', "with 1m of cpu less: your answer gives 'fits'"),
        ('{"cpu": "2250m", "memory": "320Mi"}', "your node as it is: your answer gives 'refuses'"),
    ],
)
def test_exercise_two_rejects_wrong_answers(lab: Notebook, smallest: str, sentence: str) -> None:
    assert sentence in "\n".join(lab.exercise("two", f"smallest = {smallest}").broken)


@pytest.mark.parametrize(
    ("huge", "wrong"),
    [
        ('{"cpu": "9P", "memory": "50E"}', ["cpu 9P"]),
        ('{"cpu": "10P", "memory": "8Ei"}', ["memory 8Ei"]),
        ('{"cpu": "8", "memory": "32Gi"}', ["cpu 8", "memory 32Gi"]),
        ('{"cpu": "10E", "memory": "lots"}', ["memory lots"]),
        ('{"cpu": "10E"}', ["memory None"]),
    ],
)
def test_exercise_three_rejects_wrong_answers(lab: Notebook, huge: str, wrong: list[str]) -> None:
    said = lab.exercise("three", f"huge = {huge}").broken
    assert [sentence.partition(":")[0] for sentence in said] == wrong


@pytest.mark.parametrize(("cpu", "memory"), [("10E", "50E"), ("10P", "10E"), ("20P", "16E")])
def test_overflowing_request_fits_unless_the_upstream_fix_is_on(lab: Notebook, cpu: str, memory: str) -> None:
    assert lab.exercise("three", f"huge = {{'cpu': '{cpu}', 'memory': '{memory}'}}")
    node = scheduling.node("small", {"cpu": 8, "memory": "32Gi"})
    pod = pods.pod(pods.container("c", cpu=cpu, memory=memory))
    assert scheduling.kubelet(pod, node).admit
    plain = fits(compute_pod_resource_request(pod, ["128684"]), node)
    assert [lack.resource_name for lack in plain] == ["cpu", "memory"]


def test_large_quantities_wrap_to_zero_or_to_other_values() -> None:
    assert (pods.Quantity.parse("50E").value(), pods.Quantity.parse("10P").milli_value()) == (0, 0)
    assert pods.Quantity.parse("20000000000000000000").value() == 2 * 10**19 - 2**64
