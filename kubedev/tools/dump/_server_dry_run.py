"""Ask the real API server what it would do with new pods. A server-side dry run runs admission but stores nothing."""

import json
from collections.abc import Collection, Sequence
from typing import Any

from kubedev.api.defaults import default_pod
from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.scheduler.queue.queued_pod import key_of
from kubedev.tools.dump._references import assumed_volumes
from kubedev.tools.dump.admit import template_key
from kubedev.tools.dump.dump import Dump
from kubedev.tools.dump.live import CONNECT_TIMEOUT, Kubectl, KubectlError
from kubedev.tools.dump.sources import DumpError

REJECTIONS = (
    "Error from server (Forbidden)",
    " is invalid",
    "denied the request",
    "(NotFound)",
    "(BadRequest)",
)


def admit_on_server(
    kubectl: Kubectl, dump: Dump, pods: Sequence[Pod], unapplied: Collection[str]
) -> dict[str, Pod]:
    """Return the pods as the API server would store them, by key. Raises DumpError if it rejects one.

    `unapplied` names the other objects in the manifests. A pod that needs one of them is left out, with a doubt.
    """
    replies: dict[object, Pod | None] = {}
    admitted = {}
    for pod in pods:
        if (template := template_key(pod)) not in replies:
            replies[template] = _send(kubectl, dump, pod, unapplied)
        if (reply := replies[template]) is not None:
            admitted[key_of(pod)] = _merge(pod, reply)
    return admitted


def _send(kubectl: Kubectl, dump: Dump, pod: Pod, unapplied: Collection[str]) -> Pod | None:
    command = ("create", "--dry-run=server", "--output=json", "--filename=-")
    request = json.dumps(_request(pod, name_is_taken=key_of(pod) in dump.pods), default=str).encode()
    try:
        reply = json.loads(kubectl.run(*command, timeout=CONNECT_TIMEOUT, stdin=request))
        if not isinstance(reply, dict) or reply.get("kind") != "Pod":
            raise KubectlError("kubectl didn't print a pod")
    except (KubectlError, json.JSONDecodeError, UnicodeDecodeError) as error:
        message = str(error)
        if "cannot create resource" in message:
            raise DumpError(
                f"--server-dry-run needs the right to create pods in namespace {pod.namespace}. Ask for it, or "
                f"leave out the option. kubectl says: {message}"
            ) from None
        if any(f'"{name}" not found' in message or f"name {name} was found" in message for name in unapplied):
            dump.remarks.doubt(
                f"The API server can't check {key_of(pod)} until the other objects in the manifests exist. "
                f"It says: {message}"
            )
            return None
        if any(phrase in message for phrase in REJECTIONS):
            raise DumpError(f"the API server rejected {key_of(pod)} in a dry run: {message}") from None
        raise DumpError(f"the dry run of {key_of(pod)} failed: {message}") from None
    return default_pod(Pod.parse({"metadata": reply.get("metadata"), "spec": reply.get("spec")}), dump.gates)


def _request(pod: Pod, name_is_taken: bool) -> dict[str, Any]:
    """Return the pod's manifest, with the labels and volumes that its controller would add."""
    spec = dict(pod.manifest["spec"])
    volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()}
    volumes |= {name: {"name": name, "emptyDir": {}} for name in assumed_volumes(pod)}
    for volume in pod.volumes:
        if volume.claim_name and "persistentVolumeClaim" not in volumes.get(volume.name, ()):
            volumes[volume.name] = {
                "name": volume.name,
                "persistentVolumeClaim": {"claimName": volume.claim_name},
            }
    metadata = {
        **({"generateName": f"{pod.name}-"} if name_is_taken else {"name": pod.name}),
        "namespace": pod.namespace,
        "labels": dict(pod.labels),
        "annotations": dict(pod.annotations),
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": spec | {"volumes": [*volumes.values()]},
    }


def _merge(pod: Pod, reply: Pod) -> Pod:
    """Combine the server's reply for one replica with what is particular to this replica."""
    own_claims = {volume.name: volume for volume in pod.volumes if volume.claim_name}
    is_daemon = any(owner.kind == "DaemonSet" for owner in pod.owner_references)
    return replace(
        reply,
        name=pod.name,
        uid=pod.uid,
        resource_version="",
        creation_timestamp=None,
        owner_references=pod.owner_references,
        labels={**reply.labels, **pod.labels},
        volumes=tuple(own_claims.get(volume.name, volume) for volume in reply.volumes),
        affinity=pod.affinity if is_daemon else reply.affinity,
        tolerations=tuple(dict.fromkeys((*reply.tolerations, *(pod.tolerations if is_daemon else ())))),
        manifest={**pod.manifest, "spec": reply.manifest["spec"]},
    )
