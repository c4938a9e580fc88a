"""Detect a kubelet restart from inside a device plugin, by watching for a new kubelet.sock."""

import os
import threading
from collections.abc import Callable
from contextlib import suppress

__all__ = ["KubeletWatch", "socket_identity"]

# The inode and modification time of kubelet.sock, or None if it is missing. A new value means a new kubelet.
SocketIdentity = tuple[int, int] | None


def socket_identity(path: str) -> SocketIdentity:
    """Return a value that changes whenever kubelet.sock is replaced. Raises OSError if the file is inaccessible."""
    status = os.stat(path)
    return status.st_ino, status.st_mtime_ns


class KubeletWatch:
    """Watches a directory on a thread, and calls `on_change` whenever its kubelet.sock may have changed."""

    def __init__(self, directory: str, on_change: Callable[[], None]) -> None:
        self._directory = directory
        self._on_change = on_change
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        """Start watching, unless the thread is already running."""
        if self._thread is None:
            self._thread = threading.Thread(target=self._run, name=f"watch {self._directory}", daemon=True)
            self._thread.start()

    def stop(self) -> None:
        """Stop the thread and wait for it."""
        self._stopping.set()
        if self._thread is not None:
            self._thread.join()

    def _run(self) -> None:
        """Watch the directory. While it is missing or unreadable, poll it twice a second instead."""
        while not self._stopping.is_set():
            inode = self._inode()
            if inode is not None:
                # The directory may be unreadable, or the system may have run out of file watches.
                with suppress(OSError, RuntimeError):
                    self._watch(inode)
            self._on_change()
            self._stopping.wait(0.5)

    def _watch(self, inode: int) -> None:
        from watchfiles import watch  # Imported late so that the plugin can register sooner.

        changes = watch(
            self._directory,
            watch_filter=None,
            recursive=False,
            rust_timeout=1000,
            yield_on_timeout=True,  # Catches a change that happened before the watch started.
            stop_event=self._stopping,
        )
        for _ in changes:
            self._on_change()
            if self._inode() != inode:
                return

    def _inode(self) -> int | None:
        try:
            return os.stat(self._directory).st_ino
        except OSError:
            return None
