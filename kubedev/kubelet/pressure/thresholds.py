"""Eviction thresholds, and the functions that track which ones are met and for how long.

A *signal* is one statistic of the node, such as memory.available. A threshold is *met* when its signal falls below
it. All times are in seconds on the same clock.

The disk signals refer to three filesystems, which may all be the same one. `nodefs` is the node's main filesystem,
`imagefs` holds container images, and `containerfs` holds the containers' writable layers.

Go source: `pkg/kubelet/eviction/helpers.go`, `pkg/kubelet/eviction/api/types.go`.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from kubedev.api.gocompat.numbers import float_to_int64
from kubedev.api.names import EPHEMERAL_STORAGE, MEMORY
from kubedev.api.quantity import Format, Quantity

__all__ = [
    "CONDITIONS",
    "INODES",
    "PIDS",
    "SIGNALS",
    "FirstObserved",
    "Observation",
    "Observations",
    "Signal",
    "Threshold",
    "ThresholdValue",
    "add_conditions",
    "by_eviction_priority",
    "conditions_since",
    "first_observed_at",
    "first_reclaimable",
    "merge_thresholds",
    "node_conditions",
    "thresholds_met",
    "thresholds_met_grace_period",
    "thresholds_updated_stats",
    "with_container_fs",
]

INODES, PIDS = "inodes", "pids"
MEMORY_PRESSURE, DISK_PRESSURE, PID_PRESSURE = "MemoryPressure", "DiskPressure", "PIDPressure"
CONDITIONS = (MEMORY_PRESSURE, DISK_PRESSURE, PID_PRESSURE)
LESS_THAN = "LessThan"


@dataclass(frozen=True, slots=True)
class Signal:
    """An eviction signal, with the resource that it measures and the node condition that it triggers."""

    name: str
    resource: str
    condition: str


SIGNALS: Mapping[str, Signal] = {
    name: Signal(name, resource, condition)
    for name, resource, condition in (
        ("memory.available", MEMORY, MEMORY_PRESSURE),
        ("allocatableMemory.available", MEMORY, MEMORY_PRESSURE),
        ("nodefs.available", EPHEMERAL_STORAGE, DISK_PRESSURE),
        ("nodefs.inodesFree", INODES, DISK_PRESSURE),
        ("imagefs.available", EPHEMERAL_STORAGE, DISK_PRESSURE),
        ("imagefs.inodesFree", INODES, DISK_PRESSURE),
        ("containerfs.available", EPHEMERAL_STORAGE, DISK_PRESSURE),
        ("containerfs.inodesFree", INODES, DISK_PRESSURE),
        ("pid.available", PIDS, PID_PRESSURE),
    )
}


@dataclass(frozen=True, slots=True)
class ThresholdValue:
    """An absolute quantity, such as 100Mi, or a fraction of the capacity.

    `percentage` applies only if `quantity` is None. Despite its name, it ranges from 0 to 1. It is a float32 in Go.
    """

    quantity: Quantity | None = None
    percentage: float = 0.0

    def of(self, capacity: Quantity) -> Quantity:
        """Return the amount for a given capacity, truncating any fraction. Go: `GetThresholdQuantity`."""
        if self.quantity is not None:
            return self.quantity
        share = float_to_int64(float(capacity.value()) * self.percentage)
        return Quantity(share, format=Format.BINARY_SI)


@dataclass(frozen=True, slots=True)
class Threshold:
    """A rule that triggers eviction when a signal stays below `value` for `grace_period` seconds.

    Eviction then continues until the signal reaches `value` plus `min_reclaim`.

    `origin` is the threshold's position in the configuration, which distinguishes equal thresholds. When a
    threshold is copied for another signal, the copy has the same origin.
    """

    signal: str = ""
    operator: str = ""
    value: ThresholdValue = ThresholdValue()
    grace_period: float = 0.0
    min_reclaim: ThresholdValue | None = None
    origin: int = 0

    @property
    def hard(self) -> bool:
        """Whether the threshold triggers eviction immediately. A soft one with a grace period of 0 counts as hard."""
        return self.grace_period == 0

    @property
    def key(self) -> tuple[object, ...]:
        """A dict key for this threshold. Two thresholds have equal keys whenever they would be the same map key in Go.

        Go's thresholds hold pointers to their quantities, and a map compares those pointers instead of the amounts.
        Here, `origin` plays the role of the pointer. As in Go, a key with a NaN percentage never equals another key.
        """
        has_quantities = self.value.quantity is not None or self.min_reclaim is not None
        share = self.value.percentage
        percentage_key = object() if share != share else share
        return (
            self.signal,
            self.operator,
            self.grace_period,
            percentage_key,
            self.origin if has_quantities else None,
        )


@dataclass(frozen=True, slots=True)
class Observation:
    """The observed value of a signal. `time` is None if the statistics have no timestamp."""

    capacity: Quantity
    available: Quantity
    time: float | None = None


Observations = Mapping[str, Observation]
FirstObserved = tuple[tuple[Threshold, float], ...]
"""Thresholds, each paired with the time at which it started to be met."""


def elapsed_ns(now: float, at: float) -> int:
    """Return the time from `at` to `now` in whole nanoseconds, which avoids floating-point errors in comparisons."""
    return round(now * 1e9) - round(at * 1e9)


def thresholds_met(
    thresholds: Iterable[Threshold], observations: Observations, enforce_min_reclaim: bool = False
) -> tuple[Threshold, ...]:
    """Return the thresholds that are met now, ignoring grace periods. Signals with no observation are skipped.

    If `enforce_min_reclaim` is set, each threshold is raised by its minimum reclaim.
    """
    met = []
    for threshold in thresholds:
        observed = observations.get(threshold.signal)
        if observed is None or threshold.operator != LESS_THAN:
            continue
        quantity = threshold.value.of(observed.capacity)
        if enforce_min_reclaim and threshold.min_reclaim is not None:
            quantity += threshold.min_reclaim.of(observed.capacity)
        if quantity > observed.available:
            met.append(threshold)
    return tuple(met)


def merge_thresholds(left: Sequence[Threshold], right: Iterable[Threshold]) -> tuple[Threshold, ...]:
    """Append the thresholds in `right` that aren't already in `left`. The comparison ignores minimum reclaim."""
    merged = list(left)
    for threshold in right:
        if not any(same_threshold(other, threshold) for other in merged):
            merged.append(threshold)
    return tuple(merged)


def same_threshold(left: Threshold, right: Threshold) -> bool:
    """Compare the signal, operator, grace period, and value. Go: `hasThreshold, compareThresholdValue`."""
    left_value, right_value = left.value, right.value
    same_value = (
        left_value.quantity == right_value.quantity
        if left_value.quantity is not None and right_value.quantity is not None
        else left_value.quantity is right_value.quantity and left_value.percentage == right_value.percentage
    )
    same_rule = (left.grace_period, left.operator, left.signal) == (
        right.grace_period,
        right.operator,
        right.signal,
    )
    return same_rule and same_value


def first_observed_at(thresholds: Iterable[Threshold], last: FirstObserved, now: float) -> FirstObserved:
    """Pair each threshold with the time at which it started to be met. `last` is the previous check's result."""
    known = {threshold.key: at for threshold, at in last}
    result = {t.key: (t, known.get(t.key, now)) for t in thresholds}
    return tuple(result.values())


def thresholds_met_grace_period(observed: FirstObserved, now: float) -> tuple[Threshold, ...]:
    """Return the thresholds that have been met for their whole grace period."""
    return tuple(t for t, at in observed if elapsed_ns(now, at) >= round(t.grace_period * 1e9))


def thresholds_updated_stats(
    thresholds: Iterable[Threshold], observations: Observations, last: Observations
) -> tuple[Threshold, ...]:
    """Return the thresholds that have new statistics since the last check. Statistics with no time count as new."""
    updated = []
    for threshold in thresholds:
        current, previous = observations.get(threshold.signal), last.get(threshold.signal)
        if current is None:
            continue
        if previous is None or current.time is None or previous.time is None or current.time > previous.time:
            updated.append(threshold)
    return tuple(updated)


def node_conditions(thresholds: Iterable[Threshold]) -> tuple[str, ...]:
    """Return the node conditions that these thresholds trigger, in order and without duplicates."""
    found = (SIGNALS[t.signal].condition for t in thresholds if t.signal in SIGNALS)
    return tuple(dict.fromkeys(found))


def add_conditions(conditions: Iterable[str], last: Mapping[str, float], now: float) -> dict[str, float]:
    """Return a copy of `last` in which each of `conditions` has the time `now`.

    `last` maps each node condition to the time when it was last observed. Go: `nodeConditionsLastObservedAt`.
    """
    return {**last, **dict.fromkeys(conditions, now)}


def conditions_since(observed: Mapping[str, float], period: float, now: float) -> tuple[str, ...]:
    """Return the conditions observed within the last `period` seconds, sorted. Go: `nodeConditionsObservedSince`."""
    return tuple(sorted(name for name, at in observed.items() if elapsed_ns(now, at) < round(period * 1e9)))


def by_eviction_priority(thresholds: Iterable[Threshold]) -> tuple[Threshold, ...]:
    """Sort thresholds so that memory comes first, and signals without a resource come last.

    Go's comparison says that a memory threshold is less than any threshold, even another memory one, so the result
    depends on the sorting algorithm. This function uses insertion sort, as Go does for short lists. As a result,
    the memory thresholds end up in reverse order.
    """
    ordered: list[Threshold] = []
    for threshold in thresholds:
        ordered.append(threshold)
        index = len(ordered) - 1
        while index and _sorts_before(ordered[index], ordered[index - 1]):
            ordered[index], ordered[index - 1] = ordered[index - 1], ordered[index]
            index -= 1
    return tuple(ordered)


def _sorts_before(left: Threshold, right: Threshold) -> bool:
    return left.signal in ("memory.available", "allocatableMemory.available") or right.signal not in SIGNALS


def first_reclaimable(thresholds: Iterable[Threshold]) -> Threshold | None:
    """Return the first threshold whose signal has a resource to reclaim. Go: `getReclaimableThreshold`."""
    return next((t for t in thresholds if t.signal in SIGNALS), None)


def with_container_fs(
    thresholds: Sequence[Threshold], image_fs: bool, split_fs: bool
) -> tuple[tuple[Threshold, ...], str | None]:
    """Add the containerfs thresholds, which are copies of the nodefs or imagefs ones.

    If images and containers share a dedicated filesystem (`image_fs`), the imagefs thresholds are copied. If there
    is only one filesystem, or if only images are on the dedicated one (`split_fs`), the nodefs thresholds are
    copied.

    Returns the thresholds and an error message, which is None unless containerfs thresholds were configured
    explicitly. Go: `UpdateContainerFsThresholds`.
    """
    result, error = list(thresholds), None
    for threshold in thresholds:
        if threshold.signal in ("containerfs.available", "containerfs.inodesFree"):
            # This is the kubelet's own message.
            error = f"found {threshold.signal} for {'hard' if threshold.hard else 'soft'} eviction. ignoring"
    if split_fs and not image_fs:
        return tuple(result), error
    source = "imagefs" if image_fs and not split_fs else "nodefs"
    for metric in ("available", "inodesFree"):
        for hard in (True, False):
            found = [t for t in thresholds if t.signal == f"{source}.{metric}" and t.hard == hard]
            copy = replace(found[-1] if found else Threshold(), signal=f"containerfs.{metric}")
            indexes = [
                i for i, t in enumerate(thresholds) if t.signal == f"containerfs.{metric}" and t.hard == hard
            ]
            if indexes:
                result[indexes[-1]] = copy
            else:
                result.append(copy)
    return tuple(result), error
