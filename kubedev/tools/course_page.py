"""`kubedev course`: the labs with what each needs and how long it takes, and plans for a room."""

from collections.abc import Iterator, Sequence

from rich.console import Console
from rich.table import Table

from kubedev.console import Parser
from kubedev.tools.course_outline import Outline, course
from kubedev.tools.notebooks import UnknownLabError, find, packaged_labs_dir
from kubedev.tools.repository import badge, repository
from kubedev.views.texts import ui_text

__all__ = ["main", "plans", "written"]

HALF_DAY = ("00", "03", "04", "09")
"""One from each station of the way: the whole, the plugin's list, the choice of devices, the scheduler."""
BREAK = QUESTIONS = 20
DAY = ("00", "01", "02", "03", "04", "05", "06", "09")
"""The same way with what lies between its stations."""
EXERCISE = 10
WEEKS = 5
BEGIN, END = "<!-- kubedev course --write -->", "<!-- end -->"


def main(argv: Sequence[str] | None = None) -> int:
    """Show the course, or the sections of one lab; 2 where it is unknown."""
    parser = Parser(
        "kubedev course", description="Show the labs: what each needs, how long it takes, and plans."
    )
    parser.add_argument("lab", nargs="?", metavar="LAB", help="the sections of this lab, with their minutes")
    parser.add_argument("--write", action="store_true", help="write the tables of labs/README.md anew")
    options = parser.parse_args(argv)
    labs = course(packaged_labs_dir())
    if options.write:
        page = packaged_labs_dir() / "README.md"
        page.write_text(written(page.read_text("utf-8"), labs, repository()), "utf-8")
        return 0
    if options.lab:
        try:
            name = find(options.lab, packaged_labs_dir()).stem
        except UnknownLabError as error:
            parser.error(str(error))
        labs = [lab for lab in labs if lab.name == name]
    Console(highlight=False, soft_wrap=True).print(
        *(_sections(labs[0]) if options.lab else _course(labs)), sep="\n"
    )
    return 0


def plans(labs: Sequence[Outline]) -> dict[str, list[list[Outline]]]:
    """Return by name the parts of each plan: half a day is one part, a day two, five weeks five of about one length."""
    half, day = ([lab for lab in labs if lab.number in numbers] for numbers in (HALF_DAY, DAY))
    return {"half": [half], "day": _shared(day, 2), "weeks": _shared(labs, WEEKS)}


def _shared(labs: Sequence[Outline], parts: int) -> list[list[Outline]]:
    """Labs in their order, in parts of about one length."""
    whole = sum(lab.minutes for lab in labs) or 1
    out: list[list[Outline]] = [[] for _ in range(parts)]
    before = 0
    for lab in labs:
        out[min(int((before + lab.minutes / 2) * parts / whole), parts - 1)].append(lab)
        before += lab.minutes
    return [part for part in out if part]


def _course(labs: Sequence[Outline]) -> Iterator[Table | str]:
    table = Table(box=None)
    for column in ("lab", "led", "alone", "needs"):
        table.add_column(
            ui_text(f"course.{column}"), justify="right" if column in ("led", "alone") else "left"
        )
    for lab in labs:
        table.add_row(lab.title, str(lab.minutes), str(lab.alone), lab.needs)
    yield table
    for name, parts in plans(labs).items():
        yield f"\n{ui_text(f'course.plan.{name}')}"
        yield from (f"  {line}" for line in _lines(name, parts))
    yield f"\n{ui_text('course.more')}"


def _lines(plan: str, parts: Sequence[Sequence[Outline]]) -> Iterator[str]:
    more = EXERCISE if plan == "day" else 0
    for number, part in enumerate(parts, 1):
        names = "; ".join(lab.title for lab in part)
        first = f"{number}. " if len(parts) > 1 else ""
        yield first + ui_text("course.part", names=names, minutes=sum(lab.minutes + more for lab in part))


def _sections(lab: Outline) -> Iterator[Table]:
    table = Table(title=lab.title, title_justify="left", box=None)
    table.add_column(ui_text("course.section"))
    table.add_column(ui_text("course.minutes"), justify="right")
    table.add_column(ui_text("course.opens"))
    for section in lab.sections:
        opens = f"kubedev lab {lab.number}#{section.cell}"
        table.add_row(section.title, str(max(1, round(section.minutes))), opens)
    yield table


def written(page: str, labs: Sequence[Outline], address: str) -> str:
    """Return the course page with its tables made anew from the labs."""
    head, _, rest = page.partition(BEGIN)
    return f"{head}{BEGIN}\n{markdown(labs, address)}\n{END}{rest.partition(END)[2]}"


def markdown(labs: Sequence[Outline], address: str) -> str:
    """Return the tables of labs and plans as labs/README.md has them; with an address each lab has its badge."""
    rows = [[ui_text(f"course.{column}") for column in ("lab", "led", "alone", "needs")]]
    rows += [["---"] * 4]
    rows += [
        [f"[{lab.title}]({lab.name}.ipynb)", str(lab.minutes), str(lab.alone), lab.needs] for lab in labs
    ]
    if address:
        badges = (ui_text("course.badge"), "---", *(badge(address, lab.name) for lab in labs))
        rows = [[*row, last] for row, last in zip(rows, badges, strict=True)]
    lines = ["\n".join(f"| {' | '.join(row)} |" for row in rows)]
    for name, parts in plans(labs).items():
        lines.append(f"**{ui_text(f'course.plan.{name}')}**")
        lines.append("\n".join(_clock(parts[0]) if name == "half" else _lines(name, parts)))
    return "\n\n".join(lines)


def _clock(labs: Sequence[Outline]) -> Iterator[str]:
    """Half a day as a table by the clock: its labs with the sections to show, a break in the middle, questions."""
    rows = [(lab.minutes, f"{lab.title}: {'; '.join(_shown(lab))}") for lab in labs]
    rows.insert((len(rows) + 1) // 2, (BREAK, ui_text("course.break")))
    rows.append((QUESTIONS, ui_text("course.questions")))
    yield f"| {ui_text('course.from')} | {ui_text('course.for')} | {ui_text('course.what')} |"
    yield "| --- | --- | --- |"
    at = 0
    for minutes, what in rows:
        yield f"| {at // 60}:{at % 60:02} | {minutes} | {what} |"
        at += minutes


def _shown(lab: Outline) -> Iterator[str]:
    """The sections that are led: no exercises, nothing of other times, and not what is for reading afterwards."""
    left_out = ("Exercise", "Then and now", "What you proved", "Where it bites")
    return (section.title for section in lab.sections if not section.title.startswith(left_out))
