"""What a reader chose and what came of it, in one small file beside the notebooks; it is sent nowhere.

A prediction counts as it was made first, a check as it went best.
"""

import json
import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from kubedev.console import read_file

__all__ = ["FILE", "answered", "answers", "cell", "checked", "predicted"]

FILE = Path(".kubedev-answers.json")
"""Answers by question, and under `progress` what came of predictions and checks; relative to the notebook's folder."""

PROGRESS = "progress"

SHIPPED = Path(__file__).parents[1] / "labs"
"""The labs as they came, where kubedev is installed from a wheel."""


def answers(question: str) -> dict[str, Any]:
    """Return what was chosen for a question, by field."""
    found = _kept().get(question)
    return found if isinstance(found, dict) else {}


def answered(question: str, chosen: Mapping[str, Any]) -> None:
    """Keep what was chosen for a question."""
    _keep({**_kept(), question: dict(chosen)})


def predicted(question: str, right: bool) -> None:
    """Keep whether a prediction was right."""
    kept = _kept()
    _keep({**kept, PROGRESS: {question: right, **kept.get(PROGRESS, {})}})


def checked(cell: str, good: bool) -> None:
    """Keep how the check of a cell went; nothing where the cell is not known."""
    kept = _kept()
    progress = kept.get(PROGRESS, {})
    if cell and progress.get(cell) is not True:
        _keep({**kept, PROGRESS: {**progress, cell: good}})


def cell() -> str:
    """Return the number of the notebook's lab and the id of the cell that runs now: `04-exercise-1-check`."""
    shell: Any = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    kernel: Any = getattr(shell, "kernel", None)
    parent = kernel.get_parent() if kernel else {}
    id_ = parent.get("metadata", {}).get("cellId", "")
    session = os.environ.get("JPY_SESSION_NAME") or _notebook(id_, parent.get("content", {}).get("code", ""))
    number = Path(session).name[:2]
    return f"{number}-{id_}" if number.isdecimal() and id_ else ""


def _notebook(id_: str, code: str) -> str:
    """The lab that has this cell: where no server names a kernel's notebook, as in a page.

    There the reader's own notebooks must not be opened: a file that is read is written back, and then cannot be saved.
    """
    folder = SHIPPED if SHIPPED.is_dir() else Path()
    for path in sorted(folder.glob("[0-9][0-9]-*.ipynb")) if id_ else ():
        with suppress(OSError, ValueError):
            cells = json.loads(read_file(path))["cells"]
            if any(each.get("id") == id_ and "".join(each["source"]) == code for each in cells):
                return path.name
    return ""


def _kept() -> dict[str, Any]:
    try:
        kept = json.loads(read_file(FILE))
    except (OSError, ValueError):
        return {}
    return kept if isinstance(kept, dict) else {}


def _keep(values: Mapping[str, Any]) -> None:
    with suppress(OSError):  # a folder that cannot be written keeps nothing, and that is all
        FILE.write_text(json.dumps(values, indent=1))
