"""`kubedev progress`: show the questions answered and exercises solved, for one student or a whole class."""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path

from rich.console import Console
from rich.table import Table

from kubedev.console import Parser, escape_control_chars, read_file
from kubedev.lab.progress_file import FILE, PROGRESS_KEY
from kubedev.tools.lab_copies import work_folder
from kubedev.views.texts import ui_text

__all__ = ["count_results", "main"]

Counts = Counter[str]


def main(argv: Sequence[str] | None = None) -> int:
    """Show the progress in your own labs, or in each given folder. Return 1 if no folder has any saved answers."""
    parser = Parser(
        "kubedev progress",
        description="Show your results. They are read from a file next to the labs and never sent anywhere.",
    )
    parser.add_argument(
        "folders",
        nargs="*",
        type=Path,
        metavar="DIR",
        help=f"one folder per student, each containing {FILE} (default: the folder with your labs)",
    )
    options = parser.parse_args(argv)
    folders = options.folders or [work_folder()]
    progress_by_folder = {
        str(folder): progress for folder in folders if (progress := _read_progress(folder)) is not None
    }
    for folder in folders:
        if str(folder) not in progress_by_folder:
            print(ui_text("progress.none", folder=escape_control_chars(str(folder)), file=FILE))
    if progress_by_folder:
        Console(highlight=False, markup=False, emoji=False).print(
            _class_table(progress_by_folder) if options.folders else _labs_table(*progress_by_folder.values())
        )
    return 0 if progress_by_folder else 1


def count_results(progress: Mapping[str, bool]) -> dict[str, Counts]:
    """Count a student's results in each lab, and return the counts by lab number.

    Each lab has four counts:

    - "prediction": the questions that the student answered
    - "prediction good": the questions that they answered correctly
    - "check": the exercises that they checked
    - "check good": the exercises that they solved

    `progress` says whether each answer was correct. Its keys look like `04:ask:NAME` for a question and `04:NAME-check`
    for an exercise. Earlier releases wrote `04-NAME` and `04-CELL-check`, which count as well.
    """
    labs: dict[str, Counts] = {}
    for key, is_correct in sorted(progress.items()):
        kind = "check" if key.endswith("-check") else "prediction"
        labs.setdefault(key[:2], Counter()).update({kind: 1, f"{kind} good": int(is_correct)})
    return labs


def _read_progress(folder: Path) -> dict[str, bool] | None:
    try:
        saved = json.loads(read_file(folder / FILE))
        return {str(key): bool(is_correct) for key, is_correct in saved.get(PROGRESS_KEY, {}).items()}
    except (OSError, ValueError, AttributeError):
        return None


def _new_table(first_column_key: str) -> Table:
    table = Table(ui_text(first_column_key), box=None)
    for column in ("predictions", "checks"):
        table.add_column(ui_text(f"progress.{column}"), justify="right")
    return table


def _add_row(table: Table, name: str, count: Counts) -> None:
    table.add_row(
        escape_control_chars(name), *(f"{count[f'{k} good']} of {count[k]}" for k in ("prediction", "check"))
    )


def _labs_table(progress: Mapping[str, bool]) -> Table:
    table = _new_table("progress.lab")
    for lab, count in count_results(progress).items():
        _add_row(table, lab, count)
    return table


def _class_table(progress_by_folder: Mapping[str, Mapping[str, bool]]) -> Table:
    """Return a table with the totals for each student in a class. Each student has one folder."""
    table = _new_table("progress.folder")
    for folder, progress in progress_by_folder.items():
        _add_row(table, folder, sum(count_results(progress).values(), Counter()))
    return table
