"""Immutable classes for the messages of the v1beta1 device plugin API, and for the kubelet's calls to a plugin.

The names and fields follow `k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1/api.proto`. Only `kubedev.wire` converts
the messages to protobuf. Maps are stored as tuples of pairs, so that messages are hashable and keep their order.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass, field
from typing import Any, TypeVar, cast

__all__ = [
    "HEALTHY",
    "UNHEALTHY",
    "VERSION",
    "AllocateRequest",
    "AllocateResponse",
    "Answer",
    "Call",
    "ContainerAllocateResponse",
    "ContainerPreferredAllocationRequest",
    "Conversation",
    "Device",
    "DevicePluginOptions",
    "DeviceSpec",
    "Dial",
    "Empty",
    "ListAndWatchResponse",
    "Mount",
    "Pairs",
    "PreStartContainerRequest",
    "PreferredAllocationRequest",
    "PreferredAllocationResponse",
    "RegisterRequest",
    "Request",
    "RpcError",
    "run_to_completion",
]

VERSION = "v1beta1"
HEALTHY = "Healthy"
UNHEALTHY = "Unhealthy"

# How long the kubelet waits for the response to GetInfo, in seconds.
GET_INFO_TIMEOUT = 1.0

Pairs = tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True)
class Device:
    """A device, as a plugin reports it to the kubelet in ListAndWatch.

    For example, `Device("gpu-0", numa_nodes=(0,))` is a healthy device on NUMA node 0.

    Attributes:
        id: The device's ID, which must be unique among the devices of its resource.
        health: "Healthy" or "Unhealthy". The kubelet treats any other value as unhealthy.
        numa_nodes: The IDs of the NUMA nodes that the device is attached to. None means that the plugin sent no
            topology, and an empty tuple means a topology without nodes. Both mean "no NUMA affinity", and only
            the kubelet's `GetDevices` distinguishes them.
    """

    id: str
    health: str = HEALTHY
    numa_nodes: tuple[int, ...] | None = None

    def __post_init__(self) -> None:
        nodes = self.numa_nodes
        if nodes is not None and not isinstance(nodes, tuple):  # Accept a list or a single number too.
            object.__setattr__(self, "numa_nodes", (nodes,) if isinstance(nodes, int) else tuple(nodes))


@dataclass(frozen=True, slots=True)
class DevicePluginOptions:
    """The optional calls that a plugin wants to receive: PreStartContainer and GetPreferredAllocation."""

    pre_start_required: bool = False
    get_preferred_allocation_available: bool = False


@dataclass(frozen=True, slots=True)
class RegisterRequest:
    """A plugin's request to register. `endpoint` is the name of its socket in the kubelet's plugin directory."""

    version: str = VERSION
    endpoint: str = ""
    resource_name: str = ""
    options: DevicePluginOptions | None = None


@dataclass(frozen=True, slots=True)
class Empty:
    """A message with no fields. GetDevicePluginOptions takes it, and Register and PreStartContainer return it."""


@dataclass(frozen=True, slots=True)
class ListAndWatchResponse:
    """A plugin's complete list of devices, which replaces the previous list."""

    devices: tuple[Device, ...] = ()


@dataclass(frozen=True, slots=True)
class Mount:
    """A file or directory on the host to mount in the container."""

    container_path: str = ""
    host_path: str = ""
    read_only: bool = False


@dataclass(frozen=True, slots=True)
class DeviceSpec:
    """A device node on the host to make available in the container.

    `permissions` is any combination of r (read), w (write) and m (mknod).
    """

    container_path: str = ""
    host_path: str = ""
    permissions: str = ""


@dataclass(frozen=True, slots=True)
class ContainerAllocateResponse:
    """The settings that the container runtime must apply so that a container can use its devices."""

    envs: Pairs = ()
    mounts: tuple[Mount, ...] = ()
    devices: tuple[DeviceSpec, ...] = ()
    annotations: Pairs = ()
    cdi_devices: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class AllocateRequest:
    """The device IDs for each container. The kubelet sends one container at a time."""

    container_requests: tuple[tuple[str, ...], ...] = ()


@dataclass(frozen=True, slots=True)
class AllocateResponse:
    """One response for each container in the request."""

    container_responses: tuple[ContainerAllocateResponse, ...] = ()


@dataclass(frozen=True, slots=True)
class ContainerPreferredAllocationRequest:
    """A request to pick `allocation_size` of the available devices, including all of `must_include_device_ids`."""

    available_device_ids: tuple[str, ...] = ()
    must_include_device_ids: tuple[str, ...] = ()
    allocation_size: int = 0


@dataclass(frozen=True, slots=True)
class PreferredAllocationRequest:
    """One request for each container. The kubelet sends one container at a time."""

    container_requests: tuple[ContainerPreferredAllocationRequest, ...] = ()


@dataclass(frozen=True, slots=True)
class PreferredAllocationResponse:
    """The device IDs that the plugin prefers for each container. The kubelet treats them as a suggestion."""

    container_responses: tuple[tuple[str, ...], ...] = ()


@dataclass(frozen=True, slots=True)
class PreStartContainerRequest:
    """A container's device IDs, sent before each start if the plugin set `pre_start_required`."""

    devices_ids: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Dial:
    """A placeholder request that means "connect to the plugin's socket". It isn't part of the real API.

    The response is `Empty` if the connection succeeds.
    """


Request = Dial | Empty | PreferredAllocationRequest | AllocateRequest | PreStartContainerRequest


@dataclass(frozen=True, slots=True)
class RpcError:
    """A gRPC error. `code` is the status code's name in Go, such as `Unimplemented`."""

    code: str
    message: str

    def __str__(self) -> str:
        return f"rpc error: code = {self.code} desc = {self.message}"


Answer = Empty | DevicePluginOptions | PreferredAllocationResponse | AllocateResponse | RpcError


@dataclass(frozen=True, slots=True)
class Call:
    """A call from the kubelet to a plugin.

    `method` is the RPC's name, or `Dial`. `socket` is the path of the plugin's socket, and `timeout` is in seconds.
    """

    resource: str
    socket: str
    method: str
    request: Request = field(default_factory=Empty)
    timeout: float | None = None


S = TypeVar("S")
R = TypeVar("R")

# A generator that calls plugins without doing any I/O itself. For each call, it yields (state, call), and its caller
# sends back (state, response). The state is passed both ways because other events can change it during the call. At
# the end, the generator returns (state, result). The same responses always produce the same run.
Conversation = Generator[tuple[S, Call], tuple[S, Answer], tuple[S, R]]


def run_to_completion(conversation: Conversation[S, R], answer: Callable[[Call], Answer]) -> tuple[S, R]:
    """Run a conversation with device plugins to its end, with no other events between the calls.

    A conversation is a generator that does no I/O. Instead, it yields each call that the kubelet would make. This
    function supplies the responses, so you can run the kubelet's logic without a cluster or sockets.

    Args:
        conversation: A generator that yields `(state, call)`, is sent `(state, answer)`, and returns
            `(state, result)`. It must not have been started yet.
        answer: A function that takes a `Call` and returns the plugin's response, or an `RpcError` to make the call
            fail. If it raises an exception, the exception propagates to the caller.

    Returns:
        The final state and the conversation's result.
    """
    reply: Any = None  # Sending None starts a generator.
    while True:
        try:
            state, call = conversation.send(reply)
        except StopIteration as done:
            if done.value is None:
                raise ValueError("this conversation has already finished, so create a new one") from None
            return cast(tuple[S, R], done.value)
        reply = state, answer(call)
