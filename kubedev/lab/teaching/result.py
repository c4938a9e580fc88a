"""The result of `lab.check`, which a student calls to check their work. It is displayed as HTML or as plain text."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from html import escape
from typing import Any, Literal

from kubedev.views.drawing import Diagram
from kubedev.views.drawing.card import details_html, heading_html
from kubedev.views.drawing.markup import block_html, inline_html, strip_markup
from kubedev.views.lesson.page import lesson_card

__all__ = ["CheckResult", "DetailRow", "Status"]

Status = Literal["passed", "failed", "unfinished", "error", "refused"]
"""The status of a check.

"unfinished" means that the student hasn't attempted the exercise yet. "error" means that their function raised an
exception, looped forever or had the wrong parameters. "refused" means that `lab.check` was given something that it
can't check.
"""

_MAX_CODE_LENGTH = 3000


@dataclass(frozen=True)
class DetailRow:
    """One row in the description of a test case. It has a label, followed by code, a sentence or both.

    The row is green if `good` is true, orange if it is false, and plain if it is None.
    """

    label: str
    code: str = ""
    sentence: str = ""
    good: bool | None = None

    @property
    def shown_code(self) -> str:
        """The code, cut off if it is very long."""
        return self.code if len(self.code) <= _MAX_CODE_LENGTH else self.code[:_MAX_CODE_LENGTH] + "…"


@dataclass(frozen=True, repr=False, kw_only=True)
class CheckResult:
    """The result of `lab.check`. It displays itself in a notebook, and `passed` says whether the exercise is solved.

    Work is checked against either test cases or goals. A test case is one call to the student's function, and `cases`
    says whether each one passed. A goal is a requirement in words, and `goals` holds (text, whether it is met) pairs.
    `details` describes the one case that is shown in detail. `after_pass` shows the student's work in action.

    The card offers the `solution` only if `attempted` is true, and opening it calls `on_solution_opened`.
    """

    status: Status
    title: str
    message: str = ""
    cases: Sequence[bool] = ()
    goals: Sequence[tuple[str, bool]] = ()
    case_title: str = ""
    details: Sequence[DetailRow] = ()
    diagram: Diagram | None = None
    hints: Sequence[str] = ()
    solution: str = ""
    after_pass: Diagram | str = ""
    attempted: bool = True
    first_hint_fits: bool = True
    on_solution_opened: Callable[[], None] | None = field(default=None, compare=False)

    @property
    def passed(self) -> bool:
        """Whether every case or goal passed."""
        return self.status == "passed"

    def __bool__(self) -> bool:
        return self.passed

    @property
    def _shows_first_hint(self) -> bool:
        """Whether the first hint is visible without a click.

        It is visible only after a real attempt has failed. Otherwise, a student who ran all of the notebook's cells
        would see the hint before trying the exercise. It also stays folded unless `first_hint_fits` the failure.
        """
        return self.status == "failed" and bool(self._further_hints) and self.first_hint_fits

    @property
    def _further_hints(self) -> list[str]:
        """The hints, without one that the card already shows as its message."""
        return [hint for hint in self.hints if hint != self.message]

    def _repr_html_(self) -> str:
        squares = "<i></i>" * sum(self.cases) + '<i class="kdl-failed"></i>' * self.cases.count(False)
        progress = f'<div class="kdl-cases" aria-hidden="true">{squares}</div>' if squares else ""
        title = f"✓ {self.title}" if self.passed else self.title
        heading = (
            f'<div class="kdl-result kdl-{self.status}-result"><div>{heading_html(title, self.message)}</div>'
        )
        parts = (self._goals_html(), self._case_html(), self._after_pass_html(), self._help_html())
        return lesson_card("check", f"{heading}{progress}</div>{''.join(parts)}")

    def _repr_mimebundle_(self, **_options: Any) -> dict[str, Any]:
        """Display the card as a widget if the kernel has to hear that the solution was opened."""
        html, opened = self._repr_html_(), self.on_solution_opened
        if opened is None:
            return {"text/html": html, "text/plain": repr(self)}
        from kubedev.views.lesson.widget import CardWidget

        return CardWidget(html, lambda _message: opened()).bundle(html, repr(self))

    def _after_pass_html(self) -> str:
        shown = self.after_pass
        if isinstance(shown, str):
            body = block_html(shown)
        else:
            body = heading_html(shown.title, shown.caption) + shown.drawing_html() + shown.other_views_html()
        return f'<div class="kdl-after-pass">{body}</div>' if body else ""

    def _goals_html(self) -> str:
        rows = "".join(
            f'<div class="kdl-value kdl-{"good" if met else "bad"}">'
            f"<b>{'✓ Goal met' if met else '✕ Goal not met'}</b><span>{inline_html(goal)}</span></div>"
            for goal, met in self.goals
        )
        return f'<div class="kdl-goals">{rows}</div>' if rows else ""

    def _case_html(self) -> str:
        if not self.details:
            return ""
        rows = ""
        for detail in self.details:
            rows += f"<span>{escape(detail.label)}</span>"
            if detail.good is None:
                rows += f"<pre>{escape(detail.shown_code)}</pre>"
            else:
                code = f"<code>{escape(detail.shown_code)}</code>" if detail.code else ""
                sentence = f"<span>{inline_html(detail.sentence)}</span>" if detail.sentence else ""
                rows += (
                    f'<div class="kdl-value kdl-{"good" if detail.good else "bad"}">{code}{sentence}</div>'
                )
        figure = ""
        if self.diagram is not None:
            title = f"<b>{inline_html(self.diagram.title)}</b>" if self.diagram.title else ""
            caption = f'<div class="kdl-note">{block_html(self.diagram.caption)}</div>'
            figure = (
                f'<div class="kdl-figure" style="width:{self.diagram.canvas.width + 36:g}px">'
                f"{title}{caption}{self.diagram.drawing_html()}</div>"
            )
        details_html = f'<div class="kdl-facts"><b>{escape(self.case_title)}</b>{rows}</div>'
        return f'<div class="kdl-case">{details_html}{figure}</div>'

    def _help_html(self) -> str:
        hints = ""
        for index, hint in reversed(list(enumerate(self._further_hints))):
            hints = f'<div class="kdl-hint"><b>Hint</b><div>{block_html(hint)}</div></div>{hints}'
            if index or not self._shows_first_hint:
                hints = details_html("Another hint" if index else "Show a hint", hints)
        summary = "Compare with our solution" if self.passed else "Show the solution"
        solution = ""
        if self.solution and self.attempted:
            solution = details_html(summary, f"<pre data-solution>{escape(self.solution)}</pre>")
        elif self.solution:
            solution = '<div class="kdl-note">You can see our solution after your first attempt.</div>'
        return f'<div class="kdl-help">{hints}{solution}</div>' if hints or solution else ""

    def __repr__(self) -> str:
        lines = [strip_markup(self.title), strip_markup(self.message)]
        lines += [f"[{'x' if met else ' '}] {strip_markup(goal)}" for goal, met in self.goals]
        lines.append(self.case_title)
        for detail in self.details:
            text = "\n".join(filter(None, (detail.shown_code, strip_markup(detail.sentence))))
            lines.append(f"  {detail.label + ':':<10}" + text.replace("\n", "\n" + " " * 12))
        lines.append(
            strip_markup(self.after_pass) if isinstance(self.after_pass, str) else repr(self.after_pass)
        )
        if self._shows_first_hint:
            lines.append(f"Hint: {strip_markup(self._further_hints[0])}")
        return "\n".join(filter(None, lines))
