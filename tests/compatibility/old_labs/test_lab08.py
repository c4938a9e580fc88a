"""The released lab 08: its predictions' answers, its statements, and its exercise checks."""

import re
from typing import Any

import pytest

from kubedev.lab import Lab, Machine, holdings, on, pods, streams
from tests.compatibility.old_labs.exercises import Notebook, check_with, facts

NAME = "08-restart"
GPU = "example.com/gpu"
NO_HEALTHY = (
    "Allocate failed due to no healthy devices present; cannot allocate unhealthy devices example.com/gpu, "
    "which is unexpected"
)


def gpu_container(name: str, count: int, sidecar: bool = False) -> Any:
    return pods.container(name, {GPU: count}, {GPU: count}, sidecar)


# Kubelet restart and node reboot


def test_restart_without_the_plugin_keeps_running_pods_and_blocks_new_ones(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("predict-restart", "predict-restart-run")
    assert facts(lab.run("predict-restart-gap")) == {
        "capacity": 0,
        "trainer": "Running",
        "new_pod": "Pending",
    }
    run = lab.run_code("lab")
    assert streams.numbers(run, GPU) == (0, 0)  # The resource is still listed.
    assert run.devices_of("trainer") == ("d0", "d1")
    assert "Insufficient example.com/gpu" in run.pod("new").conditions[0].message
    lab.run("predict-restart-bound")
    assert f"Failed | UnexpectedAdmissionError | Pod was rejected: {NO_HEALTHY}" in capsys.readouterr().out


def test_a_bare_pod_does_not_come_back_after_a_reboot(lab: Notebook) -> None:
    lab.run("predict-reboot", "predict-reboot-run")
    assert facts(lab.run("predict-reboot-gap")) == {
        "capacity_at_once": 0,
        "trainer_at_once": "Failed",
        "trainer_in_the_end": "Failed",
    }
    run = lab.run_code("lab")
    assert run.pod("trainer").message == f"Pod was rejected: {NO_HEALTHY}"
    assert streams.numbers(run, GPU) == (4, 4)
    run.restart_kubelet()
    assert run.pod("trainer").phase == "Failed"  # A new kubelet doesn't retry it either.


def test_pod_keeps_its_devices_if_the_plugin_registers_first() -> None:
    pod = pods.pod(gpu_container("app", 2), name="trainer")
    trained = Machine.of(1, gpu=4).after(pod)
    refused = trained.restarted(runs=False).refusal(pod)
    assert refused == NO_HEALTHY
    machine = trained.restarted(runs=False).listed("gpu", on(0, "d0 d1 d2 d3"))
    refused, decided = machine.refusal(pod), machine.device_decisions(pod)
    assert (refused, decided["app"].devices) == ("", None)
    assert machine.admit(pod)[0].held_by("trainer") == ("d0", "d1")


def test_new_kubelet_first_reports_zero_devices(lab: Notebook) -> None:
    """This happens briefly even if the plugin is healthy."""
    run = lab.run_code("node('zero')")
    before = len(run.state.messages)
    run.restart_kubelet()
    said = [dict(m.values) for m in list(run.state.messages)[before:] if m.key == "node-status"]
    assert [(values["capacity"], values["allocatable"]) for values in said] == [("0", "0"), ("4", "4")]


# Process lifetimes


@pytest.mark.slow
def test_kubelet_restart_keeps_the_plugin_and_container_processes(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("step-scene", "step-pids")
    assert capsys.readouterr().out == "the same processes: True | trainer Running d0 d1\n"
    lab.run_code("lab").close()


def test_four_kinds_of_failure_are_compared(lab: Notebook) -> None:
    picture = lab.run("multiples-run").picture
    assert picture.sentence == (
        "plugin: 4 / 0, trainer Running. kubelet: 4 / 4, trainer Running. "
        "plugin and kubelet: 0 / 0, trainer Running. machine: 0 / 0, trainer Failed."
    )
    machine = [[row[3] for row in table.rows] for table in picture.tables]
    assert [runs[-1] for runs in machine] == ["runs trainer", "runs trainer", "runs trainer", "runs nothing"]
    assert "0 / 0" in [row[4] for row in picture.tables[1].rows]  # Briefly.


# Readmission


def test_running_pod_with_a_finished_init_container_is_rejected_after_a_restart(lab: Notebook) -> None:
    lab.run("again-predict", "again-run")
    assert facts(lab.run("again-gap")) == {"trainer": "Running", "web": "Failed"}
    run = lab.run_code("lab")
    assert run.pod("web").message == f"Pod was rejected: {NO_HEALTHY}"
    assert [c.phase for (uid, _), c in run.state.containers.items() if uid == "default/web"] == [
        "ended",
        "ended",
    ]


@pytest.mark.parametrize(
    ("knobs", "sentence"),
    [
        (("run", "not all ready", "away", 0, 2), r"web goes on\. Allocate calls: 0"),
        (("run", "not all ready", "away", 1, 1), "no healthy devices present"),
        (("run", "ready", "away", 0, 1), "no healthy devices present"),
        (("are gone", "not all ready", "lists d0 d1 d2 d3", 1, 1), r"web goes on\. Allocate calls: 0"),
        (("are gone", "ready", "lists d2 d3", 0, 1), "previously allocated devices are no longer healthy"),
        (("run", "not all ready", "lists d0 d1 d2 d3", 1, 2),
         'pod "web" container "app" changed request for resource "example.com/gpu" from 1 to 2, which is unexpected'),
    ],
)  # fmt: skip
def test_readmission_checks_run_in_order(lab: Notebook, knobs: tuple[Any, ...], sentence: str) -> None:
    lab.run("again-questions")
    lab.names["knobs"] = knobs if knobs != ("run", "not all ready", "away", 0, 2) else (*knobs[:4], 1)
    assert re.search(sentence, lab.run_code("asked(*knobs)").sentence)


def test_old_kubelet_readmitted_any_pod_with_a_record(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("again-then-run")
    lines = capsys.readouterr().out.splitlines()
    assert all("then: goes on with its record" in line for line in lines)
    now = [line.partition("now: ")[2] for line in lines]
    assert [said.split(";")[0] for said in now] == [
        "goes on",
        "Allocate failed due to no healthy devices present",
        "Allocate failed due to previously allocated devices are no longer healthy",
        "goes on",
    ]


# Container restarts


def test_container_restart_calls_only_pre_start(lab: Notebook) -> None:
    lab.run("place-scene", "place-predict", "place-run")
    assert facts(lab.run("place-gap")) == {"Allocate": 0, "PreStartContainer": 1, "devices": "the same"}


def test_container_restart_with_pre_start_needs_an_endpoint(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("place-scene", "place-away", "place-back")
    assert capsys.readouterr().out.splitlines() == [
        "device plugin PreStartContainer rpc failed with err: endpoint example.com/gpu has been stopped",
        "endpoint not found in cache for a registered resource: example.com/gpu",
        "Running no error d0 d1",
    ]


def test_without_pre_start_a_container_restarts_only_during_the_grace_period(lab: Notebook) -> None:
    run = lab.run_code("node('grace')")
    run.kill_plugin(GPU)
    run.kill_container("trainer")
    assert (run.pod("trainer").message, run.devices_of("trainer")) == ("", ("d0", "d1"))
    run.advance(301)
    run.kill_container("trainer")
    run.advance(10)
    assert "endpoint not found in cache for a registered resource" in run.pod("trainer").message


# The checkpoint file


def test_corrupt_checkpoint_is_ignored_and_devices_are_allocated_twice(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("file-scene", "file-predict", "file-run")
    assert facts(lab.run("file-gap")) == {"starts": "yes", "trainer": "Running", "counted_as_free": 4}
    lab.run("file-twice")
    out = capsys.readouterr().out
    assert "read: checkpoint is corrupted | trainer holds: nothing" in out
    ways = re.findall(r"(\w+) Running \| \S+?=(\S+) \| record: (.*)", out)
    assert ways == [("trainer", "d0,d1", "none"), ("second", "d0,d1", "d0 d1")]


def test_scheduler_still_counts_requests_after_the_checkpoint_is_lost(lab: Notebook) -> None:
    run = lab.run_code("node('full')")
    run.restart_kubelet(checkpoint=run.checkpoint().replace('"d0"', '"d3"', 1))
    run.apply(pods.pod_yaml("third", {GPU: 3}))
    assert (run.pod("third").phase or "Pending", run.devices_of("third")) == ("Pending", ())


def test_each_damaged_checkpoint_gives_its_own_error(lab: Notebook) -> None:
    lab.run("file-scene")
    right, wrong = lab.run_code("right"), lab.run_code("wrong")
    lab.run("file-ways")
    errors = [Machine.of(1).kubelet.devices.read_error]
    with Lab("ways", nodes=1, transport="memory") as run:
        for text in (
            right,
            wrong,
            right[: len(right) // 2],
            right.replace('{"0":["d0","d1"]}', '["d0","d1"]'),
        ):
            run.restart_kubelet(checkpoint=text)
            errors.append(run.state.kubelets["gpu-node-1"].devices.read_error)
    assert errors[:4] == [None, None, "checkpoint is corrupted", "unexpected end of JSON input"]
    assert "cannot unmarshal array" in str(errors[4])


def test_kubelet_socket_is_mistaken_for_a_checkpoint(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("file-none")
    lines = capsys.readouterr().out.splitlines()
    assert lines[:3] == [
        "v1.32 | capacity, allocatable: 4 4",
        "   a pod: Running | devices: none",
        "126943 | capacity, allocatable: 0 0",
    ]
    assert lines[3].startswith("   a pod: Failed | OutOfexample.com/gpu")


def test_device_without_numa_node_is_saved_under_minus_one(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("file-then")
    assert '"DeviceIDs":{"-1":["d0","d1"]}' in lab.run_code("now")
    lab.run("file-then-agent")
    lines = capsys.readouterr().out.splitlines()
    assert lines == [
        "written by v1.32 | trainer: d0, d1 | allocatable: d0, d1, d2, d3",
        "written by v1.21 | trainer: d0 (NUMA 0), d1 (NUMA 0) | allocatable: d0, d1, d2, d3",
    ]
    texts = [
        t for mark in lab.run("file-then-show").picture.marks if (t := getattr(mark, "text", "")) == "changed"
    ]
    assert texts == ["changed"]


# The PodResources API


def test_no_device_is_allocatable_before_the_first_list(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("agent-run")
    lines = [line.replace(" (NUMA 0)", "") for line in capsys.readouterr().out.splitlines()]
    assert lines == [
        "trainer: d0, d1 | allocatable: d0, d1, d2, d3",
        "trainer: d0, d1 | allocatable: none",
        "trainer: d0, d1 | allocatable: d0, d1, d2, d3",
        "trainer: none | allocatable: none",
    ]
    assert {pod for pod, *_ in holdings.listed(lab.run_code("lab").state)} == set()


def test_pod_resources_gives_the_same_answer_over_a_socket(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("agent-wire")
    assert capsys.readouterr().out.startswith("True | trainer: d0 (NUMA 0), d1 (NUMA 0) | allocatable: d0")
    lab.run_code("lab").close()


# Exercises


PLUGIN = "lab.plugin(gpu, devices=2, numa=1)"
AGAIN = "lab.delete('late'); admin.bind(lab, 'late', gpu)"
WEB = "pods.apply(lab, pods.manifest({}, name='web'))"


@pytest.mark.parametrize(
    ("exercise", "answer", "sentence"),
    [
        (1, "", "pod late is Failed, not Running"),
        (1, PLUGIN, "pod late is Failed, not Running"),
        (1, AGAIN, "pod late is Failed, not Running"),
        (1, f"{AGAIN}\n{PLUGIN}", "pod late is Failed, not Running"),
        (1, f"{PLUGIN}\nlab.restart_kubelet()", "pod late is Failed, not Running"),
        (1, "lab.delete('late')", "there is no pod late"),
        (1, "lab.delete('late'); lab.apply(pods.pod_yaml('late', {}))", "pod late runs on gpu-node-1 and holds no"),
        (2, "", "pod web is Failed, not Running"),
        (2, WEB.format("asks('app', 1)"), "container load of pod web holds 0 of example.com/gpu, not 1"),
        (2, WEB.format("asks('app', 1), init=[pods.container('load')]"), "container load of pod web holds 0"),
        (2, WEB.format("asks('load', 1), init=[asks('app', 1)]"), "pod web is Failed, not Running"),
        (2, "lab.delete('web')", "there is no pod web"),
        (2, "lab.kill_plugin(gpu)", "pod web is Failed, not Running"),
        (3, "", "runs=True, ready=False, healthy=none, asks=2: your answer gives 'refused'"),
        (3, "fate = lambda *case: 'goes on'", "healthy=none, asks=2: your answer gives 'goes on'"),
        (3, "fate = lambda runs, *case: 'goes on' if runs else 'refused'", "asks=3: your answer gives 'goes on'"),
        (3, "fate = lambda runs: None", "your answer raised TypeError"),
        (3, "fate = lambda runs, ready, healthy, held, asks: 'goes on' if runs and asks == 2 else 'refused'",
         "runs=True, ready=True, healthy=none, asks=2: your answer gives 'goes on'"),
    ],
)  # fmt: skip
def test_wrong_answer_is_rejected_with_the_reason(exercise: int, answer: str, sentence: str) -> None:
    checked = check_with(NAME, exercise, answer)
    assert not checked
    assert any(sentence in broken for broken in checked.broken), checked.broken


def test_replacement_pods_fail_until_the_plugin_returns(lab: Notebook) -> None:
    lab.run("again-trail-run")
    assert [row[2:] for row in lab.names["rows"]] == [
        *((f"web-{n}", "Failed", NO_HEALTHY) for n in (1, 2, 3)),
        ("web-4", "Pending", "0/1 nodes are available: 1 Insufficient example.com/gpu."),
        ("web-4", "Running", ""),
    ]


def test_finished_pod_keeps_its_record_until_the_next_allocation(lab: Notebook) -> None:
    lab.run("predict-reboot-run")
    run = lab.names["lab"]
    run.apply(pods.pod_yaml("plain", {}))
    assert "trainer" in run.checkpoint()
    run.apply(pods.pod_yaml("next", {GPU: 1}))
    assert "trainer" not in run.checkpoint()


def test_grace_period_starts_again_with_each_restart(lab: Notebook) -> None:
    run = lab.run_code("node('08-grace')")
    run.kill_plugin(GPU)
    run.advance(200)
    run.restart_kubelet()
    for seconds, known in ((290, True), (30, False)):
        run.advance(seconds)
        assert (run.state.kubelets["gpu-node-1"].devices.endpoint(GPU) is not None) is known
