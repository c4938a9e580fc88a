"""The program that every simulated container runs. The command in the pod's manifest is never executed.

The program prints its environment and then either exits or waits to be stopped. It runs as a script with only the
environment that the kubelet built for the container, so it must not import anything outside the standard library.
"""

import os
import select
import signal
import sys
from collections.abc import Iterator, Mapping

__all__ = ["output_lines"]

HIDDEN_VARIABLES = ("LC_CTYPE",)  # Python sets this variable itself.


def output_lines(pod: str, container: str, envs: Mapping[str, str], keep_running: bool) -> Iterator[str]:
    """Yield the program's output: the container's name, its environment, and a final status line.

    `keep_running` is false for a container that exits immediately.
    """
    yield f"container {container} of pod {pod}"
    yield from (f"{name}={value}" for name, value in envs.items() if name not in HIDDEN_VARIABLES)
    yield "running until the pod is deleted" if keep_running else "done"


def main(pod: str, container: str, mode: str) -> None:
    """Print the output, and then exit or keep running.

    If `mode` is "keep-running", the program runs until it gets SIGTERM or its parent closes stdin.
    """
    # Python could miss a signal that arrives just before `select` starts to block. To prevent that, each signal writes
    # a byte to this pipe, which `select` also watches.
    read_end, write_end = os.pipe()
    os.set_blocking(write_end, False)
    signal.set_wakeup_fd(write_end)
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    for line in output_lines(pod, container, os.environ, mode == "keep-running"):
        print(line, flush=True)
    if mode == "keep-running":
        select.select([sys.stdin, read_end], [], [])


if __name__ == "__main__":
    main(*sys.argv[1:])
