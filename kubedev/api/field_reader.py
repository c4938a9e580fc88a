"""Read typed fields from a manifest. A value of the wrong type raises an error that names the field."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from kubedev._errors import KubedevError
from kubedev.api.quantity import Quantity, QuantityError

__all__ = ["FieldError", "Fields"]

RFC3339 = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d([.,]\d+)?(Z|[-+]\d\d:\d\d)", re.ASCII)


class FieldError(KubedevError, ValueError):
    """A field that can't be read. `field` is its path, and `problem` says what is wrong with its value."""

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(f"{field}: {problem}")
        self.field = field
        self.problem = problem


@dataclass(frozen=True, slots=True)
class Fields:
    """A reader for the fields of one JSON object.

    `path` is the object's position in the manifest, such as `spec.affinity`.

    As in Kubernetes, a field that is missing or null reads as the empty value of its type. The methods raise
    FieldError if a value has the wrong type.
    """

    values: Mapping[str, Any]
    path: str = ""

    @classmethod
    def of(cls, value: object, path: str = "") -> "Fields":
        """Wrap a JSON object, treating None as an empty object. Raises FieldError if the value is of another type."""
        if value is None:
            return cls({}, path)
        if not isinstance(value, Mapping):
            raise FieldError(path or "(the document)", expected("an object (key: value lines)", value))
        return cls(value, path)

    def path_of(self, key: object) -> str:
        """Return the full path of a field."""
        return f"{self.path}.{key}" if self.path else str(key)

    def has(self, key: str) -> bool:
        """Return whether a field is present and isn't null."""
        return self.values.get(key) is not None

    def text(self, key: str, default: str = "") -> str:
        """Read a string. Return `default` if it is missing, null, or empty."""
        value = self.values.get(key)
        if value is not None and not isinstance(value, str):
            raise FieldError(self.path_of(key), expected("a string", value) + ": put it in quotes")
        return value or default

    def integer(self, key: str, default: int = 0, bits: int = 32) -> int:
        """Read a signed integer that must fit in `bits` bits."""
        value = self.values.get(key)
        if value is None:
            return default
        if isinstance(value, bool) or not isinstance(value, int):
            raise FieldError(self.path_of(key), expected("a whole number, without quotes", value))
        if not -(1 << bits - 1) <= value < 1 << bits - 1:
            largest = (1 << bits - 1) - 1
            raise FieldError(
                self.path_of(key), expected(f"a whole number from {-largest - 1} to {largest}", value)
            )
        return value

    def optional_integer(self, key: str, bits: int = 32) -> int | None:
        """Read an integer, or return None if it is missing. Use this when a missing field doesn't mean 0."""
        return self.integer(key, bits=bits) if self.has(key) else None

    def boolean(self, key: str) -> bool:
        """Read a boolean. A missing one is false."""
        value = self.values.get(key)
        if value is not None and not isinstance(value, bool):
            raise FieldError(self.path_of(key), expected("true or false, without quotes", value))
        return bool(value)

    def time(self, key: str) -> float | None:
        """Read an RFC 3339 time as a Unix timestamp in seconds, or return None if it is missing."""
        text = self.text(key)
        if not text:
            return None
        try:
            if RFC3339.fullmatch(text):
                return datetime.fromisoformat(text).timestamp()
        except ValueError:  # an impossible date, such as January 32
            pass
        raise FieldError(self.path_of(key), expected("a time such as 2024-01-31T12:00:00Z", text))

    def child(self, key: str) -> "Fields":
        """Read a nested object. A missing one is empty."""
        return Fields.of(self.values.get(key), self.path_of(key))

    def children(self, key: str) -> list["Fields"]:
        """Read a list of objects."""
        return [Fields.of(item, f"{self.path_of(key)}[{i}]") for i, item in enumerate(self.items(key))]

    def items(self, key: str) -> list[Any]:
        """Read a list without checking its items."""
        value = self.values.get(key)
        if value is not None and not isinstance(value, list | tuple):
            raise FieldError(self.path_of(key), expected("a list (lines that start with -)", value))
        return list(value or ())

    def texts(self, key: str) -> tuple[str, ...]:
        """Read a list of strings."""
        items = self.items(key)
        for i, item in enumerate(items):
            if not isinstance(item, str):
                raise FieldError(
                    f"{self.path_of(key)}[{i}]", expected("a string", item) + ": put it in quotes"
                )
        return tuple(items)

    def text_map(self, key: str) -> dict[str, str]:
        """Read a map of strings to strings, such as labels or annotations."""
        child = self.child(key)
        for name in child.values:
            if not isinstance(name, str):
                raise FieldError(
                    child.path_of(name), expected("a string as the key", name) + ": put it in quotes"
                )
        return {name: child.text(name) for name in child.values}

    def quantities(self, key: str) -> dict[str, Quantity]:
        """Read a map of resource names to quantities."""
        child = self.child(key)
        return {
            str(name): read_quantity(value, f"{child.path}[{name}]") for name, value in child.values.items()
        }

    def quantity(self, key: str) -> Quantity:
        """Read a quantity. A missing one is zero."""
        return read_quantity(self.values.get(key), self.path_of(key))


def read_quantity(value: object, path: str) -> Quantity:
    """Convert a manifest's value to a quantity, or raise FieldError."""
    try:
        return Quantity.from_json(value)
    except QuantityError as error:
        raise FieldError(
            path,
            f"Invalid value: {format_value(value)}: {error}. Write a number with an optional suffix, "
            "such as 500m, 2, or 1.5Gi",
        ) from None


def expected(what: str, value: object) -> str:
    """Format an "expected X, got Y" message."""
    return f"expected {what}, got {format_value(value)}"


def format_value(value: object) -> str:
    """Format a value as JSON for an error message, truncated to 60 characters."""
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= 60 else f"{text[:57]}..."
