"""The events that can happen in a simulated cluster.

The cluster records them in its *history*, with one step for each event. The user can *rewind* the cluster, which means
going back to an earlier step.

External events come from the user, a plugin, a container or the clock. Internal events are the consequences of other
events. Each internal event carries a single message between components, so that you can step through every message.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from kubedev.api.messages import Device, DevicePluginOptions
from kubedev.api.objects import Node, Pod
from kubedev.api.selectors import Taint
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.resource_slices import Device as ClaimedDevice
from kubedev.cluster._nvidia.config import PluginConfig
from kubedev.cluster._nvidia.hardware import GPUNode
from kubedev.cluster.controllers.effects import Effect as ControllerEffect
from kubedev.cluster.store import Object, WatchEvent
from kubedev.cluster.usage import MachineUsage, Usage
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.events import Effect, KubeletEvent
from kubedev.scheduler.framework import Framework
from kubedev.scheduler.queue.queue_state import Durations

__all__ = [
    "ClockAdvanced",
    "ContainerEnded",
    "ContainerKilled",
    "ContainerPrinted",
    "ContainerStarted",
    "ControllerRequest",
    "DeviceListed",
    "DriverLaunched",
    "Event",
    "FromKubelet",
    "HealthSet",
    "KubeletSilenced",
    "KubeletStopped",
    "MachineUsageSet",
    "NodeCreated",
    "NodeDeleted",
    "NodePatched",
    "ObjectApplied",
    "ObjectDeleted",
    "OnKubelet",
    "PluginExited",
    "PluginKilled",
    "PluginLaunched",
    "PluginServing",
    "PodCreated",
    "PodDeletionRequested",
    "PodUngated",
    "SchedulerConfigured",
    "SchedulerRequest",
    "SchedulerTurn",
    "UsageSet",
    "VersionSelected",
    "Watched",
    "WentLive",
    "WorkloadRecorded",
]


# External events


@dataclass(frozen=True, slots=True)
class NodeCreated:
    """A node joins the cluster. Its kubelet starts with an empty socket directory and creates the Node object."""

    node: Node
    config: KubeletConfig = KubeletConfig()


@dataclass(frozen=True, slots=True)
class ObjectApplied:
    """The user applies an object such as a PriorityClass, or edits a node's status. Pods use `PodCreated` instead."""

    object: Object


@dataclass(frozen=True, slots=True)
class ObjectDeleted:
    """The user deletes an object other than a pod or a node."""

    object: Object


@dataclass(frozen=True, slots=True)
class WorkloadRecorded:
    """The user applies a workload, such as a Deployment, for which kubedev doesn't simulate a controller.

    The workload is only stored so that kubectl can show it. Its pods are created by separate events.
    """

    workload: Workload


@dataclass(frozen=True, slots=True)
class VersionSelected:
    """The user selects the Kubernetes version and feature gates. This can only be the first event in a history."""

    version: str
    gates: frozenset[str]


@dataclass(frozen=True, slots=True)
class ControllersStarted:
    """The cluster is created with the controllers for Deployments, StatefulSets and Jobs."""


@dataclass(frozen=True, slots=True)
class ControllersTurn:
    """The workload controllers look at the cluster. The simulation sends this event when all else has settled."""


@dataclass(frozen=True, slots=True)
class SchedulerConfigured:
    """The user restarts the scheduler with these profiles. The scheduler drops its state and lists all objects again.

    `durations` controls how long pods wait in the scheduling queue.
    """

    profiles: tuple[Framework, ...]
    durations: Durations = Durations()


@dataclass(frozen=True, slots=True)
class PodCreated:
    """The user creates a pod."""

    pod: Pod


@dataclass(frozen=True, slots=True)
class PodDeletionRequested:
    """The user deletes a pod. The API server removes it once its containers have exited.

    `grace_seconds` overrides the pod's own termination grace period. With 0, the pod is removed immediately without
    waiting for the kubelet, as with `kubectl delete --force --grace-period=0`.
    """

    uid: str
    grace_seconds: int | None = None


@dataclass(frozen=True, slots=True)
class PodUngated:
    """The user removes a scheduling gate from a pod."""

    uid: str
    gate: str


@dataclass(frozen=True, slots=True)
class NodePatched:
    """The user cordons or uncordons a node, changes its taints, or sets labels.

    If `unschedulable` is None, that field stays as it is. Taints are matched by key and effect.
    """

    node: str
    unschedulable: bool | None = None
    add: tuple[Taint, ...] = ()
    remove: tuple[Taint, ...] = ()
    labels: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class NodeDeleted:
    """The user deletes a Node object. The machine and its kubelet keep running."""

    node: str


@dataclass(frozen=True, slots=True)
class KubeletSilenced:
    """A kubelet loses its connection to the API server, or gets it back if `silent` is false."""

    node: str
    silent: bool = True


@dataclass(frozen=True, slots=True)
class PluginLaunched:
    """The user starts a device plugin on a node. The kubelet never starts plugins itself.

    In all plugin events, `resource` identifies the plugin. It is the resource name, plus a suffix such as `#2` if the
    node has several plugins for that resource. If `registers_again` is false, the plugin doesn't register again after
    a kubelet restart. A plugin that a pod starts has the `settings` that it read.
    """

    node: str
    resource: str
    devices: tuple[Device, ...]
    options: DevicePluginOptions = DevicePluginOptions(get_preferred_allocation_available=True)
    registers_again: bool = True
    settings: PluginConfig | None = None


@dataclass(frozen=True, slots=True)
class GPUsInstalled:
    """A machine gets its GPUs and its container runtime, just before it joins the cluster as a node."""

    node: str
    hardware: GPUNode


@dataclass(frozen=True, slots=True)
class GPUHealthSet:
    """A GPU fails or is repaired. `index` is its number on the node."""

    node: str
    index: int
    healthy: bool


@dataclass(frozen=True, slots=True)
class DriverLaunched:
    """The user starts a Dynamic Resource Allocation (DRA) driver on a node.

    The driver gets its devices from the device plugin that `resource` identifies. `devices` holds the same devices in
    their DRA form, with attributes and capacities.
    """

    node: str
    resource: str
    devices: tuple[ClaimedDevice, ...]


@dataclass(frozen=True, slots=True)
class PluginServing:
    """A plugin's gRPC server starts listening on its socket. `pid` is None if the plugin has no process of its own.

    `launch` counts the plugin's previous starts. It lets the cluster ignore late events from an earlier run.
    """

    node: str
    resource: str
    socket: str
    pid: int | None = None
    launch: int = 0


@dataclass(frozen=True, slots=True)
class PluginKilled:
    """The user kills a plugin with SIGKILL. The plugin can't clean up, so its socket file stays behind."""

    node: str
    resource: str


@dataclass(frozen=True, slots=True)
class PluginExited:
    """A plugin exits, for example because the kubelet rejected it.

    `killed` is true if a signal killed it, which leaves its socket file behind. See `PluginServing` for `launch`.
    """

    node: str
    resource: str
    launch: int = 0
    killed: bool = False


@dataclass(frozen=True, slots=True)
class HealthSet:
    """The user marks a device as healthy or unhealthy. The plugin then sends the kubelet a new device list."""

    node: str
    resource: str
    device_id: str
    health: str


@dataclass(frozen=True, slots=True)
class DeviceListed:
    """A plugin removes a device from its list (`listed` is false) or puts the device back (`listed` is true)."""

    node: str
    resource: str
    device_id: str
    listed: bool


@dataclass(frozen=True, slots=True)
class KubeletStopped:
    """The user stops a kubelet, which immediately starts again.

    If `reboot` is true, the whole machine restarts, which also kills its containers and plugins. `config` replaces the
    kubelet's configuration. `checkpoint` replaces the contents of the device manager's checkpoint file, and an
    empty string deletes that file. For both fields, None means no change.
    """

    node: str
    reboot: bool = False
    config: KubeletConfig | None = None
    checkpoint: str | None = None


@dataclass(frozen=True, slots=True)
class OnKubelet:
    """An event arrives at a node's kubelet. `FromKubelet` is the opposite direction."""

    node: str
    event: KubeletEvent


@dataclass(frozen=True, slots=True)
class ContainerStarted:
    """A container's process starts. `attempt` counts how many times the container was started before."""

    pod_uid: str
    container: str
    pid: int | None
    attempt: int = 0


@dataclass(frozen=True, slots=True)
class ContainerPrinted:
    """A container prints a line."""

    pod_uid: str
    container: str
    line: str
    attempt: int = 0


@dataclass(frozen=True, slots=True)
class ContainerEnded:
    """A container's process exits."""

    pod_uid: str
    container: str
    exit_code: int
    attempt: int = 0


@dataclass(frozen=True, slots=True)
class ContainerKilled:
    """The user kills a container with SIGKILL, so it exits immediately."""

    pod_uid: str
    container: str


@dataclass(frozen=True, slots=True)
class ContainerFinished:
    """A container's simulated command ends, so the container exits immediately and its process is stopped."""

    pod_uid: str
    container: str
    exit_code: int = 0


@dataclass(frozen=True, slots=True)
class UsageSet:
    """A container's resource usage changes."""

    pod_uid: str
    container: str
    usage: Usage


@dataclass(frozen=True, slots=True)
class MachineUsageSet:
    """A node's own resource usage changes. This doesn't include what its pods use."""

    node: str
    usage: MachineUsage


@dataclass(frozen=True, slots=True)
class ClockAdvanced:
    """The simulated clock advances by `seconds`.

    A long advance is split into several events, so that the clock stops whenever a timer is due. The message log still
    shows a single line for the whole advance, and `asked` is the number of seconds to show in that line.

    For example, if the user asks for 25 seconds and a timer is due after 10, the events are `ClockAdvanced(10, 25)` and
    `ClockAdvanced(15, 0)`. An event whose `asked` is 0 isn't logged. If `asked` is None, the log shows `seconds`.
    """

    seconds: float
    asked: float | None = None


@dataclass(frozen=True, slots=True)
class WentLive:
    """The cluster continues from a saved state, and restarts its plugins and containers as real processes.

    After a rewind, for example, plugins and containers are only simulated in memory until this event occurs.
    """


# Internal events


@dataclass(frozen=True, slots=True)
class FromKubelet:
    """A node's kubelet sends a request (an effect) to a plugin, the container runtime or the API server."""

    node: str
    effect: Effect


@dataclass(frozen=True, slots=True)
class Watched:
    """The API server delivers a watch event. `watcher` is `scheduler`, a controller's name or a node's name."""

    watcher: str
    event: WatchEvent


@dataclass(frozen=True, slots=True)
class SchedulerTurn:
    """The scheduler takes the next pod from its queue and runs a scheduling cycle."""


@dataclass(frozen=True, slots=True)
class SchedulerRequest:
    """The scheduler sends a request to the API server, for example to bind a pod or to delete a preemption victim."""

    effect: object


@dataclass(frozen=True, slots=True)
class ControllerRequest:
    """A controller sends a request to the API server."""

    controller: str
    effect: ControllerEffect


Event = (
    NodeCreated
    | NodePatched
    | NodeDeleted
    | DeviceListed
    | KubeletSilenced
    | PodUngated
    | ControllerRequest
    | ControllersStarted
    | ControllersTurn
    | ObjectApplied
    | ObjectDeleted
    | WorkloadRecorded
    | VersionSelected
    | SchedulerConfigured
    | PodCreated
    | PodDeletionRequested
    | PluginLaunched
    | GPUsInstalled
    | GPUHealthSet
    | DriverLaunched
    | PluginServing
    | PluginKilled
    | PluginExited
    | HealthSet
    | KubeletStopped
    | OnKubelet
    | ContainerStarted
    | ContainerPrinted
    | ContainerEnded
    | ContainerKilled
    | ContainerFinished
    | UsageSet
    | MachineUsageSet
    | ClockAdvanced
    | WentLive
    | FromKubelet
    | Watched
    | SchedulerTurn
    | SchedulerRequest
)
