"""The colors, sizes and device states that all diagrams share, and functions that measure and wrap text.

Diagrams never rely on color alone to show a state. Each state also has its own style (outlined, filled, hatched, dashed
or starred) and a label. Every color has a light and a dark variant. Text colors have a contrast ratio of at least
4.5:1 on every background that they appear on, and tests/unit/views/test_style.py checks that.
"""

from collections.abc import Sequence
from enum import Enum
from functools import lru_cache
from typing import Literal

from kubedev.views.texts import ui_text

__all__ = [
    "FONT",
    "MONO",
    "NODE_LEGEND_STATES",
    "PALETTE",
    "PILL_PADDING",
    "RADIUS_BOX",
    "RADIUS_CELL",
    "RADIUS_PANEL",
    "SIZE_HEADING",
    "SIZE_TEXT",
    "SIZE_TITLE",
    "WIDTH",
    "DeviceState",
    "Theme",
    "text_width",
    "theme_color",
    "truncate",
    "wrap_and_truncate",
    "wrap_text",
]

Theme = Literal["light", "dark"]

PALETTE: dict[str, tuple[str, str]] = {
    "ink": ("#1b1f24", "#e8ebf0"),
    "muted": ("#586472", "#9aa6b5"),
    "line": ("#cfd6de", "#37414d"),
    "edge": ("#8b96a3", "#6b7786"),
    "control": ("#7b8794", "#738092"),
    "panel": ("#f5f7f9", "#1a2027"),
    "card": ("#ffffff", "#20272f"),
    "ground": ("#ffffff", "#12161b"),
    "wash": ("#dcebf4", "#1f3644"),
    "free": ("#007657", "#35c79b"),
    "allocated": ("#0067a5", "#4aa8e0"),
    "unhealthy": ("#b04600", "#ff8a4c"),
    "reusable": ("#8a6200", "#f0b93a"),
    "preferred": ("#a2487f", "#e08fc0"),
    "mask": ("#1f8fd0", "#56b4e9"),
    "accent": ("#0067a5", "#4aa8e0"),
    "on-accent": ("#ffffff", "#10161c"),
}
"""The (light, dark) variants of each color, by name.

"ink" is for text, "ground" is the page's background, and "wash" is a pale highlight. "line" is for faint lines, and
"edge" is for outlines and arrows. "mask" marks a set of NUMA nodes, and "on-accent" is for text on a filled shape.
"""

FONT = "Inter,'Segoe UI','Noto Sans',system-ui,sans-serif"
MONO = "ui-monospace,'SF Mono',Menlo,Consolas,'DejaVu Sans Mono',monospace"

WIDTH = 1080
"""The default width of a diagram. It matches a JupyterLab output in a window that is 1280 pixels wide."""
SIZE_TITLE = 20
SIZE_HEADING = 16
SIZE_TEXT = 14
"""The smallest text size. It is 14 px in a notebook, and 16 px on a slide that scales the diagram to 1240 px."""
RADIUS_CELL = 9
PILL_PADDING = 16
RADIUS_BOX = 12
RADIUS_PANEL = 14


class DeviceState(Enum):
    """The state of a device or CPU in a diagram. The value is the name of its style and color.

    A REUSABLE device was allocated to an init container, and a later container of the same pod can take it over.
    RESERVED and WITHHELD both mark CPUs that are reserved for the system. A RESERVED CPU is still in the pool that
    containers share, and a WITHHELD one isn't.
    """

    FREE = "free"
    ALLOCATED = "allocated"
    UNHEALTHY = "unhealthy"
    UNHEALTHY_IN_USE = "unhealthy-in-use"
    REUSABLE = "reusable"
    RESERVED = "reserved"
    WITHHELD = "withheld"

    @property
    def word(self) -> str:
        """The state's label."""
        return ui_text(f"state.{self.value}")


NODE_LEGEND_STATES = (
    DeviceState.FREE,
    DeviceState.ALLOCATED,
    DeviceState.UNHEALTHY,
    DeviceState.UNHEALTHY_IN_USE,
)
"""The states that appear in the legend of a node's devices."""


def theme_color(name: str, theme: Theme) -> str:
    """Return a named color for a theme, as `#rrggbb`."""
    light, dark = PALETTE[name]
    return light if theme == "light" else dark


# The advance widths of the characters 32 to 126 in DejaVu Sans, in hundredths of the font size. DejaVu Sans is
# the widest font that a browser is likely to use, so text that fits in this font fits in the others too.
_WIDTHS = (
    *(32, 40, 46, 84, 64, 95, 78, 27, 39, 39, 50, 84, 32, 36, 32, 34, 64, 64, 64, 64, 64, 64, 64, 64),
    *(64, 64, 34, 34, 84, 84, 84, 53, 100, 68, 69, 70, 77, 63, 58, 77, 75, 29, 29, 66, 56, 86, 75, 79),
    *(60, 79, 69, 63, 61, 73, 68, 99, 69, 61, 69, 39, 34, 39, 84, 50, 50, 61, 63, 55, 63, 62, 35, 63),
    *(63, 28, 28, 58, 28, 97, 63, 61, 63, 63, 41, 52, 39, 63, 59, 82, 59, 59, 52, 64, 34, 64, 84),
)
_OTHER_WIDTH = 90
_MONO_WIDTH = 61
_BOLD_FACTOR = 1.13


@lru_cache(8192)
def text_width(text: str, size: float = SIZE_TEXT, *, bold: bool = False, mono: bool = False) -> float:
    """Estimate the width of `text` in pixels, erring on the wide side."""
    if mono:
        hundredths = float(_MONO_WIDTH * len(text))
    else:
        hundredths = float(sum(_WIDTHS[ord(c) - 32] if 32 <= ord(c) < 127 else _OTHER_WIDTH for c in text))
    return hundredths * size / 100 * (_BOLD_FACTOR if bold and not mono else 1)


def truncate(
    text: str, width: float, size: float = SIZE_TEXT, *, bold: bool = False, mono: bool = False
) -> str:
    """Truncate `text` with an ellipsis if it doesn't fit in the given width."""
    if text_width(text, size, bold=bold, mono=mono) <= width:
        return text
    prefix = text
    while prefix and text_width(prefix + "…", size, bold=bold, mono=mono) > width:
        prefix = prefix[:-1]
    return prefix.rstrip() + "…"


def wrap_and_truncate(
    text: str,
    width: float,
    max_lines: int,
    size: float = SIZE_TEXT,
    *,
    bold: bool = False,
    mono: bool = False,
) -> Sequence[str]:
    """Wrap `text` at spaces into at most `max_lines` lines, and truncate what doesn't fit."""
    words = text.split()
    wrapped: list[str] = []
    while words and len(wrapped) < max_lines:
        word_count = 1
        while word_count < len(words) and (
            text_width(" ".join(words[: word_count + 1]), size, bold=bold, mono=mono) <= width
        ):
            word_count += 1
        if len(wrapped) == max_lines - 1:
            word_count = len(words)
        wrapped.append(truncate(" ".join(words[:word_count]), width, size, bold=bold, mono=mono))
        words = words[word_count:]
    return wrapped


def _is_break_point(before: str, after: str) -> bool:
    """Return whether a long word may be split between two characters: after punctuation, or before a capital."""
    return before in "/-.,:=" or (before.islower() and after.isupper())


@lru_cache(4096)  # Most text doesn't change from one step to the next.
def wrap_text(
    text: str, width: float, size: float = SIZE_TEXT, *, bold: bool = False, mono: bool = False
) -> tuple[str, ...]:
    """Wrap `text` at spaces into as many lines as it needs. Split a word only if it is wider than a whole line."""

    def fits(line: str) -> bool:
        return text_width(line, size, bold=bold, mono=mono) <= width

    lines: list[str] = []
    for word in text.split():
        if lines and fits(f"{lines[-1]} {word}"):
            lines[-1] += f" {word}"
            continue
        while len(word) > 1 and not fits(word):
            end = next((n for n in range(len(word) - 1, 1, -1) if fits(word[:n])), 1)
            end = next((n for n in range(end, end // 2, -1) if _is_break_point(word[n - 1], word[n])), end)
            lines.append(word[:end])
            word = word[end:]
        lines.append(word)
    return tuple(lines)
