"""The VolumeZone plugin, which keeps a pod in the zone and region that its bound volumes are labeled with.

Go source: `pkg/scheduler/framework/plugins/volumezone/volume_zone.go`.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kubedev.api.gocompat.text import quote
from kubedev.api.objects import Pod
from kubedev.api.types.storage import WAIT_FOR_FIRST_CONSUMER, PersistentVolume
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.volumes.pod_claims import not_found_message
from kubedev.scheduler.plugins.volumes.queueing_hints import ZONE_EVENTS
from kubedev.scheduler.plugins.volumes.topologies import (
    BETA_TO_GA,
    TOPOLOGY_LABELS,
    VolumeTopology,
    volume_topologies,
)
from kubedev.scheduler.queue.queueing_hints import RegisteredEvent
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["VolumeZone"]


@dataclass(frozen=True, slots=True)
class VolumeZone:
    """Filter out nodes outside a volume's zone or region. A node with no zone or region labels always passes."""

    name: str = "VolumeZone"

    def events_to_register(self) -> tuple[RegisteredEvent, ...]:
        """Return the events that might make a rejected pod schedulable."""
        return ZONE_EVENTS

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[tuple[VolumeTopology, ...], Status, None]:
        """Collect the zone and region labels of the pod's volumes. Skip the filter if there are none."""
        found: list[VolumeTopology] = []
        for volume in pod.volumes:
            if volume.claim_name is None:
                continue
            bound = bound_volume(context.storage, pod.namespace, volume.claim_name)
            if isinstance(bound, str):
                return (), Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (bound,), self.name), None
            if bound is not None:
                found += volume_topologies(bound)
        return tuple(found), SUCCESS if found else Status(Code.SKIP), None

    def filter(self, state: tuple[VolumeTopology, ...], pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if it isn't in the zone and region of each of the pod's volumes.

        The `why` field of the returned Status holds the first volume label that the node doesn't match.
        """
        labels = node_info.node.labels
        if not any(label in labels for label in TOPOLOGY_LABELS):
            return SUCCESS
        for topology in state:
            value = labels.get(topology.key, labels.get(BETA_TO_GA.get(topology.key, topology.key)))
            if value is None or value not in topology.values:
                reasons = ("node(s) had no available volume zone",)
                return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, reasons, self.name, (topology,))
        return SUCCESS


def bound_volume(storage: Storage, namespace: str, claim_name: str) -> PersistentVolume | str | None:
    """Return the volume that a claim is bound to.

    The result is None if the claim won't be bound until its pod is scheduled. If there is no volume for any other
    reason, the result is an error message, in Kubernetes' exact wording.

    Go: `getPVbyPod`.
    """
    if not claim_name:
        return "PersistentVolumeClaim had no name"
    claim = storage.claims.get(f"{namespace}/{claim_name}")
    if claim is None:
        return not_found_message("persistentvolumeclaim", claim_name)
    if claim.volume_name:
        return storage.volumes.get(claim.volume_name) or not_found_message(
            "persistentvolume", claim.volume_name
        )
    if not claim.storage_class:
        return "PersistentVolumeClaim had no pv name and storageClass name"
    storage_class = storage.classes.get(claim.storage_class)
    if storage_class is None:
        return not_found_message("storageclass.storage.k8s.io", claim.storage_class)
    if storage_class.volume_binding_mode is None:
        return f"VolumeBindingMode not set for StorageClass {quote(claim.storage_class)}"
    if storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
        return None
    return "PersistentVolume had no name"
