"""Decide, as kubectl does, whether a YAML scalar is a string, a number, a boolean, or null.

kubectl reads YAML 1.1 (without its base-60 numbers) and converts the result to JSON. JSON has no dates or
infinities, so a date becomes a string and an infinite number is an error.

Go source: `sigs.k8s.io/yaml/goyaml.v2/resolve.go: resolve`, `sigs.k8s.io/yaml/yaml.go: convertToJSONableObject`.
"""

import base64
import math
import re
import struct
from datetime import datetime

from kubedev._errors import KubedevError
from kubedev.api.gocompat.int64 import fits_int64

__all__ = ["Scalar", "ScalarError", "key_to_string", "plain_scalar", "resolve_scalar", "tagged_scalar"]

Scalar = str | int | float | bool | None

KEYWORDS: dict[str, Scalar] = {
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"), False),
    **dict.fromkeys(("", "~", "null", "Null", "NULL"), None),
    **dict.fromkeys((".nan", ".NaN", ".NAN"), math.nan),
    **dict.fromkeys((".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF"), math.inf),
    **dict.fromkeys(("-.inf", "-.Inf", "-.INF"), -math.inf),
}
NUMBER = re.compile(r"[-+]?(?:(0[xX][0-9a-fA-F]+)|0[oO]?([0-7]+)|(0[bB][01]+)|(0|[1-9][0-9]*))", re.ASCII)
SIGNED_BINARY = re.compile(r"0b[-+]?[01]+", re.ASCII)  # Go accepts a sign after the 0b
FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?", re.ASCII)
DAY, HOUR = r"([0-9]{4})-([0-9]{1,2})-([0-9]{1,2})", r"([0-9]{1,2}):([0-9]{1,2}):([0-9]{1,2})(?:[.,][0-9]+)?"
TIMESTAMPS = [
    re.compile(pattern, re.ASCII)
    for pattern in (DAY, f"{DAY} {HOUR}", f"{DAY}[Tt]{HOUR}(?:Z|[-+][0-9]{{2}}:[0-9]{{2}})")
]
TAG_PREFIX = "tag:yaml.org,2002:"
TAGS = {str: "!!str", bool: "!!bool", int: "!!int", float: "!!float", type(None): "!!null"}


class ScalarError(KubedevError, ValueError):
    """A scalar that doesn't match its tag, or that has no JSON equivalent."""


def plain_scalar(text: str) -> Scalar:
    """Return the value of a scalar that has no quotes and no tag."""
    return json_value(resolve_scalar(text))


def tagged_scalar(tag: str, text: str) -> Scalar:
    """Return the value of a scalar that has an explicit type tag, as in `!!int 3`.

    If YAML 1.1 doesn't define the tag, the value is a string.
    """
    short_tag = f"!!{tag.removeprefix(TAG_PREFIX)}" if tag.startswith(TAG_PREFIX) else tag
    if short_tag == "!!binary":
        return from_base64(text)
    if short_tag == "!!timestamp" and is_timestamp(text):
        return text
    if short_tag not in ("!!int", "!!float", "!!bool", "!!null", "!!timestamp"):
        return text
    value = resolve_scalar(text)
    actual_tag = "!!timestamp" if is_timestamp(text) else TAGS[type(value)]
    if actual_tag != short_tag and (short_tag, actual_tag) != ("!!float", "!!int"):
        raise ScalarError(f"cannot decode {actual_tag} `{text[:60]}` as a {short_tag}")
    return json_value(value)


def key_to_string(value: Scalar) -> str:
    """Convert a key to a string, because JSON keys must be strings."""
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int) and fits_int64(value):
        return str(value)
    if isinstance(value, float):
        return format_float_key(value)
    shown = "null" if value is None else "a number beyond 64 bits"
    raise ScalarError(f"unsupported map key: expected a string as the key, got {shown}. Put it in quotes")


def resolve_scalar(text: str) -> Scalar:
    """Return a scalar's value before it is converted to JSON. An integer may be as large as 2^64-1."""
    if text in KEYWORDS:
        return KEYWORDS[text]
    first = text[0]
    if first == ".":
        return parse_float(text) if FLOAT.fullmatch(text) else text
    if first not in "+-0123456789":
        return text
    cleaned = text.replace("_", "")
    if (number := parse_integer(cleaned)) is not None:
        return number
    if FLOAT.fullmatch(cleaned) and not isinstance(value := parse_float(cleaned), str):
        return value
    if SIGNED_BINARY.fullmatch(cleaned) and fits_int64(binary := int(cleaned[2:], 2)):
        return binary
    return text


def parse_integer(cleaned: str) -> int | None:
    """Parse an integer in base 2, 8, 10, or 16. Return None if the text isn't an integer that fits in 64 bits."""
    match = NUMBER.fullmatch(cleaned)
    if match is None or len(cleaned) > 70:
        return None
    digits = match[1] or match[3]
    base = 8 if match[2] else 0 if digits else 10
    number = int(match[2] or digits or match[4], base) * (-1 if cleaned[0] == "-" else 1)
    unsigned = cleaned[0] not in "+-" and number < 2**64
    return number if fits_int64(number) or unsigned else None


def parse_float(text: str) -> float | str:
    """Parse a float, or return the text if the number would overflow."""
    number = float(text)
    return text if math.isinf(number) else number


def json_value(value: Scalar) -> Scalar:
    """Return a value as the API server receives it. A number becomes a 64-bit integer or a finite float."""
    if isinstance(value, float):
        if not math.isfinite(value):
            shown = "NaN" if math.isnan(value) else "+Inf" if value > 0 else "-Inf"
            raise ScalarError(f"json: unsupported value: {shown}. Write a finite number, or put it in quotes")
        return int(value) if value.is_integer() and fits_int64(int(value)) else value
    return float(value) if type(value) is int and not fits_int64(value) else value


def format_float_key(value: float) -> str:
    """Format a float that is used as a key, with the fewest digits that preserve its value as a float32.

    Go: `FormatFloat(value, 'g', -1, 32)`.
    """
    if not math.isfinite(value):
        return ".nan" if math.isnan(value) else ".inf" if value > 0 else "-.inf"
    try:
        single = struct.pack("f", value)
    except OverflowError:
        return ".inf" if value > 0 else "-.inf"
    digits = next(n for n in range(10) if struct.pack("f", float(f"{value:.{n}e}")) == single)
    exponent = int(f"{value:.{digits}e}".partition("e")[2])
    if exponent < -4 or exponent >= 6:
        return f"{value:.{digits}e}"
    return f"{float(f'{value:.{digits}e}'):.{max(digits - exponent, 0)}f}"


def from_base64(text: str) -> str:
    """Decode a `!!binary` scalar to a string, with U+FFFD for bytes that aren't UTF-8."""
    try:
        return base64.b64decode(re.sub(r"[\r\n]", "", text), validate=True).decode("utf-8", "replace")
    except ValueError:
        raise ScalarError("!!binary value contains invalid base64 data") from None


def is_timestamp(text: str) -> bool:
    """Return whether the text is a date, with or without a time."""
    match = next(filter(None, (pattern.fullmatch(text) for pattern in TIMESTAMPS)), None)
    if match is None:
        return False
    try:
        datetime(*map(int, match.groups()))  # type: ignore[arg-type]
    except ValueError:
        return False
    return True
