"""Two container runtimes: one runs each container as a real process, and the other simulates it in memory.

Neither uses the container's image. Every container runs the same small stand-in program, `container_program`.
"""

import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from kubedev.cluster.state import process_env
from kubedev.wire.processes import container_program

__all__ = ["ContainerCallbacks", "MemoryRuntime", "ProcessRuntime", "Runtime"]

ContainerKey = tuple[str, str]
"""Identifies a container, as (pod UID, container name)."""


@dataclass(frozen=True, slots=True)
class ContainerCallbacks:
    """Callbacks that report a container's progress.

    `on_start` receives the PID, or None if there is no real process. `on_output` receives each line of output, and
    `on_exit` receives the exit code.
    """

    on_start: Callable[[int | None], None]
    on_output: Callable[[str], None]
    on_exit: Callable[[int], None]


START_ERROR_EXIT_CODE = (
    128  # A real runtime reports this exit code if a container's process can't be started.
)


class Runtime(Protocol):
    """Starts and stops containers, and reports their progress through `ContainerCallbacks`."""

    def start(
        self,
        key: ContainerKey,
        pod: str,
        envs: Mapping[str, str],
        keep_running: bool,
        callbacks: ContainerCallbacks,
    ) -> None:
        """Start a container. `key` is the pod's UID and the container's name.

        With `keep_running`, the container runs until it is stopped. Otherwise, it exits after printing its output.
        """

    def stop(self, key: ContainerKey) -> None:
        """Ask a container to exit."""

    def kill(self, key: ContainerKey) -> None:
        """Kill a container immediately. Reporting its exit is optional, because the cluster has already recorded it."""

    def close(self) -> None:
        """Kill all containers and wait for them to exit."""


class ProcessRuntime:
    """Runs each container as a process. The command in the pod's manifest is never executed."""

    def __init__(self) -> None:
        self._processes: dict[ContainerKey, subprocess.Popen[str]] = {}
        self._threads: list[threading.Thread] = []

    def start(
        self,
        key: ContainerKey,
        pod: str,
        envs: Mapping[str, str],
        keep_running: bool,
        callbacks: ContainerCallbacks,
    ) -> None:
        command = [sys.executable, "-I", "-S", container_program.__file__, pod, key[1]]
        try:
            process = subprocess.Popen(
                [*command, "keep-running" if keep_running else "exit"],
                env=process_env(envs),
                cwd=Path("/"),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                encoding="utf-8",
                errors="backslashreplace",
                # Use a new session, so that Ctrl-C and the signals from an exiting Jupyter kernel reach only the
                # parent. Otherwise, they would kill the container, and the kubelet would restart it.
                start_new_session=True,
            )
        except OSError as error:  # For example, the environment is too large.
            callbacks.on_start(None)
            callbacks.on_output(f"failed to start the container: {error.strerror}")
            callbacks.on_exit(START_ERROR_EXIT_CODE)
            return
        self._processes[key] = process

        def read_output() -> None:
            assert process.stdout is not None
            for line in process.stdout:
                callbacks.on_output(line.rstrip("\n"))
            code = process.wait()
            process.stdout.close()
            if process.stdin is not None:
                process.stdin.close()
            if self._processes.get(key) is process:
                del self._processes[key]
            callbacks.on_exit(code)

        callbacks.on_start(process.pid)
        self._threads = [t for t in self._threads if t.is_alive()]
        thread = threading.Thread(target=read_output, name=f"container {key[1]} of {pod}", daemon=True)
        self._threads.append(thread)
        thread.start()

    def stop(self, key: ContainerKey) -> None:
        if key in self._processes:
            self._processes[key].terminate()

    def kill(self, key: ContainerKey) -> None:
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
        self._running: dict[ContainerKey, ContainerCallbacks] = {}

    def start(
        self,
        key: ContainerKey,
        pod: str,
        envs: Mapping[str, str],
        keep_running: bool,
        callbacks: ContainerCallbacks,
    ) -> None:
        callbacks.on_start(None)
        for line in container_program.output_lines(pod, key[1], process_env(envs), keep_running):
            callbacks.on_output(line)
        if keep_running:
            self._running[key] = callbacks
        else:
            callbacks.on_exit(0)

    def running(self) -> set[ContainerKey]:
        """Return the keys of the running containers."""
        return set(self._running)

    def end(self, key: ContainerKey, code: int) -> None:
        """Make a running container exit with `code`."""
        self._running.pop(key).on_exit(code)

    def stop(self, key: ContainerKey) -> None:
        if key in self._running:
            self.end(key, 0)

    def kill(self, key: ContainerKey) -> None:
        self._running.pop(key, None)

    def close(self) -> None:
        self._running.clear()
