"""Who does what waits in an inbox: a thread of its own, or, where none can be started, whoever puts it there.

Without threads (a browser has none) all loops share the one there is. What is put into a loop is done before `put`
returns; within another loop's turn it waits for the end of that, so that what follows a cluster looks at it once,
when nothing happens any more.
"""

import queue
import threading
from collections.abc import Callable
from typing import Any, Generic, TypeVar

__all__ = ["Loop", "beside"]

T = TypeVar("T")


class _End:
    """Put into an inbox after which nothing is handled."""


class Loop(Generic[T]):
    """Handles items one at a time, in the order in which they came: from `start` on, until `close`."""

    def __init__(self, handle: Callable[[T], None], name: str) -> None:
        self._handle = handle
        self._inbox: queue.SimpleQueue[T | _End] = queue.SimpleQueue()
        self._thread: threading.Thread | None = threading.Thread(target=self._run, name=name, daemon=True)
        self._started = self._turning = self._ended = False

    @property
    def threaded(self) -> bool:
        """Whether it goes on by itself."""
        return self._thread is not None

    def start(self) -> None:
        """Begin to handle what is put in, and what is there."""
        assert self._thread is not None
        try:
            self._thread.start()
        except RuntimeError:  # no thread can be started
            self._thread = None
        self._started = True
        self._offer()

    def put(self, item: T) -> None:
        """Put an item into the inbox. Any thread may."""
        self._inbox.put(item)
        self._offer()

    def turn(self, handle: Callable[[T], None] | None = None) -> None:
        """Handle what is in the inbox here and now: before `start`, or where no thread does it."""
        if self._turning or (self._started and self.threaded):
            return
        self._turning = True
        try:
            while not self._inbox.empty():
                item = self._inbox.get()
                if isinstance(item, _End):
                    self._ended = True
                elif not self._ended:
                    (handle or self._handle)(item)
        finally:
            self._turning = False

    def close(self, timeout: float | None = None) -> None:
        """End when what is there is handled, and wait for it; the loop's own thread does not."""
        self._inbox.put(_End())
        if self._thread is not None and self._started and threading.current_thread() is not self._thread:
            self._thread.join(timeout)

    def _run(self) -> None:
        while not isinstance(item := self._inbox.get(), _End):
            self._handle(item)

    def _offer(self) -> None:
        if not self._started or self.threaded:
            return
        _due.append(self)
        if len(_due) > 1:
            return  # whoever turns the first one comes to it
        try:
            while _due:
                _due[0].turn()
                _due.pop(0)
        except BaseException:
            _due.clear()
            raise


_due: list[Loop[Any]] = []
"""The loops without a thread that have got something to do, in order; the first one is being turned."""


def beside(work: Callable[[], object], name: str) -> Callable[[float | None], None]:
    """Do some work on a thread of its own, or at once where none can be started; the result waits for its end."""
    thread = threading.Thread(target=work, name=name, daemon=True)
    try:
        thread.start()
    except RuntimeError:
        work()
        return lambda timeout: None
    return thread.join
