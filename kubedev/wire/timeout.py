"""Run what a reader wrote, and give it up where it does not come to an end: a lab has to go on.

It runs on a thread of its own, which is broken off at the next step of its Python code; what sleeps is left to itself.
Where there are no threads (in a browser) it runs as it is.
"""

import ctypes
import threading
from collections.abc import Callable
from typing import Any

__all__ = ["with_timeout"]


class _OverError(BaseException):
    """No `except Exception` of the reader's keeps it from ending."""


def with_timeout(seconds: float) -> Callable[[Callable[[], Any]], Any]:
    """What calls a function and returns what it returns, or raises what it raises; TimeoutError after so long."""

    def run(call: Callable[[], Any]) -> Any:
        outcome: list[Callable[[], Any]] = []

        def work() -> None:
            try:
                value = call()
                outcome.append(lambda: value)
            except _OverError:
                pass
            except BaseException as error:
                raised = error
                outcome.append(lambda: _raise(raised))

        thread = threading.Thread(target=work, daemon=True)
        try:
            thread.start()
        except RuntimeError:
            return call()
        thread.join(seconds)
        if not outcome:
            assert thread.ident is not None
            ctypes.pythonapi.PyThreadState_SetAsyncExc(
                ctypes.c_ulong(thread.ident), ctypes.py_object(_OverError)
            )
            raise TimeoutError(f"had not returned after {seconds:g} s")
        return outcome[0]()

    return run


def _raise(error: BaseException) -> Any:
    raise error
