"""The user's working copy of the labs, and how it is updated after kubedev is upgraded.

A file is replaced only if its fingerprint (a hash of its content) shows that the user hasn't edited it.
"""

import hashlib
import json
import os
import re
import shutil
import sys
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from uuid import uuid4

import nbformat

from kubedev.api._words import format_count
from kubedev.console import describe_error, escape_control_chars, read_bytes, read_file
from kubedev.lab import progress_file
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.tools.notebooks import (
    BadNotebookError,
    all_notebooks,
    atomic_write,
    copy_missing,
    is_installed,
    is_note,
    original,
    packaged_labs_dir,
    parse_notebook,
    read_notebook,
    visible_files,
)
from kubedev.tools.originals import keep_originals
from kubedev.tools.why.wording import abbreviate
from kubedev.views.texts import ui_text
from kubedev.wire.temp_dirs import temp_folder

__all__ = [
    "FINGERPRINTS_FILE",
    "WORK_FOLDER",
    "UpdateResult",
    "fingerprint",
    "prepare_student_copy",
    "prepare_work_folder",
    "update_copy",
    "work_folder",
]

WORK_FOLDER = Path("kubedev-labs")
INSTRUCTOR_ONLY_PATTERNS = ("answers", "teaching.md", ".*", "tiny_cluster*.py", "acme-plugin")
"""Patterns for the files and folders that a student copy leaves out. Labs 20 and 14 save solutions in the last two."""
FINGERPRINTS_FILE = ".kubedev-copies.json"
"""The file that records the fingerprint of each file at the time it was copied."""
_ID_FILE = ".kubedev-author"
"""The file with the work folder's random ID. A student copy that has this folder's edits has the ID in its marker."""
RELEASED_FINGERPRINTS_FILE = Path(__file__).parents[1] / "compat" / "released_labs.json"
"""The fingerprints of the lab files in earlier releases of kubedev.

Those releases didn't write `FINGERPRINTS_FILE`, so we use these fingerprints to recognize unedited copies of their
labs. Each lab file is listed both with and without instructor notes.
"""


@dataclass
class UpdateResult:
    """The result of `update_copy`.

    `added` is the number of new files, and `replaced` names the files that were updated. `kept` names the outdated
    files that were left alone because the user has edited them.
    """

    added: int = 0
    replaced: list[str] = field(default_factory=list)
    kept: list[str] = field(default_factory=list)


def work_folder() -> Path:
    """Return the folder that the user works in: `labs/` in a checkout, and otherwise `kubedev-labs/`."""
    return WORK_FOLDER.resolve() if is_installed() else packaged_labs_dir()


def prepare_work_folder(*, upgrade: bool = True) -> Path:
    """Return the folder that the user works in. If kubedev is installed from a wheel, copy the labs there first.

    With `upgrade=False`, only missing files are copied.
    """
    folder = work_folder()
    if is_installed():
        _print_update(update_copy(packaged_labs_dir(), folder, upgrade=upgrade), folder)
    else:
        keep_originals(folder.parent)
    return folder


def prepare_student_copy(folder: Path, *, mine: bool = False) -> Path:
    """Create or update a student copy. It has no instructor notes, and its exercises don't reveal solutions.

    The copy has the original labs. With `mine=True`, it also has what you edited or added in your work folder.
    If someone else made the copy with `mine=True`, it only gets its missing files, so that it keeps their edits.
    """
    return _copy_for_students(folder, mine=mine, warn_if_used=False)


def _copy_for_students(folder: Path, *, mine: bool, warn_if_used: bool) -> Path:
    folder = folder.resolve()
    if folder.is_relative_to(packaged_labs_dir()) or (mine and folder.is_relative_to(work_folder())):
        raise OSError(ui_text("lab.student-in-source", folder=folder))
    author = _read_id(folder / STUDENT_MARKER)
    is_handout = author not in (b"", _read_id(work_folder() / _ID_FILE))
    with temp_folder() as temp_dir:
        without_notes = Path(temp_dir) / "labs"
        ignore = shutil.ignore_patterns(*INSTRUCTOR_ONLY_PATTERNS, "__pycache__")
        shutil.copytree(packaged_labs_dir(), without_notes, ignore=ignore)
        if mine and is_installed() and work_folder().is_dir():
            shutil.copytree(
                work_folder(),
                without_notes,
                ignore=ignore,
                copy_function=_copy_unless_outdated,
                dirs_exist_ok=True,
            )
        edited = _prepare_notebooks(without_notes, mine=mine)
        if is_handout:
            _warn("lab.handout", folder=folder)
            edited = [name for name in edited if mine and not (folder / name).exists()]
        if (course_page := without_notes / "README.md").exists():
            course_page.write_text(_without_badges(read_file(course_page)), "utf-8", newline="\n")
        for module in sorted(without_notes.rglob("*.py")):
            if b"Lesson(" in read_bytes(module):
                _warn("lab.module-copied", name=module.relative_to(without_notes))
        update = update_copy(without_notes, folder, upgrade=not is_handout)
        fresh = {file.as_posix(): fingerprint(without_notes / file) for file in visible_files(without_notes)}
    copied = _read_fingerprints(folder)
    if not mine:  # A notebook that an earlier --mine left in the copy does have the user's changes.
        edited = [
            name for name in edited if not (folder / name).exists() or copied.get(name) == fresh.get(name, "")
        ]
    if edited:
        _warn("lab.edits-copied" if mine else "lab.edits-left-out", names=", ".join(sorted(edited)))
    if not is_handout:
        new_author = _own_id() if mine else b""
        if new_author != author or not (folder / STUDENT_MARKER).exists():
            (folder / STUDENT_MARKER).write_bytes(new_author)
    _print_update(update, folder)
    if warn_if_used and (used := _signs_of_use(folder, fresh | copied if is_handout else fresh)):
        _warn("lab.used", folder=folder, names=abbreviate(used, 6))
    return folder


def _copy_unless_outdated(source: str, target: str) -> None:
    if not _is_only_outdated(Path(source).relative_to(work_folder()).as_posix()):
        shutil.copy2(source, target)


def _signs_of_use(folder: Path, expected: dict[str, str]) -> list[str]:
    """List the files that are extra, edited or saved with outputs. `expected` has an unused copy's fingerprints."""
    found = set()
    for file in filter(os.path.isfile, folder.rglob("*")):
        name = file.relative_to(folder).as_posix()
        if file.name in (str(STUDENT_MARKER), FINGERPRINTS_FILE, ".DS_Store"):
            continue
        # Notebooks in subfolders are copied with their outputs, so those outputs aren't a sign of use.
        was_run = file.parent == folder and _has_outputs(file)
        if was_run or name not in expected or fingerprint(file) != expected[name]:
            # Name a hidden folder, such as .ipynb_checkpoints/, instead of each file in it.
            found.add(re.sub(r"((?:^|/)\.[^/]+/).*", r"\1", name))
    return sorted(found, key=lambda name: (name != progress_file.FILE.name, name))


def _has_outputs(file: Path) -> bool:
    with suppress(BadNotebookError):
        return file.suffix == ".ipynb" and any(cell.get("outputs") for cell in read_notebook(file).cells)
    return False


def _read_id(file: Path) -> bytes:
    try:
        return read_bytes(file).strip()
    except OSError:
        return b""


def _own_id() -> bytes:
    """Return the work folder's ID, and create it if necessary. The result is empty if it can't be saved."""
    file = work_folder() / _ID_FILE
    if work_folder().is_dir() and not _read_id(file):
        try:
            file.write_text(uuid4().hex, "utf-8")
        except OSError as error:
            _warn("lab.no-id", problem=describe_error(error))
    return _read_id(file)


def _prepare_notebooks(copy: Path, *, mine: bool) -> list[str]:
    """Remove the notes and outputs from the labs in a student copy. Return the names of those that the user edited."""
    edited = [lab.name for lab in all_notebooks(work_folder()) if not (copy / lab.name).exists()]
    for notebook in all_notebooks(copy):
        text = original(packaged_labs_dir() / notebook.name)
        if text is None:
            _warn("lab.no-original", name=notebook.name)
        elif (own := work_folder() / notebook.name).is_file() and _has_edits(own, text):
            edited.append(notebook.name)
        _write_for_students(
            read_notebook(notebook) if text is None or mine else parse_notebook(text), notebook
        )
    for notebook in sorted(
        set(copy.glob("*.ipynb")) - set(all_notebooks(copy))
    ):  # such as my-04-allocate.ipynb
        _warn("lab.no-original", name=notebook.name)
        with suppress(BadNotebookError):
            _write_for_students(read_notebook(notebook), notebook)
    return edited


def _write_for_students(document: nbformat.NotebookNode, path: Path) -> None:
    document.cells = [cell for cell in document.cells if not is_note(cell)]
    document.metadata.pop("widgets", None)
    for cell in document.cells:
        if cell.cell_type == "code":
            cell.outputs, cell.execution_count = [], None
    path.write_text(nbformat.writes(document) + "\n", "utf-8")


def _without_badges(course_page: str) -> str:
    """Remove the tables' column of Binder badges, because they open the default branch, which has the solutions."""
    blocks = course_page.replace("\r\n", "\n").split("\n\n")
    return "\n\n".join(
        re.sub(r"(?m)(?<=\|)[^|\n]*\|$", "", block) if "| [![Open lab" in block else block for block in blocks
    )


def _has_edits(notebook: Path, text: str) -> bool:
    """Return whether the user has edited a lab. `text` is its original. A copy that is only outdated has no edits."""
    differs = fingerprint(notebook) != _fingerprint(text.encode(), is_notebook=True)
    return differs and not _is_unedited_copy(notebook.parent, notebook.name)


def _is_only_outdated(name: str) -> bool:
    """Return whether a file in the work folder differs from the installed one, although the user hasn't edited it."""
    installed = packaged_labs_dir() / name
    return (
        installed.is_file()
        and fingerprint(installed) != fingerprint(work_folder() / name)
        and _is_unedited_copy(work_folder(), name)
    )


def _is_unedited_copy(folder: Path, name: str) -> bool:
    released = json.loads(read_file(RELEASED_FINGERPRINTS_FILE)).get(name, [])
    return fingerprint(folder / name) in (_read_fingerprints(folder).get(name), *released)


def _warn(key: str, **values: object) -> None:
    print(escape_control_chars(ui_text(key, **values)), file=sys.stderr)


def update_copy(source: Path, target: Path, *, upgrade: bool = True) -> UpdateResult:
    """Copy the files that `target` lacks, and replace outdated ones that the user hasn't edited.

    Nothing is deleted, because an edited notebook may still use a file that `source` no longer has.
    """
    update = UpdateResult(added=copy_missing(source, target))
    released: dict[str, list[str]] = json.loads(read_file(RELEASED_FINGERPRINTS_FILE))
    saved_fingerprints = _read_fingerprints(target)
    fingerprints = dict(saved_fingerprints)
    for file in visible_files(source):
        name, copy = file.as_posix(), target / file
        source_hash, copy_hash = fingerprint(source / file), fingerprint(copy)
        original_hashes = [fingerprints[name]] if name in fingerprints else released.get(name, [])
        if copy_hash == source_hash:
            fingerprints[name] = source_hash
        elif not upgrade or copy.is_symlink():
            continue
        elif copy_hash in (*original_hashes, *released.get(name, [])):
            with atomic_write(copy) as temp_file:
                shutil.copyfile(source / file, temp_file)
            fingerprints[name] = source_hash
            update.replaced.append(name)
        elif source_hash not in original_hashes:
            update.kept.append(name)
    if fingerprints != saved_fingerprints:
        # Ignore a read-only folder. Without the fingerprints, a later upgrade just replaces fewer files.
        with suppress(OSError), atomic_write(target / FINGERPRINTS_FILE) as temp_file:
            temp_file.write_text(json.dumps(fingerprints, indent=1, sort_keys=True), "utf-8")
    return update


def fingerprint(file: Path) -> str:
    """Return a hash of a file's content, or "" if it can't be read.

    Running a notebook shouldn't count as editing it. So the hash ignores outputs, most metadata, and empty cells such
    as the one that Jupyter appends when you run the last cell.
    """
    try:
        return _fingerprint(read_bytes(file), is_notebook=file.suffix == ".ipynb")
    except (OSError, ValueError):
        return ""


def _fingerprint(content: bytes, *, is_notebook: bool) -> str:
    content = content.replace(b"\r\n", b"\n")
    if is_notebook:
        with suppress(BadNotebookError, UnicodeDecodeError):
            cells = parse_notebook(content.decode("utf-8")).cells
            content = json.dumps(
                [_authored_content(cell) for cell in cells if cell.source], sort_keys=True
            ).encode()
    return hashlib.sha256(content).hexdigest()[:20]


def _authored_content(cell: nbformat.NotebookNode) -> list[object]:
    """Return a cell's type and text, and the metadata that an instructor may edit for slides."""
    metadata = cell.get("metadata", {})
    slide = metadata.get("slideshow")
    slide_type = slide.get("slide_type") if isinstance(slide, dict) else slide
    return [
        cell.cell_type,
        cell.source,
        slide_type or "",
        metadata.get("tags") or [],
        metadata.get("kubedev"),
    ]


def _read_fingerprints(folder: Path) -> dict[str, str]:
    try:
        return {
            name: value for name, value in json.loads(read_file(folder / FINGERPRINTS_FILE)).items() if value
        }
    except (OSError, ValueError, AttributeError):
        return {}


def _print_update(update: UpdateResult, folder: Path) -> None:
    folder_name = escape_control_chars(str(folder))
    if update.added:
        print(ui_text("lab.copied", files=format_count(update.added, "file"), folder=folder_name))
    if update.replaced:
        print(ui_text("lab.replaced", files=format_count(len(update.replaced), "file"), folder=folder_name))
    if update.kept:
        names = "".join(f"\n  {name}" for name in update.kept)
        print(ui_text("lab.kept", folder=folder_name, names=names, example=Path(update.kept[0]).name))
