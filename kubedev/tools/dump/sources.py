"""Read the bytes of files, folders, and standard input."""

import glob
import mmap
import os
import re
import shlex
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from kubedev._errors import KubedevError
from kubedev.api.parsing.encodings import to_utf8
from kubedev.api.parsing.limits import MAX_DEPTH, MAX_DUMP_BYTES, InputError, check_size
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.console import describe_error, escape_control_chars, read_bytes, read_stream

__all__ = [
    "STANDARD_INPUT",
    "DumpError",
    "Progress",
    "Source",
    "is_json",
    "read_source",
    "read_sources",
    "wrap_read_errors",
]

STANDARD_INPUT = "-"
MMAP_THRESHOLD = 1 << 20
"""A JSON file larger than this many bytes is mapped into memory instead of copied."""
SUFFIXES = tuple(
    f"{suffix}{compression}" for suffix in (".json", ".yaml", ".yml") for compression in ("", ".gz")
)
URL = re.compile(r"https?://")


class DumpError(KubedevError, ValueError):
    """Input that can't be used. The message says what is wrong and what to do."""


class Source(NamedTuple):
    """Input that is already in memory, such as a command's output. `name` identifies it in messages."""

    name: str
    data: bytes


class Progress:
    """A status line on the terminal, which appears once the work has taken more than a second."""

    def __init__(self, enabled: bool) -> None:
        self._enabled, self._start_time, self._is_visible = enabled, time.monotonic(), False

    def show(self, step: str) -> None:
        """Show the current step."""
        if self._enabled and time.monotonic() - self._start_time > 1:
            print(
                f"\r\x1b[K\x1b[2m{escape_control_chars(step)} …\x1b[0m", end="", file=sys.stderr, flush=True
            )
            self._is_visible = True

    def clear(self) -> None:
        """Erase the status line."""
        if self._is_visible:
            print("\r\x1b[K", end="", file=sys.stderr, flush=True)
            self._is_visible = False


@contextmanager
def wrap_read_errors(name: str) -> Iterator[None]:
    """Catch errors while the source `name` is being read, and raise them as a DumpError that names the source."""
    try:
        yield
    except InputError as error:
        raise DumpError(f"{name}: {error}") from None
    except RecursionError:
        raise DumpError(f"{name}: the input is nested too deeply. The limit is {MAX_DEPTH} levels") from None
    except MemoryError:
        raise DumpError(
            f"{name}: there isn't enough memory to read it. Split it into smaller files"
        ) from None


def read_sources(
    inputs: Iterable[str | Source], remarks: Remarks, recursive: bool = True, limit: int = MAX_DUMP_BYTES
) -> Iterator[tuple[str, Any]]:
    """Yield the name and the UTF-8 bytes of each file, reading folders as `kubectl -f` does. Raises DumpError."""
    seen = set()
    for one in inputs:
        if isinstance(one, Source):
            with wrap_read_errors(one.name):
                data = to_utf8(one.data, limit)
            yield one.name, data
            continue
        for path in _expand(one):
            is_folder = path != STANDARD_INPUT and os.path.isdir(path)
            for name in _files_in(path, recursive, remarks) if is_folder else (path,):
                if name in seen:
                    continue
                seen.add(name)
                data = _read(name, limit) if is_folder else read_source(name, limit)
                if _is_blank(data):
                    remarks.doubt(f"{name} is empty. The command that wrote it may have failed.")
                else:
                    yield ("standard input" if name == STANDARD_INPUT else name), data


def read_source(name: str, limit: int = MAX_DUMP_BYTES) -> Any:
    """Read a file or standard input (`-`), and return UTF-8 as bytes or a memory map. Raises DumpError."""
    data = _read(name, limit)
    if not _is_blank(data):
        return data
    if name == STANDARD_INPUT:
        raise DumpError("standard input is empty. Check the command before the pipe, and pass - only once")
    raise DumpError(f"{name} is empty. Check the command that wrote it")


def is_json(data: Any) -> bool:
    """Return whether the bytes start like JSON."""
    return data[:4096].lstrip()[:1] in (b"{", b"[")


def _is_blank(data: Any) -> bool:
    return isinstance(data, bytes) and (not data or data.isspace())


def _read(name: str, limit: int) -> Any:
    with wrap_read_errors(name):
        try:
            if name == STANDARD_INPUT:
                return to_utf8(read_stream(sys.stdin.buffer, limit, "standard input"), limit)
            if os.path.isfile(name) and (size := os.path.getsize(name)) > MMAP_THRESHOLD:
                check_size(size, limit)
                with open(name, "rb") as file:
                    mapped = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
                # A null byte means that the file is UTF-16, which must be converted.
                if is_json(mapped) and b"\0" not in mapped[:4]:
                    return mapped
            return to_utf8(read_bytes(name, limit), limit)
        except OSError as error:
            raise DumpError(describe_error(error)) from None


def _expand(argument: str) -> list[str]:
    """Return the paths that an argument stands for. kubectl accepts comma-separated lists and patterns."""
    if argument == STANDARD_INPUT or "\0" in argument or os.path.lexists(argument):
        return [argument]
    if URL.match(argument):
        command = f"curl -fsSL {shlex.quote(argument)}"
        raise DumpError(
            f"kubedev doesn't download files. Pipe `{command}` into kubedev, and pass - as the file name"
        )
    parts = argument.split(",")
    return [path for part in parts for path in sorted(glob.glob(part)) or [part]]


def _files_in(folder: str, recursive: bool, remarks: Remarks) -> list[str]:
    """List a folder's JSON and YAML files, and add a remark about any files or subfolders that are skipped."""

    def raise_dump_error(error: OSError) -> None:
        raise DumpError(describe_error(error))

    found: list[str] = []
    skipped_files: list[str] = []
    for parent, folders, files in os.walk(folder, onerror=raise_dump_error):
        folders[:] = sorted(name for name in folders if not name.startswith("."))
        paths = [str(Path(parent, name)) for name in sorted(files) if not name.startswith("._")]
        wanted = [path for path in paths if path.lower().endswith(SUFFIXES)]
        if recursive or parent == folder:
            found += wanted
            skipped_files += [path for path in paths if not path.lower().endswith(SUFFIXES)]
            for link in filter(os.path.islink, (str(Path(parent, name)) for name in folders)):
                remarks.doubt(f"kubedev didn't follow the link {link}. To read that folder, pass it too.")
        elif wanted:
            remarks.doubt(
                f"kubedev didn't read the manifests in the subfolders of {folder}. Add -R to read them."
            )
            break
    if not found:
        advice = "" if recursive else " To read its subfolders, add -R."
        raise DumpError(f"the folder {folder} has no .json, .yaml, or .yml files.{advice}")
    if skipped_files:
        more = f" and {len(skipped_files) - 1} more" if len(skipped_files) > 1 else ""
        remarks.note(
            f"In a folder, kubedev reads only .json, .yaml, and .yml files. It skipped {skipped_files[0]}{more}."
        )
    return found
