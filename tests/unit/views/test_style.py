"""Colors and shapes are readable on every background, and color is never the only cue."""

from itertools import combinations

import pytest

from kubedev.views.picture import Cell
from kubedev.views.style import DeviceState, Theme, text_width, theme_color, truncate, wrap_and_truncate
from kubedev.views.svg import fragment

THEMES: tuple[Theme, ...] = ("light", "dark")
BACKGROUNDS = ("ground", "panel", "card")
# Pairs of text and background colors. State colors are used for labels in cells and for pills.
TEXT_ON_BACKGROUND = [
    *((text, background) for text in ("ink", "muted") for background in BACKGROUNDS),
    *(
        (text, background)
        for text in ("free", "unhealthy", "reusable", "preferred")
        for background in ("card", "panel")
    ),
    ("ink", "wash"),
    ("muted", "wash"),
    ("unhealthy", "wash"),
    ("free", "wash"),
    *(
        ("on-accent", background)
        for background in ("accent", "allocated", "reusable", "free", "preferred", "unhealthy")
    ),
]


def linear(channel: int) -> float:
    value = channel / 255
    return value / 12.92 if value <= 0.04045 else ((value + 0.055) / 1.055) ** 2.4


def rgb(text: str) -> tuple[float, float, float]:
    red, green, blue = (linear(int(text[i : i + 2], 16)) for i in (1, 3, 5))
    return red, green, blue


def luminance(channels: tuple[float, float, float]) -> float:
    return 0.2126 * channels[0] + 0.7152 * channels[1] + 0.0722 * channels[2]


def contrast(a: str, b: str) -> float:
    """Return the WCAG 2 contrast ratio."""
    light, dark = sorted((luminance(rgb(a)), luminance(rgb(b))), reverse=True)
    return (light + 0.05) / (dark + 0.05)


def test_contrast_of_black_and_white_is_21() -> None:
    assert contrast("#000000", "#ffffff") == pytest.approx(21)


@pytest.mark.parametrize("theme", THEMES)
@pytest.mark.parametrize(("text", "background"), TEXT_ON_BACKGROUND)
def test_text_is_readable(text: str, background: str, theme: Theme) -> None:
    ratio = contrast(theme_color(text, theme), theme_color(background, theme))
    assert ratio >= 4.5, f"{text} on {background}, {theme}: {ratio:.2f}"


@pytest.mark.parametrize("theme", THEMES)
@pytest.mark.parametrize(
    "mark", ["free", "allocated", "unhealthy", "reusable", "preferred", "mask", "accent"]
)
def test_marks_stand_out_from_their_background(mark: str, theme: Theme) -> None:
    for background in BACKGROUNDS:
        assert contrast(theme_color(mark, theme), theme_color(background, theme)) >= 3


def deuteranopia(text: str) -> tuple[float, float, float]:
    """Simulate a color as seen without green cones (Machado, Oliveira and Fernandes 2009, severity 1)."""
    red, green, blue = rgb(text)
    return (
        0.367322 * red + 0.860646 * green - 0.227968 * blue,
        0.280085 * red + 0.672501 * green + 0.047413 * blue,
        -0.011820 * red + 0.042940 * green + 0.968881 * blue,
    )


@pytest.mark.parametrize("theme", THEMES)
@pytest.mark.parametrize(("a", "b"), list(combinations(["free", "allocated", "unhealthy"], 2)))
def test_common_states_are_distinguishable_with_deuteranopia(a: str, b: str, theme: Theme) -> None:
    seen_a, seen_b = deuteranopia(theme_color(a, theme)), deuteranopia(theme_color(b, theme))
    distance = sum((x - y) ** 2 for x, y in zip(seen_a, seen_b, strict=True)) ** 0.5
    assert distance > 0.12, f"{a} and {b} look alike in {theme}: {distance:.2f}"


def test_each_state_has_a_distinct_shape() -> None:
    shapes = set()
    for state in DeviceState:
        drawn = fragment(Cell("k", 0, 0, 44, "1", state))
        shapes.add((drawn.count("<path"), drawn.count("<rect"), _filled(state), _dashed(state)))
    assert len(shapes) == len(DeviceState)


def _filled(state: DeviceState) -> bool:
    drawn = fragment(Cell("k", 0, 0, 44, "1", state))
    return "t-on-accent" in drawn or "t-line" in drawn


def _dashed(state: DeviceState) -> bool:
    return state in (DeviceState.REUSABLE, DeviceState.RESERVED, DeviceState.WITHHELD)


def test_each_state_has_a_distinct_label() -> None:
    assert len({state.word for state in DeviceState}) == len(DeviceState)


def test_fit_truncates_only_text_that_is_too_long() -> None:
    assert truncate("short", 200) == "short"
    cut = truncate("a sentence that is much too long for its place", 100)
    assert cut.endswith("…")
    assert text_width(cut) <= 100


def test_wrap_keeps_every_word_if_there_are_enough_lines() -> None:
    text = "0/2 nodes are available: 2 Insufficient nvidia.com/gpu."
    lines = wrap_and_truncate(text, 180, 9)
    assert " ".join(lines) == text
    assert all(text_width(line) <= 180 for line in lines)


def test_wrap_ends_with_an_ellipsis_if_it_runs_out_of_lines() -> None:
    lines = wrap_and_truncate("one two three four five six seven eight nine ten", 80, 2)
    assert len(lines) == 2
    assert lines[-1].endswith("…")
