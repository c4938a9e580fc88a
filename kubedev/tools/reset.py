"""`kubedev reset`: restore the original labs and delete the saved answers."""

import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from kubedev.console import Parser, describe_error, escape_control_chars
from kubedev.lab._answer_store import Answers, AnswerStore
from kubedev.lab.progress_file import FILE, PROGRESS_KEY
from kubedev.tools.lab_copies import _has_edits, prepare_work_folder
from kubedev.tools.notebooks import UnknownLabError, all_notebooks, atomic_write, find, original
from kubedev.views.texts import ui_text

__all__ = ["delete_answers", "main"]


def main(argv: Sequence[str] | None = None) -> int:
    """Restore the given labs, or all labs, and delete their saved answers. Return 1 if the user doesn't confirm."""
    parser = Parser("kubedev reset", description="Restore the original labs and delete your saved answers.")
    parser.add_argument("labs", nargs="*", metavar="LAB", help="a lab's number or name (default: all labs)")
    parser.add_argument("--yes", action="store_true", help="don't ask for confirmation")
    options = parser.parse_args(argv)
    try:
        folder = prepare_work_folder(upgrade=False)
        notebooks = [find(lab, folder) for lab in options.labs] or all_notebooks(folder)
        texts = {notebook: original(notebook) for notebook in notebooks}
        unavailable = [notebook.name for notebook, text in texts.items() if text is None]
        notebooks = [notebook for notebook, text in texts.items() if text is not None]
        if unavailable and (options.labs or not notebooks):
            parser.error(ui_text("reset.unknown", names=", ".join(unavailable)))
        others = sorted(one.name for one in folder.glob("[!.]*.ipynb") if one not in notebooks)
        if others and not options.labs:
            print(escape_control_chars(ui_text("reset.left-alone", names=", ".join(others))))
        if edited := [one.name for one in notebooks if _has_edits(one, texts[one] or "")]:
            print(escape_control_chars(ui_text("reset.edited", names=", ".join(edited))))
        names = ", ".join(notebook.stem for notebook in notebooks)
        if not (options.yes or _confirm(ui_text("reset.ask", names=names, folder=folder))):
            print(ui_text("reset.kept"))
            return 1
        for notebook in notebooks:
            with atomic_write(notebook) as temp_file:
                temp_file.write_text(texts[notebook] or "", "utf-8")
        prepare_work_folder(upgrade=False)  # Record that the restored notebooks are up to date.
        deleted = delete_answers(folder / FILE, [notebook.name[:2] for notebook in notebooks])
    except (UnknownLabError, OSError) as error:
        parser.error(describe_error(error))
    print(ui_text("reset.done" if deleted else "reset.answers-kept", count=len(notebooks), file=FILE))
    return 0


def _confirm(question: str) -> bool:
    """Ask the user to confirm. Return False if standard input isn't a terminal."""
    if sys.stdin.isatty():
        with suppress(EOFError):  # On Windows, even NUL counts as a terminal.
            return input(question).strip().lower() in ("y", "yes")
    print(ui_text("reset.no-terminal"), file=sys.stderr)
    return False


def delete_answers(file: Path, labs: Sequence[str]) -> bool:
    """Delete the saved answers and progress of some labs from `file`. `labs` has their two-digit numbers.

    Return False, and leave the file alone, if it is damaged or can't be read.
    """

    def without_labs(entries: Answers) -> Answers:
        return {key: value for key, value in entries.items() if key[:2] not in labs}

    store = AnswerStore(file)
    if not store.load():
        return not (store.read_error or store.is_damaged)
    store.save(lambda saved: {**without_labs(saved), PROGRESS_KEY: without_labs(saved.get(PROGRESS_KEY, {}))})
    if store.save_error:
        raise store.save_error
    return True
