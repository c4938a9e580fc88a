"""The NodeAffinity plugin, which matches a node's labels and name against the pod's node selector and affinity.

Go source: `pkg/scheduler/framework/plugins/nodeaffinity/node_affinity.go`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from kubedev.api.matching.label_selector import SelectorError
from kubedev.api.matching.node_selector import (
    PreferredTerm,
    RequiredNodeAffinity,
    Term,
    parse_preferred_terms,
    parse_required_terms,
    required_node_affinity,
)
from kubedev.api.objects import Pod
from kubedev.api.selectors import NodeAffinity as NodeAffinityRules
from kubedev.api.selectors import NodeSelectorTerm
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.score_helpers import Score, default_normalize
from kubedev.scheduler.status import SUCCESS, Code, Status

__all__ = ["NodeAffinity"]

_ADDED_AFFINITY_REASON = "node(s) didn't match scheduler-enforced node affinity"
_POD_AFFINITY_REASON = "node(s) didn't match Pod's node affinity/selector"


@dataclass(frozen=True, slots=True)
class NodeAffinity:
    """Filter nodes by the pod's nodeSelector and required affinity, and score them by its preferred affinity.

    `added_required` and `added_preferred` hold the affinity that the scheduler configuration adds to every pod. Use
    `with_added_affinity` to set them.
    """

    added_required: tuple[Term, ...] | None = None
    added_preferred: tuple[PreferredTerm, ...] | None = None
    name: str = "NodeAffinity"

    @classmethod
    def with_added_affinity(cls, added: NodeAffinityRules) -> "NodeAffinity":
        """Build the plugin from `NodeAffinityArgs.addedAffinity`. Raises SelectorError if the affinity is invalid."""
        required = None if added.required is None else parse_required_terms(added.required)
        if errors := [error for term in required or () for error in term.errors]:
            raise SelectorError(errors)
        return cls(required, parse_preferred_terms(added.preferred) if added.preferred else None)

    def pre_filter(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[RequiredNodeAffinity, Status, frozenset[str] | None]:
        """Parse the pod's requirements. If they allow only nodes with certain names, return those names too."""
        required = required_node_affinity(pod)
        if required.terms is None and self.added_required is None and pod.node_selector is None:
            return required, Status(Code.SKIP), None
        affinity = pod.affinity.node_affinity if pod.affinity else None
        names = _node_names(affinity.required) if affinity and affinity.required else None
        if names is not None and not names:
            conflict = Status(
                Code.UNSCHEDULABLE_AND_UNRESOLVABLE, ("pod affinity terms conflict",), self.name
            )
            return required, conflict, None
        return required, SUCCESS, names

    def filter(self, state: RequiredNodeAffinity, pod: Pod, node_info: NodeInfo) -> Status:
        """Filter out the node unless it matches both the configuration's added affinity and the pod's requirements."""
        node = node_info.node
        if self.added_required is not None and not any(term.matches(node) for term in self.added_required):
            return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (_ADDED_AFFINITY_REASON,), self.name)
        if not state.matches(node):
            return Status(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, (_POD_AFFINITY_REASON,), self.name)
        return SUCCESS

    def pre_score(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[tuple[PreferredTerm, ...], Status]:
        """Collect the preferred terms from the configuration and then from the pod. An invalid term is an error."""
        affinity = pod.affinity.node_affinity if pod.affinity else None
        from_pod, added = affinity.preferred if affinity else None, self.added_preferred
        if from_pod is None and added is None:
            return (), Status(Code.SKIP)
        try:
            return (added or ()) + parse_preferred_terms(from_pod or ()), SUCCESS
        except SelectorError as error:
            return (), Status(Code.ERROR, (str(error),), self.name)

    def score(self, state: tuple[PreferredTerm, ...], pod: Pod, node_info: NodeInfo) -> Score:
        """Add up the weights of the terms that the node matches.

        The matching terms are stored in the result's `why` field, so that kubedev can explain the score.
        """
        matching = tuple(preferred for preferred in state if preferred.term.matches(node_info.node))
        return Score(sum(preferred.weight for preferred in matching), matching)

    def normalize(self, state: tuple[PreferredTerm, ...], scores: Mapping[str, int]) -> dict[str, int]:
        """Scale the scores so that the highest becomes 100."""
        return default_normalize(scores)


def _node_names(terms: Sequence[NodeSelectorTerm]) -> frozenset[str] | None:
    """Return the node names that the terms allow, or None if some term accepts a node with any name."""
    names: frozenset[str] = frozenset()
    for term in terms:
        by_name = [
            frozenset(field.values)
            for field in term.match_fields
            if field.key == "metadata.name" and field.operator == "In"
        ]
        if not by_name:
            return None
        names |= frozenset.intersection(*by_name)
    return names if terms else None
