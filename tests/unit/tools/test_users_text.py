"""The text that a user typed appears unchanged in slides, speaker notes and the terminal."""

import json

import nbformat
import pytest
from bs4 import BeautifulSoup

from kubedev.__main__ import main
from kubedev.lab.slide_capture import VISUAL_MIME
from kubedev.tools.notebooks import UnknownLabError, section_cell
from kubedev.tools.slides._notes import for_speaker
from kubedev.tools.slides.command import record
from kubedev.tools.slides.deck import CHART_MIME
from kubedev.tools.slides.talk import plan_talk, split_chart_title
from kubedev.tools.slides.talk_html import talk_html
from tests.unit.tools.test_talk import HERE, notebook, text

TEXTS = [
    "It shows <none> for <b>x</b>, &amp; *a*_b_ and ~~c~~.",
    r"The path C:\*.yaml costs $a$ or \\(b\\).",
    "See [the list](pods) and ![that](x.png).",
    "# of GPUs | 2 ** 3",
    "- 1 GPU",
    "1. GPU",
    "> 8 GPUs",
    "The cell_size is 4. So is cell__x. Then _cell, cells_ and __button__ follow. It reads my_lab.yaml.",
    "The ClickHouse pod runs. Its click_count is 4. It reads a clickstream.",
    "It runs on lab.example.com. So does gpu-lab.example.ac.uk. It asks for lab.example.org/gpu.",
    "See https://lab.example.cloud/a for more. So says https://example.com/click/lab.html too.",
    "<summary>One</summary> stray ` and https://example.com/a_b?c=1&d=2",
]


def notes_of(visual):
    output = nbformat.v4.new_output("display_data", {VISUAL_MIME: visual})
    cells = text("## Talk"), nbformat.v4.new_code_cell("show()", outputs=[output])
    page = BeautifulSoup(talk_html(plan_talk(notebook(*cells), HERE).slides), "html.parser")
    return page.select("aside.notes p")


def diagram(caption):
    return {"steps": [{"title": "Talk", "caption": caption, "svg": "<svg/>", "file": ""}]}


@pytest.mark.parametrize(
    "instruction",
    [
        "Double-click a GPU.",
        "Clicking https://lab.example.com opens it.",
        "Each GPU is clickable.",
        "Call `lab.check(fits)`.",
        "Print `lab.cluster.nodes`.",
        "Call lab.cluster.go().",
    ],
)
def test_speaker_notes_leave_out_instructions_for_the_notebook(instruction):
    assert [note.get_text() for note in notes_of(diagram(f"{instruction} Both fit."))] == ["Both fit."]


@pytest.mark.parametrize("typed", TEXTS)
def test_speaker_notes_show_captions_and_feedback_as_typed(typed):
    assert [note.get_text() for note in notes_of(diagram(typed))] == [typed]
    choices = [{"label": "No", "feedback": typed}, {"label": typed, "feedback": ""}]
    question = {"prompt": "Which?", "context": "", "data": [], "after": [], "correct": 1}
    notes = notes_of(question | {"choices": choices, "explanation": typed})
    # The correct label, the feedback before and after the vote, and the explanation.
    assert sum(note.get_text().endswith(typed) for note in notes) == 4


@pytest.mark.parametrize("url", ["https://example.com/a", "http://example.com/_a_/*?b=1&c=$2#d"])
@pytest.mark.parametrize("sentence", ["See <{}>.", "<{}> has more.", "It has a page (<{}>), too."])
def test_speaker_notes_keep_a_link_in_angle_brackets(sentence, url):
    (note,) = notes_of(diagram(f"{sentence.format(url)} Click a GPU."))
    assert note.get_text() == sentence.format(url)
    assert [link["href"] for link in note.select("a")] == [url]


def test_speaker_notes_keep_a_name_whose_underscore_the_instructor_escaped():
    assert for_speaker("- The cell\\_size is 4.\n- Run the cell.") == "- The cell\\_size is 4."


def test_code_and_bold_are_still_markup_in_speaker_notes():
    (note,) = notes_of(diagram("**It is <none> in `_a_<b>`** and `<x>`."))
    assert note.strong.get_text() == "It is <none> in _a_<b>"
    assert [code.get_text() for code in note.select("code")] == ["_a_<b>", "<x>"]


@pytest.mark.parametrize(
    ("title", "headline"),
    [
        ("Jobs with < 8 or > 16 GPUs", "Jobs with < 8 or > 16 GPUs"),
        ('<b>R&amp;D</b> has <span style="color:red"><none></span>', "R&D has <none>"),
        ("Wait&notify <bridge><BR />A subtitle", "Wait&notify <bridge>"),
        ("GPUs in use</BR>by node", "GPUs in use"),
        ("</br>GPUs in use</br>by node", "GPUs in use"),
    ],
)
def test_a_charts_headline_is_the_title_that_plotly_shows(title, headline):
    assert split_chart_title({CHART_MIME: {"layout": {"title": {"text": title}}}})[0] == headline


def save(folder, *sources):
    cells = [text("# Talk"), *map(nbformat.v4.new_code_cell, sources)]
    nbformat.write(notebook(*cells), folder / "own.ipynb")
    return folder / "own.ipynb"


@pytest.mark.slow
@pytest.mark.parametrize("command", ["run", "slides"])
def test_a_pci_address_doesnt_become_an_emoji(command, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main([command, str(save(tmp_path, "raise ValueError('no GPU at 0000:ab:00.0')"))]) == 1
    assert "0000:ab:00.0" in capsys.readouterr().out


@pytest.mark.slow
def test_a_notebook_that_resets_its_variables_can_be_recorded(tmp_path):
    document, _ = record(save(tmp_path, "%reset -f", "print(6 * 7)"))
    assert document.cells[-1].outputs[0].text == "42\n"


def test_a_notebook_without_cell_ids_gets_a_message_instead_of_a_section(tmp_path):
    cells = [{"cell_type": "markdown", "metadata": {}, "source": "## Summary"}]
    old = tmp_path / "old.ipynb"
    old.write_text(json.dumps({"nbformat": 4, "nbformat_minor": 4, "metadata": {}, "cells": cells}), "utf-8")
    with pytest.raises(UnknownLabError, match="IDs"):
        section_cell(old, "summary")
