"""Every lab runs from the top in a real kernel, in each of the ways that readers run it."""

import shutil

import nbformat
import pytest

from kubedev.lab.progress_file import FILE
from tests.notebooks.kernel import kernel_of
from tests.notebooks.labs import (
    NOTEBOOKS,
    WITH_LESSON,
    check_passed,
    code_cells,
    for_each,
    solved_cells,
    wrong_outputs,
)
from tests.support.system import needs_unix_sockets

pytestmark = pytest.mark.timeout(900)

# The kernel already has threads of its own, so this runs as a cell and not at startup.
NO_THREADS_OR_PROCESSES = """import os, subprocess, threading

def _start(thread, start=threading.Thread.start, threading=threading):
    if threading.current_thread() is threading.main_thread() and not type(thread).__module__.startswith("zmq."):
        raise RuntimeError("can't start new thread")
    start(thread)

def _no_process(*_, **__):
    raise OSError(138, "Function not implemented")

threading.Thread.start = _start
subprocess.Popen = os.fork = _no_process
del os, subprocess, threading"""
NOT_IN_A_BROWSER = ("grpc", "watchfiles", "msgspec", "rich")


@pytest.fixture
def notebook(lab, tmp_path):
    """The lab in a copy of its folder."""
    return shutil.copytree(lab.parent, tmp_path / "labs", ignore=shutil.ignore_patterns(".*")) / lab.name


def outputs(kernel):
    return {cell.id: cell.outputs for cell in code_cells(kernel.cells)}


@pytest.mark.slow
@for_each(NOTEBOOKS)
def test_a_lab_runs_twice_and_next_to_a_solved_copy_and_leaves_nothing_behind(lab, notebook):
    files = set(notebook.parent.rglob("*"))
    solutions = solved_cells(lab) if lab in WITH_LESSON else {}
    with kernel_of(notebook) as kernel, kernel_of(notebook) as solved:
        cells = code_cells(kernel.cells)
        kernel.run(cells)
        assert wrong_outputs(cells, outputs(kernel)) == {}
        assert [cell for cell in solutions if check_passed(outputs(kernel)[cell])] == [], (
            "solved from the start"
        )

        for mine, theirs in zip(cells, code_cells(solved.cells), strict=True):
            theirs.source = solutions.get(theirs.id, theirs.source)
            kernel.run([mine])
            solved.run([theirs])
        assert wrong_outputs(cells, outputs(kernel)) == {}
        assert [cell for cell in solutions if not check_passed(outputs(solved)[cell])] == []
    # kernel_of has checked that no process, socket or temporary file outlives its kernel.
    assert set(notebook.parent.rglob("*")) - {notebook.parent / FILE} == files


@for_each(NOTEBOOKS[:1])
def test_a_lab_runs_without_grpc_threads_or_processes(lab, notebook, tmp_path):
    """This imitates a browser's Python. `tests/browser/test_site.py` runs every lab in the real one."""
    blocked = "".join(f"sys.modules[{name!r}] = None\n" for name in NOT_IN_A_BROWSER)
    (tmp_path / "sitecustomize.py").write_text(f"import sys\n{blocked}", "utf-8")
    with kernel_of(notebook, PYTHONPATH=str(tmp_path)) as kernel:
        kernel.run_code(NO_THREADS_OR_PROCESSES)
        kernel.run(code_cells(kernel.cells))
        assert wrong_outputs(kernel.cells, outputs(kernel), sockets=False) == {}


def test_a_kubectl_error_is_noticed_unless_the_cell_expects_it(tmp_path):
    new_cell, expected = nbformat.v4.new_code_cell, {"tags": ["expect-error"]}
    cells = [
        new_cell("%load_ext kubedev\nfrom kubedev import Cluster\ncluster = Cluster(transport='memory')"),
        new_cell("%kubectl get pod missing", id="untagged"),
        new_cell("%kubectl get pod missing", metadata=expected),
        new_cell("%kubectl get nodes", id="needless-tag", metadata=expected),
    ]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), tmp_path / "errors.ipynb")
    with kernel_of(tmp_path / "errors.ipynb") as kernel:
        kernel.run(kernel.cells)
        assert list(wrong_outputs(kernel.cells, outputs(kernel))) == ["untagged", "needless-tag"]


@needs_unix_sockets
def test_leak_check_detects_leftover_threads_sockets_and_processes(tmp_path):
    leaving = (
        "import socket, subprocess, sys, tempfile, threading\n"
        "folder = tempfile.TemporaryDirectory()\n"
        "listener = socket.socket(socket.AF_UNIX)\n"
        "listener.bind(f'{folder.name}/a.sock')\n"
        "process = subprocess.Popen([sys.executable, '-c', 'input()'], stdin=subprocess.PIPE)\n"
        "threading.Thread(target=threading.Event().wait, daemon=True, name='sleeper').start()"
    )
    notebook = tmp_path / "leaves.ipynb"
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(leaving)]), notebook)
    with kernel_of(notebook) as kernel:
        before = kernel.census()
        kernel.run(kernel.cells)
        left = {kind: count - before[kind] for kind, count in kernel.census().items()}
        assert left["threads"] == {"sleeper": 1}
        assert left["sockets"] == {"a.sock": 1}
        assert [command.split()[-1] for command in left["processes"]] == ["input()"]
        kernel.run_code("folder.cleanup()")
