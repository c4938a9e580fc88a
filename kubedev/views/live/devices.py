"""Draw a node's devices in the diagram of `Cluster.show`, and describe which pods hold them.

A pod *holds* a device if the kubelet has allocated the device to it. The `scene` is the diagram that is being drawn.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence

from kubedev.views.controls import Action, make_action
from kubedev.views.drawing import spread, text_width
from kubedev.views.drawing.canvas import DEVICE_STYLES
from kubedev.views.live.facts import DeviceFacts
from kubedev.views.live.scene import Scene
from kubedev.views.texts import ui_text

__all__ = ["SQUARE_STEP", "are_numbered", "draw_cards", "draw_squares", "fit_on_cards", "holdings_text"]

_MAX_CARDS = 5
SQUARE_STEP = 36
"""The distance between the centers of two small device squares, in pixels."""


def fit_on_cards(resource: str, devices: Sequence[DeviceFacts]) -> bool:
    """Return whether to draw the devices as graphics cards. That requires a small number of GPUs with short labels."""
    has_short_ids = all(text_width(device.id, 13, bold=True) <= 28 for device in devices)
    return "gpu" in resource and len(devices) <= _MAX_CARDS and (has_short_ids or _are_whole_gpus(devices))


def draw_cards(
    scene: Scene,
    node: str,
    resource: str,
    devices: Sequence[DeviceFacts],
    left: float,
    right: float,
    y: float,
) -> list[float]:
    """Draw GPUs as graphics cards in a row that is centered on `y`, and return the x coordinate of each card.

    The pods that hold a GPU are named below its card.
    """
    centers = spread(len(devices), left, right, max_step=124)
    for device, label, x in zip(devices, _labels(devices), centers, strict=True):
        key = f"device/{node}/{resource}/{device.id}"
        with scene.part(
            key, tooltip=_tooltip(device), action=_toggle_health_action(node, resource, device)
        ) as canvas:
            canvas.gpu(x, y, label, device.mark)
            pods = ", ".join(dict.fromkeys(holder.partition("/")[0] for holder in device.holders))
            notes = [(pods, "accent")] if pods else []
            notes += [] if device.healthy else [(ui_text("state.unhealthy"), "unhealthy")]
            for row, (text, color) in enumerate(notes or [(ui_text("state.free"), "muted")]):
                canvas.text(x, y + 44 + 17 * row, text, size=13, color=color, anchor="middle", max_width=110)
    return centers


def draw_squares(
    scene: Scene,
    node: str,
    resource: str,
    devices: Sequence[DeviceFacts],
    left: float,
    top: float,
    per_row: int,
) -> float:
    """Draw devices as rows of small squares, and return the bottom of the last row."""
    bottom = top
    for index, (device, label) in enumerate(zip(devices, _labels(devices), strict=True)):
        row, column = divmod(index, per_row)
        key = f"device/{node}/{resource}/{device.id}"
        with scene.part(
            key, tooltip=_tooltip(device), action=_toggle_health_action(node, resource, device)
        ) as canvas:
            bottom = canvas.device(
                left + 15 + SQUARE_STEP * column, top + 15 + SQUARE_STEP * row, label, device.mark, size=32
            ).bottom
    return bottom


def holdings_text(devices: Iterable[DeviceFacts]) -> str:
    """Return sentences that say which pods hold which devices, and which devices are shared."""
    ids_by_holder: defaultdict[str, list[str]] = defaultdict(list)
    shared = []
    for device in devices:
        for holder in device.holders:
            ids_by_holder[holder].append(device.id)
        if len(device.holders) > 1:
            shared.append(ui_text("live.shared", device=device.id, holders=" and ".join(device.holders)))
    holdings = (
        ui_text("live.holds", holder=holder, devices=", ".join(ids)) for holder, ids in ids_by_holder.items()
    )
    return " ".join([*holdings, *shared])


def are_numbered(devices: Iterable[DeviceFacts]) -> bool:
    """Return whether the devices are labeled with numbers, because their IDs are too long to fit in a square."""
    return any(text_width(device.id, 13, bold=True) > 30 for device in devices)


def _are_whole_gpus(devices: Sequence[DeviceFacts]) -> bool:
    return all(re.fullmatch("GPU-[-0-9a-f]{36}", device.id) for device in devices)


def _labels(devices: Sequence[DeviceFacts]) -> list[str]:
    if _are_whole_gpus(devices):
        return [str(index) for index in range(len(devices))]  # as nvidia-smi numbers them
    if are_numbered(devices):
        return [str(number) for number in range(1, len(devices) + 1)]
    return [device.id for device in devices]


def _tooltip(device: DeviceFacts) -> str:
    key = "live.device.held" if device.holders else "live.device"
    return ui_text(
        key, id=device.id, state=DEVICE_STYLES[device.mark][3], holders=" and ".join(device.holders)
    )


def _toggle_health_action(node: str, resource: str, device: DeviceFacts) -> Action:
    return make_action(
        "set_health", node=node, resource=resource, device=device.id, healthy=not device.healthy
    )
