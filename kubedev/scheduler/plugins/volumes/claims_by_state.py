"""Validate a pod's PersistentVolumeClaims and group them by binding state.

Go source: `pkg/scheduler/framework/plugins/volumebinding/binder.go: GetPodVolumeClaims` and `volume_binding.go:
podHasPVCs`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from kubedev.api.gocompat.text import quote
from kubedev.api.objects import Pod
from kubedev.api.types.storage import WAIT_FOR_FIRST_CONSUMER, PersistentVolume, PersistentVolumeClaim
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.plugins.volumes.pod_claims import (
    is_controlled_by,
    not_found_message,
    not_owner_message,
    pod_claims,
)

__all__ = [
    "BIND_COMPLETED",
    "PodVolumeClaims",
    "is_delayed",
    "is_fully_bound",
    "pod_volume_claims",
    "why_claims_are_unusable",
]

BIND_COMPLETED = "pv.kubernetes.io/bind-completed"


@dataclass(frozen=True, slots=True)
class PodVolumeClaims:
    """A pod's claims, grouped by binding state.

    - `bound` has the claims that already have a volume.
    - `unbound_delayed` has those that use WaitForFirstConsumer, and so are bound when the pod is scheduled.
    - `unbound_immediate` has those that must be bound before the pod can be scheduled.
    - `volumes` maps the name of each StorageClass that is used in `unbound_delayed` to the volumes of that class. It
      reflects the scheduler's own changes, even if the API server hasn't confirmed them yet.
    """

    storage: Storage
    bound: tuple[PersistentVolumeClaim, ...] = ()
    unbound_delayed: tuple[PersistentVolumeClaim, ...] = ()
    unbound_immediate: tuple[PersistentVolumeClaim, ...] = ()
    volumes: Mapping[str, tuple[PersistentVolume, ...]] = field(default_factory=dict)


def why_claims_are_unusable(storage: Storage, pod: Pod) -> str:
    """Return the reason why one of the pod's claims is unusable, or "" if they are all usable.

    A claim is unusable if it is missing, lost or being deleted. The claim for an `ephemeral` volume is created for one
    specific pod, so it is also unusable if this pod doesn't own it.

    The messages are Kubernetes' own. Go: `podHasPVCs`.
    """
    for pod_claim in pod_claims(pod):
        claim = storage.claims.get(f"{pod.namespace}/{pod_claim.name}")
        if claim is None:
            if pod_claim.is_ephemeral:
                message = "waiting for ephemeral volume controller to create the persistentvolumeclaim"
                return f"{message} {quote(pod_claim.name)}"
            return not_found_message("persistentvolumeclaim", pod_claim.name)
        name = f"persistentvolumeclaim {quote(claim.name)}"
        if claim.phase == "Lost":
            return f"{name} bound to non-existent persistentvolume {quote(claim.volume_name)}"
        if claim.deletion_timestamp is not None:
            return f"{name} is being deleted"
        if pod_claim.is_ephemeral and not is_controlled_by(claim, pod):
            return not_owner_message(pod, claim)
    return ""


def pod_volume_claims(storage: Storage, pod: Pod) -> PodVolumeClaims:
    """Group a pod's claims by binding state.

    A claim that names a volume but isn't fully bound yet goes in `unbound_immediate`. If an unbound claim's
    StorageClass has no binding mode, this raises ValueError with Kubernetes' message.
    """
    bound, delayed, immediate = [], [], []
    for pod_claim in pod_claims(pod):
        claim = storage.claim(f"{pod.namespace}/{pod_claim.name}")
        if claim is None:
            continue
        if is_fully_bound(claim):
            bound.append(claim)
        elif is_delayed(storage, claim) and not claim.volume_name:
            delayed.append(claim)
        else:
            immediate.append(claim)
    volumes = {claim.storage_class: storage.volumes_of_class(claim.storage_class) for claim in delayed}
    return PodVolumeClaims(storage, tuple(bound), tuple(delayed), tuple(immediate), volumes)


def is_fully_bound(claim: PersistentVolumeClaim) -> bool:
    """Return whether the claim names a volume and has the bind-completed annotation. Go: `isPVCFullyBound`."""
    return bool(claim.volume_name) and BIND_COMPLETED in claim.annotations


def is_delayed(storage: Storage, claim: PersistentVolumeClaim) -> bool:
    """Return whether the claim's StorageClass uses WaitForFirstConsumer.

    Raises ValueError if the class has no binding mode. Go: `IsDelayBindingMode`.
    """
    storage_class = storage.classes.get(claim.storage_class)
    if storage_class is None:
        return False
    if storage_class.volume_binding_mode is None:
        raise ValueError(f"VolumeBindingMode not set for StorageClass {quote(claim.storage_class)}")
    return storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
