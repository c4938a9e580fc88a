"""Find everything that was still running or unfinished in a saved cluster state, so that the simulation can resume.

A user can rewind a cluster to any step, change something, and continue from there. Plugins, streams and containers
that were running at that step are recreated as they were. The user's change is applied first, and then any unfinished
work continues. For example, a plugin may still have to answer a call or deliver a device list, and a container may
still have to print a line.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from kubedev.api.messages import Call
from kubedev.cluster import events as e
from kubedev.cluster.handlers.plugins import plugin_at
from kubedev.cluster.state import ClusterState, ContainerState, PluginState
from kubedev.core import registration
from kubedev.kubelet import events as k
from kubedev.kubelet.pods import containers_to_stop
from kubedev.wire.kubelet_io import Stream

__all__ = [
    "PluginProgress",
    "group_plugins",
    "live_containers",
    "open_streams",
    "pending_stops",
    "register_ids",
    "unanswered_calls",
]


@dataclass(frozen=True, slots=True)
class PluginProgress:
    """The plugins of a cluster state, grouped by how far their registration has progressed."""

    serving: tuple[PluginState, ...] = ()
    """Plugins that have registered or are waiting for the response to Register."""
    registering: tuple[tuple[int, PluginState], ...] = ()
    """Plugins that are waiting for the response to Register, each with the ID of its call."""
    to_register: tuple[PluginState, ...] = ()
    """Plugins that haven't called Register yet."""
    rejected: tuple[PluginState, ...] = ()
    """Plugins that the kubelet rejected and that are about to exit."""


def group_plugins(state: ClusterState) -> PluginProgress:
    """Group the plugins by how far their registration has progressed."""
    unanswered = {(node, register_id) for node, register_id, _ in _unanswered_registrations(state)}
    alive = [plugin for plugin in state.plugins.values() if plugin.alive]
    registered = [p for p in alive if p.phase in ("registered", "forgotten")]
    registering = [
        (p.register_id, p) for p in alive if p.phase == "serving" and (p.node, p.register_id) in unanswered
    ]
    serving = [*registered, *(plugin for _, plugin in registering)]
    rejected = [p for p in state.plugins.values() if p.phase == "refused"]
    return PluginProgress(
        tuple(serving),
        tuple(registering),
        tuple(p for p in alive if p not in serving),
        tuple(p for p in rejected if p.socket in state.sockets.get(p.node, ())),
    )


def plugin_key(plugin: PluginState) -> tuple[str, str]:
    """Return a plugin's key in `ClusterState.plugins`."""
    return plugin.node, plugin.name


def register_ids(state: ClusterState) -> Iterator[int]:
    """Yield the IDs of the Register calls in progress, and of each plugin's most recent Register call."""
    yield from (plugin.register_id for plugin in state.plugins.values())
    yield from (register_id for _, register_id, _ in _unanswered_registrations(state))


def _unanswered_registrations(state: ClusterState) -> Iterator[tuple[str, int, str]]:
    """Yield the node, ID and resource of each Register call whose response hasn't reached the plugin yet."""
    for node, kubelet in state.kubelets.items():
        for conversation in kubelet.talks.values():
            if isinstance(conversation.about, k.PluginRegistering):
                yield node, conversation.about.register_id, conversation.about.request.resource_name
        for effect in _queued_effects(state, node):
            if isinstance(effect, k.Reply):
                yield node, effect.register_id, effect.resource


def open_streams(state: ClusterState) -> Iterator[Stream]:
    """Yield the ListAndWatch streams that the kubelets have open."""
    for node, kubelet in state.kubelets.items():
        queued = list(_queued_effects(state, node))
        opened = [
            (client, kubelet.devices.connections[client])
            for client in registration.open_connections(kubelet.devices)
        ]
        for client, endpoint in opened:
            if endpoint.phase not in ("connected", "superseded"):
                continue
            if k.OpenStream(client, endpoint.resource, endpoint.socket) in queued:
                continue
            superseded = any(other.socket == endpoint.socket and c > client for c, other in opened)
            devices_by_id = kubelet.devices.all_devices.get(endpoint.resource)
            received = tuple(devices_by_id.values()) if devices_by_id else None
            plugin = plugin_at(state, node, endpoint.resource, endpoint.socket)
            if plugin is not None and plugin.socket:
                received = plugin.devices if plugin.heard else None
            yield Stream(node, client, endpoint.socket, received, superseded=superseded)


def unanswered_calls(state: ClusterState) -> Iterator[tuple[str, int, Call]]:
    """Yield (node, call ID, call) for each call from a kubelet to a plugin that is still waiting for a response."""
    for node, kubelet in state.kubelets.items():
        queued = list(_queued_effects(state, node))
        for call_id, conversation in kubelet.talks.items():
            if k.Ask(call_id, conversation.call) not in queued:
                yield node, call_id, conversation.call


def live_containers(state: ClusterState) -> tuple[list[ContainerState], list[ContainerState]]:
    """Return the containers that haven't exited, as the two lists (idle, busy).

    An idle container is running and has printed all of its output. A busy one is about to start, print or exit.
    """
    idle: list[ContainerState] = []
    busy: list[ContainerState] = []
    for container in state.containers.values():
        if container.phase != "ended":
            is_idle = container.phase == "running" and container.all_printed and not state.ends(container)
            (idle if is_idle else busy).append(container)
    return idle, busy


def pending_stops(state: ClusterState) -> Iterator[tuple[str, k.StopContainer]]:
    """Yield the node and the stop request for each container that was asked to stop and is still running."""
    for node, kubelet in state.kubelets.items():
        queued = list(_queued_effects(state, node))
        for uid, record in kubelet.pods.items():
            for stop in (k.StopContainer(uid, name) for name in containers_to_stop(record)):
                if stop not in queued:
                    yield node, stop


def _queued_effects(state: ClusterState, node: str) -> Iterator[Any]:
    """Return the effects (outgoing requests) that a node's kubelet has queued but not yet sent."""
    return (
        event.effect for event in state.pending if isinstance(event, e.FromKubelet) and event.node == node
    )
