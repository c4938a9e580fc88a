"""Type-check a Common Expression Language (CEL) expression before it is evaluated. Go: `cel-go/checker/checker.go`.

In this module, a `node` is a node of the expression's syntax tree, and `scope` maps each variable's name to its type.
Errors point to `node.at`, which is the node's character offset in the expression. The error messages are copied from
cel-go, so don't reword them.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from kubedev.api.cel.analysis import literal_pattern, unmodeled_name
from kubedev.api.cel.functions import Overload
from kubedev.api.cel.lexer import CompileError, UnmodeledError
from kubedev.api.cel.library import FUNCTIONS, METHODS
from kubedev.api.cel.regex import compile_regex
from kubedev.api.cel.regex_syntax import RegexError
from kubedev.api.cel.syntax import (
    Bind,
    Call,
    Comprehension,
    Expression,
    Ident,
    ListOf,
    Literal,
    MapOf,
    Select,
)
from kubedev.api.cel.types import (
    ANY,
    BOOL,
    DEVICE,
    DYN,
    INT,
    QUANTITY,
    STRING,
    TYPE,
    TYPE_NAMES,
    Type,
    is_assignable,
    join_types,
    list_of,
    map_of,
    optional_of,
    substitute,
    type_of,
)

__all__ = ["type_of_expression"]

OBJECTS: Mapping[str, Mapping[str, Type]] = {
    DEVICE.name: {
        "driver": STRING,
        "attributes": map_of(STRING, map_of(STRING, ANY)),
        "capacity": map_of(STRING, map_of(STRING, QUANTITY)),
    }
}
"""The object types and their fields."""

FUNCTION_NAMES = frozenset((*METHODS, *FUNCTIONS, "_&&_", "_||_", "_?_:_"))

Scope = Mapping[str, Type]


def type_of_expression(node: Expression, scope: Scope) -> Type:
    """Return the type of an expression, given the types of its variables. Raises CompileError."""
    return ANY if unmodeled_name(node) else CHECKS[type(node)](node, scope)


def check_literal(node: Literal, scope: Scope) -> Type:
    return type_of(node.value)


def check_ident(node: Ident, scope: Scope) -> Type:
    if node.name not in scope and node.name not in TYPE_NAMES:
        raise CompileError(f"undeclared reference to '{node.name}' (in container '')", node.at)
    return scope.get(node.name, TYPE)


def check_select(node: Select, scope: Scope) -> Type:
    operand = type_of_expression(node.operand, scope)
    is_optional = operand.name == "optional_type"
    operand = operand.params[0] if is_optional else operand
    if operand.name in OBJECTS:
        fields = OBJECTS[operand.name]
        if node.field not in fields:
            raise CompileError(f"undefined field '{node.field}'", node.at)
        result = fields[node.field]
    elif operand.name == "map":
        result = operand.params[1]
    elif operand.is_dynamic:
        result = DYN
    else:
        raise CompileError(f"type '{operand}' does not support field selection", node.at)
    return BOOL if node.test else optional_of(result) if is_optional or node.optional else result


def check_call(node: Call, scope: Scope) -> Type:
    if node.function not in FUNCTION_NAMES:
        if node.member:
            type_of_expression(node.args[0], scope)  # In `x.f()`, report an error in `x` first.
        raise CompileError(f"undeclared reference to '{node.function}' (in container '')", node.at)
    args = [type_of_expression(arg, scope) for arg in node.args]
    if node.function in ("_&&_", "_||_"):
        for arg, actual in zip(node.args, args, strict=True):
            require_type(actual, BOOL, arg)
        return BOOL
    if node.function == "_?_:_":
        require_type(args[0], BOOL, node.args[0])
        result_type = join_types(args[1], args[2])
        if result_type is None:
            raise no_overload_error(node, args)
        return result_type
    overloads = (METHODS if node.member else FUNCTIONS).get(node.function, [])
    if node.function == "matches" and node.member and (pattern := literal_pattern(node)):
        try:
            with suppress(UnmodeledError):
                compile_regex(pattern.value)
        except RegexError:
            raise CompileError("invalid matches argument", pattern.at) from None
    results = possible_results(overloads, args)
    if not results:
        raise no_overload_error(node, args)
    return results[0] if all(result == results[0] for result in results) else DYN


def possible_results(overloads: Sequence[Overload], args: Sequence[Type]) -> list[Type]:
    """Return the result type of each overload that accepts these arguments."""
    results = []
    for overload in overloads:
        bindings: dict[Type, Type] = {}
        if len(overload.params) == len(args) and all(
            is_assignable(actual, wanted, bindings)
            for actual, wanted in zip(args, overload.params, strict=True)
        ):
            results.append(substitute(overload.result, bindings))
    return results


def no_overload_error(node: Call, args: Sequence[Type]) -> CompileError:
    shown = ", ".join(map(str, args[node.member :]))
    applied = f"{args[0]}.({shown})" if node.member else f"({shown})"
    return CompileError(f"found no matching overload for '{node.function}' applied to '{applied}'", node.at)


def require_type(actual: Type, wanted: Type, node: Expression) -> None:
    """Raise CompileError unless a node's actual type is compatible with the wanted type."""
    if join_types(actual, wanted) is None:
        raise CompileError(f"expected type '{wanted}' but found '{actual}'", node.at)


def check_list(node: ListOf, scope: Scope) -> Type:
    return list_of(common_type(node.items, scope))


def check_map(node: MapOf, scope: Scope) -> Type:
    keys, values = ([entry[side] for entry in node.entries] for side in (0, 1))
    return map_of(common_type(keys, scope), common_type(values, scope))


def common_type(items: Sequence[Expression], scope: Scope) -> Type:
    """Return the common type of the items. Kubernetes doesn't allow mixed types in a list or map literal."""
    common: Type | None = None
    for item in items:
        actual = type_of_expression(item, scope)
        common = (
            actual
            if common is None
            else join_types(common, actual) or raise_mixed_types(item, common, actual)
        )
    return common or DYN


def raise_mixed_types(item: Expression, wanted: Type, actual: Type) -> Type:
    raise CompileError(f"expected type '{wanted}' but found '{actual}'", item.at)


def check_comprehension(node: Comprehension, scope: Scope) -> Type:
    range_type = type_of_expression(node.range, scope)
    if range_type.name not in ("list", "map") and not range_type.is_dynamic:
        raise CompileError(
            f"expression of type '{range_type}' cannot be range of a comprehension (must be list, map, or dynamic)",
            node.range.at,
        )
    item = DYN if range_type.is_dynamic else range_type.params[0]
    inner_scope = {**scope, node.variable: item}
    if node.second_variable:
        key, value = (DYN, DYN) if range_type.is_dynamic else (INT, *range_type.params)[-2:]
        inner_scope |= {node.variable: key, node.second_variable: value}
    if node.test is not None:
        require_type(type_of_expression(node.test, inner_scope), BOOL, node.test)
    if node.transform is not None:
        return list_of(type_of_expression(node.transform, inner_scope))
    return list_of(item) if node.macro == "filter" else BOOL


def check_bind(node: Bind, scope: Scope) -> Type:
    return type_of_expression(node.body, {**scope, node.name: type_of_expression(node.value, scope)})


CHECKS: Mapping[type, Callable[[Any, Scope], Type]] = {
    Literal: check_literal,
    Ident: check_ident,
    Select: check_select,
    Call: check_call,
    ListOf: check_list,
    MapOf: check_map,
    Comprehension: check_comprehension,
    Bind: check_bind,
}
"""The checker for each kind of node."""
