"""The NodeVolumeLimits plugin, which enforces each CSI driver's limit on the volumes attached to a node.

An *in-tree* volume uses a legacy plugin that is built into Kubernetes, such as `awsElasticBlockStore`. The volume
counts against the limit of the CSI driver that replaces that plugin. An *inline* volume is defined in the pod, without
a claim.

Go source: `pkg/scheduler/framework/plugins/nodevolumelimits/csi.go`.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kubedev._errors import KubedevError
from kubedev.api.objects import Pod
from kubedev.api.types.pod_volumes import Volume
from kubedev.api.types.storage import CSINode, PersistentVolumeClaim
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.volumes.csi_translation import (
    CSIVolume,
    TranslationError,
    counts_against_limit,
    in_tree_plugin,
    plugin_named,
    translate_inline,
    translate_volume,
)
from kubedev.scheduler.plugins.volumes.pod_claims import (
    PodClaim,
    claim_name_of,
    is_controlled_by,
    not_found_message,
    not_owner_message,
)
from kubedev.scheduler.plugins.volumes.queueing_hints import LIMITS_EVENTS
from kubedev.scheduler.queue.queueing_hints import RegisteredEvent
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["NodeVolumeLimits", "VolumeLimit"]

PLACEHOLDER_PREFIX = "unprovisioned volume for "


class VolumeLimit(NamedTuple):
    """The numbers for a driver whose limit would be exceeded: attached volumes, new volumes and the limit."""

    driver: str
    attached: int
    new: int
    limit: int


class MissingClaimError(KubedevError, ValueError):
    """Raised when a claim of the pod being scheduled doesn't exist. Until the claim is created, no node fits."""


@dataclass(frozen=True, slots=True)
class NodeVolumeLimits:
    """Filter out nodes that can't attach the pod's volumes without exceeding a driver's limit."""

    name: str = "NodeVolumeLimits"

    def events_to_register(self) -> tuple[RegisteredEvent, ...]:
        """Return the events that might make a rejected pod schedulable."""
        return LIMITS_EVENTS

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[Storage, Status, None]:
        """Pass the storage objects to `filter`. Skip the filter if the pod has no claims or in-tree volumes."""
        has_attachable = any(
            claim_name_of(pod, volume) is not None or in_tree_plugin(volume.sources) is not None
            for volume in pod.volumes
        )
        return context.storage, SUCCESS if has_attachable else Status(Code.SKIP), None

    def filter(self, state: Storage, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node if a driver's limit would be exceeded. `Status.why` has the VolumeLimit."""
        csi_node = state.csi_nodes.get(node_info.name)
        try:
            new = attachable_volumes(state, pod, csi_node, is_new=True)
            limits = dict(csi_node.drivers) if csi_node else {}
            if not new or not any(limit is not None for limit in limits.values()):
                return SUCCESS
            attached: set[CSIVolume] = set()
            for info in node_info.pods:
                attached |= attachable_volumes(state, info.pod, csi_node, is_new=False)
        except MissingClaimError as error:
            return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (str(error),), self.name)
        except ValueError as error:
            return Status(Code.ERROR, (str(error),), self.name)
        attached_counts = Counter(
            volume.driver for volume in attached | attached_volumes(state, node_info.name)
        )
        for driver, count in sorted(Counter(volume.driver for volume in new - attached).items()):
            limit = limits.get(driver)
            if limit is not None and attached_counts[driver] + count > limit:
                why = VolumeLimit(driver, attached_counts[driver], count, limit)
                return Status(Code.UNSCHEDULABLE, ("node(s) exceed max volume count",), self.name, (why,))
        return SUCCESS


def attachable_volumes(storage: Storage, pod: Pod, csi_node: CSINode | None, is_new: bool) -> set[CSIVolume]:
    """Return the pod's volumes that count against a driver's limit.

    `is_new` is true for the pod being scheduled, and false for a pod that is already on the node. A missing claim
    raises MissingClaimError in the first case, and is ignored in the second. Other problems raise ValueError with
    Kubernetes' message.

    Go: `filterAttachableVolumes`.
    """
    volumes = set()
    for volume in pod.volumes:
        pod_claim = claim_name_of(pod, volume)
        if pod_claim is None:
            csi_volume = inline_volume(volume, csi_node)
        else:
            claim = look_up_claim(storage, pod, pod_claim, is_new)
            csi_volume = claimed_volume(storage, claim, csi_node) if claim else None
        if csi_volume is not None and csi_volume.driver and csi_volume.handle:
            volumes.add(csi_volume)
    return volumes


def look_up_claim(
    storage: Storage, pod: Pod, pod_claim: PodClaim, is_new: bool
) -> PersistentVolumeClaim | None:
    """Look up and validate one of the pod's claims. Return None if an existing pod's claim is missing."""
    if not pod_claim.name:
        raise ValueError("PersistentVolumeClaim had no name")
    key = f"{pod.namespace}/{pod_claim.name}"
    claim = storage.claims.get(key)
    if claim is None:
        if is_new:
            raise MissingClaimError(
                f"looking up PVC {key}: {not_found_message('persistentvolumeclaim', pod_claim.name)}"
            )
        return None
    if pod_claim.is_ephemeral and not is_controlled_by(claim, pod):
        raise ValueError(not_owner_message(pod, claim))
    return claim


def inline_volume(volume: Volume, csi_node: CSINode | None) -> CSIVolume | None:
    """Return the CSI equivalent of an inline in-tree volume, or None if it doesn't count against a limit.

    Go: `checkAttachableInlineVolume`.
    """
    plugin = in_tree_plugin(volume.sources)
    if plugin is None or not counts_against_limit(plugin, csi_node):
        return None
    try:
        return translate_inline(volume.sources)
    except TranslationError as error:
        raise ValueError(f"converting volume({volume.name}) from inline to csi: {error}") from None


def claimed_volume(
    storage: Storage, claim: PersistentVolumeClaim, csi_node: CSINode | None
) -> CSIVolume | None:
    """Return a claim's CSI volume, or a placeholder if it has no volume yet. Go: `getCSIDriverInfo`."""
    volume = storage.volumes.get(claim.volume_name)
    if volume is None:
        return placeholder_volume(storage, claim, csi_node)
    if "csi" not in volume.sources:
        plugin = in_tree_plugin(volume.sources)
        if plugin is None or not counts_against_limit(plugin, csi_node):
            return None
        try:
            volume = translate_volume(volume)
        except TranslationError:
            return None
    source = volume.sources["csi"]
    return CSIVolume(source["driver"], source["volumeHandle"])


def placeholder_volume(
    storage: Storage, claim: PersistentVolumeClaim, csi_node: CSINode | None
) -> CSIVolume | None:
    """Return a uniquely named placeholder for a claim's future volume. Go: `getCSIDriverInfoFromSC`."""
    storage_class = storage.classes.get(claim.storage_class)
    if storage_class is None:
        return None
    driver, handle = storage_class.provisioner, PLACEHOLDER_PREFIX + claim.key
    plugin = plugin_named(driver)
    if plugin is None:
        return CSIVolume(driver, handle)
    return CSIVolume(plugin.driver, handle) if counts_against_limit(plugin, csi_node) else None


def attached_volumes(storage: Storage, node_name: str) -> set[CSIVolume]:
    """Return the volumes that have a VolumeAttachment for the node. Go: `getNodeVolumeAttachmentInfo`."""
    volumes = set()
    for attachment in storage.attachments.values():
        volume = storage.volumes.get(attachment.persistent_volume_name or "")
        if attachment.node_name == node_name and attachment.attacher and volume and "csi" in volume.sources:
            volumes.add(CSIVolume(attachment.attacher, volume.sources["csi"]["volumeHandle"]))
    return volumes
