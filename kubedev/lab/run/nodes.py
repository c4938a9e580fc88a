"""`Cluster` methods that act on nodes and their kubelets.

`@action` marks a method that changes the cluster (see `kubedev.lab.run.actions`). Such a method calls `self.do`, which
sends events to the simulation and waits until they have been handled.

A kubelet's *checkpoint file* records its device allocations, so that they survive a restart.
"""

from typing import TYPE_CHECKING

from kubedev.cluster import events as e
from kubedev.lab.run.actions import action
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.lookup import matching_taints, parse_taint, resolve_kubelet_name, resolve_node_name

if TYPE_CHECKING:
    from kubedev.views.drawing import Diagram

__all__ = ["NodeActions"]


class NodeActions(Branches):
    """Cordon, taint, label and delete nodes, and restart or disconnect kubelets."""

    @action
    def cordon(self, node: str = "") -> None:
        """Mark a node as unschedulable. Its running pods stay.

        Args:
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If the node doesn't exist.
        """
        self.do(e.NodePatched(resolve_node_name(self.state, node), unschedulable=True))

    @action
    def uncordon(self, node: str = "") -> None:
        """Mark a node as schedulable again.

        Args:
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If the node doesn't exist.
        """
        self.do(e.NodePatched(resolve_node_name(self.state, node), unschedulable=False))

    @action
    def taint(self, taint: str, node: str = "") -> None:
        """Add a taint to a node.

        Args:
            taint: A taint in kubectl's syntax, such as `maintenance=true:NoExecute` or `maintenance:NoSchedule`.
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If the taint is malformed or the node doesn't exist.
        """
        self.do(e.NodePatched(resolve_node_name(self.state, node), add=(parse_taint(taint),)))

    @action
    def label(self, label: str, node: str = "") -> None:
        """Add a label to a node, or change the value of an existing label.

        Args:
            label: The label as `key=value`, such as `zone=b`.
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If the label isn't of the form `key=value`, or the node doesn't exist.
        """
        key, separator, value = label.partition("=")
        if not (key and separator):
            raise ValueError(f"expected a label as key=value, got {label!r}")
        self.do(e.NodePatched(resolve_node_name(self.state, node), labels={key: value}))

    @action
    def untaint(self, taint: str, node: str = "") -> None:
        """Remove taints from a node.

        Args:
            taint: A key such as `maintenance`, which removes all taints with that key, or a key and an effect
                such as `maintenance:NoExecute`.
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If no taint matches or the node doesn't exist.
        """
        name = resolve_node_name(self.state, node)
        self.do(e.NodePatched(name, remove=matching_taints(self.state.store.nodes[name], taint)))

    @action
    def delete_node(self, node: str = "") -> None:
        """Delete a Node object while its machine keeps running.

        The node's pods are garbage collected as the clock advances. If the kubelet restarts, it registers the node
        again.

        Args:
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If the node doesn't exist.
        """
        self.do(e.NodeDeleted(resolve_node_name(self.state, node)))

    @action
    def silence_kubelet(self, node: str = "", silent: bool = True) -> None:
        """Disconnect a kubelet from the API server while its containers keep running.

        Args:
            node: The node's name. The default is the first node.
            silent: Pass False to reconnect the kubelet. Restarting it also reconnects it.

        Raises:
            ValueError: If the node doesn't exist.
        """
        self.do(e.KubeletSilenced(resolve_kubelet_name(self.state, node), silent))

    @action
    def restart_kubelet(self, node: str = "", reboot: bool = False, checkpoint: str | None = None) -> None:
        """Restart a node's kubelet, or reboot the whole machine.

        Args:
            node: The node's name. If you leave it out, the first kubelet restarts even if its node was deleted,
                which brings that node back.
            reboot: Whether to reboot the machine, which also stops its containers.
            checkpoint: Text that replaces the kubelet's checkpoint file before the kubelet starts again. An empty
                string deletes the file, and None leaves it as it is.

        Raises:
            ValueError: If the node doesn't exist.
        """
        node = node or next(iter(self.state.kubelets), "")
        self.do(e.KubeletStopped(resolve_kubelet_name(self.state, node), reboot, checkpoint=checkpoint))

    def last_restart(self, resource: str = "", node: str = "") -> "Diagram":
        """Return a diagram of a kubelet's latest restart.

        Args:
            resource: The resource to show. You can leave it out if the node had only one kind of device.
            node: The node's name. The default is the first node.

        Raises:
            ValueError: If the kubelet hasn't restarted yet, or the node or resource is unknown.
        """
        from kubedev.views.diagrams.restart import read_restart
        from kubedev.views.diagrams.restart_timeline import draw_restart

        node = node or next(iter(self.state.kubelets), "")  # as in `restart_kubelet`
        history = self.history.fork(self.position)
        return draw_restart(read_restart(history, resolve_kubelet_name(self.state, node), resource))
