"""List the questions and exercises of every lab by reading the notebooks, so that a new lab counts automatically."""

import json
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from importlib import import_module
from pathlib import Path
from typing import Any, Literal

from kubedev.console import read_file
from kubedev.lab import progress_file

_CALL = re.compile(
    r"""^[^#\n]*?(?:(?P<variable>\w+)\s*=\s*)?\blab\.(?P<verb>ask|explore|incident|surprise|diagnose|check)\(\s*
        (?:(?P<argument>(?!lambda\b)\w+)\s*,?\s*)?(?:name=)?(?:["'](?P<name>[\w.-]+)["'])?""",
    re.M | re.X,
)
_IMPORT = re.compile(r"^(?:from ([\w.]+) )?import ([\w.]+) as lab\b", re.M)
_PATTERN = "[0-9][0-9]-*.ipynb"


@dataclass(frozen=True)
class Task:
    """A question, an exercise or the diagnosis that comes before an exercise's repair.

    `key` is its entry in the results, and `cell` is the ID of its first cell.
    """

    kind: Literal["question", "exercise", "diagnosis"]
    name: str
    key: str
    title: str
    cell: str
    optional: bool


@dataclass(frozen=True)
class LabTasks:
    """A lab's place in the course, and its tasks in order. `label` is a short title, and `module` has its lesson."""

    number: str
    file: str
    title: str
    label: str
    minutes: int
    prerequisites: tuple[str, ...]
    module: str
    tasks: tuple[Task, ...]

    def required(self, kind: str | None = None) -> list[Task]:
        """Return the tasks outside "Going deeper", or only those of one kind."""
        return [task for task in self.tasks if not task.optional and kind in (None, task.kind)]

    @cached_property
    def lesson(self) -> Any:
        """The `Lesson` that the notebook imports, or None if it isn't available here."""
        with suppress(Exception):  # An instructor's own module can fail in any way.
            return import_module(self.module).lesson
        return None

    def keys(self, task: Task, saved: Iterable[str]) -> list[str]:
        """Return a task's key, followed by the keys of the exercises that it replaces. `saved` has the keys in use."""
        known = {each.key for each in self.tasks}
        unknown = (key for key in saved if key.startswith(f"{self.number}:") and key not in known)
        # Importing a lab takes time, so only do it if the results have a check that the notebook lacks.
        if task.kind != "exercise" or not any(key.endswith("-check") for key in unknown) or not self.lesson:
            return [task.key]
        names = [task.name]
        while (old := self.lesson.predecessors.get(names[-1])) and old not in names:
            names.append(old)
        return [task.key, *(f"{self.number}:{name}-check" for name in names[1:])]

    def result_key(self, task: Task, progress: Mapping[str, bool]) -> str:
        """Return the key of a task's best result, which can belong to an exercise that the task replaces."""
        return max(self.keys(task, progress), key=lambda key: (bool(progress.get(key)), key in progress))

    def result(self, task: Task, progress: Mapping[str, bool]) -> bool | None:
        """Return whether the first answer was right or the exercise is solved, or None if it wasn't tried."""
        return progress.get(self.result_key(task, progress))

    def unfinished(self, progress: Mapping[str, bool]) -> list[Task]:
        """Return the required questions that have no answer, and the required exercises that aren't solved.

        A diagnosis is never left to do, because it can only be given before its repair.
        """
        results = (
            (task, self.result(task, progress)) for task in self.required() if task.kind != "diagnosis"
        )
        return [
            task for task, result in results if result is None or (task.kind == "exercise" and not result)
        ]

    def excused(self, progress: Mapping[str, bool], entry: Callable[[str], Mapping[str, Any]]) -> list[Task]:
        """Return the unfinished tasks that the lab only gained after the student had finished it.

        `entry` returns what is saved under a key. A first pass records which of those tasks the lab had by then.
        """
        left = self.unfinished(progress)
        passed = [task for task in self.required("exercise") if task not in left]
        if not (left and passed and self.lesson):
            return []
        keys = [
            key
            for task in passed
            if task.name not in self.lesson.added_later
            for key in self.keys(task, progress)
            if progress.get(key)
        ]
        known = {
            name
            for key in keys
            if isinstance(had := entry(key).get("lab_had"), list)
            for name in map(str, had)
        }
        return left if keys and {task.name for task in left} <= self.lesson.added_later - known else []


def read_course(folder: Path) -> list[LabTasks]:
    """Return the course's labs in order. A notebook in `folder` takes the place of the built-in one with its number."""
    shipped = progress_file.SHIPPED_LABS
    built_in = sorted((shipped if shipped.is_dir() else shipped.parents[1] / "labs").glob(_PATTERN))
    # In JupyterLite, reading each of the student's notebooks would take a slow request to the browser.
    own = [] if sys.platform == "emscripten" else sorted(folder.glob(_PATTERN))
    names = {path.name for path in built_in}
    labs: dict[str, LabTasks] = {}
    for path in [*sorted(own, key=lambda path: (path.name not in names, len(path.name))), *built_in]:
        if path.name[:2] not in labs:
            with suppress(
                OSError, ValueError, LookupError, TypeError, AttributeError
            ):  # It isn't a notebook.
                labs[path.name[:2]] = _read_lab(path)
    return [labs[number] for number in sorted(labs)]


def _read_lab(path: Path) -> LabTasks:
    notebook = json.loads(read_file(path))
    cells = [{**cell, "source": "".join(cell["source"])} for cell in notebook["cells"]]
    metadata, number = notebook.get("metadata", {}).get("kubedev", {}), path.name[:2]
    heading = re.search(r"^# +(?:Lab \d+: *)?(.+)", cells[0]["source"], re.M)
    title = heading[1].strip() if heading else path.stem[3:]
    module = _IMPORT.search("\n".join(cell["source"] for cell in cells if cell["cell_type"] == "code"))
    tasks: dict[str, Task] = {}
    for task in _find_tasks(number, cells):
        tasks.setdefault(task.key, task)
    titles = Counter((task.kind, task.title) for task in tasks.values())
    return LabTasks(
        number,
        path.name,
        title,
        str(metadata.get("label", title)),
        int(metadata.get("minutes", 0)),
        tuple(map(str, metadata.get("prerequisites", ()))),
        ".".join(filter(None, module.groups())) if module else "",
        tuple(
            task if titles[task.kind, task.title] == 1 else replace(task, title=task.name)
            for task in tasks.values()
        ),
    )


def _find_tasks(number: str, cells: Sequence[Mapping[str, Any]]) -> Iterator[Task]:
    heading, optional = "", False
    explored: dict[str, tuple[str, str, str]] = {}
    for cell in cells:
        if cell["cell_type"] == "markdown":
            prose = re.sub(r"```.*?```", "", cell["source"], flags=re.S)
            for heading in re.findall(r"^##+ +(.+)", prose, re.M):
                optional = optional or heading.startswith("Going deeper")
        if cell["cell_type"] != "code":
            continue
        for call in _CALL.finditer(cell["source"]):
            name, cell_id = call["name"], cell.get("id", "")
            if call["verb"] == "incident" and (call["argument"] or "").isdecimal():
                name = f"incident-{call['argument']}"
            elif call["verb"] == "surprise":
                name = "surprise"
            if call["verb"] == "ask" and name:
                yield Task("question", name, f"{number}:ask:{name}", name, cell_id, optional)
            elif call["verb"] in ("explore", "incident", "surprise") and name and call["variable"]:
                title = heading.removeprefix("Exercise:").strip() or name
                explored[call["variable"]] = name, title[0].upper() + title[1:], cell_id
            elif call["verb"] == "diagnose" and call["argument"] in explored:
                name, title, _ = explored[call["argument"]]
                yield Task("diagnosis", name, f"{number}:diagnose:{name}", title, cell_id, optional)
            elif call["verb"] == "check" and call["argument"]:
                name = name or call["argument"]
                name, title, cell_id = explored.get(call["argument"], (name, f"Write `{name}`", cell_id))
                yield Task("exercise", name, f"{number}:{name}-check", title, cell_id, optional)
