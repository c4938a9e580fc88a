"""The API server's validation errors for a field, in its own words, with optional advice from kubedev.

Go source: `k8s.io/apimachinery/pkg/util/validation/field/errors.go`.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from kubedev.api.gocompat.text import quote

__all__ = [
    "Problem",
    "Problems",
    "describe_exception",
    "duplicate",
    "forbidden",
    "invalid",
    "invalid_each",
    "not_found",
    "required",
    "too_long",
    "too_many",
    "unsupported",
]


@dataclass(frozen=True, slots=True)
class Problem:
    """A validation error for one field.

    `str()` gives the API server's exact message. `advice` is kubedev's suggestion for fixing the field, and isn't part
    of that message.
    """

    field: str
    message: str
    advice: str = ""

    def __str__(self) -> str:
        return f"{self.field}: {self.message}"


Problems = Iterator[Problem]


def describe_exception(error: Exception) -> str:
    """Format an exception from user code as `Type: message`."""
    return f"{type(error).__name__}: {error}" if str(error) else type(error).__name__


def invalid(field: str, value: object, detail: str, advice: str = "") -> Problem:
    """Return the error for a value that breaks a rule."""
    return Problem(field, f"Invalid value: {go_value(value)}: {detail}", advice)


def invalid_each(field: str, value: object, details: Iterable[str]) -> Problems:
    """Yield one error for each rule that a value breaks."""
    return (invalid(field, value, detail) for detail in details)


def required(field: str, detail: str = "", advice: str = "") -> Problem:
    """Return the error for a missing value."""
    return Problem(field, f"Required value: {detail}" if detail else "Required value", advice)


def forbidden(field: str, detail: str, advice: str = "") -> Problem:
    """Return the error for a field that must not be set."""
    return Problem(field, f"Forbidden: {detail}", advice)


def duplicate(field: str, value: str, advice: str = "") -> Problem:
    """Return the error for a value that must be unique but is repeated."""
    return Problem(field, f"Duplicate value: {go_value(value)}", advice)


def unsupported(field: str, value: str, supported: Iterable[str]) -> Problem:
    """Return the error for a value that isn't one of the supported choices."""
    known = ", ".join(map(go_value, supported))
    return Problem(field, f"Unsupported value: {go_value(value)}: supported values: {known}")


def not_found(field: str, value: str, detail: str) -> Problem:
    """Return the error for a reference to something that doesn't exist."""
    return Problem(field, f"Not found: {go_value(value)}: {detail}")


def too_long(field: str, limit: int) -> Problem:
    """Return the error for a string that exceeds a limit on its length in bytes."""
    return Problem(field, f"Too long: may not be more than {limit} bytes")


def too_many(field: str, number: int, limit: int) -> Problem:
    """Return the error for a list that has too many items. `number` is its actual length."""
    return Problem(field, f"Too many: {number}: must have at most {limit} items")


def go_value(value: object) -> str:
    """Format a value as Go does. Strings are quoted, and maps look like `map[string]string{"a":"b"}`."""
    if isinstance(value, str):
        return quote(value)
    if isinstance(value, Mapping):
        members = ", ".join(f"{go_value(key)}:{go_value(value[key])}" for key in sorted(value))
        return f"map[string]string{{{members}}}"
    return str(value).lower() if isinstance(value, bool) else str(value)
