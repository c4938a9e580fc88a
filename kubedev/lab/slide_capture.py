"""Runs in the kernel that executes a lab for its slides, and collects what the ordinary outputs lack.

A question also needs its answer. A live diagram keeps changing after its cell has run, so it is collected at the end.
"""

import os
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path
from typing import Any

from IPython.core.getipython import get_ipython
from IPython.display import display
from ipywidgets.widgets.widget import _instances

from kubedev.lab.teaching.question import AskedQuestion

__all__ = ["ANSWER_MIME", "MIME", "begin", "hand_over"]

MIME = "application/vnd.kubedev.pictures+json"
ANSWER_MIME = "application/vnd.kubedev.answer+html"


def begin() -> None:
    """Ignore saved answers and don't save any, reveal the answers to questions, and leave out live controls."""
    shell: Any = get_ipython()
    shell.display_formatter.mimebundle_formatter.for_type(AskedQuestion, _with_answer)
    import_module("kubedev.lab.panel").CONTROLS = False  # type: ignore[attr-defined]
    import_module("kubedev.lab.progress_file").FILE = Path(os.devnull)  # type: ignore[attr-defined]
    # Released notebooks can still be turned into slides.
    import_module("kubedev.compat.old_lab.explore").RECORDS = True  # type: ignore[attr-defined]
    import_module("kubedev.compat.old_lab.predict").REVEAL = True  # type: ignore[attr-defined]


def _with_answer(question: AskedQuestion) -> dict[str, str]:
    return {"text/html": question.html(), ANSWER_MIME: question.html(reveal=True)}


def hand_over(models: Sequence[str]) -> None:
    """Display the HTML of those widgets that can stand without a kernel, by the ids of their models."""
    pictures = {
        model: _instances[model].without_kernel()["text/html"]
        for model in models
        if hasattr(_instances.get(model), "without_kernel")
    }
    display({MIME: pictures}, raw=True)  # type: ignore[no-untyped-call]
