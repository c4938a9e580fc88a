"""The CPU diagrams of released labs, on small and large machines."""

import pytest

from kubedev.api.objects import Pod
from kubedev.compat.old_views.node.machine_scene import machine_board
from kubedev.compat.old_views.node.numa import numa_picture
from kubedev.lab import Machine, cpus, pods
from kubedev.views.patches import render_document
from kubedev.views.picture import Band, Cell, Picture, Text
from kubedev.views.style import DeviceState, text_width
from tests.support.picture_checks import problems

START = {"start": 1.0, "middle": 0.5, "end": 0.0}
WIDTHS = {
    "8": (1, 4, 2),
    "12": (2, 3, 2),
    "64": (2, 16, 2),
    "128": (2, 32, 2),
    "128 without threads": (4, 32, 1),
}


def guaranteed_pod(name: str, cpu: str | int) -> Pod:
    return pods.default_pod(pods.pod(pods.container("main", limits={"cpu": cpu, "memory": "1Gi"}), name=name))


def machine(sockets: int, cores: int, threads: int, nodes: int = 1, dealt: bool = True) -> Machine:
    empty = Machine.set_up(cpus.settings(sockets, cores, threads, nodes=nodes, dealt=dealt))
    return empty.after(
        guaranteed_pod("web", "500m"), guaranteed_pod("trainer", 2), guaranteed_pod("far-too-large", 1000)
    )


def check(picture: Picture) -> None:
    assert problems(picture) == []
    assert not [mark for mark in picture.marks if isinstance(mark, Text) and "…" in mark.text]
    render_document(picture)
    assert picture.tables


@pytest.mark.parametrize("size", WIDTHS.values(), ids=WIDTHS)
@pytest.mark.parametrize("dealt", [False, True])
def test_nothing_overlaps_or_is_truncated(size: tuple[int, int, int], dealt: bool) -> None:
    check(cpus.draw(machine(*size, dealt=dealt), guaranteed_pod("new", 3)))


@pytest.mark.parametrize("nodes", [1, 2, 4])
def test_socket_backgrounds_do_not_overlap(nodes: int) -> None:
    picture = cpus.draw(machine(2, 32 // nodes, 2, nodes), guaranteed_pod("new", 3))
    first, second = sorted(
        (m.x, m.x + m.width) for m in picture.marks if isinstance(m, Band) and "/socket/" in m.key
    )
    assert first[1] < second[0]


def test_every_cpu_appears_once_and_keeps_its_column() -> None:
    picture = cpus.draw(machine(2, 3, 2), guaranteed_pod("new", 3))
    board = {
        m.key.rpartition("/")[2]: m.x + m.size / 2 for m in picture.marks if isinstance(m, Cell) and m.label
    }
    assert sorted(map(int, board)) == list(range(12))
    below = [m for m in picture.marks if isinstance(m, Cell) and m.key.startswith("row/")]
    assert below
    assert all(abs(board[m.key.rpartition("/")[2]] - m.x - m.size / 2) < 0.01 for m in below)


def test_columns_do_not_move_when_pods_are_added() -> None:
    before, after = Machine.set_up(cpus.settings()), machine(2, 3, 2)
    places = [
        [(m.x, m.y) for m in cpus.draw(each).marks if isinstance(m, Cell) and m.label]
        for each in (before, after)
    ]
    assert places[0] == places[1]


def test_each_allocation_step_says_how_many_cpus_are_still_needed() -> None:
    empty = Machine.set_up(cpus.settings())
    captions = [cpus.draw(empty, guaranteed_pod("t", 3), piece).sentence for piece in range(3)]
    assert captions == [
        "t: needs 3 more",
        "t: gets a whole core (2,8); needs 1 more",
        "t: gets a whole core (2,8), CPU 6",
    ]
    rows = [cpus.draw(empty, guaranteed_pod("t", 3), piece).tables[0].rows[-1][-1] for piece in range(3)]
    assert rows[1:] == ["2,8 its own", "2,6,8 its own"]


def test_comparison_cards_show_the_rejection_reason() -> None:
    small = {name or "packed": Machine.set_up(cpus.settings(options=name)) for name in ("", *cpus.OPTIONS)}
    check(
        picture := cpus.side_by_side(
            "three", {name: (m, guaranteed_pod("t", 3)) for name, m in small.items()}
        ).picture
    )
    assert "SMT Alignment Error" in repr(picture.tables)


def cpu_states(picture: Picture, cpu: str) -> set[DeviceState]:
    """Return the states in which a CPU is drawn, in the grid and in the row of the web container."""
    named = {m.key for m in picture.marks if isinstance(m, Cell) and m.label == cpu}
    return {
        m.state
        for m in picture.marks
        if isinstance(m, Cell) and (m.key in named or m.key.endswith(f"row/web/{cpu}"))
    }


def test_reserved_cpu_is_drawn_differently_under_strict_reservation() -> None:
    shares, strict = (
        Machine.set_up(cpus.settings(options=options, memory=16))
        for options in ("", "strict-cpu-reservation")
    )
    for each, state in ((shares, DeviceState.RESERVED), (strict, DeviceState.WITHHELD)):
        for drawn in (
            cpus.draw(each, guaranteed_pod("web", "500m")),
            numa_picture(machine_board(each.kubelet)),
        ):
            assert cpu_states(drawn, "0") == {state}
            assert cpu_states(drawn, "2") == {DeviceState.FREE}
    legends = [{m.state for m in cpus.draw(each).marks if isinstance(m, Cell)} for each in (shares, strict)]
    assert legends[0] ^ legends[1] == {DeviceState.RESERVED, DeviceState.WITHHELD}


def test_cards_label_all_sixteen_cpus() -> None:
    each = Machine.set_up(cpus.settings(sockets=1, cores=8, caches=2, dealt=False))
    picture = cpus.side_by_side(
        "two", {"a": (each, guaranteed_pod("t", 8)), "b": (each, guaranteed_pod("t", 4))}
    ).picture
    check(picture)
    named = [m.label for m in picture.marks if isinstance(m, Cell) and m.label]
    assert sorted(map(int, named)) == sorted([*range(16)] * 2)


def test_text_of_a_twelve_cpu_diagram_fits_in_700_pixels() -> None:
    before = Machine.set_up(cpus.settings()).after(
        guaranteed_pod("web", "500m"), guaranteed_pod("far-too-large", 1000)
    )
    picture = cpus.draw(before, guaranteed_pod("trainer", 6))
    check(picture)
    ends = {
        m.text: m.x + text_width(m.text, bold=m.bold) * START[m.anchor]
        for m in picture.marks
        if isinstance(m, Text)
    }
    assert {text for text, end in ends.items() if end * 0.92 > 700} == set()


def test_first_legend_mark_is_not_clipped() -> None:
    picture = cpus.draw(Machine.set_up(cpus.settings()), guaranteed_pod("web", "500m"))
    assert min(m.x for m in picture.marks if isinstance(m, Cell)) >= 1, "room for half of a 2 px stroke"


@pytest.mark.parametrize(
    ("settings", "why"),
    [
        ({"topology_manager_policy": "single-numa-node"}, "Topology locality"),
        ({"options": ["full-pcpus-only"], "reserved": 0}, "SMT Alignment Error"),
        ({"memory": 2}, "memorymanager"),
    ],
)
def test_rejection_is_shown_whichever_manager_causes_it(settings: dict[str, object], why: str) -> None:
    empty = Machine.set_up(cpus.settings(**settings))
    pod = pods.default_pod(pods.pod(pods.container("main", limits={"cpu": 7, "memory": "8Gi"}), name="t"))
    check(picture := cpus.draw(empty, pod))
    assert why in picture.sentence
    assert why in repr(cpus.side_by_side("one", {"case": (empty, pod)}).picture.tables)
    assert cpus.of(empty.after(pod), "t") == "refused"


def test_without_a_policy_a_pod_can_use_every_cpu() -> None:
    after = Machine.set_up(cpus.settings(cpu_manager_policy="none")).after(guaranteed_pod("t", 2))
    assert cpus.draw(after).sentence.startswith("t: 0-11")
    with pytest.raises(ValueError, match=r"\(t/main\), got u/main"):
        cpus.of(after, "u")


def test_pod_with_only_limits_gets_exclusive_cpus() -> None:
    pod = pods.pod(pods.container("main", limits={"cpu": 3, "memory": "1Gi"}))
    assert cpus.of(Machine.set_up(cpus.settings()).after(pod), "pod") == "2,6,8"
