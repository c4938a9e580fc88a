"""A page of the site: Markdown for MkDocs, plus finished HTML that is inserted after MkDocs has run.

Diagrams and questions stay out of the Markdown, so that MkDocs doesn't parse them or add them to the search index.
"""

import re
from dataclasses import dataclass, field

import yaml

from kubedev.tools.site.pages.links import CODE_PATTERN

__all__ = ["Page", "fenced", "from_github_markdown"]

_SLOT = re.compile(r'<div data-slot="(\d+)"></div>')
_STYLE = re.compile(r"<style>.*?</style>", re.S)
_LIST_ITEM = r"(?:[-*+]|\d+\.) "


@dataclass
class Page:
    """One page of the site.

    Attributes:
        name: The path of the Markdown file in the site.
        meta: Values for the theme's templates.
        blocks: The pieces of Markdown, including a placeholder for each piece of HTML.
        slots: The HTML that replaces those placeholders.
    """

    name: str
    meta: dict[str, object] = field(default_factory=dict)
    blocks: list[str] = field(default_factory=list)
    slots: list[str] = field(default_factory=list)

    def add_html(self, html: str) -> None:
        """Append HTML that includes its own style sheet."""
        self.blocks.append(f'<div data-slot="{len(self.slots)}"></div>')
        self.slots.append(html)

    def markdown(self) -> str:
        """Return the file that MkDocs reads."""
        return f"---\n{yaml.safe_dump(self.meta)}---\n\n" + "\n\n".join(self.blocks) + "\n"

    def fill(self, html: str) -> str:
        """Replace the placeholders in the page that MkDocs wrote, and remove duplicate style sheets."""
        seen: set[str] = set()

        def keep_first(style: re.Match[str]) -> str:
            if style[0] in seen:
                return ""
            seen.add(style[0])
            return style[0]

        def fill_slot(slot: re.Match[str]) -> str:
            # The theme styles everything inside .md-typeset, so close that element here and reopen it afterward.
            content = _STYLE.sub(keep_first, self.slots[int(slot[1])])
            return f'</div><div class="site-output">{content}</div><div class="md-typeset">'

        return _SLOT.sub(fill_slot, html)


def fenced(text: str, language: str = "text", css_class: str = "") -> str:
    """Return a Markdown code block, with a fence that is longer than any run of backticks in the text."""
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    header = f"{{ .{language} .{css_class} }}" if css_class else language
    return f"{fence}{header}\n{text.rstrip()}\n{fence}"


def from_github_markdown(text: str) -> str:
    """Convert the Markdown that GitHub and Jupyter accept into the stricter dialect that MkDocs uses."""
    for pattern, replacement in (
        (r"<details>", '<details markdown="1">'),
        (rf"^(?!\s|{_LIST_ITEM}).+\n(?={_LIST_ITEM})", "\\g<0>\n"),  # a list needs a blank line before it
        (rf"^ {{2,3}}(?={_LIST_ITEM})", "    "),  # and a nested list needs four spaces
    ):
        text = _replace_outside_code(pattern, replacement, text)
    return text


def _replace_outside_code(pattern: str, replacement: str, text: str) -> str:
    return re.sub(f"{CODE_PATTERN}|{pattern}", lambda m: m["code"] or m.expand(replacement), text, flags=re.M)
