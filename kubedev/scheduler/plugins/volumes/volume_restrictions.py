"""The VolumeRestrictions plugin, which keeps pods from sharing storage that can't be shared. It enforces two rules:

- Some disks can be used by only one pod per node. This rule applies to *inline disks*, which are GCE, AWS EBS, iSCSI or
  RBD volumes that a pod specifies directly instead of through a PersistentVolumeClaim.
- A claim with the access mode ReadWriteOncePod can be used by only one pod in the whole cluster.

Go source: `pkg/scheduler/framework/plugins/volumerestrictions/volume_restrictions.go`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from kubedev.api.objects import Pod
from kubedev.api.versions import READ_WRITE_ONCE_POD_CONFLICT, message
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.volumes.disks import disks_conflict, is_disk
from kubedev.scheduler.plugins.volumes.pod_claims import not_found_message
from kubedev.scheduler.plugins.volumes.queueing_hints import RESTRICTIONS_EVENTS
from kubedev.scheduler.queue.queueing_hints import RegisteredEvent
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["VolumeRestrictions"]

READ_WRITE_ONCE_POD = "ReadWriteOncePod"


@dataclass(frozen=True, slots=True)
class UsedClaims:
    """The names of the pod's ReadWriteOncePod claims, and the number of conflicting uses by other pods."""

    read_write_once_pod: frozenset[str]
    conflicts: int

    def used_by(self, pod: Pod) -> int:
        """Count the pod's volumes that use these claims. As in Go, the namespace isn't compared."""
        return sum(volume.claim_name in self.read_write_once_pod for volume in pod.volumes)


@dataclass(frozen=True, slots=True)
class VolumeRestrictions:
    """Filter out nodes that already use one of the pod's disks.

    If another pod uses one of this pod's ReadWriteOncePod claims, all nodes are filtered out.
    """

    name: str = "VolumeRestrictions"
    gates: frozenset[str] = frozenset()

    def events_to_register(self) -> tuple[RegisteredEvent, ...]:
        """Return the events that might make a rejected pod schedulable."""
        return RESTRICTIONS_EVENTS

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[UsedClaims | None, Status, None]:
        """Count the ReadWriteOncePod conflicts. Skip the filter if there are none and the pod has no inline disks."""
        exclusive_claims = set()
        for volume in pod.volumes:
            if volume.claim_name is None:
                continue
            claim = context.storage.claims.get(f"{pod.namespace}/{volume.claim_name}")
            if claim is None:
                reason = not_found_message("persistentvolumeclaim", volume.claim_name)
                return None, Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (reason,), self.name), None
            if READ_WRITE_ONCE_POD in claim.access_modes:
                exclusive_claims.add(claim.name)
        used = claims_in_use(nodes) if exclusive_claims else set()
        conflicts = sum((pod.namespace, name) in used for name in exclusive_claims)
        if not conflicts and not any(is_disk(volume) for volume in pod.volumes):
            return None, Status(Code.SKIP), None
        return UsedClaims(frozenset(exclusive_claims), conflicts), SUCCESS, None

    def add_pod(self, state: UsedClaims, pod: Pod, node_info: NodeInfo) -> UsedClaims:
        """Add the conflicts that `pod` would cause if it were on the node, and return the new state."""
        return replace(state, conflicts=state.conflicts + state.used_by(pod))

    def remove_pod(self, state: UsedClaims, pod: Pod, node_info: NodeInfo) -> UsedClaims:
        """Return the state without the conflicts that `pod` causes, as if it had left the node."""
        return replace(state, conflicts=state.conflicts - state.used_by(pod))

    def filter(self, state: UsedClaims, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if there is a conflict.

        The result's `why` field has the details. For a disk conflict, it holds the volume and the other pod. For a
        ReadWriteOncePod conflict, it holds the names of the claims.
        """
        for volume in filter(is_disk, pod.volumes):
            for other in node_info.pods:
                if any(disks_conflict(volume, other_volume) for other_volume in other.pod.volumes):
                    reasons = ("node(s) had no available disk",)
                    return Status(Code.UNSCHEDULABLE, reasons, self.name, (volume, other.pod))
        if state.conflicts > 0:
            reasons = (message(READ_WRITE_ONCE_POD_CONFLICT, self.gates),)
            why: tuple[Any, ...] = tuple(sorted(state.read_write_once_pod))
            return Status(Code.UNSCHEDULABLE, reasons, self.name, why)
        return SUCCESS


def claims_in_use(nodes: Iterable[NodeInfo]) -> set[tuple[str, str]]:
    """Return the (namespace, name) of every claim that the nodes' pods use. Go: `StorageInfos().IsPVCUsedByPods`."""
    return {
        (info.pod.namespace, volume.claim_name)
        for node in nodes
        for info in node.pods
        for volume in info.pod.volumes
        if volume.claim_name is not None
    }
