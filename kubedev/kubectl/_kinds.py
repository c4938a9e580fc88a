"""Tell a misspelled kind from one that kubedev doesn't simulate, and build the errors that name an object's kind."""

from collections.abc import Collection
from difflib import get_close_matches

from kubedev.api.parsing.kinds import (
    BUILT_IN_GROUPS,
    TYPES,
    VERSIONS,
    is_dra_api_version,
    name_of,
    version_hint,
)
from kubedev.api.versions import resource_api_versions
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects.values import Json, dig

OTHER_KINDS = {
    **dict.fromkeys(("ConfigMap", "Endpoints", "Event", "PodTemplate", "ResourceQuota", "Secret"), "v1"),
    **dict.fromkeys(("Binding", "ServiceAccount"), "v1"),
    "ControllerRevision": "apps/v1",
    "VolumeAttributesClass": "storage.k8s.io/v1",
}
"""The kinds in `BUILT_IN_GROUPS` that a real cluster has, but that a simulated one may skip."""
ALL_VERSIONS = {**VERSIONS, **OTHER_KINDS}
KINDS_BY_LOWERCASE = {kind.lower(): kind for kind in ALL_VERSIONS}


def check_kind_exists(source: str, document: Json, gates: Collection[str]) -> None:
    """Reject a misspelled kind or API group. Any kind in a group with a dot in its name may be a custom resource."""
    kind, version = document["kind"], document["apiVersion"]
    group = version.rpartition("/")[0]
    if (group not in BUILT_IN_GROUPS and ("." in group or group == "autoscaling")) or OTHER_KINDS.get(
        kind
    ) == version:
        return
    intended = [
        KINDS_BY_LOWERCASE[name] for name in get_close_matches(kind.lower(), KINDS_BY_LOWERCASE, 1, 0.8)
    ]
    if not intended:
        raise no_such_kind(source, document, "")
    name = intended[0]
    if kind.lower() == name.lower() and (ALL_VERSIONS[name] == version or (version, name) in TYPES):
        problem = f'no kind "{kind}" is registered for version "{version}"'
        raise bad_request(source, document, problem, f"Write kind: {name}")
    hint = f"Write apiVersion: {ALL_VERSIONS[name]} and kind: {name}"
    if is_dra_api_version(ALL_VERSIONS[name]):
        hints = [] if kind == name else [f"Write kind: {name}"]
        if version not in [f"resource.k8s.io/{served}" for served in resource_api_versions(gates)]:
            hints.append(version_hint(version, name, gates))
        hint = ". ".join(hints)
    raise no_such_kind(source, document, hint)


def no_such_kind(source: str, document: Json, hint: str) -> KubectlError:
    """Return kubectl's error for a kind and version that the API server doesn't serve."""
    identity = f'name: "{name_of(document)}" namespace: "{dig(document, "metadata.namespace", "")}"'
    return KubectlError(
        f'error: resource mapping not found for {identity} from "{source}": no matches for kind "{document["kind"]}" '
        f'in version "{document["apiVersion"]}"\nensure CRDs are installed first',
        hint,
    )


def bad_request(source: str, document: Json, problem: str, *hints: str) -> KubectlError:
    """Return the API server's error for an object that it can't decode."""
    kind, version = document["kind"], document["apiVersion"].rpartition("/")[2]
    return KubectlError(
        f'Error from server (BadRequest): error when creating "{source}": {kind} in version "{version}" '
        f"cannot be handled as a {KINDS_BY_LOWERCASE.get(kind.lower(), kind)}: {problem}",
        *hints,
    )
