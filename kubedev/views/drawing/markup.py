"""The subset of Markdown that captions and hints may use: `code`, **bold**, paragraphs and fenced code."""

import re
from html import escape

__all__ = ["block_html", "inline_html", "split_spans", "strip_markup"]

_INLINE = re.compile(r"`([^`]+)`|\*\*([^*]+)\*\*")
_FENCE = re.compile(r"```\w*\n(.*?)\n?```", re.DOTALL)


def split_spans(text: str, bold: bool = False) -> list[tuple[str, bool, bool]]:
    """Split a line of markup into (text, is bold, is code) pieces."""
    pieces, position = [], 0
    for match in _INLINE.finditer(text):
        pieces.append((text[position : match.start()], bold, False))
        pieces += [(match[1], bold, True)] if match[1] else split_spans(match[2], bold=True)
        position = match.end()
    return [piece for piece in (*pieces, (text[position:], bold, False)) if piece[0]]


def strip_markup(text: str) -> str:
    """Return the text without its markup."""
    plain = ""
    for index, part in enumerate(_FENCE.split(text)):
        plain += part if index % 2 else "".join(piece for piece, _, _ in split_spans(part))
    return plain


def inline_html(text: str) -> str:
    """Convert one paragraph to HTML. Everything other than the markup is escaped."""
    html = ""
    for piece, bold, code in split_spans(text):
        part = f"<code>{escape(piece)}</code>" if code else escape(piece)
        html += f"<b>{part}</b>" if bold else part
    return html


def block_html(text: str) -> str:
    """Convert paragraphs and fenced code blocks to HTML."""
    html = ""
    for index, part in enumerate(_FENCE.split(text)):
        if index % 2:
            html += f'<pre tabindex="0">{escape(part)}</pre>'
        else:
            html += "".join(
                f"<p>{inline_html(paragraph.strip())}</p>"
                for paragraph in part.split("\n\n")
                if paragraph.strip()
            )
    return html
