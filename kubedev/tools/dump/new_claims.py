"""Create the ResourceClaims and PersistentVolumeClaims that new pods need, and bind the volume claims.

A *dump* is a snapshot of a cluster's objects. The new pods come from the user's manifests, and don't exist in that
cluster yet. In a real cluster, controllers would create and bind the claims before the scheduler could place the pods.
"""

from collections.abc import Sequence

from kubedev.api.defaults import is_from_api_server
from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim
from kubedev.cluster.controllers import persistent_volumes as volumes
from kubedev.cluster.controllers.resource_claims import claim_from_template
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import Store
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.plugins.volumes.claims_by_state import is_fully_bound
from kubedev.scheduler.plugins.volumes.pod_claims import claim_name_of
from kubedev.tools.dump.dump import Dump

__all__ = ["create_claims"]


def create_claims(dump: Dump, pods: Sequence[Pod]) -> list[Pod]:
    """Add the pods' generated claims to the dump. Return the pods, with the new ResourceClaims in their status."""
    _bind_new_claims(dump, _create_volume_claims(dump, pods))
    claims: dict[str, ResourceClaim] = dict(dump.objects.get("ResourceClaim", {}))
    state = ClusterState(store=Store(resource_claims=claims))
    templates = dump.objects.get("ResourceClaimTemplate", {})
    result = []
    for pod in pods:
        statuses = dict(pod.resource_claim_statuses)
        for pod_claim in pod.resource_claims:
            name = pod_claim.resource_claim_template_name
            if name is None or pod_claim.name in statuses:
                continue
            if template := templates.get(f"{pod.namespace}/{name}"):
                claim = claim_from_template(state, template, pod, pod_claim)
                claims[claim.key] = claim
                statuses[pod_claim.name] = claim.name
            else:
                dump.remarks.doubt(
                    f"ResourceClaimTemplate {pod.namespace}/{name} is in neither the dump nor the manifests, so "
                    "kubedev doesn't know which devices its pods need."
                )
        result.append(replace(pod, resource_claim_statuses=statuses) if statuses else pod)
    if claims:
        dump.objects["ResourceClaim"] = claims
    return result


def _create_volume_claims(dump: Dump, pods: Sequence[Pod]) -> list[PersistentVolumeClaim]:
    """Return the pods' PersistentVolumeClaims that aren't in the cluster yet.

    These are unbound claims from the manifests, and newly created claims for ephemeral volumes.
    """
    existing_claims = dump.objects.get("PersistentVolumeClaim", {})
    new_claims: dict[str, PersistentVolumeClaim] = {}
    mounts = [(pod, volume) for pod in pods for volume in pod.volumes]
    for pod, volume in mounts:
        if (claimed := claim_name_of(pod, volume)) is None:
            continue
        key = f"{pod.namespace}/{claimed.name}"
        if key not in existing_claims and claimed.is_ephemeral:
            new_claims[key] = volumes.ephemeral_claim(pod, volume, claimed.name)
        elif (
            key in existing_claims
            and not is_from_api_server(existing_claims[key].manifest)
            and not is_fully_bound(existing_claims[key])
        ):
            new_claims[key] = existing_claims[key]
    return list(new_claims.values())


def _bind_new_claims(dump: Dump, claims: Sequence[PersistentVolumeClaim]) -> None:
    """Add the claims to the dump, and handle them as the PersistentVolume controller would.

    A claim without a StorageClass gets the default class. Each claim is then bound to a volume if possible, unless the
    claim's class waits for the scheduler (WaitForFirstConsumer).
    """
    free_volumes: dict[str, PersistentVolume] = {
        one.name: replace(one, phase=volumes.phase_of(one, Storage()) if one.claim_ref is None else one.phase)
        for one in dump.of("PersistentVolume")
    }
    for volume in free_volumes.values():
        dump.put(volume)
    storage = Storage(volumes=free_volumes, classes={one.name: one for one in dump.of("StorageClass")})
    for claim in claims:
        claim = volumes.with_default_class(storage, claim)
        chosen_volume = volumes.volume_for(storage, claim)
        if chosen_volume is None and any(
            volumes.claims_to_provision(replace(storage, claims={claim.key: claim}))
        ):
            chosen_volume = volumes.new_volume(ClusterState(store=Store(storage=storage)), claim)
            dump.remarks.doubt(
                f"StorageClass {claim.storage_class} creates volumes before their pods are scheduled, so its "
                "provisioner may pick a zone in which a pod doesn't fit."
            )
        if chosen_volume is not None:
            free_volumes.pop(chosen_volume.name, None)
        for changed in (claim,) if chosen_volume is None else volumes.bind(chosen_volume, claim):
            dump.put(changed)
