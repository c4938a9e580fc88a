"""Show the errors that kubedev raises on purpose as a few lines in a notebook, without kubedev's own frames.

Only the display changes. A bug keeps its whole traceback, whether it is in kubedev or in the reader's code.
"""

import dis
import linecache
import sys
from functools import wraps
from traceback import walk_tb
from types import FrameType
from typing import Any

from kubedev._errors import KubedevError
from kubedev.console import escape_control_chars
from kubedev.views.texts import ui_text

_LIBRARIES = {*sys.stdlib_module_names, "IPython", "ipykernel", "kubedev"}


def notebook_shell() -> Any:
    """Return the IPython shell that runs this code, or None in a script. This never imports IPython."""
    return getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()


def is_ours(frame: FrameType) -> bool:
    """Return whether a frame runs kubedev's code."""
    return _package(frame) == "kubedev"


def shorten_tracebacks() -> None:
    """Make the current notebook, if there is one, show kubedev's errors briefly."""
    shell = notebook_shell()
    if shell is None or hasattr(shell, "_kubedev_shortens_tracebacks"):
        return
    shell._kubedev_shortens_tracebacks = True
    show = shell.showtraceback

    @wraps(show)
    def show_briefly(*arguments: Any, **options: Any) -> None:
        error = sys.exception()  # This is None for `%tb`, which therefore shows everything.
        if (
            error is None
            or _reveal_readers_error(error)
            or hasattr(error, "_render_traceback_")
            or not _is_expected(error)
        ):
            show(*arguments, **options)
            return
        vars(error)["_render_traceback_"] = lambda: _describe(error)
        try:
            show(*arguments, **options)
        finally:
            del vars(error)["_render_traceback_"]

    shell.showtraceback = show_briefly


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_readers(frame: FrameType) -> bool:
    return _package(frame) not in _LIBRARIES


def _frames(error: BaseException) -> list[FrameType]:
    return [frame for frame, _ in walk_tb(error.__traceback__)]


def _is_expected(error: BaseException) -> bool:
    """Return whether kubedev was interrupted or raised this error on purpose, and the reader's code didn't cause it."""
    frames = _frames(error)
    first = next((index for index, frame in enumerate(frames) if is_ours(frame)), None)
    if first is None or any(map(_is_readers, frames[first:])):
        return False
    if isinstance(error, KeyboardInterrupt):
        return True
    if error.__cause__ is not None and not _is_expected(error.__cause__):
        return False
    last = error.__traceback__
    while last is not None and last.tb_next is not None:
        last = last.tb_next
    was_raised = (
        last is not None and dis.opname[last.tb_frame.f_code.co_code[last.tb_lasti]] == "RAISE_VARARGS"
    )
    kinds = KubedevError | ValueError | LookupError | TypeError
    return was_raised and is_ours(frames[-1]) and isinstance(error, kinds)


def _reveal_readers_error(error: BaseException) -> bool:
    """Return whether kubedev failed while the reader's code was handling another error, and make that error show.

    kubedev raises errors `from None` to hide its own earlier ones, but that also hides the reader's.
    """
    ours = [error]
    while (earlier := ours[-1].__context__) is not None and not any(map(_is_readers, _frames(earlier))):
        ours.append(earlier)
    if earlier is None or not any(map(is_ours, _frames(error))) or _is_readers(_frames(error)[-1]):
        return False
    for each in ours:
        each.__suppress_context__ = each.__cause__ is not None
    return True


def _describe(error: BaseException) -> list[str]:
    """Return the reader's lines that led to an error, its message, and what to do next."""
    lines = []
    for frame, number in walk_tb(error.__traceback__):
        if _is_readers(frame):
            code = frame.f_code
            place = f"Line {number}"
            if code.co_name != "<module>":
                place += f", in {code.co_name}"
            lines.append(f"{place}: {linecache.getline(code.co_filename, number).strip()}")
    notes = map(str, getattr(error, "__notes__", ()))
    if isinstance(error, KeyboardInterrupt):
        lines += [f"KeyboardInterrupt: {ui_text('lab.interrupted')}", *notes]
    else:
        message = error.args[0] if isinstance(error, KeyError) and error.args else error
        lines += [f"{type(error).__name__}: {message}", *notes, ui_text("lab.full-traceback")]
    return [escape_control_chars(line) for line in lines]
