"""Detect stale events, which are out of date by the time they arrive.

An event here is an input to the simulation, such as "this plugin exited", and not a Kubernetes Event. Threads and
processes send events concurrently, so the cluster can change while an event is on its way.
"""

from kubedev.cluster import events as e
from kubedev.cluster.state import ClusterState

__all__ = ["is_stale"]


def is_stale(state: ClusterState, event: e.Event) -> bool:
    """Return whether an event refers to something that no longer exists or has been replaced."""
    match event:
        case e.PodDeletionRequested(uid) | e.PodUngated(uid) | e.UsageSet(uid):
            return uid not in state.store.pods
        case e.NodePatched(node) | e.NodeDeleted(node):
            return node not in state.store.nodes
        case e.KubeletSilenced(node, silent):
            return (node in state.silent) == silent
        case e.PluginServing(node, resource, launch=launch) | e.PluginExited(node, resource, launch=launch):
            plugin = state.plugins[node, resource]
            return plugin.launch != launch or plugin.phase == "dead"
        case e.DeviceListed(node, resource, device_id, listed):
            plugin = state.plugins[node, resource]
            candidates = plugin.left_out if listed else plugin.devices
            return not plugin.alive or device_id not in [device.id for device in candidates]
        case e.PluginKilled(node, resource):
            return not state.plugins[node, resource].alive
        case e.HealthSet(node, resource, device_id):
            plugin = state.plugins[node, resource]
            return not plugin.alive or device_id not in [device.id for device in plugin.devices]
        case e.ContainerKilled(uid, name) | e.ContainerFinished(uid, name):
            return (uid, name) not in state.containers or state.containers[uid, name].phase != "running"
        case e.ContainerStarted() | e.ContainerPrinted() | e.ContainerEnded():
            container = state.containers.get((event.pod_uid, event.container))
            return container is None or container.attempt != event.attempt or container.phase == "ended"
    return False
