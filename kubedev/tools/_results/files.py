"""Read students' results files as they arrive, and name the ones that are damaged or were sent twice."""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kubedev.console import read_bytes
from kubedev.lab.progress_file import FILE, PROGRESS_KEY, STUDENT_KEY
from kubedev.views.texts import ui_text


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

    def field(self, key: str, name: str) -> Any:
        """Return one field of an entry, or None."""
        entry = self.entries.get(key)
        return entry.get(name) if isinstance(entry, dict) else None


def read_students(paths: Sequence[Path]) -> tuple[list[Student], list[str]]:
    """Return the students whose results are in these files and folders, and a note on each problem."""
    students: dict[str | Path, Student] = {}
    notes: list[str] = []
    for file in _results_files(paths, notes):
        try:
            student = _read_student(file)
        except (OSError, ValueError) as error:
            notes.append(f"Skipped {file}: {error.strerror if isinstance(error, OSError) else error}.")
            continue
        key = student.id or file.resolve()
        if key in students:
            kept, dropped = sorted((students[key], student), key=_amount_of_work, reverse=True)
            notes.append(
                f"Skipped {dropped.source}: it has the same student's results as {kept.source}, and nothing newer."
                if dropped.progress.keys() <= kept.progress.keys() and dropped.name in ("", kept.name)
                else f"Skipped {dropped.source}: it has the same ID as {kept.source}, but a different name or other "
                "results. One may be a copy of the other's folder."
            )
            students[key] = kept
            continue
        for other in students.values():
            if student.entries == other.entries:
                notes.append(
                    f"{student.source} is identical to {other.source}. Both count, because they have no ID."
                )
                break
            if student.name and student.name.casefold() == other.name.casefold():
                notes.append(
                    f"{student.source} has the same name as {other.source}. Both count, because their IDs differ."
                )
                break
        students[key] = student
    return list(students.values()), notes


def _amount_of_work(student: Student) -> tuple[int, int, bool]:
    """Order one student's downloads from older to newer. Results are only ever added, and a pass is never lost."""
    return len(student.progress), sum(student.progress.values()), bool(student.name)


def _results_files(paths: Sequence[Path], notes: list[str]) -> Iterator[Path]:
    for path in paths:
        if not path.is_dir() and (path.suffix or path.exists()):
            yield path
        elif (path / FILE).exists():
            yield path / FILE
            if any(path.glob("kubedev-results*.json")):
                notes.append(
                    f"{path} is a lab folder, so only its own results count. To include the downloaded results files "
                    "in it, name them or move them to a folder of their own."
                )
        else:
            found = [
                file
                for file in sorted(path.rglob("*"))
                if ".json" in file.name.lower()
                and not any(
                    part.startswith(".") and part != FILE.name for part in file.relative_to(path).parts
                )
            ]
            if not found:
                notes.append(ui_text("progress.none", folder=path, file=FILE))
            yield from found


def _read_student(file: Path) -> Student:
    try:
        saved = json.loads(
            read_bytes(file)
        )  # This detects UTF-16 and byte order marks, which Windows may add.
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
