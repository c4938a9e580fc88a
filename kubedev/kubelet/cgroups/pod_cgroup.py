"""The cgroup settings that the kubelet derives from a pod spec, for the pod, its containers, and its sandbox.

The sandbox is the environment that the container runtime creates for a pod's containers to run in. Linux enforces a CPU
limit with a CFS (Completely Fair Scheduler) quota, which is the CPU time that a cgroup may use in each period.

Go source: `pkg/kubelet/cm/helpers_linux.go: ResourceConfigForPod`, `pkg/kubelet/kuberuntime:
generateLinuxContainerResources, calculateSandboxResources`, `k8s.io/component-helpers/resource: PodLimits`.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from kubedev.api.field_reader import Fields
from kubedev.api.names import CPU, MEMORY, is_huge_page_resource_name
from kubedev.api.objects import Container, Pod, ResourceList
from kubedev.api.qos import BEST_EFFORT, GUARANTEED, get_pod_qos
from kubedev.api.quantity import Quantity
from kubedev.api.requests import add_lists, max_lists, pod_level_resources, pod_requests
from kubedev.kubelet.cgroups.conversions import (
    HUGE_PAGE_SIZES,
    MIN_SHARES,
    QUOTA_PERIOD,
    ResourceConfig,
    huge_page_limits,
    huge_page_size,
    huge_page_unit_size,
    milli_cpu_to_quota,
    milli_cpu_to_shares,
)
from kubedev.kubelet.cgroups.oom import container_oom_score_adjust

__all__ = [
    "CgroupSettings",
    "LinuxContainerResources",
    "container_resources",
    "overhead_resources",
    "pod_limits",
    "resource_config_for_pod",
    "sandbox_resources",
]

MEMORY_MIN, MEMORY_HIGH, OOM_GROUP = "memory.min", "memory.high", "memory.oom.group"
PAGE_SIZE = 4096
ZERO = Quantity()


@dataclass(frozen=True, slots=True)
class CgroupSettings:
    """The kubelet settings that affect cgroups. `cfs_period` is in microseconds, and memory is in bytes.

    `custom_period` and `memory_qos` are the CustomCPUCFSQuotaPeriod and MemoryQoS feature gates, both off in v1.32.
    `allocatable_memory` is None if unknown. `unthrottled` lists the containers that have exclusive CPUs and therefore
    get no CFS quota. Each entry is (pod UID, container name).
    """

    cfs_quota: bool = True
    cfs_period: int = QUOTA_PERIOD
    custom_period: bool = False
    cgroup_v2: bool = True
    single_process_oom_kill: bool = True
    memory_qos: bool = False
    throttling_factor: float = 0.9
    memory_capacity: int = 0
    allocatable_memory: int | None = None
    unthrottled: frozenset[tuple[str, str]] = frozenset()


@dataclass(frozen=True, slots=True)
class LinuxContainerResources:
    """The resource settings that the kubelet sends to the container runtime. 0 means not set.

    Times are in microseconds, and memory is in bytes. `hugepages` is keyed by page size, such as `2MB`. `unified`
    maps the names of additional cgroup v2 files to their contents.
    """

    cpu_shares: int = 0
    cpu_quota: int = 0
    cpu_period: int = 0
    memory_limit: int = 0
    oom_score_adj: int = 0
    hugepages: Mapping[str, int] = field(default_factory=dict)
    unified: Mapping[str, str] | None = None
    memory_swap_limit: int = 0

    def config(self) -> ResourceConfig:
        """Convert to cgroup settings, leaving out huge pages."""
        return ResourceConfig(
            self.cpu_shares, self.cpu_quota, self.cpu_period, self.memory_limit, unified=self.unified
        )


def _effective_limits(pod: Pod) -> tuple[ResourceList, tuple[ResourceList, ...]]:
    """Return the pod's total limits, and the effective limits of each container.

    An init container's effective limits include those of the sidecars that start before it.
    """
    limits: ResourceList = {}
    for container in pod.containers:
        limits = add_lists(limits, container.limits)
    per_container = [container.limits for container in pod.containers]
    sidecars: ResourceList = {}
    init_peak: ResourceList = {}
    for container in pod.init_containers:
        concurrent = add_lists(container.limits, sidecars)
        if container.restartable:
            limits = add_lists(limits, container.limits)
            sidecars = concurrent = add_lists(sidecars, container.limits)
        per_container.append(concurrent)
        init_peak = max_lists(init_peak, concurrent)
    return max_lists(limits, init_peak), tuple(per_container)


def _pod_level_limits(pod: Pod) -> ResourceList:
    pod_level = pod_level_resources(pod)
    return {} if pod_level is None else {name: limit for name, limit in pod_level.limits.items() if limit}


def pod_limits(pod: Pod, overhead: bool = True) -> ResourceList:
    """Return a pod's total limits. Pod overhead is added only to resources that have a limit."""
    limits = {**_effective_limits(pod)[0], **_pod_level_limits(pod)}
    if overhead:
        for name, quantity in pod.overhead.items():
            if limits.get(name):
                limits[name] = limits[name] + quantity
    return limits


def resource_config_for_pod(pod: Pod, settings: CgroupSettings) -> ResourceConfig:
    """Return the settings of the pod's cgroup.

    The cgroup limits CPU only if there is a CPU limit at the pod level or on every container. The same goes for memory.

    The cgroup always gets the period in `settings.cfs_period`. However, if the CustomCPUCFSQuotaPeriod feature gate
    is off, the quota is computed as if that period were 100 ms.
    """
    requests, limits = pod_requests(pod), pod_limits(pod)
    per_container = [{**own_limits, **_pod_level_limits(pod)} for own_limits in _effective_limits(pod)[1]]
    throttled = settings.cfs_quota and all(uid != pod.uid for uid, _ in settings.unthrottled)
    qos = get_pod_qos(pod).qos_class
    hugepages = huge_page_limits(requests)
    shares = milli_cpu_to_shares(requests.get(CPU, ZERO).milli_value())
    period = settings.cfs_period if settings.custom_period else QUOTA_PERIOD
    quota = milli_cpu_to_quota(limits.get(CPU, ZERO).milli_value(), period) if throttled else -1
    config = ResourceConfig(MIN_SHARES if qos == BEST_EFFORT else shares, hugepages=hugepages)
    if qos != BEST_EFFORT and (
        qos == GUARANTEED or all(container_limits.get(CPU) for container_limits in per_container)
    ):
        config = replace(config, cpu_quota=quota, cpu_period=settings.cfs_period)
    if qos != BEST_EFFORT and (
        qos == GUARANTEED or all(container_limits.get(MEMORY) for container_limits in per_container)
    ):
        config = replace(config, memory=limits.get(MEMORY, ZERO).value())
    memory = requests.get(MEMORY, ZERO).value()
    if settings.memory_qos and memory > 0:
        config = replace(config, unified={MEMORY_MIN: str(memory)})
    return config


def container_resources(pod: Pod, container: Container, settings: CgroupSettings) -> LinuxContainerResources:
    """Return the resource settings for a container. Go: `generateLinuxContainerResources`."""
    limits, pod_level = container.limits, _pod_level_limits(pod)
    cpu, memory = (limits.get(name) or pod_level.get(name, ZERO) for name in (CPU, MEMORY))
    resources = _linux_resources(container.requests.get(CPU), cpu, memory, settings)
    if settings.cfs_quota and (pod.uid, container.name) in settings.unthrottled:
        resources = replace(resources, cpu_quota=-1)
    unified = _memory_qos(container, settings) if settings.memory_qos else {}
    return replace(
        resources,
        oom_score_adj=container_oom_score_adjust(
            pod, container, settings.memory_capacity, pod_level_resources(pod) is not None
        ),
        hugepages=_container_huge_pages(limits),
        unified={**(resources.unified or {}), **unified} or None,
    )


def sandbox_resources(pod: Pod, settings: CgroupSettings) -> LinuxContainerResources:
    """Return the combined settings of the pod's containers, without pod overhead. Go: `calculateSandboxResources`."""
    requests, limits = pod_requests(replace(pod, overhead={})), pod_limits(pod, overhead=False)
    memory = limits.get(MEMORY, ZERO)
    return _linux_resources(requests.get(CPU), limits.get(CPU, ZERO), memory, settings)


def overhead_resources(pod: Pod, settings: CgroupSettings) -> LinuxContainerResources:
    """Return the settings for the pod's overhead alone. They are empty if the pod has no overhead."""
    if not pod.overhead and not Fields.of(pod.manifest).child("spec").has("overhead"):
        return LinuxContainerResources()
    cpu, memory = (pod.overhead.get(name, ZERO) for name in (CPU, MEMORY))
    return _linux_resources(cpu, cpu, memory, settings)


def _linux_resources(
    cpu_request: Quantity | None, cpu_limit: Quantity, memory_limit: Quantity, settings: CgroupSettings
) -> LinuxContainerResources:
    request = cpu_limit if cpu_request is None else cpu_request
    period = settings.cfs_period if settings.custom_period else QUOTA_PERIOD
    kill_as_group = settings.cgroup_v2 and not settings.single_process_oom_kill
    return LinuxContainerResources(
        milli_cpu_to_shares(request.milli_value()),
        milli_cpu_to_quota(cpu_limit.milli_value(), period) if settings.cfs_quota else 0,
        period if settings.cfs_quota else 0,
        memory_limit.value(),
        unified={OOM_GROUP: "1"} if kill_as_group else None,
    )


def _container_huge_pages(limits: ResourceList) -> dict[str, int]:
    pages = dict.fromkeys(HUGE_PAGE_SIZES, 0)
    for name, quantity in limits.items():
        unit = huge_page_unit_size(huge_page_size(name)) if is_huge_page_resource_name(name) else None
        if unit in pages:
            pages[unit] = quantity.value() % 2**64
    return pages


def _memory_qos(container: Container, settings: CgroupSettings) -> dict[str, str]:
    """Return the contents of the cgroup files that the MemoryQoS feature sets, by file name.

    memory.min is the container's request, and memory.high is the usage at which the kernel starts throttling.
    """
    request, limit = (amounts.get(MEMORY, ZERO).value() for amounts in (container.requests, container.limits))
    files = {MEMORY_MIN: str(request)} if request else {}
    ceiling = limit or max(settings.allocatable_memory or 0, 0)
    if request != limit and ceiling:
        throttle_at = math.floor(
            float(request) + (float(ceiling) - float(request)) * settings.throttling_factor
        )
        high = int(throttle_at / PAGE_SIZE) * PAGE_SIZE
        if high and high > request:
            files[MEMORY_HIGH] = str(high)
    return files
