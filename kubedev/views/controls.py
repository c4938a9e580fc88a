"""Controls inside a diagram, and the actions that they trigger, as plain data.

An action is a small mapping, such as `{"do": "set_health", "node": "gpu-node-1", "device": "d0"}`. In a
notebook, the `Stage` widget replaces each `Control` with an HTML element. When the user operates it, the widget
sends the action to the kernel, with any selected or typed value added as `value`. In a static SVG, a control is
just a drawing.
"""

import json
from dataclasses import dataclass
from typing import Literal

from kubedev.views.style import SIZE_TEXT, text_width

__all__ = [
    "Action",
    "Button",
    "Choice",
    "Control",
    "ControlSpec",
    "Entry",
    "Slider",
    "Value",
    "as_json",
    "control_size",
    "make_action",
]

Value = str | int | float | bool | None
Action = tuple[tuple[str, Value], ...]
"""An action as a tuple of (key, value) pairs. Unlike a dict it is hashable, which a frozen `Control` requires."""

HEIGHT = 24.0
_PADDING = 16.0
_SLIDER_WIDTH = 130.0
_ENTRY_WIDTH = 150.0


def make_action(do: str, **arguments: Value) -> Action:
    """Return the action named `do`, with arguments such as a device, pod or node."""
    return (("do", do), *arguments.items())


def as_json(action: Action | str) -> str:
    """Return an action as JSON for the `data-action` attribute. A string is returned unchanged."""
    return action if isinstance(action, str) else json.dumps(dict(action), ensure_ascii=False)


@dataclass(frozen=True, slots=True)
class Button:
    """A button that triggers its action. A `primary` button is filled with the accent color, so use it sparingly."""

    label: str
    action: Action
    primary: bool = False
    disabled: bool = False


@dataclass(frozen=True, slots=True)
class Choice:
    """A drop-down list. Its label is only for screen readers."""

    label: str
    options: tuple[str, ...]
    value: str
    action: Action


@dataclass(frozen=True, slots=True)
class Slider:
    """A slider from `low` to `high`, with its label and value next to it."""

    label: str
    low: float
    high: float
    step: float
    value: float
    action: Action

    @property
    def words(self) -> str:
        """The text in front of the slider."""
        return f"{self.label} {self.value:g}"


@dataclass(frozen=True, slots=True)
class Entry:
    """A one-line text field. Its label is the placeholder."""

    label: str
    value: str
    action: Action


ControlSpec = Button | Choice | Slider | Entry
"""Any of the four types of control."""


@dataclass(frozen=True, slots=True)
class Control:
    """A control that has been placed in a diagram.

    `what` is the button, list, slider or text field itself, and (`x`, `y`) is its top left corner. `key` stays the
    same when the diagram is redrawn, so that the page can tell that it is still the same control.
    """

    key: str
    x: float
    y: float
    width: float
    height: float
    what: ControlSpec
    tooltip: str = ""

    @property
    def kind(self) -> Literal["button", "choice", "slider", "entry"]:
        """The type of control."""
        match self.what:
            case Button():
                return "button"
            case Choice():
                return "choice"
            case Slider():
                return "slider"
            case Entry():
                return "entry"

    @property
    def data(self) -> dict[str, object]:
        """The JSON that the page needs to build the control: its kind, its size and its own fields."""
        fields: dict[str, object] = {name: getattr(self.what, name) for name in self.what.__slots__}
        fields["action"] = dict(self.what.action)
        if isinstance(self.what, Choice):
            fields["options"] = list(self.what.options)
        return {"kind": self.kind, "width": self.width, "height": self.height, **fields}


def control_size(control: ControlSpec) -> tuple[float, float]:
    """Return a control's width and height in pixels."""
    match control:
        case Button():
            return max(34.0, text_width(control.label, SIZE_TEXT, bold=control.primary) + _PADDING), HEIGHT
        case Choice():
            return max(
                (text_width(option) for option in control.options), default=20.0
            ) + _PADDING + 14, HEIGHT
        case Slider():
            extreme_values = (
                control.low,
                control.high,
                control.low + control.step,
                control.high - control.step,
            )
            return max(
                text_width(f"{control.label} {end:g}") for end in extreme_values
            ) + 12 + _SLIDER_WIDTH, HEIGHT
        case Entry():
            return max(_ENTRY_WIDTH, text_width(control.label) + _PADDING), HEIGHT
