"""The moments that `images/` shows of labs 03 and 04 side by side, and of lab 07."""

from dataclasses import replace

from kubedev.api.messages import Device, PreferredAllocationResponse, run_to_completion
from kubedev.api.objects import Container, Pod
from kubedev.api.quantity import Quantity
from kubedev.cluster.machine import Machine
from kubedev.core.allocation import DeviceRequest, DevicesToAllocate, devices_to_allocate
from kubedev.core.device_state import DeviceManagerState
from kubedev.core.list_and_watch import with_plugin
from kubedev.views.devices.allocation_comparison import allocation_multiples
from kubedev.views.devices.device_reuse import draw
from kubedev.views.devices.stream_ends import StreamEnd, stream_ends_picture
from kubedev.views.devices.timeline import Sample
from kubedev.views.picture import Picture
from kubedev.views.style import WIDTH
from kubedev.views.texts import ui_text

__all__ = ["edge_of_alignment", "stream_ends", "tray"]

_GPU = "example.com/gpu"
_LOST = (Sample(0, 4, 4), Sample(1, 4, 0), Sample(300, 4, 0), Sample(302, 0, 0))
_AGAIN = (Sample(0, 4, 4), Sample(1, 0, 0), Sample(300, 4, 4), Sample(302, 4, 4))


def stream_ends(width: float = WIDTH) -> Picture:
    """Lab 03: what the kubelet reads and counts after each of six ends."""
    errors = {
        "killed": "rpc error: code = Unavailable desc = error reading from server: EOF",
        "stopped": "EOF",
        "closed": "EOF",
        "too long": (
            "rpc error: code = ResourceExhausted desc = grpc: received message larger than max "
            "(4620000 vs. 4194304)"
        ),
        "kubelet restarts": "",
        "second registers": "EOF",
    }
    return stream_ends_picture([StreamEnd(w, e, _LOST if e else _AGAIN) for w, e in errors.items()], width)


def edge_of_alignment(width: float = WIDTH) -> Picture:
    """Lab 04: one device fewer than are aligned, just as many, one more."""
    devices = {f"d{i}": Device(f"d{i}", numa_nodes=(i // 4,)) for i in range(8)}
    cases = [
        (ui_text("multiples.edge", needed=n, aligned=3), _decide(n, devices), devices) for n in (2, 3, 4)
    ]
    return allocation_multiples(ui_text("multiples.edge.title"), cases, width)


def _decide(needed: int, devices: dict[str, Device]) -> DevicesToAllocate:
    """d1 is in use, the mask is {0}, and the plugin wishes the last ones of what is offered."""
    state = with_plugin(DeviceManagerState(), _GPU, tuple(devices.values()), preferred=True)
    state = replace(state, allocated_devices={_GPU: frozenset({"d1"})})
    wish = {2: ("d2", "d3"), 4: ("d0", "d2", "d3", "d7")}
    asked = devices_to_allocate(state, DeviceRequest("web", "main", _GPU, needed), affinity=0b01)
    return run_to_completion(asked, lambda _: PreferredAllocationResponse((wish[needed],)))[1]


def tray(width: float = WIDTH) -> Picture:
    """Lab 07: two init containers, a sidecar and the app, on four devices."""

    def asks(name: str, count: int, policy: str | None = None) -> Container:
        return Container(name, limits={_GPU: Quantity.of(count)}, restart_policy=policy)

    inits = (asks("load", 2), asks("check", 1), asks("proxy", 1, "Always"))
    pod = Pod("web", uid="web", containers=(asks("app", 2),), init_containers=inits)
    return draw(Machine.of(1, gpu=4), pod, width=width)
