"""Read a device plugin's latest registration from a cluster's history. `registration.py` draws it."""

from collections.abc import Collection
from dataclasses import dataclass, replace

from kubedev.api.messages import Device, RegisterRequest
from kubedev.cluster.events import FromKubelet, OnKubelet
from kubedev.cluster.history import History
from kubedev.kubelet.events import Ask, ListReceived, PluginRegistering, Reply, StreamEnded

__all__ = ["Handshake", "read_handshake"]


@dataclass(frozen=True)
class Handshake:
    """One Register call and what followed it.

    Attributes:
        serving: Whether the plugin was listening on its socket.
        calls: The calls that the kubelet made to the plugin before replying to Register.
        error: The error that the kubelet replied with, or None for success.
        devices: The first device list, or None if none arrived.
        stream_error: The error that ended the stream before the first list, if any.
    """

    request: RegisterRequest
    serving: bool
    calls: tuple[str, ...] = ()
    error: str | None = None
    devices: tuple[Device, ...] | None = None
    stream_error: str | None = None

    @property
    def failed_step(self) -> str | None:
        """The step that failed, or None if all steps succeeded.

        The kubelet validates the request ("check"), connects to the plugin ("dial"), calls GetDevicePluginOptions
        ("options"), and then waits for the first device list ("list").
        """
        if self.error is None:
            return "list" if self.devices is None else None
        return ("check", "dial", "options")[len(self.calls)]


def read_handshake(history: History, node: str, sockets: Collection[str] = ()) -> Handshake:
    """Return the latest Register call that a node's kubelet has answered.

    `sockets` lists the files in the kubelet's socket directory. Pass it if the plugin runs outside the simulator,
    because the history doesn't record when such a plugin creates its socket.
    """
    # Unanswered Register calls by ID, each with the ID of the client that the kubelet created for the plugin.
    open_calls: dict[int, tuple[int, Handshake]] = {}
    latest, awaited_client = None, None
    for step in range(history.first + 1, len(history)):
        state = history[step].state
        match history[step].event:
            case OnKubelet(event_node, PluginRegistering(register_id, request)) if event_node == node:
                serving = request.endpoint in (*sockets, *state.sockets.get(node, ()))
                open_calls[register_id] = state.kubelets[node].next_client - 1, Handshake(request, serving)
            case FromKubelet(event_node, Ask(call_id, call)) if event_node == node:
                # `talks` holds the kubelet's conversations. A conversation is a series of calls to a plugin, and
                # its `about` field is the event that started the series.
                conversation = state.kubelets[node].talks.get(call_id)
                if (
                    conversation
                    and isinstance(conversation.about, PluginRegistering)
                    and conversation.about.register_id in open_calls
                ):
                    client_id, handshake = open_calls[conversation.about.register_id]
                    calls = (*handshake.calls, call.method)
                    open_calls[conversation.about.register_id] = (
                        client_id,
                        replace(handshake, calls=calls, serving=len(calls) > 1),
                    )
            case FromKubelet(event_node, Reply(register_id, _, error)) if (
                event_node == node and register_id in open_calls
            ):
                awaited_client, handshake = open_calls.pop(register_id)
                latest = replace(handshake, error=error)
            case OnKubelet(event_node, ListReceived(client_id, devices)) if latest and (
                event_node,
                client_id,
            ) == (
                node,
                awaited_client,
            ):
                latest, awaited_client = replace(latest, devices=devices), None
            case OnKubelet(event_node, StreamEnded(client_id, stream_error)) if latest and (
                event_node,
                client_id,
            ) == (
                node,
                awaited_client,
            ):
                latest, awaited_client = replace(latest, stream_error=stream_error), None
    if latest is None:
        raise ValueError(f"no plugin has called Register on {node} yet")
    return latest
