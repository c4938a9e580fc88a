"""`kubedev progress`: show the questions answered and exercises solved, for one student or a whole class."""

import sys
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from glob import glob
from pathlib import Path

from rich.console import Console
from rich.table import Table

from kubedev.console import Parser, describe_error, escape_control_chars
from kubedev.lab.progress_file import FILE
from kubedev.lab.teaching._tasks import read_course
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.tools._results.files import Student, read_students
from kubedev.tools._results.merge import merge_students
from kubedev.tools._results.report import results_csv, results_html
from kubedev.tools._results.summary import Labs, class_totals, started_labs, summarize, totals, totals_table
from kubedev.tools.lab_copies import work_folder
from kubedev.tools.notebooks import atomic_write
from kubedev.views import picture
from kubedev.views.drawing.markup import strip_markup
from kubedev.views.texts import ui_text

__all__ = ["count_results", "main"]

Counts = Counter[str]


def main(argv: Sequence[str] | None = None) -> int:
    """Show your own progress, or that of a class. Return 1 if there are no results to show."""
    parser = Parser(
        "kubedev progress",
        description="Show your results, or those of a class. They are read from files and never sent anywhere.",
    )
    parser.add_argument(
        "folders",
        nargs="*",
        type=Path,
        metavar="PATH",
        help=f"a downloaded results file, a folder or ZIP file of such files, or a student's folder with {FILE} "
        "(default: the folder with your labs)",
    )
    parser.add_argument("--html", type=Path, metavar="FILE", help="also write a report with charts")
    parser.add_argument("--csv", type=Path, metavar="FILE", help="also write a table for a spreadsheet")
    parser.add_argument(
        "--labs",
        type=Path,
        metavar="DIR",
        help="the folder with the labs that you taught, if you wrote your own",
    )
    parser.add_argument("--merge", action="store_true", help="count files with the same name as one student")
    parser.add_argument(
        "--same",
        nargs=2,
        action="append",
        default=[],
        metavar=("A", "B"),
        help="count these two as one student; each is a student's name or a file (can be repeated)",
    )
    options = parser.parse_args(argv)
    if options.labs and not options.labs.is_dir():
        parser.error(f"--labs expects a folder, but {options.labs} isn't one")
    for file, suffixes in ((options.html, (".html", ".htm")), (options.csv, (".csv",))):
        if file and file.suffix.lower() not in suffixes:  # `--csv *.json` would overwrite a student's file.
            parser.error(f"the name of the file to write must end in {suffixes[0]}, got {file}")
    students, notes = read_students(options.folders or [work_folder()])
    _print_notes(notes)
    if not students:
        if not options.folders:
            _print_notes(list(_point_to_student_copies()))
        return 1
    try:
        students, merge_notes = merge_students(students, by_name=options.merge, pairs=options.same)
    except ValueError as error:
        parser.error(str(error))
    _print_notes(merge_notes)
    notes += merge_notes
    folder = options.labs or work_folder()
    if str(folder) not in sys.path:
        sys.path.append(str(folder))  # The module of an instructor's own lab is next to its notebook.
    labs = started_labs(read_course(folder), students)
    # Write the files first, because printing stops early if the output is piped to `head`.
    for file in filter(None, (options.html, options.csv)):
        text = results_html(labs, students, notes) if file is options.html else results_csv(labs, students)
        try:
            with atomic_write(file) as temp_file:
                temp_file.write_text(text, "utf-8", newline="")
        except OSError as error:
            parser.error(f"can't write {file}: {error.strerror or describe_error(error)}")
        print(f"Wrote {escape_control_chars(str(file))}")
    console = Console(highlight=False, markup=False, emoji=False)
    if options.folders:
        console.print(_for_terminal(class_totals(labs, students)))
        for line in _item_lines(labs, students):
            print(escape_control_chars(strip_markup(line)))
    else:
        rows = [(lab.number, totals(lab, tasks, student)) for student in students for lab, tasks in labs]
        console.print(_for_terminal(totals_table(ui_text("progress.lab"), rows)))
    return 0


def _point_to_student_copies() -> Iterator[str]:
    """Name the student copies that are here, because `kubedev lab --student` saves its answers in them."""
    for marker in sorted([*glob(str(STUDENT_MARKER)), *glob(f"*/{STUDENT_MARKER}")]):
        yield ui_text("progress.student-copy", folder=Path(marker).parent.absolute())


def _print_notes(notes: Sequence[str]) -> None:
    for note in notes:
        print(escape_control_chars(note))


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


def _for_terminal(totals: picture.Table) -> Table:
    table = Table(box=None)
    for index, heading in enumerate(totals.columns):
        table.add_column(heading, justify="right" if index else "left", overflow="fold")
    for row in totals.rows:
        table.add_row(*(escape_control_chars(str(cell)) for cell in row))
    return table


def _item_lines(labs: Labs, students: Sequence[Student]) -> Iterator[str]:
    """Yield the class's answers to each question, and its results for each exercise."""
    for lab, tasks in labs:
        yield f"\nLab {lab.number}: {lab.title}"
        for item in summarize(lab, tasks, students):
            optional = " (optional)" if item.task.optional else ""
            yield f"  {item.title}{optional}"
            yield from (f"  {count:5}  {name}" for name, count in item.outcomes.items())
            for answer in item.answers:
                correct = " (correct)" if answer.correct else ""
                yield f"  {answer.count:5}  {answer.letter or '-'}  {answer.label}{correct}"
