"""Run the sockets and device plugins of one simulated node, and report what happens to them as cluster events.

A node's *transport* carries the messages between its kubelet and its plugins, either over gRPC or in memory. The
`Backend` interface creates the transports and the plugins.
"""

import logging
import posixpath
from collections.abc import Callable, Collection, Iterator
from typing import Protocol

from kubedev.api.messages import RegisterRequest
from kubedev.cluster import events as e
from kubedev.cluster._nvidia.plugin import Responder, socket_name
from kubedev.cluster.handlers.kubelets import SOCKET_DIR
from kubedev.cluster.state import PluginState
from kubedev.console import escape_control_chars
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import Plugin
from kubedev.wire.kubelet_io import KubeletIO
from kubedev.wire.processes.container_runtime import Runtime
from kubedev.wire.transport import (
    OnPluginEvent,
    OnRegistered,
    PluginEvent,
    PluginHandle,
    RegisterCall,
    Reply,
    Server,
    Transport,
    endpoint_name,
)

__all__ = ["Backend", "Node", "Post"]

Post = Callable[[e.Event], None]


class Backend(Protocol):
    """A factory for transports, plugins and containers. They are either all real or all in memory.

    `can_adopt` is true if the backend can adopt the plugins and containers of a saved cluster state. To adopt them is
    to recreate them without a restart. Only the in-memory backend can do that.
    """

    can_adopt: bool

    def create_transport(self, node: str) -> Transport:
        """Create the transport for a node's kubelet."""

    def create_runtime(self) -> Runtime:
        """Create a container runtime."""

    def create_plugin(self, transport: Transport, plugin: Plugin, on_event: OnPluginEvent) -> PluginHandle:
        """Create a plugin. Once started, it will serve and register in the directory of `transport`."""

    def create_server(
        self, transport: Transport, name: str, state: Callable[[], Plugin], methods: Collection[str]
    ) -> Server:
        """Create a plugin server with a socket called `name`. RPCs that aren't in `methods` fail as Unimplemented.

        The server calls `state` for each request to get the current plugin.
        """

    def register(self, transport: Transport, request: RegisterRequest, on_done: OnRegistered) -> RegisterCall:
        """Send a Register call to the kubelet that listens on `transport`."""

    def adopt(self, handle: PluginHandle) -> None:
        """Make a plugin serve as if it had already registered."""

    def reply_callback(self, handle: PluginHandle) -> Reply:
        """Return the function that delivers the kubelet's Register response to a plugin that `adopt` recreated."""

    def close(self) -> None:
        """Clean up the directories and processes that the backend created."""


def _warn(node: str, message: str) -> None:
    logging.getLogger("kubedev").warning("%s: %s", node, escape_control_chars(message))


def _endpoint_of(plugin: PluginState) -> str:
    """Return the file name of a plugin's socket.

    An additional plugin for the same resource has a name like `example.com/gpu#spare`, so it gets its own socket.
    """
    if plugin.settings is not None:
        return socket_name(plugin.resource)
    return endpoint_name(plugin.name.replace("#", "-"))


class Node:
    """One node's device plugins, plus the servers and connections that the node's kubelet uses to talk to them."""

    def __init__(self, name: str, backend: Backend, post: Post, register_ids: Iterator[int]) -> None:
        self._backend, self._post = backend, post
        self.transport = backend.create_transport(name)
        self.plugins: dict[str, PluginHandle] = {}
        self.custom_plugins: dict[str, CustomPlugin] = {}
        """The custom plugins that the user wrote, by plugin name."""
        self.kubelet_io = KubeletIO(
            self.transport,
            lambda event: post(e.OnKubelet(name, event)),
            SOCKET_DIR,
            register_ids,
            lambda message: _warn(name, message),
        )

    def launch(self, plugin: PluginState) -> None:
        """Start a plugin, after stopping any older one with the same name."""
        self.stop(plugin.name)
        self.kubelet_io.post_deferred_events(posixpath.join(SOCKET_DIR, _endpoint_of(plugin)))
        self.start(plugin)

    def start(self, plugin: PluginState) -> None:
        """Make a plugin serve and register.

        A plugin sends a `serving` event once it is listening on its socket. That event isn't passed on if the cluster
        state already shows the plugin as serving.
        """
        self._create_plugin(plugin, skip_serving_event=plugin.phase == "serving").start()

    def _create_plugin(self, plugin: PluginState, skip_serving_event: bool = False) -> PluginHandle:
        already_reported = {"serving"} if skip_serving_event else set()

        last_error = ""

        def on_event(event: PluginEvent) -> None:
            nonlocal last_error
            if event.event == "stopped" and last_error and self.plugins.get(plugin.name) is handle:
                _warn(plugin.node, f"The plugin for {plugin.name} exited with an error: {last_error}")
            last_error = event.error if event.event == "error" else ""
            if event.event in already_reported:
                already_reported.discard(event.event)
            else:
                self._post_plugin_event(plugin, handle, event)

        responder = plugin.settings and Responder(plugin.resource, plugin.devices, plugin.settings)
        spec = Plugin(
            plugin.resource,
            plugin.devices,
            plugin.options,
            endpoint=_endpoint_of(plugin),
            registers_again=plugin.registers_again,
            left_out=plugin.left_out,
            custom=responder or self.custom_plugins.get(plugin.name),
        )
        handle = self._backend.create_plugin(self.transport, spec, on_event)
        self.plugins[plugin.name] = handle
        return handle

    def stop(self, name: str) -> None:
        """Shut a plugin down cleanly, if it is running."""
        if name in self.plugins:
            self.plugins.pop(name).stop()

    def kill(self, name: str) -> None:
        """Kill a plugin, unless it was already killed."""
        if name in self.plugins:
            self.plugins.pop(name).kill()

    def set_health(self, name: str, device_id: str, healthy: bool) -> None:
        if name in self.plugins:
            self.plugins[name].set_health(device_id, healthy)

    def set_listed(self, name: str, device_id: str, listed: bool) -> None:
        if name in self.plugins:
            self.plugins[name].set_listed(device_id, listed)

    def _post_plugin_event(self, plugin: PluginState, handle: PluginHandle, event: PluginEvent) -> None:
        if self.plugins.get(plugin.name) is not handle:  # Ignore a plugin that was killed or replaced.
            return
        if event.event == "serving":
            pid = getattr(handle, "pid", None)
            socket = posixpath.basename(event.socket)
            self._post(e.PluginServing(plugin.node, plugin.name, socket, pid, plugin.launch))
        elif event.event == "stopped":
            self._post(
                e.PluginExited(plugin.node, plugin.name, plugin.launch, getattr(handle, "killed", False))
            )

    def restart(self, reboot: bool) -> None:
        """Restart the kubelet's servers. A reboot also kills all of the node's plugins."""
        if reboot:
            while self.plugins:
                self.plugins.popitem()[1].kill()
        self.kubelet_io.restart()

    def adopt(self, plugin: PluginState) -> None:
        """Recreate a plugin that is already serving in the cluster state, without registering it again."""
        self._backend.adopt(self._create_plugin(plugin))

    def expect_reply(self, register_id: int, plugin: PluginState) -> None:
        """Make sure that a plugin receives the response to its pending Register call.

        Call this after `adopt` has recreated the plugin.
        """
        self.kubelet_io.expect_reply(register_id, self._backend.reply_callback(self.plugins[plugin.name]))

    def close(self) -> None:
        for plugin in self.plugins.values():
            plugin.stop()
        self.kubelet_io.close()
