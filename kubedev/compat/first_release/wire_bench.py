"""`WireBench` from `kubedev.lab.stream_ends`: a kubelet that is driven by hand over real sockets."""

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from itertools import count
from queue import Empty, SimpleQueue

from kubedev.api.messages import VERSION, RegisterRequest
from kubedev.api.objects import Node
from kubedev.compat.old_lab.devices.streams import sample_of
from kubedev.compat.old_views.devices.timeline import Sample
from kubedev.core.checkpoint import checkpoint_text
from kubedev.core.plugin import Plugin, make_devices
from kubedev.kubelet import events as k
from kubedev.kubelet.kubelet import new_kubelet, step
from kubedev.wire.kubelet_io import KubeletIO
from kubedev.wire.processes.plugin_process import PluginProcess
from kubedev.wire.rpc.plugin_server import PluginServer, Registration
from kubedev.wire.rpc.transport import GrpcTransport
from kubedev.wire.socket_dir import KUBELET_SOCKET, create_private_directory

RESOURCE = "example.com/gpu"
PATIENCE = 15.0  # seconds of real time for a message on the wire


class WireBench:
    """A kubelet's device manager on a socket directory, driven by hand: nothing happens until it is told to look.

    `ended` are the errors of the streams that the kubelet saw end, `devices` what the plugins made here list.
    """

    def __init__(self, directory: str, switches: frozenset[str], stack: ExitStack) -> None:
        self.devices = make_devices(4, 2)
        self.ended: list[str] = []
        self.now = 0.0
        kubelet = new_kubelet(Node("node"), directory)
        self.state = replace(kubelet, devices=replace(kubelet.devices, switches=switches))
        self._directory, self._stack = directory, stack
        self._inbox: SimpleQueue[k.KubeletEvent] = SimpleQueue()
        self._wire = KubeletIO(GrpcTransport(directory), self._inbox.put, directory, count(1))
        stack.callback(self._wire.close)

    def process(self) -> PluginProcess:
        """Start a plugin in a process of its own, and wait for its list."""
        plugin = PluginProcess(Plugin(RESOURCE, self.devices), self._directory)
        self._stack.callback(plugin.stop)
        plugin.start()
        self.until(self.listed)
        return plugin

    def server(self, socket: str = "plugin.sock") -> PluginServer:
        """Serve a plugin from here and register it, and wait for its list."""
        server = PluginServer(os.path.join(self._directory, socket), lambda: Plugin(RESOURCE, self.devices))
        self._stack.callback(server.stop)
        server.start()
        request = RegisterRequest(VERSION, socket, RESOURCE)
        call = Registration(os.path.join(self._directory, KUBELET_SOCKET), request, lambda _: None)
        self._stack.callback(call.close)
        self.until(lambda: bool(self.ended) or self.listed(socket))
        return server

    def restart_kubelet(self) -> None:
        """The kubelet's end of everything is closed; a new one reads the checkpoint."""
        checkpoint = checkpoint_text(self.state.devices)
        self._wire.restart()
        self._apply(k.KubeletRestarted(checkpoint))

    def listed(self, socket: str = "") -> bool:
        """Whether the plugin in force, at this socket if one is named, is connected and has sent a list."""
        endpoint = self.state.devices.endpoint(RESOURCE)
        known = self.state.devices.all_devices.get(RESOURCE)
        return (
            endpoint is not None
            and endpoint.phase == "connected"
            and known is not None
            and endpoint.socket.endswith(socket)
        )

    def until(self, done: Callable[[], bool]) -> None:
        """Take what comes over the wire until `done`. TimeoutError where nothing comes for too long."""
        while not done():
            try:
                self._apply(self._inbox.get(timeout=PATIENCE))
            except Empty:
                raise TimeoutError(f"nothing came over the wire for {PATIENCE:g} s") from None

    def look(self, at: float) -> Sample:
        """What the node's status says at this time."""
        self.now = at
        self._apply(k.NodeStatusDue())
        return Sample(at, *sample_of(self.state.node, RESOURCE))

    def _apply(self, event: k.KubeletEvent) -> None:
        if isinstance(event, k.StreamEnded) and event.client in self.state.devices.connections:
            self.ended.append(event.error)
        self.state, effects = step(self.state, event, self.now)
        self._wire.mark_handled(event)
        for effect in effects:
            self._wire.carry_out(effect)


@contextmanager
def wire_bench(switches: frozenset[str] = frozenset()) -> Iterator[WireBench]:
    """A bench; all that was started on it is ended."""
    directory = create_private_directory()
    try:
        with ExitStack() as stack:
            yield WireBench(directory, switches, stack)
    finally:
        shutil.rmtree(directory, ignore_errors=True)
