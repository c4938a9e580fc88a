"""Draw how the reader's program compares with the simulator."""

from collections.abc import Callable, Mapping
from typing import Any

from kubedev.course.lab20._stories import Program, Story, tell
from kubedev.views.drawing import Canvas, Diagram, Table

_PER_ROW = 10
_MOST_STORIES = 200


def compare(pod_class: type, kubelet_class: type, settle: Callable[..., Any], stories: int = 20) -> Diagram:
    """Tell random stories to your program and to kubedev, and show the shortest one in which they disagree.

    The stories are the same on every run. "Show as a table" lists the steps of the one that is shown.
    """
    if not (isinstance(stories, int) and 1 <= stories <= _MOST_STORIES):
        raise ValueError(f"`stories` must be a number from 1 to {_MOST_STORIES}, got {stories!r}")
    program = Program(pod_class, kubelet_class, settle)
    return _draw({number: tell(program, number) for number in range(1, stories + 1)})


def _draw(stories: Mapping[int, Story]) -> Diagram:
    canvas = Canvas(width=560)
    bottom = 0.0
    for index, (number, story) in enumerate(stories.items()):
        row, column = divmod(index, _PER_ROW)
        box = canvas.card(
            2 + 56 * column, 2 + 62 * row, 48, 54, color="unhealthy" if story.difference else None
        )
        canvas.text(box.cx, box.y + 14, str(number), size=13, color="muted", anchor="middle")
        canvas.verdict(box.cx, box.y + 36, story.difference is None)
        bottom = box.bottom
    differing = [number for number, story in stories.items() if story.difference]
    number = min(differing, key=lambda number: len(stories[number].steps), default=1)
    story = stories[number]
    steps = tuple((str(index), step.replace("`", "")) for index, step in enumerate(story.steps, 1))
    tables = [Table(f"Story {number}, with the policy {story.policy}", ("Step", "What happens"), steps)]
    if story.difference is None:
        total = sum(len(story.steps) for story in stories.values())
        caption = f"After each of the {total} steps, every node and every pod looked the same on both sides."
        return Diagram(canvas, "Your program agrees with kubedev in every story", caption, tables=tables)

    top = bottom + 16
    for label, text in zip(("Your program", "kubedev"), story.difference, strict=True):
        canvas.text(2, top + 10, label, bold=True, color="ink" if label == "kubedev" else "unhealthy")
        top = canvas.paragraph(120, top, 436, text[:300]).bottom + 8
    caption = (
        f"Story {number} shows the difference first, at step {len(story.steps)}. {story.steps[-1] if steps else ''} "
        "Click **Show as a table** to see the steps before it."
    )
    title = f"Your program differs from kubedev in {len(differing)} of {len(stories)} stories"
    return Diagram(canvas, title, caption, tables=tables)
