"""Have a browser lay out a talk, and report the result. `reveal/inspect.js` writes the report."""

import json
import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from html import unescape
from pathlib import Path
from typing import Any

from kubedev.tools.notebooks import atomic_write
from kubedev.tools.slides.handout import run_browser
from kubedev.tools.slides.talk_html import talk_html
from kubedev.tools.slides.visuals import Slide
from kubedev.wire.temp_dirs import temp_folder

_SHEET_WIDTH, _SHEET_COLUMNS = 1920, 4
_TOOLBARS = 150  # Even a headless browser takes the height of its toolbars out of the window.
_SLIDES_PER_PLANNED_SLIDE = 1.15  # The browser splits some slides, so the contact sheet needs spare room.


@dataclass(frozen=True)
class Inspection:
    """A talk as the browser laid it out.

    Attributes:
        problems: A sentence about each thing that is too small to read, cropped or overlapping.
        splits: A sentence about each slide that didn't fit, and became several with one headline.
        weaknesses: A sentence about each slide that is readable but weak, such as a bare paragraph.
        slides: For each slide, its `notes`, its `blocks`, and whether it `isTitle` and `showsLatex`. A block is a
            picture, a table or a box of text, and its `box` is the left, top, width and height in pixels.
    """

    problems: list[str]
    splits: list[str]
    weaknesses: list[str]
    slides: list[dict[str, Any]]


def inspect_talk(
    slides: Sequence[Slide],
    *,
    notes: bool = True,
    footer: str = "",
    sheet: Path | None = None,
    editable: bool = False,
    out: Path | None = None,
) -> Inspection:
    """Lay out a talk. If `sheet` is given, write a PNG of all slides there. Raises RuntimeError on failure.

    If `editable` is true, a formula in a line of text is laid out as LaTeX, because a text box can't hold a picture.
    The browser's page is written to a temporary folder in `out`, or in TMPDIR by default.
    """
    rows = math.ceil(len(slides) * _SLIDES_PER_PLANNED_SLIDE / _SHEET_COLUMNS)
    with temp_folder(out) as folder:
        page, image = Path(folder) / "talk.html", Path(folder) / "sheet.png"
        html = talk_html(slides, notes=notes, footer=footer, then=("check.js", "inspect.js"))
        page.write_text(html, "utf-8", errors="replace")
        size = f"--window-size={_SHEET_WIDTH},{rows * _SHEET_WIDTH // _SHEET_COLUMNS * 9 // 16 + _TOOLBARS}"
        url = f"{page.as_uri()}?editable" if editable else page.as_uri()
        flags = [size, "--dump-dom"]
        if sheet:
            flags.append(f"--screenshot={image}")
        document = run_browser(*flags, url)
        report = re.search(r'<output hidden="">(\{.*?\})</output>', document, re.S)
        if not report:
            raise RuntimeError("the browser didn't finish laying out the slides")
        if sheet:
            with atomic_write(sheet) as temp_file:
                temp_file.write_bytes(image.read_bytes())
    return Inspection(**json.loads(unescape(report[1])))
