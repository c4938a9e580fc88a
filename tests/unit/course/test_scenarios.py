"""Rules that hold for every repair exercise, also off the intended path. Set KUBEDEV_SEED to try another seed."""

import inspect
import os
import re
from contextlib import suppress
from dataclasses import replace

import pytest

from kubedev.course import lab_numbers, load_lesson
from kubedev.kubectl import KubectlError
from kubedev.lab import Goal, Scenario
from kubedev.lab.teaching.scenario import _conditions_of

SEED = int(os.environ.get("KUBEDEV_SEED", "0"))
SCENARIOS = [
    pytest.param(number, name, id=f"lab{number}-{name}")
    for number in lab_numbers()
    for name in load_lesson(number).scenarios
]
REPAIRS = {
    "stuck-workloads": "delete pod .* trainer",
    "two-pods": "delete pod .* trainer",
    "still-slow": "delete pod .* trainer",
    "stuck-trainer": "delete pod .* load-test",
    "packing-the-wrong-thing": "delete pod .* notebook",
    "incident-5": r"delete \w+ .* [a-z]+-\d\d(-|$)",  # the old Job that fills the quota
}
"""The moves that do repair the fault that a scenario's last hint names."""
NEVER = Goal("Never met.", lambda _: False)
pytestmark = [pytest.mark.slow, pytest.mark.parametrize(("number", "name"), SCENARIOS)]


def build(number, name):
    make = load_lesson(number).scenarios[name]
    return make(seed=SEED) if "seed" in inspect.signature(make).parameters else make()


def checked(scenario, cluster):
    """Grade a cluster, and test what must hold in every state."""
    result = scenario.grade(cluster, [])
    if result.passed:
        assert scenario.after_pass(cluster)
        return result
    assert result.hints
    for goal, (_, met) in zip(scenario.goals, result.goals, strict=True):
        assert not (met and goal.hint in result.hints)
    if result.message in result.hints:
        assert len(result.hints) == 1, "a dead end is announced alone"
    return result


def says_to_start_over(result):
    return not result.passed and "start over" in result.hints[0].lower()


def list_moves(cluster):
    """Return commands that delete or restart things. Of a workload's pods on one node, the first stands for all."""
    store, pods = cluster.state.store, {}
    for pod in store.pods.values():
        pods.setdefault((pod.labels.get("app", pod.name), pod.node_name), pod)
    commands = [f"delete pod -n {pod.namespace} {pod.name}" for pod in pods.values()]
    workloads = [each for each in store.workloads.values() if each.kind != "ReplicaSet"]
    for each in workloads:
        verbs = ["delete"] if each.kind == "Job" else ["delete", "rollout restart"]
        commands += (f"{verb} {each.kind} -n {each.namespace} {each.name}" for verb in verbs)
    return commands


def test_the_solution_is_explained_and_leaves_no_hint(number, name):
    scenario = build(number, name)
    with scenario.start() as cluster:
        assert not says_to_start_over(checked(scenario, cluster))
        scenario.solution(cluster)
        assert checked(scenario, cluster).passed
        # With one more goal, the check fails although every fault is gone, so none of their hints may be left.
        probe = Scenario(
            start=scenario.start, solution=scenario.solution, goals=[NEVER], hints=scenario.hints
        )
        assert not set(probe.grade(cluster, []).hints) & set(scenario.hints)
        # The solution keeps every object whose deletion counts as a dead end.
        assert not says_to_start_over(replace(probe, needs=scenario.needs).grade(cluster, []))
    for mistake in scenario.mistakes:
        with scenario.start() as cluster:
            mistake(cluster)
            assert not checked(scenario, cluster).passed


def test_the_cause_is_still_named_after_any_move_and_the_solution_works_after_a_deletion(number, name):
    scenario = build(number, name)
    with scenario.start() as cluster:
        start, cause = cluster.position, checked(scenario, cluster).hints[-1]
        for command in list_moves(cluster):
            cluster.back_to_live()
            cluster.seek(start)
            cluster.kubectl(command)
            result = checked(scenario, cluster)
            if result.passed or says_to_start_over(result):
                continue
            assert cause in result.hints or re.search(REPAIRS.get(name, "$^"), command), command
            with suppress(KubectlError):
                scenario.solution(cluster)
            if command.startswith("delete"):
                assert checked(scenario, cluster).passed, command


def test_no_condition_always_raises(number, name, monkeypatch):
    """`holds` takes an error for False, so a condition with a typo would silently hide or keep its hints."""
    answered, errors = set(), {}

    def watch(test, cluster):
        try:
            result = bool(test(cluster))
        except (LookupError, StopIteration, ValueError) as error:
            errors[test] = error
            return False
        answered.add(test)
        return result

    monkeypatch.setattr("kubedev.lab.teaching.scenario.holds", watch)
    scenario = build(number, name)
    conditions = [test for hint in scenario.hints for test in _conditions_of(hint)]
    with scenario.start() as cluster:
        for move in (lambda _: None, scenario.solution):
            move(cluster)
            for test in (*(goal.test for goal in scenario.goals), *conditions):
                watch(test, cluster)
    assert {test: error for test, error in errors.items() if test not in answered} == {}
