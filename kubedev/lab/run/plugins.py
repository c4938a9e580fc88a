"""`Cluster` methods that act on device plugins."""

from collections.abc import Iterable

from kubedev.api.messages import HEALTHY, UNHEALTHY, Device, DevicePluginOptions
from kubedev.cluster import events as e
from kubedev.core.plugin import make_devices
from kubedev.lab.run.actions import action
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.lookup import node_name, plugin_key, read_devices

__all__ = ["PluginActions"]


class PluginActions(Branches):
    """Start and kill device plugins, and change the devices they report."""

    @action
    def start_plugin(
        self,
        resource: str,
        devices: int | Iterable[Device] = 8,
        numa: int = 2,
        node: str = "",
        preferred_allocation: bool = True,
        name: str = "",
        registers_again: bool = True,
        pre_start: bool = False,
    ) -> None:
        """Start a device plugin on a node (by default the first one) and wait until it has registered.

        `devices` is a list of devices, or a count that is spread over `numa` NUMA nodes. The new plugin replaces one
        that serves the same resource, unless you give it a `name`. Then both run, each on its own socket, and you
        refer to the new one as `example.com/gpu#name`.

        With `registers_again=False`, the plugin doesn't register again after a kubelet restart. With `pre_start`, it
        asks for PreStartContainer calls. Raises ValueError for an unknown node.
        """
        where = node_name(self.state, node)
        made = make_devices(devices, numa) if isinstance(devices, int) else read_devices(devices)
        options = DevicePluginOptions(pre_start, preferred_allocation)
        called = f"{resource}#{name}" if name else resource
        self.do(e.PluginLaunched(where, called, made, options, registers_again))

    @action
    def kill_plugin(self, resource: str, node: str = "") -> None:
        """Send SIGKILL to a device plugin."""
        self.do(e.PluginKilled(*plugin_key(self.state, resource, node)))

    @action
    def set_health(self, device: str, healthy: bool, resource: str = "", node: str = "") -> None:
        """Make the plugin report a device as healthy or unhealthy."""
        key = plugin_key(self.state, resource, node)
        known = [d.id for d in self.state.plugins[key].devices]
        if device not in known:
            raise ValueError(f"expected a device of {key[1]} ({', '.join(known)}), got {device!r}")
        self.do(e.HealthSet(*key, device, HEALTHY if healthy else UNHEALTHY))

    @action
    def unlist_device(self, device: str, resource: str = "", node: str = "", listed: bool = False) -> None:
        """Make the plugin drop a device from its list, even if it's in use. `listed=True` adds it back."""
        key = plugin_key(self.state, resource, node)
        plugin = self.state.plugins[key]
        there = [d.id for d in (plugin.left_out if listed else plugin.devices)]
        if device not in there:
            what = "left out" if listed else "listed"
            raise ValueError(
                f"expected a device of {key[1]} that is {what} ({', '.join(there)}), got {device!r}"
            )
        self.do(e.DeviceListed(*key, device, listed))
