"""The `%kubectl` and `%%kubectl` magics, which `%load_ext kubedev` adds to a notebook."""

import shlex
import sys
from collections.abc import Callable, Mapping
from typing import Any

from IPython.core.magic import no_var_expand

from kubedev.kubectl import KubectlError
from kubedev.kubectl.command_line import split_words, take_context
from kubedev.lab.cluster import Cluster
from kubedev.views.texts import ui_text

__all__ = ["load"]

DEFAULT_CONTEXT = "cluster"
"""The name of the notebook variable that holds the cluster, unless the command has `--context`."""

listeners: list[Callable[[str, str], None]] = []
"""Functions that are called with each command's arguments and output.

`kubedev slides` uses this to show each command's output directly below the command.
"""


def load(ipython: Any) -> None:
    """Register the magics with an IPython shell."""

    def kubectl(line: str, cell: str | None = None) -> None:
        """Run kubectl against the simulated cluster in the variable `cluster`.

            %kubectl get pods -o wide
            %kubectl --context other_cluster get nodes

        A cell that starts with `%%kubectl apply -f -` passes the rest of the cell as the manifest.
        `%kubectl help` lists the commands.
        """
        try:
            context, words = take_context(split_words(line))
            cluster = _find_cluster(ipython.user_ns, context)
            _warn_if_rewound(cluster, context or DEFAULT_CONTEXT)
            output = cluster.kubectl(shlex.join(words), cell or "")
        except KubectlError as error:  # Don't raise, because labs run failing commands on purpose.
            if error.output:
                print(error.output.removesuffix("\n"), flush=True)
            print(error, file=sys.stderr, flush=True)
            output = f"{error.output.rstrip()}\n{error}"
        else:
            if output:
                print(output)
        for listener in listeners:
            listener(line, output)

    ipython.register_magic_function(no_var_expand(kubectl), "line_cell")


def _warn_if_rewound(cluster: Cluster, name: str) -> None:
    """Print a warning if kubectl won't see the cluster's live state.

    That happens if the user has rewound the cluster to an earlier step of its history, or has started a new branch of
    the history from such a step.
    """
    if cluster.mode != "live":
        note = ui_text(f"lab.kubectl.{cluster.mode}", step=cluster.position, name=name)
        print(note, file=sys.stderr, flush=True)


def _find_cluster(variables: Mapping[str, Any], context: str | None) -> Cluster:
    name = DEFAULT_CONTEXT if context is None else context
    variable = variables.get(name)
    if isinstance(variable, Cluster):
        return variable
    cluster_names = sorted(
        key for key, value in variables.items() if isinstance(value, Cluster) and key[0] != "_"
    )
    hints = (
        [f"Choose a cluster with --context. This notebook has: {', '.join(cluster_names)}."]
        if cluster_names
        else []
    )
    if name in variables:
        raise KubectlError(
            f"error: the variable {name} holds a {type(variable).__name__}, not a Cluster", *hints
        )
    if context is not None:
        hint = "A context is the name of a notebook variable that holds a Cluster."
        raise KubectlError(f'error: context "{context}" does not exist', hint, *hints)
    hint = "Run the cell that creates the cluster first, such as cluster = Cluster(nodes=1)."
    raise KubectlError("error: this notebook has no variable named cluster", hint, *hints)
