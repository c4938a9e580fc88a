"""The messages of the v1 PodResources API, which monitoring agents use to ask a kubelet what its pods were given.

The names and fields follow `k8s.io/kubelet/pkg/apis/podresources/v1/api.proto`, except that `numa_nodes`, a tuple of
NUMA node IDs, replaces the `topology` field. The messages are plain dataclasses. Only `kubedev.wire`, the package that
does the I/O, converts them to protobuf.
"""

from dataclasses import dataclass

from kubedev.api.messages import RpcError

__all__ = [
    "AllocatableResourcesRequest",
    "AllocatableResourcesResponse",
    "ClaimResource",
    "ContainerDevices",
    "ContainerMemory",
    "ContainerResources",
    "DynamicResource",
    "GetPodResourcesRequest",
    "GetPodResourcesResponse",
    "ListPodResourcesRequest",
    "ListPodResourcesResponse",
    "PodResources",
    "PodResourcesAnswer",
    "PodResourcesRequest",
]


@dataclass(frozen=True, slots=True)
class ContainerDevices:
    """Devices of one resource. `numa_nodes` is None if the plugin didn't report a topology.

    kubedev's kubelet sends one device and one NUMA node per message, but other kubelets may send more.
    """

    resource_name: str
    device_ids: tuple[str, ...]
    numa_nodes: tuple[int, ...] | None = None


@dataclass(frozen=True, slots=True)
class ContainerMemory:
    """An amount of one type of memory, in bytes, from a group of NUMA nodes."""

    memory_type: str
    size: int
    numa_nodes: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True)
class ClaimResource:
    """A device that was allocated to a ResourceClaim, with its Container Device Interface (CDI) names."""

    driver_name: str
    pool_name: str
    device_name: str
    cdi_devices: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class DynamicResource:
    """A ResourceClaim that a container uses."""

    claim_name: str
    claim_namespace: str
    claim_resources: tuple[ClaimResource, ...] = ()


@dataclass(frozen=True, slots=True)
class ContainerResources:
    """The resources assigned to a container. `cpu_ids` lists only exclusive CPUs, not the shared pool."""

    name: str
    devices: tuple[ContainerDevices, ...] = ()
    cpu_ids: tuple[int, ...] = ()
    memory: tuple[ContainerMemory, ...] = ()
    dynamic_resources: tuple[DynamicResource, ...] = ()


@dataclass(frozen=True, slots=True)
class PodResources:
    """The resources of a pod's sidecars, followed by those of its app containers."""

    name: str
    namespace: str
    containers: tuple[ContainerResources, ...] = ()


@dataclass(frozen=True, slots=True)
class ListPodResourcesRequest:
    """A request for the resources of every pod on the node."""


@dataclass(frozen=True, slots=True)
class GetPodResourcesRequest:
    """A request for the resources of one pod."""

    pod_name: str
    pod_namespace: str


@dataclass(frozen=True, slots=True)
class AllocatableResourcesRequest:
    """A request for the node's allocatable resources, including those that are in use."""


@dataclass(frozen=True, slots=True)
class ListPodResourcesResponse:
    """The pods on the node. Before Kubernetes 1.34, this includes those that have terminated."""

    pod_resources: tuple[PodResources, ...] = ()


@dataclass(frozen=True, slots=True)
class GetPodResourcesResponse:
    """The resources of the requested pod."""

    pod_resources: PodResources


@dataclass(frozen=True, slots=True)
class AllocatableResourcesResponse:
    """The node's healthy devices, unreserved CPUs, and memory per NUMA node, whether or not they are in use."""

    devices: tuple[ContainerDevices, ...] = ()
    cpu_ids: tuple[int, ...] = ()
    memory: tuple[ContainerMemory, ...] = ()


PodResourcesRequest = ListPodResourcesRequest | GetPodResourcesRequest | AllocatableResourcesRequest
PodResourcesAnswer = (
    ListPodResourcesResponse | GetPodResourcesResponse | AllocatableResourcesResponse | RpcError
)
