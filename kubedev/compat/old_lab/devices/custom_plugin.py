"""A plugin of the reader's own: judged by the duties of `kubedev check-plugin`, served in a lab, written to a file.

`kubedev.core.custom_plugin` says what the class looks like.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from textwrap import indent

from kubedev.cluster.check_plugin import in_memory_checks
from kubedev.cluster.check_plugin import run_in_memory_checks as judge_plugin
from kubedev.compat.old_lab.session import Lab
from kubedev.compat.old_lab.stepper import Turns
from kubedev.compat.old_views.devices.plugin_checks import Owed, duties_picture, owed
from kubedev.core.custom_plugin import METHODS, CustomPlugin
from kubedev.core.plugin import from_custom_plugin
from kubedev.deviceplugin.checks import CHECKS, Verdict
from kubedev.deviceplugin.custom_plugin_source import plugin_source as source
from kubedev.lab.run.lookup import resolve_kubelet_name
from kubedev.lab.run.served_plugin import ServedPlugin
from kubedev.views.picture import Picture
from kubedev.views.texts import ui_text
from kubedev.wire.timeout import with_timeout

__all__ = ["METHODS", "Served", "board", "broken", "daemon_set", "draw", "duties", "judge", "serve", "source"]

PATIENCE = 1.0
"""So many seconds a reader's method may take."""


def serve(lab: Lab, cls: Callable[[], object], node: str = "", name: str = "") -> "Served":
    """Serve a class as a device plugin on a node of a lab, over gRPC or in memory as the lab is, till it is known.

    With a `name` it runs beside another of its resource. Raises ValueError for a class without a resource.
    """
    own = CustomPlugin(cls, with_timeout(PATIENCE))
    if not own.resource:
        raise ValueError(ui_text("own.no-resource", name=getattr(cls, "__name__", cls)))
    served = Served(
        lab, own, resolve_kubelet_name(lab.state, node), f"{own.resource}#{name}" if name else own.resource
    )
    served.start()
    return served


class Served(ServedPlugin):
    """A class that `serve` has started in a lab."""

    look = ServedPlugin.refresh


def judge(cls: Callable[[], object]) -> tuple[Owed, ...]:
    """The verdict on each duty that can be tried without a socket: what was expected, and what came."""
    try:
        own = CustomPlugin(cls, with_timeout(PATIENCE))
    except ValueError as error:
        return tuple(owed(Verdict(duty, "broken", str(error)), False) for duty in in_memory_checks())
    verdicts, asked = judge_plugin(from_custom_plugin(own))
    return tuple(_advised(cls, owed(verdict, asked)) for verdict in verdicts)


def _advised(cls: Callable[[], object], one: Owed) -> Owed:
    """A duty that is broken, with what to do in the class where the call named there is missing, or failed."""
    missing = re.search(r"unknown method (\w+)", one.came)
    wrong = re.search(rf"\b{getattr(cls, '__name__', '')}\.\w+", one.came)
    if one.outcome != "broken" or not (missing or wrong):
        return one
    if missing:
        return replace(one, advice=ui_text("duties.write", method=METHODS[missing[1]]))
    return replace(one, advice=ui_text("duties.mend", method=wrong and wrong[0]))


def broken(cls: Callable[[], object]) -> list[str]:
    """The duties that a class does not keep, each with what came instead."""
    return [f"{one.key}: {one.came}" for one in judge(cls) if one.outcome in ("broken", "not yet")]


def draw(cls: Callable[[], object], opened: str = "") -> Picture:
    """The duties as a picture."""
    name = getattr(cls, "__name__", str(cls))
    others = ", ".join(duty.key for duty in CHECKS if duty not in in_memory_checks())
    return duties_picture(
        ui_text("duties.title", name=name), judge(cls), opened, ui_text("duties.others", keys=others)
    )


def duties(cls: Callable[[], object]) -> Turns[str]:
    """The duties as a board: press one, and it says what it expects and what came."""
    return Turns("", partial(draw, cls), {"open": lambda _, duty: duty})


def board(title: str, cases: Mapping[str, Mapping[str, tuple[bool, str, str]]]) -> Turns[str]:
    """Cases by groups as such a board: whether each is good, what was expected, and what came."""
    each_owed = [
        Owed(f"{key}", group, "true" if good else "false", expected, came)
        for group, each in cases.items()
        for key, (good, expected, came) in each.items()
    ]
    good = sum(one.outcome == "true" for one in each_owed)
    sentence = ui_text("duties.cases", good=good, count=len(each_owed))
    return Turns(
        "",
        lambda opened: duties_picture(title, each_owed, opened, sentence=sentence),
        {"open": lambda _, duty: duty},
    )


def daemon_set(cls: type, image: str = "REGISTRY/kubedev-lab") -> str:
    """A ConfigMap with the class, and a DaemonSet that serves it on every node, as a manifest.

    `image` is one in which kubedev is installed.
    """
    name = "-".join(["plugin", *filter(None, cls.__name__.lower().split("_"))])
    return ui_text("own.daemon-set", name=name, image=image, code=indent(source(cls), " " * 4).rstrip())
