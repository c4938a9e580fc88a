"""The Python time and the bytes that one event costs in the diagrams of released notebooks.

tests/browser/test_whole_page_bench.py measures the browser's side.
"""

import json
import statistics
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import count

import pytest

from kubedev.compat.old_views.devices.timeline import Sample, Timeline, timeline_picture
from kubedev.views.patches import render_document, to_json
from kubedev.views.path.path import path_picture
from kubedev.views.path.state import DeviceView, MessageView, ResourceView
from kubedev.views.picture import Picture
from kubedev.views.widgets.stage import Frame, Stage
from tests.bench.timing import (
    REFERENCE_LOOP,
    median_wall_time,
)
from tests.support import sample_pictures as samples
from tests.support.measurements import Baseline

SIZES = (8, 64, 512)
GPU = "example.com/gpu"


def devices(size: int, unhealthy: int) -> tuple[DeviceView, ...]:
    return tuple(DeviceView(f"gpu-{i}", (i * 2 // size,), healthy=i != unhealthy % size) for i in range(size))


def path(size: int, number: int) -> Picture:
    """Draw the path diagram after the plugin reports one device as unhealthy and another as recovered."""
    state = samples.sample_path()
    node = replace(state.nodes[0], resources=(ResourceView(GPU, size, size - 1, devices(size, number)),))
    message = MessageView(16 + number, "plugin", "kubelet", f"list {number}", "list", about=GPU, stream=True)
    return path_picture(replace(state, nodes=(node,), messages=(*state.messages, message)))


def list_and_watch(size: int, number: int) -> Picture:
    """Draw the same health changes as a timeline."""
    seen = tuple(Sample(float(i), size, size - 1) for i in range(number % 50 + 1))
    return timeline_picture(Timeline(GPU, float(number % 50), devices(size, number), seen))


PICTURES: dict[str, Callable[[int, int], Picture]] = {"path": path, "list-and-watch": list_and_watch}


def events(make: Callable[[int, int], Picture], size: int) -> Iterator[Picture]:
    return (make(size, number) for number in count(1))


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("name", sorted(PICTURES))
def test_updating_a_diagram(benchmark, measure, name, size):
    stage = Stage([Frame(PICTURES[name](size, 0))], clock=count(0, 1).__next__)
    sent: list[int] = []
    stage.observe(lambda change: sent.append(len(json.dumps(change["new"]))), names="update")
    following = events(PICTURES[name], size)

    def event() -> None:
        stage.put(len(stage.frames), [Frame(next(following))])

    benchmark(event)
    event()
    assert len(sent) > 1
    if benchmark.enabled:
        label = f"one event in the {name} diagram with {size} devices"
        goal = 100 if size == 64 else None  # ten events per second
        measure(f"Diagrams: time for {label}", median_wall_time(event, 100), REFERENCE_LOOP, at_most=goal)
        whole = Baseline("the whole diagram", len(json.dumps(to_json(render_document(stage.picture)))))
        measure(f"Diagrams: data sent for {label}", statistics.median(sent), whole, unit="bytes")
