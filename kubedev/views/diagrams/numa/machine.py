"""The data for the NUMA diagrams: a machine's NUMA nodes, CPUs and devices, and which pods use them."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from kubedev.api._words import join_words
from kubedev.api.messages import HEALTHY
from kubedev.api.names import CPU
from kubedev.core.holdings import who_holds
from kubedev.kubelet.kubelet_state import KubeletState
from kubedev.views.diagrams.device_flow import number_devices
from kubedev.views.drawing import DeviceMark, Table

if TYPE_CHECKING:
    import networkx as nx

__all__ = [
    "Component",
    "Hardware",
    "count_text",
    "mask_label",
    "nodes_text",
    "read_hardware",
    "resource_label",
]


def resource_label(resource: str) -> str:
    """Return a short name for a resource, such as "GPU" for nvidia.com/gpu."""
    name = resource.rpartition("/")[2]
    return name.upper() if len(name) <= 4 else name


def count_text(count: int, resource: str) -> str:
    """Return an amount such as "1 GPU" or "4 CPUs"."""
    label = resource_label(resource)
    return f"{count} {label}{'s' if count != 1 and label.isupper() else ''}"


def mask_label(nodes: Iterable[int], separator: str = ", ") -> str:
    """Format a set of NUMA nodes, as in `{0, 1}`. Four or more consecutive nodes become a range, as in `{0-7}`."""
    runs: list[list[int]] = []
    for node in sorted(nodes):
        if not runs or runs[-1][-1] != node - 1:
            runs.append([])
        runs[-1].append(node)
    parts = (f"{run[0]}-{run[-1]}" if len(run) > 3 else separator.join(map(str, run)) for run in runs)
    return "{" + separator.join(parts) + "}"


def nodes_text(nodes: Iterable[int]) -> str:
    """Return "NUMA node 0" or "NUMA nodes 0, 1 and 2". More than eight nodes are only counted."""
    names = [str(node) for node in sorted(nodes)]
    if len(names) > 8:
        return f"{len(names)} NUMA nodes"
    if len(names) < 2:
        return f"NUMA node {names[0]}" if names else "no known NUMA node"
    return f"NUMA nodes {join_words(names)}"


@dataclass(frozen=True, slots=True)
class Component:
    """A CPU or a device.

    `nodes` are its NUMA nodes, and `status` is a description such as "used by trainer". `mark` is the style in which
    the component is drawn. A CPU that is reserved for the system has the mark "unknown". `number` stands in for a
    name that is too long to draw.
    """

    name: str
    resource: str
    nodes: tuple[int, ...]
    mark: DeviceMark
    status: str
    number: str = field(default="", compare=False)

    @property
    def label(self) -> str:
        """The text to draw on the component."""
        return self.number or self.name

    @property
    def usable(self) -> bool:
        """Whether the next container can have the component."""
        return self.mark in ("free", "reusable")


@dataclass(frozen=True, slots=True)
class Hardware:
    """A machine from one pod's point of view.

    That pod's CPUs and devices have the mark "taken", and those of other pods have the mark "other". In `components`,
    the CPUs of one core are next to each other. `pod_memory_nodes` are the NUMA nodes that hold the pod's memory.
    """

    nodes: tuple[int, ...]
    components: tuple[Component, ...]
    pod_memory_nodes: frozenset[int] = frozenset()
    distances: Mapping[int, Sequence[int]] = field(default_factory=dict)

    def cpus(self, node: int) -> list[Component]:
        """Return the CPUs of a NUMA node."""
        return [
            component
            for component in self.components
            if component.resource == CPU and node in component.nodes
        ]

    def devices(self, node: int | None) -> list[Component]:
        """Return the devices of a NUMA node. For None, return those that are on none of the machine's nodes."""
        devices = [component for component in self.components if component.resource != CPU]
        if node is None:
            return [component for component in devices if not set(component.nodes) & set(self.nodes)]
        return [component for component in devices if node in component.nodes]

    def free(self, resource: str, nodes: Iterable[int]) -> int:
        """Count a resource's free CPUs or devices on the given NUMA nodes."""
        wanted = set(nodes)
        return sum(
            component.resource == resource and component.mark == "free" and bool(wanted & {*component.nodes})
            for component in self.components
        )

    @property
    def pod_components(self) -> list[Component]:
        """The pod's CPUs and devices."""
        return [component for component in self.components if component.mark in ("taken", "unhealthy-taken")]

    @property
    def data_paths(self) -> list[tuple[int, int, Component]]:
        """The paths from the pod's memory to its devices, as (memory's NUMA node, device's NUMA node, device).

        If it isn't known where the memory is, the paths start at the pod's CPUs.
        """
        cpu_nodes = {node for one in self.pod_components if one.resource == CPU for node in one.nodes}
        return [
            (source, source if source in device.nodes else known[0], device)
            for device in self.pod_components
            if device.resource != CPU and (known := [node for node in device.nodes if node in self.nodes])
            for source in sorted(self.pod_memory_nodes or cpu_nodes)
        ]

    def graph(self) -> "nx.Graph[str]":
        """Return a graph that joins each NUMA node to its memory, CPUs and devices, and to the other nodes."""
        import networkx as nx

        graph: nx.Graph[str] = nx.Graph()
        crossed_links = {frozenset(path[:2]) for path in self.data_paths}
        for node in self.nodes:
            name, cpus = f"NUMA {node}", self.cpus(node)
            graph.add_node(name, kind="numa", layer=1)
            used_by_pod = {
                "memory": node in self.pod_memory_nodes,
                "cpu": any(cpu.mark == "taken" for cpu in cpus),
            }
            for kind, label in (("memory", "RAM"), ("cpu", "CPUs")):
                color = "accent" if used_by_pod[kind] else None
                graph.add_node(f"{label} {node}", kind=kind, label=label, layer=0, color=color)
                graph.add_edge(name, f"{label} {node}", color=color)
            for other in self.nodes[: self.nodes.index(node)]:
                color = "unhealthy" if {node, other} in crossed_links else None
                graph.add_edge(name, f"NUMA {other}", color=color)
                if row := self.distances.get(node):
                    # Linux lists the distances in the nodes' order, which matters if their IDs have gaps.
                    index = self.nodes.index(other) if len(row) == len(self.nodes) else other
                    graph.edges[name, f"NUMA {other}"]["distance"] = row[index]
        for component in self.components:
            if component.resource != CPU:
                name = (
                    component.name
                    if component.name not in graph
                    else f"{component.resource} {component.name}"
                )
                graph.add_node(name, kind="device", label=component.label, mark=component.mark, layer=2)
                for node in set(component.nodes) & set(self.nodes):
                    graph.add_edge(
                        f"NUMA {node}", name, color="accent" if component.mark == "taken" else None
                    )
        return graph

    def table(self, title: str = "CPUs and devices") -> Table:
        """Return one row for each CPU and device."""
        rows = tuple(
            (
                resource_label(component.resource),
                component.name,
                ", ".join(map(str, component.nodes)) or "none",
                component.status,
            )
            for component in self.components
        )
        return Table(title, ("Resource", "ID", "NUMA node", "Status"), rows)


def read_hardware(kubelet: KubeletState, pod_uid: str = "") -> Hardware:
    """Describe a kubelet's machine, and mark the CPUs and devices of one pod.

    If the Memory Manager hasn't placed the pod's memory, assume that it is on the NUMA nodes of the pod's exclusive
    CPUs, because that is where Linux puts it by default.
    """

    def mark_and_status(uid: str | None) -> tuple[DeviceMark, str]:
        if uid is None or uid not in kubelet.pods or not kubelet.pods[uid].active:
            return "free", "free"
        return "taken" if uid == pod_uid else "other", f"used by {kubelet.pods[uid].pod.name}"

    components = []
    cpu_owners = {
        cpu: uid
        for uid, allocation in kubelet.cpus.assignments.items()
        for cpus in allocation.values()
        for cpu in cpus
    }
    reserved = kubelet.cpus.policy.reserved if kubelet.cpus.policy else frozenset()
    infos = kubelet.config.cpus_of_machine.details.infos
    for cpu in sorted(infos, key=lambda cpu: (infos[cpu].core, cpu)):
        mark, status = mark_and_status(cpu_owners.get(cpu))
        if cpu in reserved:
            mark, status = "unknown", "reserved for the system"
        components.append(Component(str(cpu), CPU, (infos[cpu].numa_node,), mark, status))
    next_to_cpus = {node for component in components if component.mark == "taken" for node in component.nodes}

    owners = {
        (allocation.resource, allocation.device): allocation.pod_uid
        for allocation in who_holds(kubelet.devices)
    }
    for resource, devices in sorted(kubelet.devices.all_devices.items()):
        numbers = number_devices(devices)
        for name, device in devices.items():
            mark, status = mark_and_status(owners.get((resource, name)))
            if device.health != HEALTHY:
                status = "unhealthy" if mark == "free" else f"unhealthy, {status}"
                mark = "unhealthy-taken" if mark == "taken" else "unhealthy"
            components.append(
                Component(name, resource, device.numa_nodes or (), mark, status, numbers.get(name, ""))
            )

    blocks = kubelet.memory.assignments.get(pod_uid, {}).values()
    memory_nodes = {
        node for container_blocks in blocks for block in container_blocks for node in block.numa_affinity
    }
    numa = kubelet.config.numa
    return Hardware(numa.nodes, tuple(components), frozenset(memory_nodes or next_to_cpus), numa.distances)
