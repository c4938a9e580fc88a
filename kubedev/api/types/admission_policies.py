"""RuntimeClass and LimitRange. Like PriorityClass, these are policies that can change a pod when it is created."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Self

from kubedev.api.field_reader import Fields
from kubedev.api.objects import DEFAULT_NAMESPACE, Labels, Manifest, ResourceList
from kubedev.api.selectors import Toleration
from kubedev.api.types.cluster_objects import PriorityClass

__all__ = ["AdmissionPolicy", "LimitRange", "LimitRangeItem", "RuntimeClass", "merge_policies"]


@dataclass(frozen=True, slots=True)
class RuntimeClass:
    """A container runtime, with the overhead, node selector, and tolerations that it adds to its pods."""

    name: str
    overhead: ResourceList = field(default_factory=dict)
    node_selector: Labels = field(default_factory=dict)
    tolerations: tuple[Toleration, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Read a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        scheduling = fields.child("scheduling")
        return cls(
            fields.child("metadata").text("name"),
            fields.child("overhead").quantities("podFixed"),
            scheduling.text_map("nodeSelector"),
            tuple(map(Toleration.read, scheduling.children("tolerations"))),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class LimitRangeItem:
    """The defaults and bounds for one type of object: Container, Pod, or PersistentVolumeClaim."""

    type: str
    min: ResourceList = field(default_factory=dict)
    max: ResourceList = field(default_factory=dict)
    default: ResourceList = field(default_factory=dict)
    default_request: ResourceList = field(default_factory=dict)
    max_ratio: ResourceList = field(default_factory=dict)

    @classmethod
    def read(cls, fields: Fields) -> Self:
        """Read an entry of `spec.limits` and fill in its defaults. Go: `SetDefaults_LimitRangeItem`."""
        minimum, maximum = fields.quantities("min"), fields.quantities("max")
        default, request = fields.quantities("default"), fields.quantities("defaultRequest")
        if fields.text("type") == "Container":
            default = {**maximum, **default}
            request = {**minimum, **default, **request}
        return cls(
            fields.text("type"), minimum, maximum, default, request, fields.quantities("maxLimitRequestRatio")
        )


@dataclass(frozen=True, slots=True)
class LimitRange:
    """The default requests and limits in a namespace, and the bounds on them."""

    name: str
    namespace: str = DEFAULT_NAMESPACE
    limits: tuple[LimitRangeItem, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Read a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata = fields.child("metadata")
        limits = tuple(map(LimitRangeItem.read, fields.child("spec").children("limits")))
        return cls(metadata.text("name"), metadata.text("namespace", DEFAULT_NAMESPACE), limits, manifest)


AdmissionPolicy = PriorityClass | RuntimeClass | LimitRange


def merge_policies(*groups: Iterable[object]) -> tuple[AdmissionPolicy, ...]:
    """Return the admission policies among these objects.

    If several policies have the same kind, namespace and name, only the last one is kept.
    """
    policies = (obj for group in groups for obj in group if isinstance(obj, AdmissionPolicy))
    return tuple(
        {
            (type(policy), getattr(policy, "namespace", ""), policy.name): policy for policy in policies
        }.values()
    )
