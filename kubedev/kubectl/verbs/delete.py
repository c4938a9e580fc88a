"""`kubectl delete`.

Many of the errors and warnings are copied from Kubernetes, so check the original before you reword one.
"""

from collections.abc import Iterator, Sequence

from kubedev.api.defaults import SYSTEM_PRIORITY_CLASSES
from kubedev.api.objects import Node, Pod
from kubedev.api.types.cluster_objects import Namespace, PriorityClass, Workload
from kubedev.api.types.resource_claims import ResourceClaim
from kubedev.api.types.storage import PersistentVolume, PersistentVolumeClaim
from kubedev.api.validators.admission import BUILT_IN_NAMESPACES
from kubedev.api.versions import DELETE_NAMES_NAMESPACE
from kubedev.cluster import events as e
from kubedev.cluster.controllers._workloads.queries import replica_sets_of
from kubedev.cluster.recorder import reference_to
from kubedev.cluster.store import Object
from kubedev.kubectl.client import Client
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects.workloads import owned_pods
from kubedev.kubectl.resources import BY_KIND, RESOURCES
from kubedev.kubectl.selection import select

__all__ = ["delete", "delete_objects"]

FORCE_WARNING = (
    "Warning: Immediate deletion does not wait for confirmation that the running resource has been terminated. "
    "The resource may continue to run on the cluster indefinitely."
)


def delete(client: Client, arguments: Arguments, stdin: str) -> str:
    """Delete objects, together with the objects that they own or contain."""
    grace_seconds = _grace_period(arguments)
    selection = select(client, arguments, arguments.words, stdin)
    by_selector = arguments.is_on("all") or arguments.value("selector") or arguments.value("field-selector")
    if not selection.by_name and not by_selector:
        raise KubectlError("error: resource(s) were provided, but no name was specified")
    if BY_KIND["Event"] in selection.resources:
        raise KubectlError(
            "error: kubedev's kubectl can't delete Events", "They expire after one simulated hour."
        )
    if arguments.is_on("ignore-not-found"):
        selection.missing.clear()
    if not selection.items and not selection.by_name:
        return "No resources found\n"

    objects = [client.from_json(item) for item in selection.items]
    warnings = delete_objects(client, objects, grace_seconds)
    lines = [FORCE_WARNING] if grace_seconds == 0 else []
    if "namespace" in arguments.flags and not all(resource.namespaced for resource in selection.resources):
        lines.append("Warning: deleting cluster-scoped resources, not scoped to the provided namespace")
    for obj in objects:
        reference = reference_to(obj)
        resource = BY_KIND[reference.kind]
        outcome = "force deleted" if grace_seconds == 0 else "deleted"
        if resource.namespaced and DELETE_NAMES_NAMESPACE in client.state.gates:
            outcome += f" from {reference.namespace} namespace"
        lines.append(f'{resource.singular_name} "{obj.name}" {outcome}')
    return selection.raise_if_missing(
        "".join(f"{line}\n" for line in (*lines, *(f"Warning: {text}" for text in warnings)))
    )


def _grace_period(arguments: Arguments) -> int | None:
    """Return the grace period in seconds, or None if each pod's own grace period applies.

    Only `--force` gives 0. Without it, `--grace-period=0` means 1 second.

    Go: `k8s.io/kubectl/pkg/cmd/delete/delete.go: Complete, Validate`.
    """
    seconds = arguments.integer("grace-period", -1)
    if arguments.is_on("now") and seconds != -1:
        raise KubectlError("error: --now and --grace-period cannot be specified together")
    seconds = 1 if arguments.is_on("now") else seconds
    if arguments.is_on("force") and seconds > 0:
        raise KubectlError("error: --force and --grace-period greater than 0 cannot be specified together")
    return 0 if arguments.is_on("force") else None if seconds < 0 else max(seconds, 1)


def delete_objects(client: Client, objects: Sequence[Object], grace_seconds: int | None = None) -> list[str]:
    """Delete objects, and return warnings about the ways in which a real cluster would behave differently.

    If any of the objects can't be deleted, this raises KubectlError and deletes nothing.
    """
    to_delete = {reference_to(target): target for obj in objects for target in _with_dependents(client, obj)}
    pods = {pod.uid: pod for pod in to_delete.values() if isinstance(pod, Pod)}
    for obj in to_delete.values():
        _check_deletable(client, obj, list(to_delete.values()))

    # Delete workloads first, so that no controller replaces their pods. Then delete pods, which frees their claims.
    workloads = [e.ObjectDeleted(target) for target in to_delete.values() if isinstance(target, Workload)]
    others = [
        e.NodeDeleted(target.name) if isinstance(target, Node) else e.ObjectDeleted(target)
        for target in to_delete.values()
        if not isinstance(target, Pod | Workload)
    ]
    for events in (workloads, [e.PodDeletionRequested(uid, grace_seconds) for uid in pods], others):
        if events:
            client.cluster.do(*events)
    return list(dict.fromkeys(_warnings(Client(client.cluster), list(pods.values()))))


def _with_dependents(client: Client, obj: Object) -> Iterator[Object]:
    """Yield an object and everything that is deleted with it: a workload's pods, or a namespace's contents."""
    yield obj
    if isinstance(obj, Workload):
        yield from replica_sets_of(obj, client.state)
        yield from owned_pods(obj, client.state)
    elif isinstance(obj, Namespace):
        yield from (
            member
            for resource in RESOURCES
            if resource.namespaced
            for member in client.objects(resource, obj.name)
        )


def _check_deletable(client: Client, obj: Object, to_delete: Sequence[Object]) -> None:
    forbidden = "Error from server (Forbidden):"
    if isinstance(obj, Namespace) and obj.name in BUILT_IN_NAMESPACES:
        raise KubectlError(
            f'{forbidden} namespaces "{obj.name}" is forbidden: this namespace may not be deleted'
        )
    if isinstance(obj, PriorityClass) and obj in SYSTEM_PRIORITY_CLASSES:
        raise KubectlError(
            f'{forbidden} priorityclasses.scheduling.k8s.io "{obj.name}" is forbidden: '
            "this is a system priority class and cannot be deleted"
        )
    users = [reference_to(user) for user in _users(client, obj) if user not in to_delete]
    if users:
        kind = reference_to(obj).kind.lower()
        raise KubectlError(
            f'error: {kind} "{obj.name}" is in use by {users[0].kind.lower()}/{users[0].name}',
            f"A real cluster would keep the {kind} in the Terminating state until it is no longer used. "
            f"Delete {users[0].kind.lower()}/{users[0].name} first.",
        )


def _users(client: Client, obj: Object) -> list[Object]:
    """Return the objects that still use `obj`. In a real cluster, a finalizer keeps `obj` until they are gone."""
    store = client.state.store
    if isinstance(obj, ResourceClaim):
        return [store.pods[consumer.uid] for consumer in obj.reserved_for if consumer.uid in store.pods]
    if isinstance(obj, PersistentVolumeClaim):
        scheduled = (pod for pod in store.pods.values() if pod.namespace == obj.namespace and pod.node_name)
        return [pod for pod in scheduled if any(volume.claim_name == obj.name for volume in pod.volumes)]
    if isinstance(obj, PersistentVolume):
        return [claim for claim in store.storage.claims.values() if claim.volume_name == obj.name]
    return []


def _warnings(after: Client, deleted: Sequence[Pod]) -> Iterator[str]:
    """Yield warnings about how a real cluster would treat the deleted pods.

    `after` is a client that was created after the deletion.
    """
    for pod in deleted:
        if pod.uid in after.state.store.pods:
            yield (
                f"pod/{pod.name} is still Terminating, because the kubelet on {pod.node_name} hasn't "
                "confirmed that the pod has stopped. Real kubectl would keep waiting here."
            )
        for owner in pod.owner_references:
            resource = BY_KIND.get(owner.kind)
            workload = after.find(resource, pod.namespace, owner.name) if resource else None
            if isinstance(workload, Workload) and owner.kind != "DaemonSet" and not after.state.controllers:
                yield (
                    f"On a real cluster, the {owner.kind} {owner.name} would replace its deleted pods. "
                    "In kubedev, apply its manifest again to get them back."
                )
