"""Work out which objects a command line refers to: by name, by label, by field or from a file.

Many of the error messages are copied from kubectl, so keep their wording even where it is awkward.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from kubedev.api._samples import sample_manifests
from kubedev.api.manifests import CONFIGURATIONS
from kubedev.api.matching.label_selector import Requirement, Selector, SelectorError, new_requirement
from kubedev.api.parsing._invisible import invisible_character_hint
from kubedev.api.parsing.encodings import decode_text, to_utf8
from kubedev.api.parsing.kinds import flatten, known_type, name_of
from kubedev.api.parsing.limits import MAX_MANIFEST_BYTES
from kubedev.api.parsing.yaml_reader import DuplicateKeyError, YAMLError, documents
from kubedev.console import read_bytes
from kubedev.kubectl._kinds import check_kind_exists
from kubedev.kubectl._warnings import CARRIAGE_RETURNS, duplicate_key_warnings, skipped_warning
from kubedev.kubectl.client import Client, not_found_message
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.resources import BY_KIND, CATEGORY_ALL, Resource, find_resource

__all__ = ["ManifestFile", "Selection", "namespace_of", "read_files", "select"]

LABEL_TERM = re.compile(
    r"\s*(?:!\s*(?P<absent>[^\s=!<>(),]+)|(?P<key>[^\s=!<>(),]+)"
    r"(?:\s*(?P<sign>==|!=|[=<>])\s*(?P<value>[^\s=!<>(),]*)|\s+(?P<word>in|notin)\s*\((?P<values>[^()]*)\))?)"
    r"\s*(?:,(?!$)|$)"
)
OPERATORS = {"=": "In", "==": "In", "in": "In", "!=": "NotIn", "notin": "NotIn", ">": "Gt", "<": "Lt"}
SELECTABLE_FIELDS = {
    "Pod": (
        *("spec.nodeName", "spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName"),
        *("status.phase", "status.nominatedNodeName"),
    ),
    "Node": ("spec.unschedulable",),
    "Namespace": ("status.phase",),
    "Event": (
        *("involvedObject.kind", "involvedObject.name", "involvedObject.namespace", "involvedObject.uid"),
        *("involvedObject.fieldPath", "reason", "reportingComponent", "type"),
    ),
    "ResourceSlice": ("spec.nodeName", "spec.driver"),
}
"""The fields that `--field-selector` accepts, besides `metadata.name` and `metadata.namespace`."""


@dataclass
class Selection:
    """The objects that a command refers to.

    Attributes:
        resources: The resource types that the command mentions.
        items: The objects that were found, as JSON.
        missing: An error message for each named object that doesn't exist.
        skipped: The objects from `-f` whose kinds this cluster doesn't simulate.
        by_name: Whether the command chose objects by name or with `-f`, instead of listing a whole type.
        is_single: Whether the command named exactly one object.
    """

    resources: list[Resource] = field(default_factory=list)
    items: list[Json] = field(default_factory=list)
    missing: list[str] = field(default_factory=list)
    by_name: bool = False
    is_single: bool = False
    skipped: list[Json] = field(default_factory=list)

    def raise_if_missing(self, output: str) -> str:
        """Raise KubectlError if any named object doesn't exist, and otherwise return `output`.

        The error carries `output`, because kubectl still prints its results for the objects that do exist.
        Objects that `apply` would have skipped only get a warning.
        """
        output = f"Warning: {skipped_warning(self.skipped)}\n{output}" if self.skipped else output
        if self.missing:
            raise KubectlError("\n".join(self.missing), output=output)
        return output


@dataclass(frozen=True, slots=True)
class ManifestFile:
    """A file given with `-f`. `source` is the name to use for it in messages, and `objects` is its parsed `text`.

    `warnings` are about the way in which the text is written, such as a repeated key.
    """

    source: str
    text: str
    objects: tuple[Json, ...]
    warnings: tuple[str, ...] = ()


def select(client: Client, arguments: Arguments, words: Sequence[str], stdin: str = "") -> Selection:
    """Find the objects that a command refers to.

    `words` are the arguments that name types and objects, such as `["pod", "web"]`. This function also applies the
    flags `-f`, `-l`, `--field-selector`, `-n` and `-A`.
    """
    if "filename" in arguments.flags:
        if words:
            raise KubectlError(
                "error: when paths, URLs, or stdin is provided as input, you may not specify resource arguments as well"
            )
        return _select_from_files(client, arguments, stdin)
    resources, names = _parse_targets(words)
    for resource in resources:
        client.check_served(resource)
    selection = Selection(resources, by_name=bool(names), is_single=len(names) == 1)
    all_namespaces = arguments.is_on("all-namespaces")
    if not names:
        for resource in resources:
            found = client.list_json(resource, None if all_namespaces else arguments.namespace)
            selection.items += filter(_matcher(resource, arguments), found)
        return selection
    if arguments.value("selector") or arguments.value("field-selector") or arguments.is_on("all"):
        raise KubectlError("error: name cannot be provided when a selector is specified")
    if all_namespaces and any(resource.namespaced for resource in resources):
        raise KubectlError("error: a resource cannot be retrieved by name across all namespaces")
    for resource, name in names:
        if item := client.get_json(resource, arguments.namespace, name):
            selection.items.append(item)
        elif resource.namespaced and not client.find(BY_KIND["Namespace"], "", arguments.namespace):
            selection.missing.append(not_found_message(BY_KIND["Namespace"], arguments.namespace))
        else:
            selection.missing.append(not_found_message(resource, name))
    return selection


def select_targets(
    client: Client,
    arguments: Arguments,
    words: Sequence[str],
    stdin: str,
    *,
    all_by_default: bool = False,
    ignore_missing: bool = False,
) -> list[Json]:
    """Find the objects that a command acts on, or raise KubectlError if one is missing.

    A type alone is an error too, unless `all_by_default` makes it stand for all of its objects.
    """
    selection = select(client, arguments, words, stdin)
    by_selector = arguments.is_on("all") or arguments.value("selector") or arguments.value("field-selector")
    if not (selection.by_name or by_selector or all_by_default):
        raise KubectlError("error: resource(s) were provided, but no name was specified")
    if selection.skipped and not selection.items:
        raise KubectlError(f"error: {skipped_warning(selection.skipped)}")
    if not ignore_missing:
        selection.raise_if_missing("")
    return selection.items


def _parse_targets(words: Sequence[str]) -> tuple[list[Resource], list[tuple[Resource, str]]]:
    """Parse `TYPE[,TYPE] [NAME...]` or `TYPE/NAME...` into a list of types and a list of (type, name) pairs."""
    if not words:
        raise KubectlError(
            "error: You must specify the type of resource, as in 'pods' or 'pod/NAME'.",
            "kubectl api-resources lists the types that kubedev simulates.",
        )
    if not any("/" in word for word in words):
        types = [CATEGORY_ALL if name == "all" else (find_resource(name),) for name in words[0].split(",")]
        resources = list(dict.fromkeys(resource for group in types for resource in group))
        return resources, [(resource, name) for resource in resources for name in words[1:]]
    if not all("/" in word for word in words):
        raise KubectlError(
            "error: there is no need to specify a resource type as a separate argument when passing arguments in "
            "resource/name form (e.g. 'kubectl get resource/<resource_name>' instead of "
            "'kubectl get resource resource/<resource_name>'"
        )
    if not all(re.fullmatch("[^/]+/[^/]+", word) for word in words):
        raise KubectlError("error: arguments in resource/name form must have a single resource and name")
    names = [(find_resource(word.partition("/")[0]), word.partition("/")[2]) for word in words]
    return list(dict.fromkeys(resource for resource, _ in names)), names


def _select_from_files(client: Client, arguments: Arguments, stdin: str) -> Selection:
    selection = Selection(by_name=True)
    files = read_files(arguments, stdin)
    for file in files:
        for document in file.objects:
            try:
                object_type = known_type(document, client.dra_enabled, client.state.gates)
            except ValueError as error:
                raise KubectlError(f"error: {error}") from None
            if object_type is None:
                check_kind_exists(file.source, document, client.gates)
                selection.skipped.append(document)
                continue
            resource = BY_KIND[document["kind"]]
            selection.resources += [] if resource in selection.resources else [resource]
            item = client.get_json(resource, namespace_of(document, arguments), name_of(document))
            if item is None:
                selection.missing.append(not_found_message(resource, name_of(document)))
            elif _matcher(resource, arguments)(item):
                selection.items.append(item)
    selection.is_single = sum(len(file.objects) for file in files) == 1
    return selection


def namespace_of(document: Json, arguments: Arguments) -> str:
    """Return the namespace for an object in a manifest. Raises KubectlError if the manifest and `-n` disagree."""
    in_manifest, in_flag = dig(document, "metadata.namespace"), arguments.value("namespace")
    if in_manifest and in_flag and in_manifest != in_flag:
        raise KubectlError(
            f'error: the namespace from the provided object "{in_manifest}" does not match the namespace "{in_flag}". '
            f"You must pass '--namespace={in_manifest}' to perform this operation."
        )
    return str(in_manifest or arguments.namespace)


def read_files(arguments: Arguments, stdin: str) -> list[ManifestFile]:
    """Read every file and directory given with `-f`. The name `-` stands for `stdin`."""
    files = []
    for name in arguments.flags["filename"]:
        for source, raw in [("STDIN", stdin)] if name == "-" else read_path(name):
            text, duplicates = re.sub(r"\r\r\n|\r\n?", "\n", raw), list[YAMLError]()
            try:
                objects = tuple(read_objects(text, duplicates))
            except YAMLError as error:
                raise KubectlError(
                    f"error: error parsing {source}: error converting YAML to JSON: yaml: {error}",
                    _invisible_hint(text) or offending_lines(text, error),
                    "If a new object starts here, put a line with --- before it."
                    if _starts_another_object(error)
                    else "",
                    "This looks like a Helm template. Render it first with helm template."
                    if "{{" in text
                    else "",
                ) from None
            except RecursionError:
                raise KubectlError(f"error: error parsing {source}: the YAML is nested too deeply") from None
            except ValueError as error:
                raise KubectlError(
                    f'error: error validating "{source}": {error}', _invisible_hint(text)
                ) from None
            warnings = [*duplicate_key_warnings(source, duplicates)]
            if "\r---" in raw and len(objects) > 1:
                warnings.append(CARRIAGE_RETURNS.format(source))
            files.append(ManifestFile(source, text, objects, tuple(warnings)))
    return files


def read_objects(text: str, duplicates: list[YAMLError]) -> Iterator[Json]:
    """Yield a file's objects. A repeated key is added to `duplicates`, or raised if it would hide a bigger mistake."""
    found: list[YAMLError] = []
    for document in documents(text, duplicate_keys=found):
        for error in filter(_starts_another_object, found):
            raise error
        for _, obj in flatten(document.value):
            if found and any((obj.get("apiVersion"), obj.get("kind")) == one for one in CONFIGURATIONS):
                raise found[0]
            yield dict(obj)
        duplicates += found
        found.clear()


def _invisible_hint(text: str) -> str:
    return invisible_character_hint(text, lambda changed: list(read_objects(changed, [])))


def _starts_another_object(error: YAMLError) -> bool:
    return isinstance(error, DuplicateKeyError) and error.is_top_level and error.key in ("apiVersion", "kind")


def offending_lines(text: str, error: YAMLError) -> str:
    """Return a hint that quotes the line of a YAML error and its neighbors, or "" if the line is unknown."""
    lines, marked = text.removesuffix("\n").split("\n"), error.exact_line
    if not marked:
        return ""
    marked = min(marked, len(lines))
    quoted = (
        f"{'>' if number == marked else ' '} {number:3} | {lines[number - 1][:120]}"
        for number in range(max(marked - 2, 1), min(marked + 1, len(lines)) + 1)
    )
    return "\n".join(["The mistake is on the marked line of the manifest, or shortly before it:", *quoted])


def read_path(name: str) -> Iterator[tuple[str, str]]:
    """Yield (path, text) for a file, or for each manifest in a directory."""
    if "://" in name:
        raise KubectlError(f"error: kubedev doesn't download manifests. Save {name} to a file first.")
    try:
        paths = [Path(name)]
        if (
            name == f"manifests/{paths[0].stem}.yaml"
        ):  # A lab still works after it has been moved to another folder.
            paths = [sample_manifests().get(paths[0].stem, paths[0])]
        if paths[0].is_dir():
            paths = sorted(path for path in paths[0].iterdir() if path.suffix in (".json", ".yaml", ".yml"))
        for path in paths:
            yield str(path), decode_text(to_utf8(read_bytes(path), MAX_MANIFEST_BYTES))
    except FileNotFoundError:
        raise KubectlError(f'error: the path "{name}" does not exist') from None
    except (OSError, ValueError) as error:
        raise KubectlError(f'error: the path "{name}" cannot be read: {error}') from None


def _matcher(resource: Resource, arguments: Arguments) -> Callable[[Json], bool]:
    """Return a function that tests whether an object matches `--selector` and `--field-selector`."""
    labels = Selector(tuple(_parse_labels(arguments.value("selector"))))
    fields = list(_parse_fields(resource, arguments.value("field-selector")))

    def field_value(item: Json, path: str) -> str:
        value = dig(item, path, False if path == "spec.unschedulable" else "")
        return str(value).lower() if isinstance(value, bool) else str(value)

    return lambda item: (
        labels.matches(dig(item, "metadata.labels", {}))
        and all((field_value(item, path) == value) == must_equal for path, must_equal, value in fields)
    )


def _parse_labels(text: str) -> Iterator[Requirement]:
    position = 0
    while position < len(text.rstrip()):
        term = LABEL_TERM.match(text, position)
        if term is None:
            raise KubectlError(
                f"error: unable to parse requirement: {text[position:]}",
                "A label selector looks like app=web, app!=web, 'app in (web,api)', app or '!app'.",
            )
        position = term.end()
        values = term["value"] if term["sign"] else term["values"]
        operator = OPERATORS.get(term["sign"] or term["word"], "DoesNotExist" if term["absent"] else "Exists")
        try:
            value_list = () if values is None else tuple(value.strip() for value in values.split(","))
            yield new_requirement(term["absent"] or term["key"], operator, value_list)
        except SelectorError as error:
            raise KubectlError(f"error: unable to parse requirement: {error}") from None


def _parse_fields(resource: Resource, text: str) -> Iterator[tuple[str, bool, str]]:
    """Yield `(path, must_equal, value)` for each term of a field selector. `must_equal` is false for `!=`."""
    allowed = ("metadata.name", "metadata.namespace", *SELECTABLE_FIELDS.get(resource.kind, ()))
    for term in filter(None, text.split(",")):
        parts = re.fullmatch(r"([^=!]*)(!=|==|=)(.*)", term)
        if parts is None:
            raise KubectlError(f"error: invalid selector: '{text}'; can't understand '{term}'")
        if parts[1] not in allowed:
            raise KubectlError(
                f"error: field label not supported: {parts[1]}",
                f"For {resource.plural}, kubedev supports {', '.join(allowed)}.",
            )
        yield parts[1], parts[2] != "!=", parts[3]
