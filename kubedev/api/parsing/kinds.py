"""The kinds of objects that kubedev models, and how to tell which one a document is."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from kubedev.api.field_reader import Fields, expected
from kubedev.api.objects import Node, Pod
from kubedev.api.types._config_map import CONFIG_MAPS, ConfigMap
from kubedev.api.types._resource_quota import ResourceQuota
from kubedev.api.types._workload_settings import CONTROLLERS
from kubedev.api.types.admission_policies import LimitRange, RuntimeClass
from kubedev.api.types.cluster_objects import Namespace, PodDisruptionBudget, PriorityClass, Service, Workload
from kubedev.api.types.resource_claims import DeviceClass, DeviceObject, ResourceClaim, ResourceClaimTemplate
from kubedev.api.types.resource_slices import API_VERSIONS, V1, V1BETA2, ResourceSlice
from kubedev.api.types.storage import (
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    StorageObject,
    VolumeAttachment,
)
from kubedev.api.versions import (
    DRA_V1,
    DYNAMIC_RESOURCE_ALLOCATION,
    first_version_with,
    resource_api_versions,
)

__all__ = [
    "TYPES",
    "Object",
    "Values",
    "flatten",
    "is_dra_api_version",
    "is_list",
    "known_type",
    "name_of",
    "served_version",
    "version_hint",
]

Values = Mapping[str, Any]
Object = (
    Pod
    | Node
    | Workload
    | Namespace
    | Service
    | ConfigMap
    | PodDisruptionBudget
    | PriorityClass
    | RuntimeClass
    | LimitRange
    | ResourceQuota
    | StorageObject
    | DeviceObject
)
DRA_API_VERSION = "resource.k8s.io/v1beta1"
WITH_DRA = (
    'Kubernetes {0}: Cluster(version="{0}") in Python, --kubernetes-version {0} on the command line'
).format(first_version_with(DRA_V1))
"""How to get a cluster that has DRA on and serves each of `API_VERSIONS`."""
TYPES: dict[tuple[str, str], type[Object]] = {
    ("v1", "Pod"): Pod,
    ("v1", "Node"): Node,
    ("v1", "Namespace"): Namespace,
    ("v1", "Service"): Service,
    ("v1", "ReplicationController"): Workload,
    ("apps/v1", "Deployment"): Workload,
    ("apps/v1", "ReplicaSet"): Workload,
    ("apps/v1", "StatefulSet"): Workload,
    ("apps/v1", "DaemonSet"): Workload,
    ("batch/v1", "Job"): Workload,
    ("batch/v1", "CronJob"): Workload,
    ("policy/v1", "PodDisruptionBudget"): PodDisruptionBudget,
    ("scheduling.k8s.io/v1", "PriorityClass"): PriorityClass,
    ("node.k8s.io/v1", "RuntimeClass"): RuntimeClass,
    ("v1", "LimitRange"): LimitRange,
    ("v1", "PersistentVolumeClaim"): PersistentVolumeClaim,
    ("v1", "PersistentVolume"): PersistentVolume,
    ("storage.k8s.io/v1", "StorageClass"): StorageClass,
    ("storage.k8s.io/v1", "CSINode"): CSINode,
    ("storage.k8s.io/v1", "CSIDriver"): CSIDriver,
    ("storage.k8s.io/v1", "CSIStorageCapacity"): CSIStorageCapacity,
    ("storage.k8s.io/v1", "VolumeAttachment"): VolumeAttachment,
    **{
        (version, object_type.__name__): object_type
        for version in reversed(API_VERSIONS)
        for object_type in (ResourceClaim, ResourceClaimTemplate, DeviceClass, ResourceSlice)
    },
}
VERSIONS = {kind: version for version, kind in TYPES}
BUILT_IN_GROUPS = {version.rpartition("/")[0] for version in VERSIONS.values()} | {"extensions"}
"""Kubernetes' own API groups.

If an object uses one of these groups and has a known kind, a wrong apiVersion is an error. In any other group, the
object could be a custom resource that happens to have the same kind.
"""


def flatten(document: Any, path: str = "") -> Iterator[tuple[str, Values]]:
    """Yield (path, object) for each object in a document. A list, such as a PodList, yields its items.

    The path says where the object is in the document, such as `items[2]`.
    """
    if not isinstance(document, Mapping):
        raise ValueError(expected("an object with apiVersion, kind and metadata", document))
    kind = document.get("kind") or ""
    if not isinstance(kind, str) or not is_list(kind, "items" in document):
        yield path, document
        return
    # The API server leaves apiVersion and kind out of the items of a typed list, such as a PodList.
    header = {"apiVersion": document.get("apiVersion") or "v1", "kind": kind.removesuffix("List")}
    for item in Fields.of(document, path).children("items"):
        yield from flatten({**header, **item.values} if header["kind"] else item.values, item.path)


def is_list(kind: str, has_items: bool) -> bool:
    """Return whether a document is a list of objects."""
    return kind in ("List", "PodList", "NodeList") or (has_items and (not kind or kind.endswith("List")))


def is_dra_api_version(version: str) -> bool:
    """Return whether an apiVersion belongs to Dynamic Resource Allocation."""
    return version.partition("/")[0] == DRA_API_VERSION.partition("/")[0]


def served_version(kind: str, gates: Collection[str] = ()) -> str:
    """Return the preferred apiVersion for a kind. `gates` selects the Kubernetes version (see `api.versions`)."""
    version = VERSIONS.get(kind, "v1")
    return f"resource.k8s.io/{resource_api_versions(gates)[0]}" if is_dra_api_version(version) else version


def version_hint(version: str, kind: str, gates: Collection[str]) -> str:
    """Return advice for an apiVersion that the cluster doesn't serve, with every change that the object needs."""
    served = served_version(kind, gates)
    if not is_dra_api_version(served) and (kind in VERSIONS or not is_dra_api_version(version)):
        return f"Write apiVersion: {served}"
    if DYNAMIC_RESOURCE_ALLOCATION not in gates:
        if version in API_VERSIONS or kind not in VERSIONS:
            return f"Use {WITH_DRA}"
        return f"Use {WITH_DRA}. Also write apiVersion: {V1}{_layout_hint(version, V1, kind)}"
    hint = f"Write apiVersion: {served}{_layout_hint(version, served, kind)}"
    return f"{hint}, or use {WITH_DRA}" if version in API_VERSIONS else hint


def _layout_hint(old: str, new: str, kind: str) -> str:
    """Return what else has to change when a DRA object moves to another apiVersion. The alphas are like v1beta1."""
    was_flat, is_flat = (one not in (V1BETA2, V1) for one in (old, new))
    if not is_dra_api_version(old) or was_flat == is_flat or kind == "DeviceClass":
        return ""
    if kind == "ResourceSlice":
        return f" and move each device's properties {'under' if is_flat else 'out of'} `basic`"
    return f" and move each request's fields, except its name, {'out of' if is_flat else 'under'} `exactly`"


def known_type(
    values: Values, dra_enabled: bool, gates: Collection[str] | None = None
) -> type[Object] | None:
    """Return an object's class, or None if kubedev doesn't model its kind.

    Raises ValueError if kubectl would reject the apiVersion or kind. If `gates` is None, every version of
    resource.k8s.io that kubedev can read is accepted.
    """
    fields = Fields.of(values)
    unset = [f"{name} not set" for name in ("apiVersion", "kind") if not fields.text(name)]
    if unset:
        raise ValueError(f"error validating data: [{', '.join(unset)}]. {header_hint(values)}")
    version, kind = fields.text("apiVersion"), fields.text("kind")
    if (version, kind) == ("v1", "ResourceQuota") and CONTROLLERS in (gates or ()):
        return ResourceQuota
    is_built_in_group = version.rpartition("/")[0] in BUILT_IN_GROUPS and (
        dra_enabled or not is_dra_api_version(version)
    )
    if kind == "ConfigMap" and is_built_in_group and CONFIG_MAPS in (gates or ()):
        if version != "v1":
            raise ValueError(f'no matches for kind "{kind}" in version "{version}". Write apiVersion: v1')
        return ConfigMap
    served = (version, kind) in TYPES
    if served and gates is not None and is_dra_api_version(version):
        served = version.partition("/")[2] in resource_api_versions(gates)
    if not served and kind in VERSIONS and is_built_in_group:
        enabled = {*(gates or ()), DYNAMIC_RESOURCE_ALLOCATION} if dra_enabled else gates or ()
        hint = version_hint(version, kind, enabled)
        raise ValueError(f'no matches for kind "{kind}" in version "{version}". {hint}')
    return TYPES.get((version, kind))


def header_hint(values: Values) -> str:
    """Suggest the apiVersion and kind for an object that lacks them."""
    spec, status = values.get("spec"), values.get("status")
    kind = "KIND"
    if isinstance(spec, Mapping) and "containers" in spec:
        kind = "Pod"
    elif isinstance(status, Mapping) and {"capacity", "allocatable"} & status.keys():
        kind = "Node"
    elif "globalDefault" in values:
        kind = "PriorityClass"
    opening = f"This looks like a {kind}: write" if kind in VERSIONS else "Write"
    return f"{opening} apiVersion: {VERSIONS.get(kind, 'VERSION')} and kind: {kind} at the top."


def name_of(values: Values) -> str:
    """Return an object's name, or an empty string."""
    metadata = values.get("metadata")
    name = metadata.get("name") if isinstance(metadata, Mapping) else None
    return name if isinstance(name, str) else ""
