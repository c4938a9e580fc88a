"""The `measure` fixture, and the table of measurements that ends a run with `--benchmark-enable`.

Each measurement is a ratio to a baseline from the same run, so it depends little on the machine. A missed goal is
marked in the table but never fails a test. An ordinary run records and prints nothing. tests/conftest.py registers
the fixture and the hooks.
"""

import os
import platform
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import pytest

START_MARKER = "<!-- measurements: start -->"
END_MARKER = "<!-- measurements: end -->"
HEADER = ("Measurement", "Result", "Baseline", "Ratio")
SCALES = {
    "s": ((1, "s"), (1e-3, "ms"), (1e-6, "µs"), (1e-9, "ns")),
    "bytes": ((1e9, "GB"), (1e6, "MB"), (1e3, "kB"), (1, "bytes")),
}


class Baseline(NamedTuple):
    """The value that a result is divided by. A function is called only if benchmarks are enabled."""

    label: str
    value: float | Callable[[], float]


@dataclass(frozen=True)
class Measurement:
    """A result and its baseline, both in `unit`. `at_most` or `at_least` is the goal for their ratio."""

    label: str
    value: float
    baseline_label: str
    baseline: float
    unit: str = "s"
    at_most: float | None = None
    at_least: float | None = None

    def __post_init__(self):
        if self.at_most is not None and self.at_least is not None:
            raise ValueError(f"{self.label}: give either at_most or at_least, not both")
        if not self.baseline > 0:
            raise ValueError(f"{self.label}: the baseline must be positive, but it is {self.baseline}")

    @property
    def ratio(self):
        return self.value / self.baseline

    @property
    def status(self):
        """Return "met" or "missed", or an empty string if there is no goal."""
        if self.at_most is not None:
            return "met" if self.ratio <= self.at_most else "missed"
        if self.at_least is not None:
            return "met" if self.ratio >= self.at_least else "missed"
        return ""

    def cells(self):
        """Return the measurement's row, in the order of HEADER, followed by its goal and status."""
        bounds = (("at most", self.at_most), ("at least", self.at_least))
        goal = "".join(f"{words} {format_number(bound)}" for words, bound in bounds if bound is not None)
        baseline = f"{self.baseline_label} ({format_amount(self.baseline, self.unit)})"
        result = format_amount(self.value, self.unit)
        return self.label, result, baseline, format_number(self.ratio), goal, self.status


MEASUREMENTS = pytest.StashKey[list[Measurement]]()


def format_number(number):
    """Format a number with three significant digits, or as an integer if it is 100 or more."""
    return f"{number:,.0f}" if number >= 100 else f"{number:.3g}"


def format_amount(amount, unit):
    """Format an amount in the largest unit that fits, such as "1.5 ms" for 0.0015 seconds."""
    for scale, name in SCALES.get(unit, ()):
        if amount >= scale:
            return f"{format_number(amount / scale)} {name}"
    return f"{format_number(amount)} {unit}"


def count_goals(measurements):
    """Return a summary of how many goals were met and missed."""
    statuses = [measurement.status for measurement in measurements]
    return f"Goals met: {statuses.count('met')}. Goals missed: {statuses.count('missed')}."


def text_table(measurements):
    """Return the table for a terminal. Baselines get their own lines, because labels are long."""
    lines = []
    for measurement in measurements:
        label, result, baseline, ratio, goal, status = measurement.cells()
        lines.append(f"{status:<7}{label}")
        lines.append(f"{'':<9}{result} = {ratio} x {baseline}" + (f", goal: {goal}" if goal else ""))
    return "\n".join([*lines, "", count_goals(measurements)])


def markdown_table(measurements):
    """Return a table for the manual, which lists waits and leaves the goals to the terminal."""
    rows = [measurement.cells()[: len(HEADER)] for measurement in measurements]
    return f"Measured on {describe_machine()}.\n\n{format_markdown(HEADER, rows)}"


def format_markdown(header, rows):
    """Return a Markdown table."""
    rows = [header, ("---",) * len(header), *rows]
    return "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in rows)


def describe_machine():
    """Return the operating system, processor and Python version that the benchmarks ran on."""
    cpuinfo = Path("/proc/cpuinfo")
    lines = cpuinfo.read_text("utf-8").splitlines() if cpuinfo.exists() else []
    models = [line.partition(":")[2].strip() for line in lines if line.startswith("model name")]
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    processor = models[0] if models else platform.machine()
    return f"{platform.system()} with {cores} CPU cores ({processor}) and Python {platform.python_version()}"


def replace_table(page, table):
    """Return the text of `page` with `table` between its two markers."""
    before, _, rest = page.partition(START_MARKER)
    _, end, after = rest.partition(END_MARKER)
    if not end:
        raise ValueError(f"the page needs the line {START_MARKER} followed by the line {END_MARKER}")
    return f"{before}{START_MARKER}\n\n{table}\n\n{END_MARKER}{after}"


def listed_on(page, measurements):
    """Return the measurements whose label starts a table row between the markers of `page`."""
    table = page.partition(START_MARKER)[2].partition(END_MARKER)[0]
    return [measurement for measurement in measurements if f"\n| {measurement.label} |" in table]


@pytest.fixture
def measure(request, benchmark):
    """Return a function that records a measurement. Start each label with its topic and a colon."""

    def record(label, value, baseline, *, unit="s", at_most=None, at_least=None):
        if not benchmark.enabled:
            return
        divisor = baseline.value() if callable(baseline.value) else baseline.value
        measurement = Measurement(label, value, baseline.label, divisor, unit, at_most, at_least)
        request.config.stash.setdefault(MEASUREMENTS, []).append(measurement)
        benchmark.extra_info[label] = measurement.ratio

    return record


def pytest_addoption(parser):
    group = parser.getgroup("measurements", "the table of measurements (needs --benchmark-enable)")
    group.addoption("--measurements-markdown", action="store_true", help="print the table as Markdown")
    group.addoption(
        "--measurements-page",
        type=Path,
        metavar="FILE",
        help="update the table between the markers in this Markdown file, keeping only the rows that it lists",
    )


def pytest_configure(config):
    # Check the page first, so that a typo doesn't waste a long run.
    if page := config.getoption("measurements_page"):
        try:
            replace_table(page.read_text("utf-8"), "")
        except (OSError, ValueError) as error:
            raise pytest.UsageError(f"--measurements-page: can't update {page}: {error}") from None


def pytest_terminal_summary(terminalreporter, exitstatus, config):
    recorded = config.stash.get(MEASUREMENTS, [])
    measurements = sorted(recorded, key=lambda measurement: measurement.label.partition(":")[0].lower())
    as_markdown, page = config.getoption("measurements_markdown"), config.getoption("measurements_page")
    if not measurements:
        if as_markdown or page:
            terminalreporter.line("Nothing was measured. Pass --benchmark-enable, and don't use -n.")
        return
    terminalreporter.section("measurements")
    terminalreporter.line(markdown_table(measurements) if as_markdown else text_table(measurements))
    if page and exitstatus == pytest.ExitCode.INTERRUPTED:
        terminalreporter.line(f"{page} was not updated, because the run was interrupted.")
    elif page:
        text = page.read_text("utf-8")
        page.write_text(replace_table(text, markdown_table(listed_on(text, measurements))), "utf-8")
        terminalreporter.line(f"Updated {page}. Benchmarks that failed or were skipped lose their rows.")
