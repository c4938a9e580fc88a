"""The results of a vectorized scheduling cycle, which checks all nodes at once by using NumPy arrays.

Such a cycle doesn't produce a detailed result for each node. If a caller asks for those details, they are computed by
the *reference implementation*, which is the node-by-node code in `scheduler.filtering` and `scheduler.scoring`.

The arrays are the columns of a table that has one *row* for each node (see `vectorized.table`). So a node is
identified by its row number.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.diagnosis import NodeToStatus
from kubedev.scheduler.filtering import FilterResult
from kubedev.scheduler.lazy import Lazy, LazyMapping, LazySequence, LazyValue
from kubedev.scheduler.scoring import Scores
from kubedev.scheduler.status import Code, Status
from kubedev.scheduler.vectorized.table import Ints

__all__ = ["FilteredRows", "LazyNodeToStatus", "LazyScores", "lazy_scores", "lazy_statuses"]


@dataclass(frozen=True, slots=True)
class FilteredRows:
    """The filter results for all nodes.

    - `feasible` has the row numbers of the nodes that the pod fits on, in the order in which they were found.
    - `rejected` has one number for each row. The number is 0 if the node passed or wasn't checked. Otherwise it is some
      n > 0, and the node was rejected with the status `statuses[n - 1]`.
    - `statuses` lists the distinct rejection statuses.
    """

    feasible: Ints
    rejected: Ints
    statuses: tuple[Status, ...] = ()


@dataclass(frozen=True, slots=True, eq=False)
class LazyNodeToStatus(LazyValue, NodeToStatus):
    """A lazy NodeToStatus that can answer summary questions without computing each node's status.

    `statuses` pairs each distinct rejection status with the number of nodes that have it. `unschedulable` has one bit
    for each item of `nodes`. The bit is set if preemption might help on that node.
    """

    statuses: tuple[tuple[Status, int], ...] = ()
    unschedulable: bytes = b""
    nodes: Sequence[NodeInfo] = ()

    def resolve(self) -> NodeToStatus:
        """Return the equivalent plain NodeToStatus."""
        return NodeToStatus(self.explicit, self.absent)

    def refusals(self) -> Iterable[Status]:
        """Return each kind of rejection that occurred."""
        return [status for status, count in self.statuses if count]

    def reasons(self, num_all_nodes: int) -> Mapping[str, int]:
        """Return how many nodes were rejected for each reason, such as `{"Insufficient cpu": 3}`."""
        counts: Counter[str] = Counter()
        for status, count in self.statuses:
            if count:
                for reason in status.reasons:
                    counts[reason] += count
        return counts

    def nodes_for_status_code(self, node_infos: Sequence[NodeInfo], code: Code) -> tuple[NodeInfo, ...]:
        """Return the nodes whose status has this code."""
        if code is not Code.UNSCHEDULABLE or node_infos is not self.nodes:
            return self.resolve().nodes_for_status_code(node_infos, code)
        bits = np.unpackbits(np.frombuffer(self.unschedulable, dtype=np.uint8), count=len(node_infos))
        return tuple(node_infos[row] for row in np.flatnonzero(bits).tolist())


def lazy_statuses(
    reference: Lazy[FilterResult], filtered: FilteredRows, snapshot: Snapshot
) -> LazyNodeToStatus:
    """Build the lazy statuses of the filtered-out nodes. `reference` is the reference implementation's result."""
    node_counts = np.bincount(filtered.rejected, minlength=len(filtered.statuses) + 1).tolist()
    resolvable = [
        number for number, status in enumerate(filtered.statuses, 1) if status.code is Code.UNSCHEDULABLE
    ]
    return LazyNodeToStatus(
        LazyMapping(lambda: reference.resolve().statuses.explicit, sum(node_counts[1:])),
        statuses=tuple(zip(filtered.statuses, node_counts[1:], strict=True)),
        unschedulable=np.packbits(np.isin(filtered.rejected, resolvable)).tobytes(),
        nodes=snapshot.node_infos,
    )


@dataclass(frozen=True, slots=True, eq=False)
class LazyScores(LazyValue, Scores):
    """Scores that are computed on first access."""

    def resolve(self) -> Scores:
        """Return the equivalent plain Scores."""
        return Scores(self.totals, self.plugins, self.skipped)


def lazy_scores(
    reference: Lazy[Scores], num_nodes: int, num_plugins: int, skipped: tuple[str, ...]
) -> LazyScores:
    """Wrap the reference implementation's lazy scores. The two counts let `len` work without computing any scores."""
    return LazyScores(
        LazyMapping(lambda: reference.resolve().totals, num_nodes),
        LazySequence(lambda: tuple(reference.resolve().plugins), num_plugins),
        skipped,
    )
