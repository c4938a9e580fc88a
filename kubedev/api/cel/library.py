"""The complete tables of the CEL (Common Expression Language) functions and methods that kubedev supports.

The tables combine the core functions in `functions.py` with the libraries for strings, lists, sets and optional values.
The error messages follow the Go code's wording.

Each name maps to a list of *overloads*, one for each combination of argument types that the function accepts. In an
overload, `A` and `B` are type parameters. In an operator's name, each `_` marks an operand, so `_[_]` is indexing.

Go: `cel-go/ext/strings.go`, `ext/sets.go`, `cel/library.go`, `k8s.io/apiserver/pkg/cel/library/{lists,regex}.go`.
"""

import operator
import re
import string
from collections.abc import Callable, Mapping
from functools import partial, reduce
from itertools import islice, pairwise
from typing import Any

from kubedev.api.cel import functions, regex
from kubedev.api.cel.functions import (
    MAX_COST,
    CostError,
    EvaluationError,
    Overload,
    are_equal,
    check_overflow,
    look_up,
    make_parse_test,
    parse_or_raise,
)
from kubedev.api.cel.regex_syntax import RegexError
from kubedev.api.cel.semver import Semver
from kubedev.api.cel.types import (
    BOOL,
    BYTES,
    DOUBLE,
    INT,
    NONE,
    NUMBERS,
    SEMVER,
    STRING,
    TYPE,
    A,
    B,
    Optional,
    Type,
    list_of,
    map_of,
    optional_of,
    type_of,
)

__all__ = ["FUNCTIONS", "METHODS", "optional_entry"]

STRINGS, LIST, OPTIONAL = list_of(STRING), list_of(A), optional_of(A)
ORDERED_TYPES = (*NUMBERS, STRING, BYTES, BOOL)
LOWER = str.maketrans(string.ascii_uppercase, string.ascii_lowercase)
UPPER = str.maketrans(string.ascii_lowercase, string.ascii_uppercase)
BOOLEANS = {
    **dict.fromkeys(("1", "t", "T", "true", "True", "TRUE"), True),
    **dict.fromkeys(("0", "f", "F", "false", "False", "FALSE"), False),
}


def _overloads(
    result: Type, call: Callable[..., Any], *params: Type, optional_param: Type | None = None
) -> list[Overload]:
    """Return the overloads of a function. If its last parameter is optional, pass that type as `optional_param`."""
    return [
        Overload(params, result, call),
        *([Overload((*params, optional_param), result, call)] if optional_param else []),
    ]


# Strings


def _check_index(text: str, index: int) -> int:
    if not 0 <= index <= len(text):
        raise EvaluationError(f"index out of range: {index}")
    return index


def _index_of(text: str, part: str, start: int = 0) -> int:
    if start < 0:
        raise EvaluationError(f"index out of range: {start}")
    return text.find(part, min(start, len(text)))


def _last_index_of(text: str, part: str, start: int | None = None) -> int:
    if start is None:
        return text.rfind(part)
    if start < 0:
        raise EvaluationError(f"index out of range: {start}")
    return -1 if part and start >= len(text) else text.rfind(part, 0, start + len(part))


def _substring(text: str, start: int, end: int | None = None) -> str:
    if end is not None and start > end:
        raise EvaluationError(f"invalid substring range. start: {start}, end: {end}")
    return text[_check_index(text, start) : None if end is None else _check_index(text, end)]


def _split(text: str, separator: str, limit: int = -1) -> tuple[str, ...]:
    if limit == 0:
        return ()
    if separator:
        return tuple(text.split(separator, limit - 1 if limit > 0 else -1))
    return (*text[: limit - 1], text[limit - 1 :]) if 0 < limit < len(text) else tuple(text)


def _replace(text: str, old: str, new: str, limit: int = -1) -> str:
    if text.count(old) * len(new) > MAX_COST:
        raise CostError
    return text.replace(old, new, limit)


def _join(parts: tuple[Any, ...], separator: str = "") -> str:
    if not all(isinstance(part, str) for part in parts):
        raise EvaluationError("no such overload")
    if len(parts) * len(separator) > MAX_COST:
        raise CostError
    return separator.join(parts)


def _matches(text: str, pattern: str) -> bool:
    try:
        return regex.search(pattern, text) is not None
    except RegexError as error:
        raise EvaluationError(str(error)) from None


def _find_all(text: str, pattern: str, limit: int = -1) -> tuple[str, ...]:
    try:
        return tuple(islice(regex.find_all(pattern, text), None if limit < 0 else min(limit, len(text) + 1)))
    except RegexError as error:
        raise EvaluationError(f"Illegal regex: {error}") from None


def _to_bool(value: bool | str) -> bool:
    if isinstance(value, str) and value not in BOOLEANS:
        raise EvaluationError("type conversion error from 'string' to 'bool'")
    return BOOLEANS[value] if isinstance(value, str) else value


def _semver(text: str, normalize: bool) -> Semver:
    """Parse a version. With `normalize`, also accept a leading v, leading zeros and missing numbers."""
    if normalize:
        parts = [re.sub(r"^0+(?=[0-9])", "", part) for part in text.removeprefix("v").split(".", 2)]
        text = ".".join((*parts, "0", "0")[:3])
    return Semver.parse(text)


# Lists and sets


def _contains_all(values: tuple[Any, ...], others: tuple[Any, ...]) -> bool:
    if len(values) * len(others) > MAX_COST:
        raise CostError
    return all(_position(values, other) >= 0 for other in others)


def _intersects(values: tuple[Any, ...], others: tuple[Any, ...]) -> bool:
    if len(values) * len(others) > MAX_COST:
        raise CostError
    return any(_position(values, other) >= 0 for other in others)


def _position(values: tuple[Any, ...], wanted: Any, last: bool = False) -> int:
    indexes = [i for i, value in enumerate(values) if are_equal(value, wanted)]
    return indexes[-1 if last else 0] if indexes else -1


def _check_comparable(values: tuple[Any, ...], types: tuple[Type, ...] = ORDERED_TYPES) -> tuple[Any, ...]:
    """Return a list unchanged, or raise EvaluationError if its items can't be compared with each other.

    The type checker can't do this, because the types of device attributes are known only at run time.
    """
    item_types = set(map(type_of, values))
    if not item_types <= set(types) or (len(item_types) > 1 and not item_types <= set(NUMBERS)):
        raise EvaluationError("no such overload")
    return values


def _min_or_max(pick: Callable[[tuple[Any, ...]], Any], values: tuple[Any, ...]) -> Any:
    if not values:
        raise EvaluationError(f"{pick.__name__} called on empty list")
    return pick(_check_comparable(values))


def _sum(values: tuple[Any, ...]) -> Any:
    total = reduce(operator.add, _check_comparable(values, NUMBERS), 0)
    return total if type_of(total) == DOUBLE or not values else check_overflow(total, type(values[0]))


def _is_sorted(values: tuple[Any, ...]) -> bool:
    return all(left <= right for left, right in pairwise(_check_comparable(values)))


# Optionals


def optional_entry(container: Any, key: Any) -> Optional:
    """Evaluate `container[?key]`, which gives an empty optional if the key or index is missing.

    `container` is a list, a map, or an optional that may hold one of those.
    """
    if isinstance(container, Optional):
        return optional_entry(container.value, key) if container.has_value else NONE
    if isinstance(container, Mapping):
        value, found = look_up(key, container)
        return Optional(True, value) if found else NONE
    if isinstance(container, tuple) and type(key) is int and 0 <= key < len(container):
        return Optional(True, container[key])
    return NONE


def _value(optional: Optional) -> Any:
    if not optional.has_value:
        raise EvaluationError("optional.none() dereference")
    return optional.value


_INDEX_OPTIONAL_OVERLOADS = [
    Overload((optional_of(list_of(A)), INT), OPTIONAL, optional_entry),
    Overload((optional_of(map_of(B, A)), B), OPTIONAL, optional_entry),
]

FUNCTIONS: Mapping[str, list[Overload]] = {
    **functions.FUNCTIONS,
    "_[_]": [*functions.FUNCTIONS["_[_]"], *_INDEX_OPTIONAL_OVERLOADS],
    "_[?_]": [
        Overload((LIST, INT), OPTIONAL, optional_entry),
        Overload((map_of(B, A), B), OPTIONAL, optional_entry),
        *_INDEX_OPTIONAL_OVERLOADS,
    ],
    "bool": [Overload((operand_type,), BOOL, _to_bool) for operand_type in (BOOL, STRING)],
    "type": _overloads(TYPE, type_of, A),
    "matches": _overloads(BOOL, _matches, STRING, STRING),
    "semver": [
        *functions.FUNCTIONS["semver"],
        Overload(
            (STRING, BOOL), SEMVER, lambda text, flag: parse_or_raise(text, partial(_semver, normalize=flag))
        ),
    ],
    "isSemver": [
        *functions.FUNCTIONS["isSemver"],
        Overload(
            (STRING, BOOL), BOOL, lambda text, flag: make_parse_test(partial(_semver, normalize=flag))(text)
        ),
    ],
    "optional.of": _overloads(OPTIONAL, partial(Optional, True), A),
    "optional.none": _overloads(OPTIONAL, lambda: NONE),
    "sets.contains": _overloads(BOOL, _contains_all, LIST, LIST),
    "sets.equivalent": _overloads(BOOL, lambda a, b: _contains_all(a, b) and _contains_all(b, a), LIST, LIST),
    "sets.intersects": _overloads(BOOL, _intersects, LIST, LIST),
}
"""Functions and operators by name."""

METHODS: Mapping[str, list[Overload]] = {
    **functions.METHODS,
    "charAt": _overloads(STRING, lambda text, i: text[_check_index(text, i) : i + 1], STRING, INT),
    "indexOf": [
        *_overloads(INT, _index_of, STRING, STRING, optional_param=INT),
        *_overloads(INT, _position, LIST, A),
    ],
    "lastIndexOf": [
        *_overloads(INT, _last_index_of, STRING, STRING, optional_param=INT),
        *_overloads(INT, partial(_position, last=True), LIST, A),
    ],
    "lowerAscii": _overloads(STRING, lambda text: text.translate(LOWER), STRING),
    "upperAscii": _overloads(STRING, lambda text: text.translate(UPPER), STRING),
    "trim": _overloads(STRING, str.strip, STRING),
    "replace": _overloads(STRING, _replace, STRING, STRING, STRING, optional_param=INT),
    "split": _overloads(STRINGS, _split, STRING, STRING, optional_param=INT),
    "substring": _overloads(STRING, _substring, STRING, INT, optional_param=INT),
    "join": _overloads(STRING, _join, STRINGS, optional_param=STRING),
    "matches": FUNCTIONS["matches"],
    "find": _overloads(STRING, lambda text, pattern: "".join(_find_all(text, pattern, 1)), STRING, STRING),
    "findAll": _overloads(STRINGS, _find_all, STRING, STRING, optional_param=INT),
    "isSorted": _overloads(BOOL, _is_sorted, LIST),
    "min": _overloads(A, partial(_min_or_max, min), LIST),
    "max": _overloads(A, partial(_min_or_max, max), LIST),
    "sum": _overloads(A, _sum, LIST),
    "hasValue": _overloads(BOOL, operator.attrgetter("has_value"), OPTIONAL),
    "value": _overloads(A, _value, OPTIONAL),
    "or": _overloads(
        OPTIONAL, lambda optional, fallback: optional if optional.has_value else fallback, OPTIONAL, OPTIONAL
    ),
    "orValue": _overloads(
        A, lambda optional, fallback: optional.value if optional.has_value else fallback, OPTIONAL, A
    ),
}
"""Functions that are called on a value, as in `name.startsWith("a")`."""
