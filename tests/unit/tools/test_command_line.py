"""The command line, and `kubedev run`."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

import kubedev
from kubedev import __main__ as command_line
from kubedev.tools import run
from kubedev.tools.notebooks import UnknownLabError, all_labs, copy_missing, find
from tests.lab_server import MARK, leftover_processes, private_environment

Write = Callable[..., Path]


@pytest.fixture
def write(tmp_path: Path) -> Write:
    """Return a function that writes a notebook with code cells `cell-0`, `cell-1`, ... and returns its
    path.
    """

    def write(name: str, *sources: str) -> Path:
        code = {"cell_type": "code", "metadata": {}, "execution_count": None, "outputs": []}
        cells = [{**code, "id": f"cell-{i}", "source": source} for i, source in enumerate(sources)]
        path = tmp_path / f"{name}.ipynb"
        path.write_text(
            json.dumps({"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}), "utf-8"
        )
        return path

    return write


def kubedev_command(*arguments: str | Path, mark: str = "") -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, MARK: mark, "COLUMNS": "200"}
    command = [sys.executable, "-m", "kubedev", *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, env=environment, timeout=120)


def test_version_includes_the_kubernetes_version(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as end:
        command_line.main(["--version"])
    assert end.value.code == 0
    out = capsys.readouterr().out
    assert kubedev.__version__ in out
    assert kubedev.KUBERNETES_VERSION in out


def test_unknown_command_lists_the_valid_ones(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as end:
        command_line.main(["nope"])
    assert end.value.code == 2
    # Whether argparse quotes the choices differs even between patch releases of Python.
    assert "lab, run, kubelet, plugin" in capsys.readouterr().err.replace("'", "")


def test_command_gets_its_arguments_and_returns_the_exit_code(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    got: list[list[str]] = []
    monkeypatch.setattr("kubedev.tools.plugin.main", lambda argv: got.append(argv) or 7)
    assert command_line.main(["plugin", "--resource", "a.com/b", "--help"]) == 7
    assert got == [["--resource", "a.com/b", "--help"]]


def test_missing_grpc_is_reported_with_install_instructions(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """See https://github.com/jupyterlite/jupyterlite/issues/1342"""

    def without_grpc(name: str) -> None:
        raise ModuleNotFoundError("No module named 'grpc'", name="grpc")

    monkeypatch.setattr(command_line.importlib, "import_module", without_grpc)
    monkeypatch.setattr(command_line, "sys", SimpleNamespace(platform="linux", stderr=sys.stderr))
    assert command_line.main(["kubelet"]) == 2
    error = capsys.readouterr().err
    assert "pip install grpcio" in error
    assert "in-memory transport works without it" in error
    command_line.sys.platform = "win32"
    assert command_line.main(["kubelet"]) == 2
    assert "pip install" not in capsys.readouterr().err


@pytest.mark.parametrize("given", ["00", "0", "00-one", "one", "00-one.ipynb"])
def test_a_lab_is_found_by_number_name_or_file(write: Write, given: str) -> None:
    lab = write("00-one")
    write("01-two")
    assert find(given, lab.parent) == lab


def test_path_is_used_as_given(write: Write, tmp_path: Path) -> None:
    elsewhere = write("own")
    assert find(str(elsewhere), tmp_path / "none") == elsewhere


@pytest.mark.parametrize("given", ["02", "three", "no/such/place.ipynb", ""])
def test_unknown_lab_lists_the_available_ones(write: Write, given: str) -> None:
    folder = write("00-one").parent
    write("01-two")
    with pytest.raises(UnknownLabError, match=r": 00-one, 01-two$"):
        find(given, folder)


def test_labs_are_sorted_and_unnumbered_notebooks_are_ignored(write: Write) -> None:
    labs = [write("10-b"), write("02-a")]
    write("notes")
    assert all_labs(labs[0].parent) == [labs[1], labs[0]]


def test_copying_adds_missing_files_and_never_overwrites(tmp_path: Path) -> None:
    source, target = tmp_path / "source", tmp_path / "target"
    (source / "more").mkdir(parents=True)
    (source / ".checkpoints").mkdir()
    for name in ("a", "b", "more/c", ".hidden", ".checkpoints/a"):
        (source / name).write_text(f"new {name}", "utf-8")
    target.mkdir()
    (target / "a").write_text("mine", "utf-8")
    assert copy_missing(source, target) == 2
    assert copy_missing(source, target) == 0
    there = {
        path.relative_to(target).as_posix(): path.read_text("utf-8")
        for path in target.rglob("*")
        if path.is_file()
    }
    assert there == {"a": "mine", "b": "new b", "more/c": "new more/c"}


@pytest.mark.slow
def test_run_prints_one_line_per_lab_and_does_not_modify_notebooks(write: Write) -> None:
    good = write("00-good", "print(1)", "import os; os.getcwd()")
    bad = write("01-bad", "x = 1", "1 / 0", "print('never')")
    before = good.read_text("utf-8"), bad.read_text("utf-8")
    ran = kubedev_command("run", good, bad, mark="run-lines")
    first, second = ran.stdout.splitlines()
    assert re.fullmatch(r"00-good  [0-9.]+ s  ok", first)
    failed = r"01-bad  [0-9.]+ s  failed  cell cell-1: ZeroDivisionError: division by zero"
    assert re.fullmatch(failed, second)
    assert ran.returncode == 1
    assert (good.read_text("utf-8"), bad.read_text("utf-8")) == before
    assert sorted(path.name for path in good.parent.iterdir()) == ["00-good.ipynb", "01-bad.ipynb"]
    assert leftover_processes("run-lines") == []


@pytest.mark.slow
def test_run_exits_zero_if_all_labs_pass(write: Write) -> None:
    assert kubedev_command("run", write("00-good", "print(1)")).returncode == 0


@pytest.mark.slow
def test_parallel_labs_are_reported_in_order(write: Write) -> None:
    waits = write("00-waits", "import os, time\nwhile not os.path.exists('last'): time.sleep(0.05)")
    ran = kubedev_command(
        "run", "--jobs", "2", waits, write("01-next", "1"), write("02-last", "open('last', 'w')")
    )
    assert [line.split()[0] for line in ran.stdout.splitlines()] == ["00-waits", "01-next", "02-last"]
    assert ran.returncode == 0


def test_lab_and_slides_commands_do_not_import_lark() -> None:
    source = "import sys, kubedev.tools.lab, kubedev.tools.slides.command; print('lark' in sys.modules)"
    ran = subprocess.run([sys.executable, "-c", source], capture_output=True, text=True)
    assert ran.stdout == "False\n", ran.stderr


def test_run_rejects_an_unknown_lab() -> None:
    ran = kubedev_command("run", "77")
    assert ran.returncode == 2
    assert "no lab '77': expected a number" in ran.stderr


@pytest.mark.slow
def test_run_reports_the_cell_that_killed_the_kernel_or_timed_out(write: Write) -> None:
    """See https://github.com/jupyter/nbconvert/issues/277"""
    dead = run.execute(write("00-dead", "x = 1", "import os; os._exit(1)"))
    assert (dead.cell, dead.error) == ("cell-1", "the kernel died")
    hangs = run.execute(write("01-hangs", "import time; time.sleep(60)"), timeout=1)
    assert (hangs.cell, hangs.error) == ("cell-0", "still running after 1 s")
    assert hangs.seconds < 30


def test_run_reports_a_file_that_is_not_a_notebook(tmp_path: Path) -> None:
    path = tmp_path / "00-text.ipynb"
    path.write_text("not a notebook", "utf-8")
    assert run.execute(path).error.startswith("is not a notebook: invalid JSON on line 1")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.slow
def test_interrupted_run_leaves_no_kernel(write: Write, number: int, tmp_path: Path) -> None:
    """See https://github.com/zeno-ml/zeno/issues/477"""
    started = tmp_path / "started"
    lab = write("00-long", f"open({str(started)!r}, 'w').close()", "import time; time.sleep(60)")
    mark = f"stopped-{number}"
    process = subprocess.Popen(
        [sys.executable, "-m", "kubedev", "run", *[lab] * 5],
        env={**private_environment(tmp_path), MARK: mark},
        stdout=subprocess.PIPE,
        text=True,
    )
    end = time.monotonic() + 60
    while not started.exists() and time.monotonic() < end:
        time.sleep(0.1)
    process.send_signal(number)
    out, _ = process.communicate(timeout=30)
    assert process.returncode == 130
    assert out == "Stopped.\n"
    assert leftover_processes(mark) == []
