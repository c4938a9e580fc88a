"""Split a Common Expression Language (CEL) expression into tokens. Go: `cel-go/parser/gen/CEL.g4`, `unescape.go`."""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from kubedev._errors import KubedevError
from kubedev.api.gocompat.int64 import fits_int64

__all__ = ["CompileError", "LimitError", "Token", "UInt", "UnmodeledError", "tokens"]


class UInt(int):
    """An unsigned integer such as `5u`, which is a separate type in CEL."""


class UnmodeledError(KubedevError):
    """The result depends on a part of CEL that Kubernetes has but kubedev doesn't. The message names that part."""


class LimitError(KubedevError):
    """An evaluation took more steps than kubedev allows. It might succeed in Kubernetes, which has a higher limit."""


class CompileError(KubedevError, ValueError):
    """A syntax or type error. `at` is its character offset in the expression, or None if it has no single position."""

    def __init__(self, problem: str, at: int | None = None) -> None:
        super().__init__(problem)
        self.problem = problem
        self.at = at

    def text(self, expression: str) -> str:
        """Format the error like cel-go, with the source line and a caret below it."""
        if self.at is None:
            return self.problem
        before = expression[: self.at]
        line, column = before.count("\n"), len(before) - (before.rfind("\n") + 1)
        source_line = (expression.splitlines() or [""])[min(line, expression.count("\n"))]
        location = f"ERROR: <input>:{line + 1}:{column + 1}"
        return f"compilation failed: {location}: {self.problem}\n | {source_line}\n | {'.' * column}^"


class Token(NamedTuple):
    """One token. `kind` is `name`, `literal`, `end`, or the punctuation itself. `at` is its character offset."""

    kind: str
    value: Any
    at: int


QUOTED = r"(?:\"\"\"(?:\\.|[^\\])*?\"\"\"|'''(?:\\.|[^\\])*?'''|\"(?:\\.|[^\\\"\n])*\"|'(?:\\.|[^\\'\n])*')"
RAW = r"(?:\"\"\"[\s\S]*?\"\"\"|'''[\s\S]*?'''|\"[^\"\n]*\"|'[^'\n]*')"
TOKEN = re.compile(
    rf"""(?P<space>\s+|//[^\n]*)
    |(?P<raw>(?:[rR][bB]?|[bB][rR]){RAW})|(?P<quoted>[bB]?{QUOTED})
    |(?P<double>\d+\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\.\d+(?:[eE][+-]?\d+)?)
    |(?P<number>(?:0x[0-9a-fA-F]+|\d+)[uU]?)
    |(?P<name>[A-Za-z_]\w*)
    |(?P<sign>&&|\|\||[<>=!]=|[-+*/%!<>.,:?()\[\]{{}}])""",
    re.VERBOSE | re.ASCII | re.DOTALL,
)
ESCAPE = re.compile(
    r"\\(?:([abfnrtv\\?\"'`])|[xX]([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-3][0-7]{2})|(.?))",
    re.DOTALL,
)
NAMED_ESCAPES = dict(zip("abfnrtv", "\a\b\f\n\r\t\v", strict=True))
MAX_DIGITS = 20
"""The most digits that a 64-bit number can have."""
TOO_LARGE = 1 << 65
CONSTANTS = {"true": True, "false": False, "null": None}


def tokens(text: str) -> Iterator[Token]:
    """Yield the tokens of an expression, followed by an `end` token. Raises CompileError."""
    at = 0
    while at < len(text):
        match = TOKEN.match(text, at)
        if match is None:
            # The wording of this message is cel-go's.
            raise CompileError(f"Syntax error: token recognition error at: '{text[at]}'", at)
        kind = match.lastgroup or ""
        if kind != "space":
            yield make_token(kind, match[0], at)
        at = match.end()
    yield Token("end", "<EOF>", at)


def make_token(kind: str, text: str, at: int) -> Token:
    """Convert one match of the `TOKEN` pattern to a Token."""
    if kind == "name":
        return Token("literal", CONSTANTS[text], at) if text in CONSTANTS else Token(kind, text, at)
    if kind == "sign":
        return Token(text, text, at)
    return Token("literal", LITERALS[kind](text, at), at)


def parse_integer(text: str, at: int) -> int:
    """Parse an integer literal. This accepts 2^63, because that number is valid after a minus sign."""
    digits = text.rstrip("uU")
    base = 16 if digits.startswith("0x") else 10
    value = int(digits, base) if len(digits.lstrip("0x")) <= MAX_DIGITS else TOO_LARGE
    if digits != text:
        if value >= 1 << 64:
            raise CompileError("Syntax error: invalid uint literal", at)
        return UInt(value)
    if not fits_int64(-value):
        raise CompileError("Syntax error: invalid int literal", at)
    return value


def parse_raw(text: str, at: int) -> str | bytes:
    """Parse a raw string or bytes literal."""
    prefix_length = 2 if text[1] in "bBrR" else 1
    value = strip_quotes(text[prefix_length:])
    return value.encode() if "b" in text[:prefix_length].lower() else value


def parse_quoted(text: str, at: int) -> str | bytes:
    """Parse a string or bytes literal with escape sequences."""
    is_bytes = text[0] in "bB"
    value = ESCAPE.sub(lambda match: unescape(match, at), strip_quotes(text[is_bytes:]))
    return value.encode() if is_bytes else value


def strip_quotes(text: str) -> str:
    """Remove the surrounding quotes."""
    quotes = 3 if text[:3] in ('"""', "'''") else 1
    return text[quotes:-quotes]


def unescape(match: re.Match[str], at: int) -> str:
    """Return the character that an escape sequence stands for."""
    if match[1]:
        return NAMED_ESCAPES.get(match[1], match[1])
    digits = match[2] or match[3] or match[4]
    code = int(digits, 16) if digits else int(match[5], 8) if match[5] else -1
    if 0 <= code < 0x110000 and not 0xD800 <= code < 0xE000:
        return chr(code)
    raise CompileError(f"Syntax error: unable to unescape string: {match[0]}", at)


LITERALS = {
    "number": parse_integer,
    "double": lambda text, at: float(text),
    "raw": parse_raw,
    "quoted": parse_quoted,
}
"""The parser for each kind of literal."""
