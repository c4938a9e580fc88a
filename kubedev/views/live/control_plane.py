"""Draw the control plane in the diagram that `Cluster.show` displays.

The API server's box shows the stored Node object and pods. The scheduler's box is drawn underneath.
"""

from kubedev.api.objects import Pod
from kubedev.views.controls import make_action
from kubedev.views.drawing import Box, Canvas, Color
from kubedev.views.live.facts import kubectl_status, status_of, why_not_running
from kubedev.views.live.scene import Scene
from kubedev.views.texts import ui_text

__all__ = ["RIGHT", "draw_control_plane"]

RIGHT = 330
"""The x coordinate of the control plane's right edge."""

_CARD_X, _CARD_WIDTH, _TOP = 14, RIGHT - 28, 48
_ROW_X, _ROW_WIDTH = _CARD_X + 10, _CARD_WIDTH - 20
_BELOW_SERVER = 96  # Room for two arrows, the scheduler's box and the panel's margin.
# The API server's box stretches to match the node drawn next to it, but only until the control plane is this tall.
# That keeps the scheduler's box in view.
_MAX_STRETCH = 420
_MAX_PODS, _MAX_RESOURCES, _MAX_SEGMENTS = 4, 2, 8
_STATUS_COLORS: dict[str, Color] = {"Running": "free", "Completed": "muted", "Terminating": "muted"}


def draw_control_plane(scene: Scene, node: str, height: float) -> tuple[Box, float]:
    """Draw the control plane at least `height` tall. Return the API server's box and the actual height."""
    scene.add_button("add_pod", RIGHT - 14, 24, "add-pod", make_action("add_pod"))
    y = _draw_status(scene, node, _TOP + 44) if node else _TOP + 44
    bottom = max(_draw_pods(scene, y) + 4, min(height, _MAX_STRETCH) - _BELOW_SERVER)
    height = max(height, bottom + _BELOW_SERVER)
    server = Box(_CARD_X, _TOP, _CARD_WIDTH, bottom - _TOP)
    with scene.part("api-server", behind=True) as canvas:
        title, color = ui_text("component.store"), scene.highlight_color("store")
        canvas.card(server.x, server.y, server.width, server.height, title, icon="api-server", color=color)
    top = server.bottom + 40
    with scene.part("scheduler") as canvas:
        title, color = ui_text("component.scheduler"), scene.highlight_color("scheduler")
        canvas.card(_CARD_X, top, _CARD_WIDTH, 44, title, icon="scheduler", color=color)
    middle, down, up = server.bottom + 20, _CARD_X + 30, _CARD_X + 154
    watch, bind = ui_text("live.link.watch"), ui_text("live.link.bind")
    scene.draw_arrow(
        "store",
        "scheduler",
        (down, server.bottom),
        (down, top),
        label_at=(down + 50, middle),
        label_width=90,
        idle_label=watch,
    )
    scene.draw_arrow(
        "scheduler",
        "store",
        (up, top),
        (up, server.bottom),
        label_at=(up + 70, middle),
        label_width=130,
        idle_label=bind,
    )
    with scene.part("control-plane", behind=True) as canvas:
        canvas.panel(0, 0, RIGHT, height, ui_text("live.control-plane"))
    return server, height


def _draw_status(scene: Scene, node: str, top: float) -> float:
    """Draw the capacity and allocatable from the Node's status, and return the y coordinate below them."""
    counts = status_of(scene.state, node) if scene.show_status else {}
    shown = list(counts.items())[:_MAX_RESOURCES]
    note = "" if counts else ui_text("live.no-resources" if scene.show_status else "live.hidden")
    if len(counts) > len(shown):
        note = ui_text("live.more-resources", count=len(counts))
    single_resource = len(shown) == 1
    height = 28 + (38 if single_resource else 56) * len(shown) + (18 if note else 0)
    updated = scene.message is not None and (scene.message.key, scene.message.node) == ("node-status", node)
    left, right, y = _ROW_X + 10, _ROW_X + _ROW_WIDTH - 10, top + 15
    with scene.part("status") as canvas:
        canvas.rect(_ROW_X, top, _ROW_WIDTH, height, fill="accent-soft" if updated else "panel", radius=8)
        canvas.text(
            left,
            y,
            ui_text("live.node", name=node),
            size=13,
            bold=True,
            max_width=136 if single_resource else 260,
        )
        for resource, (capacity, allocatable) in shown:
            y += 0 if single_resource else 18
            canvas.text(
                right,
                y,
                resource,
                size=13,
                color="muted",
                anchor="end",
                max_width=122 if single_resource else 260,
            )
            for name, count in (("capacity", capacity), ("allocatable", allocatable)):
                y += 19
                canvas.text(left, y, name, size=13, color="muted")
                _draw_bar(
                    canvas, left + 82, y, count, max(capacity, allocatable), "accent" if updated else "edge"
                )
                canvas.text(right, y, str(count), size=13, bold=True, anchor="end", max_width=48)
        canvas.text(left, y + 18, note, size=13, color="muted")
    return top + height + 6


def _draw_bar(canvas: Canvas, x: float, y: float, count: int, total: int, color: Color) -> None:
    width = 132
    if total > _MAX_SEGMENTS:
        canvas.rect(x, y - 5, width, 10, fill="none", stroke="edge", stroke_width=1, radius=2)
        canvas.rect(x, y - 5, width * count / total, 10, fill=color, radius=2)
        return
    for index in range(total):
        fill, stroke = (color, "none") if index < count else ("none", "edge")
        left = x + width * index / total
        canvas.rect(left, y - 5, width / total - 3, 10, fill=fill, stroke=stroke, stroke_width=1, radius=2)


def _draw_pods(scene: Scene, y: float) -> float:
    pods = list(scene.state.store.pods.values())
    if not pods:
        return scene.draw_note("pods/none", _ROW_X + 10, y + 8, ui_text("live.no-pods"), _ROW_WIDTH) + 8
    current_pod = dict(scene.message.values).get("pod") if scene.message else None
    by_relevance = sorted(
        pods, key=lambda pod: (pod.name != current_pod, pod.phase == "Running" and not pod.reason)
    )
    chosen = {pod.uid for pod in by_relevance[:_MAX_PODS]}
    for pod in (pod for pod in pods if pod.uid in chosen):
        _draw_pod(scene, pod, y, pod.name == current_pod)
        y += 46
    if len(pods) > len(chosen):
        y = scene.draw_note(
            "pods/more", _ROW_X + 10, y, ui_text("live.more-pods", count=len(pods)), _ROW_WIDTH - 10
        )
    return y


def _draw_pod(scene: Scene, pod: Pod, y: float, is_current: bool) -> None:
    name = pod.name if pod.namespace == "default" else f"{pod.namespace}/{pod.name}"
    status = kubectl_status(scene.state, pod)
    status_text = ui_text("live.phase-on", phase=status, node=pod.node_name) if pod.node_name else status
    is_starting = pod.phase in ("", "Pending")
    available_width = _ROW_WIDTH - (108 if scene.interactive else 44)
    with scene.part(f"pod/{name}", tooltip=why_not_running(pod)[1]) as canvas:
        canvas.rect(_ROW_X, y, _ROW_WIDTH, 42, fill="accent-soft" if is_current else "panel", radius=8)
        canvas.icon(_ROW_X + 19, y + 21, "pod", scale=0.75)
        shown = name.removeprefix("kube-system/")  # The namespace would leave no room for the name.
        canvas.text(_ROW_X + 36, y + 13, shown, size=13, bold=True, max_width=available_width)
        canvas.text(
            _ROW_X + 36,
            y + 30,
            status_text,
            size=13,
            color=_STATUS_COLORS.get(status, "reusable" if is_starting else "unhealthy"),
            max_width=available_width,
        )
    target = f"{pod.namespace}/{pod.name}"
    scene.add_button(
        f"delete/{name}", _ROW_X + _ROW_WIDTH - 6, y + 21, "delete", make_action("delete", pod=target), name
    )
