"""A machine with NUMA nodes as a value: change it, and ask its kubelet where a pod could go.

The kubelet in it is the whole one of `kubedev.kubelet`; only the time before is left out: plugins are connected,
and devices that are taken were taken somehow. Every change returns a new machine.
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

__all__ = ["GPU", "POLICIES", "Machine", "full_name", "on", "pod_asking"]

POLICIES = (NONE, BEST_EFFORT, RESTRICTED, SINGLE_NUMA_NODE)

GPU = "example.com/gpu"

Nodes = int | tuple[int, ...] | None


def on(nodes: Nodes, ids: str) -> tuple[Device, ...]:
    """Devices by their names, all at one place: `on(0, "a0 a1")`, `on((0, 1), "x")`; None: without topology."""
    return tuple(Device(id_, numa_nodes=(nodes,) if isinstance(nodes, int) else nodes) for id_ in ids.split())


def full_name(short: str) -> str:
    """A resource by its short name: `gpu` is example.com/gpu."""
    return short if short in (CPU, MEMORY) else f"example.com/{short}"


def pod_asking(name: str, *containers: Mapping[str, int]) -> Pod:
    """A pod with a container (c1, c2, ...) for each mapping of short names to numbers; of memory it is GiB.

    One that asks for CPUs asks for memory as well, so that it is Guaranteed and its CPUs are its own.
    """
    return Pod(
        name, uid=name, containers=tuple(_container(i, asked) for i, asked in enumerate(containers, 1))
    )


def _container(number: int, asked: Mapping[str, int]) -> Container:
    amounts = {full_name(short): Quantity.of(count) for short, count in asked.items() if count}
    if CPU in amounts:
        amounts[MEMORY] = Quantity.parse(f"{asked.get(MEMORY, 1)}Gi")
    return Container(f"c{number}", requests=amounts, limits=amounts)


@dataclass(frozen=True, slots=True)
class Machine:
    """The machine, and the kubelet on it."""

    kubelet: KubeletState

    @classmethod
    def of(cls, nodes: int = 2, cpus: int = 0, **devices: Sequence[Device] | int) -> Self:
        """A machine with so many NUMA nodes, `cpus` on each, and devices by the short name of their resource; a number
        of them is spread evenly.

        With CPUs the kubelet's CPU manager has the static policy, and CPU 0 is reserved for the system.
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
        """A machine whose kubelet starts with these settings; ValueError with Kubernetes' text where it does not."""
        return cls(new_kubelet(Node("numa-node"), "", config))

    # What can be changed

    def listed(self, short: str, devices: Sequence[Device]) -> Self:
        """The machine after a resource's plugin has sent this list."""
        name = full_name(short)
        state = with_plugin(self.kubelet.devices, name, devices)
        return replace(self, kubelet=replace(self.kubelet, devices=state))

    def moved(self, id_: str, nodes: Nodes) -> Self:
        """The machine after the plugin has said that a device is on these NUMA nodes."""
        (there,) = on(nodes, id_)
        return self._with(id_, lambda device: replace(device, numa_nodes=there.numa_nodes))

    def unhealthy(self, id_: str) -> Self:
        """The machine after a device has turned unhealthy."""
        return self._with(id_, lambda device: replace(device, health=UNHEALTHY))

    def without(self, id_: str) -> Self:
        """The machine after the plugin has left a device out of its list."""
        return self._with(id_, lambda device: None)

    def after(self, *pods: Pod) -> Self:
        """The machine after these pods have come, one after another, admitted or not."""
        return reduce(lambda machine, pod: machine.admit(pod)[0], pods, self)

    def restarted(
        self,
        config: KubeletConfig | None = None,
        *,
        runs: bool = True,
        sources_ready: bool = False,
        cpu_file: str | None = None,
    ) -> Self:
        """The machine after a restart of its kubelet, which finds its three state files, no plugin, and no pod yet.

        Containers and sidecars run on; without `runs` the machine itself has started again. `config` are new settings,
        `cpu_file` is another text for the CPU manager's file. ValueError with Kubernetes' text where it does not start.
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
        """The machine on which a running pod holds these devices too."""
        state = self.kubelet.devices
        for id_ in ids.split():
            name, _ = self._find(id_)
            held = container_devices(state.pod_devices, by, by, name) or frozenset()
            nodes = by_numa_node(state.all_devices[name], held | {id_})
            info = DeviceAllocateInfo(nodes, ContainerAllocateResponse())
            state = replace(state, pod_devices=insert(state.pod_devices, by, by, name, info))
        state = replace(state, allocated_devices=allocated_by(state.pod_devices))
        return replace(self, kubelet=_with_pod(replace(self.kubelet, devices=state), _holder(by), "Running"))

    def cpus_taken(self, cpus: Sequence[int], by: str = "web") -> Self:
        """The machine on which a running pod has these CPUs for itself."""
        old, own = self.kubelet.cpus, frozenset(cpus)
        assigned = {**old.assignments, by: {by: own}}
        state = replace(old, default=old.default - own, assignments=assigned)
        return replace(self, kubelet=_with_pod(replace(self.kubelet, cpus=state), _holder(by), "Running"))

    # What it answers

    @property
    def devices(self) -> dict[str, Device]:
        """All devices by id, of every resource."""
        return {id_: d for listed in self.kubelet.devices.all_devices.values() for id_, d in listed.items()}

    @property
    def owners(self) -> dict[str, str]:
        """The pods that hold devices, by the device's id."""
        return {holding.device: holding.pod_uid for holding in who_holds(self.kubelet.devices)}

    @property
    def pods(self) -> tuple[Pod, ...]:
        """The pods that run."""
        return tuple(record.pod for record in self.kubelet.pods.values() if record.phase == "Running")

    def reusable(self) -> dict[str, Ids]:
        """The GPUs that the kubelet keeps for a pod's next container, by the pod: its `devicesToReuse`."""
        kept = self.kubelet.devices.devices_to_reuse
        return {uid: resources.get(GPU, frozenset()) for uid, resources in kept.items()}

    def held_by(self, pod: str) -> tuple[str, ...]:
        """The devices that a pod holds."""
        return tuple(sorted(id_ for id_, owner in self.owners.items() if owner == pod))

    def hints(self, **asked: int) -> tuple[ResourceHints, ...]:
        """What each resource answers to a container that asks for so many: `machine.hints(gpu=2, cpu=4)`."""
        pod = pod_asking("new", asked)
        state, found = _with_pod(self.kubelet, pod, "Admitting"), list[ResourceHints]()
        for provider in PROVIDERS:
            state, answer = provider.get_topology_hints(state, pod, pod.containers[0])
            found += answer.values()
        return tuple(found)

    def manager(self, policy: str = "", scope: str = "", **options: str) -> TopologyManager:
        """The kubelet's topology manager, or one with other settings; ValueError where it would not start with them."""
        config = self.kubelet.config
        return replace(
            config,
            topology_manager_policy=policy or config.topology_manager_policy,
            topology_manager_scope=scope or config.topology_manager_scope,
            topology_manager_policy_options=(*config.topology_manager_policy_options, *options.items()),
        ).topology()

    def decide(self, policy: str, **asked: int) -> PolicyDecision:
        """What a policy makes of the hints for one container."""
        pod = pod_asking("new", asked)
        state = _with_pod(self.kubelet, pod, "Admitting")
        return align(self.manager(policy), state, pod, pod.containers[0], PROVIDERS)[1].decision

    def admit(self, pod: Pod, policy: str = "", scope: str = "") -> tuple[Self, TopologyAdmission]:
        """The machine after the topology manager's admission of a pod, with all that was decided.

        The pod is as the API server stores it. Policy and scope are the kubelet's, unless others are given.
        """
        pod, manager = default_pod(pod), self.manager(policy, scope)
        state = _with_pod(self.kubelet, pod, "Admitting")
        state, admission = run_to_completion(admit(manager, state, pod, PROVIDERS), _answer)
        return type(self)(_with_pod(state, pod, "Failed" if admission.refusal else "Running")), admission

    def refusal(self, pod: Pod) -> str:
        """Why a pod that comes is refused; empty if it is admitted."""
        refusal = self.admit(pod)[1].refusal
        return refusal.message if refusal else ""

    def device_decisions(self, pod: Pod) -> dict[str, DevicesToAllocate]:
        """What is decided about the GPUs of each container of a pod that comes, up to the first refusal."""
        made = [
            a.decision for a in self.admit(pod)[1].allocations if isinstance(a.decision, AllocationDecision)
        ]
        return {d.container: one for d in made for one in d.decisions if one.request.resource == GPU}

    # Inside

    def _find(self, id_: str) -> tuple[str, Device]:
        for name, listed in self.kubelet.devices.all_devices.items():
            if id_ in listed:
                return name, listed[id_]
        raise ValueError(f"expected one of the devices {', '.join(self.devices)}, got {id_!r}")

    def _with(self, id_: str, change: Callable[[Device], Device | None]) -> Self:
        name, device = self._find(id_)
        listed = {**self.kubelet.devices.all_devices[name], id_: change(device)}
        state = list_and_watch(self.kubelet.devices, name, [d for d in listed.values() if d is not None])
        return replace(self, kubelet=replace(self.kubelet, devices=state))


def _holder(name: str) -> Pod:
    return Pod(name, uid=name, containers=(Container(name),))


def _with_pod(state: KubeletState, pod: Pod, phase: Phase) -> KubeletState:
    return replace(state, pods={**state.pods, pod.uid: PodRecord(pod, phase)})


def _answer(call: Call) -> Answer:
    """A plugin that says yes to everything; these plugins are asked nothing but Allocate."""
    assert isinstance(call.request, AllocateRequest)
    return AllocateResponse(tuple(ContainerAllocateResponse() for _ in call.request.container_requests))
