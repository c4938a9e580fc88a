"""Check that every string from a plugin is valid UTF-8.

Protobuf requires valid UTF-8, but most plugins and the v1.32 kubelet use a Go library that doesn't enforce this rule.
"""

from dataclasses import fields, is_dataclass

from kubedev.api.gocompat.json import SURROGATES
from kubedev.api.gocompat.text import quote
from kubedev.api.messages import ListAndWatchResponse
from kubedev.deviceplugin.checks.check import Check, Finding, failed, not_tested, passed
from kubedev.deviceplugin.checks.list_and_watch import NO_LIST
from kubedev.deviceplugin.checks.observations import Observations, call_error

__all__ = ["CHECKS", "find_invalid_text"]


def find_invalid_text(call: str, message: object) -> str:
    """Describe the first string in a message that isn't valid UTF-8, or return "". `call` is the RPC's name."""
    found = _find_invalid_string(message)
    return f"{call} sent {quote(found[1][:200])} in {found[0].lstrip('.')}" if found else ""


def _find_invalid_string(value: object) -> tuple[str, str] | None:
    r"""Return the field path and the value of the first invalid string, such as `(".devices[0].id", "gpu-\udcff")`.

    Invalid bytes have already been decoded as lone surrogates, so those are what we search for.
    """
    if isinstance(value, str):
        return ("", value) if SURROGATES.search(value) else None
    if isinstance(value, tuple):
        for index, item in enumerate(value):
            if found := _find_invalid_string(item):
                return f"[{index}]{found[0]}", found[1]
    elif is_dataclass(value):
        for field in fields(value):
            if found := _find_invalid_string(getattr(value, field.name)):
                return f".{field.name}{found[0]}", found[1]
    return None


def _check_utf8(observed: Observations) -> Finding:
    messages = (
        *(("GetInfo" if record.watcher else "Register", record.request) for record in observed.registered),
        *(("ListAndWatch", ListAndWatchResponse(record.devices)) for record in observed.listed),
        # Skip failed calls, because gRPC replaces any invalid bytes in an error message.
        *((record.call.method, record.answer) for record in observed.asked if not call_error(record)),
    )
    problems = (find_invalid_text(call, message) for call, message in messages)
    if problem := observed.invalid_text or next(filter(None, problems), ""):
        return failed(f"{problem}, which is not valid UTF-8")
    return passed("every string was valid UTF-8") if observed.listed else not_tested(NO_LIST)


CHECKS = (
    Check(
        "utf-8",
        "Every string is valid UTF-8. An invalid device ID corrupts the kubelet's checkpoint for all plugins.",
        "pkg/kubelet/cm/devicemanager/checkpoint/checkpoint.go: MarshalCheckpoint, VerifyChecksum",
        "Encode raw bytes, such as a serial number that you read from the hardware, as hexadecimal.",
        "whole",
        _check_utf8,
    ),
)
