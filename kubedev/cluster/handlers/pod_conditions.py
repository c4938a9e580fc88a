"""Updates pod conditions.

A pod has at most one condition of each type. A condition's transition time changes only when its status does.

Go: `pkg/api/v1/pod/util.go: UpdatePodCondition`.
"""

from collections.abc import Collection, Iterable
from functools import lru_cache

from kubedev.api.immutable import replace
from kubedev.api.objects import Condition, Pod

__all__ = ["GATED_MESSAGE", "merge_conditions", "with_condition", "with_gated_condition"]

GATED_MESSAGE = "Scheduling is blocked due to non-empty scheduling gates"
"""The PodScheduled message of a pod that has scheduling gates."""


def with_condition(pod: Pod, condition: Condition, now: float) -> Pod:
    """Return the pod with this condition, replacing any existing condition of the same type."""
    previous = next((known for known in pod.conditions if known.type == condition.type), None)
    written = _with_transition_time(condition, previous, now)
    if previous is None:
        return replace(pod, conditions=(*pod.conditions, written))
    return replace(pod, conditions=tuple(written if c is previous else c for c in pod.conditions))


def merge_conditions(
    pod: Pod, owned: Collection[str], conditions: Iterable[Condition], now: float
) -> tuple[Condition, ...]:
    """Return the pod's conditions after an update from one component, such as the kubelet.

    `owned` lists the condition types that the component controls. Conditions of those types are replaced with
    `conditions`, and all others are kept.

    Go: `pkg/kubelet/status/status_manager.go: mergePodStatus, updateLastTransitionTime`.
    """
    known = {condition.type: condition for condition in pod.conditions}
    others = tuple(condition for condition in pod.conditions if condition.type not in owned)
    return others + tuple(
        _with_transition_time(condition, known.get(condition.type), now) for condition in conditions
    )


def _with_transition_time(condition: Condition, previous: Condition | None, now: float) -> Condition:
    same_status = previous is not None and previous.status == condition.status
    return _with_time(condition, previous.last_transition_time if previous and same_status else now)


@lru_cache(maxsize=1024)  # Many pods get the same condition at the same time, so they can share it.
def _with_time(condition: Condition, time: float | None) -> Condition:
    return replace(condition, last_transition_time=time)


def with_gated_condition(pod: Pod, now: float) -> Pod:
    """If a new pod has scheduling gates, set PodScheduled to False with the reason SchedulingGated.

    The API server does this when it creates the pod. Go: `pkg/registry/core/pod/strategy.go:
    applySchedulingGatedCondition`.
    """
    if not pod.scheduling_gates or any(c.type == "PodScheduled" for c in pod.conditions):
        return pod
    return with_condition(pod, Condition("PodScheduled", "False", "SchedulingGated", GATED_MESSAGE), now)
