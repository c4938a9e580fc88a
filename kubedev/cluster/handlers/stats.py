"""Tracks simulated resource usage, and turns it into the statistics that the kubelet's eviction manager reads.

Usage isn't measured. A lab or a slider sets it, and by default a container uses one process and nothing else. Each
kubelet collects the statistics every ten seconds of simulated time.
"""

from collections.abc import Iterator
from dataclasses import replace
from math import floor

from kubedev.api.names import EPHEMERAL_STORAGE, MEMORY
from kubedev.api.objects import Node
from kubedev.api.quantity import Quantity
from kubedev.cluster import events as e
from kubedev.cluster.state import ClusterState
from kubedev.cluster.usage import MachineUsage, Usage
from kubedev.kubelet.cgroups.node_allocatable import node_allocatable_absolute
from kubedev.kubelet.events import StatsCollected
from kubedev.kubelet.pressure.eviction import MONITORING_INTERVAL
from kubedev.kubelet.pressure.stats import (
    ContainerStats,
    FsStats,
    FsUsage,
    MemoryStats,
    PidStats,
    PodStats,
    Summary,
)

__all__ = [
    "build_summary",
    "eviction_checks",
    "handle_machine_usage_set",
    "handle_usage_set",
    "next_due",
    "next_eviction_check",
    "nodes_to_check",
]

MAX_PID = 32768
BYTES_PER_INODE = 16384
"""The default ratio of disk space to inodes in ext4."""


def handle_usage_set(state: ClusterState, event: e.UsageSet) -> ClusterState:
    """Set a container's usage, and forget the usage of deleted pods."""
    current = {key: usage for key, usage in state.usage.items() if key[0] in state.store.pods}
    return replace(state, usage={**current, (event.pod_uid, event.container): event.usage})


def handle_machine_usage_set(state: ClusterState, event: e.MachineUsageSet) -> ClusterState:
    """Set a node's own usage, which doesn't include its pods."""
    return replace(state, machine_usage={**state.machine_usage, event.node: event.usage})


def nodes_to_check(state: ClusterState) -> list[str]:
    """Return the sorted names of the nodes that need eviction checks.

    A node needs them if usage has been set for it or for one of its pods, or if it has been checked before. A kubelet
    stores the result of its latest check in its `look` attribute, so that attribute is None until the first check.
    """
    pods = state.store.pods
    with_usage = {pods[uid].node_name for uid, _ in state.usage if uid in pods} | set(state.machine_usage)
    already_checked = {name for name, kubelet in state.kubelets.items() if kubelet.look is not None}
    return sorted(
        name for name in with_usage | already_checked if name in state.kubelets and name in state.store.nodes
    )


def next_eviction_check(now: float) -> float:
    """Return the time of the first eviction check after `now`."""
    return (floor(now / MONITORING_INTERVAL) + 1) * MONITORING_INTERVAL


def next_due(state: ClusterState) -> float | None:
    """Return the time of the next eviction check, or None if no node needs one."""
    return next_eviction_check(state.now) if nodes_to_check(state) else None


def eviction_checks(state: ClusterState, before: float) -> Iterator[e.Event]:
    """Yield the events that trigger the kubelets' eviction checks, if a check is due.

    `before` is the time before the clock advanced. No matter how far the clock moved, each kubelet runs only one check,
    against the current usage.
    """
    if next_eviction_check(before) > state.now:
        return
    for node in nodes_to_check(state):
        summaries = build_summary(state, node), build_summary(state, node, reclaimed=True)
        yield e.OnKubelet(node, StatsCollected(*summaries))


def build_summary(state: ClusterState, node: str, reclaimed: bool = False) -> Summary:
    """Return a node's statistics. If `reclaimed` is true, leave out dead containers and unused images."""
    machine = state.machine_usage.get(node, MachineUsage())
    if reclaimed:
        machine = replace(machine, images=0, dead_containers=0)
    running: dict[str, list[tuple[str, Usage]]] = {}
    for (uid, name), container in state.containers.items():
        if container.node == node and container.phase != "ended":
            running.setdefault(uid, []).append((name, state.usage.get((uid, name), Usage())))
    pods = tuple(_pod_stats(uid, containers) for uid, containers in running.items())
    node_object = state.store.nodes[node]
    disk, used = _disk(node_object, machine, running), sum(pod.memory or 0 for pod in pods)
    processes = machine.processes + sum(pod.process_count or 0 for pod in pods)
    return Summary(
        state.now,
        _memory(_capacity(node_object, MEMORY), machine.memory + used),
        _memory(_kubepods_memory_limit(state, node_object), used),
        disk,
        disk,
        disk,
        PidStats(MAX_PID, min(processes, MAX_PID)),
        pods,
    )


def _pod_stats(uid: str, containers: list[tuple[str, Usage]]) -> PodStats:
    stats = tuple(
        ContainerStats(name, usage.memory, FsUsage(usage.rootfs, usage.inodes), FsUsage(usage.logs, 0))
        for name, usage in containers
    )
    volumes: dict[str, int] = {}
    for name, size in (volume for _, usage in containers for volume in usage.volumes):
        volumes[name] = volumes.get(name, 0) + size
    return PodStats(
        uid,
        sum(usage.memory for _, usage in containers),
        sum(usage.processes for _, usage in containers),
        stats,
        tuple((name, FsUsage(size, 0)) for name, size in volumes.items()),
        sum(usage.disk for _, usage in containers),
    )


def _capacity(node: Node, resource: str) -> int | None:
    return node.capacity[resource].value() if resource in node.capacity else None


def _kubepods_memory_limit(state: ClusterState, node: Node) -> int | None:
    """Return the memory limit of the cgroup that contains all pods."""
    if MEMORY not in node.capacity:
        return None
    capacity: dict[str, Quantity] = {MEMORY: node.capacity[MEMORY]}
    config = state.kubelets[node.name].config.node_allocatable()
    return node_allocatable_absolute(capacity, config)[MEMORY].value()


def _memory(total: int | None, used: int) -> MemoryStats | None:
    return None if total is None else MemoryStats(max(total - used, 0), min(used, total))


def _disk(node: Node, machine: MachineUsage, running: dict[str, list[tuple[str, Usage]]]) -> FsStats | None:
    """Return the statistics of the node's only file system."""
    total = _capacity(node, EPHEMERAL_STORAGE)
    if total is None:
        return None
    usages = [usage for containers in running.values() for _, usage in containers]
    used = machine.disk + machine.images + machine.dead_containers + sum(usage.disk for usage in usages)
    inodes, inodes_used = total // BYTES_PER_INODE, machine.inodes + sum(usage.inodes for usage in usages)
    return FsStats(max(total - used, 0), total, max(inodes - inodes_used, 0), inodes)
