"""Explain the mistakes in the text of a kubelet configuration that the YAML parser doesn't name."""

import re
from collections.abc import Iterator
from contextlib import suppress

from kubedev.api.parsing.yaml_reader import Document, YAMLError, parse_document


def describe_unread_text(document: Document) -> list[str]:
    """Return a note if there is text between the end of the configuration and the next `---`."""
    lines: list[int] = []
    with suppress(YAMLError):  # Not all JSON is valid YAML.
        parse_document(document.text, document.lines_before, on_unread=lines.append)
    return [
        f"kubedev ignores the text from line {line} on, because the configuration has already ended. "
        "Check the indentation, and look for a `...` or a closing brace before that text."
        for line in lines
    ]


def find_syntax_hints(text: str, error: YAMLError) -> Iterator[str]:
    """Yield advice if a Markdown fence or a tab is the likely cause of a syntax error."""
    if not error.is_syntax_error:
        return
    text = text.removeprefix("\ufeff")
    if re.search(r"^ *(?:```|~~~)", text, re.MULTILINE):
        yield "The file seems to have a Markdown fence, such as ```. Keep only the text inside the code block."
    line = "".join(text.splitlines()[error.exact_line - 1 : error.exact_line])
    if re.match(r"[ -]*\t", line) and not text.lstrip().startswith("{"):  # JSON allows tabs.
        yield f"Line {error.exact_line} is indented with a tab. YAML doesn't allow tabs there, so use spaces."
