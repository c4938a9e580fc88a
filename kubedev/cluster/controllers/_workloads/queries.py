"""Find a workload's pods, ReplicaSets and revisions."""

from collections.abc import Iterable

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod
from kubedev.api.types.cluster_objects import Workload
from kubedev.cluster import _revisions
from kubedev.cluster.controllers._workloads.manifests import metadata_of, template_of
from kubedev.cluster.controllers._workloads.records import Progress, Revision
from kubedev.cluster.controllers._workloads.templates import HASH_LABEL, exact_hash, template_hash
from kubedev.cluster.state import ClusterState

REVISION, CHANGE_CAUSE = "deployment.kubernetes.io/revision", "kubernetes.io/change-cause"


def key_of(workload: Workload) -> str:
    """Return a workload's key in `Store.workloads`."""
    return f"{workload.kind}/{workload.namespace}/{workload.name}"


def owner_key(obj: Pod | Workload) -> str:
    """Return the key of the workload that controls an object, or "" if there is none."""
    if isinstance(obj, Pod):
        owners = [(owner.kind, owner.name) for owner in obj.owner_references if owner.controller]
    else:
        references = Fields.of(obj.manifest).child("metadata").children("ownerReferences")
        owners = [(one.text("kind"), one.text("name")) for one in references if one.boolean("controller")]
    return f"{owners[0][0]}/{obj.namespace}/{owners[0][1]}" if owners else ""


def progress_of(workload: Workload, state: ClusterState) -> Progress:
    """Return what a workload's controller remembers about it."""
    return (state.controllers and state.controllers.progress.get(key_of(workload))) or Progress()


def annotated_number(workload: Workload, annotation: str) -> int:
    """Return the number in an annotation, or 0 if there is none."""
    text = metadata_of(workload, "annotations").get(annotation, "")
    return int(text) if text.isdecimal() and len(text) < 19 else 0


def replica_sets_of(deployment: Workload, state: ClusterState) -> list[Workload]:
    """Return a Deployment's ReplicaSets, in creation order."""
    key = key_of(deployment)
    return [w for w in state.store.workloads.values() if w.kind == "ReplicaSet" and owner_key(w) == key]


def pods_of_workload(workload: Workload, state: ClusterState) -> list[Pod]:
    """Return the pods that a workload controls. A Deployment controls them through its ReplicaSets."""
    keys = {key_of(owner) for owner in (workload, *replica_sets_of(workload, state))}
    return [pod for pod in state.store.pods.values() if owner_key(pod) in keys]


def revisions_of(workload: Workload, state: ClusterState) -> list[Revision]:
    """Return the revisions of a Deployment, StatefulSet or DaemonSet, oldest first."""
    revisions = list(progress_of(workload, state).revisions)
    for replica_set in replica_sets_of(workload, state):
        template, metadata = template_of(replica_set), template_of(replica_set)["metadata"]
        labels = {key: value for key, value in metadata["labels"].items() if key != HASH_LABEL}
        template = {**template, "metadata": {**metadata, "labels": labels}}
        cause = metadata_of(replica_set, "annotations").get(CHANGE_CAUSE, "")
        number = annotated_number(replica_set, REVISION)
        revisions.append(Revision(number, _hash_of(replica_set), template, cause))
    return sorted(revisions, key=lambda revision: revision.number)


def _hash_of(replica_set: Workload) -> str:
    return replica_set.name.rpartition("-")[2]


def current_hash(workload: Workload, state: ClusterState) -> str:
    """Return the hash that names the revision for a workload's template.

    `template_hash` overlooks empty selectors, so two revisions can collide. As in Kubernetes, the later one then gets
    another hash.
    """
    usual, exact = template_hash(template_of(workload)), exact_hash(template_of(workload))
    if state._revision < _revisions.HASH_COLLISIONS:
        return usual
    known = {revision.hash: revision.template for revision in progress_of(workload, state).revisions}
    known |= {_hash_of(one): template_of(one) for one in replica_sets_of(workload, state)}
    is_taken = usual in known and exact_hash(known[usual]) != exact
    return exact if is_taken or exact in known else usual


def is_finished(pod: Pod) -> bool:
    """Return whether a pod has succeeded or failed."""
    return pod.phase in ("Succeeded", "Failed")


def active_pods(pods: Iterable[Pod]) -> list[Pod]:
    """Return the pods that haven't finished and aren't being deleted. Go: `FilterActivePods`."""
    return [pod for pod in pods if pod.deletion_timestamp is None and not is_finished(pod)]


def ready_since(pod: Pod) -> float | None:
    """Return the time at which a pod became ready, or None if it isn't ready."""
    for condition in pod.conditions:
        if condition.type == "Ready" and condition.status == "True":
            return condition.last_transition_time or 0.0
    return None


def is_available(pod: Pod, min_ready_seconds: int, now: float) -> bool:
    """Return whether a pod has been ready for long enough. Go: `IsPodAvailable`."""
    since = ready_since(pod)
    return since is not None and since + min_ready_seconds <= now
