"""Read students' results files as they arrive, and name every file that doesn't count."""

import glob
import io
import json
import os
import re
import unicodedata
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path
from typing import Any

from kubedev.console import MAX_FILE_BYTES, read_bytes
from kubedev.lab.progress_file import FILE, PROGRESS_KEY, STUDENT_KEY
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.views.texts import ui_text

_Path = Path | zipfile.Path
_MAX_DEPTH = 12
_COURSE_FILE = re.compile(r".*\.(ipynb|md|png|py|svg|ya?ml)|acme-plugin|slides|__\w+|\.(?!kubedev-answers).*")
"""The names of the files and folders that come with the labs, or that appear when someone works on them."""


@dataclass(frozen=True)
class Student:
    """One student's results. `source` is the file, or the folder that holds it. Older files have no `id` or `name`."""

    source: Path
    id: str
    name: str
    progress: Mapping[str, bool]
    entries: Mapping[str, Any]

    @property
    def label(self) -> str:
        """The name that the student typed, or else where the results came from."""
        return self.name or str(self.source)

    def entry(self, key: str) -> dict[str, Any]:
        """Return what is saved under a key, which may be nothing."""
        entry = self.entries.get(key)
        return entry if isinstance(entry, dict) else {}

    def field(self, key: str, name: str) -> Any:
        """Return one field of an entry, or None."""
        return self.entry(key).get(name)


def comparable_name(name: str) -> str:
    """Return a name without the differences in case, spacing and encoding that come from typing it twice."""
    return " ".join(unicodedata.normalize("NFKC", name).casefold().split())


def read_students(paths: Sequence[Path]) -> tuple[list[Student], list[str]]:
    """Return the students whose results are in these files and folders, and a note on each file that doesn't count."""
    students: list[Student] = []
    notes: list[str] = []
    for path in _expand_wildcards(paths, notes):
        before = len(notes)
        found = list(_read_all(path, notes, set())) if path.suffix or path.exists() else []
        if not found and len(notes) == before:
            notes.append(ui_text("progress.none", folder=path, file=FILE))
        for student in found:
            _add(student, students, notes)
    return students, notes


def _expand_wildcards(paths: Sequence[Path], notes: list[str]) -> Iterator[Path]:
    """Expand `*` and `?`, because the shells of Windows don't."""
    for path in paths:
        if os.path.lexists(path) or not {"*", "?"} & set(str(path)):
            yield path
        elif matches := glob.glob(str(path).replace("[", "[[]")):
            yield from map(Path, sorted(matches))
        else:
            notes.append(f"Skipped {path}: no file matches it.")


def _add(student: Student, students: list[Student], notes: list[str]) -> None:
    """Add a student, unless this is another download of results that we already have."""
    remark = ""
    for index, other in enumerate(students):
        if student.id == other.id and (student.id or student.source.resolve() == other.source.resolve()):
            kept, dropped = sorted((other, student), key=_amount_of_work, reverse=True)
            if _grew_into(dropped, kept):
                students[index] = kept
                notes.append(
                    f"Skipped {dropped.source}: it has the same student's results as {kept.source}, and nothing newer."
                    if dropped.name in ("", kept.name)
                    else f"Skipped {dropped.source}: it has the same ID as {kept.source} and nothing newer, but "
                    "another name. One may be a copy of the other's folder."
                )
                return
            remark = f"{student.source} has the same ID as {other.source}. Both count, because their results differ."
        elif student.entries == other.entries:
            remark = f"{student.source} is identical to {other.source}. Both count, because they have no ID."
    students.append(student)
    notes += [remark] if remark else []


def _amount_of_work(student: Student) -> tuple[int, int, bool]:
    """Order one student's downloads from older to newer."""
    return len(student.progress), sum(student.progress.values()), bool(student.name)


def _grew_into(older: Student, newer: Student) -> bool:
    """Return whether one download can follow another. Results are only ever added, and a pass is never lost."""
    return all(
        newer.progress.get(key) in ((result, True) if key.endswith("-check") else (result,))
        for key, result in older.progress.items()
    )


def _read_all(path: _Path, notes: list[str], parents: set[str], in_labs: bool = False) -> Iterator[Student]:
    """Yield the results in a file, a folder or a ZIP file. `parents` has the folders and ZIP files that we are in.

    `in_labs` marks a part of a lab folder that has no usable results. The course's own files get no note there.
    """
    try:
        inside = parents | {os.path.realpath(str(path))}
        if inside == parents or len(parents) > _MAX_DEPTH:
            raise ValueError("it contains itself, or is nested too deeply")
        if not path.is_dir() and not path.name.lower().endswith(".zip"):
            yield _read_student(Path(str(path)), _read(path))
            return
        folder = path
        if not path.is_dir():
            archive = zipfile.ZipFile(io.BytesIO(_read(path)))
            archive.filename = str(path)
            folder = zipfile.Path(archive)
        children: list[_Path] = [*folder.iterdir()]
        children.sort(key=lambda child: child.name)
        names = {child.name for child in children}
        if FILE.name in names:
            yield from _read_all(folder / FILE.name, notes, inside)
            if others := _results_among([child for child in children if child.name != FILE.name], depth=1):
                notes.append(
                    f"{path} is a lab folder, so only its own results count. To include {', '.join(others)}, name "
                    "those files or move them to a folder of their own."
                )
            return
        if parents and not children:
            raise ValueError("it is empty")
        if STUDENT_MARKER.name in names or {"docs", "glossary.md"} <= names:  # a lab folder without answers
            notes.append(ui_text("progress.none", folder=path, file=FILE))
            in_labs = True
            children = [
                child
                for child in children
                if child.is_dir() or fnmatch(child.name, "[!.]*.json") or _results_among([child], _MAX_DEPTH)
            ]
        for child in children:
            is_part_of_labs = in_labs and not _results_among([child], _MAX_DEPTH)
            if is_part_of_labs and _COURSE_FILE.fullmatch(child.name):
                continue
            if child.is_dir() and child.name.startswith((".", "__MACOSX")):
                notes.append(f"Skipped {child}: it is a hidden folder.")
            else:
                yield from _read_all(child, notes, inside, is_part_of_labs)
    except zipfile.BadZipFile:
        notes.append(f"Skipped {path}: it is damaged or isn't a ZIP file.")
    except (OSError, ValueError, NotImplementedError) as error:
        notes.append(f"Skipped {path}: {getattr(error, 'strerror', None) or error}.")


def _results_among(paths: Sequence[_Path], depth: int) -> list[str]:
    """Name the files that may hold results, also in folders up to `depth` levels down."""
    found = []
    for path in paths:
        with suppress(OSError, ValueError):
            if path.is_dir():
                found += _results_among(list(path.iterdir()), depth - 1) if depth else []
            elif path.name.lower().endswith(".zip") or "kubedev-results" in path.name:
                found.append(str(path))
            elif not path.name.endswith(".ipynb"):
                found.append(str(_read_student(Path(str(path)), _read(path)).source))
    return found


def _read(path: _Path) -> bytes:
    if isinstance(path, Path):
        return read_bytes(path)
    if path.root.getinfo(path.at).file_size > MAX_FILE_BYTES:
        raise ValueError("it is too large to be a results file")
    try:
        return path.read_bytes()
    except Exception as error:  # Encryption and each method of compression have errors of their own.
        raise ValueError("it can't be unpacked, because it is damaged or needs a password") from error


def _read_student(file: Path, data: bytes) -> Student:
    try:
        saved = json.loads(data)  # This detects UTF-16 and byte order marks, which Windows may add.
    except json.JSONDecodeError as error:
        raise ValueError(
            f"it is damaged or isn't a results file (invalid JSON on line {error.lineno})"
        ) from error
    except (UnicodeDecodeError, RecursionError) as error:
        raise ValueError("it is damaged or isn't a results file") from error
    keys = saved.keys() if isinstance(saved, dict) else ()
    if PROGRESS_KEY not in keys and not (
        keys and all(key == STUDENT_KEY or key[:2].isdecimal() for key in keys)
    ):
        raise ValueError(f'it isn\'t a results file, because it has no "{PROGRESS_KEY}" entry')
    progress, student = saved.get(PROGRESS_KEY, {}), saved.get(STUDENT_KEY, {})
    if not isinstance(progress, dict) or not all(isinstance(value, bool) for value in progress.values()):
        raise ValueError(f'it is damaged, because its "{PROGRESS_KEY}" entry must hold only true and false')
    if not isinstance(student, dict) or not all(
        isinstance(student.get(key) or "", str) for key in ("id", "name")
    ):
        raise ValueError(
            f'it is damaged, because the ID and the name in its "{STUDENT_KEY}" entry must be text'
        )
    source = file.parent if file.name == FILE.name else file
    return Student(
        source, student.get("id") or "", " ".join((student.get("name") or "").split()), progress, saved
    )
