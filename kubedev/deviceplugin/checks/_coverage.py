"""Notice an Allocate response for several devices that seems to cover only some of them.

Only the vendor knows what a response means, so it is compared with the plugin's own responses for single devices.
A part of it is suspect if it depends on the device, and now has some of those values and nothing in place of the rest.
So a shared device node, a value that changes with each call, and a summary such as `0-3` or `all` are never suspect.
"""

import re

from kubedev.api.messages import AllocateRequest, AllocateResponse, ContainerAllocateResponse
from kubedev.deviceplugin.checks.list_and_watch import format_ids
from kubedev.deviceplugin.checks.observations import Observations

Parts = dict[str, set[str]]
"""The values in a response, by a description of where they are."""


def describe_omission(observed: Observations) -> str:
    """Say what the response for all devices lacks, or return "" if it seems complete."""
    singles, repeated, combined = (_responses(observed, label) for label in ("one", "again", "all"))
    if not (singles and repeated and combined):
        return ""
    ids, whole = combined.popitem()
    (repeated_id,), again = repeated.popitem()
    present = set().union(*whole.values())
    for place in dict.fromkeys(place for parts in singles.values() for place in parts):
        alone = {id_: parts.get(place, set()) for (id_,), parts in singles.items()}
        known = set().union(*alone.values())
        is_repeatable = alone.get(repeated_id) == again.get(place, set())
        if not is_repeatable or not whole.get(place, set()) <= known:
            continue
        missing = known - set.intersection(*alone.values()) - present
        if left_out := [id_ for id_, values in alone.items() if values & missing]:
            return (
                f"the response for {len(ids)} devices may not cover {format_ids(left_out)}. It has no "
                f"{format_ids(sorted(missing))} in {place}, unlike the responses for one device at a time"
            )
    return ""


def _responses(observed: Observations, label: str) -> dict[tuple[str, ...], Parts]:
    """Return the response to each successful call with this label, by the IDs that the call asked for."""
    return {
        result.call.request.container_requests[0]: _parts(result.answer.container_responses[0])
        for result in observed.calls_labeled(label)
        if isinstance(result.call.request, AllocateRequest)
        and isinstance(result.answer, AllocateResponse)
        and len(result.answer.container_responses) == 1
    }


def _parts(response: ContainerAllocateResponse) -> Parts:
    parts = {
        "its device nodes": {device.host_path for device in response.devices},
        "its mounts": {mount.host_path for mount in response.mounts},
        "its CDI devices": set(response.cdi_devices),
    }
    for kind, pairs in (("variable", response.envs), ("annotation", response.annotations)):
        parts[f"its {kind}s"] = {name for name, _ in pairs}
        parts |= {f"the {kind} {name!r}": set(re.findall(r"[^,;\s]+", value)) for name, value in pairs}
    return parts
