"""Two-way links between ipywidgets and actions on a cluster.

An action is a dict that describes a method call, such as `{"do": "set_health", "device": "d0", "healthy": False}` (see
`kubedev.lab.run.actions`). Changing a widget performs its action. Performing that action in any other way updates the
widget.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from kubedev.lab.run.actions import ACTIONS
from kubedev.views.texts import ui_text

__all__ = ["Links"]

Action = Mapping[str, Any]


class Links:
    """A set of widgets that are linked to actions. `act` is the function that performs an action."""

    def __init__(self, act: Callable[[Action], Any]) -> None:
        self._act = act
        self._links: list[tuple[Any, Action, str]] = []
        self._syncing = False

    def add(self, widget: Any, action: Action, name: str = "") -> None:
        """Link a widget to an action, so that the widget's value becomes one of the action's arguments.

        `name` is the name of that argument. You can omit `name` if the action is missing exactly one required
        argument. Raises ValueError if it is unclear which argument is meant, or if the widget has no value.
        """
        if not widget.has_trait("value"):
            raise ValueError(ui_text("link.no-value", kind=type(widget).__name__))
        self._links.append((widget, dict(action), name or _missing_argument(action)))
        new_link = self._links[-1]
        widget.observe(lambda change: self._on_widget_change(new_link, change["new"]), "value")

    def sync_widgets(self, performed: Iterable[Action]) -> None:
        """Update each widget from the latest action that matches its link.

        `performed` lists all actions so far, oldest first.
        """
        actions = list(performed)
        for widget, action, name in self._links:
            matching = (a for a in reversed(actions) if name in a and action.items() <= a.items())
            last = next(matching, None)
            if last is not None and widget.value != last[name]:
                self._syncing = True
                try:
                    widget.value = last[name]
                finally:
                    self._syncing = False

    def _on_widget_change(self, link: tuple[Any, Action, str], value: Any) -> None:
        _, action, name = link
        if not self._syncing:
            self._act({**action, name: value})


def _missing_argument(action: Action) -> str:
    """Return the name of the one required argument that the action lacks."""
    signature = ACTIONS.get(str(action.get("do")))
    parameters = list(signature.parameters.items())[1:] if signature else []
    missing = [
        name for name, parameter in parameters if parameter.default is parameter.empty and name not in action
    ]
    if len(missing) != 1:
        raise ValueError(ui_text("link.which", action=dict(action), needed=", ".join(missing) or "none"))
    return missing[0]
