"""Compute kubedev/compat/released_labs.json from the frozen labs: `python -m tests.compatibility.lab_fingerprints`."""

import json
import tempfile
from pathlib import Path

import nbformat

from kubedev.tools import lab_copies
from kubedev.tools.notebooks import is_note, read_notebook, visible_files
from tests.compatibility.releases import EARLY_COMMITS, RELEASED


def released_fingerprints():
    found = {}
    with tempfile.TemporaryDirectory() as scratch:
        for folder in (RELEASED / commit / "labs" for commit in EARLY_COMMITS):
            for file in visible_files(folder):
                hashes = found.setdefault(file.as_posix(), set())
                hashes.add(lab_copies.fingerprint(folder / file))
                if file.suffix == ".ipynb":
                    student = read_notebook(folder / file)
                    student.cells = [cell for cell in student.cells if not is_note(cell)]
                    nbformat.write(student, Path(scratch, file))
                    hashes.add(lab_copies.fingerprint(Path(scratch, file)))
    return {name: sorted(hashes) for name, hashes in sorted(found.items())}


if __name__ == "__main__":
    lines = [f" {json.dumps(name)}: {json.dumps(hashes)}" for name, hashes in released_fingerprints().items()]
    lab_copies.RELEASED_FINGERPRINTS_FILE.write_text("{\n" + ",\n".join(lines) + "\n}\n", "utf-8")
