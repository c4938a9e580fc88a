"""Record a released commit for the compatibility tests. See labs/docs/compatibility.md."""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from itertools import takewhile
from pathlib import Path

from tests.compatibility.releases import COMMITS, RELEASED
from tests.conftest import ROOT


def git(repository, *words):
    command = ["git", "-C", repository, "-c", "core.autocrlf=false", *words]
    return subprocess.run(command, capture_output=True, encoding="utf-8", check=True).stdout.strip()


def freeze(commit, repository=ROOT, released=RELEASED):
    """Write a commit's folder in `released`, and return its line for releases.py. Exit with a message if that fails."""
    try:
        full_hash = git(repository, "rev-parse", "--verify", "--end-of-options", f"{commit}^{{commit}}")
        source = git(repository, "show", f"{full_hash}:kubedev/__init__.py")
    except (OSError, subprocess.CalledProcessError):
        sys.exit(
            f"Can't find the commit {commit!r}. Pass a release's hash or tag, in a clone with its history."
        )
    name = next(
        (folder.name for folder in released.iterdir() if full_hash.startswith(folder.name)), full_hash[:8]
    )
    with tempfile.TemporaryDirectory() as scratch:
        archive, checkout, folder = (Path(scratch, part) for part in ("checkout.zip", "checkout", name))
        git(repository, "archive", f"--output={archive}", full_hash, "--", ".", ":!tests")
        shutil.unpack_archive(archive, checkout)
        folder.mkdir()
        earlier = takewhile(lambda other: other != name, COMMITS)
        # The commit's kubedev comes first on the path, and the helpers in tests/ are today's.
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(checkout), str(ROOT)])}
        command = [sys.executable, "-m", "tests.compatibility.recording", folder, *earlier]
        if subprocess.run(command, cwd=checkout, env=environment).returncode:
            sys.exit(f"{name} couldn't be recorded because of the error above, so nothing was written.")
        keep(folder, released / name)
    version = re.search(r'__version__ = "(.+)"', source)[1]
    return f'    "{name}",  # {version}'


def keep(folder, target):
    """Copy a finished recording into place. An existing folder is only compared with it."""
    if target.exists():
        for file in filter(Path.is_file, folder.rglob("*")):
            old = target / file.relative_to(folder)
            if not old.is_file() or old.read_bytes() != file.read_bytes():
                sys.exit(
                    f"{target} already exists, and was left alone. Its {old.name} is missing or differs from the new "
                    "recording. If that folder hasn't been committed yet, delete it and run this command again."
                )
        return
    try:
        shutil.copytree(folder, target)
    except BaseException:
        shutil.rmtree(target, ignore_errors=True)
        raise


if __name__ == "__main__":
    parser = argparse.ArgumentParser("python -m tests.compatibility.freeze", description=__doc__)
    parser.add_argument("commit", metavar="COMMIT", help="the release's hash or tag")
    line = freeze(parser.parse_args().commit)
    print(f"Make sure that this line is at the end of COMMITS in tests/compatibility/releases.py:\n{line}")
