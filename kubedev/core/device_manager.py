"""The device manager allocates devices to containers, records them, and passes them to the container runtime.

Devices are allocated one container at a time, starting with the init containers. An init container exits before
the next container starts, so later containers can reuse its devices (`devices_to_reuse`). A sidecar, which is a
restartable init container, keeps running and so keeps its devices.

The kubelet never tells a plugin that a device is free again. During the next allocation, it just drops the records of
pods that are no longer active, meaning that they have terminated or were deleted.

A function that calls a plugin is a `Conversation`, which is a generator that yields each call and receives the
response (see the package's docstring). The error messages are Kubernetes' own, including their grammar.

Go source: `pkg/kubelet/cm/devicemanager/manager.go`. Some methods of Go's Manager interface (`types.go`) have a
different name or location here:

- Start is `restart`.
- Stop is `registration.stop`.
- GetWatcherHandler returns a handler whose methods are `validate_plugin`, `register` and `deregister` in
  `registration`.
- GetHealthChecker isn't in this package, because monitoring a server requires I/O.
- The two topology hint methods are in `kubedev.kubelet.topology.device_provider`.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from kubedev.api.immutable import replace
from kubedev.api.messages import (
    AllocateRequest,
    AllocateResponse,
    Conversation,
    Empty,
    PreStartContainerRequest,
)
from kubedev.api.objects import Container, Pod
from kubedev.api.switches import FIX_LEAKED_ALLOCATION
from kubedev.core.allocation import DeviceRequest, DevicesToAllocate, devices_to_allocate
from kubedev.core.capacity import get_capacity
from kubedev.core.checkpoint import read_checkpoint
from kubedev.core.device_state import (
    DeviceAllocateInfo,
    DeviceManagerState,
    Ids,
    allocated_by,
    by_numa_node,
    container_devices,
    insert,
    is_device_plugin_resource,
    write_checkpoint,
)
from kubedev.core.endpoint import Endpoint, call_plugin, transition
from kubedev.core.list_and_watch import list_and_watch
from kubedev.core.registration import stream_ended
from kubedev.core.run_options import DeviceRunContainerOptions, device_run_container_options

__all__ = [
    "PRE_START_CONTAINER_TIMEOUT",
    "AllocationDecision",
    "allocate",
    "get_capacity",
    "get_device_run_container_options",
    "list_and_watch",
    "restart",
    "sources_ready",
    "stream_ended",
    "update_allocated_devices",
]

# The timeout for PreStartContainer, in seconds. Allocate has no timeout.
PRE_START_CONTAINER_TIMEOUT = 30.0


@dataclass(frozen=True, slots=True)
class AllocationDecision:
    """The outcome of allocating devices to one container, with a decision for each resource that was tried.

    `error` is Kubernetes' message, or None on success. `skipped` lists the resources that no plugin offers. The
    scheduler counts those resources, but the device manager gives the container nothing for them.
    """

    pod_uid: str
    container: str
    error: str | None
    decisions: tuple[DevicesToAllocate, ...] = ()
    skipped: tuple[str, ...] = ()


def allocate(
    state: DeviceManagerState,
    pod: Pod,
    container: Container,
    active_pods: Collection[Pod],
    affinity: int | None = None,
) -> Conversation[DeviceManagerState, AllocationDecision]:
    """Allocate a container's devices: choose them, call the plugin's Allocate, and record the response.

    `active_pods` are the pods that may hold devices, and must include this pod. `affinity` is a bit mask of the
    NUMA nodes that the Topology Manager chose for the container.

    Go: `manager.go: Allocate`.
    """
    state = replace(state, devices_to_reuse={pod.uid: state.devices_to_reuse.get(pod.uid, {})})
    state, decision = yield from _allocate_container_resources(state, pod, container, active_pods, affinity)
    if decision.error is None:
        state = _update_reusable_devices(state, pod, container)
    return state, decision


def _update_reusable_devices(state: DeviceManagerState, pod: Pod, container: Container) -> DeviceManagerState:
    """Update the pod's reusable devices after allocating to a container.

    An init container adds its devices to the set. An app container or a sidecar removes its devices from the
    set, because it keeps running.

    Go: `pod_devices.go: addContainerAllocatedResources, removeContainerAllocatedResources`.
    """
    init_container = next((c for c in pod.init_containers if c.name == container.name), None)
    reusable = dict(state.devices_to_reuse.get(pod.uid, {}))
    for resource, info in state.pod_devices.get(pod.uid, {}).get(container.name, {}).items():
        previous = reusable.get(resource, frozenset())
        keeps_running = init_container is None or init_container.restartable
        reusable[resource] = previous - info.devices if keeps_running else previous | info.devices
    return replace(state, devices_to_reuse={**state.devices_to_reuse, pod.uid: reusable})


def _allocate_container_resources(
    state: DeviceManagerState,
    pod: Pod,
    container: Container,
    active_pods: Collection[Pod],
    affinity: int | None,
) -> Conversation[DeviceManagerState, AllocationDecision]:
    """Allocate each of the container's resources, stopping at the first error.

    We sort the resources by name, whereas Go's order is random. Only the container's limits are read, because a device
    request always equals its limit.

    After an error, the resources that were already allocated stay recorded until the rejected pod is no longer
    active. Those records are only in memory, because the checkpoint file is written only on success.

    Go: `manager.go: allocateContainerResources`.
    """
    decisions: list[DevicesToAllocate] = []
    skipped: list[str] = []
    freed_inactive = needs_checkpoint = False
    for resource, limit in sorted(container.limits.items()):
        if not is_device_plugin_resource(state, resource):
            skipped.append(resource)
            continue
        if not freed_inactive:
            state, freed_inactive = update_allocated_devices(state, active_pods), True
        request = DeviceRequest(pod.uid, container.name, resource, limit.value())
        reusable = state.devices_to_reuse.get(pod.uid, {}).get(resource, frozenset())
        state, decision = yield from devices_to_allocate(state, request, reusable, affinity)
        error = decision.error
        if decision.devices:
            state, error = yield from _allocate_from_plugin(state, request, decision.devices)
            needs_checkpoint = True
        decisions.append(replace(decision, error=error))
        if error is not None:
            return state, _make_decision(pod, container, error, decisions, skipped)
    if needs_checkpoint:
        state = write_checkpoint(state)
    return state, _make_decision(pod, container, None, decisions, skipped)


def _make_decision(
    pod: Pod, container: Container, error: str | None, decisions: list[DevicesToAllocate], skipped: list[str]
) -> AllocationDecision:
    return AllocationDecision(pod.uid, container.name, error, tuple(decisions), tuple(skipped))


def _allocate_from_plugin(
    state: DeviceManagerState, request: DeviceRequest, devices: Ids
) -> Conversation[DeviceManagerState, str | None]:
    """Call the plugin's Allocate with the chosen devices, and record the response. The call has no timeout.

    The result is an error message, or None on success.

    Go: the second half of the loop in `manager.go: allocateContainerResources`.
    """
    resource = request.resource
    endpoint = state.endpoint(resource)
    if endpoint is None:
        return _rebuild_allocated_devices(state), f"unknown Device Plugin {resource}"
    state, answer = yield from call_plugin(
        state, endpoint, "Allocate", AllocateRequest((tuple(sorted(devices)),)), AllocateResponse
    )
    if isinstance(answer, str):
        return _rebuild_allocated_devices(state), answer
    if not answer.container_responses:
        # v1.32 leaks the reserved devices here. FIX_LEAKED_ALLOCATION releases them.
        state = _rebuild_allocated_devices(state) if FIX_LEAKED_ALLOCATION in state.switches else state
        text = "&AllocateResponse{ContainerResponses:[]*ContainerAllocateResponse{},}"
        return state, f"no containers return in allocation response {text}"
    nodes = by_numa_node(state.all_devices.get(resource, {}), devices)
    info = DeviceAllocateInfo(nodes, answer.container_responses[0])
    records = insert(state.pod_devices, request.pod_uid, request.container, resource, info)
    return replace(state, pod_devices=records), None


def _rebuild_allocated_devices(state: DeviceManagerState) -> DeviceManagerState:
    """Rebuild `allocated_devices` from the allocation records.

    This releases any *reserved* devices, which were chosen for a container but never recorded as allocated to it.
    """
    return replace(state, allocated_devices=allocated_by(state.pod_devices))


def update_allocated_devices(state: DeviceManagerState, active_pods: Collection[Pod]) -> DeviceManagerState:
    """Free the devices of pods that are no longer active.

    Does nothing until the kubelet has received all of its pods (`state.sources_ready`), because the list of active
    pods may be incomplete before then.

    Go: `manager.go: UpdateAllocatedDevices`.
    """
    inactive = state.pod_devices.keys() - {pod.uid for pod in active_pods}
    if not state.sources_ready or not inactive:
        return state
    records = {uid: containers for uid, containers in state.pod_devices.items() if uid not in inactive}
    return _rebuild_allocated_devices(replace(state, pod_devices=records))


def get_device_run_container_options(
    state: DeviceManagerState,
    pod: Pod,
    container: Container,
    active_pods: Collection[Pod],
    affinity: int | None = None,
) -> Conversation[DeviceManagerState, DeviceRunContainerOptions | str | None]:
    """Prepare a container's devices, and return the options to pass to the container runtime.

    The result is None if the container has no devices, and an error message if something fails.

    Every time the container starts, the kubelet calls PreStartContainer on the plugins that require it. A badly timed
    kubelet restart can leave a resource without an allocation record. In that case, its devices are allocated now.

    Go: `manager.go: GetDeviceRunContainerOptions`.
    """
    allocate_again = False
    for resource, limit in sorted(container.limits.items()):
        if not is_device_plugin_resource(state, resource) or limit.value() == 0:
            continue
        state, error = yield from _pre_start_container(state, pod.uid, container.name, resource)
        if error is not None:
            return state, error
        is_active = any(p.uid == pod.uid for p in active_pods)
        held_devices = container_devices(state.pod_devices, pod.uid, container.name, resource)
        allocate_again |= is_active and held_devices is None
    if allocate_again:
        state, decision = yield from allocate(state, pod, container, active_pods, affinity)
        if decision.error is not None:
            return state, decision.error
    return state, device_run_container_options(state.pod_devices, pod.uid, container.name)


def _pre_start_container(
    state: DeviceManagerState, pod_uid: str, container: str, resource: str
) -> Conversation[DeviceManagerState, str | None]:
    """Call PreStartContainer if the plugin requires it. Go: `manager.go: callPreStartContainerIfNeeded`."""
    endpoint = state.endpoint(resource)
    if endpoint is None:
        return state, f"endpoint not found in cache for a registered resource: {resource}"
    if endpoint.options is None or not endpoint.options.pre_start_required:
        return state, None
    devices = container_devices(state.pod_devices, pod_uid, container, resource)
    if devices is None:
        return state, (
            f"no devices found allocated in local cache for pod {pod_uid}, "
            f"container {container}, resource {resource}"
        )
    request = PreStartContainerRequest(tuple(sorted(devices)))
    state, answer = yield from call_plugin(
        state, endpoint, "PreStartContainer", request, Empty, PRE_START_CONTAINER_TIMEOUT
    )
    error = f"device plugin PreStartContainer rpc failed with err: {answer}"
    return state, error if isinstance(answer, str) else None


def restart(
    checkpoint: str | None,
    now: float,
    running: Mapping[str, Ids] | None = None,
    switches: Ids = frozenset(),
) -> DeviceManagerState:
    """Build the state of a kubelet that has just started, from its checkpoint file.

    `checkpoint` is the file's content, or None if there is no file. Kubernetes accepts files with invalid
    UTF-8, so decode the bytes with `errors="surrogateescape"`. `running` holds the containers that the runtime
    reports as running, by pod UID.

    Each resource in the file starts with no devices. Its plugin counts as stopped until it registers again, and the
    five-minute grace period starts at `now`. If the plugin doesn't register in that time, the resource is removed.

    If the file can't be parsed, the device manager starts empty and the state's `read_error` says why. The file
    itself is left alone until the next write.

    Go: `manager.go: Start`.
    """
    state = DeviceManagerState(
        running=running or {}, sources_ready=False, checkpoint=checkpoint, switches=switches
    )
    records, registered, error = read_checkpoint(checkpoint)
    stopped = {
        -1 - i: replace(transition(Endpoint(resource, "", "absent"), "kubelet restarts"), stop_time=now)
        for i, resource in enumerate(sorted(registered))
    }
    return replace(
        state,
        pod_devices=records,
        allocated_devices=allocated_by(records),
        healthy_devices=dict.fromkeys(registered, frozenset()),
        unhealthy_devices=dict.fromkeys(registered, frozenset()),
        connections=stopped,
        endpoints={endpoint.resource: client for client, endpoint in stopped.items()},
        read_error=error,
    )


def sources_ready(state: DeviceManagerState) -> DeviceManagerState:
    """Record that the kubelet has received all of its pods, so that it can free the devices of inactive pods."""
    return replace(state, sources_ready=True)
