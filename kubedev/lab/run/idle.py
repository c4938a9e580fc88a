"""A notebook that nobody looks at: its labs rest after ten minutes without a page, a cell or an event of the reader's.

Only where somebody could look at all: in a kernel that a Jupyter server started for a notebook. A page in front says
so every two minutes (`stage.js`), each cell when it begins and ends, each lab when something is done in it.
"""

import os
import sys
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any, Protocol

__all__ = ["AFTER", "Idle", "Suspendable", "follow", "seen"]

AFTER = 600.0
EVERY = 60.0
"""Seconds: nobody has looked for so long, and how often that is asked."""


class Suspendable(Protocol):
    """A lab, as far as it can rest."""

    def suspend(self) -> None:
        """End what costs something until something is done again."""
        ...


class Idle:
    """When somebody looked last, and whether a cell runs; `labs` are those that are open."""

    def __init__(
        self, labs: Callable[[], Iterable[Suspendable]], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._labs, self._clock = labs, clock
        self._last, self._runs = clock(), True

    def seen(self) -> None:
        """Somebody looks, or does something."""
        self._last = self._clock()

    def begins(self, *_: Any) -> None:
        """A cell begins."""
        self._runs = True

    def ends(self, *_: Any) -> None:
        """A cell has ended."""
        self._runs = False
        self.seen()

    def ask(self) -> None:
        """Let all labs rest if nobody has looked for long enough."""
        if not self._runs and self._clock() - self._last >= AFTER:
            for lab in self._labs():
                lab.suspend()


_followed: list[Idle] = []


def seen() -> None:
    """Somebody looks at the notebook of this kernel, or does something in it."""
    for idle in _followed:
        idle.seen()


def follow(labs: Callable[[], Iterable[Suspendable]]) -> None:
    """Begin to ask, from a cell; nothing where no page can be open, as in a script or in `kubedev run`."""
    shell: Any = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    if _followed or shell is None or not os.environ.get("JPY_SESSION_NAME"):
        return
    idle = Idle(labs)
    _followed.append(idle)
    shell.events.register("pre_run_cell", idle.begins)
    shell.events.register("post_run_cell", idle.ends)
    threading.Thread(target=_ask, args=(idle,), name="kubedev idle", daemon=True).start()


def _ask(idle: Idle) -> None:
    while True:
        time.sleep(EVERY)
        idle.ask()
