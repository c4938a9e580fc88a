"""The eviction manager, which evicts pods when the node runs low on memory, disk space or process IDs.

Every ten seconds, it compares the node's statistics with the eviction thresholds, updates the node conditions,
and evicts at most one pod to relieve the pressure. A *signal* is one statistic, such as memory.available, and a
threshold is *met* when its signal falls below it. *Critical* pods, such as those with a system priority, are never
evicted. The disk signals cover three file systems, which aren't always separate: nodefs holds the kubelet's files,
imagefs holds images, and containerfs holds the containers' writable layers.

`synchronize` runs one check, and returns the new state along with every decision it made. All times are in seconds on
the same clock.

Go source: `pkg/kubelet/eviction/eviction_manager.go`.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod
from kubedev.api.qos import BEST_EFFORT, get_pod_qos
from kubedev.api.selectors import Taint
from kubedev.kubelet.pressure import thresholds as t
from kubedev.kubelet.pressure.critical import is_critical_pod
from kubedev.kubelet.pressure.local_storage import find_exceeded_limit
from kubedev.kubelet.pressure.messages import EVICTED, EvictionEvent, Kill, eviction_message
from kubedev.kubelet.pressure.ranking import Ranking, rank, rank_by_signal
from kubedev.kubelet.pressure.stats import PodStats, Summary, observe
from kubedev.scheduler.plugins.taint_toleration import tolerates

__all__ = [
    "EvictionConfig",
    "EvictionRound",
    "EvictionState",
    "Outcome",
    "Reclaim",
    "admit_under_pressure",
    "new_eviction_manager",
    "synchronize",
]

MONITORING_INTERVAL = 10.0
IMMEDIATE_GRACE_PERIOD = 1  # the grace period for an immediate eviction, in seconds
CONTAINERS, IMAGES = "containers", "images"

Reclaim = Callable[[tuple[str, ...]], Summary | None]
"""A function that runs the named garbage collectors and returns fresh statistics, or None if they're unavailable."""


class Outcome(StrEnum):
    """How an eviction check ended."""

    NOTHING_WATCHED = "no thresholds are set and local storage isolation is off"
    FAILED = "the node's file system layout couldn't be determined"
    NO_STATS = "no statistics were available"
    LOCAL_LIMITS = "pods that exceeded a local storage limit were evicted"
    # Read this name as "no resource is in short supply". It can't be renamed, because exported files contain it.
    NOTHING_SHORT = (
        "no threshold has been met for its whole grace period, or its signal has no new measurement"
    )
    RECLAIMED = "removing dead containers and unused images freed enough space"
    NOT_RANKED = "there is no pod ranking for this signal"
    NO_PODS = "no pods are running"
    ALL_CRITICAL = "every pod is critical"
    EVICTED = "the first noncritical pod in the ranking was evicted"


@dataclass(frozen=True, slots=True)
class EvictionConfig:
    """The eviction settings and the node's file system layout.

    - `transition_period` is evictionPressureTransitionPeriod, in seconds.
    - `max_pod_grace_period` is evictionMaxPodGracePeriod, in seconds.
    - `image_fs` means that images and containers share a file system that is separate from nodefs. If `split_fs` is
      also set, that file system holds only the images.
    - `image_fs_error` is set if the layout couldn't be determined.
    """

    thresholds: tuple[t.Threshold, ...] = ()
    transition_period: float = 300.0
    max_pod_grace_period: int = 0
    local_storage_isolation: bool = True
    image_fs: bool = False
    split_fs: bool = False
    image_fs_error: str = ""


@dataclass(frozen=True, slots=True)
class EvictionState:
    """The state that the eviction manager keeps between checks.

    - `thresholds` holds the configured thresholds. The first check adds those for containerfs and sets `started`.
    - `conditions` holds the conditions shown in node.status, and `observed_at` says when each was last
      observed.
    - `first_observed` holds the time at which each threshold started to be met.
    - `met` holds the thresholds that have been met for their whole grace period.
    - `observations` holds the values of the signals at the previous check.
    """

    thresholds: tuple[t.Threshold, ...] = ()
    started: bool = False
    conditions: tuple[str, ...] = ()
    observed_at: Mapping[str, float] = field(default_factory=dict)
    first_observed: t.FirstObserved = ()
    met: tuple[t.Threshold, ...] = ()
    observations: t.Observations = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class EvictionRound:
    """The decisions from one eviction check. `at` is the time of the check, and `state` is the state after it.

    - `observations` holds the values of the eviction signals.
    - `crossed` holds the thresholds that are met now, ignoring grace periods. A threshold that was met earlier stays
      in this list until the signal has risen back to the threshold plus evictionMinimumReclaim.
    - `acting` holds the thresholds that can trigger an eviction, in priority order. `threshold` is the one that
      was acted on.
    - `reclaimed` names the garbage collectors that ran.
    - `ranking` holds the pods in eviction order.
    """

    state: EvictionState
    at: float
    outcome: Outcome
    observations: t.Observations = field(default_factory=dict)
    crossed: tuple[t.Threshold, ...] = ()
    acting: tuple[t.Threshold, ...] = ()
    threshold: t.Threshold | None = None
    reclaimed: tuple[str, ...] = ()
    ranking: Ranking | None = None
    events: tuple[EvictionEvent, ...] = ()
    kills: tuple[Kill, ...] = ()
    error: str = ""

    @property
    def evicted(self) -> tuple[str, ...]:
        """The UIDs of the evicted pods."""
        return tuple(kill.uid for kill in self.kills)

    @property
    def resource(self) -> str:
        """The resource being reclaimed, or "" if no threshold was acted on."""
        return "" if self.threshold is None else t.SIGNALS[self.threshold.signal].resource


def new_eviction_manager(config: EvictionConfig) -> EvictionState:
    """Return the eviction manager's state before its first check."""
    return EvictionState(config.thresholds)


def synchronize(
    config: EvictionConfig,
    state: EvictionState,
    summary: Summary | None,
    pods: Sequence[Pod],
    now: float,
    reclaim: Reclaim,
) -> EvictionRound:
    """Run one eviction check. `summary` is None if there are no statistics, and `pods` are the active pods."""
    if not state.thresholds and not config.local_storage_isolation:
        return EvictionRound(state, now, Outcome.NOTHING_WATCHED)
    thresholds = state.thresholds
    if not state.started:
        if config.image_fs_error:
            text = f"eviction manager: failed to get HasDedicatedImageFs: {config.image_fs_error}"
            return EvictionRound(state, now, Outcome.FAILED, error=text)
        added, _ = t.with_container_fs(thresholds, config.image_fs, config.split_fs)
        thresholds = added[: len(thresholds)]  # as in Go, added thresholds apply from the next check
        state = replace(state, thresholds=added, started=True)
    if summary is None:
        return EvictionRound(state, now, Outcome.NO_STATS)
    check = _update_thresholds(config, state, thresholds, summary, now)
    stats = {pod_stats.uid: pod_stats for pod_stats in summary.pods}
    if config.local_storage_isolation:
        kills = tuple(filter(None, (_kill_if_over_limit(config, pod, stats) for pod in pods)))
        if kills:
            events = tuple(_event(pod, kill) for pod in pods for kill in kills if kill.uid == pod.uid)
            return replace(check, outcome=Outcome.LOCAL_LIMITS, kills=kills, events=events)
    first = t.first_reclaimable(check.acting)
    if first is None:
        return check
    return _relieve_pressure(config, check, first, stats, pods, reclaim)


def _update_thresholds(
    config: EvictionConfig,
    state: EvictionState,
    thresholds: Sequence[t.Threshold],
    summary: Summary,
    now: float,
) -> EvictionRound:
    """Find the thresholds that are met, track how long each has been met, and update the node conditions."""
    observations = observe(summary)
    crossed = t.thresholds_met(thresholds, observations)
    crossed = t.merge_thresholds(crossed, t.thresholds_met(state.met, observations, enforce_min_reclaim=True))
    first_observed = t.first_observed_at(crossed, state.first_observed, now)
    observed_at = t.add_conditions(t.node_conditions(crossed), state.observed_at, now)
    met = t.thresholds_met_grace_period(first_observed, now)
    acting = t.by_eviction_priority(t.thresholds_updated_stats(met, observations, state.observations))
    after = replace(
        state,
        conditions=t.conditions_since(observed_at, config.transition_period, now),
        observed_at=observed_at,
        first_observed=first_observed,
        met=met,
        observations=observations,
    )
    return EvictionRound(after, now, Outcome.NOTHING_SHORT, observations, crossed, acting)


def _kill_if_over_limit(config: EvictionConfig, pod: Pod, stats: Mapping[str, PodStats]) -> Kill | None:
    if pod.uid not in stats or is_critical_pod(pod):
        return None
    message = find_exceeded_limit(pod, stats[pod.uid], config.image_fs)
    return None if message is None else Kill(pod.uid, EVICTED, message, IMMEDIATE_GRACE_PERIOD)


def _relieve_pressure(
    config: EvictionConfig,
    check: EvictionRound,
    threshold: t.Threshold,
    stats: Mapping[str, PodStats],
    pods: Sequence[Pod],
    reclaim: Reclaim,
) -> EvictionRound:
    """Try garbage collection first. If that isn't enough, evict the first noncritical pod in the ranking."""
    signal, resource = threshold.signal, t.SIGNALS[threshold.signal].resource
    attempt = EvictionEvent("node", "EvictionThresholdMet", f"Attempting to reclaim {resource}")
    collectors = reclaim_collectors(signal, config.image_fs, config.split_fs)
    check = replace(check, threshold=threshold, events=(attempt,), reclaimed=collectors)
    if collectors:
        after = reclaim(collectors)
        if after is not None and not t.thresholds_met(check.state.thresholds, observe(after), True):
            return replace(check, outcome=Outcome.RECLAIMED)
    rank_by = rank_by_signal(signal, config.image_fs, config.split_fs)
    if rank_by is None:
        return replace(check, outcome=Outcome.NOT_RANKED)
    if not pods:
        return replace(check, outcome=Outcome.NO_PODS)
    ranking = rank(pods, stats, rank_by)
    check = replace(check, ranking=ranking)
    victim = next((ranked.pod for ranked in ranking.ranked if not is_critical_pod(ranked.pod)), None)
    if victim is None:
        return replace(check, outcome=Outcome.ALL_CRITICAL)
    explanation = eviction_message(resource, victim, stats.get(victim.uid), check.acting, check.observations)
    grace = _grace_period(config, threshold, victim)
    kill = Kill(victim.uid, EVICTED, explanation.message, grace, explanation.message)
    event = replace(_event(victim, kill), annotations=explanation.annotations)
    return replace(check, outcome=Outcome.EVICTED, kills=(kill,), events=(attempt, event))


def reclaim_collectors(signal: str, image_fs: bool, split_fs: bool) -> tuple[str, ...]:
    """Return the garbage collectors to run before evicting a pod. Only disk signals have any.

    Go: `buildSignalToNodeReclaimFuncs`.
    """
    filesystem = signal.partition(".")[0]
    if filesystem not in ("nodefs", "imagefs", "containerfs"):
        return ()
    if not image_fs:
        return (CONTAINERS, IMAGES)
    if split_fs:
        return (IMAGES,) if filesystem == "imagefs" else (CONTAINERS,)
    return () if filesystem == "nodefs" else (CONTAINERS, IMAGES)


def _grace_period(config: EvictionConfig, threshold: t.Threshold, pod: Pod) -> int:
    if threshold.hard:
        return IMMEDIATE_GRACE_PERIOD
    pod_grace_period = Fields.of(pod.manifest).child("spec").optional_integer("terminationGracePeriodSeconds")
    return (
        config.max_pod_grace_period
        if pod_grace_period is None
        else min(config.max_pod_grace_period, pod_grace_period)
    )


def _event(pod: Pod, kill: Kill) -> EvictionEvent:
    return EvictionEvent(f"pod {pod.namespace}/{pod.name}", EVICTED, kill.message)


def admit_under_pressure(conditions: Sequence[str], pod: Pod) -> str:
    """Return the reason why a node with these conditions rejects the pod, or "" if it admits the pod.

    Critical pods are always admitted. If MemoryPressure is the only condition, the node rejects only BestEffort
    pods that don't tolerate the memory-pressure taint. Under any other condition, the node rejects every pod that isn't
    critical.

    Go: `managerImpl.Admit`.
    """
    if not conditions or is_critical_pod(pod):
        return ""
    if tuple(conditions) == (t.MEMORY_PRESSURE,):
        taint = Taint("node.kubernetes.io/memory-pressure", "", "NoSchedule")
        tolerated = any(tolerates(toleration, taint) for toleration in pod.tolerations)
        if get_pod_qos(pod).qos_class != BEST_EFFORT or tolerated:
            return ""
    return f"The node had condition: [{' '.join(conditions)}]. "
