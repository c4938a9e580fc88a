"""Draw the nodes in the diagram of `Cluster.show`. One node is shown in detail, and a few others get one row each.

Each step of the diagram shows one message between two components. A "party" is the sender or receiver of a
message, identified by a string such as `kubelet/gpu-node-1`. Most functions here return the y coordinate below
what they drew.
"""

from collections.abc import Mapping, Sequence
from itertools import chain

from kubedev.cluster._nvidia.plugin_pod import is_its_program, is_waiting_to_restart
from kubedev.cluster._nvidia.runtime import is_plugin_image
from kubedev.cluster.message_log import plugin_party
from kubedev.cluster.state import ContainerState, PluginState
from kubedev.views.controls import make_action
from kubedev.views.drawing import WIDTH, Box
from kubedev.views.drawing.canvas import DEVICE_STYLES
from kubedev.views.live.captions import node_of
from kubedev.views.live.devices import (
    SQUARE_STEP,
    are_numbered,
    draw_cards,
    draw_shared_gpus,
    draw_squares,
    fit_on_cards,
    holdings_text,
)
from kubedev.views.live.facts import DeviceFacts, devices_on
from kubedev.views.live.scene import Scene
from kubedev.views.style import truncate
from kubedev.views.texts import ui_text

__all__ = ["KUBELET", "LEFT", "ROW_HEIGHT", "draw_node", "draw_node_row"]

LEFT = 440
"""The x coordinate of the node's left edge."""
KUBELET = Box(LEFT + 16, 48, 140, 60)
"""The kubelet's card. It grows downward if the node has several plugins."""
ROW_HEIGHT = 48

_CONTENT_LEFT, _CONTENT_RIGHT = LEFT + 16, WIDTH - 16
_PLUGIN_WIDTH = 190
_MAX_PLUGINS, _MAX_CONTAINERS, _MAX_RESOURCES, _MAX_SQUARES, _SQUARES_PER_ROW = 3, 3, 3, 48, 16


def draw_node(scene: Scene, node: str) -> float:
    """Draw a node's kubelet, plugins, containers and devices, and return the bottom of what was drawn."""
    plugins = _plugins(scene, node)
    right = scene.add_button(
        "start_plugin", _CONTENT_RIGHT, 24, "start", make_action("start_plugin", node=node)
    )
    if len(plugins) == 1 and plugins[0].alive:
        right = _add_kill_button(scene, plugins[0], right, 24)
    right = scene.add_button(
        "restart_kubelet", right, 24, "restart", make_action("restart_kubelet", node=node)
    )
    with scene.part("node/name") as canvas:
        canvas.icon(LEFT + 28, 24, "node", color="muted", scale=0.75)
        name = ui_text("live.node", name=node)
        canvas.text(LEFT + 46, 24, name, color="muted", bold=True, max_width=right - LEFT - 46)

    below_plugins = _draw_plugins(scene, node, plugins)
    with scene.part("kubelet") as canvas:
        title, color = ui_text("component.kubelet"), scene.highlight_color(f"kubelet/{node}")
        size = KUBELET.width, below_plugins - KUBELET.y
        canvas.card(KUBELET.x, KUBELET.y, *size, title, ui_text("live.agent"), icon="kubelet", color=color)
    y = _draw_containers(scene, node, below_plugins)
    is_monitored = len(plugins) == 1 and plugins[0].alive
    y = _draw_devices(scene, node, devices_on(scene.state, node), y, is_monitored)
    for index, text in enumerate(_problems(scene, node)):
        y = scene.draw_note(
            f"node/problem/{index}", _CONTENT_LEFT, y, text, _CONTENT_RIGHT - _CONTENT_LEFT, "unhealthy"
        )
    return y + 8


def _plugins(scene: Scene, node: str) -> list[PluginState]:
    """Return a node's plugins. A rejected plugin is included only if it sent or received the current message.

    A plugin in a pod has a server for each of its resources, but only the most relevant one is included.
    """

    def is_involved(plugin: PluginState) -> bool:
        return scene.involves(plugin_party(node, plugin.name))

    plugins = [
        p for p in scene.state.plugins.values() if p.node == node and (p.phase != "refused" or is_involved(p))
    ]
    servers = (plugin for plugin in plugins if plugin.settings is not None)
    shown = max(servers, key=lambda plugin: (is_involved(plugin), plugin.alive), default=None)
    return [plugin for plugin in plugins if plugin.settings is None or plugin is shown]


def _subtitle(scene: Scene, plugin: PluginState) -> str:
    if not plugin.alive:
        restarts = plugin.settings is not None and is_waiting_to_restart(scene.state, plugin.node)
        return ui_text("live.restarting" if restarts else "live.stopped")
    count = sum(
        p.node == plugin.node and p.alive and p.settings is not None for p in scene.state.plugins.values()
    )
    return (
        ui_text("live.resources", count=count)
        if plugin.settings is not None and count > 1
        else plugin.resource
    )


def _plugin_containers(scene: Scene, node: str) -> set[str]:
    """Return the parties of the containers that are drawn as a plugin's card."""
    if all(plugin.settings is None for plugin in _plugins(scene, node)):
        return set()
    return {
        f"container/{pod.uid}/{container.name}"
        for pod in scene.state.store.pods.values()
        if pod.node_name == node
        for container in pod.containers
        if is_plugin_image(container.image) and is_its_program(pod, container.name)
    }


def _add_kill_button(scene: Scene, plugin: PluginState, right: float, y: float) -> float:
    action = make_action("kill_plugin", resource=plugin.name, node=plugin.node)
    return scene.add_button(f"kill/{plugin.name}", right, y, "stop", action)


def _draw_plugins(scene: Scene, node: str, plugins: Sequence[PluginState]) -> float:
    x, kubelet = _CONTENT_RIGHT - _PLUGIN_WIDTH, f"kubelet/{node}"
    if not plugins:
        with scene.part("plugin") as canvas:
            box = canvas.rect(
                x, KUBELET.y, _PLUGIN_WIDTH, 60, fill="none", stroke="edge", radius=12, dashed=True
            )
            canvas.text(box.cx, box.cy, ui_text("live.no-plugin"), color="muted", anchor="middle")
        return KUBELET.bottom
    by_relevance = sorted(plugins, key=lambda plugin: not scene.involves(plugin_party(node, plugin.name)))
    y, height = KUBELET.y, 60 if len(plugins) == 1 else 86
    for plugin in (plugin for plugin in plugins if plugin in by_relevance[:_MAX_PLUGINS]):
        party = plugin_party(node, plugin.name)
        with scene.part(party, tooltip=f"{plugin.resource} {plugin.socket}") as canvas:
            title = ui_text("component.plugin") if plugin.alive or len(plugins) == 1 else plugin.resource
            subtitle = _subtitle(scene, plugin)
            is_active = scene.involves(party) or (
                plugin.settings is not None and any(map(scene.involves, _plugin_containers(scene, node)))
            )
            color, dashed = "accent" if is_active else None, not plugin.alive
            canvas.card(
                x, y, _PLUGIN_WIDTH, height, title, subtitle, icon="plugin", color=color, dashed=dashed
            )
        if len(plugins) > 1 and plugin.alive:
            _add_kill_button(scene, plugin, _CONTENT_RIGHT - 8, y + height - 18)
        middle, label_width = (KUBELET.right + x) / 2, x - KUBELET.right - 28
        for source, target, start, end, level in (
            (kubelet, party, KUBELET.right, x, y + 16),
            (party, kubelet, x, KUBELET.right, y + 44),
        ):
            if plugin.phase == "registered" or scene.message_label(source, target):
                scene.draw_arrow(
                    source,
                    target,
                    (start, level),
                    (end, level),
                    label_at=(middle, level),
                    label_width=label_width,
                )
        y += height + 8
    if len(plugins) > _MAX_PLUGINS:
        return scene.draw_note(
            "plugins/more", KUBELET.right + 16, y, ui_text("live.more-plugins", count=len(plugins)), 400
        )
    return y - 8


def _draw_containers(scene: Scene, node: str, top: float) -> float:
    def party(container: ContainerState) -> str:
        return f"container/{container.pod_uid}/{container.name}"

    as_plugin = _plugin_containers(scene, node)
    containers = [c for c in scene.state.containers.values() if c.node == node and party(c) not in as_plugin]
    by_relevance = sorted(
        containers, key=lambda candidate: (not scene.involves(party(candidate)), candidate.phase == "ended")
    )
    shown = [container for container in containers if container in by_relevance[:_MAX_CONTAINERS]]
    x, width, y, stem = LEFT + 130, 376, top + 14, KUBELET.x + 28
    if not containers:
        text = ui_text("live.only-plugin" if as_plugin else "live.no-containers")
        scene.draw_note("containers/none", x, y + 8, text, width)
    rows = {party(container): y + 40 * row + 17 for row, container in enumerate(shown)}
    # Draw the current message's container last, so that its arrow is on top.
    for container in sorted(shown, key=lambda candidate: scene.involves(party(candidate))):
        name, middle, ended = party(container), rows[party(container)], container.phase == "ended"
        pod = scene.state.store.pods.get(container.pod_uid)
        title = ui_text("live.container", name=container.name, pod=pod.name if pod else container.pod_uid)
        with scene.part(name, tooltip="\n".join(f"{key}={value}" for key, value in container.envs)) as canvas:
            canvas.card(x, middle - 17, width, 34, color=scene.highlight_color(name), dashed=ended)
            canvas.icon(x + 22, middle, "pod", color=scene.highlight_color(name) or "ink", scale=0.75)
            canvas.text(x + 42, middle, title, bold=True, max_width=width - (104 if ended else 50))
            if ended:
                canvas.text(
                    x + width - 12, middle, ui_text("live.exited"), size=13, color="muted", anchor="end"
                )
        if not ended or scene.message_label(f"kubelet/{node}", name):
            points = (stem, top), (stem, middle), (x, middle)
            scene.draw_arrow(f"kubelet/{node}", name, *points, label_at=(stem + 40, middle), label_width=64)
    y += 40 * max(len(shown), 2)
    if len(containers) > len(shown):
        y = scene.draw_note(
            "containers/more", x, y, ui_text("live.more-containers", count=len(containers)), width
        )
    return y


def _draw_devices(
    scene: Scene, node: str, resources: Mapping[str, Sequence[DeviceFacts]], y: float, is_monitored: bool
) -> float:
    """Draw a node's devices with notes below them. If `is_monitored` is true, lines link GPU cards to the plugin."""
    width, all_devices = _CONTENT_RIGHT - _CONTENT_LEFT, list(chain(*resources.values()))
    if not resources:
        scene.draw_note("devices/none", LEFT + 130, y + 40, ui_text("live.no-devices"), 440)
        return y + 120
    notes = []
    if len(resources) == 1 and fit_on_cards(resource := next(iter(resources)), all_devices):
        centers = draw_cards(scene, node, resource, all_devices, _CONTENT_LEFT, _CONTENT_RIGHT, y + 44)
        if is_monitored:
            _draw_monitoring(scene, centers, y + 4)
        y += 114
        if any("/" in holder for device in all_devices for holder in device.holders):
            notes.append(holdings_text(all_devices))
    else:
        for resource, devices in list(resources.items())[:_MAX_RESOURCES]:
            y = scene.draw_note(f"devices/{resource}", _CONTENT_LEFT, y, resource, width, "ink")
            if any(device.gpu for device in devices):
                y, count = draw_shared_gpus(
                    scene, node, resource, devices, _CONTENT_LEFT, _CONTENT_RIGHT, y + 4
                )
            else:
                shown = devices[:_MAX_SQUARES]
                y = draw_squares(scene, node, resource, shown, _CONTENT_LEFT, y + 4, _SQUARES_PER_ROW) + 6
                count = len(shown)
                notes.append(truncate(holdings_text(devices), 3 * width, 13))
            if count < len(devices):
                notes.append(ui_text("live.more-devices", shown=count, count=len(devices)))
        if len(resources) > _MAX_RESOURCES:
            notes.append(ui_text("live.more-resources", count=len(resources)))
        with scene.part("devices/legend") as canvas:
            marks = ("free", "taken", "unhealthy", "unhealthy-taken")
            y = (
                canvas.legend(
                    _CONTENT_LEFT, y + 12, [(mark, DEVICE_STYLES[mark][3]) for mark in marks]
                ).bottom
                + 4
            )
    if any(are_numbered(devices[:_MAX_SQUARES]) for devices in resources.values()):
        notes.append(ui_text("live.numbered"))
    if any(ui_text("live.deleted-pod") in device.holders for device in all_devices):
        notes.append(ui_text("live.deleted-note"))
    if scene.interactive:
        notes.append(ui_text("live.click"))
    for index, text in enumerate(filter(None, notes)):
        y = scene.draw_note(f"devices/note/{index}", _CONTENT_LEFT, y, text, width)
    return y


def _draw_monitoring(scene: Scene, centers: Sequence[float], level: float) -> None:
    """Draw the lines that connect the plugin to the GPUs that it monitors."""
    stem = _CONTENT_RIGHT - 14
    with scene.part("devices/monitors") as canvas:
        for x in centers:
            canvas.line((stem, KUBELET.bottom), (stem, level), (x, level), (x, level + 16))
        with canvas.detail():
            canvas.text(
                stem - 8,
                KUBELET.bottom + 31,
                ui_text("live.link.monitors"),
                size=13,
                color="muted",
                anchor="end",
            )


def _problems(scene: Scene, node: str) -> list[str]:
    """Describe a node's taints and its abnormal conditions."""
    node_object = scene.state.store.nodes[node]
    conditions = [
        f"{c.type}={c.status}" for c in node_object.conditions if (c.type == "Ready") != (c.status == "True")
    ]
    taints = [f"{taint.key}:{taint.effect}" for taint in node_object.taints]
    lists = (("conditions", conditions), ("taints", taints))
    return [ui_text(f"live.{kind}", names=", ".join(names)) for kind, names in lists if names]


def draw_node_row(scene: Scene, node: str, top: float) -> None:
    """Draw a node as one row that shows its devices and the pods that hold them."""
    middle, x = top + ROW_HEIGHT / 2, LEFT + 192
    active = scene.message is not None and node_of(scene.message) == node
    with scene.part(f"row/{node}") as canvas:
        canvas.panel(LEFT, top, WIDTH - LEFT, ROW_HEIGHT, icon="node")
        canvas.text(
            LEFT + 46, middle, ui_text("live.node", name=node), color="muted", bold=True, max_width=138
        )
        if active:
            canvas.rect(
                LEFT, top, WIDTH - LEFT, ROW_HEIGHT, fill="none", stroke="accent", stroke_width=2.2, radius=14
            )
    right = scene.add_button(
        f"show/{node}", _CONTENT_RIGHT, middle, "show", make_action("show_node", node=node)
    )
    resources = devices_on(scene.state, node)
    all_devices, slots_left = list(chain(*resources.values())), 4
    for resource, devices in resources.items():
        shown = devices[:slots_left]
        draw_squares(scene, node, resource, shown, x, top + 9, 4)
        x, slots_left = x + SQUARE_STEP * len(shown), slots_left - len(shown)
    notes = [ui_text("frame.more", count=len(all_devices) - 4)] if len(all_devices) > 4 else []
    if not any(plugin.alive for plugin in _plugins(scene, node)):
        notes.append(ui_text("live.no-plugin"))
    text = " · ".join(filter(None, [*notes, holdings_text(all_devices), *_problems(scene, node)]))
    with scene.part(f"row/{node}/note") as canvas:
        canvas.text(x + 6, middle, text, size=13, color="muted", max_width=right - x - 6)
