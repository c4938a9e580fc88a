"""The names of a node's cgroups under the systemd and cgroupfs drivers, and the limits of its QoS cgroups.

The error messages are the kubelet's own.

Go source: `pkg/kubelet/cm/cgroup_manager_linux.go: CgroupName`, `pkg/kubelet/cm/pod_container_manager_linux.go`,
`pkg/kubelet/cm/qos_container_manager_linux.go: UpdateCgroups`, `pkg/kubelet/cm/container_manager.go:
ParseQOSReserved`.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.gocompat.text import quote
from kubedev.api.names import CPU, MEMORY
from kubedev.api.objects import Pod
from kubedev.api.qos import BEST_EFFORT, BURSTABLE, GUARANTEED, get_pod_qos
from kubedev.api.quantity import Quantity
from kubedev.api.requests import pod_requests
from kubedev.kubelet.cgroups.conversions import (
    HUGE_PAGE_SIZES,
    MIN_SHARES,
    ResourceConfig,
    milli_cpu_to_shares,
)
from kubedev.kubelet.cgroups.oom import divide_truncating
from kubedev.kubelet.cgroups.pod_cgroup import MEMORY_MIN
from kubedev.kubelet.pressure.settings import SettingsError

__all__ = [
    "CgroupName",
    "CgroupTree",
    "QOSReserved",
    "new_cgroup_name",
    "parse_qos_reserved",
    "update_cgroups",
]

CgroupName = tuple[str, ...]
"""A cgroup's name as path components, such as ("kubepods", "burstable"). It is the same for both drivers."""

SLICE_SUFFIX, POD_PREFIX = ".slice", "pod"
UNBOUNDED = 1 << 62  # a limit on huge pages that is too high to have any effect


def new_cgroup_name(base: CgroupName, *components: str) -> CgroupName:
    """Append components to a cgroup name.

    Raises ValueError if a component contains `/` or `_`. An underscore would be ambiguous, because the systemd driver
    writes each `-` in a name as `_`.
    """
    for component in components:
        if "/" in component or "_" in component:
            raise ValueError(f"invalid character in component [{quote(component)}] of CgroupName")
    return (*base, *components)


@dataclass(frozen=True, slots=True)
class CgroupTree:
    """The layout of a node's cgroups. `root` is the parent of kubepods, and `driver` is `systemd` or `cgroupfs`."""

    root: str = "/"
    driver: str = "systemd"

    @property
    def kubepods(self) -> CgroupName:
        """The cgroup that contains all pods. Guaranteed pods are its direct children."""
        return new_cgroup_name(_parse_cgroupfs(self.root), "kubepods")

    def of_class(self, qos_class: str) -> CgroupName:
        """Return the parent cgroup of the pods in a QoS class."""
        if qos_class == GUARANTEED:
            return self.kubepods
        return new_cgroup_name(self.kubepods, qos_class.lower())

    def of_pod(self, pod: Pod) -> CgroupName:
        """Return the name of a pod's cgroup. Go: `GetPodContainerName`."""
        return new_cgroup_name(self.of_class(get_pod_qos(pod).qos_class), POD_PREFIX + pod.uid)

    def path(self, name: CgroupName) -> str:
        """Return a cgroup's path under /sys/fs/cgroup.

        With systemd, each level repeats the names of its parents, as in /kubepods.slice/kubepods-burstable.slice. A
        `-` within a name becomes `_`.
        """
        if self.driver != "systemd":
            return "/" + "/".join(filter(None, name))
        path, prefix = "", ""
        for part in name:
            component = part.replace("-", "_")
            path += f"/{prefix}{component}{SLICE_SUFFIX}"
            prefix += f"{component}-"
        return path or "/"

    def name(self, path: str) -> CgroupName:
        """Convert a path back to a cgroup name."""
        if self.driver != "systemd":
            return _parse_cgroupfs(path)
        last = path.rstrip("/").rpartition("/")[2].removesuffix(SLICE_SUFFIX)
        return tuple(part.replace("_", "-") for part in last.split("-"))

    def pod_uid(self, path: str) -> str | None:
        """Return the UID of the pod that owns a cgroup, or None if no pod owns it. Go: `IsPodCgroup`."""
        name, base = self.name(path), ""
        for qos_class in (BEST_EFFORT, BURSTABLE, GUARANTEED):
            parent = self.of_class(qos_class)
            if len(name) == len(parent) + 1:
                base = name[-1]
        parts = base.split(POD_PREFIX)
        return parts[1] if base.startswith(POD_PREFIX) and len(parts) == 2 else None


def _parse_cgroupfs(path: str) -> CgroupName:
    inner = path.removeprefix("/")
    return tuple(inner.split("/")) if inner else ()


@dataclass(frozen=True, slots=True)
class QOSReserved:
    """The settings that protect the memory of the higher QoS classes. Both features are off in v1.32.

    `memory_percent` is the qosReserved setting, which needs the QOSReserved feature gate. `memory_qos` is the
    MemoryQoS gate, which sets memory.min on cgroup v2. `allocatable_memory` is in bytes, or None if unknown.
    """

    memory_percent: int | None = None
    memory_qos: bool = False
    allocatable_memory: int | None = None


def update_cgroups(pods: Iterable[Pod], reserved: QOSReserved | None = None) -> dict[str, ResourceConfig]:
    """Return the settings of each QoS class's cgroup, given the running pods.

    The Guaranteed class has no cgroup of its own, so its entry is for the kubepods cgroup.
    """
    reserved = reserved or QOSReserved()
    cpu, memory = 0, {GUARANTEED: 0, BURSTABLE: 0}
    for pod in pods:
        qos, requests = get_pod_qos(pod).qos_class, pod_requests(pod)
        if qos == BURSTABLE:
            cpu = wrap_int64(cpu + requests.get(CPU, Quantity()).milli_value())
        if qos in memory:
            memory[qos] = wrap_int64(memory[qos] + requests.get(MEMORY, Quantity()).value())
    unlimited = ResourceConfig(hugepages=dict.fromkeys(HUGE_PAGE_SIZES.values(), UNBOUNDED))
    configs = {
        GUARANTEED: unlimited,
        BURSTABLE: replace(unlimited, cpu_shares=milli_cpu_to_shares(cpu)),
        BEST_EFFORT: replace(unlimited, cpu_shares=MIN_SHARES),
    }
    if reserved.memory_qos:
        minimums = {GUARANTEED: memory[GUARANTEED] + memory[BURSTABLE], BURSTABLE: memory[BURSTABLE]}
        for qos, amount in minimums.items():
            if amount > 0:
                configs[qos] = replace(configs[qos], unified={MEMORY_MIN: str(amount)})
    if reserved.memory_percent is not None and reserved.allocatable_memory:
        remaining = reserved.allocatable_memory
        for qos, higher_class in ((BURSTABLE, GUARANTEED), (BEST_EFFORT, BURSTABLE)):
            remaining -= divide_truncating(wrap_int64(memory[higher_class] * reserved.memory_percent), 100)
            configs[qos] = replace(configs[qos], memory=remaining)
    return configs


def parse_qos_reserved(flags: Mapping[str, str]) -> dict[str, int]:
    """Parse qosReserved into percentages. Raises SettingsError if the setting is invalid.

    Only memory can be reserved.
    """
    reserved = {}
    for resource, text in sorted(flags.items()):
        if resource != MEMORY:
            raise SettingsError(f"cannot reserve {quote(resource)} resource")
        try:
            reserved[resource] = _percentage(text)
        except SettingsError as error:
            raise SettingsError(
                f"failed to parse percentage {quote(text)} for {quote(resource)} resource: {error}"
            ) from None
    return reserved


def _percentage(text: str) -> int:
    if not text.endswith("%"):
        raise SettingsError(f"percentage expected, got '{text}'")
    digits = text.rstrip("%")
    if not re.fullmatch(r"[+-]?[0-9]+", digits, re.ASCII) or not -(2**63) <= int(digits) < 2**63:
        raise SettingsError(f"invalid number in percentage '{text}'")
    if not 0 <= int(digits) <= 100:
        raise SettingsError("percentage must be between 0 and 100")
    return int(digits)
