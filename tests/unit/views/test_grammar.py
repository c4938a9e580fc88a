"""The diagram layout engine: measuring, wrapping and placing any tree of parts at any width."""

from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kubedev.compat.old_views.parts.board import Board, BoardRow, Decision, Decisions, Head
from kubedev.compat.old_views.parts.plots import Bar, Bars, Piece, Steps
from kubedev.compat.old_views.parts.sequence_diagram import Calls, Said, StateDiagram, Transition
from kubedev.views.controls import Button, make_action
from kubedev.views.layout import (
    Card,
    Column,
    ControlPart,
    Field,
    Grid,
    HiddenTable,
    Label,
    Part,
    Row,
    Space,
    build_picture,
)
from kubedev.views.parts.arrows import Arrow, WithArrows
from kubedev.views.parts.cells import Device, DeviceCells, Legend
from kubedev.views.patches import render_document
from kubedev.views.picture import Band, Box, Cell, Line, Panel, Picture, Pill, Table, Text
from kubedev.views.style import DeviceState, text_width, wrap_text
from tests.support.picture_checks import inside, overlapping, problems

LONG = "a-word-of-fifty-characters-that-nobody-can-break-at-spaces"
STATES = tuple(DeviceState)


def draw(body: Part, width: float = 1080) -> Picture:
    return build_picture("A title", "A sentence.", body, width)


def texts(shown: Picture) -> list[Text]:
    return [mark for mark in shown.marks if isinstance(mark, Text)]


def places(shown: Picture) -> dict[str, tuple[float, float, float, float]]:
    return {m.key: (m.x, m.y, m.width, m.height) for m in shown.marks if isinstance(m, Box | Panel)}


# Measuring and wrapping


@given(st.text("ab -/.:", min_size=1, max_size=200), st.integers(20, 400), st.booleans())
def test_wrapped_text_is_complete_and_fits(text: str, width: int, mono: bool) -> None:
    lines = wrap_text(text, width, mono=mono)
    assert "".join(lines).replace(" ", "") == text.replace(" ", "")
    assert all(text_width(line, mono=mono) <= width for line in lines)


def test_text_is_never_truncated() -> None:
    pill_texts = f"what explains something, {LONG}, is told to its end however little room it has"
    for width in (1080, 300, 90):
        shown = draw(Card("t", Label(pill_texts, key="said")), width)
        lines = [m.text for m in texts(shown) if m.key.startswith("said")]
        assert "".join(lines).replace(" ", "") == pill_texts.replace(" ", "")
        assert not [line for line in lines if "…" in line]
        assert problems(shown) == []


def test_long_word_breaks_at_punctuation_or_camel_case() -> None:
    assert wrap_text("vendor.example.com/gpu", 150, mono=True) == ("vendor.example.", "com/gpu")
    assert wrap_text("GetDevicePluginOptions", 150, mono=True) == ("GetDevicePlugin", "Options")


# Placing


def test_row_stacks_vertically_when_it_is_too_narrow() -> None:
    cards = [Card(f"card {n}", Label("words " * 8), key=f"c{n}") for n in range(3)]
    wide, narrow = places(draw(Row(*cards), 1080)), places(draw(Row(*cards), 300))
    assert [round(wide[f"c{n}"][1]) for n in range(3)] == [0, 0, 0]
    assert [narrow[f"c{n}"][0] for n in range(3)] == [0, 0, 0]
    assert all(narrow[f"c{n}"][2] == 300 for n in range(3))


def test_cards_in_a_row_have_equal_heights_and_aligned_contents() -> None:
    cards = [
        Card("a", Label("x " * 90), Label("end", key="e0"), key="c0"),
        Card("b", Label("x"), Label("end", key="e1"), key="c1"),
    ]
    shown = draw(Grid(*cards, max_columns=2))
    assert places(shown)["c0"][3] == places(shown)["c1"][3]
    ends = [m.y for m in texts(shown) if m.key in ("e0", "e1")]
    assert ends[0] == ends[1]


def test_grid_balances_its_rows() -> None:
    cards = [Card(str(n), key=f"c{n}") for n in range(4)]
    tops = [place[1] for place in places(draw(Grid(*cards, max_columns=3))).values()]
    assert len(set(tops)) == 2
    assert tops.count(tops[0]) == 2


def test_part_with_zero_share_gets_its_preferred_width() -> None:
    shown = draw(Row(Label("as wide as it is"), Label("the rest", key="rest"), weights=(0, 1), gap=10))
    rest = next(m for m in texts(shown) if m.key == "rest")
    assert rest.x == pytest.approx(Label("as wide as it is").preferred_width() + 10)


def test_corner_control_stays_inside_its_card() -> None:
    shown = draw(Card("Plugin", corner=[ControlPart(Button("kill", make_action("kill")), "kill")]), 300)
    control = next(m for m in shown.marks if m.key == "kill")
    assert control.x + control.width <= 300 - 10  # type: ignore[union-attr]


# Devices, boards, decisions


@pytest.mark.parametrize("count", [0, 1, 8, 64, 512])
def test_every_device_is_drawn_and_small_groups_use_large_cells(count: int) -> None:
    devices = [Device(str(n), STATES[n % 2], group=f"NUMA {n * 2 // count}") for n in range(count)]
    shown = draw(DeviceCells(*devices), 600)
    cells = [m for m in shown.marks if isinstance(m, Cell)]
    assert len(cells) == count
    assert problems(shown) == []
    assert count != 8 or cells[0].size >= 38


def test_owner_that_does_not_fit_is_listed_as_text() -> None:
    devices = [Device(str(n), DeviceState.ALLOCATED, owner=LONG) for n in range(8)]
    pill_texts = "".join(m.text for m in texts(draw(DeviceCells(*devices), 500)))
    assert f"{LONG} (8)".replace(" ", "") in pill_texts.replace(" ", "")


def board(rows: int, heads: int = 10) -> Board:
    cells = [tuple(Device(str(n), STATES[0]) if n % 2 else None for n in range(heads)) for _ in range(rows)]
    lines = [BoardRow(f"NUMA {n}", each, "faint", lit=n == 1) for n, each in enumerate(cells)]
    return Board([Head(f"a long head {n}", "3") for n in range(heads)], lines)


def test_board_is_transposed_when_its_headers_do_not_fit() -> None:
    def threads(width: float) -> list[Line]:
        shown = draw(board(6), width)
        assert problems(shown) == []
        return [m for m in shown.marks if isinstance(m, Line)]

    assert all(line.points[0][1] == line.points[1][1] for line in threads(1400))
    assert all(line.points[0][0] == line.points[1][0] for line in threads(700))


def test_reasons_move_to_their_own_line_when_narrow() -> None:
    steps = Decisions(Decision("aligned", "takes d0, d1", "because of the mask", failed=True))

    def rows(width: float) -> list[float]:
        return [m.y for m in texts(draw(steps, width)) if m.text in ("takes d0, d1", "because of the mask")]

    assert len(set(rows(900))) == 1
    assert len(set(rows(320))) == 2


# Arrows


def wired(*ways: Arrow, width: float = 800) -> Picture:
    above = Card(
        "Control plane",
        Row(
            Card("A", key="a", look="plain", min_height=60),
            Space(width=90),
            Card("B", key="b", look="plain", min_height=60),
            gap=0,
            weights=(1, 0, 1),
        ),
    )
    below = Card(
        "Node",
        Label("a title of the node"),
        Row(
            Card("C", key="c", look="plain", min_height=60),
            Space(width=90),
            Card("D", key="d", look="plain", min_height=60),
            gap=0,
            weights=(1, 0, 1),
        ),
    )
    return draw(WithArrows(Column(above, Space(44), below, gap=0), *ways), width)


def test_opposite_arrows_do_not_overlap() -> None:
    shown = wired(Arrow("a", "b", "there"), Arrow("b", "a", "back"))
    there, back = (m for m in shown.marks if isinstance(m, Line))
    assert there.points[0][1] < back.points[0][1]
    assert problems(shown) == []


@pytest.mark.parametrize(("source", "target"), [("a", "b"), ("b", "a"), ("b", "d"), ("d", "b")])
def test_message_on_an_arrow_does_not_overlap_labels(source: str, target: str) -> None:
    ways = [
        Arrow(source, target, "goes", message="hello", message_number=7),
        Arrow(target, source, "comes"),
        Arrow("a", "c", "up", detour=True),
    ]
    shown = wired(*ways)
    assert [m.key for m in shown.marks if isinstance(m, Pill)] == ["lit/7"]
    assert problems(shown) == []


def test_message_that_does_not_fit_is_shortened_or_dropped() -> None:
    def pill_texts(pill: str, short: str) -> list[str]:
        shown = wired(Arrow("a", "b", message=pill, short_message=short))
        assert problems(shown) == []
        return [m.text for m in shown.marks if isinstance(m, Pill)]

    assert pill_texts("fits", "no") == ["fits"]
    assert pill_texts("this is far too long", "short") == ["short"]
    (some,) = pill_texts("this is far too long", "pod of a very long name")
    assert "pod of a very long name".startswith(f"{some} ")
    assert pill_texts(LONG, LONG) == []


def test_detour_arrow_appears_only_with_a_message_and_avoids_the_title() -> None:
    assert not [m for m in wired(Arrow("a", "c", detour=True)).marks if isinstance(m, Line)]
    shown = wired(Arrow("a", "c", detour=True, message="kill"))
    line = next(m for m in shown.marks if isinstance(m, Line))
    title = next(m for m in texts(shown) if m.text == "a title of the node")
    for (x0, y0), (x1, y1) in pairwise(line.points):
        crossed = (
            min(x0, x1) < title.x + 100 and max(x0, x1) > title.x and min(y0, y1) < title.y < max(y0, y1)
        )
        assert not crossed


# Tables and alt text


def test_tables_and_alternative_text_come_from_the_same_values() -> None:
    cards = [
        Card(name, Field("count", Label(n)), Field("cells", DeviceCells(Device("", STATES[0]))))
        for name, n in (("one", "1"), ("two", "2"))
    ]
    extra = Table("Extra", ("a",), (("b",),))
    steps = Decisions(Decision("rule", "d0", "free"), caption="Steps")
    shown = draw(Column(Grid(*cards, caption="Cards"), steps, board(2, 2), HiddenTable(extra)))
    assert shown.tables[0].columns == ("what", "count", "cells")
    assert shown.tables[0].rows == (("one", "1", "1 free"), ("two", "2", "1 free"))
    assert shown.tables[1].rows == (("rule", "d0", "free"),)
    assert shown.tables[2] is extra
    assert shown.alt.startswith("A sentence. ")
    assert "one (1 free)" in shown.alt
    assert "a board of 2 rows and 2 columns" in shown.alt


# Bar charts, state diagrams and sequence diagrams


def test_bar_axis_does_not_depend_on_the_values() -> None:
    def base(values: list[float]) -> tuple[float, float]:
        shown = draw(
            Bars([Bar(str(n), (Piece(value),)) for n, value in enumerate(values)], 4, ticks=(0, 4)), 500
        )
        ticks = [m.points[0][1] for m in shown.marks if isinstance(m, Line)]
        return ticks[0], ticks[1]

    assert base([1, 2]) == base([4, 0.001]) == base([0, 0])


def test_tiny_value_still_gets_a_visible_bar() -> None:
    shown = draw(Bars([Bar("a", (Piece(1e-6),)), Bar("b", (Piece(0),))], 1000), 500)
    assert [m.height for m in shown.marks if isinstance(m, Band)] == [pytest.approx(2)]


def test_bar_heights_are_proportional_to_their_values() -> None:
    shown = draw(Bars([Bar("a", (Piece(1),)), Bar("b", (Piece(2),))], 4, high=100), 500)
    one, two = (m for m in shown.marks if isinstance(m, Band))
    assert two.height + 1 == pytest.approx(2 * (one.height + 1)) == pytest.approx(50)


def test_states_are_layered_by_distance_from_the_start() -> None:
    diagram = StateDiagram(LIFE, "dialing", caption="Life")
    assert diagram.layers() == [["absent"], ["dialing"], ["asking options"], ["connected"], ["disconnected"]]
    shown = draw(diagram)
    lit = [m.title for m in shown.marks if isinstance(m, Box) and m.look == "lit"]
    assert lit == ["dialing"]
    pill_texts = [m.text for m in texts(shown)]
    assert "From here: dialed → asking options · dial fails → absent" in pill_texts
    assert len(shown.tables[0].rows) == len(LIFE)


def test_call_arrows_go_from_caller_to_callee() -> None:
    shown = draw(
        Calls(
            ("plugin", "kubelet"),
            [Said("plugin", "kubelet", "Register"), Said("kubelet", "plugin", "Dial", lit=True)],
        )
    )
    there, back = (m.points for m in shown.marks if isinstance(m, Line) and m.arrow)
    assert there[0][0] < there[1][0]
    assert back[0][0] > back[1][0]
    assert there[0][1] < back[0][1]
    assert problems(shown) == []


words = st.sampled_from(["a", "some words that explain what is seen here", LONG, ""])


def cells(count: int, numas: int) -> DeviceCells:
    owners = ("", "web", LONG)
    return DeviceCells(
        *(
            Device(str(n), STATES[n % 5], group=f"NUMA {n * numas // count}", owner=owners[n % 3])
            for n in range(count)
        )
    )


def bars(count: int, value: float, limited: bool) -> Bars:
    pieces = (Piece(value, words="app"), Piece(1.0, "free", "helper"))
    limit, pill_texts = (2.0, "limit 2") if limited else (None, "")
    shown = [Bar(f"a moment {n}", pieces[: n % 2 + 1]) for n in range(count)]
    return Bars(shown, 4, ticks=(0, 1, 2, 2.01, 4), unit="CPUs", limit=limit, limit_words=pill_texts)


def calls(count: int, parties: int) -> Calls:
    names = ("plugin", "kubelet", "a store")[:parties]
    pill_texts = [
        Said(names[n % parties], names[(n + 1) % parties], f"Call {n}", LONG * (n % 2), lit=n == 1)
        for n in range(count)
    ]
    return Calls(names, pill_texts)


LIFE = (
    Transition("absent", "Register", "dialing"), Transition("dialing", "dialed", "asking options"),
    Transition("asking options", "options come", "connected"), Transition("dialing", "dial fails", "absent"),
    Transition("connected", "stream ends", "disconnected"), Transition("disconnected", "Register", "dialing"),
)  # fmt: skip


anchors = st.sampled_from(["start", "middle", "end"])
leaves = st.one_of(
    st.builds(Label, words, bold=st.booleans(), mono=st.booleans(), anchor=anchors),
    st.builds(cells, st.integers(1, 70), st.integers(1, 4)),
    st.builds(
        lambda label: ControlPart(Button(label, make_action("x"))), st.sampled_from(["kill", "restart"])
    ),
    st.builds(lambda n: Legend(*STATES[:n], preferred=True), st.integers(1, 5)),
    st.builds(board, st.integers(1, 6), st.integers(1, 5)),
    st.builds(bars, st.integers(1, 5), st.sampled_from([0.0, 0.01, 3.0]), st.booleans()),
    st.builds(lambda n: Steps([f"step {i}" for i in range(n)], n // 2), st.integers(1, 6)),
    st.builds(calls, st.integers(0, 4), st.integers(2, 3)),
    st.sampled_from(LIFE).map(lambda t: StateDiagram(LIFE, t.source)),
    st.builds(lambda w, v: Decisions(Decision("rule", v, w), Decision("other rule", "d0", w)), words, words),
)


def containers_of(held: st.SearchStrategy[Part]) -> st.SearchStrategy[Part]:
    some = st.lists(held, min_size=1, max_size=4)
    looks = st.sampled_from(["panel", "plain", "lit"])
    return st.one_of(
        some.map(lambda parts: Column(*parts)),
        some.map(lambda parts: Row(*parts)),
        some.map(lambda parts: Grid(*parts, max_columns=3)),
        st.builds(lambda title, parts, look: Card(title, *parts, look=look), words, some, looks),
        some.map(lambda parts: Field("head", *parts, show_heading=True)),
    )


@settings(max_examples=120, deadline=None)
@given(st.recursive(leaves, containers_of, max_leaves=8), st.sampled_from([1080, 700, 480]))
def test_no_layout_overlaps_or_is_clipped(tree: Part, width: int) -> None:
    body = Card("the root", tree) if tree.min_width() <= width - 28 else tree
    shown = draw(body, max(width, tree.min_width()))
    assert [found for found in problems(shown) if not found.startswith("wider")] == []
    render_document(shown)  # Raises if a key is used twice.
    backgrounds = [
        (m.key, (m.x, m.y, m.x + m.width, m.y + m.height)) for m in shown.marks if isinstance(m, Box | Panel)
    ]
    assert all(inside(shown, rect) for _, rect in backgrounds)
    crossing = [(a, b) for a, b in overlapping(backgrounds, 0) if not (a.startswith(b) or b.startswith(a))]
    assert crossing == []
    assert shown.height == draw(body, max(width, tree.min_width())).height
