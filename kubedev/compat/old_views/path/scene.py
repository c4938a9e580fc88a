"""Extract the data for the path diagram from a cluster's state.

The path diagram follows a pod from the API server to its device. `path.py` draws it.
"""

from functools import lru_cache

from kubedev.api.messages import Device
from kubedev.api.objects import ResourceList
from kubedev.cluster.events import FromKubelet
from kubedev.cluster.state import ClusterState, ContainerState, Message
from kubedev.compat.old_views.path.state import (
    ContainerView,
    DeviceView,
    MessageView,
    NodeView,
    PathControls,
    PathMode,
    PathState,
    PluginView,
    PodView,
    ResourceView,
)
from kubedev.core.holdings import who_holds
from kubedev.core.registration import open_connections
from kubedev.kubelet.events import OpenStream, PodBound
from kubedev.kubelet.kubelet import KubeletState
from kubedev.views.live.captions import timeline_label
from kubedev.views.texts import ui_text

__all__ = ["Log", "path_state", "timeline_label"]


def path_state(
    state: ClusterState,
    *,
    title: str,
    step: int = 0,
    total: int = 0,
    mode: PathMode = "live",
    node: str = "",
    controls: PathControls | None = None,
    show_status: bool = True,
    focus: str = "",
    forked_at: int | None = None,
    quiet: bool = False,
) -> PathState:
    """Return the diagram's data for a cluster's state.

    `step` is the state's position in the history, and `total` is the number of steps. `node` is the node to show in
    detail. If `show_status` is false, the node's capacity and allocatable are hidden.
    """
    messages = tuple(_message(state, message, show_status) for message in state.messages)
    return PathState(
        title=title,
        step=step,
        total=total,
        now=state.now,
        mode=mode,
        nodes=tuple(_node(state, name, mode not in ("fork", "memory")) for name in _nodes(state)),
        pods=tuple(_pod(state, uid) for uid in state.store.pods),
        messages=messages,
        node=node or _active_node(state) or next(iter(_nodes(state)), ""),
        queued=_queued(state),
        bound=sum(1 for pod in state.store.pods.values() if pod.node_name),
        controls=controls,
        show_status=show_status,
        focus=focus,
        forked_at=forked_at,
        quiet=quiet,
    )


def _nodes(state: ClusterState) -> list[str]:
    """Return the names of the nodes that have both a kubelet and a Node object."""
    return [name for name in state.kubelets if name in state.store.nodes]


def _active_node(state: ClusterState) -> str:
    names = _nodes(state)
    return next((m.node for m in reversed(state.messages) if m.node in names), "")


def _queued(state: ClusterState) -> int:
    return sum(
        1 for p in state.store.pods.values() if not p.node_name and p.phase not in ("Failed", "Succeeded")
    )


def _message(state: ClusterState, message: Message, show_status: bool = True) -> MessageView:
    subject, socket, container = "", "", ""
    for party in (message.source.split("/", 1), message.target.split("/", 1)):
        if party[0] == "plugin":
            subject = party[1].partition("/")[2]
            plugin = state.plugins.get((message.node, subject))
            socket = plugin.socket if plugin else ""
        elif party[0] == "container":
            uid, _, container = party[1].rpartition("/")
            subject = state.store.pods[uid].name if uid in state.store.pods else ""
    if message.key == "register":
        socket = "kubelet.sock"
    return _format_message(message, subject, socket, container, show_status)


@lru_cache(4096)  # Format each message once, even though it appears in many steps.
def _format_message(
    message: Message, subject: str, socket: str, container: str, show_status: bool
) -> MessageView:
    key = message.key if show_status or message.key != "node-status" else "node-status.hidden"
    values = dict(message.values)
    return MessageView(
        number=message.number,
        source=message.source.split("/")[0],  # type: ignore[arg-type]
        target=message.target.split("/")[0],  # type: ignore[arg-type]
        text=ui_text(f"log.{key}", **values).strip(),
        label=ui_text(f"label.{key}", **values),
        about=subject,
        container=container,
        file=socket,
        node=message.node,
        stream=message.kind == "stream",
    )


def _node(state: ClusterState, name: str, show_pids: bool) -> NodeView:
    kubelet = state.kubelets[name]
    status = state.store.nodes[name]
    current_values = state.messages[-1].values if state.messages else ()
    plugins = [
        p
        for p in state.plugins.values()
        if p.node == name and (p.phase != "refused" or ("resource", p.resource) in current_values)
    ]
    resources = sorted(
        {p.resource for p in plugins if p.phase != "refused"} | kubelet.devices.all_devices.keys()
    )
    streaming = _streaming(state, kubelet)
    return NodeView(
        name=name,
        plugins=tuple(
            PluginView(
                p.resource,
                p.socket,
                p.pid if show_pids else None,
                p.alive,
                p.alive and p.resource in streaming,
            )
            for p in plugins
        ),
        files=state.sockets.get(name, ()),
        resources=tuple(
            ResourceView(
                resource,
                _count(status.capacity, resource),
                _count(status.allocatable, resource),
                _devices(state, kubelet, resource),
            )
            for resource in resources
        ),
        containers=tuple(
            _container(state, c, show_pids) for c in state.containers.values() if c.node == name
        ),
        kubelet=_kubelet_activity(kubelet),
        conditions=tuple(
            condition.type if condition.type != "Ready" else f"Ready {condition.status}"
            for condition in status.conditions
            if (condition.type == "Ready") != (condition.status == "True")
        ),
        taints=tuple(f"{taint.key}:{taint.effect}" for taint in status.taints),
    )


def _streaming(state: ClusterState, kubelet: KubeletState) -> set[str]:
    """Return the resources whose ListAndWatch stream is open. A stream that is only about to open doesn't count."""
    to_open = {
        event.effect.client
        for event in state.pending
        if isinstance(event, FromKubelet) and isinstance(event.effect, OpenStream)
    }
    connections = {
        client: kubelet.devices.connections[client] for client in open_connections(kubelet.devices)
    }
    return {e.resource for c, e in connections.items() if e.phase == "connected" and c not in to_open}


def _count(resources: ResourceList, name: str) -> int | None:
    return resources[name].value() if name in resources else None


def _devices(state: ClusterState, kubelet: KubeletState, resource: str) -> tuple[DeviceView, ...]:
    holders: dict[str, list[tuple[str, str, bool]]] = {}
    for holding in who_holds(kubelet.devices):
        if holding.resource == resource:
            holders.setdefault(holding.device, []).append(_owner(state, holding.pod_uid, holding.container))
    healthy = kubelet.devices.healthy_devices.get(resource, frozenset())

    def view(device: Device) -> DeviceView:
        *earlier, owner = holders.get(device.id, [("", "", False)])
        shared = tuple(f"{pod}/{container}" for pod, container, is_deleted in earlier if not is_deleted)
        return DeviceView(device.id, device.numa_nodes or (), device.id in healthy, *owner, shared)

    return tuple(map(view, kubelet.devices.all_devices.get(resource, {}).values()))


def _owner(state: ClusterState, uid: str, container: str) -> tuple[str, str, bool]:
    """Return (pod name, container name, whether the pod was deleted).

    The container name is "" if the pod was deleted or has only one container.
    """
    pod = state.store.pods.get(uid)
    if pod is None:
        return ui_text("owner.gone"), "", True
    return pod.name, container if len(pod.containers) + len(pod.init_containers) > 1 else "", False


def _container(state: ClusterState, container: ContainerState, show_pids: bool) -> ContainerView:
    pod = state.store.pods.get(container.pod_uid)
    name = pod.name if pod else container.pod_uid
    pid = container.pid if show_pids else None
    return ContainerView(name, container.name, pid, container.phase != "ended", container.output)


def _pod(state: ClusterState, uid: str) -> PodView:
    pod = state.store.pods[uid]
    device_ids: set[str] = set()
    if pod.node_name in state.kubelets:
        for resources in state.kubelets[pod.node_name].devices.pod_devices.get(uid, {}).values():
            device_ids |= {device for info in resources.values() for device in info.devices}
    return PodView(
        name=pod.name,
        phase=pod.phase or "Pending",
        node=pod.node_name,
        reason=pod.reason or _condition(state, uid)[0],
        message=pod.message or _condition(state, uid)[1],
        devices=", ".join(sorted(device_ids)),
    )


def _condition(state: ClusterState, uid: str) -> tuple[str, str]:
    """Return the reason and message of the pod's PodScheduled condition, if that condition is False."""
    for condition in state.store.pods[uid].conditions:
        if condition.type == "PodScheduled" and condition.status == "False":
            return condition.reason, condition.message
    return "", ""


def _kubelet_activity(kubelet: KubeletState) -> str:
    # A conversation is a series of calls to a plugin, and `about` is the event that started it.
    for conversation in kubelet.talks.values():
        if isinstance(conversation.about, PodBound):
            return ui_text("kubelet.admitting", pod=conversation.about.pod.name)
    return ""


class Log:
    """The messages between a cluster's components, one per line. `last` limits the log to that many recent messages."""

    def __init__(self, state: ClusterState, last: int | None = None) -> None:
        messages = state.messages if last is None else state.messages[-last:] if last else ()
        self.messages = tuple(_message(state, message) for message in messages)

    def __repr__(self) -> str:
        return "\n".join(f"{m.number:>3}  {_route_label(m):<22} {m.text}" for m in self.messages)


def _route_label(message: MessageView) -> str:
    source, target = ui_text(f"party.{message.source}"), ui_text(f"party.{message.target}")
    return source if source == target else f"{source} {'⇒' if message.stream else '→'} {target}"
