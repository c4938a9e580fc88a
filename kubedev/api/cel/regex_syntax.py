"""Parse a regular expression in RE2 syntax into a tree of `Node` objects.

The `matches` function of CEL, the expression language in Kubernetes' API, uses this syntax. We can't use Python's
`re`, because it has a different syntax and can backtrack for hours.

Go: `regexp/syntax/parse.go`.
"""

import re
import string
import unicodedata
from collections.abc import Callable
from dataclasses import dataclass

from kubedev._errors import KubedevError
from kubedev.api.cel.lexer import UnmodeledError

__all__ = ["Anchor", "Char", "Choice", "Node", "RegexError", "Repeat", "parse_regex"]

CharTest = Callable[[str], bool]
MAX_REPEAT = 1000
WORD = string.ascii_letters + string.digits + "_"
PERL_CLASSES = {"d": string.digits, "s": "\t\n\f\r ", "w": WORD}
POSIX_CLASSES = {
    "alnum": WORD[:-1],
    "alpha": string.ascii_letters,
    "ascii": "".join(map(chr, range(128))),
    "blank": "\t ",
    "cntrl": "".join(map(chr, (*range(32), 127))),
    "digit": string.digits,
    "graph": "".join(map(chr, range(33, 127))),
    "lower": string.ascii_lowercase,
    "print": "".join(map(chr, range(32, 127))),
    "punct": string.punctuation,
    "space": string.whitespace,
    "upper": string.ascii_uppercase,
    "word": WORD,
    "xdigit": string.hexdigits,
}
CONTROLS = dict(zip("afnrtv", "\a\f\n\r\t\v", strict=True))
REPEAT = re.compile(r"(?:([*+?])|\{(0|[1-9][0-9]{0,8})(,(0|[1-9][0-9]{0,8})?)?\})(\??)")
GROUP = re.compile(r"\((?:\?P?<[A-Za-z0-9_]+>|\?([imsU]*)(?:-([imsU]+))?([:)])|(?!\?))")
CHAR_CODE = re.compile(r"\\(?:x([0-9a-fA-F]{2})|x\{([0-9a-fA-F]{1,8})\}|(0[0-7]{0,2}|[1-7][0-7]{1,2}))")
NAMED_CLASS = re.compile(r"\\([dswDSW])|\\([pP])(?:\{(\^?)(\w+)\}|(\w))")
POSIX_CLASS = re.compile(r"\[:(\^?)(\w*):\]")


class RegexError(KubedevError, ValueError):
    """An invalid pattern. The message is Go's."""

    def __init__(self, problem: str, part: str) -> None:
        super().__init__(f"error parsing regexp: {problem}: `{part}`")


@dataclass(frozen=True, slots=True)
class Char:
    """One character that passes a test."""

    test: CharTest


@dataclass(frozen=True, slots=True)
class Anchor:
    """A condition that matches a position instead of a character, such as `^` or `$`.

    `test` receives the character before the position and the character after it. At the start or end of the text, it
    receives an empty string for the missing character.
    """

    test: Callable[[str, str], bool]


@dataclass(frozen=True, slots=True)
class Choice:
    """Alternatives in order of preference, each a sequence of nodes."""

    branches: tuple[tuple["Node", ...], ...]


@dataclass(frozen=True, slots=True)
class Repeat:
    """A repeated node. `max_count` is None if there is no limit."""

    node: "Node"
    min_count: int
    max_count: int | None
    greedy: bool


Node = Char | Anchor | Choice | Repeat


def _is_boundary(before: str, after: str) -> bool:
    return (before != "" and before in WORD) != (after != "" and after in WORD)


ANCHORS = {
    r"\A": Anchor(lambda before, _: not before),
    r"\z": Anchor(lambda _, after: not after),
    r"\b": Anchor(_is_boundary),
    r"\B": Anchor(lambda before, after: not _is_boundary(before, after)),
}
LINE_ANCHORS = {
    "^": Anchor(lambda before, _: before in ("", "\n")),
    "$": Anchor(lambda _, after: after in ("", "\n")),
}


def parse_regex(pattern: str) -> Node:
    """Parse a pattern. Raises RegexError if it is invalid.

    Raises UnmodeledError if the pattern uses a Unicode script class, such as the one for Greek. kubedev doesn't
    support those classes.
    """
    parser = _Parser(pattern)
    node = parser.choice()
    if parser.position < len(pattern):
        raise RegexError("unexpected )", pattern)
    return node


class _Parser:
    def __init__(self, pattern: str) -> None:
        self.pattern, self.position = pattern, 0
        self.flags: set[str] = set()

    def take(self, expected: re.Pattern[str]) -> re.Match[str] | None:
        found = expected.match(self.pattern, self.position)
        self.position = found.end() if found else self.position
        return found

    def skip(self, text: str) -> bool:
        found = self.pattern.startswith(text, self.position)
        self.position += len(text) * found
        return found

    def choice(self) -> Choice:
        branches: list[list[Node]] = [[]]
        while self.position < len(self.pattern) and self.pattern[self.position] != ")":
            if self.skip("|"):
                branches.append([])
            elif found := self.take(REPEAT):
                if not branches[-1]:
                    raise RegexError("missing argument to repetition operator", found[0])
                branches[-1].append(self.repeat(branches[-1].pop(), found))
            else:
                branches[-1] += self.atoms()
        return Choice(tuple(map(tuple, branches)))

    def repeat(self, node: Node, found: re.Match[str]) -> Repeat:
        if second_repeat := self.take(REPEAT):
            raise RegexError("invalid nested repetition operator", found[0] + second_repeat[0])
        sign, low, comma, high, lazy = found.groups()
        if sign:
            min_count, max_count = int(sign == "+"), 1 if sign == "?" else None
        else:
            min_count, max_count = int(low), int(high) if high else None if comma else int(low)
        repeated = Repeat(node, min_count, max_count, bool(lazy) == ("U" in self.flags))
        if _total_repeat_count(repeated) > MAX_REPEAT or (max_count is not None and max_count < min_count):
            raise RegexError("invalid repeat count", found[0])
        return repeated

    def atoms(self) -> list[Node]:
        if self.pattern[self.position] == "(":
            return self.group()
        if self.skip("["):
            return [self.char_class()]
        if self.skip("."):
            return [Char((lambda _: True) if "s" in self.flags else "\n".__ne__)]
        for sign, escape in (("^", r"\A"), ("$", r"\z")):
            if self.skip(sign):
                return [LINE_ANCHORS[sign] if "m" in self.flags else ANCHORS[escape]]
        for escape, anchor in ANCHORS.items():
            if self.skip(escape):
                return [anchor]
        if self.skip(r"\Q"):
            text = self.pattern[self.position :].partition(r"\E")[0]
            self.position += len(text)
            self.skip(r"\E")
            return [Char(self.apply_case_folding(char.__eq__)) for char in text]
        return [Char(self.named_class() or self.apply_case_folding(self.char().__eq__))]

    def group(self) -> list[Node]:
        found = self.take(GROUP)
        if found is None:
            raise RegexError(
                "invalid or unsupported Perl syntax", self.pattern[self.position : self.position + 3]
            )
        outer = self.flags
        self.flags = (outer | set(found[1] or "")) - set(found[2] or "")
        if found[3] == ")":  # the flags last until the enclosing group ends
            return []
        node = self.choice()
        if not self.skip(")"):
            raise RegexError("missing closing )", self.pattern)
        self.flags = outer
        return [node]

    def char_class(self) -> Char:
        start, negated = self.position - 1, self.skip("^")
        tests: list[CharTest] = []
        while not (tests and self.skip("]")):
            if self.position == len(self.pattern):
                raise RegexError("missing closing ]", self.pattern[start:])
            tests.append(self.posix_class() or self.named_class() or self.char_range())
        return Char(lambda char: any(test(char) for test in tests) != negated)

    def char_range(self) -> CharTest:
        start = self.position
        low = high = self.char()
        if self.pattern[self.position + 1 : self.position + 2] not in ("", "]") and self.skip("-"):
            high = self.char()
        if high < low:
            raise RegexError("invalid character class range", self.pattern[start : self.position])
        return self.apply_case_folding(lambda char: low <= char <= high)

    def posix_class(self) -> CharTest | None:
        found = self.take(POSIX_CLASS)
        if found and found[2] not in POSIX_CLASSES:
            raise RegexError("invalid character class range", found[0])
        return (
            self.apply_case_folding(POSIX_CLASSES[found[2]].__contains__, bool(found[1])) if found else None
        )

    def named_class(self) -> CharTest | None:
        found = self.take(NAMED_CLASS)
        if found is None:
            return None
        if found[1]:
            return self.apply_case_folding(PERL_CLASSES[found[1].lower()].__contains__, found[1].isupper())
        name = found[4] or found[5]
        if not re.fullmatch(r"[CLMNPSZ][a-z]?", name):
            raise UnmodeledError(f"{found[0]} in a regular expression")
        negated = (found[2] == "P") != bool(found[3])
        return self.apply_case_folding(lambda char: unicodedata.category(char).startswith(name), negated)

    def char(self) -> str:
        if found := self.take(CHAR_CODE):
            code = int(found[3], 8) if found[3] else int(found[1] or found[2], 16)
            if code > 0x10FFFF:
                raise RegexError("invalid escape sequence", found[0])
            return chr(code)
        escaped = self.skip("\\")
        if self.position == len(self.pattern):
            raise RegexError("trailing backslash at end of expression", "")
        char = self.pattern[self.position]
        self.position += 1
        if escaped and char not in CONTROLS and (char.isalnum() or not char.isascii()):
            raise RegexError("invalid escape sequence", f"\\{char}")
        return CONTROLS.get(char, char) if escaped else char

    def apply_case_folding(self, test: CharTest, negated: bool = False) -> CharTest:
        """Make a test case-insensitive if the `i` flag is on. If `negated` is true, also invert its result."""
        if "i" not in self.flags:
            return lambda char: test(char) != negated
        return lambda char: any(test(c) for c in (char, char.lower(), char.upper()) if len(c) == 1) != negated


def _total_repeat_count(node: Node) -> int:
    """Return the product of nested repeat counts, such as 6 for `(a{2}){3}`. Go: `repeatIsValid`."""
    if isinstance(node, Repeat):
        return max(node.min_count, node.max_count or 1) * _total_repeat_count(node.node)
    if isinstance(node, Choice):
        return max((_total_repeat_count(child) for branch in node.branches for child in branch), default=1)
    return 1
