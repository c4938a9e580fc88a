"""Shorten manifests and command output to what fits on a slide, and highlight the lines that matter.

The result is a *listing*, which is a block of code or terminal output on a slide. A line matters if it mentions a
*key term*, which is a word that the surrounding text formats as code or in bold.
"""

import re
from collections.abc import Sequence
from itertools import groupby
from typing import Literal

from kubedev.tools.slides.visuals import Line, Listing

__all__ = ["find_key_terms", "manifest_listings", "session_listing", "source_listing", "terminal_listing"]

MAX_LINES = 15
_MIN_OUTPUT_LINES = 6
_MAX_COLUMNS = 97
_MAX_TABLE_WIDTH = 80
_TABLE_HEADER = re.compile(r"[A-Z][A-Z -]*  [A-Z -]*[A-Z]")
_MAX_MANIFESTS = 3
_BOILERPLATE = re.compile(r"\s*(apiVersion|image|selector|labels|imagePullPolicy):")


def find_key_terms(markdown: str) -> list[str]:
    """Return the words that are formatted as `code` or **bold** in some Markdown."""
    return [code or bold for code, bold in re.findall(r"`([^`\n]+)`|\*\*([^*`\n]+)\*\*", markdown)]


def session_listing(
    exchanges: Sequence[tuple[Sequence[str], str]], headline: str, nearby_text: str
) -> Listing:
    """Return a terminal session in which each command is followed by its own output.

    `exchanges` holds (command lines, output) pairs. The other arguments are the same as for `terminal_listing`.
    """
    parts = []
    max_rows = MAX_LINES
    for index, (commands, output) in enumerate(exchanges):
        reserved = _MIN_OUTPUT_LINES * (len(exchanges) - index - 1)
        parts.append(terminal_listing(commands, output, headline, nearby_text, max_rows - reserved))
        max_rows -= len(parts[-1].lines)
    lines = tuple(line for part in parts for line in part.lines)
    # Highlighting a whole line doesn't help when the line is a long message, so its key terms are highlighted too.
    messages = [line.text for line in lines if len(line.text) > _MAX_TABLE_WIDTH and line.role != "command"]
    terms = [term for term in find_key_terms(f"{headline} {nearby_text}") if " " in term]
    phrases = tuple(dict.fromkeys(term for term in terms if any(_mentions(text, term) for text in messages)))
    return Listing(lines, "terminal", any(part.excerpt for part in parts), phrases)


def terminal_listing(
    commands: Sequence[str], output: str, headline: str, nearby_text: str, height: int = MAX_LINES
) -> Listing:
    """Return commands and their output, shortened to about `height` lines.

    `headline` is the slide's title, and `nearby_text` is the notebook's text around the cell. Lines that mention a
    key term from either one have priority.
    """
    texts = [line.rstrip() for line in output.expandtabs().strip("\n").splitlines()]
    narrowed = _without_unneeded_columns(texts)
    excerpt, texts = narrowed != texts, _with_narrow_gaps(narrowed)
    max_rows = max(height - len(commands), _MIN_OUTPUT_LINES)
    kept_indexes = set(range(len(texts)))
    key_terms = find_key_terms(headline)
    if sum(map(_row_count, texts)) > max_rows:
        key_terms += find_key_terms(nearby_text)
        kept_indexes = _relevant_lines(texts, key_terms, max_rows)
    marked = _lines_to_highlight(texts, kept_indexes, key_terms)
    lines = (
        *(Line(command, "command") for command in commands),
        *_lines_with_gaps(texts, kept_indexes, marked),
    )
    return Listing(
        lines, "terminal", excerpt or any(text for i, text in enumerate(texts) if i not in kept_indexes)
    )


def manifest_listings(
    yaml: str, headline: str, nearby_text: str, phrases: Sequence[str] = ()
) -> list[Listing]:
    """Return a listing for each of the first few documents in a YAML file. The listings go side by side.

    If `phrases` are given, the lines that contain one of them are the ones to highlight.
    """
    documents = [text for text in re.split(r"^---\s*$", yaml, flags=re.M) if text.strip()]
    key_terms = [*find_key_terms(headline), *find_key_terms(nearby_text)]
    listings = []
    for document in documents[:_MAX_MANIFESTS]:
        texts = document.strip("\n").splitlines()
        kept_indexes = set(range(len(texts)))
        if len(kept_indexes) > MAX_LINES:
            kept_indexes -= {
                i for i in kept_indexes if any(_BOILERPLATE.match(texts[j]) for j in (i, *_parents(texts, i)))
            }
        if len(kept_indexes) > MAX_LINES + 5:
            kept_indexes = _relevant_lines(texts, ["kind:", *key_terms, "limits:"], MAX_LINES + 5)
        settings = {i for i in kept_indexes if not re.match(r"\s*(?:- )?(name|image|kind|app):", texts[i])}
        settings -= {i for i in settings if texts[i].endswith(":") and i + 1 in settings}
        tagged = {i for i, text in enumerate(texts) if any(phrase in text for phrase in phrases)}
        kept_indexes |= {j for i in tagged for j in (i, *_parents(texts, i))}
        for i in sorted(kept_indexes, reverse=True):  # A key that has lost all its lines would look empty.
            if (children := _children(texts, i)) and kept_indexes.isdisjoint(children):
                if i in tagged or any(_mentions(texts[i], term) for term in key_terms):
                    texts[i] += " …"
                else:
                    kept_indexes.remove(i)
        marked = tagged if phrases else _lines_to_highlight(texts, settings, key_terms)
        lines = _lines_with_gaps(texts, kept_indexes, marked)
        excerpt = len(kept_indexes) < len(texts) or len(documents) > _MAX_MANIFESTS
        listings.append(Listing(tuple(line for line in lines if line.role != "gap"), "yaml", excerpt))
    return listings


def source_listing(source: str, language: Literal["python", "text"]) -> Listing:
    """Return a listing with every line of `source`, which is Python code or the text that accompanies a question."""
    return Listing(tuple(Line(text) for text in source.strip("\n").splitlines()), language)


def _without_unneeded_columns(texts: Sequence[str]) -> list[str]:
    """Narrow the wide tables in kubectl's output by dropping LAST SEEN, TYPE, and columns that only say `<none>`."""
    result = list(texts)
    for top, header in enumerate(texts):
        if not _TABLE_HEADER.fullmatch(header):
            continue
        starts = [match.start() for match in re.finditer(r"(?:^|(?<=  ))\S", header)]
        end = top + 1
        while end < len(texts) and _is_row(texts[end], starts):
            end += 1
        rows = texts[top:end]
        if max(map(len, rows)) <= _MAX_TABLE_WIDTH:
            continue
        columns = [
            [row[left:right] for row in rows] for left, right in zip(starts, [*starts[1:], None], strict=True)
        ]
        useful = [
            column
            for column in columns
            if column[0].strip() not in ("LAST SEEN", "TYPE")
            and {cell.strip() for cell in column[1:]} != {"<none>"}
        ]
        if useful:
            result[top:end] = ["".join(cells).rstrip() for cells in zip(*useful, strict=True)]
    return result


def _with_narrow_gaps(texts: Sequence[str]) -> list[str]:
    """Leave only two spaces between the columns of each table that would otherwise wrap."""
    result = []
    for is_table, group in groupby(texts, key=lambda text: len(re.findall(r"\S  ", text)) >= 2):
        rows = list(group)
        width = max(map(len, rows))
        if is_table and width > _MAX_COLUMNS:
            used = "".join("x" if any(row[n : n + 1].strip() for row in rows) else " " for n in range(width))
            spare = {n for gap in re.finditer(r"(?<=x  ) +", used) for n in range(*gap.span())}
            rows = ["".join(char for n, char in enumerate(row) if n not in spare) for row in rows]
        result += rows
    return result


def _is_row(text: str, starts: Sequence[int]) -> bool:
    """Return whether a line is a row of the table whose columns begin at the offsets in `starts`."""
    aligned = all(text[start - 2 : start] in ("  ", "") for start in starts[1:])
    return aligned and len(text) > starts[1] and not _TABLE_HEADER.fullmatch(text)


def _row_count(text: str) -> int:
    """Return how many rows a line takes up on a slide after wrapping."""
    return 1 + len(text) // _MAX_COLUMNS


def _indent(text: str) -> int:
    return len(text) - len(text.lstrip(" -"))


def _parents(texts: Sequence[str], index: int) -> list[int]:
    """Return the indexes of the lines that a line is nested under, innermost first."""
    parents, indent = [], _indent(texts[index])
    for above in reversed(range(index)):
        if texts[above].strip() and _indent(texts[above]) < indent:
            parents.append(above)
            indent = _indent(texts[above])
    return parents


def _mentions(text: str, term: str) -> bool:
    return bool(re.search(rf"(?<![\w/.-]){re.escape(term)}(?![\w/-])", text))


def _children(texts: Sequence[str], index: int) -> range:
    end = index + 1
    while end < len(texts) and _indent(texts[end]) > _indent(texts[index]):
        end += 1
    return range(index + 1, end)


def _relevant_lines(texts: Sequence[str], key_terms: Sequence[str], max_rows: int) -> set[int]:
    """Return the indexes of the lines to keep: those that mention a key term, with their parents and children.

    If no line mentions one, or if the text is a table, fill the remaining rows with the first and last lines.
    """
    kept_indexes: set[int] = set()

    def keep(indexes: set[int]) -> None:
        if sum(_row_count(texts[i]) for i in kept_indexes | indexes) <= max_rows:
            kept_indexes.update(indexes)

    hits = [i for term in key_terms for i, text in enumerate(texts) if _mentions(text, term)]
    is_table = bool(_TABLE_HEADER.fullmatch(texts[0]))
    for index in hits:
        parents = _parents(texts, index)
        separators = [
            i for i in range(min(parents, default=index), index) if re.fullmatch(r" *---[- ]*", texts[i])
        ]
        column_names = [i - 1 for i in separators]
        if is_table:
            column_names.append(0)
        keep({index, *parents, *column_names})
    for index in hits:
        children = set(_children(texts, index))
        if index in kept_indexes and not children & kept_indexes:
            keep(children)
    if not kept_indexes or is_table:
        for offset in range(max_rows):
            keep({offset // 2 if offset % 2 == 0 else len(texts) - 1 - offset // 2} & set(range(len(texts))))
    return kept_indexes or {0}


def _lines_to_highlight(texts: Sequence[str], candidates: set[int], key_terms: Sequence[str]) -> set[int]:
    """Return the indexes of the lines to highlight.

    They are the lines that mention the first selective key term. A term is selective if it appears in at most three
    of the candidate lines, and in no more than half of them.
    """
    for term in key_terms:
        matching = {index for index in candidates if _mentions(texts[index], term)}
        if 0 < len(matching) <= min(3, len(candidates) / 2):
            return matching
    return set()


def _lines_with_gaps(texts: Sequence[str], kept_indexes: set[int], marked: set[int]) -> list[Line]:
    """Return the kept lines, with "…" in place of the omitted ones."""
    lines: list[Line] = []
    previous = -1
    for index in sorted(kept_indexes):
        if lines and index > previous + 1 and previous not in _parents(texts, index):
            lines.append(Line("…", "gap"))
        lines.append(Line(texts[index], "marked" if index in marked else "plain"))
        previous = index
    return lines
