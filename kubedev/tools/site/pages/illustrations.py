"""The landing page's drawings.

The page has a short animation of how a pod gets a GPU, and one illustration for each part of the course.
"""

from kubedev.views.drawing import Canvas
from kubedev.views.drawing.icons import Icon

__all__ = ["STEP_CAPTIONS", "draw_part", "draw_step"]

STEP_CAPTIONS = (
    "The device plugin tells the kubelet about four GPUs.",
    "The kubelet reports them to the API server.",
    "You create a pod that asks for one GPU.",
    "The scheduler picks a node with a free GPU.",
    "The node's kubelet sees the pod and chooses GPU d0.",
    "The kubelet asks the device plugin to prepare d0.",
)
# Each entry is (icon, label, x, y, y of the label).
_COMPONENTS: tuple[tuple[Icon, str, int, int, int], ...] = (
    ("api-server", "API server", 58, 102, 54),
    ("scheduler", "Scheduler", 58, 218, 268),
    ("kubelet", "kubelet", 256, 102, 54),
    ("plugin", "Device plugin", 505, 102, 54),
)
_ACTIVE_COMPONENTS = (
    ("plugin", "kubelet"),
    ("kubelet", "api-server"),
    ("api-server",),
    ("scheduler", "api-server"),
    ("kubelet",),
    ("kubelet", "plugin"),
)
"""The components that are highlighted in each of `STEP_CAPTIONS`."""


def draw_step(step: int) -> Canvas:
    """Draw the step that `STEP_CAPTIONS[step]` describes."""
    canvas = Canvas(570, 286)
    canvas.rect(184, 1, 385, 284, stroke="line", radius=14)
    canvas.icon(208, 24, "node", color="muted", scale=0.8)
    canvas.text(226, 24, "Node", color="muted", bold=True)
    for index, x in enumerate((240, 333, 426, 519)):
        canvas.line((505, 134), (505, 182), (x, 182), (x, 204), radius=6)
        taken = index == 0 and step >= 4
        canvas.gpu(x, 227, f"d{index}", "taken" if taken else "free", "trainer" if taken else "")
    for icon, label, x, y, label_y in _COMPONENTS:
        active = icon in _ACTIVE_COMPONENTS[step]
        canvas.circle(
            x, y, 32, fill="accent-soft" if active else "card", stroke="accent" if active else "edge"
        )
        canvas.icon(x, y, icon, color="accent" if active else "ink", scale=1.35)
        canvas.text(x, label_y, label, bold=True, anchor="middle")
    _draw_messages(canvas, step)
    return canvas


def _draw_messages(canvas: Canvas, step: int) -> None:
    for start, end, visible_steps in (
        ((472, 102), (290, 102), (0,)),
        ((223, 102), (92, 102), (1,)),
        ((58, 185), (58, 136), (3,)),
        ((91, 102), (222, 102), (4, 5)),
        ((289, 102), (471, 102), (5,)),
    ):
        if step in visible_steps:
            canvas.line(start, end, color="accent", width=2.2, arrow=True)
    if step in (0, 5):
        canvas.pill(380, 102, "Allocate(d0)" if step else "ListAndWatch", mono=True)
    if step == 1:
        canvas.pill(162, 102, "4 GPUs")
    if step == 3:
        canvas.text(68, 162, "bind", color="accent", bold=True)
    if step >= 2:
        canvas.circle(136, 102, 17, fill="panel")
        canvas.icon(136, 102, "pod", color="accent", scale=1.2)
        canvas.text(136, 131, "trainer", color="muted", anchor="middle")


def draw_part(first_lab: str) -> Canvas:
    """Draw the picture for the part of the course that starts with this lab."""
    canvas = Canvas(200, 70)
    match first_lab:
        case "02":
            canvas.icon(18, 35, "plugin", scale=1.5)
            for index in range(4):
                canvas.device(66 + 37 * index, 35, mark="unhealthy" if index == 2 else "free", size=28)
        case "05":
            for side in (0, 1):
                canvas.rect(4 + 100 * side, 8, 92, 54, stroke="edge" if side else "accent", radius=9)
                canvas.icon(30 + 100 * side, 35, "cpu", color="muted" if side else "accent", scale=0.7)
                canvas.device(68 + 100 * side, 35, mark="free" if side else "taken", size=28)
        case "09":
            for y, used in ((12, 50), (30, 124), (48, 70)):
                canvas.rect(12, y, used, 12, fill="other")
                canvas.rect(12 + used, y, 48, 12, fill="unhealthy" if used + 48 > 140 else "accent")
            canvas.line((152, 4), (152, 68), color="ink", width=2)
        case "12":
            canvas.icon(38, 35, "memory")
            canvas.icon(108, 35, "warning", color="unhealthy", scale=1.3)
            canvas.icon(168, 35, "cpu", color="accent")
        case "14":
            canvas.text(14, 23, "class MyPlugin:", mono=True)
            canvas.text(31, 47, "def allocate(…):", color="accent", mono=True)
        case "16":
            for x in (30, 100, 170):
                canvas.icon(x, 12, "pod", color="accent")
                canvas.line((x, 26), (100, 44), color="accent")
            canvas.device(100, 54, mark="taken", size=28)
        case "19":
            canvas.line((20, 35), (180, 35))
            for index in range(4):
                canvas.verdict(20 + 53 * index, 35, index != 2)
        case _:
            canvas.icon(24, 33, "pod", color="accent", scale=1.6)
            canvas.line((50, 33), (96, 33), color="accent", width=2, arrow=True)
            canvas.gpu(150, 33, "d0", "taken")
    return canvas
