"""Build a pod's status as JSON, including the state of each container.

Go: `pkg/kubelet/kubelet_pods.go: generateAPIPodStatus, convertToAPIContainerStatuses`.
"""

from collections.abc import Iterable

from kubedev.api.objects import Condition, Container, Pod
from kubedev.api.qos import get_pod_qos
from kubedev.cluster.recorder import ContainerRun, Recording
from kubedev.cluster.state import ClusterState
from kubedev.core.capacity import allocated_resources_status
from kubedev.kubectl.objects.values import Json, timestamp, to_json_value, without_empty
from kubedev.kubelet.pods import REBOOT_EXIT_CODE, PodRecord, find_back_off

__all__ = ["conditions_to_json", "pod_status"]

_EXIT_REASONS = {0: "Completed", REBOOT_EXIT_CODE: "Unknown"}


def conditions_to_json(source_conditions: Iterable[Condition]) -> list[Json]:
    """Convert the conditions of a pod or a node to JSON."""
    return [
        without_empty(
            {**to_json_value(condition), "lastTransitionTime": timestamp(condition.last_transition_time)}
        )
        for condition in source_conditions
    ]


def pod_status(pod: Pod, state: ClusterState, recording: Recording) -> Json:
    """Return a pod's status as the API server would. `recording` supplies the start and exit times of containers."""
    finished = pod.phase in ("Succeeded", "Failed")
    status: Json = {
        "phase": pod.phase or "Pending",
        # Until a pod finishes, the simulator uses `reason` and `message` to record why a container is waiting.
        # Kubernetes doesn't use these fields that way, so we show them only for a finished pod.
        "reason": pod.reason if finished else "",
        "message": pod.message if finished else "",
        "nominatedNodeName": "" if pod.node_name else pod.nominated_node_name,
        "qosClass": get_pod_qos(pod).qos_class,
        "startTime": timestamp(pod.start_time),
        "resourceClaimStatuses": [
            {"name": name, "resourceClaimName": claim} for name, claim in pod.resource_claim_statuses.items()
        ],
    }
    if pod.node_name in state.silent:  # the kubelet is unreachable, so show its last report
        state = recording.last_connected_state.get(pod.node_name, state)
    has_run = any((pod.uid, c.name) in state.containers for c in (*pod.init_containers, *pod.containers))
    # A pod that was rejected or evicted before it ran has no container statuses, so STATUS shows the pod's reason.
    never_ran = finished and pod.reason and not has_run
    conditions = pod.conditions
    if pod.start_time is not None and pod.node_name in state.kubelets and not never_ran:
        for key, containers in (
            ("initContainerStatuses", pod.init_containers),
            ("containerStatuses", pod.containers),
        ):
            status[key] = [_container_status(pod, container, state, recording) for container in containers]
        if pod.phase == "Failed" and not any(condition.type == "Ready" for condition in conditions):
            conditions += _conditions_after_rejection(pod, state, recording)
    status = dict(without_empty(status))
    if conditions:
        status["conditions"] = [
            {"lastProbeTime": None, **condition} for condition in conditions_to_json(conditions)
        ]
    for container_status in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        container_status["imageID"] = ""
    return status


def _is_initialized(pod: Pod, state: ClusterState) -> bool:
    return not pod.init_containers or any((pod.uid, c.name) in state.containers for c in pod.containers)


def _conditions_after_rejection(pod: Pod, state: ClusterState, recording: Recording) -> tuple[Condition, ...]:
    """Return the conditions of a pod that had been running when a restarted kubelet rejected it."""
    runs = (
        run
        for c in (*pod.init_containers, *pod.containers)
        for run in recording.runs.get((pod.uid, c.name), ())
    )
    stopped = max((run.finished for run in runs if run.finished is not None), default=pod.start_time)
    return (
        Condition("PodReadyToStartContainers", "False", last_transition_time=stopped),
        Condition("Initialized", str(_is_initialized(pod, state)), last_transition_time=pod.start_time),
        Condition("Ready", "False", "PodFailed", last_transition_time=stopped),
        Condition("ContainersReady", "False", "PodFailed", last_transition_time=stopped),
        Condition("PodScheduled", "True", last_transition_time=pod.start_time),
    )


def _container_status(pod: Pod, container: Container, state: ClusterState, recording: Recording) -> Json:
    kubelet = state.kubelets[pod.node_name]
    record = kubelet.pods.get(pod.uid) or PodRecord(pod)
    process = state.containers.get((pod.uid, container.name))
    attempt = process.attempt if process else 0
    runs = {run.attempt: run for run in recording.runs.get((pod.uid, container.name), ())}
    # The export of a long history doesn't go back to the start of every run.
    code = (process.exit_code or 0) if process else 0
    code, start_error = 128 - code if code < 0 else code, process.start_error if process else ""
    run = runs.get(attempt, ContainerRun(attempt, state.now, exit_code=code, start_error=start_error))
    previous = _terminated(runs[attempt - 1]) if attempt - 1 in runs else {}
    backing_off = find_back_off(record, state.now) if record.reason == "CrashLoopBackOff" else None

    current: Json
    if process is not None and process.phase == "running":
        current = {"running": {"startedAt": timestamp(run.started)}}
    elif record.reason == "CreateContainerConfigError" and record.waiting_for == container.name:
        current = {"waiting": {"reason": record.reason, "message": record.message}}
    elif process is None or process.phase == "created":
        current = {"waiting": {"reason": "PodInitializing" if pod.init_containers else "ContainerCreating"}}
    elif backing_off and backing_off[0] == container.name:
        current, previous = (
            {"waiting": {"reason": record.reason, "message": record.message}},
            _terminated(run),
        )
    else:
        current = _terminated(run)

    running = "running" in current
    runs_once = container in pod.init_containers and not container.restartable
    health = allocated_resources_status(kubelet.devices, pod.uid, container.name)
    return {
        "name": container.name,
        "image": container.image,
        "state": current,
        "lastState": previous,
        "ready": "terminated" in current and run.exit_code == 0 if runs_once else running,
        "started": running,
        "restartCount": attempt,
        "allocatedResourcesStatus": [
            {
                "name": name,
                "resources": [
                    {"resourceID": device_id, "health": value} for device_id, value in devices.items()
                ],
            }
            for name, devices in health.items()
        ],
    }


def _terminated(run: ContainerRun) -> Json:
    return {
        "terminated": {
            "exitCode": run.exit_code,
            "reason": "StartError" if run.start_error else _EXIT_REASONS.get(run.exit_code, "Error"),
            **({"message": run.start_error} if run.start_error else {}),
            "startedAt": timestamp(run.started),
            "finishedAt": timestamp(run.finished),
        }
    }
