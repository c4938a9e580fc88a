"""Strict semantic versions. Go: `github.com/blang/semver/v4: Parse, Compare`."""

import re
from dataclasses import dataclass
from typing import Self

__all__ = ["Semver"]

NUMBER, PART = r"(?:0|[1-9]\d*)", r"[0-9A-Za-z-]+"
PRE = rf"(?:{NUMBER}|\d*[A-Za-z-][0-9A-Za-z-]*)"
VERSION = re.compile(
    rf"({NUMBER})\.({NUMBER})\.({NUMBER})(?:-({PRE}(?:\.{PRE})*))?(?:\+{PART}(?:\.{PART})*)?", re.ASCII
)
NUMBER_LIMIT = 1 << 64


@dataclass(frozen=True, slots=True)
class Semver:
    """A version with its pre-release identifiers. Build metadata is dropped, because comparisons ignore it."""

    major: int
    minor: int
    patch: int
    pre: tuple[str, ...] = ()

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a version, or raise ValueError."""
        match = VERSION.fullmatch(text)
        if match is None or any(int(part) >= NUMBER_LIMIT for part in match.group(1, 2, 3)):
            raise ValueError(f"Invalid Semantic Version: expected major.minor.patch, got {text!r}")
        pre = tuple(match[4].split(".")) if match[4] else ()
        return cls(int(match[1]), int(match[2]), int(match[3]), pre)

    def compare(self, other: "Semver") -> int:
        """Return -1 if this version is older than `other`, 0 if they are the same, and 1 if it is newer.

        A pre-release is older than its release. For example, 1.0.0-rc.1 is older than 1.0.0.
        """
        own_key, other_key = self.sort_key(), other.sort_key()
        return (own_key > other_key) - (own_key < other_key)

    def sort_key(self) -> tuple[object, ...]:
        """Return a sort key. Numeric pre-release identifiers come before the others, and a release comes last."""
        parts = tuple((0, int(part), "") if part.isdecimal() else (1, 0, part) for part in self.pre)
        return self.major, self.minor, self.patch, not parts, parts
