"""A device plugin that you operate by hand, one step at a time.

A cluster can be *suspended*, which closes its sockets and stops its processes but keeps its state. When the cluster
resumes, the plugin serves and registers again if it had done so before (see `_release` and `_restore`).
"""

import threading
from collections.abc import Collection, Iterator, Mapping

from kubedev.api._words import format_count
from kubedev.api.messages import VERSION, Device, DevicePluginOptions, RegisterRequest, RpcError
from kubedev.cluster.events import FromKubelet, OnKubelet
from kubedev.cluster.simulation import ClusterError
from kubedev.cluster.state import ClusterState
from kubedev.core.plugin import Plugin, make_devices
from kubedev.kubelet.events import ListReceived, OpenStream, StreamEnded
from kubedev.lab.run.branches import Branches
from kubedev.wire.transport import Server

__all__ = ["METHODS", "Devices", "ManualPlugin"]

METHODS = (
    "GetDevicePluginOptions",
    "ListAndWatch",
    "GetPreferredAllocation",
    "Allocate",
    "PreStartContainer",
)
"""The methods of the DevicePlugin service."""

Devices = int | Mapping[str, str]
"""A number of healthy devices, or each device's health by ID, such as `{"d0": "Healthy"}`."""

_REPLY_TIMEOUT = 60
"""The seconds to wait for the kubelet's response to Register."""


class ManualPlugin:
    """A device plugin that you operate yourself. Get one from `Cluster.manual_plugin`.

    It uses the cluster's transport, so its calls are real gRPC calls unless the cluster runs in memory. You can
    change `resource` and `version` before you call `register`. You can't use the plugin while the cluster is rewound,
    or in a fork (a branch of the cluster's history).
    """

    __slots__ = (
        "_client_ids",
        "_cluster",
        "_devices",
        "_methods",
        "_node",
        "_server",
        "_should_restore",
        "_socket",
        "resource",
        "version",
    )

    def __init__(
        self,
        cluster: Branches,
        node: str,
        *,
        resource: str,
        devices: Devices,
        version: str,
        socket: str,
        without: Collection[str],
    ) -> None:
        if isinstance(without, str) or not set(without) <= set(METHODS):
            raise ValueError(
                f"`without` must be a list of method names (choose from {', '.join(METHODS)}), got {without!r}"
            )
        self.resource, self.version = resource, version
        self._require_strings()
        self._cluster, self._node, self._socket = cluster, node, socket
        self._devices = _parse_devices(devices)
        self._methods = [method for method in METHODS if method not in without]
        self._server: Server | None = None
        self._client_ids: set[int] = set()
        self._should_restore = False

    def __repr__(self) -> str:
        return (
            f"<ManualPlugin resource={self.resource!r} version={self.version!r} socket={self.socket!r}, "
            f"{format_count(len(self._devices), 'device')}>"
        )

    @property
    def node(self) -> str:
        """The name of the plugin's node."""
        return self._node

    @property
    def socket(self) -> str:
        """The file name of the plugin's socket."""
        return self._socket

    def serve(self) -> None:
        """Create the plugin's socket and listen on it. Do nothing if the socket is already there."""
        world = self._cluster.world
        if self._server is not None and self.socket in world.files(self.node):
            return
        self.stop()
        server = world.server(self.node, self.socket, self._as_plugin, self._methods)
        server.start()
        self._server = server

    def register(self) -> str:
        """Call the kubelet's Register method.

        Over real sockets, this takes ten seconds to fail if the plugin isn't serving.

        Returns:
            "OK", or the text of the gRPC error.
        """
        self._require_strings()
        world, replied = self._cluster.world, threading.Event()
        since = len(self._cluster.history)
        errors: list[RpcError | None] = []

        def on_reply(error: RpcError | None) -> None:
            errors.append(error)
            replied.set()

        call = world.register(self.node, RegisterRequest(self.version, self.socket, self.resource), on_reply)
        try:
            if not replied.wait(_REPLY_TIMEOUT):
                raise ClusterError(f"the kubelet didn't answer Register within {_REPLY_TIMEOUT} s")
        finally:
            call.close()
        if errors[0] is None:
            self._cluster.wait(
                lambda _: bool(
                    set(self._connections_opened(since)) & set(self._connections_with_response(since))
                )
            )
            self._client_ids.update(self._connections_opened(since))
        self._cluster.wait()
        return str(errors[0] or "OK")

    def send(self, devices: Devices) -> None:
        """Send a new device list on the ListAndWatch stream.

        Args:
            devices: A number of healthy devices, or each device's health by ID, such as `{"d0": "Healthy"}`.

        Raises:
            ClusterError: If the kubelet has no stream open to this plugin.
            ValueError: If `devices` is neither a number nor a dict of strings.
        """
        device_list, server = _parse_devices(devices), self._streaming_server()
        since, streams = len(self._cluster.history), self._open_stream_ids(self._cluster.state)
        self._devices = device_list
        server.changed()
        self._cluster.wait(
            lambda state: (
                streams & self._open_stream_ids(state) <= set(self._connections_with_response(since))
            )
        )
        self._cluster.wait()

    def end_stream(self) -> None:
        """Return from ListAndWatch but keep serving. Raises ClusterError if no stream is open."""
        self._streaming_server().end_streams()
        self._wait_until_disconnected()

    def stop(self) -> None:
        """Shut down cleanly, which ends the stream and removes the socket."""
        self._cluster.world  # noqa: B018 - resumes a suspended cluster, and raises in a fork
        if self._server is not None:
            self._server.stop()
            self._server = None
            self._wait_until_disconnected()

    def _release(self, sockets: Collection[str]) -> None:
        """Stop the server after the cluster has been suspended or closed.

        `sockets` lists the socket files that existed just before the cluster stopped. If this plugin's socket is one of
        them, `_restore` will start the server again.
        """
        if self._server is not None:
            self._server.stop()
            self._server, self._should_restore = None, self.socket in sockets

    def _restore(self, before: ClusterState) -> None:
        """Serve and register again after the cluster has resumed, if the plugin was serving and registered before.

        `before` is the cluster's last state before it was suspended.
        """
        restore = self._should_restore and self._cluster.mode == "live" and self.node in before.kubelets
        streams = self._open_stream_ids(before) if restore else set()
        self._reset_connections()
        if not restore:
            return
        self.serve()
        connections = before.kubelets[self.node].devices.connections
        current_settings = self.resource, self.version
        try:
            for client in streams:
                if connections[client].phase == "connected":
                    self.resource, self.version = connections[client].resource, VERSION
                    self.register()
        finally:
            self.resource, self.version = current_settings

    def _reset_connections(self) -> None:
        self._client_ids, self._should_restore = set(), False

    def _as_plugin(self) -> Plugin:
        return Plugin(self.resource, self._devices, DevicePluginOptions())

    def _require_strings(self) -> None:
        if not (isinstance(self.resource, str) and isinstance(self.version, str)):
            raise TypeError(
                f"resource and version must be strings, got {self.resource!r} and {self.version!r}"
            )

    def _streaming_server(self) -> Server:
        self._cluster.world  # noqa: B018 - resumes a suspended cluster, and raises in a fork
        if self._server is None or not self._open_stream_ids(self._cluster.state):
            raise ClusterError(
                "the kubelet has no stream open to this plugin. Call serve() and register() first"
            )
        return self._server

    def _open_stream_ids(self, state: ClusterState) -> set[int]:
        """Return the ID of each connection on which the kubelet has a stream open to this plugin."""
        return {
            client
            for client, endpoint in state.kubelets[self.node].devices.connections.items()
            if client in self._client_ids and endpoint.phase in ("connected", "superseded")
        }

    def _wait_until_disconnected(self) -> None:
        self._cluster.wait(lambda state: not self._open_stream_ids(state))
        self._cluster.wait()

    def _connections_opened(self, since: int) -> Iterator[int]:
        """Yield the ID of each connection on which the kubelet has opened a ListAndWatch stream to this plugin.

        `since` is the first step of the cluster's history to look at.
        """
        for event in self._cluster.history.events_after(since - 1):
            match event:
                case FromKubelet(self.node, OpenStream(client, _, path)) if path.endswith(f"/{self.socket}"):
                    yield client

    def _connections_with_response(self, since: int) -> Iterator[int]:
        """Yield the ID of each connection on which the kubelet has received a device list or seen the stream end.

        `since` is the first step of the cluster's history to look at.
        """
        for event in self._cluster.history.events_after(since - 1):
            match event:
                case OnKubelet(self.node, ListReceived(client) | StreamEnded(client)):
                    yield client


def _parse_devices(devices: Devices) -> tuple[Device, ...]:
    if isinstance(devices, int):
        return make_devices(devices)
    if not isinstance(devices, Mapping) or not all(
        isinstance(text, str) for pair in devices.items() for text in pair
    ):
        raise ValueError('devices must be a number, or a dict of strings such as {"d0": "Healthy"}')
    return tuple(Device(*pair) for pair in devices.items())
