"""Stand in for `kubedev.views.stack`: several pictures combined into one."""

from dataclasses import replace

from kubedev.views.picture import Dots, Drawing, Line, Mark, Picture, Pill, Point, Text
from kubedev.views.style import SIZE_HEADING, WIDTH, truncate

_GAP = 18.0
_HEAD = 34.0


def stack(title: str, sentence: str, *pictures: Picture, heads: bool = True) -> Picture:
    """Put pictures below one another; each but the first gets its title as a heading, if `heads`."""
    marks: list[Mark] = []
    top = 0.0
    for number, picture in enumerate(pictures):
        if number:
            top += _GAP
        if number and heads:
            words = truncate(picture.title, WIDTH, SIZE_HEADING, bold=True)
            marks.append(Text(f"{number}/title", 0, top + 16, words, SIZE_HEADING, bold=True))
            top += _HEAD
        marks += [_lowered(mark, f"{number}/", top) for mark in picture.marks]
        top += picture.height
    tables = tuple(table for picture in pictures for table in picture.tables)
    alt = " ".join(picture.alt for picture in pictures)
    return Picture(title, sentence, top, tuple(marks), tables, alt)


def _lowered(mark: Mark, prefix: str, by: float) -> Mark:
    key = prefix + mark.key

    def down(point: Point) -> Point:
        return point[0], point[1] + by

    match mark:
        case Line() | Dots():
            return replace(mark, key=key, points=tuple(map(down, mark.points)))
        case Pill():
            return replace(mark, key=key, y=mark.y + by, start=mark.start and down(mark.start))
        case Drawing():
            return replace(mark, key=key, svg=f'<g transform="translate(0 {by:g})">{mark.svg}</g>')
        case _:
            return replace(mark, key=key, y=mark.y + by)
