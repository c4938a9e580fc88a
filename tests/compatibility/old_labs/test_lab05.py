"""The released lab 05: its predictions' answers, its statements, and its exercise checks."""

import pytest

from tests.compatibility.old_labs.exercises import Notebook, answers

NAME = "05-numa-hints"


def test_spread_request_is_not_preferred_just_because_nothing_else_fits(lab: Notebook) -> None:
    lab.run("predict-scene")
    assert lab.run_code('numa.verdicts(apart, gpu=2)["{0,1}"]') == "not preferred"
    lab.run("predict-run")
    assert lab.run_code('numa.verdicts(whole.taken("a0"), gpu=3)["{0,1}"]') == "preferred"


def test_one_device_with_topology_turns_on_hints_for_the_resource(lab: Notebook) -> None:
    silent = lab.run("knob-scene")
    try:
        assert silent == "null: it does not care"
        lab.run("knob-predict", "knob-turn", "knob-gap")
        assert lab.run_code("updated.devices['x1'].numa_nodes, updated.devices['x0'].numa_nodes") == (
            (),
            None,
        )
        right = [row[2] for row in lab.run("knob-gap").rows]
        assert right == [("hints",), ("[]: no place will do",)]
    finally:
        lab.run_code("lab.close()")


def test_unhealthy_device_affects_preference_but_an_unlisted_one_does_not(lab: Notebook) -> None:
    lab.run("count-scene", "count-predict")
    assert [row[2] for row in lab.run("count-gap").rows] == [("not preferred",), ("preferred",)]


@pytest.mark.parametrize("device", ["a0", "a1", "a2"])
def test_exercise_one_accepts_moving_any_of_three_devices(lab: Notebook, device: str) -> None:
    lab.run("one-scene")
    assert lab.run("one-check").broken == [
        "mask {0} is preferred as well: a0, a1, a2 are free there",
        "mask {1} is not a hint for pod new: 2 of 3 are free, and 3 are asked for",
    ]
    lab.run_code(f'wiring.turn({device}="NUMA 1")')
    assert lab.run("one-check")


@pytest.mark.parametrize(
    ("wrong", "sentence"),
    [
        ('c0="NUMA 1"', "mask {0} is preferred as well: a0, a1, a2 are free there"),
        ('a3="NUMA 1"', "mask {1} is not a hint for pod new: 2 of 4 are free, and 3 are asked for"),
        ('a0="NUMA 1", a1="NUMA 2"', "2 devices were changed (a0, a1); one is allowed"),
        ('b0="NUMA 2"', "mask {1} is not a hint for pod new: 1 of 2 are free, and 3 are asked for"),
    ],
)
def test_exercise_one_rejects_wrong_answers(lab: Notebook, wrong: str, sentence: str) -> None:
    lab.run("one-scene")
    lab.run_code(f"wiring.turn({wrong})")
    assert sentence in lab.run("one-check").broken


@pytest.mark.parametrize("pods", ["one='a0', two='a1'", "one='b1', two='b0'"])
def test_exercise_two_accepts_both_pods_on_one_numa_node(lab: Notebook, pods: str) -> None:
    lab.run("two-scene")
    assert lab.run("two-check").broken == [
        "policy restricted refuses pod new with TopologyAffinityError: the hints merge to {0,1}, not preferred",
        "mask {0,1} is a hint for pod new, but not preferred: {0} has 2 in all (a0, a1), free or not, "
        "and 2 are asked for",
    ]
    lab.run_code(f"holders.turn({pods})")
    assert lab.run("two-check")


def test_exercise_two_rejects_one_device_for_both_pods(lab: Notebook) -> None:
    lab.run("two-scene")
    lab.run_code("holders.turn(one='b0')")
    assert lab.run("two-check").broken == ["pods one and two hold the same device b0"]


@pytest.mark.parametrize(
    "change", ['x2="no topology"', 'x2="topology without nodes"', 'x0="NUMA 0"', 'x1="NUMA 0 and 1"']
)
def test_exercise_three_accepts_several_fixes(lab: Notebook, change: str) -> None:
    lab.run("three-scene")
    assert not lab.run("three-check")
    lab.run_code(f"listing.turn({change})")
    assert lab.run("three-check")


@pytest.mark.parametrize(
    ("wrong", "sentence"),
    [
        ('x1="no topology"', "the only free devices with a NUMA node are x2"),
        ('x2="NUMA 1"', "the only free devices with a NUMA node are x2"),
        ('x0="NUMA 1"', "policy single-numa-node refuses pod new with TopologyAffinityError"),
        ('x0="NUMA 0", x1="NUMA 0"', "2 devices were changed (x0, x1); one is allowed"),
    ],
)
def test_exercise_three_rejects_wrong_answers(lab: Notebook, wrong: str, sentence: str) -> None:
    lab.run("three-scene")
    lab.run_code(f"listing.turn({wrong})")
    assert sentence in "\n".join(lab.run("three-check").broken)


def test_exercise_four_accepts_the_published_answer(lab: Notebook) -> None:
    lab.run("four-scene", "four-yours")
    assert not lab.run("four-check")
    lab.run_code(answers(NAME)[-1])
    assert lab.run("four-check")


@pytest.mark.parametrize(
    ("wrong", "sentence"),
    [
        (
            "[facts['number'] for node, facts in graph.nodes(data=True)"
            " if facts['kind'] == 'numa node' and graph.out_degree(node) >= count]",
            "4 NUMA nodes, 1 asked for: your answer gives {0, 1, 2, 3}, but it has to be {1, 3}",
        ),
        ("graph.enough", "your answer raised AttributeError"),
    ],
)
def test_exercise_four_rejects_wrong_answers(lab: Notebook, wrong: str, sentence: str) -> None:
    lab.run("four-scene")
    lab.run_code(f"enough = lambda graph, count: {wrong}")
    assert sentence in "\n".join(lab.run("four-check").broken)


def test_request_for_five_is_preferred_but_four_is_not(lab: Notebook) -> None:
    lab.run("see-scene")
    four, five, six = (lab.run_code(f"numa.verdicts(eight, gpu={count})") for count in (4, 5, 6))
    assert "preferred" not in four.values()
    assert five["{0,1}"] == "preferred"
    assert six == {}


def test_only_one_of_six_machines_prefers_the_wide_mask(lab: Notebook) -> None:
    lab.run("multiples-scene")
    rows = [lab.run_code(f"numa.verdicts(machines[{name!r}], gpu=2)") for name in lab.names["machines"]]
    assert [row["{0,1}"] == "preferred" for row in rows] == [False, False, False, False, True, False]
    (hints,) = lab.run_code('machines["a0, b0 on both"].hints(gpu=2)')
    assert [mask.counts.all for mask in hints.masks] == [3, 3, 4]


def test_every_request_below_sixteen_has_a_preferred_mask(lab: Notebook) -> None:
    lab.run("large-scene")
    bright = [
        count
        for count in range(1, 17)
        if "preferred" in lab.run_code(f"numa.verdicts(large, gpu={count})").values()
    ]
    assert bright == list(range(1, 16))


def test_null_hints_pass_all_policies_and_empty_hints_only_two(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("knob-scene")
    try:
        lab.run("knob-turn")
        capsys.readouterr()
        lab.run("knob-policies")
        assert capsys.readouterr().out.splitlines() == [
            "null: it does not care | admitted by: none best-effort restricted single-numa-node",
            "[]: no place will do | admitted by: none best-effort",
        ]
    finally:
        lab.run_code("lab.close()")
