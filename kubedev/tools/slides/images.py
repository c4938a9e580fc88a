"""Save a lab's diagrams as SVG or PNG files. A browser draws the PNGs and the plotly charts."""

import base64
import json
import re
from collections.abc import Iterator, Sequence
from html import unescape
from pathlib import Path
from typing import Literal
from urllib.parse import unquote

from nbformat import NotebookNode

from kubedev.lab.slide_capture import VISUAL_MIME
from kubedev.tools.notebooks import atomic_write
from kubedev.tools.slides.deck import CHART_MIME, script_tag
from kubedev.tools.slides.handout import run_browser
from kubedev.tools.slides.visuals import Chart, Figure
from kubedev.views.drawing.colors import resolve_colors
from kubedev.views.svg_style import style_sheet
from kubedev.wire.temp_dirs import temp_folder

__all__ = ["Format", "bare_svg", "render", "save_figures"]

Format = Literal["svg", "png"]

_SCRIPT = Path(__file__).with_name("reveal") / "images.js"


def save_figures(cells: Sequence[NotebookNode], folder: Path, image_format: Format = "svg") -> list[Path]:
    """Write an image of every diagram to `folder`, and return the files. The cells must have been run.

    A diagram that the reader steps through gets one image for each step.
    """
    pictures_by_name: dict[str, str | Chart] = {}
    for index, cell in enumerate(cells):
        stem = re.sub(r"[^\w-]", "-", cell.get("id", f"cell-{index + 1}"))
        pictures = list(_pictures(cell))
        pictures_by_name |= {
            f"{stem}-{n}" if len(pictures) > 1 else stem: picture for n, picture in enumerate(pictures, 1)
        }
    files = [folder / f"{name}.{image_format}" for name in pictures_by_name]
    out = next(path for path in (folder, *folder.absolute().parents) if path.is_dir())
    for file, content in zip(files, render(list(pictures_by_name.values()), image_format, out), strict=True):
        folder.mkdir(parents=True, exist_ok=True)
        with atomic_write(file) as temp_file:
            temp_file.write_bytes(content)
    return files


def _pictures(cell: NotebookNode) -> Iterator[str | Chart]:
    """Yield a cell's charts, and the SVG text of each step of its diagrams and questions."""
    for output in cell.get("outputs", []):
        data = output.get("data", {})
        if CHART_MIME in data:
            yield Chart(data[CHART_MIME])
        for part in ("steps", "data", "after"):
            yield from (
                item["file"] for item in data.get(VISUAL_MIME, {}).get(part, []) if not isinstance(item, str)
            )


def bare_svg(figure: Figure, size: tuple[float, float] | None = None) -> str:
    """Return a figure as an SVG file in the light theme, without its title and caption.

    With a `size` in pixels, it's ready to become an image on a slide, so it gets a white background.
    """
    opening_tag, _, content = figure.svg.partition(">")
    box = re.search(r'viewBox="(\S+ \S+ (\S+) (\S+))"', opening_tag)
    width, height = size or (box.group(2, 3) if box else ("100%", "100%"))
    view_box = f' viewBox="{box[1]}"' if box else ""
    attributes = f'xmlns="http://www.w3.org/2000/svg"{view_box} width="{width}" height="{height}"'
    if size:
        attributes += ' text-rendering="geometricPrecision" style="background:#fff"'
    if 'class="kd"' in opening_tag:  # an interactive diagram gets its styles from CSS classes
        sheet = style_sheet("light").replace(".kd text{", ".kd text:where(:not([fill])){")
        return resolve_colors(f'<svg class="kd" {attributes}><style>{sheet}</style>{content}', "light")
    return resolve_colors(f"<svg {attributes}>{content}", "light")


def render(pictures: Sequence[str | Chart], image_format: Format, out: Path | None = None) -> list[bytes]:
    """Convert SVG text and charts to images, and return each image's bytes.

    The browser is started at most once. Raises RuntimeError if it fails. Its page is written to a temporary folder in
    `out`, or in TMPDIR by default.
    """
    jobs = [picture.figure if isinstance(picture, Chart) else picture for picture in pictures]
    has_charts = any(isinstance(picture, Chart) for picture in pictures)
    if not jobs or (image_format == "svg" and not has_charts):
        return [str(job).encode() for job in jobs]
    scripts = [f"const [JOBS, FORMAT] = {json.dumps([jobs, image_format])};".replace("<", "\\u003c")]
    if has_charts:
        from plotly.offline import get_plotlyjs

        scripts.append(get_plotlyjs())
    scripts.append(_SCRIPT.read_text("utf-8"))
    with temp_folder(out) as folder:
        page = Path(folder) / "images.html"
        page.write_text(
            f'<!DOCTYPE html><meta charset="utf-8"><body>{"".join(map(script_tag, scripts))}', "utf-8"
        )
        document = run_browser("--dump-dom", page.as_uri())
    urls = re.findall(r"<output>data:image/([^,<]+),([^<]*)</output>", document)
    if len(urls) != len(jobs):
        raise RuntimeError(f"the browser drew only {len(urls)} of {len(jobs)} images")
    return [
        base64.b64decode(url) if "base64" in kind else unquote(unescape(url)).encode() for kind, url in urls
    ]
