"""Input for long-running commands: lines from stdin, and the signals that ask them to exit."""

import os
import signal
from collections.abc import Callable, Iterator
from contextlib import suppress

__all__ = ["handle_exit_signals", "read_lines"]


def read_lines(descriptor: int) -> Iterator[str]:
    """Yield lines from a file descriptor, without their newlines, until the end of the file.

    This doesn't use `sys.stdin`, because a thread that is waiting for input would hold that stream's lock and stop
    Python from exiting.
    """
    partial_line = b""
    with suppress(OSError):
        while data := os.read(descriptor, 65536):
            *lines, partial_line = (partial_line + data).split(b"\n")
            yield from (line.decode(errors="replace") for line in lines)
    if partial_line:
        yield partial_line.decode(errors="replace")


def handle_exit_signals(stop: Callable[[], None]) -> None:
    """Call `stop` on SIGTERM and Ctrl-C, so that the process can exit cleanly. Only the main thread can call this.

    This also ignores SIGTTIN. Otherwise, a command that runs in the background of a shell would be suspended as
    soon as it tried to read stdin.
    """
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop())
    if hasattr(signal, "SIGTTIN"):
        signal.signal(signal.SIGTTIN, signal.SIG_IGN)
