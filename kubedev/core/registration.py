"""The kubelet's side of plugin registration, from the Register call to the disconnect.

A plugin calls Register with its resource name and socket. Before the kubelet responds, it dials that socket and
calls GetDevicePluginOptions, so a plugin must already be serving when it registers. The kubelet ignores the
options in the Register request itself.

The kubelet tracks plugins in two maps, both keyed by resource name. The registration server's `clients` map
holds the connection that registered last, and is updated as soon as Register is called. The device manager's
`endpoints` map holds the active connection, which is the one used to allocate devices. The two maps can disagree,
which causes two bugs in v1.32:

- When any connection for a resource ends, the kubelet disconnects the one that registered last, even if that is
  a different connection.
- When a second registration fails, the resource is removed from `clients`. If the first plugin exits later, the
  kubelet doesn't notice.

Turn on `FIX_SUPERSEDED_CONNECTION` to fix both (https://github.com/kubernetes/kubernetes/issues/121994).

`register` is a `Conversation`, which is a generator that yields each call to the plugin and receives the response
(see the package's docstring).

The error messages are copied from the kubelet, so keep their wording even where it is awkward.

Go source: `pkg/kubelet/cm/devicemanager/plugin/v1beta1/server.go, handler.go, client.go` and `manager.go:
PluginConnected, PluginDisconnected`.
"""

import posixpath
from collections.abc import Sequence
from dataclasses import replace

from kubedev.api.gocompat.text import quote
from kubedev.api.gocompat.url import URLError, dial_address
from kubedev.api.messages import (
    VERSION,
    Call,
    Conversation,
    DevicePluginOptions,
    Dial,
    Empty,
    RegisterRequest,
    RpcError,
)
from kubedev.api.names import is_extended_resource_name
from kubedev.api.switches import FIX_SUPERSEDED_CONNECTION
from kubedev.core.device_state import DeviceManagerState, mark_resource_unhealthy
from kubedev.core.endpoint import PLUGIN_PHASES, Endpoint, Phase, call_plugin, transition

__all__ = [
    "DIAL_TIMEOUT",
    "PLUGIN_PHASES",
    "Phase",
    "deregister",
    "forget_superseded",
    "open_connections",
    "plugin_connected",
    "plugin_disconnected",
    "register",
    "remove_expired_endpoint",
    "resource_of",
    "server_socket_error",
    "socket_path",
    "stop",
    "stream_ended",
    "validate",
    "validate_plugin",
]

# How long the kubelet tries to connect to a plugin's socket, in seconds.
DIAL_TIMEOUT = 10.0

# The new state, and the IDs of the connections that the caller must close.
DisconnectResult = tuple[DeviceManagerState, tuple[int, ...]]


def validate(version: str, resource_name: str) -> str | None:
    """Check a Register request before dialing the plugin. Return an error message, or None if the request is valid.

    Go: the start of `server.go: Register`.
    """
    if version != VERSION:
        return (
            f"requested API version {quote(version)} is not supported by kubelet. "
            f"Supported version is [{quote(VERSION)}]"
        )
    if not is_extended_resource_name(resource_name):
        return f"the ResourceName {quote(resource_name)} is invalid"
    return None


def validate_plugin(name: str, versions: Sequence[str]) -> str | None:
    """Check a plugin that the kubelet discovered in its plugin registry directory, without a Register call.

    Return an error message, or None if the plugin is valid.

    Go: `handler.go: ValidatePlugin`.
    """
    if VERSION not in versions:
        return f"manager version, {VERSION}, is not among plugin supported versions [{' '.join(versions)}]"
    if not is_extended_resource_name(name):
        return f"invalid name of device plugin socket: the ResourceName {quote(name)} is invalid"
    return None


def server_socket_error(path: str) -> str | None:
    """Check the path of the registration socket. Return an error message, or None if the path is valid.

    Go: `server.go: NewServer`.
    """
    return None if path.startswith("/") else f"bad socketPath, must be an absolute path: {path}"


def socket_path(socket_dir: str, endpoint: str) -> str:
    """Return the path of a plugin's socket. `endpoint` is the file name from its Register request.

    Even an absolute endpoint, such as `/x`, is treated as relative to `socket_dir`. However, `../x` does point outside
    that directory.
    """
    path = posixpath.normpath(posixpath.join(socket_dir, endpoint.lstrip("/")))
    return path.removeprefix("/") if path.startswith("//") else path


def register(
    state: DeviceManagerState, request: RegisterRequest, socket_dir: str, client: int
) -> Conversation[DeviceManagerState, str | None]:
    """Handle a Register call. The result is an error message, or None on success.

    `client` is the ID of the new connection, so each registration needs its own. On success, the caller should open
    ListAndWatch on that connection.

    Go's gRPC library parses the socket path as a URL, and so do we. The endpoint `a%20b.sock` therefore refers to the
    socket `a b.sock`, and an endpoint with a control character is rejected immediately.

    Go: `server.go: Register`, `handler.go: connectClient` and `client.go: Connect`.
    """
    error = validate(request.version, request.resource_name)
    if error is not None:
        return state, error
    if client in state.endpoints.values():
        raise ValueError(f"client={client} is already in use. Give each registration its own number")
    resource = request.resource_name
    path = socket_path(socket_dir, request.endpoint)
    try:
        socket, path_error = dial_address(path), None
    except URLError as url_error:
        socket, path_error = path, str(url_error)
    endpoint = transition(Endpoint(resource, socket, "absent"), "Register")
    state = _with_connection(state, client, endpoint)
    # v1.32 replaces the resource's client before it knows whether the new plugin responds.
    if FIX_SUPERSEDED_CONNECTION not in state.switches:
        state = replace(state, clients={**state.clients, resource: client})

    if path_error is not None:
        state = _fail_registration(state, client, "dial fails")
        return state, f"failed to dial device plugin: {path_error}"
    state, dial_result = yield state, Call(resource, endpoint.socket, "Dial", Dial(), DIAL_TIMEOUT)
    if isinstance(dial_result, RpcError):
        state = _fail_registration(state, client, "dial fails")
        return state, f"failed to dial device plugin: {dial_result.message}"
    endpoint = transition(endpoint, "dialed")
    state = _with_connection(state, client, endpoint)

    state, options = yield from call_plugin(
        state, endpoint, "GetDevicePluginOptions", Empty(), DevicePluginOptions
    )
    if isinstance(options, str):
        state = _fail_registration(state, client, "options fail")
        return state, f"failed to get device plugin options: {options}"
    return plugin_connected(state, client, options), None


def _fail_registration(state: DeviceManagerState, client: int, event: str) -> DeviceManagerState:
    """Clean up after a failed registration."""
    resource = state.connections[client].resource
    # v1.32 removes the resource's client even if an earlier plugin is still connected.
    if FIX_SUPERSEDED_CONNECTION not in state.switches:
        state = _without_client(state, resource)
    return _apply_transition(state, client, event)


def plugin_connected(
    state: DeviceManagerState, client: int, options: DevicePluginOptions
) -> DeviceManagerState:
    """Make a connection the active one for its resource, replacing any previous one.

    The plugin's device list arrives later, through ListAndWatch. Go: `manager.go: PluginConnected`.
    """
    endpoint = transition(replace(state.connections[client], options=options), "options come")
    resource = endpoint.resource
    if resource in state.endpoints:
        state = _apply_transition(state, state.endpoints[resource], "replaced")
    state = _with_connection(state, client, endpoint)
    # With the fix, `clients` is updated only now that the plugin has responded.
    if FIX_SUPERSEDED_CONNECTION in state.switches:
        state = replace(state, clients={**state.clients, resource: client})
    return replace(state, endpoints={**state.endpoints, resource: client})


def plugin_disconnected(state: DeviceManagerState, resource: str, now: float) -> DeviceManagerState:
    """Mark the active plugin's devices as unhealthy, and start the five-minute grace period.

    During the grace period, the devices still count toward the node's capacity.

    Go: `manager.go: PluginDisconnected`.
    """
    if resource not in state.endpoints:
        return state
    client = state.endpoints[resource]
    endpoint = replace(transition(state.connections[client], "stream ends"), stop_time=now)
    return _with_connection(mark_resource_unhealthy(state, resource), client, endpoint)


def stream_ended(state: DeviceManagerState, client: int, now: float) -> DisconnectResult:
    """Handle the end of a ListAndWatch stream. Return the new state and the connections to close.

    v1.32 closes the connection that registered last, even if the stream belonged to an older one.

    Go: `handler.go: runClient`.
    """
    if client not in state.connections:
        return state, ()
    endpoint = state.connections[client]
    is_active = state.endpoints.get(endpoint.resource) == client
    if not is_active:
        state = _apply_transition(state, client, "stream ends")
    latest_client = state.clients.get(endpoint.resource)
    # With FIX_SUPERSEDED_CONNECTION, the end of an old stream doesn't disconnect the newer plugin.
    if latest_client is None or (FIX_SUPERSEDED_CONNECTION in state.switches and latest_client != client):
        unnoticed = is_active and endpoint.phase == "connected"
        return (_apply_transition(state, client, "stream ends unnoticed") if unnoticed else state), ()
    state, to_close = deregister(state, endpoint.resource, now)
    return state, tuple(c for c in to_close if c != client)


def forget_superseded(state: DeviceManagerState, client: int) -> DeviceManagerState:
    """Remove a connection if a newer one has replaced it. This has no counterpart in Go."""
    superseded = client in state.connections and state.connections[client].phase == "superseded"
    return _apply_transition(state, client, "stream ends") if superseded else state


def remove_expired_endpoint(state: DeviceManagerState, resource: str) -> DeviceManagerState:
    """Remove the endpoint of a stopped plugin whose grace period has expired."""
    if resource not in state.endpoints:
        return state
    state = _apply_transition(state, state.endpoints[resource], "grace period over")
    return replace(state, endpoints={r: c for r, c in state.endpoints.items() if r != resource})


def deregister(state: DeviceManagerState, resource: str, now: float) -> DisconnectResult:
    """Disconnect the plugin that registered last. Return the new state and the connections to close.

    Go: `handler.go: DeRegisterPlugin, disconnectClient`.
    """
    if resource not in state.clients:
        return state, ()
    latest_client = state.clients[resource]
    is_dialing = latest_client in state.connections and state.connections[latest_client].phase == "dialing"
    state = plugin_disconnected(_without_client(state, resource), resource, now)
    return state, () if is_dialing else (latest_client,)


def stop(state: DeviceManagerState, now: float) -> DisconnectResult:
    """Disconnect all plugins when the kubelet shuts down. Go: `server.go: Stop`."""
    all_to_close: tuple[int, ...] = ()
    for resource in sorted(state.clients):
        state, to_close = deregister(state, resource, now)
        all_to_close += to_close
    return state, all_to_close


def open_connections(state: DeviceManagerState) -> tuple[int, ...]:
    """Return the IDs of the open connections."""
    closed_phases = ("stopped", "dead unnoticed")
    return tuple(client for client, e in sorted(state.connections.items()) if e.phase not in closed_phases)


def resource_of(state: DeviceManagerState, client: int) -> str | None:
    """Return the resource that is updated by device lists from this connection, or None if those lists are ignored."""
    endpoint = state.connections.get(client)
    if endpoint is None or (endpoint.phase, "list comes") not in PLUGIN_PHASES:
        return None
    # In v1.32, a replaced plugin can still overwrite the new plugin's list.
    if endpoint.phase == "superseded" and FIX_SUPERSEDED_CONNECTION in state.switches:
        return None
    return endpoint.resource


def _with_connection(state: DeviceManagerState, client: int, endpoint: Endpoint) -> DeviceManagerState:
    return replace(state, connections={**state.connections, client: endpoint})


def _apply_transition(state: DeviceManagerState, client: int, event: str) -> DeviceManagerState:
    endpoint = transition(state.connections[client], event)
    if endpoint.phase != "absent":
        return _with_connection(state, client, endpoint)
    return replace(state, connections={c: e for c, e in state.connections.items() if c != client})


def _without_client(state: DeviceManagerState, resource: str) -> DeviceManagerState:
    return replace(state, clients={r: c for r, c in state.clients.items() if r != resource})
