"""Machines whose kubelet gives CPUs of their own to containers: which ones, to whom, and whether it starts again."""

from collections.abc import Sequence
from typing import Any

from kubedev.api.names import MEMORY
from kubedev.api.quantity import Quantity
from kubedev.compat.old_lab.node.machine import Machine
from kubedev.compat.old_views.node.cpus import (
    draw,
    show,
    side_by_side,
)
from kubedev.kubelet.cgroups.conversions import cgroup_v2_files
from kubedev.kubelet.cgroups.pod_cgroup import CgroupSettings, container_resources
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.cpu.cpu_topology import CPUTopology
from kubedev.kubelet.cpu.cpuset import format_cpus, parse_cpus
from kubedev.kubelet.memory.memory_policy import MemoryReservation, NUMAMemory
from kubedev.kubelet.topology.merge import NUMAInfo
from kubedev.views.texts import ui_text

__all__ = [
    "OPTIONS",
    "cgroup",
    "draw",
    "format_cpus",
    "of",
    "parse_cpus",
    "settings",
    "show",
    "side_by_side",
    "start_error",
]

OPTIONS = (
    "full-pcpus-only",
    "distribute-cpus-across-cores",
    "distribute-cpus-across-numa",
    "align-by-socket",
    "strict-cpu-reservation",
    "prefer-align-cpus-by-uncorecache",
)


def settings(
    sockets: int = 2,
    cores: int = 3,
    threads: int = 2,
    *,
    nodes: int = 1,
    caches: int = 1,
    dealt: bool = True,
    reserved: str | int = "0",
    options: str | Sequence[str] = "",
    alpha: bool = True,
    memory: int = 0,
    **more: Any,
) -> KubeletConfig:
    """A kubelet's settings with the static policy, and its machine: `nodes` a socket, `cores` and `caches` a NUMA node.

    `options` are those of the policy that are on, `alpha` is the gate of most of them. With `memory`, GiB a NUMA node,
    the memory manager has the policy Static, and 1 GiB of node 0 is reserved. `more` are other fields of KubeletConfig.
    """
    if not isinstance(memory, int):
        raise TypeError(f"expected memory as a number of GiB, got {memory!r}")
    names = options.split() if isinstance(options, str) else options
    topology = CPUTopology.regular(sockets, nodes, cores, threads, caches, dealt=dealt)
    fields: dict[str, Any] = {
        "cpu_manager_policy": "static",
        "reserved_system_cpus": parse_cpus(str(reserved)),
    }
    if memory:
        fields["memory_manager_policy"] = "Static"
        fields["numa_memory"] = tuple(NUMAMemory(n, memory << 30) for n in range(topology.num_numa_nodes))
        fields["reserved_memory"] = (MemoryReservation(0, {MEMORY: Quantity.parse("1Gi")}),)
        fields["system_reserved"] = ((MEMORY, "924Mi"),)  # and 100Mi of hard eviction
    return KubeletConfig(
        NUMAInfo(tuple(range(topology.num_numa_nodes))),
        cpu_topology=topology,
        cpu_manager_policy_options=tuple((option, "true") for option in names),
        feature_gates=(("CPUManagerPolicyAlphaOptions", alpha),),
        **{**fields, **more},
    )


def of(machine: Machine, pod: str, container: str = "main") -> str:
    """A container's own CPUs as Linux writes them; `shared` where it has none, `refused` where its pod was."""
    records = machine.kubelet.pods
    there = [
        f"{uid}/{c.name}" for uid, r in records.items() for c in (*r.pod.init_containers, *r.pod.containers)
    ]
    if f"{pod}/{container}" not in there:
        raise ValueError(
            f"expected one of the containers there are ({', '.join(there)}), got {pod}/{container}"
        )
    if not records[pod].active:
        return ui_text("cpus.refused")
    own = machine.kubelet.cpus.assigned(pod, container)
    return format_cpus(own) if own else ui_text("cpus.none")


def cgroup(machine: Machine, pod: str) -> dict[str, dict[str, str]]:
    """The files of each container's cgroup that say on which CPUs, with which weight and within which quota it runs."""
    there = machine.kubelet.pods[pod].pod
    files = {}
    for container in (*there.init_containers, *there.containers):
        config = container_resources(there, container, CgroupSettings(memory_capacity=64 << 30)).config()
        cpus = format_cpus(machine.kubelet.cpus.cpus_of(pod, container.name))
        files[container.name] = {"cpuset.cpus": cpus, **cgroup_v2_files(config, {})}
    return files


def start_error(config: KubeletConfig, machine: Machine | None = None, file: str | None = None) -> str:
    """Why a kubelet does not start with these settings, over a machine's files if there is one; empty if it does.

    `file` is another text for the CPU manager's file.
    """
    try:
        Machine.set_up(config) if machine is None else machine.restarted(config, cpu_file=file)
    except ValueError as error:
        return str(error)
    return ""
