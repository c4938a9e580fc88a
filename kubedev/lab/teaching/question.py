"""A multiple-choice question that asks the student for a prediction. The correct answer comes from the simulator."""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from html import escape
from typing import TYPE_CHECKING, Any

from kubedev.lab import progress_file
from kubedev.views.drawing import WIDTH, Diagram, text_width
from kubedev.views.drawing.card import heading_html
from kubedev.views.drawing.markup import block_html, inline_html, strip_markup
from kubedev.views.lesson.page import lesson_card

if TYPE_CHECKING:
    from kubedev.views.lesson.widget import CardWidget

__all__ = ["AskedQuestion", "Choice", "Question"]

Data = Diagram | str | Sequence[Diagram | str]

_MAX_WIDTH_BESIDE = 520  # In pixels. Wider diagrams and text go above the choices instead of next to them.
_CHOICE_PADDING = 94


@dataclass(frozen=True)
class Choice:
    """A possible answer. `value` is compared with the simulator's result, and `label` is what the student sees.

    `feedback` is shown to a student who picks this choice. It should name the likely misunderstanding.
    """

    value: object
    label: str
    feedback: str = ""


@dataclass(frozen=True)
class Question:
    """A multiple-choice question. `answer` is the correct value, as computed by the simulator.

    `data` holds the diagrams or text to show with the question. `after` optionally holds other diagrams or text, which
    replace `data` once the student has answered.
    """

    prompt: str
    _: KW_ONLY
    choices: Sequence[Choice]
    answer: object
    explanation: str
    context: str = ""
    data: Data = ()
    after: Data = ()

    def __post_init__(self) -> None:
        if len({choice.label for choice in self.choices}) != max(len(self.choices), 2):
            raise ValueError(f"{self.prompt!r} needs at least two choices, each with its own label")
        values = [choice.value for choice in self.choices]
        if values.count(self.answer) != 1:
            raise ValueError(
                f"the answer to {self.prompt!r} is {self.answer!r}, which must match exactly one of {values!r}"
            )
        for choice in self.choices:
            if choice is not self.correct and not choice.feedback:
                raise ValueError(f"the wrong choice {choice.label!r} of {self.prompt!r} needs feedback")

    @property
    def correct(self) -> Choice:
        """The choice that matches the simulator's result."""
        return next(choice for choice in self.choices if choice.value == self.answer)

    @property
    def diagrams(self) -> list[Diagram]:
        """The diagrams shown before and after answering."""
        return [
            item for item in (*_data_items(self.data), *_data_items(self.after)) if isinstance(item, Diagram)
        ]


class AskedQuestion:
    """A question that is displayed in a notebook. It saves the student's answers in the progress file under `key`.

    If the question is displayed again, it still shows the student's answer, even in another kernel. That matters
    because clicking a choice selects the cell, so the student's next Shift+Enter runs the cell a second time.
    """

    def __init__(self, key: str, question: Question) -> None:
        self.key = key
        self.question = question
        saved, labels = (
            progress_file.load_answer(key).get("answer"),
            [each.label for each in question.choices],
        )
        self._chosen = labels.index(saved) if saved in labels else None
        self._widget: CardWidget | None = None

    def answer(self, label: str) -> str:
        """Answer without the buttons, for example in a terminal, and return the explanation."""
        question = self.question
        choice = next(
            (
                candidate
                for candidate in question.choices
                if label in (candidate.label, strip_markup(candidate.label))
            ),
            None,
        )
        if choice is None:
            labels = ", ".join(repr(strip_markup(candidate.label)) for candidate in question.choices)
            raise ValueError(f"unknown choice {label!r} (choose from {labels})")
        is_correct = choice is question.correct
        progress_file.save_first_answer(self.key, choice.label, is_correct)
        progress_file.update_entry(self.key, answer=choice.label)
        self._chosen = question.choices.index(choice)
        if self._widget is not None:
            self._widget.html = self._answered_html()
        verdict = "Correct." if is_correct else f"Correct answer: {question.correct.label}"
        return strip_markup("\n".join(filter(None, (verdict, choice.feedback, question.explanation))))

    def html(self, *, reveal: bool = False) -> str:
        """Return the HTML of the unanswered question. If `reveal` is true, show the correct answer, as a slide does."""
        return _Card(self.question, answered=reveal).html(interactive=not reveal)

    def _answered_html(self) -> str:
        return _Card(self.question, self._chosen is not None, self._chosen).html(interactive=True)

    def _receive(self, message: Mapping[str, Any]) -> None:
        self.answer(self.question.choices[message["choice"]].label)

    def _repr_mimebundle_(self, **_options: Any) -> dict[str, Any]:
        from kubedev.views.lesson.widget import CardWidget

        self._widget = CardWidget(self._answered_html(), self._receive)
        return self._widget.bundle(self.html(), repr(self))

    def __repr__(self) -> str:
        question = self.question
        data = [
            item.description if isinstance(item, Diagram) else item.rstrip()
            for item in _data_items(question.data)
        ]
        choices = "\n".join(f"( ) {strip_markup(choice.label)}" for choice in question.choices)
        return "\n\n".join(
            filter(None, (strip_markup(question.prompt), strip_markup(question.context), *data, choices))
        )


@dataclass(frozen=True)
class _Card:
    """A question's HTML. It includes the views before and after answering, and question.js switches between them."""

    question: Question
    answered: bool
    chosen: int | None = None

    def html(self, *, interactive: bool) -> str:
        question = self.question
        data_width = max(
            map(_item_width, (*_data_items(question.data), *_data_items(question.after))), default=0
        )
        beside = 0 < data_width <= _MAX_WIDTH_BESIDE
        classes = "kdl-question"
        if beside:
            classes += " kdl-beside"
        if self.answered:
            classes += " kdl-answered"
        body = (
            f'<form class="{classes}" onsubmit="return false" autocomplete="off" '
            f'style="--kd-data-width:{max(data_width, 340):.0f}px">'
            '<div><div class="kdl-kicker">Make a prediction</div>'
            f"{heading_html(question.prompt, question.context)}</div>{self._data_html()}"
            f"<div>{self._choices_html(WIDTH - data_width * beside)}{self._explanation_html()}"
            f"{self._button_html() if interactive else ''}</div></form>"
        )
        return lesson_card("question", body, scripted=interactive)

    def _show_when(self, moment: str | int, content: str, classes: str = "") -> str:
        """Wrap HTML that is only visible at a certain moment.

        `moment` is "before" for HTML that is visible until the student answers, and "after" for HTML that appears then.
        It can also be the index of a choice, for HTML that only appears if the student picked that choice.
        """
        visible = moment in (("after", self.chosen) if self.answered else ("before",))
        # JupyterLab removes `hidden` from an untrusted notebook, but it keeps this style.
        style = "" if visible else ' style="display:none"'
        return f'<div class="{classes}" data-when="{moment}"{style}>{content}</div>'

    def _data_html(self) -> str:
        before, after = (_data_html(_data_items(data)) for data in (self.question.data, self.question.after))
        if after:
            return f'<div class="kdl-data">{self._show_when("before", before)}{self._show_when("after", after)}</div>'
        return f'<div class="kdl-data"><div>{before}</div></div>' if before else ""

    def _choices_html(self, available_width: float) -> str:
        question, choices = self.question, ""
        for index, choice in enumerate(question.choices):
            is_correct = choice is question.correct
            tag = self._show_when(
                "after" if is_correct else index, "Correct answer" if is_correct else "Your answer", "kdl-tag"
            )
            state = " disabled" if self.answered else ""
            if index == self.chosen:
                state += " checked"
            classes = "kdl-choice kdl-correct" if is_correct else "kdl-choice"
            choices += (
                f'<div class="{classes}"><label><input type="radio" name="choice"{state}>'
                f"<span>{inline_html(choice.label)}</span></label>{tag}</div>"
            )
        widest = max(text_width(strip_markup(choice.label), 15, bold=True) for choice in question.choices)
        stacked = (widest + _CHOICE_PADDING) * len(question.choices) > available_width
        label = escape(strip_markup(question.prompt))
        classes = "kdl-choices kdl-long" if stacked else "kdl-choices"
        return f'<div class="{classes}" role="radiogroup" aria-label="{label}">{choices}</div>'

    def _explanation_html(self) -> str:
        parts = []
        for index, choice in enumerate(self.question.choices):
            verdict = "**That's right.** " if choice is self.question.correct else "**Not quite right.** "
            parts.append(self._show_when(index, block_html(verdict + choice.feedback)))
        parts.append(self._show_when("after", block_html(self.question.explanation)))
        return f'<div class="kdl-explanation" aria-live="polite">{"".join(parts)}</div>'

    def _button_html(self) -> str:
        if self.answered:
            is_correct = (
                self.chosen is not None and self.question.choices[self.chosen] is self.question.correct
            )
            label = "Clear my answer" if is_correct else "Try again"
            return f'<button type="button" class="kdl-button kdl-submit">{label}</button>'
        attributes = 'class="kdl-button kdl-submit kdl-primary" aria-disabled="true"'
        return f'<button type="button" {attributes}>Check my answer</button>'


def _data_items(data: Data) -> Sequence[Diagram | str]:
    return [item for item in ([data] if isinstance(data, Diagram | str) else data) if item]


def _item_width(item: Diagram | str) -> float:
    if isinstance(item, Diagram):
        return item.canvas.width + 4
    return max(text_width(line, 13, mono=True) for line in item.split("\n")) + 40


def _data_html(items: Sequence[Diagram | str]) -> str:
    return "".join(
        item.drawing_html() if isinstance(item, Diagram) else f"<pre>{escape(item.strip(chr(10)))}</pre>"
        for item in items
    )
