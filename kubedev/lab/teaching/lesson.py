"""`Lesson`, which holds the interactive parts of one lab.

There are five kinds of parts, and a notebook uses them through the methods `tour`, `ask`, `explore` and `check`:

- A tour is a series of diagrams that the student steps through.
- A question asks the student to predict what will happen, and offers several choices.
- An explorer is a diagram that usually has controls.
- An exercise is a function or class for the student to write.
- A scenario is a cluster that starts with a problem for the student to fix.
"""

import inspect
import io
import os
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import redirect_stdout
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar
from weakref import WeakKeyDictionary

from kubedev.lab import progress_file
from kubedev.lab.teaching._own_code import collect_source, relies_on
from kubedev.lab.teaching.checklist import Checklist
from kubedev.lab.teaching.controls import Control
from kubedev.lab.teaching.exercise import Exercise
from kubedev.lab.teaching.explorer import Explorer, ExplorerSpec
from kubedev.lab.teaching.grading import grade
from kubedev.lab.teaching.question import AskedQuestion, Question
from kubedev.lab.teaching.result import CheckResult
from kubedev.lab.teaching.scenario import Scenario
from kubedev.lab.teaching.source import solution_source, typed_source
from kubedev.lab.teaching.tour import Step, Tour

if TYPE_CHECKING:
    from kubedev.lab.teaching._progress_card import ProgressCard

__all__ = ["STUDENT_MARKER", "STUDENT_VARIABLE", "Lesson"]

STUDENT_MARKER = Path(".kubedev-student")
"""If the notebook's folder has this file, checks offer hints but no solutions."""
STUDENT_VARIABLE = "KUBEDEV_STUDENT"
"""If this environment variable is set, checks offer hints but no solutions."""

T = TypeVar("T")
Draw = TypeVar("Draw", bound=Callable[..., Any])
_Decorator = Callable[[Callable[[], T]], Callable[[], T]]


def hides_solutions() -> bool:
    """Return whether the labs run as a student copy, which offers hints but no solutions."""
    return STUDENT_MARKER.exists() or bool(os.environ.get(STUDENT_VARIABLE))


@dataclass(frozen=True)
class _Start:
    """How a scenario's cluster started: the goals that it met, and the length of its history."""

    name: str
    scenario: Scenario
    seed: int | None
    goals_met: list[bool]
    steps: int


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
        self.scenarios: dict[str, Callable[..., Scenario]] = {}
        self.replaced: dict[str, str] = {}
        self.predecessors: dict[str, str] = {}
        self.retired: set[tuple[str, str]] = set()
        self.added_later: set[str] = set()
        self._asked_questions: dict[str, AskedQuestion] = {}
        self._scenario_clusters: WeakKeyDictionary[Any, _Start] = WeakKeyDictionary()

    def add_tour(self, name: str = "main") -> _Decorator[Iterable[Step]]:
        """Register a function that returns the steps of a tour."""
        self._require_unused(name, self.tours)
        return lambda build: self.tours.setdefault(name, build)

    def add_question(self, name: str) -> _Decorator[Question]:
        """Register a function that runs the simulator and returns a `Question`."""
        self._require_unused(name, self.questions)
        return lambda build: self.questions.setdefault(name, cache(build))

    def add_exercise(self, name: str, *, replaces: str | None = None) -> _Decorator[Exercise | Checklist]:
        """Register a function that returns an `Exercise` or a `Checklist`.

        An `Exercise` is graded with test cases, and a `Checklist` is graded against a list of requirements. `name` is
        the name of the function or class that the student must write. `replaces` names an older exercise or
        scenario, which is retired and whose saved pass counts for this one. Several exercises may replace the same one.
        """
        self._require_unused(name, self.exercises, self.scenarios)
        self._replace(replaces, name)
        return lambda build: self.exercises.setdefault(name, cache(build))

    def add_scenario(
        self, name: str, *, replaces: str | None = None
    ) -> Callable[[Callable[..., Scenario]], Callable[..., Scenario]]:
        """Register a function that returns a `Scenario`, which is a cluster with a problem for the student to fix.

        The function may have a `seed` parameter with a default, which `explore` passes on. `replaces` names an older
        exercise or scenario, which is retired and whose saved pass counts for this one.
        """
        self._require_unused(name, self.scenarios, self.explorers, self.exercises)
        self._replace(replaces, name)
        return lambda build: self.scenarios.setdefault(name, cache(build))

    def retire(self, verb: str, name: str) -> None:
        """Mark a part as one that only older notebooks use. `verb` is "tour", "ask", "explore" or "check"."""
        if verb not in ("tour", "ask", "explore", "check"):
            raise ValueError(f"unknown verb {verb!r} (choose from tour, ask, explore, check)")
        self.retired.add((verb, name))

    def mark_added_later(self, *names: str) -> None:
        """Mark questions and exercises that the lab gained after a release.

        A student who had finished the lab without them keeps their credit. Everyone else has to do them.
        """
        for name in names:
            self._find("question or exercise", name, {**self.questions, **self.exercises, **self.scenarios})
        self.added_later.update(names)

    def _replace(self, old: str | None, new: str) -> None:
        if old == new:
            raise ValueError(f"{new!r} can't replace itself, so give it a name of its own")
        if old is not None:
            self.replaced[old], self.predecessors[new] = new, old
            self.retire("check", old)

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

        Keyword arguments set the starting values of the diagram's controls. Some problems take a `seed`, which varies
        their details.
        """
        self._find("explorer or scenario", name, {**self.explorers, **self.scenarios})
        spec, seed = self.explorers.get(name), None
        if spec is not None and spec.controls:
            return Explorer(spec, values)
        if spec is None and "seed" in values and "seed" in inspect.signature(self.scenarios[name]).parameters:
            seed = values.pop("seed")
            if type(seed) is not int:
                raise ValueError(f"a seed must be a whole number, such as 7, got {seed!r}")
        if values:
            raise ValueError(f"{name!r} has no controls, so it doesn't take {', '.join(values)}")
        if spec is not None:
            return spec.draw()
        scenario = self.scenarios[name]() if seed is None else self.scenarios[name](seed=seed)
        cluster = scenario.start()
        goals_met = scenario.progress(cluster)
        self._scenario_clusters[cluster] = _Start(name, scenario, seed, goals_met, _count_steps(cluster))
        return cluster

    def check(self, answer: Any, name: str | None = None) -> CheckResult:
        """Check a function or class that you wrote, or a cluster that you got from `explore`.

        A function is matched to its exercise by name. If you renamed yours, pass the exercise's name as `name`.
        """
        start = next((found for cluster, found in self._scenario_clusters.items() if cluster is answer), None)
        if start is not None and name in (None, start.name):
            return self._check_cluster(answer, start)
        if not callable(answer) or name in self.scenarios:
            return self._cannot_check("This can't be checked", self._usage_message(name))
        name = name or getattr(answer, "__name__", type(answer).__name__)
        if name not in self.exercises:
            return self._cannot_check(f"This lab has no exercise called `{name}`", self._usage_message(None))
        exercise = self.exercises[name]()
        result = exercise.grade(answer) if isinstance(exercise, Checklist) else grade(name, exercise, answer)
        if result.passed and relies_on(answer, exercise.solution, getattr(exercise, "reference", None)):
            return replace(
                result, message="This uses our solution, so it doesn't count as solved. Write your own."
            )
        if result.passed:
            result = self._keep_source(name, answer, result)
            result = _with_after_pass(result, exercise.after_pass, answer)
        return self._finish(name, result, lambda: solution_source(exercise.solution))

    def progress(self) -> "ProgressCard":
        """Show how far you are in this lab and in the course, with a button that downloads your results."""
        from kubedev.lab.teaching._progress_card import ProgressCard

        return ProgressCard(self.number)

    def saved_source(self, name: str) -> str | None:
        """Return the student's latest code that passed an exercise, or None. It runs by itself and defines `name`."""
        self._find("exercise", name, self.exercises)
        source = progress_file.load_answer(self._check_key(name)).get("source")
        return source if isinstance(source, str) else None

    def _check_key(self, name: str) -> str:
        return f"{self.number}:{name}-check"

    def _check_cluster(self, cluster: Any, start: _Start) -> CheckResult:
        scenario, changed = start.scenario, _count_steps(cluster) != start.steps
        result = scenario.grade(cluster, start.goals_met)
        # The check itself may advance the cluster, and that isn't an attempt.
        if not changed:
            self._scenario_clusters[cluster] = replace(start, steps=_count_steps(cluster))
        if result.passed and start.seed is not None:
            progress_file.add_seed(self._check_key(start.name), start.seed)
        if result.passed and scenario.after_pass:
            result = replace(result, after_pass=scenario.after_pass(cluster))
        return self._finish(start.name, result, lambda: typed_source(scenario.solution), changed=changed)

    def _keep_source(self, name: str, answer: Any, result: CheckResult) -> CheckResult:
        try:
            progress_file.update_entry(self._check_key(name), source=collect_source(answer, name))
        except LookupError as error:
            note = f"Your pass counts, but your code wasn't saved for later labs, because {error}."
            return replace(result, message=f"{result.message} {note}".strip())
        return result

    def _finish(
        self, name: str, result: CheckResult, solution: Callable[[], str], *, changed: bool = False
    ) -> CheckResult:
        """Save a check's result, and add the solution to it unless solutions are turned off.

        `changed` says that the student has changed a scenario's cluster, even if that made no difference to its goals.
        """
        key = self._check_key(name)
        is_attempt = result.status != "unfinished"  # Running the unedited starter code doesn't count.
        if result.passed and self.added_later:
            same = (key, self._check_key(self.predecessors.get(name, name)))
            progress_file.update_entry(key, unless_passed=same, lab_had=sorted(self.added_later))
        if is_attempt:
            progress_file.save_check(key, result.passed)
        if hides_solutions():
            return result
        attempted = is_attempt or changed or progress_file.load_result(key) is not None
        on_opened = partial(_record_opened, key) if attempted and not result.passed else None
        return replace(result, solution=solution(), attempted=attempted, on_solution_opened=on_opened)

    def _cannot_check(self, title: str, message: str) -> CheckResult:
        return CheckResult(status="refused", title=title, message=message)

    def _usage_message(self, name: str | None) -> str:
        """Explain what `check` accepts in this lab, or what it accepts for one exercise."""
        functions = [
            f"`lab.check({part_name})`"
            for part_name in self.exercises
            if name not in self.scenarios and ("check", part_name) not in self.retired
        ]
        clusters = [
            f'`lab.explore("{part_name}")`'
            for part_name in self.scenarios
            if part_name == name or (name not in self.scenarios and ("check", part_name) not in self.retired)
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


def _count_steps(cluster: Any) -> int:
    return len(getattr(cluster, "history", ()))


def _record_opened(key: str) -> None:
    """Record that the student opened the solution. Comparing with it after a pass doesn't count."""
    progress_file.save_check(key, False)
    progress_file.update_entry(key, unless_passed=[key], solution_opened=True)


def _with_after_pass(result: CheckResult, show: Callable[[Any], Any] | None, answer: Any) -> CheckResult:
    """Add the demonstration of the student's code, which can still fail on an input that no case covered."""
    if show is None:
        return result
    try:
        with redirect_stdout(io.StringIO()):
            return replace(result, after_pass=show(answer))
    except Exception as error:
        return replace(
            result, after_pass=f"We also tried your code in this lab's example, and got `{error!r}`."
        )
