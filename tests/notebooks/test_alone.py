"""Every lab runs to its end where there is neither gRPC nor a thread nor a process, as in a browser."""

import ast
from pathlib import Path

import pytest

from kubedev.views.texts import ui_text
from tests.notebooks.kernel import Kernel, kernel_of
from tests.notebooks.test_notebooks import code, each_lab

MISSING = ui_text("needs-wire", what="|").partition("|")

ALONE = """import os, subprocess, threading

def start(thread):
    if threading.current_thread() is threading.main_thread() and not type(thread).__module__.startswith("zmq."):
        raise RuntimeError("can't start new thread")
    begin(thread)

def no_process(*_, **__):
    raise OSError(138, "Function not implemented")

begin, threading.Thread.start = threading.Thread.start, start
subprocess.Popen = os.fork = no_process"""
"""Said to a kernel that runs already: it has threads of its own."""


@pytest.fixture
def without_packages(tmp_path: Path) -> str:
    """A folder for PYTHONPATH: a Python that finds it lacks what a browser has no packages of."""
    lacks = ("grpc", "watchfiles", "msgspec", "rich")
    lines = [f"sys.modules[{name!r}] = None" for name in lacks]
    (tmp_path / "sitecustomize.py").write_text("\n".join(["import sys", *lines]))
    return str(tmp_path)


@each_lab
@pytest.mark.slow
def test_a_lab_runs_all_alone_and_only_tagged_cells_say_what_is_missing(
    lab: Path, without_packages: str
) -> None:
    with kernel_of(lab, PYTHONPATH=without_packages) as kernel:
        kernel.say(ALONE)
        met: set[tuple[str, str]] = set()
        for cell in code(kernel.cells):
            met |= kinds(kernel, taken_over(cell.source))
            kernel.run([cell])
            said = "".join(output.text for output in cell.outputs if output.output_type == "stream")
            lacks = said.startswith(MISSING[0]) and said.strip().endswith(MISSING[2])
            assert lacks == ("needs-wire" in cell.metadata.get("tags", ())), (cell.id, said)
        assert met == kinds(kernel, {name for name, _ in met}), "a cell that is run again finds what it found"


def taken_over(source: str) -> set[str]:
    """The names that a cell reads and does not give itself."""
    nodes = list(ast.walk(ast.parse(source)))
    names = [node for node in nodes if isinstance(node, ast.Name)]
    given = {name.id for name in names if isinstance(name.ctx, ast.Store)}
    given |= {node.name for node in nodes if isinstance(node, ast.FunctionDef | ast.ClassDef)}
    return {name.id for name in names} - given - {node.arg for node in nodes if isinstance(node, ast.arg)}


def kinds(kernel: Kernel, names: set[str]) -> set[tuple[str, str]]:
    """Those of the names that the kernel knows, each with the type of its value."""
    (said,) = kernel.say(f"print([(n, type(v).__name__) for n, v in globals().items() if n in {names}])")
    return set(ast.literal_eval(said))
