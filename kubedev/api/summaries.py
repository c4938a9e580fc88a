"""Print an object's fields in the layout of `kubectl describe`."""

from collections.abc import Iterator, Mapping

__all__ = ["label_lines", "summarize"]


def summarize(fields: Mapping[str, object]) -> str:
    """Return aligned `Name: value` lines. A mapping becomes an indented section, unless it is empty."""
    return "\n".join(_lines(fields, ""))


def label_lines(labels: Mapping[str, str]) -> str:
    """Return one `key=value` line for each label."""
    return "\n".join(f"{key}={value}" for key, value in sorted(labels.items()))


def _lines(fields: Mapping[str, object], indent: str) -> Iterator[str]:
    width = 3 + max(
        (len(name) for name, value in fields.items() if not isinstance(value, Mapping)), default=0
    )
    for name, value in fields.items():
        if not isinstance(value, Mapping):
            for index, line in enumerate(str(value).splitlines() or ["<none>"]):
                yield _printable(f"{indent}{'' if index else f'{name}:':<{width}}{line}")
        elif value:
            yield _printable(f"{indent}{name}:")
            yield from _lines(value, indent + "  ")


def _printable(text: str) -> str:
    return "".join(character if character.isprintable() else repr(character)[1:-1] for character in text)
