"""Hints and answers for the exercises in released notebooks, which readers may have saved anywhere."""

import re
import sys
import tomllib
from functools import cache
from pathlib import Path
from types import FunctionType

from kubedev.console import read_file

__all__ = ["answer", "exercises", "steps"]

ANSWERS = Path("answers")
"""Answers next to the notebook. They take precedence, because an instructor may have edited them."""

_HERE = Path(__file__).parent


@cache
def _hints() -> dict[str, list[str]]:
    return tomllib.loads((_HERE / "hints.toml").read_text("utf-8"))


def exercises(lab: str) -> list[str]:
    """Return the check cells of a lab, such as `04-exercise-1-check`, in order."""
    return [cell for cell in _hints() if cell.startswith(f"{lab}-")]


def steps(cell: str) -> list[str]:
    """Return the three hints for a check cell, or none if the cell isn't a released exercise."""
    return [] if _is_first_release(cell) else list(_hints().get(cell, ()))


def answer(cell: str, folder: Path = ANSWERS) -> str:
    """Return the answer for a check cell as Markdown, or an empty string if there is none to show."""
    if cell not in _hints() or _is_student_copy(folder.parent):
        return ""
    name = f"{cell[:2]}.md"
    if _is_first_release(cell):
        path = _HERE / "first_release_answers" / name
    else:
        path = folder / name if (folder / name).exists() else _HERE / "answers" / name
    try:
        sections = re.split(r"^## .*★.*\n", read_file(path), flags=re.M)[1:]
    except (OSError, ValueError):
        return ""
    return dict(zip(exercises(cell[:2]), sections, strict=False)).get(cell, "").strip()


def _is_first_release(cell: str) -> bool:
    """Return whether the notebook is one of commit 9a68219.

    Its labs 01 to 06 have the same cell IDs as the later ones but other exercises. Each imports an adapter.
    """
    shell = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    if shell is None or not "01" <= cell[:2] <= "06":
        return False
    imported = (value for value in list(shell.user_ns.values()) if isinstance(value, type | FunctionType))
    return any(str(value.__module__).startswith("kubedev.compat.first_release") for value in imported)


def _is_student_copy(labs: Path) -> bool:
    """Return whether a folder came from `kubedev lab --student`, which hides the answers."""
    if (labs / ".kubedev-student").exists():
        return True
    # Released versions wrote no marker. They copied the course without the files for instructors.
    is_course = all((labs / name).exists() for name in ("README.md", "manifests"))
    return is_course and not any((labs / name).exists() for name in ("answers", "teaching.md", "docs"))
