"""The interfaces through which a kubelet accepts registrations, calls plugins and watches their device lists.

There are two implementations, which produce the same events in the same order. `rpc/transport.py` uses gRPC over Unix
sockets. `memory.py` passes the messages in memory. It is used when kubedev runs in a browser or on another platform
without Unix sockets. It is also used when the user rewinds a cluster to an earlier point in its history and continues
from there, because real processes can't be rewound.

With gRPC, callbacks run on gRPC's threads. In memory, they run on the caller's thread. Either way, a callback
should only queue an event and return.
"""

import os
from collections.abc import Callable
from dataclasses import asdict, dataclass
from hashlib import sha256
from typing import Protocol

from kubedev.api.messages import Answer, Call, Device, RegisterRequest, RpcError
from kubedev.api.podresources import PodResourcesAnswer, PodResourcesRequest

__all__ = [
    "Client",
    "Listener",
    "OnAnswer",
    "OnEnd",
    "OnList",
    "OnPluginEvent",
    "OnPodResources",
    "OnRegister",
    "OnRegistered",
    "PluginEvent",
    "PluginHandle",
    "RegisterCall",
    "Reply",
    "Server",
    "Transport",
    "endpoint_name",
]

# Responds to a Register call. Call it once, from any thread, with None to accept the plugin or with an error
# message to reject it (gRPC code Unknown).
Reply = Callable[[str | None], None]
OnRegister = Callable[[RegisterRequest, Reply], None]
OnAnswer = Callable[[Answer], None]
# Receives a PodResources request and a reply function. Call the reply function once, from any thread.
OnPodResources = Callable[[PodResourcesRequest, Callable[[PodResourcesAnswer], None]], None]
# Called once when a Register call finishes, with its error or None.
OnRegistered = Callable[[RpcError | None], None]
OnList = Callable[[tuple[Device, ...]], None]
OnEnd = Callable[[str], None]


@dataclass(frozen=True, slots=True)
class PluginEvent:
    """A status update from a running plugin.

    `event` is one of these:

    - `serving`: the plugin is listening on `socket`.
    - `registered`: the kubelet accepted the registration.
    - `refused`: the kubelet rejected the registration, and `error` says why.
    - `away`: the plugin can't reach a kubelet.
    - `changed`: the device list changed. `devices` is the number of devices, and `healthy` counts the healthy ones.
    - `error`: something else failed, as described by `error`.
    - `stopped`: the plugin has exited. This is always the last event.
    """

    event: str
    socket: str = ""
    error: str = ""
    devices: int | None = None
    healthy: int | None = None

    def fields(self) -> dict[str, str | int]:
        """Return the fields that are set, ready to be printed as JSON."""
        return {name: value for name, value in asdict(self).items() if value not in ("", None)}


OnPluginEvent = Callable[[PluginEvent], None]


def endpoint_name(resource: str) -> str:
    """Return the file name of a plugin's socket, such as `example.com-gpu.sock`.

    Dashes in the resource name are doubled so that two resources can't get the same file name. A long name is
    shortened and ends in a hash.
    """
    name = resource.replace("-", "--").replace("/", "-")
    if len(name) > 32:
        name = f"{name[:15]}~{sha256(os.fsencode(resource)).hexdigest()[:16]}"
    return f"{name}.sock"


class Client(Protocol):
    """The kubelet's connection to one plugin."""

    def ask(self, call: Call, on_answer: OnAnswer) -> None:
        """Send a call without waiting. `on_answer` is called once, with the plugin's response or an RpcError."""

    def call(self, call: Call) -> Answer:
        """Send a call and wait for the response."""

    def list_and_watch(self, on_list: OnList, on_end: OnEnd) -> None:
        """Open the ListAndWatch stream, and call `on_list` with each device list.

        `on_end` is called once when the stream ends, even if `close` ended it. It receives "EOF" if the plugin
        ended the stream normally, and a gRPC error message otherwise.
        """

    def close(self) -> None:
        """Close the stream and cancel the calls in progress, which fail with the code Canceled."""


class Server(Protocol):
    """A plugin's gRPC server, without any registration logic. The caller starts and stops it explicitly."""

    def start(self) -> None:
        """Start serving on the socket. Raises SocketDirectoryError."""

    def changed(self) -> None:
        """Send the current device list on every open ListAndWatch stream."""

    def end_streams(self) -> None:
        """End all ListAndWatch streams, but keep serving."""

    def stop(self) -> None:
        """End the streams, stop serving and remove the socket."""

    def kill(self) -> None:
        """Drop all connections and leave the socket file behind, as a crashed process would."""


class RegisterCall(Protocol):
    """A Register call in progress."""

    def close(self) -> None:
        """Cancel the call if the kubelet hasn't responded yet."""


class Listener(Protocol):
    """One of the kubelet's running servers, for registration or for the PodResources API."""

    def stop(self) -> None:
        """Stop serving. Callers that are waiting for a response get an error."""

    def abandon(self) -> None:
        """Remove the socket without any other cleanup, because the process is about to exit."""


class PluginHandle(Protocol):
    """Controls a plugin that kubedev runs, whether in memory, on a thread or in a separate process."""

    def start(self) -> None:
        """Start serving and register. The plugin registers again after each kubelet restart. Call this only once."""

    def set_health(self, device_id: str, healthy: bool) -> None:
        """Mark a device as healthy or unhealthy."""

    def set_count(self, count: int) -> None:
        """Change the number of devices."""

    def set_listed(self, device_id: str, listed: bool) -> None:
        """Remove a device from the plugin's list, or put it back."""

    def freeze(self) -> None:
        """Pause the plugin, like SIGSTOP. Its socket stays open, but it doesn't respond to calls."""

    def thaw(self) -> None:
        """Resume a paused plugin, like SIGCONT."""

    def kill(self) -> None:
        """Kill the plugin, like SIGKILL. Its connections drop and its socket file stays behind."""

    def stop(self) -> None:
        """Shut the plugin down cleanly, like SIGTERM."""


class Transport(Protocol):
    """Connects one kubelet to the plugins on its node.

    `directory` is the path of the socket directory. If `threaded` is true, callbacks run on the transport's own
    threads, so they are allowed to block.
    """

    directory: str
    threaded: bool

    def listen(self, on_register: OnRegister) -> Listener:
        """Start the registration server."""

    def serve_pod_resources(self, on_request: OnPodResources) -> Listener:
        """Start serving the PodResources API, which monitoring agents on the node use."""

    def connect(self, socket: str) -> Client:
        """Return a client for the plugin at the path `socket`. The client connects on first use."""

    def files(self) -> list[str]:
        """Return the sorted names of the files in the socket directory."""
