"""Vectorized versions of the default score plugins, which use NumPy to score many nodes at once.

A `Table` holds the cluster's nodes as NumPy columns, with one row for each node. Each scorer takes `rows`, which has
the row indexes of the nodes that passed the filters. The scorer returns those nodes' raw and normalized scores.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np

from kubedev.api.immutable import IdentityKey
from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY, is_scalar_resource_name
from kubedev.api.objects import Pod
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.image_locality import ImageLocality, normalized_image_name
from kubedev.scheduler.plugins.node_affinity import NodeAffinity
from kubedev.scheduler.plugins.node_resources_balanced_allocation import NodeResourcesBalancedAllocation
from kubedev.scheduler.plugins.node_resources_fit import NodeResourcesFit
from kubedev.scheduler.plugins.resource_scores import Strategy, broken_linear
from kubedev.scheduler.plugins.taint_toleration import TaintToleration
from kubedev.scheduler.plugins.topology.inter_pod_affinity import InterPodAffinity
from kubedev.scheduler.plugins.topology.pod_topology_spread import PodTopologySpread
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE, NO_SCORE
from kubedev.scheduler.vectorized import affinity, spread
from kubedev.scheduler.vectorized.arithmetic import quotients, rounded
from kubedev.scheduler.vectorized.table import Bools, Floats, Ints, Table

__all__ = ["SCORES"]

Scored = tuple[Ints, Ints]
Scorer = Callable[[Table, Any, Any, Pod, Ints], Scored | None]
"""A scorer takes the table, plugin, plugin state, pod and rows. It returns None if the plugin must run node by node."""


def requested_and_allocatable(table: Table, name: str, request: int, kind: str) -> tuple[Ints, Ints] | None:
    """Return two columns for a resource: the total requests including the new `request`, and the allocatable amount.

    `kind` only matters for CPU and memory. If it is "requested", the total is the sum of the actual requests. If it is
    "non-zero", a container that sets no request counts as requesting a default amount.

    Return None if the resource doesn't affect any node's score. Go: `calculateResourceAllocatableRequest`.
    """
    if name in (CPU, MEMORY):
        requested, allocatable = table.columns[f"{kind}/{name}"], table.columns[f"allocatable/{name}"]
    elif name == EPHEMERAL_STORAGE:
        requested, allocatable = table.columns[f"requested/{name}"], table.columns[f"allocatable/{name}"]
    elif request == 0 and is_scalar_resource_name(name):
        return None
    else:
        requested, allocatable = table.scalar(name)
        present = table.has_scalar(name)
        return np.where(present, requested + request, 0), np.where(present, allocatable, 0)
    return requested + request, allocatable


def score_balanced_allocation(
    table: Table, plugin: NodeResourcesBalancedAllocation, state: tuple[int, ...], pod: Pod, rows: Ints
) -> Scored:
    """Run NodeResourcesBalancedAllocation. The scores are cached for pods with the same requests."""
    raw = table.computed_column(
        ("balanced", IdentityKey(plugin), state),
        lambda: compute_balance(table, plugin, state),
        lambda info: plugin.score(state, pod, info).value,
    )
    return select_rows(table, raw, rows)


def select_rows(table: Table, raw: Ints, rows: Ints) -> Scored:
    """Return the (raw, normalized) scores of these rows. The two are equal, because the plugin doesn't normalize."""
    selected = raw if rows is table.rows else raw[rows]
    return selected, selected


def compute_balance(table: Table, plugin: NodeResourcesBalancedAllocation, state: Sequence[int]) -> Ints:
    """Compute the NodeResourcesBalancedAllocation score for every row."""
    fractions: list[tuple[Floats, Bools]] = []
    for (name, _), request in zip(plugin.resources, state, strict=True):
        if (amounts := requested_and_allocatable(table, name, request, "requested")) is not None:
            requested, allocatable = amounts
            included = allocatable != 0
            fraction = requested.astype(np.float64) / np.where(included, allocatable, 1).astype(np.float64)
            fractions.append((np.where(included, np.minimum(fraction, 1.0), 0.0), included))
    raw: Ints = ((1 - deviations(fractions, table.size)) * MAX_NODE_SCORE).astype(np.int64)
    return raw


def deviations(fractions: Sequence[tuple[Floats, Bools]], size: int) -> Floats:
    """Return each row's standard deviation, or 0 if it has fewer than two values.

    `fractions` has a pair for each resource: its utilization, and a mask of the nodes that have the resource. The
    operations are in the same order as in Go, so that the floating-point rounding is the same.
    """
    if len(fractions) < 2:
        return np.zeros(size)
    num_resources = sum(included.astype(np.int64) for _, included in fractions)
    if len(fractions) == 2:
        return np.where(num_resources == 2, np.abs((fractions[0][0] - fractions[1][0]) / 2), 0.0)
    mean = sum(fraction for fraction, _ in fractions) / np.maximum(num_resources, 1)
    squares = np.zeros(size)
    for fraction, included in fractions:
        squares = squares + np.where(included, (fraction - mean) * (fraction - mean), 0.0)
    deviation = np.sqrt(squares / np.maximum(num_resources, 1))
    first, second = np.full(size, np.nan), np.full(size, np.nan)
    for fraction, included in fractions:
        second = np.where(included & np.isnan(second) & ~np.isnan(first), fraction, second)
        first = np.where(included & np.isnan(first), fraction, first)
    return np.where(
        num_resources > 2, deviation, np.where(num_resources == 2, np.abs((first - second) / 2), 0.0)
    )


def score_resources_fit(
    table: Table, plugin: NodeResourcesFit, state: tuple[int, ...], pod: Pod, rows: Ints
) -> Scored | None:
    """Run the NodeResourcesFit scorer. The scores are cached for pods with the same requests."""
    for name, _ in plugin.resources:
        allocatable = table.columns.get(f"allocatable/{name}")
        if (table.scalar(name)[1] if allocatable is None else allocatable).min() < 0:
            return None
    raw = table.computed_column(
        ("allocation", IdentityKey(plugin), state),
        lambda: compute_resource_scores(table, plugin, state),
        lambda info: plugin.score(state, pod, info).value,
    )
    return select_rows(table, raw, rows)


def compute_resource_scores(table: Table, plugin: NodeResourcesFit, state: Sequence[int]) -> Ints:
    """Compute the weighted mean of the resources' scores for every row."""
    uses_shape = plugin.strategy is Strategy.REQUESTED_TO_CAPACITY_RATIO
    total, weights = np.zeros(table.size, dtype=np.int64), np.zeros(table.size, dtype=np.int64)
    for (name, weight), request in zip(plugin.resources, state, strict=True):
        if (amounts := requested_and_allocatable(table, name, request, "non-zero")) is None:
            continue
        requested, allocatable = amounts
        included = allocatable != 0
        scores = score_resource(plugin, requested, np.where(included, allocatable, 1))
        if uses_shape:
            included = included & (scores != 0)
        total += np.where(included, scores * weight, 0)
        weights += np.where(included, weight, 0)
    divisors = np.maximum(weights, 1)
    return rounded(total / divisors) if uses_shape else quotients(total, divisors)


def score_resource(plugin: NodeResourcesFit, requested: Ints, allocatable: Ints) -> Ints:
    """Score one resource from 0 to 100 for every row. As in Go, the int64 arithmetic wraps on overflow."""
    if plugin.strategy is Strategy.LEAST_ALLOCATED:
        return quotients(
            np.where(requested > allocatable, 0, allocatable - requested) * MAX_NODE_SCORE, allocatable
        )
    if plugin.strategy is Strategy.MOST_ALLOCATED:
        return quotients(np.minimum(requested, allocatable) * MAX_NODE_SCORE, allocatable)
    utilization = np.where(requested > allocatable, 100, quotients(requested * 100, allocatable))
    values, indexes = np.unique(utilization, return_inverse=True)
    points = np.array([broken_linear(plugin.shape, value) for value in values.tolist()], dtype=np.int64)
    return points[indexes]


def score_taints(table: Table, plugin: TaintToleration, state: Any, pod: Pod, rows: Ints) -> Scored:
    """Run the TaintToleration scorer, which prefers the nodes with the fewest untolerated taints."""
    raw = table.column(
        ("intolerable", plugin, state), lambda info: plugin.score(state, pod, info).value, node_only=True
    )[rows]
    highest = int(raw.max())
    if highest == 0:
        return raw, np.full(len(rows), MAX_NODE_SCORE, dtype=np.int64)
    return raw, MAX_NODE_SCORE - quotients(MAX_NODE_SCORE * raw, highest)


def score_node_affinity(table: Table, plugin: NodeAffinity, state: Any, pod: Pod, rows: Ints) -> Scored:
    """Run the NodeAffinity scorer, which prefers the nodes with the highest sum of matching weights."""
    raw = table.column(
        ("preferred", state), lambda info: plugin.score(state, pod, info).value, node_only=True
    )[rows]
    highest = int(raw.max())
    return raw, raw if highest <= 0 else quotients(MAX_NODE_SCORE * raw, highest)


def score_images(table: Table, plugin: ImageLocality, state: Context, pod: Pod, rows: Ints) -> Scored:
    """Run ImageLocality, with a shortcut for clusters in which no node reports any images."""
    if not table.rows_with_images:
        raw = np.full(len(rows), NO_SCORE.value, dtype=np.int64)
        return raw, raw
    image_names = tuple(normalized_image_name(c.image) for c in (*pod.init_containers, *pod.containers))

    def make() -> Ints:
        shares, _ = plugin.pre_score(pod, table.infos, state)
        return np.array([plugin.score(shares, pod, info).value for info in table.infos], dtype=np.int64)

    scores: Ints = table.cached(("images", image_names), make, lambda _, changed: make(), node_only=True)
    return scores[rows], scores[rows]


SCORES: Mapping[type, Scorer] = {
    TaintToleration: score_taints,
    NodeAffinity: score_node_affinity,
    NodeResourcesFit: score_resources_fit,
    NodeResourcesBalancedAllocation: score_balanced_allocation,
    ImageLocality: score_images,
    PodTopologySpread: spread.score_nodes,
    InterPodAffinity: affinity.score_nodes,
}
"""The vectorized scorers, by plugin class."""
