"""Compile device selectors and evaluate them for a device.

A selector is a CEL (Common Expression Language) expression, such as `device.driver == "gpu.example.com"`.

The messages of CompileError and EvaluationError are Kubernetes' own.

Go source: `k8s.io/dynamic-resource-allocation/cel/compile.go: CompileCELExpression, DeviceMatches`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import accumulate
from typing import Any

from kubedev.api.cel.analysis import depth_of, estimate_cost, unmodeled_parts
from kubedev.api.cel.checker import type_of_expression
from kubedev.api.cel.evaluation import COST_EXCEEDED, evaluate_expression
from kubedev.api.cel.functions import MAX_COST, EvaluationError
from kubedev.api.cel.lexer import CompileError, UnmodeledError, tokens
from kubedev.api.cel.semver import Semver
from kubedev.api.cel.syntax import RECURSION_LIMIT, Expression, parse
from kubedev.api.cel.types import ANY, BOOL, DEVICE, type_of
from kubedev.api.types.resource_slices import BasicDevice, DeviceAttribute

__all__ = ["DeviceValue", "Selector", "compile_selector", "view_of"]

DeviceValue = Mapping[str, Any]
"""The value of the `device` variable."""
TOO_DEEP = f"expression recursion limit exceeded: {RECURSION_LIMIT}"
VERY_DEEP = "a very deeply nested expression"


class Domains(dict[str, dict[str, Any]]):
    """Attributes or capacities by domain. Looking up an unknown domain gives an empty map instead of an error."""

    default: Mapping[str, Any] = {}


@dataclass(frozen=True, slots=True)
class Selector:
    """A compiled expression.

    `unmodeled` names the parts of it that kubedev can't evaluate. `tree` is its syntax tree, or None if kubedev
    can't even parse it.

    Kubernetes estimates how much work an expression takes to evaluate, and rejects expensive ones. `cost` is a lower
    bound for that estimate.
    """

    expression: str
    tree: Expression | None = field(repr=False)
    unmodeled: tuple[str, ...] = ()
    cost: int = 0

    @property
    def is_too_expensive(self) -> bool:
        """Whether the API server would certainly reject the expression because of its cost."""
        return self.cost > MAX_COST

    def matches(self, view: DeviceValue) -> bool:
        """Return whether a device matches. Use `view_of` to convert the device first. Go: `DeviceMatches`.

        Raises EvaluationError if the evaluation would fail in Kubernetes too, and LimitError if it takes too long.
        Raises UnmodeledError if the result depends on a part of CEL that kubedev doesn't support.
        """
        if self.tree is None:
            raise UnmodeledError(self.unmodeled[0])
        if self.is_too_expensive:
            raise EvaluationError(COST_EXCEEDED)
        try:
            result = evaluate_expression(self.tree, {"device": view})
        except RecursionError:
            raise UnmodeledError(VERY_DEEP) from None
        if not isinstance(result, bool):
            name = type_of(result).name
            reason = f"type conversion error from '{name}' to 'bool'"
            if isinstance(result, str):
                reason = "unsupported native conversion from string to 'bool'"
            raise EvaluationError(f"CEL result of type {name} could not be converted to bool: {reason}")
        return result


@lru_cache(maxsize=256)
def compile_selector(expression: str) -> Selector:
    """Parse and check an expression. Raises CompileError if Kubernetes would reject it. Go: `CompileCELExpression`."""
    try:
        tree = parse(expression)
        if depth_of(tree) > RECURSION_LIMIT:
            raise CompileError(TOO_DEEP)
        result_type = type_of_expression(tree, {"device": DEVICE})
        selector = Selector(
            expression, tree, tuple(dict.fromkeys(unmodeled_parts(tree))), estimate_cost(tree)
        )
    except UnmodeledError as error:
        return Selector(expression, None, (str(error),))
    except RecursionError:  # Python's stack can run out before CEL's limit is reached
        levels = ((token.kind in "([{") - (token.kind in ")]}") for token in tokens(expression))
        if max(accumulate(levels)) > RECURSION_LIMIT:
            raise CompileError(TOO_DEEP) from None
        return Selector(expression, None, (VERY_DEEP,))
    if result_type not in (BOOL, ANY) and not (result_type.is_dynamic and selector.unmodeled):
        raise CompileError(f"must evaluate to bool or the unknown type, not {result_type}")
    return selector


def view_of(driver: str, device: BasicDevice) -> DeviceValue:
    """Return the value of the `device` variable. Raises EvaluationError if an attribute is invalid."""
    attributes = {name: attribute_value(name, attribute) for name, attribute in device.attributes.items()}
    return {
        "driver": driver,
        "attributes": group_by_domain(attributes, driver),
        "capacity": group_by_domain(device.capacity, driver),
    }


def attribute_value(name: str, attribute: DeviceAttribute) -> Any:
    """Convert an attribute to a CEL value, or raise EvaluationError. Go: `getAttributeValue`."""
    if not attribute.kind:
        raise EvaluationError(f"attribute {name}: unsupported attribute value")
    if attribute.kind != "version":
        return attribute.value
    try:
        return Semver.parse(str(attribute.value))
    except ValueError as error:
        raise EvaluationError(f"attribute {name}: parse semantic version: {error}") from None


def group_by_domain(values: Mapping[str, Any], driver: str) -> Domains:
    """Turn `{"domain/name": value}` into `{"domain": {"name": value}}`. The default domain is the driver's name."""
    domains = Domains()
    for name, value in values.items():
        domain, short_name = split_qualified_name(name, driver)
        domains.setdefault(domain, {})[short_name] = value
    return domains


def split_qualified_name(name: str, driver: str) -> tuple[str, str]:
    """Split `domain/name` into its two parts. The domain defaults to the driver's name. Go: `parseQualifiedName`."""
    domain, slash, short = name.partition("/")
    return (domain, short) if slash else (driver, name)
