"""Recognize a rolling update that is stuck because the new pod can't fit until an old pod is removed.

`kubedev why` works on a *dump*, which is a saved copy of a cluster's objects. In this module, `view` is the scheduler's
view of that cluster.
"""

import json
from collections.abc import Iterator
from itertools import islice

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.remedies.change import ProposedChange, fits_without, remove_pods
from kubedev.tools.why.remedies.safety import kubectl_command

__all__ = ["blocking_old_pod", "deployment_of", "propose_stopping_old_pod_first"]

TEMPLATE_HASH_LABEL = "pod-template-hash"
MAX_OLD_PODS_TRIED = 5
STOP_FIRST_STRATEGY = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}


def replica_set_of(pod: Pod) -> str:
    """Return the name of the pod's ReplicaSet, or an empty string."""
    return next((owner.name for owner in pod.owner_references if owner.kind == "ReplicaSet"), "")


def replica_set_metadata(view: SchedulerView, pod: Pod) -> Fields | None:
    """Return the metadata of the pod's ReplicaSet, or None if that ReplicaSet isn't in the dump."""
    key = ("ReplicaSet", pod.namespace, replica_set_of(pod))
    found = (one for one in view.state.listers.workloads if (one.kind, one.namespace, one.name) == key)
    return next((Fields.of(one.manifest).child("metadata") for one in found), None)


def deployment_of(view: SchedulerView, pod: Pod) -> str:
    """Return the name of the pod's Deployment, or an empty string."""
    if TEMPLATE_HASH_LABEL not in pod.labels:
        return ""
    if (metadata := replica_set_metadata(view, pod)) is not None:
        owners = metadata.children("ownerReferences")
        return next((one.text("name") for one in owners if one.text("kind") == "Deployment"), "")
    # A Deployment names its ReplicaSets NAME-HASH.
    name, suffix = replica_set_of(pod), f"-{pod.labels[TEMPLATE_HASH_LABEL]}"
    return name.removesuffix(suffix) if name.endswith(suffix) else ""


def revision_of(view: SchedulerView, pod: Pod) -> int:
    """Return the Deployment revision that the pod belongs to, or 0 if the dump doesn't say."""
    metadata = replica_set_metadata(view, pod)
    text = (
        ""
        if metadata is None
        else metadata.text_map("annotations").get("deployment.kubernetes.io/revision", "")
    )
    return int(text) if text.isdecimal() else 0


def blocking_old_pod(view: SchedulerView, pod: Pod) -> Pod | None:
    """Return an old pod whose removal would make `pod` fit, or None.

    The old pod must belong to an earlier revision of the same Deployment.
    """
    deployment = deployment_of(view, pod)
    if not deployment:
        return None
    revision = revision_of(view, pod)
    running = (one.pod for info in view.nodes for one in info.pods if one.pod.namespace == pod.namespace)
    old = (
        other
        for other in running
        if replica_set_of(other).startswith(f"{deployment}-")
        and replica_set_of(other) != replica_set_of(pod)
        and other.deletion_timestamp is None
        and deployment_of(view, other) == deployment
        and not 0 < revision < revision_of(view, other)
    )
    return next(
        (other for other in islice(old, MAX_OLD_PODS_TRIED) if fits_without(view, pod, [other])), None
    )


def propose_stopping_old_pod_first(view: SchedulerView, pod: Pod) -> Iterator[ProposedChange]:
    """Propose an update strategy that stops an old pod before it starts a new one."""
    old = blocking_old_pod(view, pod)
    if old is not None:
        deployment, patch = deployment_of(view, pod), json.dumps({"spec": {"strategy": STOP_FIRST_STRATEGY}})
        yield ProposedChange(
            cost=9,
            kind="rolling update",
            description=(
                f"Let the Deployment stop an old pod such as {key_of(old)} first, "
                "if it can spare a replica in every update (with only one, that is an outage)"
            ),
            instructions=kubectl_command(
                "patch deployment", [deployment], f"--namespace={pod.namespace}", "--patch", patch
            ),
            apply=remove_pods([old]),
        )
