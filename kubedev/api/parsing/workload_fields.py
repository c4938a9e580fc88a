"""Find unknown fields in a workload, so that a typo such as `replica:` isn't silently ignored.

The pod template itself is checked by `unknown_fields`.

In a custom resource, such as a RayCluster or a PyTorchJob, we check the metadata and each level on the way from the top
to a pod template. The names come from the operators' CRDs. Those often gain fields, so an unknown one isn't an error.
"""

from collections.abc import Iterable, Iterator, Mapping

from kubedev.api._schema import FIELD_NAMES
from kubedev.api.defaults import is_from_api_server
from kubedev.api.field_reader import Fields

__all__ = ["unknown_workload_fields"]

JOB = (
    "template selector manualSelector parallelism completions completionMode activeDeadlineSeconds backoffLimit "
    "backoffLimitPerIndex maxFailedIndexes podFailurePolicy successPolicy podReplacementPolicy suspend managedBy "
    "ttlSecondsAfterFinished"
)
REPLICATED = "template selector replicas minReadySeconds"
SPECS = {
    "ReplicationController": REPLICATED,
    "ReplicaSet": REPLICATED,
    "Deployment": f"{REPLICATED} strategy revisionHistoryLimit paused progressDeadlineSeconds",
    "StatefulSet": f"{REPLICATED} volumeClaimTemplates serviceName podManagementPolicy updateStrategy "
    "revisionHistoryLimit persistentVolumeClaimRetentionPolicy ordinals",
    "DaemonSet": "template selector updateStrategy minReadySeconds revisionHistoryLimit",
    "Job": JOB,
    "CronJob": "jobTemplate schedule timeZone startingDeadlineSeconds concurrencyPolicy suspend "
    "successfulJobsHistoryLimit failedJobsHistoryLimit",
    "LeaderWorkerSet": "replicas leaderWorkerTemplate rolloutStrategy startupPolicy networkConfig",
    "JobSet": "replicatedJobs coordinator failurePolicy managedBy network startupPolicy successPolicy suspend "
    "ttlSecondsAfterFinished volumeClaimPolicies",
    "PyTorchJob": "pytorchReplicaSpecs runPolicy elasticPolicy nprocPerNode",
    "TFJob": "tfReplicaSpecs runPolicy successPolicy enableDynamicWorker",
    "MPIJob": "mpiReplicaSpecs runPolicy slotsPerWorker launcherCreationPolicy mpiImplementation "
    "runLauncherAsWorker sshAuthMountPath",
    "MPIJob v1": "mpiReplicaSpecs runPolicy slotsPerWorker cleanPodPolicy mainContainer",
    "RayCluster": "headGroupSpec workerGroupSpecs authOptions autoscalerOptions enableInTreeAutoscaling "
    "gcsFaultToleranceOptions headServiceAnnotations historyServerOptions managedBy networkPolicy rayVersion "
    "suspend tlsOptions upgradeStrategy",
}
REPLICATED_JOB = "name groupName template replicas dependsOn"
LEADER_AND_WORKERS = (
    "leaderTemplate workerTemplate size restartPolicy subGroupPolicy volumeClaimTemplates "
    "persistentVolumeClaimRetentionPolicy"
)
_KUBEFLOW_ROLES = {
    "pytorchReplicaSpecs": "master worker",
    "tfReplicaSpecs": "chief master ps worker evaluator",
    "mpiReplicaSpecs": "Launcher Worker",
}
KUBEFLOW_ROLE = "template replicas restartPolicy"
RAY_HEAD = "template enableIngress headService ingressOptions labels rayStartParams resources serviceType"
RAY_WORKERS = (
    "template groupName replicas minReplicas maxReplicas numOfHosts suspend rayStartParams scaleStrategy "
    "idleTimeoutSeconds resources labels priority"
)


def unknown_workload_fields(kind: str, spec: Fields) -> Iterator[str]:
    """Yield the path of each field in a workload's spec that kubedev doesn't know."""
    for part, known in _parts(kind, spec):
        yield from (part.path_of(str(key)) for key in part.values if key not in known.split())
    for key, known in _KUBEFLOW_ROLES.items():
        roles = spec.child(key)
        for role in map(str, roles.values):
            # Only an MPIJob's roles are case-sensitive. Go: `setTypeNameToCamelCase`.
            if (role if key == "mpiReplicaSpecs" else role.lower()) not in known.split():
                yield roles.path_of(role)


def unknown_outer_fields(workload: Fields, templates: Iterable[Fields]) -> Iterator[str]:
    """Yield the path of each unknown field at the top level, in a selector or jobTemplate, or in any metadata.

    `templates` are the workload's pod templates, and a JobSet's Job templates.
    """
    spec = workload.child("spec")
    job = spec.child("jobTemplate")
    parts = [(workload, "Deployment"), (job, "JobTemplate")]  # Every kind has the same top level.
    parts += [(_mapping(owner, "metadata"), "ObjectMeta") for owner in (workload, job, *templates)]
    if workload.text("kind") != "ReplicationController":  # Its selector is a plain map of labels.
        parts += [(_mapping(owner, "selector"), "LabelSelector") for owner in (spec, job.child("spec"))]
    is_printed = is_from_api_server(workload.values)
    for part, type_name in parts:
        for key in (key for key in part.values if key not in FIELD_NAMES[type_name]):
            # What kubectl printed may have fields from a newer version, so only name one that belongs elsewhere.
            if not is_printed or any(key in names for names in FIELD_NAMES.values()):
                yield part.path_of(str(key))


def _mapping(owner: Fields, key: str) -> Fields:
    """Like `owner.child(key)`, but a value of the wrong type counts as empty."""
    return owner.child(key) if isinstance(owner.values.get(key), Mapping) else Fields.of(None)


def _parts(kind: str, spec: Fields) -> Iterator[tuple[Fields, str]]:
    """Yield each part of the spec to check, with the names of its known fields separated by spaces."""
    if kind in SPECS:
        yield spec, SPECS[kind]
    yield spec.child("jobTemplate").child("spec"), JOB
    yield spec.child("leaderWorkerTemplate"), LEADER_AND_WORKERS
    for job in spec.children("replicatedJobs"):
        yield from ((job, REPLICATED_JOB), (job.child("template").child("spec"), JOB))
        yield job.child("template"), "metadata spec"
    for key in _KUBEFLOW_ROLES:
        roles = spec.child(key)
        yield from ((roles.child(role), KUBEFLOW_ROLE) for role in roles.values)
    yield _mapping(spec, "headGroupSpec"), RAY_HEAD
    yield from ((group, RAY_WORKERS) for group in spec.children("workerGroupSpecs"))
