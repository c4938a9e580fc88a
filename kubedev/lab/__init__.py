"""The parts that labs are built from: the simulated `Cluster`, and the interactive parts of a `Lesson`.

The interactive parts are tours (diagrams with several steps), explorers (diagrams with controls), questions, and checks
of the student's work. See labs/docs/writing-a-lab.md.

Each name is imported on first use, so that a notebook's first cell runs quickly.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from kubedev.compat.names import RENAMED

if TYPE_CHECKING:
    from kubedev.api.messages import Device
    from kubedev.compat.old_lab.session import Lab
    from kubedev.kubelet.config import KubeletConfig
    from kubedev.lab.cluster import Cluster
    from kubedev.lab.run.apply_manifest import manifests
    from kubedev.lab.teaching.checklist import Checklist, Requirement
    from kubedev.lab.teaching.controls import Options, Selection, Slider, Stepper, Toggle
    from kubedev.lab.teaching.exercise import Exercise, Mistake
    from kubedev.lab.teaching.lesson import Lesson
    from kubedev.lab.teaching.question import Choice, Question
    from kubedev.lab.teaching.scenario import Goal, Scenario
    from kubedev.lab.teaching.tour import Step
    from kubedev.lab.teaching.validation import find_problems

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
    "find_problems",
    "manifests",
]
__all__ += RENAMED[__name__]  # `from kubedev.lab import *` also provides the names from earlier releases.

_EXPORTS = {
    "Checklist": "lab.teaching.checklist",
    "Choice": "lab.teaching.question",
    "Cluster": "lab.cluster",
    "Device": "api.messages",
    "Exercise": "lab.teaching.exercise",
    "Goal": "lab.teaching.scenario",
    "KubeletConfig": "kubelet.config",
    "Lab": "compat.old_lab.session",
    "Lesson": "lab.teaching.lesson",
    "Mistake": "lab.teaching.exercise",
    "Options": "lab.teaching.controls",
    "Question": "lab.teaching.question",
    "Requirement": "lab.teaching.checklist",
    "Scenario": "lab.teaching.scenario",
    "Selection": "lab.teaching.controls",
    "Slider": "lab.teaching.controls",
    "Step": "lab.teaching.tour",
    "Stepper": "lab.teaching.controls",
    "Toggle": "lab.teaching.controls",
    "find_problems": "lab.teaching.validation",
    "manifests": "lab.run.apply_manifest",
}
"""The module that defines each public name, relative to `kubedev`."""

if not TYPE_CHECKING:  # A type checker that saw this function would accept any misspelled name.

    def __getattr__(name: str) -> Any:
        if name not in _EXPORTS:
            raise AttributeError(f"module 'kubedev.lab' has no attribute {name!r}")
        return getattr(import_module(f"kubedev.{_EXPORTS[name]}"), name)


def __dir__() -> list[str]:
    return sorted(_EXPORTS)
