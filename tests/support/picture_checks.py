"""Layout checks for diagrams: no overlaps, no clipping, and no text that is too small."""

from collections.abc import Iterator

from kubedev.views.picture import Box, Cell, Dot, Line, Picture, Pill, Text
from kubedev.views.style import PILL_PADDING, SIZE_TEXT, text_width

Rect = tuple[float, float, float, float]


def problems(picture: Picture) -> list[str]:
    """Return a description of each layout problem in a diagram."""
    texts = [pair for mark in picture.marks for pair in text_rects(mark)]
    pills = [(mark.text, pill_rect(mark)) for mark in picture.marks if isinstance(mark, Pill)]
    cells = [
        (mark.key, (mark.x, mark.y, mark.x + mark.size, mark.y + mark.size))
        for mark in picture.marks
        if isinstance(mark, Cell)
    ]
    found = [f"cut: {name}" for name, rect in [*texts, *pills, *cells] if not inside(picture, rect)]
    found += [f"overlap: {a} | {b}" for a, b in overlapping(texts, 1.5)]
    found += [f"pill over text: {a} | {b}" for a, ra in pills for b, rb in texts if overlap(ra, rb)]
    found += [f"pill over cell: {a} | {b}" for a, ra in pills for b, rb in cells if overlap(ra, rb)]
    found += [f"cells overlap: {a} | {b}" for a, b in overlapping(cells, 0)]
    found += [f"too small: {m.text}" for m in picture.marks if isinstance(m, Text) and m.size < SIZE_TEXT]
    found += [
        f"wider than its box: {line}" for m in picture.marks if isinstance(m, Box) for line in too_wide(m)
    ]
    found += [
        f"not a number: {m.key}" for m in picture.marks if isinstance(m, Line | Dot) and "nan" in repr(m)
    ]
    return found


def text_rects(mark: object) -> list[tuple[str, Rect]]:
    """Return a text mark's string and bounding box in a list, or an empty list for any other mark."""
    if isinstance(mark, Text):
        width = text_width(mark.text, mark.size, bold=mark.bold, mono=mark.mono)
        left = mark.x - {"start": 0.0, "middle": width / 2, "end": width}[mark.anchor]
        return [(mark.text, (left, mark.y - mark.size * 0.75, left + width, mark.y + mark.size * 0.2))]
    return []


def pill_rect(mark: Pill) -> Rect:
    """Return a pill's bounding box."""
    half = (text_width(mark.text, bold=True) + PILL_PADDING) / 2
    return (mark.x - half, mark.y - 13, mark.x + half, mark.y + 13)


def too_wide(box: Box) -> list[str]:
    """Return the lines of text that don't fit in their box."""
    lines = [
        (box.title, not box.mono and box.look not in ("muted", "dead", "impossible"), box.mono),
        *((line, False, False) for line in box.lines),
    ]
    return [
        text for text, bold, mono in lines if text and text_width(text, bold=bold, mono=mono) > box.width - 12
    ]


def overlapping(named: list[tuple[str, Rect]], slack: float) -> Iterator[tuple[str, str]]:
    """Yield the overlapping pairs. Sweeping from left to right avoids comparing every pair."""
    ordered = sorted(named, key=lambda pair: pair[1][0])
    for index, (a, rect) in enumerate(ordered):
        for b, other in ordered[index + 1 :]:
            if other[0] > rect[2]:
                break
            if overlap(rect, other, slack):
                yield a, b


def overlap(a: Rect, b: Rect, slack: float = 1.5) -> bool:
    """Return whether two rectangles overlap by more than `slack` pixels in both directions."""
    across = min(a[2], b[2]) - max(a[0], b[0])
    down = min(a[3], b[3]) - max(a[1], b[1])
    return across > slack and down > slack


def inside(picture: Picture, rect: Rect) -> bool:
    """Return whether a rectangle is inside the diagram, give or take one pixel."""
    return rect[0] >= -1 and rect[1] >= -1 and rect[2] <= picture.width + 1 and rect[3] <= picture.height + 1
