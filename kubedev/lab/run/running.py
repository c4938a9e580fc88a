"""Limit how many clusters run at once, by suspending the ones that were used least recently.

A suspended cluster keeps its state but stops running, and it starts again the next time it is used.

A real cluster (one that uses gRPC) runs processes. Hosted notebooks such as Binder have little memory, so only a few
real clusters may run. An in-memory cluster costs only a thread, so more of those may run.

This module holds references only to running clusters, so an unused suspended cluster can be garbage collected.
"""

import atexit
import threading
from typing import Protocol

from kubedev.lab.run import idle
from kubedev.wire.socket_dir import remove_private_directories

__all__ = ["MAX_IN_MEMORY", "MAX_REAL", "add", "make_room_for", "remove"]

MAX_REAL, MAX_IN_MEMORY = 4, 32


class RunningCluster(Protocol):
    """The part of `Cluster` that this module needs."""

    @property
    def real(self) -> bool: ...

    def suspend(self) -> None: ...

    def close(self) -> None: ...


_lock = threading.RLock()
_running: list[RunningCluster] = []  # The most recently used cluster comes last.


def add(cluster: RunningCluster) -> None:
    """Note that a cluster is running and has just been used."""
    with _lock:
        is_new = cluster not in _running
        remove(cluster)
        _running.append(cluster)
    if is_new:
        _clean_up_at_exit()
        if cluster.real:
            idle.start_tracking(_real_clusters)


def remove(cluster: RunningCluster) -> None:
    """Note that a cluster has been suspended or closed."""
    with _lock:
        if cluster in _running:
            _running.remove(cluster)


def make_room_for(cluster: RunningCluster) -> None:
    """Suspend other clusters if this one would exceed the limit. Real and in-memory clusters are counted separately."""
    with _lock:
        others = [other for other in _running if other is not cluster and other.real == cluster.real]
    limit = MAX_REAL if cluster.real else MAX_IN_MEMORY
    for other in others[: -(limit - 1)]:
        other.suspend()


def _real_clusters() -> list[RunningCluster]:
    with _lock:
        return [cluster for cluster in _running if cluster.real]


def _close_all() -> None:
    for cluster in reversed(list(_running)):
        cluster.close()


def _clean_up_at_exit() -> None:
    # Jupyter gives a kernel only 2.5 s to exit. If time runs out, the processes die with the kernel, but the socket
    # directories would be left behind. So we remove the directories first. `atexit` runs handlers in reverse order,
    # which is why `remove_private_directories` is registered last.
    for handler in (_close_all, remove_private_directories):
        atexit.unregister(handler)
        atexit.register(handler)
