"""Run a released notebook in IPython and write what a reader would see of its predictions and checks, as JSON.

    python run_notebook.py NOTEBOOK OUTPUT [SOLVED_CELLS]

This script uses only what every release offers. Each release's `notebooks.json` holds its output with that release's
own code on PYTHONPATH. Each check runs twice: as the notebook has it, and again after the released answer.
The answers are in `labs/answers/`, or for a notebook that uses `kubedev.course`, in its release's `solved-cells.json`.
"""

import gc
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
        with capture_output() as self.printed, warnings.catch_warnings(record=True) as caught:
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


def run_lesson(notebook, solved):
    """Run a notebook that uses `kubedev.course`. `solved` has each check's cell with the released solution in it."""
    from kubedev.course import load_lesson

    os.environ["JPY_SESSION_NAME"] = notebook.name
    reader, checks = Reader(), {}
    for cell in json.loads(notebook.read_text("utf-8"))["cells"]:
        if cell["cell_type"] != "code" or reader.errors:
            continue
        name = cell["id"]
        value = reader.run(name, "".join(cell["source"]))
        if reader.printed.stderr and "expect-error" not in cell["metadata"].get("tags", ()):
            reader.errors.append(f"cell {name}: {reader.printed.stderr}")
        if name in solved:
            checks[name] = {"unsolved": value.passed, "solved": reader.run(name, solved[name]).passed}
    lesson = load_lesson(notebook.name[:2])
    questions = {name: build() for name, build in lesson.questions.items()}
    return {
        "errors": reader.errors,
        "checks": checks,
        "correct": {name: question.correct.label for name, question in questions.items()},
        "offered": list(offered(lesson, questions)),
    }


def run_playground(notebook):
    """Run the playground, move each of its controls to the end, and note the numbers in its chart."""
    from ipywidgets import Dropdown, IntSlider, Widget

    reader, controls = Reader(), []
    Widget.on_widget_constructed(controls.append)
    for cell in json.loads(notebook.read_text("utf-8"))["cells"]:
        if cell["cell_type"] == "code" and not reader.errors:
            reader.run(cell["id"], "".join(cell["source"]))
    controls = [control for control in controls if isinstance(control, Dropdown | IntSlider)]
    assert controls
    with capture_output():
        for control in controls:
            control.value = control.options[-1] if isinstance(control, Dropdown) else control.max
    chart = reader.run("numbers", "{trace.name: trace.z for trace in chart.data}")
    return {"errors": reader.errors, "chart": chart}


def offered(lesson, questions):
    """Yield every name and label that a notebook or a saved answer can refer to."""
    for kind in ("tours", "explorers", "exercises", "scenarios"):
        yield from (f"{kind} {name}" for name in getattr(lesson, kind))
    for name, question in questions.items():
        yield from (f"choice {name}: {choice.label}" for choice in question.choices)
    for explorer, spec in lesson.explorers.items():
        for name, control in spec.controls.items():
            yield f"control {explorer}.{name}"
            yield from (f"option {explorer}.{name}: {label}" for label in getattr(control, "options", ()))


def verdict(value):
    return bool(value) if hasattr(value, "broken") else f"not a check's result: {value!r}"


if __name__ == "__main__":
    gc.set_threshold(50_000)  # By default, a tenth of this process's time goes to garbage collection.
    notebook = Path(sys.argv[1])
    if notebook.stem == "playground":
        result = run_playground(notebook)
    elif len(sys.argv) > 3:
        result = run_lesson(notebook, json.loads(Path(sys.argv[3]).read_text("utf-8"))[notebook.name])
    else:
        result = run(notebook)
    Path(sys.argv[2]).write_text(json.dumps(result), "utf-8")
