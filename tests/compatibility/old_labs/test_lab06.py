"""The released lab 06: its predictions' answers, its statements, and its exercise checks."""

from typing import Any

import pytest

from tests.compatibility.old_labs.exercises import Notebook

NAME = "06-numa-merge"


def facts(gap: Any) -> dict[str, tuple[object, ...]]:
    return {name: right for name, _, right, _ in gap.rows}


def test_admission_results_for_three_machines_and_four_policies(lab: Notebook) -> None:
    lab.run("predict-scene", "predict-spread", "predict-silent", "predict-wide")
    seen = {
        name: [right[0] for right in facts(lab.run(f"predict-gap-{name}")).values()]
        for name in ("spread", "silent", "wide")
    }
    assert seen == {
        "spread": ["admitted", "admitted", "refused", "refused"],
        "silent": ["admitted"] * 4,
        "wide": ["admitted", "admitted", "admitted", "refused"],
    }


def test_larger_request_is_admitted_where_smaller_ones_are_not(lab: Notebook) -> None:
    lab.run("knob-scene", "knob-predict")
    assert [right[0] for right in facts(lab.run("knob-gap")).values()] == ["refused", "refused", "admitted"]


def test_container_and_pod_scope_allocate_different_devices(lab: Notebook) -> None:
    lab.run("scopes-scene", "scopes-predict")
    assert facts(lab.run("scopes-gap")) == {"container": ("a0, b0",), "pod": ("b0, b1",)}


def test_devices_are_split_into_aligned_unaligned_and_no_affinity(lab: Notebook) -> None:
    lab.run("affinity-scene", "affinity-predict")
    assert facts(lab.run("affinity-gap")) == {
        "a0": ("aligned",),
        "b0": ("unaligned",),
        "x0": ("aligned",),
        "y0": ("no affinity",),
    }


def test_alignment_varied_in_v121_and_is_fixed_in_v132(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("then-scene", "then-orders", "then-try")
    lines = capsys.readouterr().out.splitlines()
    assert lines == ["v1.21 aligned: a", "v1.21 aligned: none", "v1.32 {'a': 'aligned', 'b': 'unaligned'}"]
    lab.run("then-predict", "then-run")
    assert facts(lab.run("then-gap")) == {"v1.21": ("sometimes",), "v1.32": ("never",)}


def test_v121_aligns_nothing_in_about_a_fifth_of_runs(lab: Notebook) -> None:
    lab.run("then-scene", "then-orders", "then-try", "then-run")
    runs = lab.run_code("[aligned_then(both.devices, 0b01, walk) for _ in range(4000)]")
    assert {tuple(run) for run in runs} == {("a",), ()}
    assert runs.count([]) / 4000 == pytest.approx(7 / 32, abs=0.03)


def test_single_node_devices_are_split_the_same_in_both_versions(lab: Notebook) -> None:
    lab.run("then-scene", "then-orders", "then-try", "then-run")
    lab.run_code('one = Machine.of(gpu=on(0, "a0 a1") + on(1, "b0"))')
    for mask in (0b01, 0b10, 0b11):
        now = lab.run_code(f"[i for i, name in numa.lists(one, {mask}).items() if name == 'aligned']")
        assert all(lab.run_code(f"aligned_then(one.devices, {mask}, walk)") == now for _ in range(20))


def test_both_merge_implementations_agree_and_policies_match_the_text(lab: Notebook) -> None:
    assert lab.run("explosion-same") is True
    lab.run("see-scene")
    assert lab.run_code('numa.admitted(node, gpu=2, cpu=4)["single-numa-node"]') == "admitted"
    assert lab.run_code('numa.admitted(node, gpu=3, cpu=4)["restricted"]') == "refused"
    assert set(lab.run_code("numa.admitted(node, gpu=6, cpu=4)").values()) == {"refused"}


def test_kubelet_startup_depends_on_the_numa_node_count(
    lab: Notebook, capsys: pytest.CaptureFixture[str]
) -> None:
    lab.run("explosion-start")
    eight, nine, sixteen, many, none = capsys.readouterr().out.splitlines()
    assert nine == "9 does not start: unsupported on machines with more than 8 NUMA Nodes"
    assert [line.strip() for line in (eight, sixteen, none)] == [
        "8 starts.", "16 starts.", "34, and policy none: starts.",
    ]  # fmt: skip
    assert many.startswith("34 starts. 34 NUMA nodes make 2^34 - 1 masks")


@pytest.mark.parametrize("answer", ["first=2", 'single="NUMA 0"'])
def test_exercise_one_accepts_two_fixes(lab: Notebook, answer: str) -> None:
    lab.run("one-scene", "one-turn")
    assert lab.run("one-check").broken == [
        "policy restricted refuses pod asks-2 with TopologyAffinityError: the hints merge to {0,1}, not preferred",
        "mask {0,1} is a hint for pod asks-2, but not preferred: {0} has 2 in all (a0, a1), free or not, "
        "and 2 are asked for",
    ]
    lab.run_code(f"turns.turn({answer})")
    assert lab.run("one-check")


def test_exercise_one_rejects_wrong_answers(lab: Notebook) -> None:
    lab.run("one-scene", "one-turn")
    lab.run_code("turns.turn(first=2); turns.turn(first=1)")
    assert "refuses pod asks-2" in lab.run("one-check").broken[0]


@pytest.mark.parametrize(
    "body",
    ['{"example.com/gpu": hints} if request else {}', 'None if not request else {"example.com/gpu": hints}'],
)
def test_exercise_two_accepts_an_empty_dict_or_none(lab: Notebook, body: str) -> None:
    lab.run("two-scene")
    lab.run("two-yours")
    assert lab.run("two-check").broken == [
        "pod kube-dns asks for 0 and is refused by restricted: your provider said {'example.com/gpu': ()}"
    ]
    lab.run_code(f"def provider(request, hints):\n    return {body}")
    assert lab.run("two-check")


@pytest.mark.parametrize(
    ("body", "sentence"),
    [
        ('{"example.com/gpu": hints} if hints else {}', "pod greedy asks for 9, which no mask can serve"),
        ("{}", "pod greedy asks for 9, which no mask can serve"),
        ('{"example.com/gpu": ()}', "pod trainer asks for 1 and is refused by restricted"),
        ("hints[0]", "pod kube-dns: your answer raised IndexError"),
    ],
)
def test_exercise_two_rejects_wrong_answers(lab: Notebook, body: str, sentence: str) -> None:
    lab.run_code(f"def provider(request, hints):\n    return {body}")
    assert sentence in "\n".join(lab.run("two-check").broken)


def test_exercise_three_accepts_only_the_nodes_with_devices(lab: Notebook) -> None:
    lab.run("three-scene", "three-yours")
    assert lab.run("three-check").broken[0] == (
        "machine tray: 34 NUMA nodes are tried, which makes 17,179,869,183 masks for each resource; 2 would be enough"
    )
    lab.run_code(
        "def nodes_to_try(devices, numa_nodes):\n"
        "    return sorted({node for device in devices for node in device.numa_nodes or ()})"
    )
    assert lab.run("three-check")


@pytest.mark.parametrize(
    ("body", "sentence"),
    [
        ("[0, 1]", "machine far: device b0 is on NUMA 33, which is not tried: no hint could lead to it"),
        (
            "{device.numa_nodes[0] for device in devices if device.numa_nodes}",
            "machine wide: device b0 is on NUMA 2, which is not tried: no hint could lead to it",
        ),
        (
            "{node for device in devices for node in device.numa_nodes}",
            "machine wide: your answer raised TypeError",
        ),
        ("[34]", "machine tray: NUMA 34 is tried, but the machine has no such node"),
    ],
)
def test_exercise_three_rejects_wrong_answers(lab: Notebook, body: str, sentence: str) -> None:
    lab.run("three-scene")
    lab.run_code(f"def nodes_to_try(devices, numa_nodes):\n    return {body}")
    assert sentence in "\n".join(lab.run("three-check").broken)
