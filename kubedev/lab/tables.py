"""Small tables for notebooks, as HTML, plain text or a diagram."""

from collections.abc import Iterable, Sequence
from html import escape
from typing import Any

from kubedev.views.layout import Card, HiddenTable, build_picture
from kubedev.views.parts.listing import Listing, ListingRow
from kubedev.views.widgets.live import LivePicture

__all__ = ["Rows", "listed"]


class Rows:
    """A table of strings, which displays as HTML in a notebook and as aligned text elsewhere.

    `heads` holds the column headings.
    """

    def __init__(self, heads: Iterable[str], rows: Iterable[Iterable[str]]) -> None:
        self.heads = tuple(heads)
        self.rows = [tuple(row) for row in rows]

    def __repr__(self) -> str:
        lines = [self.heads, *self.rows]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        return "\n".join("  ".join(map(str.ljust, line, widths)).rstrip() for line in lines)

    def _repr_html_(self) -> str:
        align_left = 'style="text-align:left"'  # Set on each cell, to override the page's own style.
        head = "".join(f"<th {align_left}>{escape(text)}</th>" for text in self.heads)
        body = "".join(
            f"<tr>{''.join(f'<td {align_left}>{escape(text)}</td>' for text in row)}</tr>"
            for row in self.rows
        )
        return (
            '<div class="kubedev-rows"><table style="margin-left:0;overflow-wrap:anywhere">'
            f"<thead><tr>{head}</tr></thead><tbody>{body}</tbody></table></div>"
        )


def listed(title: str, sentence: str, heads: str, rows: Iterable[Sequence[Any]]) -> LivePicture:
    """Return a table as a diagram.

    `sentence` is the caption, and `heads` has the column headings, separated by `|`. If a cell's value is a float, it
    is drawn as a bar, and should be between 0 and 1. Any other value is shown as text.
    """
    entries = [
        ListingRow(tuple(value if isinstance(value, float) else str(value) for value in row)) for row in rows
    ]
    names = [head.strip() for head in heads.split("|")]
    facts = HiddenTable(Listing(*entries, caption=title, headings=names).tables()[0])
    listing = Listing(ListingRow(tuple(names), dimmed=True), *entries)
    return LivePicture(build_picture(title, sentence, Card("", listing, facts)))
