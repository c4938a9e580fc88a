"""Rank pods for eviction, keeping the sort keys that explain the order.

The QoS class isn't one of the keys. Instead, pods that use more than they requested are evicted before pods
that don't. Kubernetes leaves the order of tied pods undefined, whereas we keep their input order.

Go source: `pkg/kubelet/eviction/helpers.go: rankMemoryPressure, rankPIDPressure, rankDiskPressureFunc`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from kubedev.api.names import EPHEMERAL_STORAGE, MEMORY
from kubedev.api.objects import Pod
from kubedev.api.quantity import NANO, Quantity
from kubedev.kubelet.pressure.stats import (
    IMAGES,
    LOCAL_VOLUMES,
    LOGS,
    ROOT,
    PodStats,
    disk_usage,
    request_quantity,
)
from kubedev.kubelet.pressure.thresholds import INODES, PIDS

__all__ = ["Comparison", "RankBy", "Ranked", "Ranking", "rank", "rank_by_signal"]

NO_STATS, OVER_REQUEST, PRIORITY, AMOUNT = "no stats", "over request", "priority", "amount over request"
BILLION = 10**9


@dataclass(frozen=True, slots=True)
class RankBy:
    """The resource to rank pods by. For disk resources, `measured` lists what counts, such as logs or volumes."""

    resource: str
    measured: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Ranked:
    """A pod with the values that determine its place in the eviction order.

    `usage` is in bytes or is a count, and is None if the pod has no statistics. `over_request` says whether the
    usage exceeds the request, and `over` says by how much. `over` is multiplied by 10^9 to keep it an integer,
    because a request can be a fraction of a byte. Pods can't request process IDs, so when ranking by process IDs,
    all of a pod's processes count toward `over`.
    """

    pod: Pod
    priority: int
    usage: int | None = None
    request: Quantity = Quantity()
    over_request: bool = False
    over: int = 0

    def keys(self, resource: str) -> tuple[tuple[str, int], ...]:
        """Return the sort keys in order, as (name, value). The pod with the smaller value is evicted first."""
        missing = (NO_STATS, int(self.usage is not None))
        amount = (AMOUNT, -self.over)
        if resource == PIDS:
            return (PRIORITY, self.priority), missing, amount
        over = (OVER_REQUEST, int(not self.over_request))
        return missing, over, (PRIORITY, self.priority), amount


@dataclass(frozen=True, slots=True)
class Comparison:
    """The reason why one pod is evicted before another. `key` is the first key that differs, or "" for a tie."""

    first: Ranked
    second: Ranked
    key: str


@dataclass(frozen=True, slots=True)
class Ranking:
    """Pods in eviction order."""

    by: RankBy
    ranked: tuple[Ranked, ...]

    def compare(self, first: Ranked, second: Ranked) -> Comparison:
        """Find the first sort key in which two pods differ."""
        pairs = zip(first.keys(self.by.resource), second.keys(self.by.resource), strict=True)
        return Comparison(first, second, next((left[0] for left, right in pairs if left != right), ""))

    def comparisons(self) -> tuple[Comparison, ...]:
        """Compare each pod with the next one in the ranking."""
        return tuple(map(self.compare, self.ranked, self.ranked[1:]))

    def groups(self) -> tuple[tuple[Ranked, ...], ...]:
        """Return the pods in eviction order, with tied pods grouped together."""
        groups: list[list[Ranked]] = []
        for entry in self.ranked:
            if groups and not self.compare(groups[-1][0], entry).key:
                groups[-1].append(entry)
            else:
                groups.append([entry])
        return tuple(map(tuple, groups))


def rank(pods: Sequence[Pod], stats: Mapping[str, PodStats], by: RankBy) -> Ranking:
    """Sort pods into eviction order. `stats` is keyed by pod UID."""
    ranked = (_ranked(pod, stats.get(pod.uid), by) for pod in pods)
    ordered = sorted(ranked, key=lambda entry: tuple(value for _, value in entry.keys(by.resource)))
    return Ranking(by, tuple(ordered))


def _ranked(pod: Pod, stats: PodStats | None, by: RankBy) -> Ranked:
    priority = pod.priority or 0
    if stats is None:
        return Ranked(pod, priority)
    if by.resource == PIDS:
        count = stats.process_count or 0
        return Ranked(pod, priority, count, over=count * BILLION)
    by_memory = by.resource == MEMORY
    usage = (stats.memory or 0) if by_memory else disk_usage(stats, pod, by.measured, by.resource)
    request = request_quantity(pod, by.resource)
    # As in Go, the ephemeral storage request is subtracted even when ranking by inodes.
    subtracted = request if by_memory else request_quantity(pod, EPHEMERAL_STORAGE)
    over_request = usage * BILLION > request.rounded_up(NANO)
    return Ranked(pod, priority, usage, request, over_request, usage * BILLION - subtracted.rounded_up(NANO))


def rank_by_signal(signal: str, image_fs: bool, split_fs: bool) -> RankBy | None:
    """Return how to rank pods for an eviction signal, given the node's file system layout.

    A signal is a measurement such as `memory.available`. `image_fs` is true if container images have their own file
    system. That file system also holds the containers' writable layers, unless `split_fs` is true.

    Returns None if the signal has no ranking. Go: `buildSignalToRankFunc`.
    """
    if signal in ("memory.available", "allocatableMemory.available"):
        return RankBy(MEMORY)
    if signal == "pid.available":
        return RankBy(PIDS)
    filesystem, _, metric = signal.partition(".")
    measured = _data_kinds_by_filesystem(image_fs, split_fs).get(filesystem)
    if measured is None or metric not in ("available", "inodesFree"):
        return None
    return RankBy(INODES if metric == "inodesFree" else EPHEMERAL_STORAGE, measured)


def _data_kinds_by_filesystem(image_fs: bool, split_fs: bool) -> dict[str, tuple[str, ...]]:
    if not image_fs:
        everything = (IMAGES, ROOT, LOGS, LOCAL_VOLUMES)
        return dict.fromkeys(("nodefs", "imagefs", "containerfs"), everything)
    if split_fs:
        on_node_fs = (LOGS, LOCAL_VOLUMES, ROOT)
        return {"nodefs": on_node_fs, "containerfs": on_node_fs, "imagefs": (IMAGES,)}
    return {"nodefs": (LOGS, LOCAL_VOLUMES), "imagefs": (ROOT, IMAGES), "containerfs": (ROOT, IMAGES)}
