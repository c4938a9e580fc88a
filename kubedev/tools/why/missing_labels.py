"""Find the labels that a node would need to match a pod's nodeSelector and required node affinity."""

from collections.abc import Mapping

from kubedev.api.objects import Node, Pod
from kubedev.api.selectors import NodeSelectorTerm

__all__ = ["missing_labels"]


def missing_labels(pod: Pod, node: Node) -> Mapping[str, str]:
    """Return the smallest set of labels that would make the node match the pod.

    The result is empty if the node already matches, or if setting labels can't make it match.
    """
    selected = {
        key: value for key, value in (pod.node_selector or {}).items() if node.labels.get(key) != value
    }
    affinity = pod.affinity.node_affinity if pod.affinity else None
    if affinity is None or affinity.required is None:
        return selected
    options: list[Mapping[str, str]] = [
        needed for term in affinity.required if (needed := missing_for_term(term, node)) is not None
    ]
    return {**sorted(options, key=len)[0], **selected} if options else {}


def missing_for_term(term: NodeSelectorTerm, node: Node) -> Mapping[str, str] | None:
    """Return the labels that the node needs to match one term, or None if setting labels isn't enough."""
    needed: dict[str, str] = {}
    if term.match_fields:
        return None
    for requirement in term.match_expressions:
        value = node.labels.get(requirement.key)
        if requirement.operator == "In":
            if value not in requirement.values:
                needed[requirement.key] = requirement.values[0] if requirement.values else ""
        elif requirement.operator == "Exists":
            if value is None:
                needed[requirement.key] = ""
        elif (
            (requirement.operator == "NotIn" and value in requirement.values)
            or requirement.operator not in ("NotIn", "DoesNotExist")
            or (requirement.operator == "DoesNotExist" and value is not None)
        ):
            return None
    return needed
