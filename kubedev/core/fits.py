"""The Fits check: does a node have enough of every resource that a pod requests?

The scheduler runs this check to filter nodes, and the kubelet runs it again when it admits the pod.

Go source: `pkg/scheduler/framework/plugins/noderesources/fit.go`.
"""

from collections.abc import Collection
from dataclasses import dataclass

from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, is_extended_resource_name
from kubedev.api.objects import Node, Pod
from kubedev.api.requests import Resource, compute_pod_resource_request
from kubedev.core.node_info import NO_RESOURCES, NodeInfo

__all__ = ["InsufficientResource", "fits", "is_ignored", "requested_amounts"]

UNITS = {CPU: "m", MEMORY: " bytes", EPHEMERAL_STORAGE: " bytes"}


@dataclass(frozen=True, slots=True)
class InsufficientResource:
    """A resource that the node doesn't have enough of. Amounts are in millicores, bytes or plain counts.

    `requested` is the pod's request, `used` is the total requested by the pods already on the node, and
    `capacity` is the node's allocatable.
    """

    resource_name: str
    reason: str
    requested: int
    used: int
    capacity: int

    @property
    def free(self) -> int:
        """The amount that is left, which is negative on an overcommitted node."""
        return wrap_int64(self.capacity - self.used)

    @property
    def exceeds_node(self) -> bool:
        """Whether the request would be too large even if the node had no pods on it. Go: `Unresolvable`."""
        return self.resource_name != PODS and self.requested > self.capacity

    @property
    def arithmetic(self) -> str:
        """The failed comparison, written out with its numbers."""
        unit = UNITS.get(self.resource_name, "")
        return (
            f"{self.resource_name}: requested {self.requested}{unit} > free {self.free}{unit} "
            f"(capacity {self.capacity}{unit} - used {self.used}{unit})"
        )


def fits(
    request: Pod | Resource,
    node_info: NodeInfo,
    ignored_resources: Collection[str] = (),
    ignored_groups: Collection[str] = (),
) -> tuple[InsufficientResource, ...]:
    """Return the resources that the node doesn't have enough of. An empty result means that the pod fits.

    `request` is a pod, or the total of its requests. `node_info` is a node together with the pods that are already on
    it, as in `NodeInfo.of(node, pods)`.

    The node's limit on the number of pods is checked first, followed by CPU, memory and ephemeral storage. All other
    resources, such as GPUs and huge pages, are called scalar resources and come last. We check those in order of name,
    whereas Kubernetes checks them in random order. A resource that the pod doesn't request always fits, even on an
    overcommitted node.

    To skip extended resources that another component manages, list their full names in `ignored_resources`, or their
    domains (the part before the slash) in `ignored_groups`.

    Go: `fit.go: fitsRequest`.
    """
    if isinstance(node_info, Node):
        raise TypeError("a Node doesn't know which pods are on it, so pass NodeInfo.of(node, pods) instead")
    if node_info.allocatable is NO_RESOURCES and node_info.node.allocatable:
        raise ValueError("NodeInfo(node) counts no resources, so use NodeInfo.of(node, pods) instead")
    if isinstance(request, Pod):
        request = compute_pod_resource_request(request)
    used, capacity = node_info.requested, node_info.allocatable
    insufficient: list[InsufficientResource] = []
    pods, max_pods = len(node_info.pods), capacity.allowed_pod_number
    if pods + 1 > max_pods:
        insufficient.append(InsufficientResource(PODS, "Too many pods", 1, pods, max_pods))
    if request.milli_cpu:
        check_resource(insufficient, CPU, request.milli_cpu, used.milli_cpu, capacity.milli_cpu)
    if request.memory:
        check_resource(insufficient, MEMORY, request.memory, used.memory, capacity.memory)
    if request.ephemeral_storage:
        storage = used.ephemeral_storage, capacity.ephemeral_storage
        check_resource(insufficient, EPHEMERAL_STORAGE, request.ephemeral_storage, *storage)
    has_ignored = bool(ignored_resources or ignored_groups)
    for name, requested in request.scalar_resources.items():
        if not (has_ignored and is_ignored(name, ignored_resources, ignored_groups)):
            in_use, allocatable = used.scalar_resources.get(name, 0), capacity.scalar_resources.get(name, 0)
            check_resource(insufficient, name, requested, in_use, allocatable)
    return tuple(insufficient)


def requested_amounts(request: Resource) -> list[tuple[str, int]]:
    """Return the name and amount of each resource with a request above 0, in the order that `fits` uses."""
    amounts = (
        (CPU, request.milli_cpu),
        (MEMORY, request.memory),
        (EPHEMERAL_STORAGE, request.ephemeral_storage),
    )
    return [(name, amount) for name, amount in (*amounts, *request.scalar_resources.items()) if amount > 0]


def check_resource(
    insufficient: list[InsufficientResource], name: str, requested: int, used: int, capacity: int
) -> None:
    """Append the resource to `insufficient` if the pod requests more than the node has left."""
    if requested > 0 and requested > wrap_int64(capacity - used):
        insufficient.append(InsufficientResource(name, f"Insufficient {name}", requested, used, capacity))


def is_ignored(name: str, resources: Collection[str], groups: Collection[str]) -> bool:
    """Return whether `fits` should skip an extended resource, based on its name or its domain."""
    return is_extended_resource_name(name) and (name in resources or name.split("/")[0] in groups)
