"""The kubelet's PodResources API (v1), which reports the devices, CPUs, and memory assigned to each container.

The API also reports the node's allocatable resources. Monitoring agents and topology exporters depend on it.

Source: `pkg/kubelet/apis/podresources/server_v1.go`, `pkg/kubelet/cm/container_manager_linux.go`.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING

from kubedev.api.messages import Device, RpcError
from kubedev.api.objects import Container, Pod
from kubedev.api.podresources import (
    AllocatableResourcesRequest,
    AllocatableResourcesResponse,
    ClaimResource,
    ContainerDevices,
    ContainerMemory,
    ContainerResources,
    DynamicResource,
    GetPodResourcesRequest,
    GetPodResourcesResponse,
    ListPodResourcesRequest,
    ListPodResourcesResponse,
    PodResources,
    PodResourcesAnswer,
    PodResourcesRequest,
)
from kubedev.api.versions import POD_RESOURCES_ACTIVE_PODS, POD_RESOURCES_CLAIMS, POD_RESOURCES_GET
from kubedev.core.device_manager import update_allocated_devices
from kubedev.core.device_state import DeviceManagerState, get_allocatable_devices, get_devices
from kubedev.deviceplugin.dra_driver import prepare_devices
from kubedev.kubelet.memory.memory_state import Block
from kubedev.kubelet.pods import PodRecord

if TYPE_CHECKING:
    from kubedev.kubelet.kubelet_state import KubeletState

__all__ = ["get_allocatable_resources", "handle_request"]


def handle_request(
    state: "KubeletState", request: PodResourcesRequest
) -> "tuple[KubeletState, PodResourcesAnswer]":
    """Handle a PodResources request, and return the new state and the response.

    A List request makes the device manager release the devices of pods that have finished or were deleted. No other
    request changes the state. A Get request returns an error unless the KubeletPodResourcesGet feature gate is on.

    kubedev sorts the devices and CPUs in a response, whereas a real kubelet returns them in random order.
    """
    match request:
        case ListPodResourcesRequest():
            devices = update_allocated_devices(state.devices, state.active_pods())
            state = replace(state, devices=devices)
            only_active = POD_RESOURCES_ACTIVE_PODS in state.config.all_switches
            listed = (record for record in _existing_pods(state) if record.active or not only_active)
            pods = tuple(_pod_resources(state, record.pod) for record in listed)
            return state, ListPodResourcesResponse(pods)
        case GetPodResourcesRequest(name, namespace):
            return state, _get_pod(state, name, namespace)
        case AllocatableResourcesRequest():
            cpus = state.cpus.policy.assignable if state.cpus.policy else ()
            return state, get_allocatable_resources(state.devices, cpus, state.memory.allocatable)


def get_allocatable_resources(
    devices: DeviceManagerState, cpus: Iterable[int], memory: Iterable[Block]
) -> AllocatableResourcesResponse:
    """Return the allocatable devices, CPUs, and memory. Go: `server_v1.go: GetAllocatableResources`."""
    return AllocatableResourcesResponse(
        _devices(get_allocatable_devices(devices)), tuple(sorted(cpus)), tuple(map(_memory, memory))
    )


def _existing_pods(state: "KubeletState") -> Iterator[PodRecord]:
    """Return the pods that still exist in the API server. Go: `pkg/kubelet/pod/pod_manager.go: GetPods`."""
    return (record for record in state.pods.values() if not record.removed)


def _get_pod(state: "KubeletState", name: str, namespace: str) -> PodResourcesAnswer:
    if POD_RESOURCES_GET not in state.config.all_switches:
        return RpcError("Unknown", "PodResources API Get method disabled")
    for record in _existing_pods(state):
        if (record.pod.name, record.pod.namespace) == (name, namespace):
            return GetPodResourcesResponse(_pod_resources(state, record.pod))
    return RpcError("Unknown", f"pod {name} in namespace {namespace} not found")


def _pod_resources(state: "KubeletState", pod: Pod) -> PodResources:
    sidecars = [c for c in pod.init_containers if c.restartable]
    if not dict(state.config.feature_gates).get("SidecarContainers", True):
        sidecars = []
    containers = tuple(_container_resources(state, pod, c) for c in (*sidecars, *pod.containers))
    return PodResources(pod.name, pod.namespace, containers)


def _container_resources(state: "KubeletState", pod: Pod, container: Container) -> ContainerResources:
    """Return the devices, CPUs, memory, and claims of one container. Go: `getContainerResources`."""
    cpus = state.cpus.assigned(pod.uid, container.name) or ()
    return ContainerResources(
        container.name,
        _devices(get_devices(state.devices, pod.uid, container.name)),
        tuple(sorted(cpus)),
        tuple(map(_memory, state.memory.blocks(pod.uid, container.name) or ())),
        tuple(_claims(state, pod, container)) if POD_RESOURCES_CLAIMS in state.config.all_switches else (),
    )


def _claims(state: "KubeletState", pod: Pod, container: Container) -> Iterator[DynamicResource]:
    """Yield each prepared claim that a container uses, with all of its devices. Go: `GetDynamicResources`."""
    claims = dict(state.pods[pod.uid].claims)
    for name, _ in container.claims:
        claim = claims.get(name)
        if claim is None or claim.allocation is None:
            continue
        devices = tuple(
            ClaimResource(
                device.driver, device.pool, device.device, prepare_devices(device.driver, name, [device])[0]
            )
            for device in claim.allocation.devices
            if device.driver in state.drivers
        )
        yield DynamicResource(claim.name, claim.namespace, devices)


def _devices(resources: Mapping[str, Mapping[str, Device]]) -> tuple[ContainerDevices, ...]:
    """Return one entry for each NUMA node of each device.

    A device without topology information gets a single entry. If a device has topology information but its list of NUMA
    nodes is empty, the device is left out, as it is in a real kubelet.

    Source: `container_manager.go: containerDevicesFromResourceDeviceInstances`.
    """
    return tuple(
        ContainerDevices(resource, (id_,), None if node is None else (node,))
        for resource, devices in sorted(resources.items())
        for id_, device in sorted(devices.items())
        for node in ((None,) if device.numa_nodes is None else device.numa_nodes)
    )


def _memory(block: Block) -> ContainerMemory:
    return ContainerMemory(block.type, block.size, block.numa_affinity)
