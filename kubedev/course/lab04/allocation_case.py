"""A short way to write a GPU allocation problem for lab 04, and to see which GPUs the simulated kubelet picks.

For example, `AllocationCase(2, in_use=["d0"])` requests two GPUs on a node where the GPU d0 is already taken.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from kubedev.api.messages import (
    HEALTHY,
    UNHEALTHY,
    Answer,
    Device,
    PreferredAllocationResponse,
    RpcError,
    run_to_completion,
)
from kubedev.core.allocation import DeviceRequest, DevicesToAllocate, devices_to_allocate
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.list_and_watch import with_plugin
from kubedev.core.plugin import make_devices
from kubedev.course.pod_manifest import GPU
from kubedev.views.diagrams.allocation import draw_allocation
from kubedev.views.drawing import Diagram

__all__ = ["AllocationCase"]


@dataclass(frozen=True)
class AllocationCase:
    """A request for GPUs, and everything that the kubelet's choice depends on.

    `needed` is the number of GPUs requested, and `affinity` is a bit mask of NUMA nodes. `reusable` lists the GPUs that
    the pod's init containers had, and `no_topology` lists those that report no NUMA node.

    `preferred` is the plugin's response to GetPreferredAllocation. If `preference_fails` is true, that call returns an
    error instead. If neither is set, the plugin doesn't support the call.
    """

    needed: int
    affinity: int | None = None
    devices: Sequence[Device] = make_devices(8, numa=2)
    in_use: Collection[str] = ()
    unhealthy: Collection[str] = ()
    reusable: Collection[str] = ()
    no_topology: Collection[str] = ()
    preferred: Collection[str] = ()
    preference_fails: bool = False

    def state(self) -> DeviceManagerState:
        """Return the device manager's state before the request."""
        listed = [
            Device(
                device.id,
                UNHEALTHY if device.id in self.unhealthy else HEALTHY,
                None if device.id in self.no_topology else device.numa_nodes,
            )
            for device in self.devices
        ]
        state = with_plugin(
            DeviceManagerState(), GPU, listed, preferred=bool(self.preferred) or self.preference_fails
        )
        return replace(state, allocated_devices={GPU: frozenset((*self.in_use, *self.reusable))})

    def decide(self) -> DevicesToAllocate:
        """Return the kubelet's decision."""
        answer: Answer = PreferredAllocationResponse((tuple(sorted(self.preferred)),))
        if self.preference_fails:
            answer = RpcError("Unknown", "the GPU driver is not responding")
        request = DeviceRequest("trainer", "main", GPU, self.needed)
        conversation = devices_to_allocate(self.state(), request, frozenset(self.reusable), self.affinity)
        return run_to_completion(conversation, lambda _call: answer)[1]

    def draw(self) -> Diagram:
        """Draw the kubelet's decision."""
        return draw_allocation(self.decide(), self.state(), self.affinity, pod="trainer")
