"""The Dynamic Resource Allocation types that request devices: DeviceClass, ResourceClaim and ResourceClaimTemplate.

The same classes represent every API version. Each `unmodeled` attribute holds the manifest's fields that kubedev
doesn't simulate, exactly as they were written.

Go source: `k8s.io/api/resource/v1/types.go`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Self

from kubedev.api.field_reader import Fields
from kubedev.api.objects import DEFAULT_NAMESPACE, Labels, Manifest, OwnerReference
from kubedev.api.selectors import NodeSelectorTerm
from kubedev.api.types.resource_slices import DeviceID, ResourceSlice, other_fields, read_terms

__all__ = [
    "ALL",
    "EXACT_COUNT",
    "AllocationResult",
    "ClaimSpec",
    "ConsumerReference",
    "DeviceClass",
    "DeviceConfiguration",
    "DeviceConstraint",
    "DeviceObject",
    "DeviceRequest",
    "DeviceResult",
    "ResourceClaim",
    "ResourceClaimTemplate",
]

EXACT_COUNT, ALL = "ExactCount", "All"
REQUEST_FIELDS = ("deviceClassName", "selectors", "allocationMode", "count", "adminAccess")


@dataclass(frozen=True, slots=True)
class DeviceConfiguration:
    """Opaque parameters for a driver. If `requests` is empty, they apply to all requests.

    In a claim's allocation result, `source` says where the parameters came from. It is "FromClass" for the DeviceClass,
    or "FromClaim" for the claim.
    """

    driver: str = ""
    parameters: Any = None
    requests: tuple[str, ...] = ()
    source: str = ""

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read one entry of a `config` list, or raise FieldError."""
        opaque = fields.child("opaque")
        parameters = opaque.values.get("parameters")
        return cls(opaque.text("driver"), parameters, fields.texts("requests"), fields.text("source"))


@dataclass(frozen=True, slots=True)
class DeviceClass:
    """A class of devices. A device belongs to the class if it matches all of the `selectors`.

    Each selector is an expression in CEL (Common Expression Language), or None if the manifest has another kind of
    selector.
    """

    name: str
    selectors: tuple[str | None, ...] = ()
    config: tuple[DeviceConfiguration, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)
    unmodeled: Mapping[str, Any] = field(default_factory=dict, hash=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        spec = fields.child("spec")
        return cls(
            fields.child("metadata").text("name"),
            read_selectors(spec),
            tuple(map(DeviceConfiguration.read, spec.children("config"))),
            manifest,
            other_fields(spec, "selectors", "config"),
        )


@dataclass(frozen=True, slots=True)
class DeviceRequest:
    """A request for devices of one class that match the selectors.

    If `allocation_mode` is ExactCount, `count` is the number of devices. If it is All, the request takes every matching
    device. A request with `first_available` has no class of its own, and lists subrequests in order of preference.
    """

    name: str
    device_class_name: str = ""
    selectors: tuple[str | None, ...] = ()
    allocation_mode: str = ""
    count: int = 0
    admin_access: bool | None = None
    first_available: tuple["DeviceRequest", ...] = ()
    unmodeled: Mapping[str, Any] = field(default_factory=dict, hash=False)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read a request in the layout of any API version, or raise FieldError."""
        body = fields.child("exactly") if fields.has("exactly") else fields
        known = ("name", "exactly", "firstAvailable", *REQUEST_FIELDS)
        return cls(
            fields.text("name"),
            body.text("deviceClassName"),
            read_selectors(body),
            body.text("allocationMode"),
            body.integer("count", bits=64),
            body.boolean("adminAccess") if body.has("adminAccess") else None,
            tuple(map(cls.read, fields.children("firstAvailable"))),
            other_fields(fields, *known) | other_fields(body, *known),
        )

    @property
    def alternatives(self) -> tuple[tuple[str, "DeviceRequest"], ...]:
        """The ways to satisfy the request, as `(full name, request)` pairs.

        These are the subrequests, with names such as `gpu/large`. If there are no subrequests, the only alternative is
        the request itself.
        """
        return tuple(
            (f"{self.name}/{subrequest.name}", subrequest) for subrequest in self.first_available
        ) or ((self.name, self),)


@dataclass(frozen=True, slots=True)
class DeviceConstraint:
    """A rule for the devices allocated to `requests`: they must all have the same value for `match_attribute`.

    If `requests` is empty, the rule applies to all of the claim's requests.
    """

    requests: tuple[str, ...] = ()
    match_attribute: str | None = None
    unmodeled: Mapping[str, Any] = field(default_factory=dict, hash=False)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read a constraint, or raise FieldError."""
        attribute = fields.text("matchAttribute") if fields.has("matchAttribute") else None
        return cls(fields.texts("requests"), attribute, other_fields(fields, "requests", "matchAttribute"))


@dataclass(frozen=True, slots=True)
class ClaimSpec:
    """The devices that a claim asks for."""

    requests: tuple[DeviceRequest, ...] = ()
    constraints: tuple[DeviceConstraint, ...] = ()
    config: tuple[DeviceConfiguration, ...] = ()
    unmodeled: Mapping[str, Any] = field(default_factory=dict, hash=False)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read the spec of a claim, or raise FieldError."""
        devices = fields.child("devices")
        return cls(
            tuple(map(DeviceRequest.read, devices.children("requests"))),
            tuple(map(DeviceConstraint.read, devices.children("constraints"))),
            tuple(map(DeviceConfiguration.read, devices.children("config"))),
            other_fields(fields, "devices") | other_fields(devices, "requests", "constraints", "config"),
        )


@dataclass(frozen=True, slots=True)
class DeviceResult:
    """A device that was allocated to a request. If `admin_access` is true, other claims may use the device too."""

    request: str
    driver: str
    pool: str
    device: str
    admin_access: bool | None = None

    @property
    def id(self) -> DeviceID:
        """The device's cluster-wide ID."""
        return DeviceID(self.driver, self.pool, self.device)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read a result, or raise FieldError."""
        access = fields.boolean("adminAccess") if fields.has("adminAccess") else None
        request, driver, pool, device = map(fields.text, ("request", "driver", "pool", "device"))
        return cls(request, driver, pool, device, access)


@dataclass(frozen=True, slots=True)
class AllocationResult:
    """The devices allocated to a claim.

    `node_selector` matches the nodes that can use the devices. If it is None, all nodes can.
    """

    devices: tuple[DeviceResult, ...] = ()
    config: tuple[DeviceConfiguration, ...] = ()
    node_selector: tuple[NodeSelectorTerm, ...] | None = None

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read an allocation, or raise FieldError."""
        devices = fields.child("devices")
        return cls(
            tuple(map(DeviceResult.read, devices.children("results"))),
            tuple(map(DeviceConfiguration.read, devices.children("config"))),
            read_terms(fields, "nodeSelector"),
        )


@dataclass(frozen=True, slots=True)
class ConsumerReference:
    """A pod that a claim is reserved for."""

    resource: str
    name: str
    uid: str


@dataclass(frozen=True, slots=True)
class ResourceClaim:
    """A claim for devices, with its allocation and the pods that it is reserved for."""

    name: str
    namespace: str = DEFAULT_NAMESPACE
    uid: str = ""
    labels: Labels = field(default_factory=dict)
    annotations: Labels = field(default_factory=dict)
    owner_references: tuple[OwnerReference, ...] = ()
    finalizers: tuple[str, ...] = ()
    deletion_timestamp: float | None = None
    spec: ClaimSpec = ClaimSpec()
    allocation: AllocationResult | None = None
    reserved_for: tuple[ConsumerReference, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @property
    def key(self) -> str:
        """The claim's `namespace/name`."""
        return f"{self.namespace}/{self.name}"

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata, status = fields.child("metadata"), fields.child("status")
        name, namespace = metadata.text("name"), metadata.text("namespace", DEFAULT_NAMESPACE)
        return cls(
            name,
            namespace,
            metadata.text("uid", f"{namespace}/{name}"),
            metadata.text_map("labels"),
            metadata.text_map("annotations"),
            tuple(map(OwnerReference.read, metadata.children("ownerReferences"))),
            metadata.texts("finalizers"),
            metadata.time("deletionTimestamp"),
            ClaimSpec.read(fields.child("spec")),
            AllocationResult.read(status.child("allocation")) if status.has("allocation") else None,
            tuple(
                ConsumerReference(consumer.text("resource"), consumer.text("name"), consumer.text("uid"))
                for consumer in status.children("reservedFor")
            ),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class ResourceClaimTemplate:
    """A template for claims. Each pod that refers to it gets its own ResourceClaim."""

    name: str
    namespace: str = DEFAULT_NAMESPACE
    labels: Labels = field(default_factory=dict)
    annotations: Labels = field(default_factory=dict)
    spec: ClaimSpec = ClaimSpec()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata, spec = fields.child("metadata"), fields.child("spec")
        claim_metadata = spec.child("metadata")
        return cls(
            metadata.text("name"),
            metadata.text("namespace", DEFAULT_NAMESPACE),
            claim_metadata.text_map("labels"),
            claim_metadata.text_map("annotations"),
            ClaimSpec.read(spec.child("spec")),
            manifest,
        )


DeviceObject = ResourceClaim | ResourceClaimTemplate | DeviceClass | ResourceSlice


def read_selectors(fields: Fields) -> tuple[str | None, ...]:
    """Return the CEL expression of each selector, or None for a selector of another kind."""
    expressions = []
    for selector in fields.children("selectors"):
        expressions.append(selector.child("cel").text("expression") if selector.has("cel") else None)
    return tuple(expressions)
