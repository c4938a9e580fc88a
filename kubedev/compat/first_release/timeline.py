"""Stand in for `kubedev.lab.timeline_scene`, which lab 03 imported."""

from dataclasses import replace

from kubedev.api.messages import HEALTHY, UNHEALTHY, Device
from kubedev.compat.old_lab.devices import streams
from kubedev.compat.old_lab.session import Lab
from kubedev.compat.old_views.devices.timeline import Timeline, timeline_picture
from kubedev.views.picture import Picture

_RESOURCE = "example.com/gpu"
_KILLED_AT = 60


def timeline_of(lab: Lab, resource: str, node: str = "", step: int | None = None) -> Timeline:
    """Return a resource's timeline up to a step, by default the current one."""
    return streams.timeline_of(lab, resource, step, node)


def draw_absence(away: int = 180, devices: int = 8, sick: int = 0, until: int = 780) -> Picture:
    """Draw a node's capacity while its plugin is down for `away` seconds."""
    listed = [
        Device(f"d{n}", UNHEALTHY if n < sick else HEALTHY, (2 * n // devices,)) for n in range(devices)
    ]
    with Lab("absence", nodes=1, transport="memory") as lab:
        lab.start_plugin(_RESOURCE, listed)
        for now in range(10, until + 1, 10):
            lab.advance(10)
            if away and now == _KILLED_AT:
                lab.kill_plugin(_RESOURCE)
            elif away and now == _KILLED_AT + away:
                lab.start_plugin(_RESOURCE, listed)
        timeline = timeline_of(lab, _RESOURCE)
    since_first_list = tuple(sample for sample in timeline.samples if sample.capacity is not None)
    return timeline_picture(replace(timeline, samples=since_first_list, node=""))
