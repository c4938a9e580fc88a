"""The released lab 09's diagrams: resource bars, the FailedScheduling message, and comparisons."""

import pytest

from kubedev.compat.old_views.parts.count_sentence import Count, Counted
from kubedev.compat.old_views.scheduling.fits import fits_picture
from kubedev.core.node_info import NodeInfo
from kubedev.lab import pods, scheduling
from kubedev.scheduler.diagnosis import fit_error
from kubedev.views.layout import build_picture
from kubedev.views.parts.usage_bars import UsageBar, UsageBars
from kubedev.views.patches import render_document
from kubedev.views.picture import Band, Picture, Pill, Text
from tests.support.picture_checks import problems

GPU = "nvidia.com/gpu"
WIDTHS = (1080.0, 700.0)
TRAINER = pods.pod(pods.container("main", {"cpu": 4, "memory": "16Gi", GPU: 2}), name="trainer")


def fleet(count: int) -> list[NodeInfo]:
    """Return nodes that are filtered out for one reason, for several, or for a taint."""
    have = {"cpu": 16, "memory": "64Gi", GPU: 8}
    return [
        scheduling.node(
            f"n{n:03}",
            have,
            {"cpu": n * 5 % 17, "memory": f"{n * 7 % 65}Gi", GPU: 7 + n % 2},
            "dedicated=infra:NoSchedule" if n % 6 == 5 else "",
        )
        for n in range(count)
    ]


def texts(shown: Picture) -> list[str]:
    return [mark.text for mark in shown.marks if isinstance(mark, Text | Pill)]


@pytest.mark.parametrize("width", WIDTHS)
@pytest.mark.parametrize("count", [1, 24, 200])
def test_nodes_do_not_overlap_and_no_reason_is_truncated(count: int, width: float) -> None:
    nodes = fleet(count)
    shown = fits_picture(scheduling.decide(TRAINER, nodes), nodes, width=width)
    assert problems(shown) == []
    assert not [text for text in texts(shown) if "…" in text]
    render_document(shown)
    assert len(shown.tables[0].rows) == count


@pytest.mark.parametrize("count", [24, 200])
def test_final_message_matches_the_schedulers(count: int) -> None:
    nodes = fleet(count)
    decision = scheduling.decide(TRAINER, nodes)
    assert decision.found
    said = [mark for mark in fits_picture(decision, nodes).marks if isinstance(mark, Pill | Text)]
    first = next(n for n, mark in enumerate(said) if mark.text == f"0/{count}")
    words = [m.text for m in said[first:] if isinstance(m, Pill) or m.mono]
    assert " ".join(words) == fit_error(count, decision.found.statuses)


def test_message_grows_as_nodes_are_checked() -> None:
    nodes = fleet(24)
    decision = scheduling.decide(TRAINER, nodes)
    pills = [
        [m.text for m in fits_picture(decision, nodes, n).marks if isinstance(m, Pill)] for n in (0, 1, 6, 24)
    ]
    assert pills[0] == ["0/24"]
    assert pills[1] == ["0/24", "1"]
    assert "1" in pills[2]
    assert sum(map(int, pills[3][1:])) > 24  # Some nodes have two reasons.


def test_reason_keeps_its_position_as_others_are_added() -> None:
    nodes = fleet(24)
    decision = scheduling.decide(TRAINER, nodes)

    def places(looked: int) -> dict[str, tuple[float, float]]:
        marks = fits_picture(decision, nodes, looked).marks
        return {
            m.text: (m.x, m.y) for m in marks if isinstance(m, Text) and m.text.startswith("Insufficient")
        }

    end = places(24)
    for looked in range(1, 24):
        assert places(looked).items() <= end.items()


def test_no_failure_message_is_shown_if_a_node_fits() -> None:
    nodes = [scheduling.node("a", {"cpu": 16, "memory": "64Gi", GPU: 8})]
    shown = fits_picture(scheduling.decide(TRAINER, nodes), nodes)
    assert "written only where no node has room" in shown.sentence
    assert "✓" in texts(shown)


def test_tainted_node_shows_no_resource_overflow() -> None:
    nodes = [scheduling.node("a", {"cpu": 1}, {"cpu": 1}, taint="x:NoSchedule")]
    shown = fits_picture(scheduling.decide(TRAINER, nodes), nodes)
    assert "taint" in texts(shown)
    bars = [m for m in shown.marks if isinstance(m, Band) and "/over" in m.key]
    assert bars == []


def bands(*fills: UsageBar) -> dict[str, Band]:
    marks = build_picture("a title", "a sentence", UsageBars(*fills), 400).marks
    return {mark.key.rpartition("/")[2]: mark for mark in marks if isinstance(mark, Band)}


def test_small_cluster_shows_every_insufficient_resource() -> None:
    nodes = [scheduling.node("n1", {"cpu": 4, GPU: 4}, {"cpu": 3, GPU: 3})]
    decision = scheduling.decide(pods.pod(pods.container("main", {"cpu": 2, GPU: 2})), nodes)
    assert "3+2>4; 3+2>4" in texts(fits_picture(decision, nodes))


@pytest.mark.parametrize("taken", [8, 80])
def test_overflow_is_visible_however_much_is_used(taken: int) -> None:
    drawn = bands(UsageBar("gpu", taken, 4, 1, overflows=True))
    assert drawn["over"].width >= 12
    assert drawn["taken"].x + drawn["taken"].width <= drawn["over"].x + 1


def test_overflow_starts_at_the_allocatable_line() -> None:
    short = bands(UsageBar("gpu", 7, 8, 2, overflows=True))
    assert short["over"].x == pytest.approx(short["room"].x + short["room"].width)
    assert short["ghost"].x == pytest.approx(short["taken"].x + short["taken"].width)
    assert "over" not in bands(UsageBar("gpu", 6, 8, 2))


@pytest.mark.parametrize("room", [1, 8, 10**19])
def test_allocatable_line_is_in_the_same_place_for_any_amount(room: int) -> None:
    assert bands(UsageBar("gpu", 0, room, 1))["line"].x == bands(UsageBar("gpu", 0, 8, 1))["line"].x


@pytest.mark.parametrize(
    "fill",
    [
        UsageBar("gpu", 8, 7, 1, True),
        UsageBar("gpu", 0, 0, 1, True),
        UsageBar("gpu", 9, 0),
        UsageBar("x", 0, 5, -3),
    ],
)
def test_bars_stay_within_their_width(fill: UsageBar) -> None:
    assert all(mark.x >= 0 and mark.x + mark.width <= 401 for mark in bands(fill).values())


@pytest.mark.parametrize("width", [900.0, 320.0])
def test_long_message_wraps_without_being_truncated(width: float) -> None:
    reason = "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode,"
    pieces = [
        Count("0/24", "nodes are available:"),
        Count("3", reason, "a: VolumeRestrictions"),
        Count("21", "Too many pods."),
    ]
    shown = build_picture("a title", "a sentence", Counted(*pieces), width)
    assert problems(shown) == []
    assert reason.replace(" ", "") in "".join(texts(shown)).replace(" ", "")


@pytest.mark.parametrize("width", WIDTHS)
def test_comparison_shows_both_scheduler_and_kubelet_verdicts(width: float) -> None:
    one = pods.pod(pods.container("main", {GPU: 1}))
    cases = {
        "unheard of": (one, scheduling.node("a", {"cpu": 4})),
        "none": (one, scheduling.node("b", {"cpu": 4, GPU: 0})),
        "full of pods": (
            pods.pod(pods.container("main")),
            scheduling.node("c", {"cpu": 4, "pods": 2}, pods=2),
        ),
    }
    shown = scheduling.side_by_side("Three", cases, kubelets=True).picture
    assert problems(shown) == []
    assert [row[2] for row in shown.tables[0].rows] == [
        f"Insufficient {GPU}",
        f"Insufficient {GPU}",
        "Too many pods",
    ]
    assert [row[3].partition(":")[0] for row in shown.tables[0].rows] == [
        "admitted",
        f"OutOf{GPU}",
        "OutOfpods",
    ]


def test_unchecked_nodes_are_not_reported_as_full() -> None:
    shown = scheduling.draw(pods.from_spec("p"), [scheduling.node(f"n{n}", {}) for n in range(200)])
    assert shown.sentence == "The scheduler looked at 100 of 200 nodes, found room on 100, and stopped there."


def test_filter_without_its_own_label_gets_the_generic_one() -> None:
    rule = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
    assert (
        texts(scheduling.draw(pods.from_spec("p", topologySpreadConstraints=[rule]), fleet(3))).count(
            "refuses"
        )
        == 3
    )


def test_limit_without_a_request_counts_as_the_request() -> None:
    two = [pods.pod(pods.container("c", limits={GPU: 1}), name=name) for name in "ab"]
    assert scheduling.place(two, fleet(1))[0] == {"a": "n000", "b": ""}


def test_nodes_excluded_by_pre_filter_are_shown_as_rejected() -> None:
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n001"]}]}
    must = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    pod = pods.from_spec("p", affinity={"nodeAffinity": must})
    assert [*scheduling.verdicts(pod, fleet(3)).values()] == ["refuses", "fits", "refuses"]
