"""The parts of a talk: slides, and the visuals on them."""

from dataclasses import dataclass, field
from typing import Any, Literal

__all__ = ["Chart", "Figure", "Line", "Listing", "Prose", "Slide", "Visual"]


@dataclass(frozen=True)
class Figure:
    """A drawing. `svg` follows the page's theme, and `file` is a complete SVG file with the title and caption."""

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
    """One line of a listing."""

    text: str
    role: Literal["plain", "command", "marked", "gap"] = "plain"


@dataclass(frozen=True)
class Listing:
    """Source code or terminal output. It is an `excerpt` if lines were left out."""

    lines: tuple[Line, ...]
    language: Literal["terminal", "yaml", "python", "text"]
    excerpt: bool = False


@dataclass(frozen=True)
class Prose:
    """A list, a table, an image or a paragraph, as HTML."""

    html: str


Visual = Figure | Chart | Listing | Prose


@dataclass
class Slide:
    """One slide. `headline`, `lead` and `choices` may contain `code`, and `notes` are Markdown."""

    kind: Literal["title", "diagram", "listing", "question", "answer", "text"]
    headline: str
    visuals: list[Visual] = field(default_factory=list)
    lead: str = ""
    choices: tuple[str, ...] = ()
    correct: int | None = None
    notes: list[str] = field(default_factory=list)
    cell: str = ""
