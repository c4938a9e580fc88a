"""The devices that NVIDIA's plugin lists, and its responses to the kubelet. The errors are the plugin's own.

Go: `internal/rm/device_map.go`, `rm.go`, and `internal/plugin/server.go`.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from kubedev.api.messages import (
    HEALTHY,
    UNHEALTHY,
    AllocateRequest,
    AllocateResponse,
    Answer,
    ContainerAllocateResponse,
    ContainerPreferredAllocationRequest,
    Device,
    Empty,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
    PreStartContainerRequest,
    Request,
    RpcError,
)
from kubedev.cluster._nvidia.config import PluginConfig
from kubedev.cluster._nvidia.flags import StartupError
from kubedev.cluster._nvidia.hardware import GPU, make_uuid, without_replica
from kubedev.cluster._nvidia.runtime import CDI_KIND, VARIABLE
from kubedev.cluster._nvidia.sharing import pick_replicas
from kubedev.core.custom_plugin import CustomPlugin
from kubedev.core.plugin import DEFAULT_OPTIONS
from kubedev.core.preferred_allocation import preferred_allocation

RESOURCE = "nvidia.com/gpu"
MAX_REPLICAS = 1000
"""The most replicas that kubedev simulates for one resource on one node."""


@dataclass(frozen=True, slots=True)
class PluginRun:
    """One run of the plugin's container, with what it read at startup.

    `launched` says whether it has started a server for each resource in `devices`. `registered` has the resources
    whose registration it has logged.
    """

    container: tuple[str, str]
    attempt: int
    config: PluginConfig
    devices: Mapping[str, tuple[Device, ...]] = field(default_factory=dict)
    launched: bool = False
    registered: tuple[str, ...] = ()


def list_devices(gpus: Sequence[GPU], config: PluginConfig) -> dict[str, tuple[Device, ...]]:
    """Return the devices of each resource that the plugin offers. Raises StartupError."""
    if config.mig_strategy == "single" and (problem := single_strategy_problem(gpus)):
        raise StartupError(f"error building device map from config.resources: {problem}")
    found: dict[str, list[Device]] = {}
    for gpu in gpus:
        numa_nodes = None if gpu.numa_node is None else (gpu.numa_node,)
        whole = Device(gpu.id, UNHEALTHY if gpu.failed else HEALTHY, numa_nodes)
        if config.mig_strategy == "none" or not gpu.instances:
            found.setdefault(RESOURCE, []).append(whole)
            continue
        for instance in gpu.instances:
            resource = RESOURCE if config.mig_strategy == "single" else f"nvidia.com/mig-{instance.profile}"
            found.setdefault(resource, []).append(replace(whole, id=instance.id))
    listed = {}
    for resource, devices in found.items():
        replicas = config.replicas.get(resource)
        if replicas is None:
            listed[resource] = tuple(devices)
        elif replicas * len(devices) > MAX_REPLICAS:
            raise StartupError(f"kubedev simulates at most {MAX_REPLICAS} replicas of {resource} on a node")
        else:
            name = f"{resource}.shared" if config.rename_by_default else resource
            listed[name] = tuple(replace(d, id=f"{d.id}::{n}") for d in devices for n in range(replicas))
    return listed


def unmatched_resources(listed: Collection[str], config: PluginConfig) -> list[str]:
    """Return the names in the time-slicing settings that the plugin skipped, given the resources that it lists."""
    suffix = ".shared" if config.rename_by_default else ""
    return [name for name in config.replicas if name + suffix not in listed]


def socket_name(resource: str) -> str:
    """Return the name of the socket on which the plugin serves a resource."""
    return f"nvidia-{resource.partition('/')[2]}.sock"


def single_strategy_problem(gpus: Sequence[GPU]) -> str:
    """Return why the MIG strategy `single` can't list these GPUs, or an empty string if it can."""
    if len({instance.profile for gpu in gpus for instance in gpu.instances}) > 1:
        return "invalid MIG configuration: more than one MIG device type present on node"
    return ""


class Responder(CustomPlugin):
    """Responds to the kubelet's calls for one resource. It takes the place of a plugin class that a user wrote."""

    def __init__(self, resource: str, devices: Sequence[Device], config: PluginConfig) -> None:
        super().__init__(object)
        self.resource, self._devices, self._config = resource, devices, config

    def answer(self, request: Request) -> Answer:
        match request:
            case PreferredAllocationRequest(containers):
                try:
                    return PreferredAllocationResponse(tuple(map(self._prefer, containers)))
                except ValueError as error:
                    return RpcError("Unknown", f"error getting list of preferred allocation devices: {error}")
            case AllocateRequest(groups):
                for problem in filter(None, map(self._request_problem, groups)):
                    message = f'invalid allocation request for "{self.resource}": invalid request: {problem}'
                    return RpcError("Unknown", message)
                return AllocateResponse(tuple(map(self._allocate, groups)))
            case PreStartContainerRequest():
                return Empty()
        return DEFAULT_OPTIONS

    def _prefer(self, request: ContainerPreferredAllocationRequest) -> tuple[str, ...]:
        ids, required = [device.id for device in self._devices], request.must_include_device_ids
        if not any("::" in each or each.startswith("MIG-") for each in ids):
            # The real plugin scores the links between whole GPUs. Ours have only their NUMA nodes to go by.
            return preferred_allocation(self._devices, request).device_ids
        free, needed = (
            set(request.available_device_ids) - set(required),
            request.allocation_size - len(required),
        )
        return *required, *pick_replicas(ids, free, needed, self._config.allocation_policy == "packed").ids

    def _request_problem(self, ids: tuple[str, ...]) -> str:
        if unknown := sorted(set(ids) - {device.id for device in self._devices}):
            return f"unknown device: {unknown[0]}"
        if self._config.fail_requests_greater_than_one and len(ids) > 1 and "::" in ids[0]:
            return f"maximum request size for shared resources is 1; found {len(ids)}"
        return ""

    def _allocate(self, ids: tuple[str, ...]) -> ContainerAllocateResponse:
        gpus, strategies = tuple(dict.fromkeys(map(without_replica, ids))), self._config.list_strategies
        names = tuple(f"{CDI_KIND}={gpu}" for gpu in gpus)
        annotation = f"cdi.k8s.io/nvidia-device-plugin_{make_uuid('', ','.join(ids))}", ",".join(names)
        return ContainerAllocateResponse(
            envs=((VARIABLE, ",".join(gpus)),) if "envvar" in strategies else (),
            annotations=(annotation,) if "cdi-annotations" in strategies else (),
            cdi_devices=names if "cdi-cri" in strategies else (),
        )
