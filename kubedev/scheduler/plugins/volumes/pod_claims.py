"""Find the PersistentVolumeClaims that a pod uses, and build Kubernetes' error messages about them.

Go source: `k8s.io/component-helpers/storage/ephemeral/ephemeral.go`.
"""

from collections.abc import Iterator
from typing import NamedTuple

from kubedev.api.gocompat.text import quote
from kubedev.api.objects import Pod
from kubedev.api.types.pod_volumes import Volume
from kubedev.api.types.storage import PersistentVolumeClaim

__all__ = [
    "PodClaim",
    "claim_name_of",
    "is_controlled_by",
    "not_found_message",
    "not_owner_message",
    "pod_claims",
]


class PodClaim(NamedTuple):
    """The name of a claim that a pod uses. An ephemeral claim is created for the pod and deleted with it."""

    name: str
    is_ephemeral: bool


def claim_name_of(pod: Pod, volume: Volume) -> PodClaim | None:
    """Return the claim that a volume uses, or None if it doesn't use one."""
    if volume.claim_name is not None:
        return PodClaim(volume.claim_name, False)
    return PodClaim(f"{pod.name}-{volume.name}", True) if volume.claim_template is not None else None


def pod_claims(pod: Pod) -> Iterator[PodClaim]:
    """Return the claims that the pod's volumes use, in order."""
    return (claim for volume in pod.volumes if (claim := claim_name_of(pod, volume)) is not None)


def is_controlled_by(claim: PersistentVolumeClaim, pod: Pod) -> bool:
    """Return whether the pod is the claim's controlling owner. Go: `metav1.IsControlledBy`."""
    owner = next((reference for reference in claim.owner_references if reference.controller), None)
    return claim.namespace == pod.namespace and owner is not None and owner.uid == pod.uid


def not_owner_message(pod: Pod, claim: PersistentVolumeClaim) -> str:
    """Return the error message for an ephemeral claim that the pod doesn't own. Go: `VolumeIsForPod`."""
    return f"PVC {claim.key} was not created for pod {pod.namespace}/{pod.name} (pod is not owner)"


def not_found_message(resource: str, name: str) -> str:
    """Return the error message for an object that doesn't exist. Go: `errors.NewNotFound`."""
    return f"{resource} {quote(name)} not found"
