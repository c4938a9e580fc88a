"""Find mistakes that `patch` or `edit` makes in fields that the simulator doesn't validate, because it ignores them.

Go: `pkg/apis/core/validation/validation.go`.
"""

import re

from kubedev.api import names
from kubedev.api.field_errors import (
    Problem,
    Problems,
    forbidden,
    invalid,
    invalid_each,
    required,
    unsupported,
)
from kubedev.api.field_reader import Fields
from kubedev.api.gocompat.text import quote
from kubedev.api.parsing.workload_fields import SPECS, unknown_workload_fields
from kubedev.kubectl.errors import KubectlError, invalid_object
from kubedev.kubectl.objects.values import Json, dig

FIELDS = {
    **dict.fromkeys(SPECS, "spec"),
    "Namespace": "spec spec.finalizers",
    "PodDisruptionBudget": "spec spec.selector spec.minAvailable spec.maxUnavailable spec.unhealthyPodEvictionPolicy",
    "PriorityClass": "value globalDefault description preemptionPolicy",
    "ResourceQuota": "spec spec.hard spec.scopes spec.scopeSelector",
}
"""The fields of some kinds in which `apply` doesn't look for misspellings."""
METADATA_FIELDS = "name namespace generateName labels annotations finalizers ownerReferences resourceVersion"
PULL_POLICIES = ("Always", "IfNotPresent", "Never")


def check_change(before: Json, after: Json) -> None:
    """Raise KubectlError if `after` has a mistake that `before` doesn't. Its fields must have the right types."""
    if unknown := sorted(_unknown_fields(after) - _unknown_fields(before)):
        raise KubectlError(f'error: unknown field "{unknown[0]}"')
    known = set(_problems(before))
    if found := [problem for problem in _problems(after) if problem not in known]:
        hints = (problem.advice for problem in found)
        raise invalid_object(after["kind"], after["metadata"]["name"], list(map(str, found)), *hints)


def _unknown_fields(obj: Json) -> set[str]:
    kind = obj["kind"]
    unknown = {f"metadata.{key}" for key in obj["metadata"] if key not in METADATA_FIELDS.split()}
    if kind in FIELDS:
        spec = Fields.of(obj).child("spec")
        nested = unknown_workload_fields(kind, spec) if kind in SPECS else map(spec.path_of, spec.values)
        unknown |= {*map(str, obj), *nested} - {"apiVersion", "kind", "metadata", *FIELDS[kind].split()}
    return unknown


def _problems(obj: Json) -> Problems:
    for key, value in dig(obj, "metadata.labels", {}).items():
        yield from invalid_each("metadata.labels", key, names.qualified_name_problems(key))
        yield from invalid_each("metadata.labels", value, names.label_value_problems(value or ""))
    for key in dig(obj, "metadata.annotations", {}):
        yield from invalid_each("metadata.annotations", key, names.qualified_name_problems(key.lower()))
    if dig(obj, "spec.strategy.type") == "Recreate" and dig(obj, "spec.strategy.rollingUpdate") is not None:
        detail = "may not be specified when strategy `type` is 'Recreate'"
        advice = 'Remove rollingUpdate. In a patch, add "rollingUpdate": null next to "type".'
        yield forbidden("spec.strategy.rollingUpdate", detail, advice)
    if obj["kind"] == "PodDisruptionBudget":
        yield from _budget_problems(obj)
    if obj["kind"] in SPECS:
        claims = Fields.of(obj).child("spec").children("volumeClaimTemplates")
        spec = Fields.of(obj).child("spec").child("template").child("spec")
        yield from _pod_problems(spec, [claim.child("metadata").text("name") for claim in claims])


def _budget_problems(budget: Json) -> Problems:
    limits = {path: dig(budget, path) for path in ("spec.minAvailable", "spec.maxUnavailable")}
    if None not in limits.values():
        message = "Invalid value: ...: minAvailable and maxUnavailable cannot be both set"
        yield Problem("spec", message, "Remove one of them. In a patch, set it to null.")
    for path, value in limits.items():
        pattern = "(100|[0-9]{1,2})%" if isinstance(value, str) else "[0-9]+"
        if value is not None and not re.fullmatch(pattern, str(value)):
            yield invalid(path, value, "must be a number of pods without quotes, or a percentage up to 100%")


def _pod_problems(spec: Fields, claim_names: list[str]) -> Problems:
    for key in ("runtimeClassName", "priorityClassName"):
        if name := spec.text(key):
            yield from invalid_each(spec.path_of(key), name, names.dns_subdomain_problems(name))
    volumes = spec.children("volumes")
    for volume in volumes:
        sources = sorted(key for key in volume.values if key != "name" and volume.has(key))
        if len(sources) > 1:
            advice = f"Keep only one of {' and '.join(sources)}. In a patch, set the other to null."
            yield forbidden(volume.path_of(sources[-1]), "may not specify more than 1 volume type", advice)
        elif sources == ["hostPath"] and not dig(volume.values, "hostPath.path"):
            yield required(volume.path_of("hostPath.path"))
    volume_names = [*claim_names, *(volume.text("name") for volume in volumes)]
    for container in (*spec.children("initContainers"), *spec.children("containers")):
        if (policy := container.text("imagePullPolicy")) and policy not in PULL_POLICIES:
            yield unsupported(container.path_of("imagePullPolicy"), policy, PULL_POLICIES)
        for mount in container.children("volumeMounts"):
            if mount.text("name") not in volume_names:
                yield Problem(mount.path_of("name"), f"Not found: {quote(mount.text('name'))}")
