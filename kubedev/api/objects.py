"""Pods and nodes, parsed from manifests (dicts in Kubernetes' JSON form).

Fields have Kubernetes' names in snake_case, and times are Unix timestamps in seconds. Parsing fills in only the
basic defaults, such as the `default` namespace, a UID of `namespace/name`, and the scheduler name. See `defaults`
and `validators` for the rest. Each object keeps its manifest, for code that needs a field that isn't parsed here.
Treat all mappings as read-only.

Go source: `k8s.io/api/core/v1/types.go`.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Self

from kubedev.api.field_reader import Fields
from kubedev.api.quantity import Quantity
from kubedev.api.selectors import Affinity, Taint, Toleration, TopologySpreadConstraint
from kubedev.api.summaries import label_lines, summarize
from kubedev.api.types.pod_resources import PodLevelResources, Resize
from kubedev.api.types.pod_volumes import Volume

__all__ = [
    "Condition",
    "Container",
    "ContainerImage",
    "ContainerPort",
    "Labels",
    "Manifest",
    "Node",
    "OwnerReference",
    "Pod",
    "PodResourceClaim",
    "ResourceList",
    "resizable_requests",
]

Manifest = Mapping[str, Any]
ResourceList = Mapping[str, Quantity]
Labels = Mapping[str, str]

DEFAULT_NAMESPACE = "default"
DEFAULT_SCHEDULER = "default-scheduler"


@dataclass(frozen=True, slots=True)
class ContainerPort:
    """A container's port. A `host_port` of 0 means that no port on the node is used."""

    container_port: int = 0
    host_port: int = 0
    protocol: str = "TCP"
    host_ip: str = ""

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            fields.integer("containerPort"),
            fields.integer("hostPort"),
            fields.text("protocol", "TCP"),
            fields.text("hostIP"),
        )


@dataclass(frozen=True, slots=True)
class Container:
    """An app container, init container, or sidecar.

    `envs` has the name and literal value of each environment variable, in order. `claims` has `(claim, request)` pairs,
    where `claim` is a name from the pod's `resourceClaims`. An empty `request` means all of that claim's requests.
    """

    name: str
    image: str = ""
    requests: ResourceList = field(default_factory=dict)
    limits: ResourceList = field(default_factory=dict)
    restart_policy: str | None = None
    ports: tuple[ContainerPort, ...] = ()
    envs: tuple[tuple[str, str], ...] = ()
    claims: tuple[tuple[str, str], ...] = ()

    @property
    def restartable(self) -> bool:
        """Whether this is a sidecar, which is an init container that keeps running."""
        return self.restart_policy == "Always"

    @classmethod
    def read(cls, fields: Fields) -> Self:
        resources = fields.child("resources")
        return cls(
            fields.text("name"),
            fields.text("image"),
            resources.quantities("requests"),
            resources.quantities("limits"),
            fields.text("restartPolicy") or None,
            tuple(map(ContainerPort.read, fields.children("ports"))),
            tuple((env.text("name"), env.text("value")) for env in fields.children("env")),
            tuple((claim.text("name"), claim.text("request")) for claim in resources.children("claims")),
        )


@dataclass(frozen=True, slots=True)
class OwnerReference:
    """A reference to an object's owner. `controller` is true for the owner that manages the object."""

    kind: str
    name: str
    uid: str = ""
    api_version: str = ""
    controller: bool = False

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            fields.text("kind"),
            fields.text("name"),
            fields.text("uid"),
            fields.text("apiVersion"),
            fields.boolean("controller"),
        )


@dataclass(frozen=True, slots=True)
class PodResourceClaim:
    """An entry of `spec.resourceClaims`, which refers to an existing claim or to a template for a new one."""

    name: str
    resource_claim_name: str | None = None
    resource_claim_template_name: str | None = None

    @classmethod
    def read(cls, fields: Fields) -> Self:
        is_set = fields.has("resourceClaimName"), fields.has("resourceClaimTemplateName")
        return cls(
            fields.text("name"),
            fields.text("resourceClaimName") if is_set[0] else None,
            fields.text("resourceClaimTemplateName") if is_set[1] else None,
        )


@dataclass(frozen=True, slots=True)
class Condition:
    """A condition of a pod or node. `status` is "True", "False", or "Unknown"."""

    type: str
    status: str
    reason: str = ""
    message: str = ""
    last_transition_time: float | None = None

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(
            fields.text("type"),
            fields.text("status"),
            fields.text("reason"),
            fields.text("message"),
            fields.time("lastTransitionTime"),
        )


@dataclass(frozen=True, slots=True)
class Pod:
    """A pod, with the parts of its metadata, spec, and status that kubedev uses.

    `priority` is None until admission has resolved the pod's PriorityClass.

    `resource_claim_statuses` maps each name in `resource_claims` to the claim that was created for it, or to None
    if no claim is needed.

    An empty `node_selector` isn't the same as None. The scheduler's NodeAffinity plugin can skip its filter if the
    selector is None, but it still runs the filter if the selector is empty.

    `gates` holds the feature gates that this pod needs and that are on in its cluster (see `defaults.apply_gates`).
    `resources`, `resize`, and the host ports of sidecars are ignored unless their feature is in `gates`.
    """

    name: str
    namespace: str = DEFAULT_NAMESPACE
    uid: str = ""
    labels: Labels = field(default_factory=dict)
    annotations: Labels = field(default_factory=dict)
    owner_references: tuple[OwnerReference, ...] = ()
    resource_version: str = ""
    creation_timestamp: float | None = None
    deletion_timestamp: float | None = None
    containers: tuple[Container, ...] = ()
    init_containers: tuple[Container, ...] = ()
    overhead: ResourceList = field(default_factory=dict)
    restart_policy: str = "Always"
    node_name: str = ""
    node_selector: Labels | None = None
    affinity: Affinity | None = None
    tolerations: tuple[Toleration, ...] = ()
    topology_spread_constraints: tuple[TopologySpreadConstraint, ...] = ()
    priority: int | None = None
    priority_class_name: str = ""
    preemption_policy: str | None = None
    scheduler_name: str = DEFAULT_SCHEDULER
    scheduling_gates: tuple[str, ...] = ()
    host_network: bool = False
    volumes: tuple[Volume, ...] = ()
    resource_claims: tuple[PodResourceClaim, ...] = ()
    resource_claim_statuses: Mapping[str, str | None] = field(default_factory=dict)
    phase: str = ""
    reason: str = ""
    message: str = ""
    start_time: float | None = None
    nominated_node_name: str = ""
    qos_class: str = ""
    conditions: tuple[Condition, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)
    resources: PodLevelResources | None = None
    resize: Resize | None = None
    gates: frozenset[str] = frozenset()

    def __str__(self) -> str:
        optional = {"Reason": self.reason, "Message": self.message, "QoS Class": self.qos_class}
        fields = {
            "Name": self.name,
            "Namespace": self.namespace,
            "Priority": self.priority or 0,
            "Node": self.node_name,
            "Labels": label_lines(self.labels),
            "Status": self.phase or "Pending",
            **{name: value for name, value in optional.items() if value},
            "Init Containers": _container_fields(self.init_containers),
            "Containers": _container_fields(self.containers),
            "Conditions": _condition_fields(self.conditions),
        }
        return summarize(fields)

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(str(self) if len(printer.stack) <= 1 else f"<Pod {self.name}>")

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata, spec, status = fields.child("metadata"), fields.child("spec"), fields.child("status")
        name, namespace = metadata.text("name"), metadata.text("namespace", DEFAULT_NAMESPACE)
        spec_fields = read_pod_spec(spec)
        return cls(
            name=name,
            namespace=namespace,
            uid=metadata.text("uid", f"{namespace}/{name}"),
            labels=metadata.text_map("labels"),
            annotations=metadata.text_map("annotations"),
            owner_references=tuple(map(OwnerReference.read, metadata.children("ownerReferences"))),
            resource_version=metadata.text("resourceVersion"),
            creation_timestamp=metadata.time("creationTimestamp"),
            deletion_timestamp=metadata.time("deletionTimestamp"),
            **spec_fields,
            resize=Resize.read(
                status, resizable_requests(spec_fields["containers"], spec_fields["init_containers"])
            ),
            resource_claim_statuses={
                claim.text("name"): claim.text("resourceClaimName") or None
                for claim in status.children("resourceClaimStatuses")
            },
            phase=status.text("phase"),
            reason=status.text("reason"),
            message=status.text("message"),
            start_time=status.time("startTime"),
            nominated_node_name=status.text("nominatedNodeName"),
            qos_class=status.text("qosClass"),
            conditions=tuple(map(Condition.read, status.children("conditions"))),
            manifest=manifest,
        )


def resizable_requests(
    containers: Iterable[Container], init_containers: Iterable[Container]
) -> dict[str, ResourceList]:
    """Return the requests of the containers that can be resized in place: app containers and sidecars."""
    sidecars = (container for container in init_containers if container.restartable)
    return {container.name: container.requests for container in (*containers, *sidecars)}


def read_pod_spec(spec: Fields) -> dict[str, Any]:
    """Read a pod's spec into keyword arguments for `Pod`."""
    spread = spec.children("topologySpreadConstraints")
    return {
        "containers": tuple(map(Container.read, spec.children("containers"))),
        "init_containers": tuple(map(Container.read, spec.children("initContainers"))),
        "overhead": spec.quantities("overhead"),
        "resources": PodLevelResources.read(spec.child("resources")) if spec.has("resources") else None,
        "restart_policy": spec.text("restartPolicy", "Always"),
        "node_name": spec.text("nodeName"),
        "node_selector": spec.text_map("nodeSelector") if spec.has("nodeSelector") else None,
        "affinity": Affinity.read(spec.child("affinity")) if spec.has("affinity") else None,
        "tolerations": tuple(map(Toleration.read, spec.children("tolerations"))),
        "topology_spread_constraints": tuple(map(TopologySpreadConstraint.read, spread)),
        "priority": spec.optional_integer("priority"),
        "priority_class_name": spec.text("priorityClassName"),
        "preemption_policy": spec.text("preemptionPolicy") or None,
        "scheduler_name": spec.text("schedulerName", DEFAULT_SCHEDULER),
        "scheduling_gates": tuple(gate.text("name") for gate in spec.children("schedulingGates")),
        "host_network": spec.boolean("hostNetwork"),
        "volumes": tuple(map(Volume.read, spec.children("volumes"))),
        "resource_claims": tuple(map(PodResourceClaim.read, spec.children("resourceClaims"))),
    }


@dataclass(frozen=True, slots=True)
class ContainerImage:
    """An image that a node has already pulled, with all of its names."""

    names: tuple[str, ...]
    size_bytes: int = 0

    @classmethod
    def read(cls, fields: Fields) -> Self:
        return cls(fields.texts("names"), fields.integer("sizeBytes", bits=64))


@dataclass(frozen=True, slots=True)
class Node:
    """A node. `allocatable` is the part of its `capacity` that is available to pods."""

    name: str
    labels: Labels = field(default_factory=dict)
    annotations: Labels = field(default_factory=dict)
    taints: tuple[Taint, ...] = ()
    unschedulable: bool = False
    capacity: ResourceList = field(default_factory=dict)
    allocatable: ResourceList = field(default_factory=dict)
    images: tuple[ContainerImage, ...] = ()
    conditions: tuple[Condition, ...] = ()
    manifest: Manifest = field(default_factory=dict, compare=False, repr=False)

    def __str__(self) -> str:
        fields = {
            "Name": self.name,
            "Labels": label_lines(self.labels),
            "Taints": "\n".join(f"{t.key}{f'={t.value}' if t.value else ''}:{t.effect}" for t in self.taints),
            "Unschedulable": str(self.unschedulable).lower(),
            "Conditions": _condition_fields(self.conditions),
            "Capacity": dict(sorted(self.capacity.items())),
            "Allocatable": dict(sorted(self.allocatable.items())),
        }
        return summarize(fields)

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(str(self) if len(printer.stack) <= 1 else f"<Node {self.name}>")

    @classmethod
    def parse(cls, manifest: Manifest) -> Self:
        """Parse a manifest. Raises FieldError if a field has the wrong type."""
        fields = Fields.of(manifest)
        metadata, spec, status = fields.child("metadata"), fields.child("spec"), fields.child("status")
        return cls(
            name=metadata.text("name"),
            labels=metadata.text_map("labels"),
            annotations=metadata.text_map("annotations"),
            taints=tuple(map(Taint.read, spec.children("taints"))),
            unschedulable=spec.boolean("unschedulable"),
            capacity=status.quantities("capacity"),
            allocatable=status.quantities("allocatable"),
            images=tuple(map(ContainerImage.read, status.children("images"))),
            conditions=tuple(map(Condition.read, status.children("conditions"))),
            manifest=manifest,
        )


def _container_fields(containers: tuple[Container, ...]) -> dict[str, object]:
    return {c.name: {"Image": c.image, "Limits": c.limits, "Requests": c.requests} for c in containers}


def _condition_fields(conditions: tuple[Condition, ...]) -> dict[str, str]:
    return {c.type: "  ".join(filter(None, (c.status, c.reason, c.message))) for c in conditions}
