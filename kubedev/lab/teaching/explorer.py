"""A diagram that is recomputed whenever the student changes one of its controls."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from html import escape
from typing import TYPE_CHECKING, Any

from kubedev.lab.teaching.controls import Control
from kubedev.views.drawing import Diagram
from kubedev.views.drawing.card import details_html, heading_html
from kubedev.views.lesson.page import lesson_card

if TYPE_CHECKING:
    import networkx as nx

    from kubedev.views.lesson.widget import CardWidget

__all__ = ["Explorer", "ExplorerSpec"]


@dataclass(frozen=True)
class ExplorerSpec:
    """A function that draws a diagram, and the control for each of its parameters."""

    draw: Callable[..., Any]
    controls: Mapping[str, Control]


class Explorer:
    """A diagram with controls. `values` and `diagram` always match what the page shows."""

    def __init__(self, spec: ExplorerSpec, values: Mapping[str, Any]) -> None:
        self._spec = spec
        self._values = {name: control.value for name, control in spec.controls.items()}
        self._widget: CardWidget | None = None
        self.set(**values)

    @property
    def values(self) -> dict[str, Any]:
        """The current value of each control."""
        return dict(self._values)

    @property
    def graph(self) -> "nx.Graph[Any] | None":
        """The networkx graph behind the current diagram, if it has one."""
        return self.diagram.graph

    def set(self, /, **values: Any) -> None:
        """Change some controls and redraw. If a value is invalid, nothing changes."""
        controls = self._spec.controls
        for name in values.keys() - controls.keys():
            raise ValueError(f"unknown control {name!r} (choose from {', '.join(controls)})")
        new_values = self._values | {name: controls[name].validate(value) for name, value in values.items()}
        shown = {}
        for name, control in controls.items():
            shown[name], new_values[name] = control._constrain(new_values[name], new_values)
        diagram = self._spec.draw(**new_values)
        if not isinstance(diagram, Diagram):
            raise TypeError(f"an explorer with controls must return a Diagram, got {type(diagram).__name__}")
        self._controls, self._values, self.diagram = shown, new_values, diagram
        if self._widget is not None:
            self._widget.html = self._html(live=True)

    def html(self) -> str:
        """Return the explorer's HTML for a page without a kernel, where its controls are disabled."""
        return self._html(live=False)

    def _receive(self, message: Mapping[str, Any]) -> None:
        try:
            name = message["control"]
            self.set(**{name: self._spec.controls[name].apply_input(self._values[name], message["input"])})
        # The student would never see an error that is raised in a widget's callback.
        except Exception as error:
            assert self._widget is not None
            self._widget.html = self._html(live=True, error=f"That change wasn't applied. {error}")

    def _controls_html(self, *, advanced: bool) -> str:
        return "".join(
            f'<div class="kdl-control" data-part="control" role="group" aria-label="{escape(control.label)}">'
            f"<b>{escape(control.label)}</b>{control.input_html(name, self._values[name])}</div>"
            for name, control in self._controls.items()
            if control.advanced == advanced
        )

    def _html(self, *, live: bool, error: str = "") -> str:
        diagram = self.diagram
        controls = self._controls_html(advanced=False)
        if advanced_html := self._controls_html(advanced=True):
            # The extra controls come after the "More options" toggle and not inside it, so that the toggle
            # stays in the first row.
            controls += details_html("More options", "") + f'<div class="kdl-controls">{advanced_html}</div>'
        error_html = f'<div class="kdl-error" role="alert">{escape(error)}</div>' if error else ""
        note = (
            '<div class="kdl-waiting" role="status" hidden>The diagram is waiting for Python. '
            "If you have reopened this notebook or restarted its kernel, run the cells again.</div>"
            if live
            else '<div class="kdl-note kdl-still">To use the controls, run this cell in a notebook.</div>'
        )
        disabled = "" if live else " disabled"
        body = (
            f'<div data-part="heading" aria-live="polite">{heading_html(diagram.title, diagram.caption)}</div>'
            f'<fieldset class="kdl-controls"{disabled}>{controls}</fieldset>{note}'
            f'<div data-part="drawing">{error_html}{diagram.drawing_html()}</div>'
            f'<div data-part="views">{diagram.other_views_html()}</div>'
        )
        return lesson_card("explorer", body)

    def _repr_mimebundle_(self, **_options: Any) -> dict[str, Any]:
        from kubedev.views.lesson.widget import CardWidget

        if self._widget is None:
            self._widget = CardWidget(self._html(live=True), self._receive)
        return self._widget.bundle(self._html(live=False), repr(self))

    def __repr__(self) -> str:
        values = {n: sorted(v, key=str) if isinstance(v, frozenset) else v for n, v in self._values.items()}
        return (
            f"{self.diagram!r}\nControls: {', '.join(f'{name}={value!r}' for name, value in values.items())}"
        )
