"""Column alignment, ages and dates, formatted as kubectl formats them."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from itertools import groupby
from typing import Any

from kubedev.api.quantity import Quantity
from kubedev.kubectl.objects.values import Json, dig, parse_timestamp

__all__ = [
    "NONE",
    "align",
    "format_age",
    "format_date",
    "format_duration",
    "format_labels",
    "format_selector",
    "format_table",
    "get_quantity",
]

NONE = "<none>"


def format_table(rows: Iterable[Sequence[object]]) -> str:
    """Format rows as the table that `kubectl get` prints."""
    cells = [[_one_line(str(cell)) for cell in row] for row in rows]
    widths = [max(6, max(map(len, column)) + 3) for column in zip(*cells, strict=True)]
    return "".join("".join(map(str.ljust, row[:-1], widths)) + row[-1] + "\n" for row in cells)


def _one_line(text: str) -> str:
    first, *rest = text.replace("\t", " ").split("\n")
    return f"{first}..." if rest else first


def align(lines: Iterable[str]) -> str:
    """Align tab-separated cells as `kubectl describe` does.

    A column is aligned only across adjacent lines. A line without that column, such as a heading, starts a new
    section, and each section gets its own column widths. Go: `text/tabwriter`.
    """
    rows = [line.split("\t") for text in lines for line in text.split("\n")]

    def pad(block: list[list[str]], column: int) -> None:
        for has_column, group in groupby(block, lambda row: len(row) > column + 1):
            if has_column:
                adjacent = list(group)
                width = max(len(row[column]) for row in adjacent) + 2
                for row in adjacent:
                    row[column] = row[column].ljust(width)
                pad(adjacent, column + 1)

    pad(rows, 0)
    return "".join("".join(row) + "\n" for row in rows)


def format_duration(seconds: float) -> str:
    """Format a duration with two or three digits of precision. Go: `duration.HumanDuration`."""
    total = int(seconds)
    minutes, hours, days = total // 60, total // 3600, total // 86400
    if total < -1:
        return "<invalid>"
    if total < 120:
        return f"{max(total, 0)}s"
    for applies, amount, unit, remainder, small_unit in (
        (minutes < 10, minutes, "m", total % 60, "s"),
        (hours < 3, minutes, "m", 0, ""),
        (hours < 8, hours, "h", minutes % 60, "m"),
        (hours < 48, hours, "h", 0, ""),
        (days < 8, days, "d", hours % 24, "h"),
        (days < 2 * 365, days, "d", 0, ""),
        (days < 8 * 365, days // 365, "y", days % 365, "d"),
    ):
        if applies:
            return f"{amount}{unit}{remainder}{small_unit}" if remainder else f"{amount}{unit}"
    return f"{days // 365}y"


def format_age(stamp: str | None, now: float) -> str:
    """Return how long ago a timestamp was. `now` is the time on the simulated clock."""
    return format_duration(now - parse_timestamp(stamp)) if stamp else "<unknown>"


def format_date(stamp: str | None) -> str:
    """Format a timestamp as `kubectl describe` does."""
    if not stamp:
        return "Mon, 01 Jan 0001 00:00:00 +0000"
    weekday, month, day, time, year = (
        datetime.fromisoformat(stamp).ctime().split()
    )  # unlike strftime, ctime doesn't depend on the locale
    return f"{weekday}, {int(day):02} {month} {year} {time} +0000"


def get_quantity(amounts: Mapping[str, Any], name: str) -> Quantity:
    """Return the quantity of one resource from a dict such as {"cpu": "2"}, or 0 if it is missing."""
    return Quantity.from_json(amounts.get(name, "0"))


def format_labels(labels: Mapping[str, str] | None) -> str:
    """Format labels as `a=1,b=2`."""
    return ",".join(f"{key}={value}" for key, value in sorted((labels or {}).items())) or NONE


def format_selector(selector: Json | None) -> str:
    """Format a label selector as it is written on the command line. Go: `metav1.FormatLabelSelector`."""
    terms = [(key, f"{key}={value}") for key, value in dig(selector, "matchLabels", {}).items()]
    for expression in dig(selector, "matchExpressions", []):
        key, operator = expression.get("key", ""), expression.get("operator", "")
        in_set = f"{key} {operator.lower()} ({','.join(sorted(expression.get('values') or ()))})"
        terms.append((key, {"Exists": key, "DoesNotExist": f"!{key}"}.get(operator, in_set)))
    return ",".join(text for _, text in sorted(terms, key=lambda term: term[0])) or NONE
