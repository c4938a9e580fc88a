"""Save the student's answers and progress in a small file next to the notebooks. The file is never uploaded.

Progress is based on the first answer to each question and the best result of each exercise check.
"""

import json
import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from uuid import uuid4

from kubedev.console import read_file

__all__ = ["FILE", "load_answer", "running_cell_key", "save_answer", "save_check", "save_prediction"]

FILE = Path(".kubedev-answers.json")
"""The file's path, relative to the notebook's folder.

The file is a JSON object with one entry for each answered question. An extra entry, `progress`, records which questions
were answered correctly and which exercises have passed. `labs/docs/results.md` describes the other entries.
"""

PROGRESS_KEY = "progress"
STUDENT_KEY = "student"

SHIPPED_LABS = Path(__file__).parents[1] / "labs"
"""The folder with the original lab notebooks. It only exists if kubedev was installed from a wheel."""


def load_answer(question: str) -> dict[str, Any]:
    """Return the saved answer to a question as a dict, such as `{"answer": "4 GPUs"}`, or `{}` if none was saved."""
    found = _load().get(question)
    return found if isinstance(found, dict) else {}


def save_answer(question: str, chosen: Mapping[str, Any]) -> None:
    """Save the answer to a question."""
    _save({**_load(), question: dict(chosen)})


def update_entry(key: str, **fields: object) -> None:
    """Set some fields of an entry, and keep its other fields."""
    entry = load_answer(key)
    if entry != entry | fields:
        save_answer(key, entry | fields)


def load_result(key: str) -> bool | None:
    """Return whether a first answer was correct or a check has passed, or None if there was no attempt."""
    result: bool | None = _load().get(PROGRESS_KEY, {}).get(key)
    return result


def load_with_id() -> dict[str, Any]:
    """Return the whole file to hand in. It gets a random ID, by which a report notices a file that was sent twice."""
    saved = _load()
    student = {"id": uuid4().hex, "name": ""} | load_answer(STUDENT_KEY)
    update_entry(STUDENT_KEY, **student)
    return {PROGRESS_KEY: {}, **saved, STUDENT_KEY: student}


def save_prediction(question: str, correct: bool) -> None:
    """Save whether the answer to a question was correct. Only the first answer to each question counts."""
    saved = _load()
    _save({**saved, PROGRESS_KEY: {question: correct, **saved.get(PROGRESS_KEY, {})}})


def save_check(key: str, passed: bool) -> None:
    """Save whether an exercise check passed. Once a check has passed, later failures are ignored.

    `key` identifies the check in the file. If it is empty, nothing is saved.
    """
    saved = _load()
    progress = saved.get(PROGRESS_KEY, {})
    if key and progress.get(key) is not True:
        _save({**saved, PROGRESS_KEY: {**progress, key: passed}})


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


def _load() -> dict[str, Any]:
    try:
        saved = json.loads(read_file(FILE))
    except (OSError, ValueError):
        return {}
    if not isinstance(saved, dict):
        return {}
    return saved if isinstance(saved.get(PROGRESS_KEY, {}), dict) else {**saved, PROGRESS_KEY: {}}


def _save(values: Mapping[str, Any]) -> None:
    with suppress(OSError):  # In a read-only folder, answers just aren't saved.
        text = json.dumps(values, indent=1)
        if not FILE.is_file() or FILE.is_symlink():
            FILE.write_text(text, "utf-8")
            return
        # Another notebook's kernel must never read half a file, because it would then save over all of the answers.
        if sys.platform == "emscripten":
            # JupyterLite stores a file whole when it's closed. Pad the text, because truncate() corrupts the file.
            with FILE.open("r+b") as file:
                length = len(file.read())
                file.seek(0)
                file.write(text.encode().ljust(length))
            return
        draft = FILE.with_name(f"{FILE.name}.{os.getpid()}")
        try:
            draft.write_text(text, "utf-8")
            draft.replace(FILE)
        finally:
            draft.unlink(missing_ok=True)
