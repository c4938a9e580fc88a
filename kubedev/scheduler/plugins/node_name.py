"""The NodeName plugin, which restricts a pod to the node named in the pod's spec."""

from dataclasses import dataclass

from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["NodeName"]


@dataclass(frozen=True, slots=True)
class NodeName:
    """If a pod sets `spec.nodeName`, filter out all other nodes.

    Go: `pkg/scheduler/framework/plugins/nodename/node_name.go`.
    """

    name: str = "NodeName"

    def filter(self, state: object, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if the pod names a different one."""
        if not pod.node_name or pod.node_name == node_info.node.name:
            return SUCCESS
        reasons = ("node(s) didn't match the requested node name",)
        return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, reasons, self.name)
