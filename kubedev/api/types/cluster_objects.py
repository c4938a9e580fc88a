"""Objects that apply to groups of pods: Namespaces, Services, workloads, PodDisruptionBudgets, and PriorityClasses.

They follow the same conventions as the pods and nodes in `api.objects`.
"""

from dataclasses import dataclass, field
from typing import Self

from kubedev.api.field_reader import Fields
from kubedev.api.objects import DEFAULT_NAMESPACE, Labels, Manifest
from kubedev.api.selectors import LabelSelector

__all__ = ["Namespace", "PodDisruptionBudget", "PriorityClass", "Service", "Workload"]


@dataclass(frozen=True, slots=True)
class Namespace:
    """A namespace, with the labels that namespace selectors match against."""

    name: str
    labels: Labels = field(default_factory=dict)
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        metadata = Fields.of(manifest).child("metadata")
        return cls(metadata.text("name"), metadata.text_map("labels"), manifest)


@dataclass(frozen=True, slots=True)
class Service:
    """A Service. It matters to the scheduler, which by default spreads out the pods that a Service selects."""

    name: str
    namespace: str = DEFAULT_NAMESPACE
    selector: Labels = field(default_factory=dict)
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        fields = Fields.of(manifest)
        metadata = fields.child("metadata")
        namespace = metadata.text("namespace", DEFAULT_NAMESPACE)
        return cls(metadata.text("name"), namespace, fields.child("spec").text_map("selector"), manifest)


@dataclass(frozen=True, slots=True)
class Workload:
    """An object that creates pods, such as a Deployment, StatefulSet, DaemonSet, ReplicationController, or Job."""

    kind: str
    name: str
    namespace: str = DEFAULT_NAMESPACE
    selector: LabelSelector | None = None
    replicas: int = 1
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        fields = Fields.of(manifest)
        metadata, spec, kind = fields.child("metadata"), fields.child("spec"), fields.text("kind")
        if kind == "ReplicationController":
            selector: LabelSelector | None = LabelSelector(spec.text_map("selector"))
        else:
            selector = LabelSelector.read(spec, "selector")
        namespace = metadata.text("namespace", DEFAULT_NAMESPACE)
        return cls(kind, metadata.text("name"), namespace, selector, spec.integer("replicas", 1), manifest)


@dataclass(frozen=True, slots=True)
class PodDisruptionBudget:
    """A limit on how many of the selected pods can be evicted.

    `disruptions_allowed` is the number of evictions that are still allowed. `disrupted_pods` names the pods whose
    eviction has already been subtracted from that number.
    """

    name: str
    namespace: str = DEFAULT_NAMESPACE
    selector: LabelSelector | None = None
    disruptions_allowed: int = 0
    disrupted_pods: tuple[str, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        fields = Fields.of(manifest)
        metadata, status = fields.child("metadata"), fields.child("status")
        return cls(
            metadata.text("name"),
            metadata.text("namespace", DEFAULT_NAMESPACE),
            LabelSelector.read(fields.child("spec"), "selector"),
            status.integer("disruptionsAllowed"),
            tuple(status.child("disruptedPods").values),
            manifest,
        )


@dataclass(frozen=True, slots=True)
class PriorityClass:
    """A named priority. If `global_default` is true, pods without a class get this one."""

    name: str
    value: int = 0
    global_default: bool = False
    preemption_policy: str = "PreemptLowerPriority"
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        fields = Fields.of(manifest)
        return cls(
            fields.child("metadata").text("name"),
            fields.integer("value"),
            fields.boolean("globalDefault"),
            fields.text("preemptionPolicy", "PreemptLowerPriority"),
            manifest,
        )
