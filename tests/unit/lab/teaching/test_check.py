"""Tests for the feedback that readers get on their exercise functions."""

import sys
from collections import Counter
from dataclasses import replace
from itertools import islice

import pytest

from kubedev.lab import Exercise, Lesson, Mistake, find_problems
from kubedev.lab.teaching import safe_call
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.lab.teaching.source import body_source, format_value, solution_source, typed_source

LIMIT = 3


def is_even(number: int) -> bool:
    return number % 2 == 0


def evens(numbers: list[int], count: int) -> list[int]:
    found: list[int] = list(islice(filter(is_even, numbers), min(count, LIMIT)))  # at most LIMIT
    return found


EXERCISE = Exercise(
    solution=evens,
    reference=lambda numbers, count: [n for n in numbers if not n & 1][:count],
    random_case=lambda random: {"count": random.randint(1, 3), "numbers": random.sample(range(1, 9), 5)},
    examples=[{"numbers": [], "count": 1}, {"numbers": [7], "count": 1}],
    count=20,
    hints=["general hint"],
    mistakes=[
        Mistake(lambda numbers, count: numbers[:count], "odd hint"),
        Mistake(lambda numbers, count: [n for n in numbers if n % 2 == 0], "count hint"),
    ],
)


def lesson_with(**changes):
    lesson = Lesson("90")
    lesson.add_exercise("evens")(lambda: replace(EXERCISE, **changes))
    return lesson


def check(function, **changes):
    return lesson_with(**changes).check(function, "evens")


def fact(result, label):
    return next(each for each in result.details if each.label == label)


def test_correct_function_is_found_by_name_and_passes_every_case():
    result = lesson_with().check(evens)
    assert result.passed
    assert list(result.cases) == [True] * 20


def test_cases_are_distinct_and_the_same_on_every_run():
    cases = replace(EXERCISE).cases
    assert cases == replace(EXERCISE).cases
    assert len({repr(case) for case in cases}) == 20


def test_only_the_smallest_failing_case_is_shown():
    result = check(lambda numbers, count: numbers[:count])
    assert not result
    assert fact(result, "Inputs").code == "numbers = [7]\ncount = 1"
    assert (fact(result, "Expected").code, fact(result, "Actual").code) == ("[]", "[7]")


@pytest.mark.parametrize(
    ("function", "hint"),
    [
        (lambda numbers, count: list(numbers)[0:count], "odd hint"),
        (lambda numbers, count: list(filter(is_even, numbers)), "count hint"),
        (lambda numbers, count: [99], "general hint"),
    ],
)
def test_first_hint_depends_on_the_mistake(function, hint):
    assert check(function).hints[0] == hint


def test_tuple_counts_as_a_list():
    assert check(lambda numbers, count: tuple(evens(numbers, count))).passed


def test_order_and_duplicates_in_an_unordered_result():
    def backward(numbers, count):
        return evens(numbers, count)[::-1]

    assert not check(backward).passed
    assert check(backward, ordered=False).passed
    assert check(lambda numbers, count: set(evens(numbers, count)), ordered=False).passed
    assert not check(lambda numbers, count: evens(numbers, count) * 2, ordered=False).passed


def test_judge_accepts_other_answers_and_explains_rejections():
    def judge(case, actual):
        allowed = set(filter(is_even, case["numbers"]))
        return (
            None
            if set(actual) <= allowed and len(actual) == min(case["count"], len(allowed))
            else "not allowed"
        )

    assert check(lambda numbers, count: evens(numbers[::-1], count), judge=judge).passed
    assert fact(check(lambda numbers, count: [1], judge=judge), "Actual").sentence == "not allowed"
    assert check(lambda numbers, count: [[1]], judge=judge).status == "failed"


def test_expected_value_says_what_else_the_judge_accepts():
    def wrong(numbers, count):
        return [1]

    judged = check(wrong, judge=lambda case, actual: "no", judge_note="Any order.")
    assert fact(judged, "Expected").sentence == "Any order."
    assert fact(check(wrong, judge_note="Any order."), "Expected").sentence == ""


def test_judge_that_returns_a_bool_is_an_error_in_the_lab():
    with pytest.raises(TypeError, match="None or a sentence"):
        check(evens, judge=lambda case, actual: True)


def only_dots(numbers, count): ...


def dots_in_a_loop(numbers, count):
    found = [0]
    for _ in numbers:
        ...
    return found


def not_implemented(numbers, count):
    raise NotImplementedError


@pytest.mark.parametrize("stub", [only_dots, dots_in_a_loop, not_implemented, lambda numbers, count: []])
def test_stub_is_unfinished_and_gives_nothing_away(stub, tmp_path):
    result = check(stub)
    assert result.status == "unfinished"
    assert "general hint" not in repr(result)
    assert list(tmp_path.iterdir()) == []


def test_leftover_dots_do_not_fail_a_working_function():
    def working(numbers, count):
        if not numbers:
            ...
        return evens(numbers, count)

    assert check(working).passed


def test_exception_is_shown_with_the_readers_line():
    def broken(numbers, count):
        return Counter(numbers[0])

    result = check(broken)
    assert result.status == "error"
    assert "IndexError" in fact(result, "Error").code
    assert "return Counter(numbers[0])" in fact(result, "Error").code


@pytest.mark.parametrize("function", [lambda n, c: sys.exit(1), lambda n, c: (f := lambda: f())()])
def test_exit_and_endless_recursion_are_reported(function):
    assert check(function).status == "error"


@pytest.mark.parametrize(
    ("function", "named"),
    [
        (lambda n, c: len(n), "number"),
        (lambda n, c: iter(n), "iterator"),
        (lambda n, c: evens(n, c) or None, "None"),
    ],
)
def test_wrong_type_is_named(function, named):
    assert named in fact(check(function), "Actual").sentence


@pytest.mark.parametrize("function", [lambda numbers: [], lambda a, b, c: [], lambda count, numbers: []])
def test_wrong_parameters_are_explained(function):
    result = check(function)
    assert result.status == "error"
    assert "evens(numbers, count)" in result.message


def test_changing_an_argument_fails_without_spoiling_the_cases():
    def clearing(numbers, count):
        found = evens(numbers, count)
        numbers.clear()
        return found

    lesson = lesson_with()
    assert "`numbers`" in fact(lesson.check(clearing, "evens"), "Actual").sentence
    assert fact(lesson.check(clearing, "evens"), "Inputs").code.startswith("numbers = [7]")
    assert check(clearing, may_mutate=True).passed


def test_prints_are_shown_for_one_case_only_and_escaped(capsys):
    def noisy(numbers, count):
        for _ in range(1000):
            print("<img src=x>", numbers)
        return numbers

    result = check(noisy)
    assert capsys.readouterr().out == ""
    assert fact(result, "Printed").code.startswith("<img src=x> [7]\n")
    assert len(fact(result, "Printed").code) < 3000
    assert "<img" not in result._repr_html_()


@pytest.mark.timeout(60)
@pytest.mark.parametrize(
    "body",
    [
        "while True: pass",
        "while count:\n  print(count)",
        "while True:\n  try:\n   count += 1\n  except:\n   pass",
        "while True:\n  len(str((lambda: 1)()))",
    ],
)
def test_endless_loop_is_stopped(body, monkeypatch):
    monkeypatch.setattr(safe_call, "MAX_LINES", 5000)
    namespace, tracer = {}, sys.gettrace()
    exec(f"def looping(numbers, count):\n {body}", namespace)
    result = check(namespace["looping"])
    assert result.status == "error"
    assert fact(result, "Stopped").code.startswith("Line ")
    assert sys.gettrace() is tracer


def test_failure_is_reported_even_if_the_labs_diagram_cannot_draw_it():
    result = check(lambda n, c: ["x"], diagram=lambda case, expected, actual: actual[0] + 1)
    assert result.status == "failed"
    assert result.diagram is None


@pytest.mark.parametrize("answer", [[2, 4], None, is_even])
def test_anything_but_a_function_is_rejected_with_the_valid_names(answer):
    result = lesson_with().check(answer)
    assert result.status == "refused"
    assert "lab.check(evens)" in result.message


def test_student_copy_has_hints_but_no_solution():
    assert "islice" in check(lambda numbers, count: numbers)._repr_html_()
    STUDENT_MARKER.touch()
    for function in (only_dots, evens):
        assert "islice" not in check(function)._repr_html_()
    assert "general hint" in check(lambda numbers, count: numbers)._repr_html_()


def test_shown_solution_runs_by_itself_and_keeps_its_comments():
    source, namespace = solution_source(evens), {}
    exec(source, namespace)
    assert namespace["evens"]([1, 2, 4, 6, 8], 9) == [2, 4, 6]
    assert "def evens(numbers, count):\n    found = list(" in source
    assert "# at most LIMIT" in source


def test_scenario_solution_is_shown_as_a_cell():
    def solution(broken):
        # First, look.
        broken.append(1)

    assert body_source(solution) == "# First, look.\nbroken.append(1)"


@pytest.mark.parametrize(
    "value", [(1,), set(), {"a": [{"d10", "d2"}] * 9}, "it's", 'a "b"\n', [None, 1.5, True]]
)
def test_formatted_values_can_be_pasted_into_a_cell(value):
    assert eval(format_value(value, 30)) == value


def test_sound_exercise_has_no_problems():
    assert find_problems(lesson_with()) == []


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"reference": lambda numbers, count: numbers}, "solution fails"),
        ({"reference": evens}, "can't be the solution"),
        ({"judge": lambda case, actual: None}, "always returns"),
        ({"mistakes": [Mistake(evens, "a"), *EXERCISE.mistakes]}, "mistake 1 passes"),
        ({"mistakes": []}, "two likely mistakes"),
    ],
)
def test_unsound_exercise_is_reported(changes, problem):
    assert any(problem in each for each in find_problems(lesson_with(**changes)))


def test_kubectl_calls_in_a_solution_are_shown_as_magics():
    def solution(broken):
        # First, make room.
        broken.kubectl("delete pod web")
        broken.advance(10)

    assert typed_source(solution) == "# First, make room.\n%kubectl delete pod web\nbroken.advance(10)"


def test_commands_before_a_manifest_are_shown_as_a_separate_cell():
    def solution(broken):
        broken.kubectl("delete pod web")
        manifest = "kind: Pod"
        broken.kubectl("apply -f -", stdin=manifest)

    first, second = typed_source(solution).split("\n\n")
    assert first == "%kubectl delete pod web"
    assert second.endswith("\n%%kubectl apply -f -\nkind: Pod")


def test_a_solution_that_applies_one_manifest_is_shown_as_a_manifest_cell():
    def solution(broken):
        # A new name.
        manifest = """
        metadata:
          name: web
        """
        broken.kubectl("apply -f -", stdin=manifest)

    assert typed_source(solution) == "%%kubectl apply -f -\n# A new name.\nmetadata:\n  name: web"
