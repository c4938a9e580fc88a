"""Parsing and formatting of Linux CPU lists. For example, `0-3,8` means CPUs 0, 1, 2, 3, and 8.

A set of CPUs is a plain frozenset of ints.

Source: `k8s.io/utils/cpuset/cpuset.go`.
"""

import re
from itertools import groupby

from kubedev._errors import KubedevError
from kubedev.api.gocompat.text import quote

__all__ = ["CPUSet", "CPUSetError", "format_cpus", "parse_cpus"]

CPUSet = frozenset[int]

MAX_RANGE_SIZE = 1 << 20
"""The maximum number of CPUs in one range. Kubernetes has no limit, so a huge range makes it run out of memory."""


class CPUSetError(KubedevError, ValueError):
    """An invalid CPU list. The message matches Go's."""


def parse_cpus(text: str) -> CPUSet:
    """Parse a list of CPUs and CPU ranges. An empty string gives the empty set."""
    if not text:
        return frozenset()
    cpus: set[int] = set()
    for part in text.split(","):
        first, dash, last = part.partition("-")
        start = _number(first)
        end = _number(last) if dash else start
        if start > end:
            raise CPUSetError(f"invalid range {quote(part)} ({start} > {end})")
        if end - start >= MAX_RANGE_SIZE:
            raise CPUSetError(f"invalid range {quote(part)}: expected at most {MAX_RANGE_SIZE} CPUs")
        cpus.update(range(start, end + 1))
    return frozenset(cpus)


def _number(text: str) -> int:
    if not re.fullmatch(r"[+-]?[0-9]+", text):
        raise CPUSetError(f"strconv.Atoi: parsing {quote(text)}: invalid syntax")
    is_negative, digits = text.startswith("-"), text.lstrip("+-").lstrip("0")
    # An int64 has at most 19 digits.
    if (
        len(digits) > 19
        or not -(1 << 63) <= (number := int(digits or "0") * (-1 if is_negative else 1)) < 1 << 63
    ):
        raise CPUSetError(f"strconv.Atoi: parsing {quote(text)}: value out of range")
    return number


def format_cpus(cpus: CPUSet) -> str:
    """Format a set of CPUs, combining consecutive ones into ranges."""
    ordered = sorted(cpus)
    # Consecutive CPUs all have the same difference between their ID and their index in the list.
    runs = [[cpu for _, cpu in run] for _, run in groupby(enumerate(ordered), lambda pair: pair[1] - pair[0])]
    return ",".join(str(run[0]) if len(run) == 1 else f"{run[0]}-{run[-1]}" for run in runs)
