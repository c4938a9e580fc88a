"""Checks of the notebooks that don't need to run them."""

import json
import re
from urllib.parse import unquote

import nbformat

from kubedev.course import lab_numbers, load_lesson
from kubedev.tools.course_outline import read_outline
from kubedev.tools.notebooks import is_note, slug
from tests.notebooks.labs import LABS, NOTEBOOKS, WITH_LESSON, code_cells, for_each, lesson_calls, read


@for_each(NOTEBOOKS)
def test_a_notebook_is_valid_and_has_no_outputs(lab):
    notebook = read(lab)
    nbformat.validate(notebook)
    assert notebook.metadata.kernelspec.name == "python3"
    assert "widgets" not in notebook.metadata
    assert [cell.id for cell in code_cells(notebook.cells) if cell.outputs or cell.execution_count] == []


@for_each(NOTEBOOKS)
def test_cell_ids_are_unique_and_readable(lab):
    ids = [cell["id"] for cell in json.loads(lab.read_text("utf-8"))["cells"]]  # nbformat would repair them
    assert len(set(ids)) == len(ids)
    assert [each for each in ids if re.fullmatch(r"[0-9a-f]{8}(-[0-9a-f-]{27})?", each)] == []


def links(notebook):
    text = "\n".join(cell.source for cell in notebook.cells if cell.cell_type == "markdown")
    text = re.sub(r"```.*?```|(?<!\[)`[^`\n]*`(?!\])", "", text, flags=re.S)
    return re.findall(r"""(?:\]\(|\b(?:src|href)=")([^)"\s]+)""", text)


def anchors(path):
    cells = read(path).cells if path.suffix == ".ipynb" else []
    text = "\n".join(cell.source for cell in cells) or path.read_text("utf-8")
    headings = re.findall(r"^#+ +(.+)", text, re.M)
    return {slug(name) for name in (*headings, *(f"cell-id={cell.id}" for cell in cells))}


@for_each(NOTEBOOKS)
def test_relative_links_resolve(lab):
    for link in links(read(lab)):
        if not re.match(r"\w+:", link):
            file, _, anchor = unquote(link).partition("#")
            target = lab.parent / file if file else lab
            assert target.exists(), link
            if anchor and target.suffix in (".md", ".ipynb"):
                assert slug(anchor) in anchors(target), link


@for_each(WITH_LESSON)
def test_metadata_agrees_with_the_introduction(lab):
    notebook = read(lab)
    outline = read_outline(lab.stem, notebook)
    assert re.search(rf"\b{outline.minutes} minutes", notebook.cells[0].source)
    assert outline.summary
    assert set(outline.prerequisites) <= {other.name[:2] for other in LABS if other.name < lab.name}
    assert any(map(is_note, notebook.cells))


@for_each(WITH_LESSON)
def test_a_notebook_uses_exactly_the_parts_of_its_lesson(lab):
    lesson, calls = load_lesson(lab.name[:2]), lesson_calls(lab)
    registered = {
        "tour": {*lesson.tours},
        "ask": {*lesson.questions},
        "explore": {*lesson.explorers, *lesson.scenarios},
        "check": {*lesson.exercises, *lesson.scenarios},
    }
    for verb, name in lesson.retired:  # Released notebooks still use these, so they must stay registered.
        registered[verb].remove(name)
        if name in lesson.scenarios and verb == "check":
            registered["explore"].discard(name)
    if (
        lesson.number == "19"
    ):  # The reader gets the later incidents by changing the number in the last one's cell.
        later = {f"incident-{number}" for number in range(7, 16)}
        assert later <= registered["check"]
        registered["explore"] -= later
        registered["check"] -= later
    assert {verb: {call.name for call in calls if call.verb == verb} for verb in registered} == registered


def test_every_course_module_has_one_notebook():
    assert [lab.name[:2] for lab in WITH_LESSON] == lab_numbers()


@for_each(NOTEBOOKS)
def test_no_heading_is_hidden_in_a_collapsed_section(lab):
    for cell in read(lab).cells:
        for hidden in re.findall(r"<details>.*?(?:</details>|\Z)", cell.source, re.S):
            assert not re.search(r"^#+ ", re.sub(r"```.*?```", "", hidden, flags=re.S), re.M), cell.id


@for_each(WITH_LESSON)
def test_the_cells_of_a_repair_exercise_name_its_cluster(lab):
    name = None
    for cell in code_cells(read(lab).cells):
        if started := re.match(r"(broken|tonight) = lab.explore", cell.source):
            name = started[1]
        elif f"lab.check({name})" in cell.source:
            name = None
        elif name:
            assert f"context {name}" in cell.source.splitlines()[0], cell.id
