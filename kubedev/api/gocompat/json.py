"""Decode and encode JSON as Go's encoding/json does, in the cases where Python's json module differs.

Go's decoder is lenient, and fills in an existing value rather than creating a new one. Keys match fields
case-insensitively, and unknown keys are skipped. A null clears a slice, map, or pointer, and leaves other values
unchanged. If a key repeats, its second value is decoded *on top of* the first, which means that it overwrites only the
parts that it mentions. For example, `{"a": {"x": 1}, "a": {"y": 2}}` sets both `x` and `y` in the struct `a`.

To reproduce this, we keep each object's members in order. Each Go type has a reader, which is a function that decodes
a JSON value on top of an existing value of that type. You combine readers to describe a type, as in
`struct({"Count": int64})`.

Go source: `encoding/json/decode.go, encode.go`.
"""

import base64
import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, NoReturn

from kubedev._errors import KubedevError

__all__ = [
    "JSONError",
    "Reader",
    "byte_slice",
    "int64",
    "int_key",
    "list_of",
    "map_of",
    "pointer_to",
    "quote",
    "struct",
    "text",
    "uint64",
    "unmarshal",
]

SURROGATES = re.compile("[\ud800-\udfff]")
ESCAPED = re.compile('[<>&\u2028\u2029\x00-\x1f"\\\\\ud800-\udfff]')
SHORT_ESCAPES = {'"': '\\"', "\\": "\\\\", "\b": "\\b", "\f": "\\f", "\n": "\\n", "\r": "\\r", "\t": "\\t"}


class JSONError(KubedevError, ValueError):
    """Invalid JSON, or a value that doesn't match the type of its field."""


# A function that decodes one Go type. It takes the JSON value, the existing value, and the path to use in errors.
Reader = Callable[[Any, Any, str], Any]


@dataclass(frozen=True, slots=True)
class _Number:
    literal: str


@dataclass(frozen=True, slots=True)
class _Object:
    members: tuple[tuple[str, Any], ...]


def unmarshal(source: str, reader: Reader, existing: Any) -> Any:
    """Decode JSON on top of an existing value, or raise JSONError. Invalid Unicode becomes U+FFFD."""
    try:
        value = _DECODER.decode(SURROGATES.sub("\ufffd", source))
    except (ValueError, RecursionError) as error:
        if isinstance(error, json.JSONDecodeError) and (
            error.pos >= len(error.doc.rstrip()) or error.msg.startswith("Unterminated string")
        ):
            raise JSONError("unexpected end of JSON input") from None
        raise JSONError(f"invalid JSON: {error}") from None
    return reader(value, existing, "")


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"expected a value, got {name}")


_DECODER = json.JSONDecoder(
    object_pairs_hook=lambda members: _Object(tuple(members)),
    parse_int=_Number,
    parse_float=_Number,
    parse_constant=_reject_constant,
)


def struct(fields: Mapping[str, Reader]) -> Reader:
    """Return a reader that decodes a Go struct into a dict. Missing fields keep their existing values."""
    folded = {name.casefold(): (name, reader) for name, reader in fields.items()}

    def read(value: Any, existing: Any, path: str) -> Any:
        if value is None:
            return existing
        result = dict(existing)
        for key, member in _require_type(_Object, value, path).members:
            if key.casefold() in folded:
                name, reader = folded[key.casefold()]
                result[name] = reader(member, result[name], f"{path}.{name}")
        return result

    return read


def list_of(reader: Reader, zero: Any) -> Reader:
    """Return a reader that decodes a Go slice into a list, or None for nil. Each element starts out as `zero`."""

    def read(value: Any, existing: Any, path: str) -> Any:
        if value is None:
            return None
        return [
            reader(element, zero, f"{path}.{i}") for i, element in enumerate(_require_type(list, value, path))
        ]

    return read


def map_of(reader: Reader, key: Callable[[str], Any] = str) -> Reader:
    """Return a reader that decodes a Go map into a dict, or None for nil.

    `reader` decodes the map's values. Each value starts out as None, which suits slices, maps and pointers.

    `key` converts each key, and raises ValueError for an invalid key.
    """

    def read(value: Any, existing: Any, path: str) -> Any:
        if value is None:
            return None
        result = dict(existing or {})
        for name, member in _require_type(_Object, value, path).members:
            try:
                result[key(name)] = reader(member, None, f"{path}.{name}")
            except JSONError:
                raise
            except ValueError:
                raise JSONError(f"json: cannot unmarshal key {quote(name)} of {path.lstrip('.')}") from None
        return result

    return read


def pointer_to(reader: Reader, zero: Any) -> Reader:
    """Return a reader for a Go pointer, which is None for nil. A newly allocated value starts out as `zero`."""

    def read(value: Any, existing: Any, path: str) -> Any:
        return None if value is None else reader(value, zero if existing is None else existing, path)

    return read


def text(value: Any, existing: Any, path: str) -> Any:
    """Decode a Go string. Invalid Unicode becomes U+FFFD."""
    return existing if value is None else SURROGATES.sub("\ufffd", _require_type(str, value, path))


def uint64(value: Any, existing: Any, path: str) -> Any:
    """Decode a Go uint64, which can't have a sign, fraction, or exponent."""
    if value is None:
        return existing
    literal = _require_type(_Number, value, path).literal
    if len(literal) > 20 or not literal.isdecimal() or int(literal) >= 2**64:
        raise JSONError(f"json: cannot unmarshal number {literal} into {path.lstrip('.')} of type uint64")
    return int(literal)


def int64(value: Any, existing: Any, path: str) -> Any:
    """Decode a Go int, which can't have a fraction or exponent."""
    if value is None:
        return existing
    literal = _require_type(_Number, value, path).literal
    if not re.fullmatch("-?[0-9]{1,19}", literal) or not -(2**63) <= int(literal) < 2**63:
        raise JSONError(f"json: cannot unmarshal number {literal} into {path.lstrip('.')} of type int")
    return int(literal)


def int_key(key: str) -> int:
    """Convert the key of a Go map with int keys, or raise ValueError."""
    if not (key.isascii() and key.lstrip("+-").isdecimal()) or not -(2**63) <= int(key) < 2**63:
        raise ValueError(key)
    return int(key)


def byte_slice(value: Any, existing: Any, path: str) -> Any:
    """Decode a Go []byte from base64. Return None for nil."""
    if value is None:
        return None
    encoded = re.sub("[\r\n]", "", _require_type(str, value, path))
    try:
        if len(encoded) % 4:
            raise ValueError("incomplete")
        return base64.b64decode(encoded, validate=True)
    except ValueError:
        raise JSONError(f"json: illegal base64 data in {path.lstrip('.')}") from None


def _require_type(expected: type[Any], value: Any, path: str) -> Any:
    if isinstance(value, expected):
        return value
    names = {_Object: "object", list: "array", str: "string", _Number: "number", bool: "bool"}
    raise JSONError(
        f"json: cannot unmarshal {names[type(value)]} into {path.lstrip('.') or 'the top-level value'}, "
        f"expected {names[expected]}"
    )


def quote(source: str) -> str:
    """Encode a string as Go does. Go escapes characters that are unsafe in HTML, and keeps other valid Unicode."""
    return f'"{ESCAPED.sub(_escape, source)}"'


def _escape(match: re.Match[str]) -> str:
    char = match[0]
    if char >= "\ud800":
        return "\\ufffd"  # It must be a surrogate, because all other escaped characters are below U+D800.
    return SHORT_ESCAPES.get(char) or f"\\u{ord(char):04x}"
