"""Pod status updates, and the termination of evicted pods.

The kubelet reports an evicted pod as Failed only after its containers have exited. A `StepResult` holds the new state
and the requests that the caller must carry out (see `events.py`).

Source: `pkg/kubelet/status/status_manager.go: mergePodStatus`, `pkg/kubelet/pod_workers.go: killPodNow`.
"""

from collections.abc import Iterable

from kubedev.api.immutable import replace
from kubedev.api.objects import Pod
from kubedev.core.capacity import allocated_resources_status
from kubedev.kubelet.events import PodStatus, StopContainer
from kubedev.kubelet.kubelet_state import Effects, KubeletState, StepResult
from kubedev.kubelet.pod_conditions import pod_conditions
from kubedev.kubelet.pods import PodRecord, api_phase, containers_to_stop, transition
from kubedev.kubelet.pressure.messages import Kill

__all__ = ["back_off_message", "build_status", "evict", "finish_eviction", "report_status", "with_pod"]


def with_pod(state: KubeletState, record: PodRecord) -> KubeletState:
    """Return the state with `record` added or replaced. A record holds what the kubelet knows about one pod."""
    return replace(state, pods={**state.pods, record.pod.uid: record})


def build_status(state: KubeletState, record: PodRecord) -> PodStatus:
    """Build the pod's current status."""
    uid = record.pod.uid
    health = tuple(
        (container.name, resource, device, device_health)
        for container in record.pod.containers
        for resource, devices in allocated_resources_status(state.devices, uid, container.name).items()
        for device, device_health in devices.items()
    )
    target = record.disruption_target if record.phase == "Failed" else ""
    return PodStatus(
        uid, api_phase(record), record.reason, record.message, health, target, pod_conditions(record)
    )


def back_off_message(pod: Pod, container: str, seconds: float) -> str:
    """Return the kubelet's CrashLoopBackOff message for a container."""
    minutes, rest = divmod(int(seconds), 60)
    wait = f"{minutes}m{rest}s" if minutes else f"{rest}s"
    return (
        f"back-off {wait} restarting failed container={container} pod={pod.name}_{pod.namespace}({pod.uid})"
    )


def report_status(state: KubeletState, uid: str) -> StepResult:
    """If the pod's status has changed, report it to the API server. Nothing is reported during an eviction."""
    record = state.pods[uid]
    summary = (api_phase(record), record.reason, record.message)
    conditions = pod_conditions(record)
    if (summary, conditions) == (record.told, record.told_conditions) or record.phase == "Evicting":
        return state, ()
    return with_pod(state, replace(record, told=summary, told_conditions=conditions)), (
        build_status(state, record),
    )


def evict(state: KubeletState, kills: Iterable[Kill]) -> StepResult:
    """Start evicting pods. Each one becomes Failed once it has no running containers, which may be immediately."""
    effects: Effects = ()
    for kill in kills:
        before = state.pods.get(kill.uid)
        # Skip a pod that isn't running or is already terminating.
        if before is None or before.phase not in ("Starting", "Running"):
            continue
        record = transition(before, "evicted", kill.reason, kill.message)
        record = replace(record, disruption_target=kill.disruption_target, waiting_for="")
        stops = tuple(
            StopContainer(kill.uid, name)
            for name in containers_to_stop(record)
            if name not in containers_to_stop(before)
        )
        state, new_effects = finish_eviction(with_pod(state, record), kill.uid)
        effects += stops + new_effects
    return state, effects


def finish_eviction(state: KubeletState, uid: str) -> StepResult:
    """Mark an evicted pod as Failed if none of its containers is still running."""
    record = state.pods[uid]
    if record.phase != "Evicting" or record.running:
        return state, ()
    return report_status(
        with_pod(state, transition(record, "containers exited", record.reason, record.message)), uid
    )
