"""A correct result of another type passes, or gets feedback that names the type."""

import re
from collections import defaultdict
from collections.abc import Mapping

import pytest

from kubedev.course import lab_numbers, load_lesson
from kubedev.course.lab20 import _model
from kubedev.lab import Exercise
from kubedev.lab.teaching.grading import grade
from tests.unit.course.answers import ANSWERS

GPU = "nvidia.com/gpu"
CONVERSIONS = {
    "list": list,
    "tuple": tuple,
    "set": set,
    "frozenset": frozenset,
    "defaultdict": lambda value: defaultdict(
        set, {key: item for key, item in value.items() if item != set()}
    ),
    "generator": lambda value: (item for item in value),
}
NAMES_A_TYPE = re.compile(r"\b(list|tuple|set|dict|generator)s?\b")
STARTS_CLUSTERS = ("pick_node", "pick_devices", "place_gang")
NO_RESULT = ("AcmePlugin", "device_updates", "stay_registered", "admit", "release", "settle")


def converted(value, conversion, depth):
    """Convert the collections that are `depth` levels inside a value, where that is possible."""
    if depth and isinstance(value, Mapping):
        return {key: converted(item, conversion, depth - 1) for key, item in value.items()}
    if depth and isinstance(value, list | tuple):
        return type(value)(converted(item, conversion, depth - 1) for item in value)
    if depth or not isinstance(value, list | tuple | set | dict):
        return value
    try:
        return conversion(value)
    except (TypeError, AttributeError):
        return value


def rows(result):
    return {row.label: row for row in result.details}


@pytest.mark.parametrize(
    ("lab", "name"),
    [
        pytest.param(lab, name, marks=[pytest.mark.slow] if name in STARTS_CLUSTERS else [])
        for lab, name in ANSWERS  # Another test checks that this has every exercise.
        if name not in NO_RESULT
    ],
)
def test_another_type_passes_or_is_named(lab, name):
    exercise = load_lesson(lab).exercises[name]()
    is_checklist = not isinstance(exercise, Exercise)
    for kind, conversion in CONVERSIONS.items():
        for depth in range(3):
            values = [{"d0"}] if is_checklist else [expected for _, expected in exercise.cases]
            if all(repr(converted(value, conversion, depth)) == repr(value) for value in values):
                continue

            def answer(*arguments, conversion=conversion, depth=depth):
                return converted(exercise.solution(*arguments), conversion, depth)

            result = exercise.grade(answer) if is_checklist else grade(name, exercise, answer)
            if not result.passed:
                feedback = next(row for row in result.details if row.good is False)
                assert NAMES_A_TYPE.search(feedback.sentence), (kind, depth, result)
                assert is_checklist or feedback.code != rows(result)["Expected"].code


def with_lists(known, resource, devices):
    healthy = [device for device in devices if devices[device] == "Healthy"]
    known[resource] = {"healthy": healthy, "unhealthy": [d for d in devices if d not in healthy]}
    return known


def with_defaultdict(known, resource, devices):
    known[resource] = defaultdict(set)
    for device, health in devices.items():
        known[resource]["healthy" if health == "Healthy" else "unhealthy"].add(device)
    return known


@pytest.mark.parametrize("answer", [with_lists, with_defaultdict])
def test_an_equivalent_device_list_passes_and_works_in_the_last_labs_program(answer, monkeypatch):
    assert grade("handle_update", load_lesson("03").exercises["handle_update"](), answer).passed
    monkeypatch.setattr(_model, "handle_update", answer)
    kubelet = _model.Kubelet()
    for health, counts in (({"d0": "Healthy", "d1": "Unhealthy"}, (2, 1)), ({"d0": "Unhealthy"}, (1, 0))):
        kubelet.update(GPU, health, {})
        assert kubelet.status() == {GPU: counts}
        assert len(kubelet.healthy(GPU)) == counts[1]


def test_a_missing_key_and_a_repeated_id_are_named():
    def without_empty_sets(known, resource, devices):
        return known | {resource: dict(with_defaultdict({}, resource, devices)[resource])}

    def repeats(known, resource, devices):
        with_lists(known, resource, devices)[resource]["healthy"] *= 2
        return known

    exercise = load_lesson("03").exercises["handle_update"]()
    assert '"unhealthy"' in rows(grade("handle_update", exercise, without_empty_sets))["Actual"].sentence
    assert '["healthy"]' in rows(grade("handle_update", exercise, repeats))["Actual"].sentence


def test_a_required_rejection_doesnt_offer_other_answers():
    checked = 0
    for lab in lab_numbers():
        for name, build in load_lesson(lab).exercises.items():
            exercise = build()
            if not isinstance(exercise, Exercise) or not exercise.judge or name in STARTS_CLUSTERS:
                continue
            if any(expected is None for _, expected in exercise.cases):
                result = grade(name, exercise, lambda *case, solve=exercise.solution: solve(*case) or [])
                assert rows(result)["Expected"].code == "None"
                assert exercise.judge_note not in rows(result)["Expected"].sentence
                checked += 1
    assert checked
