"""A guided tour: diagrams that the student steps through with Back and Next."""

from collections.abc import Iterable
from dataclasses import dataclass
from html import escape

from kubedev.views.drawing import Diagram
from kubedev.views.drawing.card import heading_html
from kubedev.views.lesson.page import lesson_card

__all__ = ["Step", "Tour"]


@dataclass(frozen=True)
class Step:
    """One step of a tour. The `label` goes under the progress bar, and the diagram has the title and caption."""

    label: str
    diagram: Diagram


class Tour:
    """A sequence of steps. The cell's output contains all of them, so Back and Next work without a kernel."""

    def __init__(self, steps: Iterable[Step]) -> None:
        self.steps = tuple(steps)
        if not self.steps:
            raise ValueError("a tour needs at least one step")

    def _repr_html_(self) -> str:
        steps = progress = ""
        for number, step in enumerate(self.steps, 1):
            diagram, first = step.diagram, number == 1
            classes = "kdl-step kdl-current" if first else "kdl-step"
            steps += (
                f'<div class="{classes}"><div class="kdl-step-heading">'
                f'<div class="kdl-note">Step {number} of {len(self.steps)}</div>'
                f"{heading_html(diagram.title, diagram.caption)}</div>"
                f"{diagram.drawing_html()}{diagram.other_views_html()}</div>"
            )
            state = ' class="kdl-reached" aria-current="step"' if first else ""
            progress += f'<div role="listitem"{state}>{escape(step.label)}</div>'
        only_step = str(len(self.steps) == 1).lower()
        body = (
            f'<div class="kdl-steps">{steps}</div><div class="kdl-tour-controls">'
            '<button type="button" class="kdl-button" data-move="-1" aria-disabled="true">Back</button>'
            f'<div class="kdl-progress" role="list">{progress}</div>'
            f'<button type="button" class="kdl-button kdl-primary" data-move="1" aria-disabled="{only_step}">'
            'Next</button></div><div class="kdl-spoken" role="status"></div>'
        )
        return lesson_card("tour", body, scripted=True)

    def __repr__(self) -> str:
        count = len(self.steps)
        return "\n\n".join(f"Step {n} of {count}: {step.diagram!r}" for n, step in enumerate(self.steps, 1))
