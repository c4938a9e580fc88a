"""A guided tour of a device plugin's parts. Its values come from a simulated run of the finished plugin."""

from contextlib import nullcontext

from kubedev.course.lab14.plugin_class import AcmePlugin
from kubedev.course.pod_manifest import pod_manifest
from kubedev.lab import Cluster, Step
from kubedev.views.drawing import Canvas, Diagram, Table, spread
from kubedev.views.drawing.canvas import DeviceMark

__all__ = ["overview_steps"]

_STEPS = (
    (
        "Hardware",
        "The node has four cards, but Kubernetes can't see them",
        "Acme's driver knows each card's serial number, device file and status. The kubelet knows nothing about them.",
    ),
    (
        "Register",
        "The plugin listens on a socket and registers",
        "The plugin sends its resource name. The kubelet connects back and asks which optional calls are supported.",
    ),
    (
        "List",
        "The plugin lists the cards",
        "Your class turns the driver's data into a list of IDs and their health. The server sends it to the kubelet.",
    ),
    (
        "Allocate",
        "The plugin says what a container needs",
        "The kubelet picks a card for the pod. Your class answers with an environment variable and a device file.",
    ),
)
"""The label, title and caption of each step."""
_CALLS = (
    (1, 150, "GetDevicePluginOptions", "get_device_plugin_options()"),
    (2, 205, "ListAndWatch", "list_and_watch()"),
    (3, 260, "Allocate", "allocate(device_ids)"),
)
"""For each call, the step at which it appears, its y coordinate, its gRPC name and the method that handles it."""


def overview_steps() -> list[Step]:
    """Return the tour's steps."""
    statuses = {"A1": "ok", "A2": "ok", "A3": "overheated", "A4": "ok"}
    cards = {key: {"path": f"/dev/acme{n}", "status": statuses[key]} for n, key in enumerate(statuses)}
    with Cluster(transport="memory") as cluster:
        cluster.serve_plugin(AcmePlugin(cards))
        cluster.apply(pod_manifest("inference", {AcmePlugin.resource: 1}))
        allocated = cluster.devices_of("inference")
    return [Step(label, _draw(index, statuses, allocated)) for index, (label, _, _) in enumerate(_STEPS)]


def _draw(step: int, statuses: dict[str, str], allocated: tuple[str, ...]) -> Diagram:
    """Draw one step, counting from 0. `statuses` has each card's status, and `allocated` lists the pod's cards."""
    marks: dict[str, DeviceMark] = {
        serial: "unhealthy" if status != "ok" else "taken" if step == 3 and serial in allocated else "free"
        for serial, status in statuses.items()
    }
    canvas = Canvas(height=330)
    kubelet = canvas.card(0, 50, 180, 240, "kubelet", "kubelet.sock", icon="kubelet")
    canvas.text(
        90, 160, "Known devices" if step >= 2 else "No devices", size=13, color="muted", anchor="middle"
    )
    for (serial, mark), x in zip(marks.items(), spread(len(marks), 8, 172, 40), strict=True):
        if step >= 2:
            canvas.device(x, 192, serial, mark)
    if step == 3:
        canvas.card(12, 232, 156, 46, "inference", f"gets {', '.join(allocated)}", icon="pod", color="accent")

    canvas.panel(396, 0, 424, 330, "Your device plugin", icon="plugin")
    server = canvas.card(410, 50, 130, 240, "gRPC server", "acme.sock", dashed=not step)
    plugin = canvas.card(566, 50, 242, 240, "AcmePlugin", "a plain Python class", dashed=not step)
    canvas.text(server.cx, 309, "Part 2", size=13, color="muted", anchor="middle")
    canvas.text(plugin.cx, 309, "Part 1", size=13, color="muted", anchor="middle")
    if step:
        start, end = (server.x, 95), (kubelet.right, 95)
        canvas.arrow(start, end, label="Register", color="accent" if step == 1 else "edge")
    for first_step, y, call, method in _CALLS:
        if step >= first_step:
            color = "accent" if step == first_step else "edge"
            canvas.arrow((kubelet.right, y), (server.x, y), label=call, color=color)
            canvas.line((server.x, y), (server.right, y), color=color, dashed=True)
            canvas.arrow((server.right, y), (plugin.x, y), color=color)
            canvas.text(plugin.x + 12, y, method, size=13, color="accent" if step == first_step else "ink")

    hardware = canvas.panel(846, 0, 206, 330, "Acme cards", icon="node")
    if step >= 2:
        canvas.arrow((plugin.right, 205), (hardware.x, 205), color="accent" if step == 2 else "edge")
    for index, (serial, mark) in enumerate(marks.items()):
        y = 82 + 67 * index
        canvas.gpu(906, y, serial, mark)
        with canvas.detail():
            canvas.text(958, y - 9, f"/dev/acme{index}", size=13, mono=True)
        with canvas.detail() if step < 2 else nullcontext():  # The plugin reads the status in step 2.
            canvas.text(
                958, y + 10, statuses[serial], size=13, color="unhealthy" if mark == "unhealthy" else "muted"
            )
    rows = tuple((call, method) for first_step, _, call, method in _CALLS if step >= first_step)
    tables = [Table("Calls", ("The kubelet calls", "Your method"), rows)] if rows else []
    return Diagram(canvas, *_STEPS[step][1:], tables=tables)
