"""Defaults and validation for storage objects, with the API server's error messages.

Only the fields that kubedev uses are checked.

Go source: `pkg/apis/core/validation/validation.go: ValidatePersistentVolumeClaimSpec, ValidatePersistentVolumeSpec`,
`pkg/apis/storage/validation/validation.go`, and the `defaults.go` of both API groups.
"""

from collections.abc import Iterator
from dataclasses import replace

from kubedev.api.field_errors import Problem, Problems, forbidden, invalid, required, unsupported
from kubedev.api.field_reader import Fields
from kubedev.api.quantity import Quantity
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim, StorageClass, StorageObject
from kubedev.api.validators.scheduling import label_selector_problems

__all__ = ["default_storage", "validate_storage"]

ACCESS_MODES = ("ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod")
VOLUME_MODES = ("Block", "Filesystem")
BINDING_MODES = ("Immediate", "WaitForFirstConsumer")
RECLAIM_POLICIES = ("Delete", "Recycle", "Retain")
CLASS_RECLAIM_POLICIES = ("Delete", "Retain")
NON_SOURCE_FIELDS = frozenset(
    [
        "capacity",
        "accessModes",
        "claimRef",
        "persistentVolumeReclaimPolicy",
        "storageClassName",
        "mountOptions",
        "volumeMode",
        "nodeAffinity",
        "volumeAttributesClassName",
    ]
)
"""The fields of a PersistentVolume's spec that aren't volume sources."""


def default_storage(obj: StorageObject) -> StorageObject:
    """Fill in the API server's defaults for a storage object."""
    if isinstance(obj, PersistentVolumeClaim):
        return replace(obj, phase=obj.phase or "Pending")
    if isinstance(obj, PersistentVolume):
        policy = obj.reclaim_policy or "Retain"
        return replace(obj, phase=obj.phase or "Pending", reclaim_policy=policy)
    if isinstance(obj, StorageClass):
        mode, policy = obj.volume_binding_mode or "Immediate", obj.reclaim_policy or "Delete"
        return replace(obj, volume_binding_mode=mode, reclaim_policy=policy)
    return obj


def validate_storage(obj: StorageObject) -> Problems:
    """Yield the reasons why the API server would reject a storage object."""
    if not obj.name:
        yield required("metadata.name", "name or generateName is required")
    if isinstance(obj, PersistentVolumeClaim):
        yield from validate_claim(obj)
    elif isinstance(obj, PersistentVolume):
        yield from validate_volume(obj)
    elif isinstance(obj, StorageClass):
        yield from validate_class(obj)


def validate_claim(claim: PersistentVolumeClaim) -> Problems:
    """Check a claim's access modes, selector, size, and volume mode. Go: `ValidatePersistentVolumeClaimSpec`."""
    if not claim.access_modes:
        yield required("spec.accessModes", "at least 1 access mode is required")
    yield from label_selector_problems(claim.selector, "spec.selector")
    yield from access_mode_problems(claim.access_modes)
    if claim.storage is None:
        yield required(
            "spec.resources[storage]", advice="add a size, as in `resources: {requests: {storage: 1Gi}}`"
        )
    else:
        yield from positive_quantity_problems("spec.resources[storage]", claim.storage)
    if claim.volume_mode not in VOLUME_MODES:
        yield unsupported("spec.volumeMode", claim.volume_mode, VOLUME_MODES)


def validate_volume(volume: PersistentVolume) -> Problems:
    """Check a volume's modes, size, reclaim policy, and source. Go: `ValidatePersistentVolumeSpec`."""
    spec = Fields.of(volume.manifest).child("spec")
    if not volume.access_modes:
        yield required("spec.accessModes")
    yield from access_mode_problems(volume.access_modes)
    if volume.storage is None:
        yield required("spec.capacity", advice="add a size, as in `capacity: {storage: 1Gi}`")
    else:
        yield from positive_quantity_problems("spec.capacity[storage]", volume.storage)
    if volume.reclaim_policy not in RECLAIM_POLICIES:
        yield unsupported("spec.persistentVolumeReclaimPolicy", volume.reclaim_policy, RECLAIM_POLICIES)
    if not any(key not in NON_SOURCE_FIELDS for key in spec.values):
        yield required("spec", "must specify a volume type")
    if volume.volume_mode not in VOLUME_MODES:
        yield unsupported("spec.volumeMode", volume.volume_mode, VOLUME_MODES)


def validate_class(storage_class: StorageClass) -> Problems:
    """Check a StorageClass's provisioner, reclaim policy, and binding mode. Go: `ValidateStorageClass`."""
    if not storage_class.provisioner:
        yield required("provisioner")
    if storage_class.reclaim_policy not in CLASS_RECLAIM_POLICIES:
        yield unsupported("reclaimPolicy", storage_class.reclaim_policy, CLASS_RECLAIM_POLICIES)
    if storage_class.volume_binding_mode not in BINDING_MODES:
        yield unsupported("volumeBindingMode", storage_class.volume_binding_mode or "", BINDING_MODES)


def access_mode_problems(modes: tuple[str, ...]) -> Iterator[Problem]:
    """Check that each access mode is supported, and that ReadWriteOncePod isn't combined with another one."""
    for mode in modes:
        if mode not in ACCESS_MODES:
            yield unsupported("spec.accessModes", mode, ACCESS_MODES)
    known = set(modes) & set(ACCESS_MODES)
    if "ReadWriteOncePod" in known and len(known) > 1:
        yield forbidden("spec.accessModes", "may not use ReadWriteOncePod with other access modes")


def positive_quantity_problems(path: str, quantity: Quantity) -> Problems:
    """Check that a quantity is greater than zero. Go: `ValidatePositiveQuantityValue`."""
    if quantity.sign() <= 0:
        yield invalid(path, str(quantity), "must be greater than zero")
