"""Track the state of device plugins, based on the user's actions and on what the plugins report."""

from collections.abc import Iterable, Sequence

from kubedev.api.immutable import replace
from kubedev.api.messages import Device
from kubedev.cluster import events as e
from kubedev.cluster.handlers.dra_drivers import publish_slices
from kubedev.cluster.state import ClusterState, PluginState

__all__ = [
    "events_to_update_devices",
    "handle_device_listed",
    "handle_exited",
    "handle_health_set",
    "handle_killed",
    "handle_launched",
    "handle_serving",
    "plugin_at",
    "record_list_received",
    "record_register_call",
    "with_plugin",
    "with_sockets",
]


def handle_launched(state: ClusterState, event: e.PluginLaunched) -> ClusterState:
    """Record that the user started a plugin."""
    previous = state.plugins.get((event.node, event.resource))
    launch = previous.launch + 1 if previous else 0
    resource = event.resource.partition("#")[0]
    plugin = PluginState(
        event.node, resource, event.devices, event.options, launch=launch, name=event.resource
    )
    state = with_plugin(
        state, replace(plugin, registers_again=event.registers_again, settings=event.settings)
    )
    return publish_slices(state, event.node)


def handle_serving(state: ClusterState, event: e.PluginServing) -> ClusterState:
    """Record that a plugin is listening on its socket."""
    plugin = replace(state.plugins[event.node, event.resource], socket=event.socket, pid=event.pid)
    if plugin.phase == "launched":  # This event can arrive after the plugin has already registered.
        plugin = replace(plugin, phase="serving")
    return with_sockets(with_plugin(state, plugin), event.node, add=event.socket)


def handle_health_set(state: ClusterState, event: e.HealthSet) -> ClusterState:
    """Mark one of a plugin's devices as healthy or unhealthy."""
    plugin = state.plugins[event.node, event.resource]
    devices = tuple(replace(d, health=event.health) if d.id == event.device_id else d for d in plugin.devices)
    return publish_slices(with_plugin(state, replace(plugin, devices=devices, heard=False)), event.node)


def handle_device_listed(state: ClusterState, event: e.DeviceListed) -> ClusterState:
    """Remove a device from a plugin's list, or put it back."""
    plugin = state.plugins[event.node, event.resource]
    all_devices = (*plugin.devices, *plugin.left_out)
    moved = tuple(device for device in all_devices if device.id == event.device_id)
    devices = tuple(device for device in plugin.devices if device not in moved)
    left_out = tuple(device for device in plugin.left_out if device not in moved)
    if event.listed:
        devices = (*devices, *moved)
    else:
        left_out = (*left_out, *moved)
    state = with_plugin(state, replace(plugin, devices=devices, left_out=left_out, heard=False))
    return publish_slices(state, event.node)


def plugin_at(state: ClusterState, node: str, resource: str, socket: str) -> PluginState | None:
    """Return the plugin that serves a resource on a socket.

    If there is none, return the resource's first plugin whose socket isn't known yet. Failing that, return None.
    """
    candidates = [p for p in state.plugins.values() if (p.node, p.resource) == (node, resource)]
    found = next((p for p in candidates if p.socket and f"/{socket}".endswith(f"/{p.socket}")), None)
    return found or next((p for p in candidates if not p.socket), None)


def record_register_call(
    state: ClusterState, node: str, register_id: int, resource: str, endpoint: str
) -> ClusterState:
    """Record the ID of a plugin's Register call."""
    plugin = plugin_at(state, node, resource, endpoint)
    return with_plugin(state, replace(plugin, register_id=register_id)) if plugin else state


def record_list_received(
    state: ClusterState, node: str, client: int, devices: Sequence[Device]
) -> ClusterState:
    """Record whether the device list that a kubelet has just received is the plugin's current one."""
    endpoint = state.kubelets[node].devices.connections.get(client)
    plugin = plugin_at(state, node, endpoint.resource, endpoint.socket) if endpoint else None
    if plugin is None:
        return state

    def health_by_id(devices: Sequence[Device]) -> list[tuple[str, str]]:
        return [(device.id, device.health) for device in devices]

    return with_plugin(state, replace(plugin, heard=health_by_id(devices) == health_by_id(plugin.devices)))


def events_to_update_devices(plugin: PluginState, devices: Iterable[Device]) -> list[e.Event] | None:
    """Return the events that make a running plugin list exactly these devices.

    Return None if the plugin has to be restarted instead, because a device is new or is on different NUMA nodes.
    """
    known = {device.id: device for device in (*plugin.devices, *plugin.left_out)}
    listed, wanted = {device.id for device in plugin.devices}, {device.id: device for device in devices}
    if any(
        known.get(device.id) is None or known[device.id].numa_nodes != device.numa_nodes
        for device in wanted.values()
    ):
        return None
    key, remaining = (plugin.node, plugin.name), [device for device in known.values() if device.id in wanted]
    health_events = [
        e.HealthSet(*key, device.id, wanted[device.id].health)
        for device in remaining
        if wanted[device.id].health != device.health
    ]
    return [
        *health_events,
        *(e.DeviceListed(*key, id_, id_ in wanted) for id_ in known if (id_ in wanted) != (id_ in listed)),
    ]


def handle_killed(state: ClusterState, event: e.PluginKilled) -> ClusterState:
    """Record that the user killed a plugin."""
    return with_plugin(state, replace(state.plugins[event.node, event.resource], phase="dead", pid=None))


def handle_exited(state: ClusterState, event: e.PluginExited) -> ClusterState:
    """Record that a plugin has exited, and remove its socket. A plugin that was killed leaves its socket behind."""
    plugin = state.plugins[event.node, event.resource]
    if not event.killed:
        state = with_sockets(state, event.node, remove=plugin.socket)
    phase = "refused" if plugin.phase == "refused" else "dead"
    return with_plugin(state, replace(plugin, phase=phase, pid=None))


def with_plugin(state: ClusterState, plugin: PluginState) -> ClusterState:
    """Return the state with this plugin added. It replaces any plugin with the same name on the same node."""
    return replace(state, plugins={**state.plugins, (plugin.node, plugin.name): plugin})


def with_sockets(state: ClusterState, node: str, add: str = "", remove: str = "") -> ClusterState:
    """Return the state with a file added to or removed from a node's socket directory."""
    files = {*state.sockets.get(node, ()), add} - {remove, ""}
    return replace(state, sockets={**state.sockets, node: tuple(sorted(files))})
