"""Start programs in the sandbox, and wait for them to do something."""

import json
import subprocess
import sys
import time
from pathlib import Path

KUBEDEV = (sys.executable, "-m", "kubedev")
TIMEOUT = 120


class Process:
    """A program that reads commands from standard input, and whose output goes to files."""

    def __init__(self, command, log):
        self.stdout, self.stderr = Path(f"{log}.out"), Path(f"{log}.err")
        with (
            self.stdout.open("w", encoding="utf-8") as stdout,
            self.stderr.open("w", encoding="utf-8") as stderr,
        ):
            self.popen = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=stdout, stderr=stderr)

    def send(self, line):
        self.popen.stdin.write(f"{line}\n".encode())
        self.popen.stdin.flush()

    def events(self, kind):
        """Return the JSON lines of one kind that the program has finished printing."""
        lines = map(json.loads, self.stdout.read_text("utf-8").split("\n")[:-1])
        return [line for line in lines if line["event"] == kind]

    def kill(self):
        self.popen.kill()
        self.popen.wait()
        self.popen.stdin.close()


def wait_for(condition, what, process):
    """Return the first true value of `condition()`. Give up early if `process` exits."""
    deadline = time.monotonic() + TIMEOUT
    while True:
        exited = process.popen.poll() is not None
        if value := condition():
            return value
        if exited or time.monotonic() > deadline:
            problem = f"{process.stdout.stem} exited" if exited else "timed out"
            raise RuntimeError(f"{problem} while waiting for {what}")
        time.sleep(0.05)
