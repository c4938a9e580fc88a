"""A test node with a kubelet, in-memory plugins, a fake container runtime and a manual clock."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace

from kubedev.api.messages import (
    VERSION,
    Answer,
    Call,
    Device,
    DevicePluginOptions,
    Empty,
    RegisterRequest,
    Request,
    RpcError,
)
from kubedev.api.objects import Container, Node, Pod
from kubedev.api.quantity import Quantity
from kubedev.api.switches import check_switches
from kubedev.core.checkpoint import checkpoint_text
from kubedev.core.plugin import Plugin, answer, make_devices
from kubedev.kubelet import events as k
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.kubelet import KubeletState, new_kubelet, step
from tests.support.builders import pod_of

GPU = "example.com/gpu"
DIRECTORY = "/plugins"
MAX_MESSAGE = 4 * 2**20  # gRPC's message size limit, in bytes
NO_OPTIONS = DevicePluginOptions()
NODE_RESOURCES = {"cpu": Quantity.of(64), "memory": Quantity.of(2**40), "pods": Quantity.of(110)}


def container(name: str = "c", restart_policy: str | None = None, **counts: int) -> Container:
    """Return a container that requests devices. `gpu=2` requests two of example.com/gpu."""
    limits = {f"example.com/{kind}": Quantity.of(count) for kind, count in counts.items()}
    return Container(name, requests=limits, limits=limits, restart_policy=restart_policy)


def pod(name: str, *containers: Container, init: Iterable[Container] = (), **counts: int) -> Pod:
    """Return a pod bound to the node. Without `containers`, it gets one that requests `counts`."""
    return pod_of(*(containers or [container(**counts)]), name=name, init=init, node_name="n1")


def ids(*names: str) -> tuple[Device, ...]:
    """Return healthy devices with these IDs and no topology."""
    return tuple(map(Device, names))


@dataclass
class PluginServer:
    """A plugin that listens on a socket. `answer` overrides its response unless it returns None."""

    plugin: Plugin
    answer: Callable[[Request], Answer | None] = lambda request: None


@dataclass
class World:
    """The node. Plugin calls for which `hold` is true stay unanswered until the test calls `release`."""

    switches: Iterable[str] = ()
    now: float = 0.0
    servers: dict[str, PluginServer] = field(default_factory=dict)
    streams: dict[int, str] = field(default_factory=dict)
    lists: dict[int, tuple[Device, ...]] = field(default_factory=dict)
    log: list[k.Effect] = field(default_factory=list)
    history: list[tuple[k.KubeletEvent, float]] = field(default_factory=list)
    calls: list[Call] = field(default_factory=list)
    hold: Callable[[Call], bool] = lambda call: False
    held: list[k.Ask] = field(default_factory=list)
    pods: dict[str, Pod] = field(default_factory=dict)
    kubelet: KubeletState = field(init=False)

    def __post_init__(self) -> None:
        node = Node("n1", capacity=NODE_RESOURCES, allocatable=NODE_RESOURCES)
        self.kubelet = new_kubelet(node, DIRECTORY, KubeletConfig(switches=check_switches(self.switches)))

    # Events and effects

    def feed(self, *events: k.KubeletEvent) -> list[k.Effect]:
        """Feed events to the kubelet, run everything that follows from them, and return the effects."""
        start, queue = len(self.log), list(events)
        while queue:
            event = queue.pop(0)
            self.history.append((event, self.now))
            self.kubelet, effects = step(self.kubelet, event, self.now)
            self.log += effects
            for effect in effects:
                queue += self._carry_out(effect)
        return self.log[start:]

    def _carry_out(self, effect: k.Effect) -> list[k.KubeletEvent]:
        match effect:
            case k.Ask(call_id, call):
                self.calls.append(call)
                if self.hold(call):
                    self.held.append(effect)
                    return []
                return [k.Answered(call_id, self._answer(call))]
            case k.OpenStream(client, _, socket):
                self.streams[client] = socket
                return [self._list(client)]
            case k.CloseStream(client) if client in self.streams:
                del self.streams[client]
                return [k.StreamEnded(client, "closed")]
            case k.StopContainer(uid, name):
                return [k.ContainerExited(uid, name, 0)]
        return []

    def _list(self, client: int) -> k.KubeletEvent:
        """Return the plugin's device list as an event, or end the stream if it is too large for gRPC."""
        devices = self.servers[self.streams[client]].plugin.devices
        if sum(len(device.id) + 14 for device in devices) <= MAX_MESSAGE:
            self.lists[client] = devices
            return k.ListReceived(client, devices)
        del self.streams[client]
        return k.StreamEnded(client, "rpc error: code = ResourceExhausted")

    def _answer(self, call: Call) -> Answer:
        served = self.servers.get(call.socket)
        if served is None:
            if call.method == "Dial":
                self.now += call.timeout or 0
                return RpcError("DeadlineExceeded", "context deadline exceeded")
            return RpcError("Unavailable", f"connection error: dial unix {call.socket}: connection refused")
        if call.method == "Dial":
            return Empty()
        return served.answer(call.request) or answer(served.plugin, call.request)

    def release(self, response: Answer | None = None) -> list[k.Effect]:
        """Answer the oldest held call."""
        ask = self.held.pop(0)
        return self.feed(k.Answered(ask.call_id, response or self._answer(ask.call)))

    # Plugins

    def serve(
        self,
        devices: Iterable[Device] | int,
        resource: str = GPU,
        endpoint: str = "gpu.sock",
        options: DevicePluginOptions = NO_OPTIONS,
        answer: Callable[[Request], Answer | None] = lambda request: None,
    ) -> None:
        """Start a plugin on a socket in the plugin directory, without registering it."""
        listed = make_devices(devices) if isinstance(devices, int) else tuple(devices)
        self.servers[f"{DIRECTORY}/{endpoint}"] = PluginServer(Plugin(resource, listed, options), answer)

    def register(self, resource: str = GPU, endpoint: str = "gpu.sock", version: str = VERSION) -> str | None:
        """Call Register as the plugin, and return the error message or None."""
        request = RegisterRequest(version, endpoint, resource)
        replies = [e for e in self.feed(k.PluginRegistering(1, request)) if isinstance(e, k.Reply)]
        return replies[0].error

    def plugin(self, devices: Iterable[Device] | int, resource: str = GPU, **settings: object) -> None:
        """Start a plugin and register it."""
        self.serve(devices, resource, **settings)  # type: ignore[arg-type]
        assert self.register(resource, str(settings.get("endpoint", "gpu.sock"))) is None

    def send(self, devices: Iterable[Device], endpoint: str = "gpu.sock", client: int | None = None) -> None:
        """Send a device list on the stream of `client`, or by default on the plugin's newest stream."""
        socket = f"{DIRECTORY}/{endpoint}"
        served = self.servers[socket]
        served.plugin = replace(served.plugin, devices=tuple(devices))
        streams = [c for c, s in self.streams.items() if s == socket]
        self.feed(self._list(client or streams[-1]))

    def end_stream(self, client: int) -> None:
        """End a ListAndWatch stream."""
        del self.streams[client]
        self.feed(k.StreamEnded(client, "end of stream"))

    def crash_plugin(self, endpoint: str = "gpu.sock") -> None:
        """Simulate a plugin crash, which ends all of its streams."""
        socket = f"{DIRECTORY}/{endpoint}"
        del self.servers[socket]
        for client in [c for c, s in self.streams.items() if s == socket]:
            if client in self.streams:
                self.end_stream(client)

    # Pods

    def admit(self, new: Pod) -> tuple[str, str]:
        """Bind a pod to the node, and return its resulting phase and message."""
        self.pods[new.uid] = new
        self.feed(k.PodBound(new))
        return self.status(new.uid)

    def status(self, uid: str) -> tuple[str, str]:
        """Return a pod's phase and message as the kubelet has them."""
        record = self.kubelet.pods[uid]
        return record.phase, record.message

    def delete(self, uid: str) -> None:
        """Delete a pod."""
        self.pods.pop(uid, None)
        self.feed(k.PodDeleted(uid))

    def held_by(self, uid: str, name: str = "c", resource: str = GPU) -> set[str] | None:
        """Return the IDs of the devices allocated to a container, or None if there is no record."""
        info = self.kubelet.devices.pod_devices.get(uid, {}).get(name, {}).get(resource)
        return None if info is None else set(info.devices)

    # Node

    def device_counts(self, resource: str = GPU) -> tuple[int | None, int | None]:
        """Update the node status and return capacity and allocatable. None means the key is absent."""
        self.feed(k.NodeStatusDue())
        node = self.kubelet.node
        found = (node.capacity.get(resource), node.allocatable.get(resource))
        capacity, allocatable = (None if quantity is None else quantity.value() for quantity in found)
        return capacity, allocatable

    def restart(self, reboot: bool = False, ready: bool = True, checkpoint: str | None = "kept") -> None:
        """Restart the kubelet, or reboot the machine. Pods are sent again, but plugins must re-register."""
        text = checkpoint_text(self.kubelet.devices) if checkpoint == "kept" else checkpoint
        self.streams.clear()
        self.feed(k.KubeletRestarted(text, reboot))
        for bound in self.pods.values():
            self.feed(k.PodBound(bound))
        if ready:
            self.feed(k.SourcesReady())
