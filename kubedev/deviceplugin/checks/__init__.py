"""Conformance checks for device plugins.

Each check is a `Duty`, and `DUTIES` lists them all. Testing a plugin takes three steps:

1. `questions` yields the valid calls to make to the plugin, and `odd_questions` yields the invalid ones.
2. `observe` makes those calls to an in-memory plugin and returns `Observations`. `kubedev check-plugin` collects the
   same observations from a real plugin process.
3. `judged` runs the checks on the observations and returns a `Verdict` for each check.
"""

from collections.abc import Callable, Sequence

from kubedev.api.messages import Answer, Call, Device, DevicePluginOptions, RegisterRequest
from kubedev.deviceplugin.checks import allocation, encoding, list_and_watch, registration, restarts
from kubedev.deviceplugin.checks.calls import any_timed_out, ask_all, odd_questions, questions
from kubedev.deviceplugin.checks.check import Duty, Finding, Outcome, Verdict, judged
from kubedev.deviceplugin.checks.observations import (
    Asked,
    Limits,
    Listed,
    Observations,
    Registered,
    StreamEnd,
)

__all__ = [
    "DUTIES",
    "Asked",
    "Duty",
    "Finding",
    "Limits",
    "Listed",
    "Observations",
    "Outcome",
    "Registered",
    "Verdict",
    "judged",
    "observe",
    "odd_questions",
    "questions",
]

DUTIES: tuple[Duty, ...] = (
    *registration.DUTIES,
    *list_and_watch.DUTIES,
    *allocation.DUTIES,
    *encoding.DUTIES,
    *restarts.DUTIES,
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
    asked: tuple[Asked, ...] = ()
    if error is None and listed:
        resource, socket, devices = request.resource_name, request.endpoint, listed[0]
        asked = ask_all(questions(resource, socket, devices, options), answer)
        if not any_timed_out(asked):
            asked += ask_all(odd_questions(resource, socket), answer)
    return Observations(
        request.resource_name,
        registered=(Registered(request, error, options=None if error else options),),
        listed=tuple(map(Listed, listed)),
        stream_ends=(StreamEnd(ended, "start"),) if ended else (),
        asked=asked,
    )
