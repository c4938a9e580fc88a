"""The state machine that a device plugin follows to register with the kubelet.

The state `away` means that no kubelet is reachable. A plugin starts in that state, and returns to it when its kubelet
exits.

The kubelet listens on the socket file kubelet.sock. If that file is recreated, the kubelet has restarted and forgotten
all plugins, so the plugin restarts its server and registers again. If the kubelet rejects the registration, the plugin
reports the error and exits.
"""

__all__ = ["EVENTS", "STATES", "TRANSITIONS"]

STATES = ("away", "registering", "registered", "stopped")
EVENTS = ("kubelet_appeared", "kubelet_gone", "retry", "unreachable", "accepted", "refused", "stop")

# (state, event) -> next state. Any other combination leaves the state unchanged.
TRANSITIONS = {
    ("away", "kubelet_appeared"): "registering",
    ("away", "retry"): "registering",
    ("registering", "kubelet_appeared"): "registering",
    ("registering", "kubelet_gone"): "away",
    ("registering", "unreachable"): "away",
    ("registering", "accepted"): "registered",
    ("registering", "refused"): "stopped",
    ("registered", "kubelet_appeared"): "registering",
    ("registered", "kubelet_gone"): "away",
    ("away", "stop"): "stopped",
    ("registering", "stop"): "stopped",
    ("registered", "stop"): "stopped",
}
