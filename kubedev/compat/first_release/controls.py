"""Stand in for `kubedev.lab.controls`: buttons, sliders and rows of them."""

from collections.abc import Callable
from typing import Any

import ipywidgets as widgets

from kubedev.compat.old_lab.inputs import FIT, ROW, control
from kubedev.views.texts import ui_text


def button(key: str, press: Callable[[], object], primary: bool = False) -> widgets.Button:
    """Return a button with its word and its tooltip from the catalogue."""
    made = control(
        widgets.Button,
        description=ui_text(key),
        tooltip=ui_text(f"{key}.tip"),
        button_style="primary" if primary else "",
        layout=FIT,
    )
    made.on_click(lambda _: press())
    return made


def row(key: str, *parts: widgets.Widget) -> widgets.HBox:
    """Return controls in a row, after a word from the catalogue."""
    name = control(widgets.Label, ui_text(key), layout={"width": "74px"})
    return control(widgets.HBox, [name, *parts], layout=ROW)


def history_slider() -> widgets.IntSlider:
    """Return the slider that goes through a history."""
    layout = {"flex": "1 1 auto", "min_width": "160px"}
    return control(widgets.IntSlider, 0, 0, 1, readout=False, tooltip=ui_text("frame.history"), layout=layout)


def offer(choice: widgets.Dropdown, options: list[Any], jump: bool = True) -> None:
    """Change what can be chosen, and keep the choice where it is still there.

    Where it is gone, the first one is chosen instead, or none without `jump`: the next click must not hit another.
    """
    if list(choice.options) == options:
        return
    kept, values = choice.value, [o[1] if isinstance(o, tuple) else o for o in options]
    first = not choice.options
    with choice.hold_sync():  # one message
        choice.options = options
        if values:
            choice.value = kept if kept in values else values[0] if jump or first else None
