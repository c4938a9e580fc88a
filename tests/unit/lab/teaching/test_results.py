"""What a lab saves about the student's work, and the progress card that shows it."""

import json
import linecache
import re
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path

import nbformat
import pytest

from kubedev.lab import Lesson
from kubedev.lab.progress_file import FILE
from kubedev.lab.teaching._progress_card import ProgressCard
from kubedev.lab.teaching._tasks import read_course
from kubedev.views.lesson._course_map import MapLab, draw_course
from tests.conftest import ROOT
from tests.notebooks.labs import WITH_LESSON, for_each, lesson_calls
from tests.support.example_lab import write_example_lab


@pytest.fixture
def lab(tmp_path, monkeypatch):
    write_example_lab(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield __import__("my_lab")
    del sys.modules["my_lab"]


def saved():
    return json.loads(FILE.read_text("utf-8"))


def run_cells(*cells, **variables):
    """Run cells and keep their source as IPython does. Return the notebook's variables."""
    variables |= {"__name__": "__main__", "In": list(cells)}
    for number, cell in enumerate(cells):
        linecache.cache[f"<cell-{number}>"] = len(cell), None, cell.splitlines(True), f"<cell-{number}>"
        exec(compile(cell, f"<cell-{number}>", "exec"), variables)
    return variables


def write_notebook(*cells):
    new = nbformat.v4
    cells = [(new.new_markdown_cell if text[0] == "#" else new.new_code_cell)(text) for text in cells]
    nbformat.write(new.new_notebook(cells=[new.new_markdown_cell("# Lab 90: Mine"), *cells]), "90-mine.ipynb")


HELPERS = """
import functools as ft
from collections import Counter
from dataclasses import dataclass
from math import inf
GOOD = frozenset({True})
unused = open

@dataclass
class Tally:
    count: int

@ft.cache
def is_good(value):
    return value in GOOD
"""
WITH_HELPERS = """
def mine(health, limit=inf):
    # my comment
    return Tally(min(limit, Counter(is_good(v) for v in health.values())[True])).count
"""


@pytest.mark.parametrize("code", [WITH_HELPERS, "mine = lambda health: sum(map(is_good, health.values()))"])
def test_passing_code_is_saved_with_what_it_needs(lab, code):
    variables = run_cells("def mine(health): return 'an older version'", HELPERS, code)
    assert lab.check(variables["mine"], "allocatable").passed
    assert not lab.check(lambda health: len(health), "allocatable").passed
    source = lab.lesson.saved_source("allocatable")
    assert run_cells(source)["allocatable"]({"d0": True, "d1": False, "d2": True}) == 2
    assert "unused" not in source
    assert ("# my comment" in source) == ("# my comment" in code)


def test_code_that_cannot_be_saved_still_passes_and_says_why(lab):
    variables = run_cells(
        "def allocatable(health): return sum(health.values()) if thing else 0", thing=object()
    )
    result = lab.check(variables["allocatable"])
    assert "`thing`" in result.message
    assert saved() == {"progress": {"90:allocatable-check": True}}
    assert lab.lesson.saved_source("allocatable") is None


@pytest.mark.parametrize(
    "code",
    [
        "mine = lab.allocatable",
        "mine = lab.simulate",
        "mine = partial(lab.allocatable)",
        "def helper(h): return lab.allocatable(h)\ndef mine(health): return helper(health)",
    ],
)
def test_the_model_solution_does_not_count(lab, code):
    assert lab.check(run_cells(code, lab=lab, partial=partial)["mine"], "allocatable").passed
    assert not FILE.exists()


def test_the_solution_is_offered_after_an_attempt_and_opening_it_is_recorded(lab):
    starter = run_cells("def allocatable(health): ...")["allocatable"]
    assert "def allocatable" not in lab.check(starter)._repr_html_()
    failed = lab.check(lambda health: len(health), "allocatable")
    assert "def allocatable" in failed._repr_html_()
    assert "90:allocatable-check" not in saved()
    failed.on_solution_opened()
    assert saved()["90:allocatable-check"] == {"solution_opened": True}


def test_any_change_to_a_cluster_is_an_attempt(lab):
    with lab.explore("missing-gpu") as broken:
        broken.kubectl("get nodes")
        assert "set_health" not in lab.check(broken)._repr_html_()
        broken.kubectl("label node gpu-node-1 tried=yes")
        assert "set_health" in lab.check(broken)._repr_html_()


def test_a_pass_shows_the_students_function_at_work(lab):
    lesson, exercise = Lesson("90"), lab.allocatable_exercise()
    lesson.add_exercise("allocatable")(lambda: replace(exercise, after_pass=lambda f: f"Got {f({'a': 41})}."))
    assert "Got 41." in lesson.check(lambda health: sum(health.values()), "allocatable")._repr_html_()
    assert "Got" not in repr(lesson.check(lambda health: len(health), "allocatable"))


def test_a_seed_reaches_the_scenario_and_the_results(lab):
    @lab.lesson.add_scenario("seeded")
    def seeded(seed=0):
        return replace(lab.missing_gpu(), start=lambda: lab.start_cluster({"d0": True, f"d{seed}": False}))

    with lab.explore("seeded", seed=1) as broken:
        broken.set_health("d1", healthy=True)
        assert lab.check(broken).passed
    assert saved()["90:seeded-check"] == {"seeds": [1]}
    with pytest.raises(ValueError, match="seed"):
        lab.explore("missing-gpu", seed=1)


def test_the_first_answer_is_kept_and_the_last_one_is_shown_in_a_new_kernel(lab):
    lab.ask("one-gpu-fails").answer("3 GPUs")
    lab.ask("one-gpu-fails").answer("None")
    assert saved()["90:ask:one-gpu-fails"] == {"first": "3 GPUs", "answer": "None"}
    lesson = Lesson("90")
    lesson.add_question("one-gpu-fails")(lab.one_gpu_fails)
    assert "disabled checked><span>None" in lesson.ask("one-gpu-fails")._answered_html()


def test_totals_include_untried_work_and_replaced_passes_but_not_going_deeper(lab):
    lab.lesson.add_scenario("with-kubectl", replaces="missing-gpu")(lab.missing_gpu)
    lab.lesson.add_scenario("another-successor", replaces="missing-gpu")(lab.missing_gpu)
    write_notebook(
        "import my_lab as lab",
        'lab.ask("one-gpu-fails")\n# lab.ask("commented-out")',
        'broken = lab.explore("with-kubectl")',
        "lab.check(broken)",
        "## Going deeper",
        "lab.check(allocatable)",
    )
    assert {"0 of 1 predictions made", "0 of 1 exercises solved"} <= set(repr(lab.progress()).splitlines())
    FILE.write_text(
        json.dumps({"progress": {"90:missing-gpu-check": True, "90:ask:one-gpu-fails": False}}), "utf-8"
    )
    assert {"1 of 1 predictions made", "1 of 1 exercises solved"} <= set(repr(lab.progress()).splitlines())
    assert "finished 1 of" in repr(lab.progress())


@pytest.mark.parametrize("finished_before", [True, False])
def test_a_task_that_was_added_later_is_required_unless_the_lab_was_finished(lab, finished_before):
    write_notebook("import my_lab as lab", "lab.check(allocatable)", 'lab.ask("one-gpu-fails")')
    mine = run_cells("def allocatable(health): return sum(health.values())")["allocatable"]
    if finished_before:
        assert lab.check(mine).passed
    lab.lesson.mark_added_later("one-gpu-fails")
    assert lab.check(mine).passed
    assert ("finished 1 of" in repr(lab.progress())) == finished_before
    lab.ask("one-gpu-fails").answer("2 GPUs")
    assert "finished 1 of" in repr(lab.progress())


def test_the_card_only_recommends_a_lab_whose_prerequisites_were_started():
    course = read_course(Path())
    for lab in course:
        FILE.write_text(json.dumps({"progress": {task.key: True for task in lab.tasks}}), "utf-8")
        assert set(ProgressCard(lab.number)._next.prerequisites) <= {lab.number}


def test_the_download_has_the_latest_results_a_name_and_a_lasting_id(lab):
    write_notebook("import my_lab as lab", 'lab.ask("one-gpu-fails")')
    card = lab.progress()
    lab.ask("one-gpu-fails").answer("2 GPUs")
    card._receive({"name": '../Zoë "<b>'})
    name, text = card._receive({"download": True})
    assert Path(name).name == name
    assert json.loads(text)["progress"] == {"90:ask:one-gpu-fails": True}
    assert json.loads(text)["student"]["name"] == '../Zoë "<b>'
    assert lab.progress()._receive({"download": True}) == (name, text)
    assert '"<b>' not in card._html(live=True)


@for_each(WITH_LESSON)
def test_the_card_finds_every_question_and_exercise_of_a_lab(lab):
    tasks = next(each for each in read_course(Path()) if each.file == lab.name).tasks
    assert {task.name for task in tasks} == {c.name for c in lesson_calls(lab) if c.verb in ("ask", "check")}


def test_the_map_holds_every_lab():
    labs = [MapLab(lab.number, lab.label, lab.prerequisites, "done", "next") for lab in read_course(Path())]
    labs += [MapLab(str(n), "Chain", [str(n - 1), "00"], "started", "") for n in range(90, 96)]
    diagram = draw_course(labs)
    assert diagram.layout_problems() == []
    assert {text for text, _ in diagram.canvas.texts} >= {lab.number for lab in labs}


def test_the_manuals_notebook_has_its_tasks_and_metadata(lab):
    page = (ROOT / "labs/docs/writing-a-lab.md").read_text("utf-8")
    exec(re.findall(r"```python\n(.*?)```", page, re.DOTALL)[1], {})
    mine = read_course(Path())[-1]
    assert (mine.minutes, mine.lesson) == (10, lab.lesson)
    assert [task.name for task in mine.required()] == ["one-gpu-fails", "allocatable", "missing-gpu"]
