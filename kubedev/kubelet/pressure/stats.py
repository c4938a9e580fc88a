"""The kubelet's resource usage statistics, and the eviction signals derived from them.

Amounts are bytes or counts. None means that a value wasn't reported.

Go source: `k8s.io/kubelet/pkg/apis/stats/v1alpha1`, `pkg/kubelet/eviction/helpers.go: makeSignalObservations`,
`pkg/api/v1/resource: GetResourceRequestQuantity`.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod
from kubedev.api.quantity import Format, Quantity
from kubedev.api.requests import pod_level_resources
from kubedev.kubelet.pressure.thresholds import INODES, Observation, Observations

__all__ = [
    "ContainerStats",
    "FsStats",
    "FsUsage",
    "MemoryStats",
    "PidStats",
    "PodStats",
    "Summary",
    "disk_usage",
    "local_volumes",
    "observe",
    "request_quantity",
]

# The kinds of data that a pod keeps on disk. ROOT is a container's writable layer.
ROOT, LOGS, LOCAL_VOLUMES, IMAGES = "root", "logs", "localVolumeSource", "images"


@dataclass(frozen=True, slots=True)
class FsUsage:
    """The disk usage of one writable layer, log, or volume."""

    used_bytes: int | None = None
    inodes_used: int | None = None


@dataclass(frozen=True, slots=True)
class ContainerStats:
    """A container's memory (working set), writable layer and logs."""

    name: str
    memory: int | None = None
    rootfs: FsUsage | None = None
    logs: FsUsage | None = None


@dataclass(frozen=True, slots=True)
class PodStats:
    """A pod's resource usage. `volumes` holds (name, usage) pairs. `ephemeral_storage` is the pod's total disk use."""

    uid: str
    memory: int | None = None
    process_count: int | None = None
    containers: tuple[ContainerStats, ...] = ()
    volumes: tuple[tuple[str, FsUsage], ...] = ()
    ephemeral_storage: int | None = None


@dataclass(frozen=True, slots=True)
class MemoryStats:
    """The available memory and the working set, which add up to the capacity."""

    available: int | None = None
    working_set: int | None = None


@dataclass(frozen=True, slots=True)
class FsStats:
    """A filesystem's free and total bytes and inodes."""

    available: int | None = None
    capacity: int | None = None
    inodes_free: int | None = None
    inodes: int | None = None


@dataclass(frozen=True, slots=True)
class PidStats:
    """The maximum number of process IDs, and the number of running processes."""

    max_pid: int | None = None
    running: int | None = None


@dataclass(frozen=True, slots=True)
class Summary:
    """The statistics for one eviction check. `time` is when they were collected, in seconds.

    `memory` describes the whole machine, and `pods_memory` describes the kubepods cgroup, which contains all pods.
    `nodefs` is the node's root filesystem, `imagefs` holds images, and `containerfs` holds containers' writable
    layers.
    """

    time: float | None = None
    memory: MemoryStats | None = None
    pods_memory: MemoryStats | None = None
    nodefs: FsStats | None = None
    imagefs: FsStats | None = None
    containerfs: FsStats | None = None
    pid: PidStats | None = None
    pods: tuple[PodStats, ...] = ()


def observe(summary: Summary) -> Observations:
    """Return the value of every eviction signal that the statistics cover. Go: `makeSignalObservations`."""
    return dict(_observations(summary))


def _observations(summary: Summary) -> Iterator[tuple[str, Observation]]:
    at = summary.time
    for signal, memory in (
        ("memory.available", summary.memory),
        ("allocatableMemory.available", summary.pods_memory),
    ):
        if memory is not None and memory.available is not None and memory.working_set is not None:
            total = memory.available + memory.working_set
            yield signal, Observation(_bytes(total), _bytes(memory.available), at)
    for name, fs in (
        ("nodefs", summary.nodefs),
        ("imagefs", summary.imagefs),
        ("containerfs", summary.containerfs),
    ):
        if fs is not None and fs.available is not None and fs.capacity is not None:
            yield f"{name}.available", Observation(_bytes(fs.capacity), _bytes(fs.available), at)
        if fs is not None and fs.inodes_free is not None and fs.inodes is not None:
            yield f"{name}.inodesFree", Observation(Quantity.of(fs.inodes), Quantity.of(fs.inodes_free), at)
    pid = summary.pid
    if pid is not None and pid.max_pid is not None and pid.running is not None:
        available_pids = Quantity.of(pid.max_pid - pid.running)
        yield "pid.available", Observation(Quantity.of(pid.max_pid), available_pids, at)


def _bytes(number: int) -> Quantity:
    return Quantity(number, format=Format.BINARY_SI)


def disk_usage(stats: PodStats, pod: Pod, measured: tuple[str, ...], resource: str) -> int:
    """Return the bytes or inodes that a pod uses, counting only the kinds of data in `measured`. Go: `podDiskUsage`."""
    parts: list[FsUsage | None] = []
    for container in stats.containers:
        parts += [container.rootfs] if ROOT in measured else []
        parts += [container.logs] if LOGS in measured else []
    if LOCAL_VOLUMES in measured:
        found: dict[str, FsUsage] = {}
        for name, usage in stats.volumes:
            found.setdefault(name, usage)
        parts += [found.get(name) for name in local_volumes(pod)]
    if resource == INODES:
        return sum(part.inodes_used or 0 for part in parts if part is not None)
    return sum(part.used_bytes or 0 for part in parts if part is not None)


def local_volumes(pod: Pod) -> tuple[str, ...]:
    """Return the names of the pod's volumes that are stored on the node's disk. Go: `localVolumeNames`."""
    return tuple(volume.text("name") for volume in pod_volumes(pod) if _is_local(volume))


def pod_volumes(pod: Pod) -> tuple[Fields, ...]:
    """Return the volumes in the pod's spec."""
    return tuple(Fields.of(pod.manifest).child("spec").children("volumes"))


def _is_local(volume: Fields) -> bool:
    on_disk = volume.has("emptyDir") and not volume.child("emptyDir").text("medium")
    return on_disk or any(volume.has(kind) for kind in ("hostPath", "gitRepo", "configMap"))


def request_quantity(pod: Pod, resource: str) -> Quantity:
    """Return a pod's request for a resource, as the kubelet counts it when choosing pods to evict or preempt.

    We add up the requests of the app containers. If a single init container or sidecar requests more than that sum, we
    use its request instead. A pod-level request overrides both. Pod overhead is added only if the result isn't zero.
    """
    total = Quantity()
    for container in pod.containers:
        if resource in container.requests:
            total += container.requests[resource]
    for container in pod.init_containers:
        if resource in container.requests and total < container.requests[resource]:
            total = container.requests[resource]
    if (pod_level := pod_level_resources(pod)) is not None:
        total = pod_level.requests.get(resource) or total
    if total and resource in pod.overhead:
        total += pod.overhead[resource]
    return total


def fs_bytes(usage: FsUsage | None) -> int:
    """Return the number of bytes used, or 0 if it wasn't reported."""
    return (usage.used_bytes or 0) if usage is not None else 0
