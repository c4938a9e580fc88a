"""The controllers for PersistentVolumes and PersistentVolumeClaims.

They bind claims to volumes, provision new volumes, and create the claims for pods' ephemeral volumes. They react to
every change to a storage object. Binding is instant, and provisioning takes `PROVISION_SECONDS` of simulated time.
A new volume is restricted to the zone of the node that the scheduler selected. If there are no zones, the volume
is usable everywhere.

Go: `pkg/controller/volume/persistentvolume/pv_controller.go`, `pkg/controller/volume/ephemeral/controller.go`.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Any

from kubedev.api.field_reader import Fields
from kubedev.api.objects import OwnerReference, Pod
from kubedev.api.selectors import NodeSelectorRequirement, NodeSelectorTerm
from kubedev.api.types.pod_volumes import Volume
from kubedev.api.types.storage import (
    BETA_CLASS,
    ClaimReference,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    StorageObject,
)
from kubedev.cluster import events as e
from kubedev.cluster.handlers.apiserver import VOLUME_CONTROLLERS, remove, write
from kubedev.cluster.state import ClusterState
from kubedev.scheduler import events as s
from kubedev.scheduler.binding.volumes import BOUND_BY_CONTROLLER, with_claim_ref
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.plugins.volumes.claims_by_state import BIND_COMPLETED, is_delayed, is_fully_bound
from kubedev.scheduler.plugins.volumes.pod_claims import claim_name_of
from kubedev.scheduler.plugins.volumes.provisioning import NO_PROVISIONER
from kubedev.scheduler.plugins.volumes.topologies import ZONE
from kubedev.scheduler.plugins.volumes.volume_binding import SELECTED_NODE
from kubedev.scheduler.plugins.volumes.volume_matching import AVAILABLE, find_matching_volume, is_bound_to

__all__ = [
    "PROVISION_SECONDS",
    "VOLUME_CONTROLLERS",
    "bind_volumes",
    "finish_provisioning",
    "handle_watch_event",
]

PROVISION_SECONDS = 5.0
"""How long it takes to provision a volume."""

PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"
PENDING, BOUND, LOST, RELEASED = "Pending", "Bound", "Lost", "Released"


def bind_volumes(state: ClusterState, effect: s.BindVolumes) -> ClusterState:
    """Write the scheduler's decisions: which volumes are reserved for which claims, and where to provision the rest."""
    objects: tuple[StorageObject, ...] = (*effect.volumes, *effect.claims)
    for obj in objects:
        state = write(state, obj)
    return state


def handle_watch_event(state: ClusterState, event: e.Watched) -> ClusterState:
    """React to a change to a storage object, or to the creation or deletion of a pod with ephemeral volumes."""
    pod = event.event.object
    if isinstance(pod, Pod):
        deleted = event.event.type == "DELETED"
        return delete_owned_claims(state, pod) if deleted else create_ephemeral_claims(state, pod)
    return reconcile(state)


def reconcile(state: ClusterState) -> ClusterState:
    """Apply the first of the `needed_updates`. The resulting watch event calls this function again for the next one.

    Once no updates are left, start the timers for the volumes that have to be provisioned.
    """
    changes: tuple[StorageObject, ...] = next(needed_updates(state.store.storage), ())
    for changed in changes:
        state = write(state, changed)
    if changes:
        return state
    waiting = dict.fromkeys(claim.key for claim in claims_to_provision(state.store.storage))
    ready_times = {key: ready_at for key, ready_at in state.provisioning.items() if key in waiting}
    return replace(
        state, provisioning={key: ready_times.get(key, state.now + PROVISION_SECONDS) for key in waiting}
    )


def finish_provisioning(state: ClusterState) -> ClusterState:
    """Create the volumes whose provisioning time has passed."""
    for key, ready_at in state.provisioning.items():
        claim = state.store.storage.claims.get(key)
        if ready_at <= state.now and claim is not None:
            state = write(state, new_volume(state, claim))
    in_progress = {key: ready_at for key, ready_at in state.provisioning.items() if ready_at > state.now}
    return replace(state, provisioning=in_progress)


# Binding


def needed_updates(storage: Storage) -> Iterator[tuple[StorageObject, ...]]:
    """Yield the updates that volumes and claims need, in order. Each update is a tuple of objects to write.

    Go: `syncVolume`, `syncClaim`.
    """
    for volume in sorted_by_name(storage.volumes.values()):
        phase = phase_of(volume, storage)
        if phase != volume.phase:
            yield (replace(volume, phase=phase),)
    for claim in sorted_by_name(storage.claims.values()):
        if is_fully_bound(claim):
            expected_phase = BOUND if claim.volume_name in storage.volumes else LOST
            if expected_phase != claim.phase:
                yield (replace(claim, phase=expected_phase),)
        elif (with_class := with_default_class(storage, claim)) != claim:
            yield (with_class,)
        elif claim.deletion_timestamp is None and (match := volume_for(storage, claim)) is not None:
            yield bind(match, claim)


def with_default_class(storage: Storage, claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
    """Assign the default StorageClass to a claim that doesn't name a class.

    If there are several defaults, kubedev picks the first by name, while Kubernetes picks the newest.

    Go: `plugin/pkg/admission/storage/storageclass/setdefault/admission.go` handles new claims, and
    `pv_controller.go: assignDefaultStorageClass` handles claims that are older than the class.
    """
    if claim.storage_class_name is not None or BETA_CLASS in claim.annotations or claim.volume_name:
        return claim
    default = next(
        (storage_class for _, storage_class in sorted(storage.classes.items()) if storage_class.is_default),
        None,
    )
    return claim if default is None else replace(claim, storage_class_name=default.name)


def phase_of(volume: PersistentVolume, storage: Storage) -> str:
    """Return the phase that a volume should have. A volume that is only reserved for a claim keeps its phase."""
    if volume.claim_ref is None:
        return AVAILABLE if volume.phase in ("", PENDING) else volume.phase
    claim = storage.claims.get(f"{volume.claim_ref.namespace}/{volume.claim_ref.name}")
    if claim is None or not is_bound_to(volume, claim):
        return RELEASED if volume.phase == BOUND else volume.phase
    return BOUND if claim.volume_name == volume.name and is_fully_bound(claim) else volume.phase


def volume_for(storage: Storage, claim: PersistentVolumeClaim) -> PersistentVolume | None:
    """Return the volume to bind a claim to now, or None. Go: `syncUnboundClaim`, `findBestMatchForClaim`."""
    if claim.volume_name:
        volume = storage.volumes.get(claim.volume_name)
        free = volume is not None and (volume.claim_ref is None or is_bound_to(volume, claim))
        return volume if free else None
    modes = set(claim.access_modes)
    suitable = [
        candidate
        for candidate in sorted_by_name(storage.volumes.values())
        if modes <= set(candidate.access_modes)
    ]
    try:
        return find_matching_volume(claim, suitable, None, (), is_delayed(storage, claim))
    except ValueError:
        # A real cluster reports an invalid claim or class as an Event. Here, the scheduler reports it.
        return None


def bind(volume: PersistentVolume, claim: PersistentVolumeClaim) -> tuple[StorageObject, StorageObject]:
    """Return the volume and the claim, bound to each other. Go: `pv_controller.go: bind`."""
    bound_by = {} if claim.volume_name else {BOUND_BY_CONTROLLER: "yes"}
    annotations = {BIND_COMPLETED: "yes", **bound_by, **claim.annotations}
    return (
        replace(with_claim_ref(volume, claim), phase=BOUND),
        replace(claim, volume_name=volume.name, annotations=annotations, phase=BOUND),
    )


def sorted_by_name(objects: Iterable[PersistentVolume] | Iterable[PersistentVolumeClaim]) -> list[Any]:
    """Sort objects by namespace and name. Kubernetes uses the order of their watch events instead."""
    return sorted(objects, key=lambda obj: (getattr(obj, "namespace", ""), obj.name))


# Provisioning


def claims_to_provision(storage: Storage) -> Iterator[PersistentVolumeClaim]:
    """Yield the claims that need a new volume.

    If a claim's StorageClass uses WaitForFirstConsumer, the claim is skipped until the scheduler selects a node.

    Go: `provisionClaim`.
    """
    for claim in sorted_by_name(storage.claims.values()):
        storage_class = storage.classes.get(claim.storage_class)
        if claim.volume_name or claim.deletion_timestamp is not None or storage_class is None:
            continue
        if storage_class.provisioner in ("", NO_PROVISIONER) or claim.volume_attributes_class_name:
            continue
        if SELECTED_NODE in claim.annotations or not is_delayed(storage, claim):
            yield claim


def new_volume(state: ClusterState, claim: PersistentVolumeClaim) -> PersistentVolume:
    """Return the volume that a provisioner would create for a claim."""
    storage_class = state.store.storage.classes[claim.storage_class]
    name = f"pvc-{claim.uid.replace('/', '-')}"
    return PersistentVolume(
        name,
        name,
        annotations={PROVISIONED_BY: storage_class.provisioner},
        access_modes=claim.access_modes,
        storage=claim.storage,
        claim_ref=ClaimReference(claim.name, claim.namespace, claim.uid),
        node_affinity=volume_node_affinity(state, claim, storage_class),
        storage_class_name=storage_class.name,
        volume_mode=claim.volume_mode,
        reclaim_policy=storage_class.reclaim_policy,
        sources={"csi": {"driver": storage_class.provisioner, "volumeHandle": name}},
        phase=AVAILABLE,
    )


def volume_node_affinity(
    state: ClusterState, claim: PersistentVolumeClaim, storage_class: StorageClass
) -> tuple[NodeSelectorTerm, ...] | None:
    """Return a new volume's node affinity, or None if it is usable everywhere.

    If the scheduler selected a node, the volume is restricted to that node's zone. Otherwise, it is restricted to
    the StorageClass's first allowed topology.
    """
    node = state.store.nodes.get(claim.annotations.get(SELECTED_NODE, ""))
    requirements: tuple[NodeSelectorRequirement, ...] = ()
    if node is not None and ZONE in node.labels:
        requirements = (NodeSelectorRequirement(ZONE, "In", (node.labels[ZONE],)),)
    elif node is None and storage_class.allowed_topologies:
        first = storage_class.allowed_topologies[0]
        requirements = tuple(
            NodeSelectorRequirement(topology.key, "In", topology.values) for topology in first
        )
    return (NodeSelectorTerm(requirements),) if requirements else None


# Ephemeral volumes


def create_ephemeral_claims(state: ClusterState, pod: Pod) -> ClusterState:
    """Create the missing claims for a pod's ephemeral volumes. Go: `ephemeral/controller.go: handleVolume`."""
    for volume in pod.volumes:
        claimed = claim_name_of(pod, volume)
        if claimed is None or not claimed.is_ephemeral:
            continue
        if f"{pod.namespace}/{claimed.name}" in state.store.storage.claims:
            continue
        state = write(state, ephemeral_claim(pod, volume, claimed.name))
    return state


def ephemeral_claim(pod: Pod, volume: Volume, name: str) -> PersistentVolumeClaim:
    """Return the claim for one of a pod's ephemeral volumes."""
    template = Fields.of(volume.claim_template, "volumeClaimTemplate")
    metadata = {**template.child("metadata").values, "name": name, "namespace": pod.namespace}
    owner = OwnerReference("Pod", pod.name, pod.uid, "v1", controller=True)
    claim = PersistentVolumeClaim.parse({"metadata": metadata, "spec": template.child("spec").values})
    return replace(claim, owner_references=(owner,), phase=PENDING)


def delete_owned_claims(state: ClusterState, pod: Pod) -> ClusterState:
    """Delete the claims that a pod owns. Also delete their provisioned volumes if the reclaim policy is Delete."""
    storage = state.store.storage
    for claim in list(storage.claims.values()):
        if not any(owner.controller and owner.uid == pod.uid for owner in claim.owner_references):
            continue
        state = remove(state, claim)
        volume = storage.volumes.get(claim.volume_name)
        if volume is not None and PROVISIONED_BY in volume.annotations and volume.reclaim_policy == "Delete":
            state = remove(state, volume)
    return state
