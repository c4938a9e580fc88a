"""The controls of an explorer, which is a diagram that is redrawn whenever one of its controls changes.

Each control validates its values, reacts to the student's input and draws itself.
"""

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Mapping
from html import escape
from typing import Any

from kubedev.views.drawing import text_width

__all__ = ["Control", "Options", "Selection", "Slider", "Stepper", "Toggle"]

_FIRST_OPTION: Any = object()
"""A default value that stands for the first option."""
_MAX_BUTTON_ROW_WIDTH = 520  # In pixels. A row of buttons that would be wider becomes a drop-down list.


class Control(ABC):
    """A labeled input with a starting value. An `advanced` control is hidden in the "More options" section."""

    def __init__(self, label: str, value: Any, advanced: bool) -> None:
        self.label = label
        self.advanced = advanced
        self.value = self.validate(value)

    @abstractmethod
    def validate(self, value: Any) -> Any:
        """Return the value in the form that the explorer's drawing function expects.

        Raises ValueError if it is invalid.
        """

    @abstractmethod
    def apply_input(self, current: Any, user_input: str) -> Any:
        """Return the new value that results from the student's input.

        `user_input` is the string that the page sent, such as "up" for a stepper or the label of an option.
        """

    @abstractmethod
    def extremes(self) -> list[Any]:
        """Return the values that are most likely to break a diagram's layout."""

    @abstractmethod
    def input_html(self, name: str, value: Any) -> str:
        """Return the HTML of the control, without its label."""

    def _constrain(self, value: Any, values: Mapping[str, Any]) -> "tuple[Control, Any]":
        """Return the control and the value to show, given the `values` of all the explorer's controls."""
        return self, value


def _button(name: str, user_input: str, text: str, attributes: str) -> str:
    target = f'data-control="{escape(name)}" data-pick="{escape(user_input)}"'
    return f'<button type="button" {target} {attributes}>{escape(text)}</button>'


def _button_row(name: str, pressed: Mapping[str, bool]) -> str:
    """Return a row of joined buttons. `pressed` maps each button's label to whether it is selected."""
    buttons = (
        _button(name, label, label, f'aria-pressed="{str(on).lower()}"') for label, on in pressed.items()
    )
    return f'<div class="kdl-segments">{"".join(buttons)}</div>'


class _RangeControl(Control):
    def __init__(
        self,
        label: str,
        low: int,
        high: int,
        value: int | None = None,
        *,
        step: int = 1,
        unit: str = "",
        advanced: bool = False,
    ) -> None:
        self.range = range(low, high + 1, step)
        self.unit = unit
        super().__init__(label, low if value is None else value, advanced)

    def validate(self, value: Any) -> int:
        if isinstance(value, bool) or value not in self.range:
            steps = f" in steps of {self.range.step}" if self.range.step != 1 else ""
            limits = f"from {self.range.start} to {self.range.stop - 1}{steps}"
            raise ValueError(f"{self.label!r} must be a whole number {limits}, got {value!r}")
        return int(value)

    def extremes(self) -> list[Any]:
        return [self.range[0], self.range[-1]]

    def _format(self, value: int) -> str:
        return f"{value}%" if self.unit == "%" else f"{value} {self.unit}".strip()


class Stepper(_RangeControl):
    """A whole number from `low` to `high`, with buttons to decrease and increase it."""

    def apply_input(self, current: int, user_input: str) -> int:
        value = current + {"down": -1, "up": 1}[user_input] * self.range.step
        return value if value in self.range else current

    def input_html(self, name: str, value: int) -> str:
        down, up = (
            _button(
                name, direction, sign, f'aria-label="{verb}" aria-disabled="{str(value == limit).lower()}"'
            )
            for direction, sign, verb, limit in (
                ("down", "−", "Decrease", self.range[0]),
                ("up", "+", "Increase", self.range[-1]),
            )
        )
        return f'<div class="kdl-segments">{down}<output>{escape(self._format(value))}</output>{up}</div>'


class Slider(_RangeControl):
    """A whole number from `low` to `high`, with a slider."""

    def apply_input(self, current: int, user_input: str) -> int:
        return self.validate(int(user_input))

    def input_html(self, name: str, value: int) -> str:
        width = max(text_width(self._format(limit), bold=True) for limit in self.extremes())
        return (
            f'<input type="range" data-control="{escape(name)}" aria-label="{escape(self.label)}" '
            f'min="{self.range[0]}" max="{self.range[-1]}" step="{self.range.step}" value="{value}">'
            f'<output style="min-width:{width:.0f}px">{escape(self._format(value))}</output>'
        )


class _OptionsControl(Control):
    def __init__(self, label: str, options: Iterable[Any], value: Any, advanced: bool) -> None:
        self.options = (
            dict(options) if isinstance(options, Mapping) else {str(each): each for each in options}
        )
        if not self.options:
            raise ValueError(f"{label!r} needs at least one option")
        super().__init__(
            label, next(iter(self.options.values())) if value is _FIRST_OPTION else value, advanced
        )

    def _find_option(self, wanted: Any) -> Any:
        """Find an option by its value, or else by its label."""
        for value in self.options.values():
            if value == wanted:
                return value
        for label, value in self.options.items():
            if wanted in (label, str(value)):
                return value
        known = ", ".join(map(repr, self.options.values()))
        raise ValueError(f"{wanted!r} is not an option of {self.label!r} (choose from {known})")

    def _option_for_input(self, user_input: str) -> Any:
        return self.options[user_input] if user_input in self.options else self._find_option(user_input)


class Options(_OptionsControl):
    """One of several options, given as a list of values or as a dict from labels to values."""

    def __init__(
        self, label: str, options: Iterable[Any], value: Any = _FIRST_OPTION, *, advanced: bool = False
    ) -> None:
        super().__init__(label, options, value, advanced)

    def validate(self, value: Any) -> Any:
        return self._find_option(value)

    def apply_input(self, current: Any, user_input: str) -> Any:
        return self._option_for_input(user_input)

    def extremes(self) -> list[Any]:
        return list(self.options.values())

    def input_html(self, name: str, value: Any) -> str:
        chosen = {label: option == value for label, option in self.options.items()}
        if sum(text_width(label) + 22 for label in chosen) <= _MAX_BUTTON_ROW_WIDTH:
            return _button_row(name, chosen)
        options = ""
        for label, is_chosen in chosen.items():
            selected = " selected" if is_chosen else ""
            options += f'<option value="{escape(label)}"{selected}>{escape(label)}</option>'
        return f'<select data-control="{escape(name)}" aria-label="{escape(self.label)}">{options}</select>'


class Toggle(Options):
    """A choice between yes and no."""

    def __init__(self, label: str, value: bool = False, *, advanced: bool = False) -> None:
        super().__init__(label, {"No": False, "Yes": True}, value, advanced=advanced)


class Selection(_OptionsControl):
    """A control that lets the student select several options. Its value is a frozenset of the selected options.

    Clicking an option selects or deselects it.
    """

    def __init__(
        self, label: str, options: Iterable[Any], value: Collection[Any] = (), *, advanced: bool = False
    ) -> None:
        super().__init__(label, options, value, advanced)

    def validate(self, value: Any) -> frozenset[Any]:
        if isinstance(value, str) or not isinstance(value, Iterable):
            raise ValueError(f"{self.label!r} must be a list or a set of options, got {value!r}")
        return frozenset(map(self._find_option, value))

    def apply_input(self, current: frozenset[Any], user_input: str) -> frozenset[Any]:
        return current ^ {self._option_for_input(user_input)}

    def extremes(self) -> list[Any]:
        return [frozenset(), frozenset(self.options.values())]

    def input_html(self, name: str, value: frozenset[Any]) -> str:
        return _button_row(name, {label: option in value for label, option in self.options.items()})
