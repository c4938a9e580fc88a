"""Tests pass however they are started, or are skipped with an accurate reason."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conftest import run_order, scope_of
from tests.support.system import needs_unix_signals

ROOT = Path(__file__).parents[2]
PYTEST = (sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider")
PROBE = """
import signal
def test_probe():
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
"""


@needs_unix_signals
def test_sigint_handler_is_restored_when_the_shell_ignores_it(tmp_path: Path) -> None:
    probe = tmp_path / "test_probe.py"
    probe.write_text(PROBE, "utf-8")
    ran = subprocess.run(
        [*PYTEST, "-p", "tests.conftest", str(probe)],
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_IGN),
        cwd=ROOT,
        capture_output=True,
        text=True,
    )
    assert "1 passed" in ran.stdout, ran.stdout + ran.stderr


def test_missing_vectors_are_skipped_with_a_reason(tmp_path: Path) -> None:
    (tmp_path / "absent.py").write_text(
        "from tests.vectors import runner\nrunner.is_built = lambda family: False\n", "utf-8"
    )
    path = f"{tmp_path}{os.pathsep}{ROOT}"
    ran = subprocess.run(
        [*PYTEST, "-rs", "-p", "absent", "tests/unit/test_vectors.py"],
        env={**os.environ, "PYTHONPATH": path},
        cwd=ROOT,
        capture_output=True,
        text=True,
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "too large for the source archive" in ran.stdout
    assert "1 skipped" in ran.stdout


def test_tests_that_share_a_kernel_or_browser_run_on_one_worker() -> None:
    alone = "tests/notebooks/test_notebooks.py::TestLab"
    assert scope_of(f"{alone}::test_runs[00-one]") == scope_of(f"{alone}::test_twice[00-one]")
    assert scope_of(f"{alone}::test_runs[00-one]") != scope_of(f"{alone}::test_runs[01-two]")
    assert scope_of("tests/browser/test_x.py::test_a[light]") == scope_of("tests/browser/test_x.py::test_b")
    assert scope_of("tests/browser/test_labs.py::Test01::test_a") == "tests/browser/test_labs.py::Test01"
    assert scope_of("tests/unit/test_x.py::test_a[a::b]") == "tests/unit/test_x.py"


def test_workers_run_the_slowest_folders_first(tmp_path: Path) -> None:
    folders = ("unit", "notebooks", "browser")
    for folder in folders:
        (tmp_path / "tests" / folder).mkdir(parents=True)
        for name in "ab":
            (tmp_path / "tests" / folder / f"test_{folder}_{name}.py").write_text(
                "def test_it(): pass\n", "utf-8"
            )
    ran = subprocess.run(
        [
            *PYTEST,
            "-p",
            "tests.conftest",
            "-vv",
            "-n",
            "2",
            "--dist",
            "loadscope",
            "--rootdir",
            tmp_path,
            tmp_path,
        ],
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        cwd=tmp_path,
        capture_output=True,
        text=True,
    )
    assert "6 passed" in ran.stdout, ran.stdout + ran.stderr
    for worker in ("gw0", "gw1"):
        places = [run_order(path) for path in re.findall(rf"\[{worker}\].* PASSED (\S+)", ran.stdout)]
        assert places == sorted(places) != []


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ([], {"quick"}),
        (["--slow"], {"marked", "in_a_slow_folder"}),
        (["tests/unit"], {"quick", "marked"}),
        (["tests"], {"quick", "marked", "in_a_slow_folder"}),
    ],
)
def test_the_quick_and_the_slow_run_share_out_all_tests(tmp_path, arguments, expected) -> None:
    files = {
        "pytest.ini": "[pytest]\ntestpaths = tests\nmarkers = slow",
        "tests/unit/test_a.py": (
            "import pytest\ndef test_quick(): pass\n@pytest.mark.slow\ndef test_marked(): pass"
        ),
        "tests/browser/test_b.py": "def test_in_a_slow_folder(): pass",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, "utf-8")
    ran = subprocess.run(
        [*PYTEST, "-p", "quick_or_slow", "--collect-only", *arguments],
        env={
            **os.environ,
            "PYTHONPATH": str(ROOT / "tests" / "support"),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "PYTEST_ADDOPTS": "",
        },
        cwd=tmp_path,
        capture_output=True,
        text=True,
    )
    assert set(re.findall(r"::test_(\w+)", ran.stdout)) == expected, ran.stdout + ran.stderr


def test_readme_contributing_and_ci_use_the_same_test_command() -> None:
    line = "pytest -n 3 --dist loadscope"
    assert all(line in (ROOT / name).read_text("utf-8") for name in ("README.md", "CONTRIBUTING.md"))
    assert "README.md" in (ROOT / ".ci" / "run").read_text("utf-8")
