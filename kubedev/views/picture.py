"""A diagram as an immutable value, with positioned shapes (marks), a caption, tables and alt text.

Other modules build a `Picture` from a cluster's state, and `svg`, `patches` and `widgets.live` render it. A mark's
`key` identifies it from one step to the next, so a mark that keeps its key and changes its position is animated.
A mark's `action` is the message that is sent to Python when the user interacts with the mark (see `views.controls`).

Coordinates are in pixels, and `WIDTH` is the default width. The title and the caption appear above the diagram and
aren't marks.

Some fields have unusual names. They can't be renamed, because code written for earlier releases may read them:

- `sentence` is the caption.
- `tone` is the name of a color in `style.PALETTE`.
- `look` is the name of a style.
- `lit`, as a field or a style, means highlighted.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from kubedev.views.controls import Action, Control
from kubedev.views.style import SIZE_TEXT, WIDTH, DeviceState, text_width
from kubedev.views.texts import ui_text

__all__ = [
    "Band",
    "Box",
    "Cell",
    "Control",
    "Dot",
    "Dots",
    "Drawing",
    "Handle",
    "Line",
    "Look",
    "Mark",
    "Panel",
    "Picture",
    "Pill",
    "Point",
    "Table",
    "Text",
    "legend_marks",
    "make_table",
]

Point = tuple[float, float]
Look = Literal["plain", "lit", "muted", "dead", "mask", "impossible", "preferred"]
"""The style of a box.

"lit" is highlighted, and "muted" has no fill. "dead" and "impossible" have a dashed outline. "mask" is outlined in the
color that diagrams use for a set of NUMA nodes (a NUMA mask). "preferred" is outlined in the color that they use for
a preferred choice.
"""


@dataclass(frozen=True, slots=True)
class Panel:
    """A background that groups related marks, with a label in its top left corner."""

    key: str
    x: float
    y: float
    width: float
    height: float
    label: str = ""
    tooltip: str = ""


@dataclass(frozen=True, slots=True)
class Box:
    """A box for a component or an object, with a title and lines of text.

    The text is centered vertically unless `top` is true. `mono` sets the title in a monospace font.
    """

    key: str
    x: float
    y: float
    width: float
    height: float
    title: str
    lines: tuple[str, ...] = ()
    look: Look = "plain"
    mono: bool = False
    centred: bool = False
    top: bool = False
    tooltip: str = ""
    action: Action | str = ""


@dataclass(frozen=True, slots=True)
class Cell:
    """A square for a device or a CPU, styled according to its state. `starred` adds the star for a preferred device."""

    key: str
    x: float
    y: float
    size: float
    label: str
    state: DeviceState
    starred: bool = False
    lit: bool = False
    tooltip: str = ""
    action: Action | str = ""


@dataclass(frozen=True, slots=True)
class Text:
    """A line of text. `x` is its start, center or end, depending on `anchor`, and `y` is its baseline."""

    key: str
    x: float
    y: float
    text: str
    size: int = SIZE_TEXT
    tone: str = "ink"
    bold: bool = False
    mono: bool = False
    anchor: Literal["start", "middle", "end"] = "start"
    tooltip: str = ""


@dataclass(frozen=True, slots=True)
class Line:
    """A connector or divider through `points`, with an optional arrowhead at its end.

    The styles are "quiet" (gray), "faint" and "rule" (light gray), and "lit" and "strong" (thick, in the accent color).
    """

    key: str
    points: tuple[Point, ...]
    look: Literal["quiet", "lit", "faint", "rule", "strong"] = "quiet"
    dashed: bool = False
    arrow: bool = False


@dataclass(frozen=True, slots=True)
class Pill:
    """A filled, rounded label centered on (x, y). If `start` is set, the label moves in from that point."""

    key: str
    x: float
    y: float
    text: str
    tone: str = "accent"
    start: Point | None = None
    tooltip: str = ""


@dataclass(frozen=True, slots=True)
class Band:
    """A filled or outlined rectangle, such as a row's highlight, a bar, or an overlay for a NUMA mask."""

    key: str
    x: float
    y: float
    width: float
    height: float
    tone: str = "wash"
    radius: float = 8
    outlined: bool = False
    tooltip: str = ""


@dataclass(frozen=True, slots=True)
class Dot:
    """A single point, such as an event on a timeline."""

    key: str
    x: float
    y: float
    radius: float
    tone: str = "accent"


@dataclass(frozen=True, slots=True)
class Dots:
    """Many points in the same style, drawn as a single shape."""

    key: str
    points: tuple[Point, ...]
    radius: float
    tone: str = "accent"


@dataclass(frozen=True, slots=True)
class Handle:
    """A point that the user can drag or move with the arrow keys. Moving it sends `action` with the new `x` and `y`.

    Attributes:
        at: The current value on each of the two axes.
        low: The minimum value on each axis.
        high: The maximum value on each axis.
        step: The increment on each axis.
        unit: The number of pixels per unit on each axis. It is negative for an axis that points up.
    """

    key: str
    x: float
    y: float
    at: tuple[int, int]
    low: tuple[int, int]
    high: tuple[int, int]
    step: tuple[int, int]
    unit: Point
    action: Action
    tooltip: str = ""


@dataclass(frozen=True, slots=True)
class Drawing:
    """SVG that a `kubedev.views.drawing.Canvas` produced, in the coordinates of the whole picture."""

    key: str
    svg: str
    tooltip: str = ""
    action: Action = ()


Mark = Panel | Box | Cell | Text | Line | Pill | Band | Dot | Dots | Handle | Control | Drawing


@dataclass(frozen=True, slots=True)
class Table:
    """A diagram's data as rows of text."""

    caption: str
    columns: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]


@dataclass(frozen=True, slots=True)
class Picture:
    """A complete diagram, with a title, a caption (`sentence`), marks in drawing order, tables and alt text."""

    title: str
    sentence: str
    height: float
    marks: tuple[Mark, ...]
    tables: tuple[Table, ...]
    alt: str
    width: float = WIDTH


def make_table(name: str, columns: str, rows: Iterable[tuple[str, ...]]) -> Table:
    """Return a table whose caption and headings come from `texts/en.toml`.

    For example, `make_table("pods", "pod phase", rows)` takes its caption from the key `table.pods`, and its headings
    from `table.pod` and `table.phase`.
    """
    headings = tuple(ui_text(f"table.{column}") for column in columns.split())
    return Table(ui_text(f"table.{name}"), headings, tuple(rows))


def legend_marks(
    key: str, x: float, y: float, states: tuple[DeviceState, ...], *, preferred: bool = False
) -> list[Mark]:
    """Return a legend with each state's symbol and name, in a row that starts at `x` on the baseline `y`.

    If `preferred` is true, add an entry for the star on preferred devices.
    """
    marks: list[Mark] = []
    for state in states:
        marks.append(Cell(f"{key}/{state.value}", x, y - 13, 16, "", state))
        marks.append(Text(f"{key}/{state.value}/word", x + 23, y, state.word, tone="muted"))
        x += 23 + text_width(state.word) + 20
    if preferred:
        marks.append(Cell(f"{key}/preferred", x, y - 13, 16, "", DeviceState.FREE, starred=True))
        marks.append(Text(f"{key}/preferred/word", x + 27, y, ui_text("state.preferred"), tone="muted"))
    return marks
