"""An executor for gRPC servers whose calls can stay open for as long as the process runs.

A ThreadPoolExecutor won't do, because Python waits for the pool's threads before running the atexit handlers. A single
open call would then keep the process from exiting.
"""

import threading
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import Executor, Future
from typing import ParamSpec, TypeVar

__all__ = ["DaemonThreads"]

P = ParamSpec("P")
T = TypeVar("T")


class DaemonThreads(Executor):
    """Runs calls on daemon threads, which exit when they are idle. Once `max_threads` are busy, calls are queued."""

    def __init__(self, name: str, max_threads: int | None = None) -> None:
        self._name = name
        self._max_threads = max_threads
        self._threads: set[threading.Thread] = set()
        self._queue: deque[Callable[[], None]] = deque()
        self._lock = threading.Lock()
        self._thread_local = threading.local()

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> "Future[T]":
        """Start or queue a call, and return its future."""
        future: Future[T] = Future()
        future.set_running_or_notify_cancel()
        submitted = time.monotonic()

        def run() -> None:
            self._thread_local.seconds_queued = time.monotonic() - submitted
            try:
                future.set_result(fn(*args, **kwargs))
            except BaseException as error:
                future.set_exception(error)

        with self._lock:
            if self._max_threads is not None and len(self._threads) >= self._max_threads:
                self._queue.append(run)
            else:
                thread = threading.Thread(target=self._work, args=(run,), name=self._name, daemon=True)
                thread.start()
                self._threads.add(thread)
        return future

    def seconds_queued(self) -> float:
        """Return how long this thread's current call waited in the queue."""
        seconds: float = self._thread_local.seconds_queued
        return seconds

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Wait for all calls, including the queued ones."""
        with self._lock:
            threads = list(self._threads)
        if wait:
            for thread in threads:
                thread.join()

    def _work(self, run: Callable[[], None]) -> None:
        while True:
            run()
            with self._lock:
                if not self._queue:
                    self._threads.discard(threading.current_thread())
                    return
                run = self._queue.popleft()
