"""Lab 20's program: where its functions come from, the comparison, and real plugins."""

import ast
import linecache
import shutil
import subprocess
import sys
from contextlib import ExitStack

import pytest

from kubedev.course import lab14, load_lesson
from kubedev.course import lab20 as lab
from kubedev.course.lab20._tour import FUNCTIONS
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from tests.conftest import ROOT
from tests.notebooks.labs import code_cells, read
from tests.unit.course.test_lab14 import RESOURCE, solved  # noqa: F401 (a fixture)

NOTEBOOK = ROOT / "labs" / "20-build-your-own.ipynb"
FINISHED = ROOT / "labs" / "answers" / "tiny_cluster.py"


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(source, namespace):
    """Run code as a notebook cell does, so that its source can be found."""
    name = f"<cell {hash(source)}>"
    linecache.cache[name] = len(source), None, f"{source}\n".splitlines(keepends=True), name
    exec(compile(source, name, "exec"), namespace)
    return namespace


def run_notebook():
    """Run the cells that define the program, and return their namespace."""
    namespace = {"__name__": "__main__", "lab": lab}
    for cell in code_cells(read(NOTEBOOK).cells):
        if cell.id not in ("setup", "tour", "ask-last-word", "compare", "plant-a-bug", "real-plugin-demo"):
            run(cell.source.partition("lab.check(")[0].replace("lab.progress()", ""), namespace)
    return namespace


def agrees(program, stories):
    result = lab.compare(program["Pod"], program["Kubelet"], program["settle"], stories)
    assert result.layout_problems() == []
    return "differs" not in result.title


def pass_exercise(number, name, source):
    assert load_lesson(number).check(run(source, {"__name__": "__main__"})[name]).passed


def definitions(source):
    return [
        ast.dump(node) for node in ast.parse(source).body if not isinstance(node, ast.Import | ast.ImportFrom)
    ]


def test_the_committed_program_is_what_the_notebook_saves():
    assert definitions(run_notebook()["program"].read_text()) == definitions(FINISHED.read_text())


HIGHEST_FIRST = """
def devices_to_allocate(needed, healthy, in_use, aligned, preferred):
    ranked = sorted(healthy - in_use, key=lambda d: (d in aligned, d in preferred, d), reverse=True)
    return ranked[:needed] if len(ranked) >= needed else None
"""


@pytest.mark.slow
def test_a_saved_function_is_used_and_may_break_ties_its_own_way():
    pass_exercise("04", "devices_to_allocate", HIGHEST_FIRST)
    program = run_notebook()
    assert "reverse=True" in program["program"].read_text()
    assert agrees(program, 20)


@pytest.mark.slow
@pytest.mark.parametrize("name", FUNCTIONS)
def test_a_typical_mistake_in_any_function_shows_up_in_the_comparison(name):
    program, mistakes = run_notebook(), load_lesson(FUNCTIONS[name][0]).exercises[name]().mistakes
    for mistake in mistakes:
        program[name] = mistake.function
        if not agrees(program, 4):
            return
    pytest.fail("none of the lab's mistakes was noticed")


@pytest.mark.parametrize("body", ["raise KeyError('<b>')", "while True: pass"])
def test_a_crash_or_an_endless_loop_is_a_difference(body):
    assert not agrees(run(f"def settle(pods, kubelets):\n    {body}", run_notebook()), 1)


@pytest.mark.parametrize("name", ["count", "totals"])
def test_a_helper_does_not_clash_with_another_labs_helper_or_with_the_program(name):
    pass_exercise(
        "00",
        "node_status",
        f"def {name}(d): return list(d.values()).count('Healthy')\ndef node_status(d): return len(d), {name}(d)",
    )
    pass_exercise(
        "10",
        "gpu_score",
        f"def {name}(a, b): return a + b\ndef gpu_score(a, b, c): return a and {name}(a, b) * 100 // c",
    )
    notebook = run_notebook()
    for program in (notebook, run(notebook["program"].read_text(), {"__name__": "saved"})):
        assert program["node_status"]({"d0": "Healthy", "d1": "Unhealthy"}) == (2, 1)
        assert program["gpu_score"](2, 4, 8) == 75


def test_a_student_copy_gets_starter_code_instead_of_solutions(tmp_path):
    STUDENT_MARKER.touch()
    shutil.copy(ROOT / "labs" / "09-fits.ipynb", tmp_path)
    program = run_notebook()
    assert program["fits"]({"cpu": 2}, {}, {"cpu": 1}) == []  # Lab 09's starter code returns an empty list.
    assert program["node_status"]({"d0": "Healthy"}) is None
    assert program["pick_node"]("nvidia.com/gpu", 1, {}) is None
    assert "insufficient.append" not in program["program"].read_text()
    assert not run("ready = lab.ready()", program)["ready"]


def test_saving_never_overwrites_another_file(tmp_path):
    main, path = run_notebook()["main"], tmp_path / "mine.py"
    assert lab.save(main, path) == lab.save(main, path) == path
    path.write_text("my edits")
    with pytest.raises(ValueError, match=r"mine\.py"):
        lab.save(main, path)
    assert path.read_text() == "my edits"


@pytest.mark.slow
def test_the_program_allocates_from_kubedev_plugin_and_from_the_plugin_of_lab_14(
    solved,  # noqa: F811
    tmp_path_factory,
):
    sockets = tmp_path_factory.mktemp("s")
    acme = lab14.package(solved["main"], RESOURCE, "acme").folder / "plugin.py"
    builtin = ["-m", "kubedev", "plugin", "--resource", "nvidia.com/gpu", "--kubelet-socket"]
    with ExitStack() as stack:

        def start(*arguments):
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
            process = stack.enter_context(subprocess.Popen([sys.executable, *map(str, arguments)], **pipes))
            stack.callback(process.kill)
            return process.stdout

        output = start(FINISHED, sockets)
        output.readline()
        start(*builtin, sockets / "kubelet.sock")
        assert any("Running" in line and "NVIDIA_VISIBLE_DEVICES=d0" in line for line in output)
        start(acme, sockets)
        assert any("Running" in line and "ACME_VISIBLE_DEVICES=A1" in line for line in output)
