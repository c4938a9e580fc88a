"""The NodeUnschedulable plugin, which keeps new pods off cordoned nodes.

Go source: `pkg/scheduler/framework/plugins/nodeunschedulable/node_unschedulable.go`.
"""

from dataclasses import dataclass

from kubedev.api.objects import Pod
from kubedev.api.selectors import Taint
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.plugins.taint_toleration import tolerates
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["UNSCHEDULABLE_TAINT", "NodeUnschedulable"]

UNSCHEDULABLE_TAINT = Taint(key="node.kubernetes.io/unschedulable", value="", effect="NoSchedule")


@dataclass(frozen=True, slots=True)
class NodeUnschedulable:
    """Filter out cordoned nodes, unless the pod tolerates the `node.kubernetes.io/unschedulable` taint."""

    name: str = "NodeUnschedulable"

    def filter(self, state: None, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if its `spec.unschedulable` is set, unless the pod tolerates `UNSCHEDULABLE_TAINT`."""
        if not node_info.node.unschedulable or any(
            tolerates(t, UNSCHEDULABLE_TAINT) for t in pod.tolerations
        ):
            return SUCCESS
        return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, ("node(s) were unschedulable",), self.name)
