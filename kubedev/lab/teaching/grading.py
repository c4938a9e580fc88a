"""Test the student's function on an exercise's cases, and explain the smallest failing case.

A case is a dict with the arguments for one call to the function.
"""

import inspect
import traceback
from collections.abc import Callable, Mapping, Sized
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass
from typing import Any

from kubedev.lab.teaching.exercise import Case, Exercise, Mistake, _with_sets_like
from kubedev.lab.teaching.result import CheckResult, DetailRow
from kubedev.lab.teaching.safe_call import CallOutcome, EndlessLoopError, call_safely
from kubedev.lab.teaching.source import format_value, has_placeholder

__all__ = ["grade"]


@dataclass(frozen=True)
class _Trial:
    """One case and its outcome.

    `problem` is None if the case passed. Otherwise, it is a sentence that says what is wrong, or an empty string if the
    wrong value or the exception speaks for itself. `comparable` is true if the function returned a value of the right
    type and made no forbidden changes to its arguments.
    """

    case: Case
    expected: Any
    outcome: CallOutcome
    problem: str | None
    comparable: bool = False


def grade(name: str, exercise: Exercise, function: Callable[..., Any]) -> CheckResult:
    """Check a function against an exercise. The result doesn't include the solution."""
    if not _accepts_parameters(function, exercise.parameters):
        return CheckResult(
            status="error",
            title="Your function has the wrong parameters",
            message=f"We call it as `{name}({', '.join(exercise.parameters)})`, with the arguments in that order.",
        )
    result_types = list(dict.fromkeys(exercise.describe_type(expected) for _, expected in exercise.cases))
    trials = []
    for case, expected in exercise.cases:
        trial = _run_case(exercise, function, case, expected, result_types)
        if isinstance(trial.outcome.error, EndlessLoopError):
            return CheckResult(
                status="error",
                title="Your function seems to loop forever",
                message="We stopped it on this case. Check that every loop eventually reaches its exit condition.",
                case_title="The case that didn't finish",
                details=[
                    _inputs_row(exercise, case),
                    DetailRow("Stopped", trial.outcome.line or name, good=False),
                    *_printed_rows(trial),
                ],
                hints=exercise.hints,
            )
        trials.append(trial)

    failures = [trial for trial in trials if trial.problem is not None]
    cases = [trial.problem is None for trial in trials]
    if not failures:
        message = f"Your `{name}()` agrees with the simulator on every case."
        if any(trial.outcome.printed for trial in trials):
            message += " Printed output is only shown when a case fails."
        return CheckResult(
            status="passed", title=f"All {len(trials)} cases pass", message=message, cases=cases
        )
    if _is_unfinished(function, trials):
        return _unfinished_result(name, exercise, function, trials, failures)
    return _failed_result(name, exercise, trials, failures[0])


def _accepts_parameters(function: Callable[..., Any], parameters: tuple[str, ...]) -> bool:
    try:
        signature = inspect.signature(function)
        bound = signature.bind(*parameters)
    except ValueError:  # Some built-in functions have no signature.
        return True
    except TypeError:
        return False
    # Renaming parameters is fine, but swapping two would silently mix up the arguments.
    return all(
        name == given
        for name, given in bound.arguments.items()
        if name in parameters and isinstance(given, str)
    )


def _run_case(
    exercise: Exercise, function: Callable[..., Any], case: Case, expected: Any, result_types: list[str]
) -> _Trial:
    result = call_safely(function, list(case.values()))
    if result.error is not None:
        return _Trial(case, expected, result, "")
    if (result_type := exercise.describe_type(result.value)) not in result_types:
        problem = (
            f"Your function returned {result_type}, but it should return {exercise.describe_type(expected)}."
        )
        if result.value is None:
            problem += " Does every path end with a `return` statement?"
        return _Trial(case, expected, result, problem)
    for (name, before), after in zip(case.items(), result.arguments, strict=True):
        if not exercise.may_mutate and before != after and before == deepcopy(before):
            problem = (
                f"Your function changed its argument `{name}`, which the caller still needs. So this case fails "
                "even if the result is right. Work on a copy."
            )
            return _Trial(case, expected, result, problem)
    return _Trial(
        case, expected, result, _find_problem(exercise, case, expected, result.value), comparable=True
    )


def _find_problem(exercise: Exercise, case: Case, expected: Any, actual: Any) -> str | None:
    """Return None if a result is correct. Otherwise, return the reason, which may be an empty string."""
    try:
        if exercise.judge is not None:
            verdict = exercise.judge(deepcopy(case), actual)
        else:
            verdict = None if exercise.results_equal(expected, actual) else ""
    except Exception:  # The result has the right type, but its contents could be anything.
        difference = _find_difference(exercise, expected, _with_sets_like(expected, actual))
        return difference or "The result doesn't have the same structure as the expected one."
    if not isinstance(verdict, str | None):
        raise TypeError(f"a judge must return None or a sentence, got {verdict!r}")
    return verdict


def _find_difference(exercise: Exercise, expected: Any, actual: Any, path: str = "result") -> str:
    """Name the first part of a result that has the wrong type or the wrong keys. Return "" if there is none."""
    if isinstance(expected, Mapping) and isinstance(actual, Mapping):
        for key in (*expected, *actual):
            if key not in actual:
                return f"`{path}` is missing the key `{format_value(key)}`."
            if key not in expected:
                return f"`{path}` shouldn't have the key `{format_value(key)}`."
        parts = [(key, expected[key], actual[key]) for key in expected]
    elif isinstance(expected, list | tuple) and isinstance(actual, list | tuple):
        parts = [(index, *pair) for index, pair in enumerate(zip(expected, actual, strict=False))]
    else:
        wanted, given = exercise.describe_type(expected), exercise.describe_type(actual)
        is_wrong_type = wanted != given and expected is not None and actual is not None
        return f"`{path}` is {given}, but it should be {wanted}." if is_wrong_type else ""
    for key, expected_part, actual_part in parts:
        if difference := _find_difference(
            exercise, expected_part, actual_part, f"{path}[{format_value(key)}]"
        ):
            return difference
    return ""


def _is_unfinished(function: Callable[..., Any], trials: list[_Trial]) -> bool:
    """Return whether the function is still a stub. It counts as a stub if any of these is true:

    - It raises NotImplementedError for every case.
    - It returns None, or the same empty value, for every case.
    - It returns the same value for every case, and its code still contains `...`.
    """
    if all(isinstance(trial.outcome.error, NotImplementedError) for trial in trials):
        return True
    values = [trial.outcome.value for trial in trials]
    if any(trial.outcome.error for trial in trials) or len({repr(value) for value in values}) > 1:
        return False
    empty = values[0] is None or (isinstance(values[0], Sized) and len(values[0]) == 0)
    return empty or has_placeholder(function)


def _unfinished_result(
    name: str, exercise: Exercise, function: Callable[..., Any], trials: list[_Trial], failures: list[_Trial]
) -> CheckResult:
    first = trials[0].outcome
    if has_placeholder(function):
        message = "Replace the `...` with your code, and then run the cell again."
    elif first.error is not None:
        message = "Write the function's body, and then run the cell again."
    elif first.value is None:
        message = "It returns `None` for every case. Make sure that it ends with a `return` statement."
    else:
        message = f"It returns `{format_value(first.value)}` for every case. Finish it, and then run the cell again."
    # The very smallest cases are often empty, so they explain little.
    candidates = [trial for trial in failures if trial.expected] or failures
    example = candidates[len(candidates) // 4]
    return CheckResult(
        status="unfinished",
        title=f"`{name}()` isn't finished yet",
        message=message,
        case_title="An example",
        details=[
            _inputs_row(exercise, example.case),
            _expected_row(exercise, example),
            *_printed_rows(example),
        ],
        hints=exercise.hints,
    )


def _failed_result(name: str, exercise: Exercise, trials: list[_Trial], failure: _Trial) -> CheckResult:
    details = [_inputs_row(exercise, failure.case), _expected_row(exercise, failure)]
    error, actual, diagram = failure.outcome.error, failure.outcome.value, None
    if error is not None:
        summary = traceback.format_exception_only(error)[-1].strip()
        details.append(DetailRow("Error", f"{summary}\n{failure.outcome.line}".strip(), good=False))
    else:
        # Format the value first, because merely reading a defaultdict changes it.
        shown = format_value(actual, _value_width(exercise))
        details.append(DetailRow("Actual", shown, failure.problem or _explain(exercise, failure), good=False))
        if failure.comparable and exercise.diagram:
            with suppress(Exception):  # A diagram can't handle every value that a student might return.
                diagram = exercise.diagram(failure.case, failure.expected, actual)
    cases = [trial.problem is None for trial in trials]
    mistake_hints = _hint_for_mistake(exercise, trials, failure) if failure.comparable else []
    return CheckResult(
        status="failed" if error is None else "error",
        title=f"{sum(cases)} of {len(cases)} cases {'passes' if sum(cases) == 1 else 'pass'}",
        message=f"Edit `{name}()`, and then run the cell again.",
        cases=cases,
        case_title="Smallest failing case",
        details=[*details, *_printed_rows(failure)],
        diagram=diagram,
        hints=list(dict.fromkeys([*mistake_hints, *exercise.hints])),
        first_hint_fits=bool(mistake_hints),
    )


def _explain(exercise: Exercise, failure: _Trial) -> str:
    """Say how a wrong result differs from the expected one, or return "" if there is nothing to add to the values."""
    actual = _with_sets_like(failure.expected, failure.outcome.value)
    if difference := _find_difference(exercise, failure.expected, actual):
        return difference
    if exercise.describe:
        with suppress(Exception):  # `describe` can't handle every value that a student might return.
            meaning = exercise.describe(failure.case, failure.outcome.value)
            if meaning and meaning != exercise.describe(failure.case, failure.expected):
                return f"**What your result would mean:** {meaning}"
    return ""


def _hint_for_mistake(exercise: Exercise, trials: list[_Trial], failure: _Trial) -> list[str]:
    """Return the hint for the known mistake that best matches the student's function, as a list of at most one item.

    The mistake must give the same result as the student's function on the failing case that is shown. That is only a
    coincidence if the student passes most of the cases that expose the mistake. If several mistakes are left, the one
    that agrees on the most cases wins.
    """

    def run(mistake: Mistake, trial: _Trial) -> Any:
        return call_safely(mistake.function, list(trial.case.values())).value

    def agrees(mistake: Mistake, trial: _Trial) -> bool:
        return trial.comparable and exercise.results_equal(run(mistake, trial), trial.outcome.value)

    def is_repaired(mistake: Mistake) -> bool:
        failed = [
            trial.problem is not None
            for trial in trials
            if _find_problem(exercise, trial.case, trial.expected, run(mistake, trial)) is not None
        ]
        return failed.count(False) > failed.count(True)

    candidates = [
        mistake for mistake in exercise.mistakes if agrees(mistake, failure) and not is_repaired(mistake)
    ]
    candidates.sort(key=lambda mistake: -sum(agrees(mistake, trial) for trial in trials))
    return [mistake.hint for mistake in candidates[:1]]


def _value_width(exercise: Exercise) -> int:
    """Return the line width for formatted values, in characters. They get less room next to a diagram."""
    return 40 if exercise.diagram else 90


def _inputs_row(exercise: Exercise, case: Case) -> DetailRow:
    width = _value_width(exercise)
    lines = (f"{name} = {format_value(value, max(width - len(name), 30))}" for name, value in case.items())
    return DetailRow("Inputs", "\n".join(lines))


def _expected_row(exercise: Exercise, trial: _Trial) -> DetailRow:
    sentence = exercise.describe(trial.case, trial.expected) if exercise.describe else ""
    if exercise.judge and trial.expected is not None:
        sentence = f"{sentence} {exercise.judge_note}".strip()
    return DetailRow("Expected", format_value(trial.expected, _value_width(exercise)), sentence, good=True)


def _printed_rows(trial: _Trial) -> list[DetailRow]:
    return [DetailRow("Printed", trial.outcome.printed.rstrip())] if trial.outcome.printed.strip() else []
