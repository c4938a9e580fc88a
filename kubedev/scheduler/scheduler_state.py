"""The scheduler's state, which consists of its queue, its cache and the other objects that it watches.

An *assumed* pod is one that the scheduler treats as bound, although the API server hasn't confirmed that yet. A
*profile* (`Framework`) is a set of plugins. Each pod selects a profile with its `schedulerName`.
"""

from dataclasses import dataclass, field

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import Namespace, PodDisruptionBudget, Service, Workload
from kubedev.scheduler.binding.resource_claims import ClaimBinding, profile_with_claims
from kubedev.scheduler.binding.volumes import PodBinding
from kubedev.scheduler.cache.cache import Cache
from kubedev.scheduler.cache.snapshot import Snapshot
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.context import Context
from kubedev.scheduler.dra.tracker import Claims
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.plugins.default_plugins import default_framework
from kubedev.scheduler.queue.queue import SchedulingQueue
from kubedev.scheduler.queue.queue_state import Durations

__all__ = ["Listers", "SchedulerState", "snapshot_of"]


@dataclass(frozen=True, slots=True)
class Listers:
    """The objects that plugins can look up, other than nodes and pods. In Go, each kind has a *lister* for that.

    `budgets` has the PodDisruptionBudgets, and `claims` has the ResourceClaims, DeviceClasses and ResourceSlices.
    """

    namespaces: tuple[Namespace, ...] = ()
    services: tuple[Service, ...] = ()
    workloads: tuple[Workload, ...] = ()
    budgets: tuple[PodDisruptionBudget, ...] = ()
    storage: Storage = field(default_factory=Storage)
    claims: Claims = Claims()


@dataclass(frozen=True, slots=True)
class SchedulerState:
    """The scheduler's state at one point in time.

    - `next_start_node_index` is the index of the node that the next cycle checks first.
    - `permit_waiting` has the assumed pods that are waiting for a Permit plugin.
    - `bindings` tracks the assumed pods whose volumes aren't bound yet.
    - `claim_bindings` tracks the assumed pods that use ResourceClaims, until those pods are bound.
    - `backoff_flush_due` is the time, in seconds, at which the queue next looks for pods whose backoff has ended.
    - `unschedulable_flush_due` is when it next checks for pods that have been unschedulable for too long.
    """

    queue: SchedulingQueue = field(default_factory=lambda: SchedulingQueue(default_framework()))
    cache: Cache = field(default_factory=Cache)
    listers: Listers = field(default_factory=Listers)
    next_start_node_index: int = 0
    permit_waiting: tuple[Pod, ...] = ()
    bindings: tuple[PodBinding, ...] = ()
    claim_bindings: tuple[ClaimBinding, ...] = ()
    backoff_flush_due: float = 0
    unschedulable_flush_due: float = 0

    def with_claims(self, claims: Claims) -> "SchedulerState":
        """Return a copy with new ResourceClaims, DeviceClasses and ResourceSlices.

        This updates both `listers` and the profiles, because the profiles keep their own reference to these objects.
        """
        if claims == self.listers.claims:
            return self
        first, *others = (profile_with_claims(profile, claims) for profile in self.queue.profiles)
        queue = replace(self.queue, framework=first, more_profiles=tuple(others))
        return replace(self, queue=queue, listers=replace(self.listers, claims=claims))

    @property
    def framework(self) -> Framework:
        """The first profile."""
        return self.queue.framework

    def profile_of(self, pod: Pod) -> Framework:
        """Return the profile that the pod's `schedulerName` selects. Go: `frameworkForPod`."""
        return self.queue.profile_of(pod)

    def with_profiles(
        self, first: Framework, *more: Framework, durations: Durations | None = None
    ) -> "SchedulerState":
        """Return a copy with new profiles. If `durations` is given, it replaces the queue's wait times.

        The change affects only later events, so it doesn't requeue any pod.
        """
        new_durations = durations or self.queue.durations
        first, *others = (profile_with_claims(profile, self.listers.claims) for profile in (first, *more))
        queue = replace(self.queue, framework=first, more_profiles=tuple(others), durations=new_durations)
        return replace(self, queue=queue)

    def with_framework(self, framework: Framework) -> "SchedulerState":
        """Return a copy that has `framework` as its only profile. See `with_profiles`."""
        return self.with_profiles(framework)


def snapshot_of(state: SchedulerState) -> Snapshot:
    """Return the snapshot of the cluster that the next scheduling cycle will use."""
    listers, cache = state.listers, state.cache
    context = Context(
        cache.snapshot(),
        {namespace.name: namespace.labels for namespace in listers.namespaces},
        listers.services,
        listers.workloads,
        listers.storage,
    )
    return Snapshot(context, cache.nodes, state.queue.nominator, listers.budgets)
