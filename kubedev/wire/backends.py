"""The two backends that a cluster can run on. One uses real sockets and processes, and the other runs in memory.

A backend creates the sockets, device plugins and container runtime for each node. The in-memory backend can also
*adopt* a plugin from a saved cluster state, which means recreating the plugin without making it register again.
"""

import os
import time
from collections.abc import Callable, Collection
from typing import Literal

from kubedev.api.messages import RegisterRequest
from kubedev.core.plugin import Plugin
from kubedev.wire.effect_runner import World
from kubedev.wire.memory import MemoryServer, MemoryTransport
from kubedev.wire.memory_plugin import MemoryPlugin, MemoryRegistration
from kubedev.wire.node import Backend
from kubedev.wire.processes.container_runtime import MemoryRuntime, ProcessRuntime, Runtime
from kubedev.wire.processes.plugin_process import PluginProcess, start_child_process
from kubedev.wire.socket_dir import KUBELET_SOCKET, create_private_directory, have_grpc
from kubedev.wire.temp_dirs import remove_folder
from kubedev.wire.transport import (
    OnPluginEvent,
    OnRegistered,
    PluginHandle,
    RegisterCall,
    Reply,
    Server,
    Transport,
)

__all__ = ["MemoryBackend", "RealBackend", "create_backend", "create_world"]


class MemoryBackend:
    """A backend without sockets or processes.

    It is used on platforms without gRPC. It is also used when the user rewinds a cluster and continues from an
    earlier step, because real processes can't be rewound.
    """

    can_adopt = True

    def create_transport(self, node: str) -> Transport:
        return MemoryTransport(f"/memory/{node}")

    def create_runtime(self) -> Runtime:
        return MemoryRuntime()

    def create_plugin(self, transport: Transport, plugin: Plugin, on_event: OnPluginEvent) -> PluginHandle:
        assert isinstance(transport, MemoryTransport)
        return MemoryPlugin(plugin, transport, on_event)

    def create_server(
        self, transport: Transport, name: str, state: Callable[[], Plugin], methods: Collection[str]
    ) -> Server:
        assert isinstance(transport, MemoryTransport)
        return MemoryServer(transport, name, state, methods)

    def register(self, transport: Transport, request: RegisterRequest, on_done: OnRegistered) -> RegisterCall:
        assert isinstance(transport, MemoryTransport)
        return MemoryRegistration(transport, request, on_done)

    def adopt(self, handle: PluginHandle) -> None:
        assert isinstance(handle, MemoryPlugin)
        handle.adopt()

    def reply_callback(self, handle: PluginHandle) -> Reply:
        assert isinstance(handle, MemoryPlugin)
        return handle.handle_register_reply

    def close(self) -> None:
        """Do nothing, because there is nothing to clean up."""


class RealBackend:
    """A backend that uses gRPC over Unix sockets in private directories, and runs containers as processes.

    Each plugin runs in its own process, or on a thread if `plugins` is "thread". A custom plugin (a class that the
    user wrote) always runs on a thread. The first plugin's process is started in advance, so that it can import its
    modules while the kubelet starts.
    """

    can_adopt = False

    def __init__(self, plugins: Literal["process", "thread"] = "process") -> None:
        self._plugins = plugins
        self._directories: list[str] = []
        self._spare_process = start_child_process() if plugins == "process" else None

    def create_transport(self, node: str) -> Transport:
        from kubedev.wire.rpc.transport import GrpcTransport

        self._directories.append(create_private_directory())
        return GrpcTransport(self._directories[-1])

    def create_runtime(self) -> Runtime:
        return ProcessRuntime()

    def create_plugin(self, transport: Transport, plugin: Plugin, on_event: OnPluginEvent) -> PluginHandle:
        from kubedev.wire.processes.plugin_thread import PluginThread

        if self._plugins == "thread" or plugin.custom is not None:
            return PluginThread(plugin, transport.directory, on_event)
        process, self._spare_process = self._spare_process, None
        return PluginProcess(plugin, transport.directory, on_event, process=process)

    def create_server(
        self, transport: Transport, name: str, state: Callable[[], Plugin], methods: Collection[str]
    ) -> Server:
        from kubedev.wire.rpc.plugin_server import PluginServer

        return PluginServer(os.path.join(transport.directory, name), state, methods)

    def register(self, transport: Transport, request: RegisterRequest, on_done: OnRegistered) -> RegisterCall:
        from kubedev.wire.rpc.plugin_server import Registration

        return Registration(os.path.join(transport.directory, KUBELET_SOCKET), request, on_done)

    def adopt(self, handle: PluginHandle) -> None:
        raise NotImplementedError("only in-memory plugins can be adopted, so restart this one instead")

    def reply_callback(self, handle: PluginHandle) -> Reply:
        raise NotImplementedError("a real plugin receives the response to Register over gRPC")

    def close(self) -> None:
        if self._spare_process is not None:
            self._spare_process.kill()
            self._spare_process.communicate()
        for directory in self._directories:
            for _ in range(3):  # An exiting plugin may create its socket while we remove the directory.
                remove_folder(directory)
                if not os.path.exists(directory):
                    break
                time.sleep(0.05)


def create_world(
    transport: Literal["grpc", "memory"] = "grpc", plugins: Literal["process", "thread"] = "process"
) -> World:
    """Create the `World` that performs a cluster's I/O. It uses the in-memory backend if gRPC isn't available."""
    return World(create_backend(transport, plugins))


def create_backend(
    transport: Literal["grpc", "memory"] = "grpc", plugins: Literal["process", "thread"] = "process"
) -> Backend:
    """Create the requested backend, or the in-memory one if gRPC isn't available."""
    return MemoryBackend() if transport == "memory" or not have_grpc() else RealBackend(plugins)
