"""The status and metadata that the workload controllers give their objects, as JSON."""

from collections.abc import Iterable, Iterator
from itertools import groupby

from kubedev.api.objects import Pod
from kubedev.api.types._workload_settings import settings_of
from kubedev.api.types.cluster_objects import Workload
from kubedev.cluster.controllers._workloads import queries as q
from kubedev.cluster.controllers._workloads.manifests import metadata_of
from kubedev.cluster.controllers._workloads.records import Progress
from kubedev.cluster.controllers._workloads.stateful_set import revision_of
from kubedev.cluster.controllers._workloads.sync import PILE_UP_NOTE
from kubedev.cluster.controllers._workloads.templates import HASH_LABEL
from kubedev.cluster.controllers.daemon_placement import should_run
from kubedev.cluster.state import ClusterState
from kubedev.kubectl.objects.pod_status import conditions_to_json
from kubedev.kubectl.objects.values import Json, dig, timestamp


def controller_metadata(workload: Workload, state: ClusterState) -> Json:
    """Return a workload's generation and, for a Deployment, its annotations with the revision."""
    metadata: Json = {"generation": q.progress_of(workload, state).generation or 1}
    if workload.kind == "Deployment" and (revisions := q.revisions_of(workload, state)):
        metadata["annotations"] = {
            **metadata_of(workload, "annotations"),
            q.REVISION: str(revisions[-1].number),
        }
    return metadata


def controller_status(workload: Workload, state: ClusterState) -> Json:
    """Return a workload's status. As on a real cluster, most counts are left out when they are 0."""
    progress, pods = q.progress_of(workload, state), q.pods_of_workload(workload, state)
    active, newest = q.active_pods(pods), q.current_hash(workload, state)
    ready = sum(q.ready_since(pod) is not None for pod in active)
    available = sum(q.is_available(pod, settings_of(workload).min_ready_seconds, state.now) for pod in active)
    status: Json = {"observedGeneration": progress.generation, "replicas": len(active)}
    optional: Json = {"readyReplicas": ready, "availableReplicas": available}
    match workload.kind:
        case "Deployment":
            desired = sum(replica_set.replicas for replica_set in q.replica_sets_of(workload, state))
            optional["replicas"] = status.pop("replicas")
            optional["updatedReplicas"] = sum(pod.labels.get(HASH_LABEL) == newest for pod in active)
            optional["unavailableReplicas"] = max(desired - available, 0)
        case "StatefulSet":
            status |= {"replicas": len(pods), "availableReplicas": available, "collisionCount": 0}
            for name, revision in (("current", progress.current_revision or newest), ("update", newest)):
                status[f"{name}Revision"] = f"{workload.name}-{revision}"
            optional["currentReplicas"] = _count_revision(pods, progress.current_revision or newest)
            optional["updatedReplicas"] = _count_revision(pods, newest)
        case "DaemonSet":
            eligible = {node.name for node in state.store.nodes.values() if should_run(workload, node)}
            misscheduled = sum(bool(pod.node_name) and pod.node_name not in eligible for pod in active)
            status = {
                "observedGeneration": progress.generation,
                "desiredNumberScheduled": len(eligible),
                "currentNumberScheduled": min(len(pods) - misscheduled, len(eligible)),
                "numberMisscheduled": misscheduled,
                "numberReady": _count_nodes(
                    (pod for pod in active if q.ready_since(pod) is not None), eligible
                ),
            }
            seconds = settings_of(workload).min_ready_seconds
            available = _count_nodes(
                (pod for pod in active if q.is_available(pod, seconds, state.now)), eligible
            )
            optional = {
                "numberAvailable": available,
                "numberUnavailable": len(eligible) - available,
                "updatedNumberScheduled": _count_revision(
                    (pod for pod in pods if not pod.node_name or pod.node_name in eligible), newest
                ),
            }
        case "Job":
            status = {
                "ready": ready,
                "terminating": sum(not q.is_finished(pod) for pod in pods) - len(active),
            }
            is_indexed = settings_of(workload).completion_mode == "Indexed"
            optional = {
                "active": len(active),
                "succeeded": len(progress.succeeded),
                "failed": progress.failed,
                "completedIndexes": is_indexed and _format_ranges(progress.succeeded),
                "startTime": timestamp(progress.start_time),
                "completionTime": timestamp(progress.condition("Complete").last_transition_time),
            }
        case _:
            optional["fullyLabeledReplicas"] = len(active)
    optional["conditions"] = conditions_to_json(progress.conditions)
    if workload.kind == "Deployment":
        for condition in optional["conditions"]:
            is_progressing = condition["type"] == "Progressing"
            condition["lastUpdateTime"] = (
                timestamp(progress.progressed_at) if is_progressing else condition["lastTransitionTime"]
            )
    return status | {name: value for name, value in optional.items() if value}


def pile_up_notes(items: Iterable[Json], state: ClusterState) -> Iterator[str]:
    """Yield a note for each owner of these objects that has stopped replacing its failed pods."""
    progress = state.controllers.progress if state.controllers else {}
    if not progress:
        return
    owners = {
        (owner["kind"], dig(item, "metadata.namespace", ""), owner["name"]): None
        for item in items
        for owner in dig(item, "metadata.ownerReferences", [])
        if item["kind"] == "Pod"
    }
    for kind, namespace, name in owners:
        if progress.get(f"{kind}/{namespace}/{name}", Progress()).stopped_on:
            yield f"The pods of {kind} {name} keep failing. {PILE_UP_NOTE}"


def _count_revision(pods: Iterable[Pod], revision: str) -> int:
    return sum(revision_of(pod) == revision and pod.deletion_timestamp is None for pod in pods)


def _count_nodes(pods: Iterable[Pod], nodes: set[str]) -> int:
    return len({pod.node_name for pod in pods} & nodes)


def _format_ranges(numbers: Iterable[int]) -> str:
    """Format numbers as in `0-2,5`."""
    runs = groupby(enumerate(sorted(set(numbers))), lambda pair: pair[1] - pair[0])
    ranges = ([str(number) for _, number in run] for _, run in runs)
    return ",".join(f"{run[0]}-{run[-1]}" if len(run) > 2 else ",".join(run) for run in ranges)
