"""Stand in for `kubedev.lab.allocation_scene`, which lab 04 imported. It said "sick" for "unhealthy"."""

from collections.abc import Mapping

from kubedev.compat.old_lab.devices import allocation_scene as current
from kubedev.views.picture import Picture

_LABELS = {
    "held unhealthy": "it holds a sick one",
    "all unhealthy": "all devices are sick",
    "unknown": "wants ids nobody knows",
    "one only": "names one only",
}
PLUGINS = {_LABELS.get(plugin, label): plugin for label, plugin in current.PLUGINS.items()}
MOMENTS = {
    _LABELS.get(moment, label): moment.replace("unhealthy", "sick")
    for label, moment in current.MOMENTS.items()
}
KNOBS = {
    **{name.replace("unhealthy", "sick"): choices for name, choices in current.KNOBS.items()},
    "plugin": PLUGINS,
    "moment": MOMENTS,
}
FRAMES: tuple[Mapping[str, object], ...] = (
    {"needed": 2},
    {"needed": 2, "in_use": 2, "sick": 1},
    {"needed": 2, "in_use": 2, "sick": 1, "mask": 0b10},
    {"needed": 3, "in_use": 1, "mask": 0b01, "plugin": "not on offer"},
    {"needed": 4, "in_use": 1, "mask": 0b01},
    {"needed": 3, "reusable": 2, "follow": "d7"},
    {"needed": 2, "plugin": "error"},
    {"needed": 7, "in_use": 2, "sick": 1},
    {"needed": 2, "moment": "held sick"},
)


def allocation_scene(
    needed: int = 2, in_use: int = 0, sick: int = 0, reusable: int = 0, moment: str = "first"
) -> current.AllocationScene:
    """Set up a device manager in which a container requests `needed` devices."""
    return current.allocation_scene(needed, in_use, sick, reusable, moment.replace("sick", "unhealthy"))


def draw_allocation(
    needed: int = 2,
    mask: int = 0,
    in_use: int = 0,
    sick: int = 0,
    reusable: int = 0,
    plugin: str = "honest",
    moment: str = "first",
    follow: str = "",
) -> Picture:
    """Draw the sets of devices that an allocation goes through."""
    moment = moment.replace("sick", "unhealthy")
    return current.draw_allocation(needed, mask, in_use, sick, reusable, plugin, moment, follow)
