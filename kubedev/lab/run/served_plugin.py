"""Control a device plugin that the user wrote as a Python object and that now runs in a cluster."""

from kubedev.cluster import events as e
from kubedev.cluster.handlers.plugins import events_to_update_devices
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import from_custom_plugin
from kubedev.lab.run.branches import Branches

__all__ = ["ServedPlugin"]


class ServedPlugin:
    """A handle for a plugin that you wrote and that runs on a node. Get one from `Cluster.serve_plugin`.

    `lab` is the cluster, and `own` is the adapter that calls your plugin's methods.
    """

    def __init__(self, lab: Branches, own: CustomPlugin, node: str, name: str) -> None:
        self.node, self.name = node, name
        self._cluster, self._plugin = lab, own

    def __repr__(self) -> str:
        return f"<ServedPlugin {self.name!r} on {self.node}>"

    def start(self) -> None:
        """Start the plugin, or restart it if it is running."""
        plugin = from_custom_plugin(self._plugin)
        self._cluster.world.set_custom_plugin(self.node, self.name, self._plugin)
        self._cluster.do(e.PluginLaunched(self.node, self.name, plugin.devices, plugin.options))

    def kill(self) -> None:
        """Stop the plugin as SIGKILL would."""
        self._cluster.do(e.PluginKilled(self.node, self.name))

    def refresh(self) -> None:
        """Call your plugin's `list_and_watch` method again. If the device list has changed, send it to the kubelet.

        The plugin is restarted if a device is new or has moved to other NUMA nodes. Raises ValueError if
        `list_and_watch` fails.
        """
        devices = self._plugin.devices()
        if self._plugin.list_error:
            raise ValueError(str(self._plugin.list_error))
        events = events_to_update_devices(self._cluster.state.plugins[self.node, self.name], devices)
        if events is None:
            self.start()
        for event in events or ():
            self._cluster.do(event)
