"""Find, compare and run the notebooks that are stored for a release."""

import json
import os
import subprocess
import sys
from pathlib import Path

from tests.compatibility.releases import RELEASED


def latest_copy(name, commits):
    """Return the notebook or folder with this name from the last of the releases that stores it, or None."""
    copies = (RELEASED / commit / "labs" / name for commit in reversed(commits))
    return next((copy for copy in copies if copy.exists()), None)


def code_of(notebook):
    """Return everything that matters for running a notebook."""
    return [
        (cell["id"], "".join(cell["source"]), "expect-error" in cell["metadata"].get("tags", ()))
        for cell in json.loads(notebook.read_text("utf-8"))["cells"]
        if cell["cell_type"] == "code"
    ]


def run_in(folder, notebook, *solved_cells):
    # Each plugin is a new process, which would take a second to compile kubedev if it couldn't cache bytecode.
    environment = {key: value for key, value in os.environ.items() if key != "PYTHONDONTWRITEBYTECODE"}
    environment["IPYTHONDIR"] = str(folder / ".ipython")
    script, output = Path(__file__).with_name("run_notebook.py"), folder / "result.json"
    command = [sys.executable, "-P", script, notebook, output, *solved_cells]
    subprocess.run(command, cwd=folder, env=environment, check=True)
    return json.loads(output.read_text("utf-8"))
