"""Temporary folders that get cleaned up even after a crash.

If a process is killed before it can remove its folder, the next process that creates a folder removes the old one.
Each process locks its folders, so that other processes can tell which folders are still in use. The operating system
releases the locks no matter how the process ends.

Checking process IDs wouldn't work, because containers that share one TMPDIR each number their processes separately.
The ID in a folder's name is only there for people to read.

Windows can't lock folders, so on Windows a process removes only its own folders.
"""

import atexit
import os
import re
import shutil
import socket
import stat
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache

__all__ = ["MAX_FOLDER_NAME_LENGTH", "create_temp_folder", "remove_abandoned_folders", "remove_folder"]

MAX_FOLDER_NAME_LENGTH = len("kubedev-3fffff-tmp123456")
"""The maximum length of a folder's name. Process IDs on Linux are at most 0x3fffff."""

# This pattern must not match the folders of earlier kubedev releases. Those releases didn't lock their folders, so the
# folders would look abandoned even while they are in use.
_FOLDER_NAME = re.compile(r"\.?kubedev-[0-9a-f]+-tmp[0-9a-f]{6}")

_own_folders: dict[str, tuple[int, int | None]] = {}
"""Maps each folder to the ID of the process that created it and the file descriptor that holds its lock.

The process ID is needed because a child process inherits this table after `os.fork`.
"""


@contextmanager
def temp_folder(base: os.PathLike[str] | None = None, *, hidden: bool = False) -> Iterator[str]:
    """Yield a new folder in `base` or else in TMPDIR, and remove it afterward."""
    path = create_temp_folder(os.path.realpath(base) if base else tempfile.gettempdir(), hidden=hidden)
    try:
        yield path
    finally:
        remove_folder(path)


def folder_until_exit() -> str:
    """Return a folder in TMPDIR that is removed when Python exits. If something has deleted it, create a new one."""
    if not os.path.isdir(_folder_until_exit()):
        _folder_until_exit.cache_clear()
    return _folder_until_exit()


@cache
def _folder_until_exit() -> str:
    os.makedirs(tempfile.gettempdir(), 0o700, exist_ok=True)
    path = create_temp_folder(tempfile.gettempdir())
    atexit.register(remove_folder, path)
    return path


def create_temp_folder(base: str, *, hidden: bool = False) -> str:
    """Create a folder in `base` that only this user can open, and remove the abandoned folders there."""
    remove_abandoned_folders(base)
    prefix = ".kubedev" if hidden else "kubedev"
    while True:
        path = os.path.join(os.path.abspath(base), f"{prefix}-{os.getpid():x}-tmp{os.urandom(3).hex()}")
        try:
            os.mkdir(path, 0o700)
        except FileExistsError:
            continue
        _own_folders[path] = (os.getpid(), None)
        # Until we hold the lock, another process may remove the new folder as abandoned. In that case, try again.
        with suppress(BlockingIOError, FileNotFoundError):
            _own_folders[path] = (os.getpid(), _lock(path))
            if os.path.isdir(path):
                return path
        remove_folder(path)


def remove_folder(path: str) -> None:
    """Remove a folder that `create_temp_folder` returned, and release its lock."""
    shutil.rmtree(path, ignore_errors=True)
    _, lock = _own_folders.pop(path, (0, None))
    if lock is not None:
        os.close(lock)


def bases_in_use() -> set[str]:
    """Return the parent folders of this process's temporary folders."""
    return {os.path.dirname(path) for path in _own_folders.copy()}


def remove_abandoned_folders(base: str, include_own: bool = False) -> None:
    """Remove this user's abandoned folders in `base`.

    A folder is abandoned if no process holds its lock and no server is listening on a socket inside it. Set
    `include_own` when this process is about to exit, to remove its own folders as well.
    """
    for path, (pid, lock) in _own_folders.copy().items():
        exiting = include_own and pid == os.getpid() and os.path.dirname(path) == os.path.abspath(base)
        if exiting or (lock is not None and not os.path.isdir(path)):
            remove_folder(path)
    with suppress(OSError):
        for name in filter(_FOLDER_NAME.fullmatch, os.listdir(base)):
            with suppress(OSError):
                _remove_if_abandoned(os.path.join(base, name))


def _remove_if_abandoned(path: str) -> None:
    lock = _lock(path)
    if lock is None:
        return
    try:
        if os.fstat(lock).st_uid == os.getuid() and not any(map(_is_listening, list(os.scandir(path)))):
            shutil.rmtree(path, ignore_errors=True)
    finally:
        os.close(lock)


def _lock(path: str) -> int | None:
    """Lock a folder and return the descriptor that holds the lock, or None if the system has no such locks.

    Raises BlockingIOError if the folder is already locked, and another OSError if it can't be opened. The lock is on
    the folder itself because a socket directory must not contain other files.
    """
    if sys.platform in ("win32", "emscripten"):
        return None
    import fcntl

    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(descriptor)
        if isinstance(error, BlockingIOError):
            raise
        return None
    return descriptor


def _is_listening(entry: "os.DirEntry[str]") -> bool:
    if not stat.S_ISSOCK(entry.stat(follow_symlinks=False).st_mode):
        return False
    with socket.socket(socket.AF_UNIX) as probe:
        probe.setblocking(False)
        return probe.connect_ex(entry.path) == 0
