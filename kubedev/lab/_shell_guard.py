"""Stops a lab's notebook from running the real kubectl by accident.

`!kubectl` is one character away from `%kubectl`, and it acts on whatever cluster is in the reader's kubeconfig. The
course's notebooks block it with `%block_real_kubectl`. A reader's own notebook may mean it, so it only gets a warning.
This is a safety net for typing mistakes. It doesn't look inside scripts, or at Python's `subprocess`.
"""

import os
import re
import sys
from collections.abc import Callable
from functools import wraps
from typing import Any

from kubedev.lab._shell_commands import runs_kubectl

VARIABLE = "KUBEDEV_REAL_KUBECTL"
SCRIPT_MAGICS = ("bash", "sh", "script", "cmd")
MESSAGE = f"""\
This would run the real kubectl on the cluster in your own kubeconfig, so kubedev stopped it.
To use the lab's simulated cluster, write %kubectl, as in: %kubectl get pods
If you do mean your real cluster, run %env {VARIABLE}=1 to allow it until the kernel restarts."""
BROWSER_MESSAGE = """\
The browser-only version can't run the real kubectl.
To use the lab's simulated cluster, write %kubectl, as in: %kubectl get pods"""
WARNING = """\
Warning: this runs the real kubectl on the cluster in your own kubeconfig. \
For the simulated cluster, write %kubectl, as in: %kubectl get pods"""


def register_guard_magic(shell: Any) -> None:
    """Add `%block_real_kubectl` to an IPython shell."""

    def block_real_kubectl(line: str) -> None:
        """Stop shell commands such as `!kubectl get pods` until the kernel restarts. `%kubectl` still works."""
        from IPython.core.error import UsageError

        if line.partition("#")[0].strip():
            raise UsageError(
                f"%block_real_kubectl takes no arguments. To allow kubectl, run %env {VARIABLE}=1"
            )
        watch_shell_commands(shell)
        shell._kubedev_guard = "block"

    shell.register_magic_function(block_real_kubectl, "line")


def watch_shell_commands(shell: Any = None) -> None:
    """Make an IPython shell, by default the current one, check its shell commands before it runs them."""
    if shell is None and "IPython" in sys.modules:
        shell = sys.modules["IPython"].get_ipython()
    if shell is None or hasattr(shell, "_kubedev_guard"):
        return
    shell._kubedev_guard = "warn"  # or "block", or "allow" once the warning has been shown
    # `!`, `!!`, `x = !`, `%sx`, `%system` and aliases all end up in one of these two methods.
    shell.system = _guard_command(shell, shell.system)
    shell.getoutput = _guard_command(shell, shell.getoutput)
    for name in SCRIPT_MAGICS:
        if magic := shell.find_cell_magic(name):
            shell.register_magic_function(_guard_script(shell, magic), "cell", name)


def _guard_command(shell: Any, run: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(run)
    def guarded(cmd: str, *args: Any, **kwargs: Any) -> Any:
        # Fill in {variables} here, where the caller's frame is at the usual depth, and don't let `run` do it again.
        command = shell.var_expand(cmd, depth=kwargs.get("depth", 0) + 1)
        _check(shell, command)
        shell.var_expand = lambda text, *_args, **_kwargs: text
        try:
            return run(command, *args, **kwargs)
        finally:
            del shell.var_expand

    return guarded


def _guard_script(shell: Any, run: Callable[[str, str], Any]) -> Callable[[str, str], Any]:
    @wraps(run)
    def guarded(line: str, cell: str) -> Any:
        _check(shell, f"{line}\n{cell}")
        return run(line, cell)

    return guarded


def _check(shell: Any, script: str) -> None:
    """Block or warn about a shell script that runs kubectl, unless the reader has insisted."""
    from IPython.core.error import UsageError

    if sys.platform == "emscripten" and runs_kubectl(script):
        raise UsageError(BROWSER_MESSAGE)
    if os.environ.get(VARIABLE) == "1" or f"{VARIABLE}=1" in re.sub(r"(?m)^\s*#.*", "", script):
        return
    if shell._kubedev_guard == "allow" or not runs_kubectl(script):
        return
    if shell._kubedev_guard == "block":
        raise UsageError(MESSAGE)
    shell._kubedev_guard = "allow"
    print(WARNING, file=sys.stderr, flush=True)
