"""An event loop that runs on its own thread, or on the caller's thread on platforms without threads.

In the browser, which has no threads, `put` normally handles the item before it returns. The exception is when one
loop's handler calls `put` on a second loop. The item then waits until the first loop has emptied its queue. For
example, a cluster and the widget that shows it each have a loop. The widget updates only once, after the cluster has
handled all of its events.
"""

import queue
import threading
from collections.abc import Callable
from typing import Any, Generic, TypeVar

__all__ = ["Loop", "run_in_background"]

T = TypeVar("T")


class _End:
    """A sentinel that stops the loop. Items behind it in the queue aren't handled."""


class Loop(Generic[T]):
    """Handles items one at a time, in the order of their arrival, from `start` until `close`."""

    def __init__(self, handle: Callable[[T], None], name: str) -> None:
        self._handle = handle
        self._inbox: queue.SimpleQueue[T | _End] = queue.SimpleQueue()
        self._thread: threading.Thread | None = threading.Thread(target=self._run, name=name, daemon=True)
        self._started = self._running = self._ended = False

    @property
    def threaded(self) -> bool:
        """Whether the loop runs on its own thread."""
        return self._thread is not None

    def start(self) -> None:
        """Start handling items, including those that are already queued."""
        assert self._thread is not None
        try:
            self._thread.start()
        except RuntimeError:  # This platform has no threads.
            self._thread = None
        self._started = True
        self._run_if_threadless()

    def put(self, item: T) -> None:
        """Queue an item. Thread-safe."""
        self._inbox.put(item)
        self._run_if_threadless()

    def run_queued(self, handle: Callable[[T], None] | None = None) -> None:
        """Handle the queued items on the caller's thread. Pass `handle` to replace the usual handler.

        This does nothing once the loop's own thread is running.
        """
        if self._running or (self._started and self.threaded):
            return
        self._running = True
        try:
            while not self._inbox.empty():
                item = self._inbox.get()
                if isinstance(item, _End):
                    self._ended = True
                elif not self._ended:
                    (handle or self._handle)(item)
        finally:
            self._running = False

    def close(self, timeout: float | None = None) -> None:
        """Stop the loop after it has handled the queued items.

        This blocks until the loop has stopped, unless it is called from the loop's own thread.
        """
        self._inbox.put(_End())
        if self._thread is not None and self._started and threading.current_thread() is not self._thread:
            self._thread.join(timeout)

    def _run(self) -> None:
        while not isinstance(item := self._inbox.get(), _End):
            self._handle(item)

    def _run_if_threadless(self) -> None:
        if not self._started or self.threaded:
            return
        _ready_loops.append(self)
        if len(_ready_loops) > 1:
            return  # The outer call, which is running the first loop, will get to this one.
        try:
            while _ready_loops:
                _ready_loops[0].run_queued()
                _ready_loops.pop(0)
        except BaseException:
            _ready_loops.clear()
            raise


_ready_loops: list[Loop[Any]] = []
"""The threadless loops that have items to handle, in order. The first one is currently running."""


def run_in_background(work: Callable[[], object], name: str) -> Callable[[float | None], None]:
    """Run `work` on a new thread, or immediately if the platform has no threads.

    Return a function that waits for `work` to finish.
    """
    thread = threading.Thread(target=work, name=name, daemon=True)
    try:
        thread.start()
    except RuntimeError:
        work()
        return lambda timeout: None
    return thread.join
