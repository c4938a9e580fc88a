"""Released notebooks run unchanged, with the same correct answers and verdicts as on the released code.

Select one with `-k`, for example `pytest tests/compatibility/test_notebooks.py -k e818866-04`.
"""

import json
import shutil

import pytest

from kubedev.compat import exercises
from kubedev.lab import manifests
from kubedev.tools.lab_copies import prepare_student_copy
from tests.compatibility.frozen_notebooks import code_of, latest_copy, run_in
from tests.compatibility.releases import COMMITS, EARLY_COMMITS, RELEASED, each_early_release
from tests.conftest import ROOT

NOTEBOOKS = [path for commit in EARLY_COMMITS for path in sorted(RELEASED.glob(f"{commit}/labs/*.ipynb"))]
PLAYGROUNDS = sorted(RELEASED.glob("*/labs/playground.ipynb"))
LATEST = RELEASED / "e818866" / "labs"


def name_of(notebook):
    return f"{notebook.parents[1].name}-{notebook.name[:2]}"


def recorded_for(notebook, file="notebooks.json"):
    return json.loads((notebook.parents[1] / file).read_text("utf-8"))[notebook.name]


def stored(path):
    """Find a release's notebook or manifests. If they didn't change, they are in an earlier release's folder."""
    return latest_copy(path.name, COMMITS[: COMMITS.index(path.parents[1].name) + 1])


def lessons_with_the_same_code():
    """Group the releases' copies of a lab, oldest first, if running one of them is as good as running all.

    Their code, solutions and manifests must be equal, except that a later one may start with `%block_real_kubectl`.
    """
    groups = {}
    for commit in COMMITS[len(EARLY_COMMITS) :]:
        for name in json.loads((RELEASED / commit / "solved-cells.json").read_text("utf-8")):
            notebook = RELEASED / commit / "labs" / name
            code = repr(code_of(stored(notebook))).replace("%block_real_kubectl\\n", "")
            folder = stored(notebook.with_name("manifests"))
            files = [file.read_bytes() for file in sorted(folder.iterdir()) if file.stem in code]
            key = notebook.name, code, repr(recorded_for(notebook, "solved-cells.json")), *files
            groups.setdefault(key, []).append(notebook)
    return list(groups.values())


def assert_same_as_released(notebook, result):
    assert not result["errors"], "\n".join(result["errors"])
    recorded = recorded_for(notebook)
    if name_of(notebook) == "9a68219-04":
        # This exercise relied on two resources getting the same environment variable, which e818866 fixed.
        recorded["checks"]["exercise-3-check"]["unsolved"] = True
    assert result["predictions"] == recorded["predictions"]
    assert result["checks"] == recorded["checks"]
    if name_of(notebook) != "9a68219-00":  # it shows the later answers to its one exercise
        assert result["no answer"] == []


@pytest.mark.slow
@pytest.mark.parametrize("notebook", NOTEBOOKS, ids=name_of)
def test_a_released_notebook_works_alone_in_an_empty_folder(notebook, tmp_path):
    assert_same_as_released(notebook, run_in(tmp_path, notebook))


@pytest.mark.slow
@pytest.mark.parametrize(
    "copies", lessons_with_the_same_code(), ids=lambda copies: "+".join(map(name_of, copies))
)
def test_a_released_lesson_keeps_its_parts_answers_and_solutions(copies, tmp_path):
    newest = copies[-1]
    shutil.copytree(stored(newest.with_name("manifests")), tmp_path / "manifests")
    result = run_in(tmp_path, stored(newest), newest.parents[1] / "solved-cells.json")
    assert not result["errors"], "\n".join(result["errors"])
    for recorded in map(recorded_for, copies):
        assert result["checks"] == recorded["checks"]
        assert {name: result["correct"].get(name) for name in recorded["correct"]} == recorded["correct"]
        assert [part for part in recorded["offered"] if part not in result["offered"]] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    "notebook", PLAYGROUNDS, ids=lambda notebook: f"{notebook.parents[1].name}-playground"
)
def test_a_released_playground_responds_and_charts_the_same_results(notebook, tmp_path):
    result = run_in(tmp_path, notebook)
    assert not result["errors"], "\n".join(result["errors"])
    # Later releases with the same code share this copy, but each recorded its own chart.
    for commit in COMMITS:
        if stored(copy := RELEASED / commit / "labs" / notebook.name) == notebook:
            assert result["chart"] == recorded_for(copy)["chart"], commit


@pytest.mark.slow
def test_a_released_notebook_works_inside_todays_labs(tmp_path):
    """A notebook reads only manifests and answers from its folder, and the next two tests cover those for all."""
    notebook = LATEST / "00-one-pod-one-gpu.ipynb"
    labs = shutil.copytree(ROOT / "labs", tmp_path / "labs", ignore=shutil.ignore_patterns(".*"))
    assert_same_as_released(notebook, run_in(labs, notebook))


@each_early_release
def test_released_manifests_are_the_same_files_in_an_empty_folder_and_in_todays_labs(
    commit, tmp_path, monkeypatch
):
    names = [path.stem for path in (RELEASED / commit / "labs/manifests").iterdir()]
    monkeypatch.chdir(tmp_path)
    alone = [manifests()[name].resolve() for name in names]
    monkeypatch.chdir(ROOT / "labs")
    assert [manifests()[name].resolve() for name in names] == alone


def check_cells():
    return [
        f"{notebook.name[:2]}-{cell['id']}"
        for notebook in sorted(LATEST.glob("*.ipynb"))
        for cell in json.loads(notebook.read_text("utf-8"))["cells"]
        if cell["id"].endswith("-check")
    ]


def test_every_released_check_has_its_hints_and_its_answer_inside_todays_labs():
    for cell in check_cells():
        released = exercises.answer(cell, LATEST / "answers")
        assert "```python" in released, cell
        assert exercises.answer(cell, ROOT / "labs/answers") == released, cell
        assert len(exercises.steps(cell)) == 3, cell


def test_an_instructors_own_answers_come_first(tmp_path):
    (tmp_path / "00.md").write_text("## Exercise ★\n\nAsk me.\n", "utf-8")
    assert exercises.answer("00-exercise-check", tmp_path) == "Ask me."


def test_student_copies_still_hide_the_answers(tmp_path):
    for_instructors = shutil.ignore_patterns("answers", "teaching.md")
    released_copy = shutil.copytree(LATEST, tmp_path / "released", ignore=for_instructors)
    for folder in (released_copy, prepare_student_copy(tmp_path / "today")):
        assert exercises.answer("00-exercise-check", folder / "answers") == "", folder.name
