"""A helper process that runs the plugin and cleans up after it, even if `kubedev check-plugin` is killed.

The supervisor starts a program, forwards signals to it, and reports how it exited. When its own standard input
closes, the supervisor kills the program and everything that the program started. It then removes the run's temporary
folder. This file runs as a script, so it imports only the standard library.
"""

import json
import os
import select
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

__all__ = ["Supervisor", "adopt_orphans", "descendants"]

PR_SET_CHILD_SUBREAPER = 36  # See `man 2 prctl`.
MAX_OUTPUT_LINES = 200

OnEvent = Callable[[str, int | str], None]


class Supervisor:
    """Controls a supervisor process.

    `on_event` is called on another thread, in one of two ways:

    - `on_event("failed", reason)` if the program can't be started.
    - `on_event("ended", exit_code)` when it exits. A negative code means that a signal killed it.
    """

    def __init__(self, command: Sequence[str], folder: str, on_event: OnEvent) -> None:
        self._on_event = on_event
        self._output: deque[str] = deque(maxlen=MAX_OUTPUT_LINES)
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", __file__, folder, *command],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,  # Ctrl-C should reach only us, so that we can clean up.
        )
        self._threads = [
            threading.Thread(target=run, name=run.__name__, daemon=True)
            for run in (self._read_output, self._read_events)
        ]
        for thread in self._threads:
            thread.start()

    def start(self) -> None:
        """Start the program. It must not already be running."""
        self._send("start")

    def signal(self, number: int) -> None:
        """Send a signal only to the program's main process, as a container runtime does."""
        self._send(f"signal {number}")

    def output(self) -> tuple[str, ...]:
        """Return the last lines that the program printed."""
        return tuple(self._output)

    def close(self) -> None:
        """Kill the program and its descendants, and remove the temporary folder.

        This blocks until the cleanup is done. It is safe to call twice.
        """
        assert self._process.stdin
        with suppress(OSError):
            self._process.stdin.close()
        self._process.wait()
        for thread in self._threads:
            thread.join(1)  # A process that couldn't be killed may still hold the pipe open.

    def _send(self, line: str) -> None:
        assert self._process.stdin
        with suppress(OSError, ValueError):
            self._process.stdin.write(line.encode() + b"\n")
            self._process.stdin.flush()

    def _read_events(self) -> None:
        assert self._process.stdout
        for line in self._process.stdout:
            event, value = json.loads(line)
            self._on_event(event, value)

    def _read_output(self) -> None:
        assert self._process.stderr
        while line := self._process.stderr.readline(4096):
            self._output.append(line.decode(errors="replace").rstrip())


# The rest of this file runs in the supervisor process.


class _Program:
    def __init__(self, folder: str, command: Sequence[str]) -> None:
        self._folder = folder
        self._command = command
        self._pid: int | None = None

    def run(self) -> None:
        """Follow the commands on standard input until it is closed, and then clean up."""
        reader, writer = os.pipe()
        os.set_blocking(writer, False)
        signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
        for number in (signal.SIGCHLD, signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(number, lambda *_: None)
        adopt_orphans()
        partial_line = b""
        while True:
            ready, _, _ = select.select([0, reader], [], [])
            if reader in ready:
                os.read(reader, 4096)
                self._reap()
            if 0 in ready:
                data = os.read(0, 4096)
                if not data:
                    break
                *lines, partial_line = (partial_line + data).split(b"\n")
                for line in lines:
                    self._execute(line.decode())
        self._kill_program()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _execute(self, line: str) -> None:
        if line == "start":
            try:
                process = subprocess.Popen(
                    self._command, stdin=subprocess.DEVNULL, stdout=2, stderr=2, start_new_session=True
                )
            except (OSError, ValueError) as error:
                _report("failed", getattr(error, "strerror", None) or str(error))
                return
            self._pid = process.pid
            process.returncode = 0  # `_reap` waits for the process, so Popen must not.
        elif self._pid is not None:
            with suppress(OSError):
                os.kill(self._pid, int(line.split()[1]))

    def _reap(self) -> None:
        for pid, status in _reap_children():
            if pid == self._pid:
                self._kill_program()  # As in a container, the other processes die with the main one.
                _report("ended", os.waitstatus_to_exitcode(status))

    def _kill_program(self) -> None:
        """Kill the program and everything that it started."""
        group, self._pid = self._pid, None
        _kill_descendants()
        if group is not None and not _has_proc():
            # Only Linux lets us adopt orphans. Elsewhere, they can still be reached through their process group.
            with suppress(OSError):
                os.killpg(group, signal.SIGKILL)


def _report(event: str, value: int | str) -> None:
    with suppress(OSError):
        os.write(1, json.dumps([event, value]).encode() + b"\n")


def _reap_children() -> list[tuple[int, int]]:
    """Reap the children that have exited, without blocking. Return the process ID and wait status of each."""
    exited = []
    with suppress(ChildProcessError):
        while (result := os.waitpid(-1, os.WNOHANG))[0]:
            exited.append(result)
    return exited


def adopt_orphans() -> None:
    """Become the parent of orphaned descendants, so that they can still be found and killed."""
    with suppress(Exception):
        import ctypes

        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def _kill_descendants() -> None:
    """Kill every process that descends from this one, until none is left."""
    for _ in range(200):
        alive = [pid for pid, (_, running) in descendants().items() if running]
        for pid in alive:
            with suppress(OSError):
                os.kill(pid, signal.SIGKILL)
        _reap_children()
        if not alive:
            return
        time.sleep(0.01)


def descendants() -> dict[int, tuple[int, bool]]:
    """Map the ID of each descendant process to (parent ID, is running). A zombie doesn't count as running.

    On Windows, the result is always empty.
    """
    if sys.platform == "win32":
        return {}
    table = _read_proc() if _has_proc() else _read_ps()
    children: dict[int, list[int]] = {}
    for pid, (parent, _) in table.items():
        children.setdefault(parent, []).append(pid)
    pids = children.pop(os.getpid(), [])
    for pid in pids:
        pids.extend(children.pop(pid, ()))
    return {pid: table[pid] for pid in pids}


def _has_proc() -> bool:
    return os.path.exists("/proc/self/stat")


def _read_proc() -> dict[int, tuple[int, bool]]:
    table = {}
    for name in filter(str.isdecimal, os.listdir("/proc")):
        with suppress(OSError, ValueError), open(f"/proc/{name}/stat", "rb") as file:
            state, parent = file.read().rpartition(b")")[2].split()[:2]
            table[int(name)] = int(parent), state != b"Z"
    return table


def _read_ps() -> dict[int, tuple[int, bool]]:
    """Read the process table from `ps`, because macOS has no /proc."""
    table = {}
    command = ["ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "stat="]
    with suppress(OSError), subprocess.Popen(command, stdout=subprocess.PIPE) as ps:
        for line in ps.communicate()[0].splitlines():
            with suppress(ValueError):
                pid, parent, state = line.split()
                table[int(pid)] = int(parent), not state.startswith(b"Z")
        table.pop(ps.pid, None)
    return table


if __name__ == "__main__":
    _Program(sys.argv[1], sys.argv[2:]).run()
