"""`kubedev slides`: run labs and turn each one into a slide deck that needs no Jupyter kernel and no network.

A lab is one of the course's Jupyter notebooks. There are two kinds of deck. The default is a talk, which shows only a
lab's key diagrams and commands. The lab's text becomes the speaker notes. With `--full`, the deck shows the whole
notebook.
"""

import argparse
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path

import nbformat
from jupyter_client.kernelspec import NoSuchKernel
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError
from nbformat import NotebookNode
from rich.console import Console
from rich.markup import escape

from kubedev.console import Parser, describe_error, escape_control_chars
from kubedev.lab.slide_capture import WIDGETS_MIME
from kubedev.tools.course_outline import read_outline
from kubedev.tools.jupyter.kernels import exit_on_signals
from kubedev.tools.lab_copies import prepare_work_folder
from kubedev.tools.notebooks import (
    BadNotebookError,
    UnknownLabError,
    all_labs,
    atomic_write,
    find,
    is_note,
    original,
    packaged_labs_dir,
    parse_notebook,
    read_notebook,
)
from kubedev.tools.run import CELL_TIMEOUT_SECONDS, new_kernel
from kubedev.tools.slides.deck import CodeMode, deck_html
from kubedev.tools.slides.handout import BROWSERS, find_browser, print_pdf
from kubedev.tools.slides.images import save_figures
from kubedev.tools.slides.sections import UnknownSectionError, select_section_numbers, split_sections
from kubedev.tools.slides.talk import Talk, can_be_talk, plan_talk
from kubedev.tools.slides.talk_html import talk_html
from kubedev.views.texts import ui_text

__all__ = ["BrokenLabError", "Options", "build_deck", "main", "record", "slides_html"]

WIDGET_MIME = "application/vnd.jupyter.widget-view+json"
CAPTURE_SETUP_CODE = """from kubedev.views import style as _style
_style.WIDTH = 720  # Set this before anything is drawn. Slides scale the diagrams up to 1240 px.
from kubedev.lab import slide_capture as _slide_capture
_slide_capture.start_capture()"""


class BrokenLabError(Exception):
    """A lab can't be turned into slides, usually because a cell failed."""


@dataclass(frozen=True)
class Options:
    """The options for a deck.

    Attributes:
        code: Which code cells to show. The choices are "all", "none" and "read". With "read", code is hidden if it
            only produces a diagram, chart or question.
        sections: A list of sections such as "1,3-4", or None for the default ones.
        deeper: Whether to include the optional section "Going deeper".
        full: Whether to show the whole notebook instead of a talk.
        notes: Whether to include speaker notes.
    """

    code: CodeMode = "read"
    sections: str | None = None
    deeper: bool = False
    full: bool = False
    notes: bool = True


def _parser() -> Parser:
    parser = Parser("kubedev slides", description="Run labs and turn each one into slides for a talk.")
    add = parser.add_argument
    add("labs", nargs="*", metavar="LAB", help="a lab's number, name or path (default: all labs)")
    add(
        "--sections",
        metavar="LIST",
        help="use only these sections: numbers such as 1,3-4, or a word from a heading",
    )
    add("--list", action="store_true", help="list the sections and exit")
    add("--deeper", action="store_true", help='include the section "Going deeper"')
    add("--full", action="store_true", help="put the whole notebook on slides instead of making a talk")
    add("--no-notes", action="store_false", dest="notes", help="leave out the speaker notes")
    add("--pdf", action="store_true", help="also write a PDF with one page per slide (needs Chromium)")
    add("--pptx", action="store_true", help="also write a PowerPoint file (needs Chromium and python-pptx)")
    add("--figures", choices=("svg", "png"), help="also save every diagram at every step")
    add_code_option = parser.add_mutually_exclusive_group().add_argument
    add_code_option("--code", action="store_const", const="all", default="read", help="show every code cell")
    add_code_option("--no-code", action="store_const", const="none", dest="code", help="show no code at all")
    add(
        "--mine",
        action="store_true",
        help="use your edited labs instead of the originals (a notebook given by its path always includes your edits)",
    )
    add(
        "--out",
        type=Path,
        default=Path("slides"),
        metavar="DIR",
        help="the folder to write to (default: slides)",
    )
    return parser


def main(argv: Sequence[str] | None = None) -> int:
    """Build the slides of the given labs, or of all labs. The exit status is 1 if a lab fails, or 2 for bad usage."""
    exit_on_signals(ui_text("slides.stopped"))
    parser = _parser()
    args = parser.parse_args(argv)
    if args.full and (args.pptx or args.figures):
        parser.error("--pptx and --figures work only for talks, so leave out --full")
    if args.pptx and not find_spec("pptx"):
        parser.error("--pptx needs python-pptx. Install it with `pip install python-pptx`")
    if (args.pdf or args.pptx or args.figures == "png") and not find_browser():
        parser.error(ui_text("slides.no_browser", names=", ".join(BROWSERS)))
    folder = prepare_work_folder(upgrade=False) if args.mine else packaged_labs_dir()
    try:
        labs = [(find(lab, folder), args.mine or _is_path(lab)) for lab in args.labs]
        labs = labs or [(notebook, args.mine) for notebook in all_labs(folder)]
        if not args.list:
            args.out.mkdir(parents=True, exist_ok=True)
    except (UnknownLabError, OSError) as error:
        parser.error(describe_error(error))
    if not labs:
        parser.error(ui_text("slides.none", folder=folder))
    console = Console(highlight=False, soft_wrap=True)
    return max([_process_lab(notebook, args, console, mine=mine) for notebook, mine in labs])


def _is_path(lab: str) -> bool:
    return lab.endswith(".ipynb") and os.path.lexists(lab)


def _escaped(text: object) -> str:
    return escape(escape_control_chars(str(text)))


def _process_lab(notebook: Path, args: argparse.Namespace, console: Console, *, mine: bool) -> int:
    """Build one lab's deck or list its sections, print the result, and return the exit status."""
    lab = _escaped(notebook.stem)
    try:
        document = _read_lab(notebook, mine=mine)
        if args.list:
            headings = [f"{s.number:3}  {s.heading}" for s in split_sections(document) if s.level == 2]
            console.print(lab, *map(_escaped, headings), sep="\n")
            return 0
        with console.status(lab):
            for line in _write_outputs(notebook, document, args):
                console.print(line)
    except (
        BrokenLabError,
        BadNotebookError,
        UnknownSectionError,
        NoSuchKernel,
        RuntimeError,
        OSError,
    ) as error:
        console.print(
            ui_text("slides.failed", lab=lab, error=_escaped(describe_error(error).splitlines()[0]))
        )
        return 1
    return 0


def _write_outputs(notebook: Path, document: NotebookNode, args: argparse.Namespace) -> Iterator[str]:
    """Write the files that the arguments ask for, and yield a line about each."""

    def describe_file(file: Path) -> str:
        return ui_text("slides.file-written", file=_escaped(file), size=file.stat().st_size / 1e6)

    options = Options(args.code, args.sections, args.deeper, args.full, args.notes)
    _selected_sections(document, options)  # Report an unknown section before running the lab.
    document, pictures = record(notebook, document)
    if (args.pptx or args.figures) and not can_be_talk(document):
        raise BrokenLabError(
            "--pptx and --figures need a notebook that uses `%load_ext kubedev` or kubedev.course"
        )
    file = _write_deck(notebook, args.out, slides_html(notebook, document, pictures, options))
    yield describe_file(file)
    talk = _plan_talk_or_none(notebook, document, options) or Talk()
    for warning in talk.warnings:
        yield f"{_escaped(notebook.stem)}  [yellow]warning[/yellow]  {_escaped(warning)}"
    if args.pdf:
        yield describe_file(print_pdf(file))
    if args.pptx:
        from kubedev.tools.slides.powerpoint import write_pptx

        yield describe_file(write_pptx(talk.slides, file.with_suffix(".pptx"), notes=options.notes))
    if args.figures:
        folder = args.out / notebook.stem
        files = save_figures(_selected_sections(document, options).cells, folder, args.figures)
        yield f"{_escaped(folder)}  {len(files)} {args.figures.upper()} file{'s' * (len(files) != 1)}"


def build_deck(
    notebook: Path, out: Path, code: CodeMode = "read", *, mine: bool = False, full: bool = False
) -> Path:
    """Run a notebook, write its slides to the folder `out`, and return the file. Raises BrokenLabError.

    For one of the course's labs, the original version is used. Pass `mine=True` to use your edited version.
    """
    mine = mine or notebook.resolve().parent != packaged_labs_dir()
    document, pictures = record(notebook, _read_lab(notebook, mine=mine))
    return _write_deck(notebook, out, slides_html(notebook, document, pictures, Options(code, full=full)))


def slides_html(notebook: Path, document: NotebookNode, pictures: Mapping[str, str], options: Options) -> str:
    """Return the HTML of a notebook's deck. `document` and `pictures` are the results of `record`."""
    minutes = read_outline(notebook.stem, document).minutes
    if talk := _plan_talk_or_none(notebook, document, options):
        return talk_html(talk.slides, minutes, notes=options.notes)
    cells = [
        cell for cell in _selected_sections(document, options).cells if options.notes or not is_note(cell)
    ]
    return deck_html(
        NotebookNode({**document, "cells": cells}), pictures, notebook.parent, options.code, minutes
    )


def _plan_talk_or_none(notebook: Path, document: NotebookNode, options: Options) -> Talk | None:
    """Plan the talk for a notebook. Return None if the deck should show the whole notebook instead."""
    if options.full or not can_be_talk(document):
        return None
    numbers = (
        None
        if options.sections is None
        else select_section_numbers(split_sections(document), options.sections)
    )
    talk = plan_talk(document, notebook.parent, options.code, sections=numbers, deeper=options.deeper)
    if not talk.slides:
        raise BrokenLabError(
            "this notebook has nothing to put on a slide. Add a heading or a cell with output"
        )
    return talk


def _selected_sections(document: NotebookNode, options: Options) -> NotebookNode:
    """Return the notebook with only the cells of its introduction and the requested sections."""
    if options.sections is None:
        return document
    sections = split_sections(document)
    numbers = {0, *select_section_numbers(sections, options.sections)}
    indexes = {index for section in sections if section.number in numbers for index in section.indexes}
    return NotebookNode({**document, "cells": [document.cells[index] for index in sorted(indexes)]})


def _read_lab(notebook: Path, *, mine: bool) -> NotebookNode:
    text = None if mine else original(notebook)
    return read_notebook(notebook) if text is None else parse_notebook(text)


def _write_deck(notebook: Path, out: Path, html: str) -> Path:
    file = out / f"{notebook.stem}.html"
    with atomic_write(file) as temp_file:
        temp_file.write_text(html, "utf-8", errors="replace")
    return file


def record(notebook: Path, document: NotebookNode | None = None) -> tuple[NotebookNode, dict[str, str]]:
    """Run the notebook at the path `notebook`. Raises BrokenLabError if a cell fails.

    If `document` is given, it is run instead of the file's content. Return the notebook with its outputs, and a dict
    that maps each widget's Jupyter model ID to the widget's HTML.
    """
    document = document or read_notebook(notebook)
    environment = {"PLOTLY_RENDERER": "plotly_mimetype"}  # Output charts as JSON.
    with new_kernel(document, notebook.parent, CELL_TIMEOUT_SECONDS, **environment) as client:
        _run_hidden_cell(client, CAPTURE_SETUP_CODE)
        for index, cell in enumerate(document.cells):
            _execute_cell(client, cell, index)
        outputs = _run_hidden_cell(client, f"_slide_capture.emit_widget_html({_model_ids(document)!r})")
    return document, next(
        dict(output.data[WIDGETS_MIME]) for output in outputs if WIDGETS_MIME in output.get("data", {})
    )


def _execute_cell(client: NotebookClient, cell: NotebookNode, index: int) -> None:
    prefix = ui_text("run.cell", cell=cell.get("id", index))
    try:
        client.execute_cell(cell, index)
    except CellExecutionError as error:
        raise BrokenLabError(f"{prefix}{error.ename}: {error.evalue}") from error
    except CellTimeoutError as error:
        raise BrokenLabError(prefix + ui_text("run.timeout", seconds=CELL_TIMEOUT_SECONDS)) from error
    except DeadKernelError as error:
        raise BrokenLabError(prefix + ui_text("run.died")) from error


def _run_hidden_cell(client: NotebookClient, code: str) -> list[NotebookNode]:
    """Run code in the notebook's kernel without adding a cell to the notebook, and return the outputs."""
    cell = nbformat.v4.new_code_cell(code)
    client.nb.cells.append(cell)
    client.execute_cell(cell, len(client.nb.cells) - 1)
    client.nb.cells.remove(cell)
    return list(cell.outputs)


def _model_ids(document: NotebookNode) -> list[str]:
    """Return the model IDs of the widgets in a notebook's outputs."""
    outputs = [output for cell in document.cells for output in cell.get("outputs", [])]
    return [data[WIDGET_MIME]["model_id"] for o in outputs if WIDGET_MIME in (data := o.get("data", {}))]
