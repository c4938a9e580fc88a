"""Captions and check results in the released labs 01 to 06 match the cluster's state."""

from collections.abc import Iterator

import pytest

from kubedev.compat.old_views.parts.plots import Bar, Bars, Piece
from kubedev.lab import Lab, Machine, check, numa, pods, registration, runs, streams
from kubedev.views.layout import build_picture
from kubedev.views.picture import Line, Picture, Text

GPU = "nvidia.com/gpu"


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab("told", nodes=1, transport="memory") as made:
        made.plugin(GPU, devices=2)
        yield made


def words(drawn: Picture) -> str:
    return " ".join(mark.text for mark in drawn.marks if isinstance(mark, Text))


def test_bars_on_one_scale_share_their_base() -> None:
    bases = set()
    for height, above in ((1, ""), (1, "1"), (5, "5")):
        drawn = build_picture("", "", Bars([Bar("a", (Piece(height),), above)], 5), 300)
        bases |= {
            mark.points for mark in drawn.marks if isinstance(mark, Line) and mark.key.endswith("tick/0")
        }
    assert len(bases) == 1


@pytest.mark.parametrize("jumps", [(3600,), (200, 150), (299, 1, 500)])
def test_capacity_drops_after_the_grace_period_however_far_the_clock_jumps(
    lab: Lab, jumps: tuple[int, ...]
) -> None:
    lab.kill_plugin(GPU)
    for seconds in jumps:
        lab.advance(seconds)
    seen = streams.timeline_of(lab, GPU)
    assert seen.samples[-1].capacity == 0
    assert 300 < seen.samples[-1].at <= 310  # endpointStopGracePeriod, and one nodeStatusUpdateFrequency
    assert seen.devices == ()


def test_timeline_shows_pending_pods(lab: Lab) -> None:
    for name, count in (("fits", 1), ("waits", 2)):
        lab.apply(pods.pod_yaml(name, {GPU: count}))
    assert "fits: Running · waits: Pending" in words(streams.timeline(GPU)(lab, lab.position))


def test_failed_check_names_its_cluster(lab: Lab) -> None:
    assert "the lab told" in check(lab, runs("nobody"))._repr_html_()
    assert "the lab told" not in check(lab)._repr_html_()


def test_diagram_shows_exactly_the_sockets_that_exist() -> None:
    with registration.RegistrationLab("told") as lab:
        old, new = (lab.by_hand(GPU, [name], socket=f"{name}.sock") for name in ("old", "new"))
        old.start()
        new.start()
        for step in (old.stop, lab.restart_kubelet):
            step()
            drawn = words(registration.draw(lab, lab.position)).split()
            assert {name for name in drawn if name.endswith(".sock")} == set(lab.files()) - {"pod-resources"}


@pytest.mark.parametrize("event", [{}, [], None])
def test_invalid_event_fails_the_check_without_crashing(event: str) -> None:
    assert "nowhere" in registration.check_way(lambda graph, state: [event]).broken[0]


@pytest.mark.parametrize(
    ("nodes", "resources", "time"), [(4, 4, "less than a second"), (8, 3, "need seconds")]
)
def test_merge_time_estimate_matches_go_measurements(nodes: int, resources: int, time: str) -> None:
    names = ("gpu", "nic", "fpga", "npu")[:resources]
    machine = Machine.of(nodes, **dict.fromkeys(names, nodes))
    assert time in words(numa.draw_merge(machine, "restricted", **dict.fromkeys(names, 1)))
