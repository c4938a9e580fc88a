"""The VolumeBinding plugin, which only allows the nodes where all of a pod's PersistentVolumeClaims can be satisfied.

If a claim is already bound to a volume, the node must be able to use that volume. An unbound claim whose StorageClass
uses WaitForFirstConsumer is bound when the pod is scheduled. For each node, the filter works out which existing volumes
those claims would get, and which volumes would have to be provisioned.

Go source: `pkg/scheduler/framework/plugins/volumebinding/{volume_binding,binder}.go`.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kubedev.api.objects import Node, Pod
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim
from kubedev.api.versions import VOLUME_NODE_CONFLICT, message
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.context import Context
from kubedev.scheduler.plugins.volumes.claims_by_state import (
    PodVolumeClaims,
    pod_volume_claims,
    why_claims_are_unusable,
)
from kubedev.scheduler.plugins.volumes.csi_translation import (
    TranslationError,
    in_tree_plugin,
    is_migrated,
    translate_volume,
)
from kubedev.scheduler.plugins.volumes.pod_claims import pod_claims
from kubedev.scheduler.plugins.volumes.provisioning import Provisions, check_volume_provisions
from kubedev.scheduler.plugins.volumes.queueing_hints import BINDING_EVENTS
from kubedev.scheduler.plugins.volumes.topologies import matches_node_affinity
from kubedev.scheduler.plugins.volumes.volume_matching import ZERO_BYTES, find_matching_volume
from kubedev.scheduler.queue.queueing_hints import RegisteredEvent
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["SELECTED_NODE", "Binding", "PodVolumes", "VolumeBinding", "find_pod_volumes"]

SELECTED_NODE = "volume.kubernetes.io/selected-node"


@dataclass(frozen=True, slots=True)
class Binding:
    """A claim and the existing volume that it would be bound to."""

    claim: PersistentVolumeClaim
    volume: PersistentVolume


@dataclass(frozen=True, slots=True)
class PodVolumes:
    """The plan for a pod's unbound claims on one node.

    `static` pairs claims with existing volumes, and `provision` lists the claims that need a new volume. If the pod
    can't use the node, `reasons` says why.

    Go: `PodVolumes`, `ConflictReasons`.
    """

    static: tuple[Binding, ...] = ()
    provision: tuple[PersistentVolumeClaim, ...] = ()
    reasons: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class VolumeBinding:
    """Filter out nodes that can't use the pod's bound volumes or can't provide volumes for its unbound claims."""

    name: str = "VolumeBinding"
    bind_timeout_seconds: int = 600
    gates: frozenset[str] = frozenset()

    def events_to_register(self) -> tuple[RegisteredEvent, ...]:
        """Return the events that might make a rejected pod schedulable."""
        return BINDING_EVENTS

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[PodVolumeClaims | None, Status, None]:
        """Validate the pod's claims and group them by binding state. Skip the filter if the pod has no claims."""
        if not any(True for _ in pod_claims(pod)):
            return None, Status(Code.SKIP), None
        if why := why_claims_are_unusable(context.storage, pod):
            return None, Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (why,), self.name), None
        try:
            claims = pod_volume_claims(context.storage, pod)
        except ValueError as error:
            return None, Status(Code.ERROR, (str(error),), self.name), None
        if claims.unbound_immediate:
            reasons = ("pod has unbound immediate PersistentVolumeClaims",)
            status = Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, reasons, self.name, claims.unbound_immediate)
            return None, status, None
        return claims, SUCCESS, None

    def filter(self, state: PodVolumeClaims, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node unless every claim can have a volume there.

        If the node is filtered out, `Status.why` holds the `PodVolumes` object that explains why.
        """
        try:
            found = find_pod_volumes(state, node_info.node, self.gates)
        except ValueError as error:
            return Status(Code.ERROR, (str(error),), self.name)
        if found.reasons:
            return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, found.reasons, self.name, (found,))
        return SUCCESS


def find_pod_volumes(claims: PodVolumeClaims, node: Node, gates: frozenset[str] = frozenset()) -> PodVolumes:
    """Work out how to satisfy a pod's claims on a node. Raises ValueError with Kubernetes' message.

    Go: `volumeBinder.FindPodVolumes`.
    """
    conflict, missing = check_bound_claims(claims, node)
    to_provision = [claim for claim in claims.unbound_delayed if SELECTED_NODE in claim.annotations]
    to_match = [claim for claim in claims.unbound_delayed if SELECTED_NODE not in claim.annotations]
    selected_other_node = any(claim.annotations[SELECTED_NODE] != node.name for claim in to_provision)
    static: list[Binding] = []
    provisions = Provisions()
    if not selected_other_node:
        static, unmatched = find_matching_volumes(claims, to_match, node)
        provisions = check_volume_provisions(claims.storage, [*to_provision, *unmatched], node)
    # These messages are Kubernetes' own, so keep their wording.
    reasons = {
        message(VOLUME_NODE_CONFLICT, gates): conflict,
        "node(s) didn't find available persistent volumes to bind": selected_other_node
        or not provisions.possible,
        "node(s) did not have enough free storage": not provisions.sufficient,
        "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)": missing,
    }
    return PodVolumes(
        tuple(static), provisions.claims, tuple(reason for reason, applies in reasons.items() if applies)
    )


def check_bound_claims(claims: PodVolumeClaims, node: Node) -> tuple[bool, bool]:
    """Find the first problem with the bound claims, and return (wrong node, missing volume) as two booleans.

    The node is wrong if it doesn't match a volume's node affinity. Go: `checkBoundClaims`.
    """
    for claim in claims.bound:
        volume = claims.storage.volume(claim.volume_name)
        if volume is None:
            return False, True
        if not matches_node_affinity(translate_for_node(claims.storage, volume, node.name), node.labels):
            return True, False
    return False, False


def translate_for_node(storage: Storage, volume: PersistentVolume, node_name: str) -> PersistentVolume:
    """Return the volume as the node sees it. Go: `tryTranslatePVToCSI`.

    If the node has replaced the volume's legacy plugin with a CSI driver, the volume is translated to CSI.
    """
    plugin = in_tree_plugin(volume.sources)
    if plugin is None or not is_migrated(plugin, storage.csi_nodes.get(node_name)):
        return volume
    try:
        return translate_volume(volume)
    except TranslationError as error:
        raise ValueError(f"could not translate pv: {error}") from None


def find_matching_volumes(
    claims: PodVolumeClaims, to_match: Sequence[PersistentVolumeClaim], node: Node
) -> tuple[list[Binding], list[PersistentVolumeClaim]]:
    """Match claims to existing volumes, smallest claim first. Return the bindings and the unmatched claims.

    Go: `findMatchingVolumes`.
    """
    bindings: list[Binding] = []
    unmatched: list[PersistentVolumeClaim] = []
    for claim in sorted(to_match, key=lambda claim: claim.storage or ZERO_BYTES):
        taken = {binding.volume.name for binding in bindings}
        volume = find_matching_volume(claim, claims.volumes.get(claim.storage_class, ()), node, taken)
        if volume is None:
            unmatched.append(claim)
        else:
            bindings.append(Binding(claim, volume))
    return bindings, unmatched
