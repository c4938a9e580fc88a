"""A thread-safe rate limiter for a widget's updates to the page."""

import threading
import time
from collections.abc import Callable

__all__ = ["MAX_UPDATES_PER_SECOND", "Throttle"]

MAX_UPDATES_PER_SECOND = 20
BURST = 4
"""The number of updates that can be sent back to back after a pause.

One event can cause several updates in a row, and this lets them reach the page without a delay.
"""


class Throttle:
    """A rate limiter that calls `send` at most `MAX_UPDATES_PER_SECOND` times per second, apart from short bursts.

    `send` returns whether it sent anything. It is called with `lock` held, so hold that lock while you change the
    data to send.
    """

    def __init__(self, send: Callable[[], bool], clock: Callable[[], float] = time.monotonic) -> None:
        self.lock = threading.RLock()
        self._send, self._clock = send, clock
        self._due = float("-inf")  # When the next update would be due if all were sent at a steady rate.
        self._timer: threading.Timer | None = None

    def send_soon(self) -> None:
        """Send the update as soon as the rate limit allows, which may be immediately."""
        wait = self._due - (BURST - 1) / MAX_UPDATES_PER_SECOND - self._clock()
        if wait <= 0:
            self.send_now()
        elif self._timer is None:
            self._timer = threading.Timer(wait, self.send_now)
            self._timer.daemon = True
            try:
                self._timer.start()
            except RuntimeError:  # Threads aren't available, as in Pyodide, so send without waiting.
                self.send_now()

    def send_now(self) -> None:
        """Send any pending update immediately."""
        with self.lock:
            if self._timer is not None:
                self._timer.cancel()
                self._timer = None
            if self._send():
                self._due = max(self._due, self._clock()) + 1 / MAX_UPDATES_PER_SECOND
