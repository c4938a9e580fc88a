"""`kubectl apply`.

Real kubectl sends one object at a time and continues after an error. kubedev's version checks the whole manifest
first, so that a mistake leaves the cluster unchanged.
"""

import itertools
import json
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from kubedev.api.defaults import AdmissionError
from kubedev.api.gocompat.text import fnv_32a
from kubedev.api.manifests import ManifestError
from kubedev.api.objects import Pod
from kubedev.api.parsing._invisible import invisible_character_hint
from kubedev.api.parsing.custom_workloads import is_custom_workload
from kubedev.api.parsing.kinds import (
    name_of,
)
from kubedev.api.types._config_map import ConfigMap
from kubedev.api.types.admission_policies import merge_policies
from kubedev.api.types.cluster_objects import Namespace, Workload
from kubedev.api.validators._strict import annotation_size_problems
from kubedev.api.validators.admission import admit_pod
from kubedev.api.validators.resource_admission import admin_access_problems
from kubedev.cluster import events as e
from kubedev.cluster.recorder import reference_to
from kubedev.cluster.simulation import ClusterError
from kubedev.cluster.store import MAX_CONTAINERS, MAX_OBJECTS, Object
from kubedev.kubectl._missing_parts import missing_part_notes
from kubedev.kubectl._surprises import missing_reference_notes, waiting_claim_notes
from kubedev.kubectl._warnings import ignored_warnings, merged_notes
from kubedev.kubectl.client import Client
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError, invalid_object
from kubedev.kubectl.objects.values import Json, dig, to_json_value
from kubedev.kubectl.resources import BY_KIND
from kubedev.kubectl.selection import ManifestFile, read_files, read_objects
from kubedev.kubectl.verbs import _last_applied as merging
from kubedev.kubectl.verbs._decode import ManifestEntry, decode, rejection
from kubedev.kubectl.verbs._nulls import read_nulls
from kubedev.kubectl.verbs._patch_formats import is_same
from kubedev.kubectl.verbs.delete import delete_objects
from kubedev.kubectl.verbs.updates import Update, plan_update

__all__ = ["apply"]

NEVER_APPLIED = (
    f"resource {{}} is missing the {merging.ANNOTATION} annotation which is required by "
    "kubectl apply. kubectl apply should only be used on resources created declaratively by either kubectl create "
    "--save-config or kubectl apply. The missing annotation will be patched automatically."
)


def apply(client: Client, arguments: Arguments, stdin: str) -> str:
    """Create the objects in a manifest, or update those that exist."""
    return _apply(client, arguments, stdin, "apply")


def create(client: Client, arguments: Arguments, stdin: str) -> str:
    """Create the objects in a manifest, none of which may exist yet, or else a namespace."""
    if arguments.words[:1] in (["namespace"], ["ns"]) and "filename" not in arguments.flags:
        if len(names := arguments.words[1:]) != 1:
            raise KubectlError(f"error: exactly one NAME is required, got {len(names)}")
        manifest = json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": names[0]}})
        try:
            return _apply(client, Arguments(flags={**arguments.flags, "filename": ["-"]}), manifest, "create")
        except KubectlError as error:
            raise KubectlError(error.message.replace('error when creating "STDIN": ', "")) from None
    if arguments.words:
        raise KubectlError(
            f"error: kubedev's kubectl create only takes -f or namespace, not {arguments.words[0]}",
            "Write the object's manifest in a cell that starts with %%kubectl create -f -",
        )
    return _apply(client, arguments, stdin, "create")


def _apply(client: Client, arguments: Arguments, stdin: str, verb: str) -> str:
    if arguments.words:
        raise KubectlError(f"error: Unexpected args: [{' '.join(arguments.words)}]")
    if "filename" not in arguments.flags:
        raise KubectlError("error: must specify one of -f and -k")
    files = read_files(arguments, stdin)
    count = sum(len(file.objects) for file in files)
    if not count:
        hint = f"Put the manifest in a cell that starts with %%kubectl {verb} -f -"
        raise KubectlError(
            f"error: no objects passed to {verb}", hint if "-" in arguments.flags["filename"] else ""
        )
    texts = [file.text for file in files]
    if verb == "create":
        files = list(_with_generated_names(files, client))
    try:
        items = [
            item
            for file, text in zip(files, texts, strict=True)
            for item in _decode_file(client, arguments, file, text, verb)
        ]
        if verb == "create":
            _check_new(client, items)
            for item in items:
                if item.obj and not arguments.is_on("save-config"):
                    item.document = merging.with_last_applied(item.document, {})
        edited = {file.source for file in files if merging.EDIT_COMMENT in file.text}
        if verb == "apply":
            _check_last_applied_size([item for item in items if item.obj and item.source not in edited])
        items = [_plan(client, arguments, item, item.source in edited) for item in items]
        _check_size(items)
        _admit(client, items)
        new = [entry for entry in items if not entry.update and not entry.replaces]
        # A new pod has to see the changes that the same manifest makes to its ConfigMaps.
        config_maps = [entry for entry in items if new and entry.update and isinstance(entry.obj, ConfigMap)]
        notes = _create(client, [*config_maps, *new], files)
    except KubectlError as error:
        unapplied = f"None of the {count} objects was applied." if count > 1 else ""
        raise KubectlError(error.message, *error.hints, unapplied) from None
    notes += _update(client, items)
    after = Client(client.cluster)
    for item in (item for item in items if item.obj and not item.update):
        item.warnings += missing_reference_notes(after, item.document)
    notes += waiting_claim_notes(client.state, after.state)
    lines = [*(f"Warning: {text}" for file in files for text in file.warnings), *_report(items, notes)]
    return "".join(f"{line}\n" for line in lines)


def _decode_file(
    client: Client, arguments: Arguments, file: ManifestFile, text: str, verb: str
) -> list[ManifestEntry]:
    """Decode a file's objects. `text` is the file as it was written, before any names were generated."""

    def decode_all(objects: Iterable[Json]) -> list[ManifestEntry]:
        return [decode(client, arguments, file.source, one, drop_nulls=verb == "apply") for one in objects]

    def read_again(changed: str) -> None:
        copy = replace(file, objects=tuple(read_objects(changed, [])))
        decode_all(next(_with_generated_names([copy], client)).objects if verb == "create" else copy.objects)

    try:
        return decode_all(file.objects)
    except KubectlError as error:
        if hint := invisible_character_hint(text, read_again):
            raise KubectlError(error.message, hint) from None
        raise


def _with_generated_names(files: Sequence[ManifestFile], client: Client) -> Iterator[ManifestFile]:
    """Name the objects that only have a `generateName`. Each gets the first free one of a fixed series of names."""
    taken = {obj.name for resource in BY_KIND.values() for obj in client.objects(resource)}
    for file in files:
        objects = []
        for document in file.objects:
            prefix = dig(document, "metadata.generateName")
            if isinstance(prefix, str) and not name_of(document):
                names = (prefix[:58] + _suffix(f"{number}{prefix}") for number in itertools.count())
                taken.add(name := next(name for name in names if name not in taken))
                document = {**document, "metadata": {**document["metadata"], "name": name}}
            objects.append(document)
        is_same = tuple(objects) == file.objects
        text = file.text if is_same else json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        yield replace(file, text=text, objects=tuple(objects))


def _suffix(seed: str) -> str:
    letters = "bcdfghjklmnpqrstvwxz2456789"
    return "".join(letters[fnv_32a(seed) // len(letters) ** place % len(letters)] for place in range(5))


def _check_new(client: Client, items: Sequence[ManifestEntry]) -> None:
    errors = []
    for item in items:
        reference = item.obj and reference_to(item.obj)
        if reference and client.find(
            resource := BY_KIND[reference.kind], reference.namespace, reference.name
        ):
            problem = f'{resource.plural_name} "{reference.name}" already exists'
            errors.append(
                f'Error from server (AlreadyExists): error when creating "{item.source}": {problem}'
            )
    if errors:
        raise KubectlError("\n".join(errors), "To update an object, use kubectl apply.")


def check_document(client: Client, document: Json, namespace: str) -> ManifestEntry:
    """Validate the changed version of an existing object, for commands such as `patch`."""
    item = decode(client, Arguments(flags={"namespace": [namespace]}), "", document)
    _check_size([item])
    if isinstance(item.obj, Workload):
        _admit(client, [item])
    return item


def carry_out_updates(client: Client, items: Sequence[ManifestEntry]) -> list[str]:
    """Carry out the updates that were planned for objects from `check_document`, and return the warnings."""
    return [*_warnings(items), *_update(client, items)]


def _check_size(items: Sequence[ManifestEntry]) -> None:
    pods = [pod for item in items for pod in item.pods]
    if len(pods) + sum(not isinstance(item.obj, Pod) for item in items) > MAX_OBJECTS:
        raise KubectlError(f"error: kubedev can create at most {MAX_OBJECTS} objects at once")
    if any(len(pod.init_containers) + len(pod.containers) > MAX_CONTAINERS for pod in pods):
        raise KubectlError(f"error: kubedev can run at most {MAX_CONTAINERS} containers in one pod")


def _check_last_applied_size(items: Sequence[ManifestEntry]) -> None:
    """Reject a manifest that doesn't fit into the annotation in which real kubectl keeps a copy of it."""
    for item in items:
        copy = json.dumps(item.document, separators=(",", ":"), ensure_ascii=False)
        annotations = {**dig(item.document, "metadata.annotations", {}), merging.ANNOTATION: copy}
        if problems := list(annotation_size_problems(annotations, "metadata.annotations")):
            hint = "kubectl apply copies the whole manifest into an annotation. kubectl create doesn't."
            raise invalid_object(item.document["kind"], name_of(item.document), [str(problems[0])], hint)


def _admit(client: Client, items: Sequence[ManifestEntry]) -> None:
    """Check for duplicate names and unknown namespaces, and run admission on each pod."""
    namespaces = {
        namespace.name: namespace.labels
        for namespace in client.objects(BY_KIND["Namespace"])
        if isinstance(namespace, Namespace)
    }
    policies = merge_policies(client.state.store.admission_policies, (item.obj for item in items))
    seen = set()
    for item in items:
        if item.obj is None:
            continue
        reference, error_prefix = reference_to(item.obj), f'error when creating "{item.source}"'
        if reference in seen:
            raise KubectlError(
                f'error: the manifest has more than one {reference.kind} named "{reference.name}"'
            )
        seen.add(reference)
        if isinstance(item.obj, Namespace):
            namespaces[item.obj.name] = item.obj.labels
        if reference.namespace and reference.namespace not in namespaces:
            raise KubectlError(
                f'Error from server (NotFound): {error_prefix}: namespaces "{reference.namespace}" not found',
                "Create the namespace first, with kubectl create namespace NAME.",
            )
        if problems := list(admin_access_problems(item.obj, namespaces.get(reference.namespace, {}))):
            raise rejection(item.source, item.document, problems)
        try:
            item.pods = [admit_pod(pod, policies, bool(client.state.gpu_nodes)) for pod in item.pods]
        except AdmissionError as error:
            problem = f'pods "{item.pods[0].name}" is forbidden: {error}'
            raise KubectlError(f"Error from server (Forbidden): {error_prefix}: {problem}") from None


def _plan(client: Client, arguments: Arguments, item: ManifestEntry, is_edit: bool) -> ManifestEntry:
    """Plan the update of an object that already exists. With `--force`, a rejected update becomes a replacement."""
    if item.obj is None:
        return item
    reference = reference_to(item.obj)
    live = client.find(BY_KIND[reference.kind], reference.namespace, reference.name)
    if live is None:
        return item
    try:
        if not is_edit and reference.kind == "StatefulSet":
            _check_strategy(client, item, live)
        if is_edit or merging.saved_copy(live) is not None or _nulls_delete_fields(client, item, live):
            return _plan_merge(client, item, live, is_edit)
        return replace(item, update=plan_update(client, live, item.obj))
    except KubectlError:
        if not arguments.is_on("force"):
            raise
        return replace(item, replaces=live)


def _check_strategy(client: Client, item: ManifestEntry, live: Object) -> None:
    """Reject a switch to OnDelete that keeps the `rollingUpdate` that the API server filled in."""
    if dig(item.document, "spec.updateStrategy.type") == "OnDelete":
        stored = merging.writable(client.to_json(live))
        merged = merging.three_way_merge(merging.last_applied(live), item.with_nulls, stored)
        decode(client, Arguments(), item.source, merged)


def _nulls_delete_fields(client: Client, item: ManifestEntry, live: Object) -> bool:
    """Return whether a null in a manifest deletes a field that would otherwise stay, such as an added label."""
    if item.with_nulls == item.document:
        return False
    last, current = merging.last_applied(live), merging.current_manifest(client, live)
    try:
        results = [merging.three_way_merge(last, new, current) for new in (item.with_nulls, item.document)]
    except KubectlError:  # A list item has no merge key, as in `imagePullSecrets: [{name: null}]`.
        return False
    return not is_same(*(read_nulls(result, drop_fields=True) for result in results))


def _plan_merge(client: Client, item: ManifestEntry, live: Object, is_edit: bool) -> ManifestEntry:
    """Plan the update of an object that differs from its last applied manifest, or that will after this edit."""
    last, current = merging.last_applied(live), merging.current_manifest(client, live)
    new = to_json_value(item.document)
    merged, applied = (
        (new, last) if is_edit else (merging.three_way_merge(last, item.with_nulls, current), new)
    )
    if (merged, applied) == (current, last):
        return replace(item, update=Update())
    entry = decode(
        client, Arguments(), item.source, merging.with_last_applied(merged, applied), drop_nulls=True
    )
    assert entry.obj is not None
    if isinstance(live, merging.ChangedInPlace):
        live = replace(live, manifest={**live.manifest, **current})
    update = plan_update(client, live, entry.obj)
    if not last and not is_edit:
        update.warnings.append(NEVER_APPLIED.format(f"{BY_KIND[new['kind']].plural}/{live.name}"))
    return replace(entry, update=update)


def _create(client: Client, items: Sequence[ManifestEntry], files: Sequence[ManifestFile] = ()) -> list[str]:
    """Create objects with a single call to the cluster, and return any warnings about the manifest as a whole."""
    if not any(item.obj or item.is_configuration for item in items):
        return []
    # Skip custom resources, because this kubectl wouldn't be able to get or delete them later.
    objects = tuple(
        item.document
        for item in items
        if not is_custom_workload(item.document["apiVersion"], item.document["kind"])
    )
    is_whole_file = len(files) == 1 and files[0].objects == objects and not files[0].warnings
    text = (
        f"{files[0].text}\n"
        if is_whole_file
        else json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    )
    try:
        loaded = client.cluster.apply(text, items[0].source)
    except ManifestError as error:
        prefix = "" if error.problem.startswith("Error from server") else "error: "
        raise KubectlError(f"{prefix}{error.problem}") from None
    except (ValueError, ClusterError) as error:
        raise KubectlError(f"error: {error}") from None
    about_one_object = re.compile(
        rf"{re.escape(items[0].source)}, document \d+: "
    )  # ManifestEntry.warnings already has the notes about individual objects.
    return [note for note in loaded.notes if not about_one_object.match(note)]


def _update(client: Client, items: Sequence[ManifestEntry]) -> list[str]:
    """Update or replace the objects that already exist, and return any warnings."""
    cluster, updates = client.cluster, [item.update for item in items if item.update]
    if events := [event for update in updates for event in update.events]:
        cluster.do(*events)
    if stale := [pod for update in updates for pod in update.stale_pods]:
        delete_objects(Client(cluster), stale)
    refreshed = Client(cluster)
    missing_pods = [
        replace(pod, creation_timestamp=refreshed.state.now)
        for item in items
        if item.update
        for pod in item.pods
        if refreshed.find(BY_KIND["Pod"], pod.namespace, pod.name) is None and not isinstance(item.obj, Pod)
    ]
    claims = (claim for item in items if item.update for claim in item.claims)
    new_claims = [claim for claim in claims if claim.key not in refreshed.state.store.storage.claims]
    if missing_pods:
        cluster.do(*map(e.ObjectApplied, new_claims), *map(e.PodCreated, missing_pods))
    replaced = [item for item in items if item.replaces]
    notes = (
        delete_objects(Client(cluster), [item.replaces for item in replaced if item.replaces])
        if replaced
        else []
    )
    return [*notes, *_new_missing_parts(client, items), *_create(Client(cluster), replaced)]


def _new_missing_parts(before: Client, items: Sequence[ManifestEntry]) -> list[str]:
    """Return the notes about what the updated objects rely on, except those that were already true."""
    updated = [item.obj for item in items if item.obj and item.update and item.update.changed]
    old = [before.find(BY_KIND[one.kind], one.namespace, one.name) for one in map(reference_to, updated)]
    state = Client(before.cluster).state
    known = set(missing_part_notes(old, state))
    return [note for note in missing_part_notes(updated, state) if note not in known]


def _warnings(items: Sequence[ManifestEntry]) -> Iterator[str]:
    """Yield the warnings about the objects that are created, changed or skipped."""
    skipped = [item.document for item in items if item.obj is None and not item.is_configuration]
    changed = [item for item in items if item.update is None or item.update.changed]
    yield from ignored_warnings((one for item in changed for one in item.ignored), skipped)
    notes = [(item, note) for item in changed for note in item.warnings]
    notes += [(item, note) for item in items if item.update for note in item.update.warnings]
    yield from merged_notes((name_of(item.document), note) for item, note in notes)


def _report(items: Sequence[ManifestEntry], notes: Sequence[str]) -> Iterator[str]:
    """Yield the lines to print: the warnings, each object's result, and then `notes`."""
    yield from (f"Warning: {text}" for text in _warnings(items))
    for item in items:
        kind, name = item.document["kind"], name_of(item.document)
        if item.is_configuration:
            component = "every kubelet" if kind == "KubeletConfiguration" else "the scheduler"
            yield f"Warning: A real cluster reads a {kind} from a file, so real kubectl can't apply it."
            yield f"kubedev restarted {component} with this configuration."
        elif item.update is not None:
            yield f"{BY_KIND[kind].singular_name}/{name} {'configured' if item.update.changed else 'unchanged'}"
        elif item.obj is not None:
            yield f"{BY_KIND[kind].singular_name}/{name} {'configured' if item.replaces else 'created'}"
    yield from (f"Warning: {note}" for note in notes)
