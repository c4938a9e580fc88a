"""Choose the devices that a container gets.

The kubelet first reuses devices from the pod's init containers. Next it takes aligned devices, which are the ones on
the NUMA nodes that the topology manager picked. If it still needs more, it takes any other available devices.

If the plugin supports GetPreferredAllocation, the kubelet may ask the plugin which devices it prefers. The response is
only a suggestion, and the kubelet ignores any ID that it didn't offer. The state can change during that call, so
allocation continues with the latest state once the response arrives.

Go takes devices from a set in random order, whereas we take the smallest ID first.

`devices_to_allocate` is a `Conversation`, which is a generator that yields each call to the plugin and receives the
response (see the package's docstring).

Go source: `pkg/kubelet/cm/devicemanager/manager.go`.
"""

from collections.abc import Generator, Iterable, Mapping
from dataclasses import dataclass
from typing import Literal

from kubedev.api.gocompat.int64 import wrap
from kubedev.api.gocompat.text import quote
from kubedev.api.immutable import replace
from kubedev.api.messages import (
    Answer,
    Call,
    ContainerPreferredAllocationRequest,
    Conversation,
    Device,
    PreferredAllocationRequest,
    PreferredAllocationResponse,
)
from kubedev.api.switches import FIX_LEAKED_ALLOCATION
from kubedev.core.device_state import (
    NODE_WITHOUT_TOPOLOGY,
    DeviceManagerState,
    Ids,
    allocated_by,
    container_devices,
)
from kubedev.core.endpoint import call_plugin

__all__ = [
    "Affinity",
    "DeviceRequest",
    "DeviceSets",
    "DevicesToAllocate",
    "Rule",
    "Step",
    "devices_to_allocate",
    "filter_by_affinity",
]

NO_DEVICES: Ids = frozenset()


@dataclass(frozen=True, slots=True)
class Affinity:
    """The available devices, split into three disjoint sets by `filter_by_affinity`."""

    aligned: Ids
    unaligned: Ids
    no_affinity: Ids


def filter_by_affinity(
    devices: Mapping[str, Device] | Iterable[Device], available: Ids, affinity: int | None
) -> Affinity:
    """Split a resource's available devices according to the topology manager's choice of NUMA nodes.

    `devices` is a list of the devices, or a mapping from ID to device. `available` is a set of IDs.

    `affinity` is a bit mask of NUMA nodes, so 0b101 means nodes 0 and 2. A device is `aligned` if any of its NUMA
    nodes is in the mask, and `unaligned` if none of them is. It goes in `no_affinity` if the plugin reported no
    NUMA nodes for it, or if there is no mask.

    Go: `manager.go: filterByAffinity`.
    """
    if affinity is None:
        return Affinity(NO_DEVICES, NO_DEVICES, available)
    if any(isinstance(id_, Device) for id_ in available):
        raise TypeError("`available` must hold IDs, such as {'d0', 'd1'}, instead of devices")
    if not isinstance(devices, Mapping):
        devices = {device.id: device for device in devices}
    ids_by_numa_nodes: dict[tuple[int, ...] | None, list[str]] = {}
    for id_ in available:
        nodes = devices[id_].numa_nodes if id_ in devices else None
        ids_by_numa_nodes.setdefault(nodes, []).append(id_)
    aligned: set[str] = set()
    unaligned: set[str] = set()
    for nodes, ids in ids_by_numa_nodes.items():
        numa_nodes = [node for node in nodes or () if node != NODE_WITHOUT_TOPOLOGY]
        if any(node >= 0 and affinity >> node & 1 for node in numa_nodes):
            aligned.update(ids)
        elif numa_nodes:
            unaligned.update(ids)
    return Affinity(frozenset(aligned), frozenset(unaligned), frozenset(available) - aligned - unaligned)


@dataclass(frozen=True, slots=True)
class DeviceRequest:
    """A container's request for one resource. `required` is the total number of devices."""

    pod_uid: str
    container: str
    resource: str
    required: int


# The rule behind each step of an allocation. The rules are listed in the order in which they apply.
#
# Most rules are checks that can end a request:
# - "same request": Fails if the container already holds devices and now requests a different number.
# - "running": Finishes early if the container kept running while the kubelet restarted.
# - "registered": Fails if the resource isn't registered.
# - "healthy": Fails if the resource has no healthy devices.
# - "held healthy": Fails if a device that the container already holds is no longer healthy.
# - "needed": Finishes early if the container already has all the devices that it requests.
# - "available": Fails if too few devices are free.
# - "rest": Fails if the container still has too few devices after all the other steps.
#
# Each of the other rules names a set that devices are taken from.
Rule = Literal[
    "same request",
    "running",
    "registered",
    "healthy",
    "held healthy",
    "needed",
    "reusable",
    "available",
    "preferred",
    "aligned",
    "unaligned",
    "no affinity",
    "rest",
]


@dataclass(frozen=True, slots=True)
class Step:
    """One step of an allocation. `offered` holds the candidate devices, and `taken` holds the ones that were chosen."""

    rule: Rule
    why: str
    offered: Ids = NO_DEVICES
    taken: Ids = NO_DEVICES


@dataclass(frozen=True, slots=True)
class DeviceSets:
    """The sets of devices that an allocation considered, so that a lab can trace a device through them.

    `in_use` holds the allocated devices, including reused ones, and `available` holds the healthy devices that
    aren't in use. `preferred` is the plugin's unfiltered response, so it may contain invalid IDs. If the
    allocation finished before computing a set, that set is empty.
    """

    all: Ids = NO_DEVICES
    healthy: Ids = NO_DEVICES
    reusable: Ids = NO_DEVICES
    in_use: Ids = NO_DEVICES
    available: Ids = NO_DEVICES
    aligned: Ids = NO_DEVICES
    unaligned: Ids = NO_DEVICES
    no_affinity: Ids = NO_DEVICES
    preferred: Ids = NO_DEVICES
    taken: Ids = NO_DEVICES


@dataclass(frozen=True, slots=True)
class DevicesToAllocate:
    """The outcome of choosing devices for one request.

    `devices` is None if there was nothing to allocate or if allocation failed. On failure, `error` holds
    Kubernetes' message. `asked` is the GetPreferredAllocation request, if the kubelet sent one.
    """

    request: DeviceRequest
    devices: Ids | None
    error: str | None
    steps: tuple[Step, ...]
    sets: DeviceSets
    asked: ContainerPreferredAllocationRequest | None = None


Outcome = tuple[DeviceManagerState, DevicesToAllocate]


@dataclass(frozen=True, slots=True)
class _Allocation:
    """An allocation in progress. `needed` is the number of devices that still have to be chosen.

    Each device is reserved in `state.allocated_devices` as soon as it is taken.
    """

    state: DeviceManagerState
    request: DeviceRequest
    needed: int
    sets: DeviceSets
    steps: tuple[Step, ...] = ()
    asked: ContainerPreferredAllocationRequest | None = None

    def take(self, rule: Rule, offered: Ids, why: str, candidates: Ids | None = None) -> "_Allocation":
        """Take the offered devices until the request is satisfied or none are left.

        If the plugin picked these devices from a larger set, pass that set as `candidates` to record it in the step.

        Go: the `allocateRemainingFrom` closure.
        """
        if self.needed == 0:
            return self
        resource, allocated = self.request.resource, self.state.allocated_devices
        chosen = frozenset(sorted(offered - self.sets.taken)[: self.needed])
        reserved = {**allocated, resource: allocated.get(resource, NO_DEVICES) | chosen}
        return replace(
            self,
            state=replace(self.state, allocated_devices=reserved),
            needed=self.needed - len(chosen),
            sets=replace(self.sets, taken=self.sets.taken | chosen),
            steps=(*self.steps, Step(rule, why, candidates or offered, chosen)) if offered else self.steps,
        )

    def done(self) -> Outcome:
        """Finish with the devices taken so far, or fail if there aren't enough."""
        required = self.request.required
        if self.needed != 0:
            return self.fail(
                "rest",
                "unexpectedly allocated less resources than required. "
                f"Requested: {required}, Got: {required - self.needed}",
            )
        return self.state, self._decision(self.sets.taken, None)

    def fail(self, rule: Rule, error: str) -> Outcome:
        """Finish with an error and no devices."""
        state = self.state
        # In v1.32, the devices reserved so far stay reserved, which is a bug. They are only released here if
        # kubedev's optional fix for that bug is turned on (see `kubedev.api.switches`).
        if FIX_LEAKED_ALLOCATION in state.switches:
            state = replace(state, allocated_devices=allocated_by(state.pod_devices))
        failed = replace(self, steps=(*self.steps, Step(rule, error)))
        return state, failed._decision(None, error)

    def nothing_to_do(self, rule: Rule, why: str) -> Outcome:
        """Finish successfully without allocating any devices."""
        return self.state, replace(self, steps=(*self.steps, Step(rule, why)))._decision(None, None)

    def _decision(self, devices: Ids | None, error: str | None) -> DevicesToAllocate:
        return DevicesToAllocate(self.request, devices, error, self.steps, self.sets, self.asked)


def devices_to_allocate(
    state: DeviceManagerState, request: DeviceRequest, reusable: Ids = NO_DEVICES, affinity: int | None = None
) -> Conversation[DeviceManagerState, DevicesToAllocate]:
    """Choose the devices for one container's request for one resource.

    `reusable` holds the devices of the pod's earlier init containers. `affinity` is a bit mask of the NUMA nodes that
    the topology manager picked.

    This function only reserves the chosen devices, in `state.allocated_devices`. The kubelet assigns them to the
    container later, once the plugin's Allocate call has succeeded.

    Go: `manager.go: devicesToAllocate`.
    """
    resource, required = request.resource, request.required
    held_devices = container_devices(state.pod_devices, request.pod_uid, request.container, resource)
    healthy = state.healthy_devices.get(resource, NO_DEVICES)
    sets = DeviceSets(frozenset(state.all_devices.get(resource, ())), healthy, reusable)
    allocation = _Allocation(state, request, required - len(held_devices or ()), sets)
    outcome = _check_before_allocating(allocation, held_devices)
    if outcome is not None:
        return outcome

    allocation = allocation.take(
        "reusable", reusable, "reused from the pod's init containers, without asking the plugin"
    )
    if allocation.needed == 0:
        return allocation.done()

    in_use = allocation.state.allocated_devices[resource]
    available = healthy - in_use
    split = filter_by_affinity(state.all_devices.get(resource, {}), available, affinity)
    sets = replace(
        allocation.sets,
        in_use=in_use,
        available=available,
        aligned=split.aligned,
        unaligned=split.unaligned,
        no_affinity=split.no_affinity,
    )
    allocation = replace(allocation, sets=sets)
    if len(available) < allocation.needed:
        return allocation.fail(
            "available",
            f"requested number of devices unavailable for {resource}. "
            f"Requested: {allocation.needed}, Available: {len(available)}",
        )

    if allocation.needed < len(split.aligned):
        why = "more devices are aligned than needed, so the plugin can choose among them"
        allocation, error = yield from _take_preferred(allocation, split.aligned, why)
        if error is not None:
            return allocation.fail("preferred", error)
        return allocation.take("aligned", split.aligned, "on a NUMA node in the mask").done()

    allocation = allocation.take(
        "aligned", split.aligned, "on a NUMA node in the mask, and all of them are needed"
    )
    if allocation.needed == 0:
        return allocation.done()
    cause = "there is no mask" if affinity is None else "there aren't enough aligned devices"
    why = f"{cause}, so the plugin can choose among all available devices"
    allocation, error = yield from _take_preferred(allocation, available, why)
    if error is not None:
        return allocation.fail("preferred", error)
    allocation = allocation.take("unaligned", split.unaligned, "on NUMA nodes outside the mask")
    return allocation.take(
        "no affinity", split.no_affinity, "the device has no topology, or there is no mask"
    ).done()


def _check_before_allocating(allocation: _Allocation, held_devices: Ids | None) -> Outcome | None:
    """Run the checks that come before any device is taken, in the same order as Kubernetes.

    Return the outcome if a check ends the request, or None if allocation should continue.

    Go: the start of `manager.go: devicesToAllocate`.
    """
    state, request, healthy = allocation.state, allocation.request, allocation.sets.healthy
    resource = request.resource
    if held_devices is not None and allocation.needed != 0:
        return allocation.fail(
            "same request",
            f"pod {quote(request.pod_uid)} container {quote(request.container)} changed request for resource "
            f"{quote(resource)} from {len(held_devices)} to {request.required}",
        )
    if not state.sources_ready and request.container in state.running.get(request.pod_uid, ()):
        return allocation.nothing_to_do("running", "the container kept running while the kubelet restarted")
    if resource not in state.healthy_devices:
        return allocation.fail("registered", f"cannot allocate unregistered device {resource}")
    if not healthy:
        return allocation.fail(
            "healthy", f"no healthy devices present; cannot allocate unhealthy devices {resource}"
        )
    if not (held_devices or NO_DEVICES) <= healthy:
        return allocation.fail(
            "held healthy",
            "previously allocated devices are no longer healthy; "
            f"cannot allocate unhealthy devices {resource}",
        )
    if allocation.needed == 0:
        return allocation.nothing_to_do("needed", "the container already has all the devices it requests")
    return None


def _take_preferred(
    allocation: _Allocation, allowed: Ids, why: str
) -> Generator[
    tuple[DeviceManagerState, Call], tuple[DeviceManagerState, Answer], tuple[_Allocation, str | None]
]:
    """Ask the plugin which devices it prefers, and take those that are in `allowed`.

    The result is the updated allocation, and an error message or None. If the plugin doesn't support
    GetPreferredAllocation, nothing is taken.

    Go: `manager.go: callGetPreferredAllocationIfAvailable`.
    """
    resource = allocation.request.resource
    endpoint = allocation.state.endpoint(resource)
    if endpoint is None:
        return allocation, f"endpoint not found in cache for a registered resource: {resource}"
    if endpoint.options is None or not endpoint.options.get_preferred_allocation_available:
        return allocation, None
    preference_request = ContainerPreferredAllocationRequest(
        tuple(sorted(allowed | allocation.sets.taken)),
        tuple(sorted(allocation.sets.taken)),
        wrap(allocation.request.required, 32),
    )
    state, answer = yield from call_plugin(
        allocation.state,
        endpoint,
        "GetPreferredAllocation",
        PreferredAllocationRequest((preference_request,)),
        PreferredAllocationResponse,
    )
    allocation = replace(allocation, state=state, asked=preference_request)
    if isinstance(answer, str):
        return allocation, f"device plugin GetPreferredAllocation rpc failed with err: {answer}"
    preferred = frozenset(answer.container_responses[0]) if answer.container_responses else NO_DEVICES
    allocation = replace(allocation, sets=replace(allocation.sets, preferred=preferred))
    return allocation.take("preferred", preferred & allowed, why, candidates=allowed), None
