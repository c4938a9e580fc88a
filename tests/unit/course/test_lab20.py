"""Lab 20's program: where its functions come from, the comparison, and real plugins."""

import ast
import inspect
import json
import linecache
import re
import signal
import subprocess
import sys
from contextlib import ExitStack

import pytest

from kubedev.course import lab14, load_lesson
from kubedev.course import lab20 as lab
from kubedev.course.lab20 import _model
from kubedev.course.lab20._tour import FUNCTIONS, WIRING
from kubedev.deviceplugin.custom_plugin_source import program_source
from kubedev.lab import progress_file
from kubedev.lab.teaching._tasks import read_course
from kubedev.lab.teaching.lesson import STUDENT_MARKER
from kubedev.lab.teaching.source import solution_source, without_annotations
from tests.conftest import ROOT
from tests.notebooks.labs import code_cells, read
from tests.support.system import needs_grpc, needs_unix_sockets
from tests.unit.course.answers import ANSWERS
from tests.unit.course.test_lab14 import RESOURCE, solved  # noqa: F401 (a fixture)

NOTEBOOK = ROOT / "labs" / "20-build-your-own.ipynb"
FINISHED = ROOT / "labs" / "answers" / "tiny_cluster.py"
BUILT_IN_PLUGIN = ["-m", "kubedev", "plugin", "--resource", "nvidia.com/gpu", "--kubelet-socket"]


@pytest.fixture(autouse=True)
def _in_an_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(source, namespace):
    """Run code as a notebook cell does, so that its source can be found."""
    name = f"<cell {hash(source)}>"
    linecache.cache[name] = len(source), None, f"{source}\n".splitlines(keepends=True), name
    exec(compile(source, name, "exec"), namespace)
    return namespace


def run_notebook(**answers):
    """Run the cells that define the program, with these answers in place of the starter code."""
    namespace = {"__name__": "__main__", "lab": lab}
    for cell in code_cells(read(NOTEBOOK).cells):
        if cell.id not in ("setup", "tour", "ask-last-word", "compare", "plant-a-bug", "real-plugin-demo"):
            source = cell.source.partition("lab.check(")[0].replace("lab.progress()", "")
            run(answers.get(cell.id.removeprefix("write-").replace("-", "_"), source), namespace)
    return namespace


def compare(program, stories=20):
    result = lab.compare(program["Pod"], program["Kubelet"], program["settle"], stories)
    assert result.layout_problems() == []
    return result


def agrees(program, stories):
    return "differs" not in compare(program, stories).title


def pass_exercise(number, name, source):
    assert load_lesson(number).check(run(source, {"__name__": "__main__"})[name]).passed


def start(stack, *arguments):
    """Start a Python program that ends with the stack, and return its output."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    process = stack.enter_context(subprocess.Popen([sys.executable, *map(str, arguments)], **pipes))
    stack.callback(process.kill)
    return process.stdout


def definitions(source):
    return [
        ast.dump(node) for node in ast.parse(source).body if not isinstance(node, ast.Import | ast.ImportFrom)
    ]


def test_the_committed_program_is_what_the_notebook_saves():
    assert definitions(run_notebook()["program"].read_text("utf-8")) == definitions(
        FINISHED.read_text("utf-8")
    )


HIGHEST_FIRST = """
def devices_to_allocate(needed, healthy, in_use, aligned, preferred):
    ranked = sorted(healthy - in_use, key=lambda d: (d in aligned, d in preferred, d), reverse=True)
    return ranked[:needed] if len(ranked) >= needed else None
"""


@pytest.mark.slow
def test_a_saved_function_is_used_and_may_break_ties_its_own_way():
    pass_exercise("04", "devices_to_allocate", HIGHEST_FIRST)
    program = run_notebook()
    assert "reverse=True" in program["program"].read_text("utf-8")
    assert agrees(program, 20)


@pytest.mark.slow
@pytest.mark.parametrize("name", FUNCTIONS)
def test_a_typical_mistake_in_any_function_shows_up_in_the_comparison(name):
    program, mistakes = run_notebook(), load_lesson(FUNCTIONS[name][0]).exercises[name]().mistakes
    for mistake in mistakes:
        program[name] = mistake.function
        if not agrees(program, 20):
            return
    pytest.fail("none of the lab's mistakes was noticed")


@pytest.mark.parametrize("body", ["raise KeyError('<b>')", "while True: pass"])
def test_a_crash_or_an_endless_loop_is_a_difference(body):
    assert not agrees(run(f"def settle(pods, kubelets):\n    {body}", run_notebook()), 1)


@pytest.mark.parametrize("name", ["count", "totals"])
@needs_grpc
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
    for program in (notebook, run(notebook["program"].read_text("utf-8"), {"__name__": "saved"})):
        assert program["node_status"]({"d0": "Healthy", "d1": "Unhealthy"}) == (2, 1)
        assert program["gpu_score"](2, 4, 8) == 75


def test_the_checks_use_the_classes_and_helpers_that_the_notebook_shows():
    def parts(source):
        functions = (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.FunctionDef))
        return [ast.dump(node) for node in functions if node.name not in WIRING]

    cells = {cell.id: cell.source for cell in read(NOTEBOOK).cells}
    for cell, name in {
        "pod-class": "Pod",
        "kubelet-class": "Kubelet",
        "best-mask": "best_mask",
        "totals": "totals",
    }.items():
        assert parts(cells[cell]) == parts(without_annotations(inspect.getsource(getattr(_model, name))))


@pytest.mark.slow
def test_a_program_made_of_the_readers_functions_agrees_and_can_be_saved():
    for name, (number, _, _) in FUNCTIONS.items():
        # Most of these change their arguments. Lab 02's imports a helper from kubedev, which can't be saved.
        if name != "check_register":
            pass_exercise(number, name, ANSWERS[number, name][0])
    program = run_notebook(**{name: ANSWERS["20", name][0] for name in WIRING})
    result = compare(program)
    assert "differs" not in result.title
    assert [name for name in (*WIRING, *FUNCTIONS) if f"`{name}`" not in result.caption] == ["check_register"]
    assert "def admit(kubelet, pod)" in program["program"].read_text("utf-8")
    assert agrees(run(program["program"].read_text("utf-8"), {"__name__": "saved"}), 4)


def test_a_program_without_the_readers_work_is_not_called_theirs():
    program = run_notebook()
    result = compare(program, 1)
    assert "agrees" in result.title
    assert "you" not in f"{result.title} {result.caption}".lower()
    lab.check(program["settle"])
    assert not progress_file.load_result("20:settle-check")


@pytest.mark.parametrize("body", ["return masks", "return 7"])
def test_a_failed_attempt_is_replaced_but_not_lost(body, capsys):
    program = run_notebook(admit=f"def admit(self, pod):\n    {body}")
    assert "admit doesn't pass" in capsys.readouterr().out
    assert agrees(program, 1)
    assert body in inspect.getsource(program["admit"])


def test_an_attempt_that_meets_no_requirement_unlocks_the_solution():
    starter = lab.check(run("def release(self, pod):\n    ...", {})["release"])
    typo = lab.check(run("def release(self, pod):\n    self.entrys.clear()", {})["release"])
    assert (starter.attempted, typo.attempted) == (False, True)


def without_aligned_devices(self, pod):
    return None if _model.align(self, pod) is None else set()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "bug", "fault", "steps"),
    [
        # A plugin, a pod, the event that goes wrong, and a second pod that shows it.
        ("checkpoint", lambda self: ([], _model.Kubelet.checkpoint(self)[1]), "d0 is held by two pods", 4),
        ("release", lambda self, pod: None, "rejected", 4),
        # A plugin, and one or two more steps.
        ("healthy", lambda self, resource: set(self.numa.get(resource, ())), "healthy", 3),
        ("align", lambda self, pod: set(), "policy should reject", 2),
        ("align", without_aligned_devices, "aren't aligned", 3),
        ("disconnect", lambda self, resource, plugin: None, "wrong number", 2),
        ("admit", lambda self, pod: None, "never admitted", 2),
    ],
)
def test_a_failed_comparison_shrinks_to_the_fewest_steps_and_names_the_fault(method, bug, fault, steps):
    program = run_notebook()
    setattr(program["Kubelet"], method, bug)
    result = compare(program)
    assert fault in result.title
    *before, (_, ours, theirs) = result.tables[0].rows
    assert len(before) + 1 == steps
    assert ours != theirs
    assert all(row[1] == row[2] != "" for row in before)


def test_whoever_finished_the_lab_with_pick_devices_has_still_finished_it(tmp_path):
    def left(*keys):
        progress_file.FILE.write_text(json.dumps({"progress": {f"20:{key}": True for key in keys}}), "utf-8")
        return {
            task.name for task in read_course(tmp_path)[20].unfinished(progress_file.load_answer("progress"))
        }

    assert left("pick_node-check", "pick_devices-check", "ask:last-word") == set()
    assert left("pick_node-check", "admit-check", "ask:last-word") == {"release", "align", "settle"}


def test_a_student_copy_runs_without_showing_any_solution():
    STUDENT_MARKER.touch()
    program = run_notebook()
    assert agrees(program, 1)
    assert "insufficient" not in inspect.getsource(program["fits"]) + program["program"].read_text("utf-8")
    assert "AffinityError" not in inspect.getsource(program["Kubelet"].admit) + program["program"].read_text(
        "utf-8"
    )


def test_a_hidden_solution_uses_the_readers_functions_and_does_not_count_as_theirs():
    STUDENT_MARKER.touch()
    pass_exercise("04", "devices_to_allocate", HIGHEST_FIRST)
    program = run_notebook()
    assert "reverse=True" in program["program"].read_text("utf-8")
    kubelet, pod = program["start_kubelet"](), program["Pod"]("web", program["GPU"], 1)
    kubelet.admit(pod)
    assert pod.devices == {"d3"}
    assert lab.check(run(inspect.getsource(program["pick_node"]), program)["pick_node"]).passed
    assert not progress_file.load_result("20:pick_node-check")
    own = solution_source(lab.lesson.exercises["pick_node"]().solution)  # It calls the hidden `fits`.
    assert lab.check(run(own, program)["pick_node"]).passed
    assert progress_file.load_result("20:pick_node-check")


@pytest.mark.slow
@pytest.mark.parametrize("solved_here", [WIRING, ()])
def test_the_program_of_a_student_copy_gives_a_device_to_a_pod(solved_here, tmp_path_factory, capsys):
    STUDENT_MARKER.touch()
    answers = {name: solution_source(lab.lesson.exercises[name]().solution) for name in solved_here}
    program, sockets = run_notebook(**answers)["program"], tmp_path_factory.mktemp("s")
    imported = re.findall(r"(?m)^  (\w+) \(lab \d\d\)$", capsys.readouterr().out)
    assert set(imported) == {*FUNCTIONS, *WIRING} - set(solved_here)
    with ExitStack() as stack:
        output = start(stack, program, sockets)
        output.readline()
        start(stack, *BUILT_IN_PLUGIN, sockets / "kubelet.sock")
        assert "Running" in next(line for line in output if "pod-1" in line)


def test_saving_a_changed_program_keeps_the_earlier_file(tmp_path):
    program, path = run_notebook(), tmp_path / "mine.py"
    first = lab.save(program["main"], path).read_text("utf-8")
    run("def gpu_score(request, requested, allocatable):\n    return 42", program)
    assert "return 42" in lab.save(program["main"], path).read_text("utf-8")
    assert [other.read_text("utf-8") for other in tmp_path.glob("mine?*.py")] == [first]


@needs_unix_sockets
def test_ctrl_c_stops_the_saved_program_quietly(socket_folder):
    with subprocess.Popen(
        [sys.executable, FINISHED, socket_folder],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as process:
        process.stdout.readline()
        process.send_signal(signal.SIGINT)
        try:
            _, errors = process.communicate(timeout=30)
        except subprocess.TimeoutExpired:
            # Python misses a signal that arrives just as it starts to wait for a lock. By now, it is waiting.
            process.send_signal(signal.SIGINT)
            _, errors = process.communicate(timeout=30)
        finally:
            process.kill()
    assert b"Traceback" not in errors
    assert process.returncode == 0
    assert list(socket_folder.iterdir()) == []


@needs_unix_sockets
def test_saving_leaves_grpc_in_place_for_a_thread_that_still_reads_a_stream(monkeypatch, tmp_path):
    program, seen = run_notebook(), []
    modules = program["grpc"], program["pb"]

    def watched(*arguments):
        seen.append((program["grpc"], program["pb"]))
        return program_source(*arguments)

    monkeypatch.setattr("kubedev.course.lab20._program.program_source", watched)
    lab.save(program["main"], tmp_path / "mine.py")
    assert seen == [modules]


@pytest.mark.parametrize("name", ["pb", "grpc"])
@pytest.mark.parametrize("value", [3, None, [object()], pytest], ids=["number", "none", "list", "module"])
def test_saving_ignores_a_students_variable_with_the_name_of_an_import(tmp_path, name, value):
    program = run_notebook()
    before = lab.save(program["main"], tmp_path / "before.py").read_bytes()
    program[name] = value
    assert lab.save(program["main"], tmp_path / "after.py").read_bytes() == before
    assert program[name] is value


def test_saving_never_overwrites_another_file(tmp_path):
    main, path = run_notebook()["main"], tmp_path / "mine.py"
    assert lab.save(main, path) == lab.save(main, path) == path
    path.write_text("my edits", "utf-8")
    with pytest.raises(ValueError, match=r"mine\.py"):
        lab.save(main, path)
    assert path.read_text("utf-8") == "my edits"


@pytest.mark.slow
def test_the_program_allocates_from_kubedev_plugin_and_from_the_plugin_of_lab_14(
    solved,  # noqa: F811
    tmp_path_factory,
):
    sockets = tmp_path_factory.mktemp("s")
    acme = lab14.package(solved["main"], RESOURCE, "acme").folder / "plugin.py"
    with ExitStack() as stack:
        output = start(stack, FINISHED, sockets)
        output.readline()
        start(stack, *BUILT_IN_PLUGIN, sockets / "kubelet.sock")
        assert any("Running" in line and "NVIDIA_VISIBLE_DEVICES=d0" in line for line in output)
        start(stack, acme, sockets)
        assert any("Running" in line and "ACME_VISIBLE_DEVICES=A1" in line for line in output)
