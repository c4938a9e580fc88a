"""Save the student's answers and progress in a small file next to the notebooks. The file is never uploaded.

Progress is based on the first answer to each question and the best result of each exercise check.
"""

import json
import os
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any
from uuid import uuid4

from kubedev.console import current_directory_exists, read_file
from kubedev.lab._answer_store import PROGRESS_KEY as PROGRESS_KEY
from kubedev.lab._answer_store import Answers, AnswerStore

__all__ = ["FILE", "load_answer", "running_cell_key", "save_answer", "save_check", "save_prediction"]

FILE = Path(".kubedev-answers.json")
"""The file's path, relative to the notebook's folder.

The file is a JSON object with one entry for each answered question. An extra entry, `progress`, records which questions
were answered correctly and which exercises have passed. `labs/docs/results.md` describes the other entries.
"""

STUDENT_KEY = "student"

SHIPPED_LABS = Path(__file__).parents[1] / "labs"
"""The folder with the original lab notebooks. It only exists if kubedev was installed from a wheel."""

_stores: dict[tuple[Path, Path], AnswerStore] = {}
"""One store for each `FILE` and its absolute path, so that unsaved answers stay with their folder after `%cd`."""


def store() -> AnswerStore:
    """Return the store for the current folder's file."""
    location = FILE.absolute() if current_directory_exists() else FILE
    return _stores.setdefault((FILE, location), AnswerStore(FILE))


def load_answer(question: str) -> dict[str, Any]:
    """Return the saved answer to a question as a dict, such as `{"answer": "4 GPUs"}`, or `{}` if none was saved."""
    return _entry(store().load(), question)


def save_answer(question: str, chosen: Mapping[str, Any]) -> None:
    """Save the answer to a question."""
    entry = dict(chosen)
    store().save(lambda saved: {**saved, question: dict(entry)})


def update_entry(key: str, *, unless_passed: Sequence[str] = (), **fields: object) -> None:
    """Set some fields of an entry, and keep its other fields. Do nothing if a check in `unless_passed` has passed."""
    store().save(lambda saved: saved if _any_passed(saved, unless_passed) else _updated(saved, key, fields))


def add_seed(key: str, seed: int) -> None:
    """Record that a scenario was solved with this seed."""

    def add(saved: Answers) -> Answers:
        seeds = _entry(saved, key).get("seeds")
        seeds = seeds if isinstance(seeds, list) else []
        return saved if seed in seeds else _updated(saved, key, {"seeds": [*seeds, seed]})

    store().save(add)


def load_result(key: str) -> bool | None:
    """Return whether a first answer was correct or a check has passed, or None if there was no attempt."""
    result: bool | None = load_answer(PROGRESS_KEY).get(key)
    return result


def load_with_id() -> dict[str, Any]:
    """Return the whole file to hand in. It gets a random ID, by which a report notices a file that was sent twice."""
    defaults = {"id": uuid4().hex, "name": ""}

    def add_id(saved: Answers) -> Answers:
        return {**saved, STUDENT_KEY: defaults | _entry(saved, STUDENT_KEY)}

    store().save(add_id)
    return {PROGRESS_KEY: {}, **add_id(store().load())}


def save_prediction(question: str, correct: bool) -> None:
    """Save whether the answer to a question was correct. Only the first answer to each question counts."""
    store().save(lambda saved: _with_prediction(saved, question, correct))


def save_first_answer(question: str, label: str, correct: bool, *, unless_passed: Sequence[str] = ()) -> None:
    """Save an answer as the first one, unless the question already has one or a check in `unless_passed` has passed."""

    def add(saved: Answers) -> Answers:
        if _entry(saved, PROGRESS_KEY).get(question) is not None or _any_passed(saved, unless_passed):
            return saved
        return _with_prediction(_updated(saved, question, {"first": label}), question, correct)

    store().save(add)


def save_check(key: str, passed: bool) -> None:
    """Save whether an exercise check passed. Once a check has passed, later failures are ignored.

    `key` identifies the check in the file. If it is empty, nothing is saved.
    """
    if key:
        store().save(
            lambda saved: saved if _any_passed(saved, [key]) else _updated(saved, PROGRESS_KEY, {key: passed})
        )


def is_lost_on_reload() -> bool:
    """Return whether the file only exists in a page's memory. JupyterLite needs a service worker to mount /drive."""
    return sys.platform == "emscripten" and not os.path.isdir("/drive")


def running_cell_key() -> str:
    """Return the lab's number and the running cell's ID, such as `04-exercise-1-check`, or "" if unknown."""
    shell: Any = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    kernel: Any = getattr(shell, "kernel", None)
    parent = kernel.get_parent() if kernel else {}
    cell_id = parent.get("metadata", {}).get("cellId", "")
    notebook = os.environ.get("JPY_SESSION_NAME") or _find_notebook(
        cell_id, parent.get("content", {}).get("code", "")
    )
    number = Path(notebook).name[:2]
    return f"{number}-{cell_id}" if number.isdecimal() and cell_id else ""


def _find_notebook(cell_id: str, code: str) -> str:
    """Return the file name of the lab that contains a cell.

    We need this in JupyterLite, the browser-only version of the course, because its kernel doesn't know its
    notebook's name. We search the original labs, because the student's copies aren't always available there.
    """
    if not cell_id:
        return ""
    folder = SHIPPED_LABS if SHIPPED_LABS.is_dir() else Path()
    for path in sorted(folder.glob("[0-9][0-9]-*.ipynb")):
        with suppress(OSError, ValueError):
            cells = json.loads(read_file(path))["cells"]
            if any(
                candidate.get("id") == cell_id and "".join(candidate["source"]) == code for candidate in cells
            ):
                return path.name
    return ""


def _entry(saved: Answers, key: str) -> dict[str, Any]:
    found = saved.get(key)
    return found if isinstance(found, dict) else {}


def _updated(saved: Answers, key: str, fields: Mapping[str, object]) -> Answers:
    return {**saved, key: {**_entry(saved, key), **fields}}


def _with_prediction(saved: Answers, question: str, correct: bool) -> Answers:
    return {**saved, PROGRESS_KEY: {question: correct, **_entry(saved, PROGRESS_KEY)}}


def _any_passed(saved: Answers, checks: Sequence[str]) -> bool:
    return any(_entry(saved, PROGRESS_KEY).get(key) is True for key in checks)
