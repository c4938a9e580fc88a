"""Stops a lab's notebook from running the real kubectl by accident.

`!kubectl` is one character away from `%kubectl`, and it acts on whatever cluster is in the reader's kubeconfig.
This is a safety net for typing mistakes. It doesn't look inside scripts, or at Python's `subprocess`.
"""

import os
import re
import sys
from collections.abc import Callable
from functools import wraps
from typing import Any

VARIABLE = "KUBEDEV_REAL_KUBECTL"
SCRIPT_MAGICS = ("bash", "sh", "script", "cmd")
HARMLESS_PROGRAMS = ("cat", "echo", "grep", "ls", "man", "printf", "type", "where", "whereis", "which")
"""Programs that don't run their arguments, so `which kubectl` is allowed."""
MESSAGE = f"""\
This would run the real kubectl on the cluster in your own kubeconfig, so kubedev stopped it.
To use the lab's simulated cluster, write %kubectl, as in: %kubectl get pods
If you do mean your real cluster, put {VARIABLE}=1 in front of the command, or run %env {VARIABLE}=1 \
to allow it until the kernel restarts."""


def guard_notebook() -> None:
    """Make the current IPython shell, if there is one, check its shell commands before it runs them.

    The browser-only version can't start programs, so it needs no guard.
    """
    shell = sys.modules["IPython"].get_ipython() if "IPython" in sys.modules else None
    if shell is None or sys.platform == "emscripten" or getattr(shell, "_kubedev_guarded", False):
        return
    shell._kubedev_guarded = True
    # `!`, `!!`, `x = !`, `%sx`, `%system` and aliases all end up in one of these two methods.
    shell.system = _guard_command(shell, shell.system)
    shell.getoutput = _guard_command(shell, shell.getoutput)
    for name in SCRIPT_MAGICS:
        if magic := shell.find_cell_magic(name):
            shell.register_magic_function(_guard_script(magic), "cell", name)


def _guard_command(shell: Any, run: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(run)
    def guarded(cmd: str, *args: Any, **kwargs: Any) -> Any:
        # Fill in {variables} here, where the caller's frame is at the usual depth, and don't let `run` do it again.
        command = shell.var_expand(cmd, depth=kwargs.get("depth", 0) + 1)
        _check(command)
        shell.var_expand = lambda text, *_args, **_kwargs: text
        try:
            return run(command, *args, **kwargs)
        finally:
            del shell.var_expand

    return guarded


def _guard_script(run: Callable[[str, str], Any]) -> Callable[[str, str], Any]:
    @wraps(run)
    def guarded(line: str, cell: str) -> Any:
        _check(f"{line}\n{cell}")
        return run(line, cell)

    return guarded


def _check(script: str) -> None:
    """Raise IPython's UsageError if a shell script seems to run kubectl, unless the reader has insisted."""
    from IPython.core.error import UsageError

    script = re.sub(r"(?m)^\s*#.*", "", script)
    if os.environ.get(VARIABLE) == "1" or f"{VARIABLE}=1" in script:
        return
    for command in re.split(r"[;&|()`\n]", script):
        words = re.findall(r"""[^\s"'=<>]+""", command)
        names_kubectl = any(re.fullmatch(r"(.*[/\\])?kubectl(\.exe)?", word) for word in words)
        if names_kubectl and words[0] not in HARMLESS_PROGRAMS:
            raise UsageError(MESSAGE)
