"""The released diagrams of a node's memory over time and of the eviction order."""

from collections.abc import Sequence

import pytest

from kubedev.compat.old_views.node.memory_gauge import Gauge, Look, Memory, gi
from kubedev.compat.old_views.node.pressure import pressure_picture
from kubedev.lab import Lab, listed, pressure
from kubedev.lab.session import new_node
from kubedev.views.layout import build_picture
from kubedev.views.patches import render_document
from kubedev.views.picture import Band, Line, Picture, Text
from tests.support.picture_checks import problems

GI, MI = 2**30, 2**20
GAUGE = Gauge(8 * GI, (("hard", GI // 2), ("kube", GI // 2), ("system", GI // 2)), GI // 2, GI)
NAMES = ("batch", "cache-with-a-longer-name", "web", "etl", "db")


def eviction_checks(used: Sequence[int], evicted: int = -1) -> list[Look]:
    held = {"conditions": ("MemoryPressure",), "taints": ("memory-pressure",)}
    return [
        Look(10.0 * n, mib * MI, mib > 7168, **(held if mib > 7168 else {}), evicted=("db",) * (n == evicted))
        for n, mib in enumerate(used)
    ]


def ranking(signal: str = "memory.available"):  # type: ignore[no-untyped-def]
    many = [
        pressure.pod(n, {"memory": "1Gi"} if k % 2 else {}, priority=1000 * (k % 3))
        for k, n in enumerate(NAMES)
    ]
    return pressure.order([(pod, 700 * MI * (n + 1)) for n, pod in enumerate(many)], signal)


def check(drawn: Picture) -> None:
    assert problems(drawn) == []
    render_document(drawn)
    assert drawn.tables
    assert not [mark for mark in drawn.marks if isinstance(mark, Text) and "…" in mark.text]


@pytest.mark.parametrize("width", [1080, 700])
@pytest.mark.parametrize(
    "looks",
    [
        [],
        eviction_checks([6000]),
        eviction_checks([6000, 7000, 7300, 7400, 7500, 6000], evicted=4),
        eviction_checks([9000] * 31, evicted=30),
    ],
)
def test_nothing_overlaps_or_is_truncated(width: float, looks: list[Look]) -> None:
    check(pressure_picture("memory", "caption", Memory(GAUGE, looks, 300), ranking(), width))


@pytest.mark.parametrize("width", [1080, 700])
def test_labels_of_consecutive_evictions_do_not_overlap(width: float) -> None:
    looks = [Look(10.0 * n, 8000 * MI, evicted=(name,)) for n, name in enumerate(NAMES)]
    check(pressure_picture("memory", "caption", Memory(GAUGE, looks, 60), ranking(), width))


@pytest.mark.parametrize(("hard", "soft"), [(GI // 2, GI), (2 * GI, GI // 2), (2 * GI, GI)])
def test_each_threshold_label_is_next_to_its_line(hard: int, soft: int) -> None:
    drawn = build_picture("t", "s", Memory(Gauge(8 * GI, (("hard", hard),), hard, soft), [], 60))
    level = {m.key.rsplit("/", 1)[1]: m.points[0][1] for m in drawn.marks if isinstance(m, Line)}
    words = {m.text.split(":")[0]: m.y for m in drawn.marks if isinstance(m, Text) and "/words" in m.key}
    assert all(abs(words[name] - level[name]) < 12 for name in ("hard", "soft"))


def test_node_without_history_has_no_time_axis() -> None:
    drawn = build_picture("t", "s", Memory(GAUGE, [], 60))
    assert not [m for m in drawn.marks if isinstance(m, Text) and ("min" in m.text or "taint" in m.text)]


def test_labels_of_close_thresholds_do_not_overlap() -> None:
    near = Gauge(8 * GI, (("hard", 100 * MI), ("kube", 0), ("system", 50 * MI)), 100 * MI, 150 * MI)
    check(pressure_picture("memory", "caption", Memory(near, eviction_checks([6000, 8150]), 60)))


@pytest.mark.parametrize("signal", ["memory.available", "nodefs.available", "pid.available"])
def test_ranking_shows_the_keys_that_were_compared(signal: str) -> None:
    made = ranking(signal)
    drawn = pressure.draw_order(made)
    check(drawn)
    arrows = [mark for mark in drawn.marks if isinstance(mark, Line) and mark.arrow]
    assert len(arrows) == len([each for each in made.comparisons() if each.key])
    assert [row[1] for row in drawn.tables[0].rows] == [each.pod.name for each in made.ranked]


def test_a_pod_keeps_its_key_when_the_order_changes() -> None:
    there = [pressure.pod("a"), pressure.pod("b")]
    first, then = (
        pressure.draw_order(pressure.order([(there[0], x), (there[1], "1Gi")])) for x in ("2Gi", "1Mi")
    )
    places = [
        {m.key: m.y for m in drawn.marks if isinstance(m, Text) and m.text in "ab"} for drawn in (first, then)
    ]
    assert places[0].keys() == places[1].keys()
    assert places[0] != places[1]


def test_scale_does_not_depend_on_usage() -> None:
    drawn = [
        build_picture("t", "s", Memory(GAUGE, eviction_checks(used), 300)) for used in ([100], [100, 8000])
    ]
    lines = [[m for m in d.marks if isinstance(m, Line) and m.key.endswith(("hard", "soft"))] for d in drawn]
    assert lines[0] == lines[1]
    assert len(lines[0]) == 2


def test_gauge_and_timeline_share_one_scale() -> None:
    drawn = build_picture("t", "s", Memory(GAUGE, eviction_checks([100]), 300))
    (hard,) = [m for m in drawn.marks if isinstance(m, Line) and m.key.endswith("hard")]
    (kept,) = [m for m in drawn.marks if isinstance(m, Band) and m.key.endswith("gauge/0")]
    assert abs(hard.points[0][1] - (kept.y + kept.height)) <= 1


@pytest.mark.parametrize(
    ("amount", "words"), [(0, "0"), (GI, "1 Gi"), (-136 * MI, "-136 Mi"), (1850 * MI, "1.81 Gi")]
)
def test_amounts_are_formatted_in_binary_units(amount: int, words: str) -> None:
    assert gi(amount) == words


def test_listed_rows_also_appear_in_a_table() -> None:
    shown = listed("pods", "caption", "pod | share", [("a", 0.5)]).picture
    check(shown)
    assert shown.tables[0].columns == ("pod", "share")
    assert shown.tables[0].rows[0][0] == "a"


def test_node_without_reservations_can_be_drawn() -> None:
    with pressure.begin("bare", pressure.settings(hard={})) as lab:
        assert pressure.draw(lab).sentence == "8 Gi - 0 - 0 - 0 = 8 Gi allocatable."


def test_cluster_can_start_with_custom_nodes() -> None:
    with Lab("own", nodes=[new_node("one"), new_node("two")], transport="memory") as lab:
        assert list(lab.state.store.nodes) == ["one", "two"]
        lab.reset()
        assert list(lab.state.store.nodes) == ["one", "two"]
    with pytest.raises(ValueError, match="expected 1 to 5000 nodes, got 0"):
        Lab("none", nodes=[], transport="memory")


@pytest.mark.parametrize("signal", ["memory.available", "nodefs.inodesFree", "pid.available"])
@pytest.mark.parametrize("count", [24, 200])
def test_ranking_of_many_pods_has_a_clean_layout(count: int, signal: str) -> None:
    many = pressure.order(
        [(pressure.pod(f"p{n}", priority=n % 3 * 10**9), n * MI) for n in range(count)], signal
    )
    check(pressure.draw_order(many))
    check(pressure.side_by_side("three", dict.fromkeys("abc", many)).picture)


def test_evictions_are_remembered_after_their_pods_are_deleted() -> None:
    many = [pressure.pod(f"p{n}") for n in range(24)]
    with pressure.begin("many", pressure.settings(), *many, machine="8Gi") as lab:
        pressure.show(lab)  # Before the first eviction check.
        lab.advance(240)
        for pod in many:
            lab.delete(pod.name)
        check(pressure.draw(lab))
        assert {name for _, name, *_ in pressure.evictions(lab)} == {pod.name for pod in many}


def test_separate_periods_of_pressure_are_drawn_separately() -> None:
    drawn = pressure_picture(
        "t", "s", Memory(GAUGE, eviction_checks([7200, 7200, 100, 100, 7200, 7200]), 300)
    )
    check(drawn)
    ends = [mark.key.rpartition("/")[2] for mark in drawn.marks if isinstance(mark, Band)]
    assert (ends.count("grace"), ends.count("band")) == (2, 4)


def test_exceeded_limit_is_distinguished_from_a_threshold() -> None:
    with pressure.begin(
        "limit", pressure.settings(), pressure.pod("p", {}, {"ephemeral-storage": "1Gi"})
    ) as lab:
        lab.use("p", rootfs="2Gi")
        lab.advance(10)
        assert pressure.evictions(lab)[0][1:3] == ("p", "limit")


def test_mistyped_settings_are_reported() -> None:
    with pytest.raises(ValueError, match=r"pid\.available.*got 'pids\.available'"):
        ranking("pids.available")
    with pytest.raises(ValueError, match="expected hard as a dict"):
        pressure.settings(hard="512Mi")
    with pytest.raises(ValueError, match="as a number of seconds"):
        pressure.settings(eviction_max_pod_grace_period="30s")
    config = pressure.settings(soft={"memory.available": "1Gi"}, grace={"memory.available": 60})
    assert 'missing unit in duration "60"' in pressure.start_error(config)
