"""Clusters work inside a running event loop, and after a cell is interrupted."""

import asyncio
import subprocess
import sys
import threading
import time
from pathlib import Path

import nbformat
import pytest
from nbclient.exceptions import CellExecutionError

from tests.notebooks.kernel import kernel_of

SCRIPT = """\
from kubedev.lab import Lab
lab = Lab("script")
lab.plugin("nvidia.com/gpu", devices=2)
lab.apply("one-gpu")
print(lab.pod("trainer").phase)
lab.close()
"""


def notebook(folder: Path, *sources: str) -> Path:
    path = folder / "case.ipynb"
    nbformat.write(
        nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source) for source in sources]), path
    )
    return path


def test_a_lab_runs_in_a_script() -> None:
    ran = subprocess.run([sys.executable, "-c", SCRIPT], capture_output=True, text=True)
    assert ran.stdout == "Running\n", ran.stderr


def test_a_lab_runs_inside_a_running_event_loop(capsys: pytest.CaptureFixture[str]) -> None:
    async def main() -> None:
        exec(SCRIPT, {})

    asyncio.run(main())
    assert capsys.readouterr().out == "Running\n"


def test_a_lab_runs_in_a_notebook(tmp_path: Path) -> None:
    with kernel_of(notebook(tmp_path)) as kernel:
        assert kernel.run_code(SCRIPT) == ["Running"]


def test_an_interrupt_leaves_the_lab_usable(tmp_path: Path) -> None:
    start = 'from kubedev.lab import Lab\nlab = Lab("interrupted")\nlab.plugin("nvidia.com/gpu", devices=2)'
    sleep = "import pathlib, time; pathlib.Path('asleep').touch()\nwhile True: time.sleep(0.1)"

    def interrupt_when_asleep() -> None:
        while not (tmp_path / "asleep").exists():
            time.sleep(0.05)
        kernel.interrupt()

    with kernel_of(notebook(tmp_path, start, sleep)) as kernel:
        kernel.run(kernel.cells[:1])
        before = kernel.census()
        threading.Thread(target=interrupt_when_asleep, daemon=True).start()
        with pytest.raises(CellExecutionError) as interrupted:
            kernel.run(kernel.cells[1:])
        assert interrupted.value.ename == "KeyboardInterrupt"
        assert kernel.census()["processes"] == before["processes"]  # The plugin wasn't interrupted.
        assert kernel.run_code('lab.apply("one-gpu"); print(lab.pod("trainer").phase)') == ["Running"]
        kernel.run(kernel.cells[:1])  # The new cluster replaces the first one.
        assert kernel.settle(before)["sockets"] == before["sockets"]
