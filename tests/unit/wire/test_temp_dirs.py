"""A temporary folder belongs to whichever process holds its lock."""

import errno
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from kubedev.wire import temp_dirs
from kubedev.wire.temp_dirs import create_temp_folder, remove_abandoned_folders, remove_folder
from tests.support.system import needs_file_locks

# In another PID namespace, a process has an ID that means nothing here, or that is our own.
OWNER = """
import os, sys
from kubedev.wire.temp_dirs import create_temp_folder
os.getpid = lambda: int(sys.argv[2])
print(create_temp_folder(sys.argv[1]), flush=True)
sys.stdin.read()
"""


def abandoned(base):
    path = base / "kubedev-1-tmp000000"
    path.mkdir()
    (path / "file").touch()
    return path


@pytest.mark.parametrize("pid", [0x3FFFFF, os.getpid()], ids=["unused", "ours"])
@needs_file_locks
def test_a_folder_stays_until_its_owner_is_killed_whatever_its_process_id(tmp_path, pid):
    command = [sys.executable, "-c", OWNER, tmp_path, str(pid)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as owner:
        theirs = Path(owner.stdout.readline().strip())
        create_temp_folder(str(tmp_path))
        remove_abandoned_folders(str(tmp_path), include_own=True)
        assert list(tmp_path.iterdir()) == [theirs]
        owner.kill()
    mine = Path(create_temp_folder(str(tmp_path)))
    remove_abandoned_folders(str(tmp_path))
    assert list(tmp_path.iterdir()) == [mine]


@needs_file_locks
def test_other_folders_and_links_are_left_alone(tmp_path):
    for name in ("kubedev-labs", "kubedev-2026-workshop", "kubedev-1f-2e-earlier0"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "file").touch()
    (tmp_path / "kubedev-2-tmp000000").symlink_to(tmp_path / "kubedev-labs")
    before = set(tmp_path.rglob("*"))
    abandoned(tmp_path)
    remove_abandoned_folders(str(tmp_path))
    assert set(tmp_path.rglob("*")) == before


@needs_file_locks
def test_an_abandoned_folder_stays_while_a_socket_in_it_is_served(tmp_path, monkeypatch):
    folder = abandoned(tmp_path)
    monkeypatch.chdir(tmp_path)  # keeps the socket's path short
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(f"{folder.name}/s")
        server.listen()
        remove_abandoned_folders(".")
        assert folder.exists()
    remove_abandoned_folders(".")
    assert not folder.exists()


@needs_file_locks
def test_a_folder_that_is_swept_before_it_is_locked_is_replaced(tmp_path, monkeypatch):
    lock = temp_dirs._lock

    def sweep_first(path):
        monkeypatch.setattr(temp_dirs, "_lock", lock)
        remove_abandoned_folders(str(tmp_path))
        assert not os.path.exists(path)
        return lock(path)

    monkeypatch.setattr(temp_dirs, "_lock", sweep_first)
    folder = Path(create_temp_folder(str(tmp_path)))
    assert list(tmp_path.iterdir()) == [folder]


@needs_file_locks
def test_removed_folders_keep_no_descriptors_open(tmp_path):
    remove_abandoned_folders(str(tmp_path))
    before = psutil.Process().num_fds()
    for _ in range(20):
        shutil.rmtree(create_temp_folder(str(tmp_path)))
    remove_folder(create_temp_folder(str(tmp_path)))
    assert psutil.Process().num_fds() <= before


@pytest.mark.parametrize("system", ["windows", pytest.param("no locks", marks=needs_file_locks)])
def test_without_locks_a_process_removes_only_its_own_folders(tmp_path, monkeypatch, system):
    def unsupported(*_):
        raise OSError(errno.ENOLCK, "No locks available")

    theirs = abandoned(tmp_path)
    with monkeypatch.context() as patch:
        patch.delattr(os, "kill")  # on Windows, os.kill(pid, 0) sends Ctrl-C
        if system == "windows":
            patch.setattr(sys, "platform", "win32")
            patch.setitem(sys.modules, "fcntl", None)
        else:
            patch.setattr("fcntl.flock", unsupported)
        mine = {Path(create_temp_folder(str(tmp_path))) for _ in range(2)}
        assert set(tmp_path.iterdir()) == {theirs, *mine}
        remove_abandoned_folders(str(tmp_path), include_own=True)
    assert list(tmp_path.iterdir()) == [theirs]


def test_the_folder_until_exit_is_replaced_and_locked_if_something_deletes_it():
    first = temp_dirs.folder_until_exit()
    assert temp_dirs.folder_until_exit() == first
    shutil.rmtree(first)
    plugin = Path(temp_dirs.folder_until_exit(), "main")
    plugin.mkdir(parents=True)
    remove_abandoned_folders(str(plugin.parents[1]))
    assert plugin.exists()
