"""Help with an exercise: three steps, then the answer, where the labs have their folder of answers.

Each is folded into the one before it, so that it takes a press each, by mouse or by keyboard, with or without a kernel.
"""

import re
from html import escape
from pathlib import Path

from kubedev.console import read_file
from kubedev.views.texts import TEXTS, ui_text

__all__ = ["answer", "exercises", "folded", "steps"]

ANSWERS = Path("answers")
"""Relative to the notebook's folder; a student's copy has none."""


def exercises(lab: str) -> list[str]:
    """Return the checks' cells of a lab (`04-exercise-1-check`) for which there is help, as its exercises follow."""
    return [key.split(".")[1] for key in TEXTS if re.fullmatch(rf"help\.{lab}-.+\.1", key)]


def steps(cell: str) -> list[str]:
    """Return the steps of help with a check's cell: where to look, the rule, what to change; none for another cell."""
    return [ui_text(f"help.{cell}.{step}") for step in (1, 2, 3)] if f"help.{cell}.1" in TEXTS else []


def answer(cell: str, folder: Path = ANSWERS) -> str:
    """Return the answer to a check's cell as it stands in the folder, in Markdown; empty where it has none."""
    try:
        parts = re.split(r"^## .*★.*\n", read_file(folder / f"{cell[:2]}.md"), flags=re.M)[1:]
    except (OSError, ValueError):
        return ""
    return dict(zip(exercises(cell[:2]), parts, strict=False)).get(cell, "").strip()


def folded(cell: str, solved: bool) -> str:
    """Return the help with a check's cell as HTML; of one that is solved the answer alone, to be compared."""
    heads = () if solved else zip(("look", "rule", "change"), steps(cell), strict=False)
    folds = [(ui_text(f"help.{head}"), text) for head, text in heads]
    if found := answer(cell):
        folds.append((ui_text("help.answer"), found))
    html = ""
    for title, text in reversed(folds):
        html = f"<details><summary>{escape(title)}</summary>{_html(text)}{html}</details>"
    return html


def _html(markdown: str) -> str:
    """The Markdown of answers and texts: code, and paragraphs with emphasis."""
    code, prose = re.compile(r"```python\n(.*?)```", re.S), ""
    for number, part in enumerate(code.split(markdown)):
        if number % 2:
            prose += f'<pre style="margin: 6px 0"><code>{escape(part)}</code></pre>'
        else:
            prose += "".join(
                f"<p>{_inline(paragraph)}</p>" for paragraph in part.split("\n\n") if paragraph.strip()
            )
    return prose


def _inline(text: str) -> str:
    parts = re.split(r"`([^`]+)`", escape(text, quote=False))
    for number, part in enumerate(parts):
        bold = re.sub(r"\*\*([^*]+)\*\*", r"<b>\1</b>", part)
        parts[number] = f"<code>{part}</code>" if number % 2 else re.sub(r"\*([^*]+)\*", r"<i>\1</i>", bold)
    return "".join(parts)
