"""Read a node's eviction checks from a cluster's history.

In an eviction check, the kubelet measures the node's resources and decides whether to evict a pod. It records the
result as an `EvictionRound`. `EvictionCheck` wraps that record, and picks out the facts about memory.
"""

from dataclasses import dataclass

from kubedev.api.names import MEMORY
from kubedev.cluster.history import History
from kubedev.kubelet.pressure.eviction import EvictionRound
from kubedev.kubelet.pressure.thresholds import MEMORY_PRESSURE, Threshold

__all__ = ["GIB", "MEMORY_SIGNAL", "Eviction", "EvictionCheck", "duration_text", "memory_text", "read_checks"]

GIB = 2**30
MEMORY_SIGNAL = "memory.available"
# In seconds. The kubelet never uses a shorter grace period (minimumGracePeriodInSeconds).
_MIN_GRACE_PERIOD = 2


def memory_text(amount: float) -> str:
    """Return a number of bytes as "1.5 GiB" or "100 MiB"."""
    for unit, size in (("GiB", GIB), ("MiB", 2**20), ("KiB", 2**10)):
        if amount >= size:
            return f"{round(amount / size, 2):g} {unit}"
    return f"{amount:g} B" if amount else "0"


def duration_text(seconds: float) -> str:
    """Return a duration as "90 s" or "6 min 20 s"."""
    minutes, rest = divmod(round(seconds), 60)
    if minutes < 2:
        return f"{round(seconds)} s"
    return f"{minutes} min {rest} s" if rest else f"{minutes} min"


@dataclass(frozen=True, slots=True)
class Eviction:
    """A pod that was evicted for lack of memory. `seconds` is how long the pod was given to shut down."""

    pod: str
    threshold: Threshold
    seconds: int


@dataclass(frozen=True, slots=True)
class EvictionCheck:
    """One pass of the eviction manager, with its memory readings and any eviction that it started."""

    round: EvictionRound

    @property
    def at(self) -> float:
        """The time of the check, in seconds."""
        return self.round.at

    @property
    def available(self) -> int:
        """The node's available memory, in bytes."""
        return self.round.observations[MEMORY_SIGNAL].available.value()

    @property
    def capacity(self) -> int:
        """The node's memory, in bytes."""
        return self.round.observations[MEMORY_SIGNAL].capacity.value()

    @property
    def thresholds(self) -> list[tuple[int, Threshold]]:
        """The thresholds for available memory, each with its value in bytes, highest first."""
        capacity = self.round.observations[MEMORY_SIGNAL].capacity
        memory_thresholds = (
            threshold for threshold in self.round.state.thresholds if threshold.signal == MEMORY_SIGNAL
        )
        return sorted(
            ((threshold.value.of(capacity).value(), threshold) for threshold in memory_thresholds),
            key=lambda pair: -pair[0],
        )

    @property
    def crossed(self) -> bool:
        """Whether available memory is below a threshold."""
        return any(threshold.signal == MEMORY_SIGNAL for threshold in self.round.crossed)

    @property
    def waiting(self) -> bool:
        """Whether memory is below a soft threshold, but the kubelet is still waiting for the grace period to end."""
        due = {threshold.key for threshold in self.round.state.met}
        pending = any(
            threshold.signal == MEMORY_SIGNAL and threshold.key not in due for threshold in self.round.crossed
        )
        return pending and not self.eviction

    @property
    def pressure(self) -> bool:
        """Whether the node reports MemoryPressure."""
        return MEMORY_PRESSURE in self.round.state.conditions

    @property
    def eviction(self) -> Eviction | None:
        """The pod that this check evicted for memory, if any."""
        ranking, threshold = self.round.ranking, self.round.threshold
        if self.round.resource != MEMORY or not self.round.kills or ranking is None or threshold is None:
            return None
        (kill,) = self.round.kills
        name = next(item.pod.name for item in ranking.ranked if item.pod.uid == kill.uid)
        # The kubelet checks a hard threshold twice, once for the whole node and once for the cgroup that contains all
        # pods. If memory is too low in both, report the threshold for the whole node.
        node_thresholds = (
            item for item in self.round.acting if (item.signal, item.hard) == (MEMORY_SIGNAL, threshold.hard)
        )
        return Eviction(
            name, next(node_thresholds, threshold), max(kill.grace_seconds or 0, _MIN_GRACE_PERIOD)
        )


def read_checks(history: History, position: int, node: str) -> list[EvictionCheck]:
    """Return the node's eviction checks up to a position in the history, oldest first."""
    rounds: dict[float, EvictionRound] = {}
    for index in range(history.first, position + 1):
        kubelet = history[index].state.kubelets.get(node)
        # `look` is the kubelet's latest eviction check.
        if kubelet is not None and kubelet.look is not None and MEMORY_SIGNAL in kubelet.look.observations:
            rounds[kubelet.look.at] = kubelet.look
    return [EvictionCheck(eviction_round) for eviction_round in rounds.values()]
