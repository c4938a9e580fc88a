"""Six ways in which a ListAndWatch stream ends, each in a lab of its own with real sockets and real plugins.

In memory where there is no gRPC. The clock is simulated, so that nobody waits for the five minutes.
"""

from collections import Counter
from collections.abc import Callable, Collection, Sequence

from kubedev.api.messages import Device, ListAndWatchResponse
from kubedev.cluster.events import OnKubelet
from kubedev.cluster.state import ClusterState
from kubedev.compat.old_lab.check import Checked
from kubedev.compat.old_lab.devices.manual_plugin import HandMade, RegistrationLab
from kubedev.compat.old_lab.devices.streams import sample_of
from kubedev.compat.old_lab.session import Lab
from kubedev.compat.old_views.devices.stream_ends import StreamEnd, stream_ends_picture
from kubedev.compat.old_views.devices.timeline import Sample
from kubedev.core.plugin import make_devices
from kubedev.kubelet.events import StreamEnded
from kubedev.lab.run.lookup import find_plugin_key
from kubedev.views.texts import ui_text
from kubedev.views.widgets.live import LivePicture
from kubedev.wire.rpc.codec import METHODS

__all__ = ["WAYS", "check_list", "end_stream", "show_ends"]

RESOURCE = "example.com/gpu"
DEVICES = make_devices(4, 2)


def _by_hand(lab: RegistrationLab, *sockets: str) -> HandMade:
    """Plugins at these sockets, one after another; the first of them."""
    hands = [lab.by_hand(RESOURCE, DEVICES, socket) for socket in sockets or ("plugin.sock",)]
    for hand in hands:
        hand.start()
    return hands[0]


def _process(lab: RegistrationLab) -> None:
    lab.start_plugin(RESOURCE, DEVICES)


# Each way makes its plugin, and returns what ends the stream.


def _killed(lab: RegistrationLab) -> Callable[[], object]:
    _process(lab)
    return lambda: lab.kill_plugin(RESOURCE)


def _stopped(lab: RegistrationLab) -> Callable[[], object]:
    _process(lab)
    return lab.world.plugin(*find_plugin_key(lab.state, RESOURCE, "")).stop


def _too_long(lab: RegistrationLab) -> Callable[[], object]:
    hand = _by_hand(lab)
    return lambda: hand.send(*(f"{number:064}" for number in range(60_000)))


def _kubelet_restarts(lab: RegistrationLab) -> Callable[[], object]:
    _process(lab)
    return lab.restart_kubelet


WAYS: dict[str, Callable[[RegistrationLab], Callable[[], object]]] = {
    "killed": _killed,
    "stopped": _stopped,
    "closed": lambda lab: _by_hand(lab).end_streams,
    "too long": _too_long,
    "kubelet restarts": _kubelet_restarts,
    "second registers": lambda lab: _by_hand(lab, "first.sock", "second.sock").stop,
}


def end_stream(way: str, switches: Collection[str] = ()) -> StreamEnd:
    """End a stream in one of WAYS and look at the node four times. Nobody repairs anything."""
    with RegistrationLab("a stream ends", switches) as lab:
        end = WAYS[way](lab)
        since, before = len(lab.history), _sample(lab.state)
        end()
        if way != "kubelet restarts":  # it does not see the streams of its past end
            lab.wait(lambda _: bool(_errors(lab, since)))
        lab.wait()
        seen = [_sample(lab.history[step].state) for step in range(since, len(lab.history))]
        at_once = next((sample for sample in seen if sample != before), before)
        lab.advance(299)
        within = _sample(lab.state)
        lab.advance(2)
        mended = "121994" in switches and way == "second registers"
        error = next(iter(_errors(lab, since)), "")
        samples = (before, at_once, within, _sample(lab.state))
        return StreamEnd(way, error, samples, f"ends.{way}.mended" if mended else "")


def _sample(state: ClusterState) -> Sample:
    (node,) = state.store.nodes.values()
    return Sample(state.now, *sample_of(node, RESOURCE))


def _errors(lab: Lab, since: int) -> list[str]:
    """What the kubelet read at the end of the streams that it saw end."""
    errors = []
    for step in range(since, len(lab.history)):
        event, before = lab.history[step].event, lab.history[step - 1].state
        if isinstance(event, OnKubelet) and isinstance(event.event, StreamEnded):
            seen = event.event.client in before.kubelets[event.node].devices.connections
            errors += [event.event.error] * seen
    return errors


def show_ends(*ends: StreamEnd) -> LivePicture:
    """The picture of some ends, side by side."""
    return LivePicture(stream_ends_picture(ends))


def check_list(devices: Sequence[Device], count: int) -> Checked:
    """Send a plugin's list over a real wire: all devices must arrive, and be different."""
    broken = [ui_text("check.list-short", count=len(devices), wanted=count)] if len(devices) != count else []
    twice = [device for device, times in Counter(d.id for d in devices).items() if times > 1]
    broken += [ui_text("check.list-twice", device=twice[0])] if twice else []
    with RegistrationLab("a list comes") as lab:
        lab.by_hand(RESOURCE, devices).start()
        here = _sample(lab.state).capacity or 0
        size = len(METHODS["ListAndWatch"].encode_response(ListAndWatchResponse(tuple(devices))))
        for error in _errors(lab, 1)[:1]:
            about = {"size": size, "error": error, "resource": RESOURCE, "count": here, "wanted": count}
            broken.append(ui_text("check.list-too-long", **about))
    return Checked(broken)
