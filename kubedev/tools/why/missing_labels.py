"""Find the labels that a node would need to match a pod's nodeSelector and required node affinity."""

from collections.abc import Mapping

from kubedev.api.immutable import replace
from kubedev.api.matching.label_selector import Requirement
from kubedev.api.matching.node_selector import Term, required_node_affinity
from kubedev.api.objects import Node, Pod

__all__ = ["missing_labels"]


def missing_labels(pod: Pod, node: Node) -> Mapping[str, str]:
    """Return the smallest set of labels that would make the node match the pod.

    The result is empty if the node already matches, or if setting labels can't make it match.
    """
    selected = {
        key: value for key, value in (pod.node_selector or {}).items() if node.labels.get(key) != value
    }
    required = required_node_affinity(pod)
    if required.terms is None:
        return selected
    options = [{**missing_for_term(term, {**node.labels, **selected}), **selected} for term in required.terms]
    working = [
        labels for labels in options if required.matches(replace(node, labels={**node.labels, **labels}))
    ]
    return min(working, key=len, default={})


def describe_mismatch(pod: Pod, node: Node) -> tuple[str, str]:
    """Quote the parts of a pod's nodeSelector and affinity that a node fails, and the node's labels with those keys."""
    required = required_node_affinity(pod)
    unmet = [one for one in required.node_selector.requirements if not one.matches(node.labels)]
    parts, terms = list(map(_format_requirement, unmet)), required.terms or ()
    options = []
    if not any(term.matches(node) for term in terms):
        for term in terms:
            failed = [one for one in term.labels.requirements if not one.matches(node.labels)]
            options.append(" and ".join(map(_format_requirement, failed or term.fields)))
            unmet += failed
    if options := list(dict.fromkeys(filter(None, options))):
        parts.append(f"either {', or '.join(options)}" if len(options) > 1 else options[0])
    keys = dict.fromkeys(one.key for one in unmet if one.key in node.labels)
    return " and ".join(parts), ", ".join(f"{key}={node.labels[key]}" for key in keys)


def _format_requirement(requirement: Requirement) -> str:
    key, operator, values = requirement.key, requirement.operator, requirement.values
    if operator == "In" and len(values) == 1:
        return f"{key}={values[0]}"
    return f"{key} {operator} ({', '.join(values)})" if values else f"{key} {operator}"


def missing_for_term(term: Term, labels: Mapping[str, str]) -> Mapping[str, str]:
    """Return the labels to set for a term's unmet `In` and `Exists` requirements.

    The term may have other requirements, so the caller must check that these labels are enough.
    """
    needed: dict[str, str] = {}
    requirements = term.labels.requirements
    for requirement in requirements:
        key = requirement.key
        if requirement.operator in ("In", "Exists") and not requirement.matches({**labels, **needed}):
            for value in requirement.values or ("",):
                if all(other.matches({key: value}) for other in requirements if other.key == key):
                    needed[key] = value
                    break
    return needed
