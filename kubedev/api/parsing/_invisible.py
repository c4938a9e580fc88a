"""Find the invisible character that makes a manifest or a configuration file invalid.

Text from a web page often has no-break spaces or zero-width characters. They are harmless in a comment and in most
strings, so a character is only blamed if the error changes without it.
"""

import re
import unicodedata
from bisect import bisect_left
from collections.abc import Callable

_MAX_CHARS = 1 << 20  # The text is read several times, and a longer one wasn't pasted anyway.
_BLANKS = "\u034f\u2800\u3164\ufe0e\ufe0f"  # Unicode counts these as printable.
_HANDLED = "\t\n\r\x1b"  # These have their own errors, or are a part of line endings and color codes.


def invisible_character_hint(text: str, read: Callable[[str], object]) -> str:
    """Return advice if an invisible character causes the ValueError that `read(text)` raises, or else ""."""
    chars = {char for char in set(text) if char in _BLANKS or not (char.isprintable() or char in _HANDLED)}
    if not chars or len(text) > _MAX_CHARS:
        return ""
    pattern = re.compile(f"[{''.join(chars)}]")
    found = list(pattern.finditer(text))

    def error_of(changed: str) -> str:
        try:
            read(changed)
        except (ValueError, RecursionError) as error:
            return str(error)
        return ""

    original = error_of(text)
    retype: Callable[[re.Match[str]], str] = _as_it_looks
    if error_of(pattern.sub(retype, text)) == original:
        retype = _the_other_way
        if not original or error_of(pattern.sub(retype, text)):
            return ""
    counts = range(1, len(found))
    first = found[bisect_left(counts, True, key=lambda n: error_of(pattern.sub(retype, text, n)) != original)]
    line = text.count("\n", 0, first.start()) + 1
    column = first.start() - text.rfind("\n", 0, first.start())
    name = f"U+{ord(first[0]):04X} {unicodedata.name(first[0], '')}".strip()
    advice = "Replace it with an ordinary space." if retype(first) else "Delete it."
    more = f" The text has {len(found) - 1} more." if len(found) > 1 else ""
    return f"Line {line} has an invisible character in column {column} ({name}). {advice}{more}"


def _as_it_looks(match: re.Match[str]) -> str:
    """Return an ordinary space for a character that looks like one, and nothing for any other."""
    return " " if unicodedata.category(match[0]) == "Zs" else ""


def _the_other_way(match: re.Match[str]) -> str:
    return "" if _as_it_looks(match) else " "
