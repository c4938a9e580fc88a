"""What a lab is made of: a cluster to drive, pictures with knobs, predictions, checks, slides.

What a notebook uses stands here. What only later cells need is imported when it is asked for, so that the first picture
does not wait for it: `pods` is how pods are written, `admin` what is done to a node by hand, `registration` plugins
that register by hand, `streams` what a plugin's stream makes of a node, `ends` how a stream ends on a real wire,
`allocate` what lab 04 explores, `numa` labs 05 and 06, `scheduling` what the scheduler decides,
`holdings` who holds which device, `cpus` who runs on which CPUs, `own` plugins of the reader's own, `pressure` a node
that runs short. Kinds of picture: `tray` how a pod's containers came by their devices, `restarts` what is left when a
kubelet has started again, `cycle` one pod's way through the scheduler, `curve` a score that is bent, `placements` where
pods went, `queueing` who waits in its queue, `victims` who has to go.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from kubedev.api.messages import Device
from kubedev.lab.check import (
    accepted,
    asks,
    check,
    holds,
    invariant,
    may_use,
    no_device_twice,
    one_plugin,
    only_healthy_devices,
    part_of,
    registered,
    runs,
    tried,
)
from kubedev.lab.explore import explore
from kubedev.lab.predict import predict
from kubedev.lab.session import KubeletConfig, Lab, manifests

if TYPE_CHECKING:
    from kubedev.lab import pods, scheduling
    from kubedev.lab.compare import both_ends, side_by_side
    from kubedev.lab.devices import allocate, holdings, own, registration, streams
    from kubedev.lab.devices import stream_ends as ends
    from kubedev.lab.node import admin, cpus, numa, pressure
    from kubedev.lab.node.machine import Machine, on
    from kubedev.lab.rows import listed
    from kubedev.lab.turning import turns
    from kubedev.views.devices import restart as restarts
    from kubedev.views.devices import tray
    from kubedev.views.scheduling import cycle, victims
    from kubedev.views.scheduling import placed as placements
    from kubedev.views.scheduling import queue as queueing
    from kubedev.views.scheduling import shape as curve

__all__ = [
    "Device",
    "KubeletConfig",
    "Lab",
    "Machine",
    "accepted",
    "admin",
    "allocate",
    "asks",
    "both_ends",
    "check",
    "cpus",
    "curve",
    "cycle",
    "ends",
    "explore",
    "holdings",
    "holds",
    "invariant",
    "listed",
    "manifests",
    "may_use",
    "no_device_twice",
    "numa",
    "on",
    "one_plugin",
    "only_healthy_devices",
    "own",
    "part_of",
    "placements",
    "pods",
    "predict",
    "pressure",
    "queueing",
    "registered",
    "registration",
    "restarts",
    "runs",
    "scheduling",
    "side_by_side",
    "streams",
    "tray",
    "tried",
    "turns",
    "victims",
]

_LATER = {
    "both_ends": "compare",
    "side_by_side": "compare",
    "listed": "rows",
    "Machine": "node.machine",
    "on": "node.machine",
    "turns": "turning",
}
_ROOMS = {
    "admin": "node.admin",
    "allocate": "devices.allocate",
    "cpus": "node.cpus",
    "ends": "devices.stream_ends",
    "holdings": "devices.holdings",
    "numa": "node.numa",
    "own": "devices.own",
    "pods": "pods",
    "pressure": "node.pressure",
    "registration": "devices.registration",
    "scheduling": "scheduling",
    "streams": "devices.streams",
}
_PICTURES = {
    "curve": "scheduling.shape",
    "cycle": "scheduling.cycle",
    "placements": "scheduling.placed",
    "queueing": "scheduling.queue",
    "restarts": "devices.restart",
    "tray": "devices.tray",
    "victims": "scheduling.victims",
}


def __getattr__(name: str) -> Any:
    if name in _LATER:
        return getattr(import_module(f"kubedev.lab.{_LATER[name]}"), name)
    if name in _ROOMS:
        return import_module(f"kubedev.lab.{_ROOMS[name]}")
    if name in _PICTURES:
        return import_module(f"kubedev.views.{_PICTURES[name]}")
    raise AttributeError(f"module 'kubedev.lab' has no attribute {name!r}")


def __dir__() -> list[str]:
    return __all__
