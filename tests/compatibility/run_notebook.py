"""Run a released notebook in IPython and write what a reader would see of its predictions and checks, as JSON.

    python run_notebook.py NOTEBOOK OUTPUT

This script uses only what every release offers. Each release's `notebooks.json` holds its output with that release's
own code on PYTHONPATH. Each check runs twice: as the notebook has it, and again after the released answer.
"""

import html
import json
import os
import re
import sys
import traceback
import warnings
from pathlib import Path
from types import SimpleNamespace

from IPython.core.interactiveshell import InteractiveShell
from IPython.utils.capture import capture_output
from traitlets.config import Config


class Reader:
    """Runs cells and collects errors, including those that IPython and widgets only print."""

    def __init__(self):
        self.shell = InteractiveShell.instance(config=Config(HistoryManager={"enabled": False}))
        self.shell.display_formatter.active_types = self.shell.display_formatter.format_types
        # Plotly's own display code spends seconds on imports, so only serialize its figures.
        figures = "plotly.graph_objs._figure", "Figure", lambda figure: figure.to_json()
        self.shell.display_formatter.ipython_display_formatter.for_type_by_name(*figures)
        self.shell.showtraceback = self.note_error
        self.shell.kernel = SimpleNamespace(get_parent=self.request)
        self.cell = self.source = ""
        self.errors = []

    def request(self, *_):
        return {"metadata": {"cellId": self.cell}, "content": {"code": self.source}}

    def note_error(self, exc_tuple=None, *_, **__):
        text = "".join(traceback.format_exception(*(exc_tuple or sys.exc_info()), limit=-6))
        self.errors.append(f"cell {self.cell}:\n{text}")

    def run(self, cell, source):
        """Run one cell and render its value the way Jupyter does. Return the value."""
        self.cell, self.source = cell, source
        with capture_output(), warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            value = self.shell.run_cell(source).result
        self.errors += [
            f"cell {cell}: {warning.message}"
            for warning in caught
            if warning.category.__name__ in ("MissingTextWarning", "FormatterWarning")
        ]
        return value


def released_answers(notebook):
    """Return the code of the first answer to each exercise."""
    text = (notebook.parent / "answers" / f"{notebook.name[:2]}.md").read_text("utf-8")
    sections = (re.search(r"```python\n(.*?)```", part, re.S) for part in re.split(r"^## ", text, flags=re.M))
    return [found[1] for found in sections if found]


def watch_predictions(reader, found):
    """Note the correct answers that the notebook passes to each prediction."""
    from kubedev.lab import predict

    prediction = type(predict("probe", "?", answer=[1]))
    compare = prediction.compare

    def noting(self, /, **facts):
        found[f"{reader.cell}: {self.key}"] = {
            name: fact if isinstance(fact, int | str) else sorted(fact, key=str)
            for name, fact in facts.items()
        }
        return compare(self, **facts)

    prediction.compare = noting


def run(notebook):
    os.environ["JPY_SESSION_NAME"] = notebook.name
    reader, predictions, checks, without_answer = Reader(), {}, {}, []
    watch_predictions(reader, predictions)
    answers = iter(released_answers(notebook))
    for cell in json.loads(notebook.read_text("utf-8"))["cells"]:
        if cell["cell_type"] != "code" or reader.errors:
            continue
        name, source = cell["id"], "".join(cell["source"])
        value = reader.run(name, source)
        if name.endswith("-check"):
            answer = next(answers)
            shown = re.sub(r"<[^>]*>", "", getattr(value, "_repr_html_", str)())
            if answer not in html.unescape(shown):
                without_answer.append(name)
            reader.run("answer", answer)
            checks[name] = {"unsolved": verdict(value), "solved": verdict(reader.run(name, source))}
    return {
        "errors": reader.errors,
        "predictions": predictions,
        "checks": checks,
        "no answer": without_answer,
    }


def verdict(value):
    return bool(value) if hasattr(value, "broken") else f"not a check's result: {value!r}"


if __name__ == "__main__":
    Path(sys.argv[2]).write_text(json.dumps(run(Path(sys.argv[1]))), "utf-8")
