"""The base class for the parts of a diagram, and the simplest parts, such as text, spacing and controls.

`grammar.py` arranges parts in rows and columns. Laying out a part produces a `Block`, and drawing a block produces
marks, which are the positioned shapes that `picture.py` defines.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import accumulate
from typing import Literal

from kubedev.views.controls import Control, ControlSpec, control_size
from kubedev.views.picture import Mark, Table, Text
from kubedev.views.style import SIZE_TEXT, text_width, wrap_text

__all__ = [
    "Block",
    "CachedPart",
    "ControlPart",
    "HiddenTable",
    "Label",
    "Part",
    "Space",
    "Wrapper",
    "line_height",
    "stack_blocks",
    "text_mark",
]

_MIN_WRAP_WIDTH = 90.0  # Text that wraps in fewer pixels than this is hard to read.


@dataclass(frozen=True, slots=True)
class Block:
    """A part that has been laid out for a width. `draw(x, y, height)` yields its marks, stretched to `height`."""

    height: float
    draw: Callable[[float, float, float], Iterator[Mark]]


class Part:
    """An element in a diagram's layout tree."""

    __slots__ = ()

    def layout(self, width: float, key: str) -> Block:
        """Lay out the part for `width`. The keys of its marks start with `key`."""
        raise NotImplementedError

    def min_width(self) -> float:
        """Return the minimum width. If less room is available, the part should get a row of its own."""
        return 0.0

    def preferred_width(self) -> float:
        """Return the preferred width."""
        return self.min_width()

    def parts(self) -> tuple["Part", ...]:
        """Return the child parts."""
        return ()

    def cell_text(self) -> str:
        """Return the part's contents as text for a table cell."""
        return " ".join(text for part in self.parts() if (text := part.cell_text()))

    def alt_text(self) -> str:
        """Return a description of the part for the diagram's alt text."""
        return ", ".join(text for part in self.parts() if (text := part.alt_text()))

    def tables(self) -> tuple[Table, ...]:
        """Return the part's data as tables."""
        return tuple(table for part in self.parts() for table in part.tables())


def line_height(size: int = SIZE_TEXT) -> float:
    """Return the distance between two lines of text, in pixels."""
    return float(round(size * 1.29))


class CachedPart(Part):
    """The base class for parts that cache their layout and marks, because later diagrams may reuse them."""

    def __init__(self) -> None:
        self._layouts: dict[tuple[float, str], Block] = {}

    def layout(self, width: float, key: str) -> Block:
        if (width, key) not in self._layouts:
            block = self._layout(width, key)
            marks = lru_cache(4)(lambda *arguments: tuple(block.draw(*arguments)))
            self._layouts[width, key] = Block(block.height, lambda x, y, height: iter(marks(x, y, height)))
        return self._layouts[width, key]

    def _layout(self, width: float, key: str) -> Block:
        raise NotImplementedError


class Wrapper(Part):
    """The base class for wrappers, which delegate to a single child part by default."""

    def __init__(self, part: Part) -> None:
        self.part = part

    def parts(self) -> tuple[Part, ...]:
        return (self.part,)

    def layout(self, width: float, key: str) -> Block:
        return self.part.layout(width, key)

    def min_width(self) -> float:
        return self.part.min_width()

    def preferred_width(self) -> float:
        return self.part.preferred_width()


@dataclass(frozen=True, slots=True)
class Label(Part):
    """Text that wraps and is never truncated.

    `tone` is the name of its color, and `key` identifies it from one step of the diagram to the next.
    """

    text: str
    tone: str = "ink"
    bold: bool = False
    mono: bool = False
    size: int = SIZE_TEXT
    anchor: Literal["start", "middle", "end"] = "start"
    tooltip: str = ""
    key: str = ""

    def layout(self, width: float, key: str) -> Block:
        lines = wrap_text(self.text, width, self.size, bold=self.bold, mono=self.mono)
        line_step, x_offset = (
            line_height(self.size),
            {"start": 0.0, "middle": width / 2, "end": width}[self.anchor],
        )

        def draw(x: float, y: float, _height: float) -> Iterator[Mark]:
            for number, line in enumerate(lines):
                line_key = f"{self.key or key}/{number}" if number else self.key or key
                yield Text(
                    line_key, x + x_offset, y + line_step * number + line_step * 0.74, line,
                    self.size, self.tone, self.bold, self.mono, self.anchor, self.tooltip,
                )  # fmt: skip

        return Block(line_step * len(lines), draw)

    def min_width(self) -> float:
        return min(_MIN_WRAP_WIDTH, self.preferred_width())

    def preferred_width(self) -> float:
        return text_width(self.text, self.size, bold=self.bold, mono=self.mono) + 1

    def cell_text(self) -> str:
        return self.text


@dataclass(frozen=True, slots=True)
class Space(Part):
    """Empty space. `high` is its height in a column, and `wide` is its width in a row, both in pixels."""

    height: float = 0.0
    width: float = 0.0

    def layout(self, width: float, key: str) -> Block:
        return Block(self.height, lambda _x, _y, _height: iter(()))

    def min_width(self) -> float:
        return self.width


@dataclass(frozen=True, slots=True)
class HiddenTable(Part):
    """A table that accompanies the diagram without being drawn. It holds the details and numbers that don't fit."""

    table: Table

    def layout(self, width: float, key: str) -> Block:
        return Block(0, lambda _x, _y, _height: iter(()))

    def tables(self) -> tuple[Table, ...]:
        return (self.table,)


@dataclass(frozen=True, slots=True)
class ControlPart(Part):
    """A part that shows a control at its natural width. `what` is the control, such as a `Button`."""

    control: ControlSpec
    key: str = ""
    tooltip: str = ""

    def layout(self, width: float, key: str) -> Block:
        natural_width, control_height = control_size(self.control)

        def draw(x: float, y: float, _height: float) -> Iterator[Mark]:
            yield Control(
                self.key or key, x, y, min(natural_width, width), control_height, self.control, self.tooltip
            )

        return Block(control_height, draw)

    def min_width(self) -> float:
        return control_size(self.control)[0]


def stack_blocks(blocks: Sequence[Block], gap: float) -> Block:
    """Stack blocks vertically into one block. A block with no height doesn't get a gap either."""
    tops = [0.0, *accumulate(block.height + gap * (block.height > 0) for block in blocks)]
    last = max((n for n, block in enumerate(blocks) if block.height), default=-1)
    total = tops[last] + blocks[last].height if last >= 0 else 0.0

    def draw(x: float, y: float, height: float) -> Iterator[Mark]:
        for n, block in enumerate(blocks):
            yield from block.draw(x, y + tops[n], block.height + (height - total) * (n == last))

    return Block(total, draw)


def text_mark(
    key: str,
    x: float,
    y: float,
    text: str,
    tone: str = "muted",
    anchor: Literal["start", "middle", "end"] = "middle",
    *,
    bold: bool = False,
) -> Text:
    """Return a line of text in the default size, with its baseline at `y`. By default it is centered on `x`."""
    return Text(key, x, y, text, tone=tone, anchor=anchor, bold=bold)
