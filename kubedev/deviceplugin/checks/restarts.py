"""Checks of a plugin's optional calls, its memory use, and how it handles restarts and shutdown.

The optional calls are GetPreferredAllocation and PreStartContainer. The kubelet only makes these calls if the plugin
enables them in its response to GetDevicePluginOptions.

`CHECKS`, at the end of the file, lists the checks. Each one has a function that examines what was observed while the
plugin ran. `observations.py` explains the stages of a run, such as `own socket` and `silent`.
"""

from itertools import pairwise

from kubedev.api.messages import PreferredAllocationRequest, PreferredAllocationResponse
from kubedev.deviceplugin.checks.allocation import NO_DEVICE, check_calls_succeeded
from kubedev.deviceplugin.checks.check import (
    Check,
    Finding,
    failed,
    not_applicable,
    not_tested,
    passed,
    warning,
)
from kubedev.deviceplugin.checks.list_and_watch import format_ids, ids_of
from kubedev.deviceplugin.checks.observations import (
    INVALID_ALLOCATE_LABELS,
    KUBELET_RESTART_STAGES,
    CallResult,
    Observations,
    call_error,
)
from kubedev.deviceplugin.checks.registration import _explain_watcher_error

__all__ = ["CHECKS", "INVALID_ALLOCATE_LABELS"]

USES_PLUGIN_WATCHER = "the plugin registers through plugins_registry, so it doesn't need kubelet.sock"
NOT_REACHED = "an earlier check failed"
LEAK_BYTES = 64 << 20  # Growth of this size fails the check, because it exceeds a typical memory limit.
MIN_GROWTH_BYTES = 2 << 20
"""Less growth than this during the second half of the memory check counts as noise."""
SLOW_EXIT_SECONDS = 5.0


def _check_stays_up(observed: Observations) -> Finding:
    if not observed.registered:
        return not_tested("the plugin didn't try to register")
    unexpected_exits = [
        end for end in observed.ended if end.stage not in (*INVALID_ALLOCATE_LABELS, *KUBELET_RESTART_STAGES)
    ]
    if unexpected_exits:
        return failed(f"{unexpected_exits[0]} ({_describe_stage(unexpected_exits[0].stage)})")
    if not observed.started:
        return not_tested("the plugin was already running")
    return passed(
        "the plugin only exited during tests that allow it to"
        if observed.ended
        else "the plugin kept running"
    )


def _describe_stage(stage: str) -> str:
    return {"start": "during startup", "calls": "during allocation", "again": "after its restart"}.get(
        stage, "while the kubelet was running"
    )


def _check_preferred_succeeds(observed: Observations) -> Finding:
    results = observed.calls_labeled("preferred")
    if not results:
        return _preference_not_called(observed)
    return check_calls_succeeded(results, observed)


def _preference_not_called(observed: Observations) -> Finding:
    """Return the finding for a run in which GetPreferredAllocation was never called."""
    registration = observed.accepted_registration()
    if (
        registration is None
        or registration.options is None
        or registration.options.get_preferred_allocation_available
    ):
        return not_tested(NO_DEVICE if registration and not observed.calls_labeled("one") else NOT_REACHED)
    return not_applicable("the plugin's options don't ask for this call")


def _check_preferred_choice(observed: Observations) -> Finding:
    """Check the devices that the plugin prefers. A bad choice is only a warning, because the kubelet corrects it."""
    results = [
        result
        for result in observed.calls_labeled("preferred")
        if isinstance(result.answer, PreferredAllocationResponse)
    ]
    if not results:
        return (
            not_tested(NOT_REACHED)
            if observed.calls_labeled("preferred")
            else _preference_not_called(observed)
        )
    for result in results:
        if text := _preference_problem(result):
            return warning(f"{text}, so the kubelet uses only the valid IDs and chooses the rest itself")
    return passed(f"{len(results)} responses are usable")


def _preference_problem(result: CallResult) -> str | None:
    request, answer = result.call.request, result.answer
    assert isinstance(request, PreferredAllocationRequest)
    assert isinstance(answer, PreferredAllocationResponse)
    container = request.container_requests[0]
    if not answer.container_responses:
        return "the response is empty"
    ids = answer.container_responses[0]
    offered, required = container.available_device_ids, container.must_include_device_ids
    if unknown := [id_ for id_ in ids if id_ not in offered]:
        return f"the response includes {format_ids(unknown)}, which the kubelet didn't offer"
    if missing := [id_ for id_ in required if id_ not in ids]:
        return f"the response leaves out {format_ids(missing)}, which must be included"
    if len(set(ids)) < container.allocation_size <= len(ids):
        return f"the response repeats an ID ({format_ids(list(ids))})"
    if len(set(ids)) != container.allocation_size:
        return f"the response has {len(set(ids))} devices instead of {container.allocation_size}"
    return None


def _check_pre_start(observed: Observations) -> Finding:
    if results := observed.calls_labeled("pre-start"):
        return check_calls_succeeded(results, observed)
    registration = observed.accepted_registration()
    if registration is None or registration.options is None or registration.options.pre_start_required:
        return not_tested(NO_DEVICE if registration and not observed.calls_labeled("one") else NOT_REACHED)
    return not_applicable("the plugin's options don't ask for this call")


def _check_memory(observed: Observations) -> Finding:
    errors = [error for result in observed.calls_labeled("many") if (error := call_error(result))]
    if errors:
        return failed(
            f"Allocate failed after {observed.memory[-1].allocations if observed.memory else 0} calls: {errors[0]}"
        )
    if len(observed.memory) < 3:
        return not_tested(_why_unmeasured(observed))
    first, middle, last = observed.memory[0], observed.memory[len(observed.memory) // 2], observed.memory[-1]
    total_growth, second_half_growth = last.resident - first.resident, last.resident - middle.resident
    text = f"{last.resident / 2**20:.0f} MiB after {last.allocations} calls"
    if second_half_growth < MIN_GROWTH_BYTES or second_half_growth < 0.6 * (middle.resident - first.resident):
        return passed(f"{text}, with no steady growth")
    text += f" (up {total_growth / 2**20:.0f} MiB since call {first.allocations}), and growing steadily"
    return failed(text) if total_growth >= LEAK_BYTES else warning(text)


def _why_unmeasured(observed: Observations) -> str:
    durations = [result.seconds for result in observed.asked if result.why not in INVALID_ALLOCATE_LABELS]
    if not observed.allocated():
        return "no Allocate call succeeded"
    if not observed.limits.allocations:
        return "--allocations is 0"
    if min(durations) > observed.limits.slow_allocate:
        return f"each Allocate call takes at least {min(durations):.1f} s. Use --allocations to run this check anyway"
    return "the memory of the plugin's process couldn't be measured"


def _check_own_socket_deleted(observed: Observations) -> Finding:
    if observed.uses_only_plugin_watcher():
        return not_applicable("the kubelet never deletes a socket in plugins_registry")
    waited = observed.wait_result("own socket")
    if waited is None:
        return not_tested(NOT_REACHED)
    if exits := [end for end in observed.ended if end.stage == "own socket"]:
        return warning(f"{exits[0]} (in a DaemonSet, it would be restarted)")
    if waited.reacted:
        return passed(f"noticed within {waited.seconds:.1f} s that its socket was deleted")
    if rejection := _rejection(observed, "own socket"):
        return warning(f"after its socket was deleted, {rejection}")
    text = f"the plugin didn't notice within {waited.seconds:.0f} s that its socket was deleted"
    restart = observed.wait_result("restart")
    if restart is not None and not restart.reacted and not _rejection(observed, "restart"):
        return failed(f"{text}, and it didn't notice the new kubelet.sock within {restart.seconds:.0f} s")
    return warning(f"{text}. Its existing connection still works, but no new one can be made")


def _rejection(observed: Observations, stage: str) -> str:
    """Quote the last error that the plugin got when it tried to register during a stage, or return ""."""
    # The resource's own attempts come last. The others matter if the plugin has changed the resource's name.
    attempts = (*observed.registered, *observed.registration_attempts())
    if errors := [attempt.error for attempt in attempts if attempt.stage == stage and attempt.error]:
        return f"the plugin tried to register, but the kubelet returned an error: {errors[-1]}"
    if observed.uses_only_plugin_watcher() and observed.watcher_errors:
        error = _explain_watcher_error(observed.watcher_errors[-1])
        return f"the plugin wasn't registered, and the kubelet's last error was: {error}"
    return ""


def _check_kubelet_restart(observed: Observations) -> Finding:
    waited = observed.wait_result("restart")
    if waited is None:
        return not_tested(NOT_REACHED)
    if not waited.reacted:
        text = f"the plugin didn't register with the new kubelet within {waited.seconds:.0f} s"
        return failed(_rejection(observed, "restart") or text)
    calls_after_restart = observed.calls_labeled("after restart")
    if calls_after_restart and (error := call_error(calls_after_restart[-1])):
        return failed(f"the plugin registered again, but then Allocate failed: {error}")
    text = f"registered with the new kubelet after {waited.seconds:.1f} s"
    exits = [end for end in observed.ended if end.stage == "restart"]
    return warning(f"{exits[0]} (it registered after being restarted)") if exits else passed(text)


def _check_kubelet_socket_renamed(observed: Observations) -> Finding:
    if observed.uses_only_plugin_watcher():
        return not_applicable(USES_PLUGIN_WATCHER)
    waited = observed.wait_result("renamed")
    if waited is None:
        return not_tested(NOT_REACHED)
    pairs = pairwise(observed.registration_attempts())
    if waited.reacted and any(a.stage != b.stage == "silent" and a.process != b.process for a, b in pairs):
        return not_tested("the plugin exited, and its next process found kubelet.sock at startup")
    if waited.reacted:
        return passed(f"noticed the renamed kubelet.sock within {waited.seconds:.1f} s")
    return warning(
        f"the plugin didn't react within {waited.seconds:.0f} s, but a real kubelet never renames its socket"
    )


def _check_unresponsive_kubelet(observed: Observations) -> Finding:
    if observed.uses_only_plugin_watcher():
        return not_applicable(USES_PLUGIN_WATCHER)
    waited = observed.wait_result("silent")
    if waited is None:
        return not_tested(
            "the plugin didn't call the unresponsive kubelet"
            if observed.wait_result("renamed")
            else NOT_REACHED
        )
    if not waited.reacted:
        text = f"the plugin didn't register with the next kubelet within {waited.seconds:.0f} s"
        return failed(_rejection(observed, "silent") or text)
    if exits := [end for end in observed.ended if end.stage == "silent"]:
        return warning(f"{exits[0]} (it registered after being restarted)")
    return passed(f"registered with the next kubelet after {waited.seconds:.1f} s")


def _check_same_ids(observed: Observations) -> Finding:
    # Combine all of a stage's lists, because some plugins send an empty list at startup or shutdown.
    ids_by_stage: dict[str, frozenset[str]] = {}
    for listed in observed.listed:
        if listed.stage in ("restart", "silent", "again"):
            ids_by_stage[listed.stage] = ids_by_stage.get(listed.stage, frozenset()) | ids_of(listed.devices)
    original_ids = ids_of(observed.devices())
    if not original_ids or not any(ids_by_stage.values()):
        return not_tested("no device was listed after a restart")
    for new_ids in ids_by_stage.values():
        if new_ids and not original_ids & new_ids:
            return failed(
                f"the IDs changed from {format_ids(sorted(original_ids))} to {format_ids(sorted(new_ids))} "
                "after a restart, so pods that hold the old ones can't restart their containers"
            )
        if new_ids and original_ids - new_ids:
            return warning(
                f"after a restart, the plugin no longer lists {format_ids(sorted(original_ids - new_ids))}"
            )
    if not observed.started:
        return passed("the IDs stayed the same after each restart of the kubelet")
    if len({listed.process for listed in observed.listed if listed.devices}) < 2:
        return not_tested("no device was listed after a restart of the plugin")
    return passed("the IDs stayed the same after each restart")


def _check_exits_on_sigterm(observed: Observations) -> Finding:
    waited = observed.wait_result("end")
    if waited is None:
        return not_tested(NOT_REACHED if observed.started else "the plugin was already running")
    if not waited.reacted:
        text = f"the plugin was still running {waited.seconds:.0f} s after SIGTERM"
        return failed(f"{text}, and was killed")
    text = f"exited {waited.seconds:.1f} s after SIGTERM"
    return warning(text) if waited.seconds > SLOW_EXIT_SECONDS else passed(text)


def _check_socket_removed(observed: Observations) -> Finding:
    waited = observed.wait_result("end")
    if observed.left is None and waited:
        return not_tested("the plugin had no socket in the kubelet's directories when it got SIGTERM")
    if observed.left is None:
        return not_tested(NOT_REACHED if observed.started else "the plugin was already running")
    if observed.left and waited and not waited.reacted:
        return not_tested("the plugin had to be killed")
    return (
        warning(f"the plugin left {format_ids(list(observed.left))} behind")
        if observed.left
        else passed("no socket was left behind")
    )


def _check_starts_again(observed: Observations) -> Finding:
    waited = observed.wait_result("again")
    if waited is None:
        return not_tested(NOT_REACHED if observed.started else "the plugin was already running")
    if waited.reacted:
        return passed(f"registered {waited.seconds:.1f} s after being restarted")
    if exits := [end for end in observed.ended if end.stage == "again"]:
        return failed(str(exits[0]))
    if rejected := [r.error for r in observed.registration_attempts() if r.stage == "again" and r.error]:
        return failed(f"the kubelet rejected the restarted plugin: {rejected[-1]}")
    return failed(f"the plugin didn't register within {waited.seconds:.0f} s after it was started again")


_MANAGER = "pkg/kubelet/cm/devicemanager/manager.go"
_ENDPOINT = "pkg/kubelet/cm/devicemanager/endpoint.go"
_RESTARTS = "kubernetes.io, Device Plugins: Handling kubelet restarts"
_TERMINATION = "kubernetes.io, Pod Lifecycle: Termination of Pods"

CHECKS = (
    Check(
        "preferred-answer",
        "If the plugin enables GetPreferredAllocation, the call succeeds in time. If it fails, the pod is rejected.",
        f"{_MANAGER}: callGetPreferredAllocationIfAvailable; {_ENDPOINT}: getPreferredAllocation",
        "Implement the call, or remove it from the options.",
        "calls",
        _check_preferred_succeeds,
    ),
    Check(
        "preferred-choice",
        "The plugin suggests the requested number of devices, picks only available ones, and includes required ones.",
        f"{_MANAGER}: devicesToAllocate (uses the valid part of the preference)",
        "Begin with must_include_deviceIDs, add other IDs from available_deviceIDs, and stop at allocation_size.",
        "calls",
        _check_preferred_choice,
    ),
    Check(
        "pre-start",
        "If the plugin enables PreStartContainer, the call succeeds within 30 s.",
        f"{_ENDPOINT}: preStartContainer; v1beta1 constants.go: KubeletPreStartContainerRPCTimeoutInSecs",
        "Implement the call, or remove it from the options. If it fails, the container doesn't start.",
        "calls",
        _check_pre_start,
    ),
    Check(
        "memory",
        "The plugin's memory use stays flat over 1,000 Allocate calls.",
        "kubernetes.io, Device Plugins: Device plugin implementation (it runs as long as its node)",
        "Don't keep any data from an Allocate call.",
        "calls",
        _check_memory,
    ),
    Check(
        "own-socket",
        "The plugin notices that its socket was deleted, creates a new one, and registers again.",
        _RESTARTS,
        "Watch the socket directory for the removal of the plugin's own socket.",
        "restart",
        _check_own_socket_deleted,
    ),
    Check(
        "kubelet-restart",
        "The plugin registers again after a restarted kubelet deletes the plugin's socket and recreates kubelet.sock.",
        f"{_RESTARTS}; {_MANAGER}: CleanupPluginDirectory",
        "Watch the socket directory. When kubelet.sock is created, listen on a new socket and then register. "
        "If Register returns an error, fix its cause and retry.",
        "restart",
        _check_kubelet_restart,
    ),
    Check(
        "kubelet-renamed",
        "The plugin also notices a new kubelet.sock that was moved into place.",
        f"{_RESTARTS} (any new kubelet.sock means a restart)",
        "Watch for moves into the directory as well (IN_MOVED_TO), or compare the file's inode.",
        "silent",
        _check_kubelet_socket_renamed,
    ),
    Check(
        "kubelet-silent",
        "The plugin survives a kubelet that accepts the Register call and exits without replying.",
        _RESTARTS,
        "Give the Register call a deadline, and retry after a timeout or an error.",
        "silent",
        _check_unresponsive_kubelet,
    ),
    Check(
        "ends",
        "The plugin exits soon after SIGTERM. Kubernetes kills it after 30 s.",
        _TERMINATION,
        "On SIGTERM, stop the server without waiting for calls to finish, because ListAndWatch never finishes.",
        "end",
        _check_exits_on_sigterm,
    ),
    Check(
        "socket-left",
        "The plugin deletes its socket when it exits.",
        _TERMINATION,
        "Delete the socket before exiting. The kubelet only cleans up sockets when it starts.",
        "end",
        _check_socket_removed,
    ),
    Check(
        "starts-again",
        "The plugin can start again and register, even if its last run left files behind.",
        "kubernetes.io, DaemonSet: How Daemon Pods are scheduled (a plugin that exits is restarted)",
        "Delete any old socket before listening.",
        "end",
        _check_starts_again,
    ),
    Check(
        "same-ids",
        "Devices keep their IDs when the kubelet or the plugin is restarted.",
        f"{_MANAGER}: devicesToAllocate (previously allocated devices are no longer healthy)",
        "Derive each ID from something permanent, such as a serial number or a bus address.",
        "whole",
        _check_same_ids,
    ),
    Check(
        "stays-up",
        "The plugin doesn't exit by itself.",
        "kubernetes.io, Device Plugins: Device plugin implementation (it runs in serving mode)",
        "Read the plugin's output. The plugin should only exit when it is told to, or when the kubelet restarts.",
        "whole",
        _check_stays_up,
    ),
)
