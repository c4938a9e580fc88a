"""The types of the Common Expression Language (CEL), and how Python values map to them.

The type `dyn` is like Python's `Any`. It means that a value's actual type is only known at run time.

Go: `cel-go/common/types/types.go`, `checker/types.go`.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from kubedev.api.cel.lexer import UInt
from kubedev.api.cel.semver import Semver
from kubedev.api.quantity import Quantity

__all__ = [
    "ANY",
    "BOOL",
    "BYTES",
    "DEVICE",
    "DOUBLE",
    "DYN",
    "INT",
    "NONE",
    "NULL",
    "NUMBERS",
    "QUANTITY",
    "SEMVER",
    "STRING",
    "TYPE",
    "TYPE_NAMES",
    "UINT",
    "A",
    "B",
    "Optional",
    "Type",
    "has_type",
    "is_assignable",
    "join_types",
    "list_of",
    "map_of",
    "optional_of",
    "substitute",
    "type_of",
]  # fmt: skip


@dataclass(frozen=True, slots=True)
class Type:
    """A type and its parameters, such as `list(int)`."""

    name: str
    params: tuple["Type", ...] = ()

    def __str__(self) -> str:
        return f"{self.name}({', '.join(map(str, self.params))})" if self.params else self.name

    @property
    def is_dynamic(self) -> bool:
        """Whether the actual type is only known at run time."""
        return self.name in ("dyn", "any")


@dataclass(frozen=True, slots=True)
class Optional:
    """A value that may be absent, such as the result of `attributes.?model`."""

    has_value: bool
    value: Any = None


NONE = Optional(False)

BOOL, INT, UINT, DOUBLE = Type("bool"), Type("int"), Type("uint"), Type("double")
STRING, BYTES, NULL = Type("string"), Type("bytes"), Type("null_type")
DYN, ANY = Type("dyn"), Type("any")
QUANTITY, SEMVER, DEVICE = (
    Type("kubernetes.Quantity"),
    Type("kubernetes.Semver"),
    Type("kubernetes.DRADevice"),
)
A, B = Type("<A>"), Type("<B>")
"""Type parameters. Each stands for the same type throughout a signature."""
NUMBERS = (INT, UINT, DOUBLE)

LIST, MAP, OPTIONAL, TYPE = Type("list"), Type("map"), Type("optional_type"), Type("type")
TYPE_NAMES = {
    named_type.name: named_type
    for named_type in (BOOL, *NUMBERS, STRING, BYTES, NULL, LIST, MAP, OPTIONAL, TYPE)
}
"""The identifiers that stand for types, as in `type(x) == string`."""
PYTHON_TYPES: Mapping[type, Type] = {
    bool: BOOL,
    UInt: UINT,
    int: INT,
    float: DOUBLE,
    str: STRING,
    bytes: BYTES,
    type(None): NULL,
    Quantity: QUANTITY,
    Semver: SEMVER,
    tuple: LIST,
    Optional: OPTIONAL,
    Type: TYPE,
}


def list_of(item: Type) -> Type:
    """Return the type of a list."""
    return Type("list", (item,))


def map_of(key: Type, value: Type) -> Type:
    """Return the type of a map."""
    return Type("map", (key, value))


def optional_of(value: Type) -> Type:
    """Return the type of an optional value."""
    return Type(OPTIONAL.name, (value,))


def type_of(value: Any) -> Type:
    """Return the type of a value, without its parameters."""
    return PYTHON_TYPES.get(type(value), MAP)


def has_type(value: Any, wanted: Type) -> bool:
    """Return whether a value can be passed for a parameter of this type."""
    return wanted.is_dynamic or wanted in (A, B) or type_of(value).name == wanted.name


def join_types(first: Type, second: Type) -> Type | None:
    """Return a type that can hold values of both types, or None if they are incompatible.

    For example, `list(int)` and `list(dyn)` give `list(dyn)`, but `int` and `string` give None.
    """
    if first.is_dynamic or second.is_dynamic:
        return first if first.is_dynamic else second
    if NULL in (first, second) and {first.name, second.name} & {OPTIONAL.name, QUANTITY.name, SEMVER.name}:
        return second if first == NULL else first
    if first.name != second.name or len(first.params) != len(second.params):
        return None
    params = [join_types(left, right) for left, right in zip(first.params, second.params, strict=True)]
    joined_params = tuple(param for param in params if param is not None)
    return Type(first.name, joined_params) if len(joined_params) == len(params) else None


def is_assignable(actual: Type, wanted: Type, bindings: dict[Type, Type]) -> bool:
    """Return whether an argument of type `actual` can be passed for a parameter of type `wanted`.

    This also updates `bindings`, which maps the type parameters A and B to the types that they stand for.
    """
    if wanted in (A, B):
        bound_type = join_types(bindings.get(wanted, actual), actual)
        if bound_type is not None:
            bindings[wanted] = bound_type
        return bound_type is not None
    if actual.is_dynamic or wanted.is_dynamic:
        return True
    return actual.name == wanted.name and all(
        is_assignable(actual_param, wanted_param, bindings)
        for actual_param, wanted_param in zip(actual.params, wanted.params, strict=True)
    )


def substitute(generic: Type, bindings: Mapping[Type, Type]) -> Type:
    """Replace the type parameters A and B with their types from `bindings`. An unbound parameter becomes `dyn`."""
    if generic in (A, B):
        return bindings.get(generic, DYN)
    return Type(generic.name, tuple(substitute(param, bindings) for param in generic.params))
