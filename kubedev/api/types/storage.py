"""Storage objects: PersistentVolumeClaims, PersistentVolumes, StorageClasses, and the CSI objects.

CSI is the Container Storage Interface, which storage drivers implement.

Parsing fills in only the namespace, UID, and volume mode. See `validators.storage` for the other defaults.

Go source: `k8s.io/api/core/v1/types.go`, `k8s.io/api/storage/v1/types.go`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Self

from kubedev.api.field_reader import Fields
from kubedev.api.objects import DEFAULT_NAMESPACE, Labels, Manifest, OwnerReference
from kubedev.api.quantity import Quantity
from kubedev.api.selectors import LabelSelector, NodeSelectorTerm
from kubedev.api.types.pod_volumes import Source, read_sources

__all__ = [
    "CSIDriver",
    "CSINode",
    "CSIStorageCapacity",
    "ClaimReference",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "StorageClass",
    "StorageObject",
    "TopologyRequirement",
    "VolumeAttachment",
]

BETA_CLASS = "volume.beta.kubernetes.io/storage-class"
FILESYSTEM = "Filesystem"
WAIT_FOR_FIRST_CONSUMER = "WaitForFirstConsumer"
DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"


@dataclass(frozen=True, slots=True)
class PersistentVolumeClaim:
    """A request for a volume of at least `storage` bytes.

    `volume_name` is the volume that the claim is bound to. A user can also set this field in advance, to ask for a
    specific volume. `phase` is Pending, Bound, or Lost.
    """

    name: str
    namespace: str = DEFAULT_NAMESPACE
    uid: str = ""
    labels: Labels = field(default_factory=dict)
    annotations: Labels = field(default_factory=dict)
    owner_references: tuple[OwnerReference, ...] = ()
    deletion_timestamp: float | None = None
    access_modes: tuple[str, ...] = ()
    selector: LabelSelector | None = None
    storage: Quantity | None = None
    storage_class_name: str | None = None
    volume_mode: str = FILESYSTEM
    volume_name: str = ""
    volume_attributes_class_name: str = ""
    phase: str = ""
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @property
    def key(self) -> str:
        """The claim's `namespace/name`."""
        return f"{self.namespace}/{self.name}"

    @property
    def storage_class(self) -> str:
        """The name of the claim's StorageClass, or "" if it has none. Go: `GetPersistentVolumeClaimClass`."""
        return self.annotations.get(BETA_CLASS, self.storage_class_name or "")

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata, spec = fields.child("metadata"), fields.child("spec")
        name, namespace = metadata.text("name"), metadata.text("namespace", DEFAULT_NAMESPACE)
        has_class = spec.has("storageClassName")
        return cls(
            name,
            namespace,
            metadata.text("uid", f"{namespace}/{name}"),
            metadata.text_map("labels"),
            metadata.text_map("annotations"),
            tuple(map(OwnerReference.read, metadata.children("ownerReferences"))),
            metadata.time("deletionTimestamp"),
            spec.texts("accessModes"),
            LabelSelector.read(spec, "selector"),
            spec.child("resources").quantities("requests").get("storage"),
            spec.text("storageClassName") if has_class else None,
            spec.text("volumeMode", FILESYSTEM),
            spec.text("volumeName"),
            spec.text("volumeAttributesClassName"),
            fields.child("status").text("phase"),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class ClaimReference:
    """The claim that a volume is reserved for. If `uid` is empty, any claim with that name matches."""

    name: str
    namespace: str = ""
    uid: str = ""


@dataclass(frozen=True, slots=True)
class PersistentVolume:
    """A volume that a claim can be bound to.

    Only a node that matches one of the terms in `node_affinity` can use the volume. If `node_affinity` is None, every
    node can use the volume. `phase` is Pending, Available, Bound, Released, or Failed.
    """

    name: str
    uid: str = ""
    labels: Labels = field(default_factory=dict)
    annotations: Labels = field(default_factory=dict)
    deletion_timestamp: float | None = None
    access_modes: tuple[str, ...] = ()
    storage: Quantity | None = None
    claim_ref: ClaimReference | None = None
    node_affinity: tuple[NodeSelectorTerm, ...] | None = None
    storage_class_name: str = ""
    volume_mode: str = FILESYSTEM
    volume_attributes_class_name: str = ""
    reclaim_policy: str = ""
    sources: Mapping[str, Source] = field(default_factory=dict)
    phase: str = ""
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @property
    def storage_class(self) -> str:
        """The name of the volume's StorageClass, or "" if it has none. Go: `GetPersistentVolumeClass`."""
        return self.annotations.get(BETA_CLASS, self.storage_class_name)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata, spec = fields.child("metadata"), fields.child("spec")
        name, claim = metadata.text("name"), spec.child("claimRef")
        affinity = spec.child("nodeAffinity")
        terms = affinity.child("required").children("nodeSelectorTerms")
        return cls(
            name,
            metadata.text("uid", name),
            metadata.text_map("labels"),
            metadata.text_map("annotations"),
            metadata.time("deletionTimestamp"),
            spec.texts("accessModes"),
            spec.quantities("capacity").get("storage"),
            ClaimReference(claim.text("name"), claim.text("namespace"), claim.text("uid"))
            if spec.has("claimRef")
            else None,
            tuple(map(NodeSelectorTerm.read, terms)) if affinity.has("required") else None,
            spec.text("storageClassName"),
            spec.text("volumeMode", FILESYSTEM),
            spec.text("volumeAttributesClassName"),
            spec.text("persistentVolumeReclaimPolicy"),
            read_sources(spec),
            fields.child("status").text("phase"),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class TopologyRequirement:
    """A requirement that a node's label `key` has one of the `values`."""

    key: str
    values: tuple[str, ...] = ()

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read an entry of matchLabelExpressions, or raise FieldError."""
        return cls(fields.text("key"), fields.texts("values"))


@dataclass(frozen=True, slots=True)
class StorageClass:
    """A class of volumes, which says how they are provisioned and when they are bound.

    `volume_binding_mode` is Immediate or WaitForFirstConsumer. A node must match one of the terms in
    `allowed_topologies`. If there are none, every node is allowed.
    """

    name: str
    annotations: Labels = field(default_factory=dict)
    provisioner: str = ""
    volume_binding_mode: str | None = None
    allowed_topologies: tuple[tuple[TopologyRequirement, ...], ...] = ()
    reclaim_policy: str = ""
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @property
    def is_default(self) -> bool:
        """Whether this class is used for claims that don't specify one."""
        return self.annotations.get(DEFAULT_CLASS) == "true"

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata = fields.child("metadata")
        return cls(
            metadata.text("name"),
            metadata.text_map("annotations"),
            fields.text("provisioner"),
            fields.text("volumeBindingMode") or None,
            tuple(
                tuple(map(TopologyRequirement.read, term.children("matchLabelExpressions")))
                for term in fields.children("allowedTopologies")
            ),
            fields.text("reclaimPolicy"),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class CSINode:
    """A node's CSI drivers.

    `drivers` has (name, limit) pairs. The limit is the number of volumes that the driver can attach, or None if the
    driver reports no limit.
    """

    name: str
    annotations: Labels = field(default_factory=dict)
    drivers: tuple[tuple[str, int | None], ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata = fields.child("metadata")
        return cls(
            metadata.text("name"),
            metadata.text_map("annotations"),
            tuple(
                (driver.text("name"), driver.child("allocatable").optional_integer("count"))
                for driver in fields.child("spec").children("drivers")
            ),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class CSIDriver:
    """A CSI driver. If `storage_capacity` is true, the scheduler checks the driver's CSIStorageCapacity objects."""

    name: str
    storage_capacity: bool = False
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        return cls(
            fields.child("metadata").text("name"),
            fields.child("spec").boolean("storageCapacity"),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class CSIStorageCapacity:
    """How much storage of one class a driver can still provision for the nodes that match `node_topology`.

    Without `node_topology`, the object applies to no node. If neither `capacity` nor `maximum_volume_size` is set,
    no storage is available.
    """

    name: str
    namespace: str = DEFAULT_NAMESPACE
    storage_class_name: str = ""
    capacity: Quantity | None = None
    maximum_volume_size: Quantity | None = None
    node_topology: LabelSelector | None = None
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @property
    def volume_limit(self) -> Quantity | None:
        """The largest possible volume, which is `maximum_volume_size` or else `capacity`. Go: `volumeLimit`."""
        return self.capacity if self.maximum_volume_size is None else self.maximum_volume_size

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata = fields.child("metadata")
        return cls(
            metadata.text("name"),
            metadata.text("namespace", DEFAULT_NAMESPACE),
            fields.text("storageClassName"),
            _quantity(fields, "capacity"),
            _quantity(fields, "maximumVolumeSize"),
            LabelSelector.read(fields, "nodeTopology"),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class VolumeAttachment:
    """A request to attach a volume to a node. `persistent_volume_name` is None for an inline volume."""

    name: str
    attacher: str = ""
    node_name: str = ""
    persistent_volume_name: str | None = None
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        spec = fields.child("spec")
        source = spec.child("source")
        has_name = source.has("persistentVolumeName")
        return cls(
            fields.child("metadata").text("name"),
            spec.text("attacher"),
            spec.text("nodeName"),
            source.text("persistentVolumeName") if has_name else None,
            manifest,
        )


StorageObject = (
    PersistentVolumeClaim
    | PersistentVolume
    | StorageClass
    | CSINode
    | CSIDriver
    | CSIStorageCapacity
    | VolumeAttachment
)


def _quantity(fields: Fields, key: str) -> Quantity | None:
    """Read a quantity, or return None if the field isn't set."""
    return fields.quantity(key) if fields.has(key) else None
