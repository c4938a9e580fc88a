"""Save unedited copies of the lab notebooks, so that `kubedev reset` can restore them without git.

This is needed if the source was downloaded without its git history, for example with GitHub's "Download ZIP", or
cloned with a program that doesn't put `git` on the PATH, such as GitHub Desktop.

`hatch_build.py` runs this file during `pip install -e .`, so it may only import the standard library.
"""

import hashlib
import os
import re
import shutil
from contextlib import suppress
from pathlib import Path

__all__ = ["keep_originals"]

PLAYGROUND = "playground.ipynb"
_FOLDER = ".kubedev-originals"
_UNPACKING_SECONDS = 30


def keep_originals(root: Path) -> Path:
    """Save a copy of each unedited lab, and return the folder for the copies.

    A copy is never deleted. It is only replaced by a lab that matches git's index, as a lab does after a pull.
    """
    folder, index = root / _FOLDER, root / ".git" / "index"
    if (root / ".git").is_file():  # A worktree or a submodule keeps its index elsewhere.
        return folder
    for lab in (*root.glob("labs/[0-9][0-9]-*.ipynb"), *root.glob(f"labs/{PLAYGROUND}")):
        copy = folder / lab.name
        with suppress(OSError):  # a read-only download still works, except for `kubedev reset`
            if index.exists():
                is_saved = copy.exists() and copy.read_bytes() == lab.read_bytes()
                should_save = not is_saved and _is_in_index(lab, index)
            else:  # Unpacking an archive gives all files about the same modification time.
                unpacked_at = (root / "pyproject.toml").stat().st_mtime
                should_save = not copy.exists() and lab.stat().st_mtime <= unpacked_at + _UNPACKING_SECONDS
            if should_save:
                folder.mkdir(exist_ok=True)
                shutil.copyfile(lab, folder / f"{lab.name}.part").replace(copy)
    return folder


def _is_in_index(lab: Path, index: Path) -> bool:
    """Return whether git's index has this content for the lab. An entry ends with a raw hash, flags and a path."""
    content, entries = lab.read_bytes().replace(b"\r\n", b"\n"), index.read_bytes()
    blob = f"blob {len(content)}\0".encode() + content
    digest = hashlib.sha1(blob, usedforsecurity=False).digest()
    if entries.startswith(b"DIRC\0\0\0\4"):  # Version 4 abbreviates the paths.
        return digest in entries
    path = os.fsencode(f"labs/{lab.name}\0")
    return bool(re.search(re.escape(digest) + b".{2,4}" + re.escape(path), entries, re.DOTALL))
