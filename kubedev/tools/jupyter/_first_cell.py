"""Explain the errors that a student gets after skipping a lab's first cell or restarting the kernel."""

import os
import re
import sys
from pathlib import PurePath
from typing import Any

from IPython.core.error import UsageError
from IPython.core.getipython import get_ipython

_HINT = (
    "This kernel hasn't run the lab's first code cell, or it has been restarted since then. "
    'Run the notebook from the top, for example with "Run All Above Selected Cell" in the Run menu.'
)


def install() -> None:
    """Print a hint after every such error in this kernel."""
    shell: Any = get_ipython()

    def explain(result: Any) -> None:
        error = getattr(result, "error_in_exec", None)
        in_lab = re.match(r"\d\d-", PurePath(os.environ.get("JPY_SESSION_NAME", "")).name)
        name_is_missing = isinstance(error, NameError) and (in_lab or error.name == "lab")
        magic_is_missing = isinstance(error, UsageError) and "%kubectl` not found" in str(error)
        if "kubedev" in shell.extension_manager.loaded:
            return
        if magic_is_missing or (name_is_missing and "lab" not in shell.user_ns):
            print(_HINT, file=sys.stderr)

    shell.events.register("post_run_cell", explain)
