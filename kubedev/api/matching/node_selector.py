"""Parse a pod's nodeSelector and node affinity, and match them against nodes.

Go source: `k8s.io/component-helpers/scheduling/corev1/nodeaffinity/nodeaffinity.go`.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from kubedev.api.gocompat.text import quote
from kubedev.api.matching.label_selector import (
    EVERYTHING,
    Requirement,
    Selector,
    SelectorError,
    from_labels,
    go_strings,
    new_requirement,
)
from kubedev.api.objects import Node, Pod
from kubedev.api.selectors import NodeSelectorRequirement, NodeSelectorTerm, PreferredSchedulingTerm

__all__ = [
    "PreferredTerm",
    "RequiredNodeAffinity",
    "Term",
    "parse_node_selector",
    "parse_preferred_terms",
    "parse_required_terms",
    "required_node_affinity",
]

OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt")
FIELD_OPERATORS = ("In", "NotIn")


@dataclass(frozen=True, slots=True)
class Term:
    """A parsed nodeSelectorTerm, whose conditions must all be met. If it is invalid, `errors` says why."""

    labels: Selector = EVERYTHING
    fields: tuple[Requirement, ...] = ()
    errors: tuple[str, ...] = ()

    def matches(self, node: Node) -> bool:
        """Return whether a node's labels and name satisfy the term. An invalid term matches no node."""
        if self.errors or not self.labels.matches(node.labels):
            return False
        if not self.fields or not node.name:
            return True
        fields = {"metadata.name": node.name}
        return all((fields.get(f.key, "") in f.values) == (f.operator == "In") for f in self.fields)


@dataclass(frozen=True, slots=True)
class PreferredTerm:
    """A term, and the weight that it adds to the score of a matching node."""

    term: Term
    weight: int


@dataclass(frozen=True, slots=True)
class RequiredNodeAffinity:
    """A pod's nodeSelector and required node affinity. `terms` is None if the pod has no required affinity."""

    node_selector: Selector = EVERYTHING
    terms: tuple[Term, ...] | None = None

    def matches(self, node: Node) -> bool:
        """Return whether a node matches the nodeSelector and, if there is an affinity, at least one of its terms."""
        if not self.node_selector.matches(node.labels):
            return False
        return self.terms is None or any(term.matches(node) for term in self.terms)


def required_node_affinity(pod: Pod) -> RequiredNodeAffinity:
    """Parse a pod's nodeSelector and required node affinity.

    This function doesn't raise an error for an invalid term. Such a term simply matches no node.
    """
    affinity = pod.affinity.node_affinity if pod.affinity else None
    required = affinity.required if affinity else None
    return RequiredNodeAffinity(
        from_labels(pod.node_selector or {}),
        None if required is None else parse_required_terms(required),
    )


def parse_required_terms(terms: Sequence[NodeSelectorTerm]) -> tuple[Term, ...]:
    """Parse required terms. Empty terms are left out, because they match no node."""
    return tuple(
        _parse_term(term, f"nodeSelectorTerms[{i}]") for i, term in enumerate(terms) if not _is_empty(term)
    )


def parse_node_selector(terms: Sequence[NodeSelectorTerm]) -> tuple[Term, ...]:
    """Parse the terms of a node selector, and raise SelectorError if any of them is invalid. Go: `NewNodeSelector`."""
    parsed = parse_required_terms(terms)
    if errors := [error for term in parsed for error in term.errors]:
        raise SelectorError(errors)
    return parsed


def parse_preferred_terms(terms: Sequence[PreferredSchedulingTerm]) -> tuple[PreferredTerm, ...]:
    """Parse preferred terms, leaving out those that are empty or have a weight of 0.

    If any terms are invalid, this raises a single SelectorError that lists all of their problems.
    """
    parsed = tuple(
        PreferredTerm(_parse_term(term.preference, f"[{i}]"), term.weight)
        for i, term in enumerate(terms)
        if term.weight != 0 and not _is_empty(term.preference)
    )
    if errors := [error for preferred in parsed for error in preferred.term.errors]:
        raise SelectorError(errors)
    return parsed


def _is_empty(term: NodeSelectorTerm) -> bool:
    return not term.match_expressions and not term.match_fields


def _parse_term(term: NodeSelectorTerm, path: str) -> Term:
    labels, label_errors = _parse(term.match_expressions, f"{path}.matchExpressions", _label_requirement)
    fields, field_errors = _parse(term.match_fields, f"{path}.matchFields", _field_requirement)
    return Term(Selector(labels), fields, label_errors + field_errors)


def _parse(
    requirements: Sequence[NodeSelectorRequirement],
    path: str,
    parse_one: Callable[[NodeSelectorRequirement, str], Requirement],
) -> tuple[tuple[Requirement, ...], tuple[str, ...]]:
    parsed: list[Requirement] = []
    errors: list[str] = []
    for i, requirement in enumerate(requirements):
        try:
            parsed.append(parse_one(requirement, f"{path}[{i}]"))
        except SelectorError as error:
            errors += error.errors
    return tuple(parsed), tuple(errors)


def _label_requirement(requirement_spec: NodeSelectorRequirement, path: str) -> Requirement:
    _check_operator(requirement_spec, OPERATORS, path)
    return new_requirement(requirement_spec.key, requirement_spec.operator, requirement_spec.values, path)


def _field_requirement(requirement_spec: NodeSelectorRequirement, path: str) -> Requirement:
    _check_operator(requirement_spec, FIELD_OPERATORS, path)
    if len(requirement_spec.values) != 1:
        raise SelectorError(
            [f"{path}.values: Invalid value: {go_strings(requirement_spec.values)}: must have one element"]
        )
    return Requirement(requirement_spec.key, requirement_spec.operator, requirement_spec.values)


def _check_operator(requirement_spec: NodeSelectorRequirement, supported: tuple[str, ...], path: str) -> None:
    if requirement_spec.operator not in supported:
        names = ", ".join(f'"{name}"' for name in supported)
        raise SelectorError(
            [
                f"{path}.operator: Unsupported value: {quote(requirement_spec.operator)}: supported values: {names}"
            ]
        )
