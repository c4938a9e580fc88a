"""Work out the pods that popular operators create for their custom resources.

This covers JobSet, LeaderWorkerSet, Kubeflow, and KubeRay. Only the pod templates and replica counts are read. The
pods also get the operator's labels that affinity rules commonly refer to.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import product
from math import prod
from typing import Any

from kubedev.api.field_reader import FieldError, Fields, expected
from kubedev.api.immutable import replace
from kubedev.api.names import label_value_problems, qualified_name_problems
from kubedev.api.objects import DEFAULT_NAMESPACE, OwnerReference, Pod
from kubedev.api.parsing.workload_fields import unknown_outer_fields, unknown_workload_fields

__all__ = [
    "JOBSET",
    "KUBEFLOW",
    "LWS",
    "PodGroup",
    "is_custom_workload",
    "is_suspended",
    "pod_groups",
    "unmodeled_placement",
]

JOBSET, LWS, KUBEFLOW = "jobset.sigs.k8s.io", "leaderworkerset.sigs.k8s.io", "training.kubeflow.org"
_RAY_DEFAULTS = {"app.kubernetes.io/name": "kuberay", "app.kubernetes.io/created-by": "kuberay-operator"}
"""The labels that KubeRay adds unless the template or the group sets them."""


@dataclass(frozen=True, slots=True)
class PodGroup:
    """Pods that share a template.

    The pods are numbered by one or more indexes, such as a replica index and a worker index. `indexes` maps the name of
    each index to its range, and there is one pod for each combination of numbers. For example, a group `train` with two
    ranges of length 2 has the pods `train-0-0`, `train-0-1`, `train-1-0` and `train-1-1`. If an index's name contains a
    slash, each pod also gets a label with that name. The label's value is the pod's number in that index.
    """

    name: str
    template: Fields
    labels: Mapping[str, str]
    indexes: Mapping[str, range] = field(default_factory=dict)

    @property
    def count(self) -> int:
        """The number of pods."""
        return prod(map(len, self.indexes.values()))

    def template_pod(self, owner: Fields) -> Pod:
        """Return the template as a pod named after the group. `owner` is the custom resource. Raises FieldError."""
        metadata = owner.child("metadata")
        template_metadata = self.template.child("metadata")
        defaults = _RAY_DEFAULTS if owner.text("kind") == "RayCluster" else {}
        pod_metadata = {
            "name": self.name,
            "namespace": metadata.text("namespace", DEFAULT_NAMESPACE),
            "labels": {**defaults, **template_metadata.text_map("labels"), **self.labels},
            "annotations": template_metadata.text_map("annotations"),
        }
        manifest = {**self.template.values, "metadata": pod_metadata}
        try:
            claims = _claim_names(owner)
        except FieldError:
            # Old programs must still run, so only `why -f` and `place` reject malformed claims.
            claims = []
        if claims:  # Add their volumes without a source, so that mounts are valid.
            spec = self.template.child("spec")
            listed = {volume.text("name") for volume in spec.children("volumes")}
            added = [{"name": name} for name in claims if name not in listed]
            manifest["spec"] = {**spec.values, "volumes": [*spec.items("volumes"), *added]}
        try:
            pod = Pod.parse(manifest)
        except FieldError as error:
            raise FieldError(self.template.path_of(error.field), error.problem) from None
        reference = OwnerReference(owner.text("kind"), metadata.text("name"), controller=True)
        return replace(pod, owner_references=(reference,))

    def numbered_pods(self, pod: Pod) -> Iterator[Pod]:
        """Yield the group's pods, each a numbered copy of `pod`."""
        if not self.count:
            return
        for numbers in product(*self.indexes.values()):
            name = "-".join((self.name, *map(str, numbers)))
            index_labels = {
                key: str(number) for key, number in zip(self.indexes, numbers, strict=True) if "/" in key
            }
            labels = {**pod.labels, **index_labels}
            manifest = {
                **pod.manifest,
                "metadata": {**pod.manifest["metadata"], "name": name, "labels": labels},
            }
            yield replace(pod, name=name, uid=f"{pod.namespace}/{name}", labels=labels, manifest=manifest)


def _read_count(fields: Fields, key: str, default: int = 1) -> int:
    number = fields.integer(key, default)
    if number < 0:
        raise FieldError(fields.path_of(key), expected("0 or more", number))
    return number


def _job_set(name: str, spec: Fields) -> Iterator[PodGroup]:
    for job in spec.children("replicatedJobs"):
        job_spec = job.child("template").child("spec")
        parallelism = _read_count(job_spec, "parallelism")
        labels = {f"{JOBSET}/jobset-name": name, f"{JOBSET}/replicatedjob-name": job.text("name")}
        indexes = {
            f"{JOBSET}/job-index": range(_read_count(job, "replicas")),
            "batch.kubernetes.io/job-completion-index": range(
                min(parallelism, _read_count(job_spec, "completions", parallelism))
            ),
        }
        yield PodGroup(f"{name}-{job.text('name')}", job_spec.child("template"), labels, indexes)


def _leader_worker_set(name: str, spec: Fields) -> Iterator[PodGroup]:
    group = spec.child("leaderWorkerTemplate")
    worker = group.child("workerTemplate")
    leader = group.child("leaderTemplate") if group.has("leaderTemplate") else worker
    labels, groups = {f"{LWS}/name": name}, {f"{LWS}/group-index": range(_read_count(spec, "replicas"))}
    yield PodGroup(name, leader, {**labels, f"{LWS}/worker-index": "0"}, groups)
    yield PodGroup(
        name, worker, labels, {**groups, f"{LWS}/worker-index": range(1, _read_count(group, "size"))}
    )


def _kubeflow_job(key: str) -> Callable[[str, Fields], Iterator[PodGroup]]:
    """Return the function that lists a Kubeflow job's pod groups.

    The job has one group for each role, such as Master or Worker. `key` is the field of `spec` that lists the roles.
    """

    def groups(name: str, spec: Fields) -> Iterator[PodGroup]:
        roles = spec.child(key)
        for role in roles.values:
            replica = roles.child(role)
            labels = {f"{KUBEFLOW}/job-name": name, f"{KUBEFLOW}/replica-type": role.lower()}
            if key == "mpiReplicaSpecs":
                labels[f"{KUBEFLOW}/job-role"] = role.lower()
            # `replicas` defaults to 1 everywhere, except for the MPI operator's workers.
            default = 0 if (key, role) == ("mpiReplicaSpecs", "Worker") else 1
            indexes = {f"{KUBEFLOW}/replica-index": range(_read_count(replica, "replicas", default))}
            yield PodGroup(f"{name}-{role.lower()}", replica.child("template"), labels, indexes)

    return groups


def _valid_labels(group: Fields) -> dict[str, str]:
    """Return a Ray group's valid `labels`. Invalid ones are skipped, because old programs must still run."""
    labels = group.values.get("labels")
    return {
        key: value
        for key, value in (labels.items() if isinstance(labels, Mapping) else ())
        if isinstance(key, str) and isinstance(value, str)
        if not qualified_name_problems(key) and not label_value_problems(value)
    }


def _ray_cluster(name: str, spec: Fields) -> Iterator[PodGroup]:
    def labels(group: Fields, node_type: str, group_name: str) -> dict[str, str]:
        """Return the labels that override the template's. Go: `mergeLabels` and `labelPod`."""
        fixed = {"ray.io/cluster": name, "ray.io/node-type": node_type, "ray.io/group": group_name}
        return _valid_labels(group) | fixed

    head = spec.child("headGroupSpec")
    yield PodGroup(f"{name}-head", head.child("template"), labels(head, "head", "headgroup"))
    for group in spec.children("workerGroupSpecs"):
        replicas = max(_read_count(group, "replicas", 0), _read_count(group, "minReplicas", 0))
        replicas = (
            0 if group.boolean("suspend") else min(replicas, _read_count(group, "maxReplicas", replicas))
        )
        indexes = {"worker": range(replicas * _read_count(group, "numOfHosts"))}
        group_name = group.text("groupName")
        yield PodGroup(
            f"{name}-{group_name}-worker",
            group.child("template"),
            labels(group, "worker", group_name),
            indexes,
        )


EXPANDERS: Mapping[tuple[str, str], Callable[[str, Fields], Iterator[PodGroup]]] = {
    ("jobset.x-k8s.io", "JobSet"): _job_set,
    ("leaderworkerset.x-k8s.io", "LeaderWorkerSet"): _leader_worker_set,
    ("kubeflow.org", "PyTorchJob"): _kubeflow_job("pytorchReplicaSpecs"),
    ("kubeflow.org", "TFJob"): _kubeflow_job("tfReplicaSpecs"),
    ("kubeflow.org", "MPIJob"): _kubeflow_job("mpiReplicaSpecs"),
    ("ray.io", "RayCluster"): _ray_cluster,
}


def is_custom_workload(version: str, kind: str) -> bool:
    """Return whether kubedev knows which pods a custom resource creates."""
    return (version.partition("/")[0], kind) in EXPANDERS


def pod_groups(values: Mapping[str, Any]) -> list[PodGroup]:
    """Return a custom workload's pod groups. Raises FieldError."""
    fields = Fields.of(values)
    expand = EXPANDERS[fields.text("apiVersion").partition("/")[0], fields.text("kind")]
    groups = list(expand(fields.child("metadata").text("name"), fields.child("spec")))
    if not groups:
        raise FieldError("spec", "Required value: it has no pod templates")
    if (fields.text("apiVersion"), fields.text("kind")) == ("kubeflow.org/v2beta1", "MPIJob"):
        return [replace(group, labels=_without_replica_type(group.labels)) for group in groups]
    return groups


def _without_replica_type(labels: Mapping[str, str]) -> dict[str, str]:
    """Remove the label that Kubeflow's training operator adds, but its MPI operator doesn't."""
    return {key: value for key, value in labels.items() if key != f"{KUBEFLOW}/replica-type"}


def is_suspended(values: Mapping[str, Any]) -> bool:
    """Return whether a Job, CronJob, or custom workload is suspended."""
    spec = Fields.of(values).child("spec")
    places = (spec, spec.child("runPolicy"), spec.child("jobTemplate").child("spec"))
    return any(place.boolean("suspend") for place in places)


def unmodeled_placement(values: Mapping[str, Any]) -> Iterator[str]:
    """Describe each setting that kubedev ignores but that may affect the number or placement of a workload's pods."""
    fields = Fields.of(values)
    metadata, spec = fields.child("metadata"), fields.child("spec")
    jobs = (job.child("template").child("metadata") for job in spec.children("replicatedJobs"))
    for owner in (metadata, *jobs):
        annotations = owner.child("annotations").values
        yield from (f"the annotation {key}" for key in annotations if key.endswith("exclusive-topology"))
    if "kueue.x-k8s.io/queue-name" in metadata.child("labels").values:
        yield "a Kueue queue"
    if spec.child("runPolicy").has("schedulingPolicy"):
        yield "gang scheduling (runPolicy.schedulingPolicy)"
    if spec.boolean("enableInTreeAutoscaling"):
        yield "the Ray autoscaler"
    for label in ("ray.io/scheduler-name", "ray.io/gang-scheduling-enabled"):
        if label in metadata.child("labels").values:
            yield f"a batch scheduler (the label {label})"
    if spec.has("elasticPolicy"):
        yield "a number of workers that can change (elasticPolicy)"
    if spec.child("leaderWorkerTemplate").values.get("volumeClaimTemplates"):
        yield "claims from volumeClaimTemplates"
    if fields.text("kind") == "JobSet" and spec.values.get("volumeClaimPolicies"):
        yield "claims from volumeClaimPolicies"
    if fields.text("kind") == "RayCluster":
        for group in (spec.child("headGroupSpec"), *spec.children("workerGroupSpecs")):
            if group.has("labels") and group.values["labels"] != _valid_labels(group):
                yield f"invalid labels in {group.path_of('labels')}"
    yield from (f"the unknown field {path}" for path in _unknown_fields(fields))


def _claim_names(workload: Fields) -> list[str]:
    """Return the names of the volumes that a LeaderWorkerSet's or a JobSet's operator adds for its claim templates."""
    spec = workload.child("spec")
    claims = spec.child("leaderWorkerTemplate").children("volumeClaimTemplates")
    if workload.text("kind") == "JobSet":
        claims = [
            one for policy in spec.children("volumeClaimPolicies") for one in policy.children("templates")
        ]
    return sorted({claim.child("metadata").text("name") for claim in claims} - {""})


def _unknown_fields(workload: Fields) -> Iterator[str]:
    kind, spec = workload.text("kind"), workload.child("spec")
    if expand := EXPANDERS.get((workload.text("apiVersion").partition("/")[0], kind)):
        templates = [group.template for group in expand("", spec)]
        templates += [job.child("template") for job in spec.children("replicatedJobs")]
    else:
        templates = [spec.child("template"), spec.child("jobTemplate").child("spec").child("template")]
    if kind == "MPIJob" and workload.text("apiVersion").startswith("kubeflow.org/v1"):
        kind = "MPIJob v1"  # Its fields differ from those of v2beta1.
    yield from unknown_workload_fields(kind, spec)
    yield from unknown_outer_fields(workload, templates)
