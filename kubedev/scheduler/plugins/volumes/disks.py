"""Detect conflicts between disks that pods specify inline, without a claim.

Go source: `pkg/scheduler/framework/plugins/volumerestrictions/volume_restrictions.go`.
"""

from kubedev.api.types.pod_volumes import Source, Volume

__all__ = ["disks_conflict", "is_disk"]

DISKS = ("gcePersistentDisk", "awsElasticBlockStore", "iscsi", "rbd")


def is_disk(volume: Volume) -> bool:
    """Return whether the volume is a type of disk that can conflict. Go: `needsRestrictionsCheck`."""
    return any(kind in volume.sources for kind in DISKS)


def disks_conflict(volume: Volume, other: Volume) -> bool:
    """Return whether two pods' volumes refer to the same disk and can't share it. Go: `isVolumeConflict`."""
    return any(
        kind in volume.sources
        and kind in other.sources
        and sources_conflict(kind, volume.sources[kind], other.sources[kind])
        for kind in DISKS
    )


def sources_conflict(kind: str, source: Source, other: Source) -> bool:
    """Return whether two volume sources conflict. Pods can share a read-only disk, unless it is an AWS EBS volume."""
    if kind == "awsElasticBlockStore":
        return bool(source["volumeID"] == other["volumeID"])
    if source["readOnly"] and other["readOnly"]:
        return False
    if kind == "gcePersistentDisk":
        return bool(source["pdName"] == other["pdName"])
    if kind == "iscsi":
        return bool(source["iqn"] == other["iqn"])
    same_image = all(source[setting] == other[setting] for setting in ("pool", "image"))
    return same_image and not set(source["monitors"]).isdisjoint(other["monitors"])
