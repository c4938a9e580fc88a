"""The output formats of `kubectl get`. The wording of the error messages is kubectl's own."""

import json
from collections.abc import Callable, Collection, Sequence
from itertools import groupby
from typing import Any

import yaml

from kubedev.api.parsing.yaml_reader import YAMLError, parse_document
from kubedev.api.quantity import Quantity, QuantityError
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.printers.jsonpath import parse_relaxed_path, parse_template, render
from kubedev.kubectl.printers.tables import table_row
from kubedev.kubectl.printers.text import NONE, format_labels, format_table
from kubedev.kubectl.resources import BY_KIND

__all__ = ["format_objects", "go_format", "object_name", "sort_objects", "to_yaml"]

FORMATS = "custom-columns,json,jsonpath,name,wide,yaml"


def format_objects(
    items: Sequence[Json], is_single: bool, arguments: Arguments, now: float, gates: Collection[str] = ()
) -> str:
    """Format objects in the output format that `-o` selects.

    If `is_single` is true, `items` has one object, which is printed by itself instead of inside a List. `gates` names
    the features of the cluster's version.
    """
    output = arguments.value("output")
    name, _, template = output.partition("=")
    document = {"apiVersion": "v1", "kind": "List", "items": list(items), "metadata": {"resourceVersion": ""}}
    to_print = items[0] if is_single else document
    if output in ("", "wide"):
        return _tables(items, arguments, now, gates)
    if output == "yaml":
        return to_yaml(to_print)
    if output == "json":
        return json.dumps(to_print, indent=4, sort_keys=True, ensure_ascii=False) + "\n"
    if output == "name":
        return "".join(f"{object_name(item)}\n" for item in items)
    if name == "jsonpath" and template:
        return render(parse_template(template), to_print)
    if name == "jsonpath":
        raise KubectlError("error: template format specified but no template given")
    if name == "custom-columns":
        return _custom_columns(items, template, arguments)
    raise KubectlError(
        f'error: unable to match a printer suitable for the output format "{output}", allowed formats are: {FORMATS}'
    )


def object_name(obj: Json) -> str:
    """Return an object's type and name, as in `deployment.apps/web`."""
    return f"{BY_KIND[obj['kind']].singular_name}/{obj['metadata']['name']}"


def _tables(items: Sequence[Json], arguments: Arguments, now: float, gates: Collection[str]) -> str:
    several_kinds = len({item["kind"] for item in items}) > 1 or any(
        "," in word for word in arguments.words[:1]
    )
    several_kinds = several_kinds or arguments.words[:1] == ["all"]
    label_columns = [key for value in arguments.flags.get("label-columns", ()) for key in value.split(",")]
    tables = []
    for kind, group in groupby(items, lambda item: item["kind"]):
        rows = []
        for item in group:
            cells, labels = (
                table_row(item, now, arguments.value("output") == "wide", gates),
                dig(item, "metadata.labels", {}),
            )
            if several_kinds and "NAME" in cells:
                cells["NAME"] = f"{BY_KIND[kind].singular_name}/{cells['NAME']}"
            row = list(cells.items())
            if arguments.is_on("all-namespaces") and BY_KIND[kind].namespaced:
                row.insert(0, ("NAMESPACE", item["metadata"]["namespace"]))
            row += [(key.rpartition("/")[2].upper(), labels.get(key, "")) for key in label_columns]
            rows.append([*row, ("LABELS", format_labels(labels))] if arguments.is_on("show-labels") else row)
        headings = [] if arguments.is_on("no-headers") else [[heading for heading, _ in rows[0]]]
        tables.append(format_table([*headings, *([cell for _, cell in row] for row in rows)]))
    return ("" if arguments.is_on("no-headers") else "\n").join(tables)


def _custom_columns(items: Sequence[Json], spec: str, arguments: Arguments) -> str:
    if not spec:
        raise KubectlError("error: custom-columns format specified but no custom columns given")
    parts = [part.partition(":") for part in spec.split(",")]
    for heading, colon, _ in parts:
        if not colon:
            raise KubectlError(
                f"error: unexpected custom-columns spec: {heading}, expected <header>:<json-path-expr>"
            )
    paths = [parse_relaxed_path(path) for _, _, path in parts]
    rows = [
        [",".join(map(go_format, found)) if (found := path.find(item)) else NONE for path in paths]
        for item in items
    ]
    return format_table(
        rows if arguments.is_on("no-headers") else [[heading for heading, _, _ in parts], *rows]
    )


def go_format(value: Any) -> str:
    """Format a JSON value as Go's `%v` does."""
    if isinstance(value, dict):
        return f"map[{' '.join(f'{key}:{go_format(value[key])}' for key in sorted(value))}]"
    if isinstance(value, list):
        return f"[{' '.join(map(go_format, value))}]"
    return "<nil>" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def sort_objects(items: Sequence[Json], expression: str) -> list[Json]:
    """Sort objects as `--sort-by` does. Objects without the field come first, and quantities sort by their value."""
    path = parse_relaxed_path(expression)
    values = [next(iter(path.find(item)), None) for item in items]
    present = [value for value in values if value is not None]
    if items and not present:
        raise KubectlError(
            f'error: couldn\'t find any field with path "{{{expression}}}" in the list of objects'
        )
    key: Callable[[Any], Any] = Quantity.from_json
    try:
        for value in present:
            key(value)
    except QuantityError:
        key = go_format
    pairs = list(zip(values, items, strict=True))
    ordered = sorted((pair for pair in pairs if pair[0] is not None), key=lambda pair: key(pair[0]))
    return [item for value, item in pairs if value is None] + [item for _, item in ordered]


class _Dumper(yaml.SafeDumper):
    """A YAML writer that quotes strings the same way as kubectl's Go library."""

    def ignore_aliases(self, data: Any) -> bool:
        return True

    def represent_text(self, text: str) -> yaml.ScalarNode:
        style = "|" if "\n" in text else '"' if self._looks_like_another_type(text) else None
        return self.represent_scalar("tag:yaml.org,2002:str", text, style)

    def _looks_like_another_type(self, text: str) -> bool:
        resolvers = self.yaml_implicit_resolvers.get(text[:1], ())
        if any(pattern.match(text) for _, pattern in resolvers):
            return True
        try:  # Go also reads y and n as booleans, and 1e3 as a number
            return text.replace(".", "").isalnum() and not isinstance(parse_document(text), str)
        except YAMLError:
            return True


_Dumper.add_representer(str, _Dumper.represent_text)


def to_yaml(value: Any) -> str:
    """Format a value as kubectl's `-o yaml` does."""
    return yaml.dump(value, Dumper=_Dumper, allow_unicode=True, default_flow_style=False)
