"""The events and queueing hints of the scheduler's volume plugins.

Each `after_...` function is a *queueing hint*, which decides whether an event might make a rejected pod
schedulable. `pod` is the rejected pod, and `old` and `new` are the changed object before and after the event. The
names in parentheses at the end of each docstring are the plugins that use the function.

Go source: the plugins' `EventsToRegister` and `isSchedulableAfter...` methods.
"""

from kubedev.api.objects import Pod
from kubedev.api.types.storage import (
    WAIT_FOR_FIRST_CONSUMER,
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kubedev.scheduler.plugins.volumes.csi_translation import MIGRATED_PLUGINS, in_tree_plugin
from kubedev.scheduler.plugins.volumes.disks import disks_conflict
from kubedev.scheduler.plugins.volumes.pod_claims import claim_name_of, pod_claims
from kubedev.scheduler.plugins.volumes.topologies import volume_topologies
from kubedev.scheduler.queue.cluster_events import ActionType, ClusterEvent
from kubedev.scheduler.queue.queueing_hints import Hint, RegisteredEvent

__all__ = ["BINDING_EVENTS", "LIMITS_EVENTS", "RESTRICTIONS_EVENTS", "ZONE_EVENTS"]


def uses_claim(pod: Pod, claim: PersistentVolumeClaim, include_ephemeral: bool) -> bool:
    """Return whether the pod uses the claim. Ephemeral volumes count only if `include_ephemeral` is true."""
    names = [
        pod_claim.name for pod_claim in pod_claims(pod) if include_ephemeral or not pod_claim.is_ephemeral
    ]
    return claim.namespace == pod.namespace and claim.name in names


def after_named_claim_change(pod: Pod, old: object, new: PersistentVolumeClaim) -> Hint:
    """Requeue the pod if it refers to the added or updated claim by name (VolumeRestrictions, VolumeZone)."""
    if uses_claim(pod, new, include_ephemeral=False):
        return Hint(True, f"the pod refers to the claim {new.name}")
    return Hint(False, f"the pod doesn't refer to the claim {new.name}")


def after_used_claim_change(pod: Pod, old: object, new: PersistentVolumeClaim) -> Hint:
    """Requeue the pod if it uses the claim, even for an ephemeral volume (NodeVolumeLimits, VolumeBinding)."""
    if uses_claim(pod, new, include_ephemeral=True):
        return Hint(True, f"the pod uses the claim {new.name}")
    return Hint(False, f"the pod doesn't use the claim {new.name}")


def after_conflicting_pod_deleted(pod: Pod, old: Pod, new: None) -> Hint:
    """Requeue the pod if it shares a disk or claim with a deleted pod in the same namespace (VolumeRestrictions)."""
    claims = {volume.claim_name for volume in pod.volumes} - {None}
    helps = old.namespace == pod.namespace and any(
        old_volume.claim_name in claims or any(disks_conflict(volume, old_volume) for volume in pod.volumes)
        for old_volume in old.volumes
    )
    if helps:
        return Hint(True, f"{old.name} used one of the pod's volumes")
    return Hint(False, f"{old.name} used none of the pod's volumes")


def after_pod_with_volumes_deleted(pod: Pod, old: Pod, new: None) -> Hint:
    """Requeue the pod if deleting a bound pod may have freed a volume attachment on its node (NodeVolumeLimits)."""
    had_attachable = any(
        claim_name_of(old, volume) or in_tree_plugin(volume.sources) for volume in old.volumes
    )
    if old.node_name and had_attachable:
        return Hint(True, f"{old.name} had a volume attached")
    return Hint(False, f"{old.name} had no volumes attached")


def after_class_added(pod: Pod, old: object, new: StorageClass) -> Hint:
    """Requeue the pod if the new StorageClass uses WaitForFirstConsumer (VolumeZone)."""
    if new.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
        return Hint(True, f"{new.name} uses WaitForFirstConsumer")
    return Hint(False, f"{new.name} doesn't use WaitForFirstConsumer")


def after_volume_topology(pod: Pod, old: PersistentVolume | None, new: PersistentVolume) -> Hint:
    """Requeue the pod if the volume is new, or if its zone or region labels changed (VolumeZone)."""
    if old is None or volume_topologies(old) != volume_topologies(new):
        return Hint(True, f"{new.name} is new, or its zones changed")
    return Hint(False, f"the zones of {new.name} didn't change")


def after_class_change(pod: Pod, old: StorageClass | None, new: StorageClass) -> Hint:
    """Requeue the pod if the StorageClass is new, or if its allowed topologies changed (VolumeBinding)."""
    if old is None or old.allowed_topologies != new.allowed_topologies:
        return Hint(True, f"{new.name} is new, or its allowed topologies changed")
    return Hint(False, f"the allowed topologies of {new.name} didn't change")


def after_csi_node_change(pod: Pod, old: CSINode | None, new: CSINode) -> Hint:
    """Requeue the pod if the CSINode is new, or if its migrated-plugins annotation changed (VolumeBinding).

    That annotation lists the built-in volume plugins that CSI drivers have replaced on the node.
    """
    if old is None or old.annotations.get(MIGRATED_PLUGINS, "") != new.annotations.get(MIGRATED_PLUGINS, ""):
        return Hint(True, f"{new.name} is new, or its migrated plugins changed")
    return Hint(False, f"the migrated plugins of {new.name} didn't change")


def after_driver_change(pod: Pod, old: CSIDriver, new: CSIDriver) -> Hint:
    """Requeue the pod if the driver of one of its inline volumes turned off capacity tracking (VolumeBinding)."""
    uses_driver = any(volume.sources.get("csi", {}).get("driver") == new.name for volume in pod.volumes)
    if uses_driver and old.storage_capacity and not new.storage_capacity:
        return Hint(True, f"{new.name} turned off capacity tracking")
    return Hint(False, f"the change to {new.name} doesn't help the pod")


def after_capacity_change(pod: Pod, old: CSIStorageCapacity | None, new: CSIStorageCapacity) -> Hint:
    """Requeue the pod if the CSIStorageCapacity is new, or now allows larger volumes (VolumeBinding)."""
    limit, before = new.volume_limit, old.volume_limit if old else None
    increased = limit is not None and (before is None or limit.value() > before.value())
    if old is None or increased:
        return Hint(True, f"{new.name} is new, or now allows larger volumes")
    return Hint(False, f"{new.name} doesn't allow larger volumes than before")


def on(resource: str, action: ActionType) -> ClusterEvent:
    """Return the event for an action on a type of resource."""
    return ClusterEvent(resource, action)


A = ActionType
CLAIM, VOLUME, CLASS = "PersistentVolumeClaim", "PersistentVolume", "StorageClass"
RESTRICTIONS_EVENTS = (
    RegisteredEvent(on("Pod", A.DELETE), after_conflicting_pod_deleted),
    RegisteredEvent(on("Node", A.ADD)),
    RegisteredEvent(on(CLAIM, A.ADD), after_named_claim_change),
)
LIMITS_EVENTS = (
    RegisteredEvent(on("CSINode", A.ADD)),
    RegisteredEvent(on("Pod", A.DELETE), after_pod_with_volumes_deleted),
    RegisteredEvent(on(CLAIM, A.ADD), after_used_claim_change),
    RegisteredEvent(on("VolumeAttachment", A.DELETE)),
)
ZONE_EVENTS = (
    RegisteredEvent(on(CLASS, A.ADD), after_class_added),
    RegisteredEvent(on("Node", A.ADD | A.UPDATE_NODE_LABEL)),
    RegisteredEvent(on(CLAIM, A.ADD | A.UPDATE), after_named_claim_change),
    RegisteredEvent(on(VOLUME, A.ADD | A.UPDATE), after_volume_topology),
)
BINDING_EVENTS = (
    RegisteredEvent(on(CLASS, A.ADD | A.UPDATE), after_class_change),
    RegisteredEvent(on(CLAIM, A.ADD | A.UPDATE), after_used_claim_change),
    RegisteredEvent(on(VOLUME, A.ADD | A.UPDATE)),
    RegisteredEvent(on("Node", A.ADD | A.UPDATE_NODE_LABEL)),
    RegisteredEvent(on("CSINode", A.ADD | A.UPDATE), after_csi_node_change),
    RegisteredEvent(on("CSIDriver", A.UPDATE), after_driver_change),
    RegisteredEvent(on("CSIStorageCapacity", A.ADD | A.UPDATE), after_capacity_change),
)
