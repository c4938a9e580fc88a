"""Draw a node's devices in the diagram of `Cluster.show`, and describe which pods hold them.

A pod *holds* a device if the kubelet has allocated the device to it. The `scene` is the diagram that is being drawn.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from kubedev.views.controls import Action, make_action
from kubedev.views.drawing import spread, text_width
from kubedev.views.drawing.canvas import DEVICE_STYLES
from kubedev.views.live.facts import DeviceFacts, earlier_holders
from kubedev.views.live.scene import Scene
from kubedev.views.texts import ui_text

__all__ = ["SQUARE_STEP", "are_numbered", "draw_cards", "draw_squares", "fit_on_cards", "holdings_text"]

_MAX_CARDS, _MAX_SHARED_GPUS, _MAX_PARTS = 5, 8, 10
SQUARE_STEP = 36
"""The distance between the centers of two small device squares, in pixels."""


def fit_on_cards(resource: str, devices: Sequence[DeviceFacts]) -> bool:
    """Return whether to draw the devices as graphics cards. That requires a small number of GPUs with short labels."""
    are_whole = not any(device.gpu for device in devices)
    return "gpu" in resource and len(devices) <= _MAX_CARDS and are_whole and not are_numbered(devices)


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
            pods = _pods([device])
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


def draw_shared_gpus(
    scene: Scene,
    node: str,
    resource: str,
    devices: Sequence[DeviceFacts],
    left: float,
    right: float,
    y: float,
) -> tuple[float, int]:
    """Draw a frame for each GPU, with its replicas or MIG instances and the pods that share it.

    Return the bottom of the last frame, and the number of devices that were drawn.
    """
    by_gpu: defaultdict[str, list[DeviceFacts]] = defaultdict(list)
    for device in devices:
        by_gpu[device.gpu or device.name].append(device)
    count = 0
    for gpu, parts in list(by_gpu.items())[:_MAX_SHARED_GPUS]:
        shown = parts[:_MAX_PARTS]
        end = left + 74 + SQUARE_STEP * len(shown)
        with scene.part(f"gpu/{node}/{resource}/{gpu}") as canvas:
            frame = canvas.rect(left, y, right - left, 42, stroke="edge", radius=8)
            name = ui_text("live.gpu", name=gpu) if "gpu" in resource or parts[0].alias else gpu
            canvas.text(left + 8, frame.cy, name, size=13, bold=True, max_width=62)
            earlier = earlier_holders(scene.state, node, gpu) if parts[0].gpu else []
            pods = ", ".join(filter(None, [*earlier, _pods(parts)]))
            canvas.text(end + 4, frame.cy, pods, size=13, color="accent", max_width=right - end - 10)
        draw_squares(scene, node, resource, shown, left + 74, y + 6, _MAX_PARTS)
        y, count = frame.bottom + 5, count + len(shown)
    return y, count


def _pods(devices: Iterable[DeviceFacts]) -> str:
    return ", ".join(
        dict.fromkeys(holder.partition("/")[0] for device in devices for holder in device.holders)
    )


def holdings_text(devices: Iterable[DeviceFacts]) -> str:
    """Return sentences that say which pods hold which devices, and which devices are shared."""
    ids_by_holder: defaultdict[str, list[str]] = defaultdict(list)
    shared = []
    for device in devices:
        for holder in device.holders:
            ids_by_holder[holder].append(device.name)
        if len(device.holders) > 1:
            shared.append(ui_text("live.shared", device=device.name, holders=" and ".join(device.holders)))
    holdings = (
        ui_text("live.holds", holder=holder, devices=", ".join(ids)) for holder, ids in ids_by_holder.items()
    )
    return " ".join([*holdings, *shared])


def are_numbered(devices: Iterable[DeviceFacts]) -> bool:
    """Return whether the devices are labeled with numbers, because their IDs are too long to fit in a square."""
    return any(text_width(_label(device), 13, bold=True) > 30 for device in devices)


def _label(device: DeviceFacts) -> str:
    """Return a device's name without that of its GPU, such as 2 for the replica d0::2."""
    return device.name.removeprefix(device.gpu).lstrip("/:").replace("::", ":") if device.gpu else device.name


def _labels(devices: Sequence[DeviceFacts]) -> list[str]:
    if are_numbered(devices):
        return [str(number) for number in range(1, len(devices) + 1)]
    return [_label(device) for device in devices]


def _tooltip(device: DeviceFacts) -> str:
    key = "live.device.held" if device.holders else "live.device"
    return ui_text(
        key, id=device.name_and_id, state=DEVICE_STYLES[device.mark][3], holders=" and ".join(device.holders)
    )


def _toggle_health_action(node: str, resource: str, device: DeviceFacts) -> Action:
    return make_action(
        "set_health", node=node, resource=resource, device=device.id, healthy=not device.healthy
    )
