"""Pod templates, their hashes, and the names of their pods. All names look random but are the same on every run."""

import json
from collections.abc import Mapping
from functools import lru_cache
from hashlib import sha256
from typing import Any
from uuid import UUID

from kubedev.api.field_reader import Fields, read_quantity
from kubedev.api.immutable import IdentityKey, replace
from kubedev.api.objects import Labels, Manifest, OwnerReference, Pod
from kubedev.api.types._workload_settings import settings_of
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.workloads import pod_from_template

ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
"""Kubernetes leaves the vowels out of generated names, so that they never spell a word."""
MAX_PREFIX_LENGTH = 58
HASH_LABEL, REVISION_LABEL = "pod-template-hash", "controller-revision-hash"
STATEFUL_SET_IS_IMMUTABLE = (
    "spec: Forbidden: updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', "
    "'updateStrategy', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden"
)
TEMPLATE_DEFAULTS = {
    "dnsPolicy": "ClusterFirst",
    "restartPolicy": "Always",
    "schedulerName": "default-scheduler",
    "terminationGracePeriodSeconds": 30,
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
    "protocol": "TCP",
    "defaultMode": 0o644,
    "timeoutSeconds": 1,
    "periodSeconds": 10,
    "successThreshold": 1,
    "failureThreshold": 3,
    "scheme": "HTTP",
    "path": "/",
    "apiVersion": "v1",
    "divisor": "0",
    **dict.fromkeys(("hostNetwork", "hostPID", "hostIPC", "readOnly", "stdin", "tty"), False),
}
"""The values that the API server fills in. Writing one of them out doesn't make a different template."""


def template_of(workload: Workload) -> Manifest:
    """Return a workload's pod template."""
    return Fields.of(workload.manifest).child("spec").child("template").values


def metadata_of(workload: Workload, part: str) -> dict[str, str]:
    """Return a workload's own "labels" or "annotations"."""
    return Fields.of(workload.manifest).child("metadata").text_map(part)


def with_spec(workload: Workload, **fields: Any) -> Workload:
    """Return a workload with some fields of its spec replaced."""
    return Workload.parse({**workload.manifest, "spec": {**workload.manifest["spec"], **fields}})


def with_metadata(manifest: Manifest, part: str, values: Labels) -> Manifest:
    """Return a manifest with more "labels" or "annotations"."""
    metadata = Fields.of(manifest).child("metadata")
    return {**manifest, "metadata": {**metadata.values, part: {**metadata.text_map(part), **values}}}


def template_hash(workload: Workload) -> str:
    """Return the hash of a workload's pod template. Go: `ComputeHash`, although the values differ."""
    return _hash_of(IdentityKey(workload))


@lru_cache(maxsize=256)
def _hash_of(key: IdentityKey[Workload]) -> str:
    template = _without_defaults(template_of(key.value))
    metadata = template.setdefault("metadata", {})
    added = job_labels(key.value) if key.value.kind == "Job" else (HASH_LABEL,)
    metadata["labels"] = {
        name: value for name, value in metadata.get("labels", {}).items() if name not in added
    }
    number = int.from_bytes(sha256(json.dumps(template, sort_keys=True, default=str).encode()).digest()[:4])
    return "".join(ALPHABET[ord(digit) % len(ALPHABET)] for digit in str(number))


def _without_defaults(value: Any, name: str = "") -> Any:
    if isinstance(value, list | tuple):
        return [_without_defaults(item) for item in value]
    if not isinstance(value, Mapping):
        return value
    if name in ("labels", "annotations", "nodeSelector", "matchLabels"):
        return dict(value)
    fields = {str(key): _without_defaults(item, key) for key, item in value.items()}
    if name == "resources" and all(
        isinstance(fields.get(part) or {}, dict) for part in ("limits", "requests")
    ):
        limits, requests = fields.get("limits") or {}, fields.get("requests") or {}
        for part, amounts in (("limits", limits), ("requests", {**limits, **requests})):
            fields[part] = {key: _canonical(amount) for key, amount in amounts.items()}
    if "image" in fields:  # The default depends on the image's tag.
        image = str(fields["image"]).rpartition("/")[2]
        is_latest = image.endswith(":latest") or ":" not in image
        fields.setdefault("imagePullPolicy", "Always" if is_latest else "IfNotPresent")
    if "serviceAccount" in fields:
        fields.setdefault("serviceAccountName", fields.pop("serviceAccount"))
    return {
        key: item
        for key, item in fields.items()
        if item not in (None, "", {}, [], TEMPLATE_DEFAULTS.get(key))
    }


def _canonical(amount: object) -> object:
    try:
        return read_quantity(amount, "").milli_value()
    except ValueError:
        return amount


def update_problems(live: Workload, new: Workload) -> list[str]:
    """Return the API server's errors for the fields of a workload that an update may not change."""
    old_settings, settings = settings_of(live), settings_of(new)
    changed = {
        "selector": live.kind not in ("Job", "ReplicationController") and live.selector != new.selector
    }
    if live.kind == "Job":
        changed["template"] = template_hash(live) != template_hash(new)
        changed["completions"] = old_settings.completions != settings.completions
        changed["completionMode"] = old_settings.completion_mode != settings.completion_mode
    problems = [f"spec.{name}: Invalid value: ...: field is immutable" for name in changed if changed[name]]
    before, after = (
        (
            one.service_name,
            one.pod_management_policy,
            _without_defaults(w.manifest["spec"].get("volumeClaimTemplates")),
        )
        for one, w in ((old_settings, live), (settings, new))
    )
    return [STATEFUL_SET_IS_IMMUTABLE] if before != after else problems


def generate_name(namespace: str, prefix: str, number: int) -> str:
    """Return the name that the API server gives to the `number`th pod with this `generateName`."""
    digest = sha256(f"{namespace}/{prefix}{number}".encode()).digest()
    return prefix[:MAX_PREFIX_LENGTH] + "".join(ALPHABET[byte % len(ALPHABET)] for byte in digest[:5])


def job_labels(job: Workload) -> Labels:
    """Return the labels that the API server adds to a Job's template. Go: `generateSelector`."""
    uid = str(UUID(bytes=sha256(f"{job.namespace}/{job.name}".encode()).digest()[:16], version=4))
    labels = {"controller-uid": uid, "job-name": job.name}
    return {**{f"batch.kubernetes.io/{key}": value for key, value in labels.items()}, **labels}


def owner_reference(workload: Workload) -> OwnerReference:
    """Return the reference that marks an object as controlled by a workload."""
    version = workload.manifest.get("apiVersion", "")
    return OwnerReference(workload.kind, workload.name, api_version=version, controller=True)


def new_pod(workload: Workload, labels: Labels | None = None) -> Pod:
    """Return a pod from a workload's template, with some more labels. It gets its name from `named`."""
    pod = pod_from_template(workload, 0)
    return replace(
        pod, labels={**pod.labels, **(labels or {})}, owner_references=(owner_reference(workload),)
    )


def named(pod: Pod, name: str, prefix: str) -> Pod:
    """Give a pod its name. `prefix` is its `generateName`."""
    metadata = {**pod.manifest["metadata"], "name": name, "generateName": prefix}
    return replace(
        pod, name=name, uid=f"{pod.namespace}/{name}", manifest={**pod.manifest, "metadata": metadata}
    )
