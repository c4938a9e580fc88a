"""Admission checks for Dynamic Resource Allocation (DRA) objects, and notes about fields that have no effect."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from kubedev.api.field_errors import Problems, forbidden
from kubedev.api.field_reader import Fields
from kubedev.api.types.resource_claims import DeviceClass, ResourceClaim, ResourceClaimTemplate
from kubedev.api.types.resource_slices import ResourceSlice
from kubedev.api.validators.resource_features import (
    EXTENDED_RESOURCES,
    IMPLICIT_RESOURCE_PREFIX,
    Feature,
    unmodeled_features,
)
from kubedev.api.versions import DRA_ADMIN_ACCESS, resource_api_versions

__all__ = ["ADMIN_ACCESS_LABEL", "admin_access_problems", "dra_object_notes"]

ADMIN_ACCESS_LABEL = "resource.kubernetes.io/admin-access"
_KINDS: Mapping[str, type[ResourceClaim | ResourceClaimTemplate | DeviceClass | ResourceSlice]] = {
    object_type.__name__: object_type
    for object_type in (ResourceClaim, ResourceClaimTemplate, DeviceClass, ResourceSlice)
}


def admin_access_problems(obj: object, namespace_labels: Mapping[str, str]) -> Problems:
    """Reject a claim or template that asks for `adminAccess` in a namespace that doesn't allow it.

    Go: `pkg/registry/resource/utils.go: AuthorizedForAdmin`.
    """
    if not isinstance(obj, ResourceClaim | ResourceClaimTemplate):
        return
    admin_indexes = [i for i, request in enumerate(obj.spec.requests) if request.admin_access]
    if admin_indexes and namespace_labels.get(ADMIN_ACCESS_LABEL) != "true":
        yield forbidden(
            f"spec.devices.requests[{admin_indexes[0]}].adminAccess",
            f"admin access to devices requires the `{ADMIN_ACCESS_LABEL}: true` label on the containing namespace",
            f"create the claim in a namespace that has the label {ADMIN_ACCESS_LABEL}=true",
        )


def dra_object_notes(values: Mapping[str, Any], gates: Collection[str] = ()) -> Iterator[str]:
    """Yield a note for each part of a valid DRA object that will be ignored.

    For a pod, yield a note for each use of DRA that kubedev doesn't model.
    """
    if values["kind"] == "Pod":
        metadata = Fields.of(values).child("metadata")
        subject = f"Pod {metadata.text('name') or metadata.text('generateName')}"
        yield from implicit_resource_notes(subject, Fields.of(values).child("spec"))
    if values["kind"] not in _KINDS:
        return
    obj = _KINDS[values["kind"]].parse(values)
    what = f"{values['kind']} {obj.name}"
    version, served = values["apiVersion"], resource_api_versions(gates)
    if version.partition("/")[2] not in served:
        yield f"{what} is a {version} object, but this version of Kubernetes needs resource.k8s.io/{served[0]}"
    requests = obj.spec.requests if isinstance(obj, ResourceClaim | ResourceClaimTemplate) else ()
    if DRA_ADMIN_ACCESS not in gates and any(request.admin_access is not None for request in requests):
        yield f"{what} asks for adminAccess, which is dropped because the feature gate {DRA_ADMIN_ACCESS} is off"
    for feature in unmodeled_features(obj):
        yield _unmodeled_note(what, feature)


def implicit_resource_notes(subject: str, spec: Fields) -> Iterator[str]:
    """Yield a note for each DeviceClass that a pod's spec requests as an extended resource."""
    names = {
        name
        for container in (*spec.children("initContainers"), *spec.children("containers"))
        for name in {
            **container.child("resources").child("requests").values,
            **container.child("resources").child("limits").values,
        }
        if name.startswith(IMPLICIT_RESOURCE_PREFIX)
    }
    for name in sorted(names):
        yield _unmodeled_note(subject, Feature(EXTENDED_RESOURCES.name, name))


def _unmodeled_note(subject: str, feature: Feature) -> str:
    return f"{subject} uses {feature}, which kubedev doesn't model, so a real cluster may decide differently"
