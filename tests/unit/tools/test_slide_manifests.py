"""The slide after a repair exercise shows its faulty manifest, and doesn't give the fix away."""

import re
import subprocess

import nbformat
import pytest

from kubedev.tools import notebooks
from kubedev.tools.notebooks import find, packaged_labs_dir, read_notebook
from kubedev.tools.slides import _additions
from kubedev.tools.slides.command import _read_lab
from kubedev.tools.slides.sections import split_sections
from kubedev.tools.slides.talk import plan_talk
from tests.support.system import needs_git
from tests.unit.tools.test_talk import code

# Instructors' copies have these titles. If a lab's tags change, those copies show their fix, so don't update this list.
RELEASED_TITLES = {
    "01": "The manifest of `inference`",
    "04": "The manifest of the failed `trainer`",
    "06": "The request that was rejected",
    "07": "The four containers of `trainer`",
    "08": "The manifests of both pods",
    "10": "The team's scheduler configuration",
    "11": "The manifest of `hotfix`",
    "12": "The manifest of `trainer`",
    "13": "The manifest of `model-server`",
    "15": "The claim that `llm` uses",
    "18": "The manifest of `translate`",
}


def read_lab(number):
    """Return a lab as if its exercise had been run, and the cell with the exercise's manifest."""
    notebook = read_notebook(find(number, packaged_labs_dir()))
    (exercise,) = (section for section in split_sections(notebook) if section.is_exercise)
    cells = [notebook.cells[index] for index in exercise.indexes]
    cells[1].outputs = code("", "trainer is Failed").outputs
    return notebook, next(cell for cell in cells if cell.source.startswith("%%kubectl"))


def plan(notebook):
    """Return the slide after the exercise's task, and the talk's warnings."""
    talk = plan_talk(notebook, packaged_labs_dir())
    task = next(n for n, slide in enumerate(talk.slides) if slide.headline.startswith("Exercise"))
    return talk.slides[task + 1], talk.warnings


def lines_of(slide):
    return [line.text for listing in slide.visuals for line in listing.lines]


@pytest.mark.parametrize("number", RELEASED_TITLES)
def test_the_slide_has_the_labs_manifest_even_in_a_solved_copy(number):
    notebook, cell = read_lab(number)
    slide, warnings = plan(notebook)
    assert slide.cell == cell.id
    needed = re.compile(r"cpu|memory|gpu\b|Name:|- name:|weight|completions|parallelism|Always").search
    assert list(filter(needed, lines_of(slide))) == list(filter(needed, cell.source.splitlines()))
    assert not any(line.role == "marked" for listing in slide.visuals for line in listing.lines)
    assert slide.notes[0].startswith("**Answer.**")
    assert not warnings

    cell.source = "# solved\n" + re.sub(r": \d+", ": 9", cell.source)
    cell.metadata.tags = ["talk:show", f"title:{RELEASED_TITLES[number]}"]
    solved, (warning,) = plan(notebook)
    assert solved == slide
    assert cell.id in warning


def test_another_title_shows_the_instructors_version():
    notebook, cell = read_lab("06")
    cell.source = cell.source.replace("cpu: 4", "cpu: 6")
    cell.metadata.tags = ["talk:show", "title:Six CPUs"]
    slide, warnings = plan(notebook)
    assert "cpu: 6" in "".join(lines_of(slide))
    assert slide.notes[0].startswith("**Answer.**")
    assert not warnings


@pytest.mark.parametrize("tags", [[], ["talk:skip", "talk:show", f"title:{RELEASED_TITLES['06']}"]])
def test_an_untagged_or_skipped_manifest_gets_no_slide(tags):
    notebook, cell = read_lab("06")
    cell.metadata.tags = tags
    assert plan(notebook)[0].cell != cell.id


def test_a_solved_copy_beside_the_lab_isnt_taken_for_the_original(tmp_path, monkeypatch):
    notebook, cell = read_lab("06")
    nbformat.write(notebook, tmp_path / "06-numa-merge.ipynb")
    cell.source = cell.source.replace("cpu: 4", "cpu: 9")
    for name in ("06-numa-merge-Copy1", "06-solved", "06-answers"):
        nbformat.write(notebook, tmp_path / f"{name}.ipynb")
    monkeypatch.setattr(_additions, "packaged_labs_dir", lambda: tmp_path)
    assert "cpu: 4" in "".join(lines_of(plan(notebook)[0]))


@needs_git
def test_mine_shows_the_committed_manifest_of_a_lab_that_was_solved_in_a_clone(tmp_path, monkeypatch):
    notebook, cell = read_lab("06")
    lab = tmp_path / "labs" / "06-numa-merge.ipynb"
    lab.parent.mkdir()
    nbformat.write(notebook, lab)
    settings = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    for arguments in (["init", "-q"], ["add", "labs"], ["commit", "-qm", "Add the lab"]):
        subprocess.run(["git", "-C", tmp_path, *settings, *arguments], check=True)
    cell.source = cell.source.replace("cpu: 4", "cpu: 9")
    nbformat.write(notebook, lab)
    monkeypatch.setattr(notebooks, "_PACKAGE", tmp_path / "kubedev")
    slide, (warning,) = plan(_read_lab(lab, mine=True))
    assert "cpu: 4" in "".join(lines_of(slide))
    assert "cpu: 9" not in "".join(lines_of(slide))
    assert cell.id in warning
