"""Draw a device plugin's registration with the kubelet as a sequence diagram, using a cluster's history.

The handshake has these steps:

- "serve": The plugin starts listening on its socket.
- "register": The plugin calls Register.
- "check": The kubelet validates the request. This step is drawn only if it fails.
- "dial": The kubelet connects to the plugin's socket.
- "options": The kubelet calls GetDevicePluginOptions.
- "reply": Register returns.
- "stream": The kubelet calls ListAndWatch.
- "list": The first device list arrives.
"""

from collections.abc import Mapping
from typing import Any

import networkx as nx

from kubedev.api._words import format_count
from kubedev.api.messages import HEALTHY, VERSION, Device, RpcError
from kubedev.cluster.state import KUBELET_SOCKET
from kubedev.core.registration import DIAL_TIMEOUT
from kubedev.views.diagrams.device_flow import are_replicas, number_devices
from kubedev.views.diagrams.handshake import Handshake
from kubedev.views.drawing import Canvas, Color, DeviceMark, Diagram, Table, spread, text_width
from kubedev.views.drawing._tooltips import health_tooltip

__all__ = ["draw_registration", "handshake_graph"]

_PLUGIN_X, _KUBELET_X, _NOTES_X = 326, 680, 728
_MIDDLE = (_PLUGIN_X + _KUBELET_X) / 2
_STEP_Y = {
    "serve": 66,
    "register": 110,
    "check": 156,
    "dial": 156,
    "options": 202,
    "reply": 274,
    "stream": 318,
    "list": 362,
}
_BOTTOM = 410
_MAX_DEVICES = 8


def handshake_graph(handshake: Handshake) -> "nx.DiGraph[str]":
    """Return a graph with a node for each step, in order, followed by a node for each device.

    A step's attributes include `layer` (its number), `kind` (who acts, either "plugin" or "kubelet"), `socket`,
    `explanation` and `failed`.
    """
    graph: nx.DiGraph[str] = nx.DiGraph()
    failed_step, steps = handshake.failed_step, _explanations(handshake)
    for number, (name, explanation) in enumerate(steps.items(), 1):
        has_failed = name == failed_step or (name == "reply" and handshake.error is not None)
        graph.add_node(
            name,
            layer=number,
            kind="plugin" if name in ("serve", "register", "list") else "kubelet",
            socket=KUBELET_SOCKET if name in ("register", "check", "reply") else handshake.request.endpoint,
            explanation=explanation,
            failed=has_failed,
            color="unhealthy" if has_failed else None,
        )
    nx.add_path(graph, steps)
    numbers = number_devices([device.id for device in handshake.devices or ()])
    for device in handshake.devices or ():
        mark, health = ("free", "healthy") if device.health == HEALTHY else ("unhealthy", "unhealthy")
        label = numbers.get(device.id, device.id)
        graph.add_node(f"device {device.id}", layer=len(steps) + 1, label=label, mark=mark, health=health)
        graph.add_edge("list", f"device {device.id}")
    return graph


def _explanations(handshake: Handshake) -> dict[str, str]:
    failed_step, steps = handshake.failed_step, {}
    if handshake.serving:
        steps["serve"] = "The plugin starts its gRPC server first."
    steps["register"] = "The plugin sends its resource name, API version, and socket name."
    if failed_step == "check":
        steps["check"] = "The kubelet rejects the request without contacting the plugin."
    elif failed_step == "dial":
        steps["dial"] = (
            f"Nothing answers on the plugin's socket. The kubelet gives up after {DIAL_TIMEOUT:g} seconds."
        )
    else:
        steps["dial"] = f"The kubelet dials the plugin's socket and waits up to {DIAL_TIMEOUT:g} seconds."
        steps["options"] = (
            "The kubelet asks for the plugin's options and gets an error."
            if failed_step == "options"
            else "The kubelet asks which optional calls the plugin supports."
        )
    if handshake.error is not None:
        return steps | {"reply": "`Register` returns an error, and the kubelet opens no stream."}
    steps |= {"reply": "`Register` succeeds and returns.", "stream": "The kubelet opens the device stream."}
    if handshake.devices is None:
        return steps | {"list": "No list arrives, so the kubelet gets no devices from this plugin."}
    healthy = len({device.id for device in handshake.devices if device.health == HEALTHY})
    noun = "GPU" if handshake.request.resource_name.endswith("/gpu") else "device"
    noun = "replica" if are_replicas([device.id for device in handshake.devices]) else noun
    count = format_count(healthy, f"allocatable {noun}")
    return steps | {"list": f"The first list arrives. The node can now report {count}."}


def _title_and_caption(handshake: Handshake) -> tuple[str, str]:
    match handshake.failed_step:
        case "check" if handshake.request.version != VERSION:
            return (
                "Register fails because the kubelet doesn't support this API version",
                f"The kubelet checks the version before anything else, and it accepts only `{VERSION}`.",
            )
        case "check":
            return (
                "Register fails because the resource name is invalid",
                "A resource name must look like `nvidia.com/gpu`. The domain must be lowercase "
                "and can't be one that Kubernetes reserves.",
            )
        case "dial":
            return (
                "Register fails because the kubelet can't connect back to the plugin",
                "The kubelet dials while `Register` is still in progress, and the plugin isn't serving on its socket.",
            )
        case "options":
            return (
                "Register fails because GetDevicePluginOptions fails",
                "Every plugin must answer this call, even if it supports none of the optional calls.",
            )
        case "list":
            return (
                "Register succeeds, but no device list arrives",
                "The kubelet doesn't wait for `ListAndWatch` before it replies, so the plugin sees no error.",
            )
    return (
        "The plugin calls the kubelet once, and then the kubelet calls the plugin",
        "The kubelet connects back while `Register` is still in progress, so the plugin must already be serving.",
    )


def draw_registration(handshake: Handshake) -> Diagram:
    """Draw the whole handshake, with the socket directory on the left and a sentence next to each step."""
    graph, canvas = handshake_graph(handshake), Canvas()
    steps: dict[str, Mapping[str, Any]] = {name: graph.nodes[name] for name in _STEP_Y if name in graph}
    _draw_directory(canvas, handshake)
    bottom = _BOTTOM if handshake.error is None else _STEP_Y["reply"] + 22
    for x in (_PLUGIN_X, _KUBELET_X):
        canvas.line((x, 40), (x, bottom), color="line", width=2)
    canvas.card(_PLUGIN_X - 70, 0, 184, 42, "Device plugin", icon="plugin")
    canvas.card(_KUBELET_X - 62, 0, 128, 42, "kubelet", icon="kubelet")
    top = _STEP_Y["register"]
    canvas.rect(
        _KUBELET_X - 6,
        top,
        12,
        _STEP_Y["reply"] + 4 - top,
        fill="line",
        stroke="ink",
        stroke_width=1.2,
        radius=3,
    )
    if handshake.devices is not None:
        _draw_open_stream(canvas)
    for name, step in steps.items():
        y = _STEP_Y[name]
        color = "unhealthy" if step["failed"] else "ink" if step["socket"] == KUBELET_SOCKET else "accent"
        _draw_step(canvas, handshake, name, y, color)
        with canvas.aside():
            canvas.line((_KUBELET_X + 18, y), (_NOTES_X - 16, y), color="line", width=1, dashed=True)
            canvas.badge(_NOTES_X, y, step["layer"], color=color, filled=True)
            max_width = canvas.width - _NOTES_X - 20
            height = Canvas().paragraph(0, 0, max_width, step["explanation"], size=13.5).height
            canvas.paragraph(_NOTES_X + 20, y - height / 2, max_width, step["explanation"], size=13.5)
    if handshake.error is not None:
        _draw_error(canvas, str(RpcError("Unknown", handshake.error)))
    canvas.rect(0, _BOTTOM, 0, 0)  # keeps the height the same when a registration fails

    rows = [
        (str(s["layer"]), s["kind"], s["socket"], s["explanation"].replace("`", "")) for s in steps.values()
    ]
    title, caption = _title_and_caption(handshake)
    problem = handshake.error or handshake.stream_error
    tables = [Table("Steps", ("Step", "Who acts", "Socket", "What happens"), tuple(rows))]
    if problem:
        tables.append(Table("Error", ("Message",), ((problem,),)))
    alt = " ".join([f"{title}.", *(row[-1] for row in rows), problem or ""]).strip()
    return Diagram(canvas, title, caption, alt=alt, tables=tables, graph=graph)


def _draw_step(canvas: Canvas, handshake: Handshake, name: str, y: float, color: Color) -> None:
    request, failed = handshake.request, color == "unhealthy"

    def draw_label(text: str, *, mono: bool = False, bold: bool = True) -> None:
        max_width = _KUBELET_X - _PLUGIN_X - 36
        canvas.text(
            _MIDDLE,
            y - 14,
            text,
            size=13,
            color=color,
            bold=bold,
            mono=mono,
            anchor="middle",
            max_width=max_width,
        )

    def draw_call_to_plugin(color: Color) -> None:
        canvas.line((_KUBELET_X - 7, y), (_PLUGIN_X + 12, y), color=color, width=2, arrow=True)
        if name == "dial" and failed:
            canvas.verdict(_PLUGIN_X, y, good=False)
        else:
            _draw_plugin_socket(canvas, _PLUGIN_X, y)

    match name:
        case "serve":
            canvas.line(
                (_PLUGIN_X - 12, y), (268, y), (268, 105), (238, 105), color=color, width=1.2, dashed=True
            )
            _draw_plugin_socket(canvas, _PLUGIN_X, y)
            canvas.text(_PLUGIN_X + 18, y, "creates its socket", size=13, color=color, bold=True)
        case "register":
            draw_label(f"Register({request.resource_name}, {request.version}, …)", mono=True, bold=False)
            canvas.line((_PLUGIN_X, y), (_KUBELET_X - 13, y), color=color, width=2, arrow=True)
            _draw_kubelet_socket(canvas, _KUBELET_X, y)
        case "check":
            reason = "invalid resource name" if request.version == VERSION else "unsupported API version"
            canvas.text(_KUBELET_X - 18, y, reason, size=13, color=color, bold=True, anchor="end")
            canvas.verdict(_KUBELET_X, y, good=False)
        case "dial":
            draw_label("can't connect" if failed else "connects")
            draw_call_to_plugin(color)
        case "options":
            draw_label("GetDevicePluginOptions()", mono=True)
            draw_call_to_plugin(color)
            _draw_response(canvas, y + 27, "error" if failed else "options", color)
        case "reply":
            draw_label("Register returns an error" if failed else "Register returns")
            canvas.line(
                (_KUBELET_X - 7, y), (_PLUGIN_X + 3, y), color=color, width=1.5, dashed=True, arrow=True
            )
        case "stream":
            draw_label("ListAndWatch()", mono=True)
            draw_call_to_plugin(color)
        case "list" if handshake.devices is None:
            _draw_response(canvas, y, "the stream ends" if handshake.stream_error else "no list yet", color)
        case "list":
            _draw_list(canvas, y, handshake.devices or ())


def _draw_response(canvas: Canvas, y: float, text: str, color: Color) -> None:
    _draw_arrow_with_gap(canvas, y, text_width(text, 13), color)
    canvas.text(_MIDDLE, y, text, size=13, color=color, anchor="middle")


def _draw_arrow_with_gap(canvas: Canvas, y: float, gap: float, color: Color) -> None:
    canvas.line((_PLUGIN_X + 7, y), (_MIDDLE - gap / 2 - 8, y), color=color, width=1.5, dashed=True)
    canvas.line(
        (_MIDDLE + gap / 2 + 8, y), (_KUBELET_X - 8, y), color=color, width=1.5, dashed=True, arrow=True
    )


def _draw_open_stream(canvas: Canvas) -> None:
    top = _STEP_Y["stream"]
    canvas.rect(_PLUGIN_X, top, _KUBELET_X - _PLUGIN_X, _BOTTOM - top, fill="accent-soft")
    for x in (_PLUGIN_X, _KUBELET_X):
        canvas.rect(x - 5, top, 10, _BOTTOM - top, fill="accent", radius=2)
    canvas.text(
        _MIDDLE, 396, "The stream stays open for health updates.", size=13, color="muted", anchor="middle"
    )


def _draw_list(canvas: Canvas, y: float, devices: tuple[Device, ...]) -> None:
    if not devices:
        _draw_response(canvas, y, "an empty list", "accent")
        return
    shown = devices if len(devices) <= _MAX_DEVICES else devices[:4]
    omitted_note = f"and {len(devices) - len(shown):,} more" if len(shown) < len(devices) else ""
    squares_width = 35 * len(shown)
    width = squares_width + (text_width(omitted_note, 13) + 6 if omitted_note else 0)
    left = _MIDDLE - width / 2
    _draw_arrow_with_gap(canvas, y, width, "accent")
    numbers = number_devices([device.id for device in devices])
    for device, x in zip(shown, spread(len(shown), left, left + squares_width), strict=True):
        label = numbers.get(device.id, device.id)
        mark: DeviceMark = "free" if device.health == HEALTHY else "unhealthy"
        canvas.device(x, y, label, mark, size=29, tooltip=health_tooltip(label, mark))
    canvas.text(left + squares_width + 6, y, omitted_note, size=13, color="accent")


def _draw_error(canvas: Canvas, error: str) -> None:
    left, top = _PLUGIN_X - 40, _STEP_Y["stream"] - 4
    width = canvas.width - left
    height = Canvas().paragraph(0, 0, width - 32, error, size=13, mono=True).height
    canvas.rect(left, top, width, height + 50, fill="unhealthy-soft", stroke="unhealthy", radius=10)
    canvas.text(left + 16, top + 20, "The plugin receives this error", size=13, color="unhealthy", bold=True)
    canvas.paragraph(left + 16, top + 35, width - 32, error, size=13, mono=True)


def _draw_plugin_socket(canvas: Canvas, x: float, y: float) -> None:
    canvas.circle(x, y, 8, stroke="accent", stroke_width=2.2)
    canvas.circle(x, y, 3, fill="accent")


def _draw_kubelet_socket(canvas: Canvas, x: float, y: float) -> None:
    canvas.path("M0 -9l9 9l-9 9l-9 -9z", fill="card", stroke="ink", stroke_width=2, at=(x, y))
    canvas.circle(x, y, 2.4, fill="ink")


def _draw_directory(canvas: Canvas, handshake: Handshake) -> None:
    folder = "M0 16q0 -12 12 -12h134q8 0 13 7l7 10q3 5 10 5h56q12 0 12 12v204q0 12 -12 12h-220q-12 0 -12 -12z"
    canvas.path(folder, fill="panel", stroke="line", stroke_width=1.2)
    canvas.text(14, 21, "Socket directory", bold=True)
    canvas.paragraph(14, 38, 220, "/var/lib/kubelet/\ndevice-plugins/", size=13, color="muted", mono=True)

    serving = handshake.serving
    color = "accent" if serving else "unhealthy" if handshake.failed_step == "dial" else "muted"
    canvas.rect(
        10, 84, 224, 74, fill="card" if serving else "panel", stroke=color, radius=9, dashed=not serving
    )
    if serving:
        _draw_plugin_socket(canvas, 29, 105)
    else:
        canvas.circle(29, 105, 8, fill="panel", stroke=color, dashed=True)
    canvas.text(
        46, 105, handshake.request.endpoint, size=13, color=color, bold=True, mono=True, max_width=182
    )
    note = (
        "The plugin listens here.\nThe kubelet is the client."
        if serving
        else "The plugin isn't listening\non this socket."
    )
    canvas.paragraph(46, 115, 184, note, size=13, color="muted")

    canvas.rect(10, 168, 224, 74, stroke="edge", stroke_width=1.2, radius=9)
    _draw_kubelet_socket(canvas, 29, 189)
    canvas.text(46, 189, KUBELET_SOCKET, size=13, bold=True, mono=True)
    canvas.paragraph(
        46, 199, 184, "The kubelet listens here.\nThe plugin is the client.", size=13, color="muted"
    )

    for x, meaning in ((4, "call"), (104, "response")):
        canvas.line(
            (x, 290), (x + 35, 290), color="muted", width=1.8, dashed=meaning == "response", arrow=True
        )
        canvas.text(x + 46, 290, meaning, size=13, color="muted")
    note = "The symbol at the tip of an arrow shows which socket the call uses."
    canvas.paragraph(2, 312, 240, note, size=13, color="muted")
