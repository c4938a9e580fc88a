"""A kernel that runs a notebook's cells one at a time, so tests can see what they leave behind."""

import asyncio
import re
import shutil
import signal
import tempfile
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

import nbformat
from jupyter_core.utils import ensure_event_loop
from nbclient import NotebookClient

from kubedev.tools.jupyter.kernels import kernel_settings, private_folder
from kubedev.wire.socket_dir import have_unix_sockets
from tests.lab_server import MARK, leftover_processes, marked, private_environment

CELL_SECONDS = 240
THREADS = """import threading
threads = [thread for thread in threading.enumerate() if not type(thread).__module__.startswith("zmq.")]
print(*(thread.name for thread in threads), sep="\\n")"""
"""Prints every thread's name, except the one that pyzmq starts when it first sends a large message."""


class Kernel:
    """A notebook and its kernel. All of the kernel's processes keep temporary files in `temporary`."""

    def __init__(self, client: NotebookClient, temporary: Path, mark: str) -> None:
        self.client = client
        self.cells: list[nbformat.NotebookNode] = list(client.nb.cells)
        self.temporary = temporary
        self.mark = mark

    def run(self, cells: Iterable[nbformat.NotebookNode]) -> None:
        """Run cells. If one fails, the exception includes its source and traceback."""
        for cell in cells:
            self.client.execute_cell(cell, self.cells.index(cell))

    def run_code(self, source: str) -> list[str]:
        """Run code that isn't in the notebook, and return the lines that it prints."""
        cell = nbformat.v4.new_code_cell(source)
        self.client.nb.cells.append(cell)
        self.client.execute_cell(cell, len(self.client.nb.cells) - 1)
        return "".join(output.text for output in cell.outputs if output.output_type == "stream").splitlines()

    def interrupt(self) -> None:
        """Interrupt the running cell as Jupyter does. On Unix, that signals the kernel's process group."""
        asyncio.run(self.client.km.signal_kernel(signal.SIGINT))

    def census(self) -> dict[str, Counter[str]]:
        """Count the current processes, threads and sockets by name, ignoring numbers in the names."""
        return {
            "processes": _count(marked(self.mark).values()),
            "threads": _count(self.run_code(THREADS)),
            "sockets": _count(path.name for path in self.temporary.rglob("*") if path.is_socket()),
        }

    def settle(self, census: dict[str, Counter[str]], seconds: float = 60) -> dict[str, Counter[str]]:
        """Wait until nothing is left beyond an earlier census, or until the timeout, and return a new
        census.
        """
        end = time.monotonic() + seconds
        while any(self.census()[kind] - census[kind] for kind in census) and time.monotonic() < end:
            time.sleep(0.2)
        return self.census()


def _count(names: Iterable[str]) -> Counter[str]:
    return Counter(re.sub(r"(?<=kubedev-)[\w-]+|\d+", "#", name) for name in names)


@contextmanager
def kernel_of(notebook: Path, **variables: str) -> Iterator[Kernel]:
    """Start a kernel with extra environment variables, and check that it leaves nothing behind."""
    mark = uuid4().hex
    temporary = Path(tempfile.mkdtemp(prefix="kt-", dir="/tmp" if have_unix_sockets() else None))
    home = temporary / "home"
    home.mkdir()
    environment = {**private_environment(home), MARK: mark, "TMPDIR": str(temporary), **variables}
    document = nbformat.read(notebook, as_version=4)
    ensure_event_loop(prefer_selector_loop=True)
    with private_folder() as private:
        client = NotebookClient(
            document, timeout=CELL_SECONDS, startup_timeout=CELL_SECONDS, config=kernel_settings(private)
        )
        client.widget_registry = {}  # as in `new_kernel`, which explains why
        with client.setup_kernel(cwd=str(notebook.parent), env=environment):
            yield Kernel(client, temporary, mark)
    assert leftover_processes(mark, 60) == []
    left = [path.name for path in temporary.iterdir() if path != home]
    shutil.rmtree(temporary)
    assert not left, left
