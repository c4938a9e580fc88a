"""The API server's objects, in an immutable `Store`. Each change returns a new store and a watch event.

Only the kinds that matter for devices and scheduling are stored. As in etcd, every change increments the resource
version.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import count
from typing import Any, Literal

from kubedev.api.immutable import replace, with_item, without_item
from kubedev.api.objects import Node, Pod
from kubedev.api.parsing.limits import MAX_CONTAINERS, MAX_OBJECTS
from kubedev.api.types._config_map import ConfigMap
from kubedev.api.types._resource_quota import ResourceQuota
from kubedev.api.types.admission_policies import AdmissionPolicy, LimitRange, RuntimeClass
from kubedev.api.types.cluster_objects import Namespace, PodDisruptionBudget, PriorityClass, Service, Workload
from kubedev.api.types.resource_claims import DeviceClass, DeviceObject, ResourceClaim, ResourceClaimTemplate
from kubedev.api.types.resource_slices import ResourceSlice
from kubedev.api.types.storage import StorageObject
from kubedev.scheduler.cache.storage import STORAGE_KINDS, Storage, key_of

__all__ = [
    "MAX_CONTAINERS",
    "MAX_OBJECTS",
    "Object",
    "Store",
    "WatchEvent",
    "delete",
    "find",
    "initial_watch_events",
    "new_uid",
    "put",
]

Object = (
    Node
    | Pod
    | PodDisruptionBudget
    | PriorityClass
    | RuntimeClass
    | LimitRange
    | ResourceQuota
    | Service
    | ConfigMap
    | Namespace
    | StorageObject
    | Workload
    | DeviceObject
)

# The Store field that holds each kind of object. Storage objects are in `Store.storage` instead.
KINDS: Mapping[type, str] = {
    Node: "nodes",
    Pod: "pods",
    PodDisruptionBudget: "pod_disruption_budgets",
    PriorityClass: "priority_classes",
    RuntimeClass: "runtime_classes",
    LimitRange: "limit_ranges",
    ResourceQuota: "resource_quotas",
    Service: "services",
    ConfigMap: "config_maps",
    Namespace: "namespaces",
    Workload: "workloads",
    DeviceClass: "device_classes",
    ResourceSlice: "resource_slices",
    ResourceClaimTemplate: "resource_claim_templates",
    ResourceClaim: "resource_claims",
}


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """A notification that an object was added, modified or deleted. `old` is the object's previous version."""

    type: Literal["ADDED", "MODIFIED", "DELETED"]
    object: Object
    old: Object | None = None


@dataclass(frozen=True, slots=True)
class Store:
    """All objects in the API server.

    Pods are keyed by UID, workloads by `kind/namespace/name`, other namespaced objects by `namespace/name`, and the
    rest by name. `version` is the resource version of the latest change. `uids` counts how many pods have used each
    UID, so that `new_uid` never reuses one.
    """

    version: int = 0
    uids: Mapping[str, int] = field(default_factory=dict)
    nodes: Mapping[str, Node] = field(default_factory=dict)
    pods: Mapping[str, Pod] = field(default_factory=dict)
    pod_disruption_budgets: Mapping[str, PodDisruptionBudget] = field(default_factory=dict)
    priority_classes: Mapping[str, PriorityClass] = field(default_factory=dict)
    services: Mapping[str, Service] = field(default_factory=dict)
    namespaces: Mapping[str, Namespace] = field(default_factory=dict)
    storage: Storage = field(default_factory=Storage)
    workloads: Mapping[str, Workload] = field(default_factory=dict)
    device_classes: Mapping[str, DeviceClass] = field(default_factory=dict)
    resource_slices: Mapping[str, ResourceSlice] = field(default_factory=dict)
    resource_claim_templates: Mapping[str, ResourceClaimTemplate] = field(default_factory=dict)
    resource_claims: Mapping[str, ResourceClaim] = field(default_factory=dict)
    runtime_classes: Mapping[str, RuntimeClass] = field(default_factory=dict)
    limit_ranges: Mapping[str, LimitRange] = field(default_factory=dict)
    config_maps: Mapping[str, ConfigMap] = field(default_factory=dict)
    resource_quotas: Mapping[str, ResourceQuota] = field(default_factory=dict)

    @property
    def admission_policies(self) -> tuple[AdmissionPolicy, ...]:
        """The PriorityClasses, RuntimeClasses and LimitRanges, which admission control applies to each new pod."""
        return (*self.priority_classes.values(), *self.runtime_classes.values(), *self.limit_ranges.values())

    def pods_on(self, node: str) -> tuple[Pod, ...]:
        """Return the pods that are bound to a node, in creation order."""
        return tuple(pod for pod in self.pods.values() if pod.node_name == node)


def initial_watch_events(store: Store) -> tuple[WatchEvent, ...]:
    """Return an ADDED event for every object, with the pods last. This is what a new watcher receives first."""
    kinds = sorted(KINDS.values(), key=lambda kind: kind == "pods")
    stored = [obj for kind in STORAGE_KINDS.values() for obj in getattr(store.storage, kind).values()]
    others = [obj for kind in kinds for obj in getattr(store, kind).values()]
    return tuple(WatchEvent("ADDED", obj) for obj in (*stored, *others))


def find(store: Store, obj: Object) -> Object | None:
    """Return the stored object with the same kind and key as `obj`, or None."""
    if isinstance(obj, StorageObject):
        of_kind: Mapping[str, StorageObject] = getattr(store.storage, STORAGE_KINDS[type(obj)])
        return of_kind.get(key_of(obj))
    objects: Mapping[str, Object] = getattr(store, KINDS[type(obj)])
    return objects.get(_key(obj))


def new_uid(store: Store, pod: Pod) -> str:
    """Return the UID for a new pod. This is `pod.uid`, with a suffix such as `#2` if another pod has used that UID."""
    if pod.uid not in store.uids and pod.uid not in store.pods:
        return pod.uid
    numbers = count(store.uids.get(pod.uid, 1) + 1)
    return next(uid for number in numbers if (uid := f"{pod.uid}#{number}") not in store.pods)


def _key(obj: Object) -> str:
    match obj:
        case Pod():
            return obj.uid
        case Workload():
            return f"{obj.kind}/{obj.namespace}/{obj.name}"
    namespace = getattr(obj, "namespace", "")
    return f"{namespace}/{obj.name}" if namespace else obj.name


def put(store: Store, obj: Object) -> tuple[Store, WatchEvent]:
    """Create or replace an object."""
    old = find(store, obj)
    if isinstance(obj, StorageObject):
        stored = replace(store, storage=store.storage.with_object(obj), version=store.version + 1)
        return stored, WatchEvent("MODIFIED" if old else "ADDED", obj, old)
    kind = KINDS[type(obj)]
    objects: Mapping[str, Object] = getattr(store, kind)
    store = _with_objects(store, kind, with_item(objects, _key(obj), obj))
    if isinstance(obj, Pod) and old is None:
        base_uid, _, number = obj.uid.partition("#")
        use_count = int(number) if number.isdecimal() else 1
        uids = with_item(store.uids, base_uid, max(use_count, store.uids.get(base_uid, 0)))
        store = replace(store, uids=uids)
    return store, WatchEvent("MODIFIED" if old else "ADDED", obj, old)


def delete(store: Store, obj: Object) -> tuple[Store, WatchEvent]:
    """Remove an object. Raises KeyError if it doesn't exist."""
    if isinstance(obj, StorageObject):
        existing = find(store, obj)
        if existing is None:
            raise KeyError(key_of(obj))
        new_store = replace(store, storage=store.storage.without_object(obj), version=store.version + 1)
        return new_store, WatchEvent("DELETED", existing, existing)
    kind = KINDS[type(obj)]
    objects: Mapping[str, Object] = getattr(store, kind)
    old = objects[_key(obj)]
    return _with_objects(store, kind, without_item(objects, _key(obj))), WatchEvent("DELETED", old, old)


def _with_objects(store: Store, kind: str, objects: Mapping[str, Object]) -> Store:
    changes: dict[str, Any] = {kind: objects}
    return replace(store, version=store.version + 1, **changes)
