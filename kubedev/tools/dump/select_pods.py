"""Choose the pods that a command such as `kubedev why` reports on.

The user can choose one pod by name, the pods in some manifests, or all pods that are waiting for a node or were
rejected by one. Existing pods come from a *dump*, which is a saved copy of a cluster's objects.

Pods that differ only in name, such as replicas, are grouped so that they are explained only once.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields, is_dataclass
from difflib import get_close_matches
from typing import TYPE_CHECKING

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.quantity import Quantity
from kubedev.api.unmodeled import unmodeled_fields
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.dump import Dump, was_rejected
from kubedev.tools.dump.missing_kinds import Inventory
from kubedev.tools.dump.sources import DumpError

if TYPE_CHECKING:
    from kubedev.tools.dump.live import Kubectl

__all__ = [
    "SelectedPod",
    "all_waiting",
    "asked_in_manifest",
    "differ_only_in_name",
    "pods_in_manifest",
    "pods_in_manifests",
    "select_by_name",
    "select_in_manifests",
    "similar_pod_names",
]

RECENT_GROUPS = 20
"""How many groups to search for an identical pod. Only the newest groups are searched, which keeps grouping fast.

That is enough, because identical pods are usually next to each other.
"""


@dataclass(frozen=True, slots=True)
class SelectedPod:
    """A pod to explain, along with the other pods that differ from it only in name.

    `identical_pods` has those other pods, and `identical_names` has the `namespace/name` of each.
    """

    pod: Pod
    identical_names: tuple[str, ...] = ()
    identical_pods: tuple[Pod, ...] = field(default=(), compare=False, repr=False)


def select_by_name(dump: Dump, name: str, namespace: str = "", is_live: bool = False) -> SelectedPod:
    """Find a pod by `name` or `namespace/name`. Raises DumpError.

    `namespace` and `is_live` are the command's -n and --live. They decide whether the error may suspect a partial dump.
    """
    names = [name] if "/" in name else [key for key in dump.pods if key.partition("/")[2] == name]
    if len(names) > 1:
        raise DumpError(f"several pods are named {name}. Choose from {', '.join(sorted(names)[:6])}")
    if not names or names[0] not in dump.pods:
        suggestions = similar_pod_names(dump, name) if len(dump.pods) < 10_000 else []
        count = "1 pod" if len(dump.pods) == 1 else f"{len(dump.pods)} pods"
        hint = f". Did you mean {' or '.join(suggestions)}?" if suggestions else f". The dump has {count}."
        missing = [] if is_live else Inventory(dump)._describe_missing_pods(namespace)
        doubts = "".join(f" {sentence}" for sentence in (*dump.uncertain[:1], *missing))
        raise DumpError(f"{name} is neither a file nor a pod in the dump{hint}{doubts}")
    return SelectedPod(dump.pod(names[0]))


def similar_pod_names(dump: Dump, name: str) -> list[str]:
    """Return up to three pods that the user may have meant. Pods without a node come first."""
    comparable_names = {key: key if "/" in name else key.partition("/")[2] for key in dump.pods}
    matches = get_close_matches(name, set(comparable_names.values()), 12, 0.5)
    keys = [key for key in comparable_names if comparable_names[key] in matches]

    def order(key: str) -> tuple[bool, int]:
        return bool(dump.pods[key].node_name), matches.index(comparable_names[key])

    return sorted(keys, key=order)[:3]


def pods_in_manifests(
    dump: Dump,
    paths: Sequence[str],
    recursive: bool = False,
    namespace: str = "",
    server: "Kubectl | None" = None,
) -> list[Pod]:
    """Return the pods that `kubectl apply` would create from these `-f` arguments. Raises DumpError.

    The manifests' other objects are added to the dump. `recursive` and `namespace` are kubectl's -R and -n. With
    `server`, the real API server admits the pods in a dry run.
    """
    from kubedev.tools.dump.what_if import apply_manifests  # the validators are slow to import

    return apply_manifests(dump, paths, recursive, namespace, server)


def select_in_manifests(
    dump: Dump,
    paths: Sequence[str],
    recursive: bool = False,
    namespace: str = "",
    server: "Kubectl | None" = None,
) -> list[SelectedPod]:
    """Like `pods_in_manifests`, but group the pods that differ only in name."""
    return _group_identical(pods_in_manifests(dump, paths, recursive, namespace, server))


def pods_in_manifest(dump: Dump, path: str) -> list[Pod]:
    """Call `pods_in_manifests` for one file."""
    return pods_in_manifests(dump, [path])


def asked_in_manifest(dump: Dump, path: str) -> list[SelectedPod]:
    """Call `select_in_manifests` for one file."""
    return select_in_manifests(dump, [path])


def all_waiting(dump: Dump) -> list[SelectedPod]:
    """Return the pods that are waiting for a node or were rejected by one, grouping those that differ only in name."""
    similar: dict[tuple[object, ...], list[Pod]] = {}
    for pod in dump.pods.values():
        if (not pod.node_name and pod.phase in ("", "Pending")) or was_rejected(pod.phase, pod.reason):
            owners = tuple((owner.kind, owner.name) for owner in pod.owner_references)
            # The report compares kubedev's result with the real scheduler's, but only for the first pod in a group.
            # So a pod that the real scheduler has marked as not scheduled can't share a group with an unmarked pod.
            has_recorded_failure = any(
                (one.type, one.status) == ("PodScheduled", "False") for one in pod.conditions
            )
            key = pod.namespace, owners, pod.reason, pod.message, has_recorded_failure
            similar.setdefault(key, []).append(pod)
    return [selected for pods in similar.values() for selected in _group_identical(pods)]


def _group_identical(pods: Iterable[Pod]) -> list[SelectedPod]:
    groups: list[tuple[object, Pod, list[Pod]]] = []
    for pod in pods:
        # `Pod` equality ignores the fields that kubedev doesn't model, so compare those separately. Pods with the
        # same owner come from one template, so they don't need this.
        unmodeled = () if pod.owner_references else unmodeled_fields({**pod.manifest, "kind": "Pod"})
        comparable = _without_identity(pod), unmodeled
        identical = next(
            (members for other, _, members in groups[-RECENT_GROUPS:] if other == comparable), None
        )
        if identical is None:
            groups.append((comparable, pod, []))
        else:
            identical.append(pod)
    return [SelectedPod(pod, tuple(map(key_of, others)), tuple(others)) for _, pod, others in groups]


def differ_only_in_name(one: Pod, other: Pod) -> bool:
    """Return whether two pods are the same apart from their names, timestamps, and conditions."""
    return _without_identity(one) == _without_identity(other)


def _replica_key(pod: Pod) -> object:
    """Return a dictionary key that two pods share if they `differ_only_in_name`."""
    return _hashable(_without_identity(pod))


def _hashable(value: object) -> object:
    if isinstance(value, Mapping):
        return frozenset((key, _hashable(item)) for key, item in value.items())
    if isinstance(value, tuple | list):
        return tuple(map(_hashable, value))
    if is_dataclass(value) and not isinstance(value, Quantity):  # 1Gi equals 1024Mi
        return tuple(_hashable(getattr(value, one.name)) for one in fields(value) if one.compare)
    return value


def _without_identity(pod: Pod) -> Pod:
    """Return the pod without the fields that differ between replicas, so that it can be compared.

    A pod that has no phase hasn't been created yet. Each such pod gets its own ResourceClaims from its
    ResourceClaimTemplates, so the names of those claims are removed too.
    """
    statuses = pod.resource_claim_statuses if pod.phase else dict.fromkeys(pod.resource_claim_statuses)
    return replace(
        pod,
        name="",
        uid="",
        resource_version="",
        creation_timestamp=None,
        start_time=None,
        conditions=(),
        resource_claim_statuses=statuses,
        volumes=tuple(one for one in pod.volumes if one.claim_name or one.claim_template or one.sources),
    )
