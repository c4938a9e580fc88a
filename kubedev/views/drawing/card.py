"""The HTML frame (card) around a diagram, a question or any other output of a lab.

A card has the CSS class `kdl`, and the classes of the elements inside it start with `kdl-`.
"""

from functools import cache
from html import escape
from pathlib import Path

from kubedev.views.drawing.colors import theme_variables
from kubedev.views.drawing.markup import block_html, inline_html
from kubedev.views.picture import Table
from kubedev.views.style import FONT, MONO

__all__ = ["card_html", "card_style", "details_html", "heading_html", "table_html"]

# Jupyter strips styles and drawings from an untrusted notebook, such as one that was run on another machine.
# Our style sheet hides this note, so the note only appears if the styles have been stripped.
_UNTRUSTED = '<p class="kdl-untrusted"><i>Run the notebook again to see this output properly.</i></p>'

# plotly doesn't know the notebook's theme. In a dark theme, invert the lightness of its charts and keep their hues.
_DARK_CHARTS = (
    ":is([data-jp-theme-light=false],.vscode-dark) .js-plotly-plot"
    "{filter:invert(1) hue-rotate(180deg);mix-blend-mode:screen}"
    "@media (forced-colors:active){.js-plotly-plot{mix-blend-mode:normal!important}}"
)

# JupyterLab doesn't render a cell that is off screen. Chromium then gives its hidden text, such as the feedback on
# every choice, to a screen reader.
_RENDERED_CELLS = ".jp-Cell:has(.kdl,.kubedev){content-visibility:visible!important}"


@cache
def card_style() -> str:
    """Return the style sheet of every card."""
    rules = Path(__file__).with_name("card.css").read_text("utf-8").replace("\n", "")
    return (
        f".kdl{{--kd-font:{FONT};--kd-mono:{MONO}}}{theme_variables()}{rules}{_DARK_CHARTS}{_RENDERED_CELLS}"
    )


def compact_script() -> str:
    """Return the JavaScript that squeezes drawings for slides and phones."""
    return Path(__file__).with_name("compact.js").read_text("utf-8")


def card_html(kind: str, body: str, attributes: str = "") -> str:
    """Wrap HTML in a card that includes its own style sheet, so that it works on any page.

    `kind` says what the card shows, such as "question". It is stored in the `data-kubedev` attribute.
    """
    # The two "ignore" classes stop MathJax from reading dollar signs as formulas.
    return (
        f'<div class="kdl tex2jax_ignore mathjax_ignore" data-kubedev="{kind}" {attributes}>'
        f"<style>{card_style()}</style>{body}{_UNTRUSTED}</div>"
    )


def heading_html(title: str, caption: str = "") -> str:
    """Return a card's title and caption."""
    heading = (
        f'<div role="heading" aria-level="3" class="kdl-title">{inline_html(title)}</div>' if title else ""
    )
    return heading + (f'<div class="kdl-caption">{block_html(caption)}</div>' if caption else "")


def details_html(summary: str, body: str) -> str:
    """Return a collapsed `<details>` element, which shows `body` after a click on `summary`."""
    return f"<details><summary>{escape(summary)}</summary>{body}</details>"


def table_html(table: Table) -> str:
    """Return a table with its caption."""
    head = ""
    for column in table.columns:  # A heading may only break inside a word if that word is very long.
        breakable = ' class="kdl-long-word"' if any(len(word) > 14 for word in column.split()) else ""
        head += f'<th scope="col"{breakable}>{escape(column)}</th>'
    rows = "".join(
        f"<tr>{''.join(f'<td>{escape(str(cell))}</td>' for cell in row)}</tr>" for row in table.rows
    )
    caption = f"<caption>{escape(table.caption)}</caption>"
    return f"<table>{caption}<thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>"
