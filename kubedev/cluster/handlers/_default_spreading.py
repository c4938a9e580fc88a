"""Give the scheduler what it needs to spread a workload's pods, in a cluster without controllers.

Such a cluster keeps most workloads outside the API server, and creates a Deployment's pods without a ReplicaSet.
"""

from kubedev.api.immutable import replace
from kubedev.api.objects import OwnerReference, Pod
from kubedev.cluster import _revisions
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import WatchEvent
from kubedev.scheduler.scheduler_state import SchedulerState


def scheduler_with_workloads(state: ClusterState) -> SchedulerState:
    """Return the cluster's scheduler, and include the workloads that no watch event has told it about."""
    if not _is_needed(state):
        return state.scheduler
    workloads = (*state.store.workloads.values(), *state.unwatched_workloads.values())
    return replace(state.scheduler, listers=replace(state.scheduler.listers, workloads=workloads))


def with_template_hash(state: ClusterState, change: WatchEvent) -> WatchEvent:
    """Add `pod-template-hash` to the scheduler's copy of a Deployment's pod.

    Without that label, default spreading would also count other pods that match the Deployment's selector.
    """
    if not _is_needed(state) or not isinstance(change.object, Pod):
        return change
    old = _labeled(change.old) if isinstance(change.old, Pod) else None
    return replace(change, object=_labeled(change.object), old=old)


def _is_needed(state: ClusterState) -> bool:
    return not state.controllers and state._revision >= _revisions.DEFAULT_SPREADING


def _labeled(pod: Pod) -> Pod:
    match pod.owner_references:
        case [OwnerReference(kind="Deployment", name=name)] if not pod.topology_spread_constraints:
            # A new template replaces all pods at once, so the name is enough to identify the revision.
            return replace(pod, labels={"pod-template-hash": name, **pod.labels})
    return pod
