"""The facts that lab 04 states, and the fairness of its checks."""

from dataclasses import replace
from itertools import combinations, permutations
from pathlib import Path

import nbformat
import pytest

from kubedev import Cluster
from kubedev.course import lab04
from kubedev.course.lab04.exercise import ask_kubelet, judge_choice
from kubedev.course.pod_manifest import GPU, pod_manifest


@pytest.mark.parametrize(
    ("name", "answer"),
    [
        ("too-few-aligned", 2),
        ("preference-for-busy-gpus", {"d5"}),
        ("variable-set-twice", "all"),
        ("frozen-plugin", ("Pending", "Pending")),
    ],
)
def test_questions_have_the_answers_that_kubernetes_gives(name, answer):
    assert lab04.ask(name).question.answer == answer


@pytest.mark.parametrize(("preference", "expected"), [(False, ("d3", "d4")), (True, ("d4", "d5"))])
def test_second_pod_spans_numa_nodes_without_preferred_allocation(preference, expected):
    with Cluster(nodes=1, transport="memory") as cluster:
        cluster.start_plugin(GPU, devices=8, preferred_allocation=False)
        cluster.set_health("d1", healthy=False)
        cluster.apply(pod_manifest("trainer", {GPU: 2}))
        cluster.start_plugin(GPU, devices=8, preferred_allocation=preference)
        cluster.set_health("d1", healthy=False)
        cluster.apply(pod_manifest("inference", {GPU: 2}))
        assert cluster.devices_of("trainer") == ("d0", "d2")
        assert cluster.devices_of("inference") == expected


@pytest.mark.parametrize(
    ("needed", "asked", "devices"),
    [(1, True, {"d3"}), (2, False, {"d2", "d3"}), (3, True, {"d2", "d3", "d6"})],
)
def test_plugin_is_not_asked_when_exactly_enough_gpus_are_aligned(needed, asked, devices):
    decision = replace(lab04.BUSY_NODE, needed=needed, preferred=("d3", "d6")).decide()
    assert (decision.asked is not None, decision.devices) == (asked, devices)


def test_example_in_the_exercises_docstring():
    assert ask_kubelet(2, {"d0", "d1", "d2", "d3"}, {"d0"}, {"d0", "d1"}, {"d0", "d3"}) == {"d1", "d3"}


def test_check_accepts_exactly_the_choices_that_some_map_order_gives():
    """Go iterates over sets in random order. Renaming the devices makes the simulator try each order."""
    ids = ["d0", "d1", "d2", "d3"]
    cases = [case for case, _ in lab04.lesson.exercises["devices_to_allocate"]().cases]
    small = [case for case in cases if all(value <= set(ids) for value in list(case.values())[1:])]
    assert len(small) > 30
    for case in small:
        needed, *sets = case.values()
        possible = set()
        for order in permutations(ids):
            chosen = ask_kubelet(needed, *({order[ids.index(d)] for d in each} for each in sets))
            possible.add(chosen and frozenset(ids[order.index(d)] for d in chosen))
        candidates = [None, *(frozenset(c) for size in range(5) for c in combinations(ids, size))]
        assert {c for c in candidates if judge_choice(case, c) is None} == possible, case


def test_check_rejects_a_gpu_that_is_listed_twice():
    case = {"needed": 2, "healthy": {"d0", "d1"}, "in_use": set(), "aligned": set(), "preferred": set()}
    assert judge_choice(case, ["d1", "d0"]) is None
    assert judge_choice(case, ["d0", "d1", "d1"]) is not None


@pytest.mark.parametrize("replacement", ["", "  nodeName: gpu-node-2\n"])
def test_editing_the_notebooks_manifest_solves_the_scenario(replacement):
    cells = nbformat.read(Path(__file__).parents[3] / "labs" / "04-allocate.ipynb", 4).cells
    manifest = next(cell.source for cell in cells if cell.id == "broken-fix").partition("\n")[2]
    scenario = lab04.lesson.scenarios["rejected-pod"]()
    with scenario.start() as broken:
        broken.kubectl("apply --force -f -", manifest)
        assert broken.pod("trainer").reason == "UnexpectedAdmissionError"
        broken.kubectl("apply --force -f -", manifest.replace("  nodeName: gpu-node-1\n", replacement))
        assert all(scenario.progress(broken))


def test_cover_does_not_show_the_first_questions_case():
    graph = lab04.cover().graph
    assert set(graph.predecessors("Allocated")) <= graph.nodes["Aligned"]["devices"]
