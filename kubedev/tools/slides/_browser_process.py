"""Run a headless browser until its output is complete. On macOS, Chrome may keep running after that."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from html.parser import HTMLParser
from threading import Thread
from typing import IO

from kubedev.tools.jupyter.kernels import PROCESS_GROUPS

_EXIT_SECONDS = 1
"""How long a browser that has finished its work gets to exit by itself."""


def run_until_done(
    command: Sequence[str], environment: Mapping[str, str], timeout: float
) -> subprocess.CompletedProcess[str]:
    """Run the browser. If it keeps running after its output is complete, kill it and report success."""
    pipe = subprocess.PIPE
    process = subprocess.Popen(
        command, bufsize=0, stdout=pipe, stderr=pipe, env=environment, start_new_session=True
    )
    PROCESS_GROUPS.add(process.pid)
    try:
        assert process.stdout
        assert process.stderr
        page, log = _Reader(process.stdout), _Reader(process.stderr)
        deadline, is_done = time.monotonic() + timeout, False
        # A launcher may exit at once, and leave the work and the pipes to its child.
        while process.poll() is None or page.is_alive() or log.is_alive():
            if not is_done and (process.returncode or _is_complete(command, page.text(), log.text())):
                deadline, is_done = time.monotonic() + _EXIT_SECONDS, True
            if time.monotonic() > deadline:
                if is_done:
                    break
                raise subprocess.TimeoutExpired(command, timeout)
            time.sleep(0.05)
        return subprocess.CompletedProcess(command, process.returncode or 0, page.text(), log.text())
    finally:
        _kill_with_children(process)
        PROCESS_GROUPS.discard(process.pid)


class _Reader(Thread):
    """Reads a pipe in the background. This needs a thread, because Windows can't poll a pipe."""

    def __init__(self, pipe: IO[bytes]) -> None:
        super().__init__(daemon=True)
        self._pipe, self._data = pipe, bytearray()
        self.start()

    def run(self) -> None:
        with self._pipe:
            while chunk := self._pipe.read(65536):
                self._data += chunk

    def text(self) -> str:
        return self._data.decode("utf-8", "replace").replace("\r\n", "\n")


def _is_complete(command: Sequence[str], page: str, log: str) -> bool:
    """Return whether the browser has written all the output that the command asks for."""
    flags = {argument.partition("=")[0] for argument in command}
    files = flags & {"--print-to-pdf", "--screenshot"}
    if log.count(" bytes written to file") < len(files):
        return False
    if "--dump-dom" not in flags:
        return bool(files)
    parser = _EndOfPage()
    if page.rstrip().endswith("</html>"):
        parser.feed(page)
    return parser.found


class _EndOfPage(HTMLParser):
    """Looks for a `</html>` that isn't just text in a script."""

    found = False

    def handle_endtag(self, tag: str) -> None:
        self.found = tag == "html"


def _kill_with_children(process: subprocess.Popen[bytes]) -> None:
    with suppress(OSError):
        if sys.platform != "win32":
            os.killpg(process.pid, signal.SIGKILL)
        elif process.poll() is None:
            subprocess.run(["taskkill", "/F", "/T", "/PID", str(process.pid)], capture_output=True)
    process.kill()
    process.wait()
