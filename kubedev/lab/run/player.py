"""Follows a lab on a thread of its own: every message of its history becomes a frame of the stage.

Where nothing is played the newest frame comes first, and those before it when nothing has happened for a moment.
"""

import threading
import time
from collections.abc import Callable

from kubedev.cluster.event_loop import Loop
from kubedev.lab.run.branches import Branches

__all__ = ["Player"]

SETTLE = 0.05
"""How long at most the picture waits for the end of an event when it shows only what comes of it, in seconds."""
REST = 0.1
"""How long nothing has happened when the frames before the newest one are drawn, in seconds."""


class Player:
    """Calls `show` whenever there is something new, with whether it is to show all of it or the newest alone; where
    `paced` always all of it, since the page plays message after message.
    """

    def __init__(self, lab: Branches, show: Callable[[bool], None], paced: bool) -> None:
        self.lab = lab
        self._show, self._paced = show, paced
        self._stopped, self._news = threading.Event(), threading.Event()
        self._asked = False  # whether a look is under way or waits for its turn
        self._loop: Loop[None] = Loop(self._look, "kubedev player")

    def start(self) -> None:
        """Begin to follow."""
        self._unlisten = self.lab.listen(self._came)
        self._came()
        self._loop.start()

    @property
    def stopped(self) -> bool:
        """Whether it follows no more."""
        return self._stopped.is_set()

    def stop(self) -> None:
        """Follow no more, after what there is now was shown."""
        self._stopped.set()
        self._news.set()
        self._unlisten()
        self._loop.close(timeout=2)
        self._show(True)

    def _came(self) -> None:
        self._news.set()
        if not self._asked:
            self._asked = True
            self._loop.put(None)

    def _look(self, _: None) -> None:
        if self._loop.threaded:
            self._settle()
        self._asked = False
        self._news.clear()
        first = self._loop.threaded and not self._paced
        if not self.stopped:
            self._show(not first)
        if first and not (self._news.wait(REST) or self.stopped):
            self._show(True)

    def _settle(self) -> None:
        """Wait a moment for what else comes of the event: one message to the page, not one a message of the log."""
        self._news.clear()
        end = time.monotonic() + SETTLE
        while not (self.lab.state.idle or self.stopped):
            left = end - time.monotonic()
            if left <= 0:
                return
            self._news.wait(left)
            self._news.clear()
