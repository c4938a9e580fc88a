"""Create the pods of built-in workloads, such as Deployments, StatefulSets, DaemonSets, and Jobs.

This module creates only the initial pods, and numbers them so that runs are repeatable. The controllers that replace
pods and give them realistic names are in `cluster.controllers`.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import product
from typing import Any

from kubedev.api.defaults import default_pod, without_claims, without_restart_policies
from kubedev.api.field_errors import Problem, Problems, invalid, required, unsupported
from kubedev.api.field_reader import Fields
from kubedev.api.immutable import IdentityKey, replace
from kubedev.api.objects import Node, OwnerReference, Pod
from kubedev.api.parsing.custom_workloads import is_suspended
from kubedev.api.parsing.limits import check_pod_count
from kubedev.api.parsing.unknown_fields import unknown_fields
from kubedev.api.selectors import (
    Affinity,
    NodeAffinity,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    Toleration,
)
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.pod_volumes import Volume
from kubedev.api.types.storage import PersistentVolumeClaim
from kubedev.api.validators.pods_and_nodes import validate_pod

__all__ = [
    "daemon_pod",
    "number_of_pods",
    "pod_from_template",
    "pods_of",
    "template_path",
    "validate_workload",
    "volume_claims_of",
    "with_daemon_tolerations",
]

KINDS_WITH_SELECTOR = ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet")
JOB_POLICIES, LONG_RUNNING_POLICIES = ("OnFailure", "Never"), ("Always",)
# The DaemonSet controller adds these, so that its pods stay on unhealthy and cordoned nodes.
DAEMON_TOLERATIONS = tuple(
    Toleration(f"node.kubernetes.io/{key}", "Exists", effect=effect)
    for key, effect in (
        ("not-ready", "NoExecute"),
        ("unreachable", "NoExecute"),
        ("disk-pressure", "NoSchedule"),
        ("memory-pressure", "NoSchedule"),
        ("pid-pressure", "NoSchedule"),
        ("unschedulable", "NoSchedule"),
    )
)
HOST_NETWORK_TOLERATION = Toleration("node.kubernetes.io/network-unavailable", "Exists", effect="NoSchedule")


def template_path(workload: Workload) -> str:
    """Return the path of the pod template in a workload's manifest."""
    return "spec.jobTemplate.spec.template" if workload.kind == "CronJob" else "spec.template"


def validate_workload(
    workload: Workload, dra_enabled: bool = False, gates: Collection[str] = ()
) -> tuple[Problem, ...]:
    """Return the reasons why the API server would reject a workload or its pods.

    `dra_enabled` says whether Dynamic Resource Allocation is on. If it is off, the pods' resource claims aren't
    checked. `gates` names the features that are enabled in the simulated Kubernetes version (see `api.versions`).
    """
    path = template_path(workload)
    template = workload_spec(workload).child("template").values
    pod = without_restart_policies(default_pod(pod_from_template(workload, 0)), gates)
    pod = pod if dra_enabled else without_claims(pod)
    problems = [*unknown_fields(template, "PodTemplate", path, gates=gates), *pod_count_problems(workload)]
    if workload.kind in KINDS_WITH_SELECTOR and workload.selector is None:
        problems.append(required("spec.selector", advice="repeat the template's labels under matchLabels"))
    elif workload.selector and not workload.selector.match_labels.items() <= pod.labels.items():
        detail = "`selector` does not match template `labels`"
        problems.append(invalid(f"{path}.metadata.labels", dict(pod.labels), detail))
    for problem in validate_pod(replace(pod, name=workload.name)):
        is_workload_field = problem.field.startswith(("metadata.name", "metadata.namespace"))
        problems.append(problem if is_workload_field else replace(problem, field=f"{path}.{problem.field}"))
    allowed = JOB_POLICIES if workload.kind in ("Job", "CronJob") else LONG_RUNNING_POLICIES
    if pod.restart_policy not in allowed:
        problems.append(unsupported(f"{path}.spec.restartPolicy", pod.restart_policy, allowed))
    return tuple(problems)


def pod_level_problems(workload: Workload, gates: Collection[str]) -> Problems:
    """Yield the problems with the template's pod-level resources, which `validate_workload` leaves out."""
    pod = default_pod(without_claims(pod_from_template(workload, 0)), gates)
    for problem in validate_pod(pod):
        if problem.field.startswith("spec.resources"):
            yield replace(problem, field=f"{template_path(workload)}.{problem.field}")


def pod_count_problems(workload: Workload) -> Problems:
    """Yield a problem if `replicas`, `parallelism` or `completions` is negative."""
    spec = workload_spec(workload)
    for name in ("replicas", "parallelism", "completions"):
        number = spec.integer(name)
        if number < 0:
            yield invalid(spec.path_of(name), number, "must be greater than or equal to 0")


def workload_spec(workload: Workload) -> Fields:
    """Return the spec that holds both the pod template and the pod count. For a CronJob, that is its Job's spec."""
    spec = Fields.of(workload.manifest).child("spec")
    return spec.child("jobTemplate").child("spec") if workload.kind == "CronJob" else spec


def number_of_pods(workload: Workload, resume: bool = False) -> int:
    """Return how many pods a workload starts with. That is 0 for a DaemonSet, whose pods depend on the nodes.

    A suspended Job has no pods, unless `resume` is true.
    """
    spec = workload_spec(workload)
    if workload.kind == "DaemonSet":
        return 0
    if workload.kind in ("Job", "CronJob"):
        if not resume and is_suspended(workload.manifest):
            return 0
        parallelism = spec.integer("parallelism", 1)
        return max(0, min(parallelism, spec.integer("completions", parallelism)))
    return max(0, workload.replicas)


def pods_of(workload: Workload, resume: bool = False) -> tuple[Pod, ...]:
    """Return a workload's numbered pods, or raise InputError if there are too many. See also `daemon_pod`."""
    count = number_of_pods(workload, resume)
    check_pod_count(count)
    first = (
        workload_spec(workload).child("ordinals").integer("start") if workload.kind == "StatefulSet" else 0
    )
    pods = (pod_from_template(workload, i) for i in range(first, first + count))
    return (
        tuple(with_claim_volumes(pod, workload) for pod in pods)
        if _claim_templates(workload)
        else tuple(pods)
    )


def volume_claims_of(workload: Workload, pods: Sequence[Pod]) -> Iterator[PersistentVolumeClaim]:
    """Yield the claims that a StatefulSet creates for its pods. Go: `getPersistentVolumeClaims`."""
    templates = _claim_templates(workload)
    check_pod_count(len(pods) * len(templates), "PersistentVolumeClaims")
    for template, pod in product(templates, pods):
        template_metadata = template.child("metadata")
        metadata = {
            **template_metadata.values,
            "name": f"{template_metadata.text('name')}-{pod.name}",
            "namespace": pod.namespace,
        }
        header = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata}
        yield PersistentVolumeClaim.parse({**header, "spec": template.child("spec").values})


def _claim_templates(workload: Workload) -> list[Fields]:
    return workload_spec(workload).children("volumeClaimTemplates") if workload.kind == "StatefulSet" else []


def with_claim_volumes(pod: Pod, workload: Workload) -> Pod:
    """Add a volume for each claim template, replacing any volume with the same name. Go: `updateStorage`."""
    names = [template.child("metadata").text("name") for template in _claim_templates(workload)]
    claimed = (Volume(name, f"{name}-{pod.name}") for name in names)
    return replace(pod, volumes=(*claimed, *(volume for volume in pod.volumes if volume.name not in names)))


def pod_from_template(workload: Workload, number: int | str) -> Pod:
    """Create one pod from the workload's template. For example, pod number 2 of the workload `web` is named `web-2`.

    The API server's default values aren't filled in. Pods from the same template share their data in memory.
    """
    name, template = f"{workload.name}-{number}", template_pod(IdentityKey(workload))
    metadata = Fields.of({**template.manifest["metadata"], "name": name})
    uid = metadata.text("uid", f"{workload.namespace}/{name}")
    return replace(template, name=name, uid=uid, manifest={**template.manifest, "metadata": metadata.values})


@lru_cache(maxsize=16)
def template_pod(workload_key: IdentityKey[Workload]) -> Pod:
    """Parse a workload's pod template into a `Pod`. The pod gets the same name as the workload."""
    workload = workload_key.value
    template: Mapping[str, Any] = workload_spec(workload).child("template").values
    metadata = Fields.of(template.get("metadata"), f"{template_path(workload)}.metadata").values
    pod_metadata = {**metadata, "name": workload.name, "namespace": workload.namespace}
    owner = OwnerReference(workload.kind, workload.name, controller=True)
    return replace(Pod.parse({**template, "metadata": pod_metadata}), owner_references=(owner,))


def daemon_pod(workload: Workload, node: Node) -> Pod:
    """Return a DaemonSet's pod for one node, with a node affinity that matches only that node.

    `cluster.controllers.daemon_placement` decides which nodes get a pod.
    """
    pod = pod_from_template(workload, node.name)
    affinity = pod.affinity or Affinity()
    preferred = affinity.node_affinity.preferred if affinity.node_affinity else None
    this_node_only = NodeSelectorTerm(
        match_fields=(NodeSelectorRequirement("metadata.name", "In", (node.name,)),)
    )
    node_affinity = NodeAffinity((this_node_only,), preferred)
    return with_daemon_tolerations(replace(pod, affinity=replace(affinity, node_affinity=node_affinity)))


def with_daemon_tolerations(pod: Pod) -> Pod:
    """Add the DaemonSet controller's tolerations. They replace any tolerations that the pod has for the same taints.

    Go: `pkg/controller/daemon/util/daemonset_util.go: AddOrUpdateDaemonPodTolerations`.
    """
    added = (*DAEMON_TOLERATIONS, HOST_NETWORK_TOLERATION) if pod.host_network else DAEMON_TOLERATIONS
    remaining = (
        toleration
        for toleration in pod.tolerations
        if replace(toleration, toleration_seconds=None) not in added
    )
    return replace(pod, tolerations=(*remaining, *added))
