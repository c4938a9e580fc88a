"""A deck names the Kubernetes version that its lab simulates, and what differs in newer ones."""

import re

import nbformat
import pytest
from bs4 import BeautifulSoup
from nbformat.v4 import new_code_cell, new_markdown_cell

from kubedev.api.versions import DEFAULT_VERSION
from kubedev.course.lab15.clusters import VERSION
from kubedev.tools.slides._own_talk import Wording, combine, reword
from kubedev.tools.slides.talk import plan_talk
from kubedev.tools.slides.talk_html import talk_html
from tests.conftest import ROOT

LABS = {path.name[:2]: path for path in (ROOT / "labs").glob("[0-9][0-9]-*.ipynb")}
NEWER = "In newer versions"


def read(number):
    return nbformat.read(LABS[number], 4)


def slides(notebook):
    return plan_talk(notebook, ROOT / "labs").slides


def pages(slides):
    return BeautifulSoup(talk_html(slides, notes=False, then=()), "html.parser").select("section.page")


def versions(slides):
    """Return the versions that each title slide names."""
    return [re.findall(r"1\.3\d", page.text) for page in pages(slides) if page.h1]


@pytest.mark.parametrize("number", sorted(LABS))
def test_the_title_slide_names_the_version_that_the_lab_starts(number):
    notebook = read(number)
    code = "\n".join(cell.source for cell in notebook.cells if cell.cell_type == "code")
    started = set(re.findall(r'version="(1\.\d+)"', code)) or {
        VERSION if number == "15" else DEFAULT_VERSION.name
    }
    assert versions(slides(notebook)) == [list(started)]


def test_an_edited_copy_names_it_once():
    notebook = read("16")
    notebook.cells[0].source = "# Sharing\n\nOur own story."
    notebook.cells.insert(0, new_markdown_cell("# Welcome"))
    assert versions(slides(notebook)) == [[], ["1.34"]]
    del notebook.cells[1]
    assert versions(slides(notebook)) == [["1.34"]]


@pytest.mark.parametrize(
    ("number", "code", "named"),
    [
        ("00", 'Cluster(version="1.34")', []),
        ("09", "VERSION = 'v1.33.4'\nCluster(version=VERSION)", []),
        ("09", "!kubedev why dump.json --kubernetes-version 1.34", []),
        ("16", 'for version in ("1.34", "1.32"):\n    Cluster(version=version)', []),
        ("16", 'Cluster(version="1.34")', ["1.34"]),
        ("00", 'Cluster()  # Also try version="1.34".', ["1.32"]),
        ("00", 'pod(image="busybox:1.34", cpu="1.5")', ["1.32"]),
    ],
)
def test_a_copy_whose_code_names_another_version_names_none(number, code, named):
    edited, extended = read(number), read(number)
    next(cell for cell in edited.cells if cell.cell_type == "code").source += f"\n{code}"
    extended.cells.append(new_code_cell(code))
    assert versions(slides(edited)) == versions(slides(extended)) == [named]


def test_an_instructors_own_notebook_names_none_even_with_a_cell_from_a_lab():
    summary = next(cell.source for cell in read("04").cells if cell.id == "summary")
    cells = list(map(new_markdown_cell, ("# GPU day", "## About me\n\n- On call", summary)))
    assert versions(slides(nbformat.v4.new_notebook(cells=cells))) == [[]]


def test_each_part_of_a_combined_talk_names_its_own_and_a_subtitle_keeps_it():
    wording = Wording(title="GPU day", subtitle="Welcome")
    talks = [slides(read("09")), slides(read("15"))]
    assert versions(reword(combine(talks), wording)[0]) == [[], ["1.32"], ["1.34"]]
    assert versions(reword(talks[0], wording)[0]) == [["1.32"]]


@pytest.mark.parametrize("number", ["00", "01", "03", "04", "06", "09", "10", "11", "13", "15", "16", "18"])
def test_the_summary_is_followed_by_a_few_whole_bullets_with_versions(number):
    notebook = read(number)
    *_, summary, newer = planned = slides(notebook)
    assert (summary.cell, newer.headline) == ("summary", NEWER)
    bullets = [item.text for item in pages(planned)[-1].select("li")]
    assert 1 <= len(bullets) <= 4
    assert all(re.search(r"\d\.\d\d", bullet) for bullet in bullets)
    source = next(cell.source for cell in notebook.cells if cell.id == newer.cell)
    without_markup = re.sub(r"[`\[]|\]\(.*?\)", "", source)
    assert [text.split()[-1] for text in bullets] == [
        line.split()[-1] for line in without_markup.splitlines() if line.startswith("- ")
    ]


def test_a_lab_that_was_saved_with_the_old_paragraph_keeps_its_summary():
    notebook = read("03")
    expected = slides(notebook)[-2].visuals
    notebook.cells = [cell for cell in notebook.cells if NEWER not in cell.source]
    summary = next(cell for cell in notebook.cells if cell.id == "summary")
    summary.source += (
        f"\n\n**{NEWER}.** From Kubernetes 1.36, the pod's status lists the health of its devices."
    )
    assert slides(notebook)[-1].visuals == expected
    summary.source += "\n\nAsk us about our own fleet!"
    assert "our own fleet" in pages(slides(notebook))[-1].text
