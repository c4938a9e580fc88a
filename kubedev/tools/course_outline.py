"""The outline of the course. It is read from the notebooks, so a new lab appears in every list automatically."""

import re
from dataclasses import dataclass
from pathlib import Path

from nbformat import NotebookNode

from kubedev.tools.notebooks import BadNotebookError, all_labs, is_note, read_notebook

__all__ = ["PARTS", "Outline", "Section", "course", "read_outline"]

PARTS = {
    "00": "Start here",
    "02": "Device plugins",
    "05": "NUMA and the node",
    "09": "The scheduler",
    "12": "Beyond devices",
    "14": "Extending Kubernetes",
    "16": "GPUs at work",
    "19": "Put it all together",
}
"""The title of each part of the course, keyed by the number of the part's first lab."""
FIRST_SECTION_TITLE = "Introduction"
OPTIONAL_SECTION_TITLE = "Going deeper"
"""If a section's title starts with this text, that section and all later ones are optional.

Optional sections don't count toward the lab's stated time.
"""
_WORDS_PER_MINUTE = 150
_CELL_MINUTES = ((r"\bcheck\w*\(", 5.0), (r"\b(tour|ask|predict|explore)\(", 1.5), ("", 0.5))
"""Pairs of a regular expression and the estimated minutes for a code cell. The first match applies."""


@dataclass(frozen=True, slots=True)
class Section:
    """The part of a lab between two headings. `cell` is the ID of its first cell, and `minutes` is an estimate."""

    title: str
    cell: str
    minutes: float


@dataclass(frozen=True, slots=True)
class Outline:
    """The facts about one lab that the course overview shows.

    `name` is the file name without `.ipynb`. `minutes` is the time that the lab takes, or 0 if the lab
    doesn't say. `prerequisites` has the numbers of the labs that it builds on.
    """

    name: str
    title: str
    minutes: int
    prerequisites: tuple[str, ...]
    summary: str
    sections: tuple[Section, ...]

    @property
    def number(self) -> str:
        """The two digits at the start of the file name."""
        return self.name[:2]

    @property
    def part(self) -> str:
        """The name of the part of the course that this lab belongs to."""
        return PARTS[max((first for first in PARTS if first <= self.number), default="00")]


def course(folder: Path) -> list[Outline]:
    """Return the outlines of all labs in a folder, in reading order."""
    return [read_outline(path.stem, read_notebook(path)) for path in all_labs(folder)]


def read_outline(name: str, notebook: NotebookNode) -> Outline:
    """Return a notebook's outline. Raises BadNotebookError if its `kubedev` metadata is invalid."""
    intro = notebook.cells[0].source if notebook.cells else ""
    title = re.search(r"^# +(.+)", intro, re.M)
    match notebook.metadata.get("kubedev", {}):
        case dict(metadata):
            fields = {"minutes": 0, "prerequisites": [], "summary": ""} | metadata | _parse_time_line(intro)
        case _:
            fields = {}
    match fields:
        case {"minutes": int(minutes), "prerequisites": list(prerequisites), "summary": str(summary)} if (
            minutes >= 0
        ):
            sections = _sections(notebook, minutes)
            return Outline(
                name,
                title[1].strip() if title else name,
                minutes,
                tuple(map(str, prerequisites)),
                summary,
                sections,
            )
    raise BadNotebookError(
        f'{name} has invalid "kubedev" metadata: expected something like '
        '{"minutes": 30, "prerequisites": ["00"], "summary": "One sentence."}'
    )


def _parse_time_line(intro: str) -> dict[str, object]:
    """Read the time and prerequisites from a lab's first cell.

    Notebooks from earlier releases have them there, in a line like `*30 minutes. Lab 00 first.*`.
    """
    line = re.search(r"^\*(\d+) minutes[^.*]*\. ?([^*]*)\*", intro, re.M)
    return {"minutes": int(line[1]), "prerequisites": re.findall(r"\b\d\d\b", line[2])} if line else {}


def _sections(notebook: NotebookNode, minutes: int) -> tuple[Section, ...]:
    """Split a lab into sections at its headings, and estimate the minutes for each.

    The estimates are scaled so that the required sections add up to the lab's stated `minutes`.
    """
    estimates: dict[str, float] = {}
    first_cells: dict[str, str] = {}
    title, required_minutes, is_optional = FIRST_SECTION_TITLE, 0.0, False
    for cell in notebook.cells:
        if cell.cell_type == "markdown" and (heading := re.search(r"^## +(.+)", cell.source, re.M)):
            title = heading[1].strip()
        is_optional = is_optional or title.startswith(OPTIONAL_SECTION_TITLE)
        first_cells.setdefault(title, cell.get("id", ""))
        estimates[title] = estimates.get(title, 0) + _estimate_minutes(cell)
        required_minutes += 0 if is_optional else _estimate_minutes(cell)
    scale = minutes / required_minutes if minutes and required_minutes else 1
    return tuple(
        Section(title, first_cells[title], estimate * scale) for title, estimate in estimates.items()
    )


def _estimate_minutes(cell: NotebookNode) -> float:
    """Estimate the minutes that a cell takes. Speaker notes count as 0, because they are only for instructors."""
    if cell.cell_type == "markdown":
        return 0 if is_note(cell) else len(cell.source.split()) / _WORDS_PER_MINUTE
    return next(minutes for pattern, minutes in _CELL_MINUTES if re.search(pattern, cell.source))
