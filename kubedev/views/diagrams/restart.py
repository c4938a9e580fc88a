"""Collect the facts about a kubelet's latest restart, so that `restart_timeline` can draw it.

The facts come from the cluster's history, which has every event and the state after it. The *checkpoint* is the file
in which the kubelet saves its device allocations, so that it can restore them after a restart.
"""

from dataclasses import dataclass
from typing import Any

import networkx as nx

from kubedev.cluster import events as e
from kubedev.cluster.history import History
from kubedev.cluster.state import ClusterState
from kubedev.core.checkpoint import checkpoint_text
from kubedev.kubelet.events import ListReceived

__all__ = ["PodOutcome", "Restart", "Snapshot", "read_restart"]


@dataclass(frozen=True)
class Snapshot:
    """The state of one resource at one point in time.

    `healthy` and `allocated` are device IDs from the kubelet, and `allocatable` comes from the node's status.
    """

    healthy: tuple[str, ...]
    allocated: tuple[str, ...]
    allocatable: int
    plugin_running: bool


@dataclass(frozen=True)
class PodOutcome:
    """A pod that was running before the restart.

    `stopped_containers` names its containers that request the resource but weren't running when the new kubelet
    started. If the kubelet rejected the pod, `error` is its message. `phase` is the pod's phase at the end.
    """

    name: str
    devices: tuple[str, ...]
    stopped_containers: tuple[str, ...]
    error: str
    phase: str


@dataclass(frozen=True)
class Restart:
    """One restart of a kubelet.

    Attributes:
        checkpoint: The text of the checkpoint file, or None if there is no file.
        read_error: Why the checkpoint couldn't be read, or None if there was no error.
        before: The state just before the restart.
        restored: The state right after the new kubelet read the checkpoint.
        after: The state after the plugin's first device list, or the current state if no list has arrived.
        plugin_returned: Whether the plugin has sent a device list since the restart.
    """

    node: str
    resource: str
    reboot: bool
    checkpoint: str | None
    read_error: str | None
    before: Snapshot
    restored: Snapshot
    after: Snapshot
    plugin_returned: bool
    pods: tuple[PodOutcome, ...]

    def graph(self) -> "nx.DiGraph[Any]":
        """Link the checkpoint to its devices, each device to its pod, and each pod to its admission result."""
        graph: nx.DiGraph[Any] = nx.DiGraph()
        graph.add_node("checkpoint", kind="file", label="Checkpoint file", layer=0)
        for device in self.restored.allocated:
            graph.add_node(f"device/{device}", kind="device", label=device, mark="taken", layer=1)
            graph.add_edge("checkpoint", f"device/{device}")
        for pod in self.pods:
            result = "rejected" if pod.error else "admitted"
            graph.add_node(f"pod/{pod.name}", kind="pod", label=pod.name, layer=2)
            graph.add_node(result, kind="cross" if pod.error else "check", label=result.title(), layer=3)
            graph.add_edge(f"pod/{pod.name}", result)
            for device in sorted(set(pod.devices) & set(self.restored.allocated)):
                graph.add_edge(f"device/{device}", f"pod/{pod.name}")
        return graph


def take_snapshot(state: ClusterState, node: str, resource: str) -> Snapshot:
    """Return the state of one resource on a node."""
    kubelet = state.kubelets[node]

    def ordered(ids: Any) -> tuple[str, ...]:
        return tuple(sorted(ids.get(resource, ()), key=lambda device: (len(device), device)))

    reported = kubelet.node.allocatable.get(resource)
    plugins = [plugin for key, plugin in state.plugins.items() if key[0] == node and plugin.alive]
    return Snapshot(
        ordered(kubelet.devices.healthy_devices),
        ordered(kubelet.devices.allocated_devices),
        reported.value() if reported else 0,
        any(plugin.name.partition("#")[0] == resource for plugin in plugins),
    )


def _outcomes(states: list[ClusterState], node: str, resource: str) -> tuple[PodOutcome, ...]:
    before, restored, after = (state.kubelets[node] for state in states)
    outcomes = []
    for uid, record in before.pods.items():
        restored_record = restored.pods.get(uid)
        if record.phase != "Running" or restored_record is None or restored_record.admission is None:
            continue
        container_allocations = before.devices.pod_devices.get(uid, {}).values()
        devices = {
            device
            for allocations in container_allocations
            if resource in allocations
            for device in allocations[resource].devices
        }
        stopped = [
            container.name
            for container in (*record.pod.init_containers, *record.pod.containers)
            if resource in container.limits and container.name not in restored.devices.running.get(uid, ())
        ]
        # `told` is the status that the kubelet last reported. Its first item is the phase.
        phase = after.pods[uid].told[0] if uid in after.pods else "Deleted"
        outcomes.append(
            PodOutcome(
                record.pod.name,
                tuple(sorted(devices)),
                tuple(stopped),
                restored_record.admission.message,
                phase,
            )
        )
    return tuple(outcomes)


def read_restart(history: History, node: str, resource: str = "") -> Restart:
    """Return the latest restart of a node's kubelet.

    Raises ValueError if the kubelet has never restarted, or if `resource` doesn't identify one of its device resources.
    """
    events = {n: history[n].event for n in range(history.first + 1, len(history))}
    restarts = {
        n: event for n, event in events.items() if isinstance(event, e.KubeletStopped) and event.node == node
    }
    if not restarts:
        raise ValueError(f"the kubelet on {node} hasn't restarted yet. Call restart_kubelet() first")
    start = max(restarts)
    before, restored = history[start - 1].state, history[start].state

    known = sorted(before.kubelets[node].devices.healthy_devices)
    if not resource and len(known) == 1:
        resource = known[0]
    if resource not in known:
        raise ValueError(
            f"the resource must be one that had a device plugin on {node} before the restart "
            f"(choose from: {', '.join(known) or 'none'})"
        )

    end, plugin_returned = len(history) - 1, False
    for n in range(start + 1, len(history)):
        event, state = events[n], history[n].state
        if isinstance(event, e.OnKubelet) and event.node == node and isinstance(event.event, ListReceived):
            plugin_returned = plugin_returned or resource in state.kubelets[node].devices.all_devices
        if plugin_returned and not state.pending:
            end = n
            break
    after = history[end].state

    manager = restored.kubelets[node].devices
    return Restart(
        node,
        resource,
        restarts[start].reboot,
        checkpoint_text(manager),
        manager.read_error,
        take_snapshot(before, node, resource),
        take_snapshot(restored, node, resource),
        take_snapshot(after, node, resource),
        plugin_returned,
        _outcomes([before, restored, after], node, resource),
    )
