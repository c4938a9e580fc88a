"""The main loop of `kubedev kubelet`, a standalone kubelet that real device plugins can connect to.

The loop talks to the plugins and runs the user's commands. The kubelet's logic is the pure function `step`, which
takes an event, such as "a pod was deleted". It returns the new state and the I/O for the loop to perform (*effects*).

The loop doesn't start containers. Instead, it prints the configuration that the container runtime would get. Like a
real kubelet, it saves its device allocations in a checkpoint file, so you can stop it and start it again.
"""

import os
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from queue import Empty, SimpleQueue

from kubedev._errors import KubedevError
from kubedev.api.objects import Container, Node, Pod
from kubedev.api.quantity import Quantity, QuantityError
from kubedev.console import describe_error
from kubedev.core.checkpoint import checkpoint_text
from kubedev.core.endpoint import NODE_STATUS_PERIOD
from kubedev.kubelet.config import KubeletConfig
from kubedev.kubelet.events import (
    ContainerExited,
    Effect,
    KubeletEvent,
    KubeletRestarted,
    NodeStatusDue,
    PodBound,
    PodDeleted,
    SourcesReady,
    StopContainer,
)
from kubedev.kubelet.kubelet import new_kubelet, step
from kubedev.kubelet.pods import api_phase
from kubedev.tools.kubelet.flags import with_numa_nodes
from kubedev.tools.kubelet.json_lines import (
    Line,
    capacity_line,
    device_lines,
    effect_line,
    event_line,
    why_line,
)
from kubedev.wire.kubelet_io import KubeletIO
from kubedev.wire.rpc.plugin_watcher import PLUGINS_REGISTRY, PluginInfo, PluginWatcher
from kubedev.wire.rpc.pod_resources import pod_resources_path
from kubedev.wire.rpc.transport import GrpcTransport
from kubedev.wire.socket_dir import CHECKPOINT, KUBELET_SOCKET, SocketDirectoryError, read_checkpoint

__all__ = ["USAGE", "CommandError", "KubeletTool", "parse_requests"]

MAX_QUEUED_COMMANDS = 100  # How many commands can be queued before `post` blocks.
USAGE = {
    "allocate POD RESOURCE=N[,RESOURCE=N]": "admit a pod with one container",
    "release POD": "delete a pod",
    "capacity": "show the node's capacity and allocatable",
    "devices": "list all devices and the pods using them",
    "why POD": "explain a pod's devices or its rejection",
    "restart": "restart the kubelet (pods keep running)",
    "drop-stream RESOURCE": "close a plugin's ListAndWatch stream",
    "delete-socket": "delete kubelet.sock",
    "advance SECONDS": "move the clock forward",
    "quit": "exit",
}
NODE_CAPACITY = {
    name: Quantity.parse(text) for name, text in (("cpu", "1k"), ("memory", "1Ti"), ("pods", "10k"))
}
"""These amounts are huge, so that only devices limit which pods are admitted."""

PrintLine = Callable[[Line], None]
QueueItem = KubeletEvent | str | Callable[[], None] | None
"""An item in the loop's queue: an event, a command, a function to call, or None to exit."""


class CommandError(KubedevError, ValueError):
    """An invalid command. The message says what was expected."""


class KubeletTool:
    """A standalone kubelet with a single loop that applies all events and commands.

    `numa` is the number of NUMA nodes, or 0 to use `config` as it is. `print_line` gets each line of output.
    Raises SocketDirectoryError if the directory can't be used.
    """

    def __init__(
        self,
        directory: str,
        numa: int,
        print_line: PrintLine,
        pod_resources: str | None = None,
        config: KubeletConfig | None = None,
        plugins_registry: str | None = None,
    ) -> None:
        self.directory = os.path.abspath(directory)
        self._print = print_line
        self._inbox: SimpleQueue[QueueItem] = SimpleQueue()
        self._free_slots = threading.Semaphore(MAX_QUEUED_COMMANDS)
        self._should_exit = False
        self._skipped_seconds = 0.0
        node = Node("node", capacity=NODE_CAPACITY, allocatable=NODE_CAPACITY)
        self.state = new_kubelet(node, self.directory, with_numa_nodes(config or KubeletConfig(), numa))
        self._checkpoint_on_disk: str | None = None
        self._last_checkpoint: object = None
        api_socket = os.path.abspath(pod_resources) if pod_resources else None
        reserved_paths = [
            os.path.realpath(os.path.join(self.directory, name)) for name in (KUBELET_SOCKET, CHECKPOINT)
        ]
        if api_socket and os.path.realpath(api_socket) in reserved_paths:
            raise SocketDirectoryError(
                f"--pod-resources can't be {api_socket}, because the kubelet needs that path itself. Choose "
                f"another one, or leave the flag out to use {pod_resources_path(self.directory)}."
            )
        registry = os.path.abspath(plugins_registry or os.path.join(self.directory, PLUGINS_REGISTRY))
        for path in (self._kubelet_socket, api_socket or pod_resources_path(self.directory)):
            if Path(path).resolve().is_relative_to(Path(registry).resolve()):
                raise SocketDirectoryError(
                    f"--plugins-registry can't be {registry}, because the kubelet would mistake its own "
                    f"socket {path} for a plugin. Choose a separate directory."
                )
        transport = GrpcTransport(self.directory, api_socket)
        self._wire = KubeletIO(transport, self._inbox.put, self.directory, count(1), self._post_note)
        self._watcher = PluginWatcher(
            registry, self._on_plugin, self._on_plugin_removed, self._on_watcher_error
        )
        sockets = {"socket": self._kubelet_socket, "pod_resources": transport.pod_resources}
        try:
            self._watcher.start()
            self._print({"event": "listening", **sockets})
            self._start_from_checkpoint(reboot=True)
            self._apply(SourcesReady())
        except BaseException:
            self._close()
            raise

    @property
    def _kubelet_socket(self) -> str:
        return os.path.join(self.directory, KUBELET_SOCKET)

    @property
    def now(self) -> float:
        """The current time in seconds, including the time that the `advance` command has skipped."""
        return time.monotonic() + self._skipped_seconds

    def post(self, command: str) -> None:
        """Queue a command. This blocks while the queue is full, so don't call it from the loop's own thread."""
        self._free_slots.acquire()
        self._inbox.put(command)

    def end(self) -> None:
        """Stop the loop without running the queued commands. Safe to call from any thread or a signal handler."""
        self._should_exit = True
        self._inbox.put(None)

    def abandon(self) -> None:
        """Remove the sockets without any other cleanup, because the process is about to exit. Thread-safe."""
        self._wire.abandon()
        self._watcher.remove_directory()

    def run(self) -> None:
        """Run the loop until the `quit` command or a call to `end`."""
        try:
            while self._handle_next_item():
                pass
        finally:
            self._close()

    def _close(self) -> None:
        self._watcher.stop()
        self._watcher.remove_directory()
        self._wire.close()

    def _handle_next_item(self) -> bool:
        """Handle one item from the queue, and return False if the loop should exit."""
        try:
            item: QueueItem = self._inbox.get(timeout=NODE_STATUS_PERIOD)
        except Empty:
            item = NodeStatusDue()
        if self._should_exit or item is None:
            return False
        if callable(item):
            item()
            return True
        if not isinstance(item, str):
            self._apply(item)
            self._wire.mark_handled(item)
            return True
        self._free_slots.release()
        words = item.split()
        if words == ["quit"]:
            return False
        try:
            self._run_command(words)
        except CommandError as error:
            self._print({"event": "error", "error": str(error)})
        return True

    def _apply(self, event: KubeletEvent) -> None:
        line, before = event_line(self.state, event), capacity_line(self.state)
        self.state, effects = step(self.state, event, self.now)
        # Print after the step, so that the event has been applied by the time the line appears.
        self._print_if_any(line)
        self._write_checkpoint()
        for effect in effects:
            self._carry_out(effect)
        if (after := capacity_line(self.state)) != before:
            self._print({**after, "event": "node status"})

    def _carry_out(self, effect: Effect) -> None:
        self._print_if_any(effect_line(self.state, effect))
        if isinstance(effect, StopContainer):
            self._inbox.put(ContainerExited(effect.pod_uid, effect.container, 0))
        else:
            self._wire.carry_out(effect)

    def _print_if_any(self, line: Line | None) -> None:
        if line is not None:
            self._print(line)

    # These methods are called from other threads, so they only queue work for the loop.

    def _post_note(self, note: str) -> None:
        self._inbox.put(partial(self._print, {"event": "note", "note": note}))

    def _on_plugin(self, info: PluginInfo, reply: Callable[[str | None], None]) -> None:
        self._wire.register(info.as_request(self.directory), reply)

    def _on_plugin_removed(self, info: PluginInfo) -> None:
        def deregister() -> None:
            if (client := self.state.devices.clients.get(info.name)) is not None:
                self._wire.drop_stream(client)

        self._inbox.put(deregister)

    def _on_watcher_error(self, socket: str, message: str) -> None:
        self._inbox.put(partial(self._print, {"event": "error", "socket": socket, "error": message}))

    # The checkpoint file

    def _start_from_checkpoint(self, reboot: bool) -> None:
        """Restore the state from the checkpoint. Pass `reboot=False` if the containers are still running."""
        self._checkpoint_on_disk, self._last_checkpoint = self._read_checkpoint(), None
        self._apply(KubeletRestarted(self._checkpoint_on_disk, reboot))
        if self.state.devices.read_error:
            self._print(
                {"event": "error", "error": f"ignoring {CHECKPOINT}: {self.state.devices.read_error}"}
            )

    def _read_checkpoint(self) -> str | None:
        try:
            return read_checkpoint(self.directory)
        except SocketDirectoryError as error:
            self._print({"event": "error", "error": str(error)})
            return None

    def _write_checkpoint(self) -> None:
        """Write the checkpoint if it has changed. A temporary file and a rename make the write atomic."""
        # Return early if nothing has changed, because serializing many devices is slow.
        if self.state.devices.checkpoint is self._last_checkpoint:
            return
        self._last_checkpoint = self.state.devices.checkpoint
        text = checkpoint_text(self.state.devices)
        if text is None or text == self._checkpoint_on_disk:
            return
        temporary = Path(self.directory, f".{CHECKPOINT}")
        try:
            with open(temporary, "w", encoding="utf-8", opener=_open_private) as file:
                file.write(text)
            temporary.rename(Path(self.directory, CHECKPOINT))
        except OSError as error:  # A real kubelet also keeps running.
            self._print({"event": "error", "error": f"can't write {CHECKPOINT}: {describe_error(error)}"})
        self._checkpoint_on_disk = text

    # Commands

    def _run_command(self, words: list[str]) -> None:
        match words:
            case ["allocate", name, requests]:
                self._allocate(name, requests)
            case ["release", name]:
                self._require_pod(name)
                self._apply(PodDeleted(name))
            case ["capacity"]:
                self._apply(NodeStatusDue())
                self._print(capacity_line(self.state))
            case ["devices"]:
                for line in device_lines(self.state):
                    self._print(line)
            case ["why", name]:
                self._require_pod(name)
                self._print(why_line(self.state.pods[name]))
            case ["restart"]:
                self._restart()
            case ["drop-stream", resource]:
                self._drop_stream(resource)
            case ["delete-socket"]:
                with suppress(FileNotFoundError):
                    os.unlink(self._kubelet_socket)
                self._print({"event": "socket deleted"})
            case ["advance", seconds]:
                self._advance(seconds)
            case []:
                pass
            case _:
                raise CommandError(_usage_error(words))

    def _allocate(self, name: str, requests: str) -> None:
        if name in self.state.pods:
            phase = api_phase(self.state.pods[name])
            raise CommandError(
                f"pod {name!r} already exists ({phase}). Release it first, or choose another name."
            )
        limits = parse_requests(requests)
        container = Container("app", requests=limits, limits=limits)
        self._apply(PodBound(Pod(name, uid=name, node_name="node", containers=(container,))))

    def _require_pod(self, name: str) -> None:
        if name not in self.state.pods:
            pods = ", ".join(sorted(self.state.pods))
            raise CommandError(
                f"unknown pod {name!r} ({f'choose from {pods}' if pods else 'there are no pods'})"
            )

    def _restart(self) -> None:
        pods = [record.pod for record in self.state.pods.values() if record.active]
        self._watcher.stop()
        self._wire.restart()
        self._print({"event": "restarted"})
        self._start_from_checkpoint(reboot=False)
        for pod in pods:
            self._apply(PodBound(pod))
        self._apply(SourcesReady())
        self._watcher.start()

    def _drop_stream(self, resource: str) -> None:
        client = self.state.devices.endpoints.get(resource)
        if client is None or not self._wire.drop_stream(client):
            raise CommandError(f"{resource!r} has no open ListAndWatch stream")

    def _advance(self, seconds: str) -> None:
        try:
            amount = float(seconds)
        except ValueError:
            amount = -1.0
        if not 0 <= amount < float("inf"):
            raise CommandError(f"advance needs a number of seconds that is 0 or more, got {seconds!r}")
        self._skipped_seconds += amount
        self._apply(NodeStatusDue())


def _usage_error(words: list[str]) -> str:
    commands = {usage.split()[0]: usage for usage in USAGE}
    if words[0] in commands:
        return f"wrong arguments for {words[0]!r} (usage: {commands[words[0]]})"
    return f"unknown command {' '.join(words)!r} (choose from {', '.join(USAGE)})"


def _open_private(path: str, flags: int) -> int:
    """Create a file that only its owner can read, like a real checkpoint. Any leftover file is removed first."""
    with suppress(FileNotFoundError):
        os.unlink(path)
    return os.open(path, flags | os.O_EXCL, 0o600)


def parse_requests(text: str) -> dict[str, Quantity]:
    """Parse requests such as `example.com/gpu=2,example.com/nic=1k`. Raises CommandError."""
    limits: dict[str, Quantity] = {}
    for part in text.split(","):
        resource, _, count = part.partition("=")
        try:
            quantity = Quantity.parse(count)
        except QuantityError:
            quantity = Quantity(-1)
        is_integer = quantity.exponent >= 0 or quantity.mantissa % 10**-quantity.exponent == 0
        if not resource or quantity.sign() < 0 or not is_integer or resource in limits:
            raise CommandError(
                f"invalid request {part!r}: expected RESOURCE=N, such as example.com/gpu=2, "
                "with each resource listed once"
            )
        limits[resource] = quantity
    return limits
