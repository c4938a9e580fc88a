"""The data behind the diagrams, as networkx graphs that you can query in a notebook.

Graph nodes are strings such as `pod web` or `device gpu-node-1 d0`. Their `kind` attribute gives their type,
and other attributes of nodes and edges hold the details.

The layout functions of networkx need numpy, which we avoid, so `assign_layers` does a simple layout instead. Each
function in this module imports networkx only when called, so that the import doesn't delay a notebook's first diagram.
"""

from collections.abc import Hashable, Iterable, Mapping
from itertools import pairwise
from typing import TYPE_CHECKING, Any

from kubedev.api.objects import Pod
from kubedev.cluster.state import ClusterState
from kubedev.core.allocation import DevicesToAllocate
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.holdings import condition_of, who_holds
from kubedev.kubelet.config import KubeletConfig

if TYPE_CHECKING:
    import networkx as nx

__all__ = [
    "allocation_graph",
    "assign_layers",
    "holdings_graph",
    "life_cycle_graph",
    "machine_graph",
    "messages_graph",
]


def holdings_graph(state: ClusterState) -> "nx.DiGraph":
    """Return a graph that links pods to containers, containers to devices, and devices to NUMA nodes.

    Each graph node has one of these kinds. The attribute `node` is always the name of a Kubernetes node.

    - `pod` has the attributes `phase` and `node`.
    - `container` has a `role`, which is "init", "sidecar" or "app". It is "gone" if the pod was deleted.
    - `device` has `resource`, `node` and `condition`, which is "healthy", "unhealthy" or "not listed".
    - `numa node` has `node`.

    An edge from a container has a `resource`. Free devices are included, and have no incoming edge.
    """
    import networkx as nx

    graph = nx.DiGraph()
    for node, kubelet in state.kubelets.items():
        for resource, device in _known_devices(kubelet.devices):
            name = _device_name(node, device, resource, kubelet.devices)
            condition = condition_of(kubelet.devices, resource, device)
            graph.add_node(name, kind="device", node=node, resource=resource, id=device, condition=condition)
            listed = kubelet.devices.all_devices.get(resource, {}).get(device)
            for numa_node in (listed.numa_nodes if listed else None) or ():
                numa_name = f"NUMA node {node} {numa_node}"
                graph.add_node(numa_name, kind="numa node", node=node, number=numa_node)
                graph.add_edge(name, numa_name)
        for holding in who_holds(kubelet.devices):
            pod = state.store.pods.get(holding.pod_uid)
            owner = pod.name if pod else holding.pod_uid
            phase = (pod.phase or "Pending") if pod else "gone"
            graph.add_node(f"pod {owner}", kind="pod", name=owner, phase=phase, node=node)
            container = f"container {owner} {holding.container}"
            graph.add_node(
                container, kind="container", name=holding.container, role=_role(pod, holding.container)
            )
            graph.add_edge(f"pod {owner}", container)
            graph.add_edge(
                container,
                _device_name(node, holding.device, holding.resource, kubelet.devices),
                resource=holding.resource,
            )
    return graph


def _role(pod: Pod | None, container: str) -> str:
    """Return a container's role in its pod."""
    if pod is None:
        return "gone"
    restartable = {c.name: c.restartable for c in pod.init_containers}
    return ("sidecar" if restartable[container] else "init") if container in restartable else "app"


def _known_devices(state: DeviceManagerState) -> Iterable[tuple[str, str]]:
    """Return each (resource, device) pair that a plugin has listed or a pod holds, without duplicates."""
    listed = [
        (resource, device)
        for resource, resource_devices in state.all_devices.items()
        for device in resource_devices
    ]
    allocated = [(holding.resource, holding.device) for holding in who_holds(state)]
    return dict.fromkeys([*listed, *allocated])


def _device_name(node: str, device: str, resource: str, state: DeviceManagerState) -> str:
    """Return a device's name in the graph.

    The name includes the resource if another resource on the node has a device with the same ID.
    """
    others = [
        name
        for name, resource_devices in state.all_devices.items()
        if device in resource_devices and name != resource
    ]
    return f"device {node} {device} ({resource})" if others else f"device {node} {device}"


def life_cycle_graph(transitions: Mapping[tuple[str, str], str]) -> "nx.MultiDiGraph":
    """Return a graph of states, with edges keyed by event. `transitions` maps (state, event) to the next state."""
    import networkx as nx

    graph = nx.MultiDiGraph()
    for (state, event), next_state in transitions.items():
        graph.add_edge(state, next_state, key=event, event=event)
    return graph


def allocation_graph(decision: DevicesToAllocate) -> "nx.DiGraph":
    """Return a graph of the sets of devices that the kubelet narrows down during an allocation.

    Each graph node is a set, with the attributes `layer` and `devices`. An edge joins two sets that overlap, and its
    `devices` attribute has the devices that they share. The layers are:

    0. `all`
    1. `healthy`
    2. `reusable` (left over from the pod's init containers) and `available` (not in use)
    3. `aligned` (on the container's NUMA nodes), `unaligned` (on others) and `no_affinity` (the device or the
       container has no NUMA nodes)
    4. `taken` (given to the container)
    """
    import networkx as nx

    sets = decision.sets
    layers: tuple[tuple[str, ...], ...] = (
        ("all",),
        ("healthy",),
        ("reusable", "available"),
        ("aligned", "unaligned", "no_affinity"),
        ("taken",),
    )
    graph = nx.DiGraph()
    for layer, names in enumerate(layers):
        for name in names:
            graph.add_node(name, layer=layer, devices=getattr(sets, name))
    for before, after in (*pairwise(layers), (("reusable",), ("taken",))):
        for source in before:
            for target in after:
                both = graph.nodes[source]["devices"] & graph.nodes[target]["devices"]
                if both:
                    graph.add_edge(source, target, devices=both)
    return graph


def machine_graph(config: KubeletConfig, devices: DeviceManagerState | None = None) -> "nx.DiGraph":
    """Return a machine's topology as a tree of sockets, NUMA nodes, cores and CPUs, with devices under NUMA nodes.

    Each NUMA node has its `distances` to the others. Without a CPU topology, the NUMA nodes are direct children
    of the machine. A device on two NUMA nodes has both as parents, which makes the graph a DAG instead of a tree.
    """
    import networkx as nx

    graph = nx.DiGraph()
    graph.add_node("machine", kind="machine")
    for node in config.numa.nodes:
        distances = config.numa.distances.get(node)
        graph.add_node(f"NUMA node {node}", kind="numa node", number=node, distances=distances)
    infos = config.cpu_topology.details.infos if config.cpu_topology else {}
    for cpu, info in sorted(infos.items()):
        socket, core = f"socket {info.socket}", f"core {info.core}"
        graph.add_node(socket, kind="socket", number=info.socket)
        graph.add_node(core, kind="core", number=info.core)
        graph.add_node(f"CPU {cpu}", kind="cpu", number=cpu, uncore_cache=info.uncore_cache)
        nx.add_path(graph, ("machine", socket, f"NUMA node {info.numa_node}", core, f"CPU {cpu}"))
    for node in config.numa.nodes:
        if not graph.in_degree(f"NUMA node {node}"):
            graph.add_edge("machine", f"NUMA node {node}")
    if not devices:
        return graph
    for resource, resource_devices in devices.all_devices.items():
        for device in resource_devices.values():
            name = f"device {device.id}"
            graph.add_node(name, kind="device", resource=resource, health=device.health)
            for numa_node in device.numa_nodes or ():
                graph.add_edge(f"NUMA node {numa_node}", name)
    return graph


def messages_graph(state: ClusterState) -> "nx.MultiDiGraph":
    """Return a graph of the messages between the cluster's components, with an edge from each sender to its receiver.

    An edge's key is the message's number. Its attributes are `kind` (rpc, stream, api or local), `at` (the time in
    seconds), `says` (the key of the message's template in `texts/en.toml`) and `values` (the template's arguments).
    """
    import networkx as nx

    graph = nx.MultiDiGraph()
    for message in state.messages:
        facts: dict[str, Any] = {"kind": message.kind, "at": message.at, "says": message.key}
        graph.add_edge(
            message.source, message.target, key=message.number, values=dict(message.values), **facts
        )
    return graph


def assign_layers(graph: "nx.DiGraph") -> dict[Hashable, int]:
    """Return each node's layer, starting from 0.

    In a DAG, a node's layer is one more than that of its deepest predecessor. In any other graph, the layer is the
    node's distance from the first node.
    """
    import networkx as nx

    if nx.is_directed_acyclic_graph(graph):
        generations = nx.topological_generations(graph)
    else:
        generations = nx.bfs_layers(graph, [next(iter(graph))])
    return {node: layer for layer, nodes in enumerate(generations) for node in nodes}
