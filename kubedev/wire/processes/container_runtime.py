"""Container runtimes, which run `container_program` as a real process or simulate it in memory."""

import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from kubedev.cluster.state import process_env
from kubedev.wire.processes import container_program

__all__ = ["Follower", "MemoryRuntime", "ProcessRuntime", "Runtime"]

Key = tuple[str, str]
"""A container's pod UID and name."""


@dataclass(frozen=True, slots=True)
class Follower:
    """Callbacks that report a container's progress.

    `started` receives the PID, or None if there is no real process. `printed` receives each line of output, and `ended`
    receives the exit code.
    """

    started: Callable[[int | None], None]
    printed: Callable[[str], None]
    ended: Callable[[int], None]


START_ERROR = 128  # A real runtime reports this exit code if a container's process can't be started.


class Runtime(Protocol):
    """Starts and stops containers, and reports their progress to a `Follower`."""

    def start(self, key: Key, pod: str, envs: Mapping[str, str], stays: bool, follower: Follower) -> None:
        """Start a container. `key` is the pod's UID and the container's name.

        If `stays` is true, the container runs until it is stopped. Otherwise, it exits after printing its output.
        """

    def stop(self, key: Key) -> None:
        """Ask a container to exit."""

    def kill(self, key: Key) -> None:
        """Kill a container immediately. Reporting its exit is optional, because the cluster has already recorded it."""

    def close(self) -> None:
        """Kill all containers and wait for them to exit."""


class ProcessRuntime:
    """Runs each container as a process. The command in the pod's manifest is never executed."""

    def __init__(self) -> None:
        self._processes: dict[Key, subprocess.Popen[str]] = {}
        self._threads: list[threading.Thread] = []

    def start(self, key: Key, pod: str, envs: Mapping[str, str], stays: bool, follower: Follower) -> None:
        command = [sys.executable, "-I", "-S", container_program.__file__, pod, key[1]]
        try:
            process = subprocess.Popen(
                [*command, "stays" if stays else "ends"],
                env=process_env(envs),
                cwd=Path("/"),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                encoding="utf-8",
                errors="backslashreplace",
                # Only the parent should get Ctrl-C or signals from an exiting Jupyter kernel, which would otherwise
                # kill the container and trigger a restart.
                start_new_session=True,
            )
        except OSError as error:  # For example, the environment is too large.
            follower.started(None)
            follower.printed(f"failed to start the container: {error.strerror}")
            follower.ended(START_ERROR)
            return
        self._processes[key] = process

        def follow() -> None:
            assert process.stdout is not None
            for line in process.stdout:
                follower.printed(line.rstrip("\n"))
            code = process.wait()
            process.stdout.close()
            if process.stdin is not None:
                process.stdin.close()
            if self._processes.get(key) is process:
                del self._processes[key]
            follower.ended(code)

        follower.started(process.pid)
        self._threads = [t for t in self._threads if t.is_alive()]
        thread = threading.Thread(target=follow, name=f"container {key[1]} of {pod}", daemon=True)
        self._threads.append(thread)
        thread.start()

    def stop(self, key: Key) -> None:
        if key in self._processes:
            self._processes[key].terminate()

    def kill(self, key: Key) -> None:
        if key in self._processes:
            self._processes[key].kill()

    def close(self) -> None:
        for process in list(self._processes.values()):
            process.kill()
        for thread in self._threads:
            thread.join()


class MemoryRuntime:
    """Simulates containers in memory.

    It is used on platforms without processes. It is also used when a cluster continues from an earlier step, because
    a real process can't be rewound.
    """

    def __init__(self) -> None:
        self._running: dict[Key, Follower] = {}

    def start(self, key: Key, pod: str, envs: Mapping[str, str], stays: bool, follower: Follower) -> None:
        follower.started(None)
        for line in container_program.lines(pod, key[1], process_env(envs), stays):
            follower.printed(line)
        if stays:
            self._running[key] = follower
        else:
            follower.ended(0)

    def running(self) -> set[Key]:
        """Return the keys of the running containers."""
        return set(self._running)

    def end(self, key: Key, code: int) -> None:
        """Make a running container exit with `code`."""
        self._running.pop(key).ended(code)

    def stop(self, key: Key) -> None:
        if key in self._running:
            self.end(key, 0)

    def kill(self, key: Key) -> None:
        self._running.pop(key, None)

    def close(self) -> None:
        self._running.clear()
