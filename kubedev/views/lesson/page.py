"""Build the HTML for a lab's interactive cards. A card is a box that holds something like a quiz question.

The cards work whether or not a Jupyter kernel is running.
"""

from functools import cache
from html import escape
from pathlib import Path

from kubedev.views.drawing.card import card_html

__all__ = ["lesson_card", "read_asset"]


@cache
def read_asset(name: str) -> str:
    """Return a script or a style sheet from this package."""
    return (Path(__file__).parent / name).read_text("utf-8")


def lesson_card(kind: str, body: str, *, scripted: bool = False) -> str:
    """Return a card that is styled by the file `{kind}.css`.

    If `scripted` is true, `{kind}.js` handles the card's clicks and key presses. The script goes into event
    attributes, because those work wherever the HTML is inserted, while a `<script>` element runs only in some
    front ends.
    """
    handlers = ""
    if scripted:
        script = escape(read_asset(f"{kind}.js"))
        handlers = f'onclick="{script}" onkeydown="this.onclick(event)"'
    style = read_asset(f"{kind}.css").replace("\n", "")
    return card_html(kind, f"<style>{style}</style>{body}", handlers)
