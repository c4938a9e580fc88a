"""Start `kubedev lab` for a test, and find the processes that a run leaves behind."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
import urllib.request
from pathlib import Path
from typing import Any
from uuid import uuid4

import psutil

MARK = "KUBEDEV_TEST_RUN"
ADDRESS = re.compile(r"(http://127\.0\.0\.1:(\d+))/lab/tree/(\S+)\?token=(\w+)")


class LabServer:
    """A `kubedev lab` process with its own home directory.

    Every process that it starts inherits `mark` in its environment. `folder` is the notebook's folder.
    """

    def __init__(
        self,
        notebook: Path | None,
        home: Path,
        *arguments: str,
        command: tuple[str, ...] = (),
        cwd: Path | None = None,
    ):
        self.mark = uuid4().hex
        self.folder = notebook.parent if notebook else Path()
        command = command or (sys.executable, "-m", "kubedev")
        settings = home.with_name(f"{home.name}-settings")
        settings.mkdir(parents=True, exist_ok=True)
        (settings / "jupyter_lab_config.json").write_text(
            '{"LabApp": {"expose_app_in_browser": true}}', "utf-8"
        )
        self.process = subprocess.Popen(
            [*command, "lab", *([str(notebook)] if notebook else []), "--no-browser", *arguments],
            env={**private_environment(home), MARK: self.mark, "JUPYTER_CONFIG_PATH": str(settings)},
            cwd=cwd,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.printed = ""
        assert self.process.stdout is not None
        for line in self.process.stdout:
            self.printed += line
            if found := ADDRESS.search(line):
                self.url, self.base, self.port = found[0], found[1], int(found[2])
                self.page, self.token = found[3], found[4]
                return
        raise AssertionError(f"kubedev lab printed no address:\n{self.printed}")

    def api(self, path: str, data: dict[str, Any] | None = None, method: str | None = None) -> Any:
        """Send an authenticated request and return the decoded JSON response."""
        body = json.dumps(data).encode() if data is not None else None
        request = urllib.request.Request(f"{self.base}{path}", body, method=method)
        request.add_header("Authorization", f"token {self.token}")
        with urllib.request.urlopen(request, timeout=20) as answer:
            text = answer.read()
        return json.loads(text) if text else None

    def start_kernel(self, notebook: str) -> str:
        """Open a session for a notebook, as a browser does, and return the kernel's ID."""
        kernel = {"name": "python3"}
        session = self.api(
            "/api/sessions", {"path": notebook, "name": notebook, "type": "notebook", "kernel": kernel}
        )
        return str(session["kernel"]["id"])

    def end_kernels(self) -> None:
        """Shut down every session and its kernel."""
        for session in self.api("/api/sessions"):
            self.api(f"/api/sessions/{session['id']}", method="DELETE")

    def stop(self, number: int = signal.SIGINT) -> int:
        """Send a signal, wait for the process to exit, and return its exit code."""
        self.process.send_signal(number)
        try:
            rest, _ = self.process.communicate(timeout=30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise
        self.printed += rest
        return self.process.returncode


def private_environment(home: Path) -> dict[str, str]:
    """Return this process's environment with another home directory, so user settings don't apply."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("JUPYTER", "XDG_"))}
    return kept | {"HOME": str(home), "IPYTHONDIR": str(home / "ipython")}


def marked(mark: str) -> dict[psutil.Process, str]:
    """Return the command line of each live process that has this mark in its environment, including orphans."""
    found = {}
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error):  # It may exit at any moment.
            if process.environ().get(MARK) == mark and process.status() != psutil.STATUS_ZOMBIE:
                found[process] = " ".join(process.cmdline())
    return found


def leftover_processes(mark: str, seconds: float = 5) -> list[str]:
    """Wait for the marked processes to exit, and return the command lines of those that don't."""
    end = time.monotonic() + seconds
    while (there := list(marked(mark).values())) and time.monotonic() < end:
        time.sleep(0.1)
    return there
