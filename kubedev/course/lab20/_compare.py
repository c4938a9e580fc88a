"""Compare the reader's program with the simulator, and draw the result."""

from collections.abc import Callable
from typing import Any

from kubedev.api._words import format_count
from kubedev.course import load_lesson
from kubedev.course.lab20._program import describe_authors
from kubedev.course.lab20._rules import Account, explain
from kubedev.course.lab20._shrink import shrink
from kubedev.course.lab20._stories import Program, attempt, random_story, tell_with_simulator
from kubedev.lab import Exercise
from kubedev.lab.teaching.source import format_value
from kubedev.views.drawing import Canvas, Diagram, Table

_PER_ROW = 10
_MOST_STORIES = 200
_ENOUGH_DIFFERENCES = 2
"""Two stories shrink to a shorter one more often than a single story does."""
_WIDTH = 800
_COLUMNS = (("What happens", 30, 216), ("The program", 262, 262), ("kubedev", 536, 262))
"""Each column's heading, x coordinate and width."""


def compare(pod_class: type, kubelet_class: type, settle: Callable[..., Any], stories: int = 20) -> Diagram:
    """Tell random stories to your program and to kubedev. If they differ, show a short story and the broken rule.

    The stories are the same on every run.
    """
    if not (isinstance(stories, int) and 1 <= stories <= _MOST_STORIES):
        raise ValueError(f"`stories` must be a number from 1 to {_MOST_STORIES}, got {stories!r}")
    program = Program(pod_class, kubelet_class, settle)
    if account := _compare_registration(program):
        return _draw_difference(account)
    tellings, differing = [], []
    for number in range(1, stories + 1):
        tellings.append(tell_with_simulator(random_story(number), program))
        if tellings[-1].differs:
            differing.append(tellings[-1])
        if len(differing) == _ENOUGH_DIFFERENCES:
            break
    if differing:
        return _draw_difference(explain(shrink(differing, program)))
    total = sum(len(telling.story.steps) for telling in tellings)
    caption = (
        f"After each of the {total} steps, every node and every pod looked the same on both sides. "
        + describe_authors(kubelet_class, settle)
    )
    example = _table("Story 1", explain(tellings[0]))
    title = f"The program agrees with kubedev in {format_count(stories, 'random test')}"
    return Diagram(_draw_verdicts(stories), title, caption, tables=[example])


def _compare_registration(program: Program) -> Account | None:
    """Send lab 02's `Register` requests, most of which have something wrong with them."""
    exercise = load_lesson("02").exercises["check_register"]()
    assert isinstance(exercise, Exercise)
    for case, expected in exercise.cases:
        request, sockets = case["request"], case["sockets"]
        verdict, error = attempt(
            program.register, dict(request), {name: list(sockets[name]) for name in sockets}
        )
        if verdict != expected:
            step = f"A plugin sends {format_value(request, 200)}. It serves {format_value(sockets, 200)}."
            return Account(
                "",
                [(step, error or str(verdict), expected)],
                "it stops with an error" if error else "a plugin gets the wrong answer to `Register`",
                "The kubelet checks the version, the name, the dial and the options, in that order. "
                "Look at `register` and `check_register`.",
            )
    return None


def _draw_verdicts(stories: int) -> Canvas:
    canvas = Canvas(width=560)
    for index in range(stories):
        row, column = divmod(index, _PER_ROW)
        box = canvas.card(2 + 56 * column, 2 + 62 * row, 48, 54)
        canvas.text(box.cx, box.y + 14, str(index + 1), size=13, color="muted", anchor="middle")
        canvas.verdict(box.cx, box.y + 36, True)
    return canvas


def _draw_difference(account: Account) -> Diagram:
    canvas, top = Canvas(width=_WIDTH), 28.0
    # Keep the last column's width on a slide, which would otherwise shorten the lines under it.
    canvas.keep_scale("x", _COLUMNS[1][1], _WIDTH)
    for heading, x, _ in _COLUMNS:
        canvas.text(x, 12, heading, bold=True)
    for number, row in enumerate(account.rows, 1):
        is_last = number == len(account.rows)
        canvas.line((0, top), (_WIDTH, top), color="line")
        if is_last:
            canvas.verdict(12, top + 17, False)
        else:
            canvas.text(12, top + 17, str(number), size=13, color="muted", anchor="middle")
        top = max(_draw_cell(canvas, column, top + 7, text, is_last) for column, text in enumerate(row)) + 7
    caption = f"{account.rule}\n\nThis is the shortest story that we found. {account.setting}".strip()
    title = f"The program differs from kubedev: {account.fault}"
    return Diagram(canvas, title, caption, tables=[_table("The story", account)])


def _draw_cell(canvas: Canvas, column: int, top: float, text: str, differs: bool) -> float:
    """Draw one cell of the story, and return its bottom."""
    _, x, width = _COLUMNS[column]
    for line in text.splitlines():
        color = "unhealthy" if differs and column == 1 else "ink"
        top = canvas.paragraph(x, top, width, line[:300], size=13, color=color).bottom
    return top


def _table(title: str, account: Account) -> Table:
    rows = tuple(tuple(text.replace("`", "").replace("\n", "; ") for text in row) for row in account.rows)
    return Table(title, tuple(heading for heading, _, _ in _COLUMNS), rows)
