"""Watch a cluster on a background thread, and tell the `Cluster.show` diagram when to update."""

import threading
import time
from collections.abc import Callable

from kubedev.cluster.event_loop import Loop
from kubedev.lab.run.branches import Branches

__all__ = ["Player"]

SETTLE_TIMEOUT = 0.05
"""How long to wait for the cluster to become idle, in seconds, so that an event and its effects are drawn together."""
QUIET_SECONDS = 0.1
"""How long the cluster must stay unchanged before `Player` goes back and draws the frames that it skipped."""


class Player:
    """Calls `redraw` after each change to a cluster.

    A diagram has one frame for each message in the cluster's history. `redraw(True)` should draw all new frames, and
    `redraw(False)` only the newest one.

    If `paced` is true, the browser plays the frames one by one as an animation, so no frame is skipped. Otherwise, the
    newest frame is drawn first, and the skipped frames follow once the cluster stops changing.
    """

    def __init__(self, cluster: Branches, redraw: Callable[[bool], None], paced: bool) -> None:
        self.cluster = cluster
        self._redraw, self._paced = redraw, paced
        self._stopped, self._has_changed = threading.Event(), threading.Event()
        self._update_queued = False
        self._loop: Loop[None] = Loop(self._update, "kubedev player")

    def start(self) -> None:
        """Start watching."""
        self._unsubscribe = self.cluster.listen(self._on_change)
        self._on_change()
        self._loop.start()

    @property
    def stopped(self) -> bool:
        """Whether the player has stopped watching."""
        return self._stopped.is_set()

    def stop(self) -> None:
        """Draw the current state, and stop watching."""
        self._stopped.set()
        self._has_changed.set()
        self._unsubscribe()
        self._loop.close(timeout=2)
        self._redraw(True)

    def _on_change(self) -> None:
        self._has_changed.set()
        if not self._update_queued:
            self._update_queued = True
            self._loop.put(None)

    def _update(self, _: None) -> None:
        if self._loop.threaded:
            self._settle()
        self._update_queued = False
        self._has_changed.clear()
        newest_first = self._loop.threaded and not self._paced
        if not self.stopped:
            self._redraw(not newest_first)
        if newest_first and not (self._has_changed.wait(QUIET_SECONDS) or self.stopped):
            self._redraw(True)

    def _settle(self) -> None:
        """Wait briefly for the cluster to become idle."""
        self._has_changed.clear()
        deadline = time.monotonic() + SETTLE_TIMEOUT
        while not (self.cluster.state.idle or self.stopped):
            remaining = deadline - time.monotonic()
            if remaining <= 0:
                return
            self._has_changed.wait(remaining)
            self._has_changed.clear()
