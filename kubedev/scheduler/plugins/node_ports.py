"""The NodePorts plugin, which keeps two pods from using the same host port on a node."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from kubedev.api.objects import Pod
from kubedev.core.node_info import ANY_ADDRESS, HostPort, NodeInfo, pod_host_ports
from kubedev.scheduler.context import Context
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["NodePorts", "conflicting_port", "host_ports", "ports_conflict"]


@dataclass(frozen=True, slots=True)
class NodePorts:
    """Filter out nodes where one of the pod's host ports is already in use.

    Go: `pkg/scheduler/framework/plugins/nodeports/node_ports.go`.
    """

    name: str = "NodePorts"

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[tuple[HostPort, ...], Status, None]:
        """Collect the pod's host ports. Skip the filter if it has none."""
        ports = host_ports(pod)
        return ports, SUCCESS if ports else Status(Code.SKIP), None

    def filter(self, state: tuple[HostPort, ...], pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if a requested host port is in use.

        The first conflicting port is stored in the result's `why` field, so that kubedev can explain the rejection.
        """
        taken = conflicting_port(node_info.used_ports, state)
        if taken is None:
            return SUCCESS
        reasons = ("node(s) didn't have free ports for the requested pod ports",)
        return Status(Code.UNSCHEDULABLE, reasons, self.name, (taken,))


def host_ports(pod: Pod) -> tuple[HostPort, ...]:
    """Return the host ports that the pod takes on its node."""
    return tuple(pod_host_ports(pod))


def ports_conflict(used: Iterable[HostPort], wanted: Iterable[HostPort]) -> bool:
    """Return whether any of the wanted ports is in use."""
    return conflicting_port(used, wanted) is not None


def conflicting_port(used: Iterable[HostPort], wanted: Iterable[HostPort]) -> HostPort | None:
    """Return the first port in `wanted` that conflicts with a port in `used`, or None.

    Each port is an (address, protocol, number) tuple. Two ports conflict if they have the same protocol and number, and
    their addresses overlap. Addresses overlap if they are equal, or if either one is 0.0.0.0 (all addresses).

    Go: `pkg/scheduler/framework/types.go: HostPortInfo.CheckConflict`.
    """
    used = tuple(used)
    for port in wanted:
        for taken in used:
            same_address = port[0] == taken[0] or ANY_ADDRESS in (port[0], taken[0])
            if same_address and port[1:] == taken[1:]:
                return port
    return None
