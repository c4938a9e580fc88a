"""Collect the data that `kubedev slides` needs and that ordinary cell outputs lack.

This module runs in the kernel that executes the lab. It gives each diagram, question and tour (a series of diagrams
that the reader steps through) an extra output format, `VISUAL_MIME`, with a snapshot of its contents.

Notebooks from earlier releases have widgets that keep changing after their cell has run. `emit_widget_html` collects
those after the last cell.
"""

import os
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path
from typing import Any

from IPython.core.formatters import JSONFormatter
from IPython.core.getipython import get_ipython
from IPython.display import display
from ipywidgets.widgets.widget import _instances

from kubedev.cluster.state import ClusterState
from kubedev.lab import magics
from kubedev.lab.panel import Panel
from kubedev.lab.teaching.explorer import Explorer
from kubedev.lab.teaching.question import AskedQuestion, Data
from kubedev.lab.teaching.tour import Tour
from kubedev.views.diagrams.list_and_watch.timeline import Timeline
from kubedev.views.drawing import Diagram
from kubedev.views.svg import inline_svg, standalone_svg
from kubedev.views.texts import ui_text
from kubedev.views.widgets.live import frames_html

__all__ = ["ANSWER_MIME", "KUBECTL_MIME", "VISUAL_MIME", "WIDGETS_MIME", "emit_widget_html", "start_capture"]

WIDGETS_MIME = "application/vnd.kubedev.pictures+json"
ANSWER_MIME = "application/vnd.kubedev.answer+html"
VISUAL_MIME = "application/vnd.kubedev.visual+json"
KUBECTL_MIME = "application/vnd.kubedev.kubectl+json"

_MAX_KEY_STEPS = 4
"""The maximum number of steps from one `Cluster.show` diagram that are selected for the slides."""


def start_capture() -> None:
    """Set up the kernel for making slides. From then on, saved answers are ignored, and correct answers are revealed.

    Diagrams are also drawn without their buttons.
    """
    shell: Any = get_ipython()
    shell.display_formatter.mimebundle_formatter.for_type(AskedQuestion, _with_answer)
    visuals: Any = JSONFormatter(parent=shell.display_formatter)
    visuals.format_type, visuals.print_method = VISUAL_MIME, "_repr_slide_"
    visuals.for_type(Diagram, lambda diagram: {"steps": [_figure(diagram)]})
    visuals.for_type(Explorer, lambda explorer: {"steps": [_figure(explorer.diagram)]})
    visuals.for_type(Timeline, lambda timeline: {"steps": [_figure(timeline.diagram())]})
    visuals.for_type(Tour, lambda tour: {"steps": [_figure(step.diagram) for step in tour.steps]})
    visuals.for_type(AskedQuestion, _question_data)
    visuals.for_type(Panel, _panel_data)
    shell.display_formatter.formatters[VISUAL_MIME] = visuals
    magics.listeners.append(_record_kubectl)
    import_module("kubedev.lab.panel_drawing").SHOW_CONTROLS = False  # type: ignore[attr-defined]
    import_module("kubedev.lab.progress_file").FILE = Path(os.devnull)  # type: ignore[attr-defined]
    # These settings are for notebooks from earlier releases, which can also be turned into slides.
    import_module("kubedev.compat.old_lab.explore").RECORDS = True  # type: ignore[attr-defined]
    import_module("kubedev.compat.old_lab.predict").REVEAL = True  # type: ignore[attr-defined]


def _record_kubectl(arguments: str, output: str) -> None:
    display({KUBECTL_MIME: {"arguments": arguments, "output": output}}, raw=True)  # type: ignore[no-untyped-call]


def _with_answer(question: AskedQuestion) -> dict[str, str]:
    return {"text/html": question.html(), ANSWER_MIME: question.html(reveal=True)}


def _figure(diagram: Diagram) -> dict[str, str]:
    drawing = diagram.drawing_html()
    svg = drawing[drawing.index("<svg") : drawing.rindex("</div>")]
    return {"title": diagram.title, "caption": diagram.caption, "svg": svg, "file": diagram.svg()}


def _data_figures(data: Data) -> list[dict[str, str] | str]:
    items = [data] if isinstance(data, Diagram | str) else data
    return [_figure(item) if isinstance(item, Diagram) else item for item in items if item]


def _question_data(asked: AskedQuestion) -> dict[str, Any]:
    question = asked.question
    return {
        "prompt": question.prompt,
        "context": question.context,
        "data": _data_figures(question.data),
        "after": _data_figures(question.after),
        "choices": [{"label": choice.label, "feedback": choice.feedback} for choice in question.choices],
        "correct": question.choices.index(question.correct),
        "explanation": question.explanation,
    }


def _panel_data(panel: Panel) -> dict[str, Any]:
    """Return the slide data for a diagram from `Cluster.show`.

    `steps` has a figure for each step so far. `key` lists the indexes of the key steps, which are the last few at which
    something visible changed. `replay` is the HTML of a player that steps through the whole history.
    """
    steps = [step for step in panel._steps() if step >= panel._first_step] or [panel.lab.position]
    pictures = [panel._frame(step).picture for step in steps]
    outcomes = [_visible_state(panel.lab.history[step].state) for step in steps]
    changes = [index for index in range(1, len(steps)) if outcomes[index] != outcomes[index - 1]]
    figures = [
        {
            "title": "" if picture.title == ui_text("live.title") else picture.title,
            "caption": picture.sentence,
            "svg": inline_svg(picture, show_controls=False),
            "file": standalone_svg(picture, "light"),
        }
        for picture in pictures
    ]
    history = [panel._frame(step).picture for step in panel._steps()] or pictures
    replay = frames_html(history, len(history) - 1)  # The website's articles use this.
    # Use the final step in place of the last step that changed something, because both show the same outcome.
    return {"steps": figures, "key": [*changes[:-1], len(steps) - 1][-_MAX_KEY_STEPS:], "replay": replay}


def _visible_state(state: ClusterState) -> object:
    """Return the parts of the state that an audience would notice, such as pod phases and device health."""
    pods = {name: pod.phase for name, pod in state.store.pods.items()}
    return pods, {name: (plugin.alive, plugin.devices) for name, plugin in state.plugins.items()}


def emit_widget_html(models: Sequence[str]) -> None:
    """Send the static HTML of some widgets to `kubedev slides`, as a cell output.

    `models` are the widgets' model IDs. Widgets that can't be shown without a kernel are skipped.
    """
    pictures = {
        model: _instances[model].without_kernel()["text/html"]
        for model in models
        if hasattr(_instances.get(model), "without_kernel")
    }
    display({WIDGETS_MIME: pictures}, raw=True)  # type: ignore[no-untyped-call]
