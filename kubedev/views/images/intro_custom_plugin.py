"""The first screen of lab 14: a class that grows, and its duties turn green; and its picture."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from kubedev.cluster.check_plugin import judge
from kubedev.core.custom_plugin import METHODS, OwnPlugin
from kubedev.core.plugin import own_plugin
from kubedev.views.devices.plugin_checks import Owed, duties_picture, owed, signs
from kubedev.views.grammar import Card, Part, Row, Words
from kubedev.views.images.intros import IntroAnimation, screen
from kubedev.views.picture import Picture
from kubedev.views.style import WIDTH
from kubedev.views.texts import ui_text

__all__ = ["duties", "growing"]

_DEVICES = ("g0", "g1")


def _allocate(_: object, ids: Sequence[str]) -> Mapping[str, Any]:
    if not set(ids) <= set(_DEVICES):
        raise KeyError(*ids)
    return {"envs": {"CARDS": ",".join(ids)}}


_GROWS: Mapping[str, tuple[str, Any]] = {
    "resource": ("resource", "example.com/gpu"),
    "GetDevicePluginOptions": ("get_device_plugin_options", lambda _: {}),
    "ListAndWatch": ("list_and_watch", lambda _: _DEVICES),
    "Allocate": ("allocate", _allocate),
}


def growing() -> IntroAnimation:
    """Lab 14: method by method the duties turn green, and at last a pod has a device."""
    moments = [_moment(count) for count in range(len(_GROWS) + 1)]
    moments.append(_moment(len(_GROWS), runs=True))
    return screen("14", ui_text("first.14.steps").split("|"), moments, still=3)


def duties(width: float = WIDTH) -> Picture:
    """Lab 14: what a plugin owes that has no Allocate yet."""
    return duties_picture(ui_text("duties.title", name="Mine"), _judged(3), width=width)


def _judged(count: int) -> tuple[Owed, ...]:
    made: Callable[[], object] = type("Mine", (), dict(list(_GROWS.values())[:count]))
    verdicts, asked = judge(own_plugin(OwnPlugin(made)))
    return tuple(owed(verdict, asked) for verdict in verdicts)


def _moment(count: int, runs: bool = False) -> Part:
    names = [METHODS.get(name, "resource = ...") for name in list(_GROWS)[:count]]
    lines = [Words(f"def {name}" if "(" in name else name, mono=True) for name in names]
    pod = [Words(ui_text("first.14.runs", device=_DEVICES[0]), "free", bold=True)] if runs else []
    return Row(
        Card("class Mine", *lines, *pod),
        Card(ui_text("first.14.duties"), *signs(_judged(count))),
        shares=(1, 1),
    )
