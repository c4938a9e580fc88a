"""The types for label selectors, node and pod affinity, taints, tolerations, and topology spread constraints.

This module only holds the data. `api.matching` and the scheduler's plugins do the matching. The `read` methods check
only each field's type, so an unknown operator is accepted here and dealt with during matching.

Go source: `k8s.io/api/core/v1/types.go` and `k8s.io/apimachinery/pkg/apis/meta/v1/types.go`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Self

from kubedev.api.field_reader import Fields

__all__ = [
    "Affinity",
    "LabelSelector",
    "LabelSelectorRequirement",
    "NodeAffinity",
    "NodeSelectorRequirement",
    "NodeSelectorTerm",
    "PodAffinity",
    "PodAffinityTerm",
    "PreferredSchedulingTerm",
    "Taint",
    "Toleration",
    "TopologySpreadConstraint",
    "WeightedPodAffinityTerm",
]

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"


@dataclass(frozen=True, slots=True)
class LabelSelectorRequirement:
    """A condition on a label. The operator is In, NotIn, Exists, or DoesNotExist."""

    key: str
    operator: str
    values: tuple[str, ...] = ()

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(fields.text("key"), fields.text("operator"), fields.texts("values"))


@dataclass(frozen=True, slots=True)
class LabelSelector:
    """Labels and expressions that must all match.

    An empty selector matches everything. A missing selector, which is stored as None, matches nothing.
    """

    match_labels: Mapping[str, str] = field(default_factory=dict)
    match_expressions: tuple[LabelSelectorRequirement, ...] = ()

    @classmethod
    def read(cls, fields: Fields, key: str) -> Self | None:
        """Read the selector in a field, or return None if the field isn't set."""
        if not fields.has(key):
            return None
        child = fields.child(key)
        expressions = tuple(map(LabelSelectorRequirement.read, child.children("matchExpressions")))
        return cls(child.text_map("matchLabels"), expressions)


@dataclass(frozen=True, slots=True)
class NodeSelectorRequirement:
    """A condition on a node's label or field. The operator is In, NotIn, Exists, DoesNotExist, Gt, or Lt."""

    key: str
    operator: str
    values: tuple[str, ...] = ()

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(fields.text("key"), fields.text("operator"), fields.texts("values"))


@dataclass(frozen=True, slots=True)
class NodeSelectorTerm:
    """Requirements that must all hold for a node. The only key that `match_fields` supports is `metadata.name`."""

    match_expressions: tuple[NodeSelectorRequirement, ...] = ()
    match_fields: tuple[NodeSelectorRequirement, ...] = ()

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            tuple(map(NodeSelectorRequirement.read, fields.children("matchExpressions"))),
            tuple(map(NodeSelectorRequirement.read, fields.children("matchFields"))),
        )


@dataclass(frozen=True, slots=True)
class PreferredSchedulingTerm:
    """A term that adds its weight (1 to 100) to the score of each node that it matches."""

    weight: int
    preference: NodeSelectorTerm

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(fields.integer("weight"), NodeSelectorTerm.read(fields.child("preference")))


@dataclass(frozen=True, slots=True)
class NodeAffinity:
    """The nodes that a pod requires and prefers.

    In each field, None means something different from an empty tuple:

    - A node must match at least one of the `required` terms, so no node matches an empty tuple. If `required` is None,
      every node is allowed.
    - If `preferred` is empty, every node scores 0. If it is None, scoring is skipped.
    """

    required: tuple[NodeSelectorTerm, ...] | None = None
    preferred: tuple[PreferredSchedulingTerm, ...] | None = None

    @classmethod
    def read(cls, fields: Fields) -> Self:
        terms = fields.child(REQUIRED).children("nodeSelectorTerms")
        return cls(
            tuple(map(NodeSelectorTerm.read, terms)) if fields.has(REQUIRED) else None,
            tuple(map(PreferredSchedulingTerm.read, fields.children(PREFERRED)))
            if fields.has(PREFERRED)
            else None,
        )


@dataclass(frozen=True, slots=True)
class PodAffinityTerm:
    """A term that selects pods by namespace and labels.

    `topology_key` is a node label. Nodes with the same value for it, such as the same zone, count as one location.
    """

    topology_key: str
    label_selector: LabelSelector | None = None
    namespaces: tuple[str, ...] = ()
    namespace_selector: LabelSelector | None = None
    match_label_keys: tuple[str, ...] = ()
    mismatch_label_keys: tuple[str, ...] = ()

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            fields.text("topologyKey"),
            LabelSelector.read(fields, "labelSelector"),
            fields.texts("namespaces"),
            LabelSelector.read(fields, "namespaceSelector"),
            fields.texts("matchLabelKeys"),
            fields.texts("mismatchLabelKeys"),
        )


@dataclass(frozen=True, slots=True)
class WeightedPodAffinityTerm:
    """A term that adds its weight (1 to 100) for each matching pod. For anti-affinity, the weight is subtracted."""

    weight: int
    pod_affinity_term: PodAffinityTerm

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(fields.integer("weight"), PodAffinityTerm.read(fields.child("podAffinityTerm")))


@dataclass(frozen=True, slots=True)
class PodAffinity:
    """The terms of a pod's `podAffinity` or `podAntiAffinity`. All of the required terms must be satisfied."""

    required: tuple[PodAffinityTerm, ...] = ()
    preferred: tuple[WeightedPodAffinityTerm, ...] = ()

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            tuple(map(PodAffinityTerm.read, fields.children(REQUIRED))),
            tuple(map(WeightedPodAffinityTerm.read, fields.children(PREFERRED))),
        )


@dataclass(frozen=True, slots=True)
class Affinity:
    """A pod's rules about which nodes it runs on, and which pods it runs near."""

    node_affinity: NodeAffinity | None = None
    pod_affinity: PodAffinity | None = None
    pod_anti_affinity: PodAffinity | None = None

    @classmethod
    def read(cls, fields: Fields) -> Self:
        def part(key: str) -> PodAffinity | None:
            return PodAffinity.read(fields.child(key)) if fields.has(key) else None

        node = NodeAffinity.read(fields.child("nodeAffinity")) if fields.has("nodeAffinity") else None
        return cls(node, part("podAffinity"), part("podAntiAffinity"))


@dataclass(frozen=True, slots=True)
class Taint:
    """A mark that makes a node repel pods. The effect is NoSchedule, PreferNoSchedule, or NoExecute."""

    key: str
    value: str = ""
    effect: str = ""

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(fields.text("key"), fields.text("value"), fields.text("effect"))


@dataclass(frozen=True, slots=True)
class Toleration:
    """A rule that lets a pod ignore matching taints.

    The operator is Exists or Equal, and defaults to Equal if empty. An empty key or effect matches all keys or effects.
    """

    key: str = ""
    operator: str = ""
    value: str = ""
    effect: str = ""
    toleration_seconds: int | None = None

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            fields.text("key"),
            fields.text("operator"),
            fields.text("value"),
            fields.text("effect"),
            fields.optional_integer("tolerationSeconds", bits=64),
        )


@dataclass(frozen=True, slots=True)
class TopologySpreadConstraint:
    """A limit (`max_skew`) on how unevenly matching pods can be spread across domains, such as zones.

    A domain is a group of nodes that have the same value for the label `topology_key`.
    """

    max_skew: int
    topology_key: str
    when_unsatisfiable: str
    label_selector: LabelSelector | None = None
    min_domains: int | None = None
    node_affinity_policy: str | None = None
    node_taints_policy: str | None = None
    match_label_keys: tuple[str, ...] = ()

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            fields.integer("maxSkew"),
            fields.text("topologyKey"),
            fields.text("whenUnsatisfiable"),
            LabelSelector.read(fields, "labelSelector"),
            fields.optional_integer("minDomains"),
            fields.text("nodeAffinityPolicy") or None,
            fields.text("nodeTaintsPolicy") or None,
            fields.texts("matchLabelKeys"),
        )
