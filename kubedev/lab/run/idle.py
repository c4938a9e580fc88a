"""Suspend a notebook's clusters after ten minutes without activity.

This only happens in a kernel that a Jupyter server started for a notebook. Three things count as activity: a
heartbeat that a visible page sends every two minutes (see `stage.js`), a running cell, and an action on a cluster.
"""

import os
import sys
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any, Protocol

__all__ = ["IDLE_TIMEOUT", "Idle", "Suspendable", "follow", "seen"]

IDLE_TIMEOUT = 600.0
"""The number of seconds without activity after which clusters are suspended."""
CHECK_INTERVAL = 60.0
"""The number of seconds between two checks for inactivity."""


class Suspendable(Protocol):
    """The part of `Cluster` that this module needs."""

    def suspend(self) -> None:
        """Stop the cluster's processes until it is used again."""
        ...


class Idle:
    """Tracks when the notebook was last active, and whether a cell is running.

    `labs` is a function that returns the running clusters.
    """

    def __init__(
        self, labs: Callable[[], Iterable[Suspendable]], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._running_clusters, self._clock = labs, clock
        self._last_activity, self._cell_running = clock(), True

    def seen(self) -> None:
        """Record activity now."""
        self._last_activity = self._clock()

    def begins(self, *_: Any) -> None:
        """Record that a cell has started."""
        self._cell_running = True

    def ends(self, *_: Any) -> None:
        """Record that a cell has finished."""
        self._cell_running = False
        self.seen()

    def ask(self) -> None:
        """Suspend all clusters if no cell is running and there has been no activity for `IDLE_TIMEOUT` seconds."""
        if not self._cell_running and self._clock() - self._last_activity >= IDLE_TIMEOUT:
            for lab in self._running_clusters():
                lab.suspend()


_trackers: list[Idle] = []


def seen() -> None:
    """Record activity in this kernel's notebook."""
    for idle in _trackers:
        idle.seen()


def follow(labs: Callable[[], Iterable[Suspendable]]) -> None:
    """Start checking for inactivity. `labs` is a function that returns the clusters to suspend.

    This does nothing if there is no browser page, as in a script or in `kubedev run`.
    """
    shell: Any = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    if _trackers or shell is None or not os.environ.get("JPY_SESSION_NAME"):
        return
    idle = Idle(labs)
    _trackers.append(idle)
    shell.events.register("pre_run_cell", idle.begins)
    shell.events.register("post_run_cell", idle.ends)
    threading.Thread(target=_check_periodically, args=(idle,), name="kubedev idle", daemon=True).start()


def _check_periodically(idle: Idle) -> None:
    while True:
        time.sleep(CHECK_INTERVAL)
        idle.ask()
