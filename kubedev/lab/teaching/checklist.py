"""An exercise that is graded against a list of requirements, such as a class with several methods."""

import inspect
import linecache
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kubedev.lab.teaching.result import CheckResult, DetailRow
from kubedev.lab.teaching.safe_call import EndlessLoopError, call_safely
from kubedev.lab.teaching.source import has_placeholder
from kubedev.views.drawing import Diagram

__all__ = ["Checklist", "Requirement"]

_PACKAGE = Path(__file__).parents[2]


@dataclass(frozen=True)
class Requirement:
    """One item of a checklist. `sentence` is the text that the student sees.

    `test` is called with the student's class or function. It returns None if the requirement is met, and otherwise a
    sentence that says what is wrong.
    """

    sentence: str
    test: Callable[[Any], str | None]
    hint: str = ""


@dataclass(frozen=True, kw_only=True)
class Checklist:
    """A class or function for the student to write, and its requirements.

    `mistakes` are wrong answers. The course's tests check that none of them passes. `after_pass(answer)` returns a
    diagram or text that shows a correct answer at work.
    """

    solution: Callable[..., Any]
    requirements: Sequence[Requirement]
    mistakes: Sequence[Callable[..., Any]] = ()
    after_pass: Callable[[Any], Diagram | str] | None = None

    def grade(self, answer: Callable[..., Any]) -> CheckResult:
        """Test every requirement, and explain the first one that isn't met. The result doesn't include the solution."""
        problems = [_problem_rows(requirement, answer) for requirement in self.requirements]
        goals = [
            (item.sentence, not details) for item, details in zip(self.requirements, problems, strict=True)
        ]
        if not any(problems):
            return CheckResult(status="passed", title=f"All {len(goals)} checks pass", goals=goals)
        first = next(index for index, details in enumerate(problems) if details)
        passed, hint = problems.count([]), self.requirements[first].hint
        return CheckResult(
            status="failed" if passed or _is_attempt(answer) else "unfinished",
            title=f"{passed} of {len(goals)} checks {'passes' if passed == 1 else 'pass'}",
            message="Work down the list, and run the cell again after each change.",
            goals=goals,
            case_title="The first check that fails",
            details=problems[first],
            hints=[hint] if hint else [],
            first_hint_fits=problems[first][0].label
            == "Problem",  # A requirement's hint can't explain a typo.
        )


def _is_attempt(answer: Callable[..., Any]) -> bool:
    """Return whether an answer that meets no requirement is still an attempt, such as a function with a typo."""
    if not inspect.isfunction(answer) or has_placeholder(answer):
        return False
    return bool(set(answer.__code__.co_names) - {"NotImplementedError"})


def _problem_rows(requirement: Requirement, answer: Callable[..., Any]) -> list[DetailRow]:
    """Return the rows that describe what went wrong, or an empty list if the requirement is met."""
    result = call_safely(requirement.test, [answer])
    if isinstance(result.error, EndlessLoopError):
        detail = DetailRow(
            "Stopped", _student_line(result.error), "Your code seems to loop forever.", good=False
        )
    elif result.error is not None:
        summary = traceback.format_exception_only(result.error)[-1]
        detail = DetailRow("Error", f"{summary}{_student_line(result.error)}".strip(), good=False)
    elif result.value is not None:
        detail = DetailRow("Problem", sentence=result.value, good=False)
    else:
        return []
    return [detail, DetailRow("Printed", result.printed.rstrip())] if result.printed.strip() else [detail]


def _student_line(error: BaseException) -> str:
    """Return the line of the student's code that was running when the error occurred, or "" if there is none.

    If the traceback passes through the student's cell or file several times, the innermost call is used.
    """
    frames = [(frame.f_code.co_filename, number) for frame, number in traceback.walk_tb(error.__traceback__)]
    student_frames = [(file, number) for file, number in frames if not Path(file).is_relative_to(_PACKAGE)]
    if not student_frames:
        return ""
    file, number = next(frame for frame in reversed(student_frames) if frame[0] == student_frames[0][0])
    return f"Line {number}: {linecache.getline(file, number or 0).strip()}".removesuffix(": ")
