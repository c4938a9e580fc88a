"""ResourceSlices, which Dynamic Resource Allocation drivers use to publish their devices.

The same classes represent every API version.

Go source: `k8s.io/api/resource/v1/types.go`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Self

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Manifest, OwnerReference
from kubedev.api.quantity import Quantity
from kubedev.api.selectors import NodeSelectorTerm

__all__ = [
    "API_VERSIONS",
    "V1",
    "V1BETA1",
    "V1BETA2",
    "BasicDevice",
    "Device",
    "DeviceAttribute",
    "DeviceID",
    "ResourcePool",
    "ResourceSlice",
    "is_v1beta1",
    "other_fields",
    "read_terms",
]

V1BETA1, V1BETA2, V1 = API_VERSIONS = (
    "resource.k8s.io/v1beta1",
    "resource.k8s.io/v1beta2",
    "resource.k8s.io/v1",
)
"""The API versions that kubedev reads. v1beta2 and v1 have the same layout."""


@dataclass(frozen=True, slots=True, order=True)
class DeviceID:
    """Identifies a device within a cluster."""

    driver: str
    pool: str
    device: str

    def __str__(self) -> str:
        return f"{self.driver}/{self.pool}/{self.device}"


@dataclass(frozen=True, slots=True)
class DeviceAttribute:
    """A property of a device. `kind` is int, bool, string or version, or empty if none of those is set."""

    kind: str = ""
    value: int | bool | str | None = None

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read an attribute, or raise FieldError. If several types of value are set, the first one wins."""
        if fields.has("int"):
            return cls("int", fields.integer("int", bits=64))
        if fields.has("bool"):
            return cls("bool", fields.boolean("bool"))
        kind = next((kind for kind in ("string", "version") if fields.has(kind)), "")
        return cls(kind, fields.text(kind)) if kind else cls()


@dataclass(frozen=True, slots=True)
class BasicDevice:
    """A device's attributes and capacities.

    Their names have the form `domain/name`. If the domain is left out, it defaults to the driver's name.
    """

    attributes: Mapping[str, DeviceAttribute] = field(default_factory=dict)
    capacity: Mapping[str, Quantity] = field(default_factory=dict)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read a device, or raise FieldError."""
        attributes, capacity = fields.child("attributes"), fields.child("capacity")
        return cls(
            {name: DeviceAttribute.read(attributes.child(name)) for name in attributes.values},
            {name: capacity.child(name).quantity("value") for name in capacity.values},
        )


@dataclass(frozen=True, slots=True)
class Device:
    """One device of a slice. `basic` holds its attributes and capacities, and is None if a v1beta1 device omits it.

    `unmodeled` holds the fields that kubedev doesn't simulate, such as `taints`, exactly as they were written.
    """

    name: str
    basic: BasicDevice | None = None
    unmodeled: Mapping[str, Any] = field(default_factory=dict, hash=False)

    @classmethod
    def read(cls, fields: Fields, nested: bool = True) -> Self:
        """Read a device, or raise FieldError. If `nested` is true, its properties are under `basic`, as in v1beta1."""
        outside = other_fields(fields, "name", "basic") if nested else {}
        unmodeled = {f"{name} outside of basic": value for name, value in outside.items()}
        if nested and not fields.has("basic"):
            return cls(fields.text("name"), None, unmodeled)
        body = fields.child("basic") if nested else fields
        unmodeled |= other_fields(body, "name", "attributes", "capacity")
        for group, known in (("attributes", ("int", "bool", "string", "version")), ("capacity", ("value",))):
            entries = body.child(group)
            extra_fields = {name: other_fields(entries.child(name), *known) for name in entries.values}
            if extra_fields := {name: extras for name, extras in extra_fields.items() if extras}:
                unmodeled[group] = extra_fields
        return cls(fields.text("name"), BasicDevice.read(body), unmodeled)


@dataclass(frozen=True, slots=True)
class ResourcePool:
    """The pool of devices that a slice belongs to.

    A driver increases `generation` when it changes the pool. The pool is complete once `resource_slice_count`
    slices of that generation exist.
    """

    name: str
    generation: int = 0
    resource_slice_count: int = 0

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read a pool, or raise FieldError."""
        count = fields.integer("resourceSliceCount", bits=64)
        return cls(fields.text("name"), fields.integer("generation", bits=64), count)


@dataclass(frozen=True, slots=True)
class ResourceSlice:
    """Devices that a driver publishes for one node, for all nodes, or for the nodes that a selector matches."""

    name: str
    driver: str = ""
    pool: ResourcePool = ResourcePool("")
    node_name: str = ""
    all_nodes: bool = False
    node_selector: tuple[NodeSelectorTerm, ...] | None = None
    devices: tuple[Device, ...] = ()
    owner_references: tuple[OwnerReference, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)
    unmodeled: Mapping[str, Any] = field(default_factory=dict, hash=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata, spec = fields.child("metadata"), fields.child("spec")
        return cls(
            metadata.text("name"),
            spec.text("driver"),
            ResourcePool.read(spec.child("pool")),
            spec.text("nodeName"),
            spec.boolean("allNodes"),
            read_terms(spec, "nodeSelector"),
            tuple(Device.read(device, is_v1beta1(manifest)) for device in spec.children("devices")),
            tuple(map(OwnerReference.read, metadata.children("ownerReferences"))),
            manifest,
            other_fields(spec, "driver", "pool", "nodeName", "allNodes", "nodeSelector", "devices"),
        )


def is_v1beta1(manifest: Manifest) -> bool:
    """Return whether a manifest uses the v1beta1 layout, which differs from later versions in two ways.

    In a v1beta1 ResourceSlice, a device's properties are nested under `basic`. In a v1beta1 ResourceClaim, the fields
    of a device request aren't nested under `exactly`.
    """
    return manifest.get("apiVersion") not in (V1BETA2, V1)


def other_fields(fields: Fields, *known: str) -> dict[str, Any]:
    """Return the fields that are set and aren't among `known`. Empty values and `false` count as unset."""
    return {
        str(name): value
        for name, value in fields.values.items()
        if name not in known and value is not False and value not in (None, "", [], {})
    }


def read_terms(fields: Fields, key: str) -> tuple[NodeSelectorTerm, ...] | None:
    """Return the terms of a node selector, or None if the field isn't set."""
    if not fields.has(key):
        return None
    return tuple(map(NodeSelectorTerm.read, fields.child(key).children("nodeSelectorTerms")))
