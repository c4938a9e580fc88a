"""A process whose servers have calls under way ends all the same, and closes its lab on the way."""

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
    )  # a dial takes longer


def test_streams_and_a_dial_under_way_do_not_hold_up_the_end() -> None:
    ended = run(SOURCE)
    assert ended.returncode == 0, ended.stderr
    said, directory = ended.stdout.splitlines()
    assert said == "register: no answer yet, and the next step waits for it"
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
MISHAPS = {
    "a picture cannot be sent": "panel.sleep = fail",
    "no thread starts, as in Python 3.12": "atexit.register(setattr, threading.Thread, 'start', fail)",
    "Jupyter waits no longer": "lab.world.close = lambda: os.kill(os.getpid(), signal.SIGTERM)",
}


@pytest.mark.parametrize("mishap", MISHAPS)
def test_no_folder_is_left_whatever_goes_wrong_at_the_end(mishap: str) -> None:
    ended = run(TWO_LABS + MISHAPS[mishap])
    assert [Path(directory).exists() for directory in ended.stdout.split()] == [False, False], ended.stderr


def test_a_frozen_plugin_ends_by_itself_with_its_lab() -> None:
    with Lab("frozen", nodes=1) as lab:
        lab.plugin("example.com/gpu", devices=1)
        plugin = lab.world.plugin("gpu-node-1", "example.com/gpu")
        plugin.freeze()
    assert not plugin.killed
