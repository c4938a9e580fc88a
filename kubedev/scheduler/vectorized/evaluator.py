"""Evaluate one pod against all nodes at once, using NumPy.

The results are the same as those of the *reference implementation*, which is the node-by-node code in
`scheduler.filtering` and `scheduler.scoring`. A *row* is a node's index in the `Table`. A node is *feasible* if it
passes all filters.

The chosen node, the FailedScheduling message and the node counts are computed immediately. Details about individual
nodes are computed lazily, by the reference implementation.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from kubedev._errors import KubedevError
from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.snapshot import NodeChecker, Snapshot
from kubedev.scheduler.context import Context
from kubedev.scheduler.diagnosis import NodeToStatus
from kubedev.scheduler.filtering import FilterResult, enough_nodes, find_nodes_that_fit_pod
from kubedev.scheduler.framework import Framework, PreFiltered, PreFilterNotRun, run_filters, run_pre_filter
from kubedev.scheduler.lazy import Lazy, LazyMapping, LazySequence
from kubedev.scheduler.plugins.image_locality import ImageLocality
from kubedev.scheduler.plugins.topology.inter_pod_affinity import InterPodAffinity
from kubedev.scheduler.plugins.topology.pod_topology_spread import PodTopologySpread
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE
from kubedev.scheduler.scoring import (
    Scores,
    check_range,
    pre_score,
    prioritize_nodes,
    score_with,
)
from kubedev.scheduler.status import SUCCESS, Status
from kubedev.scheduler.vectorized import affinity, spread
from kubedev.scheduler.vectorized.filters import FILTERS
from kubedev.scheduler.vectorized.lazy_results import FilteredRows, lazy_scores, lazy_statuses
from kubedev.scheduler.vectorized.scores import SCORES
from kubedev.scheduler.vectorized.table import Ints, Table, table_of
from kubedev.scheduler.vectorized.verdict import PASSED, Verdict, first_rejections

__all__ = ["VectorizedEvaluator"]

MAX_EAGER_NODES = 8
"""Up to this many feasible nodes are listed immediately. A longer list is built lazily."""


class NotVectorizableError(KubedevError):
    """Raised to fall back to the reference implementation, after a filter error or in an unsupported situation."""


class LazyStates(Mapping[str, Any]):
    """The data that each plugin's PreFilter step prepares for its Filter step, by plugin name.

    Data that the vectorized code didn't need is computed on first access.
    """

    def __init__(self, states: Mapping[str, Any]) -> None:
        self.states = states

    def __getitem__(self, name: str) -> Any:
        state = self.states[name]
        return state.resolve() if isinstance(state, Lazy) else state

    def __iter__(self) -> Iterator[str]:
        return iter(self.states)

    def __len__(self) -> int:
        return len(self.states)


class FilterProgress:
    """The filter results so far for one pod. They are updated in place.

    - `statuses` lists the distinct rejection statuses.
    - `rejected` is 0 for a row that has passed so far. A value of n means that the row's status is `statuses[n - 1]`.
    - `filter_index` says, for each row, which vectorized filter rejected it first. If none did, the value is the
      number of filters. `record` sets the value to -1 to mark the row's result as final.

    `filter_index` is needed because some filters aren't vectorized and run later, one row at a time. For example, if
    filter 3 rejected a row, filter 1 may still have to run on it. If filter 1 rejects the row too, its status replaces
    that of filter 3, because the scheduler reports the first filter that fails.
    """

    def __init__(self, rejected: Ints, statuses: Sequence[Status], filter_index: Ints) -> None:
        self.rejected, self.statuses, self.filter_index = rejected, list(statuses), filter_index
        self._numbers: dict[Status, int] = {}

    def record(self, row: int, status: Status) -> None:
        """Record the final filter result for one row. Raises NotVectorizableError if that result is an error."""
        self.filter_index[row] = -1
        self.rejected[row] = 0
        if status.is_success:
            return
        if not status.is_rejected:
            raise NotVectorizableError
        rejection = Status(status.code, status.reasons, status.plugin)
        if rejection not in self._numbers:
            self.statuses.append(rejection)
            self._numbers[rejection] = len(self.statuses)
        self.rejected[row] = self._numbers[rejection]


class VectorizedEvaluator:
    """Filters and scores all nodes for one pod.

    `table` has one row per node and one array per attribute. After `find`, `filtered` has the filter results. After
    `prioritize`, `normalized` has each plugin's scores for the feasible nodes, and `totals` has their weighted sums.
    """

    def __init__(self, framework: Framework, pod: Pod, snapshot: Snapshot) -> None:
        self.framework, self.pod, self.snapshot = framework, pod, snapshot
        self.table: Table = table_of(snapshot.node_infos)
        self.filtered: FilteredRows | None = None
        self.totals: Ints | None = None
        self.normalized: dict[str, Ints] = {}

    # Filtering

    def find(self, start: int) -> tuple[FilterResult, int]:
        """Filter the nodes, with the same result as `filtering.find_nodes_that_fit_pod`.

        `start` is the index of the first node to check. Return the result, and the `start` to use for the next pod.
        """
        try:
            return self._find(start)
        except NotVectorizableError:
            return find_nodes_that_fit_pod(self.framework, self.pod, self.snapshot, start)

    def _find(self, start: int) -> tuple[FilterResult, int]:
        framework, pod, snapshot = self.framework, self.pod, self.snapshot
        pre_filtered = framework.pre_filter(pod, snapshot.context, self._run_pre_filter)
        if not pre_filtered.status.is_success or pre_filtered.node_names is not None:
            raise NotVectorizableError
        states = pre_filtered.state.states
        state = replace(pre_filtered.state, states=LazyStates(states))
        pre_filtered = replace(pre_filtered, state=state)
        filters = [plugin for plugin in framework.at("filter") if plugin.name not in state.skip]
        filter_names = tuple(plugin.name for plugin in filters)
        checker = Lazy(lambda: NodeChecker.of(framework, pod, snapshot.nominator, state))
        nominated = self._nominated(checker)
        if nominated is not None and not nominated[1].is_rejected:
            # Either the nominated node fits, so no other node is checked, or its check had an error.
            raise NotVectorizableError
        verdicts = [self._verdict(plugin, states.get(plugin.name)) for plugin in filters]
        progress = FilterProgress(
            *first_rejections([verdict or PASSED for verdict in verdicts], self.table.size)
        )
        for row in self._rows_with_nominated_pods():
            progress.record(row, checker.resolve().check(self.table.infos[row]).status)
        rows = self.table.rows_from(start)
        enough = enough_nodes(framework, self.table.size)
        sequential_indexes = [
            filter_index for filter_index, verdict in enumerate(verdicts) if verdict is None
        ]
        if sequential_indexes:
            calls = [
                (filter_index, checker.resolve().calls[filter_index]) for filter_index in sequential_indexes
            ]
            feasible, checked = self._run_sequential_filters(progress, rows, enough, calls)
        else:
            feasible, checked = rows[:enough], rows[:enough]
            if progress.statuses:
                passing = np.flatnonzero(progress.rejected[rows] == 0)
                checked = rows if len(passing) < enough else rows[: passing[enough - 1] + 1]
                feasible = rows[passing[:enough]]
        num_checked = len(checked)
        if progress.statuses:
            was_checked = np.zeros(self.table.size, dtype=np.bool_)
            was_checked[checked] = True
            if nominated is not None and not was_checked[nominated[0]]:
                progress.record(*nominated)
                was_checked[nominated[0]] = True
                num_checked += 1
            progress.rejected[~was_checked] = 0
        self.filtered = FilteredRows(feasible, progress.rejected, tuple(progress.statuses))
        result = self._build_result(pre_filtered, filter_names, enough, num_checked, start)
        return result, (start + num_checked) % self.table.size

    def _run_pre_filter(self, plugin: Any, pod: Pod, context: Context) -> Any:
        if type(plugin) is PodTopologySpread:
            return spread.pre_filter(plugin, pod, context)
        if type(plugin) is InterPodAffinity:
            return affinity.pre_filter(self.table, plugin, pod, context)
        return run_pre_filter(plugin, pod, context)

    def _nominated(self, checker: Lazy[NodeChecker]) -> tuple[int, Status] | None:
        """If preemption made room for the pod on a node, return that node's row and its filter status."""
        name = self.pod.nominated_node_name
        if not name or self.snapshot.by_name.get(name) is None:
            return None
        row = self.table.row_of.get(name)
        if row is None:
            raise NotVectorizableError  # The node was deleted but still has pods in the cache.
        return row, checker.resolve().check(self.table.infos[row]).status

    def _verdict(self, plugin: Any, state: Any) -> Verdict | None:
        vectorized = FILTERS.get(type(plugin))
        if vectorized is None or isinstance(state, PreFilterNotRun):
            return None
        return vectorized(self.table, plugin, state, self.pod)

    def _rows_with_nominated_pods(self) -> list[int]:
        """Return the rows of the nodes where preemption has made room for other pods.

        Such a node may have to be filtered twice, with and without those pods, so it is checked on its own.
        """
        nominations = self.snapshot.nominator.nominations.values()
        rows = (self.table.row_of.get(node) for pod, node in nominations if pod.uid != self.pod.uid)
        return sorted({row for row in rows if row is not None})

    def _run_sequential_filters(
        self, progress: FilterProgress, rows: Ints, enough: int, calls: Sequence[tuple[int, Any]]
    ) -> tuple[Ints, Ints]:
        """Run the filters that aren't vectorized, one node at a time, until enough nodes fit.

        A filter doesn't run on a node that an earlier filter rejected. Return the feasible rows and the rows that
        were checked.
        """
        feasible: list[int] = []
        for count, (row, filter_index) in enumerate(
            zip(rows.tolist(), progress.filter_index[rows].tolist(), strict=True), 1
        ):
            earlier = tuple(call for call_index, call in calls if call_index < filter_index)
            status = run_filters(earlier, self.pod, self.table.infos[row]) if earlier else SUCCESS
            if not status.is_success:
                progress.record(row, status)
            elif progress.rejected[row] == 0:
                feasible.append(row)
                if len(feasible) >= enough:
                    rows = rows[:count]
                    break
        return np.array(feasible, dtype=np.int64), rows

    def _build_result(
        self,
        pre_filtered: PreFiltered,
        filter_names: tuple[str, ...],
        enough: int,
        num_checked: int,
        start: int,
    ) -> FilterResult:
        assert self.filtered is not None
        framework, pod, snapshot = self.framework, self.pod, self.snapshot
        reference = Lazy(lambda: find_nodes_that_fit_pod(framework, pod, snapshot, start)[0])
        rows = self.filtered.feasible
        feasible: Sequence[NodeInfo] = LazySequence(lambda: tuple(reference.resolve().feasible), len(rows))
        if len(rows) <= MAX_EAGER_NODES:
            feasible = tuple(self.table.infos[row] for row in rows.tolist())
        checks = LazyMapping(lambda: reference.resolve().checks, num_checked)
        statuses = NodeToStatus()
        if self.filtered.rejected.any():
            statuses = lazy_statuses(reference, self.filtered, snapshot)
        return FilterResult(pre_filtered, filter_names, feasible, checks, statuses, enough)

    # Scoring

    def prioritize(self, found: FilterResult) -> tuple[Scores, Sequence[str]]:
        """Score the feasible nodes like `scoring.prioritize_nodes`, and also return the names of the best ones.

        Raises ScoreError if a plugin fails.
        """
        framework, pod, context = self.framework, self.pod, self.snapshot.context
        if self.filtered is None or not framework.at("score"):
            scores = prioritize_nodes(framework, pod, found.feasible, context)
            return scores, scores.best()
        rows, nodes = self.filtered.feasible, found.feasible
        states, skipped = pre_score(framework, pod, nodes, context, self._run_pre_score)
        totals = np.zeros(len(rows), dtype=np.int64)
        for plugin in framework.at("score"):
            if plugin.name not in skipped:
                self.normalized[plugin.name] = self._scores(plugin, states.get(plugin.name), rows)
                totals += framework.weights.get(plugin.name, 1) * self.normalized[plugin.name]
        self.totals = totals
        reference = Lazy(lambda: prioritize_nodes(framework, pod, nodes, context))
        scores = lazy_scores(reference, len(rows), len(self.normalized), skipped)
        return scores, BestNames(self.table, rows[totals == totals.max()])

    def _run_pre_score(
        self, plugin: Any, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[Any, Status]:
        result: tuple[Any, Status] | None = None
        if type(plugin) is PodTopologySpread:
            result = spread.pre_score(plugin, pod, context)
        elif type(plugin) is InterPodAffinity:
            result = affinity.pre_score(self.table, plugin, pod, context)
        elif type(plugin) is ImageLocality:
            result = context, SUCCESS
        return result or plugin.pre_score(pod, nodes, context)

    def _scores(self, plugin: Any, state: Any, rows: Ints) -> Ints:
        """Return one plugin's normalized scores for these rows."""
        vectorized = SCORES.get(type(plugin))
        scored = vectorized(self.table, plugin, state, self.pod, rows) if vectorized else None
        if scored is not None:
            normalized = scored[1]
            if normalized.view(np.uint64).max() > MAX_NODE_SCORE:  # Negative scores look huge as uint64.
                check_range(plugin.name, normalized.tolist())
            return normalized
        infos = [self.table.infos[row] for row in rows.tolist()]
        reference = score_with(plugin, 1, state, self.pod, [(info.name, info) for info in infos])
        return np.array([reference.normalized[info.name] for info in infos], dtype=np.int64)


class BestNames(LazySequence[str]):
    """The sorted names of the best-scoring rows. Reading only the first name doesn't sort the rest."""

    def __init__(self, table: Table, rows: Ints) -> None:
        names, ranks = table.names, table.name_rank[rows]
        self.first = names[int(rows[ranks.argmin()])]
        super().__init__(lambda: tuple([names[row] for row in rows[np.argsort(ranks)].tolist()]), len(rows))

    def __getitem__(self, index: Any) -> Any:
        return self.first if index == 0 else super().__getitem__(index)
