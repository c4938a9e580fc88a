"""The released lab 11: its predictions' answers, its statements, and its exercise checks."""

from dataclasses import replace

import pytest

from kubedev.lab import queueing, scheduling
from kubedev.scheduler.preemption.preemption import CRITERIA, DefaultPreemption, Preemption, select_candidate
from kubedev.scheduler.preemption.victims import NodeTrial
from kubedev.scheduler.queue.cluster_events import NODE_ADD, ActionType, ClusterEvent
from kubedev.scheduler.queue.queue_state import Durations
from kubedev.scheduler.queue.queue_transitions import Place
from kubedev.scheduler.status import SUCCESS
from tests.compatibility.old_labs.exercises import Notebook, answers, facts

GPU, NAME = "nvidia.com/gpu", "11-queue-and-preemption"
RIGHT = answers(NAME)


def requeue_decisions(lab: Notebook, at: int) -> dict[str, tuple[bool, str]]:
    hints = queueing.answers(lab.names["lab"].history, at)
    return {name: (bool(each.strategy), each.plugin) for name, each in hints.items()}


def test_rejecting_plugin_decides_whether_a_new_node_requeues_a_pod(lab: Notebook) -> None:
    lab.run("see-scene")
    before = lab.names["before"]
    waits = lab.names["lab"].history[before].state.scheduler.queue.unschedulable
    assert {q.pod.name: (set(q.unschedulable_plugins), q.gated) for q in waits.values()} == {
        "eight": ({"NodeResourcesFit"}, False),
        "web": ({"NodePorts"}, False),
        "cache": ({"NodeAffinity"}, False),
        "near": ({"InterPodAffinity"}, False),
        "job": ({"SchedulingGates"}, True),
        "two": ({"NodeResourcesFit"}, False),
    }
    stage = lab.run("see-show")
    assert requeue_decisions(lab, before) == {
        "eight": (False, "NodeResourcesFit"),
        "two": (False, "NodeResourcesFit"),
        "web": (True, "NodePorts"),
        "near": (True, "InterPodAffinity"),
        "cache": (True, "NodeAffinity"),
    }
    history = lab.names["lab"].history
    moment = history[queueing.asked(history, before)].state.scheduler.queue
    assert moment.place_of("default/cache") is Place.BACKOFF  # It has only just failed.
    assert moment.place_of("default/web") is Place.ACTIVE
    said = [frame.picture.sentence for frame in stage.frames]
    assert "Event NodeAdd. Woken: web, near, cache. Not woken: eight, two." in said
    assert any(
        line.startswith("Event NodeUpdateNodeAllocatable. Woken: two. Not woken: eight") for line in said
    )
    running = {
        name for name in ("web", "cache", "two", "near") if lab.run_code(f"lab.pod({name!r}).node_name")
    }
    assert running == {"web", "cache", "two"}  # `near` was requeued and failed again.


def test_finished_pod_requeues_every_pod_that_waits_for_resources(lab: Notebook) -> None:
    lab.run("predict-scene", "predict-ends", "predict-ends-run")
    assert facts(lab.run("predict-ends-gap")) == {
        "eight": "woken", "two": "woken", "web": "woken", "cache": "stays", "near": "stays", "job": "stays",
    }  # fmt: skip
    hints = lab.names["hints"]
    assert hints["cache"].plugin == ""  # NodeAffinity doesn't register for pod events.
    assert hints["near"].plugin == "InterPodAffinity"
    assert "job" not in hints
    assert not lab.run_code("lab.pod('eight').node_name")


def test_each_event_requeues_its_own_set_of_pods(lab: Notebook) -> None:
    lab.run("predict-scene", "predict-events", "predict-actions", "predict-run")
    assert facts(lab.run("predict-gap")) == {
        "the_label_rack_7": 1,
        "one_taint_more": 5,
        "one_healthy_GPU_more": 1,
    }
    at, after = lab.names["at"], lab.names["after"]
    seen = {}
    for event in lab.names["actions"]:
        after(event)
        seen[event] = {name for name, (woke, _) in requeue_decisions(lab, at).items() if woke}
    assert seen == {
        "old ends": {"eight", "two", "web"},
        "label rack=7": {"near"},
        "label zone=b": {"cache", "near"},
        "one taint more": {"eight", "two", "web", "cache", "near"},
        "one healthy GPU more": {"two"},
        "db comes": {"near"},
        "job's gate goes": {"job"},
    }
    after("one healthy GPU more")
    assert not lab.run_code("lab.pod('two').node_name")  # Only one GPU is free.


def test_without_hints_every_event_causes_retries(lab: Notebook) -> None:
    lab.run("then-scene")
    shown = lab.run("then-multiples")
    assert "21 tries for 8 events" in shown.picture.sentence
    lab.run_code("lab.seek(at); lab.cordon()")
    assert {each.event for each in queueing.answers(lab.names["lab"].history, lab.names["at"]).values()} == {
        "NodeUpdateNodeTaint"  # The controller's taint is the event, not the cordon.
    }


def test_backoff_doubles_to_ten_seconds_and_the_flush_takes_five_minutes(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("wait-predict", "wait-scene", "wait-run")
    assert "pauses [1, 2, 4, 8, 10, 10]" in capsys.readouterr().out
    assert facts(lab.run("wait-gap")) == {
        "after_the_first": 1, "after_the_third": 4, "after_the_sixth": 10, "with_no_event": "from 5:00 to 5:30",
    }  # fmt: skip
    assert (Durations().initial_backoff, Durations().max_backoff, Durations().max_in_unschedulable) == (
        1,
        10,
        300,
    )
    lab.run("wait-show")


def test_periodic_flush_skips_gated_pods(lab: Notebook) -> None:
    lab.run("see-scene")
    lab.run_code("lab.advance(700)")
    assert queueing.tries(lab.names["lab"].history, "job") == []
    assert len(queueing.tries(lab.names["lab"].history, "eight")) == 3


def test_event_during_a_scheduling_cycle_is_not_lost(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("just-scene", "just-run")
    said = [line.split()[-1] for line in capsys.readouterr().out.splitlines()]
    assert said == ["backoffQ", "unschedulable"]


def test_criteria_narrow_the_candidate_nodes_in_order(lab: Notebook) -> None:
    lab.run("victims-predict", "victims-pods", "victims-scene", "victims-run")
    assert facts(lab.run("victims-gap")) == {"node": "n2", "pods_that_go": 1, "web": "stays"}
    found = lab.names["found"]
    assert [(done.criterion, done.left) for done in found.rounds] == [
        ("fewest broken disruption budgets", ("n1", "n2", "n3")),
        ("lowest highest priority", ("n2", "n3")),
        ("smallest sum of priorities", ("n2",)),
    ]
    spared = {each.pod.name for trial in found.trials for each in trial.reprieves if each.spared}
    assert spared == {"web", "cache"}
    assert [criterion.name for criterion in CRITERIA[3:]] == [
        "fewest victims",
        "latest start of the most important victims",
    ]


def test_fewer_victims_win_even_where_priorities_are_negative(lab: Notebook) -> None:
    one, *two = (lab.names["pod"](f"p{n}", -5, 1) for n in range(3))
    trials = [NodeTrial("two", SUCCESS, victims=tuple(two)), NodeTrial("one", SUCCESS, victims=(one,))]
    assert select_candidate(trials)[1] == ("one",)
    later = [replace(one, start_time=9.0), replace(one, start_time=5.0)]
    started = [
        NodeTrial(name, SUCCESS, victims=(pod,)) for name, pod in zip(("late", "early"), later, strict=True)
    ]
    assert select_candidate(started)[1] == ("late",)


def test_a_tenth_of_the_nodes_is_tried_and_at_least_a_hundred() -> None:
    assert [DefaultPreemption().num_candidates(n) for n in (4, 100, 500, 5000)] == [4, 100, 100, 500]


def test_priority_and_budget_controls_change_the_victim_search(lab: Notebook) -> None:
    lab.run("victims-pods", "victims-scene", "victims-knobs")
    search = lab.names["search"]
    assert "n4 is nominated for trainer, and guard must go." in search(1000, 1).sentence
    assert "n2 is nominated" in search(60, 0).sentence
    assert "4 No preemption victims found for incoming pod." in search(20, 0).sentence


def test_disruption_budget_is_preferred_but_not_guaranteed(lab: Notebook) -> None:
    lab.run("promise-predict", "promise-scene", "promise-run")
    assert facts(lab.run("promise-gap")) == {"zk_pods_that_go": 2, "with_another_node": "the other"}
    assert lab.names["alone"].trials[0].num_pdb_violations == 1


def test_nomination_holds_against_pods_of_equal_or_lower_priority(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("room-scene", "room-see")
    assert capsys.readouterr().out.splitlines() == [
        "low  Running | to be deleted: True | PreemptionByScheduler",
        "high Pending | node: none | nominated: gpu-node-1",
        "0/1 nodes are available: 1 Insufficient nvidia.com/gpu.",
    ]
    lab.run("room-predict", "room-run")
    assert facts(lab.run("room-gap")) == {"500": "high", "1000": "high", "2000": "the newcomer"}
    assert lab.run_code("lab.pod('high').nominated_node_name") == ""  # The pod with priority 2000 cleared it.
    lab.run("room-again")
    assert capsys.readouterr().out == (
        "0/1 nodes are available: 1 Insufficient nvidia.com/gpu. preemption: not eligible due to a terminating pod on "
        "the nominated node.\n"
    )


# Exercises


def test_exercise_one_answer_agrees_with_preemption(lab: Notebook) -> None:
    lab.run("one-scene")
    words = {
        "helps": "",
        "nobody lower": "No preemption victims found",
        "still short": "Insufficient nvidia.com/gpu",
    }
    lab.run_code(RIGHT[0])
    for asks, priority, there, *holds in (
        (2, 1000, 4, (50, 4)), (8, 1000, 4, (50, 4)), (2, 1000, 4, (1000, 4)), (3, 1000, 4, (2000, 2), (50, 2)),
        (2, 1000, 4, (2000, 2), (50, 2)), (8, 1000, 4),
    ):  # fmt: skip
        held = lab.names["pod"]
        node = scheduling.node(
            "n", {GPU: there}, holds=[held(f"p{n}", *each) for n, each in enumerate(holds)]
        )
        result = scheduling.decide(held("p", priority, asks), [node]).post_filter
        found = result and result.why
        assert isinstance(found, Preemption)
        said = words[lab.names["verdict"](asks, priority, there, holds)]
        assert bool(found.victims) == (not said)
        assert said in found.trials[0].status.message


def test_exercise_two_answer_agrees_with_the_queueing_hint(lab: Notebook) -> None:
    lab.run("two-scene")
    lab.run_code("lab = Lab('11-test', nodes=1, transport='memory'); lab.apply(manifest('p', 0, 2))")
    lab.run_code(RIGHT[1])
    queue = lab.names["lab"].state.scheduler.queue
    made = lab.names["node"]
    changes = [(None, made(4)), (None, made(1)), (made(4), made(5)), (made(5), made(4)), (made(0), made(1)),
               (made(4), made(4) | {"memory": 64}), (made(4), made(4, pods=250))]  # fmt: skip
    for before, after in changes:
        old, new = (each and scheduling.node("n", each).node for each in (before, after))
        event = ClusterEvent("Node", ActionType.UPDATE_NODE_ALLOCATABLE) if old else NODE_ADD
        moved = queue.move_all(event, old, new, 1.0).place_of("default/p") is not Place.UNSCHEDULABLE
        assert lab.run_code("hint")({GPU: 2, "cpu": 1}, before, after) == moved


@pytest.mark.parametrize(
    ("answer", "broken"),
    [
        ("hint = lambda asks, old, new: old is None or new[gpu] > old[gpu]", 3),
        ("hint = lambda asks, old, new: all(new.get(name, 0) >= amount for name, amount in asks.items())", 2),
    ],
)
def test_exercise_two_rejects_wrong_answers(lab: Notebook, answer: str, broken: int) -> None:
    assert len(lab.exercise("two", answer).broken) == broken


def test_exercise_three_accepts_a_cordon(lab: Notebook) -> None:
    assert lab.exercise("three", "lab.cordon('gpu-node-1')")


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        ("lab.advance(100)", "within 30 s was asked"),
        ("lab.delete('mid')", "you ended a pod"),
        ("lab.delete('low', force=True)", "expected gpu-node-2"),
    ],
)
def test_exercise_three_rejects_wrong_answers(lab: Notebook, answer: str, said: str) -> None:
    assert said in "\n".join(lab.exercise("three", answer).broken)


def test_event_explorer_still_works_after_later_cells_have_run(lab: Notebook) -> None:
    lab.run(*(cell for cell in lab.cells if not cell.startswith("imports")))
    for event, names in (
        ("one healthy GPU more", "two"),
        ("db comes", "near"),
        ("label zone=b", "near, cache"),
    ):
        lab.run_code(f"picture.turn(event={event!r})")
        assert f"Woken: {names}. " in lab.run_code("picture.picture.picture.sentence")


def test_each_of_the_two_filter_passes_can_reject_a_pod(lab: Notebook) -> None:
    lab.run("room-scene", "room-newcomers", "room-passes")
    assert [row[1:] for row in lab.names["rows"]] == [
        *[("✕ Insufficient nvidia.com/gpu", "not made")] * 2,
        ("not made: high is lower", "✓ fits"),
        ("✓ fits", "✓ fits"),
        ("✓ fits", "✕ node(s) didn't match pod affinity rules"),
    ]


def test_exercise_three_rejects_more_gpus_and_waiting_is_too_slow(lab: Notebook) -> None:
    more = "lab.plugin(gpu, devices=8, node='gpu-node-2'); lab.advance(5)"
    assert lab.exercise("three", more).broken == ["gpu-node-2 has more than its 4 GPUs"]
    lab.run("three-scene")
    assert lab.run_code("lab.advance(49); lab.pod('high').node_name") == ""
    assert lab.run_code("lab.advance(11); lab.pod('high').node_name") == "gpu-node-2"
