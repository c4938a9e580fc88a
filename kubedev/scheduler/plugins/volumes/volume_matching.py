"""Choose a PersistentVolume for a PersistentVolumeClaim.

A volume is *pre-bound* if its `claimRef` already refers to the claim. Such a volume is chosen first. If there is
none, the smallest matching volume is chosen.

The scheduler looks for a volume that a specific node can use. The PersistentVolume controller has no node in mind.

Go source: `k8s.io/component-helpers/storage/volume/pv_helpers.go: FindMatchingVolume`.
"""

from collections.abc import Collection, Iterable

from kubedev.api.matching.label_selector import EVERYTHING, SelectorError, from_label_selector
from kubedev.api.objects import Node
from kubedev.api.quantity import Quantity
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim
from kubedev.scheduler.plugins.volumes.topologies import matches_node_affinity

__all__ = ["AVAILABLE", "ZERO_BYTES", "find_matching_volume", "is_bound_to"]

AVAILABLE = "Available"
ZERO_BYTES = Quantity.of(0)


def is_bound_to(volume: PersistentVolume, claim: PersistentVolumeClaim) -> bool:
    """Return whether the volume's `claimRef` refers to the claim. UIDs are compared only if `claimRef` has a UID.

    Go: `IsVolumeBoundToClaim`.
    """
    claim_ref = volume.claim_ref
    if claim_ref is None or (claim_ref.namespace, claim_ref.name) != (claim.namespace, claim.name):
        return False
    return claim_ref.uid in ("", claim.uid)


def find_matching_volume(
    claim: PersistentVolumeClaim,
    volumes: Iterable[PersistentVolume],
    node: Node | None,
    excluded: Collection[str] = (),
    delay_binding: bool = True,
) -> PersistentVolume | None:
    """Return the best volume for a claim, or None. `excluded` names the volumes that are already taken.

    A pre-bound volume is chosen regardless of its phase, access modes and labels. If its node affinity doesn't match
    the node, no other volume is tried.

    `delay_binding` means that the claim shouldn't be bound until its pod has a node (WaitForFirstConsumer). If it is
    true and `node` is None, only a pre-bound volume can match.

    Raises ValueError with Kubernetes' message.
    """
    if claim.volume_attributes_class_name:
        raise ValueError(
            f"unsupported volumeAttributesClassName is set on claim {claim.key} when the feature-gate "
            "VolumeAttributesClass is disabled"
        )
    try:
        selector = EVERYTHING if claim.selector is None else from_label_selector(claim.selector)
    except SelectorError as error:
        raise ValueError(f"error creating internal label selector for claim: {claim.key}: {error}") from None
    smallest: PersistentVolume | None = None
    for volume in volumes:
        is_pre_bound = is_bound_to(volume, claim)
        if (
            volume.name in excluded
            or (volume.claim_ref is not None and not is_pre_bound)
            or not is_suitable(volume, claim)
        ):
            continue
        fits_node = node is None or matches_node_affinity(volume, node.labels)
        if is_pre_bound:
            return volume if fits_node else None
        if node is None and delay_binding:
            continue
        if volume.phase != AVAILABLE or not selector.matches(volume.labels):
            continue
        if volume.storage_class != claim.storage_class or not fits_node:
            continue
        if node is not None and not set(claim.access_modes) <= set(volume.access_modes):
            continue
        if smallest is None or (smallest.storage or ZERO_BYTES) > (volume.storage or ZERO_BYTES):
            smallest = volume
    return smallest


def is_suitable(volume: PersistentVolume, claim: PersistentVolumeClaim) -> bool:
    """Check the conditions that apply even to a pre-bound volume, such as its size and volume mode."""
    return (
        (volume.storage or ZERO_BYTES) >= (claim.storage or ZERO_BYTES)
        and volume.volume_mode == claim.volume_mode
        and not volume.volume_attributes_class_name
        and volume.deletion_timestamp is None
    )
