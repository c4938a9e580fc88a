"""Tell apart pods that share a UID, as in a redacted dump or in renamed copies of an exported pod.

The scheduler identifies a pod by its UID, so each of these pods gets its `namespace/name` appended to that UID.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any, TypeVar

from kubedev.api.immutable import replace
from kubedev.api.objects import OwnerReference, Pod
from kubedev.api.types.resource_claims import ConsumerReference, ResourceClaim
from kubedev.scheduler.dra.tracker import is_made_for

Named = TypeVar("Named", Pod, ResourceClaim, OwnerReference, ConsumerReference)


class UIDSeparator:
    """Gives each pod its own UID. It changes a dump's `objects` in place, and records the old UIDs in `shared`."""

    def __init__(self, objects: dict[str, dict[str, Any]], shared: set[str]) -> None:
        self._pods = objects.get("Pod", {})
        self._volume_claims = objects.get("PersistentVolumeClaim", {})
        self._resource_claims = objects.get("ResourceClaim", {})
        self._shared = shared

    def separate_dumped_pods(self) -> None:
        """Change the UIDs that several of the dump's pods share."""
        self._shared |= _repeated(pod.uid for pod in self._pods.values())
        if not self._shared:
            return
        for key, pod in self._pods.items():
            if pod.uid in self._shared:
                self._pods[key] = replace(pod, uid=f"{pod.uid}/{key}")
        self._update_claims()

    def separate_new_pods(self, pods: Sequence[Pod]) -> list[Pod]:
        """Return the pods from `-f`. A pod gets a new UID if another pod in `-f` or in the dump has the same one."""
        identities = {(pod.uid, pod.namespace, pod.name) for pod in (*self._pods.values(), *pods)}
        self._shared |= _repeated(uid for uid, _, _ in identities)
        if self._shared:
            self._update_claims()
        return [self._separate_new_pod(pod) if pod.uid in self._shared else pod for pod in pods]

    def separate(self, obj: Named, namespace: str) -> Named:
        """Return a pod, a claim or a reference to a pod, with a new UID if its UID is shared.

        If a pod in the dump only shares its UID with copies in `-f`, it keeps that UID, and so do references to it.
        """
        key = f"{namespace}/{obj.name}"
        if obj.uid not in self._shared or (key in self._pods and self._pods[key].uid == obj.uid):
            return obj
        return replace(obj, uid=f"{obj.uid}/{key}")

    def _separate_new_pod(self, pod: Pod) -> Pod:
        pod = self.separate(pod, pod.namespace)
        if f"{pod.namespace}/{pod.name}" not in self._pods:
            pod = replace(pod, nominated_node_name="")  # That node was nominated for the original.
        # A copy's status still names the original's ResourceClaims. Drop those, so that the copy gets its own.
        statuses = {}
        for entry, name in pod.resource_claim_statuses.items():
            claim = self._resource_claims.get(f"{pod.namespace}/{name}")
            if claim is None or is_made_for(pod, claim):
                statuses[entry] = name
        return replace(pod, resource_claim_statuses=statuses)

    def _update_claims(self) -> None:
        """Make the claims refer to their pods' new UIDs."""
        for claims in (self._volume_claims, self._resource_claims):
            for key, claim in claims.items():
                owners = tuple(self.separate(one, claim.namespace) for one in claim.owner_references)
                claims[key] = replace(claim, owner_references=owners)
        for key, claim in self._resource_claims.items():
            users = tuple(self.separate(one, claim.namespace) for one in claim.reserved_for)
            # Change the claim's own UID too. If a pod's claims shared one, they would all get the same device.
            self._resource_claims[key] = replace(self.separate(claim, claim.namespace), reserved_for=users)


def _repeated(uids: Iterable[str]) -> set[str]:
    return {uid for uid, count in Counter(uids).items() if count > 1}
