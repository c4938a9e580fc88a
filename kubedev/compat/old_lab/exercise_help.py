"""Render the hints and the answer below a check in a released notebook.

Each one is nested inside the previous one, so that the reader opens them one at a time, with or without a kernel.
"""

import re
from html import escape

from kubedev.compat.exercises import answer, exercises, steps
from kubedev.views.texts import ui_text

__all__ = ["answer", "exercises", "folded", "steps"]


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
