"""The table of measurements: goals, formatting, and what pytest prints."""

import os
import subprocess
import sys

import pytest

from tests.conftest import ROOT
from tests.support.measurements import (
    END_MARKER,
    START_MARKER,
    Measurement,
    markdown_table,
    replace_table,
    text_table,
)

PAGE = f"# Title\n{START_MARKER}\n| Sorting: a long list | 9 s |\n{END_MARKER}\nLast line.\n"
BENCHMARK = """
from tests.support.measurements import Baseline

def test_sorting(benchmark, measure):
    benchmark.pedantic(sorted, ([2, 1],))
    measure("Sorting: a long list", 6, Baseline("a short list", lambda: 2), at_most=2.5)
    measure("Sorting: an unlisted detail", 6, Baseline("a short list", 2))
"""


@pytest.mark.parametrize(
    ("value", "goal", "status"),
    [
        (3, {"at_most": 2}, "met"),
        (4, {"at_most": 2}, "met"),
        (4.1, {"at_most": 2}, "missed"),
        (1, {"at_most": 0}, "missed"),
        (5, {"at_least": 2}, "met"),
        (4, {"at_least": 2}, "met"),
        (3.9, {"at_least": 2}, "missed"),
        (float("nan"), {"at_most": 2}, "missed"),
        (4, {}, ""),
    ],
)
def test_goal_applies_to_the_ratio(value, goal, status):
    assert Measurement("sort", value, "copy", 2, **goal).status == status


@pytest.mark.parametrize("fields", [{"baseline": 0}, {"baseline": 1, "at_most": 2, "at_least": 1}])
def test_zero_baseline_or_two_goals_are_rejected(fields):
    with pytest.raises(ValueError, match="sort"):
        Measurement("sort", 1, "copy", **fields)


def test_tables_list_every_measurement_and_count_the_goals():
    measurements = [
        Measurement("a|b", 0.003, "loop", 0.002, at_most=2),
        Measurement("rate", 5000, "Go", 500, "pods/s", at_least=15),
        Measurement("size", 2_500_000, "file", 500, "bytes"),
    ]
    rows = [line for line in markdown_table(measurements).splitlines() if line.startswith("|")]
    assert rows[2:] == [
        r"| a\|b | 3 ms | loop (2 ms) | 1.5 |",
        "| rate | 5,000 pods/s | Go (500 pods/s) | 10 |",
        "| size | 2.5 MB | file (500 bytes) | 5,000 |",
    ]
    lines = text_table(measurements).splitlines()
    assert [line.split() for line in lines[:6:2]] == [["met", "a|b"], ["missed", "rate"], ["size"]]
    assert lines[-1] == "Goals met: 1. Goals missed: 1."


def test_only_the_text_between_the_markers_is_replaced():
    assert replace_table(PAGE, "new") == f"# Title\n{START_MARKER}\n\nnew\n\n{END_MARKER}\nLast line.\n"


@pytest.mark.parametrize("page", ["", START_MARKER, END_MARKER + START_MARKER])
def test_page_without_both_markers_in_order_is_rejected(page):
    with pytest.raises(ValueError, match="measurements: start"):
        replace_table(page, "new")


def test_manual_page_has_the_markers():
    assert "new table" in replace_table((ROOT / "labs/docs/performance.md").read_text("utf-8"), "new table")


def run_pytest(directory, *options):
    (directory / "test_sorting.py").write_text(BENCHMARK, "utf-8")
    plugins = ["-p", "pytest_benchmark.plugin", "-p", "tests.support.measurements"]
    environment = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONUTF8": "1"}
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    command = [sys.executable, "-m", "pytest", *plugins, "--benchmark-disable", *options]
    return subprocess.check_output(command, cwd=directory, env=inherited | environment, encoding="utf-8")


def test_a_result_is_printed_and_written_and_a_missed_goal_does_not_fail_the_run(tmp_path):
    page = tmp_path / "page.md"
    page.write_text(PAGE, "utf-8")
    output = run_pytest(
        tmp_path, "--benchmark-enable", "--measurements-markdown", "--measurements-page=page.md"
    )
    row = "| Sorting: a long list | 6 s | a short list (2 s) | 3 |"
    assert row in output
    assert row in page.read_text("utf-8")
    assert "unlisted detail" in output
    assert "unlisted detail" not in page.read_text("utf-8")


def test_ordinary_run_prints_no_table(tmp_path):
    output = run_pytest(tmp_path)
    assert "1 passed" in output
    assert "Sorting" not in output
    assert "Goals" not in output
