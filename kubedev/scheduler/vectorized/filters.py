"""Vectorized versions of the scheduler's default filter plugins, which use NumPy to check all nodes at once.

They work on a `Table`, which has a row for each node and a NumPy array for each column, such as allocatable CPU.

A filter that depends only on the Node object runs once per node, using the plugin's own `filter` method. Its results
are cached for later pods with the same requirements. The other filters use array arithmetic.
"""

from collections.abc import Callable, Hashable, Mapping
from typing import Any

import numpy as np

from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY
from kubedev.api.objects import Node, Pod
from kubedev.api.requests import Resource
from kubedev.api.versions import OVERSIZED_IS_UNRESOLVABLE
from kubedev.core.fits import is_ignored, requested_amounts
from kubedev.core.node_info import HostPort, NodeInfo
from kubedev.scheduler.plugins.node_affinity import NodeAffinity
from kubedev.scheduler.plugins.node_name import NodeName
from kubedev.scheduler.plugins.node_ports import NodePorts, conflicting_port
from kubedev.scheduler.plugins.node_resources_fit import NodeResourcesFit
from kubedev.scheduler.plugins.node_unschedulable import NodeUnschedulable
from kubedev.scheduler.plugins.taint_toleration import TaintToleration
from kubedev.scheduler.plugins.topology.inter_pod_affinity import InterPodAffinity
from kubedev.scheduler.plugins.topology.pod_topology_spread import PodTopologySpread
from kubedev.scheduler.status import Code, Status
from kubedev.scheduler.vectorized import affinity, spread
from kubedev.scheduler.vectorized.table import Ints, Table
from kubedev.scheduler.vectorized.verdict import PASSED, Verdict

__all__ = ["FILTERS"]

Filter = Callable[[Table, Any, Any, Pod], Verdict | None]
"""A filter takes the table, plugin, plugin state and pod. It returns None if the plugin must run node by node."""

MAX_RESOURCES = 60
"""The maximum number of requested resources. NodeResourcesFit's result needs one bit of an int64 for each."""
UNRESOLVABLE = 1 << (MAX_RESOURCES + 1)
"""The bit that marks a node that would be too small even if it were empty."""


# Filters that depend only on the Node object


class NodeResults:
    """One plugin's cached result for each node.

    There are only a few distinct rejections, so each one gets a number. `codes` has the number for each node, or 0 if
    the node passed. `statuses` maps each number to its status.
    """

    def __init__(
        self, table: Table, check: Callable[[Any], Status], node_key: Callable[[Node], Hashable] | None
    ) -> None:
        self.table, self.check, self.node_key = table, check, node_key
        self.numbers: dict[tuple[Code, tuple[str, ...]], int] = {}
        self.statuses: dict[int, Status] = {}
        self.code_by_node_key: dict[Hashable, int] = {}
        self.codes: Ints = np.fromiter(map(self._code, range(table.size)), dtype=np.int64, count=table.size)
        self.all_pass = not self.codes.any()

    def _code(self, row: int) -> int:
        info = self.table.infos[row]
        if self.node_key is None:
            return self._number(self.check(info))
        key = self.node_key(info.node)
        if key not in self.code_by_node_key:
            self.code_by_node_key[key] = self._number(self.check(info))
        return self.code_by_node_key[key]

    def _number(self, status: Status) -> int:
        if status.is_success:
            return 0
        number = self.numbers.setdefault((status.code, status.reasons), len(self.numbers) + 1)
        self.statuses.setdefault(number, Status(status.code, status.reasons, status.plugin))
        return number

    def update_rows(self, rows: set[int]) -> "NodeResults":
        """Recompute the results for these rows in place, and return self."""
        for row in rows:
            self.codes[row] = self._code(row)
        self.all_pass = not self.codes.any()
        return self


def node_only_filter(
    pod_key: Callable[[Any, Pod], Hashable], node_key: Callable[[Node], Hashable] | None = None
) -> Filter:
    """Build a caching filter for a plugin that depends only on the Node object.

    `pod_key` returns the parts of the pod and of the plugin's state that affect the result, such as the pod's
    tolerations. A later pod with the same key reuses the results. `node_key` returns the parts of a node that affect
    the result, such as its taints. The plugin runs only once for all the nodes that have the same key.
    """

    def verdict(table: Table, plugin: Any, state: Any, pod: Pod) -> Verdict:
        results: NodeResults = table.cached(
            ("filter results", plugin, pod_key(state, pod)),
            lambda: NodeResults(table, lambda info: plugin.filter(state, pod, info), node_key),
            NodeResults.update_rows,
            node_only=True,
        )
        return PASSED if results.all_pass else Verdict(results.codes, results.statuses)

    return verdict


# Filters that depend on the node's pods


def filter_resources_fit(table: Table, plugin: NodeResourcesFit, state: Resource, pod: Pod) -> Verdict | None:
    """Run NodeResourcesFit on all nodes. The result is cached for pods with the same requests.

    Each node's code is a bit mask. Bit 0 means too many pods, and the next bits mark the insufficient resources.
    """
    ignored = plugin.ignored_resources, plugin.ignored_groups
    requests = tuple(request for request in requested_amounts(state) if not is_ignored(request[0], *ignored))
    if len(requests) > MAX_RESOURCES:
        return None
    reasons = "Too many pods", *(f"Insufficient {name}" for name, _ in requests)
    checks_size = OVERSIZED_IS_UNRESOLVABLE in plugin.gates

    def make() -> Ints:
        codes: Ints = np.greater_equal(table.columns["pods"], table.columns["max_pods"]).astype(np.int64)
        for bit, (name, amount) in enumerate(requests, 1):
            insufficient = amount > free_amounts(table, name)
            codes |= insufficient.astype(np.int64) << bit
            if checks_size:
                codes[insufficient & (amount > allocatable_amounts(table, name))] |= UNRESOLVABLE
        return codes

    def compute_row(info: NodeInfo) -> int:
        status = plugin.filter(state, pod, info)
        code = sum(1 << bit for bit, reason in enumerate(reasons) if reason in status.reasons)
        return code | UNRESOLVABLE if status.code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE else code

    codes = table.computed_column(("fit", requests, checks_size), make, compute_row)
    if not codes.any():
        return PASSED
    statuses = {}
    for number in np.unique(codes).tolist():
        if number:
            lacking = tuple(reason for bit, reason in enumerate(reasons) if number >> bit & 1)
            code = Code.UNSCHEDULABLE_AND_UNRESOLVABLE if number & UNRESOLVABLE else Code.UNSCHEDULABLE
            statuses[number] = Status(code, lacking, plugin.name)
    return Verdict(codes, statuses)


def allocatable_amounts(table: Table, name: str) -> Ints:
    """Return each node's allocatable amount of a resource."""
    if name in (CPU, MEMORY, EPHEMERAL_STORAGE):
        return table.columns[f"allocatable/{name}"]
    return table.scalar(name)[1]


def free_amounts(table: Table, name: str) -> Ints:
    """Return each node's free amount of a resource."""
    if name in (CPU, MEMORY, EPHEMERAL_STORAGE):
        remaining: Ints = table.columns[f"allocatable/{name}"] - table.columns[f"requested/{name}"]
        return remaining
    used, available = table.scalar(name)
    return available - used


def filter_ports(table: Table, plugin: NodePorts, state: tuple[HostPort, ...], pod: Pod) -> Verdict:
    """Run NodePorts on all nodes."""
    taken = table.column(
        ("ports", state), lambda info: int(conflicting_port(info.used_ports, state) is not None)
    )
    reasons = ("node(s) didn't have free ports for the requested pod ports",)
    return Verdict.of([(taken == 1, Status(Code.UNSCHEDULABLE, reasons, plugin.name))])


FILTERS: Mapping[type, Filter] = {
    NodeUnschedulable: node_only_filter(lambda state, pod: pod.tolerations, lambda node: node.unschedulable),
    NodeName: node_only_filter(lambda state, pod: pod.node_name),
    TaintToleration: node_only_filter(lambda state, pod: pod.tolerations, lambda node: node.taints),
    NodeAffinity: node_only_filter(lambda state, pod: state),
    NodePorts: filter_ports,
    NodeResourcesFit: filter_resources_fit,
    PodTopologySpread: spread.filter_nodes,
    InterPodAffinity: affinity.filter_nodes,
}
"""The vectorized filters, by plugin class."""
