"""Run the code of an earlier release, taken from this checkout's history, as a baseline."""

import compileall
import subprocess
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

RELEASE = "4bed72e7"
LABEL = f"the release {RELEASE}"
CHECKOUT = Path(__file__).parents[2]


@cache
def _unpack(commit):
    command = ["git", "archive", commit, "kubedev", "labs"]
    archive = subprocess.run(command, cwd=CHECKOUT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this checkout doesn't have the commit {commit}")
    folder = TemporaryDirectory()  # It is deleted when Python exits.
    subprocess.run(["tar", "-x"], cwd=folder.name, input=archive.stdout, check=True)
    compileall.compile_dir(folder.name, quiet=1)
    return folder


def release_folder(commit=RELEASE):
    """Return a folder in which `python -c` and `python -m` import the release. Skip the test if git lacks it."""
    return Path(_unpack(commit).name)
