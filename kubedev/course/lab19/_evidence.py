"""Clues, which are kubectl commands that show something, and the evidence that they find in a cluster."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from kubedev.lab import Cluster


@dataclass(frozen=True)
class Clue:
    """A command that shows something about one link of the chain.

    `pattern` picks the output that matters, of which the first `limit` different matches are kept. In the command,
    `PLUGIN_ON(node)` stands for the plugin's pod on that node, whose name isn't known in advance. A clue that isn't
    `conclusive` bears on a cause, but doesn't rule it out.
    """

    link: str
    command: str
    pattern: str
    remark: str
    limit: int = 2
    conclusive: bool = True

    def follow(self, cluster: Cluster) -> "Evidence":
        """Run the command. The evidence has no lines if the output doesn't match."""

        def plugin_pod(match: re.Match[str]) -> str:
            return next(p.name for p in cluster.state.store.pods_on(match[1]) if p.namespace == "kube-system")

        command = re.sub(r"PLUGIN_ON\((.+?)\)", plugin_pod, self.command)
        found = re.findall(self.pattern, cluster.kubectl(command, check=False), re.M)
        return Evidence(self, command, tuple(dict.fromkeys(found))[: self.limit])


@dataclass(frozen=True)
class Evidence:
    """The command that was run for a clue, and the lines of its output that matter."""

    clue: Clue
    command: str
    lines: Sequence[str]
