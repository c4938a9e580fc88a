"""`Cluster` methods that act on nodes and their kubelets."""

from typing import TYPE_CHECKING

from kubedev.cluster import events as e
from kubedev.lab.run.actions import action
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.lookup import known_node, matching_taints, node_name, read_taint

if TYPE_CHECKING:
    from kubedev.views.drawing import Diagram

__all__ = ["NodeActions"]


class NodeActions(Branches):
    """Cordon, taint, label and delete nodes, and restart or disconnect kubelets."""

    @action
    def cordon(self, node: str = "") -> None:
        """Mark a node as unschedulable."""
        self.do(e.NodePatched(known_node(self.state, node), unschedulable=True))

    @action
    def uncordon(self, node: str = "") -> None:
        """Mark a node as schedulable again."""
        self.do(e.NodePatched(known_node(self.state, node), unschedulable=False))

    @action
    def taint(self, taint: str, node: str = "") -> None:
        """Add a taint in kubectl's syntax: `maintenance=true:NoExecute`, or `maintenance:NoSchedule`."""
        self.do(e.NodePatched(known_node(self.state, node), add=(read_taint(taint),)))

    @action
    def label(self, label: str, node: str = "") -> None:
        """Add or change a node's label, such as `zone=b`. Raises ValueError if it is malformed."""
        key, found, value = label.partition("=")
        if not (key and found):
            raise ValueError(f"expected a label as key=value, got {label!r}")
        self.do(e.NodePatched(known_node(self.state, node), labels={key: value}))

    @action
    def untaint(self, taint: str, node: str = "") -> None:
        """Remove taints from a node: `maintenance` (all with this key), or `maintenance:NoExecute`."""
        name = known_node(self.state, node)
        self.do(e.NodePatched(name, remove=matching_taints(self.state.store.nodes[name], taint)))

    @action
    def delete_node(self, node: str = "") -> None:
        """Delete a Node object while its machine keeps running.

        Its pods are garbage collected as the clock advances. If the kubelet restarts, it registers the node again.
        """
        self.do(e.NodeDeleted(known_node(self.state, node)))

    @action
    def silence_kubelet(self, node: str = "", silent: bool = True) -> None:
        """Disconnect a kubelet from the API server while its containers keep running.

        Pass `silent=False` or restart the kubelet to reconnect it.
        """
        self.do(e.KubeletSilenced(node_name(self.state, node), silent))

    @action
    def restart_kubelet(self, node: str = "", reboot: bool = False, checkpoint: str | None = None) -> None:
        """Restart a node's kubelet, or the whole machine if `reboot` is true.

        `checkpoint` replaces the text of the kubelet's checkpoint file, and an empty string deletes the file.
        """
        self.do(e.KubeletStopped(node_name(self.state, node), reboot, checkpoint=checkpoint))

    def last_restart(self, resource: str = "", node: str = "") -> "Diagram":
        """Draw a kubelet's latest restart. Raises ValueError if there hasn't been one.

        You can leave out `resource` if the node had only one kind of device.
        """
        from kubedev.views.diagrams.restart import read_restart
        from kubedev.views.diagrams.restart_timeline import draw_restart

        history = self.history.fork(self.position)
        return draw_restart(read_restart(history, node_name(self.state, node), resource))
