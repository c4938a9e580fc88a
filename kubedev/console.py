"""Helpers that all commands share, for parsing arguments, reading files, printing and shutting down.

A command reports a problem with one sentence and an exit status. Control characters are escaped before they reach a
terminal. `kubedev.__main__` calls `setup_streams` before it imports a command, and `flush_stdout` before it exits.
"""

import argparse
import errno
import io
import json
import os
import re
import select
import signal
import stat
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import IO, Any, NoReturn

__all__ = [
    "STOP_SIGNALS",
    "Parser",
    "ShutdownHandler",
    "current_directory_exists",
    "describe_error",
    "escape_control_chars",
    "flush_stdout",
    "is_terminal",
    "json_line",
    "read_bytes",
    "read_file",
    "read_stream",
    "restore_default_signal_handlers",
    "setup_streams",
    "write",
]

STOP_SIGNALS = tuple(
    getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name)
)
"""The signals that ask a command to stop."""

SHUTDOWN_TIMEOUT = 0.7
"""The number of seconds that a command gets to exit cleanly after a signal."""

_CONTROL_CHARS = "[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ud800-\udfff]"


@cache  # compiled on first use, because compiling at import time would slow down every command
def _control_char_pattern() -> re.Pattern[str]:
    return re.compile(_CONTROL_CHARS)


def escape_control_chars(text: str) -> str:
    """Escape control characters other than tabs and newlines. For example, ESC becomes `\\x1b`."""
    return _control_char_pattern().sub(_escape_match, text)


def _escape_match(match: re.Match[str]) -> str:
    code = ord(match[0])
    if 0xDC80 <= code <= 0xDCFF:  # a byte that is not UTF-8
        code -= 0xDC00
    return f"\\x{code:02x}" if code < 0x100 else f"\\u{code:04x}"


def json_line(values: Any, indent: int | None = None) -> str:
    """Format values as JSON that is safe to print to a terminal.

    Control characters are written as JSON escapes. So are the lone surrogates that Python uses for bytes that aren't
    valid UTF-8.
    """
    text = json.dumps(values, ensure_ascii=False, indent=indent)
    return _control_char_pattern().sub(
        lambda match: match[0] if match[0] == "\n" else f"\\u{ord(match[0]):04x}", text
    )


def describe_error(error: Exception) -> str:
    """Describe an error without its errno or Python type, as in `notes.txt: Permission denied`."""
    if isinstance(error, OSError) and error.strerror:
        return f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    if isinstance(error, UnicodeDecodeError):
        return f"is not UTF-8 (byte {error.start})"
    return str(error)


MAX_FILE_BYTES = 64 << 20
"""The default limit on the size of a file, in bytes."""


def read_file(path: str | os.PathLike[str]) -> str:
    """Read a UTF-8 file. Raises OSError like `read_bytes`, or UnicodeDecodeError if the file isn't UTF-8."""
    return io.TextIOWrapper(io.BytesIO(read_bytes(path)), encoding="utf-8").read()


def read_bytes(path: str | os.PathLike[str], limit: int | None = None) -> bytes:
    """Read a regular file, or a pipe under /dev, such as `/dev/stdin` or the one that a shell creates for `<(...)`.

    Raises OSError if the file is larger than `limit` bytes (by default `MAX_FILE_BYTES`). It also raises OSError for
    any other pipe and for a device, because reading those could block forever.
    """
    name = os.fspath(path)
    if not name:  # Path would treat it as the current directory
        raise OSError(errno.ENOENT, "the file name is empty")
    if "\0" in name:
        raise OSError(errno.EINVAL, "the file name contains a NUL character")
    # JupyterLite takes O_NONBLOCK for a write, and would store back what we read, over any newer content.
    nonblocking = 0 if sys.platform == "emscripten" else getattr(os, "O_NONBLOCK", 0)
    descriptor = os.open(name, os.O_RDONLY | nonblocking)
    mode = os.fstat(descriptor).st_mode
    if stat.S_ISFIFO(mode) and name.startswith("/dev/"):
        os.set_blocking(descriptor, True)
    elif not stat.S_ISREG(mode):
        os.close(descriptor)
        if stat.S_ISDIR(mode):
            raise IsADirectoryError(errno.EISDIR, "is a directory, expected a file", name)
        raise OSError(errno.EINVAL, "Not a regular file", name)
    with open(descriptor, "rb") as file:
        return read_stream(
            file, MAX_FILE_BYTES if limit is None else limit, name, os.fstat(descriptor).st_size
        )


def read_stream(stream: IO[bytes], limit: int, name: str, size: int = 0) -> bytes:
    """Read a stream to its end. Raises OSError if it has more than `limit` bytes.

    `name` is the file name for the error message. If you know the stream's length, pass it as `size`, so that an
    oversized stream is rejected without being read.
    """
    content = io.BytesIO()
    while size <= limit and (chunk := stream.read(1 << 20)):
        content.write(chunk)
        size = max(size, content.tell())
    if size > limit:
        raise OSError(errno.EFBIG, f"File too large: more than {limit >> 20} MiB", name)
    return content.getvalue()


class Parser(argparse.ArgumentParser):
    """An argument parser that escapes control characters in its errors."""

    def error(self, message: str) -> NoReturn:
        super().error(escape_control_chars(message))

    def _print_message(self, message: str, file: Any = None) -> None:
        """Print a message. Unlike argparse's version, this raises OSError if it can't write to standard output."""
        stream = file or sys.stderr
        try:
            stream.write(message)
        except OSError as error:
            if stream is sys.stdout:
                raise OSError(error.errno, error.strerror, "standard output") from None


# Standard streams


def setup_streams() -> None:
    """Prepare the standard streams, and make signals end the process without a traceback.

    If a standard stream is closed, it is reopened on /dev/null, so that the next file to be opened doesn't get its
    descriptor. Characters that the terminal can't encode are printed as escapes.
    """
    for descriptor, name in enumerate(("stdin", "stdout", "stderr")):
        try:
            os.fstat(descriptor)
        except OSError:
            os.open(os.devnull, os.O_RDWR)  # gets the lowest free descriptor
        if getattr(sys, name) is None:
            setattr(sys, name, open(descriptor, "w" if descriptor else "r", encoding="utf-8"))  # noqa: SIM115
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.errors in ("strict", "surrogateescape"):
        is_utf8 = sys.stdout.encoding.lower().replace("-", "") == "utf8"
        sys.stdout.reconfigure(errors=sys.stdout.errors if is_utf8 else "backslashreplace")
    restore_default_signal_handlers()


def restore_default_signal_handlers() -> None:
    """Restore the default signal handlers, so that a signal ends the process immediately.

    Use this in a command that has nothing to clean up.
    """
    if threading.current_thread() is threading.main_thread():
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_DFL)


def flush_stdout(command: str, code: int) -> int:
    """Flush standard output, and return the exit status.

    The status is normally `code`. If the output can't be written, the error is reported and a status of 0 becomes 1.
    A closed pipe doesn't count as an error.
    """
    try:
        sys.stdout.flush()
    except BrokenPipeError:  # The process at the other end of the pipe has exited.
        _discard_output(sys.stdout)
    except OSError as error:
        _discard_output(sys.stdout)
        return report_error(command, f"standard output: {error.strerror}", code or 1)
    return code


def _discard_output(stream: IO[str]) -> None:
    """Redirect a stream to /dev/null, so that Python's final flush at exit doesn't fail again."""
    with suppress(OSError, ValueError):
        null = os.open(os.devnull, os.O_WRONLY)
        os.dup2(null, stream.fileno())
        os.close(null)


def report_error(command: str, sentence: str, code: int = 1) -> int:
    """Print `command: sentence` to standard error, and return `code` as the exit status."""
    with suppress(OSError):
        print(escape_control_chars(f"{command}: {sentence}"), file=sys.stderr, flush=True)
    return code


def current_directory_exists() -> bool:
    """Return whether the current directory still exists."""
    try:
        os.getcwd()
    except OSError:
        return False
    return True


def is_terminal(descriptor: int) -> bool:
    """Return whether a file descriptor is open and is a terminal."""
    return os.isatty(descriptor)


def write(text: str, should_stop: Callable[[], bool]) -> None:
    """Write a line to standard output, unbuffered.

    If the other end of a pipe is slow, keep waiting, but give up as soon as `should_stop()` returns true.
    A closed pipe is ignored. Any other failure raises OSError.
    """
    unwritten = f"{text}\n".encode(errors="backslashreplace")
    while unwritten and not should_stop():
        if sys.platform == "win32" or select.select([], [1], [], 0.1)[1]:  # Windows only selects sockets.
            try:
                unwritten = unwritten[os.write(1, unwritten[:_PIPE_BUF]) :]
            except BrokenPipeError:
                return
            except OSError as error:
                if error.errno != errno.EAGAIN:
                    raise OSError(error.errno, error.strerror, "standard output") from None


_PIPE_BUF = 4096
"""The number of bytes that a writable pipe accepts without blocking (PIPE_BUF in `man 7 pipe`)."""


# Shutdown


class ShutdownHandler:
    """A signal handler that asks a command to stop, and ends the process if the command takes too long.

    The first signal sets `stop_requested` and calls the command's callback (see `set_callbacks`). If the process is
    still running `SHUTDOWN_TIMEOUT` seconds later, it is ended with the exit status `code`.
    """

    def __init__(self, code: int = 0) -> None:
        self._request_stop: Callable[[], None] | None = None
        self._final_cleanup: Callable[[], None] | None = None
        self._exit_status = code
        self.stop_requested = False
        for number in STOP_SIGNALS:
            signal.signal(number, self._handle_signal)
        if hasattr(signal, "SIGTTIN"):  # reading the terminal in the background shouldn't stop the process
            signal.signal(signal.SIGTTIN, signal.SIG_IGN)

    def set_callbacks(self, request_stop: Callable[[], None], final_cleanup: Callable[[], None]) -> None:
        """Register the shutdown callbacks.

        `request_stop` runs on the main thread when a signal arrives, or right away if one has already arrived.
        `final_cleanup` runs on another thread, and only if the command doesn't stop in time.
        """
        self._request_stop, self._final_cleanup = request_stop, final_cleanup
        if self.stop_requested:
            request_stop()

    def _handle_signal(self, *_: object) -> None:
        if self.stop_requested:
            return
        self.stop_requested = True
        timer = threading.Timer(SHUTDOWN_TIMEOUT, self._force_exit)
        timer.daemon = True
        timer.start()
        if self._request_stop:
            self._request_stop()

    def _force_exit(self) -> None:
        with suppress(Exception):
            if self._final_cleanup:
                self._final_cleanup()
        os._exit(self._exit_status)
