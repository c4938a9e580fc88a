"""Render a diagram as SVG. The output is deterministic, has no IDs or scripts, and uses one small style sheet.

A diagram consists of shapes, which are called *marks* (see `picture.py`). Each mark becomes a `<g>` element. Most marks
are drawn at (0, 0) and then moved into place with `transform="translate(x y)"`, so moving a mark changes only that
attribute.

`standalone_svg` produces a file, such as an image for a README. `inline_svg` produces an element that follows the theme
of its page.
"""

import json
from html import escape
from typing import assert_never

from kubedev.views.controls import Button, Choice, Entry, Slider, as_json
from kubedev.views.picture import (
    Band,
    Box,
    Cell,
    Control,
    Dot,
    Dots,
    Drawing,
    Handle,
    Line,
    Mark,
    Panel,
    Picture,
    Pill,
    Text,
)
from kubedev.views.style import (
    PALETTE,
    PILL_PADDING,
    RADIUS_BOX,
    RADIUS_CELL,
    RADIUS_PANEL,
    SIZE_HEADING,
    SIZE_TEXT,
    SIZE_TITLE,
    DeviceState,
    Theme,
    text_width,
    theme_color,
    wrap_text,
)
from kubedev.views.svg_style import style_sheet

__all__ = ["fragment", "hatch_path", "inline_svg", "positioned_fragment", "standalone_svg", "translation"]

_EDGE_PADDING = 1.5  # Keeps strokes at the edge from being clipped. picture.js uses the same value.
_MARGIN = 20
_LABEL_TONES = {
    DeviceState.FREE: "free",
    DeviceState.ALLOCATED: "on-accent",
    DeviceState.UNHEALTHY: "unhealthy",
    DeviceState.UNHEALTHY_IN_USE: "on-accent",
    DeviceState.REUSABLE: "reusable",
    DeviceState.RESERVED: "free",
    DeviceState.WITHHELD: "ink",
}
_CELL_CLASSES = {DeviceState.RESERVED: "free dash", DeviceState.WITHHELD: "dead t-line"}


def _number(value: float) -> str:
    return f"{round(value, 1):g}"


def _numbers(*values: float) -> str:
    return " ".join(_number(value) for value in values)


def translation(mark: Mark) -> str:
    """Return a mark's translation as "x y", or an empty string if the mark uses absolute coordinates."""
    if isinstance(mark, Line | Dots | Drawing):
        return ""
    return _numbers(mark.x, mark.y)


def fragment(mark: Mark) -> str:
    """Return the `<g>` element for a mark, without the translation that moves it into place."""
    match mark:
        case Panel():
            content = _panel(mark)
        case Box():
            content = _box(mark)
        case Cell():
            content = _cell(mark)
        case Text():
            content = _text(mark.text, 0, 0, _text_class(mark), mark.anchor)
        case Line():
            content = _line(mark)
        case Pill():
            content = _pill(mark)
        case Band():
            content = _band(mark)
        case Dot():
            content = f'<circle r="{_number(mark.radius)}" class="t-{mark.tone}"/>'
        case Dots():
            content = _dots(mark)
        case Handle():
            content = (
                '<circle r="14" fill="transparent"/><circle r="8" class="t-card o-accent" stroke-width="3"/>'
            )
        case Drawing():
            content = mark.svg
        case Control():
            content = _control(mark)
        case _:
            assert_never(mark)
    return _group(mark, content)


def positioned_fragment(mark: Mark) -> str:
    """Return the SVG for a mark, translated to its position."""
    offset = translation(mark)
    drawn = fragment(mark)
    return drawn.replace("<g", f'<g transform="translate({offset})"', 1) if offset else drawn


def inline_svg(picture: Picture, *, show_controls: bool = True) -> str:
    """Return a diagram as an `<svg>` element, for a page that includes `theme_sheet` and `style_sheet`.

    If `show_controls` is false, the controls are left out and their space stays empty.
    """
    bounds = _numbers(
        -_EDGE_PADDING, -_EDGE_PADDING, picture.width + 2 * _EDGE_PADDING, picture.height + 2 * _EDGE_PADDING
    )
    view_box = f'viewBox="{bounds}"'
    marks = "".join(
        positioned_fragment(mark) for mark in _visible_marks(picture, show_controls=show_controls)
    )
    return (
        f'<svg class="kd" xmlns="http://www.w3.org/2000/svg" {view_box} role="img" '
        f'aria-label="{escape(picture.alt)}">{marks}</svg>'
    )


def standalone_svg(picture: Picture, theme: Theme, *, show_controls: bool = False) -> str:
    """Return a diagram as a complete SVG file in one theme, with its title, caption and description.

    Controls don't work in a file, so they are left out unless `show_controls` is true.
    """
    content_width = picture.width
    lines = wrap_text(picture.sentence, content_width, SIZE_TEXT + 1)
    top = 46 + 22 * len(lines)
    width, height = content_width + 2 * _MARGIN, picture.height + top + 2 * _MARGIN
    heading = (
        f'<text y="{SIZE_TITLE}" class="b" style="font-size:{SIZE_TITLE}px">{escape(picture.title)}</text>'
    )
    for row, line in enumerate(lines):
        heading += f'<text y="{48 + 22 * row}" class="t-muted" style="font-size:15px">{escape(line)}</text>'
    marks = "\n".join(
        positioned_fragment(mark) for mark in _visible_marks(picture, show_controls=show_controls)
    )
    sheet = style_sheet(theme)
    # A `Drawing` refers to its colors through CSS variables.
    if any(isinstance(mark, Drawing) for mark in picture.marks):
        sheet = (
            style_sheet()
            + ".kd{"
            + "".join(f"--kd-{name}:{theme_color(name, theme)};" for name in PALETTE)
            + "}"
        )
    return (
        f'<svg class="kd" xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_numbers(width, height)}" '
        f'width="{_number(width)}" height="{_number(height)}" role="img" '
        f'aria-label="{escape(picture.alt)}">\n'
        f"<title>{escape(picture.title)}</title><desc>{escape(picture.alt)}</desc>\n"
        f"<style>{sheet}</style>\n"
        f'<rect width="100%" height="100%" fill="{theme_color("ground", theme)}"/>\n'
        f'<g transform="translate({_MARGIN} {_MARGIN})">{heading}</g>\n'
        f'<g transform="translate({_MARGIN} {_MARGIN + top})">\n{marks}\n</g>\n</svg>\n'
    )


def _visible_marks(picture: Picture, *, show_controls: bool) -> list[Mark]:
    return [mark for mark in picture.marks if show_controls or not isinstance(mark, Control)]


def _group(mark: Mark, content: str) -> str:
    attributes = f'data-k="{escape(mark.key)}"'
    if isinstance(mark, Pill) and mark.start is not None:
        attributes += f' data-from="{_numbers(*mark.start)}"'
    if isinstance(mark, Box | Cell | Drawing) and mark.action:
        attributes += f' data-action="{escape(as_json(mark.action))}"'
    if isinstance(mark, Handle):
        data = {name: getattr(mark, name) for name in ("at", "low", "high", "step", "unit")}
        attributes += f' data-handle="{escape(json.dumps({**data, "action": dict(mark.action)}))}"'
    if isinstance(mark, Control):
        attributes += f' data-control="{escape(json.dumps(mark.data, ensure_ascii=False))}"'
    tooltip = "" if isinstance(mark, Line | Dot | Dots) else mark.tooltip
    title = f"<title>{escape(tooltip)}</title>" if tooltip else ""
    return f"<g {attributes}>{title}{content}</g>"


def _rect(x: float, y: float, width: float, height: float, radius: float, style: str) -> str:
    position = f' x="{_number(x)}" y="{_number(y)}"' if x or y else ""
    size = f'width="{_number(width)}" height="{_number(height)}" rx="{_number(radius)}"'
    return f'<rect{position} {size} class="{style}"/>'


def _text(text: str, x: float, y: float, style: str, anchor: str = "start") -> str:
    position = f' x="{_number(x)}"' if x else ""
    if y:
        position += f' y="{_number(y)}"'
    anchor_attribute = "" if anchor == "start" else f' text-anchor="{anchor}"'
    return f'<text{position}{anchor_attribute} class="{style}">{escape(text, quote=False)}</text>'


def _text_class(mark: Text) -> str:
    names = [f"t-{mark.tone}"]
    if mark.bold:
        names.append("b")
    if mark.mono:
        names.append("m")
    if mark.size == SIZE_HEADING:
        names.append("h")
    if mark.size == SIZE_TITLE:
        names.append("x")
    return " ".join(names)


def _panel(mark: Panel) -> str:
    background = _rect(0, 0, mark.width, mark.height, RADIUS_PANEL, "panel")
    return background + (_text(mark.label, 16, 25, "t-muted b") if mark.label else "")


def _box(mark: Box) -> str:
    out = _rect(0, 0, mark.width, mark.height, RADIUS_BOX if mark.height > 40 else 8, f"box {mark.look}")
    rows = [(mark.title, "m" if mark.mono else "b")] + [(line, "t-muted") for line in mark.lines]
    if mark.look in ("dead", "impossible", "muted"):
        rows[0] = (mark.title, "t-muted m" if mark.mono else "t-muted")
    if mark.look == "preferred":
        rows[0] = (mark.title, "t-preferred b")
    step = 20
    first = 26 if mark.top else (mark.height - step * len(rows)) / 2 + 15
    x, anchor = (mark.width / 2, "middle") if mark.centred else (12, "start")
    for row, (text, style) in enumerate(rows):
        out += _text(text, x, first + step * row, style, anchor) if text else ""
    return out


def _cell(mark: Cell) -> str:
    size, state = mark.size, _CELL_CLASSES.get(mark.state, mark.state.value)
    radius = min(RADIUS_CELL, size * 0.22)
    out = _rect(0, 0, size, size, radius, f"cell {state}")
    if mark.state in (DeviceState.UNHEALTHY, DeviceState.UNHEALTHY_IN_USE):
        out += f'<path d="{hatch_path(size)}" class="hatch"/>'
        inset = size * 0.22 if mark.label or mark.state is DeviceState.UNHEALTHY_IN_USE else 0
        if inset:
            fill = "t-allocated" if mark.state is DeviceState.UNHEALTHY_IN_USE else "t-card"
            out += _rect(inset, inset, size - 2 * inset, size - 2 * inset, radius / 2, fill)
    if mark.lit:
        out += _rect(-4, -4, size + 8, size + 8, radius + 4, "ring")
    if mark.label:
        out += _text(mark.label, size / 2, size / 2 + 5, f"b t-{_LABEL_TONES[mark.state]}", "middle")
    scale = _number(min(1.0, max(0.6, size / 36)))
    if mark.state is DeviceState.REUSABLE:
        arrow = "M4-4A5.5 5.5 0 1 0 5.5 0M5-8V-3H0"
        out += (
            f'<path transform="translate({_numbers(size - 1, 2)}) scale({scale})" d="{arrow}" class="again"/>'
        )
    if mark.starred:
        star = "M0-8 2-2.6 7.7-2.5 3.2 1 4.7 6.5 0 3.3-4.7 6.5-3.2 1-7.7-2.5-2-2.6Z"
        out += (
            f'<path transform="translate({_numbers(size - 1, 1)}) scale({scale})" d="{star}" class="star"/>'
        )
    return out


def hatch_path(size: float) -> str:
    """Return path data for diagonal hatching in a square.

    We don't use an SVG pattern because it needs an ID, and IDs would clash on a page with several diagrams.
    """
    step = max(4.0, size / 7)
    round_corner = min(RADIUS_CELL, size * 0.22)
    strokes = []
    offset = 2 * step
    while offset <= 2 * size - 2 * step:
        trim = 0.3 * max(0.0, round_corner - abs(offset - size)) + 0.5
        low, high = max(0.0, offset - size) + trim, min(offset, size) - trim
        strokes.append(f"M{_numbers(low, high)}L{_numbers(high, low)}")
        offset += step
    return "".join(strokes)


def _line(mark: Line) -> str:
    style = {"lit": "way"}.get(mark.look, mark.look)
    if mark.dashed:
        style += " dash"
    points = list(mark.points)
    head = ""
    if mark.arrow:
        (x0, y0), (x1, y1) = points[-2:]
        length = max(((x1 - x0) ** 2 + (y1 - y0) ** 2) ** 0.5, 0.1)
        size = 12 if mark.look == "lit" else 9
        ux, uy = (x1 - x0) / length, (y1 - y0) / length
        base = (x1 - ux * size, y1 - uy * size)
        left = (base[0] - uy * size / 2, base[1] + ux * size / 2)
        right = (base[0] + uy * size / 2, base[1] - ux * size / 2)
        points[-1] = base
        head = (
            f'<path d="M{_numbers(x1, y1)}L{_numbers(*left)} {_numbers(*right)}Z" class="head-{mark.look}"/>'
        )
    path = "L".join(_numbers(*point) for point in points)
    return f'<path d="M{path}" class="{style}"/>{head}'


def _dots(mark: Dots) -> str:
    path = "".join(f"M{_numbers(*point)}h0" for point in mark.points)
    width = f'style="stroke-width:{_number(2 * mark.radius)}px"'
    return f'<path d="{path}" class="dots o-{mark.tone}" {width}/>'


def _pill(mark: Pill) -> str:
    width = text_width(mark.text, bold=True) + PILL_PADDING
    background = _rect(-width / 2, -13, width, 26, 13, f"t-{mark.tone}")
    return background + _text(mark.text, 0, 5, "b t-on-accent", "middle")


def _band(mark: Band) -> str:
    style = f"ring o-{mark.tone}" if mark.outlined else f"t-{mark.tone}"
    return _rect(0, 0, mark.width, mark.height, mark.radius, style)


def _control(mark: Control) -> str:
    """Return a static drawing of a control. A disabled button is faded."""
    middle, baseline = mark.height / 2, mark.height / 2 + 5
    background = _rect(0, 0, mark.width, mark.height, 7, "ctl")
    match mark.what:
        case Button(label, _, primary, disabled):
            style = "b t-on-accent" if primary else ""
            background = _rect(0, 0, mark.width, mark.height, 7, "ctl primary" if primary else "ctl")
            drawn = background + _text(label, mark.width / 2, baseline, style, "middle")
            return f'<g class="off">{drawn}</g>' if disabled else drawn
        case Choice(_, _, value, _):
            chevron = f'<path d="M{_numbers(mark.width - 17, middle - 2)}l4 4 4-4" class="chevron"/>'
            return background + _text(value, 9, baseline, "") + chevron
        case Entry(label, value, _):
            return background + _text(value or label, 9, baseline, "" if value else "t-muted")
        case Slider() as slider:
            left = text_width(slider.words) + 12
            fraction = (slider.value - slider.low) / ((slider.high - slider.low) or 1)
            thumb_x = left + 7 + (mark.width - left - 14) * min(1.0, max(0.0, fraction))
            return (
                _text(slider.words, 0, baseline, "")
                + f'<path d="M{_numbers(left, middle)}H{_number(mark.width)}" class="faint"/>'
                + f'<path d="M{_numbers(left, middle)}H{_number(thumb_x)}" class="strong"/>'
                + f'<circle cx="{_number(thumb_x)}" cy="{_number(middle)}" r="7" class="t-accent"/>'
            )
