"""The diagram of a pod's path shows everything without overlaps, in any state."""

from dataclasses import replace
from typing import get_args

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kubedev.lab import Lab
from kubedev.lab.panel_drawing import draw_path
from kubedev.views.patches import render_document
from kubedev.views.path.path import path_picture
from kubedev.views.path.state import (
    ContainerView,
    DeviceView,
    MessageView,
    NodeView,
    PartyName,
    PathControls,
    PathMode,
    PathState,
    PluginView,
    PodView,
    ResourceView,
)
from kubedev.views.picture import Box, Cell, Control, Panel, Picture, Pill, Text
from kubedev.views.style import DeviceState
from tests.support.picture_checks import problems
from tests.support.sample_pictures import sample_path

CONTROLS = PathControls(("one-gpu", "two-resources"), "one-gpu")
LONG = "a-training-job-with-a-name-of-sixty-characters-abcdefghijklm"
PENDING = (
    "0/2 nodes are available: 2 Insufficient nvidia.com/gpu. preemption: 0/2 nodes are available: "
    "2 No preemption victims found for incoming pod."
)


def texts(picture: Picture) -> list[str]:
    return [mark.text for mark in picture.marks if isinstance(mark, Text)]


def cells(picture: Picture) -> list[Cell]:
    return [mark for mark in picture.marks if isinstance(mark, Cell) and mark.key.startswith("device/")]


def test_sample_has_a_clean_layout_and_a_caption() -> None:
    picture = path_picture(sample_path())
    assert problems(picture) == []
    assert picture.sentence == (
        "Step 15 of 18: the kubelet asks the plugin to prepare device 2 for pod trainer"
    )
    assert "gpu-node-1" in picture.alt


def test_devices_show_their_states() -> None:
    states = {mark.label: mark.state for mark in cells(path_picture(sample_path()))}
    assert states["0"] is DeviceState.ALLOCATED
    assert states["3"] is DeviceState.FREE
    assert states["4"] is DeviceState.UNHEALTHY
    assert len(states) == 8


def test_current_message_and_its_endpoints_are_highlighted() -> None:
    picture = path_picture(sample_path())
    pills = [mark for mark in picture.marks if isinstance(mark, Pill)]
    assert [pill.text for pill in pills] == ["Allocate [2]"]
    assert pills[0].start is not None
    lit = {mark.key for mark in picture.marks if isinstance(mark, Box) and mark.look == "lit"}
    assert lit == {"plugin/example.com/gpu/example-gpu.sock", "box/kubelet"}


def test_message_between_any_two_components_is_drawn() -> None:
    drawn = [
        ("you", "store"), ("store", "scheduler"), ("scheduler", "store"), ("store", "kubelet"),
        ("kubelet", "store"), ("plugin", "kubelet"), ("kubelet", "plugin"), ("kubelet", "container"),
        ("container", "kubelet"), ("kubelet", "kubelet"), ("scheduler", "scheduler"), ("you", "plugin"),
        ("you", "kubelet"), ("plugin", "plugin"), ("container", "container"), ("you", "you"),
    ]  # fmt: skip
    state = sample_path()
    for source, target in drawn:
        about = "example.com/gpu" if "plugin" in (source, target) else "web"
        message = MessageView(16, source, target, "a text", "label", about=about)  # type: ignore[arg-type]
        picture = path_picture(replace(state, messages=(*state.messages, message)))
        labels = [m.text for m in picture.marks if isinstance(m, Pill)]
        assert labels in (["a text"], ["label"]) or "container" in (source, target), (source, target)
        assert labels, (source, target)
        assert problems(picture) == []


def test_pending_pod_shows_its_full_message() -> None:
    pods = (*sample_path().pods, PodView("greedy", "Pending", message=PENDING))
    picture = path_picture(replace(sample_path(), pods=pods, focus="greedy"))
    assert problems(picture) == []
    labels = " ".join(
        m.text for m in picture.marks if isinstance(m, Text) and m.key.startswith("pods/detail")
    )
    assert labels == PENDING


def test_reasons_are_not_truncated_at_either_width() -> None:
    pods = (*sample_path().pods, PodView(LONG, "Pending", reason="Unschedulable", message=PENDING))
    for width in (1080.0, 700.0):
        picture = path_picture(replace(sample_path(), pods=pods, focus=LONG), width)
        assert problems(picture) == []
        assert not [text for text in texts(picture) if "…" in text]


def test_narrow_layout_puts_the_pods_below() -> None:
    def place(width: float) -> tuple[float, float]:
        panels = {m.key: (m.x, m.y) for m in path_picture(sample_path(), width).marks if isinstance(m, Panel)}
        return next(where for key, where in panels.items() if where[0] > 700 or where[1] > 300)

    assert place(1080.0)[0] > 700
    assert place(700.0)[1] > 300


def test_eight_devices_and_a_pod_fit_the_widget_height() -> None:
    state = replace(sample_path(), pods=sample_path().pods[:1], focus="", controls=CONTROLS)
    title_and_sentence, transport_and_folds = 62, 12 + 78 + 28
    assert title_and_sentence + path_picture(state).height + transport_and_folds <= 560


def test_three_containers_and_their_output_fit_the_widget_height() -> None:
    first, other = sample_path().nodes
    labels = (
        "container of pod web",
        "KUBEDEV_EXAMPLE_COM_GPU=d0,d1,d2,d3",
        "running until the pod is deleted",
    )
    three = tuple(ContainerView("web", name, lines=labels) for name in ("load", "proxy", "app"))
    runs = MessageView(16, "container", "container", "app runs", "runs", about="web", container="app")
    state = replace(
        sample_path(),
        nodes=(replace(first, containers=three), other),
        pods=(PodView("web", "Running", first.name),),
        messages=(*sample_path().messages, runs),
        controls=CONTROLS,
        focus="",
    )
    picture = path_picture(state)
    assert problems(picture) == []
    assert picture.height <= 415
    assert "its output, after 3 earlier lines:" in texts(picture)
    failed = PodView("web", "Failed", first.name, reason="UnexpectedAdmissionError", message=PENDING)
    assert not any("running until" in text for text in texts(path_picture(replace(state, pods=(failed,)))))


@pytest.mark.parametrize(
    "manifests", [["one-gpu"] * 6, ["two-gpus", "one-gpu", "two-gpus"], ["node-and-pods"]]
)
def test_height_stays_bounded_as_pods_are_added(manifests: list[str]) -> None:
    with Lab("more", transport="memory") as lab:
        lab.plugin("nvidia.com/gpu", devices=4)
        for manifest in manifests:
            lab.apply(manifest, rename=True)
        for step in lab.message_steps():
            picture = draw_path(lab, step)
            assert problems(picture) == []
            assert picture.height <= 480, "must fit above the playback controls at 1366x768"


def test_controls_remain_while_a_user_action_is_shown() -> None:
    clock = MessageView(16, "you", "you", "clock + 10 s", "+ 10 s")
    state = replace(sample_path(), messages=(*sample_path().messages, clock), controls=CONTROLS)
    controls = {m.key for m in path_picture(state).marks if isinstance(m, Control)}
    assert {"control/apply", "control/sample", "control/paste"} <= controls


def test_controls_sit_on_the_component_that_they_control() -> None:
    picture = path_picture(replace(sample_path(), controls=CONTROLS, focus=""))
    boxes = {m.key: m for m in picture.marks if isinstance(m, Box)}
    controls = {m.key: m for m in picture.marks if isinstance(m, Control)}
    places = dict.fromkeys(("apply", "paste", "sample"), "box/you")
    places |= {
        "kill/example.com/gpu": "plugin/example.com/gpu/example-gpu.sock",
        "restart_kubelet": "box/kubelet",
    }
    for name, key in places.items():
        box, control = boxes[key], controls[f"control/{name}"]
        assert box.x < control.x
        assert control.x + control.width < box.x + box.width
        assert box.y < control.y
        assert control.y + control.height < box.y + box.height
    assert {f"control/delete/{pod}" for pod in ("web", "trainer")} <= controls.keys()
    device = next(m for m in cells(picture) if m.label == "4")
    assert dict(device.action) == {  # type: ignore[arg-type]
        "do": "set_health", "node": "gpu-node-1", "resource": "example.com/gpu", "device": "4", "healthy": True,
    }  # fmt: skip


def test_pods_containers_and_nodes_are_distinguishable() -> None:
    first, other = sample_path().nodes
    three = tuple(ContainerView("web", name, 4242) for name in ("main", "log", "proxy"))
    devices = tuple(DeviceView(f"d{i}", (0,), owner="web", container=c.name) for i, c in enumerate(three))
    here = replace(first, containers=three, resources=(ResourceView("example.com/gpu", 3, 3, devices),))
    pods = tuple(
        PodView(name, "Running", node)
        for name, node in (("web", first.name), ("a", other.name), ("b", other.name))
    )
    there = MessageView(16, "kubelet", "store", "capacity 4", "status", node=other.name)
    state = replace(
        sample_path(),
        nodes=(here, other),
        pods=pods,
        messages=(*sample_path().messages, there),
        node=first.name,
    )
    picture = path_picture(state)
    assert problems(picture) == []
    labels = texts(picture)
    assert labels.count("web") == 4  # Once for each container, and once in the pod list.
    assert {"main", "log", "proxy"} <= set(labels)
    assert labels.count(other.name) >= 2  # Pods a and b run there.
    assert any(text.startswith("cpu-node-2:") for text in labels)
    assert picture.sentence.endswith("(cpu-node-2)")
    tips = {m.tooltip for m in cells(picture)}
    assert "d1: allocated to web/log, NUMA 0" in tips
    rows = picture.tables[0].rows
    assert ("gpu-node-1", "example.com/gpu", "d2", "0", "Healthy", "web/proxy") in rows


def test_device_of_a_deleted_pod_is_explained() -> None:
    first = sample_path().nodes[0]
    device = DeviceView("d0", (0,), owner="deleted pod", owner_deleted=True)
    node = replace(first, resources=(ResourceView("example.com/gpu", 1, 1, (device,)),))
    picture = path_picture(replace(sample_path(), nodes=(node,)))
    assert "until the kubelet admits the next pod" in " ".join(texts(picture))
    assert problems(picture) == []


def test_fork_is_labeled() -> None:
    picture = path_picture(replace(sample_path(), mode="fork"))
    assert "fork in memory: no real process" in [m.text for m in picture.marks if isinstance(m, Pill)]


def test_tables_match_the_diagram() -> None:
    devices, pods, messages = path_picture(sample_path()).tables
    assert ("gpu-node-1", "example.com/gpu", "4", "1", "Unhealthy", "") in devices.rows
    assert ("trainer", "Pending", "gpu-node-1", "2", "") in pods.rows
    assert messages.rows[-1] == ("15", "kubelet", "plugin", "gpu-node-1", "Allocate [2]")


def test_drawing_is_deterministic() -> None:
    assert render_document(path_picture(sample_path())) == render_document(path_picture(sample_path()))


names = st.sampled_from(["web", "trainer", LONG, "p"])
resources = st.lists(
    st.sampled_from(["nvidia.com/gpu", "intel.com/dlb", "example.com/" + LONG]),
    min_size=1,
    max_size=3,
    unique=True,
)


@st.composite
def path_states(draw: st.DrawFn) -> PathState:
    chosen = draw(resources)
    pods = draw(st.lists(names, max_size=10))
    pods = [f"{name}-{index}"[-63:] for index, name in enumerate(pods)]

    def devices(resource: str) -> tuple[DeviceView, ...]:
        numa = draw(st.sampled_from([1, 2, 8]))
        count = draw(st.sampled_from([0, 1, 4, 8, 16, 64]))
        owner = st.sampled_from([*pods, "", ""])
        return tuple(
            DeviceView(f"dev-{i}", (i % numa,), draw(st.booleans()), draw(owner)) for i in range(count)
        )

    node = NodeView(
        draw(names),
        tuple(
            PluginView(r, f"{i}.sock", draw(st.sampled_from([None, 4121])), draw(st.booleans()), True)
            for i, r in enumerate(chosen)
        ),
        tuple(f"{i}.sock" for i in range(draw(st.integers(0, 6)))),
        tuple(ResourceView(r, draw(st.sampled_from([None, 0, 64])), 8, devices(r)) for r in chosen),
        tuple(ContainerView(pod, "main", 4242, draw(st.booleans()), ("X=1", LONG)) for pod in pods),
        draw(st.sampled_from(["", f"admits {LONG}"])),
    )
    phase = st.sampled_from(["Pending", "Running", "Failed"])
    parties = st.sampled_from(get_args(PartyName))
    messages = tuple(
        MessageView(i + 1, draw(parties), draw(parties), draw(st.sampled_from(["Allocate [2]", PENDING])), "bind",
                    about=draw(st.sampled_from([*chosen, *pods])))
        for i in range(draw(st.integers(0, 30)))
    )  # fmt: skip
    return PathState(
        title="A title",
        step=len(messages),
        total=len(messages) + draw(st.integers(0, 80)),
        now=1.5,
        mode=draw(st.sampled_from(get_args(PathMode))),
        nodes=(node, *(NodeView(f"node-{i}-{draw(names)}") for i in range(draw(st.integers(0, 4))))),
        pods=tuple(
            PodView(pod, draw(phase), message=draw(st.sampled_from(["", PENDING])), devices="0, 1")
            for pod in pods
        ),
        messages=messages,
    )  # fmt: skip


@settings(max_examples=60, deadline=None)
@given(path_states())
def test_no_state_causes_overlaps_or_clipping(state: PathState) -> None:
    picture = path_picture(state)
    assert problems(picture) == []
    render_document(picture)  # Raises if a key is used twice.


def test_node_under_pressure_shows_its_condition_taint_and_evictions() -> None:
    healthy = sample_path()
    taint = "node.kubernetes.io/memory-pressure:NoSchedule"
    first, *rest = healthy.nodes
    short = replace(first, conditions=("MemoryPressure",), taints=(taint,))
    evicted = PodView("d", "Failed", first.name, "Evicted", "The node was low on resource: memory. ")
    state = replace(healthy, nodes=(short, *rest), pods=(*healthy.pods, evicted), focus="d")
    picture = path_picture(state)
    assert problems(picture) == []
    labels = " ".join(texts(picture))
    assert "condition: MemoryPressure" in labels
    assert taint in labels
    assert "Evicted: The node was low on resource: memory." in labels
    assert "MemoryPressure" not in " ".join(texts(path_picture(healthy)))
