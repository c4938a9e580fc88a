"""Convert diagrams into JSON documents for the browser, and compute the patches between them.

A document holds a diagram's tables, and an SVG fragment for each of its shapes. A shape is called a *mark*, and its
*key* is a unique name that stays the same from one version of the diagram to the next.

A patch lists the fragments that changed, the marks that were removed, and the table rows that differ. picture.js
applies the patches, whether they come from a running kernel or were saved in a page.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise
from typing import TypedDict

from kubedev.views.picture import Mark, Picture, Table
from kubedev.views.svg import fragment, translation

__all__ = [
    "Document",
    "JsonDocument",
    "JsonPatch",
    "make_patch",
    "make_patches",
    "render_document",
    "to_json",
]


@dataclass(frozen=True, slots=True)
class Document:
    """A rendered diagram.

    `sentence` is its caption. `marks` are its shapes in drawing order, as (key, position, SVG fragment) tuples.
    """

    title: str
    sentence: str
    alt: str
    width: float
    height: float
    marks: tuple[tuple[str, str, str], ...]
    tables: tuple[Table, ...]


class JsonDocument(TypedDict):
    """A whole document as JSON. `head` is [title, caption, alt text, width, height]."""

    head: list[str | float]
    marks: list[list[str]]
    tables: list[list[object]]


class JsonPatch(TypedDict, total=False):
    """The difference between two documents. Unchanged fields are left out.

    Attributes:
        head: The new title, caption, alt text, width and height.
        gone: The keys of the marks to remove.
        set: [key, position] for a mark that only moved, and [key, position, fragment] for one that changed. A new
            mark has a fourth item, which is the key of the mark to insert it after, or "" to insert it first.
        rows: Table changes, each as [table index, first changed row, number of rows to remove, rows to insert].
        whole: A complete new document. It is sent instead of the other fields if the tables' columns changed.
    """

    head: list[str | float]
    gone: list[str]
    set: list[list[str]]
    rows: list[list[object]]
    whole: JsonDocument


def render_document(picture: Picture) -> Document:
    """Render a diagram. Raises ValueError if two marks have the same key, which is a bug in the drawing code."""
    marks = tuple(map(_render_mark, picture.marks))
    keys = [key for key, _, _ in marks]
    if len(set(keys)) != len(keys):
        duplicates = sorted({key for key in keys if keys.count(key) > 1})
        raise ValueError(f"mark keys must be unique, but these are repeated: {', '.join(duplicates)}")
    return Document(
        picture.title, picture.sentence, picture.alt, picture.width, picture.height, marks, picture.tables
    )


@lru_cache(4096)  # Most marks don't change from one step to the next.
def _render_mark(mark: Mark) -> tuple[str, str, str]:
    return mark.key, translation(mark), fragment(mark)


def to_json(doc: Document) -> JsonDocument:
    """Return the whole document as JSON."""
    tables: list[list[object]] = [[t.caption, list(t.columns), [list(r) for r in t.rows]] for t in doc.tables]
    return {"head": _head(doc), "marks": [list(mark) for mark in doc.marks], "tables": tables}


def make_patch(old: Document, new: Document) -> JsonPatch:
    """Return the patch that turns `old` into `new`."""
    if _columns(old) != _columns(new):
        return {"whole": to_json(new)}
    retained = _retained_marks(old, new)
    patch: JsonPatch = {}
    if _head(old) != _head(new):
        patch["head"] = _head(new)
    if removed_keys := [key for key, _, _ in old.marks if key not in retained]:
        patch["gone"] = removed_keys
    if changed := list(_changed_marks(retained, new)):
        patch["set"] = changed
    if rows := [
        change
        for i, (old_table, new_table) in enumerate(zip(old.tables, new.tables, strict=True))
        if (change := _row_change(i, old_table, new_table))
    ]:
        patch["rows"] = rows
    return patch


def make_patches(pictures: Sequence[Picture]) -> tuple[JsonDocument, list[JsonPatch]]:
    """Return the first diagram as a whole document, and a patch for each of the others."""
    documents = [render_document(picture) for picture in pictures]
    steps = [make_patch(a, b) for a, b in pairwise(documents)]
    return to_json(documents[0]), steps


def _head(doc: Document) -> list[str | float]:
    return [doc.title, doc.sentence, doc.alt, doc.width, doc.height]


def _columns(doc: Document) -> list[tuple[str, tuple[str, ...]]]:
    return [(table.caption, table.columns) for table in doc.tables]


def _retained_marks(old: Document, new: Document) -> dict[str, tuple[str, str]]:
    """Return the marks that the page can keep, as a map from key to (old position, old fragment).

    A mark that has moved in the drawing order is left out, so the patch removes it and adds it again.
    """
    order = {key: index for index, (key, _, _) in enumerate(old.marks)}
    retained = {}
    last = -1
    for key, _, _ in new.marks:
        if order.get(key, -1) > last:
            last = order[key]
            retained[key] = old.marks[last][1:]
    return retained


def _changed_marks(retained: dict[str, tuple[str, str]], new: Document) -> Iterable[list[str]]:
    previous = ""
    for key, position, svg in new.marks:
        if key not in retained:
            yield [key, position, svg, previous]
        elif retained[key][1] != svg:
            yield [key, position, svg]
        elif retained[key][0] != position:
            yield [key, position]
        previous = key


def _row_change(index: int, old: Table, new: Table) -> list[object] | None:
    """Return the entry for `JsonPatch.rows` that turns one table into the other, or None if their rows are equal."""
    if old.rows == new.rows:
        return None
    shorter = min(len(old.rows), len(new.rows))
    head = next((i for i in range(shorter) if old.rows[i] != new.rows[i]), shorter)
    tail = next((i for i in range(shorter - head) if old.rows[-1 - i] != new.rows[-1 - i]), shorter - head)
    inserted = [list(row) for row in new.rows[head : len(new.rows) - tail]]
    return [index, head, len(old.rows) - tail - head, inserted]
