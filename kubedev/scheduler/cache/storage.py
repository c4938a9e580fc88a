"""The scheduler's cache of storage objects, such as PersistentVolumes and their claims.

The scheduler *assumes* its own changes to volumes and claims, which means that it caches the new version before the
API server has confirmed it.

Go source: the volume plugins' listers, and `pkg/scheduler/framework/plugins/volumebinding/assume_cache.go`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from kubedev.api.types.storage import (
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    StorageObject,
    VolumeAttachment,
)

__all__ = ["STORAGE_KINDS", "Storage", "key_of"]

STORAGE_KINDS: Mapping[type, str] = {
    PersistentVolumeClaim: "claims",
    PersistentVolume: "volumes",
    StorageClass: "classes",
    CSINode: "csi_nodes",
    CSIDriver: "csi_drivers",
    CSIStorageCapacity: "capacities",
    VolumeAttachment: "attachments",
}
"""Maps each type of storage object to the field of `Storage` that holds it."""


def key_of(obj: StorageObject) -> str:
    """Return `namespace/name` for a namespaced object, or just the name for any other."""
    namespace = getattr(obj, "namespace", "")
    return f"{namespace}/{obj.name}" if namespace else obj.name


@dataclass(frozen=True, slots=True)
class Storage:
    """Storage objects by name. Claims and capacities are keyed by `namespace/name`.

    `assumed_claims` and `assumed_volumes` hold the scheduler's own changes that no watch event has confirmed yet. The
    VolumeBinding plugin treats those changes as already made.
    """

    claims: Mapping[str, PersistentVolumeClaim] = field(default_factory=dict)
    volumes: Mapping[str, PersistentVolume] = field(default_factory=dict)
    classes: Mapping[str, StorageClass] = field(default_factory=dict)
    csi_nodes: Mapping[str, CSINode] = field(default_factory=dict)
    csi_drivers: Mapping[str, CSIDriver] = field(default_factory=dict)
    capacities: Mapping[str, CSIStorageCapacity] = field(default_factory=dict)
    attachments: Mapping[str, VolumeAttachment] = field(default_factory=dict)
    assumed_claims: Mapping[str, PersistentVolumeClaim] = field(default_factory=dict)
    assumed_volumes: Mapping[str, PersistentVolume] = field(default_factory=dict)

    def claim(self, key: str) -> PersistentVolumeClaim | None:
        """Return a claim by `namespace/name`, preferring the assumed version. Go: `PVCAssumeCache.GetPVC`."""
        return self.assumed_claims.get(key) or self.claims.get(key)

    def volume(self, name: str) -> PersistentVolume | None:
        """Return a volume by name, preferring the assumed version. Go: `PVAssumeCache.GetPV`."""
        return self.assumed_volumes.get(name) or self.volumes.get(name)

    def volumes_of_class(self, name: str) -> tuple[PersistentVolume, ...]:
        """Return a StorageClass's volumes, sorted by name.

        Go: `PVAssumeCache.ListPVs`, which returns them in random order.
        """
        volumes = {**self.volumes, **self.assumed_volumes}
        return tuple(volumes[key] for key in sorted(volumes) if volumes[key].storage_class == name)

    def with_object(self, obj: StorageObject) -> "Storage":
        """Return a copy with an object added or updated. This discards any assumed version of the object."""
        kind = STORAGE_KINDS[type(obj)]
        objects: Mapping[str, StorageObject] = getattr(self, kind)
        return self._changed(kind, {**objects, key_of(obj): obj}).restored(obj)

    def without_object(self, obj: StorageObject) -> "Storage":
        """Return a copy without a deleted object."""
        kind = STORAGE_KINDS[type(obj)]
        objects: Mapping[str, StorageObject] = getattr(self, kind)
        rest = {key: value for key, value in objects.items() if key != key_of(obj)}
        return self._changed(kind, rest).restored(obj)

    def assumed(self, obj: PersistentVolume | PersistentVolumeClaim) -> "Storage":
        """Return a copy with an assumed version of a volume or claim. Go: `AssumeCache.Assume`."""
        kind = f"assumed_{STORAGE_KINDS[type(obj)]}"
        return self._changed(kind, {**getattr(self, kind), key_of(obj): obj})

    def restored(self, obj: StorageObject) -> "Storage":
        """Return a copy without the assumed version of an object. Go: `AssumeCache.Restore`."""
        kind = f"assumed_{STORAGE_KINDS[type(obj)]}"
        objects: Mapping[str, StorageObject] = getattr(self, kind, {})
        if key_of(obj) not in objects:
            return self
        return self._changed(kind, {key: value for key, value in objects.items() if key != key_of(obj)})

    def _changed(self, kind: str, objects: Mapping[str, StorageObject]) -> "Storage":
        changes: dict[str, Any] = {kind: objects}
        return replace(self, **changes)
