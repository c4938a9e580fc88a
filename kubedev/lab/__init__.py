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
from kubedev.lab.cluster import Cluster
from kubedev.lab.explore import explore
from kubedev.lab.predict import predict
from kubedev.lab.session import KubeletConfig, Lab, manifests

if TYPE_CHECKING:
    from kubedev.lab import pods, scheduling
    from kubedev.lab.compare import both_ends, side_by_side
    from kubedev.lab.devices import allocate, holdings, registration, streams
    from kubedev.lab.devices import custom_plugin as own
    from kubedev.lab.devices import stream_ends as ends
    from kubedev.lab.node import admin, cpus, numa, pressure
    from kubedev.lab.node.machine import Machine, on
    from kubedev.lab.stepper import turns
    from kubedev.lab.tables import listed
    from kubedev.lab.teaching.checklist import Checklist, Requirement
    from kubedev.lab.teaching.controls import Options, Selection, Slider, Stepper, Toggle
    from kubedev.lab.teaching.exercise import Exercise, Mistake
    from kubedev.lab.teaching.lesson import Lesson
    from kubedev.lab.teaching.question import Choice, Question
    from kubedev.lab.teaching.scenario import Goal, Scenario
    from kubedev.lab.teaching.tour import Step
    from kubedev.lab.teaching.validation import find_problems
    from kubedev.views.devices import device_reuse as tray
    from kubedev.views.devices import restart as restarts
    from kubedev.views.scheduling import cycle
    from kubedev.views.scheduling import placement_cases as placements
    from kubedev.views.scheduling import preemption as victims
    from kubedev.views.scheduling import queue as queueing
    from kubedev.views.scheduling import score_curve as curve

__all__ = [
    "Checklist",
    "Choice",
    "Cluster",
    "Device",
    "Exercise",
    "Goal",
    "KubeletConfig",
    "Lab",
    "Lesson",
    "Machine",
    "Mistake",
    "Options",
    "Question",
    "Requirement",
    "Scenario",
    "Selection",
    "Slider",
    "Step",
    "Stepper",
    "Toggle",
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
    "find_problems",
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

_LAZY_NAMES = {
    "Checklist": "teaching.checklist",
    "Requirement": "teaching.checklist",
    "Options": "teaching.controls",
    "Selection": "teaching.controls",
    "Slider": "teaching.controls",
    "Stepper": "teaching.controls",
    "Toggle": "teaching.controls",
    "Exercise": "teaching.exercise",
    "Mistake": "teaching.exercise",
    "Lesson": "teaching.lesson",
    "Choice": "teaching.question",
    "Question": "teaching.question",
    "Goal": "teaching.scenario",
    "Scenario": "teaching.scenario",
    "Step": "teaching.tour",
    "find_problems": "teaching.validation",
    "both_ends": "compare",
    "side_by_side": "compare",
    "listed": "tables",
    "Machine": "node.machine",
    "on": "node.machine",
    "turns": "stepper",
}
_LAZY_MODULES = {
    "admin": "node.admin",
    "allocate": "devices.allocate",
    "cpus": "node.cpus",
    "ends": "devices.stream_ends",
    "holdings": "devices.holdings",
    "numa": "node.numa",
    "own": "devices.custom_plugin",
    "pods": "pods",
    "pressure": "node.pressure",
    "registration": "devices.registration",
    "scheduling": "scheduling",
    "streams": "devices.streams",
}
_LAZY_VIEWS = {
    "curve": "scheduling.score_curve",
    "cycle": "scheduling.cycle",
    "placements": "scheduling.placement_cases",
    "queueing": "scheduling.queue",
    "restarts": "devices.restart",
    "tray": "devices.device_reuse",
    "victims": "scheduling.preemption",
}


def __getattr__(name: str) -> Any:
    if name in _LAZY_NAMES:
        return getattr(import_module(f"kubedev.lab.{_LAZY_NAMES[name]}"), name)
    if name in _LAZY_MODULES:
        return import_module(f"kubedev.lab.{_LAZY_MODULES[name]}")
    if name in _LAZY_VIEWS:
        return import_module(f"kubedev.views.{_LAZY_VIEWS[name]}")
    raise AttributeError(f"module 'kubedev.lab' has no attribute {name!r}")


def __dir__() -> list[str]:
    return __all__
