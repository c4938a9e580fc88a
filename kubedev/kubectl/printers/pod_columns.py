"""The READY, STATUS and RESTARTS columns of `kubectl get pods`.

STATUS is not the pod's phase. It is a summary that the API server computes from the phase, the reason, the state of
each container and the deletion timestamp. Go: `pkg/printers/internalversion/printers.go: printPod`.
"""

from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.printers.text import NONE, format_age

__all__ = ["condition_is_true", "pod_columns", "pod_wide_columns"]


def condition_is_true(obj: Json, condition_type: str) -> bool:
    """Return whether an object has a condition of this type (such as "Ready") whose status is True."""
    return any(
        (condition["type"], condition["status"]) == (condition_type, "True")
        for condition in dig(obj, "status.conditions", [])
    )


def pod_columns(pod: Json, now: float) -> Json:
    """Return the default columns of a pod, other than its name and age."""
    sidecars = {
        container["name"]
        for container in dig(pod, "spec.initContainers", [])
        if container.get("restartPolicy") == "Always"
    }
    init_statuses = dig(pod, "status.initContainerStatuses", [])
    statuses = dig(pod, "status.containerStatuses", [])
    reason = dig(pod, "status.reason") or pod["status"]["phase"]
    if any(condition.get("reason") == "SchedulingGated" for condition in dig(pod, "status.conditions", [])):
        reason = "SchedulingGated"

    ready, counted_statuses, init_reason = 0, [], ""
    for index, status in enumerate(init_statuses):
        counted_statuses.append(status)
        if dig(status, "state.terminated.exitCode") == 0:
            continue
        if status["name"] in sidecars and status["started"]:
            ready += status["ready"]
            continue
        detail = _state_reason(status)
        init_reason = f"{index}/{len(init_statuses)}" if detail in ("", "PodInitializing") else detail
        reason = f"Init:{init_reason}"
        break

    if not init_reason or condition_is_true(pod, "Initialized"):
        counted_statuses = [status for status in counted_statuses if status["name"] in sidecars] + statuses
        running = sum(status["ready"] and "running" in status["state"] for status in statuses)
        ready += running
        reason = next(filter(None, map(_state_reason, statuses)), reason)
        if reason == "Completed" and running:
            reason = "Running" if condition_is_true(pod, "Ready") else "NotReady"

    if dig(pod, "metadata.deletionTimestamp") and pod["status"]["phase"] not in ("Succeeded", "Failed"):
        reason = "Terminating"
    restarts = sum(status["restartCount"] for status in counted_statuses)
    last_restart = max(
        (dig(status, "lastState.terminated.finishedAt", "") for status in counted_statuses), default=""
    )
    return {
        "READY": f"{ready}/{len(dig(pod, 'spec.containers', [])) + len(sidecars)}",
        "STATUS": reason,
        "RESTARTS": f"{restarts} ({format_age(last_restart, now)} ago)"
        if restarts and last_restart
        else restarts,
    }


def _state_reason(status: Json) -> str:
    return str(dig(status, "state.waiting.reason") or dig(status, "state.terminated.reason", ""))


def pod_wide_columns(pod: Json) -> Json:
    """Return the columns that `-o wide` adds."""
    gates = dig(pod, "spec.readinessGates", [])
    passed = sum(condition_is_true(pod, dig(gate, "conditionType")) for gate in gates)
    return {
        "IP": dig(pod, "status.podIP", NONE),
        "NODE": dig(pod, "spec.nodeName", NONE),
        "NOMINATED NODE": dig(pod, "status.nominatedNodeName", NONE),
        "READINESS GATES": f"{passed}/{len(gates)}" if gates else NONE,
    }
