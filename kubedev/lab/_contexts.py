"""kubectl's contexts in a notebook. A context is the name of a variable that holds a cluster."""

from collections.abc import Mapping, Sequence
from typing import Any

from kubedev.kubectl import KubectlError
from kubedev.kubectl.printers.text import format_table
from kubedev.lab.cluster import Cluster

DEFAULT_CONTEXT = "cluster"
NO_CLUSTER_HINT = "Run the cell that creates the cluster first, such as cluster = Cluster(nodes=1)."
USAGE = "The config commands are use-context NAME, get-contexts and current-context."


class Contexts:
    """The clusters among a notebook's variables. `current` names the one that answers a command without `--context`."""

    def __init__(self, variables: Mapping[str, Any]) -> None:
        self.variables = variables
        self.current = DEFAULT_CONTEXT

    @property
    def clusters(self) -> dict[str, Cluster]:
        """Every context's cluster. IPython's own variables, such as `_`, are left out."""
        found = {key: value for key, value in self.variables.items() if isinstance(value, Cluster)}
        return {name: found[name] for name in sorted(found) if name[0] != "_"}

    @property
    def is_ambiguous(self) -> bool:
        """Whether the reader could be wrong about which cluster answers."""
        open_clusters = {id(cluster) for cluster in self.clusters.values() if not cluster.closed}
        return len(open_clusters) > 1 or self.current != DEFAULT_CONTEXT

    def find(self, name: str) -> Cluster:
        """Return a context's cluster, or raise KubectlError."""
        variable = self.variables.get(name)
        if isinstance(variable, Cluster):
            return variable
        if name in self.variables:
            raise self._error(f"the variable {name} holds a {type(variable).__name__}, not a Cluster")
        if name != DEFAULT_CONTEXT:
            hint = "A context is the name of a notebook variable that holds a Cluster."
            raise self._error(f'context "{name}" does not exist', hint)
        raise self._error("this notebook has no variable named cluster", NO_CLUSTER_HINT)

    def _error(self, problem: str, hint: str = "") -> KubectlError:
        names = ", ".join(self.clusters)
        choices = f"Choose a cluster with config use-context or --context. This notebook has: {names}."
        return KubectlError(f"error: {problem}", hint, choices if names else "")

    def configure(self, words: Sequence[str]) -> str:
        """Run `kubectl config`, given the words that follow it."""
        match words:
            case ["use-context" | "use", name]:
                # A lab can switch back to the default before it has created that cluster.
                if name != DEFAULT_CONTEXT and name not in self.clusters:
                    raise self._error(f'no context exists with the name: "{name}"')
                self.current = name
                return f'Switched to context "{name}".\n'
            case ["current-context"]:
                return f"{self.current}\n"
            case ["get-contexts", "-o", "name"] | ["get-contexts", "-oname" | "-o=name" | "--output=name"]:
                return "".join(f"{name}\n" for name in self.clusters)
            case ["get-contexts", *names] if not any(name.startswith("-") for name in names):
                if unknown := [name for name in names if name not in self.clusters]:
                    raise self._error(f"context {unknown[0]} not found")
                rows = [
                    ("*" if name == self.current else "", name, name, "admin", "")
                    for name in names or self.clusters
                ]
                return format_table([("CURRENT", "NAME", "CLUSTER", "AUTHINFO", "NAMESPACE"), *rows])
            case [] | ["-h" | "--help"] | [_, "-h" | "--help"]:
                return f"{USAGE}\n"
        raise KubectlError(
            f"error: kubedev's kubectl doesn't support config {' '.join(words)}",
            USAGE,
            "To work in another namespace, add -n NAMESPACE to each command."
            if "set-context" in words
            else "",
        )
