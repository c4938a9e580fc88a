"""Draw which CPUs each container on a node may run on, next to the node's hardware."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from kubedev.kubelet.cpu.cpuset import CPUSet, format_cpus
from kubedev.kubelet.kubelet_state import KubeletState
from kubedev.views.diagrams.numa.hardware import MAX_DETAILED_NODES, draw_hardware
from kubedev.views.diagrams.numa.machine import count_text, read_hardware
from kubedev.views.drawing import WIDTH, Canvas, Diagram, Table, text_width

if TYPE_CHECKING:
    import networkx as nx

__all__ = ["ContainerCPUs", "draw_cpusets", "partly_owned_cores", "read_cpusets"]

_MAX_ROWS, _MAX_DETAILED_CPUS = 8, 16
_NARROW_WIDTH, _HARDWARE_WIDTH = 496, 492
_ROW_HEIGHT, _ROWS_TOP = 42, 104


@dataclass(frozen=True, slots=True)
class ContainerCPUs:
    """A container's cpuset. `name` is the pod's name, or `pod/container` if the pod has several containers."""

    pod_uid: str
    name: str
    cpus: CPUSet
    exclusive: bool


def read_cpusets(kubelet: KubeletState) -> list[ContainerCPUs]:
    """Return the cpuset of each app container and sidecar in the node's active pods."""
    found = []
    for uid, record in kubelet.pods.items():
        if not record.active:
            continue
        pod = record.pod
        containers = [
            *(init_container for init_container in pod.init_containers if init_container.restartable),
            *pod.containers,
        ]
        for container in containers:
            name = pod.name if len(containers) == 1 else f"{pod.name}/{container.name}"
            exclusive = kubelet.cpus.assigned(uid, container.name) is not None
            found.append(ContainerCPUs(uid, name, kubelet.cpuset(uid, container.name), exclusive))
    return found


def _cores(kubelet: KubeletState) -> dict[int, list[list[int]]]:
    """Return each NUMA node's cores, with each core as a list of CPUs."""
    infos = kubelet.config.cpus_of_machine.details.infos
    cores: dict[int, dict[int, list[int]]] = {}
    for node, core, cpu in sorted((info.numa_node, info.core, cpu) for cpu, info in infos.items()):
        cores.setdefault(node, {}).setdefault(core, []).append(cpu)
    return {node: list(by_id.values()) for node, by_id in cores.items()}


def partly_owned_cores(kubelet: KubeletState, pod_uid: str) -> list[list[int]]:
    """Return each core on which some CPUs, but not all, are exclusive to the pod. A core is a list of CPUs."""
    pod_cpus = frozenset[int]().union(*kubelet.reconciled_cpus().assignments.get(pod_uid, {}).values())
    return [
        core
        for cores in _cores(kubelet).values()
        for core in cores
        if 0 < len(pod_cpus & {*core}) < len(core)
    ]


def draw_cpusets(
    kubelet: KubeletState, pod_uid: str = "", title: str = "", *, narrow: bool = False
) -> Diagram:
    """Draw one row of CPUs per container, and highlight the containers of the pod `pod_uid`.

    If the machine is small, its hardware is drawn too. If `narrow` is true, the hardware is left out and the diagram is
    narrow enough to fit beside a quiz question in a lab.
    """
    rows = sorted(read_cpusets(kubelet), key=lambda row: (row.pod_uid != pod_uid, not row.exclusive))
    cores, hardware = _cores(kubelet), read_hardware(kubelet, pod_uid)
    is_small_machine = (
        kubelet.config.cpus_of_machine.num_cpus <= _MAX_DETAILED_CPUS and len(cores) <= MAX_DETAILED_NODES
    )
    canvas = Canvas(_NARROW_WIDTH if narrow else WIDTH)
    left = _HARDWARE_WIDTH + 28 if is_small_machine and not narrow else 0
    machine_height = draw_hardware(Canvas(), 8, 42, _HARDWARE_WIDTH, hardware).bottom + 8 if left else 0
    height = max(_ROWS_TOP + _ROW_HEIGHT * min(len(rows), _MAX_ROWS) + 8, machine_height)
    if left:
        with canvas.part("machine"):
            canvas.panel(0, 0, left - 12, height, "The machine", icon="node")
            draw_hardware(canvas, 8, 42, _HARDWARE_WIDTH, hardware)
    with canvas.part("grid"):
        canvas.panel(left, 0, canvas.width - left, height, "Where each container may run", icon="container")
        _draw_grid(canvas, left, kubelet, rows[:_MAX_ROWS], pod_uid, height - 8)

    legend = [("accent-flow", "shared")] if any(not row.exclusive for row in rows) else []
    if any(row.exclusive and row.pod_uid == pod_uid for row in rows):
        legend.append(("taken", "exclusive"))
    if any(row.exclusive and row.pod_uid != pod_uid for row in rows):
        legend.append(("other", "exclusive to another pod" if pod_uid else "exclusive"))
    if kubelet.cpus.policy:
        legend.append(("unknown", "reserved for the system"))
    with canvas.part("grid"), canvas.unit():
        legend_box = canvas.legend(left + 4, height + 18, legend)
        if partly_owned_cores(kubelet, pod_uid):
            x, y = left + 4, legend_box.bottom + 14
            canvas.rect(x, y - 8, 16, 16, stroke="unhealthy", stroke_width=2.4, radius=4)
            canvas.text(x + 26, y, "the pod has only part of this core", size=13, color="muted")

    default_title, caption = _describe(kubelet, rows, pod_uid)
    if len(rows) > _MAX_ROWS:
        caption += f" The diagram shows {_MAX_ROWS} of {len(rows)} containers, and the table has them all."
    table = tuple((row.name, _kind(row), format_cpus(row.cpus)) for row in rows)
    tables = [Table("Containers", ("Container", "CPUs", "cpuset"), table)]
    return Diagram(canvas, title or default_title, caption, tables=tables, graph=_graph(rows))


def _kind(row: ContainerCPUs) -> str:
    return "exclusive" if row.exclusive else "shared"


def _columns(
    cores: Mapping[int, Sequence[Sequence[int]]], x: float, width: float
) -> tuple[dict[int, float], float]:
    """Return the left edge of each CPU's column and the columns' width.

    There are gaps between cores, and wider gaps between NUMA nodes.
    """
    offsets: dict[int, float] = {}
    end = 0.0
    for node_cores in cores.values():
        for core in node_cores:
            offsets |= {cpu: end + index for index, cpu in enumerate(core)}
            end += len(core) + 0.2
        end += 0.4
    size = min(width / (end - 0.6), 40)
    return {cpu: x + offset * size for cpu, offset in offsets.items()}, size


def _draw_grid(
    canvas: Canvas,
    x: float,
    kubelet: KubeletState,
    rows: Sequence[ContainerCPUs],
    pod_uid: str,
    bottom: float,
) -> None:
    cores, partial_cores = _cores(kubelet), partly_owned_cores(kubelet, pod_uid)
    reserved = kubelet.cpus.policy.reserved if kubelet.cpus.policy else frozenset()
    label_width = 128 if canvas.width - x < 600 else 200
    lefts, size = _columns(cores, x + label_width + 14, canvas.width - x - label_width - 24)
    step, gap = min((bottom - _ROWS_TOP) / max(len(rows), 1), 72), min(2, size / 8)
    canvas.text(x + 14, 85, "CPUs, by core", size=13, color="muted")
    for node, node_cores in cores.items():
        start, end = lefts[node_cores[0][0]], lefts[node_cores[-1][-1]] + size
        name = f"NUMA node {node}" if end - start > 110 else str(node)
        if node % math.ceil(len(cores) / 32) == 0:  # There is room for 32 labels.
            canvas.text((start + end) / 2, 56, name, size=13, color="muted", anchor="middle")
        for core in node_cores:
            stroke, weight = ("unhealthy", 2.4) if core in partial_cores else ("line", 1)
            canvas.rect(
                lefts[core[0]],
                70,
                size * len(core),
                bottom - 70,
                stroke=stroke,
                stroke_width=weight,
                radius=5,
            )
    has_room = text_width(str(max(lefts)), 13) <= size - 1
    for cpu, left in lefts.items():
        if cpu in reserved:
            canvas.rect(left + gap / 2, 74, size - gap, 22, stroke="edge", radius=4, dashed=True)
        if has_room:
            canvas.text(left + size / 2, 85, str(cpu), size=13, anchor="middle")
    for index, row in enumerate(rows):
        y, is_highlighted = _ROWS_TOP + step * (index + 0.5) - 3, row.pod_uid == pod_uid
        pod, _, container = row.name.partition("/")
        canvas.text(
            x + 14,
            y - 8,
            pod,
            bold=True,
            color="accent" if is_highlighted else "ink",
            max_width=label_width - 4,
        )
        summary = f"{len(row.cpus)} exclusive" if row.exclusive else f"{len(row.cpus)} shared"
        summary = f"{container}: {summary}" if container else summary
        canvas.text(x + 14, y + 10, summary, size=13, color="muted", max_width=label_width - 2)
        fill = ("accent" if is_highlighted else "muted") if row.exclusive else "accent-flow"
        bar_height = step * (0.7 if row.exclusive else 0.36)
        with canvas.group(tooltip=f"{row.name}: {format_cpus(row.cpus)}"):
            for cpu in sorted(row.cpus):
                canvas.rect(
                    lefts[cpu] + gap,
                    y - bar_height / 2,
                    size - 2 * gap,
                    bar_height,
                    fill=fill,
                    radius=min(4, size / 4),
                )


def _describe(kubelet: KubeletState, rows: Sequence[ContainerCPUs], pod_uid: str) -> tuple[str, str]:
    if kubelet.cpus.policy is None:
        return (
            "Every container may run on every CPU",
            "Linux decides from moment to moment which container runs where.",
        )
    shared = kubelet.reconciled_cpus().default
    pool = f"The shared pool is {format_cpus(shared) or 'empty'}."
    if pod_uid not in kubelet.pods:
        return f"The shared pool has {count_text(len(shared), 'cpu')}", pool
    name = kubelet.pods[pod_uid].pod.name
    pod_cpus = frozenset[int]().union(*(row.cpus for row in rows if row.pod_uid == pod_uid and row.exclusive))
    if not pod_cpus:
        return f"`{name}` has no exclusive CPUs", pool
    title = f"`{name}` has {count_text(len(pod_cpus), 'cpu')} to itself"
    if partial_cores := partly_owned_cores(kubelet, pod_uid):
        title += f", but it shares {'a core' if len(partial_cores) == 1 else f'{len(partial_cores)} cores'}"
    return title, f"No other pod may use the cpuset {format_cpus(pod_cpus)}. {pool}"


def _graph(rows: Sequence[ContainerCPUs]) -> "nx.DiGraph[str]":
    """Return a graph with an edge from each container to its cpuset."""
    import networkx as nx

    graph: nx.DiGraph[str] = nx.DiGraph()
    for row in rows:
        name = row.name if row.name not in graph else f"{row.name} ({row.pod_uid})"
        cpuset = f"{_kind(row)} {format_cpus(row.cpus)}"
        graph.add_node(name, kind="container", layer=0)
        graph.add_node(cpuset, kind="cpu", cpus=row.cpus, layer=1)
        graph.add_edge(name, cpuset)
    return graph
