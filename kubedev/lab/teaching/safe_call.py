"""Call the student's function so that its errors, output and endless loops don't disturb the notebook."""

import dis
import io
import linecache
import sys
import traceback
from collections.abc import Callable, Sequence
from contextlib import redirect_stderr, redirect_stdout
from copy import deepcopy
from dataclasses import dataclass
from functools import lru_cache
from types import CodeType, FrameType
from typing import Any

__all__ = ["MAX_LINES", "CallOutcome", "EndlessLoopError", "call_safely"]

MAX_LINES = 1_000_000
"""The number of lines that one call may run.

We count lines instead of seconds, because that needs no threads or signals and doesn't depend on the machine's load.
"""

_MAX_OUTPUT_LENGTH = 2000


class EndlessLoopError(BaseException):
    """An error that stops a call that has run too many lines.

    It derives from BaseException so that an `except Exception` in the student's code doesn't catch it.
    """


@dataclass(frozen=True)
class CallOutcome:
    """The outcome of one call to the student's function.

    `arguments` holds the arguments as they were after the call, so it shows whether the function changed them. If the
    call failed, `line` quotes the line of code that raised the error.
    """

    value: Any
    arguments: Sequence[Any]
    printed: str
    error: BaseException | None = None
    line: str = ""


class _LimitedOutput(io.StringIO):
    def write(self, text: str) -> int:
        remaining = _MAX_OUTPUT_LENGTH - self.tell()
        if remaining > 0:
            super().write(text if len(text) < remaining else text[:remaining] + "\n…")
        return len(text)


@lru_cache(256)
def _jumps_to_itself(code: CodeType) -> bool:
    """Return whether the code has a loop like `while True: pass`, for which Python 3.11 sends no line trace events."""
    return any(
        "JUMP" in instruction.opname and instruction.argval == instruction.offset
        for instruction in dis.get_instructions(code)
    )


def _line_counter() -> Callable[[FrameType, str, object], Any]:
    """Return a trace function that raises EndlessLoopError once the code has run more than `MAX_LINES` lines."""
    lines_run = 0
    positions: dict[FrameType, int] = {}

    def trace(frame: FrameType, event: str, _argument: object) -> Any:
        nonlocal lines_run
        if event == "call":
            if frame.f_code.co_filename == __file__:
                return None
            if _jumps_to_itself(frame.f_code):
                frame.f_trace_opcodes = True
        lines_run += 1
        if lines_run > MAX_LINES:
            # Python stops tracing once we raise, so we only get one chance. Raise at the top of a loop, where a
            # bare `except:` in the loop's body can't swallow the error.
            looped = event in ("line", "opcode") and frame.f_lasti <= positions.get(frame, -1)
            if looped or lines_run > 2 * MAX_LINES:
                raise EndlessLoopError
            if event in ("line", "opcode"):
                positions[frame] = frame.f_lasti
        return trace

    return trace


def call_safely(function: Callable[..., Any], arguments: Sequence[Any]) -> CallOutcome:
    """Call a function with a copy of the arguments. Capture its output and errors, and stop any endless loop."""
    copies, output = deepcopy(list(arguments)), _LimitedOutput()
    previous = sys.gettrace()
    try:
        with redirect_stdout(output), redirect_stderr(output):
            sys.settrace(_line_counter())
            try:
                value = function(*copies)
            finally:
                sys.settrace(previous)
    except (Exception, SystemExit, EndlessLoopError) as error:
        return CallOutcome(None, copies, output.getvalue(), error, _failing_line(function, error))
    return CallOutcome(value, copies, output.getvalue())


def _failing_line(function: Callable[..., Any], error: BaseException) -> str:
    """Return the last line that ran before the error. Only lines in the function's own cell or file count."""
    filename = getattr(getattr(function, "__code__", None), "co_filename", "")
    line_numbers = [
        n for frame, n in traceback.walk_tb(error.__traceback__) if frame.f_code.co_filename == filename
    ]
    if not line_numbers or not line_numbers[-1]:
        return ""
    return f"Line {line_numbers[-1]}: {linecache.getline(filename, line_numbers[-1]).strip()}".removesuffix(
        ": "
    )
