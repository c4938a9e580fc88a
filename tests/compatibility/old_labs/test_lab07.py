"""The released lab 07: its predictions' answers, its statements, and its exercise checks."""

import re
from typing import Any

import pytest

from kubedev.lab import Lab, Machine, numa, on, pods, tray
from kubedev.views.picture import Text
from tests.compatibility.old_labs.exercises import Notebook, check_with, facts
from tests.support.picture_checks import problems

NAME = "07-init-and-sidecars"
GPU = "example.com/gpu"


def gpu_container(name: str, count: int, sidecar: bool = False) -> Any:
    return pods.container(name, {GPU: count}, {GPU: count}, sidecar)


def test_init_and_app_get_the_same_devices(lab: Notebook) -> None:
    lab.run("predict-scene", "predict-same", "predict-same-run")
    seen = facts(lab.run("predict-same-gap"))
    assert seen == {"the_pod": "runs", "app_gets": "those that load had", "allocate_calls": 2}
    assert lab.run_code("of_load") == {"device gpu-node-1 d0", "device gpu-node-1 d1"}


def test_sidecar_request_adds_to_the_apps(lab: Notebook, capsys: pytest.CaptureFixture[str]) -> None:
    lab.run("predict-scene", "predict-sidecar", "predict-sidecar-run")
    assert facts(lab.run("predict-sidecar-gap")) == {
        "the_pod": "waits, Pending",
        "counted_by_the_scheduler": 4,
    }
    assert "0/1 nodes are available: 1 Insufficient example.com/gpu." in capsys.readouterr().out
    picture = lab.run("predict-sidecar-forced").picture
    assert picture.sentence == (
        "app is refused: requested number of devices unavailable for example.com/gpu. Requested: 2, Available: 0."
    )
    pod = pods.pod(gpu_container("app", 2), init=[gpu_container("load", 2, True)], name="web")
    refusal = Machine.of(1, gpu=2).admit(pod)[1].refusal
    assert refusal is not None
    assert refusal.message == (
        "Allocate failed due to requested number of devices unavailable for example.com/gpu. "
        "Requested: 2, Available: 0, which is unexpected"
    )


def test_idle_devices_are_held_although_an_agent_reports_them_free(lab: Notebook) -> None:
    lab.run("predict-idle-scene", "predict-idle", "predict-idle-run")
    assert facts(lab.run("predict-idle-gap")) == {"for_the_next_pod": 1, "as_the_agent_says": 3}


def test_init_container_keeps_its_devices_from_other_pods() -> None:
    with Lab("init devices", nodes=1, transport="memory") as lab:
        lab.plugin(GPU, devices=8, numa=1)
        pods.apply(lab, pods.manifest(gpu_container("app", 2), init=[gpu_container("warm", 5)], name="first"))
        pods.apply(lab, pods.manifest(gpu_container("main", 4), name="four"))
        pods.apply(lab, pods.manifest(gpu_container("main", 3), name="three"))
        assert (lab.pod("four").phase or "Pending", lab.pod("three").phase) == ("Pending", "Running")
        assert lab.devices_of("first") == ("d0", "d1", "d2", "d3", "d4")


def test_strict_policies_reject_reusable_devices_on_two_numa_nodes(lab: Notebook) -> None:
    lab.run("mask-scene", "mask-predict")
    seen = facts(lab.run("mask-gap"))
    assert [seen[policy] for policy in numa.POLICIES] == ["admitted", "admitted", "refused", "refused"]
    halves, pod = lab.run_code("halves"), lab.run_code("pod")
    restricted = [hints for a in halves.admit(pod, "restricted")[1].alignments for _, hints in a.answers]
    masks = [
        [(h.numa_node_affinity, h.preferred) for h in hints[GPU].hints]
        for hints in restricted
        if GPU in hints
    ]
    assert masks == [[(0b11, True)], [(0b11, False)]]
    assert (
        len(halves.admit(pod, "single-numa-node")[1].alignments) == 1
    )  # The init container is already rejected.


def test_a_reusable_device_whose_topology_has_no_node_leaves_no_hint() -> None:
    machine = Machine.of(2, gpu=on((), "x0") + on(0, "y0 y1"))
    pod = pods.pod(gpu_container("app", 1), init=[gpu_container("load", 3)], name="web")
    admission = machine.admit(pod, "best-effort")[1]
    (hints,) = [answer[GPU].hints for _, answer in admission.alignments[-1].answers if GPU in answer]
    assert hints == ()


def test_another_pods_allocation_clears_the_reusable_devices(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("emptied-scene", "emptied-predict", "emptied-run")
    assert facts(lab.run("emptied-gap")) == {"the_tray_of_web": "nothing", "web_still_holds": 3}
    assert capsys.readouterr().out.splitlines() == [
        "{'web': ['d1', 'd2']}",
        "trays: {'plain': []} | web holds d0 d1 d2",
    ]


def test_deleted_pods_records_are_removed_at_the_next_allocation(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("graph-scene", "graph-before", "graph-after")
    lines = [re.sub("default/", "", line) for line in capsys.readouterr().out.splitlines()]
    assert lines == [
        "container web load (init): d0 d1 d2",
        "container web app (app): d0",
        "container web load (gone): d0 d1 d2",
        "container web app (gone): d0",
        "The next pod asks: pod/next created",
        "container next main (app): d0 d1",
    ]


@pytest.mark.parametrize(
    ("counts", "gets"),
    [
        ((2, 1, 1, 2), {"load": "d0 d1", "check": "d0", "proxy": "d0", "app": "d1 d2"}),
        ((2, 3, 1, 2), {"load": "d0 d1", "check": "d0 d1 d2", "proxy": "d0", "app": "d1 d2"}),
        ((2, 3, 2, 3), {"load": "d0 d1", "check": "d0 d1 d2", "proxy": "d0 d1", "app": ""}),
        ((2, 1, 2, 3), {"load": "d0 d1", "check": "d0", "proxy": "d0 d1", "app": ""}),
    ],
)
def test_init_containers_pass_devices_on_and_sidecars_keep_them(
    lab: Notebook, counts: tuple[int, ...], gets: dict[str, str]
) -> None:
    lab.run("step-explore")
    lab.names["counts"] = counts
    shown, _ = lab.run_code("tray.told(four, web(*counts))")
    assert {turn.name: " ".join(sorted(turn.taken)) for turn in shown} == gets
    assert [turn.name for turn in shown if turn.error] == [name for name, ids in gets.items() if not ids]


def test_scheduler_and_kubelet_count_the_same_devices(lab: Notebook) -> None:
    """Try three init containers that each request 1 or 3 devices and are each regular or a sidecar."""
    large = Machine.of(1, gpu=12)
    for number in range(8 * 8):
        large_ones, kinds = number // 8, number % 8
        inits = [
            gpu_container(f"i{n}", 1 + 2 * (large_ones >> n & 1), bool(kinds >> n & 1)) for n in range(3)
        ]
        _, (counted, held) = tray.told(large, pods.pod(gpu_container("app", 2), init=inits, name="web"))
        assert re.findall(r"\d+", counted)[0] == re.findall(r"\d+", held)[0], (large_ones, kinds)


def test_the_order_of_a_sidecar_matters(lab: Notebook) -> None:
    for cell, numbers in (("multiples-order", ["2", "3", "3"]), ("multiples-sizes", ["3", "3", "4"])):
        picture = lab.run(cell).picture
        text = " ".join(mark.text for mark in picture.marks if isinstance(mark, Text))
        assert re.findall(r"counts (\d)", text) == re.findall(r"\d", picture.sentence) == numbers


@pytest.mark.parametrize("order", ["[migrate, load, proxy]", "[migrate, proxy, load]"])
def test_exercise_two_accepts_more_than_one_order(order: str) -> None:
    assert check_with(NAME, 2, f"order = {order}")


SMALLER = "pods.apply(lab, pods.manifest(asks('app', 2), init=[asks('warm', 3)], name='first'))"
ANY = "idle = lambda g: [g.nodes[d]['id'] for d, k in g.nodes(data='kind') if k == 'device' and any(g.nodes[c]['role'] == 'init' for c in g.predecessors(d))]"  # noqa: E501
ALL = ANY.replace("any(", "all(")


@pytest.mark.parametrize(
    ("exercise", "answer", "sentence"),
    [
        (1, "", "pod second is Pending, not Running"),
        (1, SMALLER, "the pods first, second hold 7 devices together, not 8"),
        (1, SMALLER.replace("'warm', 3", "'other', 4"), "pod first has no container warm"),
        (1, "lab.delete('first')", "there is no pod first"),
        (1, SMALLER.replace("'warm', 3", "'warm', 2, True"), "container warm of pod first is of kind sidecar"),
        (2, "", "pod web is Pending, not Running"),
        (2, "order = [load, proxy, migrate]", "pod web is Pending, not Running"),
        (2, "order = [load, migrate]", "container proxy of pod web holds 0 of example.com/gpu, not 1"),
        (2, "order = [asks('proxy', 1), load, migrate]", "container proxy of pod web is of kind init, not sidecar"),
        (3, "", "device d2 is idle and not free: the record of container load holds it until the pod is over"),
        (3, ANY, "your function names d0, which is not idle"),
        (3, ALL, "your function names d4, which is not idle"),
        (3, "idle = lambda graph: None", "idle: your answer raised TypeError"),
        (3, "lab.set_health('d2', False); lab.restart_kubelet()", "device d2 is idle and not free"),
        (3, "lab.kill_plugin(gpu)", "device d2 is idle and not free"),
        (3, "lab.plugin(gpu, devices=2, numa=1)\npods.apply(lab, pods.manifest(asks('main', 1), name='other'))",
         "device d2 is idle and not free"),
        (3, "lab.delete('web')", "there is no pod web"),
    ],
)  # fmt: skip
def test_wrong_answer_is_rejected_with_the_reason(exercise: int, answer: str, sentence: str) -> None:
    checked = check_with(NAME, exercise, answer)
    assert not checked
    assert any(sentence in broken for broken in checked.broken), checked.broken


def test_rerun_init_container_reuses_its_recorded_devices() -> None:
    pod = pods.pod(gpu_container("app", 1), init=[gpu_container("load", 3)], name="web")
    again = Machine.of(1, gpu=4).after(pod).restarted(runs=False).listed("gpu", on(0, "d0 d1 d2 d3"))
    assert (again.refusal(pod), again.device_decisions(pod)["load"].devices) == ("", None), (
        "nothing new is taken"
    )
    assert again.after(pod).held_by("web") == ("d0", "d1", "d2")


@pytest.mark.parametrize("count", [8, 64])
def test_hint_diagram_for_an_init_container_has_a_clean_layout(count: int) -> None:
    pod = pods.pod(gpu_container("app", 1), init=[gpu_container("load", count * 3 // 4)])
    assert problems(numa.draw_scopes(Machine.of(2, gpu=count), pod, "restricted", "container")) == []
