"""Evaluate a CEL (Common Expression Language) expression. Go: `cel-go/interpreter/interpretable.go`.

`&&`, `||`, `exists` and `all` ignore an error in one operand if another operand decides the result. For example,
`1 / 0 == 1 || true` is true.
"""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any

from kubedev.api.cel.analysis import unmodeled_name
from kubedev.api.cel.functions import CostError, EvaluationError, look_up
from kubedev.api.cel.lexer import LimitError, UnmodeledError
from kubedev.api.cel.library import FUNCTIONS, METHODS, optional_entry
from kubedev.api.cel.semver import Semver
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
from kubedev.api.cel.types import TYPE_NAMES, Optional, has_type, type_of

__all__ = ["COST_EXCEEDED", "evaluate_expression"]

Scope = Mapping[str, Any]
"""The variables that an expression can use, by name."""
# These two messages are cel-go's own.
NO_SUCH_OVERLOAD = "no such overload"
COST_EXCEEDED = "operation cancelled: actual cost limit exceeded"
MAX_STEPS = 50_000
"""The maximum number of evaluation steps per device.

Kubernetes allows more, but in Python that many steps would take several seconds.
"""
STEPS_KEY = "@steps"
"""The key under which a scope stores the step counter. It can't clash with a CEL variable, because of the `@`."""


def evaluate_expression(node: Expression, variables: Scope) -> Any:
    """Evaluate an expression that has been type-checked. Raises EvaluationError, UnmodeledError or LimitError.

    UnmodeledError means that the expression uses a part of CEL that Kubernetes supports but kubedev doesn't.
    """
    try:
        return evaluate(node, {**variables, STEPS_KEY: [0]})
    except CostError:
        raise EvaluationError(COST_EXCEEDED) from None


def evaluate(node: Expression, scope: Scope) -> Any:
    """Evaluate a part of an expression."""
    count_steps(scope, 1)
    return EVALUATORS[type(node)](node, scope)


def count_steps(scope: Scope, steps: int) -> None:
    """Add to the step counter, and raise LimitError if it exceeds `MAX_STEPS`."""
    scope[STEPS_KEY][0] += steps
    if scope[STEPS_KEY][0] > MAX_STEPS:
        raise LimitError(f"a selector takes more than {MAX_STEPS:,} steps for one device")


def count_steps_for(scope: Scope, value: Any) -> None:
    """Count the steps that a function may need to process this argument. Larger values cost more."""
    if isinstance(value, str | bytes):
        count_steps(scope, len(value) // 100)
    elif isinstance(value, Optional):
        count_steps_for(scope, value.value)
    elif isinstance(value, tuple | dict):
        count_steps(scope, len(value))
        for item in value.values() if isinstance(value, dict) else value:
            count_steps_for(scope, item)


def evaluate_literal(node: Literal, scope: Scope) -> Any:
    return node.value


def evaluate_ident(node: Ident, scope: Scope) -> Any:
    value = scope[node.name] if node.name in scope else TYPE_NAMES[node.name]
    if isinstance(value, Exception):
        raise value
    return value


def evaluate_select(node: Select, scope: Scope) -> Any:
    if name := unmodeled_name(node):
        raise UnmodeledError(name)
    operand = evaluate(node.operand, scope)
    if node.optional or isinstance(operand, Optional):
        entry = optional_entry(operand, node.field)
        return entry.has_value if node.test else entry
    value, is_present = look_up(node.field, operand) if isinstance(operand, Mapping) else (None, False)
    if node.test:
        return is_present
    if not is_present:
        raise EvaluationError(f"no such key: {node.field}")
    return value


def evaluate_call(node: Call, scope: Scope) -> Any:
    if node.function in ("_&&_", "_||_"):
        return short_circuit((partial(evaluate, side, scope) for side in node.args), node.function == "_||_")
    if node.function == "_?_:_":
        condition = require_bool(evaluate(node.args[0], scope))
        return evaluate(node.args[1 if condition else 2], scope)
    if name := unmodeled_name(node):
        raise UnmodeledError(name)
    args = [evaluate(arg, scope) for arg in node.args[:1]]
    if node.function in ("or", "orValue") and isinstance(args[0], Optional) and args[0].has_value:
        return args[0] if node.function == "or" else args[0].value  # the fallback isn't evaluated
    args += [evaluate(arg, scope) for arg in node.args[1:]]
    if node.function == "@in" and isinstance(args[0], Semver) and is_constant_list(node.args[1]):
        # cel-go turns such a list into a Go map, and looking up a version in it panics.
        raise EvaluationError("internal error: runtime error: hash of unhashable type cel.Semver")
    for arg in args[node.function in ("_[_]", "_[?_]", "size") :]:
        count_steps_for(scope, arg)
    for overload in (METHODS if node.member else FUNCTIONS)[node.function]:
        if len(overload.params) == len(args) and all(map(has_type, args, overload.params)):
            return overload.call(*args)
    raise EvaluationError(NO_SUCH_OVERLOAD)


def is_constant_list(node: Expression) -> bool:
    """Return whether an expression is a list of one or more literals."""
    return isinstance(node, ListOf) and {type(item) for item in node.items} == {Literal}


def require_bool(value: Any) -> bool:
    """Return the value, or raise EvaluationError if it isn't a bool."""
    if not isinstance(value, bool):
        raise EvaluationError(NO_SUCH_OVERLOAD)
    return value


def short_circuit(operands: Iterable[Callable[[], Any]], deciding_value: bool) -> bool:
    """Evaluate the operands of `||` or `&&` until one of them decides the result.

    `deciding_value` is True for `||`, and False for `&&`. If an operand fails, its error is raised only if no other
    operand decides the result.
    """
    error: EvaluationError | UnmodeledError | None = None
    for operand in operands:
        try:
            if require_bool(operand()) is deciding_value:
                return deciding_value
        except EvaluationError as caught:
            error = error or caught
        except UnmodeledError as caught:  # Keep this error, because Kubernetes might not fail at all.
            error = caught
    if error is not None:
        raise error
    return not deciding_value


def evaluate_list(node: ListOf, scope: Scope) -> Any:
    return tuple(evaluate(item, scope) for item in node.items)


def evaluate_map(node: MapOf, scope: Scope) -> Any:
    entries: dict[Any, Any] = {}
    for key, value in node.entries:
        name = evaluate(key, scope)
        if not isinstance(name, str | int | float):
            raise UnmodeledError(f"a map key of type {type_of(name)}")
        if name in entries:
            raise EvaluationError(f"Failed with repeated key: {name}")
        entries[name] = evaluate(value, scope)
    return entries


def evaluate_comprehension(node: Comprehension, scope: Scope) -> Any:
    collection = evaluate(node.range, scope)
    if not isinstance(collection, tuple | Mapping):
        raise EvaluationError(f"got '{type_of(collection).name}', expected iterable type")
    count_steps(scope, len(collection))
    if node.second_variable:
        pairs = enumerate(collection) if isinstance(collection, tuple) else collection.items()
        item_scopes = [{**scope, node.variable: key, node.second_variable: value} for key, value in pairs]
    else:
        item_scopes = [{**scope, node.variable: item} for item in collection]
    if node.macro in ("exists", "all"):
        test = node.test
        assert test is not None
        return short_circuit(
            (partial(evaluate, test, item_scope) for item_scope in item_scopes), node.macro == "exists"
        )
    passed = [
        item_scope
        for item_scope in item_scopes
        if node.test is None or require_bool(evaluate(node.test, item_scope))
    ]
    if node.macro == "exists_one":
        return len(passed) == 1
    if node.transform is None:
        return tuple(item_scope[node.variable] for item_scope in passed)
    return tuple(evaluate(node.transform, item_scope) for item_scope in passed)


def evaluate_bind(node: Bind, scope: Scope) -> Any:
    try:
        value = evaluate(node.value, scope)
    except (EvaluationError, UnmodeledError) as error:
        value = error  # cel-go binds lazily, so this only matters if the variable is used
    return evaluate(node.body, {**scope, node.name: value})


EVALUATORS: Mapping[type, Callable[[Any, Scope], Any]] = {
    Literal: evaluate_literal,
    Ident: evaluate_ident,
    Select: evaluate_select,
    Call: evaluate_call,
    ListOf: evaluate_list,
    MapOf: evaluate_map,
    Comprehension: evaluate_comprehension,
    Bind: evaluate_bind,
}
"""The evaluator for each kind of node."""
