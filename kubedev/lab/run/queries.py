"""The methods of `Cluster` that read the cluster's state."""

from typing import TYPE_CHECKING

from kubedev.api.objects import Node, Pod
from kubedev.core.checkpoint import checkpoint_text
from kubedev.lab.needs_grpc import NeedsGrpcError
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.lookup import devices_of, find_pod, resolve_kubelet_name, resolve_node_name
from kubedev.views.texts import ui_text

if TYPE_CHECKING:
    from networkx import DiGraph

    from kubedev.views.live.captions import MessageLog

__all__ = ["Queries"]


class Queries(Branches):
    """Look up objects, devices, logs and processes. If the cluster was rewound, the lookups use the earlier state."""

    def node(self, name: str = "") -> Node:
        """Return a Node from the API server.

        Args:
            name: The node's name. The default is the first node.

        Raises:
            KeyError: If the node doesn't exist. The message lists the nodes that do.
        """
        try:
            return self.state.store.nodes[resolve_node_name(self.state, name)]
        except ValueError as error:
            raise KeyError(str(error)) from None

    def pod(self, name: str) -> Pod:
        """Return a Pod from the API server.

        Args:
            name: The pod's name, or `namespace/name`.

        Raises:
            KeyError: If the pod doesn't exist. The message lists the pods that do.
        """
        return find_pod(self.state, name)

    def devices_of(self, name: str) -> tuple[str, ...]:
        """Return the sorted IDs of the devices that the kubelet's device manager has allocated to a pod.

        Args:
            name: The pod's name, or `namespace/name`.

        Raises:
            KeyError: If the pod doesn't exist.
        """
        return devices_of(self.state, self.pod(name))

    def checkpoint(self, node: str = "") -> str:
        """Return the text of a kubelet's device checkpoint file, or an empty string if there is no file.

        Args:
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If the node doesn't exist.
        """
        return _as_output(
            checkpoint_text(self.state.kubelets[resolve_kubelet_name(self.state, node)].devices) or ""
        )

    def graph(self) -> "DiGraph":
        """Return a networkx graph that links pods to containers, devices and NUMA nodes."""
        from kubedev.views.graphs import holdings_graph

        return holdings_graph(self.state)

    def messages(self, last: int | None = None) -> "MessageLog":
        """Return the messages that the components have exchanged.

        Args:
            last: The number of recent messages to return. The default is all of them.

        Returns:
            A log that prints as one line per message.

        Raises:
            ValueError: If `last` is negative.
        """
        from kubedev.views.live.captions import MessageLog

        return MessageLog(self.state, last)

    def logs(self, pod: str) -> str:
        """Return the output of all of a pod's containers.

        Args:
            pod: The pod's name, or `namespace/name`.

        Raises:
            KeyError: If the pod doesn't exist.
        """
        uid = self.pod(pod).uid
        containers = [c for c in self.state.containers.values() if c.pod_uid == uid]
        return _as_output("\n".join(line for container in containers for line in container.log_lines))

    def pids(self) -> dict[str, int]:
        """Return the process ID of each plugin and container, by name.

        If several processes have the same name, the last process is listed under that name. The others are listed as
        `NODE/NAME` for a plugin, or `NAMESPACE/POD/NAME` for a container.

        Raises:
            NeedsGrpcError: If the cluster runs in memory, where there are no processes.
        """
        if not self.real:
            raise NeedsGrpcError(ui_text("lab.processes"))
        self.resume()
        state = self.state
        pod_names = {pod.uid: f"{pod.namespace}/{pod.name}" for pod in state.store.pods.values()}
        processes = [(plugin.node, plugin.name, plugin.pid) for plugin in state.plugins.values()]
        processes += [(pod_names.get(c.pod_uid, c.pod_uid), c.name, c.pid) for c in state.containers.values()]
        started = [(owner, name, pid) for owner, name, pid in processes if pid is not None]
        last_owner = {name: owner for owner, name, _ in started}
        return {name if owner == last_owner[name] else f"{owner}/{name}": pid for owner, name, pid in started}


def _as_output(text: str) -> str:
    """Wrap text in a `str` subclass that a notebook displays without quotes or escape sequences."""
    from kubedev.kubectl.commands import Output

    return Output(text)
