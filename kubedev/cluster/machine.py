"""An immutable model of a single machine with NUMA nodes, for experimenting with pod admission.

It uses the same kubelet code as a full cluster (`kubedev.kubelet`), but it is quicker to set up. Device plugins don't
have to register, and you can mark devices as in use without admitting a pod. Every change returns a new `Machine`.

Resources are given by their short names, such as `gpu` for `example.com/gpu`.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import reduce
from typing import Self

from kubedev.api.defaults import default_pod
from kubedev.api.messages import (
    UNHEALTHY,
    AllocateRequest,
    AllocateResponse,
    Answer,
    Call,
    ContainerAllocateResponse,
    Device,
    run_to_completion,
)
from kubedev.api.names import CPU, MEMORY
from kubedev.api.objects import Container, Node, Pod
from kubedev.api.quantity import Quantity
from kubedev.core import device_manager
from kubedev.core.allocation import DevicesToAllocate
from kubedev.core.checkpoint import checkpoint_text
from kubedev.core.device_manager import AllocationDecision
from kubedev.core.device_state import (
    DeviceAllocateInfo,
    Ids,
    allocated_by,
    by_numa_node,
    container_devices,
    insert,
)
from kubedev.core.holdings import who_holds
from kubedev.core.list_and_watch import list_and_watch, with_plugin
from kubedev.core.plugin import make_devices
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.cpu.cpu_topology import CPUTopology
from kubedev.kubelet.kubelet_state import KubeletState, new_kubelet
from kubedev.kubelet.pods import Phase, PodRecord
from kubedev.kubelet.topology.hints import ResourceHints
from kubedev.kubelet.topology.merge import NUMAInfo
from kubedev.kubelet.topology.providers import PROVIDERS
from kubedev.kubelet.topology.topology import (
    BEST_EFFORT,
    NONE,
    RESTRICTED,
    SINGLE_NUMA_NODE,
    PolicyDecision,
    TopologyAdmission,
    TopologyManager,
    admit,
    align,
)

__all__ = ["GPU", "POLICIES", "Machine", "devices_on", "full_resource_name", "pod_requesting"]

POLICIES = (NONE, BEST_EFFORT, RESTRICTED, SINGLE_NUMA_NODE)

GPU = "example.com/gpu"

Nodes = int | tuple[int, ...] | None


def devices_on(nodes: Nodes, ids: str) -> tuple[Device, ...]:
    """Create devices on the given NUMA nodes from a string of IDs.

    Examples are `devices_on(0, "a0 a1")` and `devices_on((0, 1), "x")`. If `nodes` is None, the devices have no
    topology information.
    """
    return tuple(Device(id_, numa_nodes=(nodes,) if isinstance(nodes, int) else nodes) for id_ in ids.split())


def full_resource_name(short: str) -> str:
    """Expand a short resource name. For example, `gpu` becomes `example.com/gpu`. `cpu` and `memory` don't change."""
    return short if short in (CPU, MEMORY) else f"example.com/{short}"


def pod_requesting(name: str, *containers: Mapping[str, int]) -> Pod:
    """Create a pod with one container (c1, c2, ...) for each mapping of short resource names to amounts.

    Memory is in GiB. A container that requests CPUs also requests memory, because only a pod in the Guaranteed QoS
    class gets CPUs to itself.
    """
    return Pod(
        name, uid=name, containers=tuple(_container(i, requests) for i, requests in enumerate(containers, 1))
    )


def _container(number: int, requests: Mapping[str, int]) -> Container:
    amounts = {full_resource_name(short): Quantity.of(count) for short, count in requests.items() if count}
    if CPU in amounts:
        amounts[MEMORY] = Quantity.parse(f"{requests.get(MEMORY, 1)}Gi")
    return Container(f"c{number}", requests=amounts, limits=amounts)


@dataclass(frozen=True, slots=True)
class Machine:
    """A machine and the state of its kubelet."""

    kubelet: KubeletState

    @classmethod
    def of(cls, nodes: int = 2, cpus: int = 0, **devices: Sequence[Device] | int) -> Self:
        """Create a machine. `nodes` is the number of NUMA nodes, and `cpus` is the number of CPUs on each.

        Each keyword argument names a resource. Its value is a list of devices, or a number of devices to spread
        evenly over the NUMA nodes, as in `Machine.of(2, gpu=4)`. If the machine has CPUs, the CPU manager uses the
        static policy and CPU 0 is reserved for the system.
        """
        config = KubeletConfig(
            NUMAInfo(tuple(range(nodes))),
            cpu_manager_policy="static" if cpus else "none",
            cpu_topology=CPUTopology.regular(sockets=nodes, cores=cpus, threads=1) if cpus else None,
            system_reserved=(("cpu", "1"),),
        )
        machine = cls.set_up(config)
        for short, listed in devices.items():
            machine = machine.listed(
                short, make_devices(listed, nodes) if isinstance(listed, int) else listed
            )
        return machine

    @classmethod
    def set_up(cls, config: KubeletConfig) -> Self:
        """Create a machine from a kubelet configuration.

        Raises ValueError with Kubernetes' message if the configuration is invalid.
        """
        return cls(new_kubelet(Node("numa-node"), "", config))

    # Changes

    def listed(self, short: str, devices: Sequence[Device]) -> Self:
        """Return the machine after the plugin for a resource has sent this device list."""
        name = full_resource_name(short)
        state = with_plugin(self.kubelet.devices, name, devices)
        return replace(self, kubelet=replace(self.kubelet, devices=state))

    def moved(self, id_: str, nodes: Nodes) -> Self:
        """Return the machine after the plugin has reported that a device is now on the given NUMA nodes."""
        (moved_device,) = devices_on(nodes, id_)
        return self._change_device(id_, lambda device: replace(device, numa_nodes=moved_device.numa_nodes))

    def unhealthy(self, id_: str) -> Self:
        """Return the machine after a device has become unhealthy."""
        return self._change_device(id_, lambda device: replace(device, health=UNHEALTHY))

    def without(self, id_: str) -> Self:
        """Return the machine after the plugin has removed a device from its list."""
        return self._change_device(id_, lambda device: None)

    def after(self, *pods: Pod) -> Self:
        """Return the machine after the kubelet has admitted or rejected each of these pods, in order."""
        return reduce(lambda machine, pod: machine.admit(pod)[0], pods, self)

    def restarted(
        self,
        config: KubeletConfig | None = None,
        *,
        runs: bool = True,
        sources_ready: bool = False,
        cpu_file: str | None = None,
    ) -> Self:
        """Return the machine just after a kubelet restart, before any plugin has registered or any pod has arrived.

        The kubelet reads the checkpoints of the device, CPU and memory managers. Regular containers and sidecars keep
        running, unless `runs` is false, which simulates a reboot. `config` replaces the kubelet's configuration, and
        `cpu_file` replaces the CPU manager's checkpoint. If `sources_ready` is true, the kubelet believes that it has
        received all of its pods, so it may free the devices of any other pod.

        Raises ValueError with Kubernetes' message if the kubelet fails to start.
        """
        old = self.kubelet
        new = new_kubelet(old.node, "", config or old.config)
        running = {
            pod.uid: frozenset(
                c.name for c in (*pod.containers, *(c for c in pod.init_containers if c.restartable))
            )
            for pod in self.pods
        }
        devices = device_manager.restart(
            checkpoint_text(old.devices), 0.0, running if runs else {}, new.devices.switches
        )
        devices = device_manager.sources_ready(devices) if sources_ready else devices
        cpus = new.config.cpus(old.cpus.checkpoint if cpu_file is None else cpu_file)
        memory = new.config.memory(old.memory.checkpoint)
        return type(self)(replace(new, devices=devices, cpus=cpus, memory=memory))

    def taken(self, ids: str, by: str = "web") -> Self:
        """Return the machine after allocating devices to a running pod.

        `ids` holds the device IDs, separated by spaces, and `by` is the pod's name.
        """
        state = self.kubelet.devices
        for id_ in ids.split():
            name, _ = self._find(id_)
            held_ids = container_devices(state.pod_devices, by, by, name) or frozenset()
            nodes = by_numa_node(state.all_devices[name], held_ids | {id_})
            info = DeviceAllocateInfo(nodes, ContainerAllocateResponse())
            state = replace(state, pod_devices=insert(state.pod_devices, by, by, name, info))
        state = replace(state, allocated_devices=allocated_by(state.pod_devices))
        return replace(
            self, kubelet=_with_pod(replace(self.kubelet, devices=state), _running_pod(by), "Running")
        )

    def cpus_taken(self, cpus: Sequence[int], by: str = "web") -> Self:
        """Return the machine after assigning these CPUs exclusively to a running pod. `by` is the pod's name."""
        old, exclusive = self.kubelet.cpus, frozenset(cpus)
        assigned = {**old.assignments, by: {by: exclusive}}
        state = replace(old, default=old.default - exclusive, assignments=assigned)
        return replace(
            self, kubelet=_with_pod(replace(self.kubelet, cpus=state), _running_pod(by), "Running")
        )

    # Queries

    @property
    def devices(self) -> dict[str, Device]:
        """The devices of all resources, by ID."""
        return {id_: d for listed in self.kubelet.devices.all_devices.values() for id_, d in listed.items()}

    @property
    def owners(self) -> dict[str, str]:
        """The UID of the pod that holds each allocated device, by device ID."""
        return {holding.device: holding.pod_uid for holding in who_holds(self.kubelet.devices)}

    @property
    def pods(self) -> tuple[Pod, ...]:
        """The running pods."""
        return tuple(record.pod for record in self.kubelet.pods.values() if record.phase == "Running")

    def reusable(self) -> dict[str, Ids]:
        """Return the GPUs that each pod's next container can reuse, by pod UID. Go: `devicesToReuse`."""
        reusable = self.kubelet.devices.devices_to_reuse
        return {uid: resources.get(GPU, frozenset()) for uid, resources in reusable.items()}

    def held_by(self, pod: str) -> tuple[str, ...]:
        """Return the IDs of the devices that are allocated to a pod."""
        return tuple(sorted(id_ for id_, owner in self.owners.items() if owner == pod))

    def hints(self, **asked: int) -> tuple[ResourceHints, ...]:
        """Return each resource's topology hints for one container, as in `machine.hints(gpu=2, cpu=4)`.

        A hint is a set of NUMA nodes that could satisfy the request for that resource.
        """
        pod = pod_requesting("new", asked)
        state, all_hints = _with_pod(self.kubelet, pod, "Admitting"), list[ResourceHints]()
        for provider in PROVIDERS:
            state, answer = provider.get_topology_hints(state, pod, pod.containers[0])
            all_hints += answer.values()
        return tuple(all_hints)

    def manager(self, policy: str = "", scope: str = "", **options: str) -> TopologyManager:
        """Return the kubelet's topology manager, optionally with other settings. Raises ValueError for bad ones."""
        config = self.kubelet.config
        return replace(
            config,
            topology_manager_policy=policy or config.topology_manager_policy,
            topology_manager_scope=scope or config.topology_manager_scope,
            topology_manager_policy_options=(*config.topology_manager_policy_options, *options.items()),
        ).topology()

    def decide(self, policy: str, **asked: int) -> PolicyDecision:
        """Return a topology policy's decision for one container with these requests."""
        pod = pod_requesting("new", asked)
        state = _with_pod(self.kubelet, pod, "Admitting")
        return align(self.manager(policy), state, pod, pod.containers[0], PROVIDERS)[1].decision

    def admit(self, pod: Pod, policy: str = "", scope: str = "") -> tuple[Self, TopologyAdmission]:
        """Run the topology manager's admission for a pod, and return the new machine and the decisions.

        The pod gets the API server's defaults first. `policy` and `scope` override the kubelet's settings.
        """
        pod, manager = default_pod(pod), self.manager(policy, scope)
        state = _with_pod(self.kubelet, pod, "Admitting")
        state, admission = run_to_completion(admit(manager, state, pod, PROVIDERS), _accept_allocate)
        return type(self)(_with_pod(state, pod, "Failed" if admission.refusal else "Running")), admission

    def refusal(self, pod: Pod) -> str:
        """Return the message with which the kubelet would reject a pod, or "" if it would admit the pod."""
        refusal = self.admit(pod)[1].refusal
        return refusal.message if refusal else ""

    def device_decisions(self, pod: Pod) -> dict[str, DevicesToAllocate]:
        """Return how the kubelet would choose each container's GPUs, up to the first container that fails."""
        decisions = [
            a.decision for a in self.admit(pod)[1].allocations if isinstance(a.decision, AllocationDecision)
        ]
        return {
            d.container: decision
            for d in decisions
            for decision in d.decisions
            if decision.request.resource == GPU
        }

    # Helpers

    def _find(self, id_: str) -> tuple[str, Device]:
        for name, listed in self.kubelet.devices.all_devices.items():
            if id_ in listed:
                return name, listed[id_]
        raise ValueError(f"expected one of the devices {', '.join(self.devices)}, got {id_!r}")

    def _change_device(self, id_: str, change: Callable[[Device], Device | None]) -> Self:
        name, device = self._find(id_)
        listed = {**self.kubelet.devices.all_devices[name], id_: change(device)}
        state = list_and_watch(self.kubelet.devices, name, [d for d in listed.values() if d is not None])
        return replace(self, kubelet=replace(self.kubelet, devices=state))


def _running_pod(name: str) -> Pod:
    return Pod(name, uid=name, containers=(Container(name),))


def _with_pod(state: KubeletState, pod: Pod, phase: Phase) -> KubeletState:
    return replace(state, pods={**state.pods, pod.uid: PodRecord(pod, phase)})


def _accept_allocate(call: Call) -> Answer:
    """Respond like a plugin that accepts every Allocate call. A Machine makes no other calls to its plugins."""
    assert isinstance(call.request, AllocateRequest)
    return AllocateResponse(tuple(ContainerAllocateResponse() for _ in call.request.container_requests))
