"""Parse and validate one object of a manifest, with the same errors as kubectl and the API server."""

import json
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TypeVar

from kubedev.api._field_support import Ignored, ignored_fields
from kubedev.api.field_errors import Problem
from kubedev.api.field_reader import FieldError
from kubedev.api.manifests import CONFIGURATIONS
from kubedev.api.objects import Pod
from kubedev.api.parsing.decode_object import InvalidObjectError, assumption_notes, decode_object
from kubedev.api.parsing.kinds import (
    TYPES,
    header_hint,
    is_dra_api_version,
    known_type,
    name_of,
    version_hint,
)
from kubedev.api.parsing.limits import InputError
from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.storage import PersistentVolumeClaim
from kubedev.api.types.workloads import pod_from_template
from kubedev.api.validators._strict import strict_problems
from kubedev.cluster._programs.notes import program_notes
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import Object
from kubedev.kubectl._kinds import bad_request, check_kind_exists, no_such_kind
from kubedev.kubectl._surprises import container_notes
from kubedev.kubectl.client import Client
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError, invalid_object
from kubedev.kubectl.objects.field_types import check_field_types
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.resources import BY_KIND
from kubedev.kubectl.selection import namespace_of
from kubedev.kubectl.verbs import _last_applied as merging
from kubedev.kubectl.verbs._nulls import read_nulls
from kubedev.kubectl.verbs.updates import Update

T = TypeVar("T")
MAX_REQUEST_BYTES = 3 << 20


@dataclass
class ManifestEntry:
    """One object of a manifest, and the plan for applying it.

    Attributes:
        source: The name of the file, for messages.
        document: The object as JSON.
        obj: The parsed object. It is None for a kubelet or scheduler configuration, or a kind that isn't simulated.
        pods: The pods of a workload, or the object itself if it is a pod.
        update: The changes to the existing object, or None if the object has to be created.
        replaces: The existing object that `--force` deletes before it creates the new one.
        warnings: Notes about what kubedev assumed.
        ignored: The fields and references that have no effect, unless the existing object has them too.
        claims: The PersistentVolumeClaims that a StatefulSet creates.
        with_nulls: `document` with the null fields that `apply` dropped, which delete fields of an existing object.
    """

    source: str
    document: Json
    obj: Object | None = None
    pods: Sequence[Pod] = ()
    update: Update | None = None
    replaces: Object | None = None
    warnings: list[str] = field(default_factory=list)
    ignored: Sequence[Ignored] = ()
    claims: Sequence[PersistentVolumeClaim] = ()
    with_nulls: Json = field(default_factory=dict)

    @property
    def is_configuration(self) -> bool:
        """Whether this object is a KubeletConfiguration or a KubeSchedulerConfiguration."""
        return (self.document["apiVersion"], self.document["kind"]) in CONFIGURATIONS


def decode(
    client: Client, arguments: Arguments, source: str, document: Json, drop_nulls: bool = False
) -> ManifestEntry:
    """Parse and validate one object. Errors use the same messages as kubectl and the API server."""
    unset = [
        f"{name} not set"
        for name in ("apiVersion", "kind")
        if not isinstance(document.get(name), str) or not document[name]
    ]
    if unset:
        missing = unset[0] if len(unset) == 1 else f"[{', '.join(unset)}]"
        raise KubectlError(
            f'error: error validating "{source}": error validating data: {missing}; '
            "if you choose to ignore these errors, turn validation off with --validate=false",
            header_hint(document),
        )
    kind, version = document["kind"], document["apiVersion"]
    gates = client.gates
    try:
        object_type = known_type(document, client.dra_enabled, client.state.gates)
    except ValueError:
        raise no_such_kind(source, document, version_hint(version, kind, gates)) from None
    if is_dra_api_version(version) and not client.dra_enabled:
        hint = f"The {CLAIMS_GATE} feature gate is off in this cluster. {version_hint(version, kind, gates)}"
        raise no_such_kind(source, document, hint)
    if object_type is None:
        check_kind_exists(source, document, gates)
        return ManifestEntry(source, document)
    if not name_of(document) and (prefix := dig(document, "metadata.generateName")):
        raise KubectlError(
            f"error: from {prefix}: cannot use generate name with apply",
            "Use kubectl create, or set metadata.name.",
        )

    if BY_KIND[kind].namespaced and isinstance(document.get("metadata"), dict):
        namespace = namespace_of(document, arguments)
        if namespace != dig(document, "metadata.namespace", "default"):
            document = {**document, "metadata": {**document["metadata"], "namespace": namespace}}
    if kind == "Pod":  # the API server ignores the status of a pod that it receives
        document = {key: value for key, value in document.items() if key != "status"}
    with_nulls = read_nulls(document, drop_fields=False)
    document = read_nulls(document, drop_nulls)
    if len(json.dumps(document)) > MAX_REQUEST_BYTES:
        problem = f"Request entity too large: limit is {MAX_REQUEST_BYTES}"
        raise KubectlError(f"Error from server (RequestEntityTooLarge): {problem}")
    live = client.find(BY_KIND[kind], namespace_of(document, Arguments()), name_of(document))
    existing = merging.current_manifest(client, live) if live else None
    try:
        check_field_types(document)
        if isinstance(parsed := object_type.parse(document), Workload):
            pod_from_template(parsed, 0)  # Raises if a field in the pod template has the wrong type.
        problems = _new_findings(strict_problems, document, existing, gates)
        try:
            obj, *generated = decode_object(document, object_type, client.dra_enabled, client.state.gates)
        except InvalidObjectError as error:
            # Some kinds have stricter rules for their names than the lenient checks know.
            has_bad_name = any(problem.field == "metadata.name" for problem in problems)
            lenient = [one for one in error.problems if one.field != "metadata.name" or not has_bad_name]
            reported = {problem.field for problem in lenient}
            problems = [*lenient, *(problem for problem in problems if problem.field not in reported)]
        if problems:
            raise rejection(source, document, problems)
        return ManifestEntry(
            source,
            document,
            obj,
            [created for created in (obj, *generated) if isinstance(created, Pod)],
            warnings=_new_findings(partial(_notes, client.state), document, existing, gates),
            ignored=_new_findings(ignored_fields, document, existing, gates),
            claims=[created for created in generated if isinstance(created, PersistentVolumeClaim)],
            with_nulls=with_nulls,
        )
    except FieldError as error:
        raise _wrong_type(source, document, error) from None
    except InputError as error:
        raise KubectlError(f"error: {error}") from None


def _notes(state: ClusterState, document: Json, gates: Collection[str]) -> Iterator[str]:
    """Yield the notes about what kubedev assumes of an object, and about the programs of its pods."""
    yield from assumption_notes(document, gates)
    if document["kind"] == "Pod":
        pod = Pod.parse(document)
    elif TYPES.get((document["apiVersion"], document["kind"])) is Workload:
        pod = pod_from_template(Workload.parse(document), 0)
    else:
        return
    yield from container_notes(pod, gates)
    yield from program_notes(pod, state)


def _new_findings(
    find: Callable[[Json, Collection[str]], Iterable[T]],
    document: Json,
    existing: Json | None,
    gates: Collection[str],
) -> list[T]:
    """Return what `find` reports about a manifest, but not about the existing object.

    `Cluster.apply` accepts some mistakes, and those shouldn't keep anyone from changing the object's other fields.
    """
    found, known = list(dict.fromkeys(find(document, gates))), set()
    with suppress(FieldError):
        known = set(find(existing, gates)) if found and existing else set()
    return [finding for finding in found if finding not in known]


def rejection(source: str, document: Json, problems: Sequence[Problem]) -> KubectlError:
    """Return the API server's error for an invalid object. If there are unknown fields, only those are reported."""
    unknown = sorted(
        (problem for problem in problems if problem.message == "unknown field"),
        key=lambda problem: problem.field,
    )
    hints = dict.fromkeys(
        problem.advice[0].upper() + problem.advice[1:] for problem in unknown or problems if problem.advice
    )
    if not unknown:
        return invalid_object(document["kind"], name_of(document), list(map(str, problems)), *hints)
    fields = ", ".join(f'unknown field "{problem.field}"' for problem in unknown)
    return bad_request(source, document, f"strict decoding error: {fields}", *hints)


def _wrong_type(source: str, document: Json, error: FieldError) -> KubectlError:
    if bad_quantity := re.search(r"quantities must match the regular expression '.*'", error.problem):
        hint = f"{error.field} must be a number with an optional suffix, such as 500m, 2 or 1.5Gi."
        return bad_request(source, document, bad_quantity[0], hint)
    return bad_request(source, document, f"{error.field}: {error.problem}")
