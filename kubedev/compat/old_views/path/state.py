"""The data that the path diagram shows, as plain values that don't depend on a cluster.

The path diagram follows a pod from the API server, through the scheduler and the kubelet, to its device. It shows
one step of the cluster's history at a time. `scene.path_state` builds a `PathState`, and `path.path_picture` draws it.
"""

from dataclasses import dataclass
from typing import Literal

__all__ = [
    "ContainerView",
    "DeviceView",
    "MessageView",
    "NodeView",
    "PartyName",
    "PathControls",
    "PathMode",
    "PathState",
    "PluginView",
    "PodView",
    "ResourceView",
]

PartyName = Literal["you", "store", "scheduler", "kubelet", "plugin", "container"]
"""The sender or receiver of a message. "you" is the user, and "store" is the API server."""
PathMode = Literal["live", "memory", "replay", "fork", "asleep", "closed"]
"""The state of the cluster, for the diagram's footer.

"live" runs real processes, and "memory" simulates them. "replay" means that the cluster was rewound to an earlier
step, and "fork" is a copy that continues from such a step. "asleep" is a suspended cluster, and "closed" is one that
has been shut down.
"""


@dataclass(frozen=True, slots=True)
class PluginView:
    """A device plugin. `pid` is None if it runs in memory, and `streaming` is whether ListAndWatch is open."""

    resource: str
    socket: str
    pid: int | None = None
    alive: bool = True
    streaming: bool = False


@dataclass(frozen=True, slots=True)
class DeviceView:
    """A device as the kubelet sees it. `numa` has its NUMA nodes, and is empty if the device has no topology.

    `owner` and `container` name the pod and container that it is allocated to, and `shared_with` names any other
    containers that hold it. If `owner_deleted` is true, the kubelet reclaims the device when it next admits a pod.
    """

    id: str
    numa: tuple[int, ...] = ()
    healthy: bool = True
    owner: str = ""
    container: str = ""
    owner_deleted: bool = False
    shared_with: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class ResourceView:
    """A resource with the devices that the kubelet knows about.

    `capacity` and `allocatable` come from the node's status, and are None if the status doesn't list the resource.
    """

    name: str
    capacity: int | None
    allocatable: int | None
    devices: tuple[DeviceView, ...] = ()


@dataclass(frozen=True, slots=True)
class ContainerView:
    """A container that has started. `pid` is None if it isn't a real process, and `lines` is its output."""

    pod: str
    name: str
    pid: int | None = None
    running: bool = True
    lines: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class NodeView:
    """A node.

    `files` lists the files in the socket directory that the kubelet and device plugins share. `kubelet` describes what
    the kubelet is doing. `conditions` lists only the node's abnormal conditions, such as MemoryPressure.
    """

    name: str
    plugins: tuple[PluginView, ...] = ()
    files: tuple[str, ...] = ()
    resources: tuple[ResourceView, ...] = ()
    containers: tuple[ContainerView, ...] = ()
    kubelet: str = ""
    conditions: tuple[str, ...] = ()
    taints: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class PodView:
    """A pod in the API server. `devices` lists its device IDs, and `message` says why it is pending or rejected."""

    name: str
    phase: str
    node: str = ""
    reason: str = ""
    message: str = ""
    devices: str = ""


@dataclass(frozen=True, slots=True)
class MessageView:
    """A message between two components. If `source` equals `target`, the message records that component's decision.

    Attributes:
        text: The text for the log.
        label: A short version, such as `Allocate` or `bind`, for places where `text` doesn't fit.
        sentence: A caption such as "the kubelet asks the plugin to prepare device 2". The default is `text`.
        about: The plugin's resource name if the message is to or from a plugin, or the pod's name if the message is
            to or from a container.
        file: The socket that the message goes through.
        node: The node that the message belongs to.
        stream: Whether the message is part of a gRPC stream.
        container: The name of the container that sends or receives the message.
    """

    number: int
    source: PartyName
    target: PartyName
    text: str
    label: str
    sentence: str = ""
    about: str = ""
    file: str = ""
    node: str = ""
    stream: bool = False
    container: str = ""


@dataclass(frozen=True, slots=True)
class PathControls:
    """The diagram's controls. `samples` are the pods to choose from, and `sample` is the selected one.

    The controls trigger these actions, with their arguments in parentheses: `apply` (manifest), `paste`,
    `start_plugin` (node), `kill_plugin` (resource, node), `restart_kubelet` (node), `show_node` (node) and `delete`
    (pod). Clicking a device triggers `set_health` (node, resource, device, healthy). If `can_change` is false, the
    controls that change the cluster are visible but disabled.
    """

    samples: tuple[str, ...]
    sample: str
    can_change: bool = True


@dataclass(frozen=True, slots=True)
class PathState:
    """Everything that the diagram shows for one step.

    Attributes:
        step: The number of this step, starting from 0.
        total: The number of steps.
        now: The simulated time in seconds.
        messages: The log so far. Its last message is highlighted.
        node: The node to show in detail. The default is the first one.
        focus: The pod to show in detail. The default is the last one.
        queued: The number of pods that are waiting to be scheduled.
        bound: The number of pods that are bound to a node.
        show_status: Whether to show the node's capacity and allocatable.
        quiet: Whether no message is under way, although the log has some.
        forked_at: The step at which this branch of the history left another one.
    """

    title: str
    step: int
    total: int
    now: float
    mode: PathMode
    nodes: tuple[NodeView, ...] = ()
    pods: tuple[PodView, ...] = ()
    messages: tuple[MessageView, ...] = ()
    node: str = ""
    focus: str = ""
    queued: int = 0
    bound: int = 0
    controls: PathControls | None = None
    show_status: bool = True
    quiet: bool = False
    forked_at: int | None = None
