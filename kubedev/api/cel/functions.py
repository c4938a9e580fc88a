"""CEL's operators and core functions, and Kubernetes' functions for quantities and versions.

Each function has a list of overloads. An overload gives the parameter and result types for the type checker, and an
implementation for the evaluator. In an operator's name, such as `_+_`, the underscores stand for the operands. `A` and
`B` are type parameters.

Error messages such as "modulus by zero" and "no such overload" keep cel-go's wording.
Go source: `cel-go/common/stdlib/standard.go`, `k8s.io/apiserver/pkg/cel/library/{quantity,semverlib}.go`.
"""

import math
import operator
import re
from collections.abc import Callable, Mapping
from itertools import product
from typing import Any, NamedTuple

from kubedev._errors import KubedevError
from kubedev.api.cel.lexer import UInt, UnmodeledError
from kubedev.api.cel.semver import Semver
from kubedev.api.cel.types import (
    BOOL,
    BYTES,
    DOUBLE,
    DYN,
    INT,
    NUMBERS,
    QUANTITY,
    SEMVER,
    STRING,
    UINT,
    A,
    B,
    Optional,
    Type,
    list_of,
    map_of,
    type_of,
)
from kubedev.api.gocompat.int64 import MAX_INT64, fits_int64
from kubedev.api.quantity import Quantity

__all__ = [
    "FUNCTIONS",
    "MAX_COST",
    "METHODS",
    "CostError",
    "EvaluationError",
    "Overload",
    "are_equal",
    "check_overflow",
    "look_up",
    "make_parse_test",
    "parse_or_raise",
]


class EvaluationError(KubedevError, ValueError):
    """An expression failed for a device, for example because an attribute is missing."""


class CostError(KubedevError):
    """An evaluation exceeded Kubernetes' cost limit.

    This always stops the evaluation. Other errors may not, because in CEL, `error || true` is true and
    `error && false` is false.
    """


MAX_COST = 1_000_000
"""Kubernetes' cost limit, which also caps the length of a string or list. Go: `CELSelectorExpressionMaxCost`."""


class Overload(NamedTuple):
    """One signature of a function, and its implementation."""

    params: tuple[Type, ...]
    result: Type
    call: Callable[..., Any]


INTEGER = re.compile(r"[+-]?[0-9]{1,20}", re.ASCII)
DIRECTLY_COMPARABLE = (str, int, bool)
"""The types for which Python's `==` agrees with CEL's when both operands have the same type."""


def is_number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def are_equal(left: Any, right: Any) -> bool:
    """Implement `==`. Numbers are compared by value, whatever their types. Go: `cel-go/common/types: Equal`."""
    if (type(left) is type(right) and type(left) in DIRECTLY_COMPARABLE) or (
        is_number(left) and is_number(right)
    ):
        return bool(left == right)
    if type_of(left) != type_of(right):
        if isinstance(left, Quantity | Semver) and right is not None:
            raise EvaluationError("no such overload")
        return False
    if isinstance(left, Optional):
        return left.has_value == right.has_value and are_equal(left.value, right.value)
    if isinstance(left, tuple):
        return len(left) == len(right) and all(map(are_equal, left, right))
    if isinstance(left, Mapping):
        return len(left) == len(right) and all(
            key in right and are_equal(value, right[key]) for key, value in left.items()
        )
    if isinstance(left, Semver):
        return left.compare(right) == 0
    return bool(left == right)


def are_different(left: Any, right: Any) -> bool:
    """Implement `!=`, which in cel-go is also true if the values can't be compared."""
    try:
        return not are_equal(left, right)
    except EvaluationError:
        return True


def look_up(key: Any, values: Mapping[Any, Any]) -> tuple[Any, bool]:
    """Return `(value, found)` for a key of a map. If the map has a `default` attribute, missing keys get that value."""
    default = getattr(values, "default", None)
    if type(key) is str:
        return (values[key], True) if key in values else (default, default is not None)
    for candidate, value in values.items():
        if are_equal(candidate, key):
            return value, True
    return default, default is not None


def check_overflow(number: int, integer_type: type[int]) -> int:
    """Return the number as an int or UInt, or raise EvaluationError if it overflows."""
    if integer_type is UInt:
        if not 0 <= number < 1 << 64:
            raise EvaluationError("unsigned integer overflow")
        return UInt(number)
    if not fits_int64(number):
        raise EvaluationError("integer overflow")
    return number


def checked_integer_operation(calculate: Callable[[int, int], int]) -> Callable[[int, int], int]:
    """Wrap an integer operation so that it keeps its operands' type and checks for overflow."""

    def call(left: int, right: int) -> int:
        return check_overflow(calculate(int(left), int(right)), type(left))

    return call


def concatenate(left: Any, right: Any) -> Any:
    """Concatenate two strings or lists."""
    if len(left) + len(right) > MAX_COST:
        raise CostError
    return left + right


def quotient(left: int, right: int) -> int:
    if not right:
        raise EvaluationError("division by zero")
    return abs(left) // abs(right) * (-1 if (left < 0) != (right < 0) else 1)


def remainder(left: int, right: int) -> int:
    if not right:
        raise EvaluationError("modulus by zero")
    return left - right * quotient(left, right)


def divide_doubles(left: float, right: float) -> float:
    if right:
        return left / right
    return math.nan if not left or math.isnan(left) else math.copysign(math.inf, left)


def list_item(values: tuple[Any, ...], index: Any) -> Any:
    if not 0 <= index < len(values):
        raise EvaluationError(f"index out of bounds: {index}")
    return values[index]


def map_entry(values: Mapping[Any, Any], key: Any) -> Any:
    value, found = look_up(key, values)
    if not found:
        raise EvaluationError(f"no such key: {key}")
    return value


def parse_or_raise(text: str, parse: Callable[[str], Any]) -> Any:
    """Parse a string, and turn a ValueError into an EvaluationError."""
    try:
        return parse(text)
    except ValueError as error:
        raise EvaluationError(str(error)) from None


def make_parse_test(parse: Callable[[str], Any]) -> Callable[[str], bool]:
    """Return a function that says whether a string can be parsed, as `isQuantity` and `isSemver` do."""

    def call(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return call


def as_integer(quantity: Quantity) -> int:
    value = quantity.as_int64()
    if value is None:
        raise EvaluationError("cannot convert value to integer")
    return value


def to_int(value: Any) -> int:
    if isinstance(value, float) and not (math.isfinite(value) and abs(value) < MAX_INT64):
        raise EvaluationError("integer overflow")
    if isinstance(value, str) and not INTEGER.fullmatch(value):
        raise EvaluationError(f"cannot convert {value!r} to int")
    return check_overflow(int(value), int)


def to_double(value: Any) -> float:
    return float(parse_or_raise(value, float)) if isinstance(value, str) else float(value)


def to_string(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, bytes):
        return str(parse_or_raise(value.decode("latin-1"), lambda text: text.encode("latin-1").decode()))
    if isinstance(value, float):
        if not (value == 0 or 1e-4 <= abs(value) < 1e6):
            raise UnmodeledError("string() of a very large or very small double")
        return repr(value).removesuffix(".0")
    return str(int(value) if isinstance(value, int) else value)


def same_type_overloads(
    types: tuple[Type, ...], result: Type | None, call: Callable[..., Any]
) -> list[Overload]:
    """Return overloads for two operands of the same type. By default, the result has that type too."""
    return [Overload((operand_type, operand_type), result or operand_type, call) for operand_type in types]


def comparison_overloads(compare: Callable[[Any, Any], bool]) -> list[Overload]:
    """Return the overloads of a comparison. Only numbers can be compared across types."""
    pairs = [*product(NUMBERS, NUMBERS), (STRING, STRING), (BYTES, BYTES), (BOOL, BOOL)]
    return [Overload(pair, BOOL, compare) for pair in pairs]


def arithmetic_overloads(
    calculate: Callable[[int, int], int], calculate_doubles: Callable[[float, float], float]
) -> list[Overload]:
    """Return the overloads of an arithmetic operator for int, uint and double."""
    return [
        *same_type_overloads((INT, UINT), None, checked_integer_operation(calculate)),
        Overload((DOUBLE, DOUBLE), DOUBLE, calculate_doubles),
    ]


def comparison_methods(operand_type: Type, compare: Callable[[Any, Any], int]) -> dict[str, Overload]:
    """Return the three comparison methods of quantities or versions."""
    return {
        "isLessThan": Overload(
            (operand_type, operand_type), BOOL, lambda left, right: compare(left, right) < 0
        ),
        "isGreaterThan": Overload(
            (operand_type, operand_type), BOOL, lambda left, right: compare(left, right) > 0
        ),
        "compareTo": Overload((operand_type, operand_type), INT, compare),
    }


SIZE_OVERLOADS = [
    Overload((operand_type,), INT, len) for operand_type in (STRING, BYTES, list_of(A), map_of(A, B))
]

FUNCTIONS: Mapping[str, list[Overload]] = {
    "_==_": [Overload((A, A), BOOL, are_equal)],
    "_!=_": [Overload((A, A), BOOL, are_different)],
    "_<_": comparison_overloads(operator.lt),
    "_<=_": comparison_overloads(operator.le),
    "_>_": comparison_overloads(operator.gt),
    "_>=_": comparison_overloads(operator.ge),
    "@in": [
        Overload(
            (A, list_of(A)),
            BOOL,
            lambda element, values: not all(are_different(element, value) for value in values),
        ),
        Overload((A, map_of(A, B)), BOOL, lambda key, values: any(are_equal(key, known) for known in values)),
    ],
    "_[_]": [
        Overload((list_of(A), INT), A, list_item),
        Overload((map_of(A, B), A), B, map_entry),
    ],
    "_+_": [
        *arithmetic_overloads(operator.add, operator.add),
        *same_type_overloads((STRING, BYTES, list_of(A)), None, concatenate),
    ],
    "_-_": arithmetic_overloads(operator.sub, operator.sub),
    "_*_": arithmetic_overloads(operator.mul, operator.mul),
    "_/_": arithmetic_overloads(quotient, divide_doubles),
    "_%_": same_type_overloads((INT, UINT), None, checked_integer_operation(remainder)),
    "-_": [
        Overload((INT,), INT, lambda number: check_overflow(-number, int)),
        Overload((DOUBLE,), DOUBLE, operator.neg),
    ],
    "!_": [Overload((BOOL,), BOOL, operator.not_)],
    "size": SIZE_OVERLOADS,
    "dyn": [Overload((A,), DYN, lambda value: value)],
    "int": [Overload((operand_type,), INT, to_int) for operand_type in (*NUMBERS, STRING)],
    "uint": [
        Overload((operand_type,), UINT, lambda value: check_overflow(to_int(value), UInt))
        for operand_type in (*NUMBERS, STRING)
    ],
    "double": [Overload((operand_type,), DOUBLE, to_double) for operand_type in (*NUMBERS, STRING)],
    "string": [
        Overload((operand_type,), STRING, to_string) for operand_type in (*NUMBERS, STRING, BOOL, BYTES)
    ],
    "quantity": [Overload((STRING,), QUANTITY, lambda text: parse_or_raise(text, Quantity.parse))],
    "isQuantity": [Overload((STRING,), BOOL, make_parse_test(Quantity.parse))],
    "semver": [Overload((STRING,), SEMVER, lambda text: parse_or_raise(text, Semver.parse))],
    "isSemver": [Overload((STRING,), BOOL, make_parse_test(Semver.parse))],
    "sign": [Overload((QUANTITY,), INT, Quantity.sign)],
}
"""Functions and operators by name."""

QUANTITY_COMPARISONS, SEMVER_COMPARISONS = (
    comparison_methods(QUANTITY, Quantity.cmp),
    comparison_methods(SEMVER, Semver.compare),
)

METHODS: Mapping[str, list[Overload]] = {
    "startsWith": same_type_overloads((STRING,), BOOL, str.startswith),
    "endsWith": same_type_overloads((STRING,), BOOL, str.endswith),
    "contains": same_type_overloads((STRING,), BOOL, str.__contains__),
    "size": SIZE_OVERLOADS,
    **{name: [QUANTITY_COMPARISONS[name], SEMVER_COMPARISONS[name]] for name in QUANTITY_COMPARISONS},
    "isInteger": [Overload((QUANTITY,), BOOL, lambda quantity: quantity.as_int64() is not None)],
    "asInteger": [Overload((QUANTITY,), INT, as_integer)],
    "asApproximateFloat": [Overload((QUANTITY,), DOUBLE, lambda quantity: float(quantity.as_dec()))],
    "add": [
        Overload((QUANTITY, QUANTITY), QUANTITY, operator.add),
        Overload((QUANTITY, INT), QUANTITY, lambda quantity, number: quantity + Quantity.of(number)),
    ],
    "sub": [
        Overload((QUANTITY, QUANTITY), QUANTITY, operator.sub),
        Overload((QUANTITY, INT), QUANTITY, lambda quantity, number: quantity - Quantity.of(number)),
    ],
    "major": [Overload((SEMVER,), INT, lambda version: version.major)],
    "minor": [Overload((SEMVER,), INT, lambda version: version.minor)],
    "patch": [Overload((SEMVER,), INT, lambda version: version.patch)],
}
"""Functions that are called on a value (`text.startsWith("a")`)."""
