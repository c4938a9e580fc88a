"""The state of a whole cluster as one immutable value.

Each event that is applied to the cluster is one *step*. The cluster's history holds the state after every step.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any

from kubedev.api.immutable import IdentityKey, chunks_of, replace, with_item
from kubedev.api.messages import Device, DevicePluginOptions
from kubedev.api.types._config_map import CONFIG_MAPS
from kubedev.api.types._workload_settings import CONTROLLERS
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.resource_slices import Device as ClaimedDevice
from kubedev.api.versions import DEFAULT_VERSION, find_version
from kubedev.cluster import _revisions
from kubedev.cluster._nvidia.config import PluginConfig
from kubedev.cluster._nvidia.hardware import GPUNode
from kubedev.cluster._nvidia.plugin import PluginRun
from kubedev.cluster._nvidia.runtime import GPUAccess
from kubedev.cluster._programs.outcome import Process
from kubedev.cluster.controllers._workloads.records import ControllersState
from kubedev.cluster.controllers.daemon import BackOffs
from kubedev.cluster.events import Event, SchedulerTurn
from kubedev.cluster.journal import Journal
from kubedev.cluster.store import Store
from kubedev.cluster.usage import MachineUsage, Usage
from kubedev.kubelet.events import Effect
from kubedev.kubelet.kubelet import KubeletState
from kubedev.kubelet.pods import PodRecord, containers_to_stop
from kubedev.scheduler.cycle import Decision
from kubedev.scheduler.scheduler import SchedulerState

__all__ = [
    "ClusterState",
    "ContainerState",
    "DriverState",
    "Message",
    "PluginState",
    "enqueue",
    "postpone_scheduling_cycle",
    "process_env",
    "with_container",
]

KUBELET_SOCKET = "kubelet.sock"
SOCKET_DIR = "/var/lib/kubelet/device-plugins"
"""The socket directory of a real kubelet. When kubedev creates actual socket files, it uses a temporary directory."""


def process_env(envs: Mapping[str, str]) -> dict[str, str]:
    """Return the environment variables that can be passed to a process.

    A name must not be empty or contain `=`, and neither a name nor a value may contain a null character. LC_CTYPE is
    left out too, because Python sets it itself.
    """
    return {
        name: value
        for name, value in envs.items()
        if name and name != "LC_CTYPE" and not {"\0", "="} & set(name) and "\0" not in value
    }


@dataclass(frozen=True, slots=True)
class PluginState:
    """The cluster's view of a device plugin."""

    node: str
    resource: str
    devices: tuple[Device, ...]
    options: DevicePluginOptions
    phase: str = "launched"
    """One of these values:

    - `launched`: The plugin has been started.
    - `serving`: It is listening on its socket, but hasn't registered with the kubelet yet.
    - `registered`: The kubelet has accepted it.
    - `forgotten`: The kubelet has restarted, and this plugin doesn't register again. A plugin that does register again
      goes back to `launched` instead.
    - `refused`: The kubelet has rejected it.
    - `dead`: It has exited.
    """
    socket: str = ""
    pid: int | None = None
    error: str = ""
    """The kubelet's error message, if it rejected the plugin."""
    launch: int = 0
    """How many times this plugin was started before."""
    heard: bool = False
    """Whether the kubelet has received the plugin's current device list."""
    name: str = ""
    """The resource name, with a suffix for a second plugin of the same resource, as in `example.com/gpu#2`."""
    registers_again: bool = True
    left_out: tuple[Device, ...] = ()
    """The devices that the plugin has removed from its list."""
    register_id: int = 0
    """The ID of the plugin's most recent Register call."""
    settings: PluginConfig | None = None
    """The settings of a plugin that runs in a pod. Other plugins have none."""

    def __post_init__(self) -> None:
        if not self.name:
            object.__setattr__(self, "name", self.resource)

    @property
    def alive(self) -> bool:
        """Whether the plugin is running."""
        return self.phase in ("launched", "serving", "registered", "forgotten")


@dataclass(frozen=True, slots=True)
class DriverState:
    """A DRA driver on a node.

    It gets its devices from the device plugin for `resource`. `devices` holds their DRA attributes and capacities.
    """

    node: str
    name: str
    resource: str
    devices: tuple[ClaimedDevice, ...]


@dataclass(frozen=True, slots=True)
class ContainerState:
    """The cluster's view of a container. `phase` is created, running or ended.

    `output` holds the lines that the container has printed so far. A simulated container prints its name, then each
    environment variable, and finally a line that says whether it keeps running. `attempt` counts how many times the
    container was started before.

    In a cluster with controllers, `run_seconds` is how long the container's command works before it exits, and
    `work_started` is the time when that work began. See `kubedev.cluster._programs`.
    """

    pod_uid: str
    name: str
    node: str
    envs: tuple[tuple[str, str], ...] = ()
    devices: tuple[tuple[str, str, str], ...] = ()
    phase: str = "created"
    pid: int | None = None
    exit_code: int | None = None
    output: tuple[str, ...] = ()
    attempt: int = 0
    cdi_devices: tuple[str, ...] = ()
    run_seconds: float | None = None
    work_started: float | None = None
    gpu: GPUAccess | None = None
    """What the runtime gave the container when it started. Only a cluster with GPUs sets this."""
    log: tuple[str, ...] | None = None
    """The log of a program that kubedev models, such as NVIDIA's plugin."""
    log_times: tuple[float, ...] = ()
    """The time of each line of `log`."""
    process: Process | None = None
    """How far its command has come, if kubedev follows it."""
    start_error: str = ""
    """The runtime's error, if it couldn't start the container."""

    @property
    def _exits_by_command(self) -> bool:
        """Whether its command decides when it exits. Otherwise, a regular init container exits at once."""
        return self.process is not None or self.run_seconds is not None

    @property
    def log_lines(self) -> tuple[str, ...]:
        """The lines that `kubectl logs` shows."""
        return self.output if self.log is None else self.log

    @property
    def all_printed(self) -> bool:
        """Whether the container has printed all of its output."""
        return len(self.output) >= len(process_env(dict(self.envs))) + 2  # plus the first and last lines


@dataclass(frozen=True, slots=True)
class Message:
    """One message between two components, as shown in the message log and the cluster diagram.

    `at` is the simulated time. `source` and `target` are `you`, `store` (the API server), `scheduler`, `kubelet/NODE`,
    `plugin/NODE/RESOURCE` or `container/UID/NAME`. `kind` is one of these:

    - `rpc`: a gRPC request or response.
    - `stream`: a message on a ListAndWatch stream.
    - `api`: a message to or from the API server.
    - `local`: something that a component does by itself, or that the user does to it.

    To allow translation, a message doesn't store its final text. Instead, `key` names a text template, such as
    `pod-created`, and `values` fills in the template's placeholders.
    """

    number: int
    at: float
    kind: str
    source: str
    target: str
    key: str
    values: tuple[tuple[str, str], ...] = ()
    node: str = ""


@dataclass(frozen=True, slots=True)
class ClusterState:
    """A snapshot of the whole cluster. All times are in simulated seconds since the cluster started."""

    now: float = 0.0
    store: Store = field(default_factory=Store)
    scheduler: SchedulerState = field(default_factory=SchedulerState)
    decision: Decision | None = None
    """The result of the most recent scheduling cycle."""
    kubelets: Mapping[str, KubeletState] = field(default_factory=dict)
    plugins: Mapping[tuple[str, str], PluginState] = field(default_factory=dict)
    """The device plugins, by node name and `PluginState.name`."""
    drivers: Mapping[tuple[str, str], DriverState] = field(default_factory=dict)
    """The Dynamic Resource Allocation (DRA) drivers, by node name and driver name."""
    containers: Mapping[tuple[str, str], ContainerState] = field(default_factory=dict)
    """The containers, by pod UID and container name."""
    sockets: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The files in each node's device plugin directory, where the kubelet and the plugins create their sockets."""
    usage: Mapping[tuple[str, str], Usage] = field(default_factory=dict)
    """The resource usage that was set for containers, by pod UID and container name."""
    machine_usage: Mapping[str, MachineUsage] = field(default_factory=dict)
    """The resource usage of each node, not counting its pods."""
    provisioning: Mapping[str, float] = field(default_factory=dict)
    """The time at which the volume for each waiting PersistentVolumeClaim will be ready."""
    evictions: Mapping[str, float] = field(default_factory=dict)
    """The time at which each pod on a node with a NoExecute taint will be evicted."""
    missing: Mapping[str, float] = field(default_factory=dict)
    """The nodes that have pods bound to them but no Node object, each with the time when that was noticed."""
    daemon_back_offs: BackOffs = field(default_factory=dict)
    """The backoff before each failed DaemonSet pod is recreated."""
    silent: Mapping[str, float] = field(default_factory=dict)
    """The kubelets that are cut off from the API server, each with the time when it lost the connection."""
    unsent: Mapping[str, Mapping[tuple[str, str], Effect]] = field(default_factory=dict)
    """The updates that each kubelet in `silent` will send when it reconnects. Only the latest of each kind is kept."""
    messages: Journal[Message] = field(default_factory=Journal)
    pending: tuple[Event, ...] = ()
    """The events that are waiting to be applied, in order. Each was caused by an earlier event."""
    unwatched_workloads: Mapping[tuple[str, str, str], Workload] = field(default_factory=dict)
    """Deployments, Jobs and other workloads by kind, namespace and name. Only kubectl reads them."""
    version: str = DEFAULT_VERSION.name
    """The Kubernetes version, such as "1.34"."""
    gpu_nodes: Mapping[str, GPUNode] = field(default_factory=dict)
    """The GPUs and the runtime of each node. It is empty unless the cluster was created with `gpus`."""
    gpu_plugins: Mapping[str, PluginRun] = field(default_factory=dict)
    """The latest run of NVIDIA's plugin on each node."""
    controllers: ControllersState | None = None
    """The state of the workload controllers, or None if the cluster has none."""
    _revision: int = _revisions.CURRENT
    """The revision of the simulator's behavior. It's only lower in a run that an earlier release exported."""

    @property
    def gates(self) -> frozenset[str]:
        """The enabled feature gates. The kubelets' `featureGates` apply to the control plane too."""
        kubelet = next(iter(self.kubelets.values()), None)
        gates = kubelet.config.all_switches if kubelet else find_version(self.version).gates
        gates = gates | {CONFIG_MAPS} if self.gpu_nodes else gates
        return gates | {CONTROLLERS} if self.controllers else gates

    @property
    def controllers_due(self) -> bool:
        """Whether something has happened that the workload controllers haven't seen."""
        return self.controllers is not None and self.controllers.due

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(f"<ClusterState at {self.now:g} s, with .store, .kubelets, .plugins and .messages>")

    @property
    def idle(self) -> bool:
        """Whether there are no pending events and no plugin or container to wait for."""
        return not (self.pending or self.controllers_due or self.under_way())

    def under_way(self) -> tuple[str, ...]:
        """Return a description of each call, plugin and container that the cluster is waiting for."""
        operations = [
            f"{conversation.call.method} of {conversation.call.resource} on {node}"
            for node, kubelet in self.kubelets.items()
            for conversation in kubelet.talks.values()
        ]
        operations += [
            f"plugin {p.name} on {p.node} ({p.phase})"
            for p in self.plugins.values()
            if p.phase in ("launched", "serving")
            or (p.phase == "registered" and not p.heard and self.is_connected(p))
        ]
        operations += [
            f"ListAndWatch stream of {p.name} on {p.node} (closing)"
            for p in self.plugins.values()
            if p.phase == "dead" and self.is_connected(p)
        ]
        # This runs after every turn, so it only takes a close look at the pods and containers that have changed.
        changing = {
            uid for kubelet in self.kubelets.values() for uid in _pods_in_flux(IdentityKey(kubelet.pods))
        }
        for chunk in chunks_of(self.containers):
            uids, starting = _summarize(IdentityKey(chunk))
            if not starting and changing.isdisjoint(uids):
                continue
            for key, c in chunk.items():
                if key in starting or (c.phase == "running" and c.pod_uid in changing and self.ends(c)):
                    name = pod.name if (pod := self.store.pods.get(c.pod_uid)) else c.pod_uid
                    operations.append(f"container {c.name} of pod {name} ({c.phase})")
        return tuple(operations)

    def ends(self, container: ContainerState) -> bool:
        """Return whether a container is about to exit, because it is a regular init container or is being stopped."""
        record = self.kubelets[container.node].pods.get(container.pod_uid)
        if record is None:
            return False
        inits = [
            c.name for c in record.pod.init_containers if not (c.restartable or container._exits_by_command)
        ]
        return container.name in (*inits, *containers_to_stop(record))

    def is_connected(self, plugin: PluginState) -> bool:
        """Return whether the kubelet considers a plugin connected."""
        devices = self.kubelets[plugin.node].devices
        return any(
            endpoint.phase in ("connected", "superseded")
            and endpoint.resource == plugin.resource
            and endpoint.socket.endswith(f"/{plugin.socket}")
            for endpoint in devices.connections.values()
        )


@lru_cache(maxsize=512)
def _pods_in_flux(records: IdentityKey[Mapping[str, PodRecord]]) -> list[str]:
    """Return the pods that may have a container that is about to exit."""
    return [uid for uid, r in records.value.items() if r.running and (r.phase != "Running" or r.exits)]


@lru_cache(maxsize=512)
def _summarize(
    chunk: IdentityKey[Mapping[tuple[str, str], ContainerState]],
) -> tuple[set[str], set[tuple[str, str]]]:
    """Return the UIDs of some containers' pods, and the containers that are still starting or printing."""
    items = chunk.value.items()
    starting = {
        key for key, c in items if c.phase == "created" or (c.phase == "running" and not c.all_printed)
    }
    return {uid for uid, _ in chunk.value}, starting


def enqueue(state: ClusterState, events: Iterable[Event]) -> ClusterState:
    """Add events to the end of the pending events."""
    added = tuple(events)
    return replace(state, pending=state.pending + added) if added else state


def postpone_scheduling_cycle(state: ClusterState) -> ClusterState:
    """Move the next scheduling cycle behind all other pending events, so that the scheduler sees their changes."""
    types, pending = list(map(type, state.pending)), state.pending
    if SchedulerTurn not in types[:-1]:
        return state
    index = types.index(SchedulerTurn)
    return replace(state, pending=(*pending[:index], *pending[index + 1 :], pending[index]))


def with_container(state: ClusterState, uid: str, name: str, **changes: Any) -> ClusterState:
    """Return the state with some fields of one container changed."""
    changed = replace(state.containers[uid, name], **changes)
    return replace(state, containers=with_item(state.containers, (uid, name), changed))


def with_log(state: ClusterState, key: tuple[str, str], *lines: str) -> ClusterState:
    """Add lines to a container's log. Even without any, that log takes the place of the container's `output`."""
    container = state.containers[key]
    times = *container.log_times, *[state.now] * len(lines)
    return with_container(state, *key, log=(*(container.log or ()), *lines), log_times=times)
