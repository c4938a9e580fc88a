"""Compute a pod's total request, which the scheduler and the kubelet use to decide whether the pod fits.

Init containers run one at a time before the app containers, so their requests aren't added up. What matters is the
peak amount needed at any one time. Sidecars are init containers that keep running, so each one counts from the moment
it starts.

Newer Kubernetes versions add two rules. A pod-level request replaces the containers' total. While a container is being
resized, the total uses the larger of its old and new requests. `pod.gates` says which of these features are enabled.

A "resource list" is Kubernetes' term for a mapping from resource names to quantities. "Scoring" is the step in which
the scheduler ranks the nodes that a pod fits on.

Go source: `k8s.io/component-helpers/resource/helpers.go: PodRequests` and `pkg/scheduler/framework/types.go:
Resource, calculateResource`.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import lru_cache
from typing import Self

from kubedev.api.gocompat.int64 import wrap_int64
from kubedev.api.immutable import IdentityKey, replace
from kubedev.api.names import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, is_scalar_resource_name
from kubedev.api.objects import Container, Pod, ResourceList
from kubedev.api.quantity import MILLI, Quantity
from kubedev.api.switches import FIX_QUANTITY_OVERFLOW
from kubedev.api.types.pod_resources import PodLevelResources, Resize, is_pod_level_resource
from kubedev.api.versions import IN_PLACE_RESIZE, POD_LEVEL_RESOURCES

__all__ = [
    "DEFAULT_MEMORY_REQUEST",
    "DEFAULT_MILLI_CPU_REQUEST",
    "PodArithmetic",
    "RequestStep",
    "Resource",
    "Role",
    "add_lists",
    "calculate_resource",
    "compute_pod_resource_request",
    "max_lists",
    "pod_arithmetic",
    "pod_level_resources",
    "pod_requests",
    "sum_resources",
]

DEFAULT_MILLI_CPU_REQUEST = 100
DEFAULT_MEMORY_REQUEST = 200 * 1024 * 1024
ZERO = Quantity()
SCORING_DEFAULTS: ResourceList = {
    CPU: Quantity(DEFAULT_MILLI_CPU_REQUEST, MILLI),
    MEMORY: Quantity(DEFAULT_MEMORY_REQUEST),
}
"""The requests that scoring assumes for a container that doesn't set them."""


class Role(StrEnum):
    """The kind of container, which determines how it counts toward the pod's request."""

    CONTAINER = "container"
    SIDECAR = "sidecar"
    INIT = "init container"


@dataclass(frozen=True, slots=True)
class RequestStep:
    """One container's requests, and the total that the pod needs once that container has started.

    For an init container or a sidecar, `needed` is its own requests plus those of the sidecars before it. For
    an app container, it is its own requests plus those of the app containers before it.
    """

    container: str
    role: Role
    requests: ResourceList
    needed: ResourceList


@dataclass(frozen=True, slots=True)
class PodArithmetic:
    """A pod's total request, and the amounts that it is computed from.

    For each resource, `total = max(running, starting) + overhead`. `running` is the sum of the app containers and
    sidecars, and `starting` is the peak during initialization. If `pod_level` has a request for the resource, that
    request replaces `max(running, starting)`.
    """

    steps: tuple[RequestStep, ...]
    running: ResourceList
    starting: ResourceList
    overhead: ResourceList
    total: ResourceList
    pod_level: ResourceList = field(default_factory=dict)


def pod_requests(pod: Pod) -> ResourceList:
    """Return a pod's total request for each resource, before any rounding. Go: `PodRequests`."""
    return pod_arithmetic(pod).total


def pod_arithmetic(pod: Pod, non_missing: ResourceList | None = None) -> PodArithmetic:
    """Compute a pod's total request, and show how each container contributes to it. Go: `PodRequests`.

    For each resource, the total is the larger of two amounts: the sum of the app containers and sidecars, and the peak
    while the init containers run. The pod's overhead is then added.

    Args:
        pod: A pod whose defaults have been applied, such as one from `load`.
        non_missing: The amounts to assume for resources that a container doesn't request. Scoring uses this.

    Returns:
        A `PodArithmetic`. Its `total` maps each resource name to a `Quantity`, and its `steps` have one entry for
        each container, with the app containers first.
    """
    keys = (
        IdentityKey(pod.containers),
        IdentityKey(pod.init_containers),
        IdentityKey(pod.overhead),
        IdentityKey(non_missing),
    )
    if not pod.gates:
        return _arithmetic(*keys)
    resize = pod.resize if IN_PLACE_RESIZE in pod.gates else None
    return _gated_arithmetic(*keys, IdentityKey(pod_level_resources(pod)), IdentityKey(resize))


def pod_level_resources(pod: Pod) -> PodLevelResources | None:
    """Return a pod's `spec.resources`, or None if the PodLevelResources feature is off in its cluster."""
    return pod.resources if POD_LEVEL_RESOURCES in pod.gates else None


@lru_cache(maxsize=256)
def _gated_arithmetic(
    containers_key: IdentityKey[tuple[Container, ...]],
    init_containers_key: IdentityKey[tuple[Container, ...]],
    overhead_key: IdentityKey[ResourceList],
    non_missing_key: IdentityKey[ResourceList | None],
    resources_key: IdentityKey[PodLevelResources | None],
    resize_key: IdentityKey[Resize | None],
) -> PodArithmetic:
    """Compute a pod's request, taking pod-level resources and an in-place resize into account."""
    if (resize := resize_key.value) is not None:
        containers_key = IdentityKey(tuple(_resized(container, resize) for container in containers_key.value))
        init_containers_key = IdentityKey(
            tuple(_resized(container, resize) for container in init_containers_key.value)
        )
    arithmetic = _arithmetic(containers_key, init_containers_key, overhead_key, non_missing_key)
    if resources_key.value is None:
        return arithmetic
    pod_level = {
        name: amount for name, amount in resources_key.value.requests.items() if is_pod_level_resource(name)
    }
    total = add_lists(
        {**max_lists(arithmetic.running, arithmetic.starting), **pod_level}, arithmetic.overhead
    )
    return replace(arithmetic, total=total, pod_level=pod_level)


def _resized(container: Container, resize: Resize) -> Container:
    """Return a container with the requests that count during a resize. Go: `determineContainerReqs`.

    For each resource, use the current request or the new one, whichever is larger. If the kubelet will never grant the
    resize, use only the current requests.
    """
    reported = resize.held.get(container.name)
    if reported is None:
        return container
    return replace(
        container, requests=reported if resize.infeasible else max_lists(container.requests, reported)
    )


@lru_cache(maxsize=256)  # called often, and pods from the same template share their containers
def _arithmetic(
    containers_key: IdentityKey[tuple[Container, ...]],
    init_containers_key: IdentityKey[tuple[Container, ...]],
    overhead_key: IdentityKey[ResourceList],
    non_missing_key: IdentityKey[ResourceList | None],
) -> PodArithmetic:
    containers, init_containers = containers_key.value, init_containers_key.value
    overhead, non_missing = overhead_key.value, non_missing_key.value
    steps: list[RequestStep] = []
    running: ResourceList = {}
    sidecars: ResourceList = {}
    starting: ResourceList = {}
    for container in containers:
        requests = effective_requests(container, non_missing)
        running = add_lists(running, requests)
        steps.append(RequestStep(container.name, Role.CONTAINER, requests, running))
    for container in init_containers:
        requests = effective_requests(container, non_missing)
        needed = add_lists(requests, sidecars)
        if container.restartable:
            running = add_lists(running, requests)
            sidecars = needed
        starting = max_lists(starting, needed)
        role = Role.SIDECAR if container.restartable else Role.INIT
        steps.append(RequestStep(container.name, role, requests, needed))
    total = add_lists(max_lists(running, starting), overhead)
    return PodArithmetic(tuple(steps), running, starting, overhead, total)


def effective_requests(container: Container, non_missing: ResourceList | None) -> ResourceList:
    """Return a container's requests, with defaults for the missing ones. An explicit 0 stays 0."""
    return {**non_missing, **container.requests} if non_missing else container.requests


def add_lists(left: ResourceList, right: ResourceList) -> ResourceList:
    """Add two resource lists, resource by resource."""
    if not left or not right:
        return left or right
    total = dict(left)
    for name, quantity in right.items():
        total[name] = total[name] + quantity if name in total else quantity
    return total


def max_lists(left: ResourceList, right: ResourceList) -> ResourceList:
    """Return the larger quantity of each resource in two resource lists."""
    if not left or not right:
        return left or right
    larger = dict(left)
    for name, quantity in right.items():
        if name not in larger or quantity > larger[name]:
            larger[name] = quantity
    return larger


@dataclass(frozen=True, slots=True)
class Resource:
    """A resource list converted to integers: millicores, bytes and counts. They overflow like Go's int64.

    `scalar_resources` holds devices, huge pages and the like. An entry of 0 isn't the same as no entry. Kubernetes
    has a special case for pods that request nothing, and a pod with an entry of 0 doesn't qualify for it.
    """

    milli_cpu: int = 0
    memory: int = 0
    ephemeral_storage: int = 0
    allowed_pod_number: int = 0
    scalar_resources: Mapping[str, int] = field(default_factory=dict)

    @classmethod
    def of(cls, quantities: ResourceList) -> Self:
        """Convert a resource list, rounding each quantity up. Go: `NewResource`."""
        amounts = to_integer_resource(quantities)
        pods = quantities[PODS].value() if PODS in quantities else 0
        return cls(
            amounts.milli_cpu, amounts.memory, amounts.ephemeral_storage, pods, amounts.scalar_resources
        )

    def add(self, quantities: ResourceList) -> Self:
        """Add a resource list, ignoring names that are neither built-in nor scalar resources. Go: `Add`."""
        return self.plus(Resource.of(quantities))

    def set_max(self, quantities: ResourceList, plain: bool = False) -> Self:
        """Return the larger amount of each resource, never below 0. The pod count is left unchanged.

        If `plain` is true, huge quantities keep their real value instead of overflowing int64. Go: `SetMaxResource`.
        """
        other = to_integer_resource(quantities, plain)
        scalars = dict(self.scalar_resources)
        for name, number in other.scalar_resources.items():
            scalars[name] = max(scalars.get(name, 0), number)
        return replace(
            self,
            milli_cpu=max(self.milli_cpu, other.milli_cpu),
            memory=max(self.memory, other.memory),
            ephemeral_storage=max(self.ephemeral_storage, other.ephemeral_storage),
            scalar_resources=scalars,
        )

    def plus(self, other: "Resource", sign: int = 1) -> Self:
        """Add another Resource, or subtract it if `sign` is -1."""
        scalars = self.scalar_resources
        if other.scalar_resources:
            scalars = dict(scalars)
            for name, number in other.scalar_resources.items():
                scalars[name] = wrap_int64(scalars.get(name, 0) + sign * number)
        return type(self)(
            wrap_int64(self.milli_cpu + sign * other.milli_cpu),
            wrap_int64(self.memory + sign * other.memory),
            wrap_int64(self.ephemeral_storage + sign * other.ephemeral_storage),
            wrap_int64(self.allowed_pod_number + sign * other.allowed_pod_number),
            scalars,
        )

    def get(self, name: str) -> int:
        """Return the amount of the named resource, or 0 if it is missing."""
        if name == CPU:
            return self.milli_cpu
        if name == MEMORY:
            return self.memory
        if name == EPHEMERAL_STORAGE:
            return self.ephemeral_storage
        return self.allowed_pod_number if name == PODS else self.scalar_resources.get(name, 0)


def sum_resources(resources: Sequence[Resource]) -> Resource:
    """Add up many Resources at once. The result is the same as repeated `plus`, even on int64 overflow."""
    scalars: dict[str, int] = {}
    for amounts in [resource.scalar_resources for resource in resources if resource.scalar_resources]:
        for name, number in amounts.items():
            scalars[name] = scalars.get(name, 0) + number
    return Resource(
        wrap_int64(sum([resource.milli_cpu for resource in resources])),
        wrap_int64(sum([resource.memory for resource in resources])),
        wrap_int64(sum([resource.ephemeral_storage for resource in resources])),
        wrap_int64(sum([resource.allowed_pod_number for resource in resources])),
        {name: wrap_int64(number) for name, number in scalars.items()},
    )


def to_integer_resource(quantities: ResourceList, unbounded: bool = False) -> Resource:
    """Convert a resource list to integers, without the pod count. They overflow int64 unless `unbounded` is true."""

    def number(name: str, scale: int = 0) -> int:
        quantity = quantities.get(name, ZERO)
        return quantity.rounded_up(scale) if unbounded else quantity.scaled_value(scale)

    return Resource(
        milli_cpu=number(CPU, MILLI),
        memory=number(MEMORY),
        ephemeral_storage=number(EPHEMERAL_STORAGE),
        scalar_resources={name: number(name) for name in quantities if is_scalar_resource_name(name)},
    )


def calculate_resource(pod: Pod) -> tuple[Resource, Resource]:
    """Return a pod's requests, and the CPU and memory that scoring counts for it.

    Scoring assumes 100m of CPU and 200Mi of memory for each container that omits those requests, so that such
    pods don't appear to be free.

    Go: `calculateResource`.
    """
    if pod.gates:
        arithmetic = pod_arithmetic(pod)
        # If the pod has pod-level requests, scoring only assumes a default for a resource that neither the pod nor
        # any of its containers requests.
        missing = {name: amount for name, amount in SCORING_DEFAULTS.items() if name not in arithmetic.total}
        non_zero = to_integer_resource(
            pod_arithmetic(pod, missing if arithmetic.pod_level else SCORING_DEFAULTS).total
        )
        return to_integer_resource(arithmetic.total), Resource(non_zero.milli_cpu, non_zero.memory)
    return _requests_and_scoring_defaults(
        IdentityKey(pod.containers), IdentityKey(pod.init_containers), IdentityKey(pod.overhead)
    )


@lru_cache(maxsize=4096)  # pods from the same template share these arguments
def _requests_and_scoring_defaults(
    containers_key: IdentityKey[tuple[Container, ...]],
    init_containers_key: IdentityKey[tuple[Container, ...]],
    overhead_key: IdentityKey[ResourceList],
) -> tuple[Resource, Resource]:
    keys = containers_key, init_containers_key, overhead_key
    non_zero = to_integer_resource(_arithmetic(*keys, IdentityKey(SCORING_DEFAULTS)).total)
    requests = _arithmetic(*keys, IdentityKey(None)).total
    return to_integer_resource(requests), Resource(non_zero.milli_cpu, non_zero.memory)


def compute_pod_resource_request(pod: Pod, switches: Collection[str] = ()) -> Resource:
    """Return the request that the scheduler checks against a node, with scalar resources sorted by name.

    Negative amounts become 0. In v1.32, a huge quantity overflows int64, so the pod appears to fit
    (kubernetes/kubernetes#128684). `switches` names the bug fixes to turn on (see `kubedev.api.switches`). Include
    `FIX_QUANTITY_OVERFLOW` in it to prevent the overflow.
    """
    if pod.resize is not None:  # a resize only matters for a pod that is already on a node
        pod = replace(pod, resize=None)
    return _request_for_filtering(IdentityKey(pod_requests(pod)), FIX_QUANTITY_OVERFLOW in switches)


@lru_cache(maxsize=256)
def _request_for_filtering(requests: IdentityKey[ResourceList], unbounded: bool) -> Resource:
    request = Resource().set_max(requests.value, unbounded)
    return replace(request, scalar_resources=dict(sorted(request.scalar_resources.items())))
