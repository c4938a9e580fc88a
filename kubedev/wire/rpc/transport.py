"""The gRPC transport, which connects a simulated kubelet to its device plugins.

Like a real kubelet, it uses Unix sockets that are all in one directory.
"""

import os

from kubedev.wire.rpc.client import PluginClient
from kubedev.wire.rpc.pod_resources import PodResourcesServer, pod_resources_path
from kubedev.wire.rpc.server import RegistrationServer
from kubedev.wire.socket_dir import prepare_directory
from kubedev.wire.transport import OnPodResources, OnRegister

__all__ = ["GrpcTransport"]


class GrpcTransport:
    """A kubelet's gRPC transport in a socket directory.

    `pod_resources` is the path of the PodResources socket. By default, it is in a subdirectory of `directory`.
    `threaded` is true because callbacks run on the transport's own threads, so they are allowed to block.
    """

    threaded = True

    def __init__(self, directory: str, pod_resources: str | None = None) -> None:
        self.directory = directory
        self.pod_resources = pod_resources or pod_resources_path(directory)

    def listen(self, on_register: OnRegister) -> RegistrationServer:
        """Remove old sockets from the directory and start the registration server. Raises SocketDirectoryError."""
        prepare_directory(self.directory)
        server = RegistrationServer(self.directory, on_register)
        server.start()
        return server

    def serve_pod_resources(self, on_request: OnPodResources) -> PodResourcesServer:
        """Serve the PodResources API. Raises SocketDirectoryError."""
        server = PodResourcesServer(self.pod_resources, on_request)
        server.start()
        return server

    def connect(self, socket: str) -> PluginClient:
        """Return a client for the plugin at `socket`."""
        return PluginClient(socket)

    def files(self) -> list[str]:
        """Return the sorted names of the files in the socket directory."""
        return sorted(os.listdir(self.directory))
