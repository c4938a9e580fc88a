"""The kubelet's view of one plugin connection, from the Register call until the plugin is removed.

Go source: `pkg/kubelet/cm/devicemanager/endpoint.go` and `plugin/v1beta1/client.go` in the same directory.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Literal, TypeVar

from kubedev.api.messages import Answer, Call, Conversation, DevicePluginOptions, Request, RpcError

__all__ = [
    "NODE_STATUS_PERIOD",
    "PLUGIN_PHASES",
    "STOP_GRACE_PERIOD",
    "Endpoint",
    "Phase",
    "call_plugin",
    "transition",
]

Phase = Literal["absent", "dialing", "asking options", "connected", "superseded", "dead unnoticed", "stopped"]

# The state machine of a connection, as (phase, event) -> next phase. `transition` allows only these steps, and
# the labs draw their diagram from this table.
#
# A connection is "superseded" once a newer one has replaced it. It is "dead unnoticed" if its ListAndWatch stream has
# ended but the kubelet still treats it as connected. That is a Kubernetes bug, and users can turn on a fix for it
# (FIX_SUPERSEDED_CONNECTION in `kubedev.api.switches`). With the fix, device lists from a "superseded" connection are
# ignored, and "dead unnoticed" is never reached.
PLUGIN_PHASES: Mapping[tuple[Phase, str], Phase] = {
    ("absent", "Register"): "dialing",
    ("absent", "kubelet restarts"): "stopped",
    ("dialing", "dialed"): "asking options",
    ("dialing", "dial fails"): "absent",
    ("asking options", "options come"): "connected",
    ("asking options", "options fail"): "absent",
    ("connected", "list comes"): "connected",
    ("connected", "replaced"): "superseded",
    ("connected", "stream ends"): "stopped",
    ("connected", "stream ends unnoticed"): "dead unnoticed",
    ("superseded", "list comes"): "superseded",
    ("superseded", "stream ends"): "absent",
    ("dead unnoticed", "replaced"): "absent",
    ("dead unnoticed", "stream ends"): "stopped",
    ("stopped", "stream ends"): "stopped",
    ("stopped", "replaced"): "absent",
    ("stopped", "grace period over"): "absent",
}

# How long a stopped plugin's devices still count as capacity, in seconds.
STOP_GRACE_PERIOD = 300.0
# How often the kubelet updates the node's status, in seconds (nodeStatusUpdateFrequency). The kubelet only
# notices an expired grace period during such an update.
NODE_STATUS_PERIOD = 10.0


@dataclass(frozen=True, slots=True)
class Endpoint:
    """One connection to a plugin.

    `options` is None until the plugin has reported its options, and again after a kubelet restart. `stop_time`
    is when the plugin stopped, in seconds, or None if it hasn't stopped.
    """

    resource: str
    socket: str
    phase: Phase
    options: DevicePluginOptions | None = None
    stop_time: float | None = None

    @property
    def stopped(self) -> bool:
        """Whether the plugin has stopped, in which case calls to it fail without being sent. Go: `isStopped`."""
        return self.phase == "stopped"

    def stop_grace_period_expired(self, now: float) -> bool:
        """Return whether the plugin has been stopped for more than five minutes. Go: `stopGracePeriodExpired`."""
        return self.stop_time is not None and now - self.stop_time > STOP_GRACE_PERIOD


def transition(endpoint: Endpoint, event: str) -> Endpoint:
    """Move the endpoint to its next phase. `event` is one of the events in PLUGIN_PHASES.

    Raises KeyError if PLUGIN_PHASES has no such transition.
    """
    return replace(endpoint, phase=PLUGIN_PHASES[endpoint.phase, event])


S = TypeVar("S")
A = TypeVar("A", bound=Answer)


def call_plugin(
    state: S,
    endpoint: Endpoint,
    method: str,
    request: Request,
    response_type: type[A],
    timeout: float | None = None,
) -> Conversation[S, A | str]:
    """Call the plugin, and return the caller's state with the plugin's response or an error message.

    This function does no I/O. It is a generator (a `Conversation`) that yields `(state, call)`. The code that runs it
    makes the call and sends back `(state, response)`. The state is sent back because it may have changed during the
    call. If the plugin has stopped, the result is an error message and no call is made.

    Go: `endpoint.go: allocate, getPreferredAllocation, preStartContainer`.
    """
    if endpoint.stopped:
        return state, f"endpoint {endpoint.resource} has been stopped"
    state, response = yield state, Call(endpoint.resource, endpoint.socket, method, request, timeout)
    if isinstance(response, RpcError):
        return state, str(response)
    if not isinstance(response, response_type):
        raise TypeError(
            f"{method} of {endpoint.resource}: expected {response_type.__name__} or RpcError, got {response!r}. "
            "The code that runs the conversation must send back the plugin's response to the latest call."
        )
    return state, response
