"""Find the LaTeX formulas in Markdown, and draw them as SVG, so that a deck needs no network to show them."""

import re
from collections.abc import Callable, Iterator, Mapping
from html import escape
from typing import Any

from kubedev.tools.slides._mathjax import FormulaError, draw_formula
from kubedev.tools.slides._pictures import Warn

# Code and addresses come first, so that their dollar signs are passed over. The other groups are Jupyter's notations.
_TOKEN = re.compile(
    r"""
    (?P<code> (?P<fence>`{3,}|~{3,}) [^`\n]*\n .*? (?:(?P=fence)|\Z)
      | (?P<ticks>`+) (?:(?!\n\s*\n).)+? (?P=ticks)
      | <(?P<tag>code|pre)\b .*? </(?P=tag)> | <!--.*?--> | https?://[^\s|)]+ )
    | (?P<escaped> \\\\?\$ )
    | \$\$ (?P<displayed> (?:\\.|[^\\`$]|(?<=[{ ])\$[^$\n]+\$(?!\$))+ ) \$\$
    | \\\\\[ (?P<bracketed> [^`]+? ) \\\\\]
    | (?P<environment> \\begin\{(?P<name>[a-zA-Z]+\*?)\} [^`]*? \\end\{(?P=name)\} )
    | \\\\\( (?P<parenthesized> [^`]+? ) \\\\\)
    | \$ (?P<inline> (?:\\.|[^\\`$\n]|\n(?!\s*(?:\n|[-*+|>]\ |\#)))+ ) \$
    | (?P<unclosed> ^\$\$(?!\$) | \$\$?(?=\\[a-zA-Z]{2}) | \\begin\{ )
    | \$
    """,
    re.S | re.M | re.X,
)
_DOLLAR = re.compile(r"\$+")
_DISPLAYED = ("displayed", "bracketed", "environment")
_VERBATIM = re.compile(r"<pre\b.*?</pre>|<[^>]*>", re.S)


def with_formulas(markdown: str, to_html: Callable[[str], str]) -> str:
    """Convert Markdown with `to_html`, and draw its formulas. One that can't be drawn is shown as it was written.

    `to_html` sees neither formulas nor dollar signs, so it can't take `a_i * b_i` for emphasis, or `|x|` for columns.
    """
    tokens = {str(token.start()): token for token in _tokens(markdown)}
    for key, token in reversed(tokens.items()):
        markdown = f"{markdown[: token.start()]}KDMATH{key}X{markdown[token.end() :]}"

    def restore(html: str, convert: Callable[[re.Match[str]], str]) -> str:
        return re.sub(r"KDMATH(\d+)X", lambda m: convert(tokens[m[1]]) if m[1] in tokens else m[0], html)

    # An indented code block or an attribute, such as a link's address, is recognizable only in the HTML.
    html = _VERBATIM.sub(lambda match: restore(match[0], lambda token: escape(token[0])), to_html(markdown))
    return restore(html, _html)


def output_markdown(data: Mapping[str, Any]) -> str:
    """Return an output's Markdown or LaTeX, or "". IPython and SymPy write a displayed formula as an inline one."""
    latex = re.sub(r"\A\$\\displaystyle (.*)\$\Z", r"$$\1$$", data.get("text/latex", ""), flags=re.S)
    return str(data.get("text/markdown", latex))


def has_displayed_formula(markdown: str) -> bool:
    """Return whether a text has a formula that stands on a line of its own."""
    return any(token.lastgroup in _DISPLAYED for token in _tokens(markdown))


def warn_about_formulas(markdown: str, warn: Warn) -> None:
    """Report each formula that can't be drawn."""
    for token in _tokens(markdown):
        try:
            _formula_svg(token)
        except FormulaError as error:
            source = (
                markdown[token.start() :].partition("\n\n")[0] if token.lastgroup == "unclosed" else token[0]
            )
            start = re.sub(r"(?<=^.{50}).+", "…", " ".join(source.split()))
            warn(f"can't draw the formula {start}, because {error}. It is shown as you wrote it")


def _tokens(markdown: str) -> Iterator[re.Match[str]]:
    """Yield the formulas and the other dollar signs outside code. A match's `lastgroup` says what it is."""
    position = 0
    while token := _TOKEN.search(markdown, position):
        if token.lastgroup in ("inline", "displayed") and not _is_formula(token):
            token = _DOLLAR.search(markdown, token.start()) or token
        if token.lastgroup != "code":
            yield token
        position = token.end()


def _is_formula(token: re.Match[str]) -> bool:
    """Return whether two dollar signs enclose a formula, and don't belong to prices or shell variables."""
    before, after = token.string[: token.start()], token.string[token.end() :]
    body = token["inline"] or token["displayed"]
    if body[-1].isspace() and re.match(r"[a-zA-Z\d{(]", after):
        return False  # $5 and $10, $$(A) and $$(B)
    if token["displayed"]:
        if body[-1].isspace() and re.match(r"\$(?!\$)", after):
            return False  # from $$ to $$$
        return not re.search(r"^\s*\|\s|\|\n\|", body)  # a table that rates prices
    if re.search(r"\\[a-zA-Z]|^[_^]|\w\^", body):
        return True  # 2$\times$4, $ 2^n $
    if not body[0].isspace() and re.match(r"[\s,:/(][^\s.,;:)]", body[-1] + after[:1]):
        return (
            False  # The second sign starts something of its own, as in ${GPU} and $?, or $3/h, $\frac{1}{2}$
        )
    is_padded = body != body.strip()
    return not (
        re.match(r"(?!(?:th|st|nd|rd|s|x)\b)[a-zA-Z\d{(]", after)  # $HOME/$USER, but not $n$th
        or re.search(r"[a-zA-Z\d]\Z", before[-1:])  # US$5, 5$
        or re.search(r"""^[),;:/?"]|\w[(/:"]$|\s[-(|"]\s*$""", body)  # Price ($), $/h, "$HOME" or "$@"
        or re.match(r"\s*[\d.,]+[kM]?(?:/\w+)?\W?\s+\(?[a-zA-Z]{2}", body)  # $5 in US$
        or (is_padded and re.search(r"\d \Z", before[-2:]))  # 5 $ or 10 $
        or (is_padded and re.search(r"[a-zA-Z]{2,} +[a-zA-Z]{2}|^\s*\w{3,}\s*$|^\w*\W*$", body))  # words
    )


def _html(token: re.Match[str]) -> str:
    """Return a token as HTML. A formula keeps its LaTeX as hidden text, for the places that can't hold a drawing."""
    source = "$" if token.lastgroup == "escaped" else escape(token[0])
    try:
        svg = _formula_svg(token)
    except FormulaError:
        return source
    style = ' style="display:block;margin:.5em 0;text-align:center"' if token.lastgroup in _DISPLAYED else ""
    return f'<span class="formula"{style}>{svg}<span hidden>{source}</span></span>' if svg else source


def _formula_svg(token: re.Match[str]) -> str:
    """Return a token's drawing, or "" if it's only a dollar sign. Raises FormulaError if it fails."""
    if token.lastgroup == "unclosed":
        raise FormulaError("it has no end")
    if token.lastgroup in (None, "escaped"):
        return ""
    latex = token[token.lastgroup]
    if (
        token.string[: token.start()].rpartition("\n")[2].startswith(">")
    ):  # Each line of a quotation has a mark.
        latex = latex.replace("\n>", "\n")
    return draw_formula(latex.strip(), is_displayed=token.lastgroup in _DISPLAYED)
