"""Write a talk as a PowerPoint file. Diagrams are images, and everything else is editable text.

A browser lays out the HTML deck first, and every picture, table and box of text is copied from there. So both decks
have the same slides, with the same content in the same places.
"""

import base64
from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from io import BytesIO
from pathlib import Path
from typing import Any

from pptx.dml.color import RGBColor
from pptx.enum.shapes import MSO_SHAPE, PP_PLACEHOLDER
from pptx.enum.text import MSO_ANCHOR, MSO_AUTO_SIZE, PP_ALIGN
from pptx.oxml.ns import qn
from pptx.util import Emu

from kubedev.tools.notebooks import atomic_write
from kubedev.tools.slides._inspection import inspect_talk
from kubedev.tools.slides._pictures import Warn
from kubedev.tools.slides._powerpoint_template import emu, list_notes_master, new_presentation
from kubedev.tools.slides.images import bare_svg, render
from kubedev.tools.slides.visuals import Chart, Figure, Slide
from kubedev.views.drawing.markup import strip_markup

__all__ = ["write_pptx"]

Box = tuple[float, float, float, float]
"""Left, top, width and height, in the pixels of a 1280 by 720 slide."""

_Block = Mapping[str, Any]

_TITLE_LAYOUT, _TITLE_ONLY_LAYOUT = 0, 5  # Their indexes in python-pptx's default template.
_MONOSPACE_FONT = "Consolas"
_ALIGNMENTS = {"center": PP_ALIGN.CENTER, "right": PP_ALIGN.RIGHT}
_MAX_LABEL_WIDTH = 100
_HEADLINE_SCALE = 0.89  # In a wider font than the browser's, a headline would wrap and run into the visual.


def write_pptx(
    slides: Sequence[Slide],
    file: Path,
    *,
    notes: bool = True,
    footer: str = "",
    warn: Warn = lambda problem: None,
) -> Path:
    """Write the slides to `file`, and return `file`. Raises RuntimeError if the browser can't draw them."""
    pages = inspect_talk(slides, notes=notes, footer=footer, editable=True, out=file.parent).slides
    if numbers := [str(number) for number, page in enumerate(pages, 1) if page["showsLatex"]]:
        noun = "slides" if len(numbers) > 1 else "slide"
        warn(
            f"in PowerPoint, a formula in a line of text or a table stays LaTeX ({noun} "
            f"{', '.join(numbers)}). To get a picture, put it on a line of its own as $$...$$"
        )
    drawings = [drawing for page in pages for block in page["blocks"] if (drawing := _drawing(block))]
    images = iter(render(drawings, "png", file.parent))
    title = next((strip_markup(slide.headline) for slide in slides if slide.kind == "title"), file.stem)
    deck = new_presentation(title, footer)
    for number, page in enumerate(pages, 1):
        slide = deck.slides.add_slide(
            deck.slide_layouts[_TITLE_LAYOUT if page["isTitle"] else _TITLE_ONLY_LAYOUT]
        )
        for block in page["blocks"]:
            _add_block(slide, block, images)
        for unused in [shape for shape in slide.placeholders if not shape.text]:
            slide.shapes.element.remove(unused.element)
        _copy_placeholder(slide, PP_PLACEHOLDER.SLIDE_NUMBER).element.xpath(".//a:fld/a:t")[0].text = str(
            number
        )
        if page["notes"]:
            slide.notes_slide.notes_text_frame.text = "\n".join(page["notes"])
    if any(page["notes"] for page in pages):
        list_notes_master(deck)
    with atomic_write(file) as temp_file:
        deck.save(str(temp_file))
    return file


def _copy_placeholder(slide: Any, kind: PP_PLACEHOLDER) -> Any:
    """Give a slide its layout's footer or number, which python-pptx leaves out."""
    original = next(
        shape for shape in slide.slide_layout.placeholders if shape.placeholder_format.type == kind
    )
    copy = deepcopy(original.element)
    copy.nvSpPr.cNvPr.id = max(shape.shape_id for shape in slide.shapes) + 1 if len(slide.shapes) else 2
    slide.shapes.element.append(copy)
    return slide.shapes[len(slide.shapes) - 1]


def _color(code: str) -> Any:
    return RGBColor.from_string(code)  # type: ignore[no-untyped-call]


def _drawing(block: _Block) -> str | Chart | None:
    """Return a block's SVG text or chart, if the browser has to turn it into an image."""
    width, height = block["box"][2:]
    if "chart" in block:
        return Chart({**block["chart"], "size": {"width": width, "height": height}})
    if "svg" in block:
        return bare_svg(Figure("", "", block["svg"], ""), (width, height))
    return None


def _add_block(slide: Any, block: _Block, images: Iterator[bytes]) -> None:
    box, shapes = [emu(value) for value in block["box"]], slide.shapes
    if "rows" in block:
        _fill_table(shapes.add_table(len(block["rows"]), max(map(len, block["rows"])), *box).table, block)
    elif "paragraphs" in block:
        _add_text(slide, block, box)
    else:
        image = next(images) if _drawing(block) else base64.b64decode(block["url"].partition(",")[2])
        picture = shapes.add_picture(BytesIO(image), *box)
        picture.element.nvPicPr.cNvPr.set("descr", block.get("alt") or "")


def _add_text(slide: Any, block: _Block, box: Sequence[Emu]) -> None:
    shapes = slide.shapes
    if block.get("title") or block.get("footer"):
        shape = shapes.title if block["title"] else _copy_placeholder(slide, PP_PLACEHOLDER.FOOTER)
        shape.left, shape.top, shape.width, shape.height = box
        shape.text_frame.clear()
    elif block.get("fill") or block.get("outline"):
        shape = _add_panel(shapes, block, box)
    else:
        shape = shapes.add_textbox(*box)
    frame, paragraphs = shape.text_frame, block["paragraphs"]
    # A short label must not wrap just because PowerPoint's font is a little wider.
    frame.word_wrap = block["box"][2] > _MAX_LABEL_WIDTH
    frame.auto_size = MSO_AUTO_SIZE.TEXT_TO_FIT_SHAPE if block.get("title") else MSO_AUTO_SIZE.NONE
    frame.vertical_anchor = MSO_ANCHOR.MIDDLE if block.get("middle") else MSO_ANCHOR.TOP
    frame.margin_left, frame.margin_top = map(emu, block.get("inset", (0, 0)))
    frame.margin_right = frame.margin_bottom = 0
    _write(frame, paragraphs, PP_ALIGN.CENTER if block.get("round") else PP_ALIGN.LEFT)
    if block.get("title"):
        for run in frame.paragraphs[0].runs:
            run.font.size = Emu(round(run.font.size * _HEADLINE_SCALE))


def _add_panel(shapes: Any, block: _Block, box: Sequence[Emu]) -> Any:
    shape = shapes.add_shape(MSO_SHAPE.OVAL if block.get("round") else MSO_SHAPE.ROUNDED_RECTANGLE, *box)
    if not block.get("round"):
        shape.adjustments[0] = 12 / min(block["box"][2:])
    shape.element.remove(shape.element.find(qn("p:style")))  # It would add a shadow and a blue outline.
    shape.fill.solid()
    shape.fill.fore_color.rgb = _color(block.get("fill") or "ffffff")
    if block.get("outline"):
        shape.line.color.rgb, shape.line.width = _color(block["outline"]), emu(2)
    return shape


def _fill_table(table: Any, block: _Block) -> None:
    table.first_row = (
        False  # The header keeps its own color, which wouldn't be readable on the template's blue.
    )
    for column, width in zip(table.columns, block["widths"], strict=False):
        column.width = emu(width)
    for row, paragraphs, height in zip(table.rows, block["rows"], block["heights"], strict=True):
        row.height = emu(height)
        for cell, paragraph in zip(row.cells, paragraphs, strict=False):
            cell.vertical_anchor = MSO_ANCHOR.MIDDLE
            alignment = _ALIGNMENTS.get(paragraph["align"], PP_ALIGN.LEFT)
            cell.margin_top = cell.margin_bottom = 0
            cell.margin_right = 0 if alignment == PP_ALIGN.LEFT else cell.margin_left
            _write(cell.text_frame, [paragraph], alignment)


def _write(frame: Any, paragraphs: Sequence[_Block], alignment: PP_ALIGN) -> None:
    for index, source in enumerate(paragraphs):
        paragraph = frame.add_paragraph() if index else frame.paragraphs[0]
        paragraph.alignment, paragraph.line_spacing = alignment, emu(source["lineHeight"])
        paragraph.space_after = emu(source["spaceAfter"])
        settings = paragraph._p.get_or_add_pPr()
        paragraph.level = min(source["level"], 8)
        settings.set("marL", str(emu(source["hanging"] * (source["level"] + 1))))
        settings.set("indent", str(-emu(source["hanging"])))
        if marker := source["marker"]:
            if isinstance(marker, str):
                settings.append(settings.makeelement(qn("a:buChar"), char=marker))
            else:
                settings.append(
                    settings.makeelement(qn("a:buAutoNum"), type="arabicPeriod", startAt=str(marker))
                )
        for run in source["runs"]:
            _add_run(paragraph, run)


def _add_run(paragraph: Any, source: _Block) -> None:
    """Add text to a paragraph. A *run* is PowerPoint's term for a piece of text that has a single style."""
    for index, line in enumerate(source["text"].split("\n")):
        if index:
            paragraph.add_line_break()
        if not line:
            continue
        run = paragraph.add_run()
        run.text, font = line, run.font
        font.size, font.bold, font.italic = emu(source["size"]), source["bold"], source["italic"]
        font.color.rgb = _color(source["color"] or "000000")
        if source["highlight"]:
            settings = run._r.get_or_add_rPr()
            settings.append(highlight := settings.makeelement(qn("a:highlight")))
            highlight.append(settings.makeelement(qn("a:srgbClr"), val=source["highlight"]))
        if source["mono"]:  # Other text has the theme's font.
            font.name = _MONOSPACE_FONT
        if source.get("link"):
            run.hyperlink.address = source["link"]
