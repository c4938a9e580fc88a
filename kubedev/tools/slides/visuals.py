"""The slides of a talk, and the figures, listings and text on them.

A talk is a slide deck that shows the key parts of one of the course's notebooks. `talk.py` chooses those parts.
"""

from dataclasses import dataclass, field
from typing import Any, Literal

__all__ = ["Chart", "Figure", "Line", "Listing", "Prose", "Slide", "Visual"]


@dataclass(frozen=True)
class Figure:
    """One diagram, in two forms.

    `svg` is an element to embed in a page, and it follows the page's theme. `file` is the text of a standalone SVG
    file, which also shows the title and the caption.
    """

    title: str
    caption: str
    svg: str
    file: str


@dataclass(frozen=True)
class Chart:
    """A plotly figure, as JSON data."""

    figure: dict[str, Any]


@dataclass(frozen=True)
class Line:
    """One line of a listing. A "marked" line is highlighted, and a "gap" stands for omitted lines."""

    text: str
    role: Literal["plain", "command", "marked", "gap"] = "plain"


@dataclass(frozen=True)
class Listing:
    """Source code or terminal output. `excerpt` is true if something was left out, and `phrases` are highlighted."""

    lines: tuple[Line, ...]
    language: Literal["terminal", "yaml", "python", "text"]
    excerpt: bool = False
    phrases: tuple[str, ...] = ()


@dataclass(frozen=True)
class Prose:
    """A list, a table, an image or a paragraph, as HTML."""

    html: str


Visual = Figure | Chart | Listing | Prose


@dataclass
class Slide:
    """One slide.

    Attributes:
        headline: The title. Like `lead` and `choices`, it may contain inline code in backticks.
        lead: A short text below the headline.
        choices: The possible answers to a question.
        correct: The index of the correct answer, on the slide that reveals it.
        notes: The speaker notes, as Markdown.
        cell: The ID of the notebook cell that the slide comes from.
        link: A web address to show on a title slide.
        step: The slide's place in a tour, such as "Step 3 of 6".
        later_headlines: The headlines of the further slides that this one becomes if the browser has to split it.
        default_headline: The headline that an instructor's heading replaced, such as the title of a diagram.
        version: On a lab's title slide, the Kubernetes version that the lab simulates.
    """

    kind: Literal["title", "diagram", "listing", "question", "answer", "text"]
    headline: str
    visuals: list[Visual] = field(default_factory=list)
    lead: str = ""
    choices: tuple[str, ...] = ()
    correct: int | None = None
    notes: list[str] = field(default_factory=list)
    cell: str = ""
    link: str = ""
    step: str = ""
    later_headlines: tuple[str, ...] = ()
    default_headline: str = ""
    version: str = ""
