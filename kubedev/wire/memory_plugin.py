"""Device plugins that run in memory, without sockets or processes.

They take the place of `rpc/plugin_server.py` and `processes/plugin_process.py`, for example in the browser.
"""

from collections.abc import Callable

from kubedev.api.messages import VERSION, RegisterRequest, RpcError
from kubedev.core.plugin import Plugin, set_count, set_health, set_listed
from kubedev.wire.memory import MemoryServer, MemoryTransport
from kubedev.wire.socket_dir import KUBELET_SOCKET
from kubedev.wire.transport import OnPluginEvent, PluginEvent, endpoint_name

__all__ = ["MemoryPlugin", "MemoryRegistration"]

_NO_KUBELET = f"no kubelet is listening on {KUBELET_SOCKET}"


class MemoryRegistration:
    """A Register call in progress. `on_done` is called once, with the call's error or None."""

    def __init__(
        self, transport: MemoryTransport, request: RegisterRequest, on_done: Callable[[RpcError | None], None]
    ) -> None:
        self._on_done: Callable[[RpcError | None], None] | None = on_done
        if transport.on_register is None:
            self._finish(RpcError("Unavailable", _NO_KUBELET))
        else:
            transport.on_register(request, lambda error: self._finish(error and RpcError("Unknown", error)))

    def close(self) -> None:
        """Cancel the call if the kubelet hasn't responded yet."""
        self._finish(RpcError("Canceled", "context canceled"))

    def _finish(self, error: RpcError | str | None) -> None:
        on_done, self._on_done = self._on_done, None
        if on_done is not None:
            on_done(error if isinstance(error, RpcError) else None)


class MemoryPlugin:
    """An in-memory plugin with the same interface as `PluginProcess`."""

    def __init__(
        self,
        plugin: Plugin,
        transport: MemoryTransport,
        on_event: OnPluginEvent = lambda _: None,
        version: str = VERSION,
    ) -> None:
        self.state = plugin
        self._transport = transport
        self._on_event = on_event
        self._version = version
        self._endpoint = plugin.endpoint or endpoint_name(plugin.resource)
        self._has_registered = False
        self._server = MemoryServer(transport, self._endpoint, lambda: self.state)
        self.socket = self._server.socket

    def start(self) -> None:
        """Start serving and register as soon as a kubelet is listening."""
        self._transport.plugins.append(self)
        self.kubelet_appeared()

    def adopt(self) -> None:
        """Start serving without registering.

        This is for a cluster that continues from a saved state, in which the plugin has already called Register.
        """
        self._transport.plugins.append(self)
        self._server.start()
        self._has_registered = True

    def kubelet_appeared(self) -> None:
        """React to a new kubelet.sock: end the old streams, start serving, and register.

        If the plugin is configured to register only once, it just ends its streams. If no kubelet is listening, the
        plugin reports the event "away", which means that the kubelet is unreachable.
        """
        self._server.end_streams()
        if self._has_registered and not self.state.registers_again:
            return
        on_register = self._transport.on_register
        if on_register is None:
            self._on_event(PluginEvent("away", error=_NO_KUBELET))
            return
        self._server.start()
        self._on_event(PluginEvent("serving", socket=self.socket))
        request = RegisterRequest(self._version, self._endpoint, self.state.resource, self.state.options)
        on_register(request, self.handle_register_reply)

    def set_health(self, device_id: str, healthy: bool) -> None:
        """Mark a device as healthy or unhealthy, and send the new list. Raises PluginError."""
        self._change(set_health(self.state, device_id, healthy))

    def set_count(self, count: int) -> None:
        """Change the number of devices, and send the new list. Raises PluginError."""
        self._change(set_count(self.state, count))

    def set_listed(self, device_id: str, listed: bool) -> None:
        """Remove a device from the list, or put it back. Raises PluginError."""
        self._change(set_listed(self.state, device_id, listed))

    def freeze(self) -> None:
        """Stop responding until `thaw` is called, like a process that received SIGSTOP."""
        self._server.frozen = True

    def thaw(self) -> None:
        """Start responding again."""
        self._server.thaw()

    def kill(self) -> None:
        """Exit like a killed process, which drops its connections and leaves its socket file behind."""
        self._exit(self._server.kill)

    def stop(self) -> None:
        """Exit cleanly, closing the streams and removing the socket."""
        self._exit(self._server.stop)

    def handle_register_reply(self, error: str | None) -> None:
        """Handle the kubelet's response to Register. A rejected plugin exits."""
        if error is None:
            self._has_registered = True
            self._on_event(PluginEvent("registered"))
            return
        self._on_event(PluginEvent("refused", error=str(RpcError("Unknown", error))))
        self.stop()

    def _change(self, state: Plugin) -> None:
        self.state = state
        self._server.changed()

    def _exit(self, stop_server: Callable[[], None]) -> None:
        if self in self._transport.plugins:
            self._transport.plugins.remove(self)
            stop_server()
            self._on_event(PluginEvent("stopped"))
