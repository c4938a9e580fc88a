"""Runs a gRPC plugin on a thread. It behaves like a plugin process, except that it can't receive signals."""

import os
import threading

from kubedev.api.messages import VERSION
from kubedev.core.plugin import Plugin, PluginError, apply_command
from kubedev.wire.processes.plugin_runner import PluginRunner
from kubedev.wire.socket_dir import KUBELET_SOCKET
from kubedev.wire.transport import OnPluginEvent

__all__ = ["PluginThread"]


class PluginThread:
    """A plugin that runs on a thread and serves in the socket directory. `on_event` is called on that thread."""

    pid = None

    def __init__(
        self, plugin: Plugin, directory: str, on_event: OnPluginEvent = lambda _: None, version: str = VERSION
    ) -> None:
        self._plugin = plugin
        self._runner = PluginRunner(plugin, os.path.join(directory, KUBELET_SOCKET), on_event, version)
        self._thread = threading.Thread(
            target=self._runner.run, name=f"plugin {plugin.resource}", daemon=True
        )

    def start(self) -> None:
        """Start the plugin. It serves and registers immediately, and registers again after each kubelet restart."""
        self._thread.start()

    def set_health(self, device_id: str, healthy: bool) -> None:
        """Mark a device as healthy or unhealthy. Raises PluginError."""
        self._send_command(f"{'healthy' if healthy else 'unhealthy'} {device_id}")

    def set_count(self, count: int) -> None:
        """Change the number of devices. Raises PluginError."""
        self._send_command(f"set {count}")

    def set_listed(self, device_id: str, listed: bool) -> None:
        """Remove a device from the list that the plugin sends to the kubelet, or put it back. Raises PluginError."""
        self._send_command(f"{'list' if listed else 'leave-out'} {device_id}")

    def freeze(self) -> None:
        """Raise PluginError, because a thread can't be paused."""
        raise PluginError(
            f"can't freeze the plugin for {self._plugin.resource}, because it runs on a thread. "
            "Only a plugin that has its own process can be frozen."
        )

    thaw = freeze

    def kill(self) -> None:
        """Simulate a crash, which drops the connections and leaves the socket file behind."""
        self._terminate("kill")

    def stop(self) -> None:
        """Shut the plugin down cleanly."""
        self._terminate("stop")

    def _send_command(self, command: str) -> None:
        self._plugin = apply_command(self._plugin, command)
        self._runner.post(command)

    def _terminate(self, command: str) -> None:
        self._runner.post(command)
        if self._thread is not threading.current_thread():
            self._thread.join()
