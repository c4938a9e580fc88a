"""The API server's admission step, which adds fields to a new pod or rejects the pod.

Service accounts and their token volumes are left out, because the simulator doesn't use them.

Go: `plugin/pkg/admission/{limitranger,priority,defaulttolerationseconds,runtimeclass,namespace/lifecycle}` and
`pkg/registry/core/pod/strategy.go`.
"""

from collections.abc import Collection, Iterable, Sequence
from functools import lru_cache

from kubedev._errors import KubedevError
from kubedev.api.defaults import AdmissionError, resolve_priority
from kubedev.api.field_reader import Fields
from kubedev.api.immutable import IdentityKey, replace
from kubedev.api.objects import Labels, Pod
from kubedev.api.selectors import (
    LabelSelectorRequirement,
    PodAffinity,
    PodAffinityTerm,
    Toleration,
    WeightedPodAffinityTerm,
)
from kubedev.api.types.admission_policies import AdmissionPolicy, LimitRange, RuntimeClass
from kubedev.api.types.cluster_objects import PriorityClass
from kubedev.api.validators.limit_ranges import limit_violations, with_default_resources
from kubedev.api.validators.pods_and_nodes import validate_pod

__all__ = [
    "BUILT_IN_NAMESPACES",
    "NamespaceError",
    "admit_pod",
    "check_namespace",
    "missing_runtime_class",
    "with_default_tolerations",
]

BUILT_IN_NAMESPACES = ("default", "kube-node-lease", "kube-public", "kube-system")
NOT_READY, UNREACHABLE = "node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"
TOLERATION_SECONDS = 300
"""How long a pod stays on an unhealthy node by default (`--default-not-ready-toleration-seconds`)."""


class NamespaceError(KubedevError, ValueError):
    """Raised for an object whose namespace doesn't exist. The message is Kubernetes' own."""


def check_namespace(namespace: str, known: Collection[str]) -> None:
    """Raise NamespaceError unless a namespace is known or built in. Go: `lifecycle/admission.go: Admit`."""
    if namespace not in known and namespace not in BUILT_IN_NAMESPACES:
        raise NamespaceError(f'namespaces "{namespace}" not found')


def admit_pod(pod: Pod, classes: Iterable[AdmissionPolicy], complete: bool = False) -> Pod:
    """Run admission on a pod whose defaults are already set. Raises AdmissionError if the API server would reject it.

    `classes` are the cluster's PriorityClasses, RuntimeClasses, and LimitRanges. A pod that an API server has
    already stored is returned unchanged.

    A missing RuntimeClass is only an error if `complete` is true, because otherwise `classes` may leave out the
    cluster's RuntimeClass objects. Use `missing_runtime_class` to detect that case.
    """
    policies = tuple(classes)
    priorities = [policy for policy in policies if isinstance(policy, PriorityClass)]
    if _is_admitted(pod):
        if any(
            priority_class.name == pod.priority_class_name and priority_class.value != pod.priority
            for priority_class in priorities
        ):
            resolve_priority(pod, priorities)  # the pod and its class disagree, so this raises
        return pod
    ranges = [
        policy for policy in policies if isinstance(policy, LimitRange) and policy.namespace == pod.namespace
    ]
    if ranges:
        pod = _with_limit_ranges(pod, ranges)
    pod = with_default_tolerations(with_affinity_label_keys(resolve_priority(pod, priorities)))
    runtime = _runtime_class_of(pod, policies)
    if complete and runtime is None and (name := _runtime_class_name(pod)):
        raise AdmissionError(f'pod rejected: RuntimeClass "{name}" not found')
    return _with_runtime_class(pod, runtime) if runtime else pod


def missing_runtime_class(pod: Pod, policies: Iterable[AdmissionPolicy]) -> str:
    """Return the name of a new pod's RuntimeClass if it isn't among `policies`. Otherwise return ""."""
    is_resolved = _is_admitted(pod) or _runtime_class_of(pod, policies)
    return "" if is_resolved else _runtime_class_name(pod)


def _is_admitted(pod: Pod) -> bool:
    """Return whether a pod was already admitted. An API server gives every pod a resourceVersion and a priority."""
    return bool(pod.resource_version) and pod.priority is not None


def _runtime_class_name(pod: Pod) -> str:
    return Fields.of(pod.manifest).child("spec").text("runtimeClassName")


def _runtime_class_of(pod: Pod, policies: Iterable[AdmissionPolicy]) -> RuntimeClass | None:
    runtimes = (policy for policy in policies if isinstance(policy, RuntimeClass))
    return next((runtime for runtime in runtimes if runtime.name == _runtime_class_name(pod)), None)


def _with_limit_ranges(pod: Pod, ranges: Sequence[LimitRange]) -> Pod:
    defaulted = with_default_resources(pod, ranges)
    if defaulted != pod and (problems := validate_pod(defaulted)):
        raise AdmissionError(f"{problems[0]} (with the defaults of LimitRange {ranges[0].name})")
    for limit_range in ranges:
        if violations := list(dict.fromkeys(limit_violations(defaulted, limit_range))):
            raise AdmissionError(violations[0] if len(violations) == 1 else f"[{', '.join(violations)}]")
    return defaulted


def _with_runtime_class(pod: Pod, runtime: RuntimeClass) -> Pod:
    """Add a RuntimeClass's overhead, node selector, and tolerations. Go: `setOverhead`, `setScheduling`.

    The error messages are Kubernetes' own.
    """
    if pod.overhead and not runtime.overhead:
        raise AdmissionError(
            "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead"
        )
    if pod.overhead and pod.overhead != runtime.overhead:
        raise AdmissionError("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")
    pod_selector = pod.node_selector or {}
    for key, value in runtime.node_selector.items():
        if pod_selector.get(key, value) != value:
            raise AdmissionError(
                f"conflict: runtimeClass.scheduling.nodeSelector[{key}] = {value}; "
                f"pod.spec.nodeSelector[{key}] = {pod_selector[key]}"
            )
    return replace(
        pod,
        overhead=runtime.overhead,
        node_selector={**runtime.node_selector, **pod_selector} or pod.node_selector,
        tolerations=tuple(dict.fromkeys((*pod.tolerations, *runtime.tolerations))),
    )


def with_default_tolerations(pod: Pod) -> Pod:
    """Add the tolerations that let a pod stay on a not-ready or unreachable node for 300 seconds.

    Each one is added only if the pod doesn't already tolerate that taint.
    """
    tolerations = add_missing_tolerations(IdentityKey(pod.tolerations))
    return replace(pod, tolerations=tolerations) if tolerations is not pod.tolerations else pod


@lru_cache(maxsize=256)  # lets pods from the same template keep sharing their tolerations
def add_missing_tolerations(tolerations_key: IdentityKey[tuple[Toleration, ...]]) -> tuple[Toleration, ...]:
    """Return the tolerations plus any missing default ones. If nothing is missing, return the same tuple."""
    existing = tolerations_key.value
    missing = [
        Toleration(key, "Exists", effect="NoExecute", toleration_seconds=TOLERATION_SECONDS)
        for key in (NOT_READY, UNREACHABLE)
        if not any(t.key in (key, "") and t.effect in ("NoExecute", "") for t in existing)
    ]
    return (*existing, *missing) if missing else existing


def with_affinity_label_keys(pod: Pod) -> Pod:
    """Merge matchLabelKeys and mismatchLabelKeys into the selectors of a pod's affinity terms."""
    affinity = pod.affinity
    if affinity is None or not (affinity.pod_affinity or affinity.pod_anti_affinity):
        return pod

    def merge_keys(part: PodAffinity | None) -> PodAffinity | None:
        return part and PodAffinity(
            tuple(with_label_keys(term, pod.labels) for term in part.required),
            tuple(
                WeightedPodAffinityTerm(
                    weighted.weight, with_label_keys(weighted.pod_affinity_term, pod.labels)
                )
                for weighted in part.preferred
            ),
        )

    pod_affinity, anti_affinity = merge_keys(affinity.pod_affinity), merge_keys(affinity.pod_anti_affinity)
    return replace(
        pod, affinity=replace(affinity, pod_affinity=pod_affinity, pod_anti_affinity=anti_affinity)
    )


def with_label_keys(term: PodAffinityTerm, labels: Labels) -> PodAffinityTerm:
    """Add a requirement to a term's selector for each of its `matchLabelKeys` and `mismatchLabelKeys`.

    The values come from `labels`, which are the pod's own labels. A term without a selector is returned unchanged.

    Go: `pkg/registry/core/pod/strategy.go: applyMatchLabelKeysAndMismatchLabelKeys`.
    """
    if term.label_selector is None:
        return term
    added = tuple(
        LabelSelectorRequirement(key, operator, (labels[key],))
        for operator, keys in (("In", term.match_label_keys), ("NotIn", term.mismatch_label_keys))
        for key in keys
        if key in labels
    )
    expressions = (*term.label_selector.match_expressions, *added)
    return replace(term, label_selector=replace(term.label_selector, match_expressions=expressions))
