"""Time series diagrams show every change, without overlaps."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kubedev.compat.old_views.parts.time_series import Course, Dotted, Shade, Track
from kubedev.views.layout import build_picture
from kubedev.views.picture import Dot, Dots, Line, Picture, Text
from tests.support.picture_checks import problems


def draw(course: Course, width: float = 800) -> Picture:
    return build_picture("title", "sentence", course, width)


def course(*values: tuple[float, int | None], until: float = 3600) -> Course:
    return Course([Track("capacity", values)], values[-1][0], until, 4)


@pytest.mark.parametrize("brief", [0.0, 1.0, 5.0])
def test_brief_change_gets_a_marker(brief: float) -> None:
    dip = draw(course((0, 4), (301, 0), (301 + brief, 4), (3600, 4)))
    (mark,) = (m for m in dip.marks if isinstance(m, Dot))
    lowest = max(y for m in dip.marks if isinstance(m, Line) and "capacity" in m.key for _, y in m.points)
    assert mark.y == lowest


def test_lasting_change_gets_no_marker() -> None:
    assert not [m for m in draw(course((0, 4), (600, 0), (1800, 4), (3600, 4))).marks if isinstance(m, Dot)]


def test_absent_value_is_not_drawn_as_zero() -> None:
    shown = draw(course((0, None), (600, 0), (1200, 0)))
    (line,) = (m for m in shown.marks if isinstance(m, Line) and "capacity" in m.key)
    zero = draw(course((0, 0), (600, 0), (1200, 0)))
    (whole,) = (m for m in zero.marks if isinstance(m, Line) and "capacity" in m.key)
    assert line.points[0][0] > whole.points[0][0]


def test_simultaneous_messages_are_stacked() -> None:
    dotted = Dotted("lists", (10, 10, 20), "8 devices, 1 Unhealthy")
    shown = draw(Course([Track("a", ((0, 1),))], 30, 60, 4, dotted=dotted))
    (dots,) = (m for m in shown.marks if isinstance(m, Dots))
    assert dots.points[0][0] == dots.points[1][0]
    assert dots.points[0][1] != dots.points[1][1]
    assert "8 devices, 1 Unhealthy" in [m.text for m in shown.marks if isinstance(m, Text)]


@settings(max_examples=40, deadline=None)
@given(
    st.lists(st.tuples(st.integers(0, 500), st.none() | st.integers(0, 64)), min_size=1, max_size=6),
    st.lists(st.tuples(st.integers(0, 500), st.none() | st.integers(0, 64)), max_size=6),
    st.booleans(),
    st.sampled_from([520, 700, 1052]),
)
def test_nothing_overlaps_or_is_clipped(
    one: list[tuple[float, int | None]], two: list[tuple[float, int | None]], shaded: bool, width: float
) -> None:
    tracks = [Track("capacity", tuple(sorted(one, key=lambda v: v[0])), "quiet")]
    tracks.append(Track("allocatable", tuple(sorted(two, key=lambda v: v[0]))))
    shades = [Shade(100, 400, "five minutes of grace")] if shaded else []
    dotted = Dotted("ListAndWatch", (0.0, 500.0), "list of devices: 8, 1 Unhealthy (d4 Unhealthy)")
    assert problems(draw(Course(tracks, 500, 600, 64, shades=shades, dotted=dotted), width)) == []
