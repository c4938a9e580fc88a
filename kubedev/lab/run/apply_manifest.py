"""Turn a manifest into the objects that a simulated cluster's API server would store.

Throughout this module, `store` holds the objects that the API server already has, and `source` is the name that
error messages use for the manifest.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import chain, count
from pathlib import Path
from typing import Any

from kubedev.api._samples import sample_manifests
from kubedev.api.defaults import AdmissionError
from kubedev.api.field_reader import FieldError
from kubedev.api.manifests import ManifestError, Manifests, Reader, load
from kubedev.api.names import is_extended_resource_name
from kubedev.api.objects import Node, Pod
from kubedev.api.parsing.encodings import decode_text, to_utf8
from kubedev.api.parsing.limits import MAX_MANIFEST_BYTES, InputError
from kubedev.api.quantity import Quantity
from kubedev.api.types._resource_quota import QuotaLedger, ResourceQuota
from kubedev.api.types._workload_settings import is_controlled
from kubedev.api.types.admission_policies import AdmissionPolicy, merge_policies
from kubedev.api.types.cluster_objects import Namespace, Workload
from kubedev.api.types.resource_claims import ResourceClaim, ResourceClaimTemplate
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim
from kubedev.api.types.workloads import pod_from_template
from kubedev.api.validators.admission import (
    NamespaceError,
    admit_pod,
    check_namespace,
    missing_runtime_class,
    with_default_tolerations,
)
from kubedev.api.validators.resource_admission import admin_access_problems
from kubedev.cluster._container_config import check_types
from kubedev.cluster.controllers._workloads.updates import update_problems
from kubedev.cluster.handlers.apiserver import grace_period
from kubedev.cluster.simulation import ClusterError
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import MAX_CONTAINERS, MAX_OBJECTS, Store, find
from kubedev.console import read_bytes
from kubedev.kubelet.initial_node import registered_node
from kubedev.views.texts import ui_text

__all__ = [
    "MAX_DEVICES",
    "admit_manifest",
    "changed_pods",
    "is_already_applied",
    "manifests",
    "new_node",
    "new_nodes",
    "new_pods",
    "read_text",
    "requested_node_resources",
    "requested_resources",
]

MAX_DEVICES = 10_000
"""The maximum number of devices for which kubedev starts a device plugin, per node and resource.

If a node's capacity lists more, kubedev starts no plugin for that resource. The scheduler still counts the devices.
"""

DEFAULT_CAPACITY = {"cpu": "16", "memory": "64Gi", "ephemeral-storage": "200Gi", "pods": "110"}
"""The capacity of a default node."""


def new_node(name: str, **labels: str) -> Node:
    """Return a newly registered node with 16 CPUs, 64 GiB of memory, room for 110 pods, and no devices."""
    amounts = {resource: Quantity.parse(text) for resource, text in DEFAULT_CAPACITY.items()}
    return registered_node(Node(name, labels, capacity=amounts, allocatable=amounts))


def manifests() -> dict[str, Path]:
    """Return the paths of the labs' sample manifests, by name.

    They come from the `manifests` folder next to the notebook if there is one, and otherwise from the package.
    """
    return sample_manifests()


def admit_manifest(
    manifest: str | Path,
    source: str,
    state: ClusterState,
    rename: bool,
    readers: Mapping[tuple[str, str], Reader],
    gates: Collection[str] = (),
) -> Manifests:
    """Load a manifest, run the API server's admission checks on it, and return the objects to create.

    Nodes are returned as their kubelets would register them. A DaemonSet's pods aren't included, because its
    controller creates them. If `rename` is true, a pod whose name is taken gets a new name.

    `readers` has the functions that parse configuration files, such as a KubeletConfiguration. `gates` names the
    feature gates to turn on. Both are passed to `kubedev.api.manifests.load`.

    Raises ManifestError if the manifest is invalid, and ClusterError if a name is taken.
    """
    store = state.store
    text, source = read_text(manifest, source)
    _check_object_count(text.count("\n---"), source)
    loaded = load(text, source, readers, gates)
    _check_object_count(len(loaded.objects), source)
    _check_containers(loaded.pods, source)
    if state.gpu_nodes:
        _check_container_types(loaded, source)
    _check_namespaces(loaded, source, store)
    registered = [registered_node(node, state.now) for node in loaded.nodes]
    policies = merge_policies(store.admission_policies, loaded.objects)
    objects: list[Any] = []
    for obj in loaded.objects:
        if isinstance(obj, Pod):
            objects.append(_admit_pod(obj, policies, source, bool(state.gpu_nodes)))
        else:
            objects.append(registered.pop(0) if isinstance(obj, Node) else obj)
    if rename:
        objects = _with_unused_names(objects, store)
    loaded = replace(loaded, objects=tuple(objects))
    _check_names(loaded, store)
    _check_quotas(loaded, state, source)
    if state.controllers:
        _check_workload_updates(loaded, state, source)
    return replace(loaded, notes=(*loaded.notes, *_simulator_notes(loaded, policies, state.gates)))


def _admit_pod(pod: Pod, policies: Iterable[AdmissionPolicy], source: str, complete: bool) -> Pod:
    try:
        return admit_pod(pod, policies, complete)
    except AdmissionError as error:
        raise _forbidden(pod, error, source) from None


def _forbidden(pod: Pod, error: AdmissionError, source: str) -> ManifestError:
    message = f'pods "{pod.name}" is forbidden: {error}'
    return ManifestError(
        source, 0, f'Error from server (Forbidden): error when creating "{source}": {message}'
    )


def _check_quotas(loaded: Manifests, state: ClusterState, source: str) -> None:
    quotas = {
        **state.store.resource_quotas,
        **{f"{q.namespace}/{q.name}": q for q in loaded.of_type(ResourceQuota)},
    }
    if not quotas:
        return
    ledger = QuotaLedger(quotas.values(), state.store.pods.values(), state.now)
    for pod in new_pods(loaded, state.store):
        try:
            ledger.charge(pod)
        except AdmissionError as error:
            raise _forbidden(pod, error, source) from None


def _check_workload_updates(loaded: Manifests, state: ClusterState, source: str) -> None:
    for workload in loaded.of_type(Workload):
        if isinstance(live := find(state.store, workload), Workload) and (
            problems := update_problems(live, workload, state)
        ):
            raise ManifestError(source, 0, f'The {workload.kind} "{workload.name}" is invalid: {problems[0]}')


def requested_node_resources(nodes: Iterable[Node], pods: Iterable[Pod]) -> Iterator[tuple[Node, str, int]]:
    """Yield (node, resource, count) for each extended resource in a node's capacity, if some pod requests it."""
    requested = sorted(requested_resources(pods))
    for node in nodes:
        yield from ((node, name, node.capacity[name].value()) for name in requested if name in node.capacity)


def _simulator_notes(
    loaded: Manifests, policies: Collection[AdmissionPolicy], gates: Collection[str]
) -> Iterator[str]:
    """Yield a note for each way in which the simulator treats these objects differently from a real cluster."""
    templates = [(one.kind, pod_from_template(one, 0)) for one in loaded.of_type(Workload)]
    # A workload's controller needs the RuntimeClass, as it does on a real cluster.
    pods = [*loaded.pods, *(pod for kind, pod in templates if not is_controlled(kind, gates))]
    for name in sorted({missing_runtime_class(pod, policies) for pod in pods} - {""}):
        yield ui_text("apply.no-runtime-class", name=name)
    pods = [*loaded.pods, *(pod for _, pod in templates)]
    for node, resource, device_count in requested_node_resources(loaded.nodes, pods):
        if device_count > MAX_DEVICES:
            values = {"node": node.name, "resource": resource, "count": device_count, "limit": MAX_DEVICES}
            yield ui_text("apply.too-many-devices", **values)


def _check_object_count(object_count: int, source: str) -> None:
    if object_count > MAX_OBJECTS:
        raise ManifestError(source, 0, ui_text("apply.too-many", limit=MAX_OBJECTS, count=object_count))


def _check_containers(pods: Iterable[Pod], source: str) -> None:
    for pod in pods:
        container_count = len(pod.init_containers) + len(pod.containers)
        if container_count > MAX_CONTAINERS:
            values = {"pod": pod.name, "limit": MAX_CONTAINERS, "count": container_count}
            raise ManifestError(source, 0, ui_text("apply.too-many-containers", **values))


def _check_container_types(loaded: Manifests, source: str) -> None:
    objects: list[Workload | Pod] = [*loaded.of_type(Workload), *loaded.pods]
    for obj in objects:
        try:
            check_types(obj if isinstance(obj, Pod) else pod_from_template(obj, 0))
        except FieldError as error:
            raise ManifestError(source, 0, f"the pod spec of {obj.name} is invalid: {error}") from None


def _check_namespaces(loaded: Manifests, source: str, store: Store) -> None:
    """Check that each object's namespace exists already, or is created earlier in the file."""
    known = {name: namespace.labels for name, namespace in store.namespaces.items()}
    for obj in loaded.objects:
        if isinstance(obj, Namespace):
            known[obj.name] = obj.labels
        try:
            check_namespace(getattr(obj, "namespace", "default"), known)
        except NamespaceError as error:
            raise ManifestError(source, 0, ui_text("apply.namespace", source=source, error=error)) from None
        for problem in admin_access_problems(obj, known.get(getattr(obj, "namespace", ""), {})):
            label = f'The {type(obj).__name__} "{obj.name}" is invalid:'
            raise ManifestError(source, 0, f"{label} {problem}. Hint: {problem.advice}")


def requested_resources(pods: Iterable[Pod]) -> set[str]:
    """Return the extended resources that the pods request."""
    return {
        name
        for pod in pods
        for container in (*pod.init_containers, *pod.containers)
        for name in {**container.requests, **container.limits}
        if is_extended_resource_name(name)
    }


def read_text(manifest: str | Path, source: str = "") -> tuple[str, str]:
    """Return a manifest's text and source name. `manifest` is YAML text, a path, or the name of a sample manifest."""
    if isinstance(manifest, str):
        if "\n" in manifest or ": " in manifest or manifest.lstrip()[:1] in ("", "{", "["):
            return manifest, source or "pasted text"
        manifest = manifests().get(manifest, Path(manifest))
    source = source or manifest.name
    try:
        return decode_text(to_utf8(read_bytes(manifest), MAX_MANIFEST_BYTES)), source
    except OSError as error:
        known = ", ".join(manifests()) or "none"
        problem = f"{error.strerror}. Pass a file path, YAML text, or the name of a sample manifest ({known})"
        raise ManifestError(source, 0, problem) from None
    except InputError as error:
        raise ManifestError(source, 0, str(error)) from None


def _with_unused_names(objects: Iterable[Any], store: Store) -> list[Any]:
    taken = {(pod.namespace, pod.name) for pod in store.pods.values()}

    def with_free_name(obj: Any) -> Any:
        if not isinstance(obj, Pod):
            return obj
        names = chain((obj.name,), (f"{obj.name}-{i}" for i in count(2)))
        name = next(n for n in names if (obj.namespace, n) not in taken)
        taken.add((obj.namespace, name))
        return obj if name == obj.name else replace(obj, name=name, uid=f"{obj.namespace}/{name}")

    return [with_free_name(obj) for obj in objects]


def new_nodes(loaded: Manifests, store: Store) -> list[Node]:
    """Return the manifest's nodes, except those that already exist with the same manifest.

    As with kubectl, applying the same node again changes nothing.
    """
    return [node for node in loaded.nodes if not _same_node(node, store)]


def new_pods(loaded: Manifests, store: Store) -> list[Pod]:
    """Return the manifest's pods, except those that are the same as an existing pod or are a valid update to one."""
    existing = _pods_by_name(store)
    return [pod for pod in loaded.pods if not _same_pod(pod, existing.get((pod.namespace, pod.name)))]


def _same_node(node: Node, store: Store) -> bool:
    return node.name in store.nodes and store.nodes[node.name].manifest == node.manifest


def _same_pod(pod: Pod, existing: Pod | None) -> bool:
    if existing is None or pod.node_name not in ("", existing.node_name):
        return False
    return _immutable_parts(existing) == _immutable_parts(pod) and _keeps_tolerations(pod, existing)


VolumeOrClaim = PersistentVolume | PersistentVolumeClaim | ResourceClaim | ResourceClaimTemplate
"""The kinds of object whose spec is immutable, and whose status is written by controllers."""


def is_already_applied(obj: Any, store: Store) -> bool:
    """Return whether an object is a volume, claim or claim template that already exists with the same manifest.

    Such an object is skipped, because applying it again would erase its status.
    """
    return isinstance(obj, VolumeOrClaim) and getattr(find(store, obj), "manifest", None) == obj.manifest


def _name_conflicts(loaded: Manifests, store: Store) -> list[VolumeOrClaim]:
    """Return the volumes, claims and claim templates whose names are already taken by different objects."""
    objects_to_check = [
        volume_or_claim for volume_or_claim in loaded.objects if isinstance(volume_or_claim, VolumeOrClaim)
    ]
    return [
        volume_or_claim
        for volume_or_claim in objects_to_check
        if find(store, volume_or_claim) is not None and not is_already_applied(volume_or_claim, store)
    ]


def _pods_by_name(store: Store) -> dict[tuple[str, str], Pod]:
    return {(pod.namespace, pod.name): pod for pod in store.pods.values()}


def _immutable_parts(pod: Pod) -> tuple[Any, ...]:
    """Return the parts of a pod that can't change after it is created."""
    stripped = replace(pod, uid="", resource_version="", creation_timestamp=None, deletion_timestamp=None)
    stripped = replace(stripped, node_name="", tolerations=(), scheduling_gates=(), owner_references=())
    stripped = replace(
        stripped,
        resource_claim_statuses={},
        phase="",
        reason="",
        message="",
        start_time=None,
        nominated_node_name="",
    )
    return replace(stripped, qos_class="", conditions=()), grace_period(pod)


def changed_pods(loaded: Manifests, store: Store) -> list[Pod]:
    """Return the existing pods that the manifest changes, with the changes applied.

    Only three changes are allowed: adding a toleration, changing a toleration's `tolerationSeconds`, and removing a
    scheduling gate.

    Go: `pkg/apis/core/validation/validation.go: ValidatePodUpdate`.
    """
    existing = _pods_by_name(store)
    known = [(pod, existing.get((pod.namespace, pod.name))) for pod in loaded.pods]
    changed = [(old, _updated_pod(pod, old)) for pod, old in known if old is not None and _same_pod(pod, old)]
    return [new for old, new in changed if new != old]


def _updated_pod(pod: Pod, existing: Pod) -> Pod:
    gates = tuple(gate for gate in existing.scheduling_gates if gate in pod.scheduling_gates)
    return replace(existing, tolerations=with_default_tolerations(pod).tolerations, scheduling_gates=gates)


def _keeps_tolerations(pod: Pod, existing: Pod) -> bool:
    """Return whether the new pod keeps every toleration of the old one, ignoring their durations."""
    wanted = {replace(t, toleration_seconds=None) for t in with_default_tolerations(pod).tolerations}
    return {replace(t, toleration_seconds=None) for t in existing.tolerations} <= wanted


def _check_names(loaded: Manifests, store: Store) -> None:
    existing = _pods_by_name(store)
    taken = [f'pods "{pod.name}"' for pod in new_pods(loaded, store) if (pod.namespace, pod.name) in existing]
    taken += [f'nodes "{node.name}"' for node in new_nodes(loaded, store) if node.name in store.nodes]
    taken += [
        f'{type(volume_or_claim).__name__.lower()}s "{volume_or_claim.name}"'
        for volume_or_claim in _name_conflicts(loaded, store)
    ]
    if taken:
        raise ClusterError(f"{taken[0]} already exists. Delete it first, or give the new object another name")
