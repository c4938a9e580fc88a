"""Validation helpers for Dynamic Resource Allocation objects.

They check the names of drivers, devices and attributes. They also report lists that are too long or contain duplicates.
The error messages keep Kubernetes' wording.

Go source: `pkg/apis/resource/validation/validation.go`.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from typing import TypeVar

from kubedev.api import names
from kubedev.api.field_errors import Problems, duplicate, invalid, invalid_each, required, too_long, too_many

__all__ = [
    "attribute_name_problems",
    "dns_label_field_problems",
    "driver_problems",
    "duplicate_problems",
    "list_problems",
    "too_many_problems",
]

MAX_ID_LENGTH, MAX_DRIVER_LENGTH = 32, 63
C_IDENTIFIER = re.compile(r"[A-Za-z_][A-Za-z0-9_]*", re.ASCII)
C_IDENTIFIER_ERROR = (
    "a valid C identifier must start with alphabetic character or '_', followed by a string of alphanumeric "
    "characters or '_' (e.g. 'my_name',  or 'MY_NAME',  or 'MyName', regex used for validation is "
    "'[A-Za-z_][A-Za-z0-9_]*')"
)

T = TypeVar("T")


def driver_problems(name: str, path: str) -> Problems:
    """Check a driver's name. Go: `ValidateCSIDriverName`."""
    if not name:
        yield required(path)
        return
    if len(name) > MAX_DRIVER_LENGTH:
        yield too_long(path, MAX_DRIVER_LENGTH)
    yield from invalid_each(path, name, names.dns_subdomain_problems(name.lower()))


def attribute_name_problems(name: str, path: str) -> Problems:
    """Check the name of an attribute or capacity, which may start with a domain. Go: `validateQualifiedName`."""
    if not name:
        yield required(path, "name required")
        return
    *domains, short_name = name.split("/")
    if len(domains) > 1:
        return
    if domains and not domains[0]:
        yield required(path, "the prefix must not be empty")
    elif domains:
        yield from driver_problems(domains[0], path)
    if domains and not short_name:
        yield required(path, "the name must not be empty")
        return
    if len(short_name) > MAX_ID_LENGTH:
        yield too_long(path, MAX_ID_LENGTH)
    if not C_IDENTIFIER.fullmatch(short_name):
        yield invalid(path, short_name, C_IDENTIFIER_ERROR)


def dns_label_field_problems(name: str, path: str) -> Problems:
    """Check that a name is a DNS label. Go: `ValidateDNS1123Label`."""
    yield from invalid_each(path, name, names.dns_label_problems(name))


def list_problems(
    items: Sequence[T], max_items: int, check_item: Callable[[T, str], Problems], path: str
) -> Problems:
    """Check every item of a list, and then its length. Go: `validateSlice`."""
    for i, item in enumerate(items):
        yield from check_item(item, f"{path}[{i}]")
    yield from too_many_problems(items, max_items, path)


def too_many_problems(items: Sequence[object], max_items: int, path: str) -> Problems:
    """Yield a problem if a list has too many items."""
    if len(items) > max_items:
        yield too_many(path, len(items), max_items)


def duplicate_problems(keys: Iterable[str], path: str, suffix: str = "") -> Problems:
    """Report the duplicate keys in a list.

    `suffix`, such as ".name", is added to each item's path. Go: `validateSet`.
    """
    seen: set[str] = set()
    for i, key in enumerate(keys):
        if key in seen:
            yield duplicate(f"{path}[{i}]{suffix}", key)
        seen.add(key)
