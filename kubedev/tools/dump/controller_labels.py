"""Add the labels that a controller would give to new pods, such as `job-name` and `pod-template-hash`.

The new pods come from the manifests that the user passes with the `-f` option, so no controller has labeled them yet.
Affinity and topology spread rules often select pods by these labels, so leaving them out would change the result.
"""

from collections.abc import Iterator, Sequence
from zlib import crc32

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.api.parsing.custom_workloads import JOBSET, KUBEFLOW, LWS
from kubedev.api.parsing.pasted_text import Remarks
from kubedev.api.selectors import LabelSelector

__all__ = ["with_controller_labels"]

JOB_NAME_LABELS = ("job-name", "batch.kubernetes.io/job-name")
JOB_UID_LABELS = ("controller-uid", "batch.kubernetes.io/controller-uid")
JOB_INDEX_LABEL, REVISION_LABEL = "batch.kubernetes.io/job-completion-index", "controller-revision-hash"
POD_NAME_LABEL, POD_INDEX_LABEL = "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"
UNSIMULATED_LABELS = {
    "Job": (JOB_INDEX_LABEL,),
    "CronJob": (JOB_INDEX_LABEL,),
    "JobSet": (f"{JOBSET}/", *JOB_NAME_LABELS, *JOB_UID_LABELS),
    "LeaderWorkerSet": (f"{LWS}/", POD_NAME_LABEL, POD_INDEX_LABEL, REVISION_LABEL),
    "PyTorchJob": (f"{KUBEFLOW}/",),
    "TFJob": (f"{KUBEFLOW}/",),
    "MPIJob": (f"{KUBEFLOW}/",),
    "RayCluster": ("ray.io/",),
}
"""The labels or label prefixes that kubedev doesn't fully simulate, by workload kind.

A real controller can add these labels to its pods. So kubedev warns if a required rule uses such a label and no pod
has it.
"""


def with_controller_labels(pods: Sequence[Pod], remarks: Remarks) -> list[Pod]:
    """Return the pods with their controllers' labels.

    If a required scheduling rule uses a controller's label that kubedev doesn't add, record a warning in `remarks`.
    """
    selected_keys = {key for pod in pods for key in _selected_keys(pod)}
    labeled = []
    for pod in pods:
        added = _labels_for(pod, selected_keys)
        labeled.append(replace(pod, labels={**added, **pod.labels}) if added else pod)
    present_keys = {key for pod in labeled for key in pod.labels}
    for kind in dict.fromkeys(owner.kind for pod in pods for owner in pod.owner_references):
        for key in sorted(selected_keys - present_keys):
            if (kind, key) == ("MPIJob", f"{KUBEFLOW}/replica-type"):
                continue  # kubedev adds this label wherever the operator does.
            if key.startswith(UNSIMULATED_LABELS.get(kind, ())):
                remarks.doubt(
                    f"A scheduling rule uses the label {key}. The {kind} controller may add that label to its "
                    "pods, but kubedev doesn't."
                )
    return labeled


def _labels_for(pod: Pod, selected_keys: set[str]) -> dict[str, str]:
    """Return the labels that a new pod's controller would add. `selected_keys` are the keys that the rules use."""
    owner = next((reference for reference in pod.owner_references if reference.controller), None)
    if owner is None or pod.resource_version:
        return {}
    # This is a stand-in for a new revision hash or UID. All that matters is that no existing pod has the same value.
    unique_value = f"{crc32(f'{owner.kind}/{pod.namespace}/{owner.name}'.encode()):08x}"
    if owner.kind in ("Job", "CronJob"):
        name = owner.name if owner.kind == "Job" else f"{owner.name}-{unique_value}"
        return {**dict.fromkeys(JOB_NAME_LABELS, name), **dict.fromkeys(JOB_UID_LABELS, unique_value)}
    if owner.kind == "StatefulSet":
        # The report groups replicas only if their labels are equal, so add per-pod labels only if a rule needs them.
        per_pod_labels = {POD_NAME_LABEL: pod.name, POD_INDEX_LABEL: pod.name.rpartition("-")[2]}
        return {
            REVISION_LABEL: unique_value,
            **{key: value for key, value in per_pod_labels.items() if key in selected_keys},
        }
    key = {"Deployment": "pod-template-hash", "DaemonSet": REVISION_LABEL}.get(owner.kind)
    return {key: unique_value} if key else {}


def _selected_keys(pod: Pod) -> Iterator[str]:
    """Yield the pod label keys that appear in a pod's required affinity and spread rules."""
    for constraint in pod.topology_spread_constraints:
        if constraint.when_unsatisfiable == "DoNotSchedule":
            yield from (*_keys_of(constraint.label_selector), *constraint.match_label_keys)
    if not pod.affinity:
        return
    for part in (pod.affinity.pod_affinity, pod.affinity.pod_anti_affinity):
        if not part:
            continue
        for term in part.required:
            yield from (*_keys_of(term.label_selector), *term.match_label_keys, *term.mismatch_label_keys)


def _keys_of(selector: LabelSelector | None) -> tuple[str, ...]:
    return (
        (*selector.match_labels, *(requirement.key for requirement in selector.match_expressions))
        if selector
        else ()
    )
