"""Track a pod's volumes from the time that the scheduler picks the pod's node until the volumes are bound.

The scheduler doesn't bind volumes itself. It either reserves a PersistentVolume for a claim, or annotates the
claim with the selected node. The PersistentVolume controller and the provisioner do the rest, and the scheduler
binds the pod once all of its claims are bound.

The scheduler *assumes* its own changes, which means that it records them in its cache before a watch event from the
API server confirms them.

The error messages are Kubernetes' own.

Go source: `pkg/scheduler/framework/plugins/volumebinding/binder.go: AssumePodVolumes, BindPodVolumes,
checkBindings`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from kubedev.api.gocompat.text import quote
from kubedev.api.objects import Node, Pod
from kubedev.api.types.storage import ClaimReference, PersistentVolume, PersistentVolumeClaim
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.plugins.volumes.claims_by_state import PodVolumeClaims, is_fully_bound
from kubedev.scheduler.plugins.volumes.topologies import matches_node_affinity
from kubedev.scheduler.plugins.volumes.volume_binding import (
    SELECTED_NODE,
    PodVolumes,
    VolumeBinding,
    find_pod_volumes,
    translate_for_node,
)
from kubedev.scheduler.plugins.volumes.volume_matching import is_bound_to

__all__ = ["BOUND_BY_CONTROLLER", "PodBinding", "check_bindings", "plan_volume_binding", "with_claim_ref"]

BOUND_BY_CONTROLLER = "pv.kubernetes.io/bound-by-controller"
NOT_FOUND = "object not found"


@dataclass(frozen=True, slots=True)
class PodBinding:
    """The updates to volumes and claims that a pod is waiting for before it can be bound.

    - `volumes` and `claims` are the new versions to write.
    - `bound_claims[i]` is the `namespace/name` of the claim that gets `volumes[i]`.
    - `before` holds each of these volumes and claims as it was before the update. An entry is removed once a watch
      event shows that the object has changed.
    - `deadline` is the time at which the wait times out, in seconds. It is None until the writes start.
    """

    pod: Pod
    volumes: tuple[PersistentVolume, ...] = ()
    claims: tuple[PersistentVolumeClaim, ...] = ()
    bound_claims: tuple[str, ...] = ()
    before: Mapping[str, PersistentVolume | PersistentVolumeClaim] = field(default_factory=dict)
    timeout: float = 600
    deadline: float | None = None

    @property
    def objects(self) -> tuple[PersistentVolume | PersistentVolumeClaim, ...]:
        """All objects to write."""
        return (*self.volumes, *self.claims)

    def seen_in(self, storage: Storage) -> "PodBinding":
        """Return a copy in which `before` no longer has the objects that have changed in `storage`."""
        current = {**storage.volumes, **storage.claims}
        unchanged = {key: obj for key, obj in self.before.items() if current.get(key) == obj}
        return self if len(unchanged) == len(self.before) else replace(self, before=unchanged)

    def assumed_in(self, storage: Storage) -> Storage:
        """Return `storage` with these updates added as assumed changes. Go: `AssumePodVolumes`."""
        for obj in self.objects:
            storage = storage.assumed(obj)
        return storage

    def restored_in(self, storage: Storage) -> Storage:
        """Return `storage` without these assumed changes. Go: `RevertAssumedPodVolumes`."""
        for obj in self.objects:
            storage = storage.restored(obj)
        return storage


def plan_volume_binding(framework: Framework, decision: Decision) -> PodBinding | None:
    """Return the volumes to bind or provision for a pod on its chosen node, or None if there are none."""
    plugin = next(
        (candidate for candidate in framework.plugins if isinstance(candidate, VolumeBinding)), None
    )
    if plugin is None or decision.found is None or not framework.stands_at(plugin.name, "reserve"):
        return None
    state = decision.found.pre_filtered.state
    claims = state.states.get(plugin.name)
    if not isinstance(claims, PodVolumeClaims) or plugin.name in state.skip or not claims.unbound_delayed:
        return None
    node = next(info.node for info in decision.found.feasible if info.name == decision.node_name)
    return build_volume_binding(
        decision.pod, node, find_pod_volumes(claims, node), plugin.bind_timeout_seconds
    )


def build_volume_binding(pod: Pod, node: Node, pod_volumes: PodVolumes, timeout: float) -> PodBinding:
    """Build the updates that bind a pod's claims on a node.

    If an existing volume matches a claim, that volume is reserved for the claim. Each remaining claim is annotated
    with the node's name, so that a volume gets provisioned for it.
    """
    volumes = tuple(with_claim_ref(match.volume, match.claim) for match in pod_volumes.static)
    claims = tuple(
        replace(claim, annotations={**claim.annotations, SELECTED_NODE: node.name})
        for claim in pod_volumes.provision
    )
    before: dict[str, PersistentVolume | PersistentVolumeClaim] = {
        **{match.volume.name: match.volume for match in pod_volumes.static},
        **{claim.key: claim for claim in pod_volumes.provision},
    }
    claim_keys = tuple(match.claim.key for match in pod_volumes.static)
    return PodBinding(replace(pod, node_name=node.name), volumes, claims, claim_keys, before, timeout)


def with_claim_ref(volume: PersistentVolume, claim: PersistentVolumeClaim) -> PersistentVolume:
    """Return the volume with its `claimRef` set to the claim.

    If the volume wasn't already bound to the claim, the bound-by-controller annotation is added too.

    Go: `k8s.io/component-helpers/storage/volume/pv_helpers.go: GetBindVolumeToClaim`.
    """
    annotation = {} if is_bound_to(volume, claim) else {BOUND_BY_CONTROLLER: "yes"}
    reference = ClaimReference(claim.name, claim.namespace, claim.uid)
    return replace(volume, claim_ref=reference, annotations={**annotation, **volume.annotations})


def check_bindings(binding: PodBinding, storage: Storage, node: Node) -> bool:
    """Return whether all of the pod's claims are bound. Raises ValueError if binding failed and must be retried.

    Go: `checkBindings`.
    """
    for volume, claim_key in zip(binding.volumes, binding.bound_claims, strict=True):
        cached, claim = storage.volumes.get(volume.name), storage.claims.get(claim_key)
        if cached is None:
            raise ValueError(
                f"failed to check binding: v1.PersistentVolume {quote(volume.name)}: {NOT_FOUND}"
            )
        if claim is None:
            raise ValueError(
                f"failed to check binding: v1.PersistentVolumeClaim {quote(claim_key)}: {NOT_FOUND}"
            )
        if volume.name in binding.before and cached != volume:
            return False  # The watch hasn't shown our update yet.
        check_affinity(storage, cached, node)
        if cached.claim_ref is None or not cached.claim_ref.uid:
            raise ValueError(f"ClaimRef got reset for pv {quote(volume.name)}")
        if not is_fully_bound(claim):
            return False
    for assumed_claim in binding.claims:
        if assumed_claim.key in binding.before or not is_provisioned(assumed_claim, storage, node):
            return False
    return True


def is_provisioned(assumed_claim: PersistentVolumeClaim, storage: Storage, node: Node) -> bool:
    """Return whether the claim is bound to a provisioned volume. Raises ValueError if provisioning failed."""
    claim = storage.claims.get(assumed_claim.key)
    if claim is None:
        text = f"v1.PersistentVolumeClaim {quote(assumed_claim.key)}: {NOT_FOUND}"
        raise ValueError(f"failed to check provisioning pvc: {text}")
    if claim.annotations.get(SELECTED_NODE) != node.name:
        raise ValueError(f"provisioning failed for PVC {quote(claim.name)}")
    volume = storage.volumes.get(claim.volume_name)
    if volume is None:
        return False
    check_affinity(storage, volume, node)
    return is_fully_bound(claim)


def check_affinity(storage: Storage, volume: PersistentVolume, node: Node) -> None:
    """Raise ValueError if the volume's node affinity doesn't match the node."""
    if not matches_node_affinity(translate_for_node(storage, volume, node.name), node.labels):
        raise ValueError(
            f"pv {quote(volume.name)} node affinity doesn't match node {quote(node.name)}: "
            "no matching NodeSelectorTerms"
        )
