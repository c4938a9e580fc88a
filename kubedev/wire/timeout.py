"""A timeout for a student's code, so that an infinite loop in an exercise doesn't hang the lab.

The code runs on a separate thread. On a timeout, an exception is raised in that thread at its next Python
instruction, so a thread that is blocked in a system call keeps running until the call returns. In the browser, which
has no threads, the code runs without a timeout.
"""

import ctypes
import threading
from collections.abc import Callable
from typing import Any

__all__ = ["with_timeout"]


class _TimeoutInterrupt(BaseException):
    """Interrupts the thread. It is a BaseException so that `except Exception` in the student's code can't catch it."""


def with_timeout(seconds: float) -> Callable[[Callable[[], Any]], Any]:
    """Return a function that runs a callable with a time limit of `seconds`.

    For example, `with_timeout(5)(lambda: solve(pods))` raises TimeoutError if `solve` takes more than 5 seconds.
    Otherwise, it passes on the result or the exception from `solve`.
    """

    def run(call: Callable[[], Any]) -> Any:
        outcome: list[Callable[[], Any]] = []

        def work() -> None:
            try:
                value = call()
                outcome.append(lambda: value)
            except _TimeoutInterrupt:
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
                ctypes.c_ulong(thread.ident), ctypes.py_object(_TimeoutInterrupt)
            )
            raise TimeoutError(f"timed out after {seconds:g} s (kubedev's own limit, not the kubelet's)")
        return outcome[0]()

    return run


def _raise(error: BaseException) -> Any:
    raise error
