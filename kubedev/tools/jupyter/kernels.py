"""Give Jupyter kernels a private folder for their sockets and files, and clean up if this process is told to stop.

A kernel's channels are Unix sockets in a folder that other users can't access. ipykernel also opens one port on
127.0.0.1 for the output of processes that a cell forks. On that port, it ignores messages without the kernel's key.
"""

import os
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import zmq
from traitlets.config import Config

from kubedev.console import STOP_SIGNALS, is_terminal
from kubedev.tools.check_plugin.supervisor import adopt_orphans, descendants
from kubedev.tools.notebooks import TEMP_FILES
from kubedev.wire.socket_dir import have_unix_sockets
from kubedev.wire.temp_dirs import bases_in_use, create_temp_folder, remove_abandoned_folders, remove_folder

__all__ = [
    "KERNEL_START_LOCK",
    "exit_on_signals",
    "kernel_settings",
    "kill_descendants",
    "private_folder",
    "private_variables",
    "transport",
]

_MAX_TEMP_PATH_BYTES = 14
"""The maximum length of the system temp folder's path, in bytes. If the path is longer, /tmp is used instead.

macOS allows 103 bytes for the path of a socket, and a kernel's socket adds 86 to the temp folder's path.
"""
KERNEL_START_LOCK = threading.RLock()
"""A lock that is held while a kernel and its folder are created.

The signal handler acquires it and never releases it, so that no kernel can start during the cleanup.
"""
PROCESS_GROUPS: set[int] = set()
"""The process groups of running browsers. Ctrl-C doesn't reach them, so the signal handler kills them."""
SHUTDOWN_SECONDS = 20.0
"""The number of seconds that a kernel gets to stop its clusters and delete their files, even on a busy machine."""


def kernel_settings(folder: Path) -> Config:
    """Return the Jupyter settings for a kernel that keeps its connection file and sockets in `folder`."""
    manager = {**transport_settings(), "connection_file": f"{folder}/kernel.json"}
    return Config(KernelManager={**manager, "shutdown_wait_time": SHUTDOWN_SECONDS})


def transport_settings() -> dict[str, str]:
    """Return a kernel manager's transport settings. Other users can reach a TCP port, so its traffic is encrypted."""
    if transport() == "tcp" and zmq.has("curve"):
        return {"transport": "tcp", "transport_encryption": "auto"}
    return {"transport": transport()}


def transport() -> str:
    """Return Jupyter's name for the kernel transport, which is `ipc` if Unix sockets are available, or else `tcp`."""
    return "ipc" if have_unix_sockets() else "tcp"


@contextmanager
def private_folder(*, set_environment: bool = True) -> Iterator[Path]:
    """Yield a private temporary folder for Jupyter's files, and delete it afterward.

    Other users can't access the folder. Inside the block, environment variables point Jupyter and IPython to it, so
    that they don't write to the user's home. The path is short, because kernels create their sockets in the folder.

    Outside the main thread, pass `set_environment=False` to leave this process's environment unchanged, and pass
    `private_variables(folder)` to the kernel instead.
    """
    folder = Path(create_temp_folder(_temp_root()))
    saved_environment = dict(os.environ)
    variables = private_variables(folder) if set_environment else {}
    os.environ.update(variables)
    try:
        yield folder
    finally:
        for name in variables:
            os.environ.pop(name, None)
            if name in saved_environment:
                os.environ[name] = saved_environment[name]
        remove_folder(str(folder))


def private_variables(folder: Path) -> dict[str, str]:
    """Return the environment variables that make Jupyter and IPython write to `folder`."""
    return {name: str(folder / path) for name, path in _SUBFOLDER_BY_VARIABLE.items()}


_SUBFOLDER_BY_VARIABLE = {
    "JUPYTER_RUNTIME_DIR": "",
    "JUPYTER_DATA_DIR": "data",
    "JUPYTER_CONFIG_DIR": "config",
    "IPYTHONDIR": "ipython",
}


def _temp_root() -> str:
    base = tempfile.gettempdir()
    too_long = have_unix_sockets() and len(os.fsencode(base)) > _MAX_TEMP_PATH_BYTES
    return "/tmp" if too_long and os.path.isdir("/tmp") else base


def exit_on_signals(message: str = "") -> None:
    """Install a signal handler that kills all kernels, deletes their folders and exits with status 130.

    The handler prints `message` just before it exits. It exits directly instead of raising an exception, because
    Jupyter's threads and event loops might catch the exception.
    """

    def clean_up_and_exit(*_: object) -> None:
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        KERNEL_START_LOCK.acquire(timeout=5)
        if sys.platform != "win32":
            for group in list(PROCESS_GROUPS):
                with suppress(OSError):
                    os.killpg(group, signal.SIGKILL)
        kill_descendants()
        for temp_file in list(TEMP_FILES):
            with suppress(OSError):
                temp_file.unlink(missing_ok=True)
        for base in {_temp_root(), tempfile.gettempdir(), *bases_in_use()}:
            remove_abandoned_folders(base, include_own=True)
        with suppress(OSError):
            text = f"\r\x1b[2K\x1b[?25h{message}" if is_terminal(1) else message
            os.write(1, f"{text}\n".encode() if message else b"")
        os._exit(130)

    # The first call to gettempdir() holds a lock that the handler needs, so signals must wait until it returns.
    delayed: list[int] = []
    for number in STOP_SIGNALS:
        signal.signal(number, lambda received, _: delayed.append(received))
    with suppress(OSError):  # Some commands work without a temporary folder.
        tempfile.gettempdir()
    for number in STOP_SIGNALS:
        signal.signal(number, clean_up_and_exit)
    if delayed:
        clean_up_and_exit()


def kill_descendants() -> None:
    """Kill this process's children. Their descendants get 3 seconds to exit before they are killed too.

    A kernel may start a new process just before being killed. To catch such processes too, this process first makes
    itself the parent of any orphaned descendants.
    """
    adopt_orphans()
    for pid, (parent, _) in descendants().items():
        if parent == os.getpid():
            _kill(pid)
    start = time.monotonic()
    while remaining := _running_descendants():
        waited = time.monotonic() - start
        if waited > 3:
            for pid in remaining:
                _kill(pid)
        if waited > 4:  # Killed processes normally disappear long before this.
            return
        time.sleep(0.02)


def _running_descendants() -> list[int]:
    """Return the descendants that are still running, and reap the children that have exited."""
    processes = descendants()
    for pid in processes:
        with suppress(OSError):
            os.waitpid(pid, os.WNOHANG)
    return [pid for pid, (_, running) in processes.items() if running]


def _kill(pid: int) -> None:
    with suppress(OSError):
        os.kill(pid, signal.SIGKILL)
