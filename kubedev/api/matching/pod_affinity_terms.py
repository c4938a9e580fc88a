"""Parse the terms of pod affinity and anti-affinity, and match them against pods.

Go source: `pkg/scheduler/framework/types.go: AffinityTerm, NewPodInfo`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache

from kubedev.api.immutable import IdentityKey
from kubedev.api.matching.label_selector import (
    NOTHING,
    Selector,
    SelectorError,
    from_label_selector,
    join_errors,
)
from kubedev.api.objects import Pod
from kubedev.api.selectors import Affinity, PodAffinity, PodAffinityTerm

__all__ = [
    "NO_TERMS",
    "AffinityTerm",
    "AffinityTerms",
    "NamespaceLabels",
    "matches_all",
    "parse_affinity_terms",
]

NamespaceLabels = Mapping[str, Mapping[str, str]]
"""The labels of each namespace, by namespace name."""


@dataclass(frozen=True, slots=True)
class AffinityTerm:
    """A parsed term, which selects pods by namespace and labels. Only a preferred term has a `weight`."""

    topology_key: str
    selector: Selector
    namespaces: frozenset[str]
    namespace_selector: Selector
    weight: int = 0

    def matches(self, pod: Pod, namespace_labels: Mapping[str, str] | None = None) -> bool:
        """Return whether the term selects a pod.

        `namespace_labels` are the labels of the pod's namespace. They aren't needed if this term came from
        `with_namespaces`, because that method has already applied the namespace selector.
        """
        if pod.namespace in self.namespaces or self.namespace_selector.matches(namespace_labels or {}):
            return self.selector.matches(pod.labels)
        return False

    def with_namespaces(self, namespaces: NamespaceLabels) -> "AffinityTerm":
        """Replace the namespace selector with the names of the namespaces that it matches.

        An empty selector matches every namespace, so it is left unchanged.

        Go: `plugins/interpodaffinity/plugin.go: mergeAffinityTermNamespacesIfNotEmpty`.
        """
        if self.namespace_selector.is_empty or self.namespace_selector.nothing:
            return self
        chosen = {name for name, labels in namespaces.items() if self.namespace_selector.matches(labels)}
        return replace(self, namespaces=self.namespaces | chosen, namespace_selector=NOTHING)


@dataclass(frozen=True, slots=True)
class AffinityTerms:
    """All of a pod's terms, in four lists. If one term is invalid, its whole list is empty and `errors` says why."""

    required_affinity: tuple[AffinityTerm, ...] = ()
    required_anti_affinity: tuple[AffinityTerm, ...] = ()
    preferred_affinity: tuple[AffinityTerm, ...] = ()
    preferred_anti_affinity: tuple[AffinityTerm, ...] = ()
    errors: tuple[str, ...] = ()

    @property
    def error(self) -> str:
        """All the errors, joined into one message."""
        return join_errors(self.errors)

    def with_namespaces(self, namespaces: NamespaceLabels) -> "AffinityTerms":
        """Resolve every term's namespace selector to names.

        The scheduler does this for the pod that it is scheduling.
        """

        if self is NO_TERMS:
            return self

        def merge(terms: Sequence[AffinityTerm]) -> tuple[AffinityTerm, ...]:
            return tuple(term.with_namespaces(namespaces) for term in terms)

        return AffinityTerms(
            merge(self.required_affinity),
            merge(self.required_anti_affinity),
            merge(self.preferred_affinity),
            merge(self.preferred_anti_affinity),
        )


NO_TERMS = AffinityTerms()


def matches_all(terms: Sequence[AffinityTerm], pod: Pod) -> bool:
    """Return whether there is at least one term, and every term selects the pod.

    Go: `pkg/scheduler/framework/plugins/interpodaffinity/filtering.go: podMatchesAllAffinityTerms`.
    """
    return bool(terms) and all(term.matches(pod) for term in terms)


def parse_affinity_terms(pod: Pod) -> AffinityTerms:
    """Parse all of a pod's affinity and anti-affinity terms."""
    return NO_TERMS if pod.affinity is None else _terms(IdentityKey(pod.affinity), pod.namespace)


@lru_cache(maxsize=1024)  # called often, and pods from the same template share their affinity
def _terms(affinity_key: IdentityKey[Affinity], namespace: str) -> AffinityTerms:
    affinity = affinity_key.value.pod_affinity or PodAffinity()
    anti_affinity = affinity_key.value.pod_anti_affinity or PodAffinity()
    errors: list[str] = []

    def parse(name: str, terms: Sequence[tuple[PodAffinityTerm, int]]) -> tuple[AffinityTerm, ...]:
        try:
            return tuple(_parse(namespace, term, weight) for term, weight in terms)
        except SelectorError as error:
            errors.append(f"{name}: {error}")
            return ()

    return AffinityTerms(
        parse("requiredAffinityTerms", [(term, 0) for term in affinity.required]),
        parse("requiredAntiAffinityTerms", [(term, 0) for term in anti_affinity.required]),
        parse("preferredAffinityTerms", [(p.pod_affinity_term, p.weight) for p in affinity.preferred]),
        parse(
            "preferredAntiAffinityTerms", [(p.pod_affinity_term, p.weight) for p in anti_affinity.preferred]
        ),
        tuple(errors),
    )


def _parse(namespace: str, term: PodAffinityTerm, weight: int) -> AffinityTerm:
    own_namespace_only = not term.namespaces and term.namespace_selector is None
    return AffinityTerm(
        topology_key=term.topology_key,
        selector=from_label_selector(term.label_selector),
        namespaces=frozenset((namespace,) if own_namespace_only else term.namespaces),
        namespace_selector=from_label_selector(term.namespace_selector),
        weight=weight,
    )
