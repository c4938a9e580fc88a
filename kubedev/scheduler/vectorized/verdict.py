"""The result of running one of the scheduler's filter plugins on all nodes at once."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np

from kubedev.scheduler.status import Status
from kubedev.scheduler.vectorized.table import Bools, Ints

__all__ = ["PASSED", "Verdict", "first_rejections"]


@dataclass(frozen=True, slots=True)
class Verdict:
    """One filter plugin's results for all nodes.

    `codes` has a number for each node. The number is 0 if the node passed. Otherwise, `statuses[number]` says why the
    node was rejected. If all nodes passed, `codes` is None.

    Many nodes share one `Status`, so it holds only the status code, the reasons and the plugin's name. It leaves out
    `Status.why`, which has node-specific details such as the untolerated taint. Those details are computed only when a
    caller reads a node's status.
    """

    codes: Ints | None = None
    statuses: Mapping[int, Status] = field(default_factory=dict)

    @classmethod
    def of(cls, rejections: Sequence[tuple[Bools, Status]]) -> "Verdict":
        """Build a verdict from (mask, status) pairs, where a mask has one boolean per node.

        Each node gets the status of the first mask that includes it.
        """
        nonempty = [(mask, status) for mask, status in rejections if mask.any()]
        if not nonempty:
            return PASSED
        codes = np.zeros(len(nonempty[0][0]), dtype=np.int64)
        for number, (mask, _) in enumerate(nonempty, 1):
            codes[mask & (codes == 0)] = number
        return cls(codes, {number: status for number, (_, status) in enumerate(nonempty, 1)})


PASSED = Verdict()
"""The verdict when every node passes."""


def first_rejections(verdicts: Sequence[Verdict], size: int) -> tuple[Ints, tuple[Status, ...], Ints]:
    """Find each node's first rejection, given one verdict per filter. `size` is the number of nodes.

    Return `(rejected, statuses, filter_index)`:

    - `rejected` is 0 for a node that passed. A value of n means that the node's status is `statuses[n - 1]`.
    - `statuses` lists the rejection statuses.
    - `filter_index` has the index of the filter that rejected each node, or `len(verdicts)` if none did.
    """
    rejected, filter_index = np.zeros(size, dtype=np.int64), np.full(size, len(verdicts), dtype=np.int64)
    statuses: list[Status] = []
    for index, verdict in enumerate(verdicts):
        if verdict.codes is None:
            continue
        undecided = rejected == 0
        for code, status in verdict.statuses.items():
            mask = undecided & (verdict.codes == code)
            statuses.append(status)
            rejected[mask] = len(statuses)
            filter_index[mask] = index
    return rejected, tuple(statuses), filter_index
