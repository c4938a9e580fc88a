"""The commands that change part of any object: `patch`, `scale` and `edit`.

Each one changes the object's JSON, and `save` then validates and stores the result as `apply` would.
"""

import json
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from kubedev.api.parsing.yaml_reader import YAMLError, parse_document
from kubedev.api.types.cluster_objects import PodDisruptionBudget, Workload
from kubedev.cluster import events as e
from kubedev.kubectl._warnings import duplicate_key_warnings
from kubedev.kubectl.client import Client
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects.convert import INHERIT_LABELS
from kubedev.kubectl.objects.values import Json, dig, to_json_value
from kubedev.kubectl.printers.formats import object_name, to_yaml
from kubedev.kubectl.selection import offending_lines, read_path, select_targets
from kubedev.kubectl.verbs import _patch_formats as formats
from kubedev.kubectl.verbs._decode import ManifestEntry
from kubedev.kubectl.verbs._last_applied import (
    EDIT_COMMENT,
    current_manifest,
    last_applied,
    with_last_applied,
    writable,
)
from kubedev.kubectl.verbs.apply import carry_out_updates, check_document
from kubedev.kubectl.verbs.updates import plan_update

SCALABLE_KINDS = ("Deployment", "ReplicaSet", "ReplicationController", "StatefulSet")
PATCH_EXAMPLE = """Put the patch in single quotes, as in -p '{"spec": {"replicas": 2}}'."""


def save(client: Client, changes: Sequence[tuple[Json, Json]]) -> tuple[list[bool], str]:
    """Store new versions of objects, given as pairs of the old and the new JSON. If one is invalid, store none.

    Return whether each object changed, and the warnings to print.
    """
    entries = [_plan(client, writable(before), writable(after)) for before, after in changes]
    warnings = carry_out_updates(client, [entry for entry in entries if entry])
    return [entry is not None for entry in entries], "".join(f"Warning: {text}\n" for text in warnings)


def _plan(client: Client, before: Json, after: Json) -> ManifestEntry | None:
    """Validate one change and plan it. Return None if it makes no difference."""
    if formats.is_same(before, after):
        return None
    _check_editable(before)
    if (
        dig(before, "metadata.ownerReferences") != dig(after, "metadata.ownerReferences")
        and after["kind"] == "Pod"
    ):
        raise KubectlError("error: kubedev can't change a pod's ownerReferences")
    live: Any = client.from_json(before)
    # Store only what changed, so that `edit` doesn't show all of the defaults.
    manifest = formats.merge_patch(to_json_value(live.manifest) or before, formats.difference(before, after))
    if after["kind"] == "Job":  # Its default for completions depends on parallelism, which may have changed.
        manifest = formats.merge_patch(manifest, {"spec": {"completions": dig(after, "spec.completions")}})
    if after["kind"] in INHERIT_LABELS and dig(manifest, "metadata.labels"):
        manifest = formats.merge_patch(manifest, {"metadata": {"labels": dig(after, "metadata.labels")}})
    manifest = with_last_applied(manifest, last_applied(live))
    document = manifest if isinstance(live, Workload | PodDisruptionBudget) else after
    try:
        # A new strategy can conflict with the defaults of the old one.
        if any(dig(before, path) != dig(after, path) for path in ("spec.strategy", "spec.updateStrategy")):
            check_document(client, after, dig(before, "metadata.namespace", ""))
        entry = check_document(client, document, dig(before, "metadata.namespace", ""))
    except KubectlError as error:
        message = error.message.replace('error when creating "": ', "")
        raise KubectlError(message, *error.hints) from None
    assert entry.obj is not None
    if isinstance(live, Workload):
        entry.update = plan_update(client, live, entry.obj)
        return entry if client.to_json(entry.obj) != client.to_json(live) else None
    entry.update = plan_update(client, replace(live, manifest=before), entry.obj)
    entry.update.events = [
        e.ObjectApplied(replace(event.object, manifest=manifest))
        if isinstance(event, e.ObjectApplied)
        else event
        for event in entry.update.events
    ]
    return entry if entry.update.changed else None


def _check_editable(obj: Json) -> None:
    if obj["kind"] == "Event":
        raise KubectlError("error: kubedev's kubectl can't change Events")


def patch(client: Client, arguments: Arguments, stdin: str) -> str:
    """Change objects with a strategic merge patch, a merge patch or a JSON patch."""
    patch_type = arguments.value("type", "strategic").lower()
    if patch_type not in ("json", "merge", "strategic"):
        raise KubectlError(f'error: --type must be one of [json merge strategic], not "{patch_type}"')
    body = _read_patch(arguments, patch_type, duplicates := list[YAMLError]())
    items = select_targets(client, arguments, arguments.words, stdin)
    changes = [(item, _patched(item, body, patch_type)) for item in items]
    changed, output = save(client, changes)
    output += "".join(f"Warning: {text}\n" for text in duplicate_key_warnings("The patch", duplicates))
    for (before, after), is_changed in zip(changes, changed, strict=True):
        if before.get("status") != after.get("status"):
            output += f"Warning: kubedev ignores changes to the status of {object_name(before)}.\n"
        output += f"{object_name(before)} patched{'' if is_changed else ' (no change)'}\n"
    return output


def _read_patch(arguments: Arguments, patch_type: str, duplicates: list[YAMLError]) -> Any:
    text, path = arguments.value("patch"), arguments.value("patch-file")
    if text and path:
        raise KubectlError("error: cannot specify --patch and --patch-file together")
    if not text and not path:
        raise KubectlError("error: must specify --patch or --patch-file containing the contents of the patch")
    text = text or "".join(content for _, content in read_path(path))
    try:  # Like kubectl, treat text that starts with a brace as JSON, although it might be valid YAML.
        body = json.loads(text) if text.lstrip().startswith("{") else parse_document(text, 0, duplicates)
    except (ValueError, RecursionError) as error:
        hint = offending_lines(text, error) if isinstance(error, YAMLError) else PATCH_EXAMPLE
        raise KubectlError(f"error: unable to parse the patch: {error}", hint) from None
    if patch_type == "json" and not (isinstance(body, list) and all(isinstance(op, dict) for op in body)):
        example = '[{"op": "replace", "path": "/spec/replicas", "value": 2}]'
        raise KubectlError("error: a JSON patch must be a list of operations", f"For example: -p '{example}'")
    if patch_type != "json" and not isinstance(body, dict):
        hint = "For a list of operations, add --type=json." if isinstance(body, list) else PATCH_EXAMPLE
        raise KubectlError(f"error: a {patch_type} patch must be an object", hint)
    return body


def _patched(item: Json, body: Any, patch_type: str) -> Json:
    if patch_type == "strategic":
        result: Json = formats.strategic_patch(item, body, formats.merge_keys_of(item["kind"]))
    else:
        result = (formats.json_patch if patch_type == "json" else formats.merge_patch)(item, body)
    for field in ("name", "namespace"):
        old, new = (dig(obj, f"metadata.{field}", "") for obj in (item, result))
        if old != new:
            raise KubectlError(
                f"Error from server (BadRequest): the {field} of the object ({new}) does not match "
                f"the {field} on the URL ({old})"
            )
    if any(result.get(field) != item[field] for field in ("apiVersion", "kind")):
        raise KubectlError("error: a patch can't change an object's apiVersion or kind")
    return result


def scale(client: Client, arguments: Arguments, stdin: str) -> str:
    """Set the number of replicas."""
    if "replicas" not in arguments.flags:
        raise KubectlError('error: required flag(s) "replicas" not set')
    replicas, expected = arguments.integer("replicas", 0), arguments.integer("current-replicas", -1)
    if replicas < 0:
        raise KubectlError(
            "error: The --replicas=COUNT flag is required, and COUNT must be greater than or equal to 0"
        )
    items = select_targets(client, arguments, arguments.words, stdin)
    if not items:
        raise KubectlError("error: no objects passed to scale")
    for item in items:
        if item["kind"] not in SCALABLE_KINDS:
            raise KubectlError(
                "Error from server (NotFound): the server could not find the requested resource",
                f"A {item['kind']} has no replicas.",
                "Patch its spec.parallelism or spec.suspend instead." if item["kind"] == "Job" else "",
            )
        if expected not in (-1, item["spec"]["replicas"]):
            raise KubectlError(f"error: Expected replicas to be {expected}, was {item['spec']['replicas']}")
    change = {"spec": {"replicas": replicas}}
    _, warnings = save(client, [(item, formats.merge_patch(item, change)) for item in items])
    return warnings + "".join(f"{object_name(item)} scaled\n" for item in items)


def edit(client: Client, arguments: Arguments, stdin: str) -> str:
    """Return the manifests of objects, ready to be changed and applied. The magic puts them in a new cell."""
    manifests = []
    for item in select_targets(client, arguments, arguments.words, stdin):
        _check_editable(item)
        manifest = current_manifest(client, client.from_json(item))
        namespace = {"metadata": {"namespace": dig(item, "metadata.namespace")}}
        manifests.append(to_yaml(formats.merge_patch(manifest, namespace)))
    if not manifests:
        raise KubectlError("error: edit cancelled, no objects found")
    return f"{EDIT_COMMENT}\n" + "---\n".join(manifests)
