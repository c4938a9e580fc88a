"""`Cluster` methods that read its state."""

from typing import TYPE_CHECKING

from kubedev.api.objects import Node, Pod
from kubedev.core.checkpoint import checkpoint_text
from kubedev.lab.needs_grpc import NeedsWireError
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.lookup import devices_of, find_pod, node_name
from kubedev.views.texts import ui_text

if TYPE_CHECKING:
    from networkx import DiGraph

    from kubedev.views.live.captions import MessageLog

__all__ = ["Queries"]


class Queries(Branches):
    """Look up objects, devices, logs and processes at the step that is shown."""

    def node(self, name: str = "") -> Node:
        """Return a Node from the API server, by default the first one."""
        nodes = self.state.store.nodes
        return nodes[name or next(iter(nodes))]

    def pod(self, name: str) -> Pod:
        """Return a Pod from the API server. Raises KeyError, which lists the existing pods."""
        return find_pod(self.state, name)

    def devices_of(self, name: str) -> tuple[str, ...]:
        """Return the IDs of the devices that are allocated to a pod."""
        return devices_of(self.state, self.pod(name))

    def checkpoint(self, node: str = "") -> str:
        """Return the text of a kubelet's checkpoint file, or an empty string if there is none."""
        return _as_output(checkpoint_text(self.state.kubelets[node_name(self.state, node)].devices) or "")

    def graph(self) -> "DiGraph":
        """Return a networkx graph that links pods to containers, devices and NUMA nodes."""
        from kubedev.views.graphs import holdings_graph

        return holdings_graph(self.state)

    def messages(self, last: int | None = None) -> "MessageLog":
        """Return the messages that the components have exchanged, or only the `last` few."""
        from kubedev.views.live.captions import MessageLog

        return MessageLog(self.state, last)

    def logs(self, pod: str) -> str:
        """Return the output of a pod's containers."""
        uid = self.pod(pod).uid
        containers = [c for c in self.state.containers.values() if c.pod_uid == uid]
        return _as_output("\n".join(line for container in containers for line in container.output))

    def pids(self) -> dict[str, int]:
        """Return the process ID of each plugin and container. Raises NeedsWireError for a cluster in memory."""
        if not self.real:
            raise NeedsWireError(ui_text("lab.processes"))
        self.resume()
        plugins = {each.name: each.pid for each in self.state.plugins.values()}
        found = plugins | {each.name: each.pid for each in self.state.containers.values()}
        return {name: pid for name, pid in found.items() if pid is not None}


def _as_output(text: str) -> str:
    """Return the same string, but one that a notebook displays without quotes and escapes."""
    from kubedev.kubectl.commands import Output

    return Output(text)
