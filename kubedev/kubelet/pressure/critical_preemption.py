"""Preemption by the kubelet, which evicts pods when a critical pod doesn't fit on the node.

A critical pod is one that the node needs, such as a static pod or a pod with the priority class `system-node-critical`
(see `is_critical_pod`). The *shortfall* is the amount of each resource that still has to be freed for that pod.

The kubelet avoids evicting pods in the higher QoS classes, so it chooses its victims in three rounds:

1. It assumes that all BestEffort and Burstable pods are gone, and chooses Guaranteed pods for any shortfall that
   remains.
2. It assumes that those victims and all BestEffort pods are gone, and chooses Burstable pods in the same way.
3. It assumes that the victims of the first two rounds are gone, and chooses BestEffort pods in the same way.

Within a round, the kubelet repeatedly picks the pod whose requests come closest to covering the shortfall (see
`distance_of`). Ties go to the smaller memory request, then the smaller CPU request, then the pod that is later in the
list.

Go source: `pkg/kubelet/preemption/preemption.go`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from kubedev._errors import KubedevError
from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.names import CPU, MEMORY, PODS
from kubedev.api.objects import Pod
from kubedev.api.qos import BEST_EFFORT, BURSTABLE, GUARANTEED, get_pod_qos
from kubedev.core.fits import InsufficientResource
from kubedev.kubelet.pressure.critical import is_critical_pod, preemptable
from kubedev.kubelet.pressure.messages import Kill
from kubedev.kubelet.pressure.stats import request_quantity

__all__ = [
    "PREEMPTION_MESSAGE",
    "PREEMPTION_REASON",
    "FailureHandling",
    "PredicateFailure",
    "Preemption",
    "PreemptionChoice",
    "Requirement",
    "handle_admission_failure",
    "pods_to_preempt",
]

PREEMPTION_REASON = "Preempting"
PREEMPTION_MESSAGE = "Preempted in order to admit critical pod"
DISRUPTION_TARGET_MESSAGE = "Pod was preempted by Kubelet to accommodate a critical pod."


@dataclass(frozen=True, slots=True)
class Requirement:
    """An amount of a resource that still has to be freed. CPU is in millicores, and other resources in whole units."""

    resource: str
    quantity: int


@dataclass(frozen=True, slots=True)
class PreemptionChoice:
    """The choice of one victim.

    `missing` is the shortfall before the choice. `distance` is 0 if this pod alone covers the shortfall (see
    `distance_of`).
    """

    pod: Pod
    qos_class: str
    missing: tuple[Requirement, ...]
    distance: float


@dataclass(frozen=True, slots=True)
class Preemption:
    """The result of choosing victims.

    `victims` lists the pods in eviction order, and `choices` lists them in the order they were chosen. `error` is
    set if no set of pods would free enough resources.
    """

    victims: tuple[Pod, ...] = ()
    choices: tuple[PreemptionChoice, ...] = ()
    error: str = ""

    @property
    def kills(self) -> tuple[Kill, ...]:
        """One Kill per victim. Each pod keeps its own termination grace period."""
        return tuple(
            Kill(pod.uid, PREEMPTION_REASON, PREEMPTION_MESSAGE, disruption_target=DISRUPTION_TARGET_MESSAGE)
            for pod in self.victims
        )


@dataclass(frozen=True, slots=True)
class PredicateFailure:
    """A failed scheduler check that isn't about resources, such as node affinity."""

    name: str
    description: str


@dataclass(frozen=True, slots=True)
class FailureHandling:
    """The result of `handle_admission_failure`.

    If preemption doesn't apply, `remaining` has the reasons to reject the pod. Otherwise, `remaining` is empty, and
    `preemption` says which pods to evict.
    """

    remaining: tuple[InsufficientResource | PredicateFailure, ...] = ()
    preemption: Preemption = field(default_factory=Preemption)


def handle_admission_failure(
    pod: Pod, reasons: Sequence[InsufficientResource | PredicateFailure], pods: Iterable[Pod]
) -> FailureHandling:
    """Decide what to do about a pod that failed the kubelet's admission checks for these `reasons`.

    If the pod is critical and only lacks resources, choose which of `pods` to preempt. Otherwise, return the reasons to
    reject it.

    After a preemption, the kubelet admits the pod without checking again that it fits, even if an eviction fails.
    """
    if not is_critical_pod(pod):
        return FailureHandling(tuple(reasons))
    other_failures = tuple(reason for reason in reasons if isinstance(reason, PredicateFailure))
    if other_failures:
        return FailureHandling(other_failures)
    missing = [
        Requirement(r.resource_name, wrap_int64(r.requested - r.free))
        for r in reasons
        if isinstance(r, InsufficientResource)
    ]
    return FailureHandling(preemption=pods_to_preempt(pod, pods, missing))


def pods_to_preempt(pod: Pod, pods: Iterable[Pod], missing: Sequence[Requirement]) -> Preemption:
    """Choose the running pods to evict. `missing` lists the resources to free. Go: `getPodsToPreempt`."""
    by_class: dict[str, list[Pod]] = {BEST_EFFORT: [], BURSTABLE: [], GUARANTEED: []}
    for other in pods:
        qos = get_pod_qos(other).qos_class
        if preemptable(pod, other) and qos in by_class:
            by_class[qos].append(other)
    best_effort, burstable = by_class[BEST_EFFORT], by_class[BURSTABLE]
    try:
        _raise_if_missing(subtract(missing, best_effort + burstable + by_class[GUARANTEED]))
        guaranteed = _choose_by_distance(
            by_class[GUARANTEED], subtract(missing, best_effort + burstable), GUARANTEED
        )
        chosen_pods = [choice.pod for choice in guaranteed]
        burstable_choices = _choose_by_distance(
            burstable, subtract(missing, best_effort + chosen_pods), BURSTABLE
        )
        chosen_pods = [choice.pod for choice in burstable_choices] + chosen_pods
        best_effort_choices = _choose_by_distance(best_effort, subtract(missing, chosen_pods), BEST_EFFORT)
    except _NotEnoughError as error:
        return Preemption(error=str(error))
    victims = tuple(choice.pod for choice in (*best_effort_choices, *burstable_choices, *guaranteed))
    return Preemption(victims, (*guaranteed, *burstable_choices, *best_effort_choices))


class _NotEnoughError(KubedevError):
    pass


def _raise_if_missing(missing: Sequence[Requirement]) -> None:
    if missing:
        details = "".join(f"(res: {m.resource}, q: {m.quantity}), " for m in missing)
        # This is Kubernetes' exact wording.
        raise _NotEnoughError(f"no set of running pods found to reclaim resources: [{details}]")


def _choose_by_distance(
    pods: Sequence[Pod], missing: Sequence[Requirement], qos_class: str
) -> tuple[PreemptionChoice, ...]:
    """Choose pods, smallest distance first, until nothing is missing.

    As in Go, the last pod in the list moves into the slot of each chosen pod, which affects later ties.
    """
    candidates, choices = list(pods), []
    while missing:
        if not candidates:
            _raise_if_missing(missing)
        best, best_distance = 0, float(len(missing) + 1)
        for i, pod in enumerate(candidates):
            distance = distance_of(pod, missing)
            nearer = distance < best_distance
            if nearer or (distance == best_distance and _has_smaller_requests(pod, candidates[best])):
                best, best_distance = i, distance
        choices.append(PreemptionChoice(candidates[best], qos_class, tuple(missing), best_distance))
        missing = subtract(missing, [candidates[best]])
        candidates[best] = candidates[-1]
        candidates.pop()
    return tuple(choices)


def distance_of(pod: Pod, missing: Iterable[Requirement]) -> float:
    """Measure how far a pod's requests are from covering the shortfall. 0 means that they cover the whole shortfall.

    For each resource, take the fraction of the shortfall that would remain after evicting the pod. The distance is the
    sum of the squares of those fractions.
    """
    distance = 0.0
    for requirement in missing:
        remaining = float(wrap_int64(requirement.quantity - resource_request(pod, requirement.resource)))
        if remaining > 0:
            fraction = remaining / float(requirement.quantity)
            distance += fraction * fraction
    return distance


def subtract(missing: Iterable[Requirement], pods: Sequence[Pod]) -> tuple[Requirement, ...]:
    """Return the shortfall that would remain after evicting these pods."""
    rest = []
    for requirement in missing:
        quantity = requirement.quantity
        for pod in pods:
            quantity = wrap_int64(quantity - resource_request(pod, requirement.resource))
            if quantity <= 0:
                break
        if quantity > 0:
            rest.append(Requirement(requirement.resource, quantity))
    return tuple(rest)


def resource_request(pod: Pod, resource: str) -> int:
    """Return how much of a resource would be freed by evicting the pod, in millicores, in bytes, or as a count.

    Each pod frees one unit of the `pods` resource. Go: `GetResourceRequest`.
    """
    if resource == PODS:
        return 1
    quantity = request_quantity(pod, resource)
    return quantity.milli_value() if resource == CPU else quantity.value()


def _has_smaller_requests(pod: Pod, other: Pod) -> bool:
    def amounts(candidate: Pod) -> tuple[int, int]:
        return resource_request(candidate, MEMORY), resource_request(candidate, CPU)

    return amounts(pod) <= amounts(other)
