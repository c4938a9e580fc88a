"""The states, short names and tooltips of the devices in the path diagram.

That diagram shows a pod's path from the API server to its device (see `path.py`).
"""

from collections.abc import Sequence
from functools import lru_cache

from kubedev.compat.old_views.path.state import DeviceView
from kubedev.views.style import DeviceState
from kubedev.views.texts import ui_text

__all__ = ["device_state", "device_tooltip", "numa_text", "short_names"]


def device_state(device: DeviceView) -> DeviceState:
    """Return the state in which to draw a device."""
    if not device.healthy:
        return DeviceState.UNHEALTHY_IN_USE if device.owner else DeviceState.UNHEALTHY
    return DeviceState.ALLOCATED if device.owner else DeviceState.FREE


@lru_cache(4096)  # Most devices don't change from one step to the next.
def device_tooltip(device: DeviceView) -> str:
    """Return a device's tooltip, with its ID, state, owner and NUMA nodes."""
    owner = f"{device.owner}/{device.container}" if device.container else device.owner
    values = {
        "id": device.id,
        "state": device_state(device).word,
        "numa": numa_text(device.numa),
        "owner": owner,
    }
    key = (
        "path.device.gone" if device.owner_deleted else "path.device.owned" if device.owner else "path.device"
    )
    return ui_text(key, **values)


def numa_text(numa: Sequence[int]) -> str:
    """Return the label for a device's NUMA nodes."""
    return _numa_text(tuple(numa))


@lru_cache(512)
def _numa_text(numa: tuple[int, ...]) -> str:
    return ui_text("path.numa", nodes=",".join(map(str, sorted(numa)))) if numa else ui_text("path.numa.none")


def short_names(ids: Sequence[str]) -> dict[str, str]:
    """Map each ID to a name of at most three characters, by removing the IDs' common prefix.

    For example, `gpu-0` and `gpu-1` become `0` and `1`. If any name is still too long, number the devices instead.
    """
    prefix_length = 0
    while ids and all(len(i) > prefix_length + 1 and not i[prefix_length].isdigit() for i in ids):
        if len({i[prefix_length] for i in ids}) > 1:
            break
        prefix_length += 1
    short = [i[prefix_length:] for i in ids]
    if any(len(name) > 3 for name in short):
        short = [str(number) for number in range(len(ids))]
    return dict(zip(ids, short, strict=True))
