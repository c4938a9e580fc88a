"""Collect the reasons why each node was filtered out, and build the `FailedScheduling` message from them.

Go source: `pkg/scheduler/framework/types.go: Diagnosis, FitError` and `pkg/scheduler/framework/interface.go:
NodeToStatus`.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.status import Code, Status

__all__ = ["NO_NODES_AVAILABLE", "NodeToStatus", "fit_error"]

NO_NODES_AVAILABLE = "no nodes available to schedule pods"


@dataclass(frozen=True, slots=True)
class NodeToStatus:
    """The statuses of the nodes that were filtered out.

    `explicit` has the statuses by node name. `absent` is the status of every node that has no entry there.
    """

    explicit: Mapping[str, Status] = field(default_factory=dict)
    absent: Status = Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE)

    def get(self, node_name: str) -> Status:
        """Return the status of one node."""
        return self.explicit.get(node_name, self.absent)

    def nodes_for_status_code(self, node_infos: Sequence[NodeInfo], code: Code) -> tuple[NodeInfo, ...]:
        """Return the nodes whose status has this code."""
        return tuple(info for info in node_infos if self.get(info.name).code is code)

    def refusals(self) -> Iterable[Status]:
        """Return the statuses of the nodes that were filtered out. Several nodes may share one status."""
        return self.explicit.values()

    def reasons(self, num_all_nodes: int) -> Mapping[str, int]:
        """Count the nodes for each reason. A node can have several reasons."""
        counts: Counter[str] = Counter()
        for reasons, count in Counter([status.reasons for status in self.explicit.values()]).items():
            for reason in reasons:
                counts[reason] += count
        absent = num_all_nodes - len(self.explicit)
        if absent > 0:
            counts.update(dict.fromkeys(self.absent.reasons, absent))
        return counts


def fit_error(
    num_all_nodes: int, statuses: NodeToStatus, pre_filter_message: str = "", post_filter_message: str = ""
) -> str:
    """Build the `FailedScheduling` message for a pod that fits no node.

    An example is "0/3 nodes are available: 3 Insufficient cpu." Each reason starts with its number of nodes, and the
    reasons are sorted as strings, so "10 ..." comes before "2 ...". A PreFilter rejection applies to all nodes, so it
    has no number.

    Go: `pkg/scheduler/framework/types.go: FitError.Error`.
    """
    if pre_filter_message:
        reasons = [pre_filter_message]
    else:
        counted = statuses.reasons(num_all_nodes).items()
        reasons = sorted(f"{count} {reason}" for reason, count in counted)
    parts = [f"0/{num_all_nodes} nodes are available:"]
    if reasons:
        parts.append(f"{', '.join(reasons)}.")
    if post_filter_message:
        parts.append(post_filter_message)
    return " ".join(parts)
