"""The parts of a pod's volumes that affect scheduling.

These are PersistentVolumeClaims, and disks that limit which nodes the pod can run on.

Go source: `k8s.io/api/core/v1/types.go: Volume, VolumeSource`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Self

from kubedev.api.field_reader import Fields

__all__ = ["Source", "Volume", "read_sources"]

Source = Mapping[str, Any]
"""The settings of a volume source that affect scheduling, under their names in the manifest."""

SETTINGS = {
    "gcePersistentDisk": "pdName:text readOnly:boolean",
    "awsElasticBlockStore": "volumeID:text readOnly:boolean",
    "azureDisk": "diskURI:text kind:text",
    "cinder": "volumeID:text",
    "portworxVolume": "volumeID:text",
    "iscsi": "iqn:text readOnly:boolean",
    "rbd": "monitors:texts pool:text image:text readOnly:boolean",
    "csi": "driver:text volumeHandle:text",
    "azureFile": "",
    "vsphereVolume": "",
}
"""The volume sources that affect scheduling, and their settings.

Each setting is written as `name:method`. For example, `readOnly:boolean` is read with `fields.boolean("readOnly")`.
"""


@dataclass(frozen=True, slots=True)
class Volume:
    """A pod's volume.

    `claim_name` is set for a PersistentVolumeClaim, and `claim_template` for a generic ephemeral volume. `sources` has
    the settings of the other volume types, such as `csi` or `iscsi`.
    """

    name: str
    claim_name: str | None = None
    claim_template: Mapping[str, Any] | None = None
    sources: Mapping[str, Source] = field(default_factory=dict)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read an entry of spec.volumes, or raise FieldError."""
        claim = fields.child("persistentVolumeClaim")
        ephemeral = fields.child("ephemeral")
        return cls(
            fields.text("name"),
            claim.text("claimName") if fields.has("persistentVolumeClaim") else None,
            ephemeral.child("volumeClaimTemplate").values if fields.has("ephemeral") else None,
            read_sources(fields),
        )


def read_sources(fields: Fields) -> dict[str, Source]:
    """Read the sources that affect scheduling from a pod's volume or a PersistentVolume's spec."""
    return {
        kind: {
            name: getattr(fields.child(kind), method)(name)
            for name, _, method in (setting.partition(":") for setting in settings.split())
        }
        for kind, settings in SETTINGS.items()
        if fields.has(kind)
    }
