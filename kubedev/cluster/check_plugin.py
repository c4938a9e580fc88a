"""Run the conformance checks on an in-memory plugin, without sockets or processes.

The checks are defined in `kubedev.deviceplugin.checks`. Each one is a `Check`, and its result is a `Verdict`.
"""

from functools import cache

from kubedev.api.messages import VERSION, Answer, Call, Dial, Empty, RegisterRequest, run_to_completion
from kubedev.cluster.handlers.kubelets import SOCKET_DIR
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.plugin import Plugin, answer, list_error, make_devices
from kubedev.core.registration import register
from kubedev.deviceplugin.checks import CHECKS, Check, Observations, Verdict, observe, run_checks

__all__ = ["OPTIONAL_CHECKS", "in_memory_checks", "observe_plugin", "run_in_memory_checks"]

OPTIONAL_CHECKS = ("preferred-answer", "preferred-choice", "pre-start", "cdi-names")
"""The checks that don't apply to every plugin.

They apply only if a plugin enables GetPreferredAllocation or PreStartContainer, or returns CDI (Container Device
Interface) devices.
"""


def observe_plugin(plugin: Plugin) -> Observations:
    """Register a plugin with a simulated kubelet, and record how it behaves.

    If the registration succeeds and the plugin lists its devices, also try to allocate them.
    """
    endpoint = plugin.endpoint or "plugin.sock"
    request = RegisterRequest(VERSION, endpoint, plugin.resource, plugin.options)

    def call_plugin(call: Call) -> Answer:
        return Empty() if isinstance(call.request, Dial) else answer(plugin, call.request)

    _, error = run_to_completion(register(DeviceManagerState(), request, SOCKET_DIR, 1), call_plugin)
    stream_error = str(list_error(plugin) or "") if error is None else ""
    listed = () if stream_error or error is not None else (plugin.devices,)
    return observe(request, error, plugin.options, listed, call_plugin, stream_error)


@cache
def in_memory_checks() -> tuple[Check, ...]:
    """Return the checks that can run in memory."""
    observed = observe_plugin(Plugin("example.com/gpu", make_devices(2, 2)))
    # To find out which checks work in memory, run them all on a correct plugin and keep the ones that pass. Also keep
    # the optional checks and the health check. No device changes its health in memory, so the health check can't pass,
    # but it still catches a misspelled value such as "healthy".
    return tuple(
        verdict.duty
        for verdict in run_checks(CHECKS, observed)
        if verdict.outcome == "ok" or verdict.duty.key in (*OPTIONAL_CHECKS, "health")
    )


def run_in_memory_checks(plugin: Plugin) -> tuple[tuple[Verdict, ...], bool]:
    """Run the `in_memory_checks` on a plugin.

    Return their results, and whether any call was made to the plugin after it registered and listed its devices.
    """
    observed = observe_plugin(plugin)
    return run_checks(in_memory_checks(), observed), bool(observed.asked)
