"""Precompute an explorer's diagrams, so that it works on a static web page without Python.

An explorer is a diagram with controls such as sliders. If it has few combinations of values, we compute them all.
Otherwise, we vary one control at a time and keep the others at their starting values. The controls under
"More options" are left out.

A *state* has one value for each control, and a *card* is the explorer's HTML in one state. A *pick* is the string that
the page sends when the user operates a control, such as "up" or an option's label.
"""

import ast
import itertools
import math
from collections.abc import Mapping
from typing import Any

from kubedev.lab.teaching.controls import Control, Options, Selection, Slider, Stepper
from kubedev.lab.teaching.explorer import Explorer, ExplorerSpec
from kubedev.lab.teaching.lesson import Lesson
from kubedev.views.drawing.card import card_style

__all__ = ["find_explorer", "precompute"]

MAX_COMBINATIONS = 40
MAX_VALUES = 9
"""The maximum number of values to precompute for one stepper or slider."""

Values = dict[str, Any]


def find_explorer(source: str, lesson: Lesson) -> tuple[ExplorerSpec, Values] | None:
    """Return the explorer and its starting values if a cell ends with `lab.explore("name", control=constant)`."""
    try:
        match ast.parse(source).body:
            case [
                *_,
                ast.Expr(ast.Call(ast.Attribute(attr="explore"), [ast.Constant(str(name))], keywords)),
            ] if name in lesson.explorers:
                return lesson.explorers[name], {str(k.arg): ast.literal_eval(k.value) for k in keywords}
    except (SyntaxError, ValueError):  # The cell has IPython magics, or arguments that aren't constants.
        pass
    return None


def precompute(spec: ExplorerSpec, values: Values) -> dict[str, Any]:
    """Return an explorer's precomputed diagrams as JSON data.

    - `cards` has the HTML for each state. The first is the starting state.
    - `moves[card][control][pick]` is the index of the card to show next.
    - `complete` is true if every possible state has a card.
    """
    explorer = Explorer(spec, values)
    start = explorer.values
    controls = {name: control for name, control in spec.controls.items() if not control.advanced}
    choices = {name: _values_to_precompute(control, start[name]) for name, control in controls.items()}
    complete = math.prod(map(len, choices.values())) <= MAX_COMBINATIONS
    if complete:
        changes = [
            dict(zip(choices, combination, strict=True))
            for combination in itertools.product(*choices.values())
        ]
    else:
        changes = [{name: value} for name in choices for value in choices[name]]
    states = [start, *(start | change for change in changes if start | change != start)]
    cards = []
    for state in states:
        explorer.set(**state)
        cards.append(explorer.html().replace(f"<style>{card_style()}</style>", ""))
    moves = [_moves(state, states, controls, choices) for state in states]
    complete = complete and all(
        name in choices and _value_count(control) == len(choices[name])
        for name, control in spec.controls.items()
    )
    return {"cards": cards, "moves": moves, "complete": complete}


def _value_count(control: Control) -> int:
    """Return how many values a control can have."""
    if isinstance(control, Stepper | Slider):
        return len(control.range)
    return 1 << len(control.options) if isinstance(control, Selection) else len(control.extremes())


def _values_to_precompute(control: Control, start: Any) -> list[Any]:
    """Choose which of a control's values to precompute. `start` is the control's starting value."""
    if isinstance(control, Stepper):
        return sorted(control.range, key=lambda value: abs(value - start))[:MAX_VALUES]
    if isinstance(control, Slider):
        last = len(control.range) - 1
        return sorted(
            {start, *(control.range[round(last * n / (MAX_VALUES - 1))] for n in range(MAX_VALUES))}
        )
    if isinstance(control, Selection):
        return [start, *(start ^ {option} for option in control.options.values())]
    return control.extremes()


def _picks(control: Control, choices: list[Any]) -> list[str]:
    """Return the strings that the page can send for a control.

    The control itself sends an option's label, but a click on a shape in the drawing sends the option's value.
    """
    if isinstance(control, Options | Selection):
        return [*control.options, *map(str, control.options.values())]
    return ["down", "up"] if isinstance(control, Stepper) else [str(value) for value in choices]


def _moves(
    state: Values, states: list[Values], controls: Mapping[str, Control], choices: Mapping[str, list[Any]]
) -> dict[str, dict[str, int]]:
    """For each possible pick on each control, return the index of the state that the pick leads to from `state`.

    If the resulting state wasn't precomputed, the pick still changes its own control, but it resets the other controls
    to their starting values.
    """
    start = states[0]
    moves: dict[str, dict[str, int]] = {name: {} for name in controls}
    for name, control in controls.items():
        for pick in _picks(control, choices[name]):
            value = control.apply_input(state[name], pick)
            candidates = [state | {name: value}, start | {name: value}]
            if isinstance(control, Selection):
                candidates.append(start | {name: control.apply_input(start[name], pick)})
            if indexes := [states.index(candidate) for candidate in candidates if candidate in states]:
                moves[name][pick] = indexes[0]
    return moves
