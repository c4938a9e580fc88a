"""The scheduler's snapshot of the nodes, stored as NumPy columns.

A *snapshot* is the list of nodes and their pods at the start of a scheduling cycle. Each node has a row, and the rows
are in the order in which the scheduler filters the nodes. A *mask* is an array with one bool for each row.

A table is reused for later snapshots, and only the rows that changed are rewritten. Between two cycles, usually
the only change is to the node that got the previous pod. The table is only a cache and isn't part of the scheduler's
state, so it can be updated to match any snapshot, including an older one.

A *scalar resource* is any resource other than CPU, memory, ephemeral storage and pods. GPUs are one example.
"""

import threading
from collections import OrderedDict
from collections.abc import Callable, Hashable, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from kubedev.api.immutable import SharedMap
from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.node_list import NodesInOrder

__all__ = ["Bools", "Floats", "Ints", "Table", "table_of"]

Ints = NDArray[np.int64]
Bools = NDArray[np.bool_]
Floats = NDArray[np.float64]

MAX_CACHED_COLUMNS = 256
"""The number of derived columns that a table caches. The least recently used one is dropped first."""
MAX_TABLES = 3
"""The number of tables that each thread keeps."""
MAX_LOG_LENGTH = 100_000
"""When a change log grows past this length, the table discards both of its logs and all its derived columns."""

BASE_COLUMNS = ("pods", "max_pods", *(f"{kind}/{name}" for name in (CPU, MEMORY, EPHEMERAL_STORAGE) for kind in
           ("requested", "allocatable")), f"non-zero/{CPU}", f"non-zero/{MEMORY}")  # fmt: skip
"""The columns that every table has, in the order in which `Table._write` fills them.

`pods` is the number of pods, and `max_pods` is their limit. The `non-zero` columns are like the `requested` ones, but
include a default amount for each container that sets no request.
"""


class Table:
    """The columns for one list of nodes.

    - `columns` has the BASE_COLUMNS. Other columns are derived on demand, and cached.
    - `infos` has the NodeInfo that each row currently reflects.
    - `pods_log` and `node_log` are lists of row numbers. A row is appended to `pods_log` on every change.
      If its Node object changed, it is also appended to `node_log`. Cached columns use these logs to update only the
      affected rows.
    - `rows` has all row numbers.
    - `name_rank` has each row's position in the alphabetical order of the node names.
    """

    def __init__(self, names: tuple[str, ...], infos: Sequence[NodeInfo]) -> None:
        self.names, self.infos = names, list(infos)
        self.row_of = {name: row for row, name in enumerate(names)}
        self.source: SharedMap[str, NodeInfo] | None = None
        self.size = len(names)
        self.pods_log: list[int] = []
        self.node_log: list[int] = []
        self._numbers: Ints = np.zeros((len(BASE_COLUMNS), self.size), dtype=np.int64)
        self._cache: OrderedDict[Hashable, tuple[Any, int]] = OrderedDict()
        self.rows_with_affinity: set[int] = set()
        self.rows_with_required_anti_affinity: set[int] = set()
        self.rows_with_images: set[int] = set()
        for row, info in enumerate(infos):
            self._write(row, info)
        self.columns = dict(zip(BASE_COLUMNS, self._numbers, strict=True))
        self.rows = np.arange(self.size)
        self.name_rank = np.empty(self.size, dtype=np.int64)
        self.name_rank[sorted(range(self.size), key=names.__getitem__)] = np.arange(self.size)

    def _write(self, row: int, info: NodeInfo) -> None:
        requested, allocatable, non_zero = info.requested, info.allocatable, info.non_zero_requested
        self._numbers[:, row] = (
            len(info.pods),
            allocatable.allowed_pod_number,
            requested.milli_cpu,
            allocatable.milli_cpu,
            requested.memory,
            allocatable.memory,
            requested.ephemeral_storage,
            allocatable.ephemeral_storage,
            non_zero.milli_cpu,
            non_zero.memory,
        )
        for rows, present in (
            (self.rows_with_affinity, info.pods_with_affinity),
            (self.rows_with_required_anti_affinity, info.pods_with_required_anti_affinity),
            (self.rows_with_images, info.node.images),
        ):
            if present:
                rows.add(row)
            else:
                rows.discard(row)

    def sync(self, nodes: Sequence[NodeInfo]) -> None:
        """Update the table to match another snapshot of the same nodes."""
        if isinstance(nodes, NodesInOrder):
            if nodes.by_name is self.source:
                return
            if self.source is not None:
                rows = [
                    self.row_of[name]
                    for name in nodes.by_name.changed_since(self.source)
                    if name in self.row_of
                ]
                changed = [(row, nodes.by_name[self.names[row]]) for row in rows]
            else:
                changed = list(enumerate(nodes))
            self.source = nodes.by_name
        else:
            changed, self.source = list(enumerate(nodes)), None
        for row, info in changed:
            old = self.infos[row]
            if old is not info:
                self.infos[row] = info
                self._write(row, info)
                self.pods_log.append(row)
                if old.node is not info.node:
                    self.node_log.append(row)
        if len(self.pods_log) > MAX_LOG_LENGTH:
            self.pods_log.clear()
            self.node_log.clear()
            self._cache.clear()

    def rows_from(self, start: int) -> Ints:
        """Return all row numbers, starting at `start` and wrapping around."""
        first = start % self.size
        return np.concatenate((self.rows[first:], self.rows[:first])) if first else self.rows

    # Derived columns, which are computed on demand and updated when rows change

    def cached(
        self,
        key: Hashable,
        make: Callable[[], Any],
        update: Callable[[Any, set[int]], Any],
        node_only: bool = False,
    ) -> Any:
        """Return the value that is cached under `key`, calling `make` if there is none.

        If rows have changed since the last call, `update` gets the old value and those rows, and returns the new value.
        Set `node_only` if the value depends only on the Node objects, and not on their pods.
        """
        log = self.node_log if node_only else self.pods_log
        entry = self._cache.get(key)
        if entry is None:
            value = make()
            if len(self._cache) >= MAX_CACHED_COLUMNS:
                self._cache.popitem(last=False)
        else:
            value, log_position = entry
            self._cache.move_to_end(key)
            if log_position == len(log):
                return value
            value = update(value, set(log[log_position:]))
        self._cache[key] = value, len(log)
        return value

    def column(self, key: Hashable, compute_row: Callable[[NodeInfo], int], node_only: bool = False) -> Ints:
        """Return a cached column that holds the result of `compute_row` for each node."""

        def make() -> Ints:
            return np.fromiter(map(compute_row, self.infos), dtype=np.int64, count=self.size)

        return self.computed_column(key, make, compute_row, node_only)

    def computed_column(
        self,
        key: Hashable,
        make: Callable[[], Ints],
        compute_row: Callable[[NodeInfo], int],
        node_only: bool = False,
    ) -> Ints:
        """Return a cached column. `make` computes all of it, and `compute_row` recomputes a row that changed."""

        def update(numbers: Ints, rows: set[int]) -> Ints:
            for row in rows:
                numbers[row] = compute_row(self.infos[row])
            return numbers

        column: Ints = self.cached(key, make, update, node_only)
        return column

    def domain_sums(self, key: Hashable, compute_row: Callable[[NodeInfo], int], label: str) -> Ints:
        """Return a cached column, summed over each topology domain of a label. Don't modify the result."""
        column, domains = self.column(key, compute_row), self.domains(label)

        def make() -> DomainSums:
            return DomainSums(domains, column)

        def update(previous: DomainSums, rows: set[int]) -> DomainSums:
            return previous.update_rows(column, rows) if previous.domains is domains else make()

        summed: DomainSums = self.cached(("summed", key, label), make, update)
        return summed.sums

    def scalar(self, name: str) -> tuple[Ints, Ints]:
        """Return the requested and allocatable columns for a scalar resource. Missing amounts are 0."""
        return (
            self.column(("requested", name), lambda info: info.requested.scalar_resources.get(name, 0)),
            self.column(
                ("allocatable", name), lambda info: info.allocatable.scalar_resources.get(name, 0), True
            ),
        )

    def has_scalar(self, name: str) -> Bools:
        """Return a mask of the nodes that list a scalar resource in their allocatable."""
        present = self.column(
            ("has", name), lambda info: int(name in info.allocatable.scalar_resources), True
        )
        return present.astype(np.bool_)

    def domains(self, key: str) -> "Domains":
        """Return the nodes' topology domains for a label key."""

        def make() -> Domains:
            return Domains(key, self.infos)

        domains: Domains = self.cached(("domains", key), make, lambda _, rows: make(), True)
        return domains


class Domains:
    """The nodes' topology domains for one label key. The nodes in a domain have the same value for that label.

    `numbers` gives each distinct value a number, and `ids` has that number for each node. `has_label` marks the
    nodes that have the label.

    A node without the label gets the same number as a node whose value is empty.
    """

    def __init__(self, key: str, infos: Sequence[NodeInfo]) -> None:
        self.numbers: dict[str, int] = {}
        numbers = self.numbers
        values = [info.node.labels.get(key) for info in infos]
        self.has_label: Bools = np.array([value is not None for value in values], dtype=np.bool_)
        self.ids: Ints = np.array(
            [numbers.setdefault(value or "", len(numbers)) for value in values], dtype=np.int64
        )
        self.all_have_label = bool(self.has_label.all())
        self.any_has_label = bool(self.has_label.any())

    def __len__(self) -> int:
        return len(self.numbers)

    def sums(self, counts: Ints, where: Bools | None = None) -> Ints:
        """Sum a column for each domain. If `where` is given, include only the rows in that mask."""
        ids = self.ids if where is None else self.ids[where]
        weights = counts if where is None else counts[where]
        return np.bincount(ids, weights=weights, minlength=len(self)).astype(np.int64)


class DomainSums:
    """A column's sums by domain. It keeps a copy of the column, so that it can update the sums one row at a time."""

    def __init__(self, domains: Domains, column: Ints) -> None:
        self.domains, self.column, self.sums = domains, column.copy(), domains.sums(column)

    def update_rows(self, column: Ints, rows: set[int]) -> "DomainSums":
        """Update the sums in place for these changed rows, and return self."""
        for row in rows:
            self.sums[self.domains.ids[row]] += column[row] - self.column[row]
            self.column[row] = column[row]
        return self


_thread_local = threading.local()


def table_of(nodes: Sequence[NodeInfo]) -> Table:
    """Return an up-to-date table for these nodes, reusing one of this thread's tables if possible."""
    tables: list[Table] = _thread_local.__dict__.setdefault("tables", [])
    names = nodes.names if isinstance(nodes, NodesInOrder) else tuple(info.name for info in nodes)
    for table in tables:
        if table.names is names or table.names == names:
            break
    else:
        table = Table(names, nodes)
        if isinstance(nodes, NodesInOrder):
            table.source = nodes.by_name
    tables[:] = [table, *(other for other in tables if other is not table)][:MAX_TABLES]
    table.sync(nodes)
    return table
