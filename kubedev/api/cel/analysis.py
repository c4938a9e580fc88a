"""Analyze a CEL (Common Expression Language) expression without evaluating it.

This module finds:

- The expression's *depth*, which is how deeply it is nested.
- Its *cost*, which is Kubernetes' estimate of how much work it takes to evaluate.
- Its *unmodeled* parts, which are the features that Kubernetes supports but kubedev doesn't.
- The attributes, capacities and drivers that it names.

A `node` here is a node of the expression's syntax tree.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress

from kubedev.api.cel.lexer import UnmodeledError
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

__all__ = ["depth_of", "estimate_cost", "literal_pattern", "unmodeled_name", "unmodeled_parts"]

# The unmodeled functions and methods. Kubernetes has them, so using one isn't a compile error.
# Go: `k8s.io/apiserver/pkg/cel/environment/base.go`.
_FUNCTIONS = """
    bytes timestamp duration url isURL ip isIP cidr isCIDR ip.isCanonical strings.quote lists.range
    optional.ofNonZeroValue optional.unwrap
"""
_METHODS = """
    format validate first last unwrapOpt slice flatten sort sortBy distinct reverse includes
    transformList transformMap transformMapEntry
    getFullYear getMonth getDate getDayOfMonth getDayOfWeek getDayOfYear getHours getMinutes getSeconds
    getMilliseconds getScheme getHost getHostname getPort getEscapedPath getQuery
    family isUnspecified isLoopback isLinkLocalMulticast isLinkLocalUnicast isGlobalUnicast
    containsIP containsCIDR ip masked prefixLength
"""
UNMODELED_FUNCTIONS, UNMODELED_METHODS = frozenset(_FUNCTIONS.split()), frozenset(_METHODS.split())
MAX_ENTRIES = 32
"""When Kubernetes estimates the cost, it assumes that a device has this many attributes or capacities."""


def unmodeled_name(node: Expression) -> str:
    """If the node is a call or field that Kubernetes has but kubedev doesn't, return its name. Otherwise, return ""."""
    if isinstance(node, Call):
        unmodeled_names = UNMODELED_METHODS if node.member else UNMODELED_FUNCTIONS
        if node.function in unmodeled_names or node.function.startswith("format."):
            return f"{node.function}()"
    elif isinstance(node, Select) and node.field == "allowMultipleAllocations" and _is_device(node.operand):
        return "device.allowMultipleAllocations"
    return ""


def literal_pattern(node: Expression) -> Literal | None:
    """If the node calls `matches`, `find` or `findAll` with a string literal, return that literal. Otherwise, None."""
    if isinstance(node, Call) and node.function in ("matches", "find", "findAll") and len(node.args) > 1:
        pattern = node.args[1]
        if isinstance(pattern, Literal) and isinstance(pattern.value, str):
            return pattern
    return None


def unmodeled_parts(node: Expression) -> Iterator[str]:
    """Yield the name of everything in an expression that kubedev can't evaluate."""
    if name := unmodeled_name(node):
        yield name
    if pattern := literal_pattern(node):
        try:
            with suppress(RegexError):
                compile_regex(pattern.value)
        except UnmodeledError as error:
            yield str(error)
    for child in _children(node):
        yield from unmodeled_parts(child)


def device_properties(
    node: Expression, variables: Mapping[str, tuple[str, ...]] | None = None
) -> Iterator[tuple[str, str, str]]:
    """Yield ("attributes" or "capacity", domain, name) for each property that an expression reads by its name."""
    variables = variables or {}
    match _path_of(node, variables):
        case ("device", "attributes" | "capacity" as group, domain, name):
            yield group, domain, name
    for child in _children(node):
        if isinstance(node, Bind) and child is node.body:
            yield from device_properties(child, {**variables, node.name: _path_of(node.value, variables)})
        else:
            yield from device_properties(child, variables)


def _path_of(node: Expression, variables: Mapping[str, tuple[str, ...]]) -> tuple[str, ...]:
    """Return the keys in a chain of lookups such as `a.b["c"]`. `variables` has those of each `cel.bind`."""
    match node:
        case Ident():
            return variables.get(node.name, (node.name,))
        case Select():
            return (*_path_of(node.operand, variables), node.field)
        case Call(function="_[_]" | "_[?_]", args=(operand, Literal(value=str(key)))):
            return (*_path_of(operand, variables), key)
    return ("",)


def compared_drivers(node: Expression) -> Iterator[str]:
    """Yield each name in a comparison such as `device.driver == "gpu.example.com"`."""
    if isinstance(node, Call) and node.function == "_==_":
        for first, second in (node.args, node.args[::-1]):
            if _path_of(first, {}) == ("device", "driver") and isinstance(second, Literal):
                yield str(second.value)
    for child in _children(node):
        yield from compared_drivers(child)


def depth_of(node: Expression) -> int:
    """Return the number of levels in an expression's tree."""
    depth, level = 0, [node]
    while level:
        depth, level = depth + 1, [child for parent in level for child in _children(parent)]
    return depth


def estimate_cost(node: Expression) -> int:
    """Return a lower bound for Kubernetes' estimate of an expression's cost. Go: `cel-go/checker/cost.go`.

    A variable or a call costs 1, and a list literal costs 10. Other literals, `==`, `!=`, `&&` and `||` are counted as
    free. Each iteration of a loop costs as much as the loop's body, plus 3 for `all` or 1 for any other loop.
    """
    if isinstance(node, Comprehension):
        body = sum(estimate_cost(part) for part in (node.test, node.transform) if part is not None)
        return estimate_cost(node.range) + _size_of(node.range) * (body + (3 if node.macro == "all" else 1))
    costs = [estimate_cost(child) for child in _children(node)]
    if isinstance(node, Call) and node.function == "_?_:_":
        return costs[0] + max(costs[1:])
    is_operation = isinstance(node, Call) and node.function not in ("_&&_", "_||_", "_==_", "_!=_")
    return sum(costs) + (10 if isinstance(node, ListOf) else is_operation or isinstance(node, Ident))


def _size_of(node: Expression) -> int:
    if isinstance(node, ListOf | MapOf):
        return len(node.items if isinstance(node, ListOf) else node.entries)
    if isinstance(node, Call) and node.function == "_[_]":
        node = node.args[0]
    return MAX_ENTRIES if isinstance(node, Select) and _is_device(node.operand) else 1


def _is_device(node: Expression) -> bool:
    return isinstance(node, Ident) and node.name == "device"


def _children(node: Expression) -> tuple[Expression, ...]:
    match node:
        case Select():
            return (node.operand,)
        case Call():
            return node.args
        case ListOf():
            return node.items
        case MapOf():
            return tuple(side for entry in node.entries for side in entry)
        case Comprehension():
            return tuple(part for part in (node.range, node.test, node.transform) if part is not None)
        case Bind():
            return node.value, node.body
    return ()
