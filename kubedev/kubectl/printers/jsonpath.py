"""kubectl's JSONPath templates, as used by `-o jsonpath`, `-o custom-columns` and `--sort-by`.

Fields, `*`, `..`, indexes, slices, comparison filters, quoted strings and `range` are supported. Unions are not.

Terse error messages, such as "is not array or slice", are kubectl's own.
"""

import json
import operator
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from kubedev.kubectl.errors import KubectlError

__all__ = ["Path", "parse_path", "parse_relaxed_path", "parse_template", "render"]

Step = Callable[[Any], list[Any]]
"""One step of a path, such as a field or an index. It takes a JSON value and returns the values that it selects."""
QUOTED = r"""(?:"(?:[^"\\]|\\.)*"|'[^']*')"""
ACTION = re.compile(rf"""\{{((?:{QUOTED}|[^{{}}"'])*)\}}|([^{{]+)""", re.S)
STEP = re.compile(
    r"(?P<descend>\.\.(?=[\w*]))|(?P<wildcard>\.?\*|\.?\[\*\])"
    r"|\.?(?P<field>(?:\\.|[^\s.,\[\]$@{}\\\"'])+)|\.?\['(?P<key>[^']*)'\]"
    r"|\.?\[(?P<index>-?\d+)\]|\.?\[(?P<start>-?\d*):(?P<stop>-?\d*)(?::(?P<stride>[1-9]\d*))?\]"
    rf"|\[\?\((?P<filter>(?:{QUOTED}|[^()\"'])+)\)\]"
)
FILTER = re.compile(r"\s*(@[^=!<>]*?)\s*(?:(==|!=|<=|>=|<|>)\s*(.+?))?\s*")
COMPARISONS: dict[str, Callable[[Any, Any], bool]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}


@dataclass(frozen=True, slots=True)
class Path:
    """A parsed expression such as `.items[*].metadata.name`."""

    steps: tuple[Step, ...]

    def find(self, value: Any) -> list[Any]:
        """Return every value that the expression matches. A missing field matches nothing."""
        found = [value]
        for step in self.steps:
            found = [result for current in found for result in step(current)]
        return found


@dataclass(frozen=True, slots=True)
class Range:
    """The part of a template between `{range ...}` and `{end}`."""

    path: Path
    body: list["str | Path | Range"] = field(default_factory=list)


def parse_template(template: str) -> list[str | Path | Range]:
    """Parse a template, which mixes literal text with expressions in braces. Go calls each `{...}` an action."""
    stack: list[list[str | Path | Range]] = [[]]
    position = 0
    while position < len(template):
        part = ACTION.match(template, position)
        if part is None:
            raise _syntax_error(template, "unclosed action")
        position, action = part.end(), (part[1] or "").strip()
        if part[2] is not None:
            stack[-1].append(part[2])
        elif re.fullmatch(QUOTED, action):
            stack[-1].append(_literal(action.replace("'", '"') if action[0] == "'" else action))
        elif action == "end":
            if len(stack) == 1:
                raise _syntax_error(template, "not in range, nothing to end")
            stack.pop()
        elif action.startswith("range "):
            loop = Range(parse_path(action.removeprefix("range ").strip()))
            stack[-1].append(loop)
            stack.append(loop.body)
        elif action[:1].isalpha():
            raise _syntax_error(template, f"unrecognized identifier {action}")
        else:
            stack[-1].append(parse_path(action))
    return stack[0]


def render(template: list[str | Path | Range], value: Any) -> str:
    """Fill in a parsed template."""
    parts = []
    for part in template:
        if isinstance(part, Range):
            parts += [render(part.body, item) for item in part.path.find(value)]
        else:
            parts.append(part if isinstance(part, str) else " ".join(map(_format, part.find(value))))
    return "".join(parts)


def _format(value: Any) -> str:
    if isinstance(value, str):
        return value
    return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


def parse_relaxed_path(text: str) -> Path:
    """Parse an expression whose braces and leading dot are optional."""
    return parse_path("." + text.removeprefix("{").removesuffix("}").removeprefix("."))


def parse_path(text: str) -> Path:
    """Parse one expression."""
    steps: list[Step] = []
    position = 1 if text[:1] in ("$", "@") else 0
    while text[position:] not in ("", "."):
        part = STEP.match(text, position)
        if part is None:
            raise _syntax_error(text, f"kubedev can't interpret the part that starts at {text[position:]}")
        steps += _steps(part)
        position = part.end()
    return Path(tuple(steps))


def _steps(part: re.Match[str]) -> Iterator[Step]:
    if part["descend"]:
        yield _descendants
    elif part["wildcard"]:
        yield _children
    elif part["key"] is not None:  # kubectl treats a dot as a separator here too, unless it is escaped
        yield from parse_path(f".{part['key']}").steps
    elif part["field"] is not None:
        name = re.sub(r"\\(.)", r"\1", part["field"])
        yield lambda value: [value[name]] if isinstance(value, dict) and name in value else []
    elif part["index"] is not None:
        yield lambda value: _item(value, int(part["index"]))
    elif part["filter"] is not None:
        yield _filter(part["filter"])
    else:
        bounds = slice(*(int(part[name]) if part[name] else None for name in ("start", "stop", "stride")))
        yield lambda value: _as_list(value)[bounds]


def _children(value: Any) -> list[Any]:
    if isinstance(value, dict):
        return [value[key] for key in sorted(value)]
    return list(value) if isinstance(value, list) else []


def _descendants(value: Any) -> list[Any]:
    return [value, *(descendant for child in _children(value) for descendant in _descendants(child))]


def _as_list(value: Any) -> list[Any]:
    if value is not None and not isinstance(value, list):
        raise KubectlError(f"error: error executing jsonpath: {_format(value)[:60]} is not array or slice")
    return value or []


def _item(value: Any, index: int) -> list[Any]:
    items = _as_list(value)
    if not -len(items) <= index < len(items):
        bounds = f"index {index}, length {len(items)}"
        raise KubectlError(f"error: error executing jsonpath: array index out of bounds: {bounds}")
    return [items[index]]


def _filter(text: str) -> Step:
    parts = FILTER.fullmatch(text)
    if parts is None:
        raise _syntax_error(text, 'a filter looks like ?(@.type=="Ready")')
    path, expected = parse_path(parts[1]), _literal(parts[3]) if parts[2] else None

    def matches(item: Any) -> bool:
        found = path.find(item)
        if not found or not parts[2]:
            return bool(found)
        if type(found[0]) is not type(expected):
            raise KubectlError("error: error executing jsonpath: incompatible types for comparison")
        return COMPARISONS[parts[2]](found[0], expected)

    return lambda value: list(filter(matches, _as_list(value)))


def _literal(text: str) -> Any:
    """Parse a quoted string, a number, `true` or `false`."""
    try:
        value = text[1:-1] if re.fullmatch("'[^']*'", text) else json.loads(text, strict=False)
    except ValueError:
        value = None
    if not isinstance(value, str | int | float):
        raise _syntax_error(text, "expected a quoted string, a number, true or false")
    return value


def _syntax_error(text: str, problem: str) -> KubectlError:
    return KubectlError(
        f"error: error parsing jsonpath {text}, {problem}",
        "Put single quotes around the template, as in -o jsonpath='{.status.phase}'.",
    )
