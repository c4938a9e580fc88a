"""Parse label selectors and match them against labels.

Selectors are validated when they are parsed, so matching never raises an error. The error messages for an invalid
selector are the same as in Kubernetes.

Go source: `k8s.io/apimachinery/pkg/labels/selector.go`.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache

from kubedev._errors import KubedevError
from kubedev.api.gocompat.text import quote
from kubedev.api.names import label_value_problems, qualified_name_problems
from kubedev.api.selectors import LabelSelector

__all__ = [
    "EVERYTHING",
    "NOTHING",
    "Requirement",
    "Selector",
    "SelectorError",
    "from_label_selector",
    "from_labels",
    "go_strings",
    "join_errors",
    "label_value_problems",
    "new_requirement",
]

Labels = Mapping[str, str]

INTEGER = r"[+-]?0*[0-9]{1,19}"
WRONG_NUMBER_OF_VALUES = {
    "In": "for 'in', 'notin' operators, values set can't be empty",
    "NotIn": "for 'in', 'notin' operators, values set can't be empty",
    "Exists": "values set must be empty for exists and does not exist",
    "DoesNotExist": "values set must be empty for exists and does not exist",
    "Gt": "for 'Gt', 'Lt' operators, exactly one value is required",
    "Lt": "for 'Gt', 'Lt' operators, exactly one value is required",
}
LABEL_SELECTOR_OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist")


class SelectorError(KubedevError, ValueError):
    """An invalid selector. `errors` has one message for each problem, in field order."""

    def __init__(self, errors: Iterable[str]) -> None:
        self.errors = tuple(dict.fromkeys(errors))
        super().__init__(join_errors(self.errors))


@dataclass(frozen=True, slots=True)
class Requirement:
    """A condition on the label `key`. The operator is In, NotIn, Exists, DoesNotExist, Gt, or Lt."""

    key: str
    operator: str
    values: tuple[str, ...] = ()

    def matches(self, labels: Labels) -> bool:
        """Return whether the labels meet the condition. A missing label satisfies NotIn."""
        value = labels.get(self.key)
        if self.operator == "In":
            return value in self.values
        if self.operator == "NotIn":
            return value not in self.values
        if self.operator in ("Exists", "DoesNotExist"):
            return (value is None) == (self.operator == "DoesNotExist")
        number, bound = parse_int(value or ""), parse_int(self.values[0])
        if number is None or bound is None:
            return False
        return number > bound if self.operator == "Gt" else number < bound


@dataclass(frozen=True, slots=True)
class Selector:
    """Requirements that must all be met.

    A selector without requirements matches all labels. If `nothing` is true, the selector never matches.
    """

    requirements: tuple[Requirement, ...] = ()
    nothing: bool = False

    @property
    def is_empty(self) -> bool:
        """Whether the selector has no requirements, and so matches everything."""
        return not self.requirements and not self.nothing

    def matches(self, labels: Labels) -> bool:
        """Return whether the labels meet every requirement."""
        if self.nothing:
            return False
        for requirement in self.requirements:  # noqa: SIM110 - runs for every pod, and all() is twice as slow
            if not requirement.matches(labels):
                return False
        return True

    def with_requirements(self, requirements: Sequence[Requirement]) -> "Selector":
        """Return a selector with more requirements. A selector that matches nothing is returned unchanged."""
        return self if self.nothing else Selector((*self.requirements, *requirements))


EVERYTHING = Selector()
NOTHING = Selector(nothing=True)


def from_labels(labels: Labels) -> Selector:
    """Return a selector that requires all of these labels, without validating them. Go: `SelectorFromSet`."""
    return Selector(tuple(Requirement(key, "In", (value,)) for key, value in sorted(labels.items())))


def from_label_selector(selector: LabelSelector | None) -> Selector:
    """Parse a manifest's labelSelector, or raise SelectorError.

    None matches nothing, and an empty selector matches everything.

    Go: `k8s.io/apimachinery/pkg/apis/meta/v1/helpers.go: LabelSelectorAsSelector`.
    """
    if selector is None:
        return NOTHING
    requirements = [
        new_requirement(key, "In", (value,)) for key, value in sorted(selector.match_labels.items())
    ]
    for expression in selector.match_expressions:
        if expression.operator not in LABEL_SELECTOR_OPERATORS:
            raise SelectorError([f"{quote(expression.operator)} is not a valid label selector operator"])
        requirements.append(new_requirement(expression.key, expression.operator, expression.values))
    return Selector(tuple(requirements))


@lru_cache(maxsize=4096)
def new_requirement(key: str, operator: str, values: tuple[str, ...], path: str = "") -> Requirement:
    """Validate a key and its values, and return the requirement. The caller must have checked the operator.

    Raises SelectorError with one message for each problem. `path` is the requirement's position in the manifest,
    and is used as the prefix of those messages.

    Go: `k8s.io/apimachinery/pkg/labels/selector.go: NewRequirement`.
    """
    prefix = f"{path}." if path else ""
    errors = []
    if problems := qualified_name_problems(key):
        errors.append(f"{prefix}key: Invalid value: {quote(key)}: {'; '.join(problems)}")
    if not has_valid_value_count(operator, len(values)):
        errors.append(
            f"{prefix}values: Invalid value: {go_strings(values)}: {WRONG_NUMBER_OF_VALUES[operator]}"
        )
    if operator in ("Gt", "Lt"):
        errors += [
            f"{prefix}values[{i}]: Invalid value: {quote(value)}: "
            "for 'Gt', 'Lt' operators, the value must be an integer"
            for i, value in enumerate(values)
            if parse_int(value) is None
        ]
    for i, value in enumerate(values):
        if problems := label_value_problems(value):
            errors.append(f"{prefix}values[{i}][{key}]: Invalid value: {quote(value)}: {'; '.join(problems)}")
    if errors:
        raise SelectorError(errors)
    return Requirement(key, operator, values)


def has_valid_value_count(operator: str, number: int) -> bool:
    if operator in ("In", "NotIn"):
        return number > 0
    return number == (1 if operator in ("Gt", "Lt") else 0)


def parse_int(text: str) -> int | None:
    """Parse an int64 like Go's `strconv.ParseInt`, or return None. Unlike `int`, it rejects spaces and `_`."""
    if not re.fullmatch(INTEGER, text):
        return None
    number = int(text)
    return number if -(2**63) <= number < 2**63 else None


def join_errors(errors: Sequence[str]) -> str:
    """Join error messages the way that Go prints an aggregate error."""
    return errors[0] if len(errors) == 1 else f"[{', '.join(errors)}]"


def go_strings(texts: Sequence[str]) -> str:
    """Format a list of strings like Go's `%#v`."""
    return f"[]string{{{', '.join(map(quote, texts))}}}"
