"""Reword a lab's instructions for an article, which has no cells to run or edit."""

import re

from kubedev.tools.site.pages.links import CODE_PATTERN

_START = r"(?:^|(?<=[.?!:] ))"
_REST = r"(?:`[^`\n]*`|[^.?!\n]|[.?!](?=\S))*"
"""Matches the rest of a sentence, without its final period."""

_RUN_CLAUSE = r"run (?:the (?:next )?cell(?: above| below)?|it(?= again to start over))(?: again)?"

_REWRITES = (
    (r"^[^#\n]*Shift ?\+ ?Enter.*$", ""),
    (rf"{_START}Run the cell,? and (?:then )?click", "Click"),
    (rf",? and (?:you can |then )?{_RUN_CLAUSE}(?: to \w+ \w+| after each)?(?=[.:])", ""),
    (r"(?<=manifest) and run it(?=\.)", ""),
    (
        rf"{_START}(?:If that happens, r|When you come back, r|R)un (?:the (?:\w+ )?cells?|it again)\b{_REST}\. ?",
        "",
    ),
    (r"Investigate(?P<more>[ \w]*?) in the next cell,?", r"In the notebook, investigate\g<more>"),
    (r"When you run the cell, ", "In the notebook, "),
    (r"\b(?P<t>[Tt])h(?:is|e next|e following) cell(?! below)\b", r"\g<t>he code below"),
    (r"\b(?P<t>[Tt])he cell\b(?= \w+s\b)", r"\g<t>he code"),
)
# The first sentence of a paragraph that asks for something that only a running notebook can do, and the rest.
_NEEDS_NOTEBOOK = (
    r"(?:^|(?<=[.?!] ))(?=[A-Z][a-z]* )(?!In |It |Kubernetes|Python|Linux|Jupyter)"
    r"(?=(?:Edit|Replace) |Click(?:ing)? (?:a GPU|d\d+ (?:to make|at the bottom))|Then set up a conflict"
    rf"|{_REST}(?:\bcells?\b|More options))"
    r"(?:(?:Then|Now|Next|So|But|And),? (?=\w))?(?P<first>\w)(?P<rest>.*)"
)


def output_for_article(html: str) -> str:
    """Drop the requests to run a cell from one of its outputs."""
    again = r"(?:the|this) (?:cell|check) again\b[\w ]*"
    return re.sub(rf",? and (?:then )?run {again}(?=\.)|(?:Then r|\bR)un {again}\.", "", html)


def for_article(markdown: str) -> str:
    """Drop the requests to run a cell, and say which other instructions are for the notebook."""

    def rewrite(pattern: str, replacement: str, text: str) -> str:
        return re.sub(
            f"{CODE_PATTERN}|{pattern}", lambda m: m["code"] or m.expand(replacement), text, flags=re.M
        )

    def introduce(match: re.Match[str]) -> str:
        if "In the notebook" in match.string[: match.start()].rpartition("\n")[2]:
            return match[0]
        return match["code"] or f"In the notebook, {match['first'].lower()}{match['rest']}"

    for pattern, replacement in _REWRITES:
        markdown = rewrite(pattern, replacement, markdown)
    return re.sub(f"{CODE_PATTERN}|{_NEEDS_NOTEBOOK}", introduce, markdown, flags=re.M)
