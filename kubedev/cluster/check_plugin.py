"""A plugin in memory judged by its duties: a kubelet answers its call of Register, and asks it what a check asks."""

from functools import cache

from kubedev.api.messages import VERSION, Answer, Call, Dial, Empty, RegisterRequest, run_to_completion
from kubedev.cluster.handlers.kubelets import SOCKET_DIR
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.plugin import Plugin, answer, list_error, make_devices
from kubedev.core.registration import register
from kubedev.deviceplugin.checks import DUTIES, Duty, Observations, Verdict, judged, observe

__all__ = ["OPTIONAL", "judge", "seen_of", "tried"]

OPTIONAL = ("preferred-answer", "preferred-choice", "pre-start", "cdi-names")
"""Duties of who asks for more, or names CDI devices."""


def seen_of(plugin: Plugin) -> Observations:
    """What is seen of a plugin. It is asked for devices only if the kubelet lets it in, and it has a list."""
    endpoint = plugin.endpoint or "plugin.sock"
    request = RegisterRequest(VERSION, endpoint, plugin.resource, plugin.options)

    def answered(call: Call) -> Answer:
        return Empty() if isinstance(call.request, Dial) else answer(plugin, call.request)

    _, error = run_to_completion(register(DeviceManagerState(), request, SOCKET_DIR, 1), answered)
    ended = str(list_error(plugin) or "") if error is None else ""
    listed = () if ended or error is not None else (plugin.devices,)
    return observe(request, error, plugin.options, listed, answered, ended)


@cache
def tried() -> tuple[Duty, ...]:
    """The duties that a plugin in memory can show: those that a good one does."""
    seen = seen_of(Plugin("example.com/gpu", make_devices(2, 2)))
    return tuple(
        verdict.duty
        for verdict in judged(DUTIES, seen)
        if verdict.outcome != "not applicable" or verdict.duty.key in OPTIONAL
    )


def judge(plugin: Plugin) -> tuple[tuple[Verdict, ...], bool]:
    """The verdicts on those duties, and whether it came to asking the plugin for devices."""
    seen = seen_of(plugin)
    return judged(tried(), seen), bool(seen.asked)
