"""Decode large dumps (the output of `kubectl get -o json`) quickly.

The msgspec library decodes only the fields that scheduling uses, and skips the rest.

A field of type `Raw` stays as undecoded bytes, which are cheap to compare. Pods whose specs have the same bytes,
such as the replicas of a Deployment, are copied from one template pod, so the spec is parsed only once.
"""

from collections.abc import Mapping
from operator import attrgetter
from typing import Any

import msgspec

from kubedev.api.field_reader import Fields
from kubedev.api.immutable import replace
from kubedev.api.objects import Condition, ContainerImage, Node, Pod, resizable_requests
from kubedev.api.types.pod_resources import Resize, is_resize_infeasible
from kubedev.api.types.pod_volumes import SETTINGS, Volume
from kubedev.tools.dump.negative_amounts import checked_node, checked_pod, checked_resize

__all__ = ["DecodeError", "ObjectBuilder", "decode_item", "decode_top_level", "decode_values"]

DecodeError = msgspec.DecodeError
Raw = msgspec.Raw
ABSENT = Raw()
"""The value of a `Raw` field that isn't in the JSON."""


class TopLevel(msgspec.Struct, frozen=True, gc=False):
    """The top-level fields of a JSON document. If the document is a list, `items` has its undecoded items."""

    kind: str = ""
    apiVersion: str = ""  # noqa: N815
    items: list[Raw] | None = None
    metadata: Raw = ABSENT


class Metadata(msgspec.Struct, frozen=True, gc=False):
    """The metadata that scheduling uses."""

    name: str = ""
    namespace: str = ""
    uid: str = ""
    labels: Raw = ABSENT
    resourceVersion: str = ""  # noqa: N815
    creationTimestamp: str | None = None  # noqa: N815
    deletionTimestamp: str | None = None  # noqa: N815
    ownerReferences: Raw = ABSENT  # noqa: N815


class Container(msgspec.Struct, frozen=True, gc=False):
    """A container of a pod."""

    name: str = ""
    image: str = ""
    resources: Raw = ABSENT
    ports: Raw = ABSENT
    restartPolicy: Raw = ABSENT  # noqa: N815


VOLUME_SOURCES = ("persistentVolumeClaim", "ephemeral", *SETTINGS)
PodVolume = msgspec.defstruct(
    "PodVolume", [("name", str, ""), *((kind, Any, None) for kind in VOLUME_SOURCES)], frozen=True, gc=False
)
"""A pod's volume, with only the sources that scheduling uses."""


class Spec(msgspec.Struct, frozen=True, gc=False):
    """The spec of a pod or a node. One type can serve both, because their field names don't overlap."""

    nodeName: str = ""  # noqa: N815
    containers: tuple[Container, ...] = ()
    initContainers: tuple[Container, ...] = ()  # noqa: N815
    overhead: Raw = ABSENT
    resources: Raw = ABSENT
    nodeSelector: Raw = ABSENT  # noqa: N815
    affinity: Raw = ABSENT
    tolerations: Raw = ABSENT
    topologySpreadConstraints: Raw = ABSENT  # noqa: N815
    priority: int | None = None
    priorityClassName: str = ""  # noqa: N815
    preemptionPolicy: str | None = None  # noqa: N815
    schedulerName: str = ""  # noqa: N815
    schedulingGates: Raw = ABSENT  # noqa: N815
    hostNetwork: bool = False  # noqa: N815
    volumes: tuple[PodVolume, ...] = ()  # type: ignore[valid-type]
    resourceClaims: Raw = ABSENT  # noqa: N815
    taints: Raw = ABSENT
    unschedulable: bool = False


class NodeSystemInfo(msgspec.Struct, frozen=True, gc=False):
    """A node's `status.nodeInfo`."""

    kubeletVersion: str = ""  # noqa: N815


class ContainerStatus(msgspec.Struct, frozen=True, gc=False):
    """The resources that a container actually has. During an in-place resize, they differ from its requests."""

    name: str = ""
    resources: Raw = ABSENT
    allocatedResources: Raw = ABSENT  # noqa: N815


class NodeCondition(msgspec.Struct, frozen=True, gc=False):
    """A node's condition without its timestamps, which differ on every node."""

    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""


class Status(msgspec.Struct, frozen=True, gc=False):
    """The status of a pod or a node."""

    phase: str = ""
    reason: str = ""
    startTime: str | None = None  # noqa: N815
    nominatedNodeName: str = ""  # noqa: N815
    capacity: Raw = ABSENT
    allocatable: Raw = ABSENT
    conditions: Raw = ABSENT
    images: Raw = ABSENT
    containerStatuses: tuple[ContainerStatus, ...] | None = None  # noqa: N815
    initContainerStatuses: tuple[ContainerStatus, ...] | None = None  # noqa: N815
    nodeInfo: NodeSystemInfo = NodeSystemInfo()  # noqa: N815


class Item(msgspec.Struct, frozen=True, gc=False):
    """Any object, decoded as if it were a pod or a node."""

    kind: str = ""
    apiVersion: str = ""  # noqa: N815
    metadata: Metadata = Metadata()
    spec: Spec = Spec()
    status: Status = Status()


_decode_top_level = msgspec.json.Decoder(TopLevel).decode
_decode_item = msgspec.json.Decoder(Item).decode
_decode_conditions = msgspec.json.Decoder(tuple[NodeCondition, ...]).decode
_decode = msgspec.json.Decoder().decode


def decode_top_level(data: Any) -> TopLevel | None:
    """Decode a document's top level, or return None if its fields have unexpected types. Raises DecodeError."""
    try:
        return _decode_top_level(data)
    except msgspec.ValidationError:
        return None


def decode_item(raw: Any) -> Item | None:
    """Decode an object's scheduling fields, or return None if it isn't shaped like a pod or a node.

    Raises DecodeError if the JSON is invalid.
    """
    try:
        return _decode_item(raw)
    except msgspec.ValidationError:
        return None


def decode_values(raw: Any, default_type: tuple[str, str] = ("", "")) -> Any:
    """Decode a whole object into dicts and lists. `default_type` is the (apiVersion, kind) to fill in, if any."""
    found = _decode(raw)
    if default_type[1] and isinstance(found, dict):
        return {"apiVersion": default_type[0], **found, "kind": default_type[1]}
    return found


RAW_SPEC_FIELDS = (
    "overhead",
    "resources",
    "nodeSelector",
    "affinity",
    "tolerations",
    "topologySpreadConstraints",
    "schedulingGates",
    "resourceClaims",
)

_raw_spec_fields = attrgetter(*RAW_SPEC_FIELDS)
_container_fields = attrgetter("name", "image", "resources", "ports", "restartPolicy")


class ObjectBuilder:
    """Builds pods and nodes from decoded items. Parts that are equal are parsed once and then shared."""

    def __init__(self) -> None:
        self._pods: dict[tuple[Any, ...], Pod] = {}
        self._nodes: dict[tuple[bytes, ...], Node] = {}
        self._resizes: dict[tuple[Any, ...], Resize | None] = {}
        self._labels: dict[bytes, dict[str, str]] = {}
        self._times: dict[str | None, float | None] = {}
        self.images: dict[str, Raw] = {}

    def build_pod(self, decoded: Item) -> Pod:
        """Build a pod that matches `Pod.parse` in every field that scheduling uses. Raises FieldError."""
        meta, spec, status = decoded.metadata, decoded.spec, decoded.status
        parts = [bytes(raw) if raw is not ABSENT else b"" for raw in _raw_spec_fields(spec)]
        containers = (
            tuple(map(_container_key, spec.containers)),
            tuple(map(_container_key, spec.initContainers)),
        )
        scalars = (
            spec.priority,
            spec.priorityClassName,
            spec.preemptionPolicy,
            spec.schedulerName,
            spec.hostNetwork,
        )
        owners = bytes(meta.ownerReferences)
        key = (*parts, *containers, *scalars, owners)
        template = self._pods.get(key)
        if template is None:
            template = self._pods[key] = _parse_template(spec, parts, owners)
        namespace = meta.namespace or template.namespace
        return replace(
            template,
            name=meta.name,
            namespace=namespace,
            uid=meta.uid or f"{namespace}/{meta.name}",
            labels=self._parse_labels(meta.labels),
            resource_version=meta.resourceVersion,
            creation_timestamp=self._parse_time(meta.creationTimestamp),
            deletion_timestamp=self._parse_time(meta.deletionTimestamp),
            node_name=spec.nodeName,
            volumes=_parse_volumes(spec.volumes),
            phase=status.phase,
            reason=status.reason,
            start_time=self._parse_time(status.startTime),
            nominated_node_name=status.nominatedNodeName,
            resize=self._resize(template, status),
        )

    def _resize(self, template: Pod, status: Status) -> Resize | None:
        """Return the pod's unfinished in-place resize, or None if there is none.

        Pods with the same template and container statuses share the parsed result.
        """
        reported = [
            (
                container_status.name,
                bytes(container_status.resources),
                bytes(container_status.allocatedResources),
            )
            for container_status in (status.containerStatuses or ()) + (status.initContainerStatuses or ())
            if container_status.resources is not ABSENT
        ]
        if not reported:
            return None
        key = (id(template), *reported)
        if key not in self._resizes:
            statuses = [
                {
                    "name": name,
                    "resources": _decode(resources),
                    "allocatedResources": _decode(allocated or b"null"),
                }
                for name, resources, allocated in reported
            ]
            fields = Fields.of({"containerStatuses": statuses}, "status")
            requested = resizable_requests(template.containers, template.init_containers)
            self._resizes[key] = checked_resize(Resize.read(fields, requested))
        resize = self._resizes[key]
        if resize is None:
            return None
        conditions = Fields.of({"conditions": _decode(bytes(status.conditions) or b"null")}, "status")
        return replace(resize, infeasible=is_resize_infeasible(conditions))

    def build_node(self, decoded: Item) -> Node:
        """Build a node that matches `Node.parse` in every field that the filter plugins use. Raises FieldError."""
        meta, spec, status = decoded.metadata, decoded.spec, decoded.status
        parts = tuple(map(bytes, (spec.taints, status.capacity, status.allocatable)))
        if parts not in self._nodes:
            taints, capacity, allocatable = (_decode(part) if part else None for part in parts)
            amounts = {"capacity": capacity, "allocatable": allocatable}
            self._nodes[parts] = checked_node(Node.parse({"spec": {"taints": taints}, "status": amounts}))
        self.images[meta.name] = status.images
        manifest = {"status": {"nodeInfo": {"kubeletVersion": status.nodeInfo.kubeletVersion}}}
        return replace(
            self._nodes[parts],
            name=meta.name,
            labels=self._parse_labels(meta.labels),
            unschedulable=spec.unschedulable,
            conditions=_parse_conditions(status.conditions),
            manifest=manifest,
        )

    def with_images(self, node: Node, wanted: tuple[bytes, ...]) -> Node:
        """Return the node with its list of images, if the list may contain one of the `wanted` names.

        Image lists are long, so they stay undecoded until they are needed.
        """
        raw = bytes(self.images.get(node.name, ABSENT))
        if not any(name in raw for name in wanted):
            return node
        images = Fields.of({"images": _decode(raw)}, "status").children("images")
        return replace(node, images=tuple(map(ContainerImage.read, images)))

    def _parse_labels(self, raw: Raw) -> Mapping[str, str]:
        """Parse labels, sharing the result between objects that have the same ones."""
        key = bytes(raw)
        if key not in self._labels:
            self._labels[key] = Fields.of({"labels": _decode(key) if key else None}, "metadata").text_map(
                "labels"
            )
        return self._labels[key]

    def _parse_time(self, text: str | None) -> float | None:
        """Parse a timestamp, with a cache."""
        if text not in self._times:
            self._times[text] = Fields.of({"time": text}).time("time")
        return self._times[text]


def _parse_conditions(raw: Raw) -> tuple[Condition, ...]:
    """Parse a node's conditions, which `why` quotes. Raises FieldError."""
    data = bytes(raw) or b"[]"
    try:
        return tuple(
            Condition(one.type, one.status, one.reason, one.message) for one in _decode_conditions(data)
        )
    except msgspec.ValidationError:  # The slower reader accepts nulls, and its errors name the field.
        return tuple(
            map(Condition.read, Fields.of({"conditions": _decode(data)}, "status").children("conditions"))
        )


def _container_key(container: Container) -> tuple[Any, ...]:
    """Return a key that is equal for containers whose scheduling fields are equal."""
    name, image, *raws = _container_fields(container)
    return (name, image, *[bytes(raw) for raw in raws])


def _parse_template(spec: Spec, parts: list[bytes], owners: bytes) -> Pod:
    """Parse a spec into a nameless template pod. `parts` has the bytes of each field in `RAW_SPEC_FIELDS`."""
    spec_values: dict[str, Any] = {
        name: _decode(part) for name, part in zip(RAW_SPEC_FIELDS, parts, strict=True) if part
    }
    for name in ("containers", "initContainers"):
        spec_values[name] = [
            {
                "name": container.name,
                "image": container.image,
                **{
                    part: _decode(raw)
                    for part in ("resources", "ports", "restartPolicy")
                    if (raw := bytes(getattr(container, part)))
                },
            }
            for container in getattr(spec, name)
        ]
    for name in ("priority", "priorityClassName", "preemptionPolicy", "schedulerName", "hostNetwork"):
        spec_values[name] = getattr(spec, name)
    metadata = {"ownerReferences": _decode(owners) if owners else None}
    return checked_pod(Pod.parse({"metadata": metadata, "spec": spec_values}))


def _parse_volumes(volumes: tuple[Any, ...]) -> tuple[Volume, ...]:
    """Parse the volumes that affect scheduling, and drop the others."""
    relevant = [msgspec.structs.asdict(volume) for volume in volumes if volume != PodVolume(volume.name)]
    return (
        tuple(map(Volume.read, Fields.of({"volumes": relevant}, "spec").children("volumes")))
        if relevant
        else ()
    )
