"""Adapters that let the Topology Manager use the device, CPU, and memory managers as hint providers.

Each adapter takes its manager's state out of the kubelet's state, calls the manager, and puts the new state back.

A *hint* names a set of NUMA nodes that could satisfy a request. A *hint provider* reports the hints for its resource,
and later allocates that resource. Each `allocate` method returns a *conversation*, which is a generator that yields
calls to device plugins and receives their answers.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeVar

from kubedev.api.immutable import replace
from kubedev.api.messages import Conversation
from kubedev.api.objects import Container, Pod
from kubedev.core import device_manager
from kubedev.core.device_state import DeviceManagerState
from kubedev.kubelet.cpu import cpu_hints, cpu_manager
from kubedev.kubelet.kubelet_state import KubeletState
from kubedev.kubelet.memory import memory_hints, memory_manager
from kubedev.kubelet.topology import device_provider
from kubedev.kubelet.topology.hints import ResourceHints, TopologyHint
from kubedev.kubelet.topology.topology import Allocated, HintProvider, Refusal

__all__ = ["PROVIDERS", "CPUProvider", "DeviceProvider", "MemoryProvider", "lift_to_kubelet_state"]

R = TypeVar("R")


def lift_to_kubelet_state(
    state: KubeletState, conversation: Conversation[DeviceManagerState, R]
) -> Conversation[KubeletState, R]:
    """Wrap a device manager conversation so that it yields and receives the kubelet's entire state."""
    try:
        devices, call = next(conversation)
        while True:
            state, answer = yield replace(state, devices=devices), call
            devices, call = conversation.send((state.devices, answer))
    except StopIteration as done:
        devices, result = done.value
        return replace(state, devices=devices), result


@dataclass(frozen=True, slots=True)
class DeviceProvider:
    """The device manager as a hint provider."""

    name: str = "devices"

    def get_topology_hints(
        self, state: KubeletState, pod: Pod, container: Container
    ) -> tuple[KubeletState, Mapping[str, ResourceHints]]:
        """Return the hints for a container's devices."""
        devices, hints = device_provider.get_topology_hints(
            state.devices, pod, container, state.active_pods(), state.topology.numa.nodes
        )
        return replace(state, devices=devices), hints

    def get_pod_topology_hints(
        self, state: KubeletState, pod: Pod
    ) -> tuple[KubeletState, Mapping[str, ResourceHints]]:
        """Return the hints for a whole pod's devices."""
        devices, hints = device_provider.get_pod_topology_hints(
            state.devices, pod, state.active_pods(), state.topology.numa.nodes
        )
        return replace(state, devices=devices), hints

    def allocate(
        self, state: KubeletState, pod: Pod, container: Container, affinity: TopologyHint
    ) -> Conversation[KubeletState, Allocated]:
        """Choose devices and call Allocate."""
        conversation = device_manager.allocate(
            state.devices, pod, container, state.active_pods(), affinity.numa_node_affinity
        )
        state, decision = yield from lift_to_kubelet_state(state, conversation)
        return state, Allocated(decision, Refusal.unexpected(decision.error) if decision.error else None)


@dataclass(frozen=True, slots=True)
class CPUProvider:
    """The CPU Manager as a hint provider."""

    name: str = "cpus"

    def get_topology_hints(
        self, state: KubeletState, pod: Pod, container: Container
    ) -> tuple[KubeletState, Mapping[str, ResourceHints]]:
        """Return the hints for a container's exclusive CPUs."""
        state = _without_stale_cpus(state)
        return state, cpu_hints.get_topology_hints(state.cpus, pod, container)

    def get_pod_topology_hints(
        self, state: KubeletState, pod: Pod
    ) -> tuple[KubeletState, Mapping[str, ResourceHints]]:
        """Return the hints for a whole pod's exclusive CPUs."""
        state = _without_stale_cpus(state)
        return state, cpu_hints.get_pod_topology_hints(state.cpus, pod)

    def allocate(
        self, state: KubeletState, pod: Pod, container: Container, affinity: TopologyHint
    ) -> Conversation[KubeletState, Allocated]:
        """Assign exclusive CPUs. This needs no plugin, so the conversation makes no calls."""
        yield from ()
        state = _without_stale_cpus(state)
        cpus, decision = cpu_manager.allocate(state.cpus, pod, container, affinity.numa_node_affinity)
        return replace(state, cpus=cpus), Allocated(decision, decision.refusal)


def _without_stale_cpus(state: KubeletState) -> KubeletState:
    """Release the CPUs of pods that are no longer active, unless a restarted kubelet is still receiving its pods."""
    if not state.devices.sources_ready:
        return state
    return replace(state, cpus=cpu_manager.remove_stale_state(state.cpus, state.active_pods()))


@dataclass(frozen=True, slots=True)
class MemoryProvider:
    """The Memory Manager as a hint provider."""

    name: str = "memory"

    def get_topology_hints(
        self, state: KubeletState, pod: Pod, container: Container
    ) -> tuple[KubeletState, Mapping[str, ResourceHints]]:
        """Return the hints for a container's memory."""
        state = _without_stale_memory(state)
        return state, memory_hints.get_topology_hints(state.memory, pod, container) or {}

    def get_pod_topology_hints(
        self, state: KubeletState, pod: Pod
    ) -> tuple[KubeletState, Mapping[str, ResourceHints]]:
        """Return the hints for a whole pod's memory."""
        state = _without_stale_memory(state)
        return state, memory_hints.get_pod_topology_hints(state.memory, pod) or {}

    def allocate(
        self, state: KubeletState, pod: Pod, container: Container, affinity: TopologyHint
    ) -> Conversation[KubeletState, Allocated]:
        """Pin memory to NUMA nodes. This needs no plugin, so the conversation makes no calls."""
        yield from ()
        state = _without_stale_memory(state)
        memory, decision = memory_manager.allocate(state.memory, pod, container, affinity)
        return replace(state, memory=memory), Allocated(decision, decision.refusal)


def _without_stale_memory(state: KubeletState) -> KubeletState:
    """Release the memory of pods that are no longer active, unless a restarted kubelet is still receiving its pods."""
    if not state.devices.sources_ready:
        return state
    return replace(state, memory=memory_manager.remove_stale_state(state.memory, state.active_pods()))


PROVIDERS: tuple[HintProvider[KubeletState], ...] = (DeviceProvider(), CPUProvider(), MemoryProvider())
"""The hint providers, in the order that the Topology Manager calls them."""
