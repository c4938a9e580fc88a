"""Read and write the answers file without losing answers to a locked or damaged file, or a full or read-only disk."""

import errno
import json
import os
import sys
import time
from codecs import BOM_UTF8
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, TypeVar
from zlib import crc32

from kubedev.console import read_bytes

PROGRESS_KEY = "progress"
RETRY_SECONDS = 1.0
MAX_CONFLICTS = 20

Answers = dict[str, Any]
Change = Callable[[Answers], Answers]
T = TypeVar("T")


class AnswerStore:
    """An answers file, together with the changes that couldn't be written to it yet.

    We keep changes instead of a copy of the file, because another lab's kernel may save in the meantime. A change
    is a function from the old answers to the new ones. It may run much later, so it must check any condition itself.
    """

    def __init__(self, file: Path) -> None:
        self.file = file
        self.read_error: OSError | None = None
        self.save_error: OSError | None = None
        self.is_damaged = False
        self._unsaved: list[Change] = []

    def load(self) -> Answers:
        """Return the answers that can be read, with the unsaved changes applied."""
        try:
            stored, self.is_damaged = _parse(_retry(self._read, wait=not self.read_error))
            self.read_error = None
        except OSError as error:
            stored, self.is_damaged, self.read_error = {}, False, error
        return self._with_unsaved(stored)

    def save(self, change: Change) -> None:
        """Write a change and any earlier unsaved ones. If that fails, keep them and set `save_error`."""
        if str(self.file) == os.devnull:  # Slides and the website are built without answers.
            return
        json.dumps(change({}))  # Reject a value that isn't JSON now, or it would break every later save.
        self._unsaved.append(change)
        try:
            self._write_unsaved(wait=not self.save_error)
            self._unsaved, self.read_error, self.save_error = [], None, None
        except OSError as error:
            self.save_error = error

    def damaged_copies(self) -> list[str]:
        """Return the names of the copies that were kept of a damaged file."""
        with suppress(OSError):
            return sorted(copy.name for copy in self.file.parent.glob(f"{self.file.name}.damaged-{'?' * 8}"))
        return []

    def _read(self) -> bytes:
        if str(self.file) == os.devnull:
            return b""
        try:
            return read_bytes(self.file)
        except FileNotFoundError:
            return b""

    def _with_unsaved(self, answers: Answers) -> Answers:
        for change in self._unsaved:
            answers = change(answers)
        return answers

    def _write_unsaved(self, *, wait: bool) -> None:
        """Read, change and write the file. Start again if another kernel saves in between."""
        for _ in range(MAX_CONFLICTS):
            version, content = _version(self.file), _retry(self._read, wait=wait)
            stored, is_damaged = _parse(content)
            answers = self._with_unsaved(stored)
            if answers == stored:
                return
            if is_damaged:  # With a checksum in its name, a copy never overwrites a different one.
                copy = self.file.with_name(f"{self.file.name}.damaged-{crc32(content):08x}")
                _write(copy, content, _version(copy), wait=wait)
            text = json.dumps(answers, indent=1).replace("\n", os.linesep)
            if _write(self.file, text.encode(), version, wait=wait):
                return
        raise OSError(errno.EBUSY, "another program keeps changing the file")


def _parse(content: bytes) -> tuple[Answers, bool]:
    """Return the answers in a file's content, and whether it is damaged."""
    if not content.removeprefix(BOM_UTF8).strip():
        return {}, False
    try:
        answers = json.loads(content)  # This detects UTF-16 and byte order marks, which an editor may add.
    except (ValueError, RecursionError):
        return {}, True
    if not isinstance(answers, dict):
        return {}, True
    if not isinstance(answers.get(PROGRESS_KEY, {}), dict):
        return {**answers, PROGRESS_KEY: {}}, True
    return answers, False


def _retry(action: Callable[[], T], *, wait: bool) -> T:
    """Run `action`, and on Windows, retry it for a moment, because a virus scanner may have locked the file.

    Pass `wait=False` after a failure, so that a lasting problem doesn't slow down every answer.
    """
    deadline = time.monotonic() + RETRY_SECONDS
    while wait and sys.platform == "win32" and time.monotonic() < deadline:
        with suppress(OSError):
            return action()
        time.sleep(0.001)  # The file may only be free for very short moments.
    return action()


def _version(file: Path) -> object:
    """Return a value that changes when a file is saved. This works even while the file is locked."""
    with suppress(OSError):
        status = file.stat()
        return status.st_mtime_ns, status.st_size
    return None


def _write(file: Path, content: bytes, version: object, *, wait: bool) -> bool:
    """Replace a file's content, atomically if possible. Return False if the file has changed since `version`."""
    if sys.platform == "emscripten" or file.is_symlink():
        _retry(lambda: _write_in_place(file, content), wait=wait)
        return True
    draft = file.with_name(f"{file.name}.{os.getpid()}")
    try:
        _retry(lambda: _write_and_flush(draft, content), wait=wait)
        return _retry(lambda: _replace_if_unchanged(file, draft, version), wait=wait)
    finally:
        draft.unlink(missing_ok=True)


def _replace_if_unchanged(file: Path, draft: Path, version: object) -> bool:
    if _version(file) != version:
        return False
    draft.replace(file)
    return True


def _write_in_place(file: Path, content: bytes) -> None:
    """Overwrite a file. This preserves a symbolic link, and JupyterLite only stores the result when it's closed."""
    with file.open("r+b" if file.is_file() else "w+b") as stream:
        length = len(stream.read())
        # Grow the file first, so that a full disk causes an error before anything is overwritten.
        stream.write(b" " * max(len(content) - length, 0))
        stream.flush()
        stream.seek(0)
        # Pad the text, because truncate() corrupts a file in JupyterLite.
        stream.write(content.ljust(length))


def _write_and_flush(file: Path, content: bytes) -> None:
    with file.open("wb") as stream:
        stream.write(content)
        stream.flush()
        try:
            os.fsync(stream.fileno())
        except OSError as error:
            # Not every file system supports fsync, but a network drive may only now report that it's full.
            if error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EIO):
                raise
