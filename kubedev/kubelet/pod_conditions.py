"""The pod conditions that the kubelet sets. Probes aren't simulated, so a running container is always ready.

The reasons and messages are Kubernetes' own.

Source: `pkg/kubelet/status/generate.go`, `pkg/kubelet/kubelet_pods.go: generateAPIPodStatus`.
"""

from collections.abc import Iterable
from functools import lru_cache

from kubedev.api.field_reader import FieldError, Fields
from kubedev.api.gocompat.text import quote
from kubedev.api.objects import Condition, Pod
from kubedev.kubelet.pods import PodRecord, api_phase

__all__ = ["KUBELET_CONDITIONS", "pod_conditions"]

KUBELET_CONDITIONS = ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")
"""The condition types that the kubelet owns, in the order that it writes them.

Go: `pkg/kubelet/types/pod_status.go: PodConditionsByKubelet`.
"""

condition = lru_cache(maxsize=256)(Condition)
"""Create a condition without timestamps. The cache lets equal conditions share one object."""

TERMINAL_REASONS = {"Succeeded": "PodCompleted", "Failed": "PodFailed"}


def pod_conditions(record: PodRecord) -> tuple[Condition, ...]:
    """Return the kubelet's conditions for a pod, without timestamps.

    A rejected pod has none. Go: `kubelet.go: rejectPod`.
    """
    if record.over and not (record.admission and record.admission.admit):
        return ()
    containers_ready = _containers_ready(record)
    has_sandbox = bool(record.starting or record.running or record.exits) and not record.over
    return (
        condition("PodReadyToStartContainers", "True" if has_sandbox else "False"),
        _initialized(record),
        _ready(record, containers_ready),
        containers_ready,
        condition("PodScheduled", "True"),
    )


def _initialized(record: PodRecord) -> Condition:
    """Return the Initialized condition. Go: `GeneratePodInitializedCondition`."""
    exits = dict(record.exits)
    if record.phase == "Succeeded":
        return condition("Initialized", "True", "PodCompleted")
    if any(c.name in record.running or c.name in exits for c in record.pod.containers):
        return condition("Initialized", "True")
    incomplete = [
        c.name
        for c in record.pod.init_containers
        if (c.name not in record.running if c.restartable else exits.get(c.name) != 0)
    ]
    if incomplete:
        message = f"containers with incomplete status: {_format_slice(incomplete)}"
        return condition("Initialized", "False", "ContainersNotInitialized", message)
    return condition("Initialized", "True")


def _containers_ready(record: PodRecord) -> Condition:
    """Return the ContainersReady condition. Go: `GenerateContainersReadyCondition`."""
    phase = api_phase(record)
    if phase in TERMINAL_REASONS:
        return condition("ContainersReady", "False", TERMINAL_REASONS[phase])
    required = [c for c in record.pod.init_containers if c.restartable] + list(record.pod.containers)
    unready = [c.name for c in required if c.name not in record.running]
    if unready:
        message = f"containers with unready status: {_format_slice(unready)}"
        return condition("ContainersReady", "False", "ContainersNotReady", message)
    return condition("ContainersReady", "True")


def _ready(record: PodRecord, containers_ready: Condition) -> Condition:
    """Return the Ready condition. Go: `GeneratePodReadyCondition`.

    Readiness gates never pass, because nothing in kubedev sets their conditions.
    """
    if containers_ready.status != "True":
        return condition("Ready", "False", containers_ready.reason, containers_ready.message)
    missing = [
        f"corresponding condition of pod readiness gate {quote(gate)} does not exist."
        for gate in _readiness_gates(record.pod)
    ]
    if missing:
        return condition("Ready", "False", "ReadinessGatesNotReady", ", ".join(missing))
    return condition("Ready", "True")


def _readiness_gates(pod: Pod) -> list[str]:
    try:
        gates = Fields.of(pod.manifest).child("spec").children("readinessGates")
        return [gate.text("conditionType") for gate in gates]
    except FieldError:  # malformed readiness gates are ignored, because no lab depends on them
        return []


def _format_slice(names: Iterable[str]) -> str:
    """Format names the way Go prints a slice."""
    return f"[{' '.join(names)}]"
