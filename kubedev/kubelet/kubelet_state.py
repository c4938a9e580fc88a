"""The kubelet's immutable state, including its unfinished conversations with plugins.

A *conversation* is a generator that yields calls to a plugin and receives the answers. An *effect* is a request
that the kubelet's caller must carry out (see `events`).
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache

from kubedev.api.immutable import IdentityKey, replace
from kubedev.api.messages import Answer, Call
from kubedev.api.objects import Node, Pod
from kubedev.api.versions import NO_QUOTA_FOR_EXCLUSIVE_CPUS
from kubedev.core.device_state import DeviceManagerState
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.cpu.cpu_manager import CPUManagerState, remove_stale_state
from kubedev.kubelet.events import Effect, PluginRegistering, PodBound, PodDeleted, PodRemoved, SourcesReady
from kubedev.kubelet.memory.memory_manager import MemoryManagerState
from kubedev.kubelet.pods import PodRecord
from kubedev.kubelet.pressure.eviction import EvictionRound
from kubedev.kubelet.topology.hints import TopologyHint
from kubedev.kubelet.topology.topology import AffinityStore, TopologyManager

__all__ = ["Effects", "KubeletState", "PendingConversation", "StepResult", "Topic", "new_kubelet"]

Effects = tuple[Effect, ...]
StepResult = tuple["KubeletState", Effects]
"""The result of handling an event: the new state, and the effects to carry out."""

Topic = PluginRegistering | PodBound | tuple[str, str]
"""Why the kubelet is calling a plugin: to register it, to admit a pod, or to start a container.

A container is given as (pod UID, container name).
"""


@dataclass(frozen=True, slots=True)
class PendingConversation:
    """A conversation that is waiting for a plugin to answer `call`. `about` says why the kubelet is calling.

    `begun` is the kubelet's state when the conversation started. `answers` holds the answers so far, each paired
    with the kubelet's state when that answer arrived. These two fields let the kubelet replay the conversation.
    """

    about: Topic
    call_id: int
    call: Call
    begun: "KubeletState" = field(compare=False, repr=False)
    answers: tuple[tuple["KubeletState", Answer], ...] = field(default=(), compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class KubeletState:
    """The complete, immutable state of one kubelet.

    Attributes:
        node: The kubelet's copy of its Node object.
        socket_dir: The directory that holds the sockets of the kubelet and its device plugins.
        devices, cpus, memory: The states of the device manager, the CPU Manager, and the Memory Manager.
        affinities: The NUMA nodes that the Topology Manager chose for each container.
        drivers: The names of the registered Dynamic Resource Allocation (DRA) drivers.
        pods: The pod records by UID, in order of arrival.
        found: The pods that the kubelet found in the container runtime after it restarted. This field is cleared once
            the kubelet has received its full list of pods from the API server.
        waiting: The queue of pod events that the sync loop hasn't processed yet.
        making_room: The UID of the critical pod, if any, whose admission is waiting for preempted pods to terminate.
        look: The result of the eviction manager's latest check, which also holds the eviction manager's own state.
        talks: The pending conversations, by the ID of the call that each is waiting on.
        next_call, next_client: The IDs to give to the next plugin call and the next plugin connection.
    """

    node: Node
    socket_dir: str
    config: KubeletConfig = KubeletConfig()
    devices: DeviceManagerState = DeviceManagerState()
    cpus: CPUManagerState = CPUManagerState()
    memory: MemoryManagerState = MemoryManagerState()
    topology: TopologyManager = TopologyManager()
    affinities: AffinityStore = AffinityStore()
    drivers: tuple[str, ...] = ()
    pods: Mapping[str, PodRecord] = field(default_factory=dict)
    found: Mapping[str, PodRecord] = field(default_factory=dict)
    waiting: tuple[PodBound | PodDeleted | PodRemoved | SourcesReady, ...] = ()
    making_room: str = ""
    look: EvictionRound | None = None
    talks: Mapping[int, PendingConversation] = field(default_factory=dict)
    next_call: int = 1
    next_client: int = 1

    def active_pods(self) -> tuple[Pod, ...]:
        """Return the pods that may hold devices, including the one being admitted."""
        return _active_pods(IdentityKey(self.pods))

    def cpuset(self, pod_uid: str, container: str) -> frozenset[int]:
        """Return the CPUs that a container may run on. Without the static policy, that is all of them."""
        if self.cpus.policy is None:
            return self.config.cpus_of_machine.details.cpus
        return self.reconciled_cpus().cpus_of(pod_uid, container)

    def unthrottled_containers(self) -> frozenset[tuple[str, str]]:
        """Return (pod UID, container name) for each container whose exclusive CPUs exempt it from the CFS quota."""
        if NO_QUOTA_FOR_EXCLUSIVE_CPUS not in self.config.all_switches:
            return frozenset()
        return frozenset(
            (pod.uid, container.name)
            for pod in self.active_pods()
            for container in (*pod.init_containers, *pod.containers)
            if self.cpus.assigned(pod.uid, container.name)
        )

    def reconciled_cpus(self) -> CPUManagerState:
        """Return the CPU Manager's state with the CPUs of inactive pods back in the shared pool.

        A real kubelet releases those CPUs every ten seconds. The `cpus` field isn't updated until the next admission.
        """
        return remove_stale_state(
            self.cpus, [*self.active_pods(), *(record.pod for record in self.found.values())]
        )

    def with_affinity(self, pod_uid: str, container: str, hint: TopologyHint) -> "KubeletState":
        """Return the state with `hint` recorded as a container's NUMA affinity."""
        return replace(self, affinities=self.affinities.set_affinity(pod_uid, container, hint))


@lru_cache(maxsize=16)  # every manager asks for the active pods during one admission
def _active_pods(records_key: IdentityKey[Mapping[str, PodRecord]]) -> tuple[Pod, ...]:
    return tuple([record.pod for record in records_key.value.values() if record.active])


def new_kubelet(node: Node, socket_dir: str, config: KubeletConfig | None = None) -> KubeletState:
    """Create a kubelet that is starting for the first time, with no plugins or pods.

    Raises an error with the kubelet's message if a real kubelet wouldn't start with this configuration. The error
    is one of these subclasses of ValueError: TopologyManagerError, CPUManagerError, MemoryManagerError,
    PolicyOptionError, or SettingsError.
    """
    config = config or KubeletConfig()
    devices = DeviceManagerState(switches=config.all_switches)
    config.eviction()  # raises if the eviction settings are invalid
    config.check_reservations(node)
    node = config.with_reservations(node)
    return KubeletState(node, socket_dir, config, devices, config.cpus(), config.memory(), config.topology())
