"""Call the reader's function so that its errors, prints and endless loops don't disturb the notebook."""

import io
import linecache
import sys
import traceback
from collections.abc import Callable, Sequence
from contextlib import redirect_stderr, redirect_stdout
from copy import deepcopy
from dataclasses import dataclass
from types import FrameType
from typing import Any

__all__ = ["MAX_STEPS", "Call", "EndlessLoopError", "call"]

MAX_STEPS = 1_000_000
"""How many lines one call may run. Counting lines needs no threads or signals, and it ignores machine load."""

_MAX_PRINTED = 2000


class EndlessLoopError(BaseException):
    """Stops a call that ran too many lines. The reader's `except Exception` doesn't catch it."""


@dataclass(frozen=True)
class Call:
    """What happened in one call. `arguments` are as the function left them, and `line` is where it failed."""

    value: Any
    arguments: Sequence[Any]
    printed: str
    error: BaseException | None = None
    line: str = ""


class _Output(io.StringIO):
    def write(self, text: str) -> int:
        room = _MAX_PRINTED - self.tell()
        if room > 0:
            super().write(text if len(text) < room else text[:room] + "\n…")
        return len(text)


def call(function: Callable[..., Any], arguments: Sequence[Any]) -> Call:
    """Call a function on a copy of the arguments."""
    copies, output, steps = deepcopy(list(arguments)), _Output(), 0

    def count_steps(frame: FrameType, _event: str, _argument: object) -> Any:
        nonlocal steps
        if frame.f_code.co_filename == __file__:
            return None
        steps += 1
        if steps > MAX_STEPS:
            raise EndlessLoopError
        return count_steps

    previous = sys.gettrace()
    try:
        with redirect_stdout(output), redirect_stderr(output):
            sys.settrace(count_steps)
            try:
                value = function(*copies)
            finally:
                sys.settrace(previous)
    except (Exception, SystemExit, EndlessLoopError) as error:
        return Call(None, copies, output.getvalue(), error, _failing_line(function, error))
    return Call(value, copies, output.getvalue())


def _failing_line(function: Callable[..., Any], error: BaseException) -> str:
    """Return the last line of the function's own cell or file that ran before the error."""
    filename = getattr(getattr(function, "__code__", None), "co_filename", "")
    numbers = [
        n for frame, n in traceback.walk_tb(error.__traceback__) if frame.f_code.co_filename == filename
    ]
    if not numbers or not numbers[-1]:
        return ""
    return f"Line {numbers[-1]}: {linecache.getline(filename, numbers[-1]).strip()}".removesuffix(": ")
