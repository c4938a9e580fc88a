"""Where kernels listen and write, and how they are ended.

Their channels are unix sockets in a folder of our own, so that nobody else can reach them. ipykernel opens one port on
127.0.0.1 besides, for what processes print that a cell forks; who does not know the kernel's key is not heard there.
"""

import os
import signal
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from traitlets.config import Config

from kubedev.console import END_SIGNALS, is_terminal
from kubedev.tools.check_plugin.supervisor import adopt_orphans, descendants
from kubedev.tools.notebooks import PARTS
from kubedev.wire.socket_dir import have_unix_sockets
from kubedev.wire.temp_dirs import owned_folder, remove_folder, sweep

__all__ = [
    "STARTING",
    "end_at_signals",
    "end_descendants",
    "kernel_settings",
    "private_folder",
    "private_variables",
    "transport",
]

_LONGEST = 14
"""Bytes: what a kernel's socket adds to the folder for temporary files comes to 86 of 103 (macOS)."""
STARTING = threading.RLock()
"""Held while a kernel and its folder are made. A signal takes it for good: no thread starts one behind its back."""
TIME_TO_END = 20.0
"""Seconds: a kernel ends its labs' processes and takes their files away, which a busy machine does slowly."""


def kernel_settings(folder: Path) -> Config:
    """Return Jupyter's settings for one kernel that has its connection file, and its sockets, in `folder`."""
    manager = {"transport": transport(), "connection_file": f"{folder}/kernel.json"}
    return Config(KernelManager={**manager, "shutdown_wait_time": TIME_TO_END})


def transport() -> str:
    """Return how a kernel is to be reached, in Jupyter's words: `ipc` by unix sockets, `tcp` where there are none."""
    return "ipc" if have_unix_sockets() else "tcp"


@contextmanager
def private_folder(*, here: bool = True) -> Iterator[Path]:
    """Yield a new folder for what a run of Jupyter writes, closed to other users; it goes with the run.

    Jupyter and IPython take it for all their folders meanwhile, so that nothing is written into the user's home.
    Kernels have their sockets in it, which asks for a short path. Without `here` this process keeps its environment, as
    a thread must; a kernel is given `private_variables`.
    """
    folder = Path(owned_folder(_base()))
    before = dict(os.environ)
    variables = private_variables(folder) if here else {}
    os.environ.update(variables)
    try:
        yield folder
    finally:
        for name in variables:
            os.environ.pop(name, None)
            if name in before:
                os.environ[name] = before[name]
        remove_folder(str(folder))


def private_variables(folder: Path) -> dict[str, str]:
    """Return the variables of environment with which Jupyter and IPython write into a folder."""
    return {name: str(folder / path) for name, path in _FOLDERS.items()}


_FOLDERS = {
    "JUPYTER_RUNTIME_DIR": "",
    "JUPYTER_DATA_DIR": "data",
    "JUPYTER_CONFIG_DIR": "config",
    "IPYTHONDIR": "ipython",
}


def _base() -> str:
    base = tempfile.gettempdir()
    too_long = have_unix_sockets() and len(os.fsencode(base)) > _LONGEST
    return "/tmp" if too_long and os.path.isdir("/tmp") else base


def end_at_signals(said: str = "") -> None:
    """From now on a signal ends this process with its kernels and folders, at once; `said` is printed then.

    An exception would be met by Jupyter's own threads and loops, anywhere. The exit status is 130.
    """

    def end(*_: object) -> None:
        for number in END_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        STARTING.acquire(timeout=5)
        end_descendants()
        for part in list(PARTS):
            with suppress(OSError):
                part.unlink(missing_ok=True)
        for base in {_base(), tempfile.gettempdir()}:
            sweep(base, own=True)
        with suppress(OSError):
            shown = f"\r\x1b[2K\x1b[?25h{said}" if is_terminal(1) else said
            os.write(1, f"{shown}\n".encode() if said else b"")
        os._exit(130)

    for number in END_SIGNALS:
        signal.signal(number, end)


def end_descendants() -> None:
    """Kill the processes that this one started; what those started ends by itself, or is killed 3 s later.

    Orphans become children of this process: a kernel may start another one in the moment in which it is killed.
    """
    adopt_orphans()
    for pid, (parent, _) in descendants().items():
        if parent == os.getpid():
            _kill(pid)
    begun = time.monotonic()
    while left := _running_descendants():
        waited = time.monotonic() - begun
        if waited > 4:  # seconds; what was killed is gone much earlier
            return
        if waited > 3:
            for pid in left:
                _kill(pid)
        time.sleep(0.02)


def _running_descendants() -> list[int]:
    """Return the descendants that are still running, and reap the children that have exited."""
    found = descendants()
    for pid in found:
        with suppress(OSError):
            os.waitpid(pid, os.WNOHANG)
    return [pid for pid, (_, running) in found.items() if running]


def _kill(pid: int) -> None:
    with suppress(OSError):
        os.kill(pid, signal.SIGKILL)
