"""Tell apart pods that share a UID, as in a redacted dump or in renamed copies of an exported pod.

The scheduler identifies a pod by its UID, so each of these pods gets its `namespace/name` appended to that UID.
"""

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, TypeVar

from kubedev.api.immutable import replace
from kubedev.api.objects import OwnerReference, Pod
from kubedev.api.types.resource_claims import ConsumerReference, ResourceClaim
from kubedev.scheduler.dra.tracker import is_made_for

if TYPE_CHECKING:
    from kubedev.tools.dump.dump import Dump

Named = TypeVar("Named", Pod, ResourceClaim, OwnerReference, ConsumerReference)


def separate_dumped_pods(dump: "Dump") -> None:
    """Change the UIDs that several of the dump's pods share."""
    counts = Counter(pod.uid for pod in dump.pods.values())
    dump._shared_uids = {uid for uid, count in counts.items() if count > 1}
    if not dump._shared_uids:
        return
    for key, pod in dump.pods.items():
        if pod.uid in dump._shared_uids:
            dump.put(replace(pod, uid=f"{pod.uid}/{key}"))
    _update_claims(dump)


def separate_new_pods(dump: "Dump", pods: Sequence[Pod]) -> list[Pod]:
    """Return the pods from `-f`, with another UID if they share theirs with a different pod, new or in the dump."""
    identities = {(pod.uid, pod.namespace, pod.name) for pod in (*dump.pods.values(), *pods)}
    counts = Counter(uid for uid, _, _ in identities)
    dump._shared_uids |= {uid for uid, count in counts.items() if count > 1}
    if dump._shared_uids:
        _update_claims(dump)
    return [_separate_new_pod(dump, pod) if pod.uid in dump._shared_uids else pod for pod in pods]


def with_separate_uid(dump: "Dump", namespace: str, obj: Named) -> Named:
    """Change a UID that several pods share, unless the dump's pod of this name has kept it."""
    key = f"{namespace}/{obj.name}"
    if obj.uid not in dump._shared_uids or (key in dump.pods and dump.pods[key].uid == obj.uid):
        return obj
    return replace(obj, uid=f"{obj.uid}/{key}")


def _separate_new_pod(dump: "Dump", pod: Pod) -> Pod:
    pod = with_separate_uid(dump, pod.namespace, pod)
    # A copy's status still names the original's ResourceClaims. Drop those, so that the copy gets its own.
    claims = dump.objects.get("ResourceClaim", {})
    statuses = {
        entry: name
        for entry, name in pod.resource_claim_statuses.items()
        if (claim := claims.get(f"{pod.namespace}/{name}")) is None or is_made_for(pod, claim)
    }
    return replace(pod, resource_claim_statuses=statuses)


def _update_claims(dump: "Dump") -> None:
    """Make the claims refer to their pods' new UIDs."""
    for claim in (*dump.of("PersistentVolumeClaim"), *dump.of("ResourceClaim")):
        owners = tuple(with_separate_uid(dump, claim.namespace, one) for one in claim.owner_references)
        dump.put(replace(claim, owner_references=owners))
    for claim in dump.of("ResourceClaim"):
        consumers = tuple(with_separate_uid(dump, claim.namespace, one) for one in claim.reserved_for)
        # A redacted claim has the pods' UID too, and the scheduler would mix up two such claims of one pod.
        dump.put(replace(with_separate_uid(dump, claim.namespace, claim), reserved_for=consumers))
