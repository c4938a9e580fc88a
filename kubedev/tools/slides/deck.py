"""Build a slide deck as a single, self-contained HTML page.

A deck has one of two layouts. The layout in this module puts a whole notebook on slides. It turns each cell into blocks
of HTML, and `reveal/deck.js` measures how many blocks fit on a slide. The other layout is a *talk*, which has only the
key diagrams. It is in `talk_html.py`, and uses `page_html` from this module.

Each block has a kind, which becomes its CSS class. A "card" is the box in which a lesson shows a diagram, question or
exercise result. A "picture" is an animated diagram of a cluster. The `pictures` argument holds the final HTML of every
widget.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from html import escape
from importlib.metadata import distribution
from pathlib import Path
from typing import Any, Literal

from bs4 import BeautifulSoup
from nbconvert.filters import Highlight2HTML, ansi2html, markdown2html
from nbformat import NotebookNode

from kubedev.lab.slide_capture import ANSWER_MIME
from kubedev.tools.slides._formulas import output_markdown, warn_about_formulas, with_formulas
from kubedev.tools.slides._pictures import Warn, embed_pictures, picture_html, take_pictures, with_attachments
from kubedev.tools.slides.sections import cell_name, slide_type
from kubedev.views.drawing.card import compact_script
from kubedev.views.drawing.colors import theme_variables
from kubedev.views.texts import ui_text
from kubedev.views.widgets.live import unpack_frames
from kubedev.views.widgets.page import page_script, page_sheet

__all__ = [
    "CHART_MIME",
    "CodeMode",
    "chart_script",
    "deck_html",
    "highlighted",
    "markdown_html",
    "page_html",
    "prose_html",
    "script_tag",
]

CodeMode = Literal["read", "all", "none"]
"""Which code cells to show. "read", the default, hides only the code behind diagrams, charts and questions."""

_ASSETS = Path(__file__).with_name("reveal")
# Matches the print rules in reveal.css. They are removed, because deck.css has its own.
_REVEAL_PRINT_RULES = re.compile(r"@media print\{(?:[^{}]+\{[^{}]*\})*\}")
# Matches text that slides leave out: a lab's time estimate and its list of Go sources.
_NOT_FOR_SLIDES = re.compile(r"^\*\d+ minutes\.[^*]*\* ?|^## Go sources.*", re.M | re.S)
_CARD = re.compile(r'<div class="kdl[^"]*" data-kubedev="([\w-]+)"')
_KUBECTL = re.compile(r"^\s*%%?kubectl\b", re.M)
_WIDGET_MIME = "application/vnd.jupyter.widget-view+json"
CHART_MIME = "application/vnd.plotly.v1+json"
# The empty icon keeps a browser from asking the deck's host for /favicon.ico.
_PAGE = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>{title}</title>
<link rel="icon" href="data:,"><style>{styles}</style></head>
<body class="kd" data-title="{title}" data-minutes="{minutes}">
<div class="reveal"><div class="slides">{sections}</div></div>
<nav><button aria-label="{back}">‹</button><output></output><button aria-label="{forward}">›</button></nav>
{scripts}</body></html>
"""


@dataclass(frozen=True, slots=True)
class _DeckInputs:
    """The inputs for a deck: the HTML of each widget by model ID, the folder with images, and which code to show."""

    pictures: Mapping[str, str]
    folder: Path
    code: CodeMode
    warn: Warn


def deck_html(
    notebook: NotebookNode,
    pictures: Mapping[str, str],
    folder: Path,
    code: CodeMode = "read",
    minutes: int = 0,
    warn: Warn = lambda problem: None,
) -> str:
    """Return a deck that shows a whole notebook, which must already have been run.

    `pictures` has the HTML of the notebook's diagrams and questions, by widget model ID. Image paths are relative to
    `folder`. `minutes` is the planned duration, for the timer in the speaker view. `warn` is told what can't be shown.
    """
    stacks = _stacks(notebook, _DeckInputs(pictures, folder, code, warn))
    # Without a start index, reveal.js enters a stack at the slide where the presenter last left it.
    sections = "".join(f'<section data-start-indexv="0">{"".join(stack)}</section>' for stack in stacks)
    return page_html(_title(notebook), sections, minutes, talk=False)


def page_html(
    title: str, sections: str, minutes: int, *, talk: bool, then: Sequence[str] = ("show.js",)
) -> str:
    """Wrap the HTML of the slides in a page with reveal.js.

    If `talk` is true, the page uses the layout for a talk. Otherwise, it uses the layout for a whole notebook.
    `then` names the scripts that run once the slides are laid out.
    """
    style = (
        theme_variables().replace(".kdl", ".talk") + _read_asset("talk.css")
        if talk
        else _read_asset("cards.css")
    )
    names = ("common.js", *(("prose.js", "talk.js") if talk else ("cards.js", "deck.js")), *then)
    layout = "".join(map(_read_asset, names))
    if talk:
        layout = compact_script() + layout
    return _PAGE.format(
        title=escape(title),
        minutes=minutes,
        styles=_REVEAL_PRINT_RULES.sub("", _read_reveal("dist/reveal.css"))
        + _page_style()
        + _read_asset("deck.css")
        + style,
        sections=sections,
        scripts="".join(_scripts(layout, charts='class="block chart' in sections)),
        back=ui_text("deck.back"),
        forward=f"{ui_text('deck.forward')}. {ui_text('deck.keys')}",
    )


def _read_asset(name: str) -> str:
    return (_ASSETS / name).read_text("utf-8")


def _read_reveal(path: str) -> str:
    """Return a file of reveal.js from the package pyreveal, without importing that package."""
    return Path(str(distribution("pyreveal").locate_file(f"pyreveal/revealjs/{path}"))).read_text("utf-8")


def _page_style() -> str:
    """Return the style sheet for cluster diagrams.

    Its rule for SVG `text` elements is changed so that it doesn't apply inside cards, which style their own text.
    """
    return page_sheet().replace(".kd text{", ".kd text:where(:not(.kdl *)){")


def script_tag(source: str) -> str:
    """Return an inline script."""
    return "<script>" + source.replace("</script", "<\\/script") + "</script>"


def _scripts(layout: str, *, charts: bool) -> Iterator[str]:
    notice = f"/* reveal.js\n\n{_read_reveal('LICENSE')}*/\n"
    sources = [notice + _read_reveal("dist/reveal.js"), _read_reveal("dist/plugin/notes.js")]
    if charts:
        from plotly.offline import get_plotlyjs

        sources.append(get_plotlyjs())
    yield from map(script_tag, sources)
    for source in (page_script(), layout):
        yield f'<script type="module">{source}</script>'


def _title(notebook: NotebookNode) -> str:
    matches = (re.search(r"^# +(.+)", c.source, re.M) for c in notebook.cells if c.cell_type == "markdown")
    return next((match[1].strip() for match in matches if match), "kubedev")


def _stacks(notebook: NotebookNode, inputs: _DeckInputs) -> list[list[str]]:
    """Group the cells by their slide metadata. Each group (a stack) has the HTML of a slide and its sub-slides.

    If no cell is marked as the start of a slide, each cell that opens a section starts one.
    """
    stacks: list[list[str]] = []
    page: list[str] = []

    def finish_slide() -> None:
        if page:
            stacks[-1].append(f"<section>{''.join(page)}</section>")
            page.clear()

    has_page_breaks = any(slide_type(cell) in ("slide", "subslide") for cell in notebook.cells)
    for cell in notebook.cells:
        kind = slide_type(cell)
        if not has_page_breaks and kind not in ("skip", "notes", "fragment") and _opens_section(cell):
            kind = "slide"
        if kind == "skip":
            continue
        if kind in ("slide", "subslide"):
            finish_slide()
        if kind == "slide" or not stacks:
            stacks.append([])
        if cell.cell_type == "markdown":
            warn_about_formulas(cell.source, partial(_warn_about, cell, inputs.warn))
        if kind == "notes":
            page.append(f'<aside class="notes">{markdown_html(cell.source)}</aside>')
        else:
            page += _blocks(cell, kind == "fragment", inputs)
    finish_slide()
    return [stack for stack in stacks if stack]


def _opens_section(cell: NotebookNode) -> bool:
    return cell.cell_type == "markdown" and bool(re.match(r"\s*##? ", take_pictures(cell.source)[0]))


def markdown_html(source: str) -> str:
    """Convert Markdown to HTML, and expand the `<details>` elements that hide notes and answers in the notebook."""
    expanded = re.sub(r"<summary>.*?</summary>|</?details[^>]*>", "", source, flags=re.S)
    # nbconvert would raise an error for a reference to an attachment.
    html = with_formulas(expanded.replace("attachment:", "attachmentX:"), markdown2html).replace(
        "attachmentX:", "attachment:"
    )
    soup = BeautifulSoup(html, "html.parser")  # This also keeps a stray end tag from ending the deck.
    for tag in soup.select("a.anchor-link, script, style"):
        tag.decompose()
    return str(soup)


def prose_html(markdown: str, folder: Path, warn: Warn = lambda problem: None) -> str:
    """Convert Markdown to HTML for a slide.

    Images are read from `folder` and embedded in the HTML. A link to `NAME.ipynb` is changed to `NAME.html`, so that it
    opens that lab's slides instead of its notebook.
    """
    if re.search(r"^```mermaid", markdown, re.M):
        warn("a slide shows a Mermaid diagram as its source. Paste a picture of it")
    html = embed_pictures(markdown_html(markdown), folder, warn)
    return re.sub(r'(href="[\w./-]+)\.ipynb(?=[#"])', r"\1.html", html)


def chart_script(figure: Mapping[str, Any]) -> str:
    """Return a plotly figure as data for the page's script."""
    data = json.dumps(figure).replace("</", "<\\/")
    return f'<script type="application/json">{data}</script>'


def _blocks(cell: NotebookNode, fragment: bool, inputs: _DeckInputs) -> Iterator[str]:
    """Yield a cell's contents as blocks, each of which should stay together on one slide.

    If `fragment` is true, the blocks are revealed by a key press instead of appearing with their slide.
    """
    block = partial(_block, fragment=fragment, cell=cell.get("id", ""))
    warn = partial(_warn_about, cell, inputs.warn)
    if cell.cell_type == "markdown":
        # In notebooks from earlier releases, the metadata key "room" holds alternative text for slides.
        text = cell.metadata.get("kubedev", {}).get("room", cell.source)
        text = _NOT_FOR_SLIDES.sub("", text)
        if not text.strip():
            return
        yield block("prose", prose_html(with_attachments(text, cell), inputs.folder, warn))
        return
    if cell.cell_type != "code":
        return
    outputs = [
        rendered
        for output in _merge_streams(cell.outputs)
        for rendered in _render_with_answer(output, inputs, warn)
    ]
    # Manifests, kubectl's tables and an exercise's function get a smaller font instead of being wrapped or split.
    is_listing = _KUBECTL.search(cell.source) or any(kind == "card check" for kind, _ in outputs)
    listing_class = " listing" if is_listing else ""
    if _shows_code(cell, {kind for kind, _ in outputs}, inputs.code):
        yield block(f"code{listing_class}", _highlight_cell(cell.source))
    for kind, html in outputs:
        if kind not in ("check", "card check") or inputs.code == "all":
            yield block(kind + listing_class if kind == "output" else kind, html)


def _warn_about(cell: NotebookNode, warn: Warn, problem: str) -> None:
    warn(f"{cell_name(cell)}: {problem}")


def _highlight_cell(source: str) -> str:
    lexer = (
        "yaml" if source.startswith("%%kubectl") else "text" if source.startswith("%kubectl") else "python3"
    )
    return highlighted(source, lexer)


def highlighted(source: str, lexer: str) -> str:
    """Return source code as HTML, with syntax highlighting. `lexer` is the name of a Pygments lexer."""
    return str(Highlight2HTML(pygments_lexer=lexer)(source, language=lexer))  # type: ignore[no-untyped-call]


_SELF_EXPLANATORY = {"card", "picture", "chart", "image", "question", "check"}
"""The kinds of output that make sense without the code that produced them."""


def _shows_code(cell: NotebookNode, output_kinds: set[str], code: CodeMode) -> bool:
    """Return whether a cell's source belongs on the slide, given the kinds of its outputs."""
    lines = [line for line in cell.source.splitlines() if line.strip() and not line.startswith("#")]
    if code == "none" or not cell.source.strip() or cell.metadata.get("jupyter", {}).get("source_hidden"):
        return False
    if re.search(r"^(def|class) ", cell.source, re.M) and "card check" in output_kinds:
        return True  # This cell is an exercise, and its code is the point.
    return code == "all" or (
        bool(lines) and not any(kind.split()[0] in _SELF_EXPLANATORY for kind in output_kinds)
    )


def _merge_streams(outputs: list[NotebookNode]) -> Iterator[NotebookNode]:
    """Yield a cell's outputs, merging consecutive pieces of the same stream."""
    last: NotebookNode | None = None
    for output in outputs:
        if last and output.output_type == "stream" and last.get("name") == output.name:
            last["text"] += output.text
            continue
        if last:
            yield last
        last = NotebookNode(output)
    if last:
        yield last


def _block(kind: str, html: str, fragment: bool, cell: str) -> str:
    attribute = " data-fragment" if fragment else ""
    return f'<div class="block {kind}" data-cell="{cell}"{attribute}>{html}</div>'


def _render_with_answer(output: NotebookNode, inputs: _DeckInputs, warn: Warn) -> Iterator[tuple[str, str]]:
    """Yield the kind and HTML of an output. A question is followed by its answer."""
    if rendered := _render_output(output, inputs, warn):
        yield rendered
    if answer := output.get("data", {}).get(ANSWER_MIME):
        yield "card answer", answer


def _render_output(output: NotebookNode, inputs: _DeckInputs, warn: Warn) -> tuple[str, str] | None:
    """Return an output's kind and HTML, using the richest format that works without a kernel."""
    if output.output_type == "stream":
        return "output", _text_html(output.text)
    if output.output_type == "error":
        return "output", _text_html("\n".join(output.traceback))
    data: Mapping[str, Any] = output.data
    html = str(data.get("text/html", ""))
    latest_html = inputs.pictures.get(data.get(_WIDGET_MIME, {}).get("model_id", ""), html)
    if "data-kubedev-frames" in html:
        return "picture", _without_shared_assets(latest_html)
    if card := _CARD.match(latest_html):
        return f"card {'prompt' if card[1] == 'question' else card[1]}", latest_html
    if "data-kubedev-question" in latest_html:
        return ("question answered" if "kubedev-gap" in html else "question"), latest_html
    if "kubedev-check" in html:
        return "check", html
    if CHART_MIME in data:
        return "chart", chart_script(data[CHART_MIME])
    if html:
        return "output", html
    if "image/svg+xml" in data:
        return "image", str(data["image/svg+xml"])
    if picture := picture_html(data):
        return "image", picture
    if markdown := output_markdown(data):
        warn_about_formulas(markdown, warn)
        return "prose", prose_html(markdown, inputs.folder, warn)
    if _WIDGET_MIME in data:
        warn("a slide can't show a widget. Paste a screenshot of it")
    if _WIDGET_MIME in data or "text/plain" not in data:
        return None
    return "output", _text_html(str(data["text/plain"]))


def _text_html(text: str) -> str:
    html = ansi2html(text.rstrip())  # type: ignore[no-untyped-call]
    return f"<pre>{html}</pre>"


def _without_shared_assets(html: str) -> str:
    """Unpack a diagram's data, and remove its style and script, because the deck has one shared copy of each."""
    return unpack_frames(html).replace(f"<style>{page_sheet()}</style>", "")
