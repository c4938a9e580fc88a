"""Render the slides of a talk as a single HTML page.

`talk.py` decides what goes on each slide. In the browser, `reveal/talk.js` fits it on the slide or splits it.
"""

import json
import re
from collections.abc import Sequence
from html import escape
from string import ascii_uppercase

from kubedev.tools.slides._formulas import with_formulas
from kubedev.tools.slides.deck import chart_script, highlighted, markdown_html, page_html
from kubedev.tools.slides.visuals import Chart, Figure, Line, Listing, Slide, Visual
from kubedev.views.drawing.markup import inline_html, strip_markup
from kubedev.views.texts import ui_text

__all__ = ["talk_html"]

_TICK = '<b class="tick">✓</b>'


def talk_html(
    slides: Sequence[Slide],
    minutes: int = 0,
    *,
    notes: bool = True,
    footer: str = "",
    then: Sequence[str] = ("show.js",),
) -> str:
    """Return the HTML page of a talk. `minutes` is the planned duration, for the timer in the speaker view.

    `footer` goes at the bottom of every slide. See `page_html` for `then`.
    """
    sections = "".join(_slide_html(slide, footer, notes=notes) for slide in slides)
    title = next((strip_markup(slide.headline) for slide in slides if slide.kind == "title"), "kubedev")
    return page_html(title, f"<section>{sections}</section>", minutes, talk=True, then=then)


def _slide_html(slide: Slide, footer: str, *, notes: bool) -> str:
    tag = "h1" if slide.kind == "title" else "h2"
    html = f"<{tag}>{with_formulas(slide.headline, inline_html)}</{tag}>"
    if slide.lead:
        paragraphs = (with_formulas(text, inline_html) for text in slide.lead.split("\n\n"))
        html += f'<p class="lead">{"<br>".join(paragraphs)}</p>'
    if slide.link:
        html += f'<p class="link"><a href="{escape(slide.link)}">{escape(slide.link)}</a></p>'
    visuals = "".join(map(_visual_html, slide.visuals))
    body = f'<div class="visuals">{visuals}</div>' if visuals else ""
    if slide.choices:
        choices = "".join(
            _choice_html(index, label, is_correct=index == slide.correct)
            for index, label in enumerate(slide.choices)
        )
        body += f'<div class="choices">{choices}</div>'
    if body:
        html += f'<div class="body">{body}</div>'
    if slide.step:
        html += f'<footer class="step">{escape(slide.step)}</footer>'
    if slide.version:
        html += f'<footer class="version">{escape(ui_text("slides.version", version=slide.version))}</footer>'
    if footer:
        html += f"<footer>{escape(footer)}</footer>"
    if notes:  # Even without any text, because the browser adds a drawing's asides.
        html += f'<aside class="notes">{"".join(map(markdown_html, slide.notes))}</aside>'
    later_headlines = json.dumps([with_formulas(headline, inline_html) for headline in slide.later_headlines])
    data = f'data-cell="{escape(slide.cell)}" data-later-headlines="{escape(later_headlines)}"'
    return f'<section class="page talk {slide.kind}-slide" {data}>{html}</section>'


def _choice_html(index: int, label: str, *, is_correct: bool) -> str:
    content = f"<i>{ascii_uppercase[index % 26]}</i><span>{inline_html(label)}</span>"
    if is_correct:
        return f'<div class="choice correct">{content}{_TICK}</div>'
    return f'<div class="choice">{content}</div>'


def _visual_html(visual: Visual) -> str:
    if isinstance(visual, Figure):
        return f'<div class="figure">{visual.svg}</div>'
    if isinstance(visual, Chart):
        return f'<div class="block chart">{chart_script(visual.figure)}</div>'
    if isinstance(visual, Listing):
        return _listing_html(visual)
    return f'<div class="prose">{visual.html}</div>'


def _with_marks(text: str, phrases: Sequence[str]) -> str:
    """Return a line as HTML, with the phrases highlighted."""
    pieces = re.split(f"({'|'.join(map(re.escape, phrases))})", text) if phrases else [text]
    return "".join(
        f"<mark>{escape(piece)}</mark>" if n % 2 else escape(piece) for n, piece in enumerate(pieces)
    )


def _hanging_indent(line: Line, listing: Listing) -> int:
    """Return the column at which a line continues if it wraps. A message in a table stays in its own column."""
    is_output = listing.language == "terminal" and line.role != "command"
    if is_output and (columns := re.match(r".{0,40}\S {2,}(?=\S)", line.text)):
        return columns.end()
    return len(line.text) - len(line.text.lstrip()) + 4


def _listing_html(listing: Listing) -> str:
    texts = [_with_marks(line.text, listing.phrases) for line in listing.lines]
    if listing.language in ("python", "yaml"):
        source = "\n".join(line.text for line in listing.lines)
        html = highlighted(source, listing.language)
        texts = html.partition("<pre>")[2].rpartition("</pre>")[0].split("\n")
    lines = "".join(
        f'<span class="line {line.role}" style="--indent:{_hanging_indent(line, listing)}ch">{text or " "}</span>'
        for line, text in zip(listing.lines, texts, strict=False)
    )
    note = "<small>excerpt</small>" if listing.excerpt else ""
    return f'<div class="listing {listing.language}"><pre>{lines}</pre>{note}</div>'
