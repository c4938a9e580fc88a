"""A repair exercise's answer goes from the instructor's guide into the speaker notes, and nowhere else."""

import pytest

from kubedev.tools.lab_copies import prepare_student_copy
from kubedev.tools.notebooks import find, packaged_labs_dir, read_notebook
from kubedev.tools.slides.command import Options, slides_html
from kubedev.tools.slides.talk import plan_talk
from tests.unit.tools.test_talk import code, text

GUIDE = """### Lab 04

**Together: "a pod".** This belongs to another exercise.

**Together: "a pod that the kubelet rejected".** Click nothing, and
[remove](docs/why.md) `nodeName`.

This isn't part of the answer.
"""
ANSWER = "Click nothing, and remove `nodeName`."


def lab04():
    """Return the lab as if its exercise had been run, and the position of the exercise's first cell."""
    notebook = read_notebook(find("04", packaged_labs_dir()))
    index = next(i for i, cell in enumerate(notebook.cells) if cell.id == "broken-intro")
    notebook.cells[index + 1].outputs = code("", "trainer is Failed").outputs
    return notebook, index


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "teaching.md").write_text(GUIDE, "utf-8-sig", newline="\r\n")
    return tmp_path


def answered(notebook, folder, mode="read"):
    return [slide for slide in plan_talk(notebook, folder, mode).slides if ANSWER in "".join(slide.notes)]


@pytest.mark.parametrize("mode", ["read", "all", "none"])
def test_the_notes_of_the_task_and_the_manifest_start_with_the_guides_paragraph(folder, mode):
    notebook, index = lab04()
    notebook.cells[index].source += "\n\n![A rack](https://example.com/rack.png)"
    notebook.cells.insert(index + 1, text("Work in pairs."))
    task, *others = answered(notebook, folder, mode)
    assert "`trainer`" in task.lead
    assert [slide.cell for slide in others] == ([] if mode == "none" else ["broken-fix"])
    assert all(slide.notes[0].endswith(ANSWER) for slide in (task, *others))


def test_an_exercise_without_output_gets_its_answer_too(folder):
    (slide,) = answered(read_notebook(find("04", packaged_labs_dir())), folder)
    assert slide.headline.startswith("Exercise")
    assert "".join(slide.notes).count(ANSWER) == 1


@pytest.mark.parametrize(
    ("options", "count"),
    [(Options(), 2), (Options(sections="exercise"), 2), (Options(notes=False), 0), (Options(full=True), 0)],
)
def test_only_a_talk_with_notes_has_the_answer(folder, options, count):
    assert slides_html(folder / "04.ipynb", lab04()[0], {}, options).count("Click nothing") == count


@pytest.mark.parametrize("content", [None, b"", GUIDE.encode("utf-16"), b'**Together: "a pod".** Another.'])
def test_without_a_paragraph_only_the_answer_is_missing(folder, content):
    expected = [
        [note for note in slide.notes if ANSWER not in note] for slide in plan_talk(lab04()[0], folder).slides
    ]
    (folder / "teaching.md").unlink()
    if content is not None:
        (folder / "teaching.md").write_bytes(content)
    assert [slide.notes for slide in plan_talk(lab04()[0], folder).slides] == expected


def test_a_student_copy_has_no_answer_even_if_a_guide_was_left_in_its_folder(folder):
    assert answered(lab04()[0], folder)
    assert not answered(lab04()[0], prepare_student_copy(folder))
