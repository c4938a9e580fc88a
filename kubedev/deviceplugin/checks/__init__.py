"""Conformance checks for device plugins.

`CHECKS` lists all of the checks. Testing a plugin takes three steps:

1. `valid_calls` and `invalid_calls` yield the calls to make to the plugin.
2. `observe` makes those calls to an in-memory plugin and returns `Observations`. `kubedev check-plugin` collects the
   same observations from a real plugin process.
3. `run_checks` runs the checks on the observations and returns a `Verdict` for each check.
"""

from collections.abc import Callable, Sequence

from kubedev.api.messages import Answer, Call, Device, DevicePluginOptions, RegisterRequest
from kubedev.deviceplugin.checks import allocation, encoding, list_and_watch, registration, restarts
from kubedev.deviceplugin.checks.calls import any_timed_out, invalid_calls, make_calls, valid_calls
from kubedev.deviceplugin.checks.check import Check, Finding, Outcome, Verdict, run_checks
from kubedev.deviceplugin.checks.observations import (
    CallResult,
    Limits,
    Observations,
    ReceivedList,
    RegistrationAttempt,
    StreamEnd,
)

__all__ = [
    "CHECKS",
    "CallResult",
    "Check",
    "Finding",
    "Limits",
    "Observations",
    "Outcome",
    "ReceivedList",
    "RegistrationAttempt",
    "Verdict",
    "invalid_calls",
    "observe",
    "run_checks",
    "valid_calls",
]

CHECKS: tuple[Check, ...] = (
    *registration.CHECKS,
    *list_and_watch.CHECKS,
    *allocation.CHECKS,
    *encoding.CHECKS,
    *restarts.CHECKS,
)


def observe(
    request: RegisterRequest,
    error: str | None,
    options: DevicePluginOptions,
    listed: Sequence[tuple[Device, ...]],
    answer: Callable[[Call], Answer],
    ended: str = "",
) -> Observations:
    """Call an in-memory plugin, and return the observations.

    Checks that need sockets, processes or a clock have nothing to examine, so they will be reported as not tested.

    Args:
        request: The plugin's Register request.
        error: The error with which the kubelet rejected that request, or None if it accepted the plugin.
        options: The plugin's response to GetDevicePluginOptions.
        listed: The device lists that the plugin sent.
        answer: A function that returns the plugin's response to a call.
        ended: The error that ended the ListAndWatch stream, if any.
    """
    results: tuple[CallResult, ...] = ()
    if error is None and listed:
        resource, socket, devices = request.resource_name, request.endpoint, listed[0]
        results = make_calls(valid_calls(resource, socket, devices, options), answer)
        if not any_timed_out(results):
            results += make_calls(invalid_calls(resource, socket), answer)
    return Observations(
        request.resource_name,
        registered=(RegistrationAttempt(request, error, options=None if error else options),),
        listed=tuple(map(ReceivedList, listed)),
        stream_ends=(StreamEnd(ended, "start"),) if ended else (),
        asked=results,
    )
