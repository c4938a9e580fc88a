"""Use a cluster's history to work out how a kubelet's view of one resource changed over time."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Literal

from kubedev.api.messages import HEALTHY, Device
from kubedev.cluster.events import KubeletStopped, OnKubelet, WentLive
from kubedev.cluster.history import History
from kubedev.cluster.state import ClusterState
from kubedev.core.registration import resource_of
from kubedev.kubelet.events import ListReceived, StreamEnded
from kubedev.views.diagrams.device_flow import are_replicas, number_devices

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["Moment", "ResourceRecord", "read_record"]

MomentKind = Literal["list", "end", "removed", "restart"]
"""The type of an event.

- "list": The plugin sent a device list.
- "end": The plugin's ListAndWatch stream ended.
- "removed": The plugin didn't come back within the five-minute grace period, so the kubelet removed its devices.
- "restart": The kubelet restarted.
"""


@dataclass(frozen=True)
class Moment:
    """An event, and the kubelet's view of the resource right after it. `at` is the time in seconds.

    `health` says whether each known device is healthy. For a "list" event, `devices` is the content of the ListAndWatch
    message. For an "end" event, `error` is the error that ended the stream.
    """

    at: float
    kind: MomentKind
    label: str
    health: Mapping[str, bool]
    capacity: int
    allocatable: int
    devices: tuple[Device, ...] = ()
    error: str = ""


@dataclass(frozen=True, repr=False)
class ResourceRecord:
    """The history of one resource on one node.

    `moments` has the events that affected the resource, oldest first. `now` is the cluster's current time in seconds.
    """

    node: str
    resource: str
    moments: tuple[Moment, ...]
    now: float

    @property
    def messages(self) -> list[list[Device]]:
        """The device lists that the kubelet has received, oldest first."""
        return [list(moment.devices) for moment in self.moments if moment.kind == "list"]

    @property
    def graph(self) -> "nx.DiGraph[str]":
        """The record as a graph. For each moment, it has nodes for the event, the Node's status and each device.

        A graph node's `layer` attribute is the index of its moment.
        """
        import networkx as nx

        graph: nx.DiGraph[str] = nx.DiGraph()
        devices, labels = self.device_ids, device_labels(self.moments)
        for layer, moment in enumerate(self.moments):
            counts = {"capacity": moment.capacity, "allocatable": moment.allocatable}
            graph.add_node(f"event {layer}", layer=layer, label=moment.label, at=moment.at)
            graph.add_node(
                f"status {layer}",
                layer=layer,
                label=f"{moment.allocatable} of {moment.capacity}",
                kind="node",
            )
            graph.nodes[f"status {layer}"].update(counts)
            for device in devices:
                health = {True: "healthy", False: "unhealthy", None: "unknown"}[moment.health.get(device)]
                mark = "free" if health == "healthy" else health
                graph.add_node(
                    f"device {device} {layer}",
                    layer=layer,
                    label=labels.get(device, device),
                    health=health,
                    mark=mark,
                )
        for row in ("event", "status", *(f"device {device}" for device in devices)):
            nx.add_path(graph, [f"{row} {layer}" for layer in range(len(self.moments))])
        return graph

    @property
    def device_ids(self) -> list[str]:
        """The IDs of all devices that the kubelet has ever seen, in order of first appearance."""
        return list(dict.fromkeys(device for moment in self.moments for device in moment.health))

    def __repr__(self) -> str:
        lines = (
            f"{m.at:>6g} s  {m.label}: capacity {m.capacity}, allocatable {m.allocatable}"
            for m in self.moments
        )
        return "\n".join([f"{self.resource} on {self.node}", *lines])


def device_labels(moments: Sequence[Moment]) -> dict[str, str]:
    """Return a number for each device whose ID is too long to draw. A replica gets a label such as `1::0`."""
    numbers = number_devices(dict.fromkeys(device.id for moment in moments for device in moment.devices))
    if not are_replicas(numbers):
        return numbers
    return {device: number + device[device.find("::") :] for device, number in numbers.items()}


def read_record(history: History, node: str, resource: str = "") -> ResourceRecord:
    """Return the record of a resource. `resource` is optional if the node has only one.

    Raises ValueError if no plugin has sent a device list for that resource.
    """
    moments_by_resource: dict[str, list[Moment]] = {}
    seen_clients: set[int] = set()
    resumed_resources: set[str] = set()  # Resuming a suspended cluster makes its plugins register again.
    for step in range(history.first + 1, len(history)):
        before, entry = history[step - 1].state, history[step]
        if node not in before.kubelets or node not in entry.state.kubelets:
            continue
        old, new = before.kubelets[node].devices, entry.state.kubelets[node].devices
        cause = entry.event.event if isinstance(entry.event, OnKubelet) and entry.event.node == node else None
        restarted = isinstance(entry.event, KubeletStopped) and entry.event.node == node
        if isinstance(entry.event, WentLive):
            resumed_resources = {
                endpoint.resource for endpoint in new.connections.values() if endpoint.phase == "connected"
            }
        for name in {**old.endpoints, **new.endpoints}:
            moments = moments_by_resource.setdefault(name, [])
            old_endpoint, new_endpoint = old.endpoint(name), new.endpoint(name)
            if restarted:
                moments.append(_moment(entry.state, node, name, "restart", "The kubelet restarts"))
            elif isinstance(cause, ListReceived) and resource_of(old, cause.client) == name:
                label = _describe_list(moments, cause.devices, new_stream=cause.client not in seen_clients)
                moment = _moment(entry.state, node, name, "list", label, cause.devices)
                repeated = moments and (moments[-1].kind, moments[-1].health) == ("list", moment.health)
                if not (repeated and name in resumed_resources and cause.client not in seen_clients):
                    moments.append(moment)
                seen_clients.add(cause.client)
                resumed_resources.discard(name)
            elif (
                isinstance(cause, StreamEnded)
                and old_endpoint
                and new_endpoint
                and new_endpoint.stopped
                and not old_endpoint.stopped
            ):
                moments.append(
                    replace(_moment(entry.state, node, name, "end", "The stream ends"), error=cause.error)
                )
            elif new_endpoint is None:
                moments.append(_moment(entry.state, node, name, "removed", "The grace period ends"))
    known = [name for name, moments in moments_by_resource.items() if moments]
    if not known:
        raise ValueError(f"no plugin has sent a device list on {node} yet")
    if not resource and len(known) == 1:
        resource = known[0]
    if resource not in known:
        raise ValueError(f"expected one of the resources on {node} ({', '.join(known)}), got {resource!r}")
    return ResourceRecord(node, resource, tuple(moments_by_resource[resource]), history.state.now)


def _moment(
    state: ClusterState,
    node: str,
    resource: str,
    kind: MomentKind,
    label: str,
    devices: tuple[Device, ...] = (),
) -> Moment:
    kubelet = state.kubelets[node]
    healthy = kubelet.devices.healthy_devices.get(resource, frozenset())
    known = healthy | kubelet.devices.unhealthy_devices.get(resource, frozenset())
    health = {device: device in healthy for device in sorted(known, key=lambda name: (len(name), name))}
    capacity, allocatable = (
        counts[resource].value() if resource in counts else 0
        for counts in (kubelet.node.capacity, kubelet.node.allocatable)
    )
    return Moment(state.now, kind, label, health, capacity, allocatable, devices)


def _describe_list(earlier: list[Moment], devices: tuple[Device, ...], *, new_stream: bool) -> str:
    if not earlier:
        return "First list"
    if new_stream:
        return "New registration"
    old, new = earlier[-1].health, {device.id: device.health == HEALTHY for device in devices}
    changed = [device for device in {**old, **new} if old.get(device) != new.get(device)]
    labels = device_labels(earlier)
    if len(changed) != 1 or (len(changed[0]) > 8 and changed[0] not in labels):
        return "New list" if changed else "Same list"
    (device,) = changed
    name = device if len(device) <= 8 else f"Device {labels[device]}"
    if device not in new or device not in old:
        return f"{name} is {'added' if device in new else 'left out'}"
    return f"{name} {'recovers' if new[device] else 'fails'}"
