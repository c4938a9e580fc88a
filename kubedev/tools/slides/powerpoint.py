"""Write a lab's slides as a PowerPoint file. Diagrams are images, and everything else is editable text."""

import base64
import math
import re
from collections.abc import Iterator, Sequence
from html import unescape
from io import BytesIO
from pathlib import Path
from string import ascii_uppercase
from typing import Any

from pptx import Presentation
from pptx.dml.color import RGBColor
from pptx.enum.shapes import MSO_SHAPE
from pptx.enum.text import MSO_ANCHOR, PP_ALIGN
from pptx.util import Emu, Pt

from kubedev.tools.notebooks import atomic_write
from kubedev.tools.slides.deck import markdown_html
from kubedev.tools.slides.images import bare_svg, render
from kubedev.tools.slides.visuals import Chart, Figure, Listing, Prose, Slide
from kubedev.views.drawing.colors import COLORS
from kubedev.views.drawing.markup import split_spans, strip_markup

__all__ = ["write_pptx"]

Box = tuple[float, float, float, float]
"""Left, top, width and height, in the pixels of a 1280 by 720 slide."""

_LEFT, _WIDTH, _BOTTOM, _GAP = 56, 1168, 684, 16
_TITLE_ONLY_LAYOUT = 5  # The index of the "Title Only" layout in python-pptx's default template.
_MONOSPACE_FONT = "Consolas"
_EMU_PER_PIXEL = 9525
_POINTS_PER_PIXEL = 0.75


def write_pptx(slides: Sequence[Slide], file: Path, *, notes: bool = True) -> Path:
    """Write the slides to `file`, and return `file`. Raises RuntimeError if the browser can't draw the diagrams."""
    drawings = [visual for slide in slides for visual in slide.visuals if isinstance(visual, Figure | Chart)]
    images = iter(render([bare_svg(item) if isinstance(item, Figure) else item for item in drawings], "png"))
    deck: Any = Presentation()
    deck.slide_width, deck.slide_height = _to_emu((0, 0, 1280, 720))[2:]
    layout = deck.slide_layouts[_TITLE_ONLY_LAYOUT]
    _move(layout.placeholders[0], (_LEFT, 28, _WIDTH, 96))
    for slide in slides:
        page = deck.slides.add_slide(layout)
        _fill_slide(page.shapes, slide, images)
        if notes and any(slide.notes):
            paragraphs = [text for note in slide.notes for text in _paragraphs(markdown_html(note))]
            page.notes_slide.notes_text_frame.text = "\n".join(paragraphs)
    with atomic_write(file) as temp_file:
        deck.save(str(temp_file))
    return file


def _fill_slide(shapes: Any, slide: Slide, images: Iterator[bytes]) -> None:
    """Add a slide's content, from top to bottom.

    The headline and the sentence below it (`lead`) come first. Next are the diagrams, code or text (`visuals`), and
    then the possible answers to a question (`choices`). `images` supplies the PNG for each diagram or chart, in order.
    """
    if slide.kind == "title":
        _move(shapes.title, (_LEFT, 150, _WIDTH, 170))
        _set_text(shapes.title, [slide.headline], 60, bold=True)
        _set_text(shapes.add_textbox(*_to_emu((_LEFT, 330, _WIDTH, 280))), [slide.lead], 28, color="muted")
        return
    _set_text(shapes.title, [slide.headline], 40 if len(slide.headline) < 55 else 32, bold=True)
    top, bottom = 132.0, float(_BOTTOM)
    if slide.lead:
        height = 28 * math.ceil(len(slide.lead) / 105) + 8
        _set_text(
            shapes.add_textbox(*_to_emu((_LEFT, top - 8, _WIDTH, height))), [slide.lead], 22, color="muted"
        )
        top += height
    if slide.choices:
        height = 104 if slide.visuals else 200
        bottom = bottom - height if slide.visuals else (top + bottom - height) / 2
        for index, box in enumerate(_columns(len(slide.choices), bottom, height)):
            correct = index == slide.correct
            shape = _add_panel(
                shapes, box, "free-soft" if correct else "ground", "free" if correct else "control"
            )
            label = f"**{'✓' if correct else ascii_uppercase[index % 26]}**  {slide.choices[index]}"
            _set_text(shape, [label], 26 if max(map(len, slide.choices)) < 28 else 19)
        bottom -= _GAP
    for visual, box in zip(slide.visuals, _columns(len(slide.visuals), top, bottom - top), strict=True):
        if isinstance(visual, Listing):
            _add_listing(shapes, visual, box)
        elif isinstance(visual, Prose):
            _add_prose(shapes, visual.html, box)
        else:
            _add_picture(shapes, next(images), box)


def _to_emu(box: Box) -> list[Emu]:
    """Convert pixels to English Metric Units, PowerPoint's unit of length."""
    return [Emu(round(value * _EMU_PER_PIXEL)) for value in box]


def _move(shape: Any, box: Box) -> None:
    shape.left, shape.top, shape.width, shape.height = _to_emu(box)


def _color(name: str) -> Any:
    return RGBColor.from_string(COLORS[name][0][1:])  # type: ignore[no-untyped-call]


def _columns(count: int, top: float, height: float) -> list[Box]:
    """Divide the slide's width into `count` equal boxes."""
    step = (_WIDTH + _GAP) / max(count, 1)
    return [(_LEFT + index * step, top, step - _GAP, height) for index in range(count)]


def _add_panel(shapes: Any, box: Box, fill: str, outline: str) -> Any:
    shape = shapes.add_shape(MSO_SHAPE.ROUNDED_RECTANGLE, *_to_emu(box))
    shape.adjustments[0] = 12 / min(box[2:])
    shape.shadow.inherit = False
    shape.fill.solid()
    shape.fill.fore_color.rgb, shape.line.color.rgb = _color(fill), _color(outline)
    return shape


def _new_paragraphs(shape: Any, count: int) -> list[Any]:
    frame = shape.text_frame
    frame.word_wrap, frame.vertical_anchor = True, MSO_ANCHOR.MIDDLE
    paragraphs = [frame.paragraphs[0], *(frame.add_paragraph() for _ in range(count - 1))]
    for paragraph in paragraphs:
        paragraph.alignment = PP_ALIGN.LEFT
    return paragraphs[:count]


def _add_run(paragraph: Any, text: str, size: float, color: str, *, bold: bool, mono: bool) -> None:
    """Add text to a paragraph. A *run* is PowerPoint's term for a piece of text that has a single style."""
    run = paragraph.add_run()
    run.text = text
    run.font.size, run.font.bold, run.font.color.rgb = (
        Pt(max(size * _POINTS_PER_PIXEL, 1)),
        bold,
        _color(color),
    )
    if mono:
        run.font.name = _MONOSPACE_FONT


def _set_text(
    shape: Any, texts: Sequence[str], size: float, *, color: str = "ink", bold: bool = False
) -> None:
    for paragraph, text in zip(_new_paragraphs(shape, len(texts)), texts, strict=True):
        paragraph.space_after = Pt(size / 2 if len(texts) > 1 else 0)
        for piece, is_bold, is_code in split_spans(text, bold):
            _add_run(paragraph, piece, size, color, bold=is_bold, mono=is_code)


def _add_picture(shapes: Any, image: bytes, box: Box) -> None:
    left, top, max_width, height = box
    picture = shapes.add_picture(BytesIO(image), 0, 0)
    size = picture.image.size
    scale = min(max_width / size[0], height / size[1], 1)
    scaled_width, scaled_height = size[0] * scale, size[1] * scale
    _move(
        picture,
        (
            left + (max_width - scaled_width) / 2,
            top + (height - scaled_height) / 2,
            scaled_width,
            scaled_height,
        ),
    )


def _add_listing(shapes: Any, listing: Listing, box: Box) -> None:
    lines = [(line.text, line.role) for line in listing.lines] + [("(excerpt)", "gap")] * listing.excerpt

    def fits(size: int) -> bool:
        # A character is about 0.61 times as wide as the font size, and a row is 1.22 times as tall.
        columns = (box[2] - 30) / (0.61 * size)
        rows = sum(max(math.ceil(len(text) / columns), 1) for text, _ in lines)
        return rows * 1.22 * size <= box[3] - 20 and (rows == len(lines) or size <= 18)

    size = next((size for size in range(28, 6, -1) if fits(size)), 6)
    paragraphs = _new_paragraphs(_add_panel(shapes, box, "panel", "line"), len(lines))
    for paragraph, (text, role) in zip(paragraphs, lines, strict=True):
        color = {"marked": "accent", "gap": "muted"}.get(role, "ink")
        _add_run(paragraph, text or " ", size, color, bold=role in ("marked", "command"), mono=True)


def _paragraphs(html: str) -> list[str]:
    """Return the text of some HTML, one paragraph or list item at a time."""
    text = re.sub(r"<(style|script)\b.*?</\1>", "", html, flags=re.S).replace("<li>", "• ")
    return [line.strip() for line in unescape(re.sub(r"<[^>]+>", "", text)).splitlines() if line.strip()]


def _add_prose(shapes: Any, html: str, box: Box) -> None:
    """Add HTML content to a slide.

    If the HTML has an image, only that image is added. Failing that, if the HTML has a table, only that table is
    added. Any other HTML is added as text.
    """
    if image := re.search(r'src="data:image/(png|jpeg|svg\+xml);base64,([^"]+)"', html):
        content = base64.b64decode(image[2])
        _add_picture(shapes, render([content.decode()], "png")[0] if "svg" in image[1] else content, box)
        return
    rows = [re.findall(r"<t[hd]\b[^>]*>(.*?)</t[hd]>", row, re.S) for row in html.split("</tr>")[:-1]]
    if not rows:
        texts = _paragraphs(re.sub(r"</?code>", "`", html))
        size = 28 if len(strip_markup("".join(texts))) < 650 else 24
        _set_text(shapes.add_textbox(*_to_emu(box)), texts, size)
        return
    table = shapes.add_table(len(rows), max(map(len, rows)), *_to_emu(box)).table
    for row, cells in enumerate(rows):
        for column, text in enumerate(cells):
            color = "ink" if row else "on-accent"
            _set_text(table.cell(row, column), [" ".join(_paragraphs(text))], 22, color=color, bold=not row)
