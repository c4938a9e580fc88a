"""Perform a kubelet's I/O, over gRPC or in memory.

The simulated kubelet is a pure function. It takes an *event*, such as "a plugin sent a device list", and returns
*effects*, which are requests for I/O. `KubeletIO` performs the effects. It responds to device plugins and to
PodResources clients, calls the plugins, and reads their ListAndWatch streams.

Each outcome is reported as a new event through the `post` callback, which can run on any thread. The methods
`carry_out`, `mark_handled`, `restart` and `close` must all be called from the same thread.

A cluster can continue from a *saved state*, for example after the user rewinds it. The streams and Register calls that
were open in that state then have to be recreated. `resume` and `expect_reply` do that.
"""

import posixpath
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from kubedev.api.messages import Device, RegisterRequest
from kubedev.api.podresources import PodResourcesAnswer, PodResourcesRequest
from kubedev.kubelet.events import (
    Answered,
    Ask,
    CloseStream,
    Effect,
    KubeletEvent,
    ListReceived,
    OpenStream,
    PluginRegistering,
    PodResourcesReply,
    PodResourcesRequested,
    StreamDiscarded,
    StreamEnded,
)
from kubedev.kubelet.events import Reply as ReplyEffect
from kubedev.wire.backpressure import DeviceListQueue
from kubedev.wire.transport import Client, Listener, Reply, Transport

__all__ = ["KubeletIO", "Stream"]

PostEvent = Callable[[KubeletEvent], None]

# Over gRPC, each stream needs two threads and each connection needs a file descriptor, so we limit how many are open.
MAX_STREAMS = 128
MAX_STREAMS_PER_RESOURCE = 8
MAX_IDLE_CONNECTIONS = 32
FLOOD_PAUSE_SECONDS = 0.1
"""How long to pause between device lists when a plugin floods the kubelet with them."""


@dataclass(frozen=True, slots=True)
class Stream:
    """A ListAndWatch stream that was open when a cluster's state was saved.

    `client` is the kubelet's ID for the connection. `last_devices` is the last device list that the kubelet received
    on the stream. `superseded` is true if a newer plugin has taken over the socket, so the stream is about to end.
    """

    node: str
    client: int
    socket: str
    last_devices: tuple[Device, ...] | None
    superseded: bool = False


@dataclass(slots=True, eq=False)
class _Connection:
    """A connection to a plugin.

    `client_id` is the kubelet's ID for the connection, and is set only while its stream is open. `list_queue` holds the
    stream's device lists. `discarded` is true if kubedev closed the connection to stay within its limits.
    """

    client: Client
    socket: str
    client_id: int | None = None
    list_queue: DeviceListQueue | None = None
    resource: str = ""
    discarded: bool = False


class KubeletIO:
    """One kubelet's servers and its connections to plugins. It starts listening as soon as it is created.

    Args:
        transport: The gRPC or in-memory transport.
        post: Delivers an event to the kubelet.
        socket_dir: The path of the socket directory as the simulated kubelet sees it. The real path may differ.
        ids: Supplies the IDs for incoming calls.
        warn: Called with a message, from any thread, when a plugin first runs into one of kubedev's limits.
    """

    def __init__(
        self,
        transport: Transport,
        post: PostEvent,
        socket_dir: str,
        ids: Iterator[int],
        warn: Callable[[str], None] = lambda message: None,
    ) -> None:
        self._warn = warn
        self._warned: set[str] = set()
        self._transport = transport
        self._post = post
        self._socket_dir = socket_dir
        self._request_ids = ids
        self._replies: dict[int, Reply] = {}
        self._connections: list[_Connection] = []
        self._pending_calls: dict[int, _Connection] = {}
        self._deferred_events: list[tuple[str, KubeletEvent]] = []
        self._pod_resources_replies: dict[int, Callable[[PodResourcesAnswer], None]] = {}
        self._listeners: list[Listener] = []
        self._listen()

    def carry_out(self, effect: Effect) -> None:
        """Perform an effect that involves a plugin or a PodResources client. Other effects are ignored."""
        match effect:
            case ReplyEffect(register_id, _, error):
                if register_id in self._replies:
                    self._replies.pop(register_id)(error)
            case PodResourcesReply(request_id, response):
                if request_id in self._pod_resources_replies:
                    self._pod_resources_replies.pop(request_id)(response)
            case Ask(call_id, call):
                connection = (
                    self._dial(call.socket) if call.method == "Dial" else self._newest_connection(call.socket)
                )
                self._pending_calls[call_id] = connection
                connection.client.ask(call, lambda answer: self._post(Answered(call_id, answer)))
            case OpenStream(client_id, resource, socket):
                self.open_stream(client_id, socket, resource)
            case CloseStream(client_id):
                self.drop_stream(client_id)

    def open_stream(self, client_id: int, socket: str, resource: str = "") -> None:
        """Open a ListAndWatch stream. `client_id` is the kubelet's ID for the connection.

        Each stream gets its own connection, even if two plugins registered the same socket before either stream
        was opened.
        """
        newest = self._newest_connection(socket)
        connection = newest if newest.client_id is None else self._dial(socket)
        connection.resource = resource
        self._start_stream(client_id, connection, self._post)
        if self._transport.threaded and resource:
            self._discard_old_streams(resource)

    def _discard_old_streams(self, resource: str) -> None:
        """Close the oldest streams of a plugin that keeps registering. A real kubelet would keep them all open."""
        streams = [c for c in self._connections if c.client_id is not None and c.resource]
        max_to_keep = MAX_STREAMS_PER_RESOURCE if len(streams) <= MAX_STREAMS else 1
        for connection in [c for c in streams if c.resource == resource][:-max_to_keep]:
            client_id = connection.client_id
            if client_id is not None and connection not in self._pending_calls.values():
                connection.discarded = True
                self._close(connection)
                self._post(StreamDiscarded(client_id))
                self._warn_once(
                    f"The plugin for {resource} keeps registering, so kubedev is closing its oldest connections."
                )

    def resume(self, stream: Stream) -> None:
        """Recreate a stream that was open when the cluster's state was saved.

        The plugin immediately sends its device list, which is ignored if the kubelet already has the same list. If the
        list is different or the stream has ended, the kubelet isn't told until `post_deferred_events` is called.
        """
        reopening = True

        def post(event: KubeletEvent) -> None:
            if not reopening:
                self.post_deferred_events(stream.socket)
                self._post(event)
            elif (
                event != ListReceived(stream.client, stream.last_devices or ()) or stream.last_devices is None
            ):
                self._deferred_events.append((stream.socket, event))

        if stream.superseded:
            post(StreamEnded(stream.client, "EOF"))
        else:
            self._start_stream(stream.client, self._dial(stream.socket), post)
        reopening = False

    def post_deferred_events(self, socket: str = "") -> None:
        """Report the events that `resume` deferred, for one socket or by default for all of them."""
        released = [event for event_socket, event in self._deferred_events if socket in ("", event_socket)]
        self._deferred_events = [
            (event_socket, event)
            for event_socket, event in self._deferred_events
            if socket not in ("", event_socket)
        ]
        for event in released:
            self._post(event)

    def expect_reply(self, register_id: int, reply: Reply) -> None:
        """Restore a Register call that was still unanswered when the cluster's state was saved.

        `reply` is called when the kubelet responds.
        """
        self._replies[register_id] = reply

    def _start_stream(self, client_id: int, connection: "_Connection", post: PostEvent) -> None:
        connection.client_id = client_id
        # Keep the streams in the order in which they were opened.
        self._connections.remove(connection)
        self._connections.append(connection)

        def on_end(error: str) -> None:
            connection.client_id = None
            if not connection.discarded:
                post(StreamEnded(client_id, error))

        def on_skip() -> None:
            self._warn_once(
                f"The plugin for {connection.resource} sends device lists faster than they can be applied, "
                "so kubedev is skipping some. The newest list is always applied."
            )

        def on_list(devices: tuple[Device, ...]) -> None:
            post(ListReceived(client_id, devices))

        put, end = on_list, on_end
        if self._transport.threaded:
            connection.list_queue = DeviceListQueue(on_list, on_end, FLOOD_PAUSE_SECONDS, on_skip)
            put, end = connection.list_queue.put, connection.list_queue.end
        connection.client.list_and_watch(put, end)

    def mark_handled(self, event: KubeletEvent) -> None:
        """Record that the kubelet has applied an event. Applying a device list lets its stream deliver the next one."""
        if isinstance(event, Answered):
            self._pending_calls.pop(event.call_id, None)
        if isinstance(event, ListReceived):
            for connection in self._connections:
                if connection.client_id == event.client and connection.list_queue:
                    connection.list_queue.mark_handled()

    def drop_stream(self, client_id: int) -> bool:
        """Close a stream's connection as if the kubelet had lost it. Return False if the stream wasn't open."""
        dropped = [connection for connection in self._connections if connection.client_id == client_id]
        for connection in dropped:
            self._close(connection)
        return bool(dropped)

    def abandon(self) -> None:
        """Remove the sockets without any other cleanup, because the process is about to exit. Thread-safe."""
        for listener in self._listeners:
            listener.abandon()

    def restart(self) -> None:
        """Close all servers and connections and start listening again, so that plugins see a new kubelet.sock."""
        self.close()
        self._listen()

    def close(self) -> None:
        """Stop listening and close all connections."""
        for listener in reversed(self._listeners):
            listener.stop()
        self._listeners.clear()
        self._replies.clear()
        self._pod_resources_replies.clear()
        self._pending_calls.clear()
        for connection in list(self._connections):
            self._close(connection)

    def _listen(self) -> None:
        """Start the registration and PodResources servers. If one of them fails, neither is left running."""
        self._listeners.append(self._transport.listen(self.register))
        try:
            self._listeners.append(self._transport.serve_pod_resources(self._on_pod_resources))
        except Exception:
            self._listeners.pop().stop()
            raise

    def _dial(self, socket: str) -> _Connection:
        """Open a new connection to a plugin's socket.

        Any idle connections to that socket are closed first. If too many are idle overall, the oldest are closed too.
        """
        idle = [c for c in self._connections if c.client_id is None and c not in self._pending_calls.values()]
        for position, connection in enumerate(idle):
            if connection.socket == socket or position < len(idle) - MAX_IDLE_CONNECTIONS:
                self._close(connection)
        real_path = posixpath.join(self._transport.directory, posixpath.relpath(socket, self._socket_dir))
        self._connections.append(_Connection(self._transport.connect(posixpath.normpath(real_path)), socket))
        return self._connections[-1]

    def _newest_connection(self, socket: str) -> _Connection:
        matching = [connection for connection in self._connections if connection.socket == socket]
        return matching[-1] if matching else self._dial(socket)

    def _close(self, connection: _Connection) -> None:
        self._connections.remove(connection)
        connection.client.close()
        if connection.list_queue:
            connection.list_queue.close()

    def _warn_once(self, message: str) -> None:
        if message not in self._warned and len(self._warned) < MAX_STREAMS:
            self._warned.add(message)
            self._warn(message)

    def register(self, request: RegisterRequest, reply: Reply) -> None:
        """Pass a registration to the kubelet, unless the kubelet has too many plugins. Safe to call from any thread."""
        resources = [c.resource for c in self._connections.copy() if c.client_id is not None]
        established = 0 if request.resource_name in resources else len(resources)
        if self._transport.threaded and established + len(self._replies) >= MAX_STREAMS:
            error = f"kubedev's kubelet can't hold more than {MAX_STREAMS} plugin connections"
            self._warn_once(f"Registrations are being rejected, because {error}.")
            reply(error)
            return
        register_id = next(self._request_ids)
        self._replies[register_id] = reply
        self._post(PluginRegistering(register_id, request))

    def _on_pod_resources(
        self, request: PodResourcesRequest, reply: Callable[[PodResourcesAnswer], None]
    ) -> None:
        request_id = next(self._request_ids)
        self._pod_resources_replies[request_id] = reply
        self._post(PodResourcesRequested(request_id, request))
