"""Write a class's results as a web page and as CSV. Whatever a student typed stays text in both."""

import csv
import io
import re
from collections.abc import Sequence
from html import escape
from pathlib import Path
from urllib.parse import quote

from kubedev.api._words import format_count
from kubedev.console import escape_control_chars
from kubedev.lab.teaching._tasks import LabTasks, Task
from kubedev.tools._results.files import Student
from kubedev.tools._results.summary import (
    DIAGNOSES,
    NOT_ASKED,
    OUTCOMES,
    Item,
    Labs,
    class_totals,
    outcome,
    summarize,
)
from kubedev.views.drawing.card import card_html, details_html, heading_html, table_html
from kubedev.views.drawing.markup import inline_html, strip_markup
from kubedev.views.picture import Table

_LOOKS = {name: index for index, name in enumerate(OUTCOMES)} | {
    DIAGNOSES[0]: 0,
    DIAGNOSES[1]: 2,
    NOT_ASKED: 3,
}

_COLUMNS = (
    "name",
    "id",
    "file",
    "lab",
    "kind",
    "item",
    "optional",
    "result",
    "first_answer",
    "solution_opened",
    "seeds",
)
# A spreadsheet runs a cell that starts like a formula. In some countries, it also splits cells at semicolons.
_FORMULA = re.compile(r"(^|[;\t\n])(?=[\s\"]*[=+\-@\uff1d\uff0b\uff0d\uff20])")
_NUMBER_OR_DATE = re.compile(r"\d[\d\s.,:/%eE+-]*")


def results_csv(labs: Labs, students: Sequence[Student]) -> str:
    """Return one row for each student and each question or exercise."""
    text = io.StringIO()
    text.write("\ufeff")  # Without a byte order mark, Excel garbles names with accents.
    writer = csv.writer(text, quoting=csv.QUOTE_ALL)
    writer.writerow(_COLUMNS)
    for student in students:
        who = [_as_text(value) for value in (student.name, student.id, student.source)]
        for lab, task in ((lab, task) for lab, tasks in labs for task in tasks):
            key = lab.result_key(task, student.progress)
            first, seeds = student.field(key, "first") or "", student.field(key, "seeds")
            opened = _yes_or_no(student.field(key, "solution_opened")) if task.kind == "exercise" else ""
            what = [_as_text(f"Lab {lab.number}"), task.kind, _as_text(task.name), _yes_or_no(task.optional)]
            details = [_as_text(strip_markup(str(first))), opened, _as_text(seeds or "")]
            writer.writerow([*who, *what, outcome(lab, task, student), *details])
    return text.getvalue()


def _yes_or_no(value: object) -> str:
    return "yes" if value else "no"


def _as_text(value: object) -> str:
    text = escape_control_chars(str(value))
    return f"'{text}" if _NUMBER_OR_DATE.fullmatch(text) else _FORMULA.sub(r"\1'", text)


def results_html(labs: Labs, students: Sequence[Student], notes: Sequence[str]) -> str:
    """Return a page that needs no other files, with one card for each lab."""
    links = "".join(
        f'<a href="#lab-{index}">Lab {escape(lab.number)}</a>' for index, (lab, _) in enumerate(labs)
    )
    download = f"data:text/csv;charset=utf-8,{quote(results_csv(labs, students))}"
    header = (
        heading_html(
            f"Results of {format_count(len(students), 'student')}",
            "The report counts each student's first answer to a question, and their best attempt at an exercise.",
        )
        + "".join(f'<p class="problem">{escape(note)}</p>' for note in notes)
        + f'<nav>{links}<a class="kdl-button" download="results.csv" href="{download}">Download CSV</a></nav>'
    )
    cards = [
        card_html("report", f'{header}<div class="totals">{table_html(class_totals(labs, students))}</div>')
    ]
    cards += (
        card_html("report", _lab_html(lab, tasks, students), f'id="lab-{index}"')
        for index, (lab, tasks) in enumerate(labs)
    )
    style = Path(__file__).with_name("report.css").read_text("utf-8")
    return escape_control_chars(
        '<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">'
        f"<title>kubedev results</title><style>{style}</style><main>{''.join(cards)}</main></html>\n"
    )


def _lab_html(lab: LabTasks, tasks: Sequence[Task], students: Sequence[Student]) -> str:
    items = list(summarize(lab, tasks, students))
    questions = [item for item in items if item.task.kind == "question"]
    answered = (item for item in questions if item.right < item.answered)
    hardest = min(answered, key=lambda item: item.right / item.answered, default=None)
    title = f"Results of lab {lab.number}"
    if hardest:
        title = (
            f"In lab {lab.number}, {hardest.right} of {hardest.answered} students got "
            f"question {questions.index(hardest) + 1} right"
        )
    boxes = "".join(
        _question_html(n, item, len(students), item is hardest) for n, item in enumerate(questions, 1)
    )
    html = f'{heading_html(title, lab.title)}<div class="questions">{boxes}</div>'
    exercises = [item for item in items if item.task.kind != "question"]
    for kind, heading, outcomes in (
        ("diagnosis", "Diagnoses", (*DIAGNOSES, NOT_ASKED)),
        ("exercise", "Exercises", OUTCOMES),
    ):
        if bars := "".join(_exercise_html(item) for item in exercises if item.task.kind == kind):
            legend = "".join(
                f'<span><i class="outcome-{_LOOKS[name]}"></i>{name}</span>' for name in outcomes
            )
            html += f'<div class="exercise"><b>{heading}</b><div class="legend">{legend}</div></div>{bars}'
    names = [f"Question {n}" for n in range(1, len(questions) + 1)] + [
        strip_markup(item.title) for item in exercises
    ]
    rows = tuple(
        (student.label, *(outcome(lab, item.task, student) for item in (*questions, *exercises)))
        for student in students
    )
    return html + details_html(
        "Show as a table", table_html(Table("Each student", ("Student", *names), rows))
    )


def _title_html(item: Item) -> str:
    title = inline_html(item.title)
    return f"{title} (optional)" if item.task.optional else title


def _question_html(number: int, item: Item, students: int, is_hardest: bool) -> str:
    rows = ""
    for answer in item.answers:
        classes = "answer correct" if answer.correct else "answer"
        mark = " ✓ correct" if answer.correct else ""
        rows += (
            f'<div class="{classes}"><b>{answer.letter}</b><span>{inline_html(answer.label)}'
            f'</span><span><i style="width:{110 * answer.count / students:.0f}px"></i>'
            f"{answer.count}{mark}</span></div>"
        )
    trap = next((a for a in item.answers if a.letter and not a.correct and a.count * 2 > item.answered), None)
    warning = f"<b>Most students chose {trap.letter}</b>" if trap else ""
    section_class = "hardest" if is_hardest else ""
    return (
        f'<section class="{section_class}"><b>{number}. {_title_html(item)}</b>{rows}'
        f'<footer class="kdl-note">{item.answered} of {students} answered{warning}</footer></section>'
    )


def _exercise_html(item: Item) -> str:
    bar = "".join(
        f'<span class="outcome-{_LOOKS[name]}" style="flex:{count}" role="img" aria-label="{count} {name}">'
        f"<b>{count}</b></span>"
        for name, count in item.outcomes.items()
    )
    asked = sum(item.outcomes.values()) - item.outcomes.get(NOT_ASKED, 0)
    note = f"{sum(item.outcomes.get(name, 0) for name in OUTCOMES[:2])} of {asked} solved it"
    if item.task.kind == "diagnosis":
        note = "".join(f"{wrong.count} said \u201c{escape(wrong.label)}\u201d" for wrong in item.answers[:1])
    return (
        f'<div class="exercise"><div><b>{_title_html(item)}</b><div class="kdl-note">{note}</div></div>'
        f'<div class="bar">{bar}</div></div>'
    )
