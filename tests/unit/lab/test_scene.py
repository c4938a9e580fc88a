"""Tests for how the path diagram shows each device's owner, including pods that have been deleted."""

from collections.abc import Iterator

import pytest

from kubedev.compat.old_lab.node.admin import pod_yaml
from kubedev.lab import Lab
from kubedev.lab.panel_drawing import draw_path
from kubedev.views.path.scene import path_state
from kubedev.views.path.state import DeviceView
from kubedev.views.picture import Text
from tests.support.picture_checks import problems
from tests.unit.views.test_live_diagram import WITH_INIT

GPU = "nvidia.com/gpu"


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab("test-scene", nodes=1, transport="memory") as lab:
        lab.plugin(GPU, devices=4, numa=2)
        yield lab


def devices(lab: Lab) -> tuple[DeviceView, ...]:
    return path_state(lab.state, title="t").nodes[0].resources[0].devices


def test_device_shows_its_container_only_if_the_pod_has_several(lab: Lab) -> None:
    lab.apply(pod_yaml("one", {GPU: 1}))
    lab.apply(pod_yaml("pair", {GPU: 1}, {GPU: 1}))
    owned = [(d.owner, bool(d.container)) for d in devices(lab) if d.owner]
    assert sorted(owned) == [("one", False), ("pair", True), ("pair", True)]
    assert len({d.container for d in devices(lab) if d.owner == "pair"}) == 2


def test_device_shows_a_deleted_pod_until_the_next_pod_is_admitted(lab: Lab) -> None:
    lab.apply(pod_yaml("first", {GPU: 1}))
    lab.delete("first")
    (left,) = [d for d in devices(lab) if d.owner]
    assert left.owner_deleted
    assert left.owner == "deleted pod"
    lab.apply(pod_yaml("second", {GPU: 1}))
    assert [d.owner for d in devices(lab) if d.owner] == ["second"]


def test_every_step_of_a_busy_run_has_a_clean_layout_at_both_widths(lab: Lab) -> None:
    lab.plugin("example.com/dongle", devices=3, numa=1)
    for pod in ("one-gpu", "two-resources", "two-gpus"):
        lab.apply(pod)
    lab.set_health("d0", healthy=False, resource=GPU)
    lab.kill_plugin("example.com/dongle")
    lab.restart_kubelet("gpu-node-1")
    for step in lab.message_steps():
        for width in (1080, 700):
            picture = draw_path(lab, step, width)
            assert problems(picture) == [], (step, width)
            assert not [m.text for m in picture.marks if isinstance(m, Text) and "…" in m.text]


def test_a_reused_device_counts_for_the_init_container_too() -> None:
    with Lab("reused", nodes=1, transport="memory") as lab:
        lab.plugin("nvidia.com/gpu", 8)
        lab.apply(WITH_INIT)
        texts = " ".join(getattr(mark, "text", "") for mark in draw_path(lab, lab.position).marks)
    assert "web/app (1), web/load (3)" in texts
