"""`Lesson`, which holds the interactive parts of one lab.

There are five kinds of parts, and a notebook uses them through the methods `tour`, `ask`, `explore` and `check`:

- A tour is a series of diagrams that the student steps through.
- A question asks the student to predict what will happen, and offers several choices.
- An explorer is a diagram that usually has controls.
- An exercise is a function or class for the student to write.
- A scenario is a cluster that starts with a problem for the student to fix.
"""

import os
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from kubedev.lab import progress_file
from kubedev.lab.teaching.checklist import Checklist
from kubedev.lab.teaching.controls import Control
from kubedev.lab.teaching.exercise import Exercise
from kubedev.lab.teaching.explorer import Explorer, ExplorerSpec
from kubedev.lab.teaching.grading import grade
from kubedev.lab.teaching.question import AskedQuestion, Question
from kubedev.lab.teaching.result import CheckResult
from kubedev.lab.teaching.scenario import Scenario
from kubedev.lab.teaching.source import body_source, solution_source
from kubedev.lab.teaching.tour import Step, Tour

__all__ = ["STUDENT_MARKER", "STUDENT_VARIABLE", "Lesson"]

STUDENT_MARKER = Path(".kubedev-student")
"""If the notebook's folder has this file, checks offer hints but no solutions."""
STUDENT_VARIABLE = "KUBEDEV_STUDENT"
"""If this environment variable is set, checks offer hints but no solutions."""

T = TypeVar("T")
Draw = TypeVar("Draw", bound=Callable[..., Any])
_Decorator = Callable[[Callable[[], T]], Callable[[], T]]


class Lesson:
    """The parts of one lab, by name. Each part is registered as a function that builds it when it is needed."""

    def __init__(self, number: str) -> None:
        if not (isinstance(number, str) and re.fullmatch(r"[0-9]{2}", number)):
            raise ValueError(f'a lab\'s number must be a string of two digits, such as "07", got {number!r}')
        self.number = number
        self.tours: dict[str, Callable[[], Iterable[Step]]] = {}
        self.questions: dict[str, Callable[[], Question]] = {}
        self.explorers: dict[str, ExplorerSpec] = {}
        self.exercises: dict[str, Callable[[], Exercise | Checklist]] = {}
        self.scenarios: dict[str, Callable[[], Scenario]] = {}
        self._asked_questions: dict[str, AskedQuestion] = {}
        self._scenario_clusters: WeakKeyDictionary[Any, tuple[str, list[bool]]] = WeakKeyDictionary()

    def add_tour(self, name: str = "main") -> _Decorator[Iterable[Step]]:
        """Register a function that returns the steps of a tour."""
        self._require_unused(name, self.tours)
        return lambda build: self.tours.setdefault(name, build)

    def add_question(self, name: str) -> _Decorator[Question]:
        """Register a function that runs the simulator and returns a `Question`."""
        self._require_unused(name, self.questions)
        return lambda build: self.questions.setdefault(name, cache(build))

    def add_exercise(self, name: str) -> _Decorator[Exercise | Checklist]:
        """Register a function that returns an `Exercise` or a `Checklist`.

        An `Exercise` is graded with test cases, and a `Checklist` is graded against a list of requirements. `name` is
        the name of the function or class that the student must write.
        """
        self._require_unused(name, self.exercises, self.scenarios)
        return lambda build: self.exercises.setdefault(name, cache(build))

    def add_scenario(self, name: str) -> _Decorator[Scenario]:
        """Register a function that returns a `Scenario`, which is a cluster with a problem for the student to fix."""
        self._require_unused(name, self.scenarios, self.explorers, self.exercises)
        return lambda build: self.scenarios.setdefault(name, cache(build))

    def add_explorer(self, name: str, /, **controls: Control) -> Callable[[Draw], Draw]:
        """Register a function that takes the controls' values and returns a `Diagram`."""
        self._require_unused(name, self.explorers, self.scenarios)

        def register(draw: Draw) -> Draw:
            self.explorers[name] = ExplorerSpec(draw, controls)
            return draw

        return register

    def tour(self, name: str | None = None) -> Tour:
        """Show a diagram that builds up step by step. Without a name, show the lab's main tour."""
        if name is None:
            name = "main" if "main" in self.tours else next(iter(self.tours), "main")
        return Tour(self._find("tour", name, self.tours)())

    def ask(self, name: str) -> AskedQuestion:
        """Show a question. The explanation appears after you answer."""
        question = self._find("question", name, self.questions)()
        return self._asked_questions.setdefault(name, AskedQuestion(f"{self.number}:ask:{name}", question))

    def explore(self, name: str, /, **values: Any) -> Any:
        """Show an interactive diagram or a static chart, or start a new cluster that has a problem for you to fix.

        Keyword arguments set the starting values of the diagram's controls.
        """
        self._find("explorer or scenario", name, {**self.explorers, **self.scenarios})
        spec = self.explorers.get(name)
        if spec is not None and spec.controls:
            return Explorer(spec, values)
        if values:
            raise ValueError(f"{name!r} has no controls, so it doesn't take {', '.join(values)}")
        if spec is not None:
            return spec.draw()
        scenario = self.scenarios[name]()
        cluster = scenario.start()
        self._scenario_clusters[cluster] = name, scenario.progress(cluster)
        return cluster

    def check(self, answer: Any, name: str | None = None) -> CheckResult:
        """Check a function or class that you wrote, or a cluster that you got from `explore`.

        A function is matched to its exercise by name. If you renamed yours, pass the exercise's name as `name`.
        """
        scenario_start = next(
            (found for cluster, found in self._scenario_clusters.items() if cluster is answer), None
        )
        if scenario_start is not None and name in (None, scenario_start[0]):
            name, at_start = scenario_start
            scenario = self.scenarios[name]()
            return self._finish(
                name, scenario.grade(answer, at_start), lambda: body_source(scenario.solution)
            )
        if not callable(answer) or name in self.scenarios:
            return self._cannot_check("This can't be checked", self._usage_message(name))
        name = name or getattr(answer, "__name__", type(answer).__name__)
        if name not in self.exercises:
            return self._cannot_check(f"This lab has no exercise called `{name}`", self._usage_message(None))
        exercise = self.exercises[name]()
        result = exercise.grade(answer) if isinstance(exercise, Checklist) else grade(name, exercise, answer)
        return self._finish(name, result, lambda: solution_source(exercise.solution))

    def _finish(self, name: str, result: CheckResult, solution: Callable[[], str]) -> CheckResult:
        """Save a check's result, and add the solution to it unless solutions are turned off."""
        if result.status != "unfinished":  # Running the unedited starter code doesn't count as an attempt.
            progress_file.save_check(f"{self.number}:{name}-check", result.passed)
        hide_solution = STUDENT_MARKER.exists() or os.environ.get(STUDENT_VARIABLE)
        return result if hide_solution else replace(result, solution=solution())

    def _cannot_check(self, title: str, message: str) -> CheckResult:
        return CheckResult(status="refused", title=title, message=message)

    def _usage_message(self, name: str | None) -> str:
        """Explain what `check` accepts in this lab, or what it accepts for one exercise."""
        functions = [
            f"`lab.check({part_name})`" for part_name in self.exercises if name not in self.scenarios
        ]
        clusters = [
            f'`lab.explore("{part_name}")`'
            for part_name in self.scenarios
            if name not in self.scenarios or part_name == name
        ]
        paragraphs = []
        if functions:
            paragraphs.append(
                f"To check a function or a class, pass it without calling it: {' or '.join(functions)}."
            )
        if clusters:
            paragraphs.append(
                f"To check a cluster, pass the one that you got from {' or '.join(clusters)}. "
                "Other clusters don't count, because they don't start with the exercise's problem."
            )
        return "\n\n".join(paragraphs) or "This lab has no exercises."

    def _find(self, kind: str, name: str, parts: Mapping[str, T]) -> T:
        if not isinstance(name, str) or name not in parts:
            known = f"choose from {', '.join(map(repr, parts))}" if parts else "this lab has none"
            raise ValueError(f"unknown {kind} {name!r} in lab {self.number} ({known})")
        return parts[name]

    def _require_unused(self, name: str, *registries: Mapping[str, object]) -> None:
        # `kubedev progress` recognizes checks by the ending "-check".
        if not isinstance(name, str) or not re.fullmatch(r"[\w.-]+", name) or name.endswith("-check"):
            raise ValueError(f'a name must look like "two-pods" and must not end with "-check", got {name!r}')
        if any(name in registry for registry in registries):
            raise ValueError(f"lab {self.number} already has a part called {name!r}")

    def __repr__(self) -> str:
        parts = ("tours", "questions", "explorers", "exercises", "scenarios")
        lines = [f"  {part}: {', '.join(getattr(self, part))}" for part in parts if getattr(self, part)]
        return "\n".join([f"Lab {self.number}", *lines])
