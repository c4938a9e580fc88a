"""Markers for tests that need something that not every system has."""

import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

import pytest

from kubedev.wire.socket_dir import have_unix_sockets


def _needs(what, is_there):
    return pytest.mark.skipif(not is_there, reason=f"needs {what}")


def _can_create_symlinks():
    """On Windows, this takes Developer Mode or an administrator."""
    with tempfile.TemporaryDirectory() as folder, suppress(OSError):
        link = Path(folder, "link")
        link.symlink_to("target")
        return link.is_symlink()
    return False


def _git_works():
    """On a Mac without the developer tools, `git` is a stub that only fails."""
    return shutil.which("git") and subprocess.run(["git", "--version"], capture_output=True).returncode == 0


_HAS_GIT = _git_works()
_IS_UNIX = os.name == "posix"

needs_unix_sockets = _needs("Unix sockets", have_unix_sockets())
needs_unix_signals = _needs("Unix signals", _IS_UNIX)
needs_unix_files = _needs("Unix's named pipes, device files or file names", _IS_UNIX)
needs_unix_shell = _needs("a Unix shell", _IS_UNIX and shutil.which("bash"))
# macOS has bash 3.2 and BSD programs, which don't show what a Linux container would do.
needs_linux_programs = _needs(
    "Linux's shell and programs",
    sys.platform == "linux"
    and all(map(shutil.which, ("bash", "/bin/false", "printenv", "sleep", "timeout"))),
)
needs_ps = _needs("Unix's ps", _IS_UNIX and shutil.which("ps"))
needs_file_locks = _needs("flock", find_spec("fcntl"))
needs_symlinks = _needs("symbolic links", _can_create_symlinks())
needs_git = _needs("git", _HAS_GIT)
needs_checkout = _needs("git and a clone", _HAS_GIT and (Path(__file__).parents[2] / ".git").exists())
needs_grpc = _needs("grpcio", find_spec("grpc"))
needs_quickjs = _needs("quickjs-ng", find_spec("quickjs"))
