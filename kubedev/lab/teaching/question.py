"""A multiple-choice prediction whose correct answer comes from the simulator."""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from html import escape
from typing import TYPE_CHECKING, Any

from kubedev.lab import progress_file
from kubedev.views.drawing import Diagram, text_width
from kubedev.views.drawing.card import heading_html
from kubedev.views.drawing.markup import block_html, inline_html, plain
from kubedev.views.lesson.page import lesson_card

if TYPE_CHECKING:
    from kubedev.views.lesson.widget import CardWidget

__all__ = ["AskedQuestion", "Choice", "Question"]

Data = Diagram | str | Sequence[Diagram | str]

_MAX_WIDTH_BESIDE = 520  # wider data goes above the choices instead of next to them
_CHOICE_PADDING = 72


@dataclass(frozen=True)
class Choice:
    """A possible answer. `value` is compared with the simulator's result, and `label` is what the reader sees.

    `feedback` is shown to a reader who picks this choice. It should name the likely misunderstanding.
    """

    value: object
    label: str
    feedback: str = ""


@dataclass(frozen=True)
class Question:
    """A question, its data and its choices. `answer` is the value that the simulator gave."""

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
        return [item for item in (*_items(self.data), *_items(self.after)) if isinstance(item, Diagram)]


class AskedQuestion:
    """A question in a notebook. It saves the reader's answers under `key`."""

    def __init__(self, key: str, question: Question) -> None:
        self.key = key
        self.question = question
        self._widget: CardWidget | None = None

    def answer(self, label: str) -> str:
        """Answer without the buttons, for example in a terminal, and return the explanation."""
        question = self.question
        choice = next((each for each in question.choices if label in (each.label, plain(each.label))), None)
        if choice is None:
            labels = ", ".join(repr(plain(each.label)) for each in question.choices)
            raise ValueError(f"unknown choice {label!r} (choose from {labels})")
        right = choice is question.correct
        progress_file.answered(self.key, {"answer": choice.label})
        progress_file.predicted(self.key, right)
        verdict = "Correct." if right else f"Correct answer: {question.correct.label}"
        return plain("\n".join(filter(None, (verdict, choice.feedback, question.explanation))))

    def html(self, *, reveal: bool = False) -> str:
        """Return the question's card. With `reveal`, it already shows the correct answer, as on an answer slide."""
        question = self.question

        def when(moment: str | int, content: str, style: str = "") -> str:
            visible = moment == ("after" if reveal else "before")
            return f'<div class="{style}" data-when="{moment}"{" hidden" * (not visible)}>{content}</div>'

        choices = feedback = ""
        for index, choice in enumerate(question.choices):
            right = choice is question.correct
            tag = (
                when("after", "Correct answer", "kdl-tag") if right else when(index, "Your answer", "kdl-tag")
            )
            choices += (
                f'<div class="kdl-choice{" kdl-correct" * right}"><label>'
                f'<input type="radio" name="choice"{" disabled" * reveal}>'
                f"<span>{inline_html(choice.label)}</span></label>{tag}</div>"
            )
            text = f"**That's right.** {choice.feedback}" if right else choice.feedback
            feedback += when(index, block_html(text))

        before, after = _items(question.data), _items(question.after)
        data_width = max(map(_width, (*before, *after)), default=0)
        beside = 0 < data_width <= _MAX_WIDTH_BESIDE
        data = when("before", _data_html(before)) + when("after", _data_html(after)) if after else ""
        data = data or (f"<div>{_data_html(before)}</div>" if before else "")
        widest = max(text_width(plain(choice.label), 15, bold=True) for choice in question.choices)
        long = (widest + _CHOICE_PADDING) * len(question.choices) > 1040 - (data_width if beside else 0)
        button = "Check my answer"
        body = (
            f'<form class="kdl-question{" kdl-beside" * beside}{" kdl-answered" * reveal}" onsubmit="return false" '
            f'autocomplete="off" style="--kd-data-width:{max(data_width, 340):.0f}px">'
            f'<div><div class="kdl-kicker">Make a prediction</div>'
            f"{heading_html(question.prompt, question.context)}</div>"
            + (f'<div class="kdl-data">{data}</div>' if data else "")
            + f'<div><div class="kdl-choices{" kdl-long" * long}" role="radiogroup" '
            f'aria-label="{escape(plain(question.prompt))}">{choices}</div>'
            f'<div class="kdl-explanation" aria-live="polite">{feedback}'
            f"{when('after', block_html(question.explanation))}</div>"
            f'<button type="button" class="kdl-button kdl-primary kdl-submit" aria-disabled="true"'
            f"{' hidden' * reveal}>{button}</button></div></form>"
        )
        return lesson_card("question", body, scripted=not reveal)

    def _receive(self, message: Mapping[str, Any]) -> None:
        self.answer(self.question.choices[message["choice"]].label)

    def _repr_mimebundle_(self, **_options: Any) -> dict[str, Any]:
        from kubedev.views.lesson.widget import CardWidget

        if self._widget is None:
            self._widget = CardWidget(self.html(), self._receive)
        return self._widget.bundle(self.html(), repr(self))

    def __repr__(self) -> str:
        question = self.question
        data = [
            item.description if isinstance(item, Diagram) else item.rstrip() for item in _items(question.data)
        ]
        choices = "\n".join(f"( ) {plain(choice.label)}" for choice in question.choices)
        return "\n\n".join(filter(None, (plain(question.prompt), plain(question.context), *data, choices)))


def _items(data: Data) -> Sequence[Diagram | str]:
    return [item for item in ([data] if isinstance(data, Diagram | str) else data) if item]


def _width(item: Diagram | str) -> float:
    if isinstance(item, Diagram):
        return item.canvas.width + 4
    return max(text_width(line, 13, mono=True) for line in item.split("\n")) + 40


def _data_html(items: Sequence[Diagram | str]) -> str:
    return "".join(
        item.drawing_html() if isinstance(item, Diagram) else f"<pre>{escape(item.strip(chr(10)))}</pre>"
        for item in items
    )
