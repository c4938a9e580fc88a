"""Rules that hold for every repair exercise, also off the intended path. Set KUBEDEV_SEED to try another seed."""

import inspect
import os
from contextlib import suppress
from dataclasses import replace

import pytest

from kubedev.course import lab_numbers, load_lesson
from kubedev.kubectl import KubectlError
from kubedev.lab import Goal, Scenario

SEED = int(os.environ.get("KUBEDEV_SEED", "0"))
SCENARIOS = [
    pytest.param(number, name, id=f"lab{number}-{name}")
    for number in lab_numbers()
    for name in load_lesson(number).scenarios
]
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


def list_deletions(cluster):
    """Return a command for each pod and workload. Of a workload's pods on one node, the first stands for all."""
    store, pods = cluster.state.store, {}
    for pod in store.pods.values():
        pods.setdefault((pod.labels.get("app", pod.name), pod.node_name), pod)
    commands = [f"delete pod -n {pod.namespace} {pod.name}" for pod in pods.values()]
    workloads = [each for each in store.workloads.values() if each.kind != "ReplicaSet"]
    return commands + [f"delete {each.kind} -n {each.namespace} {each.name}" for each in workloads]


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


def test_after_a_deletion_the_solution_passes_or_the_dead_end_is_announced(number, name):
    scenario = build(number, name)
    with scenario.start() as cluster:
        start = cluster.position
        for command in list_deletions(cluster):
            cluster.back_to_live()
            cluster.seek(start)
            cluster.kubectl(command)
            result = checked(scenario, cluster)
            if result.passed or says_to_start_over(result):
                continue
            with suppress(KubectlError):
                scenario.solution(cluster)
            assert checked(scenario, cluster).passed, command
