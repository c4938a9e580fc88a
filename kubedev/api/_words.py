"""Put lists and counts into words. This module is in the lowest layer so that every package can use it."""

from collections.abc import Sequence


def join_words(words: Sequence[str], conjunction: str = "and") -> str:
    """Return "a", "a and b" or "a, b and c"."""
    if len(words) < 2:
        return "".join(words)
    return f"{', '.join(words[:-1])} {conjunction} {words[-1]}"


def format_count(count: int, noun: str) -> str:
    """Return a count with its noun in the singular or plural, such as "1 GPU" or "2 GPUs"."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"
