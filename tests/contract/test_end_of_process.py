"""A process exits and cleans up its cluster, even while its servers have calls in progress."""

import subprocess
import sys
from pathlib import Path

import pytest

from kubedev.lab import Lab
from tests.contract.harness import PATIENCE

SOURCE = """
from kubedev.kubelet.devices import registration
from kubedev.compat.old_lab.devices.manual_plugin import RegistrationLab
registration.DIAL_TIMEOUT = 600.0
lab = RegistrationLab("end")
lab.by_hand("example.com/a").start()
print(lab.by_hand("example.com/b").run("register"), lab.directory, sep="\\n")
"""


def run(source: str) -> "subprocess.CompletedProcess[str]":
    command = [sys.executable, "-u", "-c", source]
    return subprocess.run(
        command, capture_output=True, text=True, timeout=4 * PATIENCE
    )  # shorter than the dial timeout


def test_open_streams_and_a_pending_dial_do_not_delay_exit() -> None:
    result = run(SOURCE)
    assert result.returncode == 0, result.stderr
    message, directory = result.stdout.splitlines()
    assert message.startswith("register: no answer"), "the dial must still be pending"
    assert Path(directory).parent.is_dir()
    assert not Path(directory).exists()


TWO_LABS = """
import atexit, os, signal, threading
from kubedev.lab import Lab
labs = [Lab(name, nodes=1) for name in "ab"]
for lab in labs:
    lab.plugin("example.com/gpu", devices=1)
    print(*filter(os.path.isdir, lab.directories.values()))
panel = lab.show()
def fail(*_):
    raise RuntimeError("can't create new thread at interpreter shutdown")
"""
FAILURES = {
    "a diagram cannot be sent": "panel.sleep = fail",
    "threads cannot start, as in Python 3.12": "atexit.register(setattr, threading.Thread, 'start', fail)",
    "Jupyter sends SIGTERM": "lab.world.close = lambda: os.kill(os.getpid(), signal.SIGTERM)",
}


@pytest.mark.parametrize("failure", FAILURES)
def test_folders_are_removed_even_if_shutdown_fails(failure: str) -> None:
    result = run(TWO_LABS + FAILURES[failure])
    assert [Path(directory).exists() for directory in result.stdout.split()] == [False, False], result.stderr


def test_frozen_plugin_exits_without_being_killed_when_its_cluster_closes() -> None:
    with Lab("frozen", nodes=1) as lab:
        lab.plugin("example.com/gpu", devices=1)
        plugin = lab.world.plugin("gpu-node-1", "example.com/gpu")
        plugin.freeze()
    assert not plugin.killed
