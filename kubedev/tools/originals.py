"""Save unedited copies of the lab notebooks, so that `kubedev reset` can restore them without git.

This is needed if the source was downloaded without its git history, for example with GitHub's "Download ZIP", or
cloned with a program that doesn't put `git` on the PATH, such as GitHub Desktop.

`hatch_build.py` runs this file during `pip install -e .`, so it may only import the standard library.
"""

import hashlib
import shutil
from contextlib import suppress
from pathlib import Path

__all__ = ["keep_originals"]

PLAYGROUND = "playground.ipynb"
_FOLDER = ".kubedev-originals"
_UNPACKING_SECONDS = 30


def keep_originals(root: Path) -> Path:
    """Save a copy of each unedited lab, and return the folder for the copies.

    A clone's copies follow git's index, so they stay current after a pull. A download's copies are never replaced.
    """
    folder, index = root / _FOLDER, root / ".git" / "index"
    if (root / ".git").is_file():  # A worktree or a submodule keeps its index elsewhere.
        return folder
    for lab in (*root.glob("labs/[0-9][0-9]-*.ipynb"), *root.glob(f"labs/{PLAYGROUND}")):
        copy = folder / lab.name
        with suppress(OSError):  # a read-only download still works, except for `kubedev reset`
            if index.exists():
                is_unedited = _is_in_index(lab, index)
                if copy.exists() and not _is_in_index(copy, index):
                    copy.unlink()
            else:  # Unpacking an archive gives all files about the same modification time.
                unpacked_at = (root / "pyproject.toml").stat().st_mtime
                is_unedited = lab.stat().st_mtime <= unpacked_at + _UNPACKING_SECONDS
            if is_unedited and not copy.exists():
                folder.mkdir(exist_ok=True)
                shutil.copyfile(lab, folder / f"{lab.name}.part").replace(copy)
    return folder


def _is_in_index(file: Path, index: Path) -> bool:
    """Return whether git's index has a file with this content. The index holds each file's hash as raw bytes."""
    content = file.read_bytes().replace(b"\r\n", b"\n")
    blob = f"blob {len(content)}\0".encode() + content
    return hashlib.sha1(blob, usedforsecurity=False).digest() in index.read_bytes()
