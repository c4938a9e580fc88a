"""Helpers for building and reading objects in Kubernetes' JSON form."""

import dataclasses
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from kubedev.api._time import EPOCH, timestamp
from kubedev.api.quantity import Quantity
from kubedev.api.selectors import PREFERRED, REQUIRED, NodeAffinity, NodeSelectorTerm

__all__ = [
    "EPOCH",
    "Json",
    "dig",
    "node_selector",
    "parse_timestamp",
    "timestamp",
    "to_json_value",
    "without_empty",
]

Json = dict[str, Any]

IRREGULAR_JSON_NAMES = {"host_ip": "hostIP", "required": REQUIRED, "preferred": PREFERRED}
"""The JSON names that aren't just the Python name in camelCase."""
OMITTED_IF_FALSE = frozenset(
    (
        "hostNetwork",
        "hostPID",
        "hostIPC",
        "readOnly",
        "stdin",
        "stdinOnce",
        "tty",
        "unschedulable",
        "allNodes",
    )
)
OMITTED_IF_EMPTY = frozenset(("labels", "annotations", "nodeSelector", "matchLabels", "requests", "limits"))
FREE_FORM_FIELDS = frozenset(
    ("labels", "annotations", "nodeSelector", "matchLabels", "parameters", "attributes", "data")
)
"""Fields whose keys the user chooses. Empty values inside them are meaningful, so `without_empty` keeps them."""


def parse_timestamp(stamp: str) -> float:
    """Convert a timestamp back to seconds on the simulated clock."""
    return datetime.fromisoformat(stamp).timestamp() - EPOCH


def dig(value: Any, path: str, default: Any = None) -> Any:
    """Return the field at a dotted path such as "metadata.name", or `default` if it is missing or null."""
    for key in path.split("."):
        value = value.get(key) if isinstance(value, Mapping) else None
    return default if value is None else value


def to_json_value(value: Any) -> Any:
    """Convert a value to plain dicts and lists. Dataclass fields get camelCase names, and quantities become strings."""
    if isinstance(value, Quantity):
        return value.canonical()
    if isinstance(value, Mapping):
        return {key: to_json_value(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [to_json_value(item) for item in value if item is not None]
    if not dataclasses.is_dataclass(value):
        return value
    fields = {
        _camel_case(field.name): to_json_value(getattr(value, field.name))
        for field in dataclasses.fields(value)
    }
    if isinstance(value, NodeAffinity):
        fields[REQUIRED] = node_selector(value.required)
    return fields


def node_selector(terms: tuple[NodeSelectorTerm, ...] | None) -> Json | None:
    """Return a node selector with these terms."""
    return None if terms is None else without_empty({"nodeSelectorTerms": to_json_value(terms)})


def without_empty(value: Any) -> Any:
    """Remove the empty fields that the API server leaves out of its responses."""
    if isinstance(value, list):
        return [without_empty(item) for item in value]
    if not isinstance(value, dict):
        return value
    return {
        key: item if key in FREE_FORM_FIELDS else without_empty(item)
        for key, item in value.items()
        if item not in (None, "", [])
        and not (item is False and key in OMITTED_IF_FALSE)
        and not (item == {} and key in OMITTED_IF_EMPTY)
    }


def _camel_case(name: str) -> str:
    first, *rest = name.split("_")
    return IRREGULAR_JSON_NAMES.get(name) or first + "".join(word.title() for word in rest)
