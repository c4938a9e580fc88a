"""Read and write the file of answers, even if it is blocked or damaged, or the disk is full or read-only."""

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
RETRIES, RETRY_DELAY = 60, 0.015  # about a second

Answers = dict[str, Any]
Change = Callable[[Answers], Answers]
T = TypeVar("T")


class AnswerStore:
    """A file of answers, together with the changes that couldn't be written to it yet.

    We keep changes instead of a copy of the file, because another lab's kernel may save in the meantime. A change
    must decide from the answers that it is given, because the file may have been unreadable when it was made.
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
            _retry(self._write_unsaved, wait=not self.save_error)
            self._unsaved, self.read_error, self.save_error = [], None, None
        except OSError as error:
            self.save_error = error

    def damaged_copies(self) -> list[str]:
        """Return the names of the copies that were kept of a damaged file."""
        with suppress(OSError):
            return sorted(copy.name for copy in self.file.parent.glob(f"{self.file.name}.damaged-{'?' * 8}"))
        return []

    def _read(self) -> bytes:
        with suppress(FileNotFoundError):
            return b"" if str(self.file) == os.devnull else read_bytes(self.file)
        return b""

    def _with_unsaved(self, answers: Answers) -> Answers:
        for change in self._unsaved:
            answers = change(answers)
        return answers

    def _write_unsaved(self) -> None:
        content = self._read()
        stored, is_damaged = _parse(content)
        answers = self._with_unsaved(stored)
        if answers == stored:
            return
        if is_damaged:  # The checksum gives each damaged version one copy, however often we try.
            _write(self.file.with_name(f"{self.file.name}.damaged-{crc32(content):08x}"), content)
        _write(self.file, json.dumps(answers, indent=1).replace("\n", os.linesep).encode())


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
    """Run `action`, and on Windows, keep trying while a virus scanner or a sync client may be blocking the file.

    Pass `wait=False` after a failure, so that a lasting problem doesn't slow down every answer.
    """
    if wait and sys.platform == "win32":
        for _ in range(RETRIES):
            with suppress(OSError):
                return action()
            time.sleep(RETRY_DELAY)
    return action()


def _write(file: Path, content: bytes) -> None:
    """Replace a file's content in one step, so that neither another kernel nor a crash finds half of it."""
    if sys.platform == "emscripten" or file.is_symlink():
        _write_in_place(file, content)
        return
    draft = file.with_name(f"{file.name}.{os.getpid()}")
    try:
        with draft.open("wb") as stream:
            stream.write(content)
            stream.flush()
            _sync(stream.fileno())
        draft.replace(file)
    finally:
        draft.unlink(missing_ok=True)


def _write_in_place(file: Path, content: bytes) -> None:
    """Overwrite a link's target, or a file in JupyterLite, which stores a file whole when it's closed."""
    with file.open("r+b" if file.is_file() else "w+b") as stream:
        length = len(stream.read())
        stream.write(
            b" " * max(len(content) - length, 0)
        )  # On a full disk, fail before overwriting anything.
        stream.flush()
        stream.seek(0)
        stream.write(
            content.ljust(length)
        )  # Pad the text, because truncate() corrupts a file in JupyterLite.


def _sync(descriptor: int) -> None:
    """Flush a file to the disk, if its file system supports that. A network drive may only now report being full."""
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EIO):
            raise
